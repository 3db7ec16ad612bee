// The navigation. One view is visible at a time, and the address says which.

import { button, byId, h, setAttr, setText } from "./dom";
import { icon, type IconName } from "./icons";
import { go, routeOf } from "./route";
import type { State } from "./store";

export interface Panel {
  name: IconName;
  title: string;
  element: HTMLElement;
  /** Called with the query of the address, before the panel is shown and when the query changes. */
  open?: (query: URLSearchParams) => void;
  /** Called when the panel is shown, and for each change while it is visible. */
  update: (state: State, before: State | null) => void;
  /** Called for each change, also while the panel is hidden. */
  hear?: (state: State, before: State) => void;
  /** The badge on the tab; called for each change. */
  badge?: (state: State) => string;
}

const STEPS: Record<string, number> = { ArrowRight: 1, ArrowDown: 1, ArrowLeft: -1, ArrowUp: -1 };

export class Tabs {
  #current = "";
  #buttons = new Map<string, HTMLButtonElement>();
  /** On a phone, only the first tabs are visible until this is pressed. */
  #more = button(icon("more"), "", () => this.#expand(this.#more.ariaExpanded !== "true"), { id: "more" });

  constructor(
    readonly panels: readonly Panel[],
    readonly state: () => State,
    /** Called before another panel is shown. */
    readonly before: () => void,
  ) {
    const list = byId("tabs");
    for (const { name, title, element } of panels) {
      const tab = button(icon(name), "", () => go(name), { id: `tab-${name}`, role: "tab", "aria-controls": `panel-${name}` });
      tab.append(title, h("span", { class: "badge" }));
      this.#buttons.set(name, tab);
      list.append(tab);
      element.id = `panel-${name}`;
      element.classList.add("panel");
      element.setAttribute("role", "tabpanel");
      element.setAttribute("aria-labelledby", `tab-${name}`);
      element.prepend(h("h2", { class: "title" }, title));
      element.hidden = true;
      byId("card").before(element);
    }
    this.#more.append("More");
    list.after(this.#more);
    list.addEventListener("keydown", (event) => this.#key(event));
    addEventListener("hashchange", () => this.follow());
  }

  isShown(...names: string[]): boolean {
    return names.includes(this.#current);
  }

  /** Shows the view that the address names, or else the first. */
  follow(): void {
    const { view, query } = routeOf(location.hash);
    const panel = this.panels.find((one) => one.name === view) ?? (this.panels[0] as Panel);
    if (panel.name !== this.#current) this.before();
    this.#current = panel.name;
    this.#expand(false);
    for (const one of this.panels) {
      one.element.hidden = one !== panel;
      const tab = this.#buttons.get(one.name);
      tab?.setAttribute("aria-selected", String(one === panel));
      tab?.setAttribute("tabindex", one === panel ? "0" : "-1");
    }
    scrollTo(0, 0);
    panel.element.scrollTop = 0;
    panel.open?.(query);
    panel.update(this.state(), null);
  }

  /** Shows a panel by its position, starting at 1. */
  showNumber(number: number): void {
    const panel = this.panels[number - 1];
    if (!panel) return;
    go(panel.name);
    this.#buttons.get(panel.name)?.focus();
  }

  update(state: State, before: State): void {
    for (const panel of this.panels) {
      panel.hear?.(state, before);
      const badge = this.#buttons.get(panel.name)?.querySelector(".badge");
      if (badge) setText(badge, panel.badge?.(state) ?? "");
      if (panel.name === this.#current) panel.update(state, before);
    }
  }

  #expand(open: boolean): void {
    setAttr(this.#more, "aria-expanded", String(open));
  }

  #key(event: KeyboardEvent): void {
    const step = STEPS[event.key];
    if (!step) return;
    const at = this.panels.findIndex((panel) => panel.name === this.#current);
    this.showNumber(((at + step + this.panels.length) % this.panels.length) + 1);
    event.preventDefault();
  }
}
