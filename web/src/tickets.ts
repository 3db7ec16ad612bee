// Asks the daemon which file and folder tickets a message contains.

import { post } from "./api";
import type { ParsedText as Split, ParsedTickets } from "./shapes";

export type { ParsedFileTicket as Ticket, ParsedFolderTicket as FolderTicket, ParsedText as Split } from "./shapes";

/** Limits of one request. A longer text is shown as it is. */
const TEXTS_MAX = 100;
const CHARACTERS_MAX = 65_536;

const plain = (rest: string): Split => ({ rest, files: [], folders: [] });

/** Spares the daemon the messages that cannot contain a ticket. */
const isCandidate = (text: string): boolean => text.length <= CHARACTERS_MAX && /kith/i.test(text);

/** The result for each text, in order. */
export async function parseTickets(texts: readonly string[]): Promise<Split[]> {
  const found = new Map<string, Split | undefined>();
  const left = [...new Set(texts.filter(isCandidate))];
  while (left.length > 0) {
    let characters = 0;
    const tooMany = left.findIndex((text, at) => at === TEXTS_MAX || (characters += text.length) > CHARACTERS_MAX);
    const batch = left.splice(0, tooMany < 0 ? left.length : tooMany);
    const { results } = await post<ParsedTickets>("tickets/parse", { texts: batch });
    batch.forEach((text, at) => found.set(text, results[at]));
  }
  return texts.map((text) => found.get(text) ?? plain(text));
}
