// "Add a device": the invitation, and what follows when the device has joined.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { members, peers } from "../data";
import { nodes, whole } from "../live";
import { call, read } from "../operations";
import { change, lasting, Query, useQuery } from "../query";
import type { Invitation, IssuedInvitation, Member } from "../shapes";
import { open, Sheet } from "../ui/dialog";
import { Alert, Loaded } from "../ui/failure";
import { Check, type Choices, Field, Form, Select, textIn } from "../ui/form";
import { lazy } from "../ui/lazy";
import { Button, Copyable, Muted, Pill } from "../ui/parts";
import { useTask } from "../ui/task";
import { said } from "../ui/toast";
import { nameOf, short, visible } from "../words";
import { modulesOf, termsOf } from "./invitation";
import { standingOf } from "./standing";
import { adminNames, invitationFacts, invitationNotes } from "./words";

const HOUR_S = 3600;
const DAY_S = 24 * HOUR_S;
/** Lifetimes in seconds, the default first; empty for no limit. */
const LIFETIMES: Choices = [[`${DAY_S}`, "24 hours"], [`${HOUR_S}`, "1 hour"], [`${7 * DAY_S}`, "7 days"], [`${30 * DAY_S}`, "30 days"], ["", "No expiry"]];
const JOINED_MAX = 5;

const issued = new Query(async () => (await read("invitations", {})).invitations);
const ShareFolders = lazy(async () => (await import("../folders/dialogs")).ShareFolders);

function Code({ invitation }: { invitation: Invitation }): VNode {
  const rows = modulesOf(invitation.line);
  const path = rows.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x} ${y}h1v1h-1z` : ""))).join("");
  return (
    <>
      <p>Install kith on the other device, then run:</p>
      <Copyable text={`kith up ${invitation.line}`} what="Command" style="primary" />
      <svg class="qr" viewBox={`0 0 ${rows.length} ${rows.length}`} role="img" aria-label="Invitation as a QR code"><path d={path} /></svg>
      {invitationNotes(invitation).map((words) => <Muted key={words}>{words}</Muted>)}
    </>
  );
}

/** Without a member list, the invitation is always the same. */
function LastingInvitation(): VNode {
  const invitation = useQuery(null, () => call("invitation", {}), lasting);
  return <div class="invitation"><Loaded query={invitation}>{(value) => <Code invitation={value} />}</Loaded></div>;
}

/** With a member list, each invitation is recorded, so none is issued until the user asks. */
function NewInvitation({ replaced }: { replaced?: Member }): VNode {
  const made = useSignal<Invitation | null>(null);
  const isUnlimited = useSignal(false);
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => void (made.value && box.current?.querySelector("button")?.focus()), [made.value]);
  const terms = issued.value?.find(({ id }) => id === made.value?.terms?.id) ?? made.value?.terms;
  if (made.value && terms?.state === "open") return <div ref={box} class="invitation"><Code invitation={{ ...made.value, terms }} /></div>;
  if (terms?.state === "used") return <Muted>The invitation has been used.</Muted>;
  return (
    <Form name="invite" action="Create invitation" onInput={(data) => (isUnlimited.value = data.has("unlimited"))}
      send={async (data) => (made.value = await change("invitation", termsOf(data, replaced)))}>
      <div class="pair">
        {!replaced && (
          <label class="field">
            <span>Uses</span>
            <input type="number" name="uses" defaultValue="1" min={1} max={1_000_000} required disabled={isUnlimited.value} />
          </label>
        )}
        <Select name="lifetime" label="Valid for" choices={LIFETIMES} />
      </div>
      {!replaced && <Check name="unlimited" label="Unlimited uses, for fleets and containers" />}
      {!replaced && <Field name="name" label="Name of the new device (optional, single use only)" max={64} />}
    </Form>
  );
}

const isOpen = (one: IssuedInvitation): number => Number(one.state === "open");

function Issued(): VNode | null {
  const task = useTask();
  const all = issued.value?.toSorted((a, b) => isOpen(b) - isOpen(a) || b.created_ms - a.created_ms) ?? [];
  return all.length === 0 && !issued.error ? null : (
    <section class="invitations">
      <h3>Invitations created on this device</h3>
      <Alert error={task.error ?? issued.error} />
      <ul class="trash">
        {all.map(({ id, state }, at) => (
          <li key={id} data-invitation={id} data-state={state}>
            <code>{visible(id)}</code>
            <Pill words={state} />
            <span class="peer numbers">{invitationFacts(all[at] as IssuedInvitation)}</span>
            {state === "open" && <Button class="small revoke" onClick={() => task.run(() => change("invitations/revoke", { id }))}>Revoke</Button>}
          </li>
        ))}
      </ul>
    </section>
  );
}

/** The devices that were unknown when the dialog was opened, each with a form to share folders. */
function Joined({ withFolders = true }: { withFolders?: boolean }): VNode {
  const known = useRef<Set<string | null | undefined> | null>(null);
  if (whole.value && peers.value) known.current ??= new Set([...nodes.value.keys(), ...peers.value.peers.map(({ id }) => id)]);
  const joined = [...nodes.value.values()].filter(({ id, state }) => known.current?.has(id) === false && state !== "unknown");
  return (
    <div class="stack" role="status">
      {joined.slice(0, JOINED_MAX).map((node) => (
        <section key={node.id} class="stack joined" data-joined={node.id}>
          <h3 class="peer">{nameOf(node)} ({short(node.id)}) has joined</h3>
          {withFolders && <ShareFolders device={{ id: node.id, name: nameOf(node) }} />}
        </section>
      ))}
    </div>
  );
}

/** The dialog stays open, because the device may join through this connection. */
async function connect(data: FormData): Promise<void> {
  const addr = textIn(data, "addr").replace(/^.*\bconnect\s+'?|'$/g, "");
  said(`Connected to ${short((await change("connect", { addr })).id)} at ${addr}`);
}

function AddDevice(): VNode {
  return (
    <Sheet title="Add a device">
      <Joined />
      <Loaded query={members}>
        {(all) => {
          if (!all.list) return <LastingInvitation />;
          return standingOf(all).isAdmin ? <><NewInvitation /><Issued /></> : <p class="peer">Only an admin can invite a device: {adminNames(all)}.</p>;
        }}
      </Loaded>
      <hr />
      <Form name="connect" style="inline" action="Connect" look="" send={connect}>
        <Field name="addr" label="Or connect to a running device" hint="host:port, or the command that it printed" required max={260} />
      </Form>
    </Sheet>
  );
}

export const addDevice = (): void => open(<AddDevice />);

/** Invites the successor of a device that was reinstalled or lost. */
export const replaceDevice = (member: Member): void => open(
  <Sheet title={`Replace ${visible(member.name)}`}>
    <Joined withFolders={false} />
    <p>
      The device that joins with this invitation takes over the name, folders, offered ports and forwards of {visible(member.name)}, but
      not its access to web UIs. The old key is removed at that moment, unless it is this device's.
    </p>
    <NewInvitation replaced={member} />
  </Sheet>,
);
