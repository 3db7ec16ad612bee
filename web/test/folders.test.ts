import { expect, test } from "vitest";
import { totalOf } from "../src/folders/browser/listing";
import { excludedLines, extentOf, isSettled, localInput, memberLine, pathIn, restoreLine, stateWords } from "../src/folders/words";
import type { Folder, MemberProgress } from "../src/shapes";
import states from "./folder-states.json";

const bob: MemberProgress = { id: "2".repeat(64), label: "bob", presence: "online", writer: true, backlog: 0, failing: 0, differing: 0, partial: false, legacy: false,
  copy: { state: "complete" }, has_local_files: true, copied_to: [] };

test("states have the same labels as on the command line", () => {
  expect(Object.values(states).map((folder) => stateWords({ received: { state: "complete" }, ...folder } as Folder))).toEqual(Object.keys(states));
});

test("a typed path is relative to the folder", () => {
  expect(["", ".", "a/b", "/srv/n/c"].map((typed) => pathIn("/srv/n", typed))).toEqual(["/srv/n", "/srv/n", "/srv/n/a/b", "/srv/n/c"]);
});

test("a member up to date only if it has confirmed that", () => {
  expect(memberLine(bob)).toBe("bob: online · up to date");
  expect(memberLine({ ...bob, backlog: null })).toBe("bob: online · backlog unknown");
  expect(memberLine({ ...bob, presence: "offline", backlog: 3, last_contact_ms: 1000 }, 7_201_000)).toBe("bob: offline · lacks up to 3 changes · last contact 2 h ago");
});

test("a restore names its failures and its consequences", () => {
  const none = { files: [], deleted: 0, deleted_paths: [], edited: 0, edited_paths: [], unchanged: 0, approximate: 0, failures: [], undated: [] };
  const line = restoreLine({ ...none, replaced_ms: 0, restored: 2, bytes: 9, replaced: 1, failed: 1, unasked: [], consequences: ["could not query b\u202eob"] }, true);
  expect(line).toMatch(/^Would restore 2 files .*1 existing file would go to the history.*1 path cannot be restored.*Could not query b/);
  expect(line).not.toContain("\u202e");
});

test("an exclusion of many paths names refusals and only copies first", () => {
  const done = { name: "n", path: "/n", count: 0, bytes: 0, copies: [bob] };
  const safe = Array.from({ length: 50 }, () => ({ path: "/n/a", refused: null, done }));
  const paths = [...safe, { path: "/n/b", refused: null, done: { ...done, copies: [] } }, { path: "/n/c", refused: "too many rules", done: null }];
  expect(excludedLines("/n", { paths }).join("\n")).toMatch(/^Excluded 51 of 52 paths.\nc was not excluded: too many rules\nb is excluded. Keep.*\na is .* on bob/);
});

test("a preset time keeps its milliseconds", () => {
  expect(new Date(localInput(1_800_000_000_123)).getTime()).toBe(1_800_000_000_123);
});

test("files that are on other devices are never counted as none", () => {
  expect([{ files: 0, bytes: 0 }, { files: 0, bytes: 0, on_demand: true }, { files: 1, bytes: 5, freed: ["2024"] }].map((folder) => extentOf({ on_demand: false, freed: [], ...folder })))
    .toEqual(["0 files · 0 B", "all files on demand", "1 file (5 B) here, others on demand"]);
  const unasked = [{ ...bob, why: "is offline" }];
  expect([0, 2].map((files) => totalOf({ files, bytes: 0, here_bytes: 0, unasked }, true))).toEqual(["Number of files unknown", "At least 2 files found · 0 B"]);
});

test("a card folds away only the members that are known to be up to date", () => {
  const others: Partial<MemberProgress>[] = [{ presence: "offline" }, { backlog: 1 }, { backlog: null }, { failing: 1 }, { differing: 1 }];
  expect([bob, ...others.map((more) => ({ ...bob, ...more }))].filter(isSettled)).toEqual([bob]);
});
