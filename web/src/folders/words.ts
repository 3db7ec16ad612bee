// Texts about synced folders. All text of peers goes through `visible`.

import { present } from "../clock";
import type { Folder, FolderMember, FolderOffer, ListedEntry, MemberProgress, PathVersion, Posts, ReplicaDetails, Restored, UnaskedMember } from "../shapes";
import { withUnit } from "../units";
import { ago, capitalized, count, dayAndTime, dotted, nameOf, size, visible } from "../words";

/** Most paths that a report names. */
const PATHS_NAMED = 20;

/** The consequences that the daemon names, as sentences. */
export const sentences = (consequences: readonly string[] = []): string[] => consequences.map((line) => `${capitalized(visible(line, 600))}.`);

export const folderName = ({ name }: { name: string }): string => visible(name, 80);

/** An absolute path, relative to its folder. */
export const pathBelow = (root: string, path: string): string => visible(path.startsWith(`${root}/`) ? path.slice(root.length + 1) : path, 300);

/** Such a folder talks to no member, so it knows only whether their devices are online. */
export const isIdle = ({ paused, state }: Folder): boolean => paused || state === "missing";

/** The state of a folder, in the words of the command line. */
export function stateWords({ state, wanted, stopped, restriction, received, members, open_offers: offers }: Folder): string {
  const known = wanted === 0 && received.state;
  if ((state === "syncing" || state === "alone") && known === "incomplete") return known;
  if (state === "syncing" && known === "unknown") return known;
  if (state === "syncing") return `${wanted.toLocaleString("en")} to sync`;
  if (state === "missing" && stopped && stopped !== "root_missing") return "stopped";
  if (state === "alone" && restriction === "excluded") return "unshared";
  if (state === "alone" && members.length === 0) return offers?.length ? "offered" : "not shared";
  if (state === "alone") return members.every(({ replica }) => replica?.disk) ? "disk away" : "not connected";
  return state === "up_to_date" ? "up to date" : state;
}

/** The number and size of a folder's files. The daemon counts only those on this device. */
export function extentOf({ files, bytes, on_demand: onDemand, freed }: Pick<Folder, "files" | "bytes" | "on_demand" | "freed">): string {
  if (!onDemand && freed.length === 0) return `${count(files, "file")} · ${size(bytes)}`;
  return files === 0 ? "all files on demand" : `${count(files, "file")} (${size(bytes)}) here, others on demand`;
}

/** Local files as a percentage of files and pending changes. It is 100 only if nothing is pending. */
export const progressOf = ({ files, wanted }: Pick<Folder, "files" | "wanted">): number =>
  wanted === 0 ? 100 : Math.floor((100 * files) / (files + wanted));

