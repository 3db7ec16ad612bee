//! The members that are offline: which of them are dialled, and what people are told when none can be reached.
//!
//! A member that comes back dials the others. It needs a dial from this node only if it cannot reach this one. So only
//! a few are dialled, and the traffic does not grow with the number of offline members.
//! The others take turns, because any of them may be on the other side of a split.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use kith_base::text::program::KITH;

use super::addresses::is_dialable;
use super::known_peers::KnownPeer;
use super::{CloseReason, Effect, PeerProblem, Peers};
use crate::record::Card;
use crate::view::{NodeState, NodeView};
use crate::{NodeId, Time};

/// Maximum number of offline members that are dialled because they were online last. As many
/// more may be dialled because they vanished last, without a goodbye.
const RECENT_MAX: usize = 8;
/// Maximum number of offline members that are dialled because they have a public address or a host name.
const PUBLIC_MAX: usize = 8;
/// Time between the turns of dormant nodes while this node has a link.
const TURN_EVERY: Duration = Duration::from_secs(30);
/// How long this node has no link before that counts as a problem.
const ALONE_FOR: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
pub(super) struct AbsentMembers {
    /// Those that are not dialled regularly.
    dormant: Vec<NodeView>,
    /// The node that had the last turn, and when the next turn is due.
    turn: Option<(NodeId, Time)>,
}

impl AbsentMembers {
    /// The card of a dormant member.
    pub(super) fn card(&self, id: &NodeId) -> Option<&Arc<Card>> {
        self.dormant.iter().find(|node| node.id == *id).map(|node| &node.card)
    }
}

impl Peers {
    /// Takes the offline members from the directory, the latest contact first.
    pub(super) fn absent_changed(
        &mut self,
        now: Time,
        absent: Vec<NodeView>,
        out: &mut Vec<Effect>,
    ) {
        let public = absent.iter().filter(|node| {
            let known = self.known.get(&node.id);
            node.card.is_reachable_from_afar() || known.is_some_and(|peer| peer.addrs.is_public())
        });
        let vanished = absent.iter().filter(|node| node.state != NodeState::Left);
        let recent = absent.iter().take(RECENT_MAX).chain(vanished.take(RECENT_MAX));
        let sought = recent.chain(public.take(PUBLIC_MAX));
        let sought: BTreeSet<NodeId> = sought.map(|node| node.id).collect();
        self.absent.dormant.clear();
        for node in absent {
            if sought.contains(&node.id) {
                self.seek_member(now, &node, out);
                continue;
            }
            if let Some(peer) = self.known.get_mut(&node.id) {
                peer.dormant = true;
                if !self.book.trusted.contains(&node.id) && !peer.demand.is_needed(now) {
                    peer.dials.next = None;
                }
            }
            self.absent.dormant.push(node);
        }
    }

    /// Keeps dialling a member, even after its goodbye: when it comes back, it may be unable to dial this node.
    fn seek_member(&mut self, now: Time, node: &NodeView, out: &mut Vec<Effect>) {
        let is_new = self.known.get(&node.id).is_none();
        let partial = self.status.partial;
        let Some(peer) = self.known.get_or_add(now, node.id, &self.policy, partial) else { return };
        peer.dormant = false;
        if peer.alive || peer.up().is_some() {
            return;
        }
        let is_signed = node.card.id() == node.id;
        let dialled = peer.addrs.to_dial();
        let moved = is_signed && peer.learn(&node.card);
        peer.left |= node.state == NodeState::Left;
        if moved && !peer.dials.race.is_over() {
            // The dial to an old address may end only with its timeout.
            let mut new = peer.addrs.to_dial();
            new.retain(|addr| !dialled.contains(addr));
            peer.dials.race.add(now, new);
            return self.look_up_hosts(now, node.id, out);
        }
        if peer.held || peer.dials.rebuffed || !peer.is_idle() {
            return;
        }
        if is_new || moved || self.status.is_young(now) && peer.dials.backoff.fails() == 0 {
            peer.dials.next = Some(now);
        } else if peer.dials.next.is_none() {
            self.retry_later(now, node.id, self.policy.peers.delay);
        }
    }

    /// Whether a goodbye ends the dials to a peer. A member is only switched off.
    pub(super) fn has_gone(&self, peer: &KnownPeer) -> bool {
        peer.left && self.access.roster.is_none()
    }

