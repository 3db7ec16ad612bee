// The panel of synced folders.

import { get, post } from "../api";
import type { App } from "../app";
import { button, h, keyed, muted, setAttr, setText } from "../dom";
import { failureOf } from "../failure";
import { type Action, addFolder, leave, move, options, pause, purge, rescan, resume, wait } from "../folders/actions";
import type { FileBrowser } from "../folders/browser";
import type { Run } from "../folders/fixes";
import { exclude, freePath, openHistory, openLog, openSharing, sendTicket } from "../folders/load";
import { FolderOffers } from "../folders/offers";
import { fillDetails, fillMembers, fillNotices, fillSafety, safetyBox } from "../folders/status";
import { progressOf } from "../folders/words";
import { fillProblems, problemList } from "../health/list";
import { ofFolder } from "../health/problems";
import { folderVerdict } from "../health/verdict";
import { joinFolder } from "../join";
import { menu } from "../menu";
import type { Polled } from "../poll";
import { withReplicas } from "../replicas/load";
import { addressOf, go } from "../route";
import { save } from "../save";
import type { Folder, Folders, FoundFile, Leftovers, LostVersion, Restored, TrashedFile } from "../shapes";
import type { Panel } from "../tabs";
import { attempt, copy, failed } from "../toast";
import { ago, byName, count, nameOf, size, time, visible } from "../words";
import { bar, fillBar, fillVerdict, hint } from "./parts";

/** Most files of the trash that a card lists. The file browser has the others. */
const TRASH_MAX = 20;

/** The current row of each card, and how the card runs an action on it. */
const cards = new WeakMap<HTMLElement, { row: Folder; run: Run }>();

/** `folders` is shared with the dashboard. */
export function foldersPanel(app: App, folders: Polled<Folders>): Panel {
  const changed = (): void => void folders.now();
  const list = h("div", { class: "list" });
  const hosted = h("div", { class: "list hosted" });
  const none = hint("No synced folders yet. Add one to keep it in sync across your devices, with a history of changed and deleted files.");
  const offers = new FolderOffers(changed);
  let browser: FileBrowser | undefined;
  let address = new URLSearchParams();
  const overview = h("div", {},
    h("div", { class: "buttons above" },
      button("Add folder…", "primary", () => addFolder(changed), { name: "add-folder" }),
      button("Join with a ticket…", "", () => joinFolder({}, changed), { name: "join-folder" })),
    offers.element, none, list, hosted);
  /** The folder whose details the address asks for. */
  let expanded: string | null = null;
  const element = h("div", {}, overview);
  /** The browser's code is loaded when it is first opened. */
  async function loadBrowser(): Promise<void> {
    const { FileBrowser } = await import("../folders/browser");
    if (browser) return;
    browser = new FileBrowser(changed);
    element.append(browser.element);
    browser.open(address);
    if (folders.value) browser.update(folders.value.folders);
  }
  return {
    name: "folders",
    title: "Folders",
    element,
    open: (query) => {
      overview.hidden = query.has("folder");
      expanded = query.get("details");
      address = query;
      if (browser) browser.open(query);
      else if (overview.hidden) loadBrowser().catch(failed);
    },
    update: (state, before) => {
      // The status comes every 2 seconds.
      if (!before || state.status !== before.status) folders.stale();
      if (before && state !== before && state.status === before.status) return;
      none.hidden = folders.value?.folders.length !== 0 || !!folders.value.replicas?.length;
      if (!folders.value) return;
      const { folders: rows, offers: offered = [], replicas = [] } = folders.value;
      offers.show(offered);
      if (replicas.length > 0 || hosted.firstChild) withReplicas((views) => views.fillHosted(hosted, replicas, changed));
      keyed(list, rows.toSorted(byName), (row) => row.path, (row) => make(app, row, changed), (item, row) => {
        change(app, item, row);
        if (row.path !== expanded) return;
        // The history of a folder that is not running cannot be read.
        for (const details of item.querySelectorAll("details")) details.open = row.state !== "missing";
        item.scrollIntoView();
      });
      expanded = null;
      if (!before || state === before) browser?.update(rows);
    },
  };
}

function make(app: App, row: Folder, changed: () => void): HTMLElement {
  const { path } = row;
  const card = { row, run: (action: Action): void => void action(card.row, changed) };
  const act = (name: string, words: string, action: Action): HTMLElement => button(words, `small ${name}`, () => card.run(action));
  const kept = h("div", { class: "leftovers" });
  const details = h("details", {}, h("summary"), h("ul", { class: "trash differences" }), kept);
  const look = async (): Promise<void> => {
    try {
      fill(kept, path, await get<Leftovers>(`folders/leftovers?folder=${encodeURIComponent(path)}`), () => void look());
    } catch (error) {
      kept.replaceChildren(failureOf(error));
    }
  };
  details.addEventListener("toggle", () => details.open && void look());
  const item = h("article", { class: "item folder", "data-folder": path },
    h("header", {}, h("a", { class: "peer name", href: addressOf("folders", { folder: path }) }), h("span", { class: "state" })),
    h("p", { class: "place peer" }), bar(), h("p", { class: "numbers" }), safetyBox(), problemList(), h("p", { class: "problem" }),
    h("ul", { class: "notices" }), h("ul", { class: "sources members" }), h("ul", { class: "sources files" }),
    h("div", { class: "buttons" },
      act("browse", "Browse", () => go("folders", { folder: path })),
      act("share", "Share…", (now) => openSharing(app, now, changed)),
      menu(`More actions for ${visible(row.name, 80)}`, [
        act("pause", "Pause", (now) => (now.paused ? resume : pause)(now, changed)),
        act("wait", "Check sync…", wait),
        act("rescan", "Rescan", rescan),
        act("changes divided", "Recent changes…", openLog),
        act("versions", "Restore from history…", (now) => openHistory(now, changed)),
        act("send divided", "Send ticket…", (now) => sendTicket(app, now)),
        act("ticket", "Copy ticket", ({ ticket }) => copy(ticket, "Ticket")),
        act("copy-place", "Copy path", () => copy(path, "Path")),
        act("options divided", "Settings…", options),
        act("free", "Free space…", ({ name }) => freePath(path, name, changed)),
        act("exclude", "Exclude…", exclude),
        act("move", "Move…", move),
        act("purge divided hurts", "Purge history…", purge),
        act("leave hurts", "Remove…", leave),
      ])),
    details);
  cards.set(item, card);
  return item;
}

