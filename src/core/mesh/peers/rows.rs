//! The peers as people see them.

use std::net::SocketAddr;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::known_peers::{EstablishedLink, KnownPeer, LinkState};
use super::reasons::explain;
use super::{CloseReason, ConnectionEnd, Nat, Peers};
use crate::record::{Direction, Record};
use crate::{NodeId, Time};

/// An observation about a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Evidence {
    /// When it was observed, Unix milliseconds.
    pub at_ms: u64,
    /// The observation, in words.
    pub text: String,
}

/// What is wrong with this node's connections.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PeerProblem {
    /// It has reached no member since it started, woke up or moved.
    CutOff,
    /// The members have vanished while nothing changed here, so they are probably off.
    Alone,
    /// A configured address does not work.
    Seed,
    /// It refuses a node, or is refused.
    Refused,
    /// This machine runs the daemon too slowly.
    Overloaded,
}

/// The state of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = LinkWord)]
pub enum LinkPhase {
    /// The link is up.
    Up,
    /// The peer is being dialled, or the handshake is under way.
    Connecting,
    /// There is no link.
    Down,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerRow {
    /// The id of the peer; none while only an address is known.
    pub id: Option<NodeId>,
    /// The label of the peer; empty when unknown. The text may be hostile, so it must be escaped.
    pub label: String,
    pub link: LinkPhase,
    /// The direction of the link, if it is up.
    pub direction: Option<Direction>,
    pub rtt_us: Option<u32>,
    /// The address of the link, or the one to dial.
    pub addr: Option<SocketAddr>,
    /// Unix milliseconds of the last change of the link.
    pub since_ms: u64,
    /// The peer is pinned by hand.
    pub pinned: bool,
    pub banned: bool,
    /// The user has disconnected it.
    pub held: bool,
    /// What prevents a link, if anything.
    pub problem: Option<String>,
    /// The nodes that carry the link, if it is not direct.
    pub carriers: Vec<NodeId>,
    /// Why there is no direct link to a node that is reached over others.
    pub indirect: Option<String>,
    /// The host names at which the peer is dialled: its own, and those that the user has given.
    pub hosts: Vec<String>,
    /// The peer was reached, but one end has refused the last connection.
    pub refused: bool,
}

impl PeerRow {
    fn empty(start_ms: u64) -> PeerRow {
        PeerRow {
            id: None,
            label: String::new(),
            link: LinkPhase::Down,
            direction: None,
            rtt_us: None,
            addr: None,
            since_ms: start_ms,
            pinned: false,
            banned: false,
            held: false,
            problem: None,
            carriers: Vec::new(),
            indirect: None,
            hosts: Vec::new(),
            refused: false,
        }
    }
}

impl Peers {
    /// The known peers by id. They are followed by seeds where no node answered, names without an address, unknown
    /// nodes that were refused or banned, and nodes of other networks.
    pub fn rows(&self) -> Vec<PeerRow> {
        let unix_ms = |at| self.known.calendar.unix_ms(at);
        let empty = PeerRow::empty(unix_ms(Time(0)));
        let mut rows: Vec<PeerRow> =
            self.known.iter().map(|(id, peer)| self.row(*id, peer)).collect();
        rows.retain(|row| row.banned || row.id.is_none_or(|id| self.is_shown(&id)));
        let seeds_count = !self.knows_members();
        rows.extend(self.seeds.unsolved().filter(|_| seeds_count).map(
            |(addr, dialing, problem)| PeerRow {
                link: if dialing { LinkPhase::Connecting } else { LinkPhase::Down },
                addr: Some(addr),
                problem: problem.cloned(),
                ..empty.clone()
            },
        ));
        rows.extend(self.seeds.names.missing().filter(|_| seeds_count).map(|(name, problem)| {
            PeerRow { label: name.to_owned(), problem: problem.cloned(), ..empty.clone() }
        }));
        let unknown = |id: &NodeId| self.known.get(id).is_none();
        let refused = self.refusals.nodes().filter(|(id, ..)| unknown(id));
        rows.extend(refused.map(|(id, at, reason)| PeerRow {
            id: Some(*id),
            since_ms: unix_ms(at),
            problem: Some(reason.clone()),
            ..empty.clone()
        }));
        let banned = self.book.banned.iter().filter(|(id, _)| unknown(id));
        rows.extend(banned.map(|(id, since_ms)| PeerRow {
            id: Some(*id),
            since_ms: *since_ms,
            banned: true,
            ..empty.clone()
        }));
        rows.extend(self.refusals.foreign().map(|(from, at, reason)| PeerRow {
            addr: Some(from),
            since_ms: unix_ms(at),
            problem: Some(reason),
            ..empty.clone()
        }));
        rows
    }

    /// A node that is forgotten or not on the member list is shown only while it is online or is
    /// being refused.
    fn is_shown(&self, id: &NodeId) -> bool {
        let is_here = self.known.get(id).is_some_and(|peer| peer.alive || peer.up().is_some());
        let is_news = is_here || self.refusals.reason(id).is_some();
        let is_forgotten =
            self.access.roster.is_none() && self.known.get(id).is_some_and(|peer| peer.dormant);
        !self.access.is_removed(id) && (!self.access.is_outsider(id) && !is_forgotten || is_news)
    }

