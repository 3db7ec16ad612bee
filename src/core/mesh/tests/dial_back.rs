//! Requests to dial back: which nodes send them, pass them on and obey them.

use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::Blob;
use proptest::prelude::*;

use super::anti_entropy::topology;
use super::*;
use crate::gossip::Gossip;
use crate::record::{CARD_BYTES_MAX, SignedCard};
use crate::route::{RouteHop, RoutedMessage, RoutedPayload};
use crate::topology::{Effect, Event, Topology};
use crate::{Core, Time};

const NOW: Time = Time::from_ms(100_000);

/// Node `n` with links to `neighbors`. The other nodes from 1 to 6 list the links in `pairs`.
fn knowing(n: u8, neighbors: &[u8], pairs: &[(u8, u8)]) -> Topology {
    let mut topology = topology(n);
    let mut out = Vec::new();
    for peer in neighbors {
        let (dir, card) = (Direction::In, card(*peer, 1));
        let up = Event::LinkUp { peer: id(*peer), dir, rtt_us: 1, addr: addr(1), card };
        topology.handle(NOW, up, &mut out);
    }
    for other in (1..=6).filter(|other| *other != n) {
        let of = |(a, b): &(u8, u8)| (*a == other).then_some(*b).or((*b == other).then_some(*a));
        let peers: Vec<u8> = pairs.iter().filter_map(of).collect();
        topology.learn(NOW, card(other, 1), &mut out);
        topology.learn(NOW, links(other, 1, &peers), &mut out);
    }
    // Node `n` announces its links and derives the graph.
    for ms in 0..200 {
        let at = NOW + Duration::from_millis(ms);
        while topology.next_wake().is_some_and(|due| due <= at) {
            topology.wake(at, &mut out);
        }
    }
    topology
}

fn later(ms: u64) -> Time {
    NOW + Duration::from_millis(1000 + ms)
}

fn lone(record: &Record) -> SignedCard {
    SignedCard::of(record).expect("a card")
}

/// Delivers a request to dial back. The last node of `path` sends it.
fn say(
    topology: &mut Topology,
    now: Time,
    path: &[u8],
    target: u8,
    card: SignedCard,
) -> Vec<Effect> {
    let peer = id(*path.last().expect("somebody brings it"));
    let path = List::first_of(path.iter().map(|n| RouteHop { node: id(*n), us: 0 }));
    let routed =
        RoutedMessage::Forward { to: id(target), path, payload: RoutedPayload::DialBack(card) };
    let mut out = Vec::new();
    topology.handle(now, Event::FromPeer { peer, gossip: Gossip::Route(routed) }, &mut out);
    out
}

/// The neighbors that requests are passed on to.
fn passed(out: &[Effect]) -> Vec<NodeId> {
    let call = |e: &Effect| match e {
        Effect::Send { peer, gossip: Gossip::Route(_) } => Some(*peer),
        _ => None,
    };
    out.iter().filter_map(call).collect()
}

fn dialled(out: &[Effect]) -> Vec<Arc<Card>> {
    let called = |e: &Effect| match e {
        Effect::DialBackRequested { card } => card.card().cloned(),
        _ => None,
    };
    out.iter().filter_map(called).collect()
}

fn forged(n: u8) -> SignedCard {
    let mut card = lone(&card(n, 2));
    card.sig = Blob::new(vec![0; 64]).expect("fits");
    card
}

// --- The origin of a request: node 1 wants a link with node 2, and is linked with 3, 4 and 5.

