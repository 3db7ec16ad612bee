// The buttons for the fixes that the daemon proposes for a folder.

import { button, h } from "../dom";
import type { FolderFix } from "../shapes";
import { capitalized, visible } from "../words";
import { type Action, actionOf } from "./actions";

/** Runs an action on the folder as it is now. */
export type Run = (action: Action) => void;

/** A fix that this page cannot run is shown as its command. */
function fixButton(fix: FolderFix, run: Run): HTMLElement | null {
  const action = actionOf(fix);
  const effect = visible(fix.effect, 80);
  const style = fix.destructive ? "destructive" : "";
  if (action) return button(capitalized(effect), `small ${style}`, () => run(action), { "data-fix": fix.action });
  return fix.command ? h("p", { class: `peer ${style}` }, `To ${effect}: `, h("code", {}, visible(fix.command, 400))) : null;
}

/** Destructive fixes come last. */
export const fixButtons = (fixes: readonly FolderFix[], run: Run): (HTMLElement | null)[] =>
  fixes.toSorted((a, b) => Number(!!a.destructive) - Number(!!b.destructive)).map((fix) => fixButton(fix, run));
