// Files that were sent in messages: their states, and receiving them.

import { change } from "./query";
import type { Delivery } from "./shapes";
import { attempt } from "./ui/toast";
import { nameOf, visible } from "./words";

/** A file in the recipient's holding area has arrived: its download no longer needs the sender. */
export const stateOf = ({ state, held }: Pick<Delivery, "state" | "held">): Delivery["state"] | "arrived" => (state === "waiting" && held ? "arrived" : state);

/** The reason for a state, or the progress. */
export function detailOf({ state, why, bytes, bytes_done }: Pick<Delivery, "state" | "why" | "bytes" | "bytes_done">): string {
  return state === "transferring" ? `${Math.floor((100 * bytes_done) / Math.max(1, bytes))} %` : visible(why, 300);
}

/** What has become of a file, and with whom. */
export function deliveryLine(delivery: Pick<Delivery, "with" | "label" | "state" | "held" | "why" | "bytes" | "bytes_done">, direction: "sent" | "incoming"): string {
  const name = nameOf({ id: delivery.with, label: delivery.label });
  const sent = { waiting: `Waiting for ${name} to download it`, arrived: `Arrived on ${name}, so this device can be off`, transferring: `Sending to ${name}`, received: `Received by ${name}`, failed: `Not received by ${name}` };
  return [direction === "sent" ? sent[stateOf(delivery)] : `From ${name}`, detailOf(delivery)].filter(Boolean).join(": ");
}

/** Downloads a file of a received message into the download directory. */
export const receive = ({ with: from, message, ticket }: Pick<Delivery, "with" | "message" | "ticket">): Promise<unknown> =>
  attempt(change("deliveries/receive", { from, message, ticket: ticket ?? "" }), () => "Download started");
