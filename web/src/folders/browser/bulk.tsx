// What can be done with entries of the file browser: with one in its row, or with a selection.

import type { VNode } from "preact";
import { save, saveArchive } from "../../files/save";
import type { Folder } from "../../shapes";
import { Button } from "../../ui/parts";
import { noted } from "../../ui/toast";
import { count, visible } from "../../words";
import { resolveAll } from "../conflict";
import { download, readable } from "../content";
import { free, keep } from "../paths";
import { openRestore } from "../restoring";
import { type Entry, pathOf, type Place } from "./listing";

/** Most files that a browser is asked to download one by one. */
const SINGLES_MAX = 50;

export interface Scope {
  place: Place;
  folder: Folder;
}

const isOnDisk = (entry: Entry): boolean => entry.era === "now" && entry.here === "all";

export const canDownload = (entry: Entry): boolean => entry.kind === "file" || (entry.kind === "directory" && isOnDisk(entry));

export const canKeep = (entry: Entry): boolean => entry.era === "now" && entry.sync !== "ignored" && entry.sync !== "included";

/** An exclusion may keep a file private, so a selection never ends one. */
const isOnDemand = (entry: Entry): boolean => canKeep(entry) && entry.era === "now" && entry.sync !== "excluded";

export const canFree = (entry: Entry, folder: Folder): boolean =>
  entry.era === "now" && entry.sync !== "ignored" && entry.sync !== "excluded" && entry.here_bytes > 0 && folder.members.length > 0;

const nameOf = (entries: readonly Entry[]): string => (entries.length === 1 ? visible(entries[0]?.relative, 200) : count(entries.length, "item"));

/** What is on this disk comes as one archive. Files of other devices or times come one by one. */
export function downloadAll({ place }: Scope, entries: readonly Entry[]): void {
  const local = entries.filter(isOnDisk).map(({ relative }) => pathOf(place, relative));
  const others = entries.filter((entry) => !isOnDisk(entry) && canDownload(entry)).slice(0, SINGLES_MAX);
  const leftOut = entries.length - local.length - others.length;
  const remedy = entries.some((entry) => entry.era === "now" && !isOnDisk(entry)) ? "Keep them here first" : "Restore them first";
  if (leftOut > 0) noted(`The download lacks ${count(leftOut, "item")}. ${remedy}: from elsewhere, it takes up to ${SINGLES_MAX} files and no directories.`);
  if (local.length === 1 && entries.find(isOnDisk)?.kind === "file") void save(local[0] as string, nameOf(entries));
  else if (local.length === 1) void saveArchive(local[0] as string);
  else if (local.length > 1) void saveArchive(pathOf(place, place.search ? "" : place.dir), local);
  if (others.length > 0) void download(place.folder, others.map((entry) => readable(pathOf(place, entry.relative), entry)));
}

export const restorePaths = (place: Place, paths: string[], name: string): void =>
  openRestore({ root: place.folder, paths, name, atMs: Number(place.at) || null });

/** `isAll` says that these are all entries of the directory. */
export function BulkActions({ entries, isAll, ...scope }: Scope & { entries: readonly Entry[]; isAll: boolean }): VNode {
  const { place, folder } = scope;
  /** A button for the entries that fit it. A whole directory takes one path, and one rule. */
  function action(name: string, words: string, fits: (entry: Entry) => boolean, act: (paths: string[], name: string) => unknown): VNode | false {
    const some = entries.filter(fits);
    const paths = (): string[] => (isAll && some.length === entries.length ? [place.dir] : some.map(({ relative }) => relative)).map((one) => pathOf(place, one));
    return some.length > 0 && <Button name={name} class="small" onClick={() => act(paths(), nameOf(some))}>{words}</Button>;
  }
  const mayConflict = (entry: Entry): boolean => entry.era === "now" && (entry.conflict || (entry.kind === "directory" && folder.conflicts > 0));
  const get = (): unknown => (isAll && entries.length > 1 && entries.every(isOnDisk) ? saveArchive(pathOf(place, place.dir)) : downloadAll(scope, entries));
  return (
    <>
      <Button name="download-selected" class="small" onClick={get}>Download</Button>
      {action("restore-selected", "Restore…", ({ era }) => era !== "now", (paths, name) => restorePaths(place, paths, name))}
      {action("keep-selected", "Keep here", isOnDemand, keep)}
      {action("free-selected", "Free…", (entry) => canFree(entry, folder), free)}
      {action("resolve-selected", "Resolve…", mayConflict, (paths) => resolveAll(place.folder, paths))}
    </>
  );
}
