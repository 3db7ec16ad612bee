//! Routed messages: messages to nodes that this node has no link with. Each node on the way chooses the next node by
//! its own graph and links.
//!
//! A message carries the path it has taken, so it visits no node twice, even if the graphs of the nodes differ. Each
//! node adds one entry to the path. The path has room for [`PATH_MAX`] entries, so no message travels for ever. An
//! answer goes back over the same nodes. Each node accepts an answer only from a neighbor on the path. So an answer
//! reaches only the node that asked. If a node sends a message with a forged origin, the answer goes to the forging
//! node. A node sends at most one frame for each frame it receives.

pub mod message;

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::wire::bounded::List;
pub use message::{
    PATH_MAX, RouteHop, RoutePath, RoutedMessage, RoutedPayload, TraceError, TraceReport,
};

use super::dial_back::DialBacks;
use super::gossip::Gossip;
use super::graph::Graph;
use super::links::Links;
use super::record::{CARRIES, Record, SignedCard};
use super::token_bucket::TokenBucket;
use super::topology::events::Effect;
use super::{NodeId, Time, shortest_path};

/// Maximum number of nodes on the path of a carried stream, including the last node.
pub const CARRIERS_MAX: usize = 8;
/// Maximum number of our own probes that are not answered yet.
const PROBES_MAX: usize = 64;
/// How long a probe may take with all its attempts.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long an attempt waits for its answer before another path is tried.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a probe waits to try again after a node on the way knew no path to the target. By then this node has
/// probably heard of the change that removed the path.
const STUCK_WAIT: Duration = Duration::from_millis(250);
const ATTEMPTS_MAX: usize = 4;
/// How many tokens of a budget a request to dial back takes. A probe takes 1. A request takes more, because each node
/// on the way must verify a card, and the target must dial.
const DIAL_BACK_COST: u32 = 4;

/// Maximum number of ways (paths over other nodes) to find for one stream.
const WAYS_MAX: usize = 3;

/// Budgets for routed messages on one link.
#[derive(Clone, Debug)]
struct RouteBudgets {
    /// Messages that the neighbor starts itself.
    started: TokenBucket,
    /// Messages of other nodes that the neighbor passes on. The neighbor may do so for many nodes.
    carried: TokenBucket,
    /// Answers to messages that we sent over the link. This budget is as large as the two budgets above together,
    /// because the neighbor accepts that many messages from us and may answer each of them.
    answers: TokenBucket,
    /// Messages that we start. This budget is as large as `started`, because the neighbor accepts no more from us.
    ours: TokenBucket,
}

impl Default for RouteBudgets {
    fn default() -> RouteBudgets {
        RouteBudgets {
            started: TokenBucket::new(16, 4),
            carried: TokenBucket::new(64, 16),
            answers: TokenBucket::new(80, 20),
            ours: TokenBucket::new(16, 4),
        }
    }
}

impl RouteBudgets {
    /// Whether the neighbor may send this message. If so, its budget is charged.
    fn accept(&mut self, now: Time, message: &RoutedMessage) -> bool {
        match message {
            RoutedMessage::Forward { path, payload, .. } => {
                let budget = if path.len() > 1 { &mut self.carried } else { &mut self.started };
                budget.take(now, payload.cost())
            }
            RoutedMessage::Answer { .. } => self.answers.take(now, 1),
        }
    }
}

impl RoutedPayload {
    fn cost(&self) -> u32 {
        match self {
            RoutedPayload::Probe { .. } => 1,
            RoutedPayload::DialBack(_) => DIAL_BACK_COST,
        }
    }
}

/// One of our probes that is not answered yet.
#[derive(Debug)]
struct Probe {
    ticket: u64,
    to: NodeId,
    attempts: Vec<ProbeAttempt>,
    deadline: Time,
    /// When to try again, or to give up.
    due: Time,
    /// The node where the last attempt got stuck; none if it did not get stuck.
    stuck: Option<NodeId>,
}

