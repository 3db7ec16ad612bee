// The dialogs that share folders with devices, list who has one, and unshare it.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { Refused } from "../api";
import { folderAt, folders } from "../data";
import type { Device } from "../devices/actions";
import { DeviceBoxes, RecipientField } from "../devices/picker";
import { deviceName } from "../live";
import { call } from "../operations";
import { change, useRead } from "../query";
import type { AskShareFolder, Folder, FolderParticipant, FolderShared, OfferState, ShareOutcome } from "../shapes";
import { confirmed, open, Sheet, useClose } from "../ui/dialog";
import { Alert, Loaded, refusal } from "../ui/failure";
import { Boxes, Check, Form, FormDialog, textIn } from "../ui/form";
import { AdviceList, Button, Muted } from "../ui/parts";
import { useTask } from "../ui/task";
import { attempt, copy, noted, said } from "../ui/toast";
import { ago, byName, dotted, nameOf, visible } from "../words";
import { WhatIsSent } from "./paths";
import { folderName } from "./words";

const OFFER_STATES: Record<OfferState, string> = {
  queued: "offer not delivered yet",
  offered: "offered",
  full: "has too many offers",
  accepted: "accepted",
  declined: "declined",
};

const OUTCOMES: Record<ShareOutcome, string> = {
  offered: "was offered the folder and can accept it on its dashboard.",
  member: "has the folder, with the access that you chose.",
  withdrawn: "is no longer offered the folder.",
  excluded: "is excluded. Files that it already has stay there.",
  ended: "gets no more changes. The backup there stays.",
};

const factsOf = ({ access, presence, offer, last_contact_ms: contact }: FolderParticipant): string =>
  dotted(access.replace("_", "-"), presence ?? (offer && OFFER_STATES[offer]), presence === "offline" && !!contact && `last contact ${ago(contact)} ago`);

/** With `lead`, each line names its folder. */
function Outcome({ shared, lead }: { shared: FolderShared; lead?: boolean }): VNode {
  const lines = shared.nodes.flatMap((node) => [
    { text: `${lead ? `${folderName(shared)}: ` : ""}${nameOf(node)} ${OUTCOMES[node.outcome]}` },
    ...(node.warning ? [{ text: `A key that it has already received still works: ${visible(node.warning, 400)}`, warning: true }] : []),
  ]);
  return <AdviceList all={lines} />;
}

/** Asks before a device that stores a backup gets a readable folder. Null if the user declines. */
async function share(request: AskShareFolder): Promise<FolderShared | null> {
  try {
    return await change("folders/share", request);
  } catch (error) {
    if (!(error instanceof Refused && error.problem.needs === "plain")) throw error;
  }
  const names = request.with.map(deviceName);
  const words = `${names.length === 1 ? names[0] : "At least one of them"} stores an encrypted backup of another folder, which stays unreadable. To keep this folder unreadable too, use “Back up…” instead.`;
  return (await confirmed(`Let ${names.join(", ")} read this folder?`, words, "Share readable")) ? change("folders/share", { ...request, plain: true }) : null;
}

/** Shares any of this device's folders with one device. */
export function ShareFolders({ device: { id, name } }: { device: Device }): VNode {
  const results = useSignal<readonly FolderShared[]>([]);
  const allowed = folders.value?.folders.filter(({ members }) => !members.some((one) => one.id === id && one.replica)) ?? [];
  const choices = allowed.toSorted(byName).map((folder) => [folder.path, `${folderName(folder)} (${visible(folder.path, 200)})`] as const);
  async function send(data: FormData, form: HTMLFormElement): Promise<void> {
    if (!data.has("folder")) throw refusal("Nothing was shared", "Choose at least one folder.");
    results.value = [];
    for (const folder of data.getAll("folder").map(String)) {
      const shared = await share({ folder, with: [id], read_only: data.has("read_only") });
      if (shared) results.value = [...results.value, shared];
    }
    form.reset();
  }
  return (
    <Form name="share with device" action="Share" disabled={choices.length === 0} send={send}>
      <Boxes name="folder" label={`Folders to offer to ${name}`} choices={choices} none="There is no folder to share yet. Add one in Folders." />
      <Check name="read_only" label="Read-only" />
      <div class="stack" role="status">{results.value.map((shared) => <Outcome key={shared} shared={shared} lead />)}</div>
    </Form>
  );
}

