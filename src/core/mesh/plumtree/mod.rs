//! Sends records over a tree (Plumtree: Leitão, Pereira, Rodrigues 2007). Eager links carry whole records, lazy links
//! only the names of records. If a record comes over two eager links, one of the two is made lazy ("pruned"), so that a
//! tree of eager links remains. If a record does not follow its name, it is requested ("grafted"). If that happens
//! often, the lazy link becomes eager, which repairs the tree.
//!
//! In the original Plumtree, chance shapes the tree. Here every node knows the whole graph and
//! computes the same spanning tree from it ([`crate::graph::Graph::spanning`]). Links of the
//! spanning tree are kept eager and are pruned last. So the broadcast tree is short, exists before
//! the first broadcast, and survives many broadcasts at once.

mod author_budgets;
mod flood;
mod follow_schedule;
mod lag;
mod miss_rate;
mod missing;
mod neighbor;
mod receipts;
mod truce;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use self::author_budgets::AuthorBudgets;
pub(super) use self::flood::Flood;
use self::follow_schedule::FollowSchedule;
use self::lag::Lag;
use self::miss_rate::MissRate;
use self::missing::MissingBroadcasts;
use self::neighbor::Neighbor;
use self::receipts::Receipts;
use self::truce::Truce;
use super::gossip::{BroadcastId, EagerPush};
use super::graph::Graph;
use super::record::{Record, RecordBody};
use super::topology::events::Effect;
use super::{NodeId, Time};

/// After the name of a record has arrived, this node waits at least this long for the record before requesting it. On
/// slow links it waits for two round trips.
const GRAFT_WAIT: Duration = Duration::from_millis(80);
/// Maximum time between a name and the request for its record, however slow the link is.
const GRAFT_WAIT_MAX: Duration = Duration::from_secs(2);
/// If a record comes over a link of the spanning tree less than this time after it came over another link, the other
/// link is pruned. If it comes later, the link of the spanning tree is pruned.
const SLOW: Duration = Duration::from_millis(300);
/// For two round trips and this time after a prune, records may still arrive that were sent before the neighbor heard
/// of the prune.
const UNDER_WAY: Duration = Duration::from_millis(100);
/// How long a pruned link stays lazy although it belongs to the graph's spanning tree. Missing records can make the
/// link eager earlier.
const REGROW: Duration = Duration::from_secs(2);
/// How many lazy links become eager when an eager link is lost. Duplicates prune those that the tree does not need.
const BYPASSES: usize = 2;
/// Limits for the pings and shouts that are kept for neighbors: their number, and the bytes of their bodies.
const KEPT_MAX: usize = 64;
const KEPT_BYTES_MAX: usize = 128 * 1024;
/// How long a name waits to be sent with other names. Meanwhile most neighbors receive the record itself, and need no
/// name.
const NAMES_WAIT: Duration = Duration::from_millis(200);
/// How long the name of a ping waits to be sent with other names. No ping is urgent, and in a network at rest the names
/// of pings would otherwise be a tenth of all traffic.
const PINGS_WAIT: Duration = Duration::from_secs(5);

/// Counters of the broadcast tree since the start of this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PlumtreeCounters {
    /// Records that were pushed to us and were new.
    pub firsts: u64,
    /// Records that were pushed to us and were known already.
    pub duplicates: u64,
    /// For each of the [`PlumtreeCounters::firsts`], the number of links that it came over; all added up.
    pub hops: u64,
    /// The largest number of links that one of the [`PlumtreeCounters::firsts`] came over.
    pub hops_max: u8,
    /// Requests for records that did not follow their names.
    pub grafts: u64,
    /// Links that we pruned.
    pub prunes: u64,
    /// Names of records that we sent.
    pub names: u64,
    /// Records and names that were dropped because a queue or a budget had no room. Anti-entropy makes up for them.
    pub crowded: u64,
}

/// This node's part of the broadcast tree.
#[derive(Debug, Default)]
pub(crate) struct Plumtree {
    neighbors: BTreeMap<NodeId, Neighbor>,
    missing: MissingBroadcasts,
    receipts: Receipts,
    miss_rate: MissRate,
    authors: AuthorBudgets,
    /// Pings and shouts for neighbors that request them. All other records are in the graph.
    kept: Vec<Record>,
    lag: Lag,
    truce: Truce,
    pub(super) flood: Option<Flood>,
    follows: FollowSchedule,
    counts: PlumtreeCounters,
}

/// Until when the name of a record may wait to be sent.
pub(super) fn name_deadline(now: Time, record: &Record) -> Time {
    match record.body() {
        RecordBody::Cast(cast) if !cast.shout => now + PINGS_WAIT,
        RecordBody::Card(_) | RecordBody::Links(_) | RecordBody::Cast(_) => now + NAMES_WAIT,
    }
}

