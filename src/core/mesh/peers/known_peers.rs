//! The nodes that this node knows by id, and what it knows of each.

use std::collections::{BTreeMap, VecDeque};
use std::net::SocketAddr;

use super::addresses::PeerAddresses;
use super::backoff::Backoff;
use super::link_demand::LinkDemand;
use super::race::DialRace;
use super::{CloseReason, Evidence, Policy};
use crate::record::{Card, Direction};
use crate::{Calendar, ConnId, NodeId, Time};

/// Maximum number of unknown nodes that are sought in the graph. If there are more, the oldest one is forgotten.
const SOUGHT_MAX: usize = 64;
/// This many peers can be known, however small the address book is. A forgotten peer loses its backoff, so a small table
/// would make this node dial the same peers again and again.
const CAPACITY_MIN: usize = 4096;
/// Maximum number of observations kept for each node.
const EVIDENCE_MAX: usize = 32;

#[derive(Debug)]
pub(super) struct EstablishedLink {
    pub(super) conn: ConnId,
    pub(super) dir: Direction,
    pub(super) addr: SocketAddr,
    pub(super) rtt_us: u32,
    pub(super) since: Time,
    /// The epoch of the peer. A later boot has a higher one.
    pub(super) epoch: u64,
    /// The peer probably cannot dial this node: NAT, a proxy or a link-local address is involved, or a person had to
    /// give the address.
    pub(super) one_way: bool,
}

#[derive(Debug)]
pub(super) enum LinkState {
    Down,
    /// The link broke and is dialled again. If it is not up by this time, it is reported as down.
    Broken(Time),
    Up(EstablishedLink),
}

/// A node known by id.
#[derive(Debug)]
pub(super) struct KnownPeer {
    pub(super) label: String,
    /// The highest epoch on the peer's cards. A later boot has a higher one.
    pub(super) epoch: u64,
    pub(super) addrs: PeerAddresses,
    /// The host names on the peer's card.
    pub(super) hosts: Vec<String>,
    pub(super) link: LinkState,
    /// When the link last came up or went down.
    pub(super) since: Time,
    pub(super) dials: RedialPlan,
    pub(super) demand: LinkDemand,
    /// The graph shows the peer as alive.
    pub(super) alive: bool,
    pub(super) alive_changed: Time,
    /// This node had no room for the peer while it was offline.
    pub(super) referred: bool,
    /// The peer has been linked or alive since this node started.
    pub(super) was_online: bool,
    /// The peer said goodbye.
    pub(super) left: bool,
    /// The peer is dialled although it said goodbye, because it may be unable to dial this node when it comes back.
    pub(super) awaited: bool,
    /// The peer is forgotten or one of many offline members, and is not dialled regularly.
    pub(super) dormant: bool,
    /// A person closed the link, so the link stays closed.
    pub(super) held: bool,
    /// The reason with which the peer closed the last link.
    pub(super) turned_away: Option<CloseReason>,
    /// What went wrong with the last dial or link.
    pub(super) problem: Option<String>,
    evidence: VecDeque<Evidence>,
}

/// The dials to a peer: those under way and the next one.
#[derive(Debug)]
pub(super) struct RedialPlan {
    pub(super) race: DialRace,
    /// When the peer is dialled next; none if no dial is planned.
    pub(super) next: Option<Time>,
    pub(super) backoff: Backoff,
    /// One end closed the last link or dial on purpose. So the peer is not dialled before the time
    /// [`RedialPlan::next`], even if a service needs it.
    pub(super) rebuffed: bool,
    /// Until this time, the peer is avoided when more links are wanted.
    pub(super) rests_until: Option<Time>,
    /// How many links in a row the peer has closed because it had no room.
    pub(super) times_full: u32,
    /// The peer had no room, so a planned dial waits until this time.
    pub(super) full_until: Time,
}

impl RedialPlan {
    /// When the planned dial may begin.
    pub(super) fn due_at(&self) -> Option<Time> {
        self.next.map(|next| next.max(self.full_until))
    }

    /// Forgets that the peer had no room.
    pub(super) fn forget_full(&mut self) {
        self.times_full = 0;
        self.full_until = Time(0);
    }
}

