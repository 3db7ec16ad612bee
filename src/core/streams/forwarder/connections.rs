//! Forwarded connections: who may open and resume them, which stream they use, and when they are given up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::text::program::PROGRAM;
use kith_mesh::graph::NodeChange;
use kith_mesh::peers::LinkUse;
use kith_mesh::view::NodeState;
use kith_mesh::{NodeId, Time};

use super::{Effect, Forwarder, StreamHandle};
use crate::frame::TunnelRequest;
use crate::offer::{PortOffer, Service};
use crate::port_list;
use crate::tunnel::TunnelSide;

/// The port that stands for the web UI. No offer can have this number.
pub const WEB_UI_PORT: u16 = 0;
/// Why a connection to the web UI is refused or ended. Peers recognise this text, so it must not change.
pub const NOT_GRANTED: &str = "access to the web UI is not granted";
/// Part of the reason for refusing a port. Peers recognise this text, so it must not change.
pub const NOT_OFFERED: &str = "is not offered";
/// The web UI is served within the daemon, so its service is never dialled.
static WEB_UI: Service = Service { host: None, port: WEB_UI_PORT };

/// How long a new connection waits for a link.
pub const LINK_WITHIN: Duration = Duration::from_secs(10);
/// How long a new connection may take until the other node accepts it, including the wait for a link.
const ESTABLISH_WITHIN: Duration = Duration::from_secs(60);
/// An opener resumes its tunnels as soon as it has a link. One that has not done so after this time has forgotten them.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);
/// Maximum number of peers whose denial of a link is remembered.
const DENIALS_MAX: usize = 256;

#[derive(Debug)]
pub struct Connection {
    pub peer: NodeId,
    /// The offered port.
    pub port: u16,
    /// Whether this node is the client's end or the service's.
    pub role: TunnelSide,
    /// Where an incoming connection leads.
    service: Option<Service>,
    /// The id of the tunnel, which its opener has chosen.
    tunnel: u64,
    /// The number of the latest stream; 0 before the first.
    attempt: u64,
    /// The boot of the peer that holds the other end.
    epoch: u64,
    opened_at: Time,
    established: bool,
    /// Since when the connection has no stream.
    detached_at: Option<Time>,
}

impl Connection {
    /// Whether the connection was established, and waits to be resumed.
    pub fn is_interrupted(&self) -> bool {
        self.established && self.detached_at.is_some()
    }
}

#[derive(Debug, Default)]
pub(super) struct Connections {
    pub(super) all: BTreeMap<StreamHandle, Connection>,
    /// The incoming tunnels. The peer is part of the key, so that no other node can resume a tunnel.
    incoming: BTreeMap<(NodeId, u64), StreamHandle>,
    /// Why the last relay to a peer failed, while connections wait for that peer.
    relay_failures: BTreeMap<NodeId, String>,
    /// Why links with these peers were denied, until a link is up again.
    denials: BTreeMap<NodeId, String>,
}

impl Connections {
    pub(super) fn remove(&mut self, handle: StreamHandle) -> bool {
        let Some(connection) = self.all.remove(&handle) else { return false };
        if connection.role == TunnelSide::Acceptor {
            self.incoming.remove(&(connection.peer, connection.tunnel));
        }
        true
    }

    fn handles(&self, which: impl Fn(&Connection) -> bool) -> Vec<StreamHandle> {
        self.all.iter().filter(|(_, c)| which(c)).map(|(handle, _)| *handle).collect()
    }

    pub(super) fn established(&mut self, handle: StreamHandle) {
        if let Some(connection) = self.all.get_mut(&handle) {
            connection.established = true;
        }
    }

    pub(super) fn detached(&mut self, now: Time, handle: StreamHandle, attempt: u64) {
        if let Some(connection) = self.all.get_mut(&handle)
            && connection.attempt == attempt
        {
            connection.detached_at.get_or_insert(now);
        }
    }