impl Plumtree {
    /// Broadcasts a record of our own.
    pub(super) fn publish(&mut self, now: Time, record: &Record) {
        self.push(record, name_deadline(now, record), 1, None);
    }

    /// Passes on a record that came from the neighbor `from` over `hops` links, unless the record's author has used up
    /// its budget.
    pub(super) fn relay(&mut self, now: Time, record: &Record, hops: u8, from: &NodeId) {
        if self.may_relay(now, record) {
            let deadline = name_deadline(now, record);
            self.push(record, deadline, hops.saturating_add(1), Some(from));
        }
    }

    /// Handles the names of records that a neighbor has. `has` returns true for records that we have or do not want.
    pub(super) fn names_received(
        &mut self,
        now: Time,
        peer: &NodeId,
        names: &[BroadcastId],
        has: impl Fn(&BroadcastId) -> bool,
    ) {
        for name in names {
            match has(name) {
                true => self.neighbor_has(name, peer),
                false => self.name_received(now, *name, peer),
            }
        }
    }

    /// Handles a request for records from a neighbor that has received only their names. An empty list asks us to push
    /// all later records to the neighbor.
    pub(super) fn graft_received(
        &mut self,
        now: Time,
        peer: &NodeId,
        names: &[BroadcastId],
        graph: &Graph,
    ) {
        if names.is_empty() {
            self.grafted(peer);
        }
        for name in names {
            let found = self.kept(name).or_else(|| graph.named(name).cloned());
            if let Some(record) = found {
                self.answer(now, &record, peer);
            }
        }
    }

    /// Plans an update of the tree if the graph has changed. Called after each derivation of the graph.
    pub(super) fn graph_derived(&mut self, now: Time, graph: &Graph) {
        self.follows.graph_derived(now, graph);
    }

    /// Adapts the tree to the graph if an update is due.
    pub(super) fn follow_graph(&mut self, now: Time, graph: &Graph) {
        if self.follows.take_due(now, graph) {
            let (spanning, me) = (graph.spanning(), graph.me());
            self.follow(now, &spanning.around(&me), &spanning.partners(&me));
        }
    }

    /// Adds a link. It is lazy at first. If many new links were eager at once, each record would go over all of them.
    /// `used` tells whether records go over the tree, as in a partial mesh. Then the nearest link becomes eager if no
    /// link is eager.
    pub(super) fn link_up(&mut self, peer: NodeId, rtt_us: u32, used: bool) {
        // A neighbor that connects again keeps its budgets and its place in the tree.
        let before = self.neighbors.remove(&peer);
        self.neighbors.insert(peer, before.map_or_else(Neighbor::new, Neighbor::reconnected));
        self.measured(&peer, rtt_us);
        if used {
            self.ensure_eager();
        }
    }

    pub(super) fn link_down(&mut self, peer: &NodeId, used: bool) {
        self.neighbors.remove(peer);
        if used {
            self.ensure_eager();
        }
    }

    /// Closes the gap that a lost neighbor leaves in the tree, before the news of it has to cross that gap.
    pub(super) fn bypass(&mut self, peer: &NodeId) {
        if self.neighbors.get(peer).is_some_and(|neighbor| neighbor.eager) {
            let lazy = self.neighbors.values_mut().filter(|neighbor| !neighbor.eager);
            lazy.take(BYPASSES).for_each(Neighbor::make_eager);
        }
    }

    pub(super) fn measured(&mut self, peer: &NodeId, rtt_us: u32) {
        if let Some(neighbor) = self.neighbors.get_mut(peer) {
            neighbor.rtt = Duration::from_micros(u64::from(rtt_us));
        }
    }

    /// Queues a record for eager links, and its name for lazy links. The name may wait until `deadline`. `hops` is the
    /// number of links that the record has crossed when the neighbor receives it.
    pub(super) fn push(
        &mut self,
        record: &Record,
        deadline: Time,
        hops: u8,
        from: Option<&NodeId>,
    ) {
        let name = BroadcastId::of(record);
        self.ensure_eager();
        for (peer, neighbor) in &mut self.neighbors {
            if Some(peer) == from {
                neighbor.queue.drop_known(&name);
            } else if neighbor.eager || self.flood.is_some_and(|flood| flood.covers(peer)) {
                let pushed = EagerPush { hops, signed: record.signed().clone() };
                self.counts.crowded += u64::from(!neighbor.queue.push(name, pushed));
            } else {
                self.counts.crowded += u64::from(!neighbor.announce(name, deadline));
            }
        }
    }

    /// Queues the name of a record, without the record itself, for the neighbors that `whom` selects. The name is sent
    /// at once, because these neighbors may have to request the record.
    pub(super) fn announce(&mut self, now: Time, record: &Record, whom: impl Fn(&NodeId) -> bool) {
        let name = BroadcastId::of(record);
        for (_, neighbor) in self.neighbors.iter_mut().filter(|(peer, _)| whom(peer)) {
            self.counts.crowded += u64::from(!neighbor.announce(name, now));
        }
    }

