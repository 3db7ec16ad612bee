// Choosing a file or folder of the machine on which kith runs.

import { get } from "./api";
import { sheet } from "./dialog";
import { alertBox, button, h, keyed, setText } from "./dom";
import { failureOf } from "./failure";
import type { Directory, DirectoryEntry } from "./shapes";
import { size, visible } from "./words";

/** Most entries that are shown. The filter finds the others. */
const SHOWN_MAX = 500;

const listingOf = (path?: string): Promise<Directory> =>
  get<Directory>(path === undefined ? "browse" : `browse?path=${encodeURIComponent(path)}`);

/** The home of the user who started kith. */
export const home = async (): Promise<string> => (await listingOf()).path;

export interface Choice {
  title: string;
  /** What a click on a file does; without it, only folders are shown. */
  file?: (path: string) => void;
  /** Chooses the folder that is open. */
  folder?: (path: string) => void;
  /** What the button for that says. */
  choose?: string;
  /** Where to begin. */
  from?: string | undefined;
}

export function browse({ title, file, folder, choose: words = "Choose this folder", from }: Choice): void {
  const place = h("p", { class: "place peer" });
  const filter = h("input", { type: "search", name: "browse-filter", placeholder: "Filter", "aria-label": "Filter this folder" });
  const list = h("div", { class: "entries" });
  const more = h("p", { class: "muted more" });
  const problem = alertBox();
  let now: Directory | null = null;
  const choose = folder && button(words, "primary", () => done(folder, now?.path), { name: "choose" });
  const up = button("↑ Up", "small", () => void open(now?.parent ?? undefined), { name: "up" });
  const dialog = sheet(title, h("div", { class: "filters" }, up, filter), place, problem, list, more, ...(choose ? [choose] : []));
  dialog.classList.add("browse");
  const done = (call: (path: string) => void, path: string | undefined): void => {
    if (path === undefined) return;
    dialog.close();
    call(path);
  };
  const show = (): void => {
    const wanted = filter.value.trim().toLowerCase();
    // What begins with a dot is hidden until somebody looks for it.
    const fits = (entry: DirectoryEntry): boolean =>
      (entry.directory || file !== undefined) && (wanted ? entry.name.toLowerCase().includes(wanted) : !entry.name.startsWith("."));
    const entries = (now?.entries ?? []).filter(fits);
    setText(more, entries.length > SHOWN_MAX ? `${entries.length - SHOWN_MAX} more; use the filter` : entries.length ? "" : "No entries.");
    keyed(list, entries.slice(0, SHOWN_MAX), (entry) => entry.path, (entry) => {
      const click = (): void => void (entry.directory ? open(entry.path) : file && done(file, entry.path));
      return h("button", { type: "button", class: "entry", "data-directory": entry.directory, onclick: click }, h("span", { class: "peer" }), h("span", { class: "muted" }));
    }, (item, entry) => {
      setText(item.children[0] as Element, `${visible(entry.name, 120)}${entry.directory ? "/" : ""}`);
      setText(item.children[1] as Element, entry.directory ? "" : size(entry.bytes));
    });
  };
  const open = async (path?: string): Promise<void> => {
    problem.replaceChildren();
    try {
      now = await listingOf(path);
    } catch (error) {
      problem.replaceChildren(failureOf(error));
      if (!now && path !== undefined) void open();
      return;
    }
    filter.value = "";
    up.disabled = now.parent === null;
    setText(place, visible(now.path, 400));
    show();
    list.scrollTop = 0;
  };
  filter.addEventListener("input", show);
  void open(from);
}

/** A button beside a field for a path. */
export const browseButton = (choice: Pick<Choice, "title"> & { folders?: boolean }) => (input: HTMLInputElement): HTMLElement => {
  const pick = (path: string): void => {
    input.value = path;
    input.focus();
  };
  const open = (): void => browse({ title: choice.title, folder: pick, ...(choice.folders ? {} : { file: pick }), from: /^~?\//.test(input.value) ? input.value.replace(/(.)\/[^/]*$/, "$1") : undefined });
  return button("Browse…", "browse-button", open);
};
