// The devices that have been offline for a while. The graph and the table fold them away.

import { computed, signal } from "@preact/signals";
import { present } from "../clock";
import { isNote } from "../health/problems";
import { me, nodes, problems } from "../live";
import { goneOf, isDead } from "../offline";

const STORED = "kith-removed";

/** Whether the graph and the table show them all the same. */
export const areUnfolded = signal(false);

/** What the user has hidden in this browser: IDs, each with the time when it went offline. */
const dismissed = signal(new Map<string, number>(JSON.parse(localStorage.getItem(STORED) ?? "[]")));

/** A device with a problem stays in sight. */
const troubled = computed(() => new Set(problems.value.filter((one) => !isNote(one)).map(({ device }) => device.id)));

/** A device that has been back meanwhile is shown again. */
export function isDismissed(id: string): boolean {
  const node = dismissed.value.has(id) ? nodes.value.get(id) : undefined;
  return node !== undefined && isDead(node) && node.since_ms === dismissed.value.get(id) && !troubled.value.has(id);
}

export function dismiss(ids: readonly string[]): void {
  const all = [...[...dismissed.value.keys()].filter(isDismissed), ...ids];
  dismissed.value = new Map(all.map((id) => [id, nodes.value.get(id)?.since_ms ?? 0]));
  localStorage.setItem(STORED, JSON.stringify([...dismissed.value]));
}

export const folded = computed(() => {
  const ids = goneOf(nodes.value.values(), present()).map(({ id }) => id);
  return new Set(ids.filter((id) => id !== me.value && !troubled.value.has(id) && !isDismissed(id)));
});

/** The IDs that the graph leaves out, in one text, so that only a change is news. */
export const unseen = computed(() =>
  [...[...dismissed.value.keys()].filter(isDismissed), ...(areUnfolded.value ? [] : folded.value)].join(" "));
