// The panel of the other nodes.

import type { App } from "../app";
import { h, setAttr, setText } from "../dom";
import { stepOf } from "../network/colours";
import { Polled } from "../poll";
import { matches, type Searched } from "../search";
import { indirectOf, reachOf } from "../reach";
import type { Peer, Peers } from "../shapes";
import type { Panel } from "../tabs";
import { Table } from "../table";
import { ago, nameOf, rtt, stateName, visible } from "../words";
import { fillNode, fillPill, hint } from "./parts";
import { OfflineList } from "./offline";
import type { Ports } from "./ports";

const DIALLED = { out: "outgoing", in: "incoming" };

/** `peers` is shared with the card, which shows pins and bans. */
export function peersPanel(app: App, peers: Polled<Peers>, ports: Ports): Panel {
  const table = new Table<Peer>(
    "Devices",
    [
      {
        name: "node", title: "Device", class: "grow", by: (peer) => nameOf({ id: peer.id ?? "", label: peer.label }).toLowerCase(),
        fill: (cell, peer) => {
          fillNode(cell, peer.id ?? "", peer.label || (peer.id ? "" : (peer.addr ?? "")));
          const indirect = indirectOf(peer);
          const marks = [peer.pinned && "pinned", peer.banned && "banned", peer.problem && visible(peer.problem, 120), indirect && `no direct connection: ${indirect}`];
          if (cell.children.length < 3) cell.append(h("span", { class: "problem" }));
          setText(cell.children[2] as Element, marks.filter(Boolean).join(", "));
        },
      },
      { name: "state", title: "State", by: (peer) => peer.state, fill: (cell, peer) => fillPill(cell, stateName(stateOf(app, peer)), stateOf(app, peer)) },
      {
        name: "link", title: "Connection", class: "reached", by: (peer) => reachOf(peer, app.store.state.nodes),
        fill: (cell, peer) => {
          setText(cell, reachOf(peer, app.store.state.nodes));
          setAttr(cell, "title", peer.direction ? DIALLED[peer.direction] : null);
        },
      },
      {
        name: "rtt", title: "RTT", class: "number", by: (peer) => peer.rtt_us ?? Infinity,
        fill: (cell, peer) => {
          setText(cell, rtt(peer.rtt_us));
          setAttr(cell, "class", peer.rtt_us ? `number step-${stepOf(peer.rtt_us)}` : "number");
        },
      },
      { name: "since", title: "Since", class: "number", by: (peer) => -peer.since_ms, fill: (cell, peer) => setText(cell, peer.since_ms ? ago(peer.since_ms) : "–") },
    ],
    (peer) => peer.id ?? `at ${peer.addr ?? peer.label}`,
    (peer) => peer.id && app.choose(peer.id),
    (row, peer) => {
      setAttr(row, "data-peer", peer.id ?? "");
      setAttr(row, "data-state", stateOf(app, peer));
      row.classList.toggle("chosen", peer.id !== null && app.chosen === peer.id);
    },
  );
  const none = hint("No other devices yet. Choose “Add device” to invite one.");
  const unmatched = hint("No matching devices.");
  const offline = new OfflineList(app);
  const show = (): void => {
    const all = peers.value?.peers ?? [];
    const rows = all.filter((peer) => !app.offline.isRemoved(peer.id) && matches(searchedOf(app, peer), app.wanted));
    none.hidden = all.length > 0 || !peers.value;
    unmatched.hidden = rows.length > 0 || app.wanted.trim() === "";
    table.show(rows.filter((peer) => !app.offline.has(peer.id)));
    offline.show(rows.filter((peer) => app.offline.has(peer.id)), app.wanted.trim() !== "");
  };
  return {
    name: "peers",
    title: "Devices",
    element: h("div", {}, none, unmatched, table.element, offline.element, ports.element, ports.offers.element),
    badge: () => "",
    // A link that others carry is in no event, but is counted.
    hear: (state, before) => {
      if (state.status?.links !== before.status?.links) peers.stale();
    },
    update: (state, before) => {
      const news = !before || state.nodes !== before.nodes || state.status !== before.status;
      if (news || state.links !== before.links) peers.stale();
      if (!before || state.status !== before.status) ports.stale();
      // If the state is the same, the list itself or the selection has changed.
      if (news || state === before) show();
    },
  };
}

function searchedOf(app: App, peer: Peer): Searched {
  const addrs = app.store.state.nodes.get(peer.id ?? "")?.addrs ?? (peer.addr ? [peer.addr] : []);
  return { id: peer.id ?? "", label: peer.label, state: stateOf(app, peer), addrs };
}

/** The event stream is more current than the list. */
const stateOf = (app: App, peer: Peer): string =>
  (peer.id && app.store.state.nodes.get(peer.id)?.state) || peer.state;
