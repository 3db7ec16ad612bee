// The dialog that shares a folder with nodes, lists who has it, and unshares it.

import { get, Refused } from "../api";
import type { App } from "../app";
import { deviceBoxes } from "../devices/picker";
import { confirmed, field, type Field, formDialog, onSubmit, sheet } from "../dialog";
import { alertBox, button, h, keyed, muted, partOf, setText } from "../dom";
import { failureOf } from "../failure";
import { call, read } from "../operations";
import { Polled } from "../poll";
import { askWhoJoins } from "../send";
import type { AskShareFolder, Folder, FolderMember, FolderParticipant, FolderParticipants, FolderShared, OfferState, ShareOutcome } from "../shapes";
import { attempt, copy, noted } from "../toast";
import { ago, byName, nameOf, visible } from "../words";
import { previewButton } from "./paths";

const REFRESH_MS = 2000;
const READ_ONLY: Field = { name: "read_only", label: "Read-only", kind: "check" };

const OFFER_STATES: Record<OfferState, string> = {
  queued: "offer not delivered yet",
  offered: "offered",
  full: "has too many offers",
  accepted: "accepted",
  declined: "declined",
};

const OUTCOMES: Record<ShareOutcome, string> = {
  offered: "was offered the folder and can accept it on its dashboard.",
  member: "has the folder, with the access that you chose.",
  withdrawn: "is no longer offered the folder.",
  excluded: "is excluded. Files that it already has stay there.",
  ended: "gets no more changes. The backup there stays.",
};

function facts({ access, presence, offer, last_contact_ms: contact }: FolderParticipant): string {
  const state = presence ?? (offer && OFFER_STATES[offer]);
  const seen = presence === "offline" && contact && `last contact ${ago(contact)} ago`;
  return [access.replace("_", "-"), state, seen].filter(Boolean).join(" · ");
}

function outcomes({ nodes }: FolderShared): HTMLElement[] {
  return nodes.flatMap((node) => [
    h("p", { class: "peer" }, `${nameOf(node)} ${OUTCOMES[node.outcome]}`),
    ...(node.warning ? [h("p", { class: "advice warning" }, `A key that it has already received still works: ${visible(node.warning, 400)}`)] : []),
  ]);
}

/** Asks before a device that stores an encrypted backup gets a readable folder. Returns null if the user declines. */
async function share(request: AskShareFolder, names: string[]): Promise<FolderShared | null> {
  try {
    return await call("folders/share", request);
  } catch (error) {
    if (!(error instanceof Refused && error.problem.needs === "plain")) throw error;
  }
  const words = `${names.length === 1 ? names[0] : "At least one of them"} stores an encrypted backup of another folder, which stays unreadable. To keep this folder unreadable too, use “Back up…” instead.`;
  return (await confirmed(`Let ${names.join(", ")} read this folder?`, words, "Share readable")) ? call("folders/share", { ...request, plain: true }) : null;
}

const replicasOf = ({ members }: Folder): FolderMember[] => members.filter((member) => member.replica);

const ticketOf = async (folder: string): Promise<string | undefined> => (await attempt(call("folders/ticket", { folder })))?.ticket;

/** Asks who gets the ticket. Replicas are left out, and so are excluded devices, which include former replicas. */
async function sendTicket(app: App, { name, path }: Folder): Promise<void> {
  const listed = await attempt(read("folders/members", { folder: path }));
  const ticket = listed && (await ticketOf(path));
  if (listed && ticket) askWhoJoins(app, { name: visible(name, 80), ticket }, listed.members.filter(({ access }) => access === "encrypted" || access === "excluded"));
}

