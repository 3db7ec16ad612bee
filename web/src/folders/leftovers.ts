// The conflicts of a folder, and the old versions that this device stores.

import { button, h, muted } from "../dom";
import { failureOf } from "../failure";
import { call, read } from "../operations";
import { save } from "../save";
import type { FoundFile, Leftovers, LostVersion, TrashedFile } from "../shapes";
import { attempt, copy } from "../toast";
import { size, time, visible } from "../words";
import { openConflict } from "./conflict";

/** Most old versions that a card lists. The file browser has the others. */
const TRASH_MAX = 20;

export async function showLeftovers(box: HTMLElement, folder: string): Promise<void> {
  try {
    fill(box, folder, await read("folders/leftovers", { folder }), () => void showLeftovers(box, folder));
  } catch (error) {
    box.replaceChildren(failureOf(error));
  }
}

function fill(box: HTMLElement, root: string, { conflicts, trash, more }: Leftovers, changed: () => void): void {
  const below = (path: string): string => visible(path.startsWith(`${root}/`) ? path.slice(root.length + 1) : path, 200);
  const version = (words: string, file: FoundFile): HTMLElement => {
    const name = below(file.path);
    return h("li", {}, h("span", {}, `${words} · ${time(file.modified_ms)} · ${size(file.bytes)}`), h("code", { class: "peer" }, name),
      h("span", { class: "buttons" },
        button("Copy path", "small copy", () => void copy(file.path, "Path")),
        button("Download", "small save", () => void save(file.path, name))));
  };
  const resolve = ({ path }: FoundFile): void => openConflict(path, below(path), changed);
  const conflict = ({ lost, stayed }: LostVersion): HTMLElement =>
    h("ul", { class: "conflict", "data-conflict": lost.path }, stayed ? version("Current", stayed) : null, version("Conflict copy", lost),
      h("li", {}, button("Compare and resolve…", "small resolve", () => resolve(lost))));
  const restore = async ({ path, id }: TrashedFile): Promise<void> => {
    await attempt(call("folders/restore", { path, id }), () => `Restored ${below(path)}`);
    changed();
  };
  const trashed = (file: TrashedFile): HTMLElement =>
    h("li", { "data-trashed": file.path }, h("span", { class: "peer" }, below(file.path)), h("span", { class: "muted" }, `${time(file.replaced_ms)} · ${size(file.bytes)}`),
      button("Restore", "small restore", () => void restore(file)));
  box.replaceChildren(
    ...(conflicts.length ? [muted("These files were changed on two devices at once. The newer version kept the name."), ...conflicts.map(conflict)] : []),
    muted("What you change or delete here goes to the history of the other devices that have it. “Deleted files” and “Restore…” look there too."),
    trash.length ? muted("Old versions on this device:") : "",
    h("ul", { class: "trash" }, ...trash.slice(0, TRASH_MAX).map(trashed)),
    more || trash.length > TRASH_MAX ? muted("This list is incomplete. Browse the folder to see more.") : "",
  );
}