    pub(super) fn link_down(&mut self, now: Time, peer: NodeId) {
        for connection in self.all.values_mut().filter(|c| c.peer == peer) {
            connection.detached_at.get_or_insert(now);
        }
    }

    pub(super) fn relay_failed(&mut self, peer: NodeId, why: String) {
        if self.all.values().any(|c| c.peer == peer && c.detached_at.is_some()) {
            self.relay_failures.insert(peer, why);
        }
    }
}

impl Forwarder {
    fn limit_reached(&self) -> Option<String> {
        let limit = self.policy.connections_max;
        (self.connections.all.len() >= limit)
            .then(|| format!("limit of {limit} forwarded connections (forward.connections_max)"))
    }

    fn offered(&self, port: u16, peer: &NodeId) -> Option<&Service> {
        if port == WEB_UI_PORT {
            return self.web_ui.contains(peer).then_some(&WEB_UI);
        }
        // An encrypted replica is not trusted, so it gets only what names it.
        let mut offers = self.policy.offers.iter().filter(|offer| offer.allows(port, peer));
        let offer = offers.find(|offer| !offer.is_for_all() || !self.access.is_replica(peer))?;
        Some(offer.service())
    }

    /// Handles a stream to an offered port.
    pub(super) fn incoming(
        &mut self,
        now: Time,
        handle: StreamHandle,
        peer: NodeId,
        request: TunnelRequest,
    ) -> Result<Effect, String> {
        let port = request.port;
        self.access
            .check(&peer)
            .map_err(|reason| format!("this node has no access there: {reason}"))?;
        if self.access.is_held(&peer) {
            return Err(
                "the other device is checking its member list; try again in a few seconds".into()
            );
        }
        let epoch = self.peers.get(&peer).map_or(0, |known| known.epoch);
        let service = self.offered(port, &peer).cloned().ok_or_else(|| {
            if port == WEB_UI_PORT {
                return NOT_GRANTED.to_owned();
            }
            if request.resume {
                let ports = self
                    .policy
                    .offers
                    .iter()
                    .map(PortOffer::port)
                    .filter(|port| self.offered(*port, &peer).is_some());
                return port_list::refusal(port, &ports.collect());
            }
            format!(
                "port {port} {NOT_OFFERED} to this node \
                 (there: {PROGRAM} offer {port} --to WHO, or forward.offer)"
            )
        })?;
        if let Some(&connection) = self.connections.incoming.get(&(peer, request.id)) {
            self.resume(connection, request, &service)?;
            return Ok(Effect::Resume { handle, connection });
        }
        if request.resume {
            return Err(
                "cannot resume: the other device has restarted, or has closed the connection"
                    .into(),
            );
        }
        if let Some(limit) = self.limit_reached() {
            return Err(format!("the offering node has reached its {limit}"));
        }
        self.connections.incoming.insert((peer, request.id), handle);
        let connection = Connection {
            peer,
            port,
            role: TunnelSide::Acceptor,
            service: Some(service.clone()),
            tunnel: request.id,
            attempt: request.attempt,
            epoch,
            opened_at: now,
            established: true,
            detached_at: None,
        };
        self.connections.all.insert(handle, connection);
        Ok(Effect::Connect { handle, port, service })
    }

    fn resume(
        &mut self,
        handle: StreamHandle,
        request: TunnelRequest,
        service: &Service,
    ) -> Result<(), String> {
        let matches = |c: &&mut Connection| {
            c.port == request.port
                && c.service.as_ref() == Some(service)
                && c.attempt < request.attempt
        };
        let connection = self.connections.all.get_mut(&handle).filter(matches);
        let connection = connection.ok_or("cannot resume: the request is stale or invalid")?;
        connection.attempt = request.attempt;
        connection.detached_at = None;
        Ok(())
    }

