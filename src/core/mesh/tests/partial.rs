//! Tests of a few dozen topology cores with permanent links, in virtual time: the broadcast tree and anti-entropy
//! together.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};
use std::sync::Arc;
use std::time::Duration;

use proptest::prelude::*;

use super::plumtree::{key, random_links};
use super::*;
use crate::gossip::{BroadcastId, BucketSet, EagerPush, Gossip, RecordVersions};
use crate::graph::GraphLimits;
use crate::plumtree::name_deadline;
use crate::record::{Broadcast, RecordKind};
use crate::seeded_rng::SeededRng;
use crate::topology::{Effect, Event, Policy, RunIdentity, Topology};
use crate::{Core, Time};

const PARTIAL: NeighborPolicy =
    NeighborPolicy { mode: MeshMode::Partial, degree: 8, conns_max: 16 };

/// The topology core of a node without links.
pub(super) fn core(n: usize, nodes_max: usize) -> Topology {
    let identity = RunIdentity {
        hosts: Vec::new(),
        port: 8100,
        card: Card {
            network: Text::new("test").expect("short"),
            label: Text::new(format!("n{n}")).expect("short"),
            ..Card::default()
        },
        temporary: false,
        epoch: 1,
        start_ms: 0,
    };
    let policy = Policy {
        period: Some(Duration::from_secs(3600)),
        limits: GraphLimits {
            nodes_max,
            records_per_second: 50,
            forget_after: Duration::from_secs(86_400),
        },
        degree_max: 128,
        plan: PARTIAL,
        carries: true,
        low_power: false,
        quiet: true,
    };
    Topology::new(identity, policy, Arc::new(Hashed(key(n))))
}

enum What {
    Said(Gossip),
    Root(u64),
    Wake,
    Beat,
}

pub(super) struct Net {
    pub now: Time,
    pub cores: Vec<Topology>,
    pub ids: Vec<NodeId>,
    pub late: BTreeMap<(usize, usize), Duration>,
    by_id: BTreeMap<NodeId, usize>,
    queue: BinaryHeap<Reverse<(Time, u64, usize, usize)>>,
    what: BTreeMap<u64, What>,
    count: u64,
    /// Number of messages that are lost out of a thousand.
    pub loss: u64,
    rng: SeededRng,
    pub heard: BTreeMap<(usize, String), Vec<u8>>,
    pub sent: BTreeMap<&'static str, usize>,
    pub bytes: usize,
    pub largest: usize,
    /// Whether heartbeats carry root digests.
    pub beats: bool,
}

impl Net {
    pub fn new(nodes: usize, seed: u64) -> Net {
        let cores: Vec<Topology> = (0..nodes).map(|n| core(n, 4096)).collect();
        let ids: Vec<NodeId> = (0..nodes).map(|n| NodeId::of_key(&key(n))).collect();
        let mut net = Net {
            now: Time::from_ms(1000),
            by_id: ids.iter().enumerate().map(|(n, id)| (*id, n)).collect(),
            cores,
            ids,
            late: BTreeMap::new(),
            queue: BinaryHeap::new(),
            what: BTreeMap::new(),
            count: 0,
            loss: 0,
            rng: SeededRng::new(seed ^ 77),
            heard: BTreeMap::new(),
            sent: BTreeMap::new(),
            bytes: 0,
            largest: 0,
            beats: true,
        };
        for n in 0..nodes {
            let at = net.now + Duration::from_millis(net.rng.below(1000));
            net.plan(at, n, n, What::Beat);
        }
        net
    }

    /// A network with random links, in which all nodes know the same graph.
    pub fn settled(nodes: usize, degree: usize, seed: u64) -> Net {
        let mut net = Net::new(nodes, seed);
        for ((a, b), late) in random_links(nodes, degree, &mut SeededRng::new(seed)) {
            net.link(a, b, late);
        }
        net.run(Duration::from_secs(20));
        assert_eq!(net.different(), 0, "settled");
        net.heard.clear();
        net
    }

    fn plan(&mut self, at: Time, from: usize, to: usize, what: What) {
        self.count += 1;
        self.what.insert(self.count, what);
        self.queue.push(Reverse((at, self.count, from, to)));
    }