#[derive(Debug)]
struct ProbeAttempt {
    number: u64,
    at: Time,
    first_hop: NodeId,
}

/// The network as the router sees it: our own links as they are, and the links of other nodes as the graph shows them.
#[derive(Clone, Copy)]
pub(super) struct RouteMap<'a> {
    pub(super) graph: &'a Graph,
    pub(super) links: &'a Links,
}

impl RouteMap<'_> {
    pub(super) fn me(&self) -> NodeId {
        self.graph.me()
    }

    /// The cheapest path to a node. It leads over no node for which `avoid` returns true.
    fn path_to(&self, to: NodeId, avoid: impl Fn(NodeId) -> bool) -> Option<Vec<(NodeId, u32)>> {
        let me = self.me();
        let links = |id: NodeId| {
            let mut links: Vec<(NodeId, u32)> = if id == me {
                self.links.peers().map(|peer| (*peer, self.rtt_us(peer))).collect()
            } else {
                let listed = self.graph.links_of(&id).filter(|(peer, _)| *peer != me);
                listed.chain(self.links.contains(&id).then(|| (me, self.rtt_us(&id)))).collect()
            };
            links.retain(|(peer, _)| !avoid(*peer));
            links
        };
        shortest_path::cheapest(me, to, links)
    }

    /// The best ways for a stream to the node `to`, each over a different neighbor. A way lists the nodes between us
    /// and `to`.
    pub(super) fn ways_of_streams(&self, to: NodeId) -> Vec<Vec<NodeId>> {
        let card = |id: &NodeId| self.graph.card(id).and_then(Record::card);
        let carries = |id: &NodeId| card(id).is_some_and(|card| card.has_word(CARRIES));
        let mut ways: Vec<Vec<NodeId>> = Vec::new();
        if card(&to).is_none() || to == self.me() {
            return ways;
        }
        while ways.len() < WAYS_MAX {
            let tried = |id: &NodeId| ways.iter().any(|way| way.first() == Some(id));
            let avoided = |id: NodeId| id != to && id != self.me() && (tried(&id) || !carries(&id));
            let Some(mut way) = self.path_to(to, avoided) else { break };
            way.pop();
            if way.is_empty() || way.len() >= CARRIERS_MAX {
                break;
            }
            ways.push(way.into_iter().map(|(id, _)| id).collect());
        }
        ways
    }

    /// The round trip of our link with `peer`. The announced value is preferred, so that all nodes compute with the
    /// same value.
    fn rtt_us(&self, peer: &NodeId) -> u32 {
        let announced = self.graph.rtt_us(&self.me(), peer);
        announced.or_else(|| self.links.rtt_to(peer)).unwrap_or(0)
    }

    /// The next step for a message from the neighbor `peer`: where to pass the message on, or the answer to send back.
    /// None if nothing is sent.
    fn next_frame(
        &self,
        (now, peer): (Time, NodeId),
        to: NodeId,
        path: &RoutePath,
        payload: RoutedPayload,
    ) -> Option<(NodeId, RoutedMessage)> {
        let arrived = to == self.me();
        let us = if arrived { 0 } else { now.0 };
        let hop = RouteHop { node: self.me(), us };
        let visited = |id: NodeId| path.iter().any(|hop| hop.node == id);
        let path: RoutePath = List::first_of(path.iter().copied().chain([hop]));
        let next = match arrived || path.len() >= PATH_MAX {
            true => None,
            // A link of our own with the target is preferred to a cheaper path over other nodes. Such a path is known
            // only from the graph, and the next node may have another graph.
            false if self.links.contains(&to) => Some(to),
            false => self.path_to(to, visited).and_then(|p| p.first().map(|(next, _)| *next)),
        };
        match (next, payload) {
            (Some(next), payload) => Some((next, RoutedMessage::Forward { to, path, payload })),
            (None, RoutedPayload::Probe { number }) => {
                Some((peer, RoutedMessage::Answer { number, path, arrived }))
            }
            // A request to dial back gets no answer. Its origin asks again if it still needs the link.
            (None, RoutedPayload::DialBack(_)) => None,
        }
    }

    /// Our index on the path of an answer. None if `peer` must not send us this answer.
    fn place_in_answer(&self, peer: NodeId, path: &[RouteHop]) -> Option<usize> {
        let place = |id: NodeId| path.iter().position(|hop| hop.node == id);
        let (ours, theirs) = (place(self.me())?, place(peer)?);
        // The answer must come from the next node of the path. A later node may send it only if our link with the next
        // node is gone.
        let has_next = path.get(ours + 1).is_some_and(|hop| self.links.contains(&hop.node));
        (theirs > ours && !(has_next && theirs != ours + 1)).then_some(ours)
    }

    /// The neighbor to pass an answer to, and the path with our own time filled in. Nodes of the path that we have no
    /// link with any more are skipped on the way back. None if no node is left. The origin then sends its probe again.
    fn pass_back(&self, now: Time, ours: usize, path: RoutePath) -> Option<(NodeId, RoutePath)> {
        let before = path[..ours].iter().rposition(|hop| self.links.contains(&hop.node))?;
        let mut path = path.into_vec();
        path[ours].us = now.0.saturating_sub(path[ours].us).max(1);
        path[before + 1..ours].iter_mut().for_each(|hop| hop.us = 0);
        Some((path[before].node, List::first_of(path)))
    }
}