    /// Handles a connection of a local client.
    pub(super) fn outgoing(
        &mut self,
        now: Time,
        handle: StreamHandle,
        (peer, port): (NodeId, u16),
        out: &mut Vec<Effect>,
    ) {
        if peer == self.me {
            return out.push(Effect::Refuse { handle, why: "that is this node itself".into() });
        }
        if self.access.is_removed(&self.me) {
            let why = "this device was removed from the network".into();
            return out.push(Effect::Refuse { handle, why });
        }
        if let Err(reason) = self.access.check(&peer) {
            return out.push(Effect::Refuse { handle, why: reason.to_string() });
        }
        if let Some(limit) = self.limit_reached() {
            let why = format!("this node has reached its {limit}");
            return out.push(Effect::Refuse { handle, why });
        }
        let connection = Connection {
            peer,
            port,
            role: TunnelSide::Opener,
            service: None,
            tunnel: handle,
            attempt: 0,
            epoch: 0,
            opened_at: now,
            established: false,
            detached_at: Some(now),
        };
        self.connections.all.insert(handle, connection);
        if self.peers.contains_key(&peer) {
            self.attach(handle, out);
        } else {
            out.push(Effect::NeedLink(peer));
        }
    }

    /// Opens a stream for an outgoing connection on the current link to its peer.
    fn attach(&mut self, handle: StreamHandle, out: &mut Vec<Effect>) {
        let Some(connection) = self.connections.all.get_mut(&handle) else { return };
        let Connection { peer, port, .. } = *connection;
        let Some(known) = self.peers.get(&peer).filter(|_| !self.access.is_held(&peer)) else {
            return;
        };
        connection.attempt += 1;
        connection.epoch = known.epoch;
        connection.detached_at = None;
        let (attempt, resume) = (connection.attempt, connection.established);
        let request = TunnelRequest { id: handle, port, attempt, resume };
        self.use_link(peer, LinkUse::Tunnels, out);
        out.push(Effect::Open { handle, peer, request });
    }

    /// Moves the outgoing tunnels to a new link.
    pub(super) fn linked(&mut self, peer: NodeId, out: &mut Vec<Effect>) {
        self.connections.relay_failures.remove(&peer);
        self.connections.denials.remove(&peer);
        let moves = |c: &Connection| c.peer == peer && c.role == TunnelSide::Opener;
        for handle in self.connections.handles(moves) {
            self.attach(handle, out);
        }
    }

    /// Ends the connections with nodes that have lost access, including those that wait for a link.
    pub(super) fn enforce_access(&mut self, out: &mut Vec<Effect>) {
        let denied = |(handle, c): (&StreamHandle, &Connection)| {
            Some((*handle, self.access.check(&c.peer).err()?))
        };
        for (handle, reason) in self.connections.all.iter().filter_map(denied).collect::<Vec<_>>() {
            self.connections.remove(handle);
            out.push(Effect::Refuse { handle, why: format!("access has ended: {reason}") });
        }
    }

    /// Ends the incoming connections that the offers no longer allow.
    pub(super) fn enforce_offers(&mut self, out: &mut Vec<Effect>) {
        let withdrawn = |c: &Connection| {
            c.role == TunnelSide::Acceptor && self.offered(c.port, &c.peer) != c.service.as_ref()
        };
        for handle in self.connections.handles(withdrawn) {
            let web_ui = self.connections.all.get(&handle).is_some_and(|c| c.port == WEB_UI_PORT);
            let why = if web_ui { NOT_GRANTED } else { "the offer of this port was withdrawn" };
            self.connections.remove(handle);
            out.push(Effect::Refuse { handle, why: why.into() });
        }
    }

    /// Ends all connections with a peer, because one end has decided against a link.
    pub(super) fn denied(&mut self, peer: NodeId, why: &str, out: &mut Vec<Effect>) {
        if self.connections.denials.len() >= DENIALS_MAX {
            self.connections.denials.pop_first();
        }
        self.connections.denials.insert(peer, why.to_owned());
        for handle in self.connections.handles(|c| c.peer == peer) {
            self.connections.remove(handle);
            out.push(Effect::Refuse { handle, why: why.to_owned() });
        }
    }

