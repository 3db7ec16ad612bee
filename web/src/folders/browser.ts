// The file browser of a synced folder. It shows one page at a time, so the size of a directory does not matter.

import { get, Refused } from "../api";
import { alertBox, button, h, keyed, setAttr, setText } from "../dom";
import { failureOf } from "../failure";
import { icon } from "../icons";
import { addressOf, go, replace } from "../route";
import { save } from "../save";
import type { Folder, FolderEntry as Entry, FolderVersions } from "../shapes";
import { count, size, time, visible } from "../words";
import { openHistory, openVersions } from "./load";
import { deletedFiles } from "./listing";
import { unaskedLine } from "./words";

const PAGE = 100;
const TYPING_MS = 200;

interface Page {
  entries: Entry[];
  total: number;
  /** The cursor of the next page. */
  next?: string | null;
  note?: string;
}

/** What the address says. `deleted` is empty or "1". */
type Place = Record<"folder" | "dir" | "search" | "after" | "deleted", string>;

const placeIn = (query: URLSearchParams): Place =>
  Object.fromEntries(["folder", "dir", "search", "after", "deleted"].map((name) => [name, query.get(name) ?? ""])) as Place;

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
  #crumbs = h("nav", { class: "crumbs", "aria-label": "Path" });
  #search = h("input", { type: "search", name: "folder-search", placeholder: "Search this directory", "aria-label": "Search this directory", maxlength: 200 });
  #deleted = button("Deleted files", "", () => this.#go({ deleted: this.#place.deleted ? "" : "1", after: "" }), { name: "deleted" });
  #restore = button("Restore…", "", () => this.#folder && openHistory(this.#folder, () => this.#reload(), { path: this.#directory() }), { name: "restore-directory" });
  #problem = alertBox();
  #list = h("ul", { class: "box listing" });
  #total = h("span", { class: "muted total", role: "status" });
  #back = button("", "", () => this.#go({ after: this.#previous.get(this.#place.after) ?? "" }), { name: "previous" });
  #forward = button("Next", "", () => this.#turn(), { name: "next" });
  readonly element = h("section", { id: "browser", class: "stack", hidden: true },
    this.#crumbs,
    h("div", { class: "filters" }, this.#search, this.#deleted, this.#restore),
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
    this.#list.replaceChildren();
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
    const wanted = JSON.stringify([place, this.#folder?.changed_ms, this.#folder?.files]);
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
        this.#show({ entries: [], total: 0 });
        setText(this.#total, "");
        this.#problem.append(failureOf(error));
      }
    }
    this.#busy = false;
    if (place !== this.#place) void this.#load();
  }

  async #deletedPage({ folder, dir, search, after }: Place): Promise<Page> {
    const { versions, more, unasked } = await get<FolderVersions>(`folders/versions?path=${encodeURIComponent(this.#directory())}`);
    const all = deletedFiles(versions, folder, dir, search);
    const start = Number(after) || 0;
    const cut = more ? "The history here is too long to list in full. Open a subdirectory, or use Restore… for all deleted files." : "";
    return { entries: all.slice(start, start + PAGE), total: all.length, next: start + PAGE < all.length ? `${start + PAGE}` : null, note: `${cut} ${unaskedLine(unasked)}`.trim() };
  }

  #show({ entries, total, next, note }: Page): void {
    const { after, search, deleted } = this.#place;
    this.#next = next ?? "";
    this.#problem.replaceChildren(note ? h("p", { class: "advice warning" }, note) : "");
    this.#back.hidden = this.#forward.hidden = !after && !next;
    this.#back.disabled = !after;
    this.#forward.disabled = !next;
    setText(this.#back, !after || this.#previous.has(after) ? "Previous" : "First page");
    setText(this.#total, search ? count(total, "match", "matches") : count(total, deleted ? "deleted file" : "item"));
    keyed(this.#list, entries, (entry) => JSON.stringify(entry), (entry) => this.#row(entry), () => undefined);
  }

  #row({ name, path, kind, bytes, modified_ms: modified, conflict }: Entry): HTMLElement {
    const { folder, deleted } = this.#place;
    const relative = path.slice(folder.length + 1);
    const label = visible(name, 300);
    const isDirectory = kind === "directory";
    const versions = (): unknown => this.#folder && openVersions(this.#folder, path, () => this.#reload());
    return h("li", { "data-entry": visible(relative, 4096), "data-kind": kind },
      icon(isDirectory ? "folders" : "files"),
      h("span", { class: "what" },
        isDirectory ? h("a", { class: "peer name", href: addressOf("folders", { folder, dir: relative }) }, label) : h("span", { class: "peer" }, label),
        conflict && h("span", { class: "pill", "data-kind": "conflict" }, "conflict")),
      !isDirectory && h("span", { class: "numbers" }, `${kind === "file" ? size(bytes) : "symlink"} · ${deleted && "deleted "}${time(modified)}`),
      h("span", { class: "buttons" },
        !isDirectory && button(deleted ? "Restore…" : "Versions", "small versions", versions),
        !deleted && kind !== "symlink" && button("Download", "small save", () => save(path, label, isDirectory))));
  }
}

function filesPage({ folder, dir, search, after }: Place): Promise<Page> {
  const query = Object.entries({ folder, dir, search, after, limit: `${PAGE}` }).filter(([, value]) => value);
  return get<Page>(`folders/files?${new URLSearchParams(query)}`);
}
