//! Sends, passes on and reports pings and shouts.

use std::sync::Arc;

use kith_base::wire::bounded::Text;

use super::cut_off::cut_off_from;
use super::{Effect, ReceivedBroadcast, Topology};
use crate::access::Access;
use crate::gossip::Gossip;
use crate::graph::Graph;
use crate::links::Links;
use crate::record::{Record, SignedRecord};
use crate::shouts::{Moment, ShoutEffect, ShoutMessage, number_of};
use crate::{NodeId, Time};

impl Topology {
    pub(super) fn ping(&mut self, now: Time, out: &mut Vec<Effect>) {
        let live = self.graph.live_count();
        let due = self.pinger.ping(now, live, self.is_partial(), &mut self.rng);
        // A node that knows no other has just begun to join. If all nodes of a large network sent
        // a ping at that moment, the pings would cost more than the joining.
        if !due || self.links.is_empty() || live < 2 {
            return;
        }
        let plural = if live == 2 { "" } else { "s" };
        let text = Text::first_of(&format!("hello, I see {} other node{plural}", live - 1));
        let record = self.announcer.sign_broadcast(text, false);
        if self.is_partial() {
            self.plumtree.publish(now, &record);
            return self.plumtree.keep(record);
        }
        for peer in self.links.peers().copied().filter(|peer| !self.saves_power_with(peer)) {
            let gossip = Gossip::Cast(record.signed().clone());
            out.push(if self.pinger.can_wait() {
                Effect::SendWithHeartbeat { peer, gossip }
            } else {
                Effect::Send { peer, gossip }
            });
        }
    }

    /// Sends this node's shouts that are due, and performs the effects of all shouts.
    pub(super) fn flush_shouts(&mut self, now: Time, out: &mut Vec<Effect>) {
        while let Some((ticket, text)) = self.pacer.pop_due(now) {
            let record = self.announcer.sign_broadcast(text, true);
            if self.is_partial() {
                self.plumtree.publish(now, &record);
                self.plumtree.keep(record.clone());
            } else {
                self.send_all(|| Gossip::Cast(record.signed().clone()), out);
            }
            self.shouts.insert_own(Moment::new(now, &self.graph), ticket, record);
            out.push(Effect::Shouted { ticket, outcome: Ok(()) });
        }
        while let Some((ticket, confirmed)) = self.shouts.pop_answer(now) {
            out.push(Effect::ShoutAnswered { ticket, confirmed, links: self.links.len() });
        }
        for effect in self.shouts.take_effects() {
            out.extend(match effect {
                ShoutEffect::Send(peer, message) => {
                    Some(Effect::Send { peer, gossip: Gossip::Shouts(message) })
                }
                ShoutEffect::Deliver { record, hops } => self.report(&record, hops),
                ShoutEffect::Missed { from, count } => {
                    self.listens_to(&from).then_some(Effect::ShoutsMissed { from, count })
                }
            });
        }
    }

    /// The warning of a node that stops with shouts that no other has confirmed.
    pub(super) fn unconfirmed_shouts(&self) -> Option<Effect> {
        let what = match self.shouts.unconfirmed() {
            0 => return None,
            1 => "a broadcast".to_owned(),
            count => format!("{count} broadcasts"),
        };
        Some(Effect::Notice(format!("no device has confirmed {what}, which may be lost")))
    }

    /// A ban is local, so the broadcasts of a banned node are still passed on.
    fn listens_to(&self, author: &NodeId) -> bool {
        *author != self.graph.me() && self.access.permits(author)
    }

    fn report(&self, record: &Record, hops: u8) -> Option<Effect> {
        let from = record.id();
        let broadcast = record.broadcast().filter(|_| self.listens_to(&from))?;
        let label = self.graph.card(&from).and_then(Record::card).map(|card| &*card.label);
        Some(Effect::BroadcastReceived(ReceivedBroadcast {
            from,
            label: self.access.name(&from).or(label).unwrap_or_default().to_owned(),
            text: broadcast.text.to_string(),
            shout: broadcast.shout,
            rtt_us: self.links.rtt_to(&from),
            hops,
        }))
    }

    /// Handles a ping or a shout. `pushed` is the number of links that it came over; none if it
    /// did not come over the broadcast tree.
    pub(super) fn broadcast_received(
        &mut self,
        now: Time,
        peer: NodeId,
        signed: Arc<SignedRecord>,
        pushed: Option<u8>,
        out: &mut Vec<Effect>,
    ) {
        let Ok(record) = self.crypto.open(&signed) else {
            return self.forged_received(now, &peer);
        };
        let Some(broadcast) = record.broadcast() else {
            self.dropped_records += 1;
            return;
        };
        let from = record.id();
        if from == self.graph.me() || !may_broadcast(&from, &self.graph, &self.links) {
            return;
        }
        // Without the tree, a broadcast comes from its author or over one node that passes it on.
        let hops = pushed.unwrap_or(if from == peer { 1 } else { 2 });
        if !awaits_admission(&from, &self.access) {
            self.shouts.insert(Moment::new(now, &self.graph), record.clone(), hops, 0);
        }
        self.broadcasts.forget_dead(&self.graph);
        if !self.broadcasts.insert(from, record.ver()) {
            if pushed.is_some() {
                self.plumtree.duplicate_received(now, &record, &peer);
            }
            return;
        }
        if number_of(broadcast).is_none() {
            out.extend(self.report(&record, hops));
        }
        match pushed {
            Some(_) => self.plumtree.first_received(now, &record, hops, &peer),
            None => self.plumtree.arrived(now, &record),
        }
        if pushed.is_some() || self.is_partial() {
            self.plumtree.relay(now, &record, hops, &peer);
            return self.plumtree.keep(record);
        }
        for peer in cut_off_from(&from, &self.graph, &self.links) {
            if broadcast.shout || !self.saves_power_with(&peer) {
                out.push(Effect::Send { peer, gossip: Gossip::Cast(signed.clone()) });
            }
        }
    }

    /// Handles a message about gaps. The author of a repaired shout need not be online any more.
    pub(super) fn repair_received(&mut self, now: Time, peer: NodeId, message: ShoutMessage) {
        let mut is_forged = false;
        self.shouts.receive(Moment::new(now, &self.graph), peer, message, |signed| {
            let record = self.crypto.open(signed).inspect_err(|_| is_forged = true).ok()?;
            (!awaits_admission(&record.id(), &self.access)).then_some(record)
        });
        if is_forged {
            self.forged_received(now, &peer);
        }
    }
}

/// A shout can overtake the admission of its author. It is then left to a later repair.
fn awaits_admission(author: &NodeId, access: &Access) -> bool {
    access.is_outsider(author) && !access.is_removed(author)
}

/// Whether a node's broadcasts are accepted unasked: it is alive in the graph or linked with us.
pub(super) fn may_broadcast(id: &NodeId, graph: &Graph, links: &Links) -> bool {
    graph.is_alive(id) || links.contains(id)
}
