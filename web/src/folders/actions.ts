// What a user can do with a synced folder. Each action calls `changed` when the daemon has answered.

import { post } from "../api";
import { browseButton } from "../browse";
import { confirmed, type Field, formDialog, sheet, textIn } from "../dialog";
import { h } from "../dom";
import { failureOf } from "../failure";
import { call } from "../operations";
import { withReplicas } from "../replicas/load";
import type { Folder, FolderFix, FolderResult, FolderWaited, Reverted } from "../shapes";
import { attempt, failed, said } from "../toast";
import { capitalized, count, size, visible } from "../words";
import { openHistory } from "./load";
import { revertLine } from "./words";

export type Action = (folder: Folder, changed: () => void) => unknown;

const WAIT_MS = 60_000;

export const RECEIVE_ONLY: Field = { name: "receive_only", label: "Receive only: do not send changes made here", kind: "check" };
const CONFIRM_DELETES: Field = { name: "confirm_deletes", label: "Hold mass deletions and rewrites until they are confirmed", kind: "check" };
const GITIGNORE: Field = { name: "gitignore", label: "Also ignore what .gitignore files name", kind: "check" };
const IGNORE_LITTER: Field = { name: "ignore_litter", label: "Ignore .DS_Store, Thumbs.db, editor locks and similar files", kind: "check" };
const SWITCHES = ["confirm_deletes", "gitignore", "ignore_litter"] as const;
export const FOLDER_OPTIONS = [RECEIVE_ONLY, CONFIRM_DELETES];

const nameOf = (folder: Folder): string => visible(folder.name, 80);

async function control(route: string, body: object, changed: () => void, words: (done: FolderResult) => string): Promise<void> {
  await attempt(post<FolderResult>(`folders/${route}`, body), words);
  changed();
}

/** An action that needs no input. */
const simple = (route: string, done: string): Action => (folder, changed) =>
  control(route, { folder: folder.path }, changed, () => `${nameOf(folder)}: ${done}`);

export const pause = simple("pause", "paused");
export const resume = simple("resume", "resumed");
export const rescan = simple("rescan", "scanned");
const dismiss = simple("dismiss", "alerts dismissed");

const confirm: Action = async (folder, changed) => {
  const isConfirmed = folder.stopped === "root_missing"
    ? confirmed(`Delete all files of ${nameOf(folder)}?`, "The folder's directory is missing here. All its files will be deleted on all devices.", "Delete on all devices")
    : confirmed(`Confirm the changes in ${nameOf(folder)}?`, `${count(folder.local_changes, "held change")}, including deletions, will be applied on all devices.`, "Confirm");
  if (!(await isConfirmed)) return;
  await control("confirm", { folder: folder.path }, changed, (done) => `Confirmed ${count(done.count, "change")}`);
};

const revert: Action = async (folder, changed) => {
  const plan = await post<Reverted>("folders/revert", { folder: folder.path, dry_run: true }).catch(failed);
  if (!plan) return;
  const words = `This discards ${revertLine(plan)}. The other devices' files are downloaded, and local files go to the history.`;
  if (!(await confirmed(`Revert ${nameOf(folder)}?`, words, "Revert"))) return;
  const ask = { folder: folder.path, shown: plan.changes, shown_count: plan.count };
  await attempt(post<Reverted>("folders/revert", ask), (done) => `Reverting ${revertLine(done)}`);
  changed();
};

export const purge: Action = async (folder, changed) => {
  const words = `All stored versions on this device (${size(folder.history.bytes)}) are deleted, including deleted files. This cannot be undone.`;
  if (!(await confirmed(`Purge the history of ${nameOf(folder)}?`, words, "Purge"))) return;
  await control("purge", { folder: folder.path }, changed, (done) => `Purged ${count(done.count, "version")} (${size(done.bytes)})`);
};

export const leave: Action = async (folder, changed) => {
  const preview = await call("folders/leave", { folder: folder.path, dry_run: true }).catch(failed);
  if (!preview) return;
  const consequences = preview.consequences.map((line) => `${capitalized(visible(line, 600))}.`);
  const words = ["This device stops syncing the folder. Its files stay here.", ...consequences].join(" ");
  if (!(await confirmed(`Remove ${nameOf(folder)} from kith?`, words, "Remove"))) return;
  await control("leave", { folder: folder.path }, changed, () => `Removed ${nameOf(folder)}; its files were kept`);
};

