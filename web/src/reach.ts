// How this node reaches another one: directly, or over others.

import type { NodeRow, Peer, Router } from "./shapes";
import { nameOf, visible } from "./words";

type Nodes = ReadonlyMap<string, NodeRow>;

/** How a peer is reached. A node that is alive without a link is reached step by step over the neighbors. */
export function reachOf(peer: Peer, nodes: Nodes): string {
  if (peer.over?.length) return `relayed via ${peer.over.map((id) => nameOf(nodes.get(id), id)).join(", ")}`;
  if (peer.link === "up") return "direct";
  const alive = (peer.id && nodes.get(peer.id)?.state) === "alive";
  if (peer.link === "connecting") return "connecting";
  return alive ? "indirect" : "none";
}

/** Why there is no direct link; empty if there is one, or none is needed. */
export const indirectOf = (peer: Peer): string => visible(peer.indirect ?? "", 300);

/** What the router in front of this node forwards. */
export function routerOf({ addr, public: at, why }: Router): string {
  if (at) return `${visible(addr)} forwards ${visible(at, 60)} to this device`;
  return `${visible(addr)} forwards no port${why ? `: ${visible(why, 300)}` : ""}`;
}
