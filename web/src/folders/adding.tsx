// The dialogs that make a directory a folder: a new one, or one of which the user has the ticket.

import type { VNode } from "preact";
import { change } from "../query";
import type { AskFolder } from "../shapes";
import { PathField } from "../ui/browse";
import { open } from "../ui/dialog";
import { Check, Field, FormDialog, textIn } from "../ui/form";
import { said } from "../ui/toast";
import { visible } from "../words";

export const ReceiveOnly = (): VNode => <Check name="receive_only" label="Receive only: do not send changes made here" />;

export const Merge = ({ isSent = true }: { isSent?: boolean }): VNode =>
  <Check name="merge" label={`Merge with files that are already there${isSent ? ", and send them to all devices" : ""}`} />;

const ConfirmDeletes = (): VNode => <Check name="confirm_deletes" label="Hold mass deletions and rewrites until they are confirmed" />;

const folderIn = (data: FormData): AskFolder =>
  ({ path: textIn(data, "path"), receive_only: data.has("receive_only"), confirm_deletes: data.has("confirm_deletes") });

async function add(data: FormData): Promise<void> {
  await change("folders", { ...folderIn(data), gitignore: data.has("gitignore"), create: false });
  said("Folder added");
}

export const addFolder = (): void => open(
  <FormDialog title="Add a folder" name="add a folder" action="Add" send={add}
    words="Its files stay where they are. You can then share it with your other devices.">
    <PathField name="path" label="Path" hint="~/notes" />
    <ReceiveOnly />
    <ConfirmDeletes />
    <Check name="gitignore" label="Also ignore what .gitignore files name" />
  </FormDialog>,
);

/** `ticket` and `name` are known if they came in a message. */
export function joinFolder({ ticket, name }: { ticket?: string; name?: string }): void {
  async function join(data: FormData): Promise<void> {
    await change("folders", { ...folderIn(data), ticket: ticket ?? textIn(data, "ticket"), merge: data.has("merge") });
    said(`Joined. Syncing to ${visible(textIn(data, "path"), 200)}`);
  }
  open(
    <FormDialog title={`Join ${visible(name ?? "a folder", 80)}`} name="join folder" action="Join" send={join}
      words="Its files are downloaded to this device and kept in sync.">
      {!ticket && <Field name="ticket" label="Ticket" hint="kithfolder1…" required max={2048} />}
      <PathField name="path" label="Local path (created if missing)" hint="~/notes" proposal={name && `/${name}`} />
      <Merge />
      <ReceiveOnly />
      <ConfirmDeletes />
    </FormDialog>,
  );
}