#[derive(Debug)]
pub(super) struct KnownPeers {
    pub(super) calendar: Calendar,
    by_id: BTreeMap<NodeId, KnownPeer>,
    /// Peers whose state must still be requested from Topology.
    unqueried: Vec<NodeId>,
    /// Unknown nodes that a service needs. Each becomes a known peer once Topology shows it alive. Until then nothing
    /// proves that a node with this id exists.
    sought: VecDeque<NodeId>,
}

impl KnownPeers {
    pub(super) fn new(start_ms: u64) -> KnownPeers {
        let (by_id, unqueried, sought) = Default::default();
        KnownPeers { calendar: Calendar::new(start_ms), by_id, unqueried, sought }
    }

    pub(super) fn get(&self, id: &NodeId) -> Option<&KnownPeer> {
        self.by_id.get(id)
    }

    pub(super) fn get_mut(&mut self, id: &NodeId) -> Option<&mut KnownPeer> {
        self.by_id.get_mut(id)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&NodeId, &KnownPeer)> {
        self.by_id.iter()
    }

    pub(super) fn iter_mut(&mut self) -> impl Iterator<Item = (&NodeId, &mut KnownPeer)> {
        self.by_id.iter_mut()
    }

    /// The ids of the peers for which `which` is true.
    pub(super) fn ids(&self, which: impl Fn(&KnownPeer) -> bool) -> Vec<NodeId> {
        self.by_id.iter().filter(|(_, peer)| which(peer)).map(|(id, _)| *id).collect()
    }

    /// The peer with this id. An unknown peer is added if there is room.
    pub(super) fn get_or_add(
        &mut self,
        now: Time,
        id: NodeId,
        policy: &Policy,
        partial: bool,
    ) -> Option<&mut KnownPeer> {
        if !self.by_id.contains_key(&id) {
            if self.by_id.len() >= policy.peers.book_max.max(CAPACITY_MIN) {
                let idle = |peer: &KnownPeer| peer.is_idle() && !peer.alive;
                let idle = self.by_id.iter().filter(|(_, peer)| idle(peer));
                let oldest = idle.min_by_key(|(_, peer)| peer.since).map(|(id, _)| *id)?;
                self.by_id.remove(&oldest);
            }
            self.by_id.insert(id, KnownPeer::new(now, policy));
            if partial {
                // In a partial mesh, earlier reports about the peer were ignored, so its state must be requested.
                self.unqueried.push(id);
            }
        }
        self.by_id.get_mut(&id)
    }

    /// Peers whose state must be requested from Topology; each is returned once.
    pub(super) fn take_unqueried(&mut self) -> Vec<NodeId> {
        std::mem::take(&mut self.unqueried)
    }

    /// Remembers an unknown node that a service needs. The node's state will be requested from Topology.
    pub(super) fn seek(&mut self, id: NodeId) {
        if !self.sought.contains(&id) {
            if self.sought.len() >= SOUGHT_MAX {
                self.sought.pop_front();
            }
            self.sought.push_back(id);
        }
        self.unqueried.push(id);
    }

    /// Removes a node from the unknown nodes that services need. Returns whether it was one of them.
    pub(super) fn take_sought(&mut self, id: &NodeId) -> bool {
        let before = self.sought.len();
        self.sought.retain(|sought| sought != id);
        self.sought.len() < before
    }

    /// How many links are up.
    pub(super) fn links(&self) -> usize {
        self.by_id.values().filter(|peer| peer.up().is_some()).count()
    }

    pub(super) fn is_linked(&self, id: &NodeId) -> bool {
        self.link(id).is_some()
    }

    pub(super) fn link(&self, id: &NodeId) -> Option<&EstablishedLink> {
        self.get(id)?.up()
    }

    /// The label of a node; empty if it is unknown.
    pub(super) fn label(&self, id: &NodeId) -> &str {
        self.get(id).map_or("", |peer| &peer.label)
    }

    /// The name of a node in texts for people: its label and short id, or the id alone.
    pub(super) fn name(&self, id: &NodeId) -> String {
        match self.label(id) {
            "" => id.short(),
            label => format!("{label} ({})", id.short()),
        }
    }

    /// Adds an observation of a node, which `node why` shows.
    pub(super) fn note(&mut self, now: Time, id: NodeId, text: impl Into<String>) {
        let at_ms = self.calendar.unix_ms(now);
        if let Some(peer) = self.by_id.get_mut(&id) {
            peer.evidence.push_back(Evidence { at_ms, text: text.into() });
            if peer.evidence.len() > EVIDENCE_MAX {
                peer.evidence.pop_front();
            }
        }
    }