#[test]
fn a_request_goes_over_a_common_neighbor_and_the_next_one_over_another() {
    // Nodes 3 and 4 are linked with node 2, and node 5 is not. Node 6 is linked with node 2, but not with node 1.
    let pairs = [(1, 3), (1, 4), (1, 5), (3, 2), (4, 2), (6, 2)];
    let mut topology = knowing(1, &[3, 4, 5], &pairs);
    let mut call = |n: u64| {
        let mut out = Vec::new();
        topology.handle(later(1000 * n), Event::RequestDialBack { target: id(2) }, &mut out);
        let [Effect::Send { peer, gossip: Gossip::Route(routed) }] = &out[..] else {
            panic!("{out:?}")
        };
        let RoutedMessage::Forward { to, path, payload: RoutedPayload::DialBack(card) } = routed
        else {
            panic!("{routed:?}")
        };
        assert_eq!((*to, NodeId::of_key(&card.key)), (id(2), id(1)));
        assert_eq!(path[..], [RouteHop { node: id(1), us: 0 }]);
        assert!(Arc::new(card.clone().into_signed()).open(&node(1)).is_ok());
        *peer
    };
    let asked: Vec<NodeId> = (0..10).map(&mut call).collect();
    assert!(asked.iter().all(|peer| [id(3), id(4)].contains(peer)));
    assert!(asked.windows(2).all(|w| w[0] != w[1]), "each time another: {asked:?}");
}

#[test]
fn a_request_goes_over_many_hops_without_a_common_neighbor() {
    let mut topology = knowing(1, &[3], &[(1, 3), (3, 4), (4, 5), (5, 2)]);
    let mut out = Vec::new();
    topology.handle(later(0), Event::RequestDialBack { target: id(2) }, &mut out);
    assert_eq!(passed(&out), [id(3)]);
}

#[test]
fn nobody_is_asked_where_nobody_could_help() {
    let pairs = [(1, 3), (1, 4), (1, 5), (4, 2)];
    let mut topology = knowing(1, &[3, 4, 5], &pairs);
    let mut call = |event| {
        let mut out = Vec::new();
        topology.handle(later(0), event, &mut out);
        passed(&out)
    };
    assert_eq!(
        call(Event::RequestDialBack { target: id(2) }),
        [id(4)],
        "the only one, again and again"
    );
    assert_eq!(call(Event::RequestDialBack { target: id(2) }), [id(4)]);
    assert!(call(Event::RequestDialBack { target: id(1) }).is_empty(), "ourselves");
    assert!(call(Event::RequestDialBack { target: id(3) }).is_empty(), "linked");
    assert!(call(Event::RequestDialBack { target: id(6) }).is_empty(), "nobody is linked with it");
    assert!(call(Event::RequestDialBack { target: id(99) }).is_empty(), "unknown");
    call(Event::Leave);
    assert!(call(Event::RequestDialBack { target: id(2) }).is_empty(), "we leave");
}

#[test]
fn a_link_only_one_end_lists_helps_nobody() {
    let mut topology = knowing(1, &[3], &[(1, 3), (3, 2)]);
    topology.learn(later(0), links(2, 2, &[]), &mut Vec::new());
    let mut out = Vec::new();
    topology.handle(later(0), Event::RequestDialBack { target: id(2) }, &mut out);
    assert!(passed(&out).is_empty());
}

// --- A neighbor of both ends: node 3, linked with 1, 2 and 4.

fn neighbor() -> Topology {
    knowing(3, &[1, 2, 4], &[(3, 1), (3, 2), (3, 4), (4, 5)])
}

#[test]
fn a_neighbor_passes_a_request_on_unchanged() {
    let mut topology = neighbor();
    let newer = lone(&card(1, 2));
    let out = say(&mut topology, later(0), &[1], 2, newer.clone());
    let [Effect::Send { peer, gossip: Gossip::Route(routed) }] = &out[..] else {
        panic!("{out:?}")
    };
    let hop = |n, us| RouteHop { node: id(n), us };
    let path = List::first_of([hop(1, 0), hop(3, later(0).0)]);
    let passed_on =
        RoutedMessage::Forward { to: id(2), path, payload: RoutedPayload::DialBack(newer) };
    assert_eq!((*peer, routed), (id(2), &passed_on));
    // A node that is a neighbor of neither end passes a request on, too.
    let mut topology = knowing(3, &[1, 4], &[(3, 1), (3, 4), (4, 5), (1, 6)]);
    let out = say(&mut topology, later(0), &[6, 1], 5, lone(&card(6, 1)));
    assert_eq!(passed(&out), [id(4)]);
}

