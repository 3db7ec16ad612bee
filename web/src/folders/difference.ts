// Shows the difference between two texts.

import { h, muted } from "../dom";
import type { Comparison } from "../shapes";
import { visible, visibleLines } from "../words";

/** Most lines of a difference that are shown. */
const LINES_MAX = 2000;
const KINDS: Record<string, string> = { "-": "current", "+": "copy" };

/** Says what the lines with this mark are. */
export const legend = (mark: "-" | "+", words: string): HTMLElement => h("p", { "data-side": KINDS[mark] }, `${mark} ${words}`);

export function difference({ diff, not_text: why }: Comparison): HTMLElement[] {
  if (typeof diff !== "string") return [muted(`Cannot show the difference: ${visible(why, 200)}.`)];
  if (!diff) return [muted("Both files have the same content.")];
  const lines = diff.split(/\r?\n/).slice(0, -1);
  const shown = lines.slice(0, LINES_MAX).map((line) => h("div", { "data-side": KINDS[line.charAt(0)] }, visibleLines(line)));
  const box = h("div", { class: "diff", tabindex: 0, role: "group", "aria-label": "Difference" }, ...shown);
  return lines.length > LINES_MAX ? [box, muted(`The first ${LINES_MAX} of ${lines.length} lines are shown.`)] : [box];
}