    /// Whether a member has been off since before this node started, as far as the members that it reaches know.
    pub(super) fn is_long_off(&self, now: Time, id: &NodeId) -> bool {
        let is_off = |peer: &KnownPeer| !peer.was_online && !peer.demand.is_needed(now);
        self.access.roster.is_some()
            && self.known.get(id).is_some_and(is_off)
            && !self.has_host(id)
            && !self.status.is_young(now)
            && self.known.links() > 0
    }

    /// Whether a lost peer is worth dials beyond its backoff.
    pub(super) fn may_heal(&self, peer: &KnownPeer, alone: bool) -> bool {
        if self.access.roster.is_none() {
            return !peer.left;
        }
        // If a member has vanished without a goodbye, the network may have split.
        let has_vanished = peer.was_online && !peer.left;
        has_vanished || !peer.dormant && (alone || peer.addrs.is_public())
    }

    /// Dials the next of the offline nodes that have no planned dial. Each node begins after its
    /// own id, so together they cover the list sooner.
    pub(super) fn dial_dormant(&mut self, now: Time, alone: bool, out: &mut Vec<Effect>) {
        let (last, due) = self.absent.turn.unwrap_or((self.home.me, Time(0) + TURN_EVERY));
        if !alone && now < due {
            return;
        }
        let members = self.absent.dormant.iter().map(|node| node.id);
        let met = self
            .known
            .iter()
            .filter(|(id, peer)| peer.was_online || self.book.entries.contains_key(id));
        let candidates = members.chain(met.map(|(id, _)| *id));
        let next = candidates.filter(|id| self.needs_turn(id)).min_by_key(|id| (*id <= last, *id));
        self.absent.turn = Some((next.unwrap_or(last), now + TURN_EVERY));
        let Some(id) = next else { return };
        let mut addrs = self.known.get(&id).map(|peer| peer.addrs.to_dial()).unwrap_or_default();
        addrs.extend(self.absent.card(&id).iter().flat_map(|card| card.addrs.iter()));
        addrs.retain(is_dialable);
        if let Some(addr) = addrs.get(self.rng.index(addrs.len()))
            && self.conns.may_dial(now, self.dial_limits().for_retries())
        {
            self.conns.dial(now, *addr, Some(id), None, out);
        }
    }

    /// Whether every device that this node knows of is linked to it.
    pub(super) fn misses_nobody(&self) -> bool {
        self.known.links() > 0
            && self.absent.dormant.is_empty()
            && self.known.iter().all(|(_, peer)| peer.up().is_some())
    }

    fn needs_turn(&self, id: &NodeId) -> bool {
        self.access.permits(id)
            && self.known.get(id).is_none_or(|peer| {
                let is_unwanted = peer.held || peer.dials.rebuffed || self.has_gone(peer);
                !peer.alive && peer.is_idle() && peer.dials.next.is_none() && !is_unwanted
            })
    }

    /// Whether the member list has led this node to other devices. Their addresses then replace the seeds, which are
    /// the former addresses of an inviter.
    pub(super) fn knows_members(&self) -> bool {
        self.access.roster.is_some() && !self.book.entries.is_empty()
    }

    /// The problem of a member that reaches no other. There is none if it has seen all the others leave.
    pub(super) fn isolation(&self) -> Option<(PeerProblem, String)> {
        let roster = self.access.roster.as_ref()?;
        let me = self.home.me;
        if !roster.members.contains_key(&me) || !self.knows_members() || self.known.links() > 0 {
            return None;
        }
        let members = || self.known.iter().filter(|(id, _)| roster.members.contains_key(id));
        let (_, last) = members().max_by_key(|(_, peer)| peer.since)?;
        let moved = self.status.moved_since(last.since);
        let saw_it_go = self.status.first_link.is_some() && moved.is_none();
        let saw_it_leave = saw_it_go && last.turned_away == Some(CloseReason::Leaving);
        let is_due = self.status.now.since(moved.unwrap_or(last.since)) >= ALONE_FOR;
        (!saw_it_leave && is_due).then(|| {
            let cause = match moved {
                Some(_) => "this device has moved to another network".to_owned(),
                None => format!("they are off, or an address has changed ({KITH} connect ADDRESS)"),
            };
            let advice = match self.discovery_state().is_on() {
                true => "Global discovery keeps looking for them",
                false => {
                    "Away from home, one device must be reachable from outside, or global discovery on"
                }
            };
            let text = format!("no other device can be reached; {cause}. {advice}; see {KITH} doctor");
            (if saw_it_go { PeerProblem::Alone } else { PeerProblem::CutOff }, text)
        })
    }
}
