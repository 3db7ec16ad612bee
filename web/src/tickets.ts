// Asks the daemon which file and folder tickets a message contains.

import { post } from "./api";
import type { ParsedText as Split, ParsedTickets } from "./shapes";
import { failed } from "./toast";

export type { ParsedFileTicket as Ticket, ParsedFolderTicket as FolderTicket, ParsedText as Split } from "./shapes";

/** Limits of one request. A longer text is shown as it is. */
const TEXTS_MAX = 100;
const CHARACTERS_MAX = 65_536;
const CACHED_MAX = 400;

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

/** A cache for code that renders synchronously. `parsed` is called when there are new results. */
export class Tickets {
  #known = new Map<string, Split>();
  #queued: string[] = [];

  constructor(readonly parsed: () => void) {}

  /** Until the daemon has answered, the text is empty. If the request fails, it is shown with its tickets. */
  of(text: string): Split {
    if (!isCandidate(text)) return plain(text);
    const known = this.#known.get(text);
    if (known) return known;
    this.#known.set(text, plain(""));
    if (this.#queued.push(text) === 1) queueMicrotask(() => void this.#ask());
    return plain("");
  }

  async #ask(): Promise<void> {
    const texts = this.#queued.splice(0);
    const results = await parseTickets(texts).catch((error) => {
      failed(error);
      return texts.map(plain);
    });
    texts.forEach((text, at) => this.#known.set(text, results[at] as Split));
    this.parsed();
    for (const old of [...this.#known.keys()].slice(0, -CACHED_MAX)) this.#known.delete(old);
  }
}