    /// Handles a pushed record that is new.
    pub(super) fn first_received(&mut self, now: Time, record: &Record, hops: u8, from: &NodeId) {
        self.counts.firsts += 1;
        self.counts.hops += u64::from(hops);
        self.counts.hops_max = self.counts.hops_max.max(hops);
        self.receipts.add(now, record, hops, from);
        self.miss_rate.received(now);
        if let Some(flood) = &mut self.flood {
            flood.record_arrived(now);
        }
        if let Some(lag) = self.missing.arrived(now, &BroadcastId::of(record), Some(from)) {
            self.lag.add(now, lag);
        }
    }

    /// Notes that a record has arrived, but not by a push.
    pub(super) fn arrived(&mut self, now: Time, record: &Record) {
        self.missing.arrived(now, &BroadcastId::of(record), None);
    }

    /// Handles a pushed record that we already have. One of the two links it came over is superfluous and is pruned. If
    /// there is no receipt for the first push, no link is pruned: the record came first by anti-entropy, or long ago.
    pub(super) fn duplicate_received(&mut self, now: Time, record: &Record, from: &NodeId) {
        self.counts.duplicates += 1;
        self.neighbor_has(&BroadcastId::of(record), from);
        let reports_loss = record.links().is_some_and(|state| !state.lost.is_empty());
        if self.flood.is_some() || (reports_loss && self.truce.spares(now)) {
            return;
        }
        let Some((first, at)) = self.receipts.other_sender(record, from, &self.neighbors) else {
            return;
        };
        let in_tree = |peer: &NodeId| self.neighbors.get(peer).is_some_and(|n| n.in_tree);
        // If both links belong to the spanning tree, both stay. Otherwise the slower link is pruned, with one
        // exception: if it belongs to the spanning tree and is slower by less than `SLOW`, the faster link is pruned.
        let superfluous = match (in_tree(from), in_tree(&first)) {
            (true, true) => return,
            (true, false) if now.since(at) < SLOW => first,
            _ => *from,
        };
        self.prune(now, &superfluous);
    }

    /// Makes a link lazy, unless it is the last eager one.
    fn prune(&mut self, now: Time, peer: &NodeId) {
        if !self.neighbors.iter().any(|(other, n)| n.eager && other != peer) {
            return;
        }
        let Some(neighbor) = self.neighbors.get_mut(peer) else { return };
        // After a prune, records still arrive that were sent before the neighbor heard of it. They cause no second
        // prune.
        if !neighbor.is_just_pruned(now) {
            neighbor.prune(now);
            self.counts.prunes += 1;
        }
    }

    /// Handles a prune by the other end of a link: the other end wants only names from us.
    pub(super) fn pruned(&mut self, now: Time, from: &NodeId) {
        if let Some(neighbor) = self.neighbors.get_mut(from) {
            neighbor.make_lazy(now);
            self.ensure_eager();
        }
    }

    /// Handles the name of a record that a neighbor has and we lack.
    pub(super) fn name_received(&mut self, now: Time, name: BroadcastId, from: &NodeId) {
        let Some(neighbor) = self.neighbors.get_mut(from) else { return };
        let lag = self.lag.at(now);
        let wait = neighbor.graft_wait().max(lag + lag / 4).min(GRAFT_WAIT_MAX);
        if !neighbor.names_budget.take(now, 1) || !self.missing.add(now, name, from, wait) {
            self.counts.crowded += 1;
        }
    }

    /// Removes a record from a neighbor's queue, because the neighbor already has it.
    pub(super) fn neighbor_has(&mut self, name: &BroadcastId, peer: &NodeId) {
        if let Some(neighbor) = self.neighbors.get_mut(peer) {
            neighbor.queue.drop_known(name);
        }
    }

    /// Makes a link eager, because the other end wants records pushed to it.
    pub(super) fn grafted(&mut self, from: &NodeId) {
        if let Some(neighbor) = self.neighbors.get_mut(from) {
            neighbor.eager = true;
        }
    }

    /// Queues a record that a neighbor has requested.
    pub(super) fn answer(&mut self, now: Time, record: &Record, to: &NodeId) {
        let hops = self.receipts.hops(record).saturating_add(1);
        let Some(neighbor) = self.neighbors.get_mut(to) else { return };
        let pushed = EagerPush { hops, signed: record.signed().clone() };
        let room = neighbor.answers_budget.take(now, pushed.signed.cost());
        if !room || !neighbor.queue.push(BroadcastId::of(record), pushed) {
            self.counts.crowded += 1;
        }
    }