/** Asks which folder to share with a device. */
export async function shareWithDevice(id: string, name: string): Promise<void> {
  const listed = await attempt(read("folders", {}));
  if (!listed) return;
  const allowed = listed.folders.filter((folder) => !replicasOf(folder).some((replica) => replica.id === id));
  if (allowed.length === 0) return noted("There is no folder to share yet. Add one in Folders.");
  const folders = allowed.toSorted(byName).map((folder): [string, string] => [folder.path, `${visible(folder.name, 80)} (${visible(folder.path, 200)})`]);
  const picker: Field = { name: "folder", label: "Folder", required: true, choices: [["", "Choose a folder"], ...folders] };
  formDialog(`Share a folder with ${name}`, `${name} gets an offer, and chooses where to keep the folder.`, [picker, READ_ONLY], "Share", async (data) => {
    const shared = await share({ folder: String(data.get("folder")), with: [id], read_only: data.has("read_only") }, [name]);
    if (shared) for (const line of outcomes(shared)) noted(line.textContent);
  }, "share with device");
}

export function openSharing(app: App, folder: Folder, changed: () => void): void {
  const list = h("ul", { class: "trash participants" });
  const none = h("p", { class: "muted", hidden: true }, "Not shared with anyone yet.");
  const result = h("div", { class: "stack", role: "status" });
  const problem = alertBox();
  const submit = h("button", { type: "submit", class: "primary" }, "Share");
  const tickets = h("div", { class: "filters" },
    button("Send ticket…", "send", () => {
      dialog.close();
      void sendTicket(app, folder);
    }),
    button("Copy ticket", "ticket", () => {
      dialog.close();
      void ticketOf(folder.path).then((ticket) => ticket !== undefined && copy(ticket, "Ticket"));
    }));
  const form = h("form", { name: "share folder" },
    deviceBoxes(app, "Share with, or change the access of", replicasOf(folder)),
    field(READ_ONLY),
    h("div", { class: "filters" }, submit, previewButton(folder, false)),
    problem, result);
  const dialog = sheet(`Share ${visible(folder.name, 80)}`, form, h("h3", {}, "Shared with"), none, list,
    h("hr"), muted("Or use the ticket. Anyone who has it gets the same access as this device."), tickets);

  const path = `folders/members?folder=${encodeURIComponent(folder.path)}`;
  const show = ({ members }: FolderParticipants): void => {
    none.hidden = members.length > 0;
    const key = ({ id, label, access }: FolderParticipant): string => JSON.stringify([id, label, access]);
    keyed(list, members, key, row, (item, member) => setText(partOf(item, ".numbers"), facts(member)));
  };
  const showFailure = (error: unknown): void => problem.replaceChildren(failureOf(error));
  const change = async (work: Promise<FolderShared | null>): Promise<void> => {
    problem.replaceChildren();
    result.replaceChildren();
    const done = await work;
    if (!done) return;
    result.append(...outcomes(done));
    changed();
    show(await get(path));
  };
  const unshare = async (member: FolderParticipant): Promise<void> => {
    const words = member.access === "encrypted"
      ? "It no longer stores changes. The backup recovery code still opens what it has."
      : "It no longer receives or sends changes. Files that it already has stay there.";
    if (await confirmed(`Unshare with ${nameOf(member)}?`, words, "Unshare")) await change(call("folders/unshare", { folder: folder.path, with: [member.id] }));
  };
  const row = (member: FolderParticipant): HTMLElement =>
    h("li", { "data-participant": member.id, "data-access": member.access },
      h("strong", { class: "peer" }, nameOf(member)),
      h("span", { class: "numbers" }),
      member.access !== "excluded" && h("button", { type: "button", class: "small unshare", onclick: () => unshare(member).catch(showFailure) }, "Unshare…"));

  onSubmit(form, submit, problem, async (data) => {
    if (!data.has("to")) return problem.append("Choose at least one device.");
    const ids = data.getAll("to").map(String);
    const names = ids.map((id) => nameOf(app.store.state.nodes.get(id), id));
    await change(share({ folder: folder.path, with: ids, read_only: data.has("read_only") }, names));
    form.reset();
  });
  get<FolderParticipants>(path).then(show, showFailure);
  const polled = new Polled(path, () => dialog.open && !document.hidden, show);
  const timer = setInterval(() => polled.stale(), REFRESH_MS);
  dialog.addEventListener("close", () => clearInterval(timer));
}
