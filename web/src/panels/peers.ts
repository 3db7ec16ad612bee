// The panel of devices, with their ports and the member list.

import type { App } from "../app";
import { button, h, partOf, setAttr, setText } from "../dom";
import { briefOf, needsAttention, ofDevice } from "../health/problems";
import { freeSpaceOf, lastSeenOf, reportLine, versionOf } from "../health/report";
import { deviceVerdict, rankOf, type Verdict } from "../health/verdict";
import type { MembersView } from "../members/view";
import { LIST_STATES } from "../members/words";
import { Polled } from "../poll";
import { matches, type Searched } from "../search";
import { indirectOf, reachOf } from "../reach";
import type { DeviceHealth, Members, NetworkHealth, Peer, Peers } from "../shapes";
import type { Panel } from "../tabs";
import { Table } from "../table";
import { failed } from "../toast";
import { addDevice } from "../tools";
import { nameOf, rtt, visible } from "../words";
import { fillNode, fillVerdict, hint } from "./parts";
import { OfflineList } from "./offline";
import type { Ports } from "./ports";

const DIALLED = { out: "outgoing", in: "incoming" };

const adminPill = (): HTMLElement => h("span", { class: "pill", "data-kind": "admin" });

/** These are shared with the card. */
interface Sources {
  peers: Polled<Peers>;
  members: Polled<Members>;
  health: Polled<NetworkHealth>;
}

