//! Makes a direct link between two nodes behind routers: they dial each other at the same moment. Each router sees a
//! connection that its own side began, and lets the other side's packets in.
//!
//! The two nodes agree on the moment over a carried link, which stays until the direct link is up. The node with the
//! smaller id asks, and counts as the dialler of the link.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::ops::RangeInclusive;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::List;
use serde::{Deserialize, Serialize};

use super::addresses::is_dialable;
use super::known_peers::LinkState;
use super::lobby::{Contact, INTRODUCED_MAX};
use super::{Effect, Nat, Peers};
use crate::neighbor_selection::prefix;
use crate::record::Direction;
use crate::{ConnId, NodeId, Time};

/// Maximum number of addresses in a message that asks to meet.
const ADDRS_MAX: usize = 4;
/// Maximum number of attempts to meet a peer before a [`REST`].
const ATTEMPTS_MAX: u32 = 4;
/// Wait before the second attempt; doubles with each further one.
const AGAIN_AFTER: Duration = Duration::from_secs(2);
/// Wait before new attempts after two nodes could not meet.
const REST: Duration = Duration::from_mins(10);
/// How long the other end may take to agree.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);
/// The ports that a node may dial from to meet a peer. Programs do not usually listen on these
/// ports.
pub const PUNCHING_PORTS: RangeInclusive<u16> = 49_152..=65_535;
/// How long one attempt lasts.
pub const MEET_FOR: Duration = Duration::from_secs(4);
/// What `node why` says if two nodes cannot meet.
const IMPOSSIBLE: &str = "no direct connection is possible: a router uses symmetric NAT, one end has only IPv4 and the other only \
     IPv6, or the device uses a proxy";
/// What `node why` says if this node uses a proxy. Hole punching would bypass it.
const PROXIED: &str = "no hole punching, because outgoing connections use a proxy";

/// Messages with which two nodes find a direct way to each other.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressFrame {
    /// "I see you at this address": from the node that accepted a link.
    Seen(SocketAddr),
    /// "Dial me at one of these addresses now, while I dial you." Without an address: "We cannot meet."
    Meet {
        /// The addresses at which others will see the sender's dial.
        at: List<SocketAddr, ADDRS_MAX>,
        /// Whether this message answers another [`AddressFrame::Meet`].
        answer: bool,
    },
    /// "Many nodes are joining. Dial these." Only for nodes whose card names their port.
    Introduce {
        /// How many nodes are introduced at once.
        crowd: u8,
        /// The nodes to dial.
        nodes: List<Contact, INTRODUCED_MAX>,
    },
}

/// The attempts to meet one peer.
#[derive(Debug)]
struct Meeting {
    attempts: u32,
    /// Our port for the next attempt.
    port: u16,
    phase: Phase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// The peer is asked at this time.
    Planned(Time),
    /// The peer was asked. The attempt fails at this time.
    Asked(Time),
    /// Both agreed. This node dials at this time.
    Agreed(Time, SocketAddr),
    Dialling(ConnId),
    /// This node makes no attempt before this time.
    Resting(Time),
}

#[derive(Debug, Default)]
pub(super) struct Meetings(BTreeMap<NodeId, Meeting>);

impl Meetings {
    /// Forgets the attempts to meet a peer, because a direct link to it is up.
    pub(super) fn met(&mut self, id: &NodeId) {
        self.0.remove(id);
    }

    pub(super) fn next_due(&self) -> Option<Time> {
        let due = |meeting: &Meeting| match meeting.phase {
            Phase::Planned(at) | Phase::Asked(at) | Phase::Agreed(at, _) => Some(at),
            Phase::Dialling(_) | Phase::Resting(_) => None,
        };
        self.0.values().filter_map(due).min()
    }
}

impl Peers {
    /// Plans to replace a new carried link to a peer by a direct one, if this node has the smaller id. Otherwise the
    /// other end does so.
    pub(super) fn plan_meeting(&mut self, now: Time, id: NodeId) {
        if self.home.me < id {
            let meeting = Meeting { attempts: 0, port: 0, phase: Phase::Planned(now) };
            self.meetings.0.entry(id).or_insert(meeting);
        }
    }

