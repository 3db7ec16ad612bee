// Joins a synced folder with its ticket.

import { post } from "./api";
import { browseButton, home } from "./browse";
import { formDialog } from "./dialog";
import { FOLDER_OPTIONS } from "./folders/actions";
import type { FolderTickets } from "./shapes";
import { said } from "./toast";
import { visible } from "./words";

/** Asks where the folder goes. `ticket` and `name` are known if they came with a letter. */
export function joinFolder({ ticket, name }: { ticket?: string; name?: string }, joined: () => void = () => undefined): void {
  const called = visible(name ?? "a folder", 80);
  const words = "Its files are downloaded to this device and kept in sync.";
  const fields = [
    ...(ticket ? [] : [{ name: "ticket", label: "Ticket", hint: "kithfolder1…", required: true, max: 2048 }]),
    { name: "path", label: "Local path (created if missing)", hint: "~/notes", required: true, max: 4096, beside: browseButton({ title: "Choose a folder", folders: true }) },
    ...FOLDER_OPTIONS,
  ];
  const dialog = formDialog(`Join ${called}`, words, fields, "Join", async (data) => {
    const path = String(data.get("path")).trim();
    await post<FolderTickets>("folders", { path, ticket: ticket ?? String(data.get("ticket")).trim(), receive_only: data.get("receive_only") !== null, confirm_deletes: data.get("confirm_deletes") !== null });
    said(`Joined. Syncing to ${visible(path, 200)}`);
    joined();
  }, "join folder");
  const input = dialog.querySelector("[name=path]") as HTMLInputElement;
  // Only a proposal: without it, the user types the path.
  if (name) void home().then((at) => (input.value ||= `${at}/${name}`), () => undefined);
}
