//! Attacks by members with a link.

use std::sync::Arc;
use std::time::Duration;

use kith_core::wire::Frame;
use kith_core::wire::bounded::{Blob, List, Text};
use kith_mesh::gossip::{Gossip, HeartbeatMessage};
use kith_mesh::record::{
    Broadcast, Card, Crypto, Direction, LinkEntry, LinkState, Record, RecordBody, RecordKind,
    SignedRecord,
};
use kith_mesh::{NodeId, Ver};
use kith_store::identity::Identity;
use tokio::net::TcpSocket;

use crate::common::{wait_or_say, wait_until};
use crate::hostile::client::{Hostile, Key, Liar, VER, card};
use crate::hostile::target::Target;

/// Duration of a flood; longer than the silence after which a peer is dropped.
const FLOOD: Duration = Duration::from_secs(5);

fn signed(body: RecordBody, crypto: &dyn Crypto) -> Arc<SignedRecord> {
    Record::sign(body, crypto).signed().clone()
}

pub fn links(id: NodeId, ver: Ver, peers: &[NodeId]) -> RecordBody {
    let mut peers = peers.to_vec();
    peers.sort();
    let entry =
        |peer: &NodeId| LinkEntry { peer: *peer, dir: Direction::In, rtt_us: 9, since_s: 0 };
    let links = List::first_of(peers.iter().map(entry));
    RecordBody::Links(LinkState {
        id,
        ver,
        slots_free: 9,
        degree_max: 9,
        links,
        lost: List::default(),
    })
}

#[tokio::test]
#[ignore = "full: slow"]
async fn frames_that_cannot_be_read_end_the_link() {
    let target = Target::start(&[]);
    let too_long = [&65_550_u32.to_be_bytes()[..], &[5; 65_550]].concat();
    let garbage = [&60_000_u32.to_be_bytes()[..], &[5; 60_000]].concat();
    let nested = [&9_u32.to_be_bytes()[..], &[5, 0, 0xff, 0xff, 0xff, 0xff, 0x0f, 0, 0]].concat();
    for bytes in [too_long, garbage, nested, vec![0; 4], vec![0, 0, 0, 1, 77]] {
        let mut hostile = Hostile::linked(target.node.addr).await;
        // The node may close during the write.
        let _ = hostile.raw(&bytes).await;
        hostile.closed().await;
        wait_until("no link", || !target.node.linked(&hostile.id()));
    }
    target.assert_unharmed();
}

#[tokio::test]
#[ignore = "full: slow"]
async fn records_that_are_forged_or_from_the_far_future_change_nothing() {
    let target = Target::start(&[]);
    let mut hostile = Hostile::linked(target.node.addr).await;
    wait_until("a link", || target.node.linked(&hostile.id()));
    let friend: NodeId = target.friend.id.parse().expect("an id");
    let me = hostile.identity.id();
    let future = Ver { epoch: u64::MAX, seq: u64::MAX };
    let ghost = Key::new();

    // Two link states in the name of the friend: one is signed with the attacker's key, and one has an invalid
    // signature.
    let forged =
        signed(links(friend, Ver { epoch: VER.epoch * 2, seq: 9 }, &[]), &hostile.identity);
    let unsigned = SignedRecord { sig: Blob::new(vec![7; 64]).expect("fits"), ..(*forged).clone() };
    // A card with the key of the friend. The attacker can only sign it with its own key.
    let key = Hostile::tls(target.friend.addr).await.greet_and_see().await.key;
    let newer = Ver { epoch: VER.epoch * 2, seq: 9 };
    let stolen = Card { key, ..card(&hostile.identity, "stolen", newer) };
    let stolen = SignedRecord { key, ..(*signed(stolen.into(), &hostile.identity)).clone() };
    let ours = signed(links(me, future, &[friend]), &hostile.identity);
    let old = signed(
        card(&hostile.identity, "older", Ver { epoch: 1, seq: 1 }).into(),
        &hostile.identity,
    );
    let far = signed(card(&ghost, "ghost", future).into(), &ghost);
    let batch = [forged, Arc::new(unsigned), Arc::new(stolen), ours, old.clone(), far, old];
    hostile.gossip(Gossip::Records(List::first_of(batch))).await.expect("taken");
    let invalid = SignedRecord {
        kind: RecordKind::Card,
        key: [3; 32],
        body: Blob::default(),
        sig: Blob::default(),
    };
    let many = List::first_of(std::iter::repeat_n(Arc::new(invalid), 1024));
    hostile.gossip(Gossip::Records(many)).await.expect("taken");
    // The answer to this ping shows that everything before it was read.
    hostile
        .send(&Frame::Beat(HeartbeatMessage::Ping { sent_us: 42, rtt_us: 0, root: 0 }))
        .await
        .expect("taken");
    while !matches!(
        hostile.receive().await,
        Some(Frame::Beat(HeartbeatMessage::Pong { sent_us: 42, .. }))
    ) {}

    assert!(target.node.linked(&hostile.id()), "bad records are dropped, and cost no link");
    assert_eq!(target.node.sees(&target.friend.id), "alive");
    assert_eq!(target.node.sees(&ghost.id().to_string()), "");
    let graph = target.node.tell(&["graph"]);
    assert!(!graph.contains("older") && !graph.contains("stolen"), "{graph}");
    assert!(graph.contains("friend"), "{graph}");
    drop(hostile);
    target.assert_unharmed();
}

