//! Invalid data before a link is established: the node closes the connection and no link is made.

use kith_core::wire::bounded::{List, Text};
use kith_core::wire::{Frame, encode};
use kith_mesh::Ver;
use kith_mesh::gossip::{Gossip, HeartbeatMessage};
use kith_mesh::record::{Record, RecordBody};
use tokio::io::AsyncWriteExt;

use crate::common::{node, wait_until};
use crate::hostile::client::{Hostile, Key, VER, card};
use crate::hostile::target::Target;

/// A frame with this length field, which may be wrong.
fn framed(len: u32, rest: &[u8]) -> Vec<u8> {
    [&len.to_be_bytes(), rest].concat()
}

#[tokio::test]
#[ignore = "full: slow"]
async fn bytes_that_are_no_hello_end_the_connection() {
    let target = Target::start(&[]);
    let ping = encode(&Frame::Beat(HeartbeatMessage::Ping { sent_us: 1, rtt_us: 1, root: 1 }))
        .expect("encodes");
    let gossip = encode(&Frame::Gossip(Gossip::Want(List::default()))).expect("encodes");
    let ready = encode(&Frame::Ready).expect("encodes");
    for (what, bytes) in [
        ("length 0", framed(0, &[])),
        ("length 2^32 - 1", framed(u32::MAX, &[1; 5000])),
        ("4,097 bytes", framed(4097, &[1; 4097])),
        ("an empty hello", framed(1, &[1])),
        ("a hello of zeros", framed(200, &[vec![1], vec![0; 199]].concat())),
        ("a hello of ones", framed(200, &[vec![1], vec![0xff; 199]].concat())),
        ("a heartbeat first", ping.to_vec()),
        ("gossip first", gossip.to_vec()),
        ("ready first", ready.to_vec()),
    ] {
        let addr = target.node.addr;
        for mut hostile in [Hostile::tls(addr).await, Hostile::knocked(addr).await] {
            hostile.raw(&bytes).await.unwrap_or_else(|e| panic!("{what}: {e}"));
            hostile.closed().await;
            assert!(!target.node.linked(&hostile.id()), "{what}");
        }
    }
    // The connection is closed in the middle of a frame.
    let mut hostile = Hostile::tls(target.node.addr).await;
    hostile.raw(&framed(1000, &[1; 10])).await.expect("taken");
    drop(hostile);
    target.assert_unharmed();
}

#[tokio::test]
#[ignore = "full: slow"]
async fn hellos_that_lie_are_refused() {
    let target = Target::start(&[]);
    let other = Key::new();
    for what in ["no knock", "none", "somebody else's card", "a forged card", "no card", "no epoch"]
    {
        let mut hostile = match what {
            "no knock" => Hostile::tls(target.node.addr).await,
            _ => Hostile::knocked(target.node.addr).await,
        };
        let mut hello = hostile.hello();
        let sign =
            |record: RecordBody| Some((**Record::sign(record, &hostile.identity).signed()).clone());
        match what {
            "no knock" => {}
            "none" => hello.card = None,
            "somebody else's card" => {
                let theirs = Record::sign(card(&other, "bob", VER).into(), &other);
                hello.card = Some((**theirs.signed()).clone());
            }
            // The card has the key of another node, but is signed with the attacker's key.
            "a forged card" => hello.card = sign(card(&other, "bob", VER).into()),
            "no card" => {
                hello.card = sign(RecordBody::Cast(kith_mesh::record::Broadcast {
                    id: hostile.identity.id(),
                    ver: VER,
                    shout: true,
                    text: Text::default(),
                }));
            }
            _ => {
                let ver = Ver { epoch: u64::MAX, seq: u64::MAX };
                hello.card = sign(card(&hostile.identity, "", ver).into());
            }
        }
        hostile.send(&Frame::Hello(Box::new(hello))).await.expect("taken");
        // The node may have closed already.
        let _ = hostile.send(&Frame::Ready).await;
        hostile.closed().await;
        assert!(!target.node.linked(&hostile.id()), "{what}");
        assert_ne!(target.node.sees(&hostile.id()), "alive", "{what}");
        assert_eq!(target.node.sees(&other.id().to_string()), "", "{what}");
    }
    target.assert_unharmed();
}

#[tokio::test]
#[ignore = "full: slow"]
async fn nothing_may_come_before_ready_and_no_second_hello_after() {
    let target = Target::start(&[]);
    let mut hostile = Hostile::knocked(target.node.addr).await;
    let hello = Frame::Hello(Box::new(hostile.hello()));
    hostile.send(&hello).await.expect("taken");
    hostile.gossip(Gossip::Want(List::default())).await.expect("taken");
    hostile.closed().await;
    assert!(!target.node.linked(&hostile.id()));

    for frame in [None, Some(Frame::Ready)] {
        let mut hostile = Hostile::linked(target.node.addr).await;
        let hello = Frame::Hello(Box::new(hostile.hello()));
        hostile.send(&frame.unwrap_or(hello)).await.expect("taken");
        hostile.closed().await;
        wait_until("no link", || !target.node.linked(&hostile.id()));
    }
    target.assert_unharmed();
}

#[tokio::test]
#[ignore = "full: slow"]
async fn a_hello_may_come_byte_by_byte() {
    let target = Target::start(&[]);
    let mut hostile = Hostile::knocked(target.node.addr).await;
    let hello = encode(&Frame::Hello(Box::new(hostile.hello()))).expect("encodes");
    for byte in hello {
        hostile.stream.write_all(&[byte]).await.expect("taken");
        hostile.stream.flush().await.expect("taken");
    }
    assert!(matches!(hostile.receive().await, Some(Frame::Hello(_))));
    hostile.send(&Frame::Ready).await.expect("taken");
    wait_until("a link", || target.node.linked(&hostile.id()));
    drop(hostile);
    target.assert_unharmed();
}

#[tokio::test]
async fn frames_of_a_later_release_are_skipped_and_counted() {
    let node = node("target").start();
    // An unknown kind, and an unknown message of the gossip.
    let unknown = [framed(3, &[200, 1, 2]), framed(3, &[5, 100, 7])].concat();
    let mut later = Hostile::tls(node.addr).await;
    later.raw(&unknown).await.expect("taken");
    later.greet().await;
    later.raw(&unknown).await.expect("taken");
    let ping = HeartbeatMessage::Ping { sent_us: 7, rtt_us: 0, root: 0 };
    later.send(&Frame::Beat(ping)).await.expect("taken");
    let is_answer = |frame| matches!(frame, Frame::Beat(HeartbeatMessage::Pong { sent_us: 7, .. }));
    while !is_answer(later.receive().await.expect("the link stays")) {}
    assert_eq!(node.metric("kith_link_frames_unknown_total"), 4.0);
}