    /// The nodes that refuse this node, as text: one line for each reason.
    pub(super) fn refusing(&self) -> Vec<String> {
        let alone = self.links() == 0;
        let refuses = |peer: &KnownPeer, bye| peer.up().is_none() && peer.turned_away == Some(bye);
        let mut lines = Vec::new();
        for bye in [
            CloseReason::Banned,
            CloseReason::NotNamed,
            CloseReason::LabelTaken,
            CloseReason::WrongNetwork,
            CloseReason::Full,
        ] {
            if bye == CloseReason::Full && !alone {
                continue;
            }
            let mut refusing = self.iter().filter(|(_, peer)| refuses(peer, bye));
            let Some((id, peer)) = refusing.next() else { continue };
            let text = peer.problem.as_deref().unwrap_or_default();
            lines.push(match refusing.count() {
                0 => format!("{} refuses this node: {text}", self.name(id)),
                more => format!("{} devices refuse this node: {text}", more + 1),
            });
        }
        lines
    }
}

impl KnownPeer {
    fn new(now: Time, policy: &Policy) -> KnownPeer {
        KnownPeer {
            label: String::new(),
            epoch: 0,
            addrs: PeerAddresses::default(),
            hosts: Vec::new(),
            link: LinkState::Down,
            since: now,
            dials: RedialPlan {
                race: DialRace::default(),
                next: None,
                backoff: Backoff::new(policy.peers.delay),
                rebuffed: false,
                rests_until: None,
                times_full: 0,
                full_until: Time(0),
            },
            demand: LinkDemand::default(),
            alive: false,
            alive_changed: now,
            referred: false,
            was_online: false,
            left: false,
            awaited: false,
            dormant: false,
            held: false,
            turned_away: None,
            problem: None,
            evidence: VecDeque::new(),
        }
    }

    /// Records what the peer's card says, and returns whether the addresses changed.
    pub(super) fn learn(&mut self, card: &Card) -> bool {
        let renamed = card.hosts().ne(&self.hosts);
        if renamed {
            self.hosts = card.hosts().map(str::to_owned).collect();
        }
        let moved = self.addrs.learn(&card.addrs) || renamed;
        self.epoch = self.epoch.max(card.ver.epoch);
        if !card.label.is_empty() {
            self.label = card.label.to_string();
        }
        moved
    }

    pub(super) fn up(&self) -> Option<&EstablishedLink> {
        if let LinkState::Up(link) = &self.link { Some(link) } else { None }
    }

    /// Since when the peer is neither linked nor alive in the graph.
    pub(super) fn offline_since(&self) -> Option<Time> {
        let is_offline = !self.alive && matches!(self.link, LinkState::Down);
        is_offline.then(|| self.since.max(self.alive_changed))
    }

    /// When a broken link will be reported as down, if it is not up again by then.
    pub(super) fn broken_until(&self) -> Option<Time> {
        if let LinkState::Broken(until) = self.link { Some(until) } else { None }
    }

    /// Ends the link, and returns it if it was up.
    pub(super) fn take_link(&mut self) -> Option<EstablishedLink> {
        self.up()?;
        match std::mem::replace(&mut self.link, LinkState::Down) {
            LinkState::Up(link) => Some(link),
            _ => None,
        }
    }

    /// Whether there is no link and no dial is under way.
    pub(super) fn is_idle(&self) -> bool {
        matches!(self.link, LinkState::Down) && self.dials.race.is_over()
    }

    /// Whether the peer is idle, no person has closed the link, and the peer has not said goodbye.
    pub(super) fn may_be_dialled(&self) -> bool {
        self.is_idle() && !self.held && !self.left
    }

    /// When the next address of the peer is to be dialled. Dials to its other addresses may still be unanswered.
    pub(super) fn next_address_at(&self) -> Option<Time> {
        self.dials.race.next_at().filter(|_| self.up().is_none() && !self.held)
    }

    /// The observations of the peer, oldest first.
    pub(super) fn evidence(&self) -> impl DoubleEndedIterator<Item = &Evidence> {
        self.evidence.iter()
    }
}