/// The next step for a routed message after the router has handled it.
pub(super) enum RouteOutcome {
    /// Nothing.
    Done,
    /// Dial the node with this card, because it asks us to.
    DialBack(Record),
    /// Count the message as dropped, because it broke a rule or exceeded a budget.
    Refused,
}

/// Passes on messages of other nodes, and sends our own.
pub(super) struct Router {
    /// The number of the last attempt of any probe.
    last_number: u64,
    probes: Vec<Probe>,
    budgets: BTreeMap<NodeId, RouteBudgets>,
    dial_backs: DialBacks,
}

impl Router {
    /// Creates a router. Attempts are numbered from `epoch`, the epoch of this boot, so that numbers of earlier boots
    /// are not used again.
    pub(super) fn new(epoch: u64, dial_backs: DialBacks) -> Router {
        Router { last_number: epoch, probes: Vec::new(), budgets: BTreeMap::new(), dial_backs }
    }

    /// Creates the budgets of a new link. If the link replaces another one with the same neighbor, the old budgets
    /// stay.
    pub(super) fn link_up(&mut self, peer: NodeId) {
        self.budgets.entry(peer).or_default();
    }

    pub(super) fn link_down(&mut self, peer: &NodeId) {
        self.budgets.remove(peer);
    }

    pub(super) fn next_wake(&self) -> Option<Time> {
        self.probes.iter().map(|probe| probe.due).min()
    }

    /// Sends a probe to a node. [`Effect::Traced`] tells the outcome.
    pub(super) fn trace(
        &mut self,
        now: Time,
        ticket: u64,
        to: NodeId,
        map: RouteMap<'_>,
        out: &mut Vec<Effect>,
    ) {
        if to == map.me() {
            let report = TraceReport { hops: Vec::new(), rtt_us: 0 };
            return out.push(Effect::Traced { ticket, outcome: Ok(report) });
        }
        let deadline = now + PROBE_TIMEOUT;
        let attempts = Vec::new();
        let mut probe = Probe { ticket, to, attempts, deadline, due: deadline, stuck: None };
        let sent = match self.probes.len() >= PROBES_MAX {
            true => Err(TraceError::TooMany),
            false => self.send_probe(now, &mut probe, map, out),
        };
        match sent {
            Ok(()) => self.probes.push(probe),
            Err(error) => out.push(Effect::Traced { ticket, outcome: Err(error) }),
        }
    }

