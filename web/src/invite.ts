// "Add a device": the invitation as a QR code and as a line, or the address of a node.

import { encode } from "uqr";
import { connectForm } from "./actions";
import { get, post } from "./api";
import { sheet } from "./dialog";
import { h, muted, s } from "./dom";
import { failureOf } from "./failure";
import { invitationForm, InvitationList } from "./members/invitations";
import { copyable } from "./members/parts";
import { standingOf } from "./members/standing";
import { adminNames, invitationFacts } from "./members/words";
import type { Invitation, Member, Members } from "./shapes";
import { visible } from "./words";

/** Light cells around the code, which cameras need. */
const BORDER = 4;

/** The modules of the QR code. Capitals need less space, and the daemon accepts them. */
export const modulesOf = (line: string): boolean[][] => encode(line.toUpperCase(), { ecc: "L", border: BORDER }).data;

export function addMachine(): void {
  const box = h("div", { class: "invitation" }, muted("Loading…"));
  const dialog = sheet("Add a device", box, h("hr"), connectForm(() => dialog.close()));
  fill(box).catch((error) => box.replaceChildren(failureOf(error)));
}

/** Invites the successor of a machine that was reinstalled or lost. */
export function replaceMachine(member: Member): void {
  const name = visible(member.name);
  const box = h("div", { class: "invitation" });
  box.append(
    h("p", {}, `The device that joins with this invitation takes over the name, folders, offered ports and forwards of ${name}, but not its access to web UIs. The old key is removed at that moment, unless it is this device's.`),
    invitationForm((invitation) => show(box, invitation), member));
  sheet(`Replace ${name}`, box);
}

/** Without a member list, the invitation is always the same. With one, each is recorded, so the user asks for it. */
async function fill(box: HTMLElement): Promise<void> {
  const members = await get<Members>("members");
  if (!members.list) return show(box, await post<Invitation>("invitation"));
  if (!standingOf(members).isAdmin) {
    return box.replaceChildren(h("p", { class: "peer" }, `Only an admin can invite a device: ${adminNames(members)}.`));
  }
  const latest = h("div", { class: "invitation" });
  let shownId = "";
  const list = new InvitationList((id) => id === shownId && latest.replaceChildren(form));
  const form = invitationForm((invitation) => {
    shownId = invitation.terms?.id ?? "";
    show(latest, invitation);
    latest.querySelector("button")?.focus();
    void list.refresh();
  });
  latest.append(form);
  box.replaceChildren(latest, list.element);
  await list.refresh();
}

function show(box: HTMLElement, { line, has_secret, reachable, known_only, private_only, terms, replacement }: Invitation): void {
  const warnings = [
    terms ? `Invitation ${visible(terms.id)}: ${invitationFacts(terms)}. It is shown only once.` : false,
    replacement?.becomes_admin === true && "The new device becomes an admin.",
    replacement?.keeps_old === true && "The old device stays a member to hand over its folders. Afterwards, run kith leave on it.",
    has_secret || terms
      ? "Anyone with this invitation can join your network. Send it only to people you trust."
      : "This network has no secret: anyone who can reach it can join, even without an invitation.",
    !reachable && "Other devices cannot reach this one. Change the setting network.controller.listen.addr.",
    reachable && private_only === true && "It only has private addresses, so a device elsewhere can join only if it has a public address: it then prints a command to run here. For others, turn on global discovery in the settings, or enable UPnP or PCP on the router.",
    known_only && "Only pinned devices may connect, so pin the new device here too.",
  ];
  box.replaceChildren(
    h("p", {}, "Install kith on the other device, then run:"),
    copyable(`kith up ${line}`, "Command", "primary"),
    draw(line),
    ...warnings.filter((words) => typeof words === "string").map((words) => muted(words)),
  );
}

function draw(line: string): Element {
  const rows = modulesOf(line);
  const path = rows.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x} ${y}h1v1h-1z` : ""))).join("");
  const picture = s("svg", { class: "qr", viewBox: `0 0 ${rows.length} ${rows.length}`, role: "img", "aria-label": "Invitation as a QR code" });
  picture.append(s("path", { d: path }));
  return picture;
}
