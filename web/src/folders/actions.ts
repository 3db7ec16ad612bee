// What a user can do with a synced folder. Each action calls `changed` when the daemon has answered.

import { post } from "../api";
import { browseButton } from "../browse";
import { confirmed, type Field, formDialog, sheet, textIn } from "../dialog";
import { h } from "../dom";
import { failureOf } from "../failure";
import { call, read } from "../operations";
import { withReplicas } from "../replicas/load";
import type { Folder, FolderFix, FolderResult, FolderWaited } from "../shapes";
import { attempt, failed, said } from "../toast";
import { count, size, visible } from "../words";
import { openHistory } from "./load";
import { sentences } from "./words";

export type Action = (folder: Folder, changed: () => void) => unknown;

const WAIT_MS = 60_000;

export const RECEIVE_ONLY: Field = { name: "receive_only", label: "Receive only: do not send changes made here", kind: "check" };
const CONFIRM_DELETES: Field = { name: "confirm_deletes", label: "Hold mass deletions and rewrites until they are confirmed", kind: "check" };
const GITIGNORE: Field = { name: "gitignore", label: "Also ignore what .gitignore files name", kind: "check" };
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

/** Asks with the consequences that the daemon names. Returns its preview if the user agrees. */
async function agreed<Preview extends { consequences?: string[] }>(title: string, action: string, request: Promise<Preview>, lead = ""): Promise<Preview | undefined> {
  const preview = await request.catch(failed);
  if (!preview) return undefined;
  const words = [lead, ...sentences(preview.consequences)].join(" ").trim();
  return (await confirmed(title, words || "No file changes.", action)) ? preview : undefined;
}

const confirm: Action = async ({ name, path: folder }, changed) => {
  const preview = await agreed(`Confirm the changes in ${visible(name, 80)}?`, "Apply on all devices", call("folders/confirm", { folder, dry_run: true }));
  if (preview) await control("confirm", { folder, shown: preview.consequences ?? [] }, changed, (done) => `Confirmed ${count(done.count, "change")}`);
};

const revert: Action = async ({ name, path: folder }, changed) => {
  const preview = await agreed(`Revert ${visible(name, 80)}?`, "Revert", call("folders/revert", { folder, dry_run: true }));
  if (preview) await control("revert", { folder, shown: preview.changes, shown_count: preview.count }, changed, (done) => `Reverting ${count(done.count, "local change")}`);
};

export const purge: Action = async ({ name, path: folder }, changed) => {
  const preview = await agreed(`Purge the history of ${visible(name, 80)}?`, "Purge", call("folders/purge", { folder, dry_run: true }));
  if (preview) await control("purge", { folder }, changed, (done) => `Purged ${count(done.count, "version")} (${size(done.bytes)})`);
};

export const leave: Action = async ({ name, path: folder }, changed) => {
  const lead = "This device stops syncing the folder. Its files stay here.";
  const preview = await agreed(`Remove ${visible(name, 80)} from kith?`, "Remove", call("folders/leave", { folder, dry_run: true }), lead);
  if (preview) await control("leave", { folder }, changed, () => `Removed ${visible(name, 80)}; its files were kept`);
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

export const options: Action = async (folder, changed) => {
  const { switches } = (await attempt(read("folders/switches", { folder: folder.path }))) ?? {};
  if (!switches) return;
  const fields: Field[] = [
    ...switches.map(({ name, about, on }): Field => ({ name, label: about, kind: "check", checked: on })),
    { name: "history_max", label: "History limit, such as 20 GiB; 0 for a tenth of the disk", hint: `unchanged: ${size(folder.history.max_bytes)}` },
  ];
  formDialog(`Settings of ${nameOf(folder)}`, "These settings apply to this device, unless they say otherwise.", fields, "Save", async (data) => {
    const switched = switches.filter(({ name, on }) => data.has(name) !== on).map(({ name, on }) => [name, !on] as const);
    await call("folders/set", { folder: folder.path, ...Object.fromEntries(switched), history_max_bytes: textIn(data, "history_max") || null });
    changed();
  }, "folder settings");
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
