// The panel of synced folders.

import { get, post } from "../api";
import type { App } from "../app";
import { browseButton } from "../browse";
import { confirmed, formDialog } from "../dialog";
import { h, keyed, setAttr, setText } from "../dom";
import { failureOf } from "../failure";
import { type Action, exclude, move, options, pause, purge, rescan, resume, wait } from "../folders/actions";
import { openHistory, openLog } from "../folders/history";
import { FolderOffers } from "../folders/offers";
import { fillDetails, fillMembers, fillNotices, type Run } from "../folders/status";
import { joinFolder } from "../join";
import { Polled } from "../poll";
import { save } from "../save";
import { askWhoJoins } from "../send";
import type { AddedFolder, Folder, Folders, FoundFile, Leftovers, LeftFolder, LostVersion, Restored, TrashedFile } from "../shapes";
import type { Panel } from "../tabs";
import { attempt, copy, failed } from "../toast";
import { ago, commands, count, nameOf, size, time, visible } from "../words";
import { fillPlace, hint } from "./parts";

const STATES: Record<Folder["state"], string> = {
  scanning: "scanning",
  missing: "not there",
  syncing: "behind",
  up_to_date: "up to date",
  alone: "no member connected",
  paused: "paused",
  held: "changes held",
};

/** The current row of each card, and how the card runs an action on it. */
const cards = new WeakMap<HTMLElement, { row: Folder; run: Run }>();

export function foldersPanel(app: App, shown: () => boolean): Panel {
  const list = h("div", { class: "list" });
  const none = hint("No folders yet. A folder that you add here stays the same on all your machines: what is saved on one is on the others at once, and deletions can be taken back.");
  none.hidden = true;
  const offers = new FolderOffers(() => void folders.now());
  const folders: Polled<Folders> = new Polled("folders", shown, ({ folders: rows, offers: offered = [] }) => {
    offers.show(offered);
    none.hidden = rows.length > 0;
    keyed(list, rows, (row) => row.path, (row) => make(app, row, () => void folders.now()), (item, row) => change(item, row));
  });
  const add = (): void => {
    const words = "Its files stay where they are. Other machines join with the ticket that the folder gets.";
    const fields = [
      { name: "path", label: "Folder", hint: "/home/me/notes", required: true, max: 4096, beside: browseButton({ title: "Choose a folder", folders: true }) },
      { name: "receive_only", label: "Only receive: give no changes made here to others", kind: "check" } as const,
      { name: "confirm_deletes", label: "Hold mass deletions and rewrites until they are confirmed", kind: "check" } as const,
    ];
    formDialog("Add a folder", words, fields, "Add", async (data) => {
      const { ticket } = await post<AddedFolder>("folders", {
        path: String(data.get("path")).trim(),
        receive_only: data.get("receive_only") !== null,
        confirm_deletes: data.get("confirm_deletes") !== null,
        create: false,
      });
      await folders.now();
      void copy(ticket, "The ticket for your other machines");
    });
  };
  const join = (): void => joinFolder({}, () => void folders.now());
  return {
    name: "folders",
    title: "Folders",
    element: h("div", {},
      h("div", { class: "buttons above" },
        h("button", { type: "button", class: "primary", name: "add-folder", onclick: add }, "Add a folder…"),
        h("button", { type: "button", name: "join-folder", onclick: join }, "Join with a ticket…")),
      offers.element, none, list),
    // The status comes every 2 seconds.
    update: (state, before) => {
      if (!before || state.status !== before.status) folders.stale();
    },
  };
}

function make(app: App, row: Folder, changed: () => void): HTMLElement {
  const { path } = row;
  const card = { row, run: (action: Action): void => void action(card.row, changed) };
  const button = (name: string, words: string, action: Action): HTMLElement =>
    h("button", { type: "button", class: `small ${name}`, onclick: () => card.run(action) }, words);
  const kept = h("div", { class: "leftovers" });
  const details = h("details", {}, h("summary"),
    h("div", { class: "buttons" },
      button("rescan", "Rescan", rescan),
      button("move", "Move…", move),
      button("exclude", "Exclude…", exclude),
      button("options", "Settings…", options),
      button("purge", "Purge history…", purge)),
    h("ul", { class: "trash differences" }), kept);
  const look = async (): Promise<void> => {
    try {
      fill(kept, path, await get<Leftovers>(`folders/leftovers?folder=${encodeURIComponent(path)}`), () => void look());
    } catch (error) {
      kept.replaceChildren(failureOf(error));
    }
  };
  details.addEventListener("toggle", () => details.open && void look());
  const item = h("article", { class: "item folder", "data-folder": path },
    h("header", {}, h("strong", { class: "peer name" }), h("span", { class: "pill" })),
    h("p", { class: "place" }), h("p", { class: "numbers" }), h("p", { class: "problem" }),
    h("ul", { class: "notices" }), h("ul", { class: "sources members" }), h("ul", { class: "sources files" }),
    h("div", { class: "buttons" },
      button("versions", "Restore…", (now) => openHistory(now, changed)),
      button("changes", "Changes…", openLog),
      button("wait", "Check sync…", wait),
      button("pause", "Pause", (now) => (now.paused ? resume : pause)(now, changed)),
      button("share", "Share…", (now) => import("../folders/sharing").then((part) => part.openSharing(app, now, changed), failed)),
      h("button", { type: "button", class: "small send" }, "Send ticket…"),
      h("button", { type: "button", class: "small ticket" }, "Copy ticket"),
      h("button", { type: "button", class: "small leave" }, "Leave…")),
    details);
  cards.set(item, card);
  const now = (): { name: string; ticket: string } => ({ name: item.dataset["name"] ?? "", ticket: item.dataset["ticket"] ?? "" });
  const part = (selector: string): HTMLElement => item.querySelector(selector) as HTMLElement;
  part(".send").onclick = () => askWhoJoins(app, now());
  part(".ticket").onclick = () => void copy(now().ticket, "The ticket");
  part(".leave").onclick = async () => {
    const words = "This machine gives and takes no more changes. The files stay here, and the other machines keep the folder.";
    if (!(await confirmed(`Leave ${now().name}?`, words, "Leave"))) return;
    await attempt(post<LeftFolder>("folders/leave", { folder: path }), () => `${now().name} is left; its files stay`);
    changed();
  };
  return item;
}

