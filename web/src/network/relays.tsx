// The relays and mailboxes of messages.

import type { VNode } from "preact";
import { choose } from "../devices/selection";
import { useRead } from "../query";
import type { Relay, Relays } from "../shapes";
import { Loaded } from "../ui/failure";
import { Hint, NodeName } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { count, nameOf, visible } from "../words";

const COLUMNS: [Column<Relay>, ...Column<Relay>[]] = [
  { title: "Device", style: "grow", by: (row) => nameOf(row), cell: (row) => <NodeName id={row.id} label={row.label} /> },
  { title: "Services", by: (row) => [row.volunteer && "relay", row.mailbox && "mailbox"].filter(Boolean).join(" + ") || "none" },
  { title: "State", by: (row) => visible(row.state, 60) + (row.guard ? ", entry guard" : "") },
  { title: "Confirmed", style: "number", by: (row) => -row.delivered, cell: (row) => row.delivered },
  { title: "Unconfirmed", style: "number", by: (row) => -row.silent, cell: (row) => row.silent },
];

function summaryOf({ volunteer, mailbox, kept, mailboxes }: Relays): string {
  const relaying = volunteer ? "This device relays messages" : "This device does not relay messages";
  const storing = mailbox ? `stores ${count(kept.letters, "message")} for ${count(kept.readers, "offline recipient")}` : "is not a mailbox";
  const own = mailboxes.map((box) => nameOf(box)).join(", ");
  return `${relaying} and ${storing}. ${own ? `Its mailboxes while it is offline: ${own}.` : "No mailbox stores its messages while it is offline."}`;
}

export const RelaysView = (): VNode => (
  <Loaded query={useRead("relays", {})}>
    {(relays) => (
      <>
        <p class="summary">{summaryOf(relays)}</p>
        <Table name="Relays" columns={COLUMNS} rows={relays.nodes} keyOf={(row) => row.id} onOpen={(row) => choose(row.id)} />
        <Hint>A relayed message is confirmed when its recipient returns a delivery receipt.</Hint>
      </>
    )}
  </Loaded>
);
