// The dialog that shares a folder with nodes, lists who has it, and unshares it.

import { get, post } from "../api";
import type { App } from "../app";
import { confirmed, field, onSubmit, sheet, textIn } from "../dialog";
import { alertBox, h, keyed, partOf, setText } from "../dom";
import { failureOf } from "../failure";
import { Polled } from "../poll";
import { whoField } from "../send";
import type { Folder, FolderParticipant, FolderParticipants, FolderShared, OfferState, ShareOutcome } from "../shapes";
import { ago, nameOf, visible } from "../words";

const REFRESH_MS = 2000;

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

export function openSharing(app: App, folder: Folder, changed: () => void): void {
  const list = h("ul", { class: "trash participants" });
  const none = h("p", { class: "muted", hidden: true }, "Not shared with anyone yet.");
  const result = h("div", { class: "stack", role: "status" });
  const problem = alertBox();
  const button = h("button", { type: "submit", class: "primary" }, "Share");
  const form = h("form", { name: "share folder" },
    field(whoField(app, { label: "Share with, or change the access of", required: true })),
    field({ name: "read_only", label: "Read-only", kind: "check" }),
    h("div", {}, button), problem, result);
  const dialog = sheet(`Share ${visible(folder.name, 80)}`, form, h("h3", {}, "Members"), none, list);

  const path = `folders/members?folder=${encodeURIComponent(folder.path)}`;
  const show = ({ members }: FolderParticipants): void => {
    none.hidden = members.length > 0;
    const key = ({ id, label, access }: FolderParticipant): string => JSON.stringify([id, label, access]);
    keyed(list, members, key, row, (item, member) => setText(partOf(item, ".numbers"), facts(member)));
  };
  const showFailure = (error: unknown): void => problem.replaceChildren(failureOf(error));
  const change = async (route: string, body: object): Promise<void> => {
    problem.replaceChildren();
    result.replaceChildren();
    result.append(...outcomes(await post<FolderShared>(route, { folder: folder.path, ...body })));
    changed();
    show(await get(path));
  };
  const unshare = async (member: FolderParticipant): Promise<void> => {
    const words = "It no longer receives or sends changes. Files that it already has stay there.";
    if (await confirmed(`Unshare with ${nameOf(member)}?`, words, "Unshare")) await change("folders/unshare", { with: [member.id] });
  };
  const row = (member: FolderParticipant): HTMLElement =>
    h("li", { "data-participant": member.id, "data-access": member.access },
      h("strong", { class: "peer" }, nameOf(member)),
      h("span", { class: "numbers" }),
      member.access !== "excluded" && h("button", { type: "button", class: "small unshare", onclick: () => unshare(member).catch(showFailure) }, "Unshare…"));

  onSubmit(form, button, problem, async (data) => {
    await change("folders/share", { with: [textIn(data, "to")], read_only: data.has("read_only") });
    form.reset();
  });
  get<FolderParticipants>(path).then(show, showFailure);
  const polled = new Polled(path, () => dialog.open && !document.hidden, show);
  const timer = setInterval(() => polled.stale(), REFRESH_MS);
  dialog.addEventListener("close", () => clearInterval(timer));
}
