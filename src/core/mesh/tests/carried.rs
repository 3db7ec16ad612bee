//! Links that other nodes carry, and how a direct link replaces a carried one.

use std::collections::BTreeMap;
use std::time::Duration;

use super::peers::{closed_with, comes_in, dialled, policy, registry, tell};
use super::*;
use crate::address_book::AddressBook;
use crate::graph::NodeChange;
use crate::neighbor_selection::LinkAdvice;
use crate::peers::{
    AddressFrame, CloseReason, Command, ConnectionEnd, Effect, Event, LinkPhase, Peers, Policy,
};
use crate::trust::TrustRules;
use crate::view::NodeState;
use crate::{ConnId, Core, Time};

const START: Time = Time::from_ms(10_000);

fn after(ms: u64) -> Time {
    START + Duration::from_millis(ms)
}

fn need(n: u8, addrs: &[SocketAddr]) -> Event {
    Event::NeedLink { peer: id(n), addrs: addrs.to_vec() }
}

fn ways(n: u8, carriers: &[u8]) -> Event {
    Event::Ways { peer: id(n), ways: carriers.iter().map(|n| vec![id(*n)]).collect() }
}

fn searches(effects: &[Effect]) -> usize {
    effects.iter().filter(|e| matches!(e, Effect::FindWays(_))).count()
}

/// The dials over other nodes, each with its first carrier.
fn dialled_over(effects: &[Effect]) -> Vec<(ConnId, NodeId)> {
    let dial = |e: &Effect| match e {
        Effect::DialOver { conn, carriers, .. } => Some((*conn, carriers[0])),
        _ => None,
    };
    effects.iter().filter_map(dial).collect()
}

fn downs(effects: &[Effect]) -> usize {
    effects.iter().filter(|e| matches!(e, Effect::CarriedDown { .. })).count()
}

/// Wakes the core at each time it asks for, until `until`. Returns its effects with their times.
fn run(peers: &mut Peers, from: Time, until: Time) -> Vec<(Time, Effect)> {
    let (mut now, mut done) = (from, Vec::new());
    for _ in 0..10_000 {
        let Some(at) = peers.next_wake().map(|at| at.max(now)).filter(|at| *at <= until) else {
            return done;
        };
        now = at;
        let mut out = Vec::new();
        peers.wake(now, &mut out);
        done.extend(out.into_iter().map(|effect| (now, effect)));
    }
    panic!("it spins at {now:?}");
}

/// Makes the core need node `n`, of which no address is known, and dial it over `carriers`.
pub(super) fn reach_over(peers: &mut Peers, now: Time, n: u8, carriers: &[u8]) -> ConnId {
    let shown = NodeChange { id: id(n), state: NodeState::Alive, card: None };
    tell(peers, now, Event::Graph(vec![shown]));
    assert_eq!(searches(&tell(peers, now, need(n, &[]))), 1);
    let out = tell(peers, now, ways(n, carriers));
    let [(conn, _)] = dialled_over(&out)[..] else { panic!("{out:?}") };
    conn
}

fn greets(conn: ConnId, card: Record) -> Event {
    Event::Handshaken { conn, card, rtt_us: 0, local: None }
}

/// A core with a carried link to node 2.
fn linked() -> (Peers, ConnId) {
    let mut peers = registry(1, &[], AddressBook::default());
    let conn = reach_over(&mut peers, START, 2, &[8]);
    let out = tell(&mut peers, START, greets(conn, card(2, 1)));
    assert!(out.iter().any(|e| matches!(e, Effect::CarriedUp { .. })), "{out:?}");
    (peers, conn)
}

/// Lets a node arrive over node 8 and complete its handshake.
fn arrives(peers: &mut Peers, now: Time, who: Record) -> Vec<Effect> {
    let conn = peers.name_conn();
    let mut out = tell(peers, now, Event::CarriedArrived { conn, carrier: id(8) });
    out.extend(tell(peers, now, greets(conn, who)));
    out
}

#[test]
fn a_needed_node_is_sought_over_others_when_its_dial_fails_or_hangs() {
    let dialling = || {
        let mut peers = registry(1, &[], AddressBook::default());
        let out = tell(&mut peers, START, need(2, &[addr(2)]));
        let [(conn, _)] = dialled(&out)[..] else { panic!("{out:?}") };
        assert_eq!(searches(&out), 0);
        (peers, conn)
    };
    let (mut peers, conn) = dialling();
    let failed = Event::Closed { conn, how: ConnectionEnd::Refused };
    assert_eq!(searches(&tell(&mut peers, after(20), failed)), 1);

    let (mut peers, _) = dialling();
    // A repeated request for the link does not restart the wait before the search.
    assert_eq!(searches(&tell(&mut peers, after(100), need(2, &[addr(2)]))), 0);
    let done = run(&mut peers, START, after(1000));
    let sought = done.iter().filter(|(_, effect)| matches!(effect, Effect::FindWays(_)));
    assert_eq!(sought.map(|(at, _)| *at).collect::<Vec<_>>(), [after(150)]);
}