    /// Does what is due: asks peers to meet, and dials those that have agreed.
    pub(super) fn go_to_meetings(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.status.leaving {
            return;
        }
        self.meetings.0.retain(|_, m| !matches!(m.phase, Phase::Resting(until) if until <= now));
        for id in self.meetings.0.keys().copied().collect::<Vec<_>>() {
            let pinned = self.is_relay_pinned(&id);
            let Some(meeting) = self.meetings.0.get_mut(&id) else { continue };
            match meeting.phase {
                // The meeting is planned again when the streams have ended.
                Phase::Planned(_) | Phase::Asked(_) | Phase::Agreed(..) if pinned => {
                    self.meetings.0.remove(&id);
                }
                Phase::Planned(at) if at <= now => self.ask_to_meet(now, id, out),
                Phase::Asked(at) if at <= now => self.try_again_later(now, id),
                Phase::Agreed(at, addr) if at <= now => {
                    let (port, dials) = (meeting.port, self.home.me < id);
                    let dir = if dials { Direction::Out } else { Direction::In };
                    let conn = self.conns.meet(now, id, addr, dir);
                    meeting.phase = Phase::Dialling(conn);
                    out.push(Effect::MeetAt { conn, peer: id, port, addr, dir });
                }
                _ => {}
            }
        }
    }

    fn ask_to_meet(&mut self, now: Time, id: NodeId, out: &mut Vec<Effect>) {
        let port = self.meeting_port();
        let at = self.public.outside(port);
        if self.carried.link(&id).is_none() {
            // Without a carried link the peer cannot be asked. The next carried link begins a new attempt.
            self.meetings.0.remove(&id);
            return;
        }
        if self.policy.proxy.is_some() {
            return self.give_up_meeting(now, id, PROXIED);
        }
        if at.is_empty() {
            return match self.public.nat() {
                Nat::ChangesPorts => self.give_up_meeting(now, id, IMPOSSIBLE),
                // By the next attempt, a neighbor may have said at which address it sees us.
                _ => self.try_again_later(now, id),
            };
        }
        let Some(meeting) = self.meetings.0.get_mut(&id) else { return };
        (meeting.port, meeting.phase) = (port, Phase::Asked(now + ANSWER_WITHIN));
        let frame = AddressFrame::Meet { at: List::first_of(at), answer: false };
        out.push(Effect::Tell { peer: id, frame });
    }

    fn meeting_port(&mut self) -> u16 {
        PUNCHING_PORTS.start() + self.rng.index(PUNCHING_PORTS.len()) as u16
    }

    /// Handles a message in which a peer says where it sees this node, or asks to meet.
    pub(super) fn address_frame(
        &mut self,
        now: Time,
        id: NodeId,
        frame: AddressFrame,
        out: &mut Vec<Effect>,
    ) {
        match frame {
            AddressFrame::Introduce { crowd, nodes } => {
                self.introduced(now, id, crowd, &nodes, out)
            }
            AddressFrame::Seen(seen) => self.seen_at(id, seen, out),
            AddressFrame::Meet { at, answer: false } => self.asked_to_meet(now, id, &at, out),
            AddressFrame::Meet { at, answer: true } => self.agreed_to_meet(now, id, &at),
        }
    }

    /// Records the address at which the neighbor `id` sees our link with it.
    fn seen_at(&mut self, id: NodeId, seen: SocketAddr, out: &mut Vec<Effect>) {
        let Some(peer) = self.known.get_mut(&id) else { return };
        let LinkState::Up(link) = &mut peer.link else { return };
        // Through a proxy, the neighbor sees the proxy's address instead of ours.
        let direct = self.conns.get(link.conn).filter(|c| c.proxy.is_none());
        let Some(local) = direct.and_then(|c| c.local) else { return };
        link.one_way |= seen.ip().to_canonical() != local.ip().to_canonical();
        link.one_way |= seen.port() != local.port();
        let at = link.addr;
        self.public.seen(id, &at, local, seen, |id| self.known.is_linked(id));
        self.update_local_addrs(None, out);
    }

