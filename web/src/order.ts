// The order in which the messages of one sender are shown.

import type { Received } from "./shapes";

/** Sorts messages by the order of writing. Each gets the time of its arrival as its place, or the place of a message that it must precede. */
export function inWrittenOrder<T extends Pick<Received, "order" | "received_ms">>(letters: ReadonlyMap<string, T>): { key: string; letter: T; place: number }[] {
  const sorted = [...letters].map(([key, letter]) => ({ key, letter, place: letter.received_ms }));
  sorted.sort((a, b) => (a.letter.order ?? 0) - (b.letter.order ?? 0) || a.place - b.place);
  sorted.reduceRight((next, row) => (row.place = Math.min(row.place, next)), Infinity);
  return sorted;
}
