// Ports: those that lead to other devices, those offered to them, and those that they offer.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { forwards } from "../data";
import { deviceName, isRemote, me, nodes } from "../live";
import { change, useRead } from "../query";
import { go } from "../route";
import type { Forward, OfferedPort } from "../shapes";
import { open } from "../ui/dialog";
import { Loaded, refusal } from "../ui/failure";
import { Check, Field, FormDialog, textIn } from "../ui/form";
import { Button, ExternalLink, Muted } from "../ui/parts";
import { attempt, copy, said } from "../ui/toast";
import { count, dotted, size, visible } from "../words";
import type { Device } from "./actions";
import { commandFor, forwardedUrl } from "./forwarding";

function portIn(data: FormData, name: string): number {
  const text = textIn(data, name);
  if (!/^\d*$/.test(text) || Number(text) > 65_535) throw refusal("This is not a port", `“${text}” is no number from 1 to 65535.`);
  return Number(text);
}

export function askForForward({ id, name }: Device): void {
  async function send(data: FormData): Promise<void> {
    const port = portIn(data, "port");
    const { local } = await change("forward", { to: id, port, local: portIn(data, "local"), save: data.has("save") });
    said(`Forwarding 127.0.0.1:${local} to port ${port} of ${name}`);
    go("peers");
  }
  const words = `Forwards a local port to a port on ${name}. ${name} must offer the port first.`;
  open(
    <FormDialog title="Forward a port" name="forward a port" words={words} action="Forward" send={send}>
      <Field name="port" label="Remote port" hint="22" required max={5} />
      <Field name="local" label="Local port (empty: any free port)" hint="2222" max={5} />
      <Check name="save" label="Keep this forward after a restart" />
    </FormDialog>,
  );
}

export function askForOffer({ id, name }: Device): void {
  async function send(data: FormData): Promise<void> {
    const { port } = await change("offer", { service: textIn(data, "service"), to: [id], add: true });
    said(`Port ${port} is offered to ${name}`);
    go("peers");
  }
  const words = `${name} can reach this port until you stop the offer. Devices that have it already keep it.`;
  open(
    <FormDialog title="Offer a port" name="offer a port" words={words} action="Offer" send={send}>
      <Field name="service" label="Port, or a host on this network and its port" hint="22 or printer.lan:631" required max={270} />
    </FormDialog>,
  );
}

function ForwardCard({ row: { local, port, to, ...row } }: { row: Forward }): VNode {
  const stop = (): unknown => attempt(change("forward/stop", { local }), () => `Stopped forwarding port ${local}`);
  const connections = `${count(row.connections, "connection")} open${row.interrupted ? `, ${row.interrupted} interrupted` : ""}`;
  return (
    <article class="item port" data-port={local}>
      <header>
        <strong class="peer name">127.0.0.1:{local} → port {port} of {visible(to)}</strong>
        <Button class="small" onClick={() => copy(`127.0.0.1:${local}`, "Address")}>Copy address</Button>
        <Button class="small stop" onClick={stop}>Stop</Button>
      </header>
      <p class="numbers">{connections} · {size(row.bytes_sent)} sent, {size(row.bytes_received)} received</p>
      {row.problem && <p class="problem">{visible(row.problem, 300)}</p>}
    </article>
  );
}

function OfferCard({ row: { port, service, to, source, clients, problem } }: { row: OfferedPort }): VNode {
  const stop = (): unknown => attempt(change("offer/stop", { port }), () => `Port ${port} is no longer offered`);
  return (
    <article class="item port" data-offer={port}>
      <header>
        <strong class="peer name">Port {port} ({visible(service, 300)}) for {visible(to.join(", "), 300) || "all devices"}</strong>
        {source === "settings" ? <span>set in forward.offer</span> : <Button class="small stop" onClick={stop}>Stop</Button>}
      </header>
      <p class="numbers">{dotted(...clients.map((one) => `${visible(one.name)}: ${count(one.connections, "connection")}`)) || "No connections"}</p>
      {problem && <p class="problem">{visible(problem, 300)}</p>}
    </article>
  );
}

export function Ports(): VNode {
  const { forwards: own = [], offers = [] } = forwards.value ?? {};
  return (
    <>
      {own.length > 0 && (
        <section class="ports"><h3>Forwarded ports</h3><div class="list">{own.map((row) => <ForwardCard key={row.local} row={row} />)}</div></section>
      )}
      {offers.length > 0 && (
        <section class="offers"><h3>Offered ports</h3><div class="list">{offers.map((row) => <OfferCard key={row.port} row={row} />)}</div></section>
      )}
    </>
  );
}

function OfferedPortRow({ id, port }: { id: string; port: number }): VNode {
  const url = useSignal<string | null>(null);
  const command = commandFor(nodes.value, id, port, isRemote());
  async function visit(): Promise<void> {
    url.value = await attempt(forwardedUrl(nodes.value, id, port));
    if (url.value) window.open(url.value, "_blank", "noreferrer");
  }
  // The link stays for other programs, and for a browser that blocks the window.
  return (
    <li data-offered={port}>
      <strong>{port}</strong>
      <code class="peer">{url.value ? <ExternalLink href={url.value}>{new URL(url.value).host}</ExternalLink> : command}</code>
      {command
        ? <Button class="small" onClick={() => copy(command, "Command")}>Copy</Button>
        : <Button class="small" aria-label={`Open port ${port}`} onClick={visit}>Open</Button>}
    </li>
  );
}

/** The ports that another device offers to this one. */
export function OfferedPorts({ id }: { id: string }): VNode {
  const offered = useRead("offered", { by: id });
  return (
    <div class="offered">
      <h3>Ports that it offers to you</h3>
      <Loaded query={offered} waiting="Asking…">
        {({ ports, why }) => (ports?.length
          ? <ul class="history">{ports.map((port) => <OfferedPortRow key={port} id={id} port={port} />)}</ul>
          : <Muted>{ports ? "None." : `Unknown: ${visible(why, 300)}`}</Muted>)}
      </Loaded>
      {isRemote() && !!offered.value?.ports?.length && (
        <Muted>These are offered to {deviceName(me.value)}. To open one in this browser, use your own device's web UI.</Muted>
      )}
    </div>
  );
}