    fn send_probe(
        &mut self,
        now: Time,
        probe: &mut Probe,
        map: RouteMap<'_>,
        out: &mut Vec<Effect>,
    ) -> Result<(), TraceError> {
        let last = probe.attempts.last().map(|attempt| attempt.first_hop);
        let number = self.last_number + 1;
        let payload = RoutedPayload::Probe { number };
        let first_hop = self.send(now, probe.to, last, payload, map, out)?;
        self.last_number = number;
        probe.attempts.push(ProbeAttempt { number, at: now, first_hop });
        probe.due = (now + ATTEMPT_TIMEOUT).min(probe.deadline);
        probe.stuck = None;
        Ok(())
    }

    /// Sends a new message over the cheapest path without the neighbor `last`. If there is no such path, the message
    /// may go over `last` again. Returns the neighbor that the message went to.
    fn send(
        &mut self,
        now: Time,
        to: NodeId,
        last: Option<NodeId>,
        payload: RoutedPayload,
        map: RouteMap<'_>,
        out: &mut Vec<Effect>,
    ) -> Result<NodeId, TraceError> {
        let other = last.and_then(|last| map.path_to(to, |first| first == last));
        let path = other.or_else(|| map.path_to(to, |_| false)).ok_or(TraceError::NoPath)?;
        if path.len() >= PATH_MAX {
            return Err(TraceError::TooFar);
        }
        let (first, _) = *path.first().ok_or(TraceError::NoPath)?;
        let budgets = self.budgets.get_mut(&first).ok_or(TraceError::NoPath)?;
        if !budgets.ours.take(now, payload.cost()) {
            return Err(TraceError::TooMany);
        }
        let path = List::first_of([RouteHop { node: map.me(), us: 0 }]);
        let message = RoutedMessage::Forward { to, path, payload };
        out.push(Effect::Send { peer: first, gossip: Gossip::Route(message) });
        Ok(first)
    }

    /// Asks a node to dial us, if possible over another neighbor than the last request.
    pub(super) fn request_dial_back(
        &mut self,
        now: Time,
        target: NodeId,
        card: SignedCard,
        map: RouteMap<'_>,
        out: &mut Vec<Effect>,
    ) {
        let last = self.dial_backs.last_neighbor(&target);
        // An error needs no handling: the registry asks again for as long as it needs the link.
        if let Ok(neighbor) = self.send(now, target, last, RoutedPayload::DialBack(card), map, out)
        {
            self.dial_backs.sent(target, neighbor);
        }
    }

    /// Handles a message from a neighbor: passes it on, or processes it if it is for us.
    pub(super) fn receive(
        &mut self,
        now: Time,
        peer: NodeId,
        message: RoutedMessage,
        map: RouteMap<'_>,
        out: &mut Vec<Effect>,
    ) -> RouteOutcome {
        let Some(budgets) = self.budgets.get_mut(&peer) else { return RouteOutcome::Done };
        if !budgets.accept(now, &message) {
            return RouteOutcome::Refused;
        }
        let next = match message {
            RoutedMessage::Forward { to, path, payload } => {
                let visited = |id: NodeId| path.iter().any(|hop| hop.node == id);
                let (Some(first), Some(last)) = (path.first(), path.last()) else {
                    return RouteOutcome::Refused;
                };
                if last.node != peer || visited(map.me()) || visited(to) || path.len() >= PATH_MAX {
                    return RouteOutcome::Refused;
                }
                if let RoutedPayload::DialBack(card) = &payload {
                    let Some(card) = self.dial_backs.verify(first.node, card, map.graph) else {
                        return RouteOutcome::Refused;
                    };
                    if to == map.me() {
                        return dial_back_outcome(peer, card, map);
                    }
                }
                map.next_frame((now, peer), to, &path, payload)
            }
            RoutedMessage::Answer { number, path, arrived } => {
                let Some(ours) = map.place_in_answer(peer, &path) else {
                    return RouteOutcome::Refused;
                };
                if ours == 0 {
                    return match self.answered(now, number, &path, arrived, out) {
                        true => RouteOutcome::Done,
                        false => RouteOutcome::Refused,
                    };
                }
                let passed = map.pass_back(now, ours, path);
                passed.map(|(to, path)| (to, RoutedMessage::Answer { number, path, arrived }))
            }
        };
        out.extend(
            next.map(|(peer, message)| Effect::Send { peer, gossip: Gossip::Route(message) }),
        );
        RouteOutcome::Done
    }

