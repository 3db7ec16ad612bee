// Notifications of the browser about new messages, for those who have asked for them.

import { signal } from "@preact/signals";
import type { VNode } from "preact";
import { useEffect, useRef } from "preact/hooks";
import { letters } from "../data";
import { go } from "../route";
import type { Conversation } from "../shapes";
import { failed, noted } from "../ui/toast";
import { nameOf } from "../words";
import { newestOf } from "./newest";

const STORED = "kith-notices";
/** Most notifications at once. */
const SHOWN_MAX = 3;

const isPossible = "Notification" in window;
const isWanted = signal(isPossible && localStorage.getItem(STORED) === "yes" && Notification.permission === "granted");

async function choose(wants: boolean): Promise<void> {
  isWanted.value = wants;
  localStorage.setItem(STORED, wants ? "yes" : "no");
  if (!wants || (await Notification.requestPermission()) === "granted") return;
  isWanted.value = false;
  noted("Notifications are blocked. Allow them in the browser's site settings.");
}

export const NoticesSwitch = (): VNode | null => (!isPossible ? null : (
  <label class="check notices-switch">
    <input type="checkbox" name="notices" checked={isWanted.value} onChange={(event) => choose(event.currentTarget.checked)} />
    Show browser notifications for new messages
  </label>
));

async function notify({ with: id, label }: Conversation): Promise<void> {
  const { message, text } = await newestOf(id);
  if (!message || message.sent || message.read || message.request) return;
  try {
    // With the same tag, several tabs show one notification.
    const notice = new Notification(`Message from ${nameOf({ id, label })}`, { body: text, tag: message.id });
    notice.addEventListener("click", () => {
      window.focus();
      go("letters", { with: id });
      notice.close();
    });
  } catch {
    // The browsers of phones show notifications only for installed pages.
    isWanted.value = false;
  }
}

/** Tells of messages that arrive while nobody looks at the page. */
export function Notices(): null {
  const now = letters.value?.conversations;
  const before = useRef(now);
  useEffect(() => {
    const received = before.current && new Map(before.current.map((one) => [one.with, one.received]));
    before.current = now;
    if (!received || !isWanted.value || (!document.hidden && document.hasFocus())) return;
    const news = now?.filter((one) => one.received > (received.get(one.with) ?? 0)) ?? [];
    for (const one of news.slice(0, SHOWN_MAX)) notify(one).catch(failed);
  }, [now]);
  return null;
}
