// The parts of a folder's card that show its safety, notices, members and local differences.

import { button, h, keyed, partOf, setText } from "../dom";
import type { Folder, FolderNotice, MemberProgress } from "../shapes";
import { capitalized, count, nameOf, size, visible } from "../words";
import { include } from "./actions";
import { fixButtons, type Run } from "./fixes";
import { copiesLine, onlyHereLine, onlyHerePaths } from "./safety";
import { isSettled, memberLine } from "./words";

/** The lists of members and files already show these. */
const SHOWN_ELSEWHERE: readonly FolderNotice["kind"][] = ["member", "failing"];

export const safetyBox = (): HTMLElement =>
  h("div", { class: "safety" }, h("p"), h("details", { class: "only-here" }, h("summary"), h("ul", { class: "sources" })));

export function fillSafety(box: HTMLElement, { safety }: Folder): void {
  setText(partOf(box, "p"), copiesLine(safety));
  partOf(box, "details").hidden = !safety.only_here;
  setText(partOf(box, "summary"), onlyHereLine(safety));
  keyed(partOf(box, "ul"), onlyHerePaths(safety), (path) => path, () => h("li", { class: "peer" }), setText);
}

export function fillNotices(list: HTMLElement, all: readonly FolderNotice[], run: Run): void {
  const notices = all.filter((notice) => !SHOWN_ELSEWHERE.includes(notice.kind));
  const make = (notice: FolderNotice): HTMLElement =>
    h("li", { "data-notice": notice.kind, class: notice.problem ? "problem" : "muted" },
      h("p"), h("p", { class: "remedy" }), h("div", { class: "buttons fixes" }, ...fixButtons(notice.fixes, run)));
  const key = (notice: FolderNotice): string => JSON.stringify([notice.kind, notice.fixes]);
  keyed(list, notices, key, make, (item, notice) => {
    setText(partOf(item, "p"), capitalized(visible(notice.text, 600)));
    setText(partOf(item, ".remedy"), capitalized(visible(notice.advice, 600)));
  });
}

/** Lists the members that are simply up to date apart from the others. */
export function fillMembers(settled: HTMLElement, unsettled: HTMLElement, { members, paused, state }: Folder): void {
  // Such a folder talks to no member, so it knows only whether their devices are online.
  const isIdle = paused || state === "missing";
  function fill(list: HTMLElement, chosen: MemberProgress[]): void {
    keyed(list, chosen, (member) => member.id, () => h("li"),
      (item, member) => setText(item, isIdle ? `${nameOf(member)}: ${member.presence === "offline" ? "offline" : "online"}` : memberLine(member)));
  }
  fill(settled, members.filter((member) => !isIdle && isSettled(member)));
  fill(unsettled, members.filter((member) => isIdle || !isSettled(member)));
}

/** Lists the history usage, the unpublished changes, and the paths that are not synced. */
export function fillDetails(list: HTMLElement, folder: Folder, run: Run): void {
  const { history, local_paths: local, busy, freed, excluded, withheld, repaired = [] } = folder;
  const lines: { text: string; path?: string }[] = [
    ...(!folder.paused ? [{ text: `History on this device: ${count(history.versions, "version")}, ${size(history.bytes)} of ${size(history.max_bytes)}` }] : []),
    ...local.map(({ action, path }) => ({ text: `${capitalized(action)} here, not published: ${path}` })),
    ...repaired.map((path) => ({ text: `Repaired: ${path}` })),
    ...busy.map((path) => ({ text: `Busy: ${path}` })),
    ...freed.map((path) => ({ text: `On demand: ${path}`, path })),
    ...excluded.map((path) => ({ text: `Excluded: ${path}`, path })),
    ...withheld.map((path) => ({ text: `Kept private: ${path}`, path })),
  ];
  const make = ({ text, path }: (typeof lines)[number]): HTMLElement => {
    const onclick = (): void => run((now, changed) => include(`${now.path}/${path}`, changed));
    return h("li", {}, h("span", { class: "peer" }, visible(text, 400)), path !== undefined && button("Include", "small include", onclick));
  };
  keyed(list, lines, (line) => line.text, make, () => undefined);
}
