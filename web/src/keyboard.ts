// Keyboard shortcuts, and the dialog that lists them.

import { sheet } from "./dialog";
import { h, muted } from "./dom";

export const KEYS: readonly [string, string][] = [
  ["1 … 7", "Switch view, in menu order"],
  ["9, 0", "Relays, log"],
  ["s", "Settings"],
  ["/", "Find a device by name, ID or address"],
  ["Esc", "Close"],
  ["t", "Dark or light theme"],
  ["?", "This help"],
  ["← ↑ → ↓", "Network: move between devices"],
  ["Home", "Network: go to this device"],
  ["Enter", "Network: show device details"],
  ["+ − f", "Network: zoom in, out, to fit"],
  ["r", "Network: reset layout"],
  ["x", "Network: show as a table"],
];

export function help(): void {
  const rows = KEYS.flatMap(([key, words]) => [h("dt", {}, h("kbd", {}, key)), h("dd", {}, words)]);
  sheet("Keyboard shortcuts", h("dl", { class: "keys" }, ...rows),
    muted("In the network graph, drag to move a device or pan, and scroll to zoom. Arrows point away from the device that opened the connection."));
}

export type Bindings = Record<string, () => void>;

/** Handles keys that no input field or dialog uses. */
export function listen(bindings: () => Bindings): void {
  document.addEventListener("keydown", (event) => {
    if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
    const target = event.target as HTMLElement;
    const typing = /^(INPUT|TEXTAREA|SELECT)$/.test(target.tagName);
    if (typing && event.key !== "Escape") return;
    const call = bindings()[event.key];
    if (!call) return;
    event.preventDefault();
    call();
  });
}