#[test]
fn a_needed_node_that_only_the_graph_knows_is_sought_if_it_is_alive() {
    let mut peers = registry(1, &[], AddressBook::default());
    let advice = LinkAdvice { partial: true, ..LinkAdvice::default() };
    tell(&mut peers, START, Event::LinkAdvice(Box::new(advice)));
    let asked = |out: &[Effect]| {
        out.iter().any(|e| matches!(e, Effect::RequestNodes(ids) if *ids == [id(2)]))
    };
    assert!(asked(&tell(&mut peers, START, need(2, &[]))));
    let shown = |state| Event::Graph(vec![NodeChange { id: id(2), state, card: None }]);
    assert_eq!(searches(&tell(&mut peers, START, shown(NodeState::Failed))), 0);
    assert!(!peers.knows(&id(2)));
    assert_eq!(searches(&tell(&mut peers, START, shown(NodeState::Alive))), 1);
}

#[test]
fn the_next_way_is_tried_when_one_hangs_or_fails() {
    let mut peers = registry(1, &[], AddressBook::default());
    reach_over(&mut peers, START, 2, &[8, 9, 7]);
    let done = run(&mut peers, START, after(600));
    let begun = |(at, effect): &(Time, Effect)| {
        dialled_over(std::slice::from_ref(effect)).first().map(|(conn, over)| (*at, *conn, *over))
    };
    let [(at, second, over)] = done.iter().filter_map(begun).collect::<Vec<_>>()[..] else {
        panic!("{done:?}")
    };
    assert_eq!((at, over), (after(500), id(9)));
    let out =
        tell(&mut peers, after(610), Event::Closed { conn: second, how: ConnectionEnd::Lost });
    let [(third, over)] = dialled_over(&out)[..] else { panic!("{out:?}") };
    assert_eq!(over, id(7));
    // The dial that is answered first becomes the link.
    let out = tell(&mut peers, after(700), greets(third, card(2, 1)));
    assert_eq!(closed_with(&out), Some(CloseReason::Duplicate), "the first dial is given up");
    let row = peers.rows().into_iter().find(|row| row.id == Some(id(2))).expect("shown");
    assert_eq!((row.link, row.carriers), (LinkPhase::Up, vec![id(7)]));
    let later = run(&mut peers, after(700), after(60_000));
    assert!(later.iter().all(|(_, e)| !matches!(e, Effect::DialOver { .. } | Effect::FindWays(_))));
}

/// Requests a link with node 2 every 100 ms for half a minute. Each search finds three ways, and each dial over other
/// nodes ends as `answer` does. Returns how many searches and dials there were while a request was valid, and how many
/// after that.
fn pressed(answer: fn(&mut Peers, Time, ConnId) -> Vec<Effect>) -> [(usize, usize); 2] {
    let mut peers = registry(1, &[], AddressBook::default());
    let shown = NodeChange { id: id(2), state: NodeState::Alive, card: None };
    tell(&mut peers, START, Event::Graph(vec![shown]));
    let mut counts = [(0, 0); 2];
    for ms in (0..120_000).step_by(100) {
        let mut out: Vec<Effect> =
            run(&mut peers, after(ms), after(ms)).into_iter().map(|(_, e)| e).collect();
        if ms < 30_000 {
            out.extend(tell(&mut peers, after(ms), need(2, &[])));
        }
        // Each request is valid for ten seconds, so the last one is valid until second 40.
        let count = &mut counts[usize::from(ms >= 40_000)];
        for _ in 0..100 {
            if out.is_empty() {
                break;
            }
            let (found, dials) = (searches(&out), dialled_over(&out));
            *count = (count.0 + found, count.1 + dials.len());
            out.clear();
            for _ in 0..found {
                out.extend(tell(&mut peers, after(ms), ways(2, &[7, 8, 9])));
            }
            for (conn, _) in dials {
                out.extend(answer(&mut peers, after(ms), conn));
            }
        }
        assert!(out.is_empty(), "it does not end: {out:?}");
    }
    counts
}

