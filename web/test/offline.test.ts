import { describe, expect, it } from "vitest";
import { goneOf } from "../src/offline";
import type { NodeRow, NodeState } from "../src/shapes";
import { idOf } from "./some";

const MINUTE = 60_000;
const NOW = 1_000 * MINUTE;
const row = (n: number, state: NodeState, minutes: number): NodeRow => ({ id: idOf(n), label: "", state, addrs: [], relay: false, mailbox: false, since_ms: NOW - minutes * MINUTE });
const gone = (rows: NodeRow[]): string[] => goneOf(rows, NOW).map((one) => one.id);

describe("who is left out as offline", () => {
  it("is gone for more than ten minutes", () => {
    expect(gone([row(1, "alive", 99), row(2, "failed", 9), row(3, "failed", 11), row(4, "left", 11), row(5, "suspect", 11)])).toEqual([idOf(3), idOf(4)]);
  });

  it("or one of many that went just now; the last eight stay", () => {
    const rows = Array.from({ length: 12 }, (_, n) => row(n, "unreachable", n / 10));
    expect(gone(rows)).toEqual([8, 9, 10, 11].map(idOf));
  });
});
