// The history of a synced folder: versions of a path, restore, and the change log.

import { get, post, Refused } from "../api";
import { browseButton } from "../browse";
import { field, formDialog, sheet, textIn } from "../dialog";
import { button, h, muted } from "../dom";
import { failureOf } from "../failure";
import { read } from "../operations";
import type { AskRestore, Folder, FolderChange, FolderLog, FolderVersions, PathVersion, Restored } from "../shapes";
import { said } from "../toast";
import { size, time, visible } from "../words";
import { difference, legend } from "./difference";
import { lookUp, warning } from "./paths";
import { openPreview } from "./preview";
import { localInput, pathIn, restoreLine, unaskedLine, versionLine } from "./words";

const LOG_LIMIT = 200;
const PATH_MAX = 300;

const note = (words: string): HTMLElement | "" => words && muted(words);
const rows = (items: HTMLElement[]): HTMLElement => h("ul", { class: "history" }, ...items);
const row = (path: string, about: string, ...more: (HTMLElement | false)[]): HTMLElement =>
  h("li", {}, h("span", { class: "peer" }, visible(path, PATH_MAX)), h("span", { class: "muted" }, about), ...more);

/** Shows the result of `work` in `box`. The controls are disabled meanwhile, because a restore can take minutes. */
async function show(box: HTMLElement, controls: HTMLFieldSetElement | null, work: () => Promise<(Node | string)[]>): Promise<void> {
  const focused = document.activeElement;
  if (controls) controls.disabled = true;
  box.replaceChildren(note("Loading…"));
  try {
    box.replaceChildren(...(await work()));
  } catch (error) {
    box.replaceChildren(failureOf(error));
  }
  if (controls) controls.disabled = false;
  if (focused instanceof HTMLElement) focused.focus();
}

/** Writes an old version to another directory, so that it can be looked at without restoring it. */
function saveCopy(folder: Folder, { path, number, id }: PathVersion): void {
  const directory = { name: "to", label: "Directory", hint: "~/restored", required: true, max: 4096, beside: browseButton({ title: "Choose a directory", folders: true }) };
  formDialog(`Save a copy of version ${number}`, "The copy is saved on the device that runs kith. The current version stays as it is.", [directory], "Save", async (data) => {
    const to = textIn(data, "to");
    const { failures = [] } = await post<Restored>("folders/restore", { path: `${folder.path}/${path}`, id, to });
    if (failures[0]) throw new Refused({ code: "refused", what: "cannot save the copy", why: failures[0].why, try: "" });
    said(`Saved a copy of ${visible(path, PATH_MAX)} in ${visible(to, PATH_MAX)}`);
  }, "save copy");
}

/** Shows what has changed since an old version. The current one may be on another device. */
function compare(path: string, version: PathVersion): void {
  const result = h("div", { class: "result" });
  sheet(`Compare ${visible(version.path, PATH_MAX)}`, result).classList.add("wide");
  void show(result, null, async () => {
    const { entries } = await read("folders/listing", { folder: path });
    const to = entries.find(({ relative }) => relative === version.path)?.content;
    if (!to) return [muted("The current file is not synced, so it cannot be compared.")];
    const found = await read("folders/comparison", { path, from: version.content ?? "", to });
    return [legend("-", versionLine(version)), legend("+", "Current version"), ...difference(found)];
  });
}

/** Opens the versions of one file, given by its absolute path. */
export const openVersions = (folder: Folder, file: string, changed: () => void): void => openHistory(folder, changed, { file });

interface Preset {
  /** Fills in the path field. */
  path?: string;
  /** Shows only the versions of this file, without the form. */
  file?: string;
  /** Starts with a preview of the folder at this time. */
  atMs?: number;
  /** Undoes what removed devices have changed, starting with a preview. */
  removed?: boolean;
}

