// Decides what waits for the user, apart from problems. Knows neither the DOM nor the network.

import { offerSize } from "../folders/words";
import type { Conversation, Delivery, Folder, FolderOffer } from "../shapes";
import type { State } from "../store";
import { count, nameOf, size, visible } from "../words";

export type Remedy = { label: string } & (
  | { kind: "view"; view: string; query?: Record<string, string> }
  | { kind: "accept" | "decline"; offer: FolderOffer }
  | { kind: "download"; file: Delivery }
  | { kind: "ignore"; id: string }
);

export interface Item {
  kind: "unsent" | "conflict" | "offer" | "file" | "message";
  /** Tells it from the other items of its kind. */
  id: string;
  title: string;
  text: string;
  /** The conversation whose newest message stands for the text. */
  conversation?: Conversation;
  /** The safest comes first. */
  remedies: Remedy[];
}

export interface Facts {
  state: Pick<State, "files" | "transfers">;
  folders: readonly Folder[];
  offers: readonly FolderOffer[];
  conversations: readonly Conversation[];
  /** The files in received messages. */
  incoming: readonly Delivery[];
  /** The files that this device has sent, oldest first. */
  outgoing: readonly Delivery[];
  /** The IDs of the items that the user has dismissed. */
  handled: readonly string[];
}

const details = (path: string, label: string): Remedy => ({ kind: "view", view: "folders", query: { details: path }, label });

const idOf = (file: Delivery): string => file.message + file.file_id;

/** How long a file needs attention, as for `kith receive` and `kith status`. */
const RECENT_MS = 30 * 86_400_000;

const isRecent = ({ at_ms: at }: Delivery): boolean => Date.now() - at < RECENT_MS;
const isWaiting = (file: Delivery): boolean => file.state !== "received" && !!file.ticket && isRecent(file);
/** A later message may have replaced it. */
const hasFailed = (file: Delivery): boolean => file.state === "failed" && !file.superseded && isRecent(file);

export function attention({ state, folders, offers, conversations, incoming, outgoing, handled }: Facts): Item[] {
  const started = new Set([...state.transfers.values()].filter(({ phase }) => phase !== "failed").map(({ file_id }) => file_id));
  const waiting = new Map(incoming.filter(isWaiting).map((file) => [file.file_id, file]));
  return [
    ...outgoing.filter((file) => hasFailed(file) && !handled.includes(idOf(file))).map((file): Item => ({
      kind: "unsent",
      id: idOf(file),
      title: `${visible(file.name, 80)} was not received by ${nameOf({ id: file.with, label: file.label })}`,
      text: visible(file.why, 300),
      remedies: [{ kind: "view", view: "files", label: "Show files" }, { kind: "ignore", id: idOf(file), label: "Dismiss" }],
    })),
    ...folders.filter(({ conflicts }) => conflicts > 0).map(({ name, path, conflicts }): Item => ({
      kind: "conflict",
      id: path,
      title: visible(name, 80),
      text: count(conflicts, "conflicting file"),
      remedies: [details(path, "Review")],
    })),
    ...offers.map((offer): Item => ({
      kind: "offer",
      id: offer.id,
      title: visible(offer.name, 80),
      text: `${nameOf(offer.from)} wants to ${offer.encrypted ? "store an encrypted backup of this folder here" : `share this folder with you${offer.upgrade ? "" : `: ${offerSize(offer)}`}`}`,
      remedies: [{ kind: "accept", offer, label: "Accept…" }, { kind: "decline", offer, label: "Decline" }],
    })),
    ...[...waiting.values()].filter(({ file_id: id }) => !state.files.has(id) && !started.has(id) && !handled.includes(id)).map((file): Item => ({
      kind: "file",
      id: file.file_id,
      title: `File from ${nameOf({ id: file.with, label: file.label })}`,
      text: visible(file.name, 200),
      remedies: [{ kind: "download", file, label: `Download ${size(file.bytes)}` }, { kind: "ignore", id: file.file_id, label: "Dismiss" }],
    })),
    ...conversations.filter(({ unread }) => unread > 0).map((conversation): Item => ({
      kind: "message",
      id: conversation.with,
      title: `${count(conversation.unread, "unread message")} from ${nameOf({ id: conversation.with, label: conversation.label })}`,
      text: "",
      conversation,
      remedies: [{ kind: "view", view: "letters", query: { with: conversation.with }, label: "Read" }],
    })),
  ];
}