export function peersPanel(app: App, { peers, members, health }: Sources, ports: Ports): Panel {
  const reportOf = ({ id }: Peer): DeviceHealth | undefined => app.report(id ?? "");
  const verdictOf = (peer: Peer): Verdict => deviceVerdict(stateOf(app, peer), reportOf(peer), ofDevice(app.store.state.status, peer.id ?? ""));
  const table = new Table<Peer>(
    "Devices",
    [
      {
        name: "node", title: "Device", class: "grow", by: (peer) => nameOf({ id: peer.id ?? "", label: peer.label }).toLowerCase(),
        fill: (cell, peer) => {
          fillNode(cell, peer.id ?? "", app.member(peer.id ?? "")?.name || peer.label || (peer.id ? "" : (peer.addr ?? "")));
          const indirect = indirectOf(peer);
          const { role, state } = app.member(peer.id ?? "") ?? {};
          const gravest = ofDevice(app.store.state.status, peer.id ?? "").find(needsAttention);
          const marks = [gravest && briefOf(gravest), state && state !== "confirmed" && state !== "offline" && LIST_STATES[state], peer.pinned && "pinned", peer.banned && "banned", peer.problem && visible(peer.problem, 120), indirect && `no direct connection: ${indirect}`];
          if (cell.children.length < 3) cell.append(adminPill(), h("span", { class: "problem" }));
          setText(cell.children[2] as Element, role === "admin" ? role : "");
          setText(cell.children[3] as Element, marks.filter(Boolean).join(", "));
        },
      },
      { name: "health", title: "Health", by: (peer) => rankOf(verdictOf(peer)), fill: (cell, peer) => fillVerdict(cell, verdictOf(peer)) },
      {
        name: "seen", title: "Last seen", by: (peer) => (reportOf(peer)?.online ? -Number.MAX_VALUE : -(reportOf(peer)?.last_seen_ms ?? 0)),
        fill: (cell, peer) => setText(cell, lastSeenOf(reportOf(peer)) || "–"),
      },
      { name: "version", title: "Version", by: (peer) => versionOf(reportOf(peer)), fill: (cell, peer) => setText(cell, versionOf(reportOf(peer)) || "–") },
      {
        name: "free", title: "Free space", by: (peer) => reportOf(peer)?.free_bytes ?? Number.MAX_VALUE,
        fill: (cell, peer) => setText(cell, freeSpaceOf(reportOf(peer)) || "–"),
      },
      {
        name: "link", title: "Connection", class: "reached", by: (peer) => reachOf(peer, app.store.state.nodes),
        fill: (cell, peer) => {
          setText(cell, reachOf(peer, app.store.state.nodes));
          setAttr(cell, "title", peer.direction ? DIALLED[peer.direction] : null);
        },
      },
      { name: "rtt", title: "RTT", class: "number", by: (peer) => peer.rtt_us ?? Infinity, fill: (cell, peer) => setText(cell, rtt(peer.rtt_us)) },
    ],
    (peer) => peer.id ?? `at ${peer.addr ?? peer.label}`,
    (peer) => peer.id && app.choose(peer.id),
    (row, peer) => {
      setAttr(row, "data-peer", peer.id ?? "");
      setAttr(row, "data-state", stateOf(app, peer));
      setAttr(row, "data-list-state", app.member(peer.id ?? "")?.state ?? null);
      row.classList.toggle("chosen", peer.id !== null && app.chosen === peer.id);
    },
  );
  table.element.id = "devices";
  const none = hint("No other devices yet. Choose “Add device” to invite one.");
  const unmatched = hint("No matching devices.");
  const offline = new OfflineList(app);
  const self = h("button", { type: "button", id: "this-device", class: "item", onclick: () => app.choose(app.store.state.me) },
    h("strong", { class: "peer" }), h("span", { class: "muted" }, "this device"), adminPill(), h("span", { class: "state" }), h("span", { class: "numbers" }));
  const element = h("div", {}, h("p", { class: "muted summary" }, "Select a device to send to it, share with it or manage it."),
    h("div", { class: "buttons above narrow-only" }, button("Add device", "", addDevice, { name: "add-device" })),
    self, none, unmatched, table.element, offline.element, ports.element, ports.offers.element);
  let memberList: MembersView | null = null;
  const loadMemberList = async (): Promise<void> => {
    const { MembersView } = await import("../members/view");
    memberList ??= new MembersView(() => void members.now());
    element.append(memberList.element);
    show();
  };
  // A member is never hidden, because it has access until it is removed.
  const isHidden = ({ id }: Peer): boolean => app.offline.isRemoved(id) && !app.member(id ?? "");
  const isFolded = ({ id }: Peer): boolean => app.offline.has(id) || app.offline.isRemoved(id);
  const show = (): void => {
    const { me, nodes, status } = app.store.state;
    setText(partOf(self, ".peer"), nameOf(nodes.get(me), me));
    setText(partOf(self, ".pill"), app.member(me)?.role === "admin" ? "admin" : "");
    fillVerdict(partOf(self, ".state"), deviceVerdict("alive", app.report(me), ofDevice(status, me)));
    setText(partOf(self, ".numbers"), reportLine(app.report(me)));
    if (members.value) memberList?.show(members.value, app.wanted);
    const all = (peers.value?.peers ?? []).filter(({ id }) => app.member(id ?? "")?.role !== "removed");
    const rows = all.filter((peer) => !isHidden(peer) && matches(searchedOf(app, peer), app.wanted));
    none.hidden = all.length > 0 || !peers.value;
    unmatched.hidden = rows.length > 0 || app.wanted.trim() === "";
    table.show(rows.filter((peer) => !isFolded(peer)));
    offline.show(rows.filter(isFolded), app.wanted.trim() !== "");
  };
  return {
    name: "peers",
    title: "Devices",
    element,
    // A link that others carry is in no event, but is counted.
    hear: (state, before) => {
      if (state.status?.links === before.status?.links) return;
      peers.stale();
      members.stale();
    },
    update: (state, before) => {
      const news = !before || state.nodes !== before.nodes || state.status !== before.status;
      if (!before && !memberList) loadMemberList().catch(failed);
      if (news) for (const list of [members, health]) list.stale();
      if (news || state.links !== before.links) peers.stale();
      if (!before || state.status !== before.status) ports.stale();
      // If the state is the same, the list itself or the selection has changed.
      if (news || state === before) show();
    },
  };
}

function searchedOf(app: App, peer: Peer): Searched {
  const addrs = app.store.state.nodes.get(peer.id ?? "")?.addrs ?? (peer.addr ? [peer.addr] : []);
  return { id: peer.id ?? "", label: peer.label, state: stateOf(app, peer), addrs, tags: peer.tags ?? {} };
}

/** The event stream is more current than the list. */
const stateOf = (app: App, peer: Peer): string =>
  (peer.id && app.store.state.nodes.get(peer.id)?.state) || peer.state;
