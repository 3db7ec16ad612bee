// Taking part in a folder of another machine.

import { post } from "./api";
import { browseButton, home } from "./browse";
import { formDialog } from "./dialog";
import type { AddedFolder } from "./shapes";
import { said } from "./toast";
import { visible } from "./words";

/** Asks where the folder goes. `ticket` and `name` are known if they came with a letter. */
export function joinFolder({ ticket, name }: { ticket?: string; name?: string }, joined: () => void = () => undefined): void {
  const called = visible(name ?? "the folder", 80);
  const words = `Its files come to this machine, and stay the same on all that take part.`;
  const fields = [
    ...(ticket ? [] : [{ name: "ticket", label: "Ticket", hint: "kithfolder1…", required: true, max: 2048 }]),
    { name: "path", label: "Where it goes; the folder is made if it is missing", hint: "/home/me/notes", required: true, max: 4096, beside: browseButton({ title: "Choose a folder", folders: true }) },
    { name: "receive_only", label: "Only receive: give no changes made here to others", kind: "check" } as const,
    { name: "confirm_deletes", label: "Hold mass deletions and rewrites until they are confirmed", kind: "check" } as const,
  ];
  const dialog = formDialog(`Take part in ${called}`, words, fields, "Take part", async (data) => {
    const path = String(data.get("path")).trim();
    await post<AddedFolder>("folders", { path, ticket: ticket ?? String(data.get("ticket")).trim(), receive_only: data.get("receive_only") !== null, confirm_deletes: data.get("confirm_deletes") !== null });
    said(`This machine takes part: the files come to ${visible(path, 200)}`);
    joined();
  }, "take part");
  const input = dialog.querySelector("[name=path]") as HTMLInputElement;
  // Only a proposal: without it, the user types the path.
  if (name) void home().then((at) => (input.value ||= `${at}/${name}`), () => undefined);
}
