// The dialogs that send a path of this device, download a ticket, and explain the link for phones.

import type { App } from "../app";
import { browseButton } from "../browse";
import { audienceField, recipientIn } from "../devices/picker";
import { type Field, formDialog, sheet, textIn } from "../dialog";
import { muted } from "../dom";
import { adviceBox } from "../members/parts";
import { call } from "../operations";
import { sendPath } from "../send";
import { attempt, said } from "../toast";
import { visible } from "../words";

export function sharePath(app: App): void {
  const path = { name: "path", label: "File or directory", hint: "~/film.mkv", required: true, max: 4096, beside: browseButton({ title: "Choose a file or directory" }) };
  const words = "The path is on the device that runs kith. It is not copied, so leave it unchanged until it is received.";
  formDialog("Send by path", words, [path, audienceField(app)], "Send", async (data) => {
    const to = recipientIn(data);
    if (to) void attempt(sendPath(app, to, textIn(data, "path")));
    else await call("share", { path: textIn(data, "path") });
    said(to ? "Preparing the file" : "Preparing the file and its ticket");
  }, "share");
}

export function downloadTicket(directory: string): void {
  const fields: Field[] = [
    { name: "ticket", label: "Ticket", hint: "kith1…", required: true, max: 8192 },
    { name: "out", label: "Download to (optional)", hint: visible(directory, 400), max: 4096 },
    { name: "force", label: "Overwrite an existing file", kind: "check" },
  ];
  formDialog("Download with a ticket", "The file goes to the device that runs kith. A ticket is the code that “kith share” prints.", fields, "Download", async (data) => {
    await call("get", { ticket: textIn(data, "ticket"), out: textIn(data, "out") || null, force: data.has("force") });
    said("Download started");
  }, "get");
}

export function explainPhoneLink(): void {
  sheet("Send to or from a phone",
    muted("The phone needs only a browser on the same Wi-Fi. Run one of these in a terminal, and scan the QR code. Its link works for ten minutes."),
    adviceBox({ text: "To the phone:", command: "kith share FILE --link" }),
    adviceBox({ text: "From the phone:", command: "kith receive --link" }));
}
