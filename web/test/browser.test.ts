import { expect, it } from "vitest";
import type { Entry } from "../src/folders/browser/listing";
import { momentsOf, stopOf } from "../src/folders/browser/moments";
import { Selection } from "../src/folders/browser/selection";
import type { FolderChange } from "../src/shapes";

const listOf = (names: string, era = "now"): Entry[] => [...names].map((relative) => ({ relative, era }) as Entry);
const namesOf = (entries: Entry[]): string => entries.map(({ relative }) => relative).join("");

it("selects and unselects ranges in both directions", () => {
  const list = listOf("abcdef");
  const selection = new Selection();
  selection.set(list[4] as Entry, true);
  selection.set(list[1] as Entry, true, list);
  expect(namesOf(selection.among(list))).toBe("bcde");
  selection.set(list[2] as Entry, false, list);
  expect(namesOf(selection.among(list))).toBe("de");
});

it("keeps a selection in a new listing, without entries that came, went or were deleted", () => {
  const selection = new Selection();
  selection.replace(listOf("abc"));
  expect(namesOf(selection.among([...listOf("cxa"), ...listOf("b", "deleted")]))).toBe("ca");
});

it("selects one entry if the start of the range has left the list", () => {
  const selection = new Selection();
  selection.set(listOf("a")[0] as Entry, true);
  selection.set(listOf("d")[0] as Entry, true, listOf("bcd"));
  expect(namesOf(selection.among(listOf("bcd")))).toBe("d");
});

it("has a stop before each burst of changes, and after the burst before it", () => {
  const moments = momentsOf([30_000, 12_001, 10_000, 9000, 31_000].map((at) => ({ at_ms: at }) as FolderChange));
  expect(moments.map(({ atMs, next }) => [atMs, next.length])).toEqual([[-51_000, 2], [11_001, 1], [21_001, 2]]);
  expect([0, 8000, 11_001, 20_000, 40_000].map((at) => stopOf(moments, at))).toEqual([0, 0, 1, 2, 3]);
});