#[test]
fn a_node_needed_all_the_time_is_sought_once_a_second_and_not_for_ever() {
    let [(searches, dials), later] = pressed(|peers, now, conn| {
        let how = ConnectionEnd::Broken("it carries no more".into());
        tell(peers, now, Event::Closed { conn, how })
    });
    assert!((30..=41).contains(&searches) && dials == 3 * searches, "{searches} {dials}");
    assert_eq!(later, (0, 0));
}

#[test]
fn a_node_that_refuses_this_one_is_not_pressed_over_others() {
    let [(searches, dials), later] = pressed(|peers, now, conn| {
        // The dialling end accepts the link first, and then the other end refuses it.
        let mut out = tell(peers, now, greets(conn, card(2, 1)));
        let how = ConnectionEnd::Said(CloseReason::Banned, Vec::new());
        out.extend(tell(peers, now, Event::Closed { conn, how }));
        out
    });
    assert_eq!((searches, dials, later), (1, 1, (0, 0)));
}

#[test]
fn a_direct_link_takes_the_place_of_the_carried_one_which_ends_later() {
    let (mut peers, conn) = linked();
    let out = comes_in(&mut peers, after(1000), card(2, 1));
    assert!(out.iter().any(|e| matches!(e, Effect::Up { .. })));
    assert_eq!((closed_with(&out), downs(&out)), (None, 0));
    let done = run(&mut peers, after(1000), after(10_000));
    let closed = |(at, effect): &(Time, Effect)| match effect {
        Effect::Close { conn, bye } => Some((*at, *conn, *bye)),
        _ => None,
    };
    let closed: Vec<_> = done.iter().filter_map(closed).collect();
    assert_eq!(closed, [(after(3000), conn, CloseReason::Duplicate)]);
    assert!(!done.iter().any(|(_, e)| matches!(e, Effect::CarriedDown { .. })));
    // The other end may not know the direct link yet, and dial over node 8 again.
    let out = arrives(&mut peers, after(4000), card(2, 1));
    assert_eq!(closed_with(&out), Some(CloseReason::Duplicate));
}

#[test]
fn a_link_that_breaks_is_reported_before_a_carried_one_replaces_it() {
    let mut peers = registry(1, &[], AddressBook::default());
    let out = comes_in(&mut peers, START, card(2, 1));
    let up = |e: &Effect| if let Effect::Up { conn, .. } = e { Some(*conn) } else { None };
    let conn = out.iter().find_map(up).expect("a link");
    let out = tell(&mut peers, after(10), Event::Closed { conn, how: ConnectionEnd::Lost });
    assert!(!out.iter().any(|e| matches!(e, Effect::Down { .. })), "it is dialled again first");
    let out = arrives(&mut peers, after(20), card(2, 1));
    let reported = |e: &&Effect| matches!(e, Effect::Down { .. } | Effect::CarriedUp { .. });
    let reported: Vec<_> = out.iter().filter(reported).collect();
    assert!(matches!(reported[..], [Effect::Down { .. }, Effect::CarriedUp { .. }]), "{out:?}");
    let later = run(&mut peers, after(20), after(5000));
    assert!(!later.iter().any(|(_, e)| matches!(e, Effect::Down { .. })));
}

#[test]
fn a_lost_carrier_is_replaced_at_once_while_the_link_is_used() {
    let (mut peers, conn) = linked();
    let lost = Event::Closed { conn, how: ConnectionEnd::Lost };
    let out = tell(&mut peers, after(30_000), lost.clone());
    assert_eq!((downs(&out), searches(&out)), (1, 1));

    let (mut peers, _) = linked();
    let silent = Duration::from_secs(3);
    let out = tell(&mut peers, after(30_000), Event::Silent { peer: id(2), silent, vouched: true });
    let ended = (closed_with(&out), downs(&out), searches(&out));
    assert_eq!(ended, (Some(CloseReason::Silent), 1, 1));

    let (mut peers, _) = linked();
    assert_eq!(searches(&tell(&mut peers, after(3_600_000), lost)), 0, "nobody has used it lately");

    let (mut peers, conn) = linked();
    let how = ConnectionEnd::Said(CloseReason::Surplus, Vec::new());
    let out = tell(&mut peers, after(61_000), Event::Closed { conn, how });
    assert_eq!((downs(&out), searches(&out)), (1, 0), "it was idle");
    let later = run(&mut peers, after(61_000), after(600_000));
    assert!(!later.iter().any(|(_, e)| matches!(e, Effect::FindWays(_) | Effect::DialOver { .. })));
}

