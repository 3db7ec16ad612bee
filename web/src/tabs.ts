// The navigation. One view is visible at a time, and the address says which.

import { button, byId, h, keyed, setAttr, setText } from "./dom";
import { icon, type IconName } from "./icons";
import { addressOf, go, routeOf } from "./route";
import type { State } from "./store";

export interface View {
  name: string;
  title: string;
  element: HTMLElement;
  /** Called with the query of the address, before the panel is shown and when the query changes. */
  open?: (query: URLSearchParams) => void;
  /** Called when the panel is shown, and for each change while it is visible. */
  update: (state: State, before: State | null) => void;
  /** Called for each change, also while the panel is hidden. */
  hear?: (state: State, before: State) => void;
}

/** A view with a tab. */
export interface Panel extends View {
  name: IconName;
  /** Further views under this tab, and the title of the panel among them. */
  sections?: { title: string; others: View[] };
  /** The badge on the tab; called for each change. */
  badge?: (state: State) => string;
}

const viewsOf = (panel: Panel): View[] => [panel, ...(panel.sections?.others ?? [])];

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
    for (const panel of panels) {
      const { name, title } = panel;
      const tab = button(icon(name), "", () => go(name), { id: `tab-${name}`, role: "tab", "aria-controls": `panel-${name}` });
      tab.append(title, h("span", { class: "badge" }));
      this.#buttons.set(name, tab);
      list.append(tab);
      for (const { element, ...view } of viewsOf(panel)) {
        element.id = `panel-${view.name}`;
        element.classList.add("panel");
        element.setAttribute("role", "tabpanel");
        element.setAttribute("aria-labelledby", `tab-${name}`);
        element.prepend(h("h2", { class: "title" }, view.title));
        element.hidden = true;
        byId("card").before(element);
      }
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
    const panel = this.panels.flatMap(viewsOf).find((one) => one.name === view) ?? (this.panels[0] as Panel);
    if (panel.name !== this.#current) this.before();
    this.#current = panel.name;
    this.#expand(false);
    for (const one of this.panels) {
      for (const other of viewsOf(one)) other.element.hidden = other !== panel;
      const isSelected = this.#shownOf(one) !== undefined;
      if (isSelected) this.#showSections(one);
      const tab = this.#buttons.get(one.name);
      tab?.setAttribute("aria-selected", String(isSelected));
      tab?.setAttribute("tabindex", isSelected ? "0" : "-1");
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
      for (const view of viewsOf(panel)) view.hear?.(state, before);
      const badge = this.#buttons.get(panel.name)?.querySelector(".badge");
      if (badge) setText(badge, panel.badge?.(state) ?? "");
      this.#shownOf(panel)?.update(state, before);
    }
  }

  #shownOf(panel: Panel): View | undefined {
    return viewsOf(panel).find(({ name }) => name === this.#current);
  }

  #showSections({ name, sections }: Panel): void {
    const links = sections ? [{ name, title: sections.title }, ...sections.others] : [];
    byId("sections").hidden = !sections;
    keyed(byId("sections"), links, (view) => view.name, (view) => h("a", { id: `section-${view.name}`, href: addressOf(view.name) }, view.title),
      (link, view) => setAttr(link, "aria-current", view.name === this.#current ? "page" : null));
  }

  #expand(open: boolean): void {
    setAttr(this.#more, "aria-expanded", String(open));
  }

  #key(event: KeyboardEvent): void {
    const step = STEPS[event.key];
    if (!step) return;
    const at = this.panels.findIndex((panel) => this.#shownOf(panel));
    this.showNumber(((at + step + this.panels.length) % this.panels.length) + 1);
    event.preventDefault();
  }
}
