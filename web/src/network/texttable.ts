// Nodes and links as text, for people who cannot see the picture.

import type { App } from "../app";
import { button, byId, h, setAttr, setText } from "../dom";
import { icon } from "../icons";
import { fillNode, fillPill } from "../panels/parts";
import type { Link, NodeRow } from "../shapes";
import { linkKey, type State } from "../store";
import { Table } from "../table";
import { ago, nameOf, rtt, stateName } from "../words";

export class TextTable {
  #box = byId("text-table");
  #nodes: Table<NodeRow>;
  #links: Table<Link>;

  constructor(readonly app: App) {
    const name = (id: string): string => nameOf(app.store.state.nodes.get(id), id);
    this.#nodes = new Table<NodeRow>("Devices", [
      { name: "node", title: "Device", class: "grow", by: (row) => nameOf(row).toLowerCase(), fill: (cell, row) => fillNode(cell, row.id, row.label) },
      { name: "state", title: "State", by: (row) => row.state, fill: (cell, row) => fillPill(cell, row.id === app.store.state.me ? "this device" : stateName(row.state), "neutral") },
      { name: "since", title: "Since", class: "number", by: (row) => -row.since_ms, fill: (cell, row) => setText(cell, row.since_ms ? ago(row.since_ms) : "–") },
    ], (row) => row.id, (row) => app.choose(row.id), (element, row) => setAttr(element, "data-node-row", row.id));
    this.#links = new Table<Link>("Connections", [
      { name: "from", title: "From", class: "grow", by: (row) => name(row.from).toLowerCase(), fill: (cell, row) => fillNode(cell, row.from, app.store.state.nodes.get(row.from)?.label ?? "") },
      { name: "to", title: "To", class: "grow", by: (row) => name(row.to).toLowerCase(), fill: (cell, row) => fillNode(cell, row.to, app.store.state.nodes.get(row.to)?.label ?? "") },
      { name: "rtt", title: "RTT", class: "number", by: (row) => row.rtt_us || Infinity, fill: (cell, row) => setText(cell, rtt(row.rtt_us)) },
      { name: "state", title: "State", by: (row) => row.state, fill: (cell, row) => setText(cell, row.state === "confirmed" ? "confirmed" : "unconfirmed") },
    ], (row) => linkKey(row.from, row.to), undefined, (element, row) => setAttr(element, "data-link-row", linkKey(row.from, row.to)));
    const close = button(icon("close"), "icon dismiss", () => this.toggle(), { "aria-label": "Back to the graph", title: "Back to the graph (x)" });
    this.#box.append(close, h("h2", {}, "Devices"), this.#nodes.element, h("h2", {}, "Connections"), this.#links.element);
  }

  get shown(): boolean {
    return !this.#box.hidden;
  }

  toggle(): void {
    this.#box.hidden = !this.#box.hidden;
    this.#show(this.app.store.state);
    if (this.shown) this.#box.focus();
  }

  update(state: State, before: State): void {
    if (this.shown && (state.nodes !== before.nodes || state.links !== before.links)) this.#show(state);
  }

  #show(state: State): void {
    if (!this.shown) return;
    this.#nodes.show([...state.nodes.values()]);
    this.#links.show([...state.links.values()]);
  }
}
