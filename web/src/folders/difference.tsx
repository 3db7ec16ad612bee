// Shows the difference between two texts.

import type { VNode } from "preact";
import type { Comparison } from "../shapes";
import { Muted } from "../ui/parts";
import { visible, visibleLines } from "../words";

/** Most lines of a difference that are shown. */
const LINES_MAX = 2000;
const SIDES: Record<string, string> = { "-": "current", "+": "copy" };

/** `from` and `to` describe the two texts. */
export function Difference({ from, to, found: { diff, not_text: why } }: { from: string; to: string; found: Comparison }): VNode {
  const lines = diff?.split(/\r?\n/).slice(0, -1) ?? [];
  return (
    <>
      <p data-side="current">- {from}</p>
      <p data-side="copy">+ {to}</p>
      {typeof diff !== "string" && <Muted>Cannot show the difference: {visible(why, 200)}.</Muted>}
      {diff === "" && <Muted>Both files have the same content.</Muted>}
      {diff && (
        <div class="diff" tabIndex={0} role="group" aria-label="Difference">
          {lines.slice(0, LINES_MAX).map((line, at) => <div key={at} data-side={SIDES[line.charAt(0)]}>{visibleLines(line)}</div>)}
        </div>
      )}
      {lines.length > LINES_MAX && <Muted>The first {LINES_MAX} of {lines.length} lines are shown.</Muted>}
    </>
  );
}