    pub fn link(&mut self, a: usize, b: usize, late: Duration) {
        self.late.insert((a.min(b), a.max(b)), late);
        let rtt_us = 2 * u32::try_from(late.as_micros()).expect("short");
        for (me, peer, dir) in [(a, b, Direction::Out), (b, a, Direction::In)] {
            let card = self.cores[peer].card();
            let peer = self.ids[peer];
            self.tell(me, Event::LinkUp { peer, dir, rtt_us, addr: addr(1), card });
        }
    }

    pub fn unlink(&mut self, a: usize, b: usize) {
        self.late.remove(&(a.min(b), a.max(b)));
        for (me, peer) in [(a, b), (b, a)] {
            let peer = self.ids[peer];
            self.tell(me, Event::LinkDown { peer, lost: true });
        }
    }

    pub fn neighbors(&self, n: usize) -> Vec<usize> {
        let ends = self.late.keys();
        ends.filter_map(|(a, b)| (*a == n).then_some(*b).or((*b == n).then_some(*a))).collect()
    }

    pub fn tell(&mut self, n: usize, event: Event) {
        let mut out = Vec::new();
        self.cores[n].handle(self.now, event, &mut out);
        self.perform(n, out);
    }

    fn perform(&mut self, from: usize, out: Vec<Effect>) {
        for effect in out {
            match effect {
                Effect::Send { peer, gossip } | Effect::SendWithHeartbeat { peer, gossip } => {
                    let to = self.by_id[&peer];
                    let (kind, items) = match &gossip {
                        Gossip::Records(records) => ("records", records.len()),
                        Gossip::Digest(_) => ("digests", 1),
                        Gossip::Versions { have, .. } => ("versions", have.len()),
                        Gossip::Want(_) => ("wants", 1),
                        Gossip::Evened(_) => ("evened", 1),
                        Gossip::Directory(_) => ("directory", 1),
                        Gossip::Query(_) => ("query", 1),
                        Gossip::Push(pushed) => ("pushed", pushed.len()),
                        Gossip::IHave(names) => ("names", names.len()),
                        Gossip::Graft(_) => ("grafts", 1),
                        Gossip::Prune => ("prunes", 1),
                        Gossip::Cast(_) => ("casts", 1),
                        Gossip::Route(_) => ("routes", 1),
                        Gossip::Shouts(_) => ("repairs", 1),
                    };
                    let bytes = postcard::to_vec(&gossip).expect("encodes").len();
                    self.bytes += bytes;
                    self.largest = self.largest.max(bytes);
                    *self.sent.entry(kind).or_default() += items;
                    let lost = self.rng.below(1000) < self.loss;
                    if let Some(late) = self.late.get(&(from.min(to), from.max(to)))
                        && !lost
                    {
                        self.plan(self.now + *late, from, to, What::Said(gossip));
                    }
                }
                Effect::BroadcastReceived(said) => {
                    self.heard.entry((from, said.text)).or_default().push(said.hops);
                }
                _ => {}
            }
        }
        if let Some(at) = self.cores[from].next_wake() {
            self.plan(at.max(self.now), from, from, What::Wake);
        }
    }

    pub fn run(&mut self, long: Duration) {
        let end = self.now + long;
        while let Some(Reverse((at, _, _, _))) = self.queue.peek()
            && *at <= end
        {
            let Reverse((at, what, from, to)) = self.queue.pop().expect("just seen");
            self.now = at;
            match self.what.remove(&what).expect("planned") {
                What::Said(gossip) => {
                    let peer = self.ids[from];
                    if self.late.contains_key(&(from.min(to), from.max(to))) {
                        self.tell(to, Event::FromPeer { peer, gossip });
                    }
                }
                What::Root(root) if root != self.cores[to].root() => {
                    let peer = self.ids[from];
                    self.tell(to, Event::RootDiffers { peer });
                }
                What::Root(_) => {}
                What::Wake if self.cores[to].next_wake().is_some_and(|at| at <= self.now) => {
                    let mut out = Vec::new();
                    self.cores[to].wake(self.now, &mut out);
                    self.perform(to, out);
                }
                What::Wake => {}
                What::Beat => {
                    for peer in self.neighbors(to) {
                        let late = self.late[&(to.min(peer), to.max(peer))];
                        let root = self.cores[to].root();
                        if self.beats {
                            self.plan(self.now + late, to, peer, What::Root(root));
                        }
                    }
                    self.plan(self.now + Duration::from_secs(1), to, to, What::Beat);
                }
            }
        }
        self.now = end;
    }