#[test]
fn what_an_owner_decides_holds_for_carried_links() {
    let deny = || {
        let rules = TrustRules { deny: [id(2)].into(), ..TrustRules::default() };
        Event::Configure(Policy { rules, ..policy() })
    };
    let decisions: [(fn() -> Event, CloseReason); 4] = [
        (|| Event::Command(Command::Ban(id(2))), CloseReason::Banned),
        (|| Event::Command(Command::Disconnect(id(2))), CloseReason::Disconnected),
        (deny, CloseReason::Banned),
        (|| Event::Leave { forget: false }, CloseReason::Leaving),
    ];
    for (decision, bye) in decisions {
        let (mut peers, conn) = linked();
        let out = tell(&mut peers, after(1), decision());
        if bye != CloseReason::Leaving {
            // When this node leaves, the core closes no link. The driver says goodbye on all connections.
            let closed = |e: &Effect| matches!(e, Effect::Close { conn: c, bye: b } if (*c, *b) == (conn, bye));
            assert!(out.iter().any(closed) && downs(&out) == 1, "{bye:?}: {out:?}");
            assert_eq!(closed_with(&arrives(&mut peers, after(2), card(2, 1))), Some(bye));
        } else {
            let out = arrives(&mut peers, after(2), card(3, 1));
            assert!(!out.iter().any(|e| matches!(e, Effect::Admit(_) | Effect::CarriedUp { .. })));
        }

        // The owner's decision also ends the search for ways to node 2, and the dials over these ways.
        let mut peers = registry(1, &[], AddressBook::default());
        reach_over(&mut peers, START, 2, &[7, 8, 9]);
        let mut out = tell(&mut peers, after(1), decision());
        out.extend(tell(&mut peers, after(2), ways(2, &[7, 8, 9])));
        out.extend(tell(&mut peers, after(3), need(2, &[])));
        out.extend(run(&mut peers, after(3), after(30_000)).into_iter().map(|(_, e)| e));
        assert_eq!((searches(&out), dialled_over(&out)), (0, Vec::new()), "{bye:?}");
    }
}

#[test]
fn a_label_that_belongs_to_another_node_is_refused_over_others_too() {
    let named = |n: u8, seq: u64, label: &str| {
        let label = Text::new(label).expect("short");
        let card = Card { label, ..plain_card(n, Ver { epoch: 1, seq }) };
        Record::sign(card.into(), &node(n))
    };
    let warned = |out: &[Effect]| {
        out.iter().any(|e| matches!(e, Effect::Notice(text) if text.contains("identity changed")))
    };
    let (mut peers, _) = linked();
    let out = arrives(&mut peers, after(1), named(3, 1, "node2"));
    assert!(warned(&out) && closed_with(&out) == Some(CloseReason::LabelTaken), "{out:?}");

    // Node 4 is let in with a label of its own, and then takes the label of node 2.
    arrives(&mut peers, after(2), card(4, 1));
    let thief = NodeChange { id: id(4), state: NodeState::Alive, card: Some(named(4, 2, "node2")) };
    let out = tell(&mut peers, after(3), Event::Graph(vec![thief]));
    assert_eq!((closed_with(&out), downs(&out)), (Some(CloseReason::LabelTaken), 1));
    assert!(warned(&out));
}

#[test]
fn only_so_many_links_are_carried_to_this_node() {
    let mut peers = registry(1, &[], AddressBook::default());
    let arrive = |peers: &mut Peers, carrier: u8| {
        let conn = peers.name_conn();
        let out = tell(peers, START, Event::CarriedArrived { conn, carrier: id(carrier) });
        (conn, closed_with(&out))
    };
    let first = arrive(&mut peers, 5);
    for n in 1..64 {
        assert_eq!(arrive(&mut peers, 5 + n / 16).1, None);
        if n == 15 {
            let full = Some(CloseReason::Full);
            assert_eq!(arrive(&mut peers, 5).1, full, "the rest is for other carriers");
        }
    }
    assert_eq!(arrive(&mut peers, 9).1, Some(CloseReason::Full));
    tell(&mut peers, START, Event::Closed { conn: first.0, how: ConnectionEnd::Lost });
    assert_eq!(arrive(&mut peers, 9).1, None);
}

#[test]
fn a_node_that_has_dialled_is_told_where_it_is_seen() {
    let mut peers = registry(1, &[], AddressBook::default());
    let out = comes_in(&mut peers, START, card(2, 1));
    assert!(out.iter().any(|e| matches!(e, Effect::Up { .. })));
    assert_eq!(out.iter().filter(|e| matches!(e, Effect::Tell { .. })).count(), 1);
}

// --- Two nodes behind routers dial each other at the same moment.

/// The time that a message takes from node 1 to node 2 over the node between them.
const LATENCY: Duration = Duration::from_millis(20);

/// A dial that is timed to meet a dial of the other node.
#[derive(Debug, PartialEq)]
struct Met {
    at: Time,
    node: u8,
    from: SocketAddr,
    to: SocketAddr,
    dir: Direction,
}

