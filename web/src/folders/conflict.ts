// The dialog that compares the two sides of a conflict, and resolves it. It is loaded when it is opened.

import { sheet } from "../dialog";
import { alertBox, button, h, muted } from "../dom";
import { failureOf } from "../failure";
import { call, read } from "../operations";
import type { ConflictSides, FoundFile, Keep } from "../shapes";
import { said } from "../toast";
import { size, time, visible, visibleLines } from "../words";

/** Most lines of a difference that are shown. */
const LINES_MAX = 2000;
const KINDS: Record<string, string> = { "-": "current", "+": "copy" };

function side(mark: string, name: string, file: FoundFile | null | undefined): HTMLElement {
  const about = file ? `${time(file.modified_ms)}${file.by ? ` by ${visible(file.by)}` : ""} · ${size(file.bytes)}` : "deleted";
  return h("p", { "data-side": KINDS[mark] }, `${mark} ${name}: ${about}`);
}

function difference({ diff, not_text: why }: ConflictSides): HTMLElement[] {
  if (typeof diff !== "string") return [muted(`Cannot show the difference: ${visible(why, 200)}.`)];
  if (!diff) return [muted("Both files have the same content.")];
  const lines = diff.split(/\r?\n/).slice(0, -1);
  const shown = lines.slice(0, LINES_MAX).map((line) => h("div", { "data-side": KINDS[line.charAt(0)] }, visibleLines(line)));
  const box = h("div", { class: "diff", tabindex: 0, role: "group", "aria-label": "Difference" }, ...shown);
  return lines.length > LINES_MAX ? [box, muted(`The first ${LINES_MAX} of ${lines.length} lines are shown.`)] : [box];
}

/** `copy` is the absolute path of the conflict copy. */
export function openConflict(copy: string, name: string, changed: () => void): void {
  const sides = h("div", { class: "result" }, muted("Loading…"));
  const problem = alertBox();
  const choices = h("fieldset");
  const dialog = sheet(`Resolve ${name}`, muted("Whatever you discard is kept in the history."), sides, problem, choices);
  dialog.classList.add("wide");

  async function resolve(keep: Keep, state: string): Promise<void> {
    choices.disabled = true;
    try {
      const done = await call("folders/resolve", { path: copy, keep, if_unchanged: state });
      dialog.close();
      said(`Resolved ${visible(done.path, 200)}`);
      changed();
    } catch (error) {
      problem.replaceChildren(failureOf(error));
      await compare();
    }
  }

  async function compare(): Promise<void> {
    try {
      const found = await read("folders/conflict", { path: copy });
      const choice = (keep: Keep, words: string): HTMLElement => button(words, "", () => resolve(keep, found.state), { name: keep });
      sides.replaceChildren(side("-", "Current file", found.current), side("+", "Conflict copy", found.copy), ...difference(found));
      choices.replaceChildren(h("div", { class: "buttons" },
        choice("current", found.current ? "Keep the current file" : "Discard the copy"),
        choice("copy", "Keep the copy"),
        typeof found.diff === "string" && choice("merged", "Merge both"),
        typeof found.diff === "string" && choice("both", "Keep both additions")));
      choices.disabled = false;
    } catch (error) {
      sides.replaceChildren(failureOf(error));
    }
  }

  void compare();
}