/// Each invented node has a key and claims links with the attacker and the target.
#[test]
#[ignore = "full: slow"]
fn thousands_of_invented_nodes_are_bounded_and_go_with_the_liar() {
    let target = Target::start(&["network.graph.nodes_max=2000"]);
    let target_id: NodeId = target.node.id.parse().expect("an id");
    let identity = Identity::generate().expect("a key");
    let me = identity.id();
    let keys: Vec<Key> = (0..5000).map(|_| Key::new()).collect();
    let first: Vec<NodeId> = keys[..900].iter().map(Key::id).chain([target_id]).collect();
    let batch = |signed: Vec<Arc<SignedRecord>>| Gossip::Records(List::first_of(signed));
    let mut says = vec![batch(vec![signed(links(me, Ver { seq: 2, ..VER }, &first), &identity)])];
    for some in keys.chunks(100) {
        says.push(batch(some.iter().map(|k| signed(card(k, "ghost", VER).into(), k)).collect()));
        let state = |k: &Key| signed(links(k.id(), VER, &[me, target_id]), k);
        says.push(batch(some.iter().map(state).collect()));
    }
    let liar = Liar::start(target.node.addr, identity, says);
    let nodes = || target.node.json("graph")["nodes"].as_array().map_or(0, Vec::len);
    wait_or_say("it is believed", || nodes() > 100, || target.node.tell(&["status"]));
    assert!(nodes() <= 2000, "{} nodes, 2000 are the most", nodes());
    assert_eq!(target.node.sees(&target.friend.id), "alive");
    let far = keys[4999].id().to_string();
    assert_ne!(target.node.sees(&far), "alive", "the liar does not list it");
    target.assert_friend_stayed();
    drop(liar);
    wait_or_say(
        "who hangs on a liar goes with it",
        || target.node.json("status")["nodes_alive"].as_u64().is_some_and(|n| n <= 2),
        || target.node.tell(&["status"]),
    );
    target.assert_unharmed();
}

/// Nodes without a real link may be known, but never count as alive.
#[tokio::test]
#[ignore = "full: slow"]
async fn nodes_that_are_only_talked_about_are_not_alive() {
    let target = Target::start(&[]);
    let mut hostile = Hostile::linked(target.node.addr).await;
    wait_until("a link", || target.node.linked(&hostile.id()));
    let (me, ghost) = (hostile.identity.id(), Key::new());
    let friend: NodeId = target.friend.id.parse().expect("an id");
    // One-sided links: the attacker lists a ghost that does not list the attacker, and the ghost lists the friend.
    let batch = [
        signed(links(me, VER, &[ghost.id(), friend]), &hostile.identity),
        signed(card(&ghost, "ghost", VER).into(), &ghost),
        signed(links(ghost.id(), VER, &[friend]), &ghost),
    ];
    hostile.gossip(Gossip::Records(List::first_of(batch))).await.expect("taken");
    hostile
        .send(&Frame::Beat(HeartbeatMessage::Ping { sent_us: 7, rtt_us: 0, root: 0 }))
        .await
        .expect("taken");
    while !matches!(
        hostile.receive().await,
        Some(Frame::Beat(HeartbeatMessage::Pong { sent_us: 7, .. }))
    ) {}
    let ghost = ghost.id().to_string();
    wait_until("settled", || target.node.sees(&target.friend.id) == "alive");
    assert_ne!(target.node.sees(&ghost), "alive");
    assert_ne!(target.friend.sees(&ghost), "alive");
    drop(hostile);
    target.assert_unharmed();
}

