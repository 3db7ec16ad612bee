//! Finds the nodes of the DHT that are closest to a target, by asking ever closer ones (Kademlia).

use std::net::SocketAddr;
use std::time::Duration;

use kith_mesh::Time;

use crate::krpc::{Contact, DhtId};

/// An item is stored on this many nodes.
pub const HOLDERS: usize = 8;
/// Number of nodes that are asked at a time.
const PARALLEL: usize = 4;
/// Many nodes never answer. After this time the lookup goes on without one, but still takes its
/// answer.
const SLOW: Duration = Duration::from_millis(600);
/// Maximum number of nodes that are asked. A liar can name closer ones without end.
const ASKED_MAX: usize = 96;
/// Maximum number of nodes that are remembered.
const CANDIDATES_MAX: usize = 2 * ASKED_MAX;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Progress {
    Unasked,
    Asked(Time),
    /// With this token.
    Answered(Vec<u8>),
    Failed,
}

/// A node that stores the items at a target.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    pub addr: SocketAddr,
    pub token: Vec<u8>,
}

#[derive(Debug)]
pub struct Lookup {
    target: DhtId,
    /// The closest first.
    candidates: Vec<(Contact, Progress)>,
    asked: usize,
}

impl Lookup {
    pub fn new(target: DhtId) -> Lookup {
        Lookup { target, candidates: Vec::new(), asked: 0 }
    }

    fn distance(&self, id: &DhtId) -> DhtId {
        std::array::from_fn(|at| id[at] ^ self.target[at])
    }

    /// Adds a node. One machine counts once, so that it cannot take all places by inventing ids.
    pub fn add(&mut self, node: Contact) {
        if self.candidates.iter().any(|(known, _)| known.addr.ip() == node.addr.ip()) {
            return;
        }
        let distance = self.distance(&node.id);
        let at = self.candidates.partition_point(|(known, _)| self.distance(&known.id) <= distance);
        self.candidates.insert(at, (node, Progress::Unasked));
        self.candidates.truncate(CANDIDATES_MAX);
    }

    /// Records the token of a node, or that it has given none.
    pub fn ended(&mut self, addr: SocketAddr, token: Option<Vec<u8>>) {
        if let Some((_, progress)) = self.candidates.iter_mut().find(|(node, _)| node.addr == addr)
        {
            *progress = token.map_or(Progress::Failed, Progress::Answered);
        }
    }

    /// The places of the closest nodes that have answered or are expected to.
    fn closest(&self, now: Time) -> impl Iterator<Item = usize> {
        let counts = move |at: &usize| match self.candidates[*at].1 {
            Progress::Unasked => self.asked < ASKED_MAX,
            Progress::Asked(since) => now < since + SLOW,
            Progress::Answered(_) => true,
            Progress::Failed => false,
        };
        (0..self.candidates.len()).filter(counts).take(HOLDERS)
    }

    /// The next node to ask now, if any.
    pub fn ask_next(&mut self, now: Time) -> Option<SocketAddr> {
        if self.awaited(now).count() >= PARALLEL {
            return None;
        }
        let at = self.closest(now).find(|at| self.candidates[*at].1 == Progress::Unasked)?;
        self.asked += 1;
        self.candidates[at].1 = Progress::Asked(now);
        Some(self.candidates[at].0.addr)
    }

    /// For each node that is waited for, when that ends.
    pub fn awaited(&self, now: Time) -> impl Iterator<Item = Time> {
        self.candidates.iter().filter_map(move |(_, progress)| match progress {
            Progress::Asked(since) if now < *since + SLOW => Some(*since + SLOW),
            _ => None,
        })
    }

    /// The closest nodes, once they have all answered. They may be fewer than [`HOLDERS`].
    pub fn holders(&self, now: Time) -> Option<Vec<Holder>> {
        let holder = |at: usize| match &self.candidates[at] {
            (node, Progress::Answered(token)) => {
                Some(Holder { addr: node.addr, token: token.clone() })
            }
            _ => None,
        };
        self.closest(now).map(holder).collect()
    }
}
