// The file browser of a synced folder. It shows one page at a time, so the size of a directory does not matter.

import { get, post, Refused } from "../api";
import { alertBox, button, h, keyed, setAttr, setText } from "../dom";
import { failureOf } from "../failure";
import { icon } from "../icons";
import { addressOf, go, replace } from "../route";
import { save } from "../save";
import type { Folder, FolderListing, FolderVersions, ListedEntry as Entry } from "../shapes";
import { attempt } from "../toast";
import { count, size, time, visible } from "../words";
import { download, readable } from "./content";
import { explainPath, freePath, openHistory, openPreview, openVersions } from "./load";
import { deletedFiles, totalOf } from "./listing";
import { Thumbnails } from "./thumbnails";
import { placeWords, silentLine, unaskedLine } from "./words";

const PAGE = 100;
const TYPING_MS = 200;
const SORTS = [["", "By name"], ["newest", "Newest first"], ["largest", "Largest first"]];

interface Page {
  entries: Entry[];
  total: string;
  /** The cursor of the next page. */
  next?: string | null;
  note?: string;
}

/** What the address says. `deleted` and `grid` are empty or "1". */
const PARTS = ["folder", "dir", "search", "sort", "after", "deleted", "grid"] as const;
type Place = Record<(typeof PARTS)[number], string>;

const placeIn = (query: URLSearchParams): Place =>
  Object.fromEntries(PARTS.map((name) => [name, query.get(name) ?? ""])) as Place;

