// The state of the page: a pure function of the daemon's events. Knows neither the DOM nor the network.

import type { FileRow, Gone, Link, LogLine, NodeRow, Status, Transfer } from "./shapes";
import { nameOf, stateName, visible } from "./words";

export const LOG_MAX = 1000;
const NEWS_MAX = 20;

/** An event that the user may want to know about. */
export interface News {
  number: number;
  /** Later news with the same subject replaces it. */
  subject: string;
  grave: boolean;
  text: string;
}

export interface State {
  readonly me: string;
  readonly nodes: ReadonlyMap<string, NodeRow>;
  readonly links: ReadonlyMap<string, Link>;
  readonly transfers: ReadonlyMap<number, Transfer>;
  readonly files: ReadonlyMap<string, FileRow>;
  readonly log: readonly LogLine[];
  readonly status: Status | null;
  readonly stream: "connecting" | "live" | "lost";
  /** Why the stream is interrupted. */
  readonly trouble: string;
  /** Whether all initial data has arrived. */
  readonly whole: boolean;
  /** Incremented by each event about letters. */
  readonly letterNews: number;
  readonly news: readonly News[];
  /** While a new stream repeats all rows: the ones that have arrived. */
  readonly told: ReadonlySet<string> | null;
}

export interface Event {
  name: string;
  data: unknown;
}

export const EMPTY: State = {
  me: "",
  nodes: new Map(),
  links: new Map(),
  transfers: new Map(),
  files: new Map(),
  log: [],
  status: null,
  stream: "connecting",
  trouble: "",
  whole: false,
  letterNews: 0,
  news: [],
  told: null,
};

export const linkKey = (from: string, to: string): string => `${from}-${to}`;

type Tables = "nodes" | "links" | "transfers" | "files";
type Writable = { -readonly [K in keyof State]: State[K] };