/** The absolute path of a path that the user typed relative to a folder. The daemon expands `~/`. */
export function pathIn(root: string, typed: string): string {
  if (/^~?\//.test(typed)) return typed;
  return typed === "" || typed === "." ? root : `${root}/${typed}`;
}

/** The size and policy of an encrypted replica, as far as they are known. */
export const storageFacts = ({ bytes, max_bytes: max, keep_s: keep }: Pick<ReplicaDetails, "bytes" | "max_bytes" | "keep_s">): (string | false)[] =>
  [typeof bytes === "number" && size(bytes), !!max && `quota ${size(max)}`, !!keep && `keeps ${withUnit(String(keep), "seconds")}`];

/** Whether a member is online, and known to have a second copy of every change. */
export const isSettled = ({ presence, backlog, failing, differing, copy, replica }: MemberProgress): boolean =>
  presence === "online" && backlog === 0 && failing + differing === 0 && copy.state === "complete" && !replica?.disk?.same_disk;

/** A member with its presence, backlog and last contact. */
export function memberLine(member: MemberProgress, now = present()): string {
  const { backlog, replica, last_contact_ms: contact } = member;
  const outdated = member.presence === "offline" || member.presence === "connecting";
  const settled = { complete: "up to date", incomplete: "incomplete", unknown: "not known to be complete" }[member.copy.state];
  const parts = [
    replica && "encrypted backup",
    replica?.disk?.same_disk && "on the same disk, so no second copy",
    replica?.disk ? (replica.disk.attached ? "connected" : "not connected") : member.presence,
    typeof backlog !== "number" ? "backlog unknown" : backlog === 0 ? settled : `lacks ${outdated ? "up to " : ""}${count(backlog, "change")}`,
    member.failing > 0 && `cannot apply ${count(member.failing, "change")}`,
    member.differing > 0 && count(member.differing, "unpublished local change"),
    member.partial && "keeps only some paths",
    outdated && (contact ? `last contact ${ago(contact, now)} ago` : "never connected"),
    !member.writer && !replica && "read-only",
    ...(replica ? [...storageFacts(replica), replica.verified_ms ? `verified ${ago(replica.verified_ms, now)} ago` : "not verified yet"] : []),
  ];
  return `${nameOf(member)}: ${dotted(...parts)}`;
}

/** What is known about a version, without its path. */
export function versionLine(version: PathVersion): string {
  const ended = version.replaced_ms;
  const holders = version.here ? [] : version.holders.map((holder) => nameOf(holder));
  const parts = [
    version.number === 0 ? "Current version" : `Version ${version.number}`,
    `${dayAndTime(version.modified_ms)}${version.by ? `, ${visible(version.by)}` : ""}`,
    version.kind === "file" ? size(version.bytes) : version.kind,
    version.deleted && typeof ended === "number" && `deleted ${dayAndTime(ended)}`,
    holders.length > 0 && `stored on ${holders.join(", ")}`,
  ];
  return dotted(...parts);
}

export const unaskedLine = (members: FolderMember[] = []): string =>
  members.length ? `Could not ask ${members.map((member) => nameOf(member)).join(", ")}; more versions may exist there.` : "";

/** Why members have not helped. */
export const silentLine = (members: readonly UnaskedMember[]): string => members.map((member) => `${nameOf(member)} ${member.why}.`).join(" ");

/** Where an entry is, unless it is simply synced. */
export function placeWords({ here, here_bytes: bytes, holders, sync }: ListedEntry): string {
  if (here === "none") return `on ${holders.map((holder) => nameOf(holder)).join(", ")}`;
  if (here === "some") return `${size(bytes)} here`;
  return sync === "excluded" || sync === "ignored" ? `${sync}, not synced` : "";
}

/** The size of an offered folder, beside the free space in the home directory. */
export const offerSize = ({ size: told, free_bytes: free }: FolderOffer): string =>
  told ? `${told.whole ? "" : "at least "}${size(told.bytes)}${typeof free === "number" ? ` (${size(free)} free)` : ""}` : "size unknown";

/** What was excluded, and where else it is. Refusals come first, and then the paths without another copy. */
export function excludedLines(root: string, { paths }: Pick<Posts["folders/select"]["returns"], "paths">): string[] {
  const rank = ({ done }: (typeof paths)[number]): number => (done ? (done.copies?.length ?? 0) : -1);
  const lines = [...paths].sort((one, other) => rank(one) - rank(other)).slice(0, PATHS_NAMED).map(({ path, refused, done }) => {
    const members = done?.copies?.map((member) => nameOf(member)).join(", ");
    const copies = members ? `Except for ignored ones, its files are also on ${members}.` : "Keep any local files: no other device has confirmed a copy.";
    return `${visible(path.replace(`${root}/`, ""), 200)} ${refused ? `was not excluded: ${visible(refused, 300)}` : `is excluded. ${copies}`}`;
  });
  return paths.length > 1 ? [`Excluded ${paths.filter(({ done }) => done).length} of ${count(paths.length, "path")}.`, ...lines] : lines;
}

/** The result of a restore, or its plan. */
export function restoreLine(report: Restored, preview: boolean): string {
  const { restored = 1, bytes, replaced, unchanged, failed } = report;
  const parts = [
    `${preview ? "Would restore" : "Restored"} ${count(restored, "file")} (${size(bytes)}).`,
    replaced > 0 && `${count(replaced, "existing file")} ${preview ? "would go" : "went"} to the history.`,
    unchanged > 0 && `${count(unchanged, "path")} already in that state.`,
    failed > 0 && `${count(failed, "path")} cannot be restored.`,
    ...sentences([...(report.consequences ?? []), ...(report.advice ? [report.advice] : [])]),
  ];
  return parts.filter(Boolean).join(" ");
}

/** A time as the value of a `datetime-local` input, with milliseconds. */
export const localInput = (ms: number): string => new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, -1);
