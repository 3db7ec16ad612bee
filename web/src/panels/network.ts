// The panel of the network graph. Its content is loaded when it is first shown.

import type { App } from "../app";
import { h } from "../dom";
import type { Graph } from "../network/graph";
import type { Polled } from "../poll";
import type { Peers } from "../shapes";
import type { Panel } from "../tabs";
import { failed } from "../toast";

export interface NetworkPanel extends Panel {
  /** The graph, if it is loaded and visible. */
  graph: () => Graph | undefined;
}

export function networkPanel(app: App, peers: Polled<Peers>, focusCard: () => void): NetworkPanel {
  const element = h("div");
  let graph: Graph | undefined;
  const load = async (): Promise<void> => {
    const { Graph } = await import("../network/graph");
    if (graph || element.hidden) return;
    graph = new Graph(app, element, focusCard);
    app.picture = graph.picture;
    graph.update(app.store.state, null, peers.value?.peers ?? []);
  };
  return {
    name: "network",
    title: "Network",
    element,
    graph: () => (element.hidden ? undefined : graph),
    update: (state, before) => {
      if (!before && !graph) load().catch(failed);
      if (!before || state.status !== before.status) peers.stale();
      graph?.update(state, before, peers.value?.peers ?? []);
    },
  };
}
