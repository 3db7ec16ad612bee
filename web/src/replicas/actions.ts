// What a member of a folder can do with its encrypted replicas.

import { Refused } from "../api";
import type { App } from "../app";
import { recipientField } from "../devices/picker";
import { confirmed, field, type Field, formDialog, onSubmit, sheet, textIn } from "../dialog";
import { alertBox, button, h, muted, partOf } from "../dom";
import { previewButton } from "../folders/paths";
import { memberLine } from "../folders/words";
import { adviceBox } from "../members/parts";
import { call, read } from "../operations";
import type { Folder, FolderMember, ReplicaAction } from "../shapes";
import { attempt, noted } from "../toast";
import { nameOf, visible } from "../words";
import { showCode } from "./code";
import { diskLine, resultLines, syncedCopyAdvice } from "./words";

const ACTIONS: [ReplicaAction, string][] = [
  ["verify", "Verify, and decrypt a sample"],
  ["verify_all", "Verify, and decrypt all files"],
  ["rekey", "Encrypt new data with a new key"],
  ["new_code", "Make a new key and a new backup recovery code"],
];

/** Begins the value of each choice that is a directory and no device. */
const DISK = "disk:";
const CODE: Field = { name: "code", label: "Backup recovery code", required: true };

const titleOf = (folder: Folder, replica: FolderMember): string => `${visible(folder.name, 80)} on ${nameOf(replica)}`;

async function control(folder: Folder, action: ReplicaAction, on: string | null): Promise<HTMLElement[]> {
  const { replicas } = await call("folders/replicas", { folder: folder.path, action, on });
  for (const replica of replicas) if (replica.recovery_code) showCode(replica.recovery_code, titleOf(folder, replica));
  return replicas.flatMap((replica) => resultLines(replica, action)).map(adviceBox);
}

async function toDevice(folder: Folder, id: string): Promise<void> {
  const { nodes } = await call("folders/share", { folder: folder.path, with: [id], encrypted: true });
  for (const node of nodes) {
    if (node.recovery_code) showCode(node.recovery_code, titleOf(folder, node));
    else noted(`${nameOf(node)} is already set up for this backup`);
  }
}

async function toDisk(folder: Folder, data: FormData, askForCode: () => void): Promise<void> {
  const { outcome, disk, recovery_code: code, error } =
    await call("folders/disks", { folder: folder.path, to: textIn(data, "directory"), recovery_code: textIn(data, "code") || null });
  if (!disk) {
    askForCode();
    throw new Refused({ code: "refused", what: "That directory has backups already", why: "This device does not know their backup recovery code.", try: "Enter it, or choose another directory." });
  }
  if (code) showCode(code, titleOf(folder, disk));
  else if (!error) noted(outcome === "added" ? "The backup has begun. The code of the other backups there opens it." : "The backup goes on.");
  if (error) throw new Refused({ code: "refused", what: "The backup cannot go on", why: error, try: "" });
}

/** Lists a folder's backups, and adds one. */
export function backUp(app: App, folder: Folder, changed: () => void): void {
  const { members = [] } = folder;
  const words = "The folder and its history are stored as an encrypted replica (unaudited). A disk catches up whenever it is plugged in. A device can never get this folder in plain text, and gets only the ports that are offered to it by name.";
  // A replica stays a choice, because it may just have been unshared to get a new code.
  const dialog = formDialog(`Back up ${visible(folder.name, 80)}`, words, [{ ...recipientField(app), label: "Back up to" }], "Back up", async (data) => {
    await (data.has("directory") ? toDisk(folder, data, askForCode) : toDevice(folder, textIn(data, "to")));
    changed();
  }, "back up");

  // What the choice needs: advice for a device, or the fields of a disk.
  const details = h("div", { class: "stack", role: "status" });
  const askForCode = (): void => {
    if (!details.querySelector("[name=code]")) details.append(field(CODE));
  };
  const picker = partOf(dialog, "select") as HTMLSelectElement;
  picker.options[0]?.replaceChildren("Choose a disk or a device");
  const other = h("option", { value: DISK }, "Another directory on this device…");
  picker.append(h("optgroup", { label: "Disks" }, other));
  void attempt(read("folders/disks", { path: folder.path })).then((listed) =>
    other.before(...(listed?.disks ?? []).map((disk) => h("option", { value: DISK + disk.path }, diskLine(disk)))));
  picker.addEventListener("change", () => {
    const reader = members.find(({ id, replica }) => id === picker.value && !replica);
    const directory = picker.value.startsWith(DISK) && field({ name: "directory", label: "Directory", hint: "/media/usb/kith", value: picker.value.slice(DISK.length), required: true });
    details.replaceChildren(...(directory ? [directory] : reader ? syncedCopyAdvice(reader).map(adviceBox) : []));
    partOf(dialog, "[type=submit]").toggleAttribute("disabled", reader !== undefined);
  });
  partOf(dialog, ".field").after(details, h("div", {}, previewButton(folder, true)));

  const backups = members.filter(({ replica }) => replica).map((member) =>
    h("li", {}, h("span", { class: "peer" }, memberLine(member)), button("Verify or rekey…", "small verify", () => {
      dialog.close();
      openReplica(folder, member, changed);
    })));
  if (backups.length > 0) partOf(dialog, "h2").after(h("ul", { class: "history backups" }, ...backups), h("h3", {}, "Add another backup"));
}

function openReplica(folder: Folder, replica: FolderMember, changed: () => void): void {
  const result = h("div", { class: "stack", role: "status" });
  const problem = alertBox();
  const start = h("button", { type: "submit", class: "primary" }, "Start");
  const form = h("form", { name: "check replica" },
    muted("Verifying uploads damaged files again. With a new key, the next edit of each file uploads it whole."),
    field({ name: "task", label: "Action", choices: ACTIONS }), h("div", {}, start), problem, result);
  onSubmit(form, start, problem, async (data) => {
    result.replaceChildren("Waiting for the replica…");
    result.append(...await control(folder, data.get("task") as ReplicaAction, replica.id).finally(() => result.replaceChildren()));
    changed();
  });
  sheet(titleOf(folder, replica), form);
}

export async function settleRemoved(folder: Folder, action: "keep_removed" | "discard_removed", changed: () => void): Promise<void> {
  const [verb, words] = action === "keep_removed"
    ? ["Apply", "All devices get them. If a removed device was stolen, they may be the thief's."]
    : ["Discard", "They stay in the replica's history until that expires."];
  if (!(await confirmed(`${verb} the changes of removed devices?`, words, verb))) return;
  sheet(visible(folder.name, 80), ...await control(folder, action, null));
  changed();
}
