// Notices of the browser about new letters, for who has asked for them.

import { h } from "./dom";
import type { Preview } from "./previews";
import { noted } from "./toast";
import { nameOf } from "./words";

const STORED = "kith-notices";
/** Most notices at once. */
const SHOWN_MAX = 3;

const wanted = (): boolean => localStorage.getItem(STORED) === "yes" && Notification.permission === "granted";

/** The switch for notices; none where the browser has no notices. */
export function noticesSwitch(): HTMLElement | null {
  if (!("Notification" in window)) return null;
  const box = h("input", { type: "checkbox", name: "notices" });
  box.checked = wanted();
  box.addEventListener("change", async () => {
    localStorage.setItem(STORED, box.checked ? "yes" : "no");
    if (!box.checked || (await Notification.requestPermission()) === "granted") return;
    box.checked = false;
    noted("Notifications are blocked. Allow them in the browser's site settings.");
  });
  return h("label", { class: "check" }, box, "Show browser notifications for new messages");
}

/** Shows a notice for each unread letter if nobody looks at the page. `open` opens a conversation. */
export function notify(letters: readonly Preview[], open: (id: string) => void): void {
  if (!("Notification" in window) || !wanted() || (!document.hidden && document.hasFocus())) return;
  for (const { id, from, label, text } of letters.filter((letter) => !letter.read).slice(-SHOWN_MAX)) {
    try {
      // With the same tag, several tabs show one notice.
      const notice = new Notification(`Message from ${nameOf({ id: from, label })}`, { body: text, tag: id });
      notice.addEventListener("click", () => {
        window.focus();
        open(from);
        notice.close();
      });
    } catch {
      return; // Browsers of phones show notices of installed pages only.
    }
  }
}
