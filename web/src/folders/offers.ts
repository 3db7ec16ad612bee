// The folders that other nodes offer to this one. Nothing is written until an offer is accepted.

import { post } from "../api";
import { browseButton, home } from "../browse";
import { type Field, formDialog, textIn } from "../dialog";
import { button, h, keyed, partOf } from "../dom";
import { withReplicas } from "../replicas/load";
import type { AcceptedFolders, FolderOffer } from "../shapes";
import { attempt, noted, said } from "../toast";
import { count, nameOf, short, visible } from "../words";
import { RECEIVE_ONLY } from "./actions";
import { Choice } from "./choice";
import { addTree } from "./load";
import { offerSize } from "./words";

const ON_DEMAND: Field = { name: "on_demand", label: "Download nothing yet; choose in the file browser", kind: "check" };

export const directoryField = (name: string, label: string): Field =>
  ({ name, label, hint: "~/Sync", required: true, max: 4096, beside: browseButton({ title: "Choose a directory", folders: true }) });

/** Proposes a path below the home directory in the dialog's first field. Without one, the user types it. */
export function propose(dialog: HTMLElement, below: string): void {
  const input = dialog.querySelector("input") as HTMLInputElement;
  void home().then((at) => (input.value ||= at + below), () => undefined);
}

function report({ folders }: AcceptedFolders): void {
  const accepted = folders.filter((folder) => folder.path).map(({ offer }) => visible(offer.name, 80));
  const errors = folders.filter((folder) => !folder.path).map(({ offer, error }) => `${visible(offer.name, 80)}: ${visible(error, 300)}`);
  if (accepted.length > 0) said(`Accepted ${accepted.join(", ")}`);
  if (errors.length > 0) noted(`Not accepted: ${errors.join("; ")}`);
}

export class FolderOffers {
  readonly #list = h("div", { class: "list" });
  readonly #all = button("Accept all…", "small", () => this.#acceptAll(), { name: "accept-all" });
  readonly element = h("section", { class: "folder-offers", hidden: true }, h("header", {}, h("h3", {}, "Shared with you"), this.#all), this.#list);
  #offers: FolderOffer[] = [];

  constructor(readonly changed: () => void) {}

  show(offers: FolderOffer[]): void {
    this.#offers = offers;
    this.element.hidden = offers.length === 0;
    this.#all.hidden = offers.length < 2;
    keyed(this.#list, offers, (offer) => JSON.stringify(offer), (offer) => this.#card(offer), () => undefined);
  }

  #card(offer: FolderOffer): HTMLElement {
    const name = visible(offer.name, 80);
    const access = offer.encrypted ? "encrypted backup" : offer.upgrade ? "adds write access to a folder that is here" : offer.read_only ? "read-only" : "read-write";
    return h("article", { class: "item", "data-folder-offer": offer.id },
      h("header", {},
        h("strong", { class: "peer name" }, name),
        button("Accept…", "small primary accept", () => this.accept(offer)),
        button("Decline", "small decline", () => this.decline(offer))),
      h("p", { class: "numbers peer" }, `from ${nameOf(offer.from)} (${short(offer.from.id)}) · ${access}${offer.encrypted || offer.upgrade ? "" : ` · ${offerSize(offer)}`}`));
  }

  decline({ id, name }: FolderOffer): void {
    void attempt(post("folders/decline", { offer: id }), () => `Declined ${visible(name, 80)}`).then(this.changed);
  }

  accept(offer: FolderOffer): void {
    if (offer.encrypted) return withReplicas((views) => views.acceptReplica(offer, this.changed));
    const { id, name, upgrade, read_only: readOnly } = offer;
    const words = upgrade ? "Changes made here are then sent to all devices." : "The directory is created if it is missing.";
    const merge: Field = { name: "merge", label: `Merge with files that are already there${readOnly ? "" : ", and send them to all devices"}`, kind: "check" };
    const plain: Field = { name: "plain", label: `Let ${nameOf(offer.from)} read it, although that device stores an encrypted backup`, kind: "check", required: true };
    const fields = upgrade ? [] : [directoryField("path", "Directory"), merge, ...(readOnly ? [] : [RECEIVE_ONLY]), ...(offer.from_replica ? [plain] : [])];
    const choice = new Choice();
    const dialog = formDialog(`Accept ${visible(name, 80)}`, words, fields, "Accept", async (data) => {
      const place = upgrade ? {} : { path: textIn(data, "path"), merge: data.has("merge"), ...choice.request(data.has("merge")) };
      report(await post<AcceptedFolders>("folders/accept", { offer: id, ...place, plain: data.has("plain"), receive_only: data.has("receive_only") }));
      this.changed();
    }, "accept folder");
    if (upgrade) return;
    propose(dialog, `/${name}`);
    const tree = h("div", { class: "stack choice" });
    partOf(dialog, ".field").after(tree);
    addTree(tree, id, dialog.querySelector("input") as HTMLInputElement, choice);
  }

  #acceptAll(): void {
    const fields = [directoryField("parent", "Parent directory"), ON_DEMAND, RECEIVE_ONLY];
    const sizes = this.#offers.filter((offer) => !offer.encrypted && !offer.upgrade).map((offer) => `${visible(offer.name, 80)}: ${offerSize(offer)}.`);
    const dialog = formDialog(`Accept ${count(this.#offers.length, "folder")}`, `Each folder gets a new directory with its name. ${sizes.join(" ")}`, fields, "Accept all", async (data) => {
      report(await post<AcceptedFolders>("folders/accept-all", { parent: textIn(data, "parent"), on_demand: data.has("on_demand"), receive_only: data.has("receive_only") }));
      this.changed();
    }, "accept folders");
    propose(dialog, "");
  }
}
