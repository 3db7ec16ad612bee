//! Tests of the cores one by one. The simulator of kith-core tests them together.

mod absent;
mod announcer;
mod anti_entropy;
mod carried;
mod dial_back;
mod dialing;
mod directory;
mod failure_detector;
mod first_contact;
mod graph;
mod lan;
mod link_demand;
mod located;
mod partial;
mod peers;
mod plumtree;
mod query;
mod record;
mod refusals;
mod route;
mod shape;
mod shortest_path;
mod shouts;
mod stream_links;
mod tags;

use std::net::SocketAddr;

use kith_base::wire::bounded::{List, Text};
use sha2::{Digest, Sha256};

use super::neighbor_selection::{MeshMode, NeighborPolicy};
use super::record::{Card, Crypto, Direction, LinkEntry, LinkState, Record, RecordBody};
pub use super::samples::{Hashed, addr, id, node, plain_card};
use super::{NodeId, Ver};

/// The policy of a full mesh: every node links with every other node.
pub const FULL: NeighborPolicy = NeighborPolicy { mode: MeshMode::Full, degree: 8, conns_max: 16 };

/// The key of node `n`, for tests with more than 256 nodes.
pub fn one_of_many(n: u32) -> Hashed {
    Hashed(Sha256::digest(n.to_le_bytes()).into())
}

pub fn card_of_many(n: u32) -> Record {
    let key = one_of_many(n);
    let card = Card { key: key.0, ..plain_card(0, Ver { epoch: 1, seq: 1 }) };
    Record::sign(card.into(), &key)
}

pub fn card(n: u8, seq: u64) -> Record {
    Record::sign(plain_card(n, Ver { epoch: 1, seq }).into(), &node(n))
}

pub fn link_state(n: u8, seq: u64, peers: &[u8]) -> LinkState {
    let mut links: Vec<LinkEntry> = peers
        .iter()
        .filter(|p| **p != n)
        .map(|p| LinkEntry {
            peer: id(*p),
            dir: if n < *p { Direction::Out } else { Direction::In },
            rtt_us: 1000,
            since_s: 0,
        })
        .collect();
    links.sort_by_key(|l| l.peer);
    links.dedup_by_key(|l| l.peer);
    let ver = Ver { epoch: 1, seq };
    LinkState {
        id: id(n),
        ver,
        slots_free: 1,
        degree_max: 9,
        links: List::first_of(links),
        lost: List::default(),
    }
}

pub fn links(n: u8, seq: u64, peers: &[u8]) -> Record {
    Record::sign(RecordBody::Links(link_state(n, seq, peers)), &node(n))
}
