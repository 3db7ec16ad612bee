// The cards of synced folders.

import type { App } from "../app";
import { button, h, keyed, partOf, setAttr, setText } from "../dom";
import { fillProblems, problemList } from "../health/list";
import { ofFolder } from "../health/problems";
import { folderVerdict } from "../health/verdict";
import { menu } from "../menu";
import { bar, fillBar, fillVerdict } from "../panels/parts";
import { withReplicas } from "../replicas/load";
import { addressOf, go } from "../route";
import type { Folder } from "../shapes";
import { copy } from "../toast";
import { ago, byName, count, nameOf, visible } from "../words";
import { type Action, leave, move, options, pause, purge, rescan, resume, wait } from "./actions";
import type { Run } from "./fixes";
import { openHistory, openLog } from "./history";
import { editIgnoreRules } from "./ignore";
import { showLeftovers } from "./leftovers";
import { exclude, freePath } from "./paths";
import { openSharing } from "./sharing";
import { fillDetails, fillMembers, fillNotices, fillSafety, safetyBox } from "./status";
import { extentOf, progressOf } from "./words";

/** The current row of each card, and how the card runs an action on it. */
const cards = new WeakMap<HTMLElement, { row: Folder; run: Run }>();

/** `expanded` is the path of the folder whose details are opened. */
export function fillCards(app: App, list: HTMLElement, rows: readonly Folder[], expanded: string | null, changed: () => void): void {
  keyed(list, rows.toSorted(byName), (row) => row.path, (row) => make(app, row, changed), (item, row) => {
    change(app, item, row);
    if (row.path !== expanded) return;
    // The history of a folder that is not running cannot be read.
    for (const details of item.querySelectorAll("details")) details.open = row.state !== "missing";
    item.scrollIntoView();
  });
}

function make(app: App, row: Folder, changed: () => void): HTMLElement {
  const { path } = row;
  const card = { row, run: (action: Action): void => void action(card.row, changed) };
  const act = (name: string, words: string, action: Action): HTMLElement => button(words, `small ${name}`, () => card.run(action));
  const kept = h("div", { class: "leftovers" });
  const details = h("details", {}, h("summary"),
    h("div", { class: "buttons" },
      act("deleted", "Deleted files", () => go("folders", { folder: path, deleted: "1" })),
      act("versions", "Restore…", (now) => openHistory(now, changed)),
      act("changes", "Recent changes…", openLog)),
    kept, h("ul", { class: "trash members settled" }), h("ul", { class: "trash differences" }),
    h("div", { class: "buttons" },
      act("wait", "Check sync…", wait),
      act("rescan", "Rescan", rescan),
      act("copy-place", "Copy path", () => copy(path, "Path"))));
  details.addEventListener("toggle", () => details.open && void showLeftovers(kept, path));
  const item = h("article", { class: "item folder", "data-folder": path },
    h("header", {}, h("a", { class: "peer name", href: addressOf("folders", { folder: path }) }), h("span", { class: "place peer" }), h("span", { class: "state" })),
    bar(), h("p", { class: "numbers" }), safetyBox(), problemList(), h("p", { class: "problem" }),
    h("ul", { class: "notices" }), h("ul", { class: "sources members unsettled" }), h("ul", { class: "sources files" }),
    h("div", { class: "buttons" },
      act("browse", "Browse", () => go("folders", { folder: path })),
      act("share", "Share…", (now) => openSharing(app, now, changed)),
      act("back-up", "Back up…", (now) => withReplicas((views) => views.backUp(app, now, changed))),
      menu(`More actions for ${visible(row.name, 80)}`, [
        act("pause", "Pause", (now) => (now.paused ? resume : pause)(now, changed)),
        act("options", "Settings…", options),
        act("move", "Move…", move),
        act("ignore divided", "Ignore rules…", editIgnoreRules),
        act("exclude", "Exclude on this device…", exclude),
        act("free", "Free space…", ({ name }) => freePath(path, name, changed)),
        act("purge divided hurts", "Purge history…", purge),
        act("leave hurts", "Remove…", leave),
      ])),
    details);
  cards.set(item, card);
  return item;
}

const prefixed = (word: string) => (file: string) => `${word}: ${visible(file, 400)}`;

function change(app: App, item: HTMLElement, row: Folder): void {
  const part = (selector: string): HTMLElement => partOf(item, selector);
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
  const parts = [extentOf(row), others && `with ${others}`, row.changed_ms && `changed ${ago(row.changed_ms)} ago`, row.receive_only && "receive only"];
  setText(part(".numbers"), parts.filter(Boolean).join(" · "));
  const waits = row.wanted > 0 && row.with.length === 0 && "Waiting for a device that has the changes";
  // The reason of a stop is in a notice, with its remedies.
  const problem = row.stopped ? "" : visible(row.problem ?? "", 400);
  setText(part(".problem"), problem || (waits || ""));
  setText(part(".pause"), row.paused ? "Resume" : "Pause");
  // A notice stands in for a problem until that has lasted long enough to be listed.
  fillNotices(part(".notices"), row.notices.filter((notice) => !notice.problem || problems.length === 0), card.run);
  fillMembers(part(".settled"), part(".unsettled"), row);
  fillDetails(part(".differences"), row, card.run);
  const files = [...row.waiting.filter((file) => file !== row.problem).map(prefixed("Pending")), ...row.left_out.map(prefixed("Not synced"))];
  keyed(part(".files"), files, (file) => file, () => h("li"), setText);
  setText(part(":scope > details > summary"), row.conflicts ? `${count(row.conflicts, "conflict")}, history and details` : "History and details");
}
