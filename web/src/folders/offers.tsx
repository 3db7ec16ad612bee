// The folders that other devices offer to this one. Nothing is written until an offer is accepted.

import { useSignal } from "@preact/signals";
import type { VNode } from "preact";
import { useMemo } from "preact/hooks";
import { folders } from "../data";
import { change } from "../query";
import { acceptReplica } from "../replicas/hosted";
import type { AcceptedFolders, FolderOffer } from "../shapes";
import { PathField } from "../ui/browse";
import { open } from "../ui/dialog";
import { Check, FormDialog, textIn } from "../ui/form";
import { Button } from "../ui/parts";
import { attempt, noted, said } from "../ui/toast";
import { count, dotted, nameOf, short, visible } from "../words";
import { Merge, ReceiveOnly } from "./adding";
import { Choice } from "./choice";
import { Tree } from "./choosing";
import { folderName, offerSize } from "./words";

function tell({ folders: all }: AcceptedFolders): void {
  const accepted = all.filter(({ path }) => path).map(({ offer }) => folderName(offer));
  const errors = all.filter(({ path }) => !path).map(({ offer, error }) => `${folderName(offer)}: ${visible(error, 300)}`);
  if (accepted.length > 0) said(`Accepted ${accepted.join(", ")}`);
  if (errors.length > 0) noted(`Not accepted: ${errors.join("; ")}`);
}

function Accept({ offer }: { offer: FolderOffer }): VNode {
  const choice = useMemo(() => new Choice(), []);
  const directory = useSignal("");
  async function send(data: FormData): Promise<void> {
    const place = offer.upgrade ? {} : { path: textIn(data, "path"), merge: data.has("merge"), ...choice.request(data.has("merge")) };
    tell(await change("folders/accept", { offer: offer.id, ...place, plain: data.has("plain"), receive_only: data.has("receive_only") }));
  }
  const words = offer.upgrade ? "Changes made here are then sent to all devices." : "The directory is created if it is missing.";
  return (
    <FormDialog title={`Accept ${folderName(offer)}`} name="accept folder" words={words} action="Accept" send={send}>
      {!offer.upgrade && (
        <>
          <PathField name="path" label="Directory" hint="~/Sync" proposal={`/${offer.name}`} onChange={(path) => (directory.value = path)} />
          <Tree offer={offer.id} directory={directory.value} choice={choice} />
          <Merge isSent={!offer.read_only} />
          {!offer.read_only && <ReceiveOnly />}
          {offer.from_replica && <Check name="plain" required label={`Let ${nameOf(offer.from)} read it, although that device stores an encrypted backup`} />}
        </>
      )}
    </FormDialog>
  );
}

export const accept = (offer: FolderOffer): void => (offer.encrypted ? acceptReplica(offer) : open(<Accept offer={offer} />));

export const decline = (offer: FolderOffer): unknown => attempt(change("folders/decline", { offer: offer.id }), () => `Declined ${folderName(offer)}`);

const acceptAll = async (data: FormData): Promise<void> =>
  tell(await change("folders/accept-all", { parent: textIn(data, "parent"), on_demand: data.has("on_demand"), receive_only: data.has("receive_only") }));

function AcceptAll(): VNode {
  const all = folders.value?.offers ?? [];
  const sizes = all.filter((offer) => !offer.encrypted && !offer.upgrade).map((offer) => `${folderName(offer)}: ${offerSize(offer)}.`);
  return (
    <FormDialog title={`Accept ${count(all.length, "folder")}`} name="accept folders" action="Accept all" send={acceptAll}
      words={`Each folder gets a new directory with its name. ${sizes.join(" ")}`}>
      <PathField name="parent" label="Parent directory" hint="~/Sync" proposal="" />
      <Check name="on_demand" label="Download nothing yet; choose in the file browser" />
      <ReceiveOnly />
    </FormDialog>
  );
}

function termsOf(offer: FolderOffer): string {
  if (offer.encrypted) return "encrypted backup";
  return offer.upgrade ? "adds write access to a folder that is here" : dotted(offer.read_only ? "read-only" : "read-write", offerSize(offer));
}

export const Offers = ({ all }: { all: readonly FolderOffer[] }): VNode => (
  <section class="folder-offers">
    <header>
      <h3>Shared with you</h3>
      {all.length > 1 && <Button name="accept-all" class="small" onClick={() => open(<AcceptAll />)}>Accept all…</Button>}
    </header>
    <div class="list">
      {all.map((offer) => (
        <article key={offer.id} class="item" data-folder-offer={offer.id}>
          <header>
            <strong class="peer name">{folderName(offer)}</strong>
            <Button class="small primary accept" onClick={() => accept(offer)}>Accept…</Button>
            <Button class="small decline" onClick={() => decline(offer)}>Decline</Button>
          </header>
          <p class="numbers peer">from {nameOf(offer.from)} ({short(offer.from.id)}) · {termsOf(offer)}</p>
        </article>
      ))}
    </div>
  </section>
);