fn outside(n: u8, port: u16) -> SocketAddr {
    SocketAddr::from(([198, 51, 100, n], port))
}

/// Lets nodes 1 and 2, which are linked over node 9, dial each other for nine minutes. All of these dials fail.
/// `keeps_port` says for each node whether its router keeps the port of outgoing connections. Returns the dials and
/// both registries.
fn meet(keeps_port: [bool; 2]) -> (Vec<Met>, [Peers; 2]) {
    let mut ends = [1, 2].map(|n| registry(n, &[], AddressBook::default()));
    let mut later: BTreeMap<(Time, u64), (usize, Event)> = BTreeMap::new();
    let mut number = 0;
    for (end, keeps) in keeps_port.into_iter().enumerate() {
        let conn = ends[end].name_conn();
        let n = u8::try_from(end + 1).expect("two");
        let from = SocketAddr::from(([192, 0, 2, 9], 8100));
        let local = Some(SocketAddr::from(([10, 0, 0, n], 5000)));
        let seen = AddressFrame::Seen(outside(n, if keeps { 5000 } else { 6000 }));
        for event in [
            Event::Arrived { conn, from },
            Event::Handshaken { conn, card: card(9, 1), rtt_us: 0, local },
            Event::FromPeer { peer: id(9), frame: seen },
        ] {
            tell(&mut ends[end], START, event);
        }
    }
    // One end asks the other to dial at the same moment. The end that is asked must know the round trip when the
    // question arrives, so the carried link comes up there first.
    let asks = usize::from(id(2) < id(1));
    for (end, at) in [(1 - asks, START), (asks, after(10))] {
        let (conn, peer) = (ends[end].name_conn(), [2, 1][end]);
        let rtt_us = u32::try_from(2 * LATENCY.as_micros()).expect("short");
        for event in [
            Event::CarriedArrived { conn, carrier: id(9) },
            greets(conn, card(peer, 1)),
            Event::Measured { peer: id(peer), rtt_us },
        ] {
            later.insert((at, number), (end, event));
            number += 1;
        }
    }
    let mut met = Vec::new();
    loop {
        let wake = (0..2).filter_map(|end| Some((ends[end].next_wake()?.max(START), end))).min();
        let event = later.keys().next().copied();
        let mut out = Vec::new();
        let (now, end) = match (wake, event) {
            (Some((at, end)), event) if event.is_none_or(|(next, _)| at < next) => {
                if at > after(9 * 60_000) {
                    return (met, ends);
                }
                ends[end].wake(at, &mut out);
                (at, end)
            }
            (_, Some(key)) => {
                let (end, event) = later.remove(&key).expect("just seen");
                ends[end].handle(key.0, event, &mut out);
                (key.0, end)
            }
            _ => return (met, ends),
        };
        let node = [1, 2][end];
        for effect in out {
            number += 1;
            match effect {
                Effect::Tell { peer, frame } if peer != id(9) => {
                    let event = Event::FromPeer { peer: id(node), frame };
                    later.insert((now + LATENCY, number), (1 - end, event));
                }
                Effect::MeetAt { conn, port, addr, dir, .. } => {
                    met.push(Met { at: now, node, from: outside(node, port), to: addr, dir });
                    let failed = Event::Closed { conn, how: ConnectionEnd::TimedOut };
                    later.insert((now + Duration::from_secs(4), number), (end, failed));
                }
                _ => {}
            }
        }
    }
}

#[test]
fn both_ends_dial_each_other_at_one_moment_and_only_a_few_times() {
    let (met, _) = meet([true, true]);
    assert_eq!(met.len(), 8, "{met:?}");
    for pair in met.chunks(2) {
        let [one, other] = pair else { panic!("{met:?}") };
        assert!(other.at.since(one.at) < Duration::from_millis(1), "{pair:?}");
        assert_eq!((one.from, one.to), (other.to, other.from));
        let dialler = if one.dir == Direction::Out { one } else { other };
        assert_ne!(one.dir, other.dir);
        assert_eq!(id(dialler.node), id(1).min(id(2)));
    }
}

#[test]
fn an_end_whose_router_changes_ports_declines() {
    for keeps_port in [[true, false], [false, true], [false, false]] {
        let (met, ends) = meet(keeps_port);
        assert_eq!(met, [], "{keeps_port:?}");
        let asks = usize::from(id(2) < id(1));
        let why = ends[asks].evidence(&id([2, 1][asks]));
        assert!(why.iter().any(|e| e.text.contains("symmetric NAT")), "{why:?}");
    }
}
