// The parts of a folder's card that show its notices, members and local differences.

import { button, h, keyed, partOf, setText } from "../dom";
import { withReplicas } from "../replicas/load";
import type { Folder, FolderFix, FolderNotice, MemberProgress } from "../shapes";
import { capitalized, count, nameOf, size, visible } from "../words";
import { type Action, actionOf, include } from "./actions";
import { memberLine } from "./words";

/** Runs an action on the folder as it is now. */
export type Run = (action: Action) => void;

/** The lists of members and files already show these. */
const SHOWN_ELSEWHERE: readonly FolderNotice["kind"][] = ["member", "failing"];

function fixButton(fix: FolderFix, run: Run): HTMLElement | null {
  if (fix.action === "on_replica" || fix.action === "command") return h("p", {}, `To ${visible(fix.effect, 80)}: `, h("code", {}, visible(fix.command, 400)));
  const action = actionOf(fix);
  if (!action) return null;
  return button(capitalized(visible(fix.effect, 80)), "small", () => run(action), { "data-fix": fix.action });
}

export function fillNotices(list: HTMLElement, folder: Folder, run: Run): void {
  const notices = (folder.notices ?? []).filter((notice) => !SHOWN_ELSEWHERE.includes(notice.kind));
  const make = (notice: FolderNotice): HTMLElement =>
    h("li", { "data-notice": notice.kind, class: notice.problem ? "problem" : "muted" },
      h("p"), h("div", { class: "buttons" }, ...notice.fixes.map((fix) => fixButton(fix, run))));
  const key = (notice: FolderNotice): string => JSON.stringify([notice.kind, notice.fixes]);
  keyed(list, notices, key, make, (item, notice) => setText(item.firstElementChild as HTMLElement, capitalized(visible(notice.text, 600))));
}

export function fillMembers(list: HTMLElement, folder: Folder, run: Run): void {
  const make = (member: MemberProgress): HTMLElement => {
    const onclick = (): void => run((now, changed) => withReplicas((views) => views.openReplica(now, member, changed)));
    return h("li", {}, h("span"), member.replica && button("Verify or rekey…", "small verify", onclick));
  };
  keyed(list, folder.members ?? [], (member) => member.id, make,
    (item, member) => setText(partOf(item, "span"), folder.paused ? `${nameOf(member)}: ${member.presence === "offline" ? "offline" : "online"}` : memberLine(member)));
}

/** Lists the history usage, the unpublished changes, and the paths that are not synced. */
export function fillDetails(list: HTMLElement, folder: Folder, run: Run): void {
  const { history, local_paths: local = [], busy = [], excluded = [], withheld = [], repaired = [] } = folder;
  const lines: { text: string; path?: string }[] = [
    ...(history && !folder.paused ? [{ text: `History: ${count(history.versions, "version")}, ${size(history.bytes)} of ${size(history.max_bytes)}` }] : []),
    ...local.map(({ action, path }) => ({ text: `${capitalized(action)} here, not published: ${path}` })),
    ...repaired.map((path) => ({ text: `Repaired: ${path}` })),
    ...busy.map((path) => ({ text: `Busy: ${path}` })),
    ...excluded.map((path) => ({ text: `Excluded: ${path}`, path })),
    ...withheld.map((path) => ({ text: `Kept private: ${path}`, path })),
  ];
  const make = ({ text, path }: (typeof lines)[number]): HTMLElement => {
    const onclick = (): void => run((now, changed) => include(`${now.path}/${path}`, changed));
    return h("li", {}, h("span", { class: "peer" }, visible(text, 400)), path !== undefined && button("Include", "small include", onclick));
  };
  keyed(list, lines, (line) => line.text, make, () => undefined);
}
