// What a member of a folder can do with its encrypted replicas.

import type { App } from "../app";
import { recipientField } from "../devices/picker";
import { confirmed, field, formDialog, onSubmit, sheet, textIn } from "../dialog";
import { alertBox, h, muted } from "../dom";
import { adviceBox } from "../members/parts";
import { call } from "../operations";
import type { Folder, FolderMember, ReplicaAction } from "../shapes";
import { noted } from "../toast";
import { nameOf, visible } from "../words";
import { showCode } from "./code";
import { resultLines } from "./words";

const ACTIONS: [ReplicaAction, string][] = [
  ["verify", "Verify, and decrypt a sample"],
  ["verify_all", "Verify, and decrypt all files"],
  ["rekey", "Encrypt new data with a new key"],
  ["new_code", "Make a new key and a new recovery code"],
];

const titleOf = (folder: Folder, replica: FolderMember): string => `${visible(folder.name, 80)} on ${nameOf(replica)}`;

async function control(folder: Folder, action: ReplicaAction, on: string | null): Promise<HTMLElement[]> {
  const { replicas } = await call("folders/replicas", { folder: folder.path, action, on });
  for (const replica of replicas) if (replica.recovery_code) showCode(replica.recovery_code, titleOf(folder, replica));
  return replicas.flatMap((replica) => resultLines(replica, action)).map(adviceBox);
}

export function addReplica(app: App, folder: Folder, changed: () => void): void {
  const words = `The device stores ${visible(folder.name, 80)} and its history without being able to read them. It can never get this folder in plain text, and gets only the ports that are offered to it by name.`;
  // A replica stays a choice, because it may just have been unshared to get a new code.
  const readers = folder.members?.filter((member) => !member.replica);
  formDialog("Add an encrypted replica (unaudited)", words, [{ ...recipientField(app, readers), label: "Device" }], "Add", async (data) => {
    const { nodes } = await call("folders/share", { folder: folder.path, with: [textIn(data, "to")], encrypted: true });
    for (const node of nodes) {
      if (node.recovery_code) showCode(node.recovery_code, titleOf(folder, node));
      else noted(`${nameOf(node)} is already a replica`);
    }
    changed();
  }, "add replica");
}

export function openReplica(folder: Folder, replica: FolderMember, changed: () => void): void {
  const result = h("div", { class: "stack", role: "status" });
  const problem = alertBox();
  const button = h("button", { type: "submit", class: "primary" }, "Start");
  const form = h("form", { name: "check replica" },
    muted("Verifying uploads damaged files again. With a new key, the next edit of each file uploads it whole."),
    field({ name: "task", label: "Action", choices: ACTIONS }), h("div", {}, button), problem, result);
  onSubmit(form, button, problem, async (data) => {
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
