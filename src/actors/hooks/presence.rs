//! Decides when a node counts as down. PURE.
//!
//! A node that cannot be reached is down only if the fault is not ours. While no node at all is reachable, two things
//! point to our side: the address that we last connected from is gone, or several nodes vanished together. Then this
//! node is *offline*, and nobody else is reported. After that, and after sleep, all hold times start again.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

use kith_mesh::view::{NodeState, View};
use kith_mesh::{NodeId, Time};

use super::NodeRef;

/// Nodes that vanish within this time have vanished together. Links time out one by one.
const TOGETHER: Duration = Duration::from_secs(10);
/// Time for links to return after sleep or an outage on our side: twice the longest pause between two dials.
const SETTLE: Duration = Duration::from_secs(60);
/// A gap in the clocks of more than this means that the machine slept or the process was frozen.
const GAP: Duration = Duration::from_secs(5);
/// How often the addresses are checked while ours is gone.
const RECHECK: Duration = Duration::from_secs(5);
/// Maximum number of absent nodes that are remembered after the graph has forgotten them.
const FORGOTTEN_MAX: usize = 10_000;

/// The state of this machine.
#[derive(Clone, Debug, Default)]
pub struct Host {
    /// The monotonic clock, which stands still during sleep.
    pub now: Time,
    /// How long the machine has slept in all.
    pub slept: Duration,
    /// The address of the interface with the default route, or else of any network.
    pub primary: Option<IpAddr>,
    /// The addresses of all interfaces that are up.
    pub addresses: BTreeSet<IpAddr>,
}

/// Why this node counts as offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Cause {
    /// The address that we last connected from is gone.
    NetworkLost,
    /// All nodes vanished together.
    PeersLost,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// A node is down, and in this state.
    Down(NodeRef, NodeState),
    /// A node is back.
    Up(NodeRef),
    /// This node is cut off.
    Offline(Cause),
    Online,
}

/// A change to report to those with one hold time.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Report {
    pub change: Change,
    pub hold: Duration,
    /// How long the outage has lasted, without sleep.
    pub outage: Duration,
}

/// A time without contact.
#[derive(Debug)]
struct Outage {
    began: Time,
    /// When the hold times started.
    counted_from: Time,
    /// Nothing is reported before this time.
    not_before: Time,
    /// Hold times up to this one have been reported.
    reported: Duration,
}

impl Outage {
    fn new(now: Time, not_before: Time) -> Outage {
        Outage { began: now, counted_from: now, not_before, reported: Duration::ZERO }
    }

    fn restart(&mut self, now: Time) {
        self.counted_from = now;
        self.not_before = now + SETTLE;
    }

    fn due(&self, holds: &BTreeSet<Duration>) -> Option<Time> {
        let hold = holds.iter().find(|hold| **hold > self.reported)?;
        Some(self.not_before.max(self.counted_from + *hold))
    }

    /// Reports `change` for each hold time that has passed since the last call.
    fn expire(&mut self, now: Time, holds: &BTreeSet<Duration>, change: &Change) -> Vec<Report> {
        if now < self.not_before {
            return Vec::new();
        }
        let before = self.reported;
        self.reported = before.max(now.since(self.counted_from));
        let passed = holds.range(..=self.reported).filter(|hold| **hold > before);
        passed.map(|hold| self.report(now, *hold, change)).collect()
    }

    /// Reports `change` for each hold time that the outage was reported for.
    fn end(self, now: Time, holds: &BTreeSet<Duration>, change: &Change) -> Vec<Report> {
        holds.range(..=self.reported).map(|hold| self.report(now, *hold, change)).collect()
    }

    fn report(&self, now: Time, hold: Duration, change: &Change) -> Report {
        Report { change: change.clone(), hold, outage: now.since(self.began) }
    }
}

#[derive(Debug)]
struct Absent {
    node: NodeRef,
    state: NodeState,
    outage: Outage,
}

/// Tracks which nodes are away.
#[derive(Debug, Default)]
pub struct Presence {
    holds: BTreeSet<Duration>,
    present: BTreeSet<NodeId>,
    neighbors: BTreeSet<NodeId>,
    absent: BTreeMap<NodeId, Absent>,
    /// Our primary address when a link last came up.
    address: Option<IpAddr>,
    /// Whether the last nodes vanished together.
    lost_together: bool,
    offline: Option<(Cause, Outage)>,
    slept: Duration,
    /// After sleep, links look alive until they time out, so nodes that vanish until this time get time to return.
    settled_at: Time,
    /// Whether our network has worked since the start.
    has_worked: bool,
}

impl Presence {
    /// Sets the hold times. To avoid reporting old outages to a new hold time, call [`update`](Self::update) first.
    pub fn set_holds(&mut self, holds: BTreeSet<Duration>) {
        self.holds = holds;
    }

    /// Whether [`update`](Self::update) needs to see this graph. Most new graphs differ only in round-trip times.
    pub fn is_news(&self, view: &View) -> bool {
        present(view) != self.present || neighbors(view) != self.neighbors
    }

    /// When [`update`](Self::update) must be called, even without a new graph.
    pub fn next_wake(&self, now: Time) -> Option<Time> {
        match &self.offline {
            Some((cause, outage)) => {
                let recheck = (*cause == Cause::NetworkLost).then(|| now + RECHECK);
                outage.due(&self.holds).into_iter().chain(recheck).min()
            }
            None => self.absent.values().filter_map(|absent| absent.outage.due(&self.holds)).min(),
        }
    }