    fn asked_to_meet(
        &mut self,
        now: Time,
        id: NodeId,
        theirs: &[SocketAddr],
        out: &mut Vec<Effect>,
    ) {
        let Some(link) = self.carried.link(&id).filter(|_| id < self.home.me) else { return };
        if self.is_relay_pinned(&id) {
            return;
        }
        if self.policy.proxy.is_some() {
            let frame = AddressFrame::Meet { at: List::default(), answer: true };
            return out.push(Effect::Tell { peer: id, frame });
        }
        let before = self.meetings.0.get(&id);
        if before.is_some_and(|m| matches!(m.phase, Phase::Agreed(..) | Phase::Dialling(_))) {
            // The other end has already given up this attempt and asks again. This node has not given it up yet, so it
            // does not answer.
            return;
        }
        let attempts = before.map_or(0, |meeting| meeting.attempts);
        // The answer takes half a round trip. Then both dial.
        let then = now + Duration::from_micros(u64::from(link.rtt_us) / 2);
        let port = self.meeting_port();
        let ours = self.public.outside(port);
        if self.public.nat() == Nat::Unknown {
            // No neighbor has said yet at which address it sees us, so this node cannot answer. The other end will ask
            // again.
            return;
        }
        let theirs = address_to_dial(&ours, theirs).filter(|_| attempts < ATTEMPTS_MAX);
        let at = if theirs.is_some() { ours } else { Vec::new() };
        if let Some(addr) = theirs {
            let meeting = Meeting { attempts, port, phase: Phase::Agreed(then, addr) };
            self.meetings.0.insert(id, meeting);
        }
        let frame = AddressFrame::Meet { at: List::first_of(at), answer: true };
        out.push(Effect::Tell { peer: id, frame });
    }

    fn agreed_to_meet(&mut self, now: Time, id: NodeId, theirs: &[SocketAddr]) {
        let Some(meeting) = self.meetings.0.get_mut(&id) else { return };
        if !matches!(meeting.phase, Phase::Asked(_)) {
            return;
        }
        match address_to_dial(&self.public.outside(meeting.port), theirs) {
            Some(addr) => meeting.phase = Phase::Agreed(now, addr),
            None => self.give_up_meeting(now, id, IMPOSSIBLE),
        }
    }

    /// Handles the end of a connection. If it was an attempt to meet a peer, plans the next attempt.
    pub(super) fn meeting_failed(&mut self, now: Time, conn: ConnId) {
        let failed = |(_, m): &(&NodeId, &Meeting)| m.phase == Phase::Dialling(conn);
        if let Some(id) = self.meetings.0.iter().find(failed).map(|(id, _)| *id) {
            self.try_again_later(now, id);
        }
    }

    fn try_again_later(&mut self, now: Time, id: NodeId) {
        let asks = self.home.me < id;
        let Some(meeting) = self.meetings.0.get_mut(&id) else { return };
        meeting.attempts += 1;
        if meeting.attempts >= ATTEMPTS_MAX {
            self.give_up_meeting(now, id, "hole punching failed");
        } else if asks {
            meeting.phase =
                Phase::Planned(now + backoff::doubled(AGAIN_AFTER, meeting.attempts - 1));
        } else {
            meeting.phase = Phase::Resting(now + REST);
        }
    }

    fn give_up_meeting(&mut self, now: Time, id: NodeId, why: &str) {
        if let Some(meeting) = self.meetings.0.get_mut(&id) {
            meeting.phase = Phase::Resting(now + REST);
            self.known.note(now, id, why);
        }
    }
}

/// Private addresses are not dialled, because the other end could name any machine in our private
/// network.
pub fn may_punch(addr: &SocketAddr) -> bool {
    is_dialable(addr) && prefix(addr).is_some()
}

/// The first public address of the other end with an IP version that this node has, too.
fn address_to_dial(ours: &[SocketAddr], theirs: &[SocketAddr]) -> Option<SocketAddr> {
    let public = |addr: &&SocketAddr| may_punch(addr);
    let same_family =
        |a: &SocketAddr| theirs.iter().filter(public).find(|b| b.is_ipv4() == a.is_ipv4()).copied();
    ours.iter().find_map(same_family)
}
