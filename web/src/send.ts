// Sends files to people: a letter with the ticket, which the reader's page shows as a box with a button.

import { post } from "./api";
import type { App } from "./app";
import { type Except, recipientField } from "./devices/picker";
import { formDialog, textIn } from "./dialog";
import type { Pushed, ShareBegun } from "./shapes";
import { attempt, noted, said } from "./toast";
import { nameOf, size, visible } from "./words";

interface Sent {
  name: string;
  bytes: number;
  ticket: string;
}

/** Asks who gets a shared file. The recipient of a private file is first added to its audience. */
export function askWhoGets(app: App, fileId: string, file: Sent): void {
  const row = app.store.state.files.get(fileId);
  const access = row?.audience ? "Only its recipients can download it." : "The file is public: every device with its ticket can download it.";
  const words = `The recipient gets a message with a button to download ${file.name}. ${row ? access : ""}`;
  const fields = [recipientField(app), { name: "text", label: "Message (optional)", kind: "lines", max: 10_000 } as const];
  formDialog("Send file", words, fields, "Send", async (data) => {
    const to = textIn(data, "to");
    const message = textIn(data, "text");
    if (!row?.audience) return sendFile(app, to, file, message);
    const { transfer, recipient, warning } = await post<ShareBegun>("share", { path: row.path, to });
    if (warning) noted(visible(warning, 300));
    said(`Preparing ${file.name}; keep this page open until it is sent`);
    void attempt(sendWhenShared(app, transfer, recipient ?? to, message));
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

export async function sendFile(app: App, to: string, file: Sent, message = ""): Promise<void> {
  const text = [message.trim(), `${file.name} (${size(file.bytes)})`, file.ticket].filter(Boolean).join("\n");
  const letter = await post<Pushed>("letters", { to, text });
  app.written.keep(letter.id, text);
  said(`Sent ${file.name} to ${nameOf({ id: letter.to, label: letter.label })}`);
  for (const warning of letter.warnings) noted(visible(warning, 300));
}

/** Sends a file as soon as its transfer has made the ticket. */
export async function sendWhenShared(app: App, transfer: number, to: string, message = ""): Promise<void> {
  const row = await app.store.until(({ transfers }) => {
    const row = transfers.get(transfer);
    return row && ["done", "failed", "stopped"].includes(row.phase) ? row : undefined;
  });
  const name = visible(row.name, 200);
  if (!row.ticket) return noted(`${name} was not sent; see Files`);
  await sendFile(app, to, { name, bytes: row.bytes, ticket: row.ticket }, message);
  if (app.store.state.files.get(row.file_id ?? "")?.audience === null) noted(`${name} was public already and stays public. To restrict it, remove it in Files and send it again.`);
}
