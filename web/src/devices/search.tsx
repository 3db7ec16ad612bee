// The search field in the header.

import type { VNode } from "preact";
import { go, place } from "../route";
import { announce } from "../ui/toast";
import { count, nameOf } from "../words";
import { choose, chosen, found, sought, wanted } from "./selection";

function find(text: string): void {
  wanted.value = text;
  const [best] = found.value;
  sought.value = best?.id ?? "";
  if (!text.trim()) return;
  if (!["peers", "network"].includes(place.value.view)) go("peers");
  announce(best ? `${count(found.value.length, "device")}: ${nameOf(best)}` : "No matching devices");
}

/** Each Enter opens the next match. */
function onKeyDown(event: KeyboardEvent): void {
  const all = found.value;
  const next = all[(all.findIndex(({ id }) => id === chosen.value) + 1) % all.length];
  if (event.key === "Enter" && next) {
    sought.value = next.id;
    choose(next.id);
  } else if (event.key === "Escape") {
    find("");
    (event.target as HTMLElement).blur();
    event.stopPropagation();
  }
}

export const DeviceSearch = (): VNode => (
  <span class="search" role="search">
    <input type="search" id="search" name="search" placeholder="Find" aria-label="Find a device" autocomplete="off" spellcheck={false}
      value={wanted.value} onInput={(event) => find(event.currentTarget.value)} onKeyDown={onKeyDown} />
    <span class="found-words" aria-hidden="true">{wanted.value.trim() && found.value.length}</span>
  </span>
);
