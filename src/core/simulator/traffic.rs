//! Counts messages and bytes on the links, by purpose.

use kith_core::wire::HEADER_BYTES;
use kith_mesh::gossip::{BroadcastId, Gossip, HeartbeatMessage};
use kith_mesh::record::{self, SignedRecord};

use super::pipe::Item;

/// The purpose of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// Connecting, TLS and hellos.
    Handshake,
    /// Heartbeats, their answers, and questions about silent peers.
    Heartbeat,
    /// Cards and link states.
    Records,
    /// Digests, versions, and the requests that follow from them.
    Comparing,
    /// Shouts and periodic pings.
    Casts,
    /// Broadcast ids on lazy links, and the requests that follow from them.
    Names,
    /// Messages that are forwarded to nodes without a direct link.
    Routed,
    /// The last message on a link.
    Goodbye,
}

/// All kinds and their names, in the order of the report.
pub const KINDS: [(Kind, &str); 8] = [
    (Kind::Handshake, "handshakes"),
    (Kind::Heartbeat, "heartbeats"),
    (Kind::Records, "records"),
    (Kind::Comparing, "comparing"),
    (Kind::Casts, "casts"),
    (Kind::Names, "names"),
    (Kind::Routed, "routed"),
    (Kind::Goodbye, "goodbyes"),
];

/// Bytes of a TLS 1.3 record around its content: header 5, type 1, tag 16.
const RECORD_BYTES: u64 = 22;
/// Bytes of a client hello with a post-quantum key share, of the answer with a certificate, and of the
/// dialler's certificate.
const CLIENT_HELLO_BYTES: u64 = 1_500;
const SERVER_FLIGHT_BYTES: u64 = 2_000;
const CLIENT_FLIGHT_BYTES: u64 = 650;
/// Bytes of a hello besides the card.
const HELLO_BYTES: u64 = 20;
/// Bytes of a message that opens a stream, without the stream's target.
const STREAM_BYTES: u64 = 2;
/// Bytes of a signed record besides its body: kind, key, length of the signature, signature.
const SIGNED_BYTES: u64 = 1 + 32 + 1 + 64;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tally {
    pub messages: u64,
    pub bytes: u64,
}

pub type Traffic = [Tally; KINDS.len()];

/// The difference between two states of the counters.
pub fn since(now: &Traffic, before: &Traffic) -> Traffic {
    let mut added = Traffic::default();
    for (i, tally) in added.iter_mut().enumerate() {
        tally.messages = now[i].messages - before[i].messages;
        tally.bytes = now[i].bytes - before[i].bytes;
    }
    added
}

/// The kind of an item and its size with TLS, without headers of TCP and IP.
pub fn weigh(item: &Item) -> (Kind, u64) {
    let frame = |bytes: u64| HEADER_BYTES as u64 + bytes + RECORD_BYTES;
    match item {
        Item::Syn | Item::SynAck | Item::Fin | Item::Rst => (Kind::Handshake, 0),
        Item::ClientHello => (Kind::Handshake, CLIENT_HELLO_BYTES),
        Item::ServerHello => (Kind::Handshake, SERVER_FLIGHT_BYTES),
        Item::DiallerHello(card) => {
            (Kind::Handshake, CLIENT_FLIGHT_BYTES + frame(HELLO_BYTES + signed(card.signed())))
        }
        Item::AcceptorHello(card) => (Kind::Handshake, frame(HELLO_BYTES + signed(card.signed()))),
        Item::Ready => (Kind::Handshake, frame(0)),
        Item::Beat(beat) => (Kind::Heartbeat, frame(beat_bytes(beat))),
        Item::Address(address) => (Kind::Handshake, frame(encoded(&**address))),
        Item::Open(_, to) => (Kind::Handshake, frame(STREAM_BYTES + encoded(&**to))),
        Item::Bye(_, cards) => {
            let cards: u64 = cards.iter().map(|card| signed(card.signed())).sum();
            (Kind::Goodbye, frame(2 + cards))
        }
        Item::Gossip(gossip) => {
            let (kind, bytes) = gossip_bytes(gossip);
            (kind, frame(bytes))
        }
    }
}

/// The number of bytes that postcard needs for a number. Each byte holds seven bits of the number.
fn number(n: u64) -> u64 {
    u64::from((64 - (n | 1).leading_zeros()).div_ceil(7))
}

fn signed(record: &SignedRecord) -> u64 {
    let body = record.body.len() as u64;
    SIGNED_BYTES + number(body) + body
}

