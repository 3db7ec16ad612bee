// Picks the time at which the file browser shows a folder.

import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { filesOf } from "../../data";
import { useRead } from "../../query";
import { Button } from "../../ui/parts";
import { count, dayAndTime, visible } from "../../words";
import { localInput } from "../words";
import { type Moment, momentsOf, stopOf } from "./moments";

/** The slider has stops for this many changes. The field reaches any earlier time. */
const CHANGES_MAX = 2000;

function whatFollows(moment: Moment | undefined): string {
  const [first, ...others] = moment?.next ?? [];
  if (!first) return "No change is recorded since.";
  const more = others.length > 0 ? `, and ${count(others.length, "more change")}` : "";
  return `Next, ${dayAndTime(first.at_ms)}: ${visible(first.path, 80)} ${first.action} by ${visible(first.by)}${more}.`;
}

export function Timeline({ folder, atMs, onPick }: { folder: string; atMs: number; onPick: (atMs: number) => void }): VNode {
  const field = useRef<HTMLInputElement>(null);
  const slider = useRef<HTMLInputElement>(null);
  const moments = momentsOf(useRead("folders/log", { folder, limit: CHANGES_MAX }, filesOf(folder)).value?.changes ?? []);
  const stop = stopOf(moments, atMs);
  // The controls are set only when the time changes, so that nothing disturbs typing or dragging.
  useLayoutEffect(() => {
    if (field.current && field.current !== document.activeElement) field.current.value = localInput(atMs).slice(0, -".000".length);
    if (slider.current) slider.current.valueAsNumber = stop;
  }, [atMs, stop, moments.length]);
  const pickStop = (to: number): void => onPick(moments[to]?.atMs ?? Date.now());
  function pickTyped(text: string): void {
    const typed = new Date(text).getTime();
    // A year that is still being typed is before 1970.
    if (typed > 0) onPick(Math.min(typed, Date.now()));
  }
  return (
    <div id="timeline" class="box" role="group" aria-label="Timeline">
      <div class="filters">
        <label class="check">As of<input ref={field} type="datetime-local" name="at" step={1} onChange={(event) => pickTyped(event.currentTarget.value)} /></label>
        <Button name="earlier" onClick={() => stop > 0 && pickStop(stop - 1)}>Earlier</Button>
        <input ref={slider} type="range" name="stop" aria-label="Changes" aria-valuetext={dayAndTime(atMs)} min={0} max={moments.length}
          onChange={(event) => pickStop(event.currentTarget.valueAsNumber)} />
        <Button name="later" onClick={() => pickStop(stop + 1)}>Later</Button>
      </div>
      <p class="numbers peer" role="status">{whatFollows(moments[stop])}</p>
    </div>
  );
}
