//! The bytes of packets, and hostile ones.

use std::net::SocketAddr;

use kith_mesh::Time;
use proptest::prelude::*;

use crate::Effect;
use crate::dht::Dht;
use crate::krpc::{Answer, Contact, Query, Response};

const ANSWER: &[u8] = b"d2:ip6:\xcb\0\x71\x07\x1f\xa41:rd2:id20:iiiiiiiiiiiiiiiiiiii\
    5:nodes27:nnnnnnnnnnnnnnnnnnnn\xc6\x33\x64\x01\x1a\xe1!3:seqi7e5:token2:ok1:v3:abce1:t4:tttt1:y1:re";

fn node() -> SocketAddr {
    "198.51.100.20:6881".parse().unwrap()
}

#[test]
fn a_request_and_an_answer_have_the_bytes_of_the_standard() {
    let request = Query::Get { target: [b'x'; 20], known: Some(7) }.encode(*b"tttt", &[b'i'; 20]);
    let expected = "d1:ad2:id20:iiiiiiiiiiiiiiiiiiii3:seqi7e6:target20:xxxxxxxxxxxxxxxxxxxxe1:q3:get2:roi1e1:t4:tttt1:y1:qe";
    assert_eq!(String::from_utf8(request).unwrap(), expected);
    let answer = Answer {
        id: [b'i'; 20],
        nodes: vec![Contact { id: [b'n'; 20], addr: "198.51.100.1:6881".parse().unwrap() }],
        token: Some(b"ok".into()),
        item: Some((7, b"abc".into())),
    };
    let seen_at = "203.0.113.7:8100".parse().ok();
    let expected = Response { transaction: *b"tttt", seen_at, answer: Some(answer) };
    assert_eq!(Response::decode(ANSWER, node()), Some(expected));
    let error = Response::decode(b"d1:eli204e1:xe1:t4:tttt1:y1:ee", node());
    assert_eq!(error.map(|error| error.answer), Some(None));
}

#[test]
fn deep_nesting_and_huge_lengths_are_refused() {
    for packet in [&[b'l'; 1_500][..], b"d1:t99999999999999999999:", b"d1:t4000000000:x"] {
        assert_eq!(Response::decode(packet, node()), None);
    }
}

#[test]
fn only_the_node_that_was_asked_can_answer_and_only_once() {
    let (mut dht, mut out) = (Dht::new(1), Vec::new());
    dht.add_host(node());
    dht.look_up(Time(0), [1; 20], &mut out);
    let [Effect::Send { packet, .. }] = &out[..] else { panic!("{out:?}") };
    let mut answer = ANSWER.to_vec();
    assert!(dht.receive(Time(0), node(), 1, &answer).is_none());
    // Both end with the transaction and the kind of the packet.
    let (theirs, ours) = (answer.len() - 11, packet.len() - 11);
    answer[theirs..][..4].copy_from_slice(&packet[ours..][..4]);
    assert!(dht.receive(Time(0), "198.51.100.21:6881".parse().unwrap(), 1, &answer).is_none());
    assert!(dht.receive(Time(0), node(), 1, &answer).is_some());
    assert!(dht.receive(Time(0), node(), 1, &answer).is_none());
}

proptest! {
    #[test]
    fn no_changed_packet_makes_the_parser_panic(changes: Vec<(prop::sample::Index, u8)>, end: prop::sample::Index) {
        let mut packet = ANSWER.to_vec();
        changes.iter().take(3).for_each(|(at, byte)| *at.get_mut(&mut packet) = *byte);
        if let Some(answer) = Response::decode(&packet, node()).and_then(|response| response.answer) {
            prop_assert!(answer.nodes.len() <= 1);
        }
        prop_assert_eq!(Response::decode(&ANSWER[..end.index(ANSWER.len())], node()), None);
    }
}
