// Joins files and their deliveries, so that each file is listed once.

import type { Deliveries, Delivery, FileRow, Transfer } from "../shapes";
import { byName } from "../words";

export interface Entry {
  id: string;
  name: string;
  bytes: number;
  /** Absent if the file is not on this device. */
  file?: FileRow;
  sent: Delivery[];
  incoming: Delivery[];
  /** The direction of its latest delivery; `other` if it has none. */
  section: "incoming" | "sent" | "other";
  latestMs: number;
}

/** The latest deliveries come first, and the other files follow by name. */
export function entriesOf(files: Iterable<FileRow>, deliveries: Pick<Deliveries, "sent" | "incoming"> | null): Entry[] {
  const entries = new Map<string, Entry>();
  function entryOf({ file_id: id, name, bytes }: FileRow | Delivery): Entry {
    const entry = entries.get(id) ?? { id, name, bytes, sent: [], incoming: [], section: "other", latestMs: 0 };
    entry.name ||= name;
    entries.set(id, entry);
    return entry;
  }
  for (const file of files) entryOf(file).file = file;
  for (const direction of ["incoming", "sent"] as const) {
    for (const delivery of deliveries?.[direction] ?? []) {
      const entry = entryOf(delivery);
      entry[direction].push(delivery);
      if (delivery.at_ms < entry.latestMs) continue;
      entry.latestMs = delivery.at_ms;
      entry.section = direction;
    }
  }
  return [...entries.values()].toSorted((a, b) => b.latestMs - a.latestMs || byName(a, b));
}

export const isRunning = ({ phase }: Transfer): boolean => phase !== "done" && phase !== "stopped" && phase !== "failed";
