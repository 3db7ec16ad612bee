// What the event stream has said, as signals. A view follows only the parts that it reads.

import { batch, computed, type ReadonlySignal, signal } from "@preact/signals";
import { tick } from "./clock";
import { listOf } from "./health/problems";
import type { HealthProblem } from "./shapes";
import { EMPTY, type State, Store } from "./store";
import { nameOf } from "./words";

export const store = new Store();
export const state = signal<State>(EMPTY);
/** Counts the streams. Between two of them, events may have been lost. */
export const connections = signal(0);

store.listen((now, before) => batch(() => {
  state.value = now;
  if (now.status !== before.status) tick.value += 1;
  if (now.stream === "live" && before.stream === "lost") connections.value += 1;
}));

const part = <Key extends keyof State>(key: Key): ReadonlySignal<State[Key]> => computed(() => state.value[key]);

export const me = part("me");
export const nodes = part("nodes");
export const links = part("links");
export const transfers = part("transfers");
export const files = part("files");
export const log = part("log");
export const status = part("status");
export const stream = part("stream");
export const whole = part("whole");
export const letterNews = part("letterNews");

/** All problems and notes. */
export const problems = computed((): HealthProblem[] => listOf(status.value));

export const deviceName = (id: string): string => nameOf(nodes.value.get(id), id);

/** Whether this page is served through another device. The daemon then refuses links and grants. */
export const isRemote = (): boolean => location.hostname.endsWith(".localhost");
