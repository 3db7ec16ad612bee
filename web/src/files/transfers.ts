// The lists of transfers: progress, speed, limits and sources.

import { resume, stopTransfer } from "../actions";
import { post } from "../api";
import type { App } from "../app";
import { button, h, keyed, partOf, setAttr, setText } from "../dom";
import { bar, fillBar, fillPlace, fillReceivers } from "../panels/parts";
import type { Transfer } from "../shapes";
import { attempt, copy } from "../toast";
import { clock, count, nameOf, size, visible } from "../words";

const OVER = new Set(["done", "stopped", "failed"]);

const PHASES: Partial<Record<Transfer["phase"], string>> = {
  waiting: "queued",
  seeking: "searching",
  hashing: "reading",
  done: "ready to download",
  fetching: "downloading",
  full: "disk full",
};

const titleOf = (row: Transfer): string =>
  visible(row.name, 80) || (row.file_id ? row.file_id.slice(0, 8) : visible(row.path, 80));

export const isRunning = (row: Transfer): boolean => !OVER.has(row.phase);

/** Transfers that succeeded are folded away, because their files are listed. */
export class TransferLists {
  #openList = h("div", { class: "list" });
  #doneList = h("div", { class: "list" });
  #done = h("details", {}, h("summary", {}, "Finished transfers"), this.#doneList);
  readonly open = h("section", { class: "part" }, h("h3", {}, "Transfers"), this.#openList);
  readonly finished = h("div", { class: "part" }, this.#done,
    button("Clear finished transfers", "small clear", () => attempt(post("transfers/clear"))));

  constructor(readonly app: App) {}

  show(): void {
    const rows = [...this.app.store.state.transfers.values()].toReversed();
    this.#fill(this.open, this.#openList, rows.filter(({ phase }) => phase !== "done"));
    this.#fill(this.#done, this.#doneList, rows.filter(({ phase }) => phase === "done"));
    this.finished.hidden = rows.every(isRunning);
  }

  #fill(box: HTMLElement, list: HTMLElement, rows: Transfer[]): void {
    box.hidden = rows.length === 0;
    keyed(list, rows, (row) => String(row.transfer), (row) => make(this.app, row), (item, row) => change(this.app, item, row));
  }
}

function make(app: App, row: Transfer): HTMLElement {
  const number = row.transfer;
  const current = (): Transfer => app.store.state.transfers.get(number) ?? row;
  return h("article", { class: "item transfer", "data-transfer": number },
    h("header", {},
      h("strong", { class: "peer name" }),
      h("span", { class: "pill phase" }),
      button("Copy ticket", "small ticket", () => copy(current().ticket ?? "", "Ticket")),
      button("Resume", "small resume", () => resume(current().ticket ?? "", current().path, titleOf(current()))),
      button("Stop", "small stop", () => stopTransfer(number, titleOf(current()))),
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
  const part = (selector: string): HTMLElement => partOf(element, selector);
  const title = titleOf(row);
  const over = OVER.has(row.phase);
  setText(part(".name"), title);
  fillPlace(part(".place"), row.path);
  setText(part(".phase"), row.phase === "done" && row.kind === "get" ? "verified" : (PHASES[row.phase] ?? row.phase));
  setAttr(part(".phase"), "data-kind", row.phase);
  setAttr(element, "data-phase", row.phase);
  part(".stop").hidden = over;
  part(".resume").hidden = row.kind !== "get" || !row.ticket || !["stopped", "failed"].includes(row.phase);
  part(".ticket").hidden = !row.ticket;
  const done = row.bytes > 0 ? Math.min(1, row.bytes_done / row.bytes) : row.phase === "done" ? 1 : 0;
  fillBar(part(".bar"), Math.round(done * 100), title);
  setText(part(".numbers"), numbers(row, done, over));
  const problem = visible(row.problem ?? "", 400) || row.left_out.map((one) => visible(one, 120)).join("; ");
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
  const parts = [row.kind === "get" ? "download" : "preparation"];
  if (row.bytes) parts.push(`${Math.floor(done * 100)} %`, `${size(row.bytes_done)} of ${size(row.bytes)}`);
  if (!over && row.bytes_per_second) parts.push(`${size(row.bytes_per_second)}/s`);
  if (!over && typeof row.eta_s === "number") parts.push(`${clock(row.eta_s)} left`);
  if (over && row.seconds) parts.push(`in ${row.seconds < 10 ? row.seconds.toFixed(1) : Math.round(row.seconds)} s`);
  if (!over && row.bottleneck) parts.push(`limited by: ${visible(row.bottleneck)}`);
  return parts.join(" · ");
}
