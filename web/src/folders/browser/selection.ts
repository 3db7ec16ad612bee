// The entries that the user has selected. They are known by key, so they outlast a new listing.

import { signal } from "@preact/signals";
import { type Entry, keyOf } from "./listing";

export class Selection {
  readonly #keys = signal<ReadonlySet<string>>(new Set());
  /** The entry at which a range begins. */
  #anchor = "";

  has(entry: Entry): boolean {
    return this.#keys.value.has(keyOf(entry));
  }

  /** An entry that has left the list is no longer selected. */
  among(entries: readonly Entry[]): Entry[] {
    return this.#keys.value.size === 0 ? [] : entries.filter((entry) => this.has(entry));
  }

  /** With `list`, it covers the range from the entry that was set before. */
  set(entry: Entry, isSelected: boolean, list?: readonly Entry[]): void {
    const ends = [this.#anchor, keyOf(entry)].map((key) => list?.findIndex((one) => keyOf(one) === key) ?? -1);
    const range = list && !ends.includes(-1) ? list.slice(Math.min(...ends), Math.max(...ends) + 1) : [entry];
    const keys = new Set(range.map(keyOf));
    this.#keys.value = isSelected ? keys.union(this.#keys.value) : this.#keys.value.difference(keys);
    this.#anchor = keyOf(entry);
  }

  replace(entries: readonly Entry[]): void {
    this.#keys.value = new Set(entries.map(keyOf));
  }
}
