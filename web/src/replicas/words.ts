// Texts about backups, and the results of actions on them.

import { folderName } from "../folders/words";
import type { Folder, FolderMember, MemberProgress, MountedDisk, ReplicaAction, ReplicaResult } from "../shapes";
import type { Advice } from "../ui/parts";
import { count, nameOf, size, visible } from "../words";

const DONE: Partial<Record<ReplicaAction, string>> = {
  rekey: "new data gets a new key. The backup recovery code is unchanged.",
  keep_removed: "the changes are applied.",
  discard_removed: "the changes are in its history only.",
};

export const backupName = (folder: Folder, replica: FolderMember): string => `${folderName(folder)} on ${nameOf(replica)}`;

export function resultLines(result: ReplicaResult, action: ReplicaAction): Advice[] {
  const { error, verified } = result;
  const name = nameOf(result);
  if (error) return [{ text: `Failed on ${name}: ${visible(error, 600)}`, warning: true }];
  if (result.recovery_code) return [{ text: `${name}: new data gets a new key, which only the new backup recovery code opens.` }];
  if (!verified) return [{ text: `${name}: ${DONE[action]}` }];
  const { files, bytes, decrypted, repaired, lost, lost_paths: paths, missing } = verified;
  const damage = [
    verified.log_repaired && "Repaired its list of files.",
    repaired > 0 && `Repaired ${count(repaired, "file")}.`,
    lost > 0 && `Could not repair ${count(lost, "file")}: ${paths.map((path) => visible(path, 200)).join(", ")}${lost > paths.length ? " and others" : ""}`,
    lost === 0 && missing > 0 && `Old versions lack ${count(missing, "item")}, which cannot be repaired.`,
  ].flatMap((text) => (text ? [{ text, warning: true }] : []));
  return [{ text: `Checked ${count(files, "file")} (${size(bytes)}), decrypted ${size(decrypted)}.${damage.length ? "" : " No damage."}` }, ...damage];
}

/** What the copy on a device that syncs the folder is worth as a backup. */
export function syncedCopyAdvice(member: Pick<MemberProgress, "id" | "label" | "partial">): Advice[] {
  const name = nameOf(member);
  return [
    { text: `${name} already syncs ${member.partial ? "a part of " : ""}this folder. That copy protects against losing a device, but it follows deletions and is readable there. For an encrypted backup, choose another device.`, warning: true },
    { text: `To let its history hold more deleted and changed files, run on ${name}:`, command: "kith folder set NAME --history-max SIZE" },
  ];
}

/** A disk as a choice for a backup. */
export const diskLine = ({ path, free_bytes: free }: MountedDisk): string =>
  `${visible(path, 200)} (${typeof free === "number" ? `${size(free)} free` : "network"})`;