/** Opens the dialog for versions and restores. */
export function openHistory(folder: Folder, changed: () => void, { path = "", file, atMs, removed = false }: Preset = {}): void {
  const at = h("input", { type: "datetime-local", name: "at", step: "0.001" });
  const result = h("div", { class: "result", role: "status" });
  const controls = h("fieldset", {},
    field({ name: "path", label: "File or directory (empty: the whole folder)", hint: "photos/2026", max: 4096 }),
    !removed && h("label", { class: "field" }, h("span", {}, "Point in time (empty: a file's previous version, or a directory's deleted files)"), at),
    field({ name: "to", label: "Restore into another directory (optional)", hint: "~/restored", max: 4096, beside: browseButton({ title: "Choose a directory", folders: true }) }),
    h("div", { class: "buttons" },
      h("button", { type: "submit", name: "versions" }, "List versions"),
      button("Preview", "", () => restoreChosen(true), { name: "preview" }),
      button("Restore", "primary", () => restoreChosen(false), { name: "restore" })));
  const form = h("form", { name: "history", hidden: file !== undefined }, controls);
  const input = (name: string): HTMLInputElement => form.querySelector(`input[name=${name}]`) as HTMLInputElement;
  const hint = h("div", { role: "status" });
  const target = (): Pick<AskRestore, "to"> => (input("to").value.trim() ? { to: input("to").value.trim() } : {});

  async function chosenPath(): Promise<string> {
    const typed = input("path").value;
    hint.replaceChildren();
    if (file || typed === path) return file ?? pathIn(folder.path, path);
    const found = await lookUp(folder, typed, true);
    if (found.paths.length > 1) throw new Refused({ code: "refused", what: `${found.paths.length} paths match`, why: found.paths.join(", "), try: "name one file or directory" });
    hint.append(warning(found.note));
    return found.paths[0] as string;
  }

  /** Without a path, it restores the one in the form. */
  function restore(options: Partial<AskRestore>): void {
    void show(result, controls, async () => {
      const ask = { ...options, path: options.path ?? (await chosenPath()) };
      const report = await post<Restored>("folders/restore", ask);
      const undoMs = report.undo_ms;
      changed();
      return [
        h("p", {}, restoreLine(report, ask.dry_run ?? false)),
        undoMs ? button("Undo", "small", () => restore({ path: ask.path, at_ms: undoMs }), { name: "undo" }) : "",
        rows([
          ...report.failures.map((failure) => row(failure.path, `failed: ${visible(failure.why, PATH_MAX)}`)),
          ...report.edited_paths.map((edited) => row(edited, "edited since, so it may still contain the change",
            button("Versions…", "small versions", () => openVersions(folder, `${folder.path}/${edited}`, changed)))),
          ...report.deleted_paths.map((added) => row(added, "added by a removed device")),
          ...report.files.map((file) => row(file.path, versionLine(file))),
        ]),
      ];
    });
  }

  function restoreChosen(preview: boolean): void {
    // An incomplete date has an empty value, which would select the previous version.
    if (!form.reportValidity()) return;
    // A local time is ambiguous when the clocks go back, so an unchanged preset keeps its exact time.
    const chosenMs = at.value === preset ? atMs : new Date(at.value).getTime();
    restore({ ...(at.value && chosenMs !== undefined ? { at_ms: chosenMs } : {}), ...(removed ? { removed } : {}), ...target(), dry_run: preview });
  }

  function versionRow(version: PathVersion): HTMLElement {
    const onclick = (): void => restore({ path: `${folder.path}/${version.path}`, id: version.id, ...target() });
    const shown = { ...version, name: version.path, about: versionLine(version), path: `${folder.path}/${version.path}` };
    return row(file ? "" : version.path, versionLine(version), !!version.content && button("View", "small view", () => openPreview(folder.path, [shown], 0)),
      version.number > 0 && !!version.content && !version.media_type && !version.deleted && button("Compare", "small compare", () => compare(shown.path, version)),
      version.number > 0 && button("Save a copy…", "small copy", () => saveCopy(folder, version)),
      version.number > 0 && button("Restore", "small restore", onclick));
  }

  function listVersions(): void {
    void show(result, controls, async () => {
      const { versions, more, unasked } = await get<FolderVersions>(`folders/versions?path=${encodeURIComponent(await chosenPath())}`);
      const cut = more ? "There are more versions; name a file or a smaller directory." : "";
      return [note(versions.length ? cut : "No versions."), note(unaskedLine(unasked)), rows(versions.map(versionRow))];
    });
  }

  form.addEventListener("submit", (event) => {
    event.preventDefault();
    listVersions();
  });
  input("path").value = path;
  if (atMs !== undefined) at.value = localInput(atMs);
  const preset = at.value;
  const title = file ? `Versions of ${visible(file.slice(folder.path.length + 1), PATH_MAX)}` : `Restore in ${visible(folder.name, 80)}`;
  const about = removed
    ? "This undoes what removed devices changed after their removal. Their versions are kept in the history."
    : "Restoring deletes nothing: replaced files are kept in the history.";
  sheet(title, muted(about), form, hint, result).classList.add("wide");
  if (atMs !== undefined || removed) restoreChosen(true);
  else if (file) listVersions();
}

/** Opens the list of who changed what. */
export function openLog(folder: Folder, changed: () => void): void {
  const result = h("div", { class: "result" });
  const dialog = sheet(`Changes in ${visible(folder.name, 80)}`, result);
  dialog.classList.add("wide");
  function changeRow(change: FolderChange): HTMLElement {
    const onclick = (): void => {
      dialog.close();
      openVersions(folder, `${folder.path}/${change.path}`, changed);
    };
    const about = `${time(change.at_ms)} · ${change.action} by ${visible(change.by)}${change.action === "deleted" ? "" : ` · ${size(change.bytes)}`}`;
    return row(change.path, about, button("Versions…", "small versions", onclick));
  }
  void show(result, null, async () => {
    const { changes } = await get<FolderLog>(`folders/log?limit=${LOG_LIMIT}&folder=${encodeURIComponent(folder.path)}`);
    return [changes.length ? rows(changes.map(changeRow)) : note("No changes yet.")];
  });
}
