// The panel of transfers: progress, speed, limits and sources.

import { resume, stopTransfer } from "../actions";
import { post } from "../api";
import type { App } from "../app";
import { detailOf, followDeliveries } from "../deliveries";
import { button, h, keyed, partOf, setAttr, setText } from "../dom";
import { save } from "../save";
import { askWhoGets } from "../send";
import type { Delivery, Transfer, Transfers } from "../shapes";
import type { Panel } from "../tabs";
import { attempt, copy } from "../toast";
import { clock, count, nameOf, size, visible } from "../words";
import { bar, fillBar, fillPlace, fillReceivers, hint } from "./parts";

const OVER = new Set(["done", "stopped", "failed"]);

const PHASES: Partial<Record<Transfer["phase"], string>> = {
  waiting: "queued",
  seeking: "finding peers",
  fetching: "downloading",
  full: "disk full",
};

const titleOf = (row: Transfer): string =>
  visible(row.name, 80) || (row.file_id ? row.file_id.slice(0, 8) : visible(row.path, 80));

export function transfersPanel(app: App): Panel {
  const list = h("div", { class: "list" });
  const none = hint("No transfers yet. Share or download a file in Files.");
  const clear = button("Clear finished", "small clear", () => void attempt(post("transfers/clear")), { hidden: true });
  const sentList = h("div", { class: "list" });
  const sentBox = h("section", { hidden: true }, h("h3", {}, "Sent files"), sentList);
  const element = h("div", {}, none, clear, list, sentBox);
  const sent = followDeliveries<Transfers>("transfers", (all) => all.sent ?? [], () => !element.hidden && !document.hidden, () => {
    const files = [...(sent.value?.sent ?? [])].reverse();
    sentBox.hidden = files.length === 0;
    none.hidden = list.childElementCount + files.length > 0;
    keyed(sentList, files, (file) => file.message + file.file_id, makeSent, changeSent);
  });
  document.addEventListener("visibilitychange", () => sent.stale());
  return {
    name: "transfers",
    title: "Transfers",
    element,
    badge: ({ transfers }) => {
      const running = [...transfers.values()].filter((row) => !OVER.has(row.phase)).length;
      return running ? String(running) : "";
    },
    update: (state, before) => {
      if (state.outbox !== before?.outbox) sent.stale();
      if (before && state.transfers === before.transfers) return;
      const rows = [...state.transfers.values()].reverse();
      none.hidden = rows.length + sentList.childElementCount > 0;
      clear.hidden = !rows.some((row) => OVER.has(row.phase));
      keyed(list, rows, (row) => String(row.transfer), (row) => make(row), (item, row) => change(app, item, row));
    },
  };
}

const makeSent = (file: Delivery): HTMLElement =>
  h("article", { class: "item", "data-sent": file.file_id }, h("header", {}, h("strong", { class: "peer" }, visible(file.name, 80)), h("span", { class: "pill" })), h("p", { class: "numbers" }));

function changeSent(item: HTMLElement, file: Delivery): void {
  setText(partOf(item, ".pill"), file.state);
  setAttr(partOf(item, ".pill"), "data-kind", file.state);
  setText(partOf(item, ".numbers"), [`to ${nameOf({ id: file.with, label: file.label })}`, size(file.bytes), detailOf(file)].filter(Boolean).join(" · "));
}

function make(row: Transfer): HTMLElement {
  const number = row.transfer;
  return h("article", { class: "item transfer", "data-transfer": number },
    h("header", {},
      h("strong", { class: "peer name" }),
      h("span", { class: "pill phase" }),
      button("Send to…", "small send"),
      button("Copy ticket", "small ticket"),
      h("button", { type: "button", class: "small save", title: "Save to this computer" }, "Save"),
      button("Resume", "small resume"),
      button("Stop", "small stop"),
    ),
    bar(),
    h("p", { class: "numbers" }),
    h("p", { class: "place" }),
    h("p", { class: "problem" }),
    h("ul", { class: "sources" }),
    h("ul", { class: "receivers" }),
  );
}

function change(app: App, element: HTMLElement, row: Transfer): void {
  const part = <T extends HTMLElement>(selector: string): T => element.querySelector(selector) as T;
  const title = titleOf(row);
  const over = OVER.has(row.phase);
  setText(part(".name"), title);
  fillPlace(part(".place"), row.path);
  setText(part(".phase"), row.phase === "done" && row.kind === "get" ? "verified" : (PHASES[row.phase] ?? row.phase));
  setAttr(part(".phase"), "data-kind", row.phase);
  setAttr(element, "data-phase", row.phase);
  const stop = part<HTMLButtonElement>(".stop");
  stop.hidden = over;
  stop.onclick = () => void stopTransfer(row.transfer, title);
  const here = row.phase === "done" && row.kind === "get";
  part(".save").hidden = !here;
  part(".save").onclick = () => void save(row.path, title);
  part(".resume").hidden = row.kind !== "get" || !row.ticket || !["stopped", "failed"].includes(row.phase);
  part(".resume").onclick = () => void resume(row.ticket ?? "", row.path, title);
  const ticket = part<HTMLButtonElement>(".ticket");
  ticket.hidden = !row.ticket;
  ticket.onclick = () => void copy(row.ticket ?? "", "Ticket");
  const send = part<HTMLButtonElement>(".send");
  send.hidden = row.phase !== "done" || !row.ticket;
  send.onclick = () => askWhoGets(app, row.file_id ?? "", { name: title, bytes: row.bytes, ticket: row.ticket ?? "" });
  const done = row.bytes > 0 ? Math.min(1, row.bytes_done / row.bytes) : row.phase === "done" ? 1 : 0;
  fillBar(part(".bar"), Math.round(done * 100), title);
  setText(part(".numbers"), numbers(row, done, over));
  const problem = visible(row.problem ?? "", 400) || (row.left_out ?? []).map((one) => visible(one, 120)).join("; ");
  setText(part(".problem"), problem);
  fillReceivers(part(".receivers"), row.receivers);
  const sources = over ? [] : row.sources;
  keyed(part(".sources"), sources, (source) => source.id, () => h("li"), (item, source) => {
    const lies = source.lies ? `, ${count(source.lies, "corrupt piece")}` : "";
    const name = nameOf(app.store.state.nodes.get(source.id), source.id);
    // A source that only waits for a rate limit has no measured rate.
    const rate = source.bytes_per_second ? `, ${size(source.bytes_per_second)}/s` : "";
    setText(item, `from ${name}: ${count(source.pieces, "piece")}${rate}${lies}`);
  });
}

function numbers(row: Transfer, done: number, over: boolean): string {
  const parts = [row.kind === "get" ? "download" : "share"];
  if (row.bytes) parts.push(`${Math.floor(done * 100)} %`, `${size(row.bytes_done)} of ${size(row.bytes)}`);
  if (!over && row.bytes_per_second) parts.push(`${size(row.bytes_per_second)}/s`);
  if (!over && row.eta_s !== null) parts.push(`${clock(row.eta_s as number)} left`);
  if (over && row.seconds) parts.push(`in ${row.seconds < 10 ? row.seconds.toFixed(1) : Math.round(row.seconds)} s`);
  if (!over && row.bottleneck) parts.push(`limited by: ${visible(row.bottleneck)}`);
  return parts.join(" · ");
}
