// Nodes that have been gone for a while. Picture and table leave them out, and say how many there are.

import type { NodeRow } from "./shapes";

/** Nodes that went within this time stay in sight, so that nobody misses a failure. */
const RECENT_MS = 10 * 60_000;
/** Most of those; when half of a network goes, the others must still be found. */
const RECENT_MAX = 8;

export const isDead = (row: NodeRow): boolean =>
  row.state === "failed" || row.state === "unreachable" || row.state === "left";

/** The nodes that are gone for long, or beside many others. */
export function goneOf(nodes: Iterable<NodeRow>, now: number): NodeRow[] {
  const dead = [...nodes].filter(isDead).sort((a, b) => b.since_ms - a.since_ms);
  return dead.filter((node, at) => at >= RECENT_MAX || now - node.since_ms > RECENT_MS);
}
