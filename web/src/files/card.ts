// The card of a file: who sent or gets it, where it is, and its actions.

import { forget, resume } from "../actions";
import type { App } from "../app";
import { deliveryLine, receive, stateOf } from "../deliveries";
import { button, h, keyed, partOf, setAttr, setText } from "../dom";
import { menu } from "../menu";
import { fillPlace, fillReceivers } from "../panels/parts";
import { save } from "../save";
import { askWhoGets } from "../send";
import type { Delivery, FileRow } from "../shapes";
import { copy } from "../toast";
import { ago, count, nameOf, short, size, visible } from "../words";
import type { Entry } from "./entries";
import { isRunning } from "./transfers";

/** Most deliveries of a file that are shown in each direction; the latest ones. */
const DELIVERIES_MAX = 20;

export const makeCard = ({ id }: Entry): HTMLElement =>
  h("article", { class: "item file", "data-file": id },
    h("header", {}, h("strong", { class: "peer name" })),
    h("ul", { class: "deliveries incoming" }), h("ul", { class: "deliveries sent" }),
    h("p", { class: "numbers" }), h("p", { class: "place" }), h("p", { class: "problem" }), h("ul", { class: "receivers" }),
    h("div", { class: "buttons" }));

function audienceOf({ served, audience }: FileRow): string {
  if (audience?.length === 0) return "private";
  if (!served) return "not available to others";
  return audience ? `private, for ${audience.map((device) => nameOf(device)).join(", ")}` : "public, for every device";
}

const isComplete = (file: FileRow): boolean => file.pieces_held === file.pieces;

/** A sent file is not called complete, which would sound as if it had arrived. */
const factsOf = (file: FileRow, isSent: boolean): (string | false)[] => [
  isComplete(file) ? !isSent && "complete" : `${Math.floor((100 * file.pieces_held) / file.pieces)} % downloaded`,
  audienceOf(file),
  file.bytes_given > 0 && `${size(file.bytes_given)} uploaded`,
  file.holders.length > 0 && `complete on ${count(file.holders.length, "other device")}`,
];

function buttonsOf(app: App, { id, file, incoming }: Entry, name: string): HTMLElement[] {
  const isIdle = ![...app.store.state.transfers.values()].some((one) => one.file_id === id && isRunning(one));
  const waiting = incoming.findLast(({ state, removed }) => state !== "received" && !removed);
  const download = isIdle && waiting && button("Download", "small primary download", () => receive(waiting.with, waiting.message, waiting.ticket ?? ""));
  const local = !file ? [] : [
    // A private file that was received is served to nobody until it is sent on.
    (file.served || (isComplete(file) && file.audience?.length === 0)) && button("Send to…", "small send", () => askWhoGets(app, { ...file, name })),
    isComplete(file) && button("Download in browser", "small save", () => save(file.path, name)),
    !isComplete(file) && isIdle && !waiting && button("Resume", "small resume", () => resume(file.ticket, file.path, name)),
    menu(`More actions for ${name}`, [
      button("Copy ticket", "small ticket", () => copy(file.ticket, "Ticket")),
      button("Remove…", "small forget hurts", () => forget(id, name)),
    ]),
  ];
  return [download, ...local].filter((one) => one instanceof HTMLElement);
}

function fillDeliveries(card: HTMLElement, entry: Entry, direction: "sent" | "incoming"): void {
  const make = (one: Delivery): HTMLElement => h("li", { [`data-${direction}`]: one.with }, h("span", { class: "pill" }), h("span", { class: "peer" }));
  keyed(partOf(card, `.${direction}`), entry[direction].slice(-DELIVERIES_MAX), (one) => one.with + one.message, make, (item, one) => {
    setText(partOf(item, ".pill"), stateOf(one));
    setAttr(partOf(item, ".pill"), "data-kind", stateOf(one));
    setText(partOf(item, ".peer"), `${deliveryLine(one, direction)} · sent ${ago(one.at_ms)} ago`);
  });
}

export function fillCard(app: App, card: HTMLElement, entry: Entry): void {
  const { file } = entry;
  const name = visible(entry.name, 80) || short(entry.id);
  setText(partOf(card, ".name"), name);
  fillDeliveries(card, entry, "incoming");
  fillDeliveries(card, entry, "sent");
  setText(partOf(card, ".numbers"), [size(entry.bytes), ...(file ? factsOf(file, entry.sent.length > 0) : [])].filter(Boolean).join(" · "));
  fillPlace(partOf(card, ".place"), file?.path ?? "");
  setText(partOf(card, ".problem"), visible(file?.problem, 400));
  fillReceivers(partOf(card, ".receivers"), file?.receivers ?? []);
  // A button is kept, with its focus, until something changes that its action uses.
  const incoming = entry.incoming.map(({ message, state }) => message + state);
  const key = (one: HTMLElement): string => JSON.stringify([one.className, name, file?.path, file?.ticket, one.matches(".download") && incoming]);
  keyed(partOf(card, ".buttons"), buttonsOf(app, entry, name), key, (one) => one, () => undefined);
}
