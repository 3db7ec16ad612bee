// "Add a machine": the invitation as a QR code and as a line, or the address of a node.

import { encode } from "uqr";
import { connectForm } from "./actions";
import { post } from "./api";
import { sheet } from "./dialog";
import { h, s } from "./dom";
import { failureOf } from "./failure";
import type { Invitation } from "./shapes";
import { copy } from "./toast";
import { PROGRAM, visible } from "./words";

/** Light cells around the code, which cameras need. */
const BORDER = 4;

/** The modules of the QR code. Capitals need less space, and the daemon accepts them. */
export const modulesOf = (line: string): boolean[][] => encode(line.toUpperCase(), { ecc: "L", border: BORDER }).data;

export function addMachine(): void {
  const box = h("div", { class: "invitation" }, h("p", { class: "muted" }, "Writing the invitation…"));
  const dialog = sheet("Add a machine", box, h("hr"), connectForm(() => dialog.close()));
  post<Invitation>("invitation").then((invitation) => show(box, invitation), (error) => box.replaceChildren(failureOf(error)));
}

function show(box: HTMLElement, { line, has_secret, reachable, known_only, private_only }: Invitation): void {
  const warnings = [
    has_secret
      ? "Whoever has this line can join your network: send it only to people you trust."
      : "This network has no secret: whoever reaches one of its addresses can join, even without this line.",
    !reachable && "It works on this machine only, because no other machine can dial this node. The setting network.controller.listen.addr changes that.",
    reachable && private_only === true && "It only has private addresses, so it only works in this local network or VPN. Enable UPnP or PCP on the router to invite a machine elsewhere.",
    known_only && "The settings admit known nodes only: pin the new one here, too.",
  ];
  const command = `${PROGRAM} join ${line}`;
  // A dialog lies above the notifications, so the button says it.
  const button = h("button", { type: "button", class: "primary" }, "Copy");
  button.addEventListener("click", () => void copy(command, "The line").then(() => (button.textContent = "Copied")));
  box.replaceChildren(
    h("p", {}, "On the other machine install kith, and run:"),
    h("div", { class: "line" }, h("code", {}, visible(command, 4000)), button),
    draw(line),
    ...warnings.filter((words) => words !== false).map((words) => h("p", { class: "muted" }, words)),
  );
}

function draw(line: string): Element {
  const rows = modulesOf(line);
  const path = rows.flatMap((row, y) => row.map((dark, x) => (dark ? `M${x} ${y}h1v1h-1z` : ""))).join("");
  const picture = s("svg", { class: "qr", viewBox: `0 0 ${rows.length} ${rows.length}`, role: "img", "aria-label": "The same line as a QR code" });
  picture.append(s("path", { d: path }));
  return picture;
}
