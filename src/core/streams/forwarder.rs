//! Decides where streams go: which ports other nodes may open here, which streams this node carries for others, and
//! which link a forwarded connection takes.

mod connections;
mod events;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::List;
use kith_mesh::access::Access;
use kith_mesh::peers::LinkUse;
use kith_mesh::{Core, NodeId, Time};

use self::connections::Connections;
pub use self::connections::{Connection, LINK_WITHIN, NOT_GRANTED, NOT_OFFERED, WEB_UI_PORT};
pub use self::events::{Effect, Event, Policy, StreamHandle};
use super::frame::StreamTarget;

/// Time between two retries while a connection waits.
const RETRY_EVERY: Duration = Duration::from_secs(1);

/// What is known of a linked peer.
#[derive(Debug)]
struct Peer {
    epoch: u64,
    direct: bool,
    linked_at: Time,
}

/// The core that decides where streams go.
#[derive(Debug)]
pub struct Forwarder {
    me: NodeId,
    policy: Policy,
    access: Arc<Access>,
    /// The nodes that may open the web UI.
    web_ui: BTreeSet<NodeId>,
    peers: BTreeMap<NodeId, Peer>,
    connections: Connections,
    /// Streams that this node carries for others, each with the neighbors on both sides.
    carried: BTreeMap<StreamHandle, [NodeId; 2]>,
    /// What the registry was last told about the links that are in use.
    usage: BTreeMap<NodeId, LinkUse>,
    wake_at: Option<Time>,
}

impl Forwarder {
    pub fn new(me: NodeId, policy: Policy) -> Forwarder {
        Forwarder {
            me,
            policy,
            access: Arc::default(),
            web_ui: BTreeSet::new(),
            peers: BTreeMap::new(),
            connections: Connections::default(),
            carried: BTreeMap::new(),
            usage: BTreeMap::new(),
            wake_at: None,
        }
    }

    /// Which nodes this node deals with.
    pub fn access(&self) -> &Arc<Access> {
        &self.access
    }

    /// How many streams this node carries for others.
    pub fn carried(&self) -> usize {
        self.carried.len()
    }

    /// The forwarded connections, incoming and outgoing.
    pub fn connections(&self) -> impl Iterator<Item = (StreamHandle, &Connection)> {
        self.connections.all.iter().map(|(handle, connection)| (*handle, connection))
    }

    fn opened(
        &mut self,
        now: Time,
        handle: StreamHandle,
        peer: NodeId,
        to: StreamTarget,
        out: &mut Vec<Effect>,
    ) {
        let effect = match to {
            StreamTarget::Link => return out.push(Effect::HandToAcceptor(handle)),
            // The link of this stream is gone, or the peer has to wait. It tries again with another stream.
            StreamTarget::Tunnel(_)
                if !self.peers.contains_key(&peer) || self.access.is_held(&peer) =>
            {
                return out.push(Effect::Discard(handle));
            }
            // The connection hands these to the folders.
            StreamTarget::Replica => return out.push(Effect::Discard(handle)),
            StreamTarget::Tunnel(request) => self.incoming(now, handle, peer, request),
            StreamTarget::Carry(path) => self.carry(handle, peer, &path),
        };
        match &effect {
            Ok(Effect::PassOn { next, .. }) => {
                self.use_link(*next, LinkUse::PlainStreams, out);
                self.use_link(peer, LinkUse::PlainStreams, out);
            }
            Ok(_) => self.use_link(peer, LinkUse::Tunnels, out),
            Err(_) => {}
        }
        out.push(effect.unwrap_or_else(|why| Effect::Refuse { handle, why }));
    }

