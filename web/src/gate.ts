// The screen without a session: explains how to get one.

import { byId, h, muted } from "./dom";

/** Covers the page permanently. Only a new link opens it. */
export function shut(title: string, words: string): void {
  const gate = byId("gate");
  if (!gate.hidden) return;
  gate.hidden = false;
  for (const element of document.body.children) {
    if (element !== gate) element.setAttribute("inert", "");
  }
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  gate.replaceChildren(
    h("div", { class: "gate-box", role: "alert" },
      h("img", { src: "/kith.svg", alt: "", width: 44, height: 44 }),
      h("h1", {}, title),
      h("p", {}, words),
      h("pre", {}, h("code", {}, "kith open")),
      muted("For a remote device, add its name. Add -c and -p if kith was started with them. Each link works once, within ten minutes."),
    ),
  );
  document.title = "kith";
}

export const shutOver = (): void =>
  shut("Session expired", "To sign in again, run:");

export const shutOut = (): void =>
  shut("Sign in", "To get a sign-in link, run:");

export const shutLeft = (): void => shut("Signed out", "This browser no longer has access. To sign in again, run:");
