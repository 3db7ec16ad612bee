// What a user can do with a whole folder.

import type { VNode } from "preact";
import { folderAt } from "../data";
import { call } from "../operations";
import { change, useRead } from "../query";
import { settleRemoved } from "../replicas/check";
import type { Folder, FolderFix } from "../shapes";
import { PathField } from "../ui/browse";
import { confirmed, open, report } from "../ui/dialog";
import { Loaded } from "../ui/failure";
import { Check, Field, FormDialog, textIn } from "../ui/form";
import { attempt, said } from "../ui/toast";
import { count, size, visible } from "../words";
import { include } from "./paths";
import { openRestore } from "./restoring";
import { folderName, sentences } from "./words";

export type Action = (folder: Folder) => unknown;

const WAIT_MS = 60_000;

/** An action that needs no input. */
const simple = (verb: "pause" | "resume" | "rescan" | "dismiss", done: string): Action => (folder) =>
  attempt(change(`folders/${verb}`, { folder: folder.path }), () => `${folderName(folder)}: ${done}`);

export const pause = simple("pause", "paused");
export const resume = simple("resume", "resumed");
export const rescan = simple("rescan", "scanned");
const dismiss = simple("dismiss", "alerts dismissed");

/** Asks with the consequences that the daemon names. Returns its preview if the user agrees. */
async function agreed<Preview extends { consequences?: string[] }>(title: string, action: string, request: Promise<Preview>, lead = ""): Promise<Preview | null> {
  const preview = await attempt(request);
  const words = [lead, ...sentences(preview?.consequences)].join(" ").trim();
  return preview && (await confirmed(title, words || "No file changes.", action)) ? preview : null;
}

const confirm: Action = async ({ name, path: folder }) => {
  const title = `Confirm the changes in ${visible(name, 80)}?`;
  const preview = await agreed(title, "Apply on all devices", call("folders/confirm", { folder, dry_run: true }));
  if (!preview) return;
  await attempt(change("folders/confirm", { folder, shown: preview.consequences ?? [] }), (done) => `Confirmed ${count(done.count, "change")}`);
};

const revert: Action = async ({ name, path: folder }) => {
  const preview = await agreed(`Revert ${visible(name, 80)}?`, "Revert", call("folders/revert", { folder, dry_run: true }));
  if (!preview) return;
  const reverted = change("folders/revert", { folder, shown: preview.changes, shown_count: preview.count });
  await attempt(reverted, (done) => `Reverting ${count(done.count, "local change")}`);
};

export const purge: Action = async ({ name, path: folder }) => {
  if (!(await agreed(`Purge the history of ${visible(name, 80)}?`, "Purge", call("folders/purge", { folder, dry_run: true })))) return;
  await attempt(change("folders/purge", { folder }), (done) => `Purged ${count(done.count, "version")} (${size(done.bytes)})`);
};

export const leave: Action = async ({ name, path: folder }) => {
  const lead = "This device stops syncing the folder. Its files stay here.";
  if (!(await agreed(`Remove ${visible(name, 80)} from kith?`, "Remove", call("folders/leave", { folder, dry_run: true }), lead))) return;
  await attempt(change("folders/leave", { folder }), () => `Removed ${visible(name, 80)}; its files were kept`);
};

export const move: Action = (folder) => {
  async function send(data: FormData): Promise<void> {
    const { path } = await change("folders/move", { folder: folder.path, to: textIn(data, "to") });
    said(`${folderName(folder)} is now in ${visible(path, 200)}`);
  }
  open(
    <FormDialog title={`Move ${folderName(folder)}`} name="move folder" action="Move" send={send}
      words="The directory is moved there. If you have already moved or copied it, the folder uses that copy.">
      <PathField name="to" label="New directory" hint="~/notes" />
    </FormDialog>,
  );
};

function Settings({ folder }: { folder: Folder }): VNode {
  const query = useRead("folders/switches", { folder: folder.path });
  const limit = (folderAt(folder.path) ?? folder).history.max_bytes;
  function send(data: FormData): Promise<unknown> {
    const switched = query.value?.switches.filter(({ name, on }) => data.has(name) !== on).map(({ name, on }) => [name, !on] as const);
    return change("folders/set", { folder: folder.path, ...Object.fromEntries(switched ?? []), history_max_bytes: textIn(data, "history_max") || null });
  }
  return (
    <FormDialog title={`Settings of ${folderName(folder)}`} name="folder settings" action="Save" send={send}
      words="These settings apply to this device, unless they say otherwise.">
      <Loaded query={query}>{({ switches }) => switches.map(({ name, about, on }) => <Check key={name} name={name} label={about} checked={on} />)}</Loaded>
      <Field name="history_max" label="History limit, such as 20 GiB; 0 for a tenth of the disk" hint={`unchanged: ${size(limit)}`} />
    </FormDialog>
  );
}

export const openSettings: Action = (folder) => open(<Settings folder={folder} />);

async function waitFor(folder: Folder): Promise<VNode> {
  const { synced, folders } = await change("folders/wait", { folder: folder.path, timeout_ms: WAIT_MS });
  const success = folder.receive_only ? "This device has received every change." : "Every change is on the other devices' disks.";
  const lines = folders.flatMap((one) => [...one.pending, ...one.warnings.map((warning) => `Warning: ${warning}`)]);
  return (
    <>
      <p>{synced ? success : "Not synced after a minute. Syncing continues."}</p>
      <ul class="sources">{lines.map((line) => <li key={line}>{visible(line, 600)}</li>)}</ul>
    </>
  );
}

export const checkSync: Action = (folder) =>
  report(`Check the sync of ${folderName(folder)}`, "Scanning, then waiting for the other devices…", waitFor(folder));

/** Runs a fix that the daemon has proposed. */
export function applyFix(folder: Folder, { action, path, at_ms: atMs, removed }: FolderFix): unknown {
  if (action === "include") return include(path ?? "");
  if (action === "restore") return openRestore({ root: folder.path, paths: [folder.path], name: folderName(folder), atMs, removed });
  if (action === "keep_removed" || action === "discard_removed") return settleRemoved(folder, action);
  return { confirm, revert, move, dismiss, purge, resume, on_replica: null, command: null, other: null }[action]?.(folder);
}
