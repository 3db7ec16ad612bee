// The Network view: the graph with its tools, its legend and its table.

import { effect, useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useLayoutEffect, useRef } from "preact/hooks";
import { peers } from "../data";
import { areUnfolded, folded, unseen } from "../devices/folded";
import { choose, chosen, focusCard, found, route, sought, wanted } from "../devices/selection";
import { deviceName, links, me, nodes, state, whole } from "../live";
import type { Link, NodeRow } from "../shapes";
import { theme } from "../shell/theme";
import { EMPTY, linkKey } from "../store";
import { useKeys } from "../ui/keys";
import { Button, focus, NodeName, Pill, Tool } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { announce } from "../ui/toast";
import { ago, nameOf, rtt, stateName } from "../words";
import { STEPS } from "./colours";
import { Picture } from "./picture";

const ZOOM = 1.3;

/** It outlasts the view, so that the devices keep their places. */
let picture: Picture | undefined;

function pictureIn(parent: HTMLElement): Picture {
  const box = picture?.box ?? Object.assign(document.createElement("div"), {
    id: "picture", tabIndex: 0, role: "group", ariaLabel: "Network graph: arrow keys move between devices, Enter opens one",
  });
  parent.append(box);
  return (picture ??= new Picture(box, {
    choose(id, byKey) {
      choose(id);
      if (byKey) focusCard();
    },
    visit: (name, node) => announce(`${name}, ${stateName(node.row.state)}`),
  }));
}

/** Has the picture follow the signals, until the result is called. */
function feed(shown: Picture): () => void {
  let before = EMPTY;
  const effects = [
    effect(() => shown.hide(new Set(unseen.value.split(" ").filter(Boolean)))),
    effect(() => {
      shown.update(state.value, before);
      before = state.value;
    }),
    effect(() => shown.carry(peers.value?.peers ?? [])),
    effect(() => shown.find(wanted.value.trim() ? new Set(found.value.map(({ id }) => id)) : null)),
    effect(() => void (sought.value && shown.view.centre(sought.value))),
    effect(() => shown.select(chosen.value)),
    effect(() => shown.path(route.value?.value ? [me.value, ...route.value.value.hops] : [])),
    effect(() => void (theme.value && shown.repaint())),
  ];
  return () => effects.forEach((stop) => stop());
}

/** Tells the picture how much of it the card covers. */
function makeRoom(): void {
  const card = chosen.value ? document.getElementById("card") : null;
  picture?.view.cover(card && getComputedStyle(card).position === "absolute" ? card.offsetLeft + card.offsetWidth : 0);
}

const end = (title: string, idOf: (row: Link) => string): Column<Link> => ({
  title,
  style: "grow",
  by: (row) => deviceName(idOf(row)),
  cell: (row) => <NodeName id={idOf(row)} label={nodes.value.get(idOf(row))?.label ?? ""} />,
});

const NODES: [Column<NodeRow>, ...Column<NodeRow>[]] = [
  { title: "Device", style: "grow", by: (row) => nameOf(row), cell: (row) => <NodeName id={row.id} label={row.label} /> },
  { title: "State", by: (row) => row.state, cell: (row) => <Pill words={row.id === me.value ? "this device" : stateName(row.state)} tone="neutral" /> },
  { title: "Since", style: "number", by: (row) => -row.since_ms, cell: (row) => (row.since_ms ? ago(row.since_ms) : "–") },
];

const LINKS: [Column<Link>, ...Column<Link>[]] = [
  end("From", (row) => row.from),
  end("To", (row) => row.to),
  { title: "RTT", style: "number", by: (row) => row.rtt_us || Number.MAX_VALUE, cell: (row) => rtt(row.rtt_us) },
  { title: "State", by: (row) => (row.state === "confirmed" ? "confirmed" : "unconfirmed") },
];

const keyOfLink = (row: Link): string => linkKey(row.from, row.to);

/** The graph as text, for people who cannot see the picture. */
const TextTable = ({ close }: { close: () => void }): VNode => (
  <div ref={focus} id="text-table" tabIndex={0} role="region" aria-label="Devices and connections">
    <Tool class="icon dismiss" label="Back to the graph" icon="close" onClick={close} />
    <h2>Devices</h2>
    <Table name="Devices" columns={NODES} rows={[...nodes.value.values()]} keyOf={(row) => row.id} onOpen={(row) => choose(row.id)}
      marks={(row) => ({ "data-node-row": row.id })} />
    <h2>Connections</h2>
    <Table name="Connections" columns={LINKS} rows={[...links.value.values()]} keyOf={keyOfLink} marks={(row) => ({ "data-link-row": keyOfLink(row) })} />
  </div>
);

const zoomIn = (): void => picture?.view.zoomBy(ZOOM);
const zoomOut = (): void => picture?.view.zoomBy(1 / ZOOM);
const fit = (): void => picture?.view.fit();
const arrange = (): void => picture?.arrange();

export function Graph(): VNode {
  const holder = useRef<HTMLDivElement>(null);
  const isText = useSignal(false);
  const toggle = (): void => void (isText.value = !isText.value);
  useLayoutEffect(() => feed(pictureIn(holder.current as HTMLElement)), []);
  useEffect(makeRoom, [chosen.value]);
  useKeys({ "+": zoomIn, "-": zoomOut, f: fit, r: arrange, x: toggle, Escape: isText.value ? toggle : undefined }, true);
  return (
    <>
      <div ref={holder} class="holder" />
      {whole.value && nodes.value.size < 2 && <p id="empty">No other devices yet. Choose “Add device” to invite one.</p>}
      <div id="legend">
        <span class="legend-title">RTT</span>
        {STEPS.map(({ step, words }) => <span key={step} class={`key step-${step}`}><i />{words}</span>)}
        <span class="key direction">→ outgoing</span>
        <span class="key carried"><i />relayed</span>
      </div>
      <div id="tools" role="toolbar" aria-label="Graph">
        {folded.value.size > 0 && (
          <Button id="offline" title="Show or hide offline devices" aria-pressed={areUnfolded.value} onClick={() => (areUnfolded.value = !areUnfolded.value)}>
            {`${folded.value.size} offline`}
          </Button>
        )}
        <Tool id="zoom-in" label="Zoom in (+)" icon="plus" onClick={zoomIn} />
        <Tool id="zoom-out" label="Zoom out (−)" icon="minus" onClick={zoomOut} />
        <Tool id="fit" label="Zoom to fit (f)" icon="fit" onClick={fit} />
        <Tool id="arrange" label="Reset layout (r)" icon="arrange" onClick={arrange} />
        <Tool id="as-text" label="Show as a table (x)" icon="table" onClick={toggle} />
      </div>
      {isText.value && <TextTable close={toggle} />}
    </>
  );
}
