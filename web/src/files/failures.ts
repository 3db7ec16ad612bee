// Finds the sent files that did not arrive, by the rule of `kith status`.

import type { Delivery } from "../shapes";

const RECENT_MS = 30 * 86_400_000;

/** Recent failures that no later message with a file of the same name has replaced. `sent` has the oldest first. */
export function recentFailures(sent: readonly Delivery[], now = Date.now()): Delivery[] {
  const lastMessage = new Map(sent.map((file) => [file.with + file.name, file.message]));
  return sent.filter((file) => file.state === "failed" && now - file.at_ms < RECENT_MS && lastMessage.get(file.with + file.name) === file.message);
}
