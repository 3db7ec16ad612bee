// Keeps what no event carries up to date, for as long as a view reads it.

import { computed, effect, signal, untracked } from "@preact/signals";
import { useMemo } from "preact/hooks";
import { Refused } from "./api";
import { tick } from "./clock";
import { connections } from "./live";
import { call, read } from "./operations";
import type { Gets } from "./shapes";

/** A query rests for a multiple of the time that it took, so that a slow one cannot hog kith. */
const REST_FACTOR = 4;
const REST_MS_MIN = 100;
const REST_MS_MAX = 20_000;

export const isVisible = signal(true);
/** Counts the operations of this page that have changed something. */
export const writes = signal(0);

/** Gives any JSON that differs whenever the answer may. It is watched like a view. */
export type Cause<T> = (last: T | undefined) => unknown;
/** `show` takes a part of the answer, which is shown if nothing better is. */
type Load<T> = (stopped: AbortSignal, show: (part: T) => void) => Promise<T>;

/** The cause of an answer about which no event tells. */
export const polled = (): unknown => [tick.value, writes.value];
/** The cause of an answer that lasts. */
export const lasting = (): unknown => null;

/** Sends a POST that changes something. */
export const change: typeof call = (path, body) => call(path, body).finally(() => void (writes.value += 1));

export class Query<T> {
  readonly #result = signal<{ value?: T | undefined; error?: unknown }>({});
  readonly #readers = signal(null, { watched: () => this.#start(), unwatched: () => this.#stop() });
  #stopper = new AbortController();
  /** Whether a request is due or under way. */
  #isBusy = false;
  #isStale = false;
  #restsUntil = 0;
  /** When its runs are paid for. Earlier idle time counts, so a rare change is shown at once. */
  #owedUntil = -Infinity;
  #waiting: (() => void)[] = [];
  /** The last whole answer. An equal one changes no view. */
  #json: string | undefined;

  /** With `inBackground`, it goes on while the tab is hidden. */
  constructor(readonly load: Load<T>, readonly cause: Cause<T> = polled, readonly inBackground = false) {}

  /** The last answer; undefined before the first, and after a refusal. */
  get value(): T | undefined {
    void this.#readers.value;
    return this.#result.value.value;
  }

  /** Why there is no answer. */
  get error(): unknown {
    return this.value === undefined ? this.#result.value.error : undefined;
  }

  /** Ends when the answer is newer than this call. */
  refresh(): Promise<void> {
    return new Promise((done) => {
      this.#waiting.push(done);
      this.#request();
    });
  }

  #start(): void {
    const cause = computed(() => {
      const { value, error } = this.#result.value;
      return JSON.stringify([this.cause(value), connections.value, error !== undefined && tick.value]);
    });
    this.#stopper = new AbortController();
    this.#restsUntil = 0;
    this.#stopper.signal.addEventListener("abort", effect(() => {
      if (cause.value && (this.inBackground || isVisible.value)) untracked(() => this.#request());
    }));
  }

  #stop(): void {
    this.#stopper.abort();
  }

  #request(): void {
    this.#isStale = true;
    if (!this.#isBusy) setTimeout(() => void this.#run(), this.#restsUntil - performance.now());
    this.#isBusy = true;
  }

  async #run(): Promise<void> {
    const { signal: stopped } = this.#stopper;
    const waiting = this.#waiting.splice(0);
    const begun = performance.now();
    this.#isStale = false;
    if (!stopped.aborted) await this.#fetch(stopped);
    this.#isBusy = false;
    const ended = performance.now();
    this.#owedUntil = Math.min(Math.max(this.#owedUntil, ended - REST_MS_MAX) + REST_FACTOR * (ended - begun), ended + REST_MS_MAX);
    this.#restsUntil = stopped.aborted ? 0 : Math.max(this.#owedUntil, ended + REST_MS_MIN);
    for (const done of waiting) done();
    if (this.#isStale) this.#request();
  }

  async #fetch(stopped: AbortSignal): Promise<void> {
    try {
      const value = await this.load(stopped, (part) => {
        if (this.#json === undefined) this.#result.value = { value: part };
      });
      if (stopped.aborted) return;
      const json = JSON.stringify(value);
      if (json !== this.#json || this.#result.peek().error) this.#result.value = { value };
      this.#json = json;
    } catch (error) {
      // The header says that kith is gone, and what was known stays in sight.
      const isGone = error instanceof Refused && error.problem.code === "unavailable";
      if (!isGone) this.#json = undefined;
      this.#result.value = { value: isGone ? this.#result.peek().value : undefined, error };
    }
  }
}

/** A query of one view. `subject` is JSON with all that `load` and `cause` use. */
export function useQuery<T>(subject: unknown, load: Load<T>, cause?: Cause<T>): Query<T> {
  return useMemo(() => new Query(load, cause), [JSON.stringify(subject)]);
}

export function useRead<Path extends keyof Gets>(
  path: Path,
  parameters: Gets[Path]["takes"],
  cause?: Cause<Gets[Path]["returns"]>,
): Query<Gets[Path]["returns"]> {
  return useQuery([path, parameters], () => read(path, parameters), cause);
}
