// The panel of files, with forms for sharing and downloading.

import { forget, resume } from "../actions";
import { get as fetched, post } from "../api";
import type { App } from "../app";
import { browseButton } from "../browse";
import { field, onSubmit, type Field } from "../dialog";
import { alertBox, h, keyed, setText } from "../dom";
import { save } from "../save";
import { askWhoGets, sendWhenShared, whoField } from "../send";
import type { FileRow, ShareBegun, Why } from "../shapes";
import type { Panel } from "../tabs";
import { attempt, copy, said } from "../toast";
import { count, nameOf, size, visible } from "../words";
import { fillPlace, fillReceivers, hint } from "./parts";

const SHOWN_MAX = 300;

export function filesPanel(app: App): Panel {
  const list = h("div", { class: "list" });
  const filter = h("input", { type: "search", name: "files-filter", placeholder: "Filter files", "aria-label": "Filter files" });
  const none = hint("No shared or downloaded files yet.");
  const more = h("p", { class: "muted more" });
  const show = (files: ReadonlyMap<string, FileRow>): void => {
    const wanted = filter.value.toLowerCase();
    const rows = [...files.values()]
      .filter((row) => row.name.toLowerCase().includes(wanted) || row.file_id.startsWith(wanted))
      .sort((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0));
    none.hidden = files.size > 0;
    filter.hidden = files.size < 8;
    setText(more, rows.length > SHOWN_MAX ? `${rows.length - SHOWN_MAX} more; use the filter` : "");
    keyed(list, rows.slice(0, SHOWN_MAX), (row) => row.file_id, make, (element, row) => change(app, element, row));
  };
  filter.addEventListener("input", () => show(app.store.state.files));
  const share = form(
    "share", "Share",
    [{ name: "path", label: "Or share a file or folder on this device", hint: "~/film.mkv", required: true, max: 4096, beside: browseButton({ title: "Share a file or folder" }) }, whoField(app, { label: "Send to (optional)" })],
    async (data) => {
      const to = String(data.get("to")).trim();
      // An unknown name is refused before the file is read, which may take long.
      const reader = to && (await fetched<Why>(`why/${encodeURIComponent(to)}`)).id;
      const { transfer } = await post<ShareBegun>("share", { path: String(data.get("path")).trim(), ...(reader ? { to: reader } : {}) });
      if (reader) void attempt(sendWhenShared(app, transfer, reader));
      said(reader ? "Preparing the file; keep this page open until it is sent" : "Preparing the file and its ticket");
      app.showTab("transfers");
    },
  );
  const get = form(
    "get", "Download",
    [
      { name: "ticket", label: "Download with a ticket", hint: "kith1…", required: true, max: 8192 },
      { name: "out", label: "Save in (optional)", hint: "~/Downloads", max: 4096 },
      { name: "force", label: "Overwrite an existing file", kind: "check" },
    ],
    async (data) => {
      const out = String(data.get("out") ?? "").trim();
      await post("get", { ticket: String(data.get("ticket")).trim(), out: out || null, force: data.get("force") !== null });
      said("Download started");
      app.showTab("transfers");
    },
  );
  return {
    name: "files",
    title: "Files",
    element: h("div", {}, h("div", { class: "forms" },
      h("div", { class: "choose" },
        h("button", { type: "button", class: "primary", name: "choose-files", onclick: () => app.uploads.choose() }, "Share files…"),
        h("span", { class: "muted" }, "or drop them anywhere on this page")),
      share, get), app.uploads.element, filter, none, list, more),
    update: (state, before) => {
      if (!before || state.files !== before.files || state.transfers !== before.transfers) show(state.files);
    },
  };
}

function form(name: string, action: string, fields: readonly Field[], send: (data: FormData) => Promise<void>): HTMLFormElement {
  const problem = alertBox();
  const button = h("button", { type: "submit", class: "primary" }, action);
  const element = h("form", { name, class: "inline" }, ...fields.map(field), button, problem);
  onSubmit(element, button, problem, async (data) => {
    await send(data);
    element.reset();
  });
  return element;
}

function make(row: FileRow): HTMLElement {
  return h("article", { class: "item file", "data-file": row.file_id },
    h("header", {},
      h("strong", { class: "peer name" }),
      h("button", { type: "button", class: "small send" }, "Send to…"),
      h("button", { type: "button", class: "small ticket" }, "Copy ticket"),
      h("button", { type: "button", class: "small save", title: "Save to this computer" }, "Save"),
      h("button", { type: "button", class: "small resume" }, "Resume"),
      h("button", { type: "button", class: "small forget" }, "Stop sharing"),
    ),
    h("p", { class: "numbers" }),
    h("p", { class: "place" }),
    h("p", { class: "problem" }),
    h("ul", { class: "receivers" }),
  );
}

function audienceOf({ served, audience }: FileRow): string {
  if (audience?.length === 0) return "private, not shared";
  if (!served) return "not shared";
  return audience ? `private, shared with ${audience.map((member) => nameOf(member)).join(", ")}` : "shared with every member";
}

function change(app: App, element: HTMLElement, row: FileRow): void {
  const part = <T extends HTMLElement>(selector: string): T => element.querySelector(selector) as T;
  const name = visible(row.name, 80) || row.file_id.slice(0, 8);
  setText(part(".name"), name);
  fillPlace(part(".place"), row.path);
  const held = row.pieces_held === row.pieces ? "complete" : `${row.pieces_held} of ${count(row.pieces, "piece")}`;
  const parts = [size(row.bytes), held, audienceOf(row)];
  if (row.bytes_given) parts.push(`${size(row.bytes_given)} uploaded`);
  if (row.holders.length) parts.push(`complete on ${count(row.holders.length, "other device")}`);
  setText(part(".numbers"), parts.join(" · "));
  setText(part(".problem"), visible(row.problem ?? "", 400));
  fillReceivers(part(".receivers"), row.receivers);
  const whole = row.pieces_held === row.pieces;
  const runs = [...app.store.state.transfers.values()].some((one) => one.file_id === row.file_id && !["done", "failed", "stopped"].includes(one.phase));
  part(".save").hidden = !whole;
  part(".save").onclick = () => void save(row.path, name);
  part(".resume").hidden = whole || runs;
  part(".resume").onclick = () => void resume(row.ticket, row.path, name);
  const send = part<HTMLButtonElement>(".send");
  // A private file that was received is served to nobody until it is sent on.
  send.hidden = !row.served && !(whole && row.audience?.length === 0);
  send.onclick = () => askWhoGets(app, row.file_id, { name, bytes: row.bytes, ticket: row.ticket });
  part<HTMLButtonElement>(".ticket").onclick = () => void copy(row.ticket, "Ticket");
  part<HTMLButtonElement>(".forget").onclick = () => void forget(row.file_id, name);
}
