// The beat of the page. The daemon's status comes every 2 seconds, and each is a tick.

import { signal } from "@preact/signals";

export const tick = signal(0);

/** The time. A view that reads it is drawn again at each tick. */
export function present(): number {
  void tick.value;
  return Date.now();
}
