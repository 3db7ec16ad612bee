// Actions on nodes, transfers and files. Asks for confirmation before destructive ones.

import { get, post } from "./api";
import { confirmed, field, formDialog, onSubmit } from "./dialog";
import { h } from "./dom";
import type { Connected, Ping, Shouted, Steered, UploadedCopy } from "./shapes";
import { attempt, said } from "./toast";
import { count, rtt, visible } from "./words";

export async function ping(id: string, name: string): Promise<void> {
  await attempt(post<Ping>("ping", { who: id }), ({ rtt_us }) => `${name} answered after ${rtt(rtt_us)}`);
}

export async function disconnect(id: string, name: string): Promise<void> {
  const words = `The link to ${name} is closed, and this node does not dial it again until you connect to it. Others keep their links.`;
  if (!(await confirmed(`Disconnect ${name}?`, words, "Disconnect"))) return;
  await attempt(post<Steered>("disconnect", { who: id }), () => `${name} is disconnected`);
}

export async function ban(id: string, name: string): Promise<void> {
  const words = `A ban is local: this node refuses it from now on, until you unban it. ${name} can still reach other nodes, and synced folders through them. To remove it everywhere, use the Members tab.`;
  if (!(await confirmed(`Ban ${name}?`, words, "Ban"))) return;
  await attempt(post<Steered>("ban", { who: id }), () => `${name} is banned`);
}

export const unban = (id: string, name: string): Promise<unknown> =>
  attempt(post<Steered>("unban", { who: id }), () => `${name} is no longer banned`);

export const pin = (id: string, name: string): Promise<unknown> =>
  attempt(post<Steered>("pin", { who: id }), () => `${name} is pinned: this key is trusted`);

export const unpin = (id: string, name: string): Promise<unknown> =>
  attempt(post<Steered>("unpin", { who: id }), () => `${name} is no longer pinned`);

export async function stopTransfer(number: number, name: string): Promise<void> {
  const words = `The transfer of ${name} ends. What has arrived stays here; start it again to go on.`;
  if (!(await confirmed(`Stop transfer ${number}?`, words, "Stop"))) return;
  await attempt(post(`transfers/${number}/stop`), () => `Transfer ${number} is stopped`);
}

/** Goes on with a download that was stopped; what has arrived is still there. */
export const resume = (ticket: string, out: string, name: string): Promise<unknown> =>
  attempt(post("get", { ticket, out: out || null, force: false }), () => `${name} goes on`);

export async function forget(id: string, name: string): Promise<void> {
  const copy = (await attempt(get<UploadedCopy>(`pieces/${id}/upload`)))?.path;
  if (copy) {
    const fields = [{ name: "delete", label: `Also delete the copy ${visible(copy, 200)}`, kind: "check" as const }];
    formDialog(`Forget ${name}?`, `This node stops sharing ${name}, which a browser copied to its machine.`, fields, "Forget", async (data) => {
      await post("forget", { file: id, delete: data.get("delete") !== null });
      said(`${name} is forgotten`);
    }, "forget");
    return;
  }
  const words = `This node stops sharing ${name}. The file itself stays on the disk, and you can share it again.`;
  if (!(await confirmed(`Forget ${name}?`, words, "Forget"))) return;
  await attempt(post("forget", { file: id }), () => `${name} is forgotten`);
}

/** The form for the address of a node that runs already. `done` is called when it is connected. */
export function connectForm(done: () => void): HTMLFormElement {
  const address = field({ name: "addr", label: "Or connect to a node that runs already", hint: "192.0.2.7:8080 or host:port", required: true, max: 260 });
  const problem = h("div", { role: "alert" });
  const button = h("button", { type: "submit" }, "Connect");
  const form = h("form", { name: "connect", class: "inline" }, address, button, problem);
  onSubmit(form, button, problem, async (data) => {
    const addr = String(data.get("addr")).trim();
    const { id } = await post<Connected>("connect", { addr });
    said(`Connected with ${id.slice(0, 8)} at ${addr}`);
    done();
  });
  return form;
}

export function shout(): void {
  const words = "Sends a short text to everyone who is online. To reach one person, write a letter.";
  const fields = [{ name: "text", label: "What to say", required: true, max: 4000 }];
  formDialog("Shout", words, fields, "Shout", async (data) => {
    const { links } = await post<Shouted>("shout", { text: String(data.get("text")) });
    said(`Said to everyone, over ${count(links, "link")}`);
  });
}
