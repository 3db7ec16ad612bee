// One message, with its links, files and folders.

import type { VNode } from "preact";
import { deliveries, letters } from "../data";
import { detailOf, receive, stateOf } from "../deliveries";
import { isRunning } from "../files/entries";
import { save } from "../files/save";
import { withFolders } from "../folders/fixes";
import { deviceName, files, transfers } from "../live";
import { change } from "../query";
import { go } from "../route";
import type { Exchanged } from "../shapes";
import type { Split, Ticket } from "../tickets";
import { open } from "../ui/dialog";
import { Check, FormDialog } from "../ui/form";
import { Button, ExternalLink, Pill, Tool } from "../ui/parts";
import { copy, said } from "../ui/toast";
import { count, size, time, visible, visibleLines } from "../words";
import { splitLinks } from "./links";

/** Most files, and most folders, of a message that are shown as boxes. */
const BOXES_MAX = 20;

interface Partner {
  who: string;
  name: string;
}

/** Without a message, it deletes the whole conversation. */
export function askToDelete({ who, name }: Partner, message?: Exchanged): void {
  const [title, words] = message
    ? ["Delete this message?", "It is deleted on this device, with any of its files that you have not saved. A pending message is not sent."]
    : [`Delete the conversation with ${name}?`, "All its messages are deleted on this device, with any received files that you have not saved."];
  async function send(data: FormData): Promise<void> {
    const done = await change("letters/delete", { with: who, letters: message ? [message.id] : null, everywhere: data.has("everywhere") });
    said(`${count(done.deleted, "message")} deleted${done.asked ? `; deletion requested on ${name}` : ""}`);
    if (!message) go("letters");
  }
  open(
    <FormDialog title={title} name="delete letters" words={words} action="Delete" look="danger" send={send}>
      {message?.sent !== false && <Check name="everywhere" label={`Also delete on ${name}, if unread`} />}
    </FormDialog>,
  );
}

/** Without a delivery, nothing is claimed: the message is old, or has another device's ticket. */
function FileBox({ who, message, ticket: { file_id: id, bytes, ticket } }: { who: string; message: Exchanged; ticket: Ticket }): VNode {
  const delivery = deliveries.value?.[message.sent ? "sent" : "incoming"].find((one) => one.message === message.id && one.file_id === id);
  const file = files.value.get(id);
  const isHere = file !== undefined && file.pieces_held === file.pieces && !file.unfinished;
  const isComing = [...transfers.value.values()].some((one) => one.file_id === id && isRunning(one));
  const mayDownload = !message.sent && !isComing && !(isHere && (delivery?.state ?? "received") === "received");
  const name = visible(file?.name || delivery?.name, 80) || "File";
  return (
    <div data-shared={id}>
      <strong class="peer name">{name}</strong>
      <span>{bytes > 0 && size(bytes)}</span>
      {delivery && <Pill words={stateOf(delivery)} />}
      <span class="muted">{delivery && detailOf(delivery)}</span>
      {mayDownload && <Button class="small download" onClick={() => receive({ with: who, message: message.id, ticket })}>Download</Button>}
      {isHere && <Button class="small save" onClick={() => save(file.path, name)}>Download in browser</Button>}
    </div>
  );
}

/** Who an unknown sender is, the reason for a state, or the relays. */
function noteOf({ id, sent, why, request }: Exchanged): string {
  if (!sent) return request ? "from an unknown device" : "";
  const hops = letters.value?.letters.find((one) => one.id === id)?.hops ?? [];
  return visible(why, 300) || (hops.length > 0 ? `via ${hops.map(deviceName).join(", ")}` : "");
}

export function Message({ who, name, message, parts }: Partner & { message: Exchanged; parts: Split }): VNode {
  const state = message.sent ? (message.state ?? "sent") : undefined;
  return (
    <li class={message.sent ? "mine" : "theirs"} data-letter={message.id} data-state={state}>
      <p class="text peer">
        {splitLinks(visibleLines(parts.rest)).map((part, at) =>
          (typeof part === "string" ? part : <ExternalLink key={at} href={part.href}>{part.text}</ExternalLink>))}
      </p>
      <div class="shared">
        {parts.files.slice(0, BOXES_MAX).map((ticket) => <FileBox key={ticket.file_id} who={who} message={message} ticket={ticket} />)}
      </div>
      <div class="shared folders">
        {parts.folders.slice(0, BOXES_MAX).map((folder) => (
          <div key={folder.ticket} data-shared-folder={visible(folder.name, 80)}>
            <strong>Shared folder</strong>
            <span class="muted peer">{visible(folder.name, 80)}</span>
            <Button class="small" onClick={() => withFolders(({ joinFolder }) => joinFolder(folder))}>Join…</Button>
          </div>
        ))}
      </div>
      <p class="numbers">
        <span>{time(Math.min(message.created_ms, message.at_ms))}</span>
        {state && <Pill words={state} />}
        <span>{noteOf(message)}</span>
        {/* As it is shown, so that no hidden control character reaches a terminal. */}
        <Tool class="icon copy" label="Copy this message" icon="copy" onClick={() => copy(visibleLines(parts.rest || message.text, Infinity), "Message")} />
        <Tool class="icon delete" label="Delete this message" icon="close" onClick={() => askToDelete({ who, name }, message)} />
      </p>
    </li>
  );
}
