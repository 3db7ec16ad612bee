//! Frees the names of nodes that are gone: temporary ones, and any in a network with a secret and
//! no member list.
//!
//! A forgotten node keeps its entry in the address book, because it may be on the other side of a
//! split. It is dormant, and is not listed.

use std::time::Duration;

use super::known_peers::KnownPeer;
use super::{Effect, Peers};
use crate::{NodeId, Time};

/// With a `forget_after` of this length or more, nodes are taken for machines that are often off.
/// They are forgotten only when another node claims their name.
const LONG_LIVED: Duration = Duration::from_hours(24);

impl Peers {
    /// Without a secret, a stranger could take a free name.
    fn may_forget(&self, id: &NodeId) -> bool {
        self.policy.rules.secret && self.access.roster.is_none() && !self.book.trusted.contains(id)
    }

    /// Whether a node has been offline for `forget_after`. Only this run counts: what happened
    /// before it is unknown.
    fn has_expired(&self, now: Time, id: &NodeId) -> bool {
        let since = self.known.get(id).map_or(Some(Time(0)), KnownPeer::offline_since);
        self.may_forget(id) && since.is_some_and(|at| now.since(at) >= self.policy.forget_after)
    }

    /// Whether a temporary node is gone, and its key with it. What was granted to its name stays
    /// bound to that key.
    fn has_ended(&self, id: &NodeId) -> bool {
        self.book.temporary.contains(id)
            && !self.book.trusted.contains(id)
            && !self.known.is_linked(id)
            && self.known.get(id).is_none_or(|peer| peer.left || peer.offline_since().is_some())
    }

    /// Frees a name for the node that claims it, if its holder has expired or ended.
    pub(super) fn claim_name(&mut self, now: Time, claimant: &NodeId, name: &str) {
        if let Some(holder) = self.book.label_pins.get(name).copied()
            && holder != *claimant
            && (self.has_expired(now, &holder)
                || self.access.permits(claimant) && self.has_ended(&holder))
        {
            self.forget(&holder);
        }
    }

    /// Forgets the expired nodes of a network of short-lived machines.
    pub(super) fn forget_expired(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.policy.forget_after >= LONG_LIVED {
            return;
        }
        let mut expired = self.known.ids(|peer| !peer.dormant && !peer.alive);
        expired.retain(|id| self.has_expired(now, id));
        if !expired.is_empty() {
            expired.iter().for_each(|id| self.forget(id));
            self.reconsider(now);
            out.push(Effect::Remember { urgent: false });
        }
    }

    /// Recognizes the nodes that an earlier run has forgotten: their names are not pinned to them.
    pub(super) fn recall_forgotten(&mut self) {
        if self.policy.forget_after >= LONG_LIVED {
            return;
        }
        for id in self.known.ids(|peer| !peer.label.is_empty()) {
            if self.may_forget(&id) && self.book.label_pins.get(self.known.label(&id)) != Some(&id)
            {
                self.forget(&id);
            }
        }
    }

    fn forget(&mut self, id: &NodeId) {
        self.book.temporary.remove(id);
        self.book.label_pins.retain(|_, pinned| pinned != id);
        if let Some(peer) = self.known.get_mut(id) {
            peer.dormant = true;
            peer.dials.next = None;
            peer.turned_away = None;
        }
    }
}
