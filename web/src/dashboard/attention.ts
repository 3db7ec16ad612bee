// Decides what needs the user's attention, and what fixes it. Knows neither the DOM nor the network.

import type { SentFile } from "../previews";
import type { Conversation, Folder, FolderFix, FolderOffer } from "../shapes";
import type { State } from "../store";
import { capitalized, count, nameOf, size, visible } from "../words";

export type Remedy = { label: string } & (
  | { kind: "view"; view: string; query?: Record<string, string> }
  | { kind: "fix"; folder: string; fix: FolderFix }
  | { kind: "accept" | "decline"; offer: FolderOffer }
  | { kind: "download" | "ignore"; file: SentFile }
);

export interface Item {
  kind: "problem" | "conflict" | "offer" | "file" | "message";
  title: string;
  text: string;
  /** The safest comes first. */
  remedies: Remedy[];
}

export interface Facts {
  state: Pick<State, "status" | "files" | "transfers">;
  folders: readonly Folder[];
  offers: readonly FolderOffer[];
  conversations: readonly Conversation[];
  /** The newest message from a device. */
  preview: (id: string) => string;
  /** Files in received messages that the user has not dismissed. */
  sent: readonly SentFile[];
}

const TEXT_MAX = 600;

/** The status reports problems as text only, so its words choose the view that helps. */
const VIEWS: [RegExp, string, string][] = [
  [/\bhook/i, "log", "Show log"],
  [/\bmember|\badmin|owner key/i, "peers", "Show devices"],
  [/\bsetting|\bconfig|restart/i, "settings", "Open settings"],
  [/\bdial|\blink|connect|\bpeer|\bport\b/i, "peers", "Show devices"],
];

function ofStatus(problem: string): Item {
  const [, view = "log", label = "Show log"] = VIEWS.find(([words]) => words.test(problem)) ?? [];
  return { kind: "problem", title: "This device", text: visible(problem, TEXT_MAX), remedies: [{ kind: "view", view, label }] };
}

const details = (path: string, label: string): Remedy => ({ kind: "view", view: "folders", query: { details: path }, label });

function problemsOf({ name, path, notices = [] }: Folder): Item[] {
  const title = visible(name, 80);
  return notices.filter((notice) => notice.problem).map(({ text, fixes }): Item => {
    const known = fixes.filter((fix) => fix.action !== "other" && fix.action !== "on_replica" && fix.action !== "command");
    const remedies = known.map((fix): Remedy => ({ kind: "fix", folder: path, fix, label: capitalized(visible(fix.effect, 80)) }));
    return { kind: "problem", title, text: capitalized(visible(text, TEXT_MAX)), remedies: remedies.length ? remedies : [details(path, "Show details")] };
  });
}

/** Problems first, then what is waiting for the user. */
export function attention({ state, folders, offers, conversations, preview, sent }: Facts): Item[] {
  // The status repeats the problems of folders, without their fixes.
  const isOfFolder = (problem: string): boolean => folders.some(({ name }) => problem.startsWith(`folder ${name}: `));
  const started = new Set([...state.transfers.values()].filter(({ phase }) => phase !== "failed").map(({ file_id }) => file_id));
  return [
    ...folders.flatMap(problemsOf),
    ...(state.status?.problems ?? []).filter((problem) => !isOfFolder(problem)).map(ofStatus),
    ...folders.filter(({ conflicts }) => conflicts > 0).map(({ name, path, conflicts }): Item => ({
      kind: "conflict",
      title: visible(name, 80),
      text: count(conflicts, "conflicting file"),
      remedies: [details(path, "Review")],
    })),
    ...offers.map((offer): Item => ({
      kind: "offer",
      title: visible(offer.name, 80),
      text: `${nameOf(offer.from)} wants to ${offer.encrypted ? "store an encrypted replica of this folder here" : "share this folder with you"}`,
      remedies: [{ kind: "accept", offer, label: "Accept…" }, { kind: "decline", offer, label: "Decline" }],
    })),
    ...sent.filter(({ file_id: id }) => !state.files.has(id) && !started.has(id)).map((file): Item => ({
      kind: "file",
      title: `File from ${nameOf({ id: file.message.from, label: file.message.label })}`,
      text: file.message.text,
      remedies: [{ kind: "download", file, label: `Download ${size(file.bytes)}` }, { kind: "ignore", file, label: "Dismiss" }],
    })),
    ...conversations.filter(({ unread }) => unread > 0).map(({ with: id, label, unread }): Item => ({
      kind: "message",
      title: `${count(unread, "unread message")} from ${nameOf({ id, label })}`,
      text: preview(id),
      remedies: [{ kind: "view", view: "letters", query: { with: id }, label: "Read" }],
    })),
  ];
}