    /// Whether the budget of the record's author allows us to pass the record on. Records beyond the budget are spread
    /// by anti-entropy, and shouts by [`super::shouts`].
    pub(super) fn may_relay(&mut self, now: Time, record: &Record) -> bool {
        let allowed = self.authors.may_relay(now, record);
        self.counts.crowded += u64::from(!allowed);
        allowed
    }

    /// Keeps a ping or shout for neighbors that request it.
    pub(super) fn keep(&mut self, broadcast: Record) {
        let bytes = |kept: &[Record]| kept.iter().map(|r| r.signed().body.len()).sum::<usize>();
        self.kept.push(broadcast);
        while self.kept.len() > KEPT_MAX || bytes(&self.kept) > KEPT_BYTES_MAX {
            self.kept.remove(0);
        }
    }

    /// The kept ping or shout with this name.
    pub(super) fn kept(&self, name: &BroadcastId) -> Option<Record> {
        self.kept.iter().find(|record| BroadcastId::of(record) == *name).cloned()
    }

    /// Updates which links belong to the spanning tree of the graph (`tree`), and which links carry names while they
    /// are lazy (`partners`).
    pub(super) fn follow(
        &mut self,
        now: Time,
        tree: &BTreeSet<NodeId>,
        partners: &BTreeSet<NodeId>,
    ) {
        for (peer, neighbor) in &mut self.neighbors {
            let was_in_tree = std::mem::replace(&mut neighbor.in_tree, tree.contains(peer));
            neighbor.gets_names = partners.contains(peer);
            // A prune from before the link joined the tree says nothing against it.
            if neighbor.in_tree && !neighbor.eager && (!was_in_tree || neighbor.may_regrow(now)) {
                neighbor.make_eager();
            }
        }
    }

    /// Makes the nearest link eager if no link is eager. Links of the spanning tree are preferred. Without an eager
    /// link, records would come only on request.
    fn ensure_eager(&mut self) {
        if self.neighbors.values().any(|n| n.eager) {
            return;
        }
        let nearest = self.neighbors.values_mut().min_by_key(|n| (!n.in_tree, n.rtt));
        if let Some(neighbor) = nearest {
            neighbor.make_eager();
        }
    }

    /// When [`Plumtree::follow_graph`], [`Plumtree::wake`] or [`Plumtree::flush`] has something to do.
    pub(super) fn next_wake(&self) -> Option<Time> {
        let flush = self.neighbors.values().filter_map(Neighbor::next_flush);
        flush
            .chain(self.missing.next_due())
            .chain(self.follows.next_at())
            .chain(self.flood.as_ref().map(Flood::ends))
            .min()
    }

    /// Requests records that should have arrived by now.
    pub(super) fn wake(&mut self, now: Time) {
        self.flood.take_if(|flood| now >= flood.ends());
        while let Some(name) = self.missing.pop_due(now) {
            let found = self.missing.next_source(&name, |peer| {
                let neighbor = self.neighbors.get_mut(peer)?;
                neighbor.requests_budget.take(now, 1).then(|| neighbor.graft_wait())
            });
            let Some((name, peer, wait)) = found else { continue };
            let many = self.miss_rate.requested(now);
            if let Some(neighbor) = self.neighbors.get_mut(&peer) {
                neighbor.request(name);
                if many && !neighbor.eager {
                    neighbor.make_eager();
                }
                self.counts.grafts += 1;
            }
            self.missing.requested(now + wait, name, peer);
        }
    }

    /// Sends the queued messages of each neighbor whose flush is due.
    pub(super) fn flush(&mut self, now: Time, out: &mut Vec<Effect>) {
        let pause = self.flood.as_ref().map_or(Duration::ZERO, Flood::pause);
        for (peer, neighbor) in &mut self.neighbors {
            if neighbor.next_flush().is_some_and(|at| at <= now) {
                self.counts.names += neighbor.flush(now, *peer, pause, out);
            }
        }
    }

    /// Sends the queued records without a pause, because this node is about to stop.
    pub(super) fn drain(&mut self, now: Time, out: &mut Vec<Effect>) {
        for (peer, neighbor) in &mut self.neighbors {
            while neighbor.queue.has_records() {
                self.counts.names += neighbor.flush(now, *peer, Duration::ZERO, out);
            }
        }
    }

    pub(super) fn counts(&self) -> PlumtreeCounters {
        self.counts
    }

    #[cfg(test)]
    pub(super) fn is_eager(&self, peer: &NodeId) -> bool {
        self.neighbors.get(peer).is_some_and(|n| n.eager)
    }

    #[cfg(test)]
    pub(super) fn eager(&self) -> usize {
        self.neighbors.values().filter(|n| n.eager).count()
    }

    #[cfg(test)]
    pub(super) fn missing(&self) -> usize {
        self.missing.len()
    }

    #[cfg(test)]
    pub(super) fn authors(&self) -> usize {
        self.authors.len()
    }
}
