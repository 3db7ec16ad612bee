// Changes of the member list that need one form or one confirmation.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { call } from "../operations";
import { change } from "../query";
import type { Member } from "../shapes";
import { confirmed, open, Sheet } from "../ui/dialog";
import { Check, Field, Form, FormDialog, textIn } from "../ui/form";
import { Copyable } from "../ui/parts";
import { attempt, said } from "../ui/toast";
import { visible } from "../words";
import { replaceDevice } from "./invite";
import { CodeField, codeIn, removeMember } from "./remove";
import type { MemberAction, Standing } from "./standing";

const NAME_MAX = 64;

/** The code lives only as long as this dialog. */
function RecoveryCode({ code }: { code: string }): VNode {
  const isDeleted = useSignal(false);
  const deleteKey = (): Promise<boolean> => change("members/delete-key", { recovery_code: code }).then(() => (isDeleted.value = true));
  return (
    <Sheet title="Network recovery code">
      <p>
        Store this code in a password manager or on paper. Anyone who has it controls the member list. You need it to remove this device
        if it is lost.
      </p>
      <Copyable text={code} what="Network recovery code" />
      <hr />
      {isDeleted.value ? <p role="status">The owner key is deleted. This code is now its only copy.</p> : (
        <Form name="delete key" action="Delete the owner key" look="danger" send={deleteKey}>
          <p>The same key is on this device's disk. Delete it there, so that a thief cannot use it. Changing admins then needs the code.</p>
          <Check name="stored" label="I have stored the code elsewhere" required />
        </Form>
      )}
    </Sheet>
  );
}

export async function showRecoveryCode(): Promise<void> {
  const answer = await attempt(call("members/recovery-code", null));
  if (answer) open(<RecoveryCode code={answer.recovery_code} />);
}

export async function enable(): Promise<void> {
  const words = "This device becomes the admin, and all known devices that are not banned become members. Each of them must then accept the list.";
  if (await confirmed("Enable the member list?", words, "Enable") && await attempt(change("members/enable", null))) await showRecoveryCode();
}

export async function reset(): Promise<void> {
  const words = "This starts a new list with a new network recovery code, and this device as its only admin. "
    + "Devices and folders are kept, but every other device must accept the new list.";
  if (await confirmed("Reset the member list?", words, "Reset") && await attempt(change("members/reset", null))) await showRecoveryCode();
}

/** The ID is never filled in: any device that knows the network's secret can offer a list. */
export function accept(): void {
  const words = "The admins of a list decide who can connect to this device. "
    + "Enter the ID that an admin's own device shows, under Devices or with kith members.";
  open(
    <FormDialog title="Accept a member list" name="accept list" words={words} action="Accept"
      send={(data) => change("members/accept", { list: textIn(data, "list") }).then(() => said("This device now enforces the member list"))}>
      <Field name="list" label="List ID" required max={200} />
    </FormDialog>,
  );
}

async function add(data: FormData): Promise<void> {
  const name = textIn(data, "name");
  await change("members/add", { id: textIn(data, "id").replaceAll(/\s/g, ""), name });
  said(`Added ${visible(name)}`);
}

export function addById(): void {
  const words = "Admits a device without an invitation; it must then accept the list. To get its full ID, run kith status --json there.";
  open(
    <FormDialog title="Add a device by ID" name="add member" words={words} action="Add" send={add}>
      <Field name="id" label="Device ID" hint="64 hex digits" required max={200} />
      <Field name="name" label="Name" required max={NAME_MAX} />
    </FormDialog>,
  );
}

function rename(member: Member): void {
  const old = visible(member.name);
  async function send(data: FormData): Promise<void> {
    const name = textIn(data, "name");
    await change("members/rename", { who: member.id, name });
    said(`Renamed ${old} to ${visible(name)}`);
  }
  open(
    <FormDialog title={`Rename ${old}`} name="rename member" words="Offers and forwards that use the old name keep working." action="Rename" send={send}>
      <Field name="name" label="Name" value={visible(member.name, NAME_MAX)} required max={NAME_MAX} />
    </FormDialog>,
  );
}

/** Promotes a member, or demotes an admin. */
function switchRole(member: Member, { hasKey }: Standing): void {
  const name = visible(member.name);
  const promotes = member.role !== "admin";
  const verb = promotes ? "Promote" : "Demote";
  async function send(data: FormData): Promise<void> {
    await change(promotes ? "members/promote" : "members/demote", { who: member.id, ...codeIn(data) });
    said(`${name} is ${promotes ? "now" : "no longer"} an admin`);
  }
  const words = `${name} can ${promotes ? "then" : "no longer"} invite, rename and remove devices.`;
  open(<FormDialog title={`${verb} ${name}?`} name="change role" words={words} action={verb} send={send}>{!hasKey && <CodeField />}</FormDialog>);
}

export function recover({ hasKey }: Standing): void {
  const words = "Makes this device an admin. If an admin's device is lost, remove it as well.";
  open(
    <FormDialog title="Recover admin access" name="recover" words={words} action="Recover"
      send={(data) => change("members/promote", codeIn(data)).then(() => said("This device is now an admin"))}>
      {!hasKey && <CodeField />}
    </FormDialog>,
  );
}

export const ACTIONS: Record<MemberAction, (member: Member, standing: Standing) => void> = {
  rename,
  promote: switchRole,
  demote: switchRole,
  replace: replaceDevice,
  remove: removeMember,
};