function change(app: App, item: HTMLElement, row: Folder): void {
  const part = (selector: string): HTMLElement => item.querySelector(selector) as HTMLElement;
  const card = cards.get(item);
  if (!card) return;
  card.row = row;
  const name = visible(row.name, 80);
  setAttr(item, "data-state", row.state);
  setText(part(".name"), name);
  const problems = ofFolder(app.store.state.status, row.path);
  fillVerdict(part(".state"), folderVerdict(row, problems));
  fillProblems(part(".problems"), app, problems, "folder");
  fillSafety(part(".safety"), row);
  setText(part(".place"), visible(row.path, 400));
  fillBar(part(".bar"), progressOf(row), name);
  part(".bar").hidden = row.wanted === 0;
  const others = row.with.map((member) => nameOf(member)).join(", ");
  const parts = [count(row.files, "file"), size(row.bytes), others && `with ${others}`, row.changed_ms && `changed ${ago(row.changed_ms)} ago`, row.receive_only && "receive only"];
  setText(part(".numbers"), parts.filter(Boolean).join(" · "));
  const waits = row.wanted > 0 && row.with.length === 0 && "Waiting for a device that has the changes";
  // The reason of a stop is in a notice, with its remedies.
  const problem = row.stopped ? "" : visible(row.problem ?? "", 400);
  setText(part(".problem"), problem || (waits || ""));
  setText(part(".pause"), row.paused ? "Resume" : "Pause");
  // A notice stands in for a problem until that has lasted long enough to be listed.
  fillNotices(part(".notices"), (row.notices ?? []).filter((notice) => !notice.problem || problems.length === 0), card.run);
  fillMembers(part(".members"), row, card.run);
  fillDetails(part(".differences"), row, card.run);
  const why = (word: string) => (file: string) => `${word}: ${visible(file, 400)}`;
  const files = [...(row.waiting ?? []).filter((file) => file !== row.problem).map(why("Pending")), ...(row.left_out ?? []).map(why("Not synced"))];
  keyed(part(".files"), files, (file) => file, () => h("li"), setText);
  setText(part(":scope > details > summary"), row.conflicts ? `${count(row.conflicts, "conflict")}, history and details` : "History and details");
}

function fill(box: HTMLElement, root: string, { conflicts, trash, more }: Leftovers, changed: () => void): void {
  const below = (path: string): string => visible(path.startsWith(`${root}/`) ? path.slice(root.length + 1) : path, 200);
  const version = (words: string, file: FoundFile): HTMLElement => {
    const name = below(file.path);
    return h("li", {}, h("span", {}, `${words} · ${time(file.modified_ms)} · ${size(file.bytes)}`), h("code", { class: "peer" }, name),
      h("span", { class: "buttons" },
        button("Copy path", "small copy", () => void copy(file.path, "Path")),
        button("Download", "small save", () => void save(file.path, name))));
  };
  const resolve = ({ path }: FoundFile): void => void import("../folders/conflict").then((part) => part.openConflict(path, below(path), changed), failed);
  const conflict = ({ lost, stayed }: LostVersion): HTMLElement =>
    h("ul", { class: "conflict", "data-conflict": lost.path }, stayed ? version("Current", stayed) : null, version("Conflict copy", lost),
      h("li", {}, button("Compare and resolve…", "small resolve", () => resolve(lost))));
  const restore = async ({ path }: TrashedFile): Promise<void> => {
    await attempt(post<Restored>("folders/restore", { path }), () => `Restored ${below(path)}`);
    changed();
  };
  const trashed = (file: TrashedFile): HTMLElement =>
    h("li", { "data-trashed": file.path }, h("span", { class: "peer" }, below(file.path)), h("span", { class: "muted" }, `${time(file.replaced_ms)} · ${size(file.bytes)}`),
      button("Restore", "small restore", () => void restore(file)));
  box.replaceChildren(
    ...(conflicts.length ? [muted("These files were changed on two devices at once. The newer version kept the name."), ...conflicts.map(conflict)] : []),
    muted(trash.length ? "Recently replaced or deleted:" : "The history is empty."),
    h("ul", { class: "trash" }, ...trash.slice(0, TRASH_MAX).map(trashed)),
    more || trash.length > TRASH_MAX ? muted("This list is incomplete. Browse the folder to see more.") : "",
  );
}