    /// Gives up the tunnels whose other end no longer exists.
    pub(super) fn nodes_changed(&mut self, nodes: &[NodeChange], out: &mut Vec<Effect>) {
        for node in nodes {
            let Some(card) = node.card.as_ref().and_then(|record| record.card()) else { continue };
            let epoch = card.ver.epoch;
            let is_open = |c: &Connection| c.peer == node.id && c.established;
            if node.state == NodeState::Left {
                for handle in self.connections.handles(|c| is_open(c) && c.epoch <= epoch) {
                    self.give_up(handle, "kith was stopped on the other device", out);
                }
            }
            let outdated = |c: &Connection| is_open(c) && c.is_interrupted() && c.epoch < epoch;
            for handle in self.connections.handles(outdated) {
                self.give_up(handle, "the other device has restarted", out);
            }
        }
    }

    fn give_up(&mut self, handle: StreamHandle, why: &str, out: &mut Vec<Effect>) {
        self.connections.remove(handle);
        out.push(Effect::GiveUp { handle, why: why.to_owned() });
    }

    /// Retries or gives up the connections that wait. Returns whether any still waits.
    pub(super) fn follow_up(&mut self, now: Time, out: &mut Vec<Effect>) -> bool {
        let waits = |c: &Connection| c.detached_at.is_some() || !c.established;
        let mut needed = BTreeSet::new();
        let mut recover = false;
        for handle in self.connections.handles(waits) {
            let Some(connection) = self.connections.all.get(&handle) else { continue };
            let Connection { peer, role, established, detached_at, .. } = *connection;
            if let Some(effect) = self.expired(now, handle, connection) {
                self.connections.remove(handle);
                out.push(effect);
            } else if !self.peers.contains_key(&peer) {
                recover |= established;
                if role == TunnelSide::Opener {
                    needed.insert(peer);
                }
            } else if role == TunnelSide::Opener && detached_at.is_some() {
                self.attach(handle, out);
            }
        }
        self.connections.relay_failures.retain(|peer, _| needed.contains(peer));
        out.extend(needed.into_iter().map(Effect::NeedLink));
        if recover {
            out.push(Effect::Recover);
        }
        self.connections.all.values().any(waits)
    }

    /// The effect that ends a connection which has waited too long.
    fn expired(&self, now: Time, handle: StreamHandle, connection: &Connection) -> Option<Effect> {
        let peer = connection.peer;
        let linked_at = self.peers.get(&peer).map(|known| known.linked_at);
        let give_up = |why: String| Some(Effect::GiveUp { handle, why });
        if !connection.established {
            let age = now.since(connection.opened_at);
            if linked_at.is_none() && age >= LINK_WITHIN {
                if let Some(why) = self.connections.denials.get(&peer) {
                    return give_up(format!("no connection since the last one was refused: {why}"));
                }
                let relay = self.connections.relay_failures.get(&peer).cloned();
                return Some(Effect::NoLink { handle, peer, relay });
            }
            return give_up("the other device did not answer in time".into())
                .filter(|_| age >= ESTABLISH_WITHIN);
        }
        let detached_at = connection.detached_at?;
        let timeout = self.policy.resume_timeout;
        if now.since(detached_at) >= timeout {
            let seconds = timeout.as_secs();
            return give_up(format!("not resumed within {seconds} s (forward.resume_timeout)"));
        }
        let abandoned = connection.role == TunnelSide::Acceptor
            && linked_at.is_some_and(|at| now.since(at.max(detached_at)) >= ABANDONED_AFTER);
        give_up("the other device abandoned the connection".into()).filter(|_| abandoned)
    }
}