export const shareWithDevice = (device: Device): void => open(
  <Sheet title={`Share folders with ${device.name}`}>
    <Muted>{device.name} gets an offer, and chooses where to keep each folder.</Muted>
    <ShareFolders device={device} />
  </Sheet>,
);

const ticketOf = async (folder: Folder): Promise<string> => (await call("folders/ticket", { folder: folder.path })).ticket;

/** Backups are left out, and so are excluded devices, which include former backups. */
function SendTicket({ folder }: { folder: Folder }): VNode {
  const listed = useRead("folders/members", { folder: folder.path });
  async function send(data: FormData): Promise<void> {
    const to = textIn(data, "to");
    const { warnings } = await change("letters", { to, text: `Folder ${folderName(folder)}\n${await ticketOf(folder)}` });
    said(`Invited ${deviceName(to)} to ${folderName(folder)}`);
    for (const warning of warnings) noted(visible(warning, 300));
  }
  return (
    <FormDialog title="Send ticket" name="send ticket" action="Send" disabled={!listed.value} send={send}
      words={`Sends an invitation to join ${folderName(folder)}. Anyone with its ticket can read and change everything in the folder.`}>
      <Loaded query={listed}>{({ members }) => <RecipientField except={members.filter(({ access }) => access === "encrypted" || access === "excluded")} />}</Loaded>
    </FormDialog>
  );
}

function Sharing({ folder }: { folder: Folder }): VNode {
  const close = useClose();
  const task = useTask();
  const result = useSignal<FolderShared | null>(null);
  async function send(data: FormData, form: HTMLFormElement): Promise<void> {
    if (!data.has("to")) throw refusal("Nothing was shared", "Choose at least one device.");
    result.value = await share({ folder: folder.path, with: data.getAll("to").map(String), read_only: data.has("read_only") });
    form.reset();
  }
  async function unshare(member: FolderParticipant): Promise<void> {
    const words = member.access === "encrypted"
      ? "It no longer stores changes. The backup recovery code still opens what it has."
      : "It no longer receives or sends changes. Files that it already has stay there.";
    if (!(await confirmed(`Unshare with ${nameOf(member)}?`, words, "Unshare"))) return;
    result.value = await change("folders/unshare", { folder: folder.path, with: [member.id] });
  }
  const leaveFor = (next: () => unknown) => (): void => {
    close();
    next();
  };
  return (
    <Sheet title={`Share ${folderName(folder)}`}>
      <Form name="share folder" action="Share" send={send} buttons={<WhatIsSent folder={folder} />}>
        <DeviceBoxes label="Share with, or change the access of" except={(folderAt(folder.path) ?? folder).members.filter(({ replica }) => replica)} />
        <Check name="read_only" label="Read-only" />
      </Form>
      <Alert error={task.error} />
      <div class="stack" role="status">{result.value && <Outcome shared={result.value} />}</div>
      <h3>Shared with</h3>
      <Loaded query={useRead("folders/members", { folder: folder.path })}>
        {({ members }) => (members.length === 0 ? <Muted>Not shared with anyone yet.</Muted> : (
          <ul class="trash participants">
            {members.map((member) => (
              <li key={member.id} data-participant={member.id} data-access={member.access}>
                <strong class="peer">{nameOf(member)}</strong>
                <span class="numbers">{factsOf(member)}</span>
                {member.access !== "excluded" && <Button class="small unshare" onClick={() => task.run(() => unshare(member))}>Unshare…</Button>}
              </li>
            ))}
          </ul>
        ))}
      </Loaded>
      <hr />
      <Muted>Or use the ticket. Anyone who has it gets the same access as this device.</Muted>
      <div class="filters">
        <Button class="send" onClick={leaveFor(() => open(<SendTicket folder={folder} />))}>Send ticket…</Button>
        <Button class="ticket" onClick={leaveFor(() => attempt(ticketOf(folder).then((ticket) => copy(ticket, "Ticket"))))}>Copy ticket</Button>
      </div>
    </Sheet>
  );
}

export const openSharing = (folder: Folder): void => open(<Sharing folder={folder} />);
