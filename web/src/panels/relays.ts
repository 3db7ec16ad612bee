// The panel of relays and mailboxes.

import type { App } from "../app";
import { h, setText } from "../dom";
import { Polled } from "../poll";
import type { Relay, Relays } from "../shapes";
import type { View } from "../tabs";
import { Table } from "../table";
import { count, nameOf, visible } from "../words";
import { fillNode, hint } from "./parts";

export function relaysPanel(app: App, shown: () => boolean): View {
  const words = h("p", { class: "summary" });
  const table = new Table<Relay>(
    "Relays",
    [
      { name: "node", title: "Device", class: "grow", by: (row) => nameOf(row).toLowerCase(), fill: (cell, row) => fillNode(cell, row.id, row.label) },
      { name: "offers", title: "Services", by: (row) => offers(row), fill: (cell, row) => setText(cell, offers(row)) },
      { name: "state", title: "State", by: (row) => row.state, fill: (cell, row) => setText(cell, visible(row.state, 60) + (row.guard ? ", entry guard" : "")) },
      { name: "delivered", title: "Confirmed", class: "number", by: (row) => -row.delivered, fill: (cell, row) => setText(cell, String(row.delivered)) },
      { name: "silent", title: "Unconfirmed", class: "number", by: (row) => -row.silent, fill: (cell, row) => setText(cell, String(row.silent)) },
    ],
    (row) => row.id,
    (row) => app.choose(row.id),
  );
  const relays = new Polled<Relays>("relays", shown, (value) => {
    const here = [
      value.volunteer ? "This device relays messages" : "This device does not relay messages",
      value.mailbox ? `and stores ${count(value.kept.letters, "message")} for ${count(value.kept.readers, "offline recipient")}` : "and is not a mailbox",
    ];
    const ours = value.mailboxes.map((box) => nameOf(box)).join(", ");
    setText(words, `${here.join(" ")}. ${ours ? `Its mailboxes while it is offline: ${ours}.` : "No mailbox stores its messages while it is offline."}`);
    table.show(value.nodes);
  });
  const about = hint("A relayed message is confirmed when its recipient returns a delivery receipt.");
  return {
    name: "relays",
    title: "Relays",
    element: h("div", {}, words, table.element, about),
    update: (state, before) => {
      if (!before || state.nodes !== before.nodes || state.letterNews !== before.letterNews) relays.stale();
    },
  };
}

const offers = (row: Relay): string =>
  [row.volunteer && "relay", row.mailbox && "mailbox"].filter(Boolean).join(" + ") || "none";
