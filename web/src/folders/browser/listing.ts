// What the file browser lists: the files of now, the deleted ones, or those of a past time.

import { read } from "../../operations";
import type { FolderListing, ListedEntry, PastEntry } from "../../shapes";
import { count, dotted, size, visible } from "../../words";
import { sentences, silentLine } from "../words";

const PAGE = 1000;
const ENTRIES_MAX = 200_000;

/** What the address says. `deleted` and `grid` are empty or "1", and `at` is in milliseconds. */
export const PARTS = ["folder", "dir", "search", "sort", "deleted", "at", "grid"] as const;
export type Place = Record<(typeof PARTS)[number], string>;
type Asked = Omit<Place, "grid">;

export type Entry = (ListedEntry & { era: "now" }) | (PastEntry & { era: "deleted" | "then" });

export interface Listing {
  entries: Entry[];
  total: string;
  /** Why it may lack files. */
  note: string;
  isLoading?: boolean;
}

/** A file that is deleted after it was selected is another entry. */
export const keyOf = ({ era, relative }: Entry): string => `${era} ${relative}`;

export const pathOf = ({ folder }: Asked, relative: string): string => (relative ? `${folder}/${relative}` : folder);

/** The number and size of the listed files. A device that could not be asked may have more. */
export function totalOf({ files, bytes, here_bytes: here, unasked }: Pick<FolderListing, "files" | "bytes" | "here_bytes" | "unasked">, isSearch: boolean): string {
  if (files === 0 && unasked.length > 0) return "Number of files unknown";
  const number = `${unasked.length > 0 ? "At least " : ""}${count(files, "file")}${isSearch ? " found" : ""}`;
  return dotted(number, size(bytes), here < bytes && `${size(here)} on this device`);
}

/** A search covers the whole folder. */
const scopeOf = ({ dir, search, sort }: Asked): { dir: string; order: { search?: string; sort?: "newest" | "largest" } } => ({
  dir: search ? "" : dir,
  order: { ...(search && { search }), ...((sort === "newest" || sort === "largest") && { sort }) },
});

async function past(place: Asked): Promise<Listing> {
  const { dir, order } = scopeOf(place);
  const era = place.at ? "then" : "deleted";
  const { entries, files, bytes, doubts } = await read("folders/past", { path: pathOf(place, dir), ...order, ...(place.at && { at_ms: Number(place.at) }) });
  return {
    entries: entries.map((entry) => Object.assign(entry, { era } as const)),
    total: place.at ? dotted(count(files, "file"), size(bytes)) : count(files, "deleted file"),
    note: sentences(doubts).join(" "),
  };
}

async function present(place: Asked, stopped: AbortSignal, show?: (part: Listing) => void, ignored = false): Promise<Listing> {
  const { dir, order } = scopeOf(place);
  let entries: Entry[] = [];
  for (let after = ""; ;) {
    const page = await read("folders/listing", { folder: place.folder, dir, ...order, ignored, after, limit: PAGE });
    entries = entries.concat(page.entries.map((entry) => Object.assign(entry, { era: "now" } as const)));
    const isCut = entries.length >= ENTRIES_MAX;
    const notes = [page.unasked.length > 0 && `${silentLine(page.unasked)} Files may be missing from this list.`, isCut && "There are more entries; use the search."];
    const listing = { entries, total: totalOf(page, place.search !== ""), note: notes.filter(Boolean).join(" ") };
    if (!page.next || isCut || stopped.aborted) return listing;
    show?.({ ...listing, isLoading: true });
    after = page.next;
  }
}

const gapOf = (error: Error): Listing => ({ entries: [], total: "", note: `Ignored or deleted files may be missing: ${visible(error.message, 300)}.` });

/** `show` gets the beginning of a long list. */
export async function load(place: Asked, stopped: AbortSignal, show: (part: Listing) => void): Promise<Listing> {
  if (place.at || place.deleted) return past(place);
  const now = await present(place, stopped, show);
  if (!place.search || stopped.aborted) return now;
  // The disk is walked and other devices are asked for their histories, which can take seconds.
  show({ ...now, isLoading: true });
  const more = await Promise.all([present(place, stopped, undefined, true), past(place)].map((part) => part.catch(gapOf)));
  const found = new Set(now.entries.map(({ relative }) => relative));
  const [ignored = [], deleted = []] = more.map(({ entries }) => entries.filter(({ relative }) => !found.has(relative) && found.add(relative)));
  return {
    entries: now.entries.concat(ignored, deleted),
    total: dotted(now.total, ignored.length > 0 && `${ignored.length} ignored`, deleted.length > 0 && `${deleted.length} deleted`),
    note: now.note || more.map(({ note }) => note).join(" ").trim(),
  };
}
