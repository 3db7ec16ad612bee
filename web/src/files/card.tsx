// The card of a file: who sent or gets it, where it is, and its actions.

import type { VNode } from "preact";
import { deliveryLine, receive, stateOf } from "../deliveries";
import { RecipientField } from "../devices/picker";
import { transfers } from "../live";
import { read } from "../operations";
import { change } from "../query";
import type { Delivery, FileRow } from "../shapes";
import { open } from "../ui/dialog";
import { Check, FormDialog, textIn } from "../ui/form";
import { Menu, MenuItem } from "../ui/menu";
import { Button, Pill } from "../ui/parts";
import { attempt, copy, said } from "../ui/toast";
import { ago, count, dotted, nameOf, short, size, visible } from "../words";
import { type Entry, isRunning } from "./entries";
import { Place, Receivers, resume } from "./parts";
import { save } from "./save";
import { sendPath } from "./send";

/** Most deliveries of a file that are shown in each direction; the latest ones. */
const DELIVERIES_MAX = 20;

const isComplete = (file: FileRow): boolean => file.pieces_held === file.pieces;

function audienceOf({ served, audience }: FileRow): string {
  if (audience?.length === 0) return "private";
  if (!served) return "not available to others";
  return audience ? `private, for ${audience.map((device) => nameOf(device)).join(", ")}` : "public, for every device";
}

/** A sent file is not called complete, which would sound as if it had arrived. */
const factsOf = (file: FileRow, isSent: boolean): string => dotted(
  isComplete(file) ? !isSent && "complete" : `${Math.floor((100 * file.pieces_held) / file.pieces)} % downloaded`,
  audienceOf(file),
  file.bytes_given > 0 && `${size(file.bytes_given)} uploaded`,
  file.holders.length > 0 && `complete on ${count(file.holders.length, "other device")}`,
);

function sendOn({ path, audience }: FileRow, name: string): void {
  const access = audience ? "Only its recipients can download it." : "The file is public: every device with its ticket can download it.";
  async function send(data: FormData): Promise<void> {
    said(`Preparing ${name}`);
    void attempt(sendPath(textIn(data, "to"), path, textIn(data, "text")));
  }
  open(
    <FormDialog title="Send file" name="send file" words={`The recipient gets a message with a button to download ${name}. ${access}`} action="Send" send={send}>
      <RecipientField />
      <label class="field"><span>Message (optional)</span><textarea name="text" rows={4} maxLength={10_000} /></label>
    </FormDialog>,
  );
}

async function forget(file: string, name: string): Promise<void> {
  const uploaded = (await attempt(read("pieces/{file}/upload", { file })))?.path;
  const words = `Other devices can no longer download it from here. ${uploaded ? "It was uploaded from a browser." : "A complete file stays on the disk."}`;
  open(
    <FormDialog title={`Remove ${name} from kith?`} name="forget" words={words} action="Remove" look="danger"
      send={(data) => change("forget", { file, delete: data.has("delete") }).then(() => said(`Removed ${name}`))}>
      {uploaded && <Check name="delete" label={`Also delete the copy ${visible(uploaded, 200)}`} />}
    </FormDialog>,
  );
}

const Deliveries = ({ all, direction }: { all: readonly Delivery[]; direction: "sent" | "incoming" }): VNode => (
  <ul class={`deliveries ${direction}`}>
    {all.slice(-DELIVERIES_MAX).map((one) => (
      <li key={one.with + one.message} {...{ [`data-${direction}`]: one.with }}>
        <Pill words={stateOf(one)} />
        <span class="peer">{deliveryLine(one, direction)} · sent {ago(one.at_ms)} ago</span>
      </li>
    ))}
  </ul>
);

export function FileCard({ entry, onMenu }: { entry: Entry; onMenu: (isOpen: boolean) => void }): VNode {
  const { id, file, sent, incoming } = entry;
  const name = visible(entry.name, 80) || short(id);
  const isIdle = ![...transfers.value.values()].some((one) => one.file_id === id && isRunning(one));
  const waiting = incoming.findLast(({ state, removed }) => state !== "received" && !removed);
  // A private file that was received is served to nobody until it is sent on.
  const maySend = file && (file.served || (isComplete(file) && file.audience?.length === 0));
  return (
    <article class="item file" data-file={id}>
      <header><strong class="peer name">{name}</strong></header>
      <Deliveries all={incoming} direction="incoming" />
      <Deliveries all={sent} direction="sent" />
      <p class="numbers">{dotted(size(entry.bytes), file && factsOf(file, sent.length > 0))}</p>
      <Place path={file?.path} />
      {file?.problem && <p class="problem">{visible(file.problem, 400)}</p>}
      <Receivers all={file?.receivers ?? []} />
      <div class="buttons">
        {isIdle && waiting && <Button class="small primary download" onClick={() => receive(waiting)}>Download</Button>}
        {maySend && <Button class="small send" onClick={() => sendOn(file, name)}>Send to…</Button>}
        {file && isComplete(file) && <Button class="small save" onClick={() => save(file.path, name)}>Download in browser</Button>}
        {file && !isComplete(file) && isIdle && !waiting && (
          <Button class="small resume" onClick={() => resume(file.ticket, file.path, name)}>Resume</Button>
        )}
        {file && (
          <Menu label={`More actions for ${name}`} onToggle={onMenu}>
            <MenuItem class="ticket" onClick={() => copy(file.ticket, "Ticket")}>Copy ticket</MenuItem>
            <MenuItem class="forget hurts" onClick={() => forget(id, name)}>Remove…</MenuItem>
          </Menu>
        )}
      </div>
    </article>
  );
}
