// The newest message of a conversation, in one short line.

import type { VNode } from "preact";
import { read } from "../operations";
import { useQuery } from "../query";
import type { Conversation, Exchanged } from "../shapes";
import { parseTickets } from "../tickets";
import { visible } from "../words";

const CHARACTERS_MAX = 140;
/** A preview looks at this many characters of a message, which may have a million. */
const PREVIEWED_MAX = 4000;

/** Marks nothing as read. The text lacks its tickets, and is empty for an unknown sender. */
export async function newestOf(who: string): Promise<{ message: Exchanged | undefined; text: string }> {
  const message = (await read("conversation/{who}", { who, limit: 1 })).letters.at(-1);
  const [split] = await parseTickets(message?.text && !message.request ? [message.text.slice(0, PREVIEWED_MAX)] : []);
  const stand = split?.files.length ? "File" : split?.folders.length ? "Shared folder" : "";
  return { message, text: visible(split?.rest.replaceAll(/\s+/g, " ") || stand, CHARACTERS_MAX) };
}

export function Newest({ conversation: { with: who, received, sent, last_ms: at } }: { conversation: Conversation }): VNode {
  const { message, text } = useQuery([who, received, sent, at], () => newestOf(who), () => null).value ?? {};
  return <>{message?.sent && text && "You: "}{text}</>;
}
