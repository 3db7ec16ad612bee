// The encrypted backups that this device stores for others.

import type { VNode } from "preact";
import { folders } from "../data";
import { folderName, storageFacts } from "../folders/words";
import { change } from "../query";
import type { FolderOffer, HostedReplica } from "../shapes";
import { PathField } from "../ui/browse";
import { confirmed, open } from "../ui/dialog";
import { Field, FormDialog, textIn } from "../ui/form";
import { Menu, MenuItem } from "../ui/menu";
import { Button, Pill } from "../ui/parts";
import { attempt, said } from "../ui/toast";
import { withUnit } from "../units";
import { capitalized, count, dotted, nameOf, size, visible } from "../words";

const DEFAULT_KEEP_S = 90 * 86_400;

const duration = (seconds: number): string => withUnit(String(seconds), "seconds");

const Policy = ({ keep_s: keep, max_bytes: max }: Pick<HostedReplica, "keep_s" | "max_bytes">): VNode => (
  <>
    <Field name="keep" label="Keep old versions for" required value={duration(keep)} />
    <Field name="max" label="Quota, such as 200 GiB" hint="none" value={withUnit(String(max ?? ""), "bytes")} />
  </>
);

const policyIn = (data: FormData): { keep_s: string; max_bytes: string } => ({ keep_s: textIn(data, "keep"), max_bytes: textIn(data, "max") || "0" });

export function acceptReplica(offer: FolderOffer): void {
  async function send(data: FormData): Promise<void> {
    await change("folders/accept", { offer: offer.id, path: textIn(data, "path"), ...policyIn(data) });
    said(`Accepted ${folderName(offer)}`);
  }
  open(
    <FormDialog title={`Accept ${folderName(offer)}`} name="accept replica" action="Accept" send={send}
      words="This device stores an encrypted backup, which it cannot read.">
      <PathField name="path" label="Directory" hint="~/Sync" proposal={`/${offer.name}`} />
      <Policy keep_s={DEFAULT_KEEP_S} />
    </FormDialog>,
  );
}

const Settings = ({ replica }: { replica: HostedReplica }): VNode => (
  <FormDialog title={`Settings of ${folderName(replica)}`} name="replica settings" action="Save"
    words="A shorter time deletes older versions for good, after a day. A full backup refuses new files."
    send={(data) => change("folders/hosted/set", { id: replica.id, ...policyIn(data) })}>
    <Policy {...(folders.value?.replicas.find(({ id }) => id === replica.id) ?? replica)} />
  </FormDialog>
);

async function leave(replica: HostedReplica): Promise<void> {
  if (!(await confirmed(`Remove ${folderName(replica)} from kith?`, "This device stops storing its changes. The directory stays.", "Remove"))) return;
  await attempt(change("folders/hosted/leave", { id: replica.id }), () => `Removed ${folderName(replica)}; its directory was kept`);
}

function troubleOf({ problem, missing, keep_s: keep, former_keep_s: former }: HostedReplica): string {
  if (problem) return capitalized(visible(problem, 400));
  if (missing) return `${count(missing, "item")} damaged or missing. Members repair current files.`;
  return former ? `Within a day, it deletes the versions older than ${duration(keep)}. Set ${duration(former)} again to keep them.` : "";
}

export function HostedCard({ replica }: { replica: HostedReplica }): VNode {
  const { problem, shared, room_bytes: room } = replica;
  const [words, tone] = problem ? ["stopped", "failed"] : shared ? ["encrypted", "neutral"] : ["unshared", "alone"];
  return (
    <article class="item folder" data-hosted={replica.id}>
      <header><strong class="peer name">{folderName(replica)}</strong><span class="state"><Pill words={words} tone={tone} /></span></header>
      <p class="place peer">{visible(replica.path, 400)}</p>
      <p class="numbers peer">{dotted(`backup from ${nameOf(replica.from)}`, ...storageFacts(replica), typeof room === "number" && `${size(room)} free`)}</p>
      <p class="problem">{troubleOf(replica)}</p>
      <div class="buttons">
        <Button class="small options" onClick={() => open(<Settings replica={replica} />)}>Settings…</Button>
        <Menu label={`More actions for ${folderName(replica)}`}><MenuItem class="leave hurts" onClick={() => leave(replica)}>Remove…</MenuItem></Menu>
      </div>
    </article>
  );
}
