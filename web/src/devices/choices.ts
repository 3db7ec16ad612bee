// Decides which devices a picker offers, and how it names them.

import type { Member, Peer } from "../shapes";
import type { State } from "../store";
import { byName, nameOf, short, stateName } from "../words";

export interface Choice {
  id: string;
  name: string;
  /** The name, with the ID if another device has the same name, and the state unless it is online. */
  text: string;
}

/** All other devices that are neither banned nor removed, by name. */
export function choicesOf(
  { me, nodes }: Pick<State, "me" | "nodes">,
  peers: readonly Pick<Peer, "id" | "label" | "state" | "banned">[],
  members: readonly Pick<Member, "id" | "role">[],
): Choice[] {
  const known = new Map<string, { id: string; name: string; state: string }>();
  for (const { id, label, state } of [...peers, ...nodes.values()]) {
    if (id && id !== me) known.set(id, { id, name: nameOf({ id, label }), state });
  }
  for (const { id, banned } of peers) if (id && banned) known.delete(id);
  for (const { id, role } of members) if (role === "removed") known.delete(id);
  const uses = new Map<string, number>();
  for (const { name } of known.values()) uses.set(name, (uses.get(name) ?? 0) + 1);
  return [...known.values()].toSorted(byName).map(({ id, name, state }) => {
    const notes = [uses.get(name) !== 1 && short(id), state !== "alive" && stateName(state)].filter(Boolean).join(", ");
    return { id, name, text: notes ? `${name} (${notes})` : name };
  });
}
