//! Deliveries: what has become of each file that was sent in a message, at both ends.
//!
//! Each end states only what it knows. The sender knows whether it can serve the file, and says so in an offer. The
//! recipient knows whether it has the file, and says so in a receipt. Both are sent when they change. On each new link
//! the sender repeats its open offers, and the recipient answers them, so a lost frame or a restart loses nothing.
//!
//! ```text
//! S: offers(message, file, no obstacle)      when the message is sent, and on each link
//! S: offers(message, file, changed)          only right after a check of the disk
//! R: holds(message, file, held)              when that changes, and in answer to an offer
//! R: receipts(message, file, received)       when the download ends, and in answer to an offer
//! ```

mod holding_area;
mod incoming;
mod ledger;
mod outgoing;
mod record;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use holding_area::{HoldPlan, HoldingArea, InboxTicket, LocalCopy};
pub use incoming::{AutomaticDownload, DownloadOrigin, SentBy};
use kith_mesh::NodeId;
use kith_mesh::token_bucket::TokenBucket;
use kith_mesh::view::{NodeState, View};
pub use outgoing::SentFile;
pub use record::{
    DeliveryDirection, DeliveryKey, DeliveryObstacle, DeliveryOutcome, DeliveryRecord, DeliveryRow,
    DeliveryState, FileHold, FileOffer, FileReceipt, HoldingState, MessageId,
};

use self::incoming::Attempt;
use self::ledger::Ledger;
use super::FileId;
use super::event::TransferId;
use super::frame::PieceFrame;

/// Maximum number of offers or receipts in one frame.
pub const STATEMENTS_MAX: usize = 256;
/// How many statements a peer may make in quick succession. One that is dropped is repeated only on
/// the next link, so this covers the dozen that each file of the largest possible `send` causes.
const STATEMENTS_AT_ONCE: u32 = 200_000;
/// How long a finished delivery is remembered. Its message may travel for 30 days, and `receive`
/// then lists it for 30 more.
pub const KEPT_MS: u64 = 60 * 24 * 3_600_000;

/// How long an incoming file is listed.
pub const LISTED_MS: u64 = 30 * 24 * 3_600_000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DeliveryEffect {
    /// Send a frame to a linked peer. It may be lost.
    Send {
        peer: NodeId,
        frame: PieceFrame,
    },
    /// Check whether a sent file is unchanged on the disk. [`Deliveries::checked`] follows.
    Check(FileId),
    NeedLink(NodeId),
    /// End a download as failed, because its sender does not serve the file.
    GiveUp {
        transfer: TransferId,
        file: FileId,
        /// The reason, for people.
        why: &'static str,
        /// Whether to remove the partial download, because it is empty or cannot be completed.
        discard: bool,
    },
}

#[derive(Debug)]
struct LinkedPeer {
    /// The sent files that the peer is downloading.
    wants: BTreeSet<FileId>,
    /// The sent files that the peer gets an offer for after their next check.
    owed: BTreeSet<FileId>,
    /// The budget for the peer's offers and receipts, each of which may cause a write.
    budget: TokenBucket,
}

#[derive(Debug)]
pub struct Deliveries {
    ledger: Ledger,
    view: Arc<View>,
    links: BTreeMap<NodeId, LinkedPeer>,
    /// The running downloads.
    attempts: BTreeMap<TransferId, Attempt>,
}

impl Deliveries {
    /// Continues with the saved records. `held`: whether this node has a complete download of a file from a peer.
    pub fn new(
        records: BTreeMap<DeliveryKey, DeliveryRecord>,
        held: impl Fn(&NodeId, &FileId) -> bool,
    ) -> Deliveries {
        let mut ledger = Ledger::new(records);
        // The daemon may have ended between finishing a download and saving its record.
        for key in ledger.select(|key, record| record.receiving && held(&key.peer, &key.file)) {
            ledger.update(&key, |record| {
                record.receiving = false;
                record.outcome = Some(DeliveryOutcome::Received);
            });
        }
        Deliveries {
            ledger,
            view: Arc::new(View::nothing()),
            links: BTreeMap::new(),
            attempts: BTreeMap::new(),
        }
    }

    /// A link is up, or has replaced another.
    pub fn link_up(&mut self, peer: NodeId, out: &mut Vec<DeliveryEffect>) {
        let link = LinkedPeer {
            wants: BTreeSet::new(),
            owed: BTreeSet::new(),
            budget: TokenBucket::new(STATEMENTS_AT_ONCE, 100),
        };
        self.links.insert(peer, link);
        self.repeat_offers(peer, out);
    }

    pub fn link_down(&mut self, peer: &NodeId) {
        self.links.remove(peer);
    }

    /// The graph has changed. A recipient that has come online needs a link for its offers.
    pub fn graph_changed(&mut self, view: Arc<View>, out: &mut Vec<DeliveryEffect>) {
        let before = std::mem::replace(&mut self.view, Arc::clone(&view));
        for id in view.alive().map(|node| node.id) {
            if self.lacks_link(&id) && self.awaits_receipt(id) && !is_alive(&before, &id) {
                out.push(DeliveryEffect::NeedLink(id));
            }
        }
    }

    /// Whether a node is online, but this node has no link with it.
    fn lacks_link(&self, peer: &NodeId) -> bool {
        !self.links.contains_key(peer) && is_alive(&self.view, peer)
    }

    /// The deliveries, in the order of their keys. `with`: only those to and from this node.
    pub fn rows(&self, with: Option<NodeId>) -> Vec<DeliveryRow> {
        let wanted = self.ledger.iter().filter(|(key, _)| with.is_none_or(|id| id == key.peer));
        let row = |(key, record): (&DeliveryKey, &DeliveryRecord)| {
            let moving = record.is_open()
                && match key.direction {
                    DeliveryDirection::Outgoing => {
                        record.obstacle.is_none() && !record.is_held() && self.is_wanted(key)
                    }
                    DeliveryDirection::Incoming => self.is_downloading(key),
                };
            DeliveryRow::new(*key, record, moving)
        };
        wanted.map(row).collect()
    }

    /// The files whose deliveries have all ended, and whether those are all past [`KEPT_MS`].
    pub fn finished_files(&self, unix_ms: u64) -> BTreeMap<FileId, bool> {
        let mut files = BTreeMap::new();
        for (key, record) in self.ledger.iter() {
            *files.entry(key.file).or_insert(true) &= is_expired(record, unix_ms);
        }
        for (key, _) in self.ledger.iter().filter(|(_, record)| record.is_open()) {
            files.remove(&key.file);
        }
        files
    }

    /// Drops the records of the deliveries that have ended and are past [`KEPT_MS`].
    pub fn expire(&mut self, unix_ms: u64) {
        for key in self.ledger.select(|_, record| is_expired(record, unix_ms)) {
            self.ledger.remove(key);
        }
    }

    /// Whether records have changed since [`Deliveries::take_unsaved`].
    pub fn has_unsaved(&self) -> bool {
        self.ledger.has_unsaved()
    }

    /// The records that must be saved. None: the record must be removed.
    pub fn take_unsaved(&mut self) -> Vec<(DeliveryKey, Option<DeliveryRecord>)> {
        self.ledger.take_unsaved()
    }
}

fn is_expired(record: &DeliveryRecord, unix_ms: u64) -> bool {
    !record.is_open() && unix_ms.saturating_sub(record.at_ms) > KEPT_MS
}

fn is_alive(view: &View, id: &NodeId) -> bool {
    view.node(id).is_some_and(|node| node.state == NodeState::Alive)
}
