import { describe, expect, it } from "vitest";
import { copiesLine, onlyHereLine, onlyHerePaths } from "../src/folders/safety";
import { briefOf, destinationOf, ofFolder, timesOf, titleOf } from "../src/health/problems";
import { reportLine } from "../src/health/report";
import { deviceVerdict, folderVerdict, networkVerdict, type Verdict } from "../src/health/verdict";
import type { DeviceHealth, Folder, FolderNotice, HealthProblem, MemberProgress, Status } from "../src/shapes";

const HOUR = 3_600_000;
const NOW = 1000 * HOUR;
const SAFETY = { copies: 2, only_here: 0, only_here_since_ms: null, only_here_paths: [], has_backup: false, backup_ms: null };
const PAPERS = { name: "papers", path: "/papers" };

const problem = (more: Partial<HealthProblem> = {}): HealthProblem =>
  ({ severity: "warning", area: "log", device: { id: "n", label: "nas" }, muted: false, ...more }) as HealthProblem;
const member = (more: Partial<MemberProgress> = {}): MemberProgress => ({ backlog: 0, presence: "online", ...more }) as MemberProgress;
const folder = (more: Partial<Folder> = {}): Folder => ({ state: "up_to_date", safety: SAFETY, members: [member()], ...more }) as Folder;
const shown = ({ words, tone }: Verdict): string => `${tone}: ${words}`;

describe("the list of problems", () => {
  it("finds a folder's problems by its path, without notes", () => {
    const list = [problem({ folder: PAPERS }), problem({ folder: PAPERS, severity: "note" }), problem({ folder: { ...PAPERS, path: "/twin" } })];
    expect(ofFolder({ problem_list: list } as Status, "/papers")).toEqual([list[0]]);
  });

  it("gives every problem a button, by its area and not by its words", () => {
    const labelOf = (area: string): string => destinationOf(problem({ area: area as "log", text: "hook member port" }), "n").label;
    expect(["messages", "settings", "devices", "new"].map(labelOf)).toEqual(["Show messages", "Open settings", "Show devices", "Show log"]);
    expect(destinationOf(problem({ folder: PAPERS }), "n")).toMatchObject({ query: { details: "/papers" } });
    expect(destinationOf(problem(), "laptop")).toMatchObject({ device: "n" });
  });

  it("says where, since when, and how old the report is", () => {
    expect(titleOf(problem({ folder: { name: "a\u202e", path: "" } }))).toBe("a\\u{202e} on nas");
    expect(briefOf(problem({ folder: PAPERS, summary: "its disk is full" }))).toBe("papers: its disk is full");
    expect(timesOf(problem({ since_ms: NOW - 72 * HOUR, reported_ms: NOW - 2 * HOUR, muted: true }), NOW))
      .toBe("began 3 d ago · offline, last report 2 h ago · muted until it ends");
  });
});

describe("green means safe", () => {
  it.each<[string, Partial<Status>, Folder[] | undefined]>([
    ["safe: healthy", {}, [folder()]],
    ["neutral: 3 conflicts", {}, [folder({ conflicts: 1 }), folder({ conflicts: 2 })]],
    ["safe: healthy", { problem_list: [problem({ severity: "note" })] }, []],
    ["warning: 1 problem", { problem_list: [problem({ severity: "critical", muted: true }), problem()] }, []],
    ["critical: 2 problems", { problem_list: [problem({ severity: "critical" }), problem()] }, []],
    ["neutral: 1 muted", { problem_list: [problem({ muted: true })] }, []],
    ["neutral: 2 devices unknown", { unknown_devices: 2 }, []],
    ["neutral: 3 files only here", {}, [folder({ safety: { ...SAFETY, only_here: 3 } })]],
    ["neutral: checking", {}, [folder({ state: "missing" })]],
    ["neutral: checking", {}, undefined],
  ])("in the header: %s", (expected, status, folders) => {
    expect(shown(networkVerdict({ status: status as Status, stream: "live" }, folders))).toBe(expected);
  });

  it("in the header of a page that has lost its daemon", () => {
    expect(shown(networkVerdict({ status: {} as Status, stream: "lost" }, []))).toBe("neutral: unknown");
  });

  it.each<[string, string, DeviceHealth["health"], HealthProblem[]]>([
    ["safe: healthy", "alive", "ok", [problem({ severity: "note" })]],
    ["neutral: unknown", "alive", "unknown", []],
    ["neutral: offline", "failed", "ok", []],
    ["neutral: 1 muted", "alive", "ok", [problem({ muted: true })]],
    ["warning: 1 problem", "alive", "ok", [problem()]],
    ["warning: 1 problem", "failed", "degraded", [problem()]],
  ])("for a device: %s", (expected, state, health, problems) => {
    expect(shown(deviceVerdict(state, { health } as DeviceHealth, problems))).toBe(expected);
  });

  it.each<[string, Partial<Folder>, HealthProblem[]]>([
    ["safe: up to date", {}, []],
    ["warning: 1 problem", {}, [problem()]],
    ["neutral: 1 muted", {}, [problem({ muted: true })]],
    ["neutral: 1 file only here", { safety: { ...SAFETY, only_here: 1 } }, []],
    ["neutral: up to date", { safety: { ...SAFETY, copies: 1 } }, []],
    ["neutral: up to date", { members: [member(), member({ backlog: null })] }, []],
    ["neutral: up to date", { members: [member({ presence: "stopped" })] }, []],
    ["neutral: up to date", { notices: [{ problem: true } as FolderNotice] }, []],
    ["warning: 1 conflict", { conflicts: 1 }, []],
    ["neutral: up to date", { left_out: ["a: its name cannot be shared"] }, []],
    ["neutral: not connected", { state: "alone" }, []],
    ["busy: 2 to sync", { state: "syncing", wanted: 2 }, []],
    ["critical: missing", { state: "missing" }, [problem()]],
  ])("for a folder: %s", (expected, more, problems) => {
    expect(shown(folderVerdict(folder(more), problems))).toBe(expected);
  });
});

it("tells a full disk from an unknown one", () => {
  expect(reportLine({ online: false, last_seen_ms: NOW - 2 * HOUR, version: "0.5\u202e", free_bytes: 0 } as DeviceHealth, NOW))
    .toBe("last seen 2 h ago · kith 0.5\\u{202e} · 0 B free");
  expect(reportLine({ online: true, version: null, free_bytes: null } as DeviceHealth)).toBe("online");
});

it("says how many copies a folder has, and when it was backed up", () => {
  const cases = [SAFETY, { ...SAFETY, copies: 0, has_backup: true }, { ...SAFETY, has_backup: true, backup_ms: NOW - 2 * HOUR }];
  expect(cases.map((safety) => copiesLine({ safety, members: [] }, NOW)))
    .toEqual(["2 complete copies · no backup", "no confirmed copy · no complete backup yet", "2 complete copies · last backup 2 h ago"]);
});

it("says which changes are only here, and for how long", () => {
  const safety = { ...SAFETY, only_here: 3, only_here_since_ms: NOW - 96 * HOUR, only_here_paths: ["a\nb"] };
  expect([SAFETY, safety].map((one) => onlyHereLine(one, NOW))).toEqual(["", "3 files only on this device, the oldest for 4 d"]);
  expect(onlyHerePaths(safety)).toEqual(["a\\u{a}b", "and 2 more"]);
});
