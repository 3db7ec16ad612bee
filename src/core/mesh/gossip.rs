//! Messages between neighbors about the network.

use std::sync::Arc;

use kith_base::wire::bounded::List;
use serde::{Deserialize, Serialize};

use super::directory::DirectoryMessage;
use super::query::QueryFrame;
use super::record::{Record, RecordKind, SignedRecord};
use super::route::message::RoutedMessage;
use super::shouts::ShoutMessage;
use super::{NodeId, Ver};

/// Number of buckets into which a graph's nodes are divided to compare two graphs. The first byte of a node's id is the
/// number of its bucket.
pub const BUCKETS: usize = 256;
/// Maximum number of nodes listed in one [`Gossip::Versions`] or [`Gossip::Want`].
pub const NAMED_MAX: usize = 1024;
/// Maximum number of bytes of records in one message, unless a single record is longer.
pub const BATCH_BYTES: usize = 16 * 1024;

/// The versions of one node's records. The zero version stands for an unknown record.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordVersions {
    pub id: NodeId,
    pub card: Ver,
    pub links: Ver,
}

/// A set of buckets, one bit each.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketSet([u64; BUCKETS / 64]);

impl BucketSet {
    pub fn insert(&mut self, i: u8) {
        self.0[usize::from(i) / 64] |= 1 << (i % 64);
    }

    pub fn contains(&self, i: u8) -> bool {
        self.0[usize::from(i) / 64] & (1 << (i % 64)) != 0
    }

    pub fn remove(&mut self, i: u8) {
        self.0[usize::from(i) / 64] &= !(1 << (i % 64));
    }

    /// The buckets in the set, in order.
    pub fn iter(&self) -> impl Iterator<Item = u8> + '_ {
        (0..=u8::MAX).filter(|i| self.contains(*i))
    }

    pub fn is_empty(&self) -> bool {
        self.0 == [0; BUCKETS / 64]
    }
}

/// The name of a record. Neighbors on lazy links receive names instead of records. So a name is short: it has only the
/// first 8 bytes of the author's id. If an attacker makes two ids that begin alike, only the records of these two nodes
/// are confused, and anti-entropy repairs them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct BroadcastId {
    /// The beginning of the author's id.
    pub id: [u8; 8],
    pub kind: RecordKind,
    pub ver: Ver,
}

impl BroadcastId {
    /// The name of a record.
    pub fn of(record: &Record) -> BroadcastId {
        BroadcastId { id: record.id().prefix(), kind: record.kind(), ver: record.ver() }
    }

    /// The slot under which the record is queued or noted as missing. All cards of a node share one slot, and all its
    /// link states share another. Each ping or shout has a slot of its own, because it does not replace earlier ones.
    pub fn slot(self) -> BroadcastId {
        match self.kind {
            RecordKind::Card | RecordKind::Links => BroadcastId { ver: Ver::default(), ..self },
            RecordKind::Cast => self,
        }
    }
}

/// A record that is pushed over an eager link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EagerPush {
    /// The number of links that the record has crossed, including the link that this message comes over.
    pub hops: u8,
    pub signed: Arc<SignedRecord>,
}

/// A message between neighbors. Anti-entropy or a repeated request makes up for a lost message. The encoding numbers
/// the variants in this order, so a new variant goes to the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Gossip {
    /// New or requested records.
    Records(List<Arc<SignedRecord>, NAMED_MAX>),
    /// "This is what I know": one hash for each bucket.
    Digest(List<u64, BUCKETS>),
    /// "We differ in these buckets. These are my versions there."
    Versions {
        buckets: BucketSet,
        /// The sender's versions of records in these buckets.
        have: List<RecordVersions, NAMED_MAX>,
    },
    /// "Send me these records."
    Want(List<(NodeId, RecordKind), NAMED_MAX>),
    /// A ping or a shout.
    Cast(Arc<SignedRecord>),
    /// New records, sent over an eager link.
    Push(List<EagerPush, NAMED_MAX>),
    /// "I have these records. Request them if no other neighbor sends them."
    IHave(List<BroadcastId, NAMED_MAX>),
    /// "These records did not come. Send them." With an empty list: "Push all new records to me from now on."
    Graft(List<BroadcastId, NAMED_MAX>),
    /// "I already had the record that you pushed. Send me only names from now on."
    Prune,
    /// "You now have the records that you lacked in these buckets." Sent after the records and requests of one step of
    /// anti-entropy.
    Evened(BucketSet),
    /// A message that nodes pass on until it reaches its target.
    Route(RoutedMessage),
    /// A comparison of directories.
    Directory(DirectoryMessage),
    /// A message of a query. It is also allowed on relayed links.
    Query(Box<QueryFrame>),
    /// Finds or repairs a gap in shouts.
    Shouts(ShoutMessage),
}

impl Gossip {
    /// Whether the message must not be sent on a relayed link.
    pub fn needs_direct_link(&self) -> bool {
        !matches!(self, Gossip::Query(_))
    }

    /// What the message costs in the sender's budget, in records.
    pub(super) fn cost(&self) -> usize {
        let record = |r: &SignedRecord| r.cost() as usize;
        match self {
            // Routed messages have budgets of their own, so that they do not use up the budget for records.
            Gossip::Route(_) | Gossip::Query(_) => 0,
            Gossip::Directory(message) => message.cost(),
            Gossip::Shouts(message) => message.cost(),
            Gossip::Records(records) => records.iter().map(|r| record(r)).sum::<usize>().max(1),
            Gossip::Push(pushed) => pushed.iter().map(|p| record(&p.signed)).sum::<usize>().max(1),
            Gossip::Cast(_) | Gossip::Prune | Gossip::Evened(_) => 1,
            Gossip::Digest(_) | Gossip::Versions { .. } | Gossip::Want(_) => 8,
            // The names of all new records in the network come over a lazy link, so a name must cost much less than a
            // record.
            Gossip::IHave(names) => 1 + names.len() / 64,
            Gossip::Graft(names) => 1 + names.len() / 8,
        }
    }
}

/// Heartbeats, and questions about silent nodes. They are sent before all other frames.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum HeartbeatMessage {
    Ping {
        /// The sender's clock, microseconds. The pong returns this number.
        sent_us: u64,
        /// The sender's estimated round trip of this link, microseconds; 0 if unknown.
        rtt_us: u32,
        /// The digest of the sender's whole graph.
        root: u64,
    },
    /// "I am here." The connection sends this answer itself, without asking a core.
    Pong {
        /// Copied from the ping.
        sent_us: u64,
        /// The digest of the sender's whole graph.
        root: u64,
    },
    /// "I hear nothing from this node. Do you?"
    Ask {
        /// The silent node.
        target: NodeId,
    },
    /// "I last heard from this node `age_ms` ago."
    Answer {
        target: NodeId,
        /// Milliseconds since the sender heard from the node; none if the sender does not hear from it.
        age_ms: Option<u32>,
    },
}
