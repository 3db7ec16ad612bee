import { expect, it } from "vitest";
import { attention, type Facts } from "../src/dashboard/attention";
import { Choice } from "../src/folders/choice";
import { pathIn, progressOf } from "../src/folders/words";
import { addressOf, routeOf } from "../src/route";
import type { Delivery, FileRow, Transfer } from "../src/shapes";
import { EMPTY } from "../src/store";

const NOTHING: Facts = { state: EMPTY, folders: [], offers: [], conversations: [], incoming: [], outgoing: [], handled: [] };
const labels = (facts: Partial<Facts>): string[][] => attention({ ...NOTHING, ...facts }).map(({ remedies }) => remedies.map(({ label }) => label));

it("lists a sent file that failed until it is sent again, dismissed or a month old", () => {
  const file = { with: "b", label: "bob", name: "cv.txt", message: "1", file_id: "f", state: "failed", at_ms: Date.now() } as Delivery;
  expect(attention({ ...NOTHING, outgoing: [file] })).toMatchObject([{ title: "cv.txt was not received by bob" }]);
  expect(labels({ outgoing: [{ ...file, superseded: true }, { ...file, message: "2", state: "waiting" }] })).toEqual([]);
  expect(labels({ outgoing: [file, { ...file, message: "2", state: "waiting" }] })).toEqual([["Show files", "Dismiss"]]);
  expect(labels({ outgoing: [file], handled: ["1f"] })).toEqual([]);
  expect(labels({ outgoing: [{ ...file, at_ms: Date.now() - 31 * 86_400_000 }] })).toEqual([]);
});

it("offers a file that was sent until its download has started", () => {
  const incoming = [{ file_id: "f", bytes: 2048, with: "b", label: "bob", state: "waiting", ticket: "t", at_ms: Date.now() } as Delivery];
  const during = (phase: Transfer["phase"]): Facts["state"] => ({ ...EMPTY, transfers: new Map([[1, { file_id: "f", phase } as Transfer]]) });
  expect(labels({ incoming })).toEqual([["Download 2.0 KiB", "Dismiss"]]);
  expect(labels({ incoming, state: during("failed") })).toHaveLength(1);
  expect(labels({ incoming, state: during("fetching") })).toEqual([]);
  expect(labels({ incoming, state: { ...EMPTY, files: new Map([["f", {} as FileRow]]) } })).toEqual([]);
});

it("shows full progress only when nothing is pending", () => {
  expect([[0, 0], [0, 5], [1_000_000, 1]].map(([files = 0, wanted = 0]) => progressOf({ files, wanted }))).toEqual([100, 0, 99]);
});

it("keeps any path intact in an address, and leaves ~/ to the daemon", () => {
  const dir = "a b+c/#?&=%25/ü";
  const { view, query } = routeOf(addressOf("folders", { dir, after: "" }));
  expect([view, [...query]]).toEqual(["folders", [["dir", dir]]]);
  expect(["", "#/", "#/messages"].map((hash) => routeOf(hash).view)).toEqual(["dashboard", "dashboard", "letters"]);
  expect(["~/notes/a", "~a"].map((typed) => pathIn("/f", typed))).toEqual(["~/notes/a", "/f/~a"]);
});

it("lets the deepest checkbox decide, and counts what will be downloaded", () => {
  const choice = new Choice();
  choice.set("a", false, 60);
  choice.set("a/b", true, 20);
  choice.set("a/b/c", false, 5);
  expect([choice.has("ab"), choice.has("a/x"), choice.has("a/b/x"), choice.isMixed("a"), choice.bytes(100)]).toEqual([true, false, true, true, 55]);
  expect(choice.request().select?.map(({ path }) => path)).toEqual(["a", "a/b", "a/b/c"]);
  expect([false, true].map((merge) => choice.request(merge).select?.[0]?.on_demand)).toEqual([true, false]);
  choice.set("", false, 0);
  expect([choice.request(), choice.bytes(100)]).toEqual([{ on_demand: true, select: [] }, 0]);
});