export const include = (path: string, changed: () => void): Promise<void> =>
  control("include", { path }, changed, () => `${visible(path, 200)} is synced again`);

export function addFolder(changed: () => void): void {
  const path = { name: "path", label: "Path", hint: "~/notes", required: true, max: 4096, beside: browseButton({ title: "Choose a folder", folders: true }) };
  formDialog("Add a folder", "Its files stay where they are. You can then share it with your other devices.", [path, ...FOLDER_OPTIONS, GITIGNORE], "Add", async (data) => {
    const options = { receive_only: data.has("receive_only"), confirm_deletes: data.has("confirm_deletes"), gitignore: data.has("gitignore") };
    await post("folders", { path: textIn(data, "path"), ...options, create: false });
    said("Folder added");
    changed();
  });
}

export const move: Action = (folder, changed) => {
  const words = "The directory is moved there. If you have already moved or copied it, the folder uses that copy.";
  const fields = [{ name: "to", label: "New directory", hint: "~/notes", required: true, max: 4096, beside: browseButton({ title: "Choose a directory", folders: true }) }];
  formDialog(`Move ${nameOf(folder)}`, words, fields, "Move", async (data) => {
    const done = await post<FolderResult>("folders/move", { folder: folder.path, to: String(data.get("to")).trim() });
    said(`${nameOf(folder)} is now in ${visible(done.path, 200)}`);
    changed();
  }, "move folder");
};

export const options: Action = (folder, changed) => {
  const fields = [
    CONFIRM_DELETES,
    GITIGNORE,
    IGNORE_LITTER,
    { name: "history_max", label: "History limit, such as 20 GiB; 0 for a tenth of the disk", hint: `unchanged: ${size(folder.history.max_bytes)}` },
  ];
  const dialog = formDialog(`Settings of ${nameOf(folder)}`, "These settings apply to this device only.", fields, "Save", async (data) => {
    const limit = textIn(data, "history_max");
    const cap = limit ? { history_max_bytes: limit } : {};
    const switched = SWITCHES.filter((name) => name === "confirm_deletes" || data.has(name) !== folder[name]);
    await post<FolderResult>("folders/set", { folder: folder.path, ...Object.fromEntries(switched.map((name) => [name, data.has(name)])), ...cap });
    changed();
  }, "folder settings");
  for (const name of SWITCHES) (dialog.querySelector(`[name=${name}]`) as HTMLInputElement).checked = folder[name];
};

export const wait: Action = async (folder, changed) => {
  const result = h("div", { class: "result", role: "status" }, "Scanning, then waiting for the other devices…");
  sheet(`Check the sync of ${nameOf(folder)}`, result);
  try {
    const { synced, folders } = await post<FolderWaited>("folders/wait", { folder: folder.path, timeout_ms: WAIT_MS });
    const success = folder.receive_only ? "This device has received every change." : "Every change is on the other devices' disks.";
    const lines = folders.flatMap((one) => [...one.pending, ...one.warnings.map((warning) => `Warning: ${warning}`)]);
    result.replaceChildren(
      h("p", {}, synced ? success : "Not synced after a minute. Syncing continues."),
      h("ul", { class: "sources" }, ...lines.map((line) => h("li", {}, visible(line, 600)))));
  } catch (error) {
    result.replaceChildren(failureOf(error));
  }
  changed();
};

/** The action of a remedy that the daemon proposes; none if this page does not know it, or cannot run it. */
export function actionOf({ action, path, at_ms: atMs, removed }: FolderFix): Action | undefined {
  if (action === "include") return path ? (_, changed) => include(path, changed) : undefined;
  if (action === "restore" && removed) return (folder, changed) => openHistory(folder, changed, { removed });
  if (action === "restore") return (folder, changed) => openHistory(folder, changed, typeof atMs === "number" ? { atMs } : {});
  if (action === "keep_removed" || action === "discard_removed") return (folder, changed) => withReplicas((views) => views.settleRemoved(folder, action, changed));
  return { confirm, revert, move, dismiss, purge, resume, on_replica: undefined, command: undefined, other: undefined }[action];
}
