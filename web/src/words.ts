// Formats text and numbers. All text of peers must go through `visible`.

import { present } from "./clock";

// Characters that are invisible or change the order of others. The same list as in the daemon
// (src/core/base/text.rs).
const DECEIVES =
  /[\p{Cc}\u00ad\u034f\u061c\u115f\u1160\u17b4\u17b5\u180b-\u180f\u200b-\u200f\u2028-\u202e\u2060-\u206f\u3164\ufe00-\ufe0f\ufeff\uffa0\ufff0-\ufffb\ufffe\uffff\u{e0000}-\u{e0fff}\p{Cs}]/gu;
/** Those of them that written text needs: line breaks, tabs, joiners and emoji variants. Also the daemon's
 * list. */
const SHAPES =
  /^[\n\t\u00ad\u034f\u061c\u180b-\u180f\u200b-\u200f\u2060\ufe00-\ufe0f\u{e0100}-\u{e01ef}]$/u;
/** The flag of Scotland is a black flag followed by invisible letters. */
const FLAG = "\u{1f3f4}";
const DECEIVES_IN_LINES = new RegExp(`${FLAG}[\\u{e0020}-\\u{e007f}]+|${DECEIVES.source}`, "gu");
/** Combining marks beyond the two that names need, or the four that Hebrew text needs. */
const PILED_MARKS = /(\p{M}{2})\p{M}+/gu;
const PILED_MARKS_IN_LINES = /(\p{M}{4})\p{M}+/gu;

export const LABEL_MAX = 40;

const escaped = (c: string): string => `\\u{${(c.codePointAt(0) ?? 0).toString(16)}}`;

/** Makes deceptive characters visible, and cuts the text to `max` characters. */
export const visible = (text: unknown, max = LABEL_MAX): string =>
  clipped(text, max, (raw) => raw.replace(PILED_MARKS, "$1").replace(DECEIVES, escaped));

/** The text of a letter with deceptive characters made visible. */
export function visibleLines(text: unknown, max = 100_000): string {
  const shown = (c: string): string => (SHAPES.test(c) || c.startsWith(FLAG) ? c : escaped(c));
  return clipped(text, max, (raw) =>
    raw.replace(/^\ufeff/, "").replace(/\r\n/g, "\n").replace(PILED_MARKS_IN_LINES, "$1").replace(DECEIVES_IN_LINES, shown));
}

function clipped(text: unknown, max: number, clean: (raw: string) => string): string {
  // Cut first, so that a megabyte of marks costs little. A character has at most two units.
  const raw = String(text ?? "").slice(0, max * 4 + 64);
  const shown = clean(raw);
  const characters = Array.from(shown);
  const whole = characters.length <= max && raw.length === String(text ?? "").length;
  return whole ? shown : `${characters.slice(0, max - 1).join("")}…`;
}

const STATES: Record<string, string> = {
  alive: "online",
  suspect: "not responding",
  failed: "offline",
  unreachable: "offline",
  unknown: "offline",
  left: "offline",
};

/** The display name of a device's state. The API's values stay in `data-state`. */
export const stateName = (state: string): string => STATES[state] ?? state;

export const short = (id: string): string => visible(id.slice(0, 8), 8);

/** The name of a node: its label, or its short id. */
export function nameOf(node: { id: string; label: string } | undefined, id = "", max = LABEL_MAX): string {
  const label = node ? visible(node.label, max).trim() : "";
  return label || short(node?.id ?? id);
}

const collator = new Intl.Collator(undefined, { numeric: true });

export const byName = (a: { name: string }, b: { name: string }): number => collator.compare(a.name, b.name);

export function rtt(us: number | null | undefined): string {
  if (!us) return "–";
  const ms = us / 1000;
  return `${ms < 1 ? ms.toFixed(2) : ms < 100 ? ms.toFixed(1) : Math.round(ms)} ms`;
}

const UNITS = ["B", "KiB", "MiB", "GiB", "TiB"];

export function size(bytes: number): string {
  let unit = 0;
  let n = Math.max(0, bytes);
  while (n >= 1024 && unit < UNITS.length - 1) {
    n /= 1024;
    unit += 1;
  }
  return `${unit > 0 && n < 10 ? n.toFixed(1) : Math.floor(n)} ${UNITS[unit]}`;
}

export function span(seconds: number): string {
  const s = Math.max(0, Math.floor(seconds));
  if (s < 60) return `${s} s`;
  if (s < 3600) return `${Math.floor(s / 60)} min`;
  if (s < 86_400) return `${Math.floor(s / 3600)} h ${Math.floor((s % 3600) / 60)} min`;
  return `${Math.floor(s / 86_400)} d ${Math.floor((s % 86_400) / 3600)} h`;
}

export function clock(seconds: number): string {
  const s = Math.max(0, Math.ceil(seconds));
  const two = (n: number) => String(n).padStart(2, "0");
  const minutes = Math.floor(s / 60);
  return minutes < 60
    ? `${minutes}:${two(s % 60)}`
    : `${Math.floor(minutes / 60)}:${two(minutes % 60)}:${two(s % 60)}`;
}

/** The time since an event in its largest unit. */
export function ago(ms: number, now = present()): string {
  const s = Math.max(0, Math.floor((now - ms) / 1000));
  if (s < 90) return `${s} s`;
  if (s < 90 * 60) return `${Math.floor(s / 60)} min`;
  if (s < 48 * 3600) return `${Math.floor(s / 3600)} h`;
  return `${Math.floor(s / 86_400)} d`;
}

/** How long a device has been in its state. A member that was never seen has the time 0. */
export const lasting = (since_ms: number): string => (since_ms ? ago(since_ms) : "an unknown time");

/** The time of day, with the date if it is not today. */
export function time(ms: number, now = Date.now()): string {
  const at = new Date(ms);
  const two = (n: number) => String(n).padStart(2, "0");
  const hours = `${two(at.getHours())}:${two(at.getMinutes())}:${two(at.getSeconds())}`;
  return at.toDateString() === new Date(now).toDateString()
    ? hours
    : `${at.getFullYear()}-${two(at.getMonth() + 1)}-${two(at.getDate())} ${hours}`;
}

/** As `time`, but today and yesterday are named. */
export function dayAndTime(ms: number, now = Date.now()): string {
  const day = new Date(now);
  for (const name of ["today", "yesterday"]) {
    if (day.toDateString() === new Date(ms).toDateString()) return `${name} ${time(ms, ms)}`;
    day.setDate(day.getDate() - 1);
  }
  return time(ms, now);
}

export const capitalized = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

export const count = (n: number, one: string, many = `${one}s`): string => `${n.toLocaleString("en")} ${n === 1 ? one : many}`;

/** Joins the parts that are there. */
export const dotted = (...parts: (string | false | 0 | null | undefined)[]): string => parts.filter(Boolean).join(" · ");
