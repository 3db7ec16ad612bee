// Hands a file of the daemon's device over for sending.

import { nodes } from "../live";
import { change } from "../query";
import { noted, said } from "../ui/toast";
import { nameOf, visible } from "../words";

/** The daemon finishes even if the page is closed. */
export async function sendPath(to: string, path: string, text = ""): Promise<void> {
  const { messages } = await change("send", { to, paths: [path], text: text || null });
  for (const { message, files } of messages) {
    const file = visible(files[0]?.name, 200);
    const name = nameOf({ id: message.to, label: message.label });
    if (nodes.value.get(message.to)?.state === "alive") said(`Sent ${file} to ${name}`);
    else noted(`${file} waits for ${name}, which is offline`);
    for (const warning of message.warnings) noted(visible(warning, 300));
  }
}
