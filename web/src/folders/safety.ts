// Texts about what a folder would lose if this device died now.

import { present } from "../clock";
import type { Folder, FolderSafety } from "../shapes";
import { ago, count, visible } from "../words";

export function copiesLine({ safety, members }: Pick<Folder, "safety" | "members">, now = present()): string {
  const backup = safety.backup_ms ? `last backup ${ago(safety.backup_ms, now)} ago` : "no complete backup yet";
  const copies = safety.copies ? count(safety.copies, "complete copy", "complete copies") : "no confirmed copy";
  const none = members.some(({ replica }) => replica?.disk?.same_disk) ? "a backup only on the same disk" : "no backup";
  return `${copies} · ${safety.has_backup ? backup : none}`;
}

export function onlyHereLine(safety: FolderSafety, now = present()): string {
  if (!safety.only_here) return "";
  const { only_here: files, only_here_since_ms: since } = safety;
  const age = since ? `${files > 1 ? ", the oldest" : ""} for ${ago(since, now)}` : "";
  return `${count(files, "file")} only on this device${age}`;
}

/** The paths that the daemon names, and how many it leaves out. */
export function onlyHerePaths(safety: FolderSafety): string[] {
  const paths = safety.only_here_paths.map((path) => visible(path, 400));
  const more = safety.only_here - paths.length;
  return more > 0 ? [...paths, `and ${more.toLocaleString("en")} more`] : paths;
}