function change(item: HTMLElement, row: Folder): void {
  const part = (selector: string): HTMLElement => item.querySelector(selector) as HTMLElement;
  const card = cards.get(item);
  if (!card) return;
  card.row = row;
  const name = visible(row.name, 80);
  item.dataset["name"] = name;
  item.dataset["ticket"] = row.ticket;
  setAttr(item, "data-state", row.state);
  setText(part(".name"), name);
  setText(part(".pill"), stateWords(row));
  setAttr(part(".pill"), "data-kind", row.state);
  fillPlace(part(".place"), row.path);
  const others = row.with.map((member) => nameOf(member)).join(", ");
  const parts = [count(row.files, "file"), size(row.bytes), others && `with ${others}`, row.changed_ms && `changed ${ago(row.changed_ms)} ago`, row.receive_only && "only receives"];
  setText(part(".numbers"), parts.filter(Boolean).join(" · "));
  const waits = row.wanted > 0 && row.with.length === 0 && "waiting for a machine that has the changes";
  // The reason of a stop is in a notice, with its remedies.
  const problem = row.stopped ? "" : commands(visible(row.problem ?? "", 400));
  setText(part(".problem"), problem || (waits || ""));
  setText(part(".pause"), row.paused ? "Resume" : "Pause");
  fillNotices(part(".notices"), row, card.run);
  fillMembers(part(".members"), row);
  fillDetails(part(".differences"), row, card.run);
  const why = (word: string) => (file: string) => `${word}: ${visible(file, 400)}`;
  const files = [...(row.waiting ?? []).filter((file) => file !== row.problem).map(why("Waits")), ...(row.left_out ?? []).map(why("Not shared"))];
  keyed(part(".files"), files, (file) => file, () => h("li"), setText);
  setText(part("summary"), row.conflicts ? `${count(row.conflicts, "conflict")}, trash and more` : "Trash and more");
}

function stateWords(row: Folder): string {
  if (row.state === "syncing") return `${row.wanted} to come`;
  if (row.state === "missing" && row.stopped && row.stopped !== "root_missing") return "stopped";
  const differs = row.notices?.some((notice) => notice.kind === "member" || notice.kind === "local_changes");
  return row.state === "up_to_date" && differs ? "up to date here, copies differ" : STATES[row.state];
}

function fill(box: HTMLElement, root: string, { conflicts, trash, more }: Leftovers, changed: () => void): void {
  const below = (path: string): string => visible(path.startsWith(`${root}/`) ? path.slice(root.length + 1) : path, 200);
  const version = (words: string, file: FoundFile): HTMLElement => {
    const name = below(file.path);
    return h("li", {}, h("span", {}, `${words} · ${time(file.modified_ms)} · ${size(file.bytes)}`), h("code", { class: "peer" }, name),
      h("span", { class: "buttons" },
        h("button", { type: "button", class: "small copy", onclick: () => void copy(file.path, "The path") }, "Copy path"),
        h("button", { type: "button", class: "small save", onclick: () => void save(file.path, name) }, "Save to this computer")));
  };
  const conflict = ({ lost, stayed }: LostVersion): HTMLElement =>
    h("ul", { class: "conflict", "data-conflict": lost.path }, stayed ? version("In use", stayed) : null, version("The other version", lost));
  const restore = async ({ path }: TrashedFile): Promise<void> => {
    await attempt(post<Restored>("folders/restore", { path }), () => `${below(path)} is back`);
    changed();
  };
  const trashed = (file: TrashedFile): HTMLElement =>
    h("li", { "data-trashed": file.path }, h("span", { class: "peer" }, below(file.path)), h("span", { class: "muted" }, `${time(file.replaced_ms)} · ${size(file.bytes)}`),
      h("button", { type: "button", class: "small restore", onclick: () => void restore(file) }, "Restore"));
  box.replaceChildren(
    ...(conflicts.length ? [h("p", { class: "muted" }, "Changed on two machines at once: the later version is in use, the other one lies beside it. Delete the one that you do not need."), ...conflicts.map(conflict)] : []),
    h("p", { class: "muted" }, trash.length ? "Replaced or deleted files in the history of this machine:" : "The trash is empty."),
    h("ul", { class: "trash" }, ...trash.map(trashed)),
    more ? h("p", { class: "muted" }, "There is more than is listed here.") : "",
  );
}
