// The stops of a folder's timeline: the moments before each burst of changes.

import type { FolderChange } from "../../shapes";

/** Changes that are at most this far apart are one burst. */
const BURST_MS = 2000;
/** A change is logged some time after it was made, so a stop keeps its distance. */
const LEAD_MS = 60_000;

export interface Moment {
  atMs: number;
  /** The changes that followed it. */
  next: FolderChange[];
}

/** The oldest comes first. */
export function momentsOf(changes: readonly FolderChange[]): Moment[] {
  const moments: Moment[] = [];
  for (const change of changes.toSorted((a, b) => a.at_ms - b.at_ms)) {
    const burst = moments.at(-1)?.next;
    const gap = change.at_ms - (burst?.at(-1)?.at_ms ?? -Infinity);
    if (gap <= BURST_MS) burst?.push(change);
    else moments.push({ atMs: change.at_ms - Math.min(Math.floor(gap / 2), LEAD_MS), next: [change] });
  }
  return moments;
}

/** The stop that shows the same files as a time: the one before the next changes. */
export function stopOf(moments: readonly Moment[], atMs: number): number {
  const stop = moments.findIndex(({ next }) => (next[0] as FolderChange).at_ms > atMs);
  return stop < 0 ? moments.length : stop;
}