    /// The number of nodes whose graph differs from the graph of node 0.
    pub fn different(&self) -> usize {
        let first = self.cores[0].graph.digest();
        self.cores.iter().filter(|core| core.graph.digest() != first).count()
    }

    pub fn shout(&mut self, from: usize, text: &str) {
        self.tell(from, Event::Shout { ticket: 0, text: Text::new(text).expect("short") });
    }

    /// Whether all nodes but the author have received this text. Panics if a node has received any text twice.
    pub fn heard_by_all(&self, text: &str) -> bool {
        let by = (0..self.cores.len()).filter(|n| self.heard.contains_key(&(*n, text.to_owned())));
        assert!(self.heard.values().all(|times| times.len() == 1), "each once");
        by.count() == self.cores.len() - 1
    }
}

#[test]
#[ignore = "full: slow"]
fn a_network_that_comes_up_all_at_once_knows_itself_and_prunes_itself_to_a_tree() {
    let mut net = Net::settled(40, 8, 1);
    println!("cold start: {:?} {} bytes", net.sent, net.bytes);
    assert!(net.cores.iter().all(|core| core.graph.live_count() == 40));
    // After ten broadcasts, each further broadcast crosses the 39 links of the tree and a few more.
    for n in 0..10 {
        net.shout(n, &format!("warm {n}"));
        net.run(Duration::from_secs(2));
    }
    net.sent.clear();
    for n in 10..30 {
        net.shout(n, &format!("shout {n}"));
        net.run(Duration::from_secs(2));
        assert!(net.heard_by_all(&format!("shout {n}")), "{n}");
        net.heard.clear();
    }
    println!("20 shouts: {:?}", net.sent);
    assert!((20 * 39..20 * 39 * 5 / 4).contains(&net.sent["pushed"]), "{:?}", net.sent);
    assert_eq!(net.sent.get("digests"), None, "nothing was lost");
}

#[test]
#[ignore = "full: slow"]
fn a_newcomer_has_all_of_a_large_network_within_seconds() {
    // The newcomer (node 1) links with node 0, which knows three thousand others.
    let mut net = Net::new(2, 3);
    for core in &mut net.cores {
        *core = super::partial::core(if core.graph.me() == net.ids[0] { 0 } else { 1 }, 16_384);
    }
    let others = 3000;
    let far: Vec<NodeId> = (2..2 + others).map(|n| NodeId::of_key(&key(n))).collect();
    let mut out = Vec::new();
    for (i, id) in far.iter().enumerate() {
        let mut peers = vec![net.ids[0], far[(i + 1) % others], far[(i + others - 1) % others]];
        peers.sort_unstable();
        let links = peers.into_iter().map(|peer| LinkEntry {
            peer,
            dir: Direction::Out,
            rtt_us: 1,
            since_s: 0,
        });
        let ver = Ver { epoch: 1, seq: 1 };
        let links = List::first_of(links);
        let state =
            LinkState { id: *id, ver, slots_free: 0, degree_max: 9, links, lost: List::default() };
        let hashed = Hashed(key(i + 2));
        let card = Card { key: key(i + 2), ..plain_card(1, ver) };
        let first = &mut net.cores[0];
        first.graph.insert(Time(0), Record::sign(card.into(), &hashed));
        first.graph.insert(Time(0), Record::sign(RecordBody::Links(state), &hashed));
    }
    // Node 0 is linked with some of the others. They exist only as records, and no core runs for them.
    net.by_id.extend(far.iter().map(|id| (*id, 0)));
    for id in &far[..8] {
        let card = net.cores[0].graph.card(id).cloned().expect("just taken");
        let up = Event::LinkUp { peer: *id, dir: Direction::In, rtt_us: 1, addr: addr(1), card };
        net.cores[0].handle(net.now, up, &mut out);
    }
    for _ in 0..20 {
        net.now = net.now + Duration::from_millis(200);
        net.cores[0].wake(net.now, &mut out);
    }
    assert_eq!(net.cores[0].graph.live_count(), others + 1);

    net.link(1, 0, Duration::from_millis(25));
    let begun = net.now;
    while net.cores[1].graph.live_count() < others + 2
        && net.now.since(begun) < Duration::from_secs(10)
    {
        net.run(Duration::from_millis(50));
    }
    println!("{:?} after {:?}, largest {}", net.sent, net.now.since(begun), net.largest);
    assert!(net.now.since(begun) < Duration::from_secs(3));
    assert!(net.sent["records"] < 2 * others + 16, "each once");
    assert!(net.largest < 64 * 1024);
}

