// The controls in the header.

import { shout } from "./actions";
import { button, byId, h } from "./dom";
import { icon, type IconName } from "./icons";
import { failed } from "./toast";

export interface Controls {
  search: HTMLElement;
  theme: () => void;
  help: () => void;
  leave: () => void;
}

/** The dialog and its QR code library are loaded when it is opened. */
export const addDevice = (): void => void import("./invite").then((part) => part.addMachine(), failed);

export const tool = (id: string, words: string, sign: IconName, click: () => void): HTMLElement =>
  button(icon(sign), "icon", click, { id, title: words, "aria-label": words });

/** On a narrow screen, the controls are hidden behind one button. */
const expand = (isOpen: boolean): void => byId("show-controls").setAttribute("aria-expanded", String(isOpen));

export function focusSearch(): void {
  expand(true);
  byId("search").focus();
}

export function topControls({ search, theme, help, leave }: Controls): HTMLElement[] {
  const opener = tool("show-controls", "Search and tools", "more", () => expand(opener.ariaExpanded !== "true"));
  opener.ariaExpanded = "false";
  const controls = h("span", { class: "controls" },
    search,
    button("Add device", "", addDevice, { id: "connect" }),
    tool("shout", "Broadcast", "shout", shout),
    tool("theme", "Switch theme (t)", "theme", theme),
    tool("help", "Keyboard shortcuts (?)", "help", help),
    tool("leave", "Sign out", "leave", leave),
  );
  return [opener, controls];
}
