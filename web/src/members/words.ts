// Texts about the member list. All text of peers goes through `visible`.

import { present } from "../clock";
import type { Invitation, IssuedInvitation, ListState, Member, Members, RemovedMember } from "../shapes";
import type { Advice } from "../ui/parts";
import { ago, count, dotted, short, time, visible } from "../words";

const NAMES_MAX = 20;

export const LIST_STATES: Partial<Record<ListState, string>> = {
  confirmed: "enforces the list",
  pending: "updating",
  offline: "gets the member list when it returns",
  "not-accepted": "list not accepted",
};

export function names(all: readonly string[]): string {
  const shown = all.slice(0, NAMES_MAX).map((name) => visible(name)).join(", ");
  return all.length > NAMES_MAX ? `${shown} and ${all.length - NAMES_MAX} more` : shown;
}

const inState = (members: readonly Member[], state: ListState): string =>
  names(members.filter((member) => member.state === state).map((member) => member.name));

const given = (all: (Advice | false | "")[]): Advice[] => all.filter((one): one is Advice => Boolean(one));

export const adminNames = ({ members }: Members): string =>
  names(members.filter((member) => member.role === "admin").map((member) => member.name));

export function memberFacts(member: Member, me: string, now = present()): string {
  const seen = member.last_contact_ms ? `last contact ${ago(member.last_contact_ms, now)} ago` : "never seen";
  const parts = [
    short(member.id),
    member.id === me ? "this device" : member.online ? "online" : seen,
    member.version && `version ${visible(member.version)}`,
    member.invited_by && `invited by ${visible(member.invited_by)}`,
    member.has_owner_key && "has the owner key",
  ];
  return dotted(...parts);
}

/** What to run on the members that do not enforce the list. */
export function unenforced(members: readonly Member[], list: string): Advice[] {
  const waiting = inState(members, "not-accepted");
  const text = `Not enforced on ${waiting}. There, accept the list under Devices, or run:`;
  return given([waiting && { text, command: `kith members accept ${list}`, warning: true }]);
}

/** What else a removal changes. */
function consequences(removed: RemovedMember): Advice[] {
  const name = visible(removed.name);
  const replicas = removed.need_new_code;
  const listed = (label: string, members: string[]): Advice | false => members.length > 0 && { text: `${label}: ${names(members)}.` };
  return given([
    removed.becomes_admin && { text: `This device takes over as admin, because ${name} was the last one.` },
    listed("Admission undone", removed.dropped),
    listed("Removal undone", removed.restored),
    listed(`Invited by ${name} and still members (remove any that you do not know)`, removed.invited),
    removed.revoked_invitations > 0 && { text: `${removed.dry_run ? "Revokes" : "Revoked"} ${count(removed.revoked_invitations, "open invitation")}.` },
    replicas.length > 0 && { text: `Backups on ${names(replicas)} stop until they have a new backup recovery code. On an admin that has the folder, run:`, command: "kith folder rekey NAME", warning: true },
    removed.has_owner_key && { text: `The owner key is on the disk of ${name}, and whoever reads it can undo this. Reset the member list afterwards.`, warning: true },
  ]);
}

export function removalPlan(plan: RemovedMember): Advice[] {
  const who = `${plan.was_admin ? "the admin " : ""}${visible(plan.name)} (${short(plan.id)})`;
  return [{ text: `This removes ${who} from all devices, permanently.` }, ...consequences(plan)];
}

export function removalResult(removed: RemovedMember): Advice[] {
  const { members } = removed;
  const confirmed = inState(members, "confirmed");
  const pending = inState(members, "pending");
  const offline = inState(members, "offline");
  return given([
    confirmed && { text: `Confirmed: ${confirmed}.` },
    pending && { text: `Not confirmed yet: ${pending}. Devices shows when they have.` },
    offline && { text: `Offline: ${offline}. If they have accepted the list, they learn of it from any device when they return.` },
    ...unenforced(members, removed.list),
    ...consequences(removed),
  ]);
}

export function invitationFacts({ state, uses, used_by: usedBy, expires_ms: expires, name, replaces }: IssuedInvitation): string {
  const parts = [
    `used ${usedBy.length} of ${uses ?? "unlimited"}`,
    state === "open" && (expires ? `expires ${time(expires)}` : "never expires"),
    replaces ? `replaces ${visible(replaces)}` : name && `for ${visible(name)}`,
    usedBy.length > 0 && `joined: ${names(usedBy)}`,
  ];
  return dotted(...parts);
}

/** What the user must know about an invitation. */
export const invitationNotes = ({ has_secret, reachable, known_only, private_only, terms, replacement }: Invitation): string[] => [
  terms && `Invitation ${visible(terms.id)}: ${invitationFacts(terms)}. It is shown only once.`,
  replacement?.becomes_admin && "The new device becomes an admin.",
  replacement?.keeps_old && "The old device stays a member to hand over its folders. Afterwards, run kith leave on it.",
  has_secret || terms
    ? "Anyone with this invitation can join your network. Send it only to people you trust."
    : "This network has no secret: anyone who can reach it can join, even without an invitation.",
  !reachable && "Other devices cannot reach this one. Change the setting network.controller.listen.addr.",
  reachable && private_only && "It only has private addresses, so a device elsewhere can join only if it has a public address: it then prints a command to run here. For others, turn on global discovery in the settings, or enable UPnP or PCP on the router.",
  known_only && "Only pinned devices may connect, so pin the new device here too.",
].filter((words) => typeof words === "string");