    fn carry(
        &mut self,
        handle: StreamHandle,
        peer: NodeId,
        path: &[NodeId],
    ) -> Result<Effect, String> {
        let (next, rest) = path.split_first().ok_or("the request names no destination")?;
        let limit = self.policy.carried_max;
        if self.carried.len() >= limit {
            return Err(format!("it is full (carry.links_max = {limit})"));
        }
        // A node that cannot carry the stream refuses at once, so that the peer tries another node. The link to the
        // next node must be direct, because a path over carried links could lead in a circle.
        let carries = self.peers.get(next).is_some_and(|peer| peer.direct);
        if !carries || *next == peer || *next == self.me {
            return Err(format!("it has no direct connection to {}", next.short()));
        }
        self.carried.insert(handle, [peer, *next]);
        let rest = List::first_of(rest.iter().copied());
        let to = if rest.is_empty() { StreamTarget::Link } else { StreamTarget::Carry(rest) };
        Ok(Effect::PassOn { handle, next: *next, to })
    }

    /// Tells the registry at once that a stream depends on the link to a peer.
    fn use_link(&mut self, peer: NodeId, usage: LinkUse, out: &mut Vec<Effect>) {
        let told = self.usage.entry(peer).or_insert(LinkUse::Unused);
        if *told < usage {
            *told = usage;
            out.push(Effect::LinkUse { peer, usage });
        }
    }

    /// Tells the registry about the links whose streams have ended.
    fn release_links(&mut self, out: &mut Vec<Effect>) {
        let mut needed: BTreeMap<NodeId, LinkUse> =
            self.carried.values().flatten().map(|peer| (*peer, LinkUse::PlainStreams)).collect();
        for connection in self.connections.all.values() {
            needed.entry(connection.peer).or_insert(LinkUse::Tunnels);
        }
        self.usage.retain(|peer, told| {
            let usage = needed.get(peer).copied().unwrap_or(LinkUse::Unused);
            if usage < *told {
                *told = usage;
                out.push(Effect::LinkUse { peer: *peer, usage });
            }
            usage != LinkUse::Unused
        });
    }

    fn wake_by(&mut self, at: Time) {
        self.wake_at = Some(self.wake_at.map_or(at, |planned| planned.min(at)));
    }
}

impl Core for Forwarder {
    type Event = Event;
    type Effect = Effect;

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        match event {
            Event::LinkUp { peer, card, direct } => {
                if let Some(card) = card.card() {
                    self.peers.insert(peer, Peer { epoch: card.ver.epoch, direct, linked_at: now });
                    self.linked(peer, out);
                }
            }
            Event::LinkDown { peer } => {
                self.peers.remove(&peer);
                self.connections.link_down(now, peer);
                if self.usage.contains_key(&peer) {
                    self.wake_by(now);
                }
            }
            Event::Nodes(nodes) => self.nodes_changed(&nodes, out),
            Event::RelayFailed { peer, why } => self.connections.relay_failed(peer, why),
            Event::LinkDenied { peer, why } => self.denied(peer, &why, out),
            Event::Opened { handle, peer, to } => return self.opened(now, handle, peer, to, out),
            Event::Wanted { handle, to, port } => {
                self.outgoing(now, handle, (to, port), out);
                self.wake_by(now + RETRY_EVERY);
            }
            Event::Established { handle } => return self.connections.established(handle),
            Event::Detached { handle, attempt } => self.connections.detached(now, handle, attempt),
            Event::Ended { handle } => {
                self.connections.remove(handle);
                self.carried.remove(&handle);
            }
            Event::Access(access) => {
                self.access = access;
                self.enforce_access(out);
                self.enforce_offers(out);
                self.wake_by(now);
            }
            Event::Configure(policy) => {
                self.policy = policy;
                self.enforce_offers(out);
            }
            Event::WebUiGrants(nodes) => {
                self.web_ui = nodes;
                self.enforce_offers(out);
            }
        }
        if !self.usage.is_empty() {
            self.wake_by(now + RETRY_EVERY);
        }
    }

    fn next_wake(&self) -> Option<Time> {
        self.wake_at
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.wake_at.is_some_and(|at| at <= now) {
            self.wake_at = self.follow_up(now, out).then(|| now + RETRY_EVERY);
            self.release_links(out);
        }
    }
}

#[cfg(test)]
mod tests;
