// Sends files and folder tickets to other devices.

import { post } from "./api";
import type { App } from "./app";
import { type Except, recipientField } from "./devices/picker";
import { formDialog, textIn } from "./dialog";
import { call } from "./operations";
import type { File as KnownFile, Pushed } from "./shapes";
import { attempt, noted, said } from "./toast";
import { nameOf, visible } from "./words";

/** Asks who else gets a file that is shared. */
export function askWhoGets(app: App, { name, path, audience }: Pick<KnownFile, "name" | "path" | "audience">): void {
  const access = audience ? "Only its recipients can download it." : "The file is public: every device with its ticket can download it.";
  const words = `The recipient gets a message with a button to download ${name}. ${access}`;
  const fields = [recipientField(app), { name: "text", label: "Message (optional)", kind: "lines", max: 10_000 } as const];
  formDialog("Send file", words, fields, "Send", async (data) => {
    said(`Preparing ${name}`);
    void attempt(sendPath(app, textIn(data, "to"), path, textIn(data, "text")));
  });
}

/** Asks who may take part in a folder. */
export function askWhoJoins(app: App, { name, ticket }: { name: string; ticket: string }, except: Except): void {
  const words = `Sends an invitation to join ${name}. Anyone with its ticket can read and change everything in the folder.`;
  formDialog("Send ticket", words, [recipientField(app, except)], "Send", async (data) => {
    const text = `Folder ${name}\n${ticket}`;
    const letter = await post<Pushed>("letters", { to: String(data.get("to")).trim(), text });
    app.written.keep(letter.id, text);
    said(`Invited ${nameOf({ id: letter.to, label: letter.label })} to ${name}`);
    for (const warning of letter.warnings) noted(visible(warning, 300));
  });
}

/** Hands a file of the daemon's device over for sending. The daemon finishes even if the page is closed. */
export async function sendPath(app: App, to: string, path: string, words = ""): Promise<void> {
  const { messages } = await call("send", { to, paths: [path], ...(words && { text: words }) });
  for (const { message, text, files } of messages) {
    app.written.keep(message.id, text);
    said(`Sent ${visible(files[0]?.name, 200)} to ${nameOf({ id: message.to, label: message.label })}`);
    for (const warning of message.warnings) noted(visible(warning, 300));
  }
}
