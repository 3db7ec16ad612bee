// The card of a device: its problems, what it may use, its details, and the actions on it.

import { Fragment, type VNode } from "preact";
import { useEffect } from "preact/hooks";
import { Refused } from "../api";
import { memberOf, peerOf, reportOf } from "../data";
import { Problems } from "../health/list";
import { ofDevice } from "../health/problems";
import { reportLine } from "../health/report";
import { deviceVerdict } from "../health/verdict";
import { deviceName, links, me, nodes, status } from "../live";
import { LIST_STATES, memberFacts } from "../members/words";
import { useRead } from "../query";
import { indirectOf, reachOf, routerOf } from "../reach";
import { tagsOf } from "../search";
import type { Obstacle } from "../shapes";
import { linkKey } from "../store";
import { Button, Pill, Tool } from "../ui/parts";
import { copy } from "../ui/toast";
import { ago, capitalized, dotted, nameOf, rtt, time, visible } from "../words";
import { Access } from "./access";
import { type Device, DeviceButtons, DeviceMenu, readmit } from "./actions";
import { OfferedPorts } from "./ports";
import { choose, route } from "./selection";

const EVIDENCE_MAX = 30;

function connectionOf(id: string): string {
  const peer = peerOf(id);
  const link = links.value.get(linkKey(me.value, id)) ?? links.value.get(linkKey(id, me.value));
  const direction = (link ? link.from === me.value : peer?.direction === "out") ? "outgoing" : "incoming";
  if (link) return `${rtt(link.rtt_us)}, direct; ${direction}`;
  if (peer?.over?.length) return `${rtt(peer.rtt_us)}, ${reachOf(peer, nodes.value)}; ${direction}`;
  if (nodes.value.get(id)?.state === "alive") return "indirect";
  return peer ? reachOf(peer, nodes.value) : "none";
}

/** Titles and texts. A fact without a text is left out. */
function factsOf(id: string): [string, string | false | null | undefined][] {
  const node = nodes.value.get(id);
  const peer = peerOf(id);
  const member = memberOf(id);
  const isSelf = id === me.value;
  const router = status.value?.router;
  return [
    ["Since", node?.since_ms ? `${ago(node.since_ms)} ago` : "–"],
    ["Address", node?.addrs.map((addr) => visible(addr, 60)).join(", ") || visible(peer?.addr ?? "–", 60)],
    ["Services", [node?.relay && "relay", node?.mailbox && "mailbox"].filter(Boolean).join(", ") || "none"],
    ["Tags", visible(tagsOf(node ?? peer).join(" "), 400)],
    ["Connection", !isSelf && connectionOf(id)],
    ["Not direct", peer && indirectOf(peer)],
    ["Router", isSelf && router && routerOf(router)],
    ["Role", member && dotted(member.role, member.state && LIST_STATES[member.state], memberFacts(member, me.value))],
    ["Trust", [peer?.pinned && "pinned", peer?.banned && "banned"].filter(Boolean).join(", ")],
  ];
}

function routeLine(): string {
  const { value, error } = route.value ?? {};
  if (error instanceof Refused) return visible(`${error.problem.what}: ${error.problem.why}`, 300);
  if (!value) return "";
  return `Route: ${[me.value, ...value.hops].map(deviceName).join(" → ")}${typeof value.rtt_us === "number" ? `, ${rtt(value.rtt_us)}` : ""}`;
}

const Unreachable = ({ obstacle: { why, remedy, is_own: isOwn }, device }: { obstacle: Obstacle; device: Device }): VNode => (
  <div class="advice warning obstacle">
    <p class="peer"><strong>Not connected:</strong> {visible(why, 400)}.</p>
    {isOwn
      ? <Button class="small" data-fix="connect" onClick={() => readmit(device)}>{peerOf(device.id)?.banned ? "Unban" : "Connect"}</Button>
      : remedy && <p class="remedy">{capitalized(visible(remedy, 400))}.</p>}
  </div>
);

export function Card({ id }: { id: string }): VNode {
  const node = nodes.value.get(id);
  const member = memberOf(id);
  const name = nameOf({ id, label: member?.name ?? node?.label ?? peerOf(id)?.label ?? "" });
  const device = { id, name };
  const isSelf = id === me.value;
  const isOther = !isSelf && member?.role !== "removed";
  const problems = ofDevice(status.value, id);
  const why = useRead("why/{who}", { who: id }).value;
  const way = routeLine();
  // The card goes with a device that the graph forgets.
  useEffect(() => () => void (node && !nodes.peek().has(id) && choose("")), [node !== undefined]);
  return (
    <>
      <header>
        <h2 class="peer">{name}</h2>
        <Pill {...deviceVerdict(node?.state ?? peerOf(id)?.state ?? "unknown", reportOf(id), problems)} />
        <DeviceMenu device={device} isOther={isOther} />
        <Tool label="Close" icon="close" onClick={() => choose("")} />
      </header>
      <p class="numbers report">{dotted(isSelf && "this device", reportLine(reportOf(id)))}</p>
      {isOther && why?.obstacle && <Unreachable obstacle={why.obstacle} device={device} />}
      <Problems all={problems} place="device" />
      {isOther && <><DeviceButtons device={device} /><Access device={device} /><OfferedPorts id={id} /></>}
      <dl>
        <dt>ID</dt>
        <dd class="id"><span>{id}</span><Button class="small" onClick={() => copy(id, "ID")}>Copy</Button></dd>
        {factsOf(id).map(([title, words]) => words && <Fragment key={title}><dt>{title}</dt><dd class="peer">{words}</dd></Fragment>)}
      </dl>
      {way && <p class="way">{way}</p>}
      <details>
        <summary>Events</summary>
        <ul class="evidence">
          {why?.evidence.slice(-EVIDENCE_MAX).toReversed().map(({ at_ms: at, text }) =>
            <li key={`${at} ${text}`}><time>{time(at)}</time><span class="peer">{visible(text, 400)}</span></li>)}
          {why?.evidence.length === 0 && <li>No events.</li>}
        </ul>
      </details>
    </>
  );
}
