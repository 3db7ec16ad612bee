// Reads the event stream with fetch, because EventSource cannot send the page key. Reconnects
// automatically.

import { createParser } from "eventsource-parser";
import { isOver, send } from "./api";
import type { Event } from "./store";

const WAIT_FIRST_MS = 500;
const WAIT_MOST_MS = 10_000;
/** A stream without data for this long is dead, since the daemon sends its status every 2 seconds. */
const SILENCE_MS = 15_000;
/** Longest valid event. */
const EVENT_MAX = 4 << 20;

/** Waits for a time, or until aborted. */
const sleep = (ms: number, over: AbortSignal): Promise<void> =>
  new Promise((wake) => {
    setTimeout(wake, ms);
    over.addEventListener("abort", () => wake(), { once: true });
  });

/** Reads streams until the session ends or the page is left. `again` starts a new stream. */
export async function follow(
  push: (event: Event) => void,
  left: AbortSignal,
  again: { begin: (() => void) | null },
): Promise<void> {
  let wait = WAIT_FIRST_MS;
  for (;;) {
    const begun = Date.now();
    const anew = new AbortController();
    again.begin = () => anew.abort();
    const over = AbortSignal.any([left, anew.signal]);
    const why = await once(push, over);
    if (why === null || left.aborted) return;
    if (anew.signal.aborted) continue;
    push({ name: "lost", data: { why } });
    if (Date.now() - begun > WAIT_MOST_MS) wait = WAIT_FIRST_MS;
    await sleep(wait * (0.75 + Math.random() / 2), over);
    wait = Math.min(wait * 2, WAIT_MOST_MS);
  }
}

/** Reads one stream. Returns why it ended, or null if the session is over. */
async function once(push: (event: Event) => void, left: AbortSignal): Promise<string | null> {
  const stop = new AbortController();
  let watchdog = 0;
  const heard = (): void => {
    clearTimeout(watchdog);
    watchdog = setTimeout(() => stop.abort(), SILENCE_MS) as unknown as number;
  };
  try {
    heard();
    const answer = await send("events", {
      signal: AbortSignal.any([stop.signal, left]),
      headers: { Accept: "text/event-stream" },
    });
    if (isOver(answer)) return null;
    if (!answer.ok || !answer.body) {
      const body = await answer.json().catch(() => null);
      return String(body?.error?.why ?? `kith returned HTTP ${answer.status}`);
    }
    push({ name: "connected", data: {} });
    const parser = createParser({ maxBufferSize: EVENT_MAX, onEvent: ({ event = "", data }) => push({ name: event, data: JSON.parse(data) }) });
    const decoder = new TextDecoder();
    const reader = answer.body.getReader();
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return "kith closed the connection";
      heard();
      parser.feed(decoder.decode(value, { stream: true }));
    }
  } catch {
    return stop.signal.aborted ? "connection timed out" : "kith is not running";
  } finally {
    clearTimeout(watchdog);
    stop.abort();
  }
}
