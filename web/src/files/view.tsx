// The view of files: transfers, and the files that were received, sent or shared.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { deliveries } from "../data";
import { receive } from "../deliveries";
import { RecipientField, recipientIn } from "../devices/picker";
import { files } from "../live";
import { change } from "../query";
import type { Delivery } from "../shapes";
import { PathField } from "../ui/browse";
import { open, Sheet } from "../ui/dialog";
import { Check, Field, FormDialog, textIn } from "../ui/form";
import { AdviceBox, Button, Hint, More, Muted } from "../ui/parts";
import { attempt, said } from "../ui/toast";
import { visible } from "../words";
import { FileCard } from "./card";
import { entriesOf, type Entry } from "./entries";
import { sendPath } from "./send";
import { FinishedTransfers, OpenTransfers } from "./transfers";
import { chooseFiles, Uploads } from "./uploads";

const SHOWN_MAX = 300;
/** The filter appears with this many files. */
const FILTERED_MIN = 8;
const SECTIONS = [["incoming", "Received"], ["sent", "Sent"], ["other", "Other files"]] as const;

async function sharePath(data: FormData): Promise<void> {
  const to = recipientIn(data);
  if (to) void attempt(sendPath(to, textIn(data, "path")));
  else await change("share", { path: textIn(data, "path") });
  said(to ? "Preparing the file" : "Preparing the file and its ticket");
}

const askForPath = (): void => open(
  <FormDialog title="Send by path" name="share" action="Send" send={sharePath}
    words="The path is on the device that runs kith. It is not copied, so leave it unchanged until it is received.">
    <PathField name="path" label="File or directory" hint="~/film.mkv" files />
    <RecipientField orEvery />
  </FormDialog>,
);

async function getTicket(data: FormData): Promise<void> {
  await change("get", { ticket: textIn(data, "ticket"), out: textIn(data, "out") || null, force: data.has("force") });
  said("Download started");
}

const askForTicket = (): void => open(
  <FormDialog title="Download with a ticket" name="get" action="Download" send={getTicket}
    words="The file goes to the device that runs kith. A ticket is the code that “kith share” prints.">
    <Field name="ticket" label="Ticket" hint="kith1…" required max={8192} />
    <Field name="out" label="Download to (optional)" hint={visible(deliveries.value?.download_dir, 400)} max={4096} />
    <Check name="force" label="Overwrite an existing file" />
  </FormDialog>,
);

const explainPhoneLink = (): void => open(
  <Sheet title="Send to or from a phone">
    <Muted>The phone needs only a browser on the same Wi-Fi. Run one of these in a terminal, and scan the QR code. Its link works for ten minutes.</Muted>
    <AdviceBox text="To the phone:" command="kith share FILE --link" />
    <AdviceBox text="From the phone:" command="kith receive --link" />
  </Sheet>,
);

const waitingIn = (entries: readonly Entry[]): Delivery[] =>
  entries.flatMap(({ incoming }) => incoming.findLast(({ state, removed }) => state === "waiting" && !removed) ?? []);

/** Stops at the first refusal, since the next would have the same cause. */
async function receiveAll(all: readonly Delivery[]): Promise<void> {
  for (const one of all) if (!(await receive(one))) return;
}

export function FilesView(): VNode {
  const filter = useSignal("");
  // A card stays in its section while its menu is open.
  const held = useSignal<Entry | null>(null);
  const wanted = filter.value.trim().toLowerCase();
  const all = entriesOf(files.value.values(), deliveries.value ?? null);
  const found = all.filter(({ id, name }) => name.toLowerCase().includes(wanted) || id.startsWith(wanted));
  const directory = deliveries.value?.download_dir;
  return (
    <>
      <div class="buttons above">
        <Button name="choose-files" class="primary" onClick={() => chooseFiles()}>Send files…</Button>
        <Button name="share-path" onClick={askForPath}>Send by path…</Button>
        <Button name="phone-link" onClick={explainPhoneLink}>To or from a phone…</Button>
        <Button name="get-ticket" onClick={askForTicket}>Download with a ticket…</Button>
      </div>
      <p class="muted peer summary">You can also drop files on this page.{directory && ` Downloads go to ${visible(directory, 400)}.`}</p>
      <Uploads />
      {(all.length >= FILTERED_MIN || filter.value) && (
        <input type="search" name="files-filter" placeholder="Filter files" aria-label="Filter files" value={filter.value}
          onInput={(event) => (filter.value = event.currentTarget.value)} />
      )}
      <OpenTransfers />
      {all.length === 0 && deliveries.value && <Hint>No sent or received files yet.</Hint>}
      {SECTIONS.map(([name, title]) => {
        const entries = found.slice(0, SHOWN_MAX).filter((entry) => (entry.id === held.value?.id ? held.value : entry).section === name);
        const waiting = waitingIn(entries);
        return entries.length > 0 && (
          <section key={name} id={`files-${name}`} class="part">
            <header>
              <h3>{title}</h3>
              {waiting.length > 1 && <Button name="download-all" class="small" onClick={() => receiveAll(waiting)}>Download all {waiting.length}</Button>}
            </header>
            <div class="list">
              {entries.map((entry) => <FileCard key={entry.id} entry={entry} onMenu={(isOpen) => (held.value = isOpen ? entry : null)} />)}
            </div>
          </section>
        );
      })}
      <More all={found.length} shown={SHOWN_MAX} remedy="use the filter" />
      <FinishedTransfers />
    </>
  );
}
