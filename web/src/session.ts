// Starts the session: exchanges the key after the # and removes it from the address bar.

import { dropKey, get, post, Refused, remove, storedKey, useKey } from "./api";
import type { Session, Status } from "./shapes";

/** The key in the address after the #, unless that is a view or a position on the page. */
export function keyInAddress(): string {
  const text = location.hash.slice(1);
  return text && !text.startsWith("/") && !document.getElementById(text) ? text : "";
}

/** The id of this page's node; empty while the daemon does not answer. `null` if the user must run `kith open`
 *  first. */
export async function enter(): Promise<string | null> {
  const key = keyInAddress();
  if (key) {
    history.replaceState(null, "", location.pathname + location.search);
    try {
      const opened = await post<Session>("session", { key });
      await useKey(opened.page_key, opened.seed);
      return opened.id;
    } catch {
      // The key may be used up because the page was reloaded. The session may still be valid.
    }
  }
  if (!storedKey()) return null;
  try {
    return (await get<Status>("status")).id;
  } catch (error) {
    return error instanceof Refused && error.problem.code === "denied" ? null : "";
  }
}

export async function leave(): Promise<void> {
  try {
    await remove("session");
  } finally {
    await dropKey();
  }
}
