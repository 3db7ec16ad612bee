// The address of the page, as a signal.

import { computed, signal } from "@preact/signals";
import { routeOf } from "../route";

const hash = signal("");

export const place = computed(() => routeOf(hash.value));

/** A parameter of the address; empty if it has none of that name. */
export const parameter = (name: string): string => place.value.query.get(name) ?? "";

const read = (): void => void (hash.value = location.hash);

export function followAddress(): void {
  read();
  addEventListener("hashchange", read);
}