#[test]
fn a_neighbor_passes_on_nothing_forged_nor_for_others_nor_without_a_path() {
    let mut topology = neighbor();
    let mut refused = |what: &str, path: &[u8], target, card| {
        // The budget is refilled for each request, so that no request is refused because of it.
        let out = say(&mut topology, later(100_000), path, target, card);
        topology.router.refill();
        assert!(passed(&out).is_empty() && dialled(&out).is_empty(), "{what}: {out:?}");
    };
    refused("a forged card", &[1], 2, forged(1));
    refused("a forged card of somebody further away", &[5, 4], 2, forged(5));
    refused("the card of a third node", &[1], 2, lone(&card(4, 1)));
    refused("a card that is not that of the origin", &[5, 4], 2, lone(&card(4, 1)));
    refused("our own card", &[1], 2, lone(&card(3, 1)));
    refused("our own card, brought back", &[3, 1], 2, lone(&card(3, 1)));
    refused("a target without a path", &[1], 6, lone(&card(1, 1)));
    refused("a target nobody knows", &[1], 99, lone(&card(1, 1)));
    refused("the caller itself", &[1], 1, lone(&card(1, 1)));
    refused("somebody we are not linked with", &[5], 2, lone(&card(5, 1)));
    refused("ourselves, by one that is linked", &[1], 3, lone(&card(1, 1)));
    // A valid card for another network.
    let network = Text::new("other").expect("short");
    let other = Card { network, ..plain_card(1, Ver { epoch: 1, seq: 3 }) };
    let other = Record::sign(other.into(), &node(1));
    refused("another network's card", &[1], 2, lone(&other));
    // The signature is valid, but the signed record is a link state and not a card.
    let signed = links(1, 9, &[3]).signed().clone();
    let body = Blob::new(signed.body.to_vec()).expect("short");
    let no_card = SignedCard { key: signed.key, body, sig: signed.sig.clone() };
    refused("no card", &[1], 2, no_card);
    assert!(topology.dropped_records > 0);
}

#[test]
fn a_neighbor_passes_on_four_at_once_and_one_a_second_for_each() {
    let mut topology = neighbor();
    let mut flood = 0;
    for ms in (0..10_000).step_by(10) {
        flood += passed(&say(&mut topology, later(ms), &[1], 2, lone(&card(1, 1)))).len();
    }
    assert_eq!(flood, 4 + 9);
    let other = say(&mut topology, later(9_999), &[4], 2, lone(&card(4, 1)));
    assert_eq!(passed(&other), [id(2)], "another one's budget is its own");
    // A new link with the same neighbor does not refill the budget.
    let up = Event::LinkUp {
        peer: id(1),
        dir: Direction::In,
        rtt_us: 1,
        addr: addr(1),
        card: card(1, 1),
    };
    topology.handle(later(9_999), up, &mut Vec::new());
    assert!(passed(&say(&mut topology, later(9_999), &[1], 2, lone(&card(1, 1)))).is_empty());
}

// --- The target of a request: node 2, linked with node 3. Node 1 is alive, and linked with node 3.

fn target() -> Topology {
    knowing(2, &[3], &[(2, 3), (3, 1), (5, 6)])
}

#[test]
fn the_target_dials_back_and_passes_the_request_no_further() {
    let mut topology = target();
    let moved =
        Card { addrs: List::first_of([addr(77)]), ..plain_card(1, Ver { epoch: 1, seq: 5 }) };
    let moved = Record::sign(moved.into(), &node(1));
    let out = say(&mut topology, later(0), &[1, 3], 2, lone(&moved));
    assert_eq!((dialled(&out)[0].addrs[..].to_vec(), passed(&out).len()), (vec![addr(77)], 0));
    // If somebody replays an old card, the address on the newest card is still dialled.
    let out = say(&mut topology, later(0), &[1, 3], 2, lone(&card(1, 1)));
    assert_eq!(dialled(&out)[0].addrs[..], [addr(77)]);
}