#[test]
#[ignore = "full: slow"]
fn anti_entropy_repairs_lost_messages() {
    for loss in [10, 100] {
        let mut net = Net::settled(25, 6, 5);
        net.loss = loss;
        net.sent.clear();
        for seq in 0..40u8 {
            let n = usize::from(seq) % 25;
            net.tell(n, Event::Reachable { addrs: vec![addr(seq)] });
            net.run(Duration::from_millis(300));
        }
        net.run(Duration::from_secs(20));
        println!("{loss} of 1000 lost: {:?}", net.sent);
        assert_eq!(net.different(), 0, "{loss} of a thousand lost");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_node_whose_links_all_go_is_missed_by_all_and_the_rest_go_on() {
    let mut net = Net::settled(30, 6, 6);
    for peer in net.neighbors(4) {
        net.unlink(4, peer);
    }
    net.run(Duration::from_secs(3));
    let others = (0..30).filter(|n| *n != 4);
    assert!(others.clone().all(|n| !net.cores[n].graph.is_alive(&net.ids[4])), "gone for all");
    net.shout(0, "still there");
    net.run(Duration::from_secs(2));
    let heard = others.filter(|n| net.heard.contains_key(&(*n, "still there".to_owned())));
    assert_eq!(heard.count(), 28);
    // When node 4 is back, it learns everything that it has missed.
    net.link(4, 9, Duration::from_millis(30));
    net.run(Duration::from_secs(10));
    assert_eq!(net.different(), 0);
}

#[test]
#[ignore = "full: slow"]
fn two_networks_that_meet_know_each_other_at_once() {
    let mut net = Net::new(40, 7);
    for (part, first) in [(0u64, 0), (1, 20)] {
        for ((a, b), late) in random_links(20, 6, &mut SeededRng::new(part)) {
            net.link(first + a, first + b, late);
        }
    }
    net.run(Duration::from_secs(20));
    assert!(net.cores.iter().all(|core| core.graph.live_count() == 20));
    net.link(3, 33, Duration::from_millis(30));
    net.run(Duration::from_millis(1500));
    let few = net.cores.iter().filter(|core| core.graph.live_count() < 40).count();
    assert_eq!(few, 0, "no comparison for each link of the way");
}

#[test]
fn while_some_are_partial_already_nothing_is_lost_for_long() {
    let mut net = Net::settled(24, 6, 8);
    for (n, core) in net.cores.iter_mut().enumerate() {
        core.selection.set_partial(n % 2 == 0);
    }
    for n in 0..24 {
        net.tell(n, Event::Reachable { addrs: vec![addr(77)] });
    }
    net.run(Duration::from_secs(1));
    for core in &mut net.cores {
        core.selection.set_partial(true);
    }
    net.run(Duration::from_secs(8));
    assert_eq!(net.different(), 0);
}

#[test]
#[ignore = "full: slow"]
fn exchanges_go_on_in_a_storm_and_do_not_become_the_traffic() {
    let mut net = Net::settled(25, 6, 9);
    net.sent.clear();
    // Node 11 gets no messages for a while.
    let poor = 11;
    let of_poor = |(a, b): &(usize, usize)| *a == poor || *b == poor;
    let links: Vec<((usize, usize), Duration)> =
        net.late.iter().filter(|(ends, _)| of_poor(ends)).map(|(e, l)| (*e, *l)).collect();
    net.late.retain(|ends, _| !of_poor(ends));
    net.tell(2, Event::Reachable { addrs: vec![addr(200)] });
    net.run(Duration::from_secs(2));
    net.late.extend(links);
    let moved = net.cores[2].card().ver();
    let knows = |net: &Net| net.cores[poor].graph.card(&net.ids[2]).map(Record::ver) == Some(moved);
    assert!(!knows(&net));
    // Some node changes every 150 ms, so no root digest settles.
    for step in 0..200usize {
        let (n, to) = (3 + step % 5, u8::try_from(step).expect("below 200"));
        net.tell(n, Event::Reachable { addrs: vec![addr(to)] });
        net.run(Duration::from_millis(150));
    }
    println!("a storm of 30 s: {:?}", net.sent);
    assert!(knows(&net), "within 30 s");
    assert!(net.sent["versions"] * 4 < net.sent["pushed"], "{:?}", net.sent);
    assert!(net.sent.get("digests").is_none_or(|digests| *digests < 25 * 8), "{:?}", net.sent);
}

#[test]
fn what_a_neighbor_may_send_grows_with_the_network_and_forged_records_cost_it() {
    let mut net = Net::settled(20, 6, 10);
    let core = &mut net.cores[0];
    let now = net.now + Duration::from_secs(3600);
    // Handles any event, because each event adapts the rate to the size of the network. Returns the new rate.
    let rate = |core: &mut Topology| {
        core.handle(now, Event::RequestNodes { ids: Vec::new() }, &mut Vec::new());
        core.links.rate()
    };
    assert_eq!(rate(core), 50 + 10);
    core.selection.set_partial(false);
    assert_eq!(rate(core), 50, "where each speaks for itself");
    core.selection.set_partial(true);

    let peer = *core.links.peers().next().expect("linked");
    let burst = 2 * 4096;
    let forged = |n: usize| {
        let mut signed = (**cast(n, true).signed()).clone();
        signed.key[0] ^= 1;
        EagerPush { hops: 1, signed: Arc::new(signed) }
    };
    let before = core.dropped_records;
    for n in 0..200 {
        let gossip = Gossip::Push(List::first_of([forged(n)]));
        core.handle(now, Event::FromPeer { peer, gossip }, &mut Vec::new());
    }
    assert_eq!(core.dropped_records - before, 200);
    assert!(
        !core.links.may_send(now, &peer, burst / 64),
        "after {} of them nothing is checked",
        burst / 65
    );
}

fn cast(n: usize, shout: bool) -> Record {
    let (id, ver) = (NodeId::of_key(&key(n)), Ver { epoch: 1, seq: 1000 });
    let text = Text::new("x").expect("short");
    Record::sign(RecordBody::Cast(Broadcast { id, ver, shout, text }), &Hashed(key(n)))
}

fn card_of(n: usize) -> Record {
    let card = Card { key: key(n), ..plain_card(1, Ver { epoch: 1, seq: 1 }) };
    Record::sign(card.into(), &Hashed(key(n)))
}

/// A node with links to the nodes from 1 up to `end`, without `end`.
fn linked(end: usize, now: Time) -> Topology {
    let mut core = core(0, 64);
    for n in 1..end {
        let (peer, dir, card) = (NodeId::of_key(&key(n)), Direction::In, card_of(n));
        let up = Event::LinkUp { peer, dir, rtt_us: 1, addr: addr(1), card };
        core.handle(now, up, &mut Vec::new());
    }
    core
}

#[test]
fn the_name_of_a_ping_takes_its_time() {
    let until = |record: &Record| name_deadline(Time(0), record).as_ms();
    assert_eq!([card_of(1), cast(1, true), cast(1, false)].each_ref().map(until), [200, 200, 5000]);
}

#[test]
fn a_lost_link_of_the_tree_is_bypassed_at_once() {
    for (lost, expected) in [(true, 2), (false, 1)] {
        let (mut core, mut out) = (linked(6, Time(0)), Vec::new());
        let down = Event::LinkDown { peer: NodeId::of_key(&key(1)), lost };
        core.handle(Time::from_ms(100), down, &mut out);
        let is_graft = |e: &&Effect| matches!(e, Effect::Send { gossip: Gossip::Graft(_), .. });
        assert_eq!(out.iter().filter(is_graft).count(), expected, "{out:?}");
    }
}

/// The number of links that a node wants at the end of each second, and whether it prefers nodes with few links. At the
/// start, the node has dialled `dialled` links and knows 20 other nodes.
fn wants(dialled: usize) -> Vec<(usize, bool)> {
    let state = |n: usize, peers: &[usize]| {
        let mut links = link_state(1, 1, &[]);
        let mut peers: Vec<NodeId> = peers.iter().map(|n| NodeId::of_key(&key(*n))).collect();
        peers.sort_unstable();
        let entry = |peer| LinkEntry { peer, dir: Direction::In, rtt_us: 1, since_s: 0 };
        links.links = List::first_of(peers.into_iter().map(entry));
        Record::sign(
            RecordBody::Links(LinkState { id: NodeId::of_key(&key(n)), ..links }),
            &Hashed(key(n)),
        )
    };
    let (mut core, mut out, start) = (core(0, 64), Vec::new(), Time::from_ms(1000));
    for n in 1..=dialled {
        let (peer, card) = (NodeId::of_key(&key(n)), card_of(n));
        let up = Event::LinkUp { peer, dir: Direction::Out, rtt_us: 1, addr: addr(1), card };
        core.handle(start, up, &mut out);
        core.handle(start, Event::Measured { peer, rtt_us: 1 }, &mut out);
    }
    let others: Vec<usize> = (20..40).collect();
    core.learn(start, state(1, &[&[0], &others[..]].concat()), &mut out);
    for n in others {
        core.learn(start, card_of(n), &mut out);
        core.learn(start, state(n, &[1]), &mut out);
    }
    let want = |out: &[Effect]| {
        let advice = out.iter().rev().find_map(|effect| match effect {
            Effect::LinkAdvice(advice) if !advice.seek.is_empty() => {
                Some((advice.want, advice.needy))
            }
            _ => None,
        });
        advice.unwrap_or_default()
    };
    let seconds = (0..7u64).map(|second| {
        out.clear();
        for ms in (0..1000).step_by(50) {
            core.wake(start + Duration::from_millis(1000 * second + ms), &mut out);
        }
        want(&out)
    });
    seconds.collect()
}

#[test]
fn half_of_the_links_are_dialled_at_once_and_the_others_if_nobody_comes() {
    assert!(wants(1).iter().all(|want| *want == (3, false)), "{:?}", wants(1));
    let four = wants(4);
    assert_eq!((four[0], four[3], four[6]), ((0, false), (0, false), (4, true)));
    assert!(wants(8).iter().all(|want| *want == (0, false)), "{:?}", wants(8));
}

#[test]
fn strangers_that_nobody_is_linked_with_are_not_passed_on_without_end() {
    let now = Time::from_ms(1_000_000);
    let (mut core, peer) = (linked(3, now), NodeId::of_key(&key(1)));
    let mut out = Vec::new();
    for n in 1..3 {
        let peer = NodeId::of_key(&key(n));
        let graft = Gossip::Graft(List::default());
        core.handle(now, Event::FromPeer { peer, gossip: graft }, &mut out);
    }
    for n in 10..5000 {
        let pushed = EagerPush { hops: 1, signed: card_of(n).signed().clone() };
        let gossip = Gossip::Push(List::first_of([pushed]));
        core.handle(now, Event::FromPeer { peer, gossip }, &mut out);
    }
    for ms in 0..1000 {
        core.wake(now + Duration::from_millis(ms), &mut out);
    }
    let news = |e: &Effect| match e {
        Effect::Send { gossip: Gossip::Push(pushed), .. } => pushed.len(),
        _ => 0,
    };
    let passed: usize = out.iter().map(news).sum();
    assert!((64..=128 + 16).contains(&passed), "{passed}: twice the nodes that the graph holds");
}

fn any_gossip() -> impl Strategy<Value = Gossip> {
    let kind = prop_oneof![Just(RecordKind::Card), Just(RecordKind::Links), Just(RecordKind::Cast)];
    let ver = (0..4u64, 0..4u64).prop_map(|(epoch, seq)| Ver { epoch, seq });
    let prefix = (0..6usize).prop_map(|n| NodeId::of_key(&key(n)).prefix());
    let name = (prefix, kind, ver).prop_map(|(id, kind, ver)| BroadcastId { id, kind, ver });
    let names = prop::collection::vec(name, 0..20);
    let pushed = (0..6usize, any::<u8>(), any::<bool>()).prop_map(|(n, hops, forged)| {
        let mut signed = (**cast(n, true).signed()).clone();
        signed.key[31] ^= u8::from(forged);
        EagerPush { hops, signed: Arc::new(signed) }
    });
    let buckets = prop::collection::vec(any::<u8>(), 0..20).prop_map(|all| {
        let mut set = BucketSet::default();
        all.into_iter().for_each(|i| set.insert(i));
        set
    });
    let versions = (0..6usize, 0..9u64).prop_map(|(n, seq)| {
        let ver = Ver { epoch: 1, seq };
        RecordVersions { id: NodeId::of_key(&key(n)), card: ver, links: ver }
    });
    let have = prop::collection::vec(versions, 0..9);
    prop_oneof![
        names.clone().prop_map(|names| Gossip::IHave(List::first_of(names))),
        names.prop_map(|names| Gossip::Graft(List::first_of(names))),
        prop::collection::vec(pushed, 0..9).prop_map(|all| Gossip::Push(List::first_of(all))),
        Just(Gossip::Prune),
        buckets.clone().prop_map(Gossip::Evened),
        prop::collection::vec(any::<u64>(), 0..256)
            .prop_map(|all| Gossip::Digest(List::first_of(all))),
        (buckets, have)
            .prop_map(|(buckets, have)| Gossip::Versions { buckets, have: List::first_of(have) }),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn whatever_neighbors_say_nothing_panics_and_no_frame_is_too_long(
        said in prop::collection::vec((1..4usize, any_gossip(), 0..2000u64), 0..60),
    ) {
        let mut now = Time::from_ms(1000);
        let mut core = linked(4, now);
        let mut out = Vec::new();
        for (n, gossip, ms) in said {
            now = now + Duration::from_millis(ms);
            let peer = NodeId::of_key(&key(n));
            core.handle(now, Event::FromPeer { peer, gossip }, &mut out);
            while core.next_wake().is_some_and(|at| at <= now) {
                core.wake(now, &mut out);
            }
            for effect in out.drain(..) {
                if let Effect::Send { gossip, .. } = effect {
                    prop_assert!(postcard::to_vec(&gossip).expect("encodes").len() < 60_000);
                }
            }
        }
    }

    #[test]
    fn no_bytes_are_gossip_that_panics(
        bytes in prop::collection::vec(any::<u8>(), 0..400),
        kind in 0..12u8,
    ) {
        let (peer, now) = (NodeId::of_key(&key(1)), Time::from_ms(1000));
        let mut core = linked(2, now);
        let bytes = [&[kind], &bytes[..]].concat();
        if let Ok((gossip, _)) = postcard::take_from_bytes::<Gossip>(&bytes) {
            core.handle(now, Event::FromPeer { peer, gossip }, &mut Vec::new());
            core.wake(now + Duration::from_secs(1), &mut Vec::new());
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn while_links_come_and_go_little_goes_twice() {
    let mut net = Net::settled(60, 8, 11);
    let mut rng = SeededRng::new(5);
    let sum = |net: &Net| {
        let mut all = [0; 4];
        for counts in net.cores.iter().map(Topology::tree_counts) {
            all[0] += counts.firsts;
            all[1] += counts.duplicates;
            all[2] += counts.grafts;
            all[3] += counts.prunes;
        }
        all
    };
    let before = sum(&net);
    for _ in 0..100 {
        let nth = usize::try_from(rng.below(net.late.len() as u64)).expect("small");
        let (a, b) = *net.late.keys().nth(nth).expect("below");
        net.unlink(a, b);
        let to = usize::try_from(rng.below(60)).expect("small");
        if to != a && !net.late.contains_key(&(a.min(to), a.max(to))) {
            net.link(a, to, Duration::from_micros(10_000 + rng.below(40_000)));
        }
        net.run(Duration::from_millis(100));
    }
    let [firsts, duplicates, grafts, prunes] = std::array::from_fn(|i| sum(&net)[i] - before[i]);
    println!(
        "10 s of churn: {firsts} firsts, {duplicates} duplicates, {grafts} grafts, {prunes} prunes"
    );
    net.run(Duration::from_secs(10));
    assert_eq!(net.different(), 0);
    assert!(duplicates * 4 < firsts, "{duplicates} of {firsts}");
}