#[tokio::test]
#[ignore = "full: slow"]
async fn floods_of_heartbeats_and_questions_crowd_nobody_out() {
    let target = Target::start(&[]);
    let mut hostile = Hostile::linked(target.node.addr).await;
    let friend: NodeId = target.friend.id.parse().expect("an id");
    let sent = hostile.flood(FLOOD, |i| {
        let beat = match i % 4 {
            0 => HeartbeatMessage::Ping { sent_us: i, rtt_us: 1 + i as u32, root: i },
            1 => HeartbeatMessage::Pong { sent_us: i, root: !i },
            2 => HeartbeatMessage::Ask { target: friend },
            _ => HeartbeatMessage::Answer { target: friend, age_ms: Some(u32::MAX) },
        };
        Frame::Beat(beat)
    });
    let sent = sent.await;
    assert!(sent > 1000, "{sent} were taken: no flood");
    target.assert_friend_stayed();
    drop(hostile);
    assert!(!target.node.stderr().contains("Heard was lost"), "{}", target.node.stderr());
    target.assert_unharmed();
}

#[tokio::test]
#[ignore = "full: slow"]
async fn floods_of_casts_and_digests_crowd_nobody_out() {
    let target = Target::start(&[]);
    let mut hostile = Hostile::linked(target.node.addr).await;
    wait_until("a link", || target.node.linked(&hostile.id()));
    let identity = hostile.identity.clone();
    let long = "la ".repeat(5000);
    let sent = hostile.flood(FLOOD, |i| {
        Frame::Gossip(match i % 3 {
            0 => Gossip::Digest(List::first_of([i; 256])),
            1 => Gossip::Want(List::first_of([(identity.id(), RecordKind::Card); 1024])),
            _ => Gossip::Cast(signed(
                RecordBody::Cast(Broadcast {
                    id: identity.id(),
                    ver: Ver { seq: i, ..VER },
                    shout: i % 2 == 0,
                    text: Text::new(long.as_str()).expect("fits"),
                }),
                &identity,
            )),
        })
    });
    assert!(sent.await > 100, "no flood");
    target.assert_friend_stayed();
    drop(hostile);
    target.assert_unharmed();
}

/// A peer that sends requests and never reads.
async fn deaf(target: &Target) -> Hostile {
    let socket = TcpSocket::new_v4().expect("a socket");
    socket.set_recv_buffer_size(4096).expect("a small buffer");
    let mut deaf = Hostile::over(socket.connect(target.node.addr).await.expect("it listens")).await;
    deaf.greet().await;
    wait_until("a link", || target.node.linked(&deaf.id()));
    let id: NodeId = target.node.id.parse().expect("an id");
    for _ in 0..200 {
        let want = Gossip::Want(List::first_of([(id, RecordKind::Links); 1024]));
        // Sends until the node stops reading.
        let frame = Frame::Gossip(want);
        let sent = tokio::time::timeout(Duration::from_secs(1), deaf.send(&frame)).await;
        if !matches!(sent, Ok(Ok(()))) {
            break;
        }
    }
    deaf
}

#[tokio::test]
#[ignore = "full: slow"]
async fn a_peer_that_never_reads_is_let_go_and_costs_little() {
    let target = Target::start(&["network.link.stalled_timeout=1"]);
    let deaf = deaf(&target).await;
    wait_or_say(
        "the link is closed",
        || !target.node.linked(&deaf.id()),
        || target.node.tell(&["peers"]),
    );
    // The node must release the descriptor although this side keeps its socket open.
    target.assert_unharmed();
    drop(deaf);
}

#[tokio::test]
#[ignore = "full: slow"]
async fn a_banned_peer_that_never_reads_cannot_keep_its_connection() {
    let target = Target::start(&[
        "network.link.stalled_timeout=300",
        "network.controller.peers.heartbeat_period=60",
        "network.controller.peers.heartbeat_timeout=600",
    ]);
    // Twelve connections are more than the normal variation in the number of descriptors.
    let mut all = Vec::new();
    for _ in 0..12 {
        all.push(deaf(&target).await);
    }
    for deaf in &all {
        target.node.tell(&["ban", &deaf.id()]);
        wait_until("no link", || !target.node.linked(&deaf.id()));
    }
    target.assert_unharmed();
    drop(all);
}
