// The view of devices, with their ports, their grants and the member list.

import type { VNode } from "preact";
import { memberOf, peers, reportOf } from "../data";
import { briefOf, needsAttention, ofDevice } from "../health/problems";
import { freeSpaceOf, lastSeenOf, reportLine, versionOf } from "../health/report";
import { deviceVerdict, rankOf, type Verdict } from "../health/verdict";
import { deviceName, isRemote, me, nodes, status } from "../live";
import { addDevice } from "../members/invite";
import { Membership } from "../members/view";
import { LIST_STATES } from "../members/words";
import { indirectOf, reachOf } from "../reach";
import { matches } from "../search";
import type { DeviceHealth, Peer } from "../shapes";
import { Button, Hint, More, NodeName, Pill } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { lasting, nameOf, rtt, stateName, visible } from "../words";
import { Grants } from "./access";
import { areUnfolded, dismiss, folded, isDismissed } from "./folded";
import { Ports } from "./ports";
import { choose, chosen, wanted } from "./selection";

const OFFLINE_MAX = 300;
const DIALLED = { out: "outgoing", in: "incoming" };

const idOf = (peer: Peer): string => peer.id ?? "";
const report = (peer: Peer): DeviceHealth | undefined => reportOf(idOf(peer));
/** The event stream is more current than the list. */
const stateOf = (peer: Peer): string => nodes.value.get(idOf(peer))?.state ?? peer.state;
const verdictOf = (peer: Peer): Verdict => deviceVerdict(stateOf(peer), report(peer), ofDevice(status.value, idOf(peer)));

const Admin = ({ id }: { id: string }): VNode | null => (memberOf(id)?.role === "admin" ? <Pill words="admin" /> : null);

function nameCell(peer: Peer): VNode {
  const id = idOf(peer);
  const { name, state } = memberOf(id) ?? {};
  const gravest = ofDevice(status.value, id).find(needsAttention);
  const marks = [
    gravest && briefOf(gravest),
    state && state !== "confirmed" && state !== "offline" && LIST_STATES[state],
    peer.pinned && "pinned",
    peer.banned && "banned",
    visible(peer.problem, 120),
    peer.indirect && `no direct connection: ${indirectOf(peer)}`,
  ];
  return (
    <>
      <NodeName id={id} label={name || peer.label || (id ? "" : (peer.addr ?? ""))} />
      <Admin id={id} />
      <span class="problem">{marks.filter(Boolean).join(", ")}</span>
    </>
  );
}

const COLUMNS: [Column<Peer>, ...Column<Peer>[]] = [
  { title: "Device", style: "grow", by: (peer) => nameOf({ id: idOf(peer), label: peer.label }), cell: nameCell },
  { title: "Health", by: (peer) => rankOf(verdictOf(peer)), cell: (peer) => <Pill {...verdictOf(peer)} /> },
  {
    title: "Last seen",
    by: (peer) => (report(peer)?.online ? -Number.MAX_VALUE : -(report(peer)?.last_seen_ms ?? 0)),
    cell: (peer) => lastSeenOf(report(peer)) || "–",
  },
  { title: "Version", by: (peer) => versionOf(report(peer)) || "–" },
  { title: "Free space", by: (peer) => report(peer)?.free_bytes ?? Number.MAX_VALUE, cell: (peer) => freeSpaceOf(report(peer)) || "–" },
  {
    title: "Connection",
    style: "reached",
    by: (peer) => reachOf(peer, nodes.value),
    cell: (peer) => <span title={peer.direction ? DIALLED[peer.direction] : ""}>{reachOf(peer, nodes.value)}</span>,
  },
  { title: "RTT", style: "number", by: (peer) => peer.rtt_us ?? Number.MAX_VALUE, cell: (peer) => rtt(peer.rtt_us) },
];

const marksOf = (peer: Peer): Record<string, string | undefined> => ({
  class: peer.id && chosen.value === peer.id ? "clickable chosen" : "clickable",
  "data-peer": idOf(peer),
  "data-state": stateOf(peer),
  "data-list-state": memberOf(idOf(peer))?.state ?? undefined,
});

function isWanted(peer: Peer): boolean {
  const id = idOf(peer);
  const addrs = nodes.value.get(id)?.addrs ?? (peer.addr ? [peer.addr] : []);
  // A member is never hidden, because it has access until it is removed.
  const isHidden = isDismissed(id) && !memberOf(id);
  return !isHidden && matches({ id, label: peer.label, state: stateOf(peer), addrs, tags: peer.tags ?? {} }, wanted.value);
}

const isFolded = (peer: Peer): boolean => folded.value.has(idOf(peer)) || isDismissed(idOf(peer));

/** What is searched for is shown even if the list is folded. */
function Offline({ rows }: { rows: readonly Peer[] }): VNode {
  const isOpen = areUnfolded.value || wanted.value.trim() !== "";
  const mayHideAll = isOpen && rows.length > 1 && rows.every((peer) => !memberOf(idOf(peer)));
  return (
    <section class="offline">
      <header>
        <Button class="fold" aria-expanded={isOpen} onClick={() => (areUnfolded.value = !areUnfolded.value)}>{`${rows.length} offline`}</Button>
        {mayHideAll && <Button class="small" onClick={() => dismiss(rows.map(idOf))}>Hide all</Button>}
      </header>
      <ul>
        {rows.slice(0, isOpen ? OFFLINE_MAX : 0).map((peer) => {
          const id = idOf(peer);
          return (
            <li key={id} data-offline={id}>
              <Button class="peer link" onClick={() => choose(id)}>{nameOf({ id, label: peer.label })}</Button>
              <span class="muted">{stateName(stateOf(peer))} for {lasting(nodes.value.get(id)?.since_ms ?? peer.since_ms)}</span>
              {!memberOf(id) && <Button class="small remove" title="Hide in this browser until it reconnects" onClick={() => dismiss([id])}>Hide</Button>}
            </li>
          );
        })}
      </ul>
      {isOpen && <More all={rows.length} shown={OFFLINE_MAX} />}
    </section>
  );
}

export function DevicesView(): VNode {
  const own = me.value;
  const all = peers.value?.peers.filter((peer) => memberOf(idOf(peer))?.role !== "removed");
  const rows = all?.filter(isWanted) ?? [];
  return (
    <>
      <p class="muted summary">Select a device to send to it, share with it or manage it.</p>
      <div class="buttons above narrow-only"><Button name="add-device" onClick={addDevice}>Add device</Button></div>
      <Button id="this-device" class="item" onClick={() => choose(own)}>
        <strong class="peer">{deviceName(own)}</strong>
        <span class="muted">this device</span>
        <Admin id={own} />
        <Pill {...deviceVerdict("alive", reportOf(own), ofDevice(status.value, own))} />
        <span class="numbers">{reportLine(reportOf(own))}</span>
      </Button>
      {all?.length === 0 && <Hint>No other devices yet. Choose “Add device” to invite one.</Hint>}
      {all && rows.length === 0 && wanted.value.trim() && <Hint>No matching devices.</Hint>}
      <Table id="devices" name="Devices" columns={COLUMNS} rows={rows.filter((peer) => !isFolded(peer))} marks={marksOf}
        keyOf={(peer) => peer.id ?? `at ${peer.addr ?? peer.label}`} onOpen={(peer) => peer.id && choose(peer.id)} />
      {rows.some(isFolded) && <Offline rows={rows.filter(isFolded)} />}
      <Ports />
      {!isRemote() && <Grants />}
      <Membership />
    </>
  );
}