    /// Handles the answer to a probe of ours. Returns whether there is such a probe.
    fn answered(
        &mut self,
        now: Time,
        number: u64,
        path: &[RouteHop],
        arrived: bool,
        out: &mut Vec<Effect>,
    ) -> bool {
        let (Some(first), Some(last)) = (path.get(1), path.last()) else { return false };
        let is_this = |a: &ProbeAttempt| a.number == number && a.first_hop == first.node;
        let found = self.probes.iter().position(|p| p.attempts.iter().any(is_this));
        let Some(at) = found else { return false };
        let probe = &mut self.probes[at];
        if !arrived {
            if probe.attempts.last().is_some_and(is_this) {
                probe.stuck = Some(last.node);
                probe.due = (now + STUCK_WAIT).min(probe.deadline);
            }
            return true;
        }
        if last.node != probe.to {
            return false;
        }
        let probe = self.probes.remove(at);
        let sent = probe.attempts.iter().find(|a| is_this(a)).map_or(now, |a| a.at);
        let rtt_us = u64::try_from(now.since(sent).as_micros()).unwrap_or(u64::MAX);
        let report = TraceReport { hops: round_trips(path, rtt_us), rtt_us };
        out.push(Effect::Traced { ticket: probe.ticket, outcome: Ok(report) });
        true
    }

    /// Sends due probes again, and gives up probes that have used up their time or their attempts.
    pub(super) fn wake(&mut self, now: Time, map: RouteMap<'_>, out: &mut Vec<Effect>) {
        for mut probe in std::mem::take(&mut self.probes) {
            let failed = match probe.stuck.map_or(TraceError::Silent, TraceError::Stuck) {
                _ if now < probe.due => None,
                error if now >= probe.deadline || probe.attempts.len() >= ATTEMPTS_MAX => {
                    Some(error)
                }
                error => match self.send_probe(now, &mut probe, map, out) {
                    Ok(()) => None,
                    Err(TraceError::NoPath) => Some(TraceError::NoPath),
                    Err(_) => Some(error),
                },
            };
            match failed {
                None => self.probes.push(probe),
                Some(error) => {
                    out.push(Effect::Traced { ticket: probe.ticket, outcome: Err(error) });
                }
            }
        }
    }

    /// Fills all budgets, as if time had passed.
    #[cfg(test)]
    pub(super) fn refill(&mut self) {
        self.budgets.values_mut().for_each(|budgets| *budgets = RouteBudgets::default());
    }
}

/// Decides about a request to dial back that is meant for us. `peer` is the neighbor that sent it to us.
fn dial_back_outcome(peer: NodeId, card: Record, map: RouteMap<'_>) -> RouteOutcome {
    let origin = card.id();
    if origin == peer {
        // The origin has a link with us already.
        return RouteOutcome::Refused;
    }
    // We dial only if there is no link with the origin yet. Nodes that are not alive in our graph cannot make us dial.
    match map.graph.is_alive(&origin) && !map.links.contains(&origin) {
        true => RouteOutcome::DialBack(card),
        false => RouteOutcome::Done,
    }
}

/// The round trip of each link of a path. It is computed from the time each node waited for the answer.
fn round_trips(path: &[RouteHop], rtt_us: u64) -> Vec<(NodeId, u32)> {
    let away = |i: usize| match i {
        0 => Some(rtt_us),
        i if i + 1 == path.len() => Some(0),
        i => Some(path[i].us).filter(|us| *us != 0),
    };
    let link = |i: usize| {
        let took = away(i - 1)?.saturating_sub(away(i)?).max(1);
        Some(u32::try_from(took).unwrap_or(u32::MAX))
    };
    (1..path.len()).map(|i| (path[i].node, link(i).unwrap_or(0))).collect()
}