    fn row(&self, id: NodeId, peer: &KnownPeer) -> PeerRow {
        let up = peer.up();
        let carried = self.carried.link(&id).filter(|_| up.is_none());
        let refused = self.refusals.reason(&id).cloned();
        // If other nodes can carry a link to this peer, a failed direct dial is no problem. It is then shown as the
        // reason why there is no direct link.
        let carries = peer.alive && !peer.dials.rebuffed && up.is_none();
        let (indirect, dial) = match carries {
            true => (peer.problem.clone(), None),
            false => (None, peer.problem.clone()),
        };
        // Closing a duplicate connection also ends the dialling, but leaves no problem.
        let is_refused = peer.dials.rebuffed && (refused.is_some() || dial.is_some());
        let mut hosts: Vec<String> = self.hosts_of(&id).cloned().collect();
        hosts.sort();
        hosts.dedup();
        PeerRow {
            id: Some(id),
            label: self.label_of(&id).to_owned(),
            link: match &peer.link {
                LinkState::Up(_) => LinkPhase::Up,
                _ if carried.is_some() => LinkPhase::Up,
                LinkState::Broken(_) => LinkPhase::Connecting,
                LinkState::Down if peer.dials.race.dialing().is_some() => LinkPhase::Connecting,
                LinkState::Down => LinkPhase::Down,
            },
            direction: up.map(|up| up.dir).or(carried.map(|link| link.dir)),
            rtt_us: up.map(|up| up.rtt_us).or(carried.map(|l| l.rtt_us)).filter(|rtt| *rtt != 0),
            addr: up.map(|up| up.addr).or_else(|| peer.addrs.first()),
            since_ms: self.known.calendar.unix_ms(carried.map_or(peer.since, |link| link.since)),
            pinned: self.book.trusted.contains(&id),
            banned: self.book.banned.contains_key(&id),
            held: peer.held,
            problem: refused
                .or(dial)
                .or_else(|| peer.held.then(|| "disconnected by the user".into())),
            carriers: carried.map(|link| link.carriers.clone()).unwrap_or_default(),
            indirect,
            hosts,
            refused: is_refused,
        }
    }

    pub fn problems(&self) -> Vec<(PeerProblem, String)> {
        let mut problems = Vec::from_iter(self.isolation());
        if !self.knows_members() {
            let unjoined =
                (!self.joined()).then(|| "not connected to any configured device yet".into());
            let texts = self.seeds.problems().chain(unjoined);
            problems.extend(texts.map(|text| (PeerProblem::Seed, text)));
        }
        let refused = self.refusals.nodes().map(|(.., reason)| reason.clone());
        let foreign = self.refusals.foreign().map(|(.., reason)| reason);
        let refusals = refused.chain(foreign).chain(self.known.refusing());
        problems.extend(refusals.map(|text| (PeerProblem::Refused, text)));
        if self.status.health > 0 {
            let text = "this device is overloaded, so timeouts are extended";
            problems.push((PeerProblem::Overloaded, text.into()));
        }
        problems
    }

    #[cfg(test)]
    pub(crate) fn problem_texts(&self) -> Vec<String> {
        self.problems().into_iter().map(|(_, text)| text).collect()
    }

    /// How a connection ended, in words, with the command that would let this node in.
    pub fn explain(&self, how: &ConnectionEnd, addr: SocketAddr) -> String {
        explain(how, addr, &self.home.me, &self.access)
    }

    pub fn counters(&self) -> Vec<(&'static str, u64)> {
        self.conns.counts.all()
    }

    /// What a router does to the connections between this node and other networks.
    pub fn nat(&self) -> Nat {
        self.public.nat()
    }

    /// The number of links, and the number of connections that are not links.
    pub fn counts(&self) -> (usize, usize) {
        let links = self.known.links();
        (links, self.conns.len().saturating_sub(links))
    }

    /// The observations of a node, oldest first.
    pub fn evidence(&self, id: &NodeId) -> Vec<Evidence> {
        self.known.get(id).map(|peer| peer.evidence().cloned().collect()).unwrap_or_default()
    }

    /// Whether a link is up, or there is no other node to join.
    pub fn joined(&self) -> bool {
        self.known.links() > 0 || self.seeds.has_nobody_to_join()
    }

    /// How slowly this machine runs the daemon: from 0 (not slowly) to 8 (very slowly).
    pub fn health(&self) -> u32 {
        self.status.health
    }

    /// Whether a node closed our last link because its owner does not allow it. It will probably close the next one,
    /// too.
    pub fn refuses_us(&self, id: &NodeId) -> bool {
        let reason = self.known.get(id).and_then(|peer| peer.turned_away);
        reason.is_some_and(CloseReason::is_decision)
    }

    /// The node whose link was made by dialling this address.
    pub fn linked_at(&self, addr: &SocketAddr) -> Option<NodeId> {
        let there = |up: &EstablishedLink| up.dir == Direction::Out && up.addr == *addr;
        let mut peers = self.known.iter();
        peers.find(|(_, peer)| peer.up().is_some_and(there)).map(|(id, _)| *id)
    }

    /// Whether a direct link to this peer is up.
    pub fn is_up(&self, id: &NodeId) -> bool {
        self.known.is_linked(id)
    }

    /// A node's name on the member list, or its label if there is no list; empty when unknown.
    pub fn label_of(&self, id: &NodeId) -> &str {
        match self.access.roster {
            Some(_) => self.access.name(id).unwrap_or_default(),
            None => self.known.label(id),
        }
    }

    /// Whether the node `id` is known, banned or removed.
    pub fn knows(&self, id: &NodeId) -> bool {
        self.known.get(id).is_some()
            || self.book.banned.contains_key(id)
            || self.access.is_removed(id)
    }

    pub fn pins_label(&self, label: &str) -> bool {
        self.book.label_pins.contains_key(label)
    }

    /// Cards of nodes with room for more links. They are sent to nodes that this node has no room for.
    pub fn roomy(&self) -> &[Record] {
        &self.status.roomy
    }
}
