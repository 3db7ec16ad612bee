//! Carries the messages of queries. The caller chooses the whole path, so that it leads only over
//! nodes that it permits, and the response returns on it. Nodes on the way keep no state.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::List;

use super::QueryContext;
use super::message::{QueryFrame, QueryMessage, QueryPath};
use crate::gossip::Gossip;
use crate::record::Crypto;
use crate::token_bucket::TokenBucket;
use crate::topology::Effect;
use crate::{NodeId, Time};

/// The budget for frames from one neighbor. The burst holds the longest answers of 600 nodes.
const LINK_BURST: u32 = 4096;
const LINK_PER_SECOND: u32 = 2048;
/// The extra cost of a frame that is invalid, or that makes this node sign a response.
const WORK_COST: u32 = 7;
/// How long computed paths are used. It is shorter than the wait for a retry.
const PATHS_VALID: Duration = Duration::from_millis(400);

/// A frame broke a rule or exceeded a budget.
#[derive(Debug)]
pub struct DroppedFrame;

/// A verified message for this node.
pub(super) struct Delivery {
    pub from: NodeId,
    pub path_back: QueryPath,
    pub message: QueryMessage,
}

pub(super) struct Transport {
    me: NodeId,
    crypto: Arc<dyn Crypto + Send + Sync>,
    /// The linked nodes, each with its budget.
    neighbors: BTreeMap<NodeId, TokenBucket>,
    /// For each reachable node, the node before it on its path.
    previous: BTreeMap<NodeId, NodeId>,
    valid_until: Time,
    searches: usize,
    /// Messages from this node to itself. They are handled within the same turn.
    loopback: VecDeque<Delivery>,
}

impl Transport {
    pub fn new(crypto: Arc<dyn Crypto + Send + Sync>) -> Transport {
        Transport {
            me: NodeId::of_key(&crypto.key()),
            crypto,
            neighbors: BTreeMap::new(),
            previous: BTreeMap::new(),
            valid_until: Time(0),
            searches: 0,
            loopback: VecDeque::new(),
        }
    }

    pub fn link_up(&mut self, peer: NodeId) {
        self.neighbors.entry(peer).or_insert(TokenBucket::new(LINK_BURST, LINK_PER_SECOND));
        self.forget_paths();
    }

    pub fn link_down(&mut self, peer: &NodeId) {
        self.neighbors.remove(peer);
        self.forget_paths();
    }

    pub fn forget_paths(&mut self) {
        self.previous.clear();
        self.valid_until = Time(0);
    }

    /// A path with the fewest hops over permitted nodes.
    pub fn path_to(&mut self, to: NodeId, context: QueryContext<'_>) -> Option<QueryPath> {
        if self.neighbors.contains_key(&to) {
            return Some(List::first_of([self.me, to]));
        }
        if to != self.me && context.now >= self.valid_until {
            self.search(context);
        }
        let backwards = std::iter::successors(Some(to), |id| self.previous.get(id).copied());
        let mut path: Vec<NodeId> = backwards.collect();
        path.reverse();
        List::new(path).ok().filter(|path| path.first() == Some(&self.me))
    }

    /// Searches breadth first. Each search prefers another neighbor, so that a retry can take another path.
    fn search(&mut self, QueryContext { now, graph, access, .. }: QueryContext<'_>) {
        self.searches += 1;
        self.valid_until = now + PATHS_VALID;
        let neighbors = self.neighbors.keys().copied();
        let mut queue: VecDeque<NodeId> = neighbors.filter(|id| access.permits(id)).collect();
        queue.rotate_left(self.searches % queue.len().max(1));
        self.previous = queue.iter().map(|id| (*id, self.me)).collect();
        while let Some(node) = queue.pop_front() {
            for next in graph.neighbors(&node) {
                let is_new = next != self.me && !self.previous.contains_key(&next);
                if is_new && access.permits(&next) {
                    self.previous.insert(next, node);
                    queue.push_back(next);
                }
            }
        }
    }

    pub fn send(&mut self, path: QueryPath, message: QueryMessage, out: &mut Vec<Effect>) {
        match path.get(1).copied() {
            Some(next) => self.pass(next, QueryFrame::sign(path, &message, &*self.crypto), out),
            None => self.loopback.push_back(Delivery { from: self.me, path_back: path, message }),
        }
    }

    pub fn next_loopback(&mut self) -> Option<Delivery> {
        self.loopback.pop_front()
    }

    /// Without a suitable link, the frame is lost and the caller tries again.
    fn pass(&self, peer: NodeId, frame: QueryFrame, out: &mut Vec<Effect>) {
        if self.neighbors.contains_key(&peer) {
            out.push(Effect::Send { peer, gossip: Gossip::Query(Box::new(frame)) });
        }
    }

    /// Passes a neighbor's frame on, or returns its message if it is for this node.
    pub fn receive(
        &mut self,
        now: Time,
        peer: NodeId,
        frame: QueryFrame,
        out: &mut Vec<Effect>,
    ) -> Result<Option<Delivery>, DroppedFrame> {
        let budget = self.neighbors.get_mut(&peer).ok_or(DroppedFrame)?;
        // The extra cost must be available too, or an empty budget would make it free.
        if now < budget.next_at(frame.cost() + WORK_COST) {
            return Err(DroppedFrame);
        }
        budget.charge(now, frame.cost());
        let path = &frame.path;
        let has_loop = BTreeSet::from_iter(path.iter()).len() < path.len();
        let hop = path.windows(2).position(|hop| hop == [peer, self.me]);
        let hop = hop.filter(|_| !has_loop).ok_or(DroppedFrame)?;
        if let Some(next) = path.get(hop + 2).copied() {
            self.pass(next, frame, out);
            return Ok(None);
        }
        let message = frame.open(&*self.crypto);
        if !matches!(message, Some(QueryMessage::Response(..))) {
            budget.charge(now, WORK_COST);
        }
        let path_back = List::first_of(path.iter().rev().copied());
        Ok(Some(Delivery { from: path[0], path_back, message: message.ok_or(DroppedFrame)? }))
    }
}