fn beat_bytes(beat: &HeartbeatMessage) -> u64 {
    1 + match beat {
        HeartbeatMessage::Ping { sent_us, rtt_us, root } => {
            number(*sent_us) + number(u64::from(*rtt_us)) + number(*root)
        }
        HeartbeatMessage::Pong { sent_us, root } => number(*sent_us) + number(*root),
        HeartbeatMessage::Ask { .. } => 32,
        HeartbeatMessage::Answer { age_ms, .. } => {
            33 + age_ms.map_or(0, |age| number(u64::from(age)))
        }
    }
}

fn gossip_bytes(gossip: &Gossip) -> (Kind, u64) {
    match gossip {
        Gossip::Records(records) => {
            let bodies: u64 = records.iter().map(|r| signed(r)).sum();
            (Kind::Records, 1 + number(records.len() as u64) + bodies)
        }
        Gossip::Cast(cast) => (Kind::Casts, 1 + signed(cast)),
        Gossip::Digest(_) | Gossip::Versions { .. } | Gossip::Want(_) => {
            (Kind::Comparing, encoded(gossip))
        }
        Gossip::Push(pushed) => {
            let cast = pushed.iter().all(|p| p.signed.kind == record::RecordKind::Cast);
            let bodies: u64 = pushed.iter().map(|p| 1 + signed(&p.signed)).sum();
            let kind = if cast { Kind::Casts } else { Kind::Records };
            (kind, 1 + number(pushed.len() as u64) + bodies)
        }
        Gossip::IHave(names) | Gossip::Graft(names) => {
            let name = |n: &BroadcastId| 9 + number(n.ver.epoch) + number(n.ver.seq);
            (Kind::Names, 1 + number(names.len() as u64) + names.iter().map(name).sum::<u64>())
        }
        Gossip::Prune => (Kind::Names, 1),
        Gossip::Evened(_) | Gossip::Directory(_) | Gossip::Shouts(_) => {
            (Kind::Comparing, encoded(gossip))
        }
        Gossip::Route(_) | Gossip::Query(_) => (Kind::Routed, encoded(gossip)),
    }
}

/// The size of a message, measured by encoding it. This is for messages that are too rare for a formula.
fn encoded(message: &impl serde::Serialize) -> u64 {
    postcard::serialized_size(message).map_or(0, |bytes| bytes as u64)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kith_base::wire::bounded::{Blob, List};
    use kith_core::wire::{Frame, encode};
    use kith_mesh::gossip::EagerPush;
    use kith_mesh::record::RecordKind;
    use kith_mesh::{NodeId, Ver};

    use super::*;

    #[test]
    fn what_is_counted_is_what_the_daemon_would_send() {
        let record = |bytes: usize| {
            let (body, sig) = (Blob::new(vec![7; bytes]), Blob::new(vec![9; 64]));
            let (body, sig) = (body.expect("fits"), sig.expect("fits"));
            Arc::new(SignedRecord { kind: RecordKind::Links, key: [3; 32], body, sig })
        };
        let records = List::first_of([record(10), record(127), record(128), record(20_000)]);
        let name = |seq| BroadcastId {
            id: [9; 8],
            kind: RecordKind::Card,
            ver: Ver { epoch: 1 << 40, seq },
        };
        let pushed = [10, 300].map(|bytes| EagerPush { hops: 200, signed: record(bytes) });
        let said = [
            Gossip::Records(records),
            Gossip::Push(List::first_of(pushed)),
            Gossip::IHave(List::first_of([name(1), name(300)])),
            Gossip::Prune,
            Gossip::Cast(record(300)),
            Gossip::Digest(List::first_of((0..256).map(|i| i << (i % 60)))),
        ];
        for gossip in said {
            let frame = encode(&Frame::Gossip(gossip.clone())).expect("short enough");
            let (_, bytes) = weigh(&Item::Gossip(Box::new(gossip)));
            assert_eq!(bytes, frame.len() as u64 + RECORD_BYTES);
        }
        let of = NodeId([5; 32]);
        let beats = [
            HeartbeatMessage::Ping { sent_us: 1 << 40, rtt_us: 128, root: u64::MAX },
            HeartbeatMessage::Pong { sent_us: 127, root: 0 },
            HeartbeatMessage::Ask { target: of },
            HeartbeatMessage::Answer { target: of, age_ms: Some(300) },
            HeartbeatMessage::Answer { target: of, age_ms: None },
        ];
        for beat in beats {
            let frame = encode(&Frame::Beat(beat)).expect("short enough");
            let (_, bytes) = weigh(&Item::Beat(Box::new(beat)));
            assert_eq!(bytes, frame.len() as u64 + RECORD_BYTES);
        }
    }
}
