// The device whose card is open, and the search for devices. Several views show both.

import { computed, signal } from "@preact/signals";
import { links, me, nodes } from "../live";
import { read } from "../operations";
import { Query } from "../query";
import { search } from "../search";
import type { Path } from "../shapes";

/** The ID of the device whose card is open; empty if none is. */
export const chosen = signal("");
/** The text in the search field. */
export const wanted = signal("");
/** The devices that it finds, best first. */
export const found = computed(() => search(nodes.value.values(), wanted.value));
/** The device to which the search has last led. */
export const sought = signal("");

let opener: Element | null = null;

/** Opens the card of a device. An empty ID closes it, and gives the focus back. */
export function choose(id: string): void {
  const hasFocus = document.getElementById("card")?.contains(document.activeElement);
  if (!hasFocus) opener = document.activeElement;
  else if (!id) (opener as HTMLElement | null)?.focus();
  chosen.value = id;
}

/** Moves the focus to the card, once it is drawn. */
export const focusCard = (): void => queueMicrotask(() => document.getElementById("card")?.focus());

const isOnline = computed(() => ["alive", "suspect"].includes(nodes.value.get(chosen.value)?.state ?? ""));

/** The route to the chosen device; none if that is offline or this one. */
export const route = computed((): Query<Path> | undefined => {
  const who = chosen.value;
  if (who === me.value || !isOnline.value) return undefined;
  return new Query<Path>(() => read("path/{who}", { who }), () => [...links.value.values()].reduce((sum, link) => sum + link.rtt_us + 1, 0));
});