    /// Takes the current graph, and returns what to report. `planned` is the time for which this call was planned.
    pub fn update(&mut self, view: &View, host: &Host, planned: Option<Time>) -> Vec<Report> {
        let frozen = planned.is_some_and(|planned| host.now.since(planned) > GAP);
        if frozen || host.slept > self.slept + GAP {
            self.wake_up(host.now);
        }
        self.slept = host.slept;
        let returned = self.follow(view, host);
        let mut reports = self.check_own_side(host);
        reports.extend(returned);
        match &mut self.offline {
            Some((cause, outage)) => {
                reports.extend(outage.expire(host.now, &self.holds, &Change::Offline(*cause)));
            }
            None => {
                for Absent { node, state, outage } in self.absent.values_mut() {
                    let down = Change::Down(node.clone(), *state);
                    reports.extend(outage.expire(host.now, &self.holds, &down));
                }
            }
        }
        reports
    }

    fn wake_up(&mut self, now: Time) {
        self.settled_at = now + SETTLE;
        self.restart_holds(now);
        if let Some((_, outage)) = &mut self.offline {
            outage.restart(now);
        }
    }

    fn restart_holds(&mut self, now: Time) {
        self.absent.values_mut().for_each(|absent| absent.outage.restart(now));
    }

    /// Notes which nodes have come and gone, and reports those that are back.
    fn follow(&mut self, view: &View, host: &Host) -> Vec<Report> {
        let now = host.now;
        let before = std::mem::replace(&mut self.present, present(view));
        let linked = std::mem::replace(&mut self.neighbors, neighbors(view));
        if !self.neighbors.is_subset(&linked) {
            self.address = host.primary;
        }
        // If our address is gone, the other links may be about to time out too.
        let wait = if self.has_lost_address(host) { TOGETHER } else { Duration::ZERO };
        // A node that leaves the graph while it is alive was removed from the network.
        let lost: Vec<_> =
            before.difference(&self.present).filter_map(|id| view.node(id)).collect();
        for node in &lost {
            let outage = Outage::new(now, self.settled_at.max(now + wait));
            let absent = Absent { node: named(view, node.id), state: node.state, outage };
            self.absent.insert(node.id, absent);
        }
        // A single other node leaves no way to test our side, except by our address.
        let works = !self.present.is_empty() || view.nodes.len() == 2 && host.primary.is_some();
        if works && !std::mem::replace(&mut self.has_worked, true) {
            self.miss_known(view, now);
        }
        if !self.present.is_empty() {
            self.lost_together = false;
        } else if !lost.is_empty() {
            // A goodbye proves that our network worked until now.
            let said_goodbye = lost.iter().any(|node| node.state == NodeState::Left);
            let silent = self.absent.values().filter(|absent| absent.state != NodeState::Left);
            let recent = silent.filter(|absent| now.since(absent.outage.began) <= TOGETHER);
            self.lost_together = !said_goodbye && recent.count() > 1;
        }
        self.forget_oldest(view.nodes.len() + FORGOTTEN_MAX);
        let mut reports = Vec::new();
        for id in self.present.difference(&before) {
            if let Some(absent) = self.absent.remove(id) {
                reports.extend(absent.outage.end(now, &self.holds, &Change::Up(named(view, *id))));
            }
        }
        reports
    }

    /// Our network works, so the nodes that are known and do not appear are down.
    fn miss_known(&mut self, view: &View, now: Time) {
        for node in view.nodes.iter().filter(|node| !node.state.is_online() && node.id != view.me) {
            let outage = Outage::new(now, now + SETTLE);
            let absent = Absent { node: named(view, node.id), state: node.state, outage };
            self.absent.insert(node.id, absent);
        }
    }

    fn forget_oldest(&mut self, keep: usize) {
        if self.absent.len() > keep {
            let by_age = self.absent.iter().map(|(id, absent)| (absent.outage.began, *id));
            let by_age: BTreeSet<_> = by_age.collect();
            for (_, id) in by_age.into_iter().rev().skip(keep) {
                self.absent.remove(&id);
            }
        }
    }

    /// Decides whether this node is offline, and reports when that ends.
    fn check_own_side(&mut self, host: &Host) -> Vec<Report> {
        let cause = if self.present.is_empty() && self.has_lost_address(host) {
            Some(Cause::NetworkLost)
        } else {
            self.lost_together.then_some(Cause::PeersLost)
        };
        match (cause, self.offline.take()) {
            (Some(cause), Some((_, outage))) => self.offline = Some((cause, outage)),
            (Some(cause), None) => {
                self.offline = Some((cause, Outage::new(host.now, self.settled_at)));
            }
            (None, Some((_, outage))) => {
                self.restart_holds(host.now);
                return outage.end(host.now, &self.holds, &Change::Online);
            }
            (None, None) => {}
        }
        Vec::new()
    }

    fn has_lost_address(&self, host: &Host) -> bool {
        self.address.is_some_and(|old| !host.addresses.iter().any(|new| is_same_network(old, *new)))
    }
}

/// IPv6 hosts change the second half of their addresses regularly.
fn is_same_network(old: IpAddr, new: IpAddr) -> bool {
    match (old, new) {
        (IpAddr::V6(old), IpAddr::V6(new)) => old.segments()[..4] == new.segments()[..4],
        _ => old == new,
    }
}

fn present(view: &View) -> BTreeSet<NodeId> {
    view.alive().map(|node| node.id).filter(|id| *id != view.me).collect()
}

fn neighbors(view: &View) -> BTreeSet<NodeId> {
    view.neighbors(&view.me).into_iter().collect()
}

fn named(view: &View, id: NodeId) -> NodeRef {
    NodeRef { id, name: view.name(&id) }
}

#[cfg(test)]
mod tests;
