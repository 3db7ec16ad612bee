// The invitations of a network with a member list: the form for a new one, and the list of those made here.

import { get, post } from "../api";
import { field, onSubmit, textIn } from "../dialog";
import { alertBox, h } from "../dom";
import { failureOf } from "../failure";
import type { AskInvitation, Invitation, Invitations, IssuedInvitation, Member } from "../shapes";
import { visible } from "../words";
import { invitationFacts } from "./words";

const HOUR_S = 3600;
const DAY_S = 24 * HOUR_S;
/** Lifetimes in seconds, the default first; empty for no limit. */
const LIFETIMES: [string, string][] = [[`${DAY_S}`, "24 hours"], [`${HOUR_S}`, "1 hour"], [`${7 * DAY_S}`, "7 days"], [`${30 * DAY_S}`, "30 days"], ["", "No expiry"]];

export function termsOf(data: FormData, replaced?: Member): AskInvitation {
  const lifetime = textIn(data, "lifetime");
  const name = textIn(data, "name");
  const uses = data.has("unlimited") ? { unlimited: true } : { uses: Number(textIn(data, "uses")) };
  return {
    ...(replaced ? { replace: replaced.id } : uses),
    ...(lifetime ? { lifetime_s: Number(lifetime) } : { forever: true }),
    ...(name ? { name } : {}),
  };
}

/** Nothing is issued until the form is submitted. */
export function invitationForm(issued: (invitation: Invitation) => void, replaced?: Member): HTMLFormElement {
  const problem = alertBox();
  const button = h("button", { type: "submit", class: "primary" }, "Create invitation");
  const uses = h("input", { type: "number", name: "uses", value: 1, min: 1, max: 1_000_000, required: true });
  const form = h("form", { name: "invite" },
    h("div", { class: "pair" },
      !replaced && h("label", { class: "field" }, h("span", {}, "Uses"), uses),
      field({ name: "lifetime", label: "Valid for", choices: LIFETIMES })),
    !replaced && field({ name: "unlimited", label: "Unlimited uses, for fleets and containers", kind: "check" }),
    !replaced && field({ name: "name", label: "Name of the new device (optional, single use only)", max: 64 }),
    problem,
    h("div", {}, button));
  form.addEventListener("change", () => (uses.disabled = new FormData(form).has("unlimited")));
  onSubmit(form, button, problem, async (data) => issued(await post<Invitation>("invitation", termsOf(data, replaced))));
  return form;
}

export class InvitationList {
  readonly #list = h("ul", { class: "trash" });
  readonly #problem = alertBox();
  readonly element = h("section", { class: "invitations", hidden: true }, h("h3", {}, "Invitations created on this device"), this.#problem, this.#list);

  /** `revoked` is called with the id of an invitation that was revoked here. */
  constructor(readonly revoked: (id: string) => void) {}

  async refresh(): Promise<void> {
    await this.#show(get<Invitations>("invitations"));
  }

  /** Returns whether the request succeeded. */
  async #show(answer: Promise<Invitations>): Promise<boolean> {
    this.#problem.replaceChildren();
    try {
      const { invitations } = await answer;
      const isOpen = (one: IssuedInvitation): number => Number(one.state === "open");
      invitations.sort((a, b) => isOpen(b) - isOpen(a) || b.created_ms - a.created_ms);
      this.#list.replaceChildren(...invitations.map((one) => this.#row(one)));
      this.element.hidden = invitations.length === 0;
      return true;
    } catch (error) {
      this.#problem.replaceChildren(failureOf(error));
      this.element.hidden = false;
      return false;
    }
  }

  #row(invitation: IssuedInvitation): HTMLElement {
    const { id, state } = invitation;
    const revoke = async (): Promise<void> => {
      if (await this.#show(post<Invitations>("invitations/revoke", { id }))) this.revoked(id);
    };
    return h("li", { "data-invitation": id, "data-state": state },
      h("code", {}, visible(id)),
      h("span", { class: "pill", "data-kind": state }, state),
      h("span", { class: "peer numbers" }, invitationFacts(invitation)),
      state === "open" && h("button", { type: "button", class: "small revoke", onclick: () => void revoke() }, "Revoke"));
  }
}
