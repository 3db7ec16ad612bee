// The dialog that lists a folder's backups, and adds one.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { folderAt, members } from "../data";
import { deviceChoices } from "../devices/picker";
import { WhatIsSent } from "../folders/paths";
import { folderName, memberLine } from "../folders/words";
import { standingOf } from "../members/standing";
import { adminNames } from "../members/words";
import { change, useRead } from "../query";
import type { Folder } from "../shapes";
import { Dialog, open, useClose } from "../ui/dialog";
import { Alert, refusal } from "../ui/failure";
import { Field, focusField, Form, Options, textIn } from "../ui/form";
import { AdviceList, Button, Muted } from "../ui/parts";
import { noted } from "../ui/toast";
import { nameOf } from "../words";
import { openChecks } from "./check";
import { showCode } from "./code";
import { backupName, diskLine, syncedCopyAdvice } from "./words";

/** Begins the value of each choice that is a directory and no device. */
const DISK = "disk:";
const ABOUT = "The folder and its history are stored as an encrypted replica (unaudited). A disk catches up whenever it is plugged in. A device can never get this folder in plain text, and gets only the ports that are offered to it by name.";

async function toDevice(folder: Folder, id: string): Promise<void> {
  const { nodes } = await change("folders/share", { folder: folder.path, with: [id], encrypted: true });
  for (const node of nodes) {
    if (node.recovery_code) showCode(node.recovery_code, backupName(folder, node));
    else noted(`${nameOf(node)} is already set up for this backup`);
  }
}

async function toDisk(folder: Folder, data: FormData, askForCode: () => void): Promise<void> {
  const request = { folder: folder.path, to: textIn(data, "directory"), recovery_code: textIn(data, "code") || null };
  const { outcome, disk, recovery_code: code, error } = await change("folders/disks", request);
  if (!disk) {
    askForCode();
    throw refusal("That directory has backups already", "This device does not know their backup recovery code.", "Enter it, or choose another directory.");
  }
  if (code) showCode(code, backupName(folder, disk));
  else if (!error) noted(outcome === "added" ? "The backup has begun. The code of the other backups there opens it." : "The backup goes on.");
  if (error) throw refusal("The backup cannot go on", error);
}

function Targets({ folder, onChange }: { folder: Folder; onChange: (target: string) => void }): VNode {
  const disks = useRead("folders/disks", { path: folder.path });
  const list = members.value;
  const admins = list?.list && !standingOf(list).isAdmin ? adminNames(list) : "";
  // A replica stays a choice, because it may just have been unshared to get a new code.
  const devices = admins ? [] : deviceChoices();
  const mounted = disks.value?.disks.map((disk) => [DISK + disk.path, diskLine(disk)] as const) ?? [];
  return (
    <>
      <label class="field">
        <span>Back up to</span>
        <select name="to" required onChange={(event) => onChange(event.currentTarget.value)}>
          <Options all={[["", "Choose a disk or a device"], ...devices]} />
          <optgroup label="Disks"><Options all={[...mounted, [DISK, "Another directory on this device…"]]} /></optgroup>
        </select>
      </label>
      {admins && <Muted>Only an admin can back up to another device: {admins}.</Muted>}
      <Alert error={disks.error} />
    </>
  );
}

function BackUp({ opened }: { opened: Folder }): VNode {
  const close = useClose();
  const folder = folderAt(opened.path) ?? opened;
  const target = useSignal("");
  const needsCode = useSignal(false);
  const isDisk = target.value.startsWith(DISK);
  const reader = folder.members.find(({ id, replica }) => id === target.value && !replica);
  const backups = folder.members.filter(({ replica }) => replica);
  const send = (data: FormData): Promise<void> =>
    (isDisk ? toDisk(folder, data, () => (needsCode.value = true)) : toDevice(folder, textIn(data, "to"))).then(close);
  function choose(chosen: string): void {
    target.value = chosen;
    needsCode.value = false;
  }
  return (
    <Dialog title={`Back up ${folderName(folder)}`}>
      <Form name="back up" action="Back up" disabled={!!reader} send={send} drawn={focusField} buttons={<Button onClick={close}>Cancel</Button>}>
        {backups.length > 0 && (
          <>
            <ul class="history backups">
              {backups.map((member) => (
                <li key={member.id}>
                  <span class="peer">{memberLine(member)}</span>
                  <Button class="small verify" onClick={() => [close(), openChecks(folder, member)]}>Verify or rekey…</Button>
                </li>
              ))}
            </ul>
            <h3>Add another backup</h3>
          </>
        )}
        <Muted>{ABOUT}</Muted>
        <Targets folder={folder} onChange={choose} />
        <div key={target.value} class="stack" role="status">
          {isDisk && <Field name="directory" label="Directory" hint="/media/usb/kith" value={target.value.slice(DISK.length)} required />}
          {needsCode.value && <Field name="code" label="Backup recovery code" required />}
          {reader && <AdviceList all={syncedCopyAdvice(reader)} />}
        </div>
        <div><WhatIsSent folder={folder} backup /></div>
      </Form>
    </Dialog>
  );
}

export const backUp = (folder: Folder): void => open(<BackUp opened={folder} />);
