// Short notifications: results, errors, and changes in the network.

import { signal } from "@preact/signals";
import type { ComponentChildren, VNode } from "preact";
import type { News, State } from "../store";
import { count } from "../words";
import { Failure } from "./failure";
import { Icon } from "./icons";

const SHOWN_MAX = 4;
const GOOD_MS = 4000;
const BAD_MS = 9000;
/** Of the changes within this time, only the last of each subject is shown. */
const GATHER_MS = 250;

interface Toast {
  content: ComponentChildren;
  kind: "good" | "bad" | "news" | "grave";
  /** A later toast with the same subject replaces it. */
  subject?: string;
}

const toasts = signal<readonly Toast[]>([]);
const announcement = signal("");

const dismiss = (toast: Toast): void => void (toasts.value = toasts.value.filter((other) => other !== toast));

function show(toast: Toast, ms: number): void {
  const others = toasts.value.filter(({ subject }) => subject === undefined || subject !== toast.subject);
  toasts.value = [...others, toast].slice(-SHOWN_MAX);
  setTimeout(() => dismiss(toast), ms);
}

/** Tells a text to screen readers only. */
export const announce = (words: string): void => void (announcement.value = words);

export function said(words: string): void {
  show({ content: words, kind: "good" }, GOOD_MS);
  announce(words);
}

/** Shows a warning. */
export function noted(words: string): void {
  show({ content: words, kind: "news" }, BAD_MS);
  announce(words);
}

export const failed = (error: unknown): void => show({ content: <Failure error={error} />, kind: "bad" }, BAD_MS);

/** Waits for an action and shows its result. Returns null if it has failed. */
export async function attempt<T>(work: Promise<T>, words?: (done: T) => string): Promise<T | null> {
  try {
    const done = await work;
    if (words) said(words(done));
    return done;
  } catch (error) {
    failed(error);
    return null;
  }
}

/** Returns whether the text is in the clipboard. */
export const copy = async (text: string, what: string): Promise<boolean> =>
  (await attempt(navigator.clipboard.writeText(text), () => `${what} copied`)) !== null;

let untold: News[] = [];

/** Notifies of changes, with one toast for each subject. */
export function tellNews(state: State, before: State): void {
  if (state.news === before.news) return;
  const last = before.news.at(-1)?.number ?? 0;
  if (untold.length === 0) setTimeout(tell, GATHER_MS);
  untold.push(...state.news.filter((one) => one.number > last));
}

function tell(): void {
  // The gravest come last, because a phone shows only the last toast.
  const latest = [...new Map(untold.map((one) => [one.subject, one])).values()].toSorted((a, b) => Number(a.grave) - Number(b.grave));
  untold = [];
  const shown = latest.slice(1 - SHOWN_MAX);
  const more = latest.length - shown.length;
  if (more > 0) shown.unshift({ number: 0, subject: "", grave: false, text: count(more, "other change") });
  for (const { subject, grave, text } of shown) show({ content: text, kind: grave ? "grave" : "news", subject }, grave ? BAD_MS : GOOD_MS);
  announce(shown.map(({ text }) => text).toReversed().join(". "));
}

export const Toasts = (): VNode => (
  <>
    <div id="toasts" role="region" aria-label="Notifications">
      {toasts.value.map((toast) => (
        <div key={toast} class={`toast ${toast.kind}`} role={toast.kind === "bad" ? "alert" : undefined}>
          <div>{toast.content}</div>
          <button type="button" class="icon" aria-label="Dismiss" onClick={() => dismiss(toast)}><Icon name="close" /></button>
        </div>
      ))}
    </div>
    <div id="live" class="unseen" role="status" aria-live="polite">{announcement.value}</div>
  </>
);
