// Finds a text in all stored messages. The daemon filters one page of a conversation for each request.

import { read } from "../operations";
import type { Conversation } from "../shapes";
import { parseTickets } from "../tickets";

export const HITS_MAX = 100;
const PAGE = 1000;

export interface Hit {
  id: string;
  with: string;
  label: string;
  sent: boolean;
  atMs: number;
  /** The text without its tickets. */
  text: string;
}

async function findIn(who: string, wanted: string, signal: AbortSignal, room: number, before?: string): Promise<Hit[]> {
  const { letters, label, older } = await read("conversation/{who}", { who, contains: wanted, limit: PAGE, ...(before ? { before } : {}) });
  const texts = await parseTickets(letters.map(({ text }) => text ?? ""));
  const hits = letters
    .map(({ id, sent, at_ms: atMs }, at) => ({ id, with: who, label, sent, atMs, text: texts[at]?.rest ?? "" }))
    // The random letters of a ticket match many short words.
    .filter(({ text }) => text.toLowerCase().includes(wanted.toLowerCase()));
  if (!older || hits.length >= room || signal.aborted) return hits;
  return [...hits, ...(await findIn(who, wanted, signal, room - hits.length, older))];
}

/** The newest matches, and one more than `HITS_MAX` if there are more. Marks nothing as read. */
export async function findMessages(conversations: readonly Pick<Conversation, "with">[], wanted: string, signal: AbortSignal): Promise<Hit[]> {
  let hits: Hit[] = [];
  for (const conversation of conversations) {
    if (signal.aborted) break;
    hits.push(...(await findIn(conversation.with, wanted, signal, HITS_MAX + 1)));
    hits = hits.toSorted((a, b) => b.atMs - a.atMs).slice(0, HITS_MAX + 1);
  }
  return hits;
}

/** The text before the first match, the match, and the text after it. Each side has at most `context` characters. */
export function excerpt(text: string, wanted: string, context: number): [string, string, string] {
  const match = new RegExp(wanted.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&"), "iu").exec(text);
  const start = match?.index ?? 0;
  const end = start + (match?.[0].length ?? 0);
  const before = Array.from(text.slice(Math.max(0, start - 2 * context - 1), start));
  const after = Array.from(text.slice(end, end + 2 * context + 1));
  return [
    (before.length > context ? "…" : "") + before.slice(-context).join(""),
    text.slice(start, end),
    after.slice(0, context).join("") + (after.length > context ? "…" : ""),
  ];
}
