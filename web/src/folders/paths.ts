// The dialogs that explain, free and exclude the paths of a folder.

import { Refused } from "../api";
import { confirmed, formDialog, sheet } from "../dialog";
import { button, h, muted, partOf } from "../dom";
import { failureOf } from "../failure";
import { call, read } from "../operations";
import type { Folder } from "../shapes";
import { visible } from "../words";
import { editIgnoreRules } from "./ignore";
import { excludedLines, freedLines, pathIn } from "./words";

/** Not capitalized, because it may begin with a file name or a command. */
const sentence = (text?: string | null): string => visible(text ?? "", 1000);
const line = (text: string): HTMLElement | "" => text && h("p", { class: "peer" }, text);
export const warning = (text?: string | null): HTMLElement | "" => (text ? h("p", { class: "advice warning peer" }, sentence(text)) : "");

/** Opens a dialog that waits for the result of `work`. */
async function report(title: string, waiting: string, work: Promise<(Node | string)[]>): Promise<void> {
  const result = h("div", { class: "result", role: "status" }, muted(waiting));
  sheet(title, result);
  result.replaceChildren(...(await work.catch((error: unknown) => [failureOf(error)])));
}

/** The paths that a typed one means. Without a match, a plain path means itself, and a pattern is refused. */
export async function lookUp(folder: Folder, typed: string, deleted = false): Promise<{ paths: string[]; note: string }> {
  const path = pathIn(folder.path, typed);
  const found = path === folder.path ? undefined : (await call("folders/lookup", { paths: [path], deleted })).paths[0];
  const note = found?.note ?? "";
  if (found?.matches.length) return { paths: found.matches, note };
  if (found?.is_pattern) throw new Refused({ code: "not_found", what: "No match, so nothing was changed", why: note, try: "" });
  return { paths: [path], note };
}

export const explainPath = (path: string, name: string): Promise<void> =>
  report(`Status of ${visible(name, 200)}`, "Loading…", read("folders/why", { path }).then(({ text, remedy }) =>
    [line(sentence(text)), line(sentence(remedy && `Tip: ${remedy}`))]));

/** A button that shows what other devices, or a backup, would get. */
export function previewButton({ name, path }: Folder, backup: boolean): HTMLElement {
  const show = (): Promise<void> => report(`Files of ${visible(name, 80)}`, "Reading the folder…",
    call("folders/preview", { path, backup }).then(({ consequences }) => consequences.map((text) => line(sentence(text)))));
  return button("What is sent?", "preview", show);
}

/** Returns a path, or a whole folder, to on demand. */
export async function freePath(path: string, name: string, changed: () => void): Promise<void> {
  const words = "Local files are removed if another device finds them on its own disk. You can still open them while that device is online. What you save here later is synced.";
  if (!(await confirmed(`Free the space of ${visible(name, 200)}?`, words, "Free"))) return;
  await report(`Free ${visible(name, 200)}`, "Other devices are checking their copies…", call("folders/free", { paths: [path] }).then((freed) => freedLines(freed).map(line)));
  changed();
}

export function exclude(folder: Folder, changed: () => void): void {
  const title = `Exclude from ${visible(folder.name, 80)}`;
  const words = "The path is no longer synced on this device. Its local files stay. They may be the only copy.";
  const fields = [{ name: "path", label: "File or directory in the folder", hint: "videos", required: true, max: 4096 }];
  const dialog = formDialog(title, words, fields, "Exclude", async (data) => {
    const { paths, note } = await lookUp(folder, String(data.get("path")));
    const selected = await call("folders/select", { rule: "exclude", paths });
    dialog.close();
    sheet(title, h("div", { class: "result" }, warning(note), ...excludedLines(folder.path, selected).map(line)));
    changed();
  }, "exclude path");
  const edit = button("Ignore rules…", "small ignore", () => {
    dialog.close();
    void editIgnoreRules(folder, changed);
  });
  partOf(dialog, ".field").after(muted("A pattern such as *.tmp excludes only the files that exist now. An ignore rule also covers future ones."), h("div", {}, edit));
}