#[test]
fn the_target_does_not_dial_for_forged_cards_nor_strangers_nor_neighbors() {
    let mut topology = target();
    let mut refused = |what: &str, path: &[u8], card| {
        let out = say(&mut topology, later(0), path, 2, card);
        assert!(passed(&out).is_empty() && dialled(&out).is_empty(), "{what}: {out:?}");
    };
    refused("a forged card", &[1, 3], forged(1));
    refused("our own card", &[2, 3], lone(&card(2, 1)));
    refused("the neighbor's own card", &[3], lone(&card(3, 1)));
    refused("one that nobody knows", &[99, 3], lone(&card(99, 1)));
    refused("one that no path leads to", &[5, 3], lone(&card(5, 1)));
    refused("by one that is not linked with us", &[1, 6], lone(&card(1, 1)));
    let gone = Card { leaving_ms: Some(1), ..plain_card(1, Ver { epoch: 1, seq: 9 }) };
    refused("the card of another than the caller", &[4, 3], lone(&card(1, 1)));
    refused("one that says goodbye", &[1, 3], lone(&Record::sign(gone.into(), &node(1))));

    let mut topology = knowing(2, &[1, 3], &[(2, 3), (2, 1), (3, 1)]);
    let out = say(&mut topology, later(0), &[1, 3], 2, lone(&card(1, 1)));
    assert!(dialled(&out).is_empty(), "linked already");
}

#[test]
fn a_neighbor_that_floods_the_target_is_bounded() {
    let mut topology = target();
    let mut heard = 0;
    for ms in (0..10_000).step_by(5) {
        heard += dialled(&say(&mut topology, later(ms), &[1, 3], 2, lone(&card(1, 1)))).len();
    }
    assert!((16..=16 + 40).contains(&heard), "{heard} in 10 s");
}

// --- The format of a card.

#[test]
fn the_largest_card_fits_and_nothing_longer_is_read() {
    let v6 = SocketAddr::from(([0xffff; 8], u16::MAX));
    let ver = Ver { epoch: u64::MAX, seq: u64::MAX };
    let largest = Card {
        key: [1; 32],
        network: Text::new("n".repeat(64)).expect("fits"),
        ver,
        label: Text::new("l".repeat(64)).expect("fits"),
        addrs: List::first_of([v6; 8]),
        relay: true,
        mailbox: true,
        keys: Blob::new(vec![1; 512]).expect("fits"),
        tags: Text::new("t".repeat(1024)).expect("fits"),
        leaving_ms: Some(u64::MAX),
    };
    let record = Record::sign(largest.into(), &node(1));
    let card = lone(&record);
    assert_eq!(card.clone().into_signed(), **record.signed());
    assert!(SignedCard::of(&links(1, 1, &[2])).is_none(), "no card");

    let bytes = postcard::to_vec(&card).expect("encodes");
    assert!(postcard::from_bytes::<SignedCard>(&bytes).is_ok());
    // The same card, with a body that is one byte too long.
    let mut long = card.key.to_vec();
    long.extend(
        postcard::to_vec(&Blob::<4096>::new(vec![0; CARD_BYTES_MAX + 1]).expect("fits"))
            .expect("encodes"),
    );
    long.extend(postcard::to_vec(&card.sig).expect("encodes"));
    assert!(postcard::from_bytes::<SignedCard>(&long).is_err());
}

proptest! {
    #[test]
    fn no_request_makes_a_node_panic(
        path in prop::collection::vec(0..8u8, 1..5),
        target in 0..8u8,
        key in 0..8u8,
        body in prop::collection::vec(any::<u8>(), 0..64),
        sig in prop::collection::vec(any::<u8>(), 0..64),
        signs: bool,
    ) {
        let mut topology = neighbor();
        let sig = if signs {
            node(key).sign(&crate::record::domain_separated("card", &body)).to_vec()
        } else {
            sig
        };
        let (body, sig) = (Blob::new(body).expect("fits"), Blob::new(sig).expect("fits"));
        let out = say(&mut topology, later(0), &path, target, SignedCard { key: [key; 32], body, sig });
        prop_assert!(passed(&out).is_empty() && dialled(&out).is_empty(), "no such body is a card");
    }
}
