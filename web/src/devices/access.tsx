// What other devices may use of this one, and the way to their web UIs.

import type { VNode } from "preact";
import { folders, forwards, grants } from "../data";
import { isRemote, nodes } from "../live";
import { call, read } from "../operations";
import { change } from "../query";
import { confirmed, report, useClose } from "../ui/dialog";
import { Button, focus, Muted } from "../ui/parts";
import { attempt } from "../ui/toast";
import { visible } from "../words";
import type { Device } from "./actions";

const FOLDERS_NAMED = 12;

const SignInLink = ({ url, name }: { url: string; name: string }): VNode => (
  <>
    <a ref={focus} href={url} target="_blank" rel="noopener" onClick={useClose()}>Open {name} in a new tab</a>
    <Muted>The link works once, within ten minutes.</Muted>
  </>
);

/** Shows a link, because browsers block a window that opens long after a click. */
export function openWebUi({ id, name }: Device): void {
  report(`Web UI of ${name}`, `Asking ${name}…`, call("remote-ui/link", { who: id }).then(({ url }) => <SignInLink url={url} name={name} />));
}

async function revoke({ id, name }: Device): Promise<void> {
  if (!(await confirmed(`Revoke the access of ${name}?`, `${name} can open this web UI. Revoking ends its sessions at once.`, "Revoke"))) return;
  await attempt(change("remote-ui/revoke", { who: id }), () => `${name} can no longer open this web UI`);
}

export async function switchGrant({ id, name }: Device): Promise<void> {
  const listed = await attempt(read("remote-ui/grants", {}));
  if (!listed) return;
  if (listed.grants.some((grant) => grant.id === id)) return revoke({ id, name });
  const words = `${name} gets full control of this device, including every file that kith can read or write.`;
  if (!(await confirmed(`Let ${name} open this web UI?`, words, "Grant access"))) return;
  await attempt(change("remote-ui/grant", { who: id }), () => `${name} can now open this web UI`);
}

const Grant = ({ device, words }: { device: Device; words: string }): VNode => (
  <li data-grant={device.id}>
    <span class="peer">{words}</span>
    <Button class="small revoke" onClick={() => revoke(device)}>Revoke…</Button>
  </li>
);

/** All devices that can open this web UI. */
export function Grants(): VNode | null {
  const all = grants.value?.grants.map(({ id, name }) => ({ id, name: visible(name) })) ?? [];
  return all.length === 0 ? null : (
    <section id="grants" class="part">
      <h3>Devices with full control through this web UI</h3>
      <ul class="history">{all.map((device) => <Grant key={device.id} device={device} words={device.name} />)}</ul>
    </section>
  );
}

function foldersOf(id: string): string {
  const all = (folders.value?.folders ?? []).flatMap(({ name, members }) => members.filter((member) => member.id === id).map(({ replica, writer }) =>
    `${visible(name, 80)}${replica ? " (encrypted)" : writer ? "" : " (read-only)"}`));
  return all.slice(0, FOLDERS_NAMED).join(", ") + (all.length > FOLDERS_NAMED ? ` and ${all.length - FOLDERS_NAMED} more` : "");
}

function portsOf(id: string): string {
  const label = nodes.value.get(id)?.label;
  const offers = forwards.value?.offers.filter(({ to }) => to.length === 0 || to.some((who) => who === label || id.startsWith(who)));
  return offers?.map(({ port, to }) => (to.length === 0 ? `${port} (offered to all)` : port)).join(", ") ?? "";
}

/** What one device may use here. */
export function Access({ device }: { device: Device }): VNode | null {
  const hasGrant = !isRemote() && grants.value?.grants.some(({ id }) => id === device.id);
  const shared = foldersOf(device.id);
  const ports = portsOf(device.id);
  return !hasGrant && !shared && !ports ? null : (
    <div class="offered access">
      <h3>What it may use here</h3>
      <ul class="history">
        {hasGrant && <Grant device={device} words="This web UI, with full control" />}
        {shared && <li class="peer">Folders: {shared}</li>}
        {ports && <li>Ports: {ports}</li>}
      </ul>
    </div>
  );
}
