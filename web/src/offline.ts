// Nodes that have been gone for a while. Picture and table leave them out, and say how many there are.

import { isNote, listOf } from "./health/problems";
import type { NodeRow } from "./shapes";
import type { State } from "./store";

/** Nodes that went within this time stay in sight, so that nobody misses a failure. */
const RECENT_MS = 10 * 60_000;
/** Most of those; when half of a network goes, the others must still be found. */
const RECENT_MAX = 8;
const STORED = "kith-removed";

export const isDead = (row: NodeRow): boolean =>
  row.state === "failed" || row.state === "unreachable" || row.state === "left";

/** The nodes that are gone for long, or beside many others. */
export function goneOf(nodes: Iterable<NodeRow>, now: number): NodeRow[] {
  const dead = [...nodes].filter(isDead).sort((a, b) => b.since_ms - a.since_ms);
  return dead.filter((node, at) => at >= RECENT_MAX || now - node.since_ms > RECENT_MS);
}

export class Offline {
  /** Whether picture and table show them all the same. */
  shown = false;
  #gone: ReadonlySet<string> = new Set();
  /** What the user has removed: ids with the time when they went. One that comes back is shown again. */
  #removed = new Map<string, number>(read());

  get count(): number {
    return this.#gone.size;
  }

  has(id: string | null | undefined): boolean {
    return this.#gone.has(id ?? "");
  }

  isRemoved(id: string | null | undefined): boolean {
    return this.#removed.has(id ?? "");
  }

  /** The nodes that the picture leaves out. */
  get hidden(): ReadonlySet<string> {
    return new Set([...this.#removed.keys(), ...(this.shown ? [] : this.#gone)]);
  }

  /** Looks again who is gone; a device with a problem stays in sight. Returns whether that has changed. */
  update({ nodes, whole, me, status }: State, now = Date.now()): boolean {
    if (!whole) return false;
    const before = [...this.#gone, ...this.#removed.keys()].join();
    const troubled = new Set(listOf(status).filter((problem) => !isNote(problem)).map(({ device }) => device.id));
    for (const [id, since] of this.#removed) {
      const node = nodes.get(id);
      if (!node || !isDead(node) || node.since_ms !== since || troubled.has(id)) this.#removed.delete(id);
    }
    const gone = goneOf(nodes.values(), now).filter(({ id }) => id !== me && !troubled.has(id) && !this.#removed.has(id));
    this.#gone = new Set(gone.map(({ id }) => id));
    return before !== [...this.#gone, ...this.#removed.keys()].join();
  }

  /** Removes nodes from sight, in this browser and until they come back. */
  remove(ids: Iterable<string>, { nodes }: State): void {
    for (const id of ids) this.#removed.set(id, nodes.get(id)?.since_ms ?? 0);
    localStorage.setItem(STORED, JSON.stringify([...this.#removed]));
  }
}

function read(): [string, number][] {
  try {
    const stored: unknown = JSON.parse(localStorage.getItem(STORED) ?? "[]");
    return Array.isArray(stored) ? stored.filter((one) => Array.isArray(one) && one.length === 2) : [];
  } catch {
    return [];
  }
}
