// Renders problems: on the dashboard, and on the cards of devices and folders.

import type { App } from "../app";
import { button, h, keyed, partOf, setText } from "../dom";
import { fixButtons, type Run } from "../folders/fixes";
import { go } from "../route";
import type { HealthProblem } from "../shapes";
import { capitalized, visible } from "../words";
import { mute, unmute } from "./mute";
import { destinationOf, isNote, timesOf, titleOf } from "./problems";

const ROWS_MAX = 200;
const TEXT_MAX = 600;

/** Where a list stands. It has no button that leads there. */
type Place = "dashboard" | "device" | "folder";

export const problemList = (): HTMLElement => h("ul", { class: "problems" });

function showButton(app: App, problem: HealthProblem, place: Place): HTMLElement | null {
  const to = destinationOf(problem, app.store.state.me);
  if (place === ("device" in to ? "device" : "folder")) return null;
  return button(to.label, "small", () => ("device" in to ? app.choose(to.device) : go(to.view, to.query)), { "data-fix": "view" });
}

function muteButton(app: App, problem: HealthProblem): HTMLElement | null {
  if (problem.muted) return button("Unmute", "small unmute", () => unmute(problem, app.reload));
  return problem.id && !isNote(problem) ? button("Mute…", "small mute", () => mute(problem, app.reload)) : null;
}

function make(app: App, problem: HealthProblem, place: Place): HTMLElement {
  const run: Run = (action) => {
    const folder = app.folder(problem.folder?.path ?? "");
    if (folder) void action(folder, app.reload);
  };
  return h("li", { "data-problem": problem.kind, "data-severity": problem.muted ? "muted" : problem.severity },
    h("div", { class: "what" },
      h("p", {}, h("strong", { class: "peer" }), " ", h("span", { class: "numbers" })),
      h("p", { class: "text peer" }),
      h("p", { class: "remedy peer" }),
      h("div", { class: "buttons fixes" }, ...fixButtons(problem.fixes, run))),
    h("div", { class: "buttons" }, showButton(app, problem, place), muteButton(app, problem)));
}

export function fillProblems(list: HTMLElement, app: App, problems: readonly HealthProblem[], place: Place): void {
  // A row, and the focus in it, stays while only its texts change. Several rows can share an ID.
  const uses = new Map<string, number>();
  function keyOf({ id, severity, muted, folder, fixes }: HealthProblem): string {
    uses.set(id, (uses.get(id) ?? 0) + 1);
    return JSON.stringify([id, uses.get(id), severity, muted, folder, fixes]);
  }
  keyed(list, problems.slice(0, ROWS_MAX), keyOf, (problem) => make(app, problem, place), (row, problem) => {
    setText(partOf(row, "strong"), titleOf(problem));
    setText(partOf(row, ".numbers"), timesOf(problem));
    setText(partOf(row, ".text"), capitalized(visible(problem.text, TEXT_MAX)));
    setText(partOf(row, ".remedy"), capitalized(visible(problem.remedy, TEXT_MAX)));
  });
}
