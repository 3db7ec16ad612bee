// The nodes that are gone for a while, folded into one line below the others.

import type { App } from "../app";
import { button, h, keyed, partOf, setAttr, setText } from "../dom";
import type { Peer } from "../shapes";
import { count, lasting, nameOf, stateName } from "../words";

const SHOWN_MAX = 300;

export class OfflineList {
  readonly element: HTMLElement;
  #fold = h("button", { type: "button", class: "fold", onclick: () => this.app.fold(!this.app.offline.shown) });
  #all = button("Hide all", "small", () => this.#remove(this.#rows));
  #list = h("ul");
  #more = h("p", { class: "muted more" });
  #rows: readonly Peer[] = [];

  constructor(readonly app: App) {
    this.element = h("section", { class: "offline", hidden: true }, h("header", {}, this.#fold, this.#all), this.#list, this.#more);
  }

  /** Shows the rows. What is searched for is shown even if the list is folded. */
  show(rows: readonly Peer[], searched: boolean): void {
    const open = this.app.offline.shown || searched;
    this.#rows = rows;
    this.element.hidden = rows.length === 0;
    setText(this.#fold, `${rows.length} offline`);
    setAttr(this.#fold, "aria-expanded", String(open));
    this.#all.hidden = !open || rows.length < 2 || rows.some(({ id }) => this.app.member(id ?? ""));
    this.#list.hidden = !open;
    setText(this.#more, open && rows.length > SHOWN_MAX ? `${count(rows.length - SHOWN_MAX, "more device")}; use the search` : "");
    if (!open) return this.#list.replaceChildren();
    keyed(this.#list, rows.slice(0, SHOWN_MAX), (row) => row.id ?? "", (row) => this.#make(row), (item, row) => {
      const { nodes } = this.app.store.state;
      partOf(item, ".remove").hidden = this.app.member(row.id ?? "") !== undefined;
      const node = nodes.get(row.id ?? "");
      setText(item.children[0] as Element, nameOf({ id: row.id ?? "", label: row.label }));
      setText(item.children[1] as Element, `${stateName(node?.state ?? row.state)} for ${lasting(node?.since_ms ?? row.since_ms)}`);
    });
  }

  #make(row: Peer): HTMLLIElement {
    return h("li", { "data-offline": row.id },
      h("button", { type: "button", class: "peer link", onclick: () => this.app.choose(row.id ?? "") }), h("span", { class: "muted" }),
      button("Hide", "small remove", () => this.#remove([row]), { title: "Hide in this browser until it reconnects" }));
  }

  #remove(rows: readonly Peer[]): void {
    const { offline, store, fold } = this.app;
    offline.remove(rows.map((row) => row.id ?? ""), store.state);
    fold(offline.shown);
  }
}