export class FileBrowser {
  #place = placeIn(new URLSearchParams());
  #folder: Folder | undefined;
  /** What the list was loaded for: the place, and the last change of the folder. */
  #loaded = "";
  #busy = false;
  #next = "";
  /** The cursor of the previous page, for each page that was reached from here. */
  #previous = new Map<string, string>();
  #typing = 0;
  #entries: Entry[] = [];
  #thumbnails: Thumbnails | undefined;
  #crumbs = h("nav", { class: "crumbs", "aria-label": "Path" });
  #search = h("input", { type: "search", name: "folder-search", placeholder: "Search the whole folder", "aria-label": "Search the whole folder", maxlength: 80 });
  #sort = h("select", { name: "folder-sort", "aria-label": "Order", onchange: () => this.#go({ sort: this.#sort.value, after: "" }) }, ...SORTS.map(([value, words]) => h("option", { value }, words)));
  #grid = button("Grid", "", () => this.#go({ grid: this.#place.grid ? "" : "1" }), { name: "grid" });
  #deleted = button("Deleted files", "", () => this.#go({ deleted: this.#place.deleted ? "" : "1", after: "" }), { name: "deleted" });
  #restore = button("Restore…", "", () => this.#folder && openHistory(this.#folder, () => this.#reload(), { path: this.#directory() }), { name: "restore-directory" });
  #problem = alertBox();
  #list = h("ul", { class: "box listing" });
  #total = h("span", { class: "muted total", role: "status" });
  #back = button("", "", () => this.#go({ after: this.#previous.get(this.#place.after) ?? "" }), { name: "previous" });
  #forward = button("Next", "", () => this.#turn(), { name: "next" });
  readonly element = h("section", { id: "browser", class: "stack", hidden: true },
    this.#crumbs,
    h("div", { class: "filters" }, this.#search, this.#sort, this.#grid, this.#deleted, this.#restore),
    this.#problem,
    h("div", { class: "filters pager" }, this.#total, this.#back, this.#forward),
    this.#list);

  constructor(readonly changed: () => void) {
    this.#search.addEventListener("input", () => {
      clearTimeout(this.#typing);
      this.#typing = setTimeout(() => {
        this.#place = { ...this.#place, search: this.#search.value.trim(), after: "" };
        replace("folders", this.#place);
        void this.#load();
      }, TYPING_MS) as unknown as number;
    });
  }

  /** Goes to the place in the address. `update` loads it. */
  open(query: URLSearchParams): void {
    clearTimeout(this.#typing);
    this.#place = placeIn(query);
    this.#loaded = "";
    this.element.hidden = !this.#place.folder;
    this.#search.value = this.#place.search;
    this.#sort.value = this.#place.sort;
    this.#sort.hidden = this.#place.deleted !== "";
    // It restores the whole directory, and not what a search has found.
    this.#restore.hidden = this.#place.search !== "";
    this.#thumbnails?.stop();
    this.#thumbnails = this.#place.grid ? new Thumbnails() : undefined;
    this.#list.classList.toggle("grid", this.#place.grid !== "");
    this.#list.replaceChildren();
    setAttr(this.#grid, "aria-pressed", String(this.#place.grid !== ""));
    setText(this.#total, "Loading…");
    setAttr(this.#deleted, "aria-pressed", String(this.#place.deleted !== ""));
  }

  update(folders: readonly Folder[]): void {
    if (this.element.hidden) return;
    const { folder: path, dir } = this.#place;
    this.#folder = folders.find((folder) => folder.path === path);
    const names = dir.split("/").filter(Boolean);
    const crumbs = [
      ["All folders", addressOf("folders")],
      [this.#folder?.name ?? path, addressOf("folders", { folder: path })],
      ...names.map((name, at) => [name, addressOf("folders", { folder: path, dir: names.slice(0, at + 1).join("/") })]),
    ];
    keyed(this.#crumbs, crumbs, String, ([name, href]) => h("a", { class: "peer", href }, visible(name, 80)), (link, crumb) =>
      setAttr(link, "aria-current", crumb === crumbs.at(-1) ? "page" : null));
    void this.#load();
  }

  #directory(): string {
    return [this.#place.folder, this.#place.dir].filter(Boolean).join("/");
  }

  #go(change: Partial<Place>): void {
    go("folders", { ...this.#place, ...change });
  }

  #turn(): void {
    this.#previous.set(this.#next, this.#place.after);
    this.#go({ after: this.#next });
  }

  #reload(): void {
    this.#loaded = "";
    this.changed();
  }

  /** Loads the list if it is out of date, one request at a time. */
  async #load(): Promise<void> {
    const place = this.#place;
    const wanted = JSON.stringify([place, this.#folder?.changed_ms, this.#folder?.files, this.#folder?.excluded, this.#folder?.included, this.#folder?.freed, this.#folder?.members?.map(({ presence }) => presence)]);
    if (this.#busy || !place.folder || wanted === this.#loaded) return;
    this.#busy = true;
    this.#loaded = wanted;
    try {
      const page = await (place.deleted ? this.#deletedPage(place) : filesPage(place));
      if (place === this.#place) this.#show(page);
    } catch (error) {
      // Tries again when kith is back.
      if (error instanceof Refused && error.problem.code === "unavailable") this.#loaded = "";
      if (place === this.#place) {
        this.#show({ entries: [], total: "" });
        this.#problem.append(failureOf(error));
      }
    }
    this.#busy = false;
    if (place !== this.#place) void this.#load();
  }

  async #deletedPage({ folder, search, after }: Place): Promise<Page> {
    const { versions, more, unasked } = await get<FolderVersions>(`folders/versions?path=${encodeURIComponent(this.#directory())}`);
    const all = deletedFiles(versions, folder, search);
    const start = Number(after) || 0;
    const cut = more ? "The history here is too long to list in full. Open a subdirectory, or use Restore… for all deleted files." : "";
    return { entries: all.slice(start, start + PAGE), total: count(all.length, "deleted file"), next: start + PAGE < all.length ? `${start + PAGE}` : null, note: `${cut} ${unaskedLine(unasked)}`.trim() };
  }

  #show({ entries, total, next, note }: Page): void {
    const { after } = this.#place;
    this.#entries = entries;
    this.#next = next ?? "";
    this.#problem.replaceChildren(note ? h("p", { class: "advice warning" }, note) : "");
    this.#back.hidden = this.#forward.hidden = !after && !next;
    this.#back.disabled = !after;
    this.#forward.disabled = !next;
    setText(this.#back, !after || this.#previous.has(after) ? "Previous" : "First page");
    setText(this.#total, total);
    keyed(this.#list, entries, (entry) => JSON.stringify(entry), (entry) => this.#row(entry), () => undefined);
  }

  /** Opens a file, with the others of the page behind the arrow keys. */
  #preview(relative: string): void {
    const files = this.#entries.filter(({ kind }) => kind === "file");
    const shown = files.map((file) => ({ ...file, ...readable(file), name: file.relative, about: this.#facts(file) }));
    openPreview(this.#place.folder, shown, files.findIndex((file) => file.relative === relative));
  }

  #facts(entry: Entry, isBrief = false): string {
    const { kind, bytes, files, modified_ms: modified } = entry;
    const extent = kind === "symlink" ? "symlink" : size(bytes);
    if (this.#place.deleted) return `${extent} · deleted ${time(modified)}`;
    const facts = kind === "directory" ? [files > 0 && extent, files > 0 && count(files, "file")] : [extent, !isBrief && time(modified)];
    return [...facts, placeWords(entry)].filter(Boolean).join(" · ");
  }

  #row(entry: Entry): HTMLElement {
    const { folder, dir, search, sort, deleted, grid } = this.#place;
    const { relative, kind, here, sync, conflict } = entry;
    const path = entry.path ?? "";
    const label = visible(dir && (deleted || !search) ? relative.slice(dir.length + 1) : relative, 300);
    const isDirectory = kind === "directory";
    const picture = grid && h("span", { class: "picture" }, icon(isDirectory ? "folders" : "files"));
    if (picture && entry.bytes > 0 && entry.media_type?.startsWith("image/")) this.#thumbnails?.add(picture, entry);
    const name = isDirectory
      ? h("a", { class: "peer name", href: addressOf("folders", { folder, dir: relative, sort, grid }) }, picture, label)
      : kind === "file" ? h("button", { type: "button", class: "link peer name", onclick: () => this.#preview(relative) }, picture, label) : h("span", { class: "peer" }, picture, label);
    const reload = (): void => this.#reload();
    const mayChoose = !deleted && sync !== "ignored";
    const mayDownload = !deleted && (kind === "file" || (isDirectory && here === "all"));
    return h("li", { "data-entry": visible(relative, 4096), "data-kind": kind, "data-here": deleted ? "" : here },
      !grid && icon(isDirectory ? "folders" : "files"),
      h("span", { class: "what" }, name, conflict && h("span", { class: "pill", "data-kind": "conflict" }, "conflict")),
      h("span", { class: "numbers" }, this.#facts(entry, grid !== "")),
      !grid && h("span", { class: "buttons" },
        mayChoose && sync !== "included" && button("Keep here", "small keep", () => attempt(post("folders/include", { path }), () => `${label} is synced from now on`).then(reload)),
        mayChoose && sync !== "excluded" && entry.here_bytes > 0 && !!this.#folder?.members?.length && button("Free…", "small free", () => freePath(path, relative, reload)),
        !deleted && button("Status", "small explain", () => explainPath(path, relative)),
        !isDirectory && button(deleted ? "Restore…" : "Versions", "small versions", () => this.#folder && openVersions(this.#folder, path, reload)),
        mayDownload && button("Download", "small save", () => (here === "none" ? download(folder, entry) : save(path, label, isDirectory)))));
  }
}

async function filesPage({ folder, dir, search, sort, after }: Place): Promise<Page> {
  const query = Object.entries({ folder, dir: search ? "" : dir, search, sort, after, limit: `${PAGE}` }).filter(([, value]) => value);
  const listing = await get<FolderListing>(`folders/listing?${new URLSearchParams(query)}`);
  const { entries, next, unasked } = listing;
  return { entries, next, total: totalOf(listing, search !== ""), note: unasked.length ? `${silentLine(unasked)} Files may be missing from this list.` : "" };
}
