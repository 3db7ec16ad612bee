// The encrypted replicas that this device stores.

import { confirmed, type Field, formDialog, textIn } from "../dialog";
import { button, h, keyed, partOf, setText } from "../dom";
import { directoryField, propose } from "../folders/offers";
import { storageFacts } from "../folders/words";
import { menu } from "../menu";
import { call } from "../operations";
import { fillPill } from "../panels/parts";
import type { FolderOffer, HostedReplica } from "../shapes";
import { attempt, said } from "../toast";
import { withUnit } from "../units";
import { byName, capitalized, count, nameOf, size, visible } from "../words";

const DEFAULT_KEEP_S = 90 * 86_400;

const policyFields = (keepS: number, maxBytes?: number | null): Field[] => [
  { name: "keep", label: "Keep old versions for", required: true, value: withUnit(String(keepS), "seconds") },
  { name: "max", label: "Quota, such as 200 GiB", hint: "none", value: withUnit(String(maxBytes ?? ""), "bytes") },
];

const policyIn = (data: FormData): { keep_s: string; max_bytes: string } => ({ keep_s: textIn(data, "keep"), max_bytes: textIn(data, "max") || "0" });

export function acceptReplica({ id, name }: FolderOffer, changed: () => void): void {
  const fields = [directoryField("path", "Directory"), ...policyFields(DEFAULT_KEEP_S)];
  propose(formDialog(`Accept ${visible(name, 80)}`, "This device stores an encrypted backup, which it cannot read.", fields, "Accept", async (data) => {
    await call("folders/accept", { offer: id, path: textIn(data, "path"), ...policyIn(data) });
    said(`Accepted ${visible(name, 80)}`);
    changed();
  }, "accept replica"), `/${name}`);
}

function card(replica: HostedReplica, changed: () => void): HTMLElement {
  const { id } = replica;
  const name = visible(replica.name, 80);
  const change = (): unknown =>
    formDialog(`Settings of ${name}`, "A shorter time deletes older versions for good, after a day. A full backup refuses new files.", policyFields(replica.keep_s, replica.max_bytes), "Save", async (data) => {
      await call("folders/hosted/set", { id, ...policyIn(data) });
      changed();
    }, "replica settings");
  const leave = async (): Promise<void> => {
    if (!(await confirmed(`Remove ${name} from kith?`, "This device stops storing its changes. The directory stays.", "Remove"))) return;
    await attempt(call("folders/hosted/leave", { id }), () => `Removed ${name}; its directory was kept`);
    changed();
  };
  return h("article", { class: "item folder", "data-hosted": id },
    h("header", {}, h("strong", { class: "peer name" }, name), h("span", { class: "state" })),
    h("p", { class: "place peer" }, visible(replica.path, 400)), h("p", { class: "numbers peer" }), h("p", { class: "problem" }),
    h("div", { class: "buttons" }, button("Settings…", "small options", change), menu(`More actions for ${name}`, [button("Remove…", "small leave hurts", leave)])));
}

function fill(item: HTMLElement, replica: HostedReplica): void {
  const { problem, shared, missing, room_bytes: room } = replica;
  const [state, kind] = problem ? ["stopped", "failed"] : shared ? ["encrypted", "neutral"] : ["unshared", "alone"];
  const facts = [`backup from ${nameOf(replica.from)}`, ...storageFacts(replica), typeof room === "number" && `${size(room)} free`];
  const shortening = replica.former_keep_s ? `Within a day, it deletes the versions older than ${withUnit(String(replica.keep_s), "seconds")}. Set ${withUnit(String(replica.former_keep_s), "seconds")} again to keep them.` : "";
  fillPill(partOf(item, ".state"), state, kind);
  setText(partOf(item, ".numbers"), facts.filter(Boolean).join(" · "));
  setText(partOf(item, ".problem"), problem ? capitalized(visible(problem, 400)) : missing ? `${count(missing, "item")} damaged or missing. Members repair current files.` : shortening);
}

// A card keeps the focus while only its size and state change.
const key = (one: HostedReplica): string => JSON.stringify([one.id, one.name, one.path, one.keep_s, one.max_bytes]);

export function fillHosted(list: HTMLElement, replicas: HostedReplica[], changed: () => void): void {
  keyed(list, replicas.toSorted(byName), key, (one) => card(one, changed), fill);
}
