import { effect, signal } from "@preact/signals";
import { afterEach, beforeEach, expect, it, vi } from "vitest";
import { Refused } from "../src/api";
import { tick } from "../src/clock";
import { connections } from "../src/live";
import { isVisible, lasting, Query } from "../src/query";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pass = (ms = 1000): Promise<unknown> => vi.advanceTimersByTimeAsync(ms);
const refusal = (code: "unavailable" | "not_found"): Refused => new Refused({ code, what: code, why: "", try: "" });

/** Reads a query as a view does, and records what it sees. */
function watch<T>(query: Query<T>): { seen: (T | undefined)[]; stop: () => void } {
  const seen: (T | undefined)[] = [];
  return { seen, stop: effect(() => void seen.push(query.value)) };
}

it("asks only while a view reads it and the tab is visible, and catches up afterwards", async () => {
  let asked = 0;
  const query = new Query(async () => (asked += 1));
  await pass();
  const { seen, stop } = watch(query);
  await pass();
  isVisible.value = false;
  tick.value += 1;
  await pass();
  expect(seen).toEqual([undefined, 1]);
  isVisible.value = true;
  await pass();
  stop();
  tick.value += 1;
  await pass();
  expect([seen, asked]).toEqual([[undefined, 1, 2], 2]);
});

it("asks again for a change that came during a request, once, and never twice at a time", async () => {
  const cause = signal(0);
  const load = vi.fn(async (): Promise<number> => {
    const known = cause.peek();
    await new Promise((done) => setTimeout(done, 100));
    return known;
  });
  const { seen, stop } = watch(new Query(load, () => cause.value));
  await pass(10);
  for (let change = 0; change < 50; change += 1) cause.value += 1;
  await pass();
  stop();
  expect([seen, load.mock.calls.length]).toEqual([[undefined, 0, 50], 2]);
});

it("repeats a slow request at once for a single change, but rests under constant ones", async () => {
  const load = vi.fn(() => new Promise((done) => setTimeout(done, 2000)));
  const { stop } = watch(new Query(load));
  await pass(2100);
  tick.value += 1;
  await pass(200);
  expect(load).toHaveBeenCalledTimes(2);
  for (let second = 0; second < 200; second += 1) {
    tick.value += 1;
    await pass();
  }
  stop();
  expect(load.mock.calls.length).toBeLessThan(30);
});

it("asks again after a new connection, and draws nothing for an equal answer", async () => {
  const load = vi.fn(async () => ["same"]);
  const { seen, stop } = watch(new Query(load, lasting));
  await pass();
  connections.value += 1;
  await pass();
  stop();
  expect([seen, load.mock.calls.length]).toEqual([[undefined, ["same"]], 2]);
});

it("keeps its answer while kith is gone, drops it at a refusal, and recovers", async () => {
  let answer: number | Refused = 0;
  const query = new Query(async () => {
    if (answer instanceof Refused) throw answer;
    return answer;
  });
  const { stop } = watch(query);
  const states = [];
  for (answer of [1, refusal("unavailable"), refusal("not_found"), 1]) {
    tick.value += 1;
    await pass();
    states.push([query.value, (query.error as Refused | undefined)?.message]);
  }
  stop();
  expect(states).toEqual([[1, undefined], [1, undefined], [undefined, "not_found"], [1, undefined]]);
});
