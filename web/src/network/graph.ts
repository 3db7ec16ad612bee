// The content of the Network view: the graph with its tools, legend and table.

import type { App } from "../app";
import { button, h, setAttr, setText } from "../dom";
import type { Bindings } from "../keyboard";
import { search } from "../search";
import type { Peer } from "../shapes";
import { EMPTY, type State } from "../store";
import { announce } from "../toast";
import { tool } from "../tools";
import { stateName } from "../words";
import { STEPS } from "./colours";
import { Picture } from "./picture";
import { TextTable } from "./texttable";

const ZOOM = 1.3;

export class Graph {
  readonly picture: Picture;
  readonly table: TextTable;
  readonly keys: Bindings;
  #empty = h("p", { id: "empty", hidden: true }, "No other devices yet. Choose “Add device” to invite one.");
  #fold: HTMLElement;
  /** The ids that the graph leaves out, joined. */
  #hidden = "";

  /** `focusCard` is called when a node was chosen with the keyboard. */
  constructor(readonly app: App, parent: HTMLElement, focusCard: () => void) {
    const box = h("div", { id: "picture", tabindex: 0, role: "group", "aria-label": "Network graph: arrow keys move between devices, Enter opens one" });
    const zoomIn = (): void => this.picture.view.zoomBy(ZOOM);
    const zoomOut = (): void => this.picture.view.zoomBy(1 / ZOOM);
    const fit = (): void => this.picture.view.fit();
    const arrange = (): void => this.picture.arrange();
    const toggle = (): void => this.table.toggle();
    this.keys = { "+": zoomIn, "-": zoomOut, f: fit, r: arrange, x: toggle };
    this.#fold = button("", "", () => app.fold(!app.offline.shown), { id: "offline", hidden: true, title: "Show or hide offline devices" });
    parent.append(box, this.#empty,
      h("div", { id: "legend" },
        h("span", { class: "legend-title" }, "RTT"),
        ...STEPS.map(({ step, words }) => h("span", { class: `key step-${step}` }, h("i"), words)),
        h("span", { class: "key direction" }, "→ outgoing"),
        h("span", { class: "key carried" }, h("i"), "relayed")),
      h("div", { id: "tools", role: "toolbar", "aria-label": "Graph" },
        this.#fold,
        tool("zoom-in", "Zoom in (+)", "plus", zoomIn),
        tool("zoom-out", "Zoom out (−)", "minus", zoomOut),
        tool("fit", "Zoom to fit (f)", "fit", fit),
        tool("arrange", "Reset layout (r)", "arrange", arrange),
        tool("as-text", "Show as a table (x)", "table", toggle)),
      h("div", { id: "text-table", hidden: true, tabindex: 0, role: "region", "aria-label": "Devices and connections" }));
    this.picture = new Picture(box, {
      choose: (id, byKey) => {
        app.choose(id);
        if (byKey) focusCard();
      },
      visit: (name, node) => announce(`${name}, ${stateName(node.row.state)}`),
    });
    this.table = new TextTable(app);
  }

  /** Without `before`, the view has just been shown and catches up. */
  update(state: State, before: State | null, peers: readonly Peer[]): void {
    const { offline, wanted } = this.app;
    const hidden = offline.hidden;
    if ([...hidden].join() !== this.#hidden) this.picture.hide(hidden);
    this.#hidden = [...hidden].join();
    this.picture.update(state, before ?? EMPTY);
    this.table.update(state, before ?? EMPTY);
    // If the state is the same, the peers or the search have changed.
    if (!before || state === before) {
      this.picture.carry(peers);
      this.picture.find(wanted.trim() ? new Set(search(state.nodes.values(), wanted).map(({ id }) => id)) : null);
    }
    this.#empty.hidden = !state.whole || state.nodes.size > 1;
    this.#fold.hidden = offline.count === 0;
    setText(this.#fold, `${offline.count} offline`);
    setAttr(this.#fold, "aria-pressed", String(offline.shown));
  }
}