/** The state after `events`. Unchanged tables remain the same object. */
export function reduce(before: State, events: readonly Event[]): State {
  const next: Writable = { ...before };
  const copied = new Set<Tables | "log" | "told">();
  const table = <K extends Tables>(name: K): Map<any, any> => {
    if (!copied.has(name)) {
      (next as any)[name] = new Map(next[name] as Map<any, any>);
      copied.add(name);
    }
    return next[name] as Map<any, any>;
  };
  const tell = (key: string): void => {
    if (!next.told) return;
    if (!copied.has("told")) {
      next.told = new Set(next.told);
      copied.add("told");
    }
    (next.told as Set<string>).add(key);
  };
  const say = (text: string, grave = false, subject = text): void => {
    const number = (next.news.at(-1)?.number ?? 0) + 1;
    next.news = [...next.news, { number, subject, grave, text }].slice(-NEWS_MAX);
  };
  for (const event of events) one(event);
  return next;

  function one({ name, data }: Event): void {
    const row = (typeof data === "object" && data !== null ? data : {}) as Record<string, any>;
    switch (name) {
      case "connected":
        if (next.stream === "lost" && next.whole) say("Connected to kith again", false, "stream");
        next.stream = "live";
        next.trouble = "";
        next.told = new Set();
        copied.add("told");
        // A stream reports only those events about letters that happen while it is open.
        if (next.whole) next.letterNews += 1;
        return;
      case "lost":
        if (next.stream === "live") say("Lost the connection to kith", true, "stream");
        next.stream = "lost";
        next.trouble = String(row.why ?? "");
        next.told = null;
        return;
      case "self":
        next.me = String(row.id ?? "");
        return;
      case "whole":
        whole();
        return;
      case "node":
        if (isId(row.id)) node(row as NodeRow);
        return;
      case "link": {
        if (!isId(row.from) || !isId(row.to)) return;
        const key = linkKey(row.from, row.to);
        table("links").set(key, row);
        tell(`link ${key}`);
        return;
      }
      case "transfer":
        if (Number.isSafeInteger(row.transfer)) transfer(row as Transfer);
        return;
      case "piece":
        if (!isId(row.file_id)) return;
        table("files").set(row.file_id, row);
        tell(`file ${row.file_id}`);
        return;
      case "gone":
        gone(row as Gone);
        return;
      case "letter":
        next.letterNews += 1;
        if (isId(row.from)) say(`New message from ${nameOf(next.nodes.get(row.from), row.from)}`);
        return;
      case "outbox":
      case "deleted":
      case "missed":
        next.letterNews += 1;
        return;
      case "log":
        line(row as LogLine);
        return;
      case "status":
        if (isId(row.id)) {
          next.status = row as Status;
          next.me = row.id;
        }
        return;
      default: // A newer daemon may send unknown events.
    }
  }

  function node(row: NodeRow): void {
    const old = next.nodes.get(row.id);
    table("nodes").set(row.id, { ...row, addrs: Array.isArray(row.addrs) ? row.addrs : [] });
    tell(`node ${row.id}`);
    if (!next.whole || old?.state === row.state || row.id === next.me) return;
    if (row.state === "suspect" || row.state === "unknown") return;
    say(`${nameOf(row)} is ${stateName(row.state)}`, false, row.id);
  }

  function transfer(row: Transfer): void {
    const old = next.transfers.get(row.transfer);
    table("transfers").set(row.transfer, row);
    tell(`transfer ${row.transfer}`);
    // A small download is over before its first event. The start of a stream repeats old transfers.
    const isNews = old ? old.phase !== row.phase : next.whole && !next.told && row.kind === "get";
    if (!isNews) return;
    const name = nameOf({ id: row.file_id ?? "", label: row.name });
    if (row.phase === "done") say(row.kind === "get" ? `Downloaded ${name} to ${visible(row.path, 200)}` : `${name} is ready for other devices`);
    if (row.phase === "failed") say(`The transfer of ${name || visible(row.path, 200)} failed`, true);
  }

  function gone(row: Gone): void {
    if (row.node !== undefined) table("nodes").delete(row.node);
    if (row.link) table("links").delete(linkKey(row.link.from, row.link.to));
    if (row.transfer !== undefined) table("transfers").delete(row.transfer);
    if (row.file_id !== undefined) table("files").delete(row.file_id);
  }

  function line(row: LogLine): void {
    if (typeof row.text !== "string" || typeof row.number !== "number") return;
    const last = next.log.at(-1);
    // A new stream repeats the last lines.
    if (last && row.number <= last.number && row.at_ms <= last.at_ms) return;
    if (!copied.has("log")) {
      next.log = next.log.slice();
      copied.add("log");
    }
    const log = next.log as LogLine[];
    log.push(row);
    if (log.length > LOG_MAX) log.splice(0, log.length - LOG_MAX);
  }

  /** Removes the rows that were not repeated. */
  function whole(): void {
    const told = next.told;
    next.whole = true;
    next.told = null;
    if (!told) return;
    const sweep = (name: Tables, word: string): void => {
      for (const key of next[name].keys()) if (!told.has(`${word} ${key}`)) table(name).delete(key);
    };
    sweep("nodes", "node");
    sweep("links", "link");
    sweep("transfers", "transfer");
    sweep("files", "file");
  }
}

const isId = (id: unknown): id is string => typeof id === "string" && /^[0-9a-f]{64}$/.test(id);

export type Listener = (now: State, before: State) => void;

/** Holds the state and notifies listeners once for many events. */
export class Store {
  state: State = EMPTY;
  #waiting: Event[] = [];
  #timer = 0;
  #listeners: Listener[] = [];

  /** Adds an event, which is applied within `delay` milliseconds. */
  push(event: Event, delay = 60): void {
    this.#waiting.push(event);
    if (this.#waiting.length >= 5000) this.flush();
    else if (!this.#timer) this.#timer = setTimeout(() => this.flush(), delay) as unknown as number;
  }

  flush(): void {
    clearTimeout(this.#timer);
    this.#timer = 0;
    const before = this.state;
    const events = this.#waiting;
    this.#waiting = [];
    this.state = reduce(before, events);
    for (const listener of this.#listeners) listener(this.state, before);
  }

  listen(listener: Listener): void {
    this.#listeners.push(listener);
  }
}
