// The panel of letters: the list of conversations, one open conversation, and a form for new letters.

import type { App } from "../app";
import { deviceOptions } from "../devices/picker";
import { field } from "../dialog";
import { h, keyed, partOf, setAttr, setText } from "../dom";
import { MessageSearch } from "../messages/search";
import { noticesSwitch, notify } from "../notices";
import { Polled } from "../poll";
import { PREVIEWED_MAX, Previews, summaryOf } from "../previews";
import type { Conversation, Letter, Letters } from "../shapes";
import type { Panel } from "../tabs";
import { go } from "../route";
import { Tickets } from "../tickets";
import { attempt } from "../toast";
import { ago, nameOf } from "../words";
import { hint } from "./parts";
import { Thread } from "./thread";

export interface LettersPanel extends Panel {
  conversations: () => readonly Conversation[];
  previews: () => Previews;
  /** How many letters are unread. */
  unread: () => number;
}

export function lettersPanel(app: App, changed: () => void): LettersPanel {
  const list = h("div", { class: "list" });
  const none = hint("No messages yet. Messages are end-to-end encrypted, and are delivered when an offline device returns.");
  const to = field({ name: "to", label: "New message to", required: true, choices: [] });
  const begin = h("form", { name: "write-to", class: "inline" }, to, h("button", { type: "submit" }, "Write"));
  begin.addEventListener("submit", (event) => {
    event.preventDefault();
    app.writeTo(String(new FormData(begin).get("to")).trim());
    begin.reset();
  });
  const search = new MessageSearch(h("div", {}, none, list));
  const overview = h("div", {}, h("div", { class: "toolbar" }, begin, search.input), search.results, search.replaced, noticesSwitch());
  let previews = new Previews();
  const tickets = new Tickets(() => show(letters.value?.conversations ?? []));
  const thread = new Thread(app, () => go("letters"), () => letters.stale());
  const element = h("div", {}, overview, thread.element);
  // Also while nobody looks, because the title counts the letters.
  const letters = new Polled<Letters>("letters?limit=200", () => true, (value) => {
    show(value.conversations);
    thread.sent(value.letters);
    changed();
    void attempt(previews.refresh()).then((fresh) => {
      show(value.conversations);
      changed();
      if (fresh) notify(fresh, app.writeTo);
    });
  });

  const open = (who: string): void => {
    overview.hidden = true;
    thread.open(who, letters.value?.letters ?? []);
  };
  const close = (): void => {
    overview.hidden = false;
    thread.close();
    letters.stale();
  };
  /** The newest letter of a conversation. The texts of letters sent elsewhere cannot be read. */
  const previewOf = ({ with: who }: Conversation): string => {
    const received = previews.of(who);
    const sent = letters.value?.letters.find((letter: Letter) => letter.to === who);
    const text = sent && app.written.get(sent.id);
    const mine = text && sent.created_ms >= (received?.at ?? 0);
    if (!mine) return received?.text ?? "";
    return `You: ${summaryOf(tickets.of(text.slice(0, PREVIEWED_MAX)))}`;
  };
  const show = (conversations: readonly Conversation[]): void => {
    none.hidden = conversations.length > 0;
    keyed(list, conversations, (one) => one.with, (one) => {
      return h("button", { type: "button", class: "item conversation", "data-with": one.with, onclick: () => app.writeTo(one.with) },
        h("strong", { class: "peer" }), h("span", { class: "badge" }), h("span", { class: "preview peer" }), h("span", { class: "muted" }));
    }, (item, one) => {
      const [name, badge, preview, rest] = Array.from(item.children) as [Element, Element, Element, Element];
      setText(preview, previewOf(one));
      setText(name, nameOf({ id: one.with, label: one.label }));
      setText(badge, one.unread ? `${one.unread} new` : "");
      const waiting = one.waiting ? `, ${one.waiting} pending` : "";
      setText(rest, `${one.received} received, ${one.sent} sent${waiting} · ${ago(one.last_ms)} ago`);
      setAttr(item, "data-unread", one.unread ? "true" : null);
    });
  };

  document.addEventListener("visibilitychange", () => {
    if (document.hidden) return;
    letters.stale();
    if (!element.hidden) thread.came();
  });
  const unread = (): number => letters.value?.conversations.reduce((sum, one) => sum + one.unread, 0) ?? 0;
  return {
    name: "letters",
    title: "Messages",
    element,
    unread,
    badge: () => String(unread() || ""),
    hear: (state, before) => {
      // Previews and waiting files of deleted messages must go.
      if (state.deletions !== before.deletions) previews = new Previews();
      if (state.whole !== before.whole || state.letterNews !== before.letterNews) letters.stale();
    },
    previews: () => previews,
    conversations: () => letters.value?.conversations ?? [],
    open: (query) => {
      search.input.value = query.get("search") ?? "";
      search.run();
      if (query.get("with")) open(query.get("with") ?? "");
      else close();
    },
    update: (state, before) => {
      if (state === before || state.nodes !== before?.nodes) {
        keyed(partOf(to, "select"), deviceOptions(app), ([id]) => id, ([value]) => h("option", { value }), (option, [, text]) => option.setAttribute("label", text));
      }
      if (state.files !== before?.files || state.transfers !== before?.transfers) thread.show();
      if (state.outbox !== before?.outbox) thread.turned(state.outbox);
      if (before && state.deletions !== before.deletions) {
        thread.again();
        search.run();
      }
      if (!before || state.letterNews !== before.letterNews) thread.came();
    },
  };
}
