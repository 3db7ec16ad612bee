// The settings, in groups. Names, units and descriptions come from the daemon.

import { get, post, Refused } from "../api";
import { alertBox, button, h, muted, setText } from "../dom";
import { failureOf } from "../failure";
import { noticesSwitch } from "../notices";
import { hint } from "../panels/parts";
import type { ExplainedSetting, Reload, Settings } from "../shapes";
import { withUnit } from "../units";
import { visible } from "../words";
import { fromLines, toLines } from "./lists";

/** The order of the groups. Everyday ones come before those that can disconnect the device; unlisted ones come first. */
const GROUPS = ["Health", "Transfers", "Messages", "Port forwarding", "Relaying", "Network", "Security", "Logging", "Advanced"];

/** `changed` is called after a setting was saved. */
export function fillSettings(content: HTMLElement, all: readonly ExplainedSetting[], search: string, changed: () => void): void {
  const find = h("input", { type: "search", name: "settings-filter", value: search, placeholder: "Search settings", "aria-label": "Search settings" });
  const rows = new Map(all.toSorted((a, b) => GROUPS.indexOf(a.group) - GROUPS.indexOf(b.group)).map((row) => [row, make(row, changed)]));
  const none = hint("No matching settings.");
  const groups = (advanced: boolean): HTMLElement[] => {
    const chosen = [...rows].filter(([row]) => row.advanced === advanced);
    return [...new Set(chosen.map(([row]) => row.group))].map((group) =>
      h("section", { class: "box" }, h("header", {}, h("h3", {}, group)), ...chosen.filter(([row]) => row.group === group).map(([, element]) => element)));
  };
  const advanced = h("details", {}, h("summary", {}, "Advanced settings"), h("div", { class: "stack" }, ...groups(true)));
  function filter(): void {
    const words = find.value.toLowerCase().split(" ").filter(Boolean);
    advanced.open = words.length > 0;
    for (const [{ key, title, group, summary }, element] of rows) {
      const text = `${key} ${title} ${group} ${summary}`.toLowerCase();
      element.hidden = !words.every((word) => text.includes(word));
    }
    none.hidden = [...rows.values()].some((element) => !element.hidden);
  }
  find.addEventListener("input", filter);
  filter();
  content.replaceChildren(
    muted("Changes are saved at once. Your configuration files are not modified."),
    find, noticesSwitch() ?? "", none, ...groups(false), advanced);
}

function make(initial: ExplainedSetting, changed: () => void): HTMLElement {
  let row = initial;
  const isList = row.default === "[]";
  const shown = (value: string): string => (isList ? toLines(value) : withUnit(value, row.unit));
  const parsed = (typed: string): string => (isList ? fromLines(typed) : typed);
  const id = `setting-${row.key.replaceAll(".", "-")}`;
  const checkbox = row.choices.join() === "true,false" ? h("input", { type: "checkbox", id, name: row.key }) : null;
  const input = checkbox ?? (row.choices.length
    ? h("select", { id, name: row.key }, ...row.choices.map((one) => h("option", { value: one }, one)))
    : h(isList ? "textarea" : "input", { type: !isList && "text", placeholder: isList && "One on each line", id, name: row.key, autocomplete: "off", spellcheck: "false" }));
  const example = { bytes: "500 MiB", bytes_per_second: "5 MiB/s", seconds: "30 s, 5 min, 7 d" }[row.unit as string];
  const state = h("p", { class: "muted state", role: "status" });
  const problem = alertBox();
  const reset = button("Reset", "small", () => change(null));

  function show(result = ""): void {
    if (checkbox) checkbox.checked = row.value === "true";
    else input.value = shown(row.value);
    input.disabled = typeof row.fixed === "string";
    reset.hidden = !row.chosen;
    const isChanged = shown(row.value) !== shown(row.default);
    const facts = [
      result,
      row.fixed,
      isChanged && !row.chosen && `set by ${visible(row.origin, 120)}`,
      isChanged && `default: ${shown(row.default) || "empty"}`,
      row.restart && !row.fixed && "requires a restart",
    ];
    setText(state, facts.filter(Boolean).join(" · "));
  }

  async function change(value: string | null): Promise<void> {
    problem.replaceChildren();
    try {
      await post<Reload>("settings", { key: row.key, value });
      changed();
      const { settings } = await get<Settings>("settings");
      row = settings.find((one) => one.key === row.key) ?? row;
      show("saved");
    } catch (error) {
      // The daemon states the range in bytes or seconds.
      if (error instanceof Refused) error.problem.why = error.problem.why.replace(/(?<= to )\d{4,}\b/g, shown);
      if (checkbox) show();
      problem.replaceChildren(failureOf(error));
    }
  }

  input.addEventListener("change", () => void change(checkbox ? String(checkbox.checked) : parsed(input.value)));
  show();
  return h("div", { class: "setting", "data-setting": row.key },
    h("div", { class: "what" }, h("label", { for: id, title: row.key }, row.title), muted(row.summary)),
    h("div", { class: "value" }, input, reset, example && h("small", { class: "muted" }, `e.g. ${example}`)), state, problem);
}
