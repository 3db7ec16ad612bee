// Opens another device's web UI, and grants or revokes its access to this one.

import { confirmed, sheet } from "../dialog";
import { h, muted } from "../dom";
import { failureOf } from "../failure";
import { call, read } from "../operations";
import { attempt } from "../toast";

/** Whether this page is served through another device. The daemon then refuses links and grants. */
export const isRemote = (): boolean => location.hostname.endsWith(".localhost");

/** Shows a link, because browsers block a window that opens long after a click. */
export async function openWebUi(id: string, name: string): Promise<void> {
  const result = h("div", { class: "stack", role: "status" }, `Asking ${name}…`);
  const dialog = sheet(`Web UI of ${name}`, result);
  try {
    const { url } = await call("remote-ui/link", { who: id });
    const link = h("a", { href: url, target: "_blank", rel: "noopener", onclick: () => dialog.close() }, `Open ${name} in a new tab`);
    result.replaceChildren(link, muted("The link works once, within ten minutes."));
    link.focus();
  } catch (error) {
    result.replaceChildren(failureOf(error));
  }
}

export async function switchGrant(id: string, name: string): Promise<void> {
  const listed = await attempt(read("remote-ui/grants", {}));
  if (!listed) return;
  if (listed.grants.some((grant) => grant.id === id)) {
    if (!(await confirmed(`Revoke the access of ${name}?`, `${name} can open this web UI. Revoking ends its sessions at once.`, "Revoke"))) return;
    await attempt(call("remote-ui/revoke", { who: id }), () => `${name} can no longer open this web UI`);
    return;
  }
  const words = `${name} gets full control of this device, including every file that kith can read or write.`;
  if (!(await confirmed(`Let ${name} open this web UI?`, words, "Grant access"))) return;
  await attempt(call("remote-ui/grant", { who: id }), () => `${name} can now open this web UI`);
}
