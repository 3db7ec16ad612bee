// The panel of settings. Its form is loaded on demand.

import { h } from "../dom";
import { failureOf } from "../failure";
import { read } from "../operations";
import type { Panel } from "../tabs";
import { hint } from "./parts";

/** `changed` is called after a setting was saved. */
export function settingsPanel(changed: () => void): Panel {
  const content = h("div", { class: "settings" }, hint("Loading…"));
  async function open(query: URLSearchParams): Promise<void> {
    const [{ fillSettings }, { settings }] = await Promise.all([import("../settings/form"), read("settings", {})]);
    fillSettings(content, settings, query.get("search") ?? "", changed);
  }
  return {
    name: "settings",
    title: "Settings",
    element: h("div", {}, content),
    open: (query) => void open(query).catch((error) => content.replaceChildren(failureOf(error))),
    update: () => undefined,
  };
}
