//! The recipient's end of deliveries.

use std::time::Duration;

use kith_base::wire::bounded::List;
use kith_mesh::{NodeId, Time};

use super::{
    Deliveries, DeliveryDirection, DeliveryEffect, DeliveryKey, DeliveryObstacle, DeliveryOutcome,
    DeliveryRecord, FileHold, FileOffer, FileReceipt, MessageId, STATEMENTS_MAX,
};
use crate::FileId;
use crate::event::TransferId;
use crate::frame::PieceFrame;
use crate::rows::{Bottleneck, TransferPhase, TransferRow};

/// How long a download waits for a linked sender that neither serves the file nor says why.
pub(super) const PATIENCE: Duration = Duration::from_secs(4);
/// The same for a sender that has offered the file. It would report an obstacle, so it is probably hashing the file.
pub(super) const PATIENCE_WITH_OFFER: Duration = Duration::from_secs(30);
const NOT_SERVED: &str = "the sender does not serve the file; it may have been changed or deleted";

/// The message in which a file was sent to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SentBy {
    pub peer: NodeId,
    pub message: MessageId,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DownloadOrigin {
    /// The user gave a ticket. Such a download waits for a holder for as long as it takes.
    Ticket,
    /// The file was sent in a message. Such a download fails if the sender no longer has the file.
    Message(SentBy),
    /// It continues from an earlier run of the daemon.
    Resumed,
}

/// What becomes of a sent file that the settings allow to download without asking a person.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AutomaticDownload {
    /// It is downloaded, under another name if its own is taken.
    Begin,
    /// It is downloaded under its own name only. A directory may be in place without some files,
    /// and each start would add a copy of it.
    Retry,
    /// It was received, declined or stopped.
    Skip,
}

/// A running download.
#[derive(Debug)]
pub(super) struct Attempt {
    file: FileId,
    /// The node that the ticket of a private file names.
    owner: Option<NodeId>,
    /// The node whose message the download belongs to.
    sender: Option<NodeId>,
    /// What that node has said since the download began.
    obstacle: Option<DeliveryObstacle>,
    /// Since when that node is linked and nobody serves the file.
    unserved_since: Option<Time>,
    moving: bool,
}

impl Attempt {
    /// Whether the download's end decides a delivery. Only its owner may learn that this node has a private file.
    fn decides(&self, key: &DeliveryKey) -> bool {
        key.direction == DeliveryDirection::Incoming
            && key.file == self.file
            && (self.sender == Some(key.peer) || self.owner.is_none_or(|owner| owner == key.peer))
    }
}

fn incoming(peer: NodeId, file: FileId, message: MessageId) -> DeliveryKey {
    DeliveryKey { direction: DeliveryDirection::Incoming, peer, file, message }
}

impl Deliveries {
    /// A peer has sent offers. `held`: whether this node has a complete download of a file that the peer may know of.
    pub fn offers(
        &mut self,
        (now, at_ms): (Time, u64),
        peer: NodeId,
        offers: &[FileOffer],
        held: impl Fn(&FileId) -> bool,
        out: &mut Vec<DeliveryEffect>,
    ) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        let offers: Vec<_> = offers.iter().take_while(|_| link.budget.take(now, 1)).collect();
        let mut keys = Vec::new();
        for &FileOffer { message, file, obstacle } in offers {
            // A file that was downloaded before its first offer is received. One that is sent again waits again.
            let first =
                self.ledger.of_file(DeliveryDirection::Incoming, peer, file).next().is_none();
            let outcome = (first && held(&file)).then_some(DeliveryOutcome::Received);
            let key = incoming(peer, file, message);
            self.ledger.add(key, DeliveryRecord { at_ms, outcome, ..DeliveryRecord::default() });
            self.ledger.update(&key, |record| {
                record.refused &= obstacle.is_some() || record.obstacle.is_none();
                record.offered = true;
                record.obstacle = obstacle;
            });
            for attempt in self.attempts.values_mut() {
                if attempt.file == file && attempt.sender == Some(peer) {
                    attempt.obstacle = obstacle;
                }
            }
            keys.push(key);
        }
        self.send_receipts(peer, &keys, out);
        self.send_holds(peer, &keys, out);
    }

    pub(super) fn send_holds(
        &self,
        peer: NodeId,
        keys: &[DeliveryKey],
        out: &mut Vec<DeliveryEffect>,
    ) {
        if !self.links.contains_key(&peer) {
            return;
        }
        let holds = Vec::from_iter(keys.iter().filter_map(|key| {
            let hold = self.ledger.get(key).filter(|record| record.is_open())?.hold;
            Some(FileHold { message: key.message, file: key.file, hold })
        }));
        for holds in holds.chunks(STATEMENTS_MAX) {
            let frame = PieceFrame::Holds(List::first_of(holds.iter().copied()));
            out.push(DeliveryEffect::Send { peer, frame });
        }
    }

    fn send_receipts(&self, peer: NodeId, keys: &[DeliveryKey], out: &mut Vec<DeliveryEffect>) {
        let receipt = |key: &DeliveryKey| {
            let outcome = self.ledger.get(key)?.outcome?;
            Some(FileReceipt { message: key.message, file: key.file, outcome })
        };
        let receipts: Vec<FileReceipt> = keys.iter().filter_map(receipt).collect();
        if self.links.contains_key(&peer) {
            for receipts in receipts.chunks(STATEMENTS_MAX) {
                let frame = PieceFrame::Receipts(List::first_of(receipts.iter().copied()));
                out.push(DeliveryEffect::Send { peer, frame });
            }
        } else if !receipts.is_empty() && self.lacks_link(&peer) {
            // The sender repeats its offers on the new link.
            out.push(DeliveryEffect::NeedLink(peer));
        }
    }

    /// A download or a local copy has begun, or was requested again. `owner`: the node that a private ticket names.
    pub fn download_begun(
        &mut self,
        at_ms: u64,
        transfer: TransferId,
        (file, owner): (FileId, Option<NodeId>),
        origin: DownloadOrigin,
    ) {
        let sender = match origin {
            DownloadOrigin::Ticket => None,
            DownloadOrigin::Resumed => {
                let begun = self.ledger.select(|key, record| key.file == file && record.receiving);
                begun.first().map(|key| key.peer)
            }
            DownloadOrigin::Message(SentBy { peer, message }) => {
                let key = incoming(peer, file, message);
                self.ledger.add(key, DeliveryRecord { at_ms, ..DeliveryRecord::default() });
                self.ledger.update(&key, |record| {
                    if record.outcome != Some(DeliveryOutcome::Received) {
                        record.receiving = true;
                        record.outcome = None;
                    }
                });
                Some(peer)
            }
        };
        let attempt =
            Attempt { file, owner, sender, obstacle: None, unserved_since: None, moving: false };
        let attempt = self.attempts.entry(transfer).or_insert(attempt);
        attempt.sender = attempt.sender.or(sender);
    }

    /// Decides on a sent file. `is_earlier`: whether its message arrived in an earlier run.
    pub fn automatic_download(
        &self,
        SentBy { peer, message }: SentBy,
        file: FileId,
        is_earlier: bool,
    ) -> AutomaticDownload {
        let record = self.ledger.get(&incoming(peer, file, message)).filter(|_| is_earlier);
        match record.and_then(|record| record.outcome) {
            None => AutomaticDownload::Begin,
            Some(DeliveryOutcome::Failed) => AutomaticDownload::Retry,
            Some(_) => AutomaticDownload::Skip,
        }
    }

    /// Whether a download runs that the user has asked for.
    pub(super) fn is_requested(&self, file: &FileId) -> bool {
        self.attempts.values().any(|attempt| attempt.file == *file)
    }

    pub(super) fn is_downloading(&self, key: &DeliveryKey) -> bool {
        self.attempts.values().any(|attempt| attempt.moving && attempt.decides(key))
    }

    /// The current state of all transfers, sorted by number. While any runs, this is reported at least every second.
    pub fn transfers_changed(
        &mut self,
        now: Time,
        rows: &[&TransferRow],
        out: &mut Vec<DeliveryEffect>,
    ) {
        for (transfer, mut attempt) in std::mem::take(&mut self.attempts) {
            let Ok(at) = rows.binary_search_by_key(&transfer, |row| row.transfer) else { continue };
            let row = rows[at];
            let outcome = match row.phase {
                TransferPhase::Done => DeliveryOutcome::Received,
                TransferPhase::Failed => DeliveryOutcome::Failed,
                TransferPhase::Stopped => DeliveryOutcome::Stopped,
                _ => {
                    match self.is_hopeless(now, &mut attempt, row) {
                        true => self.give_up(&attempt, row, out),
                        false => _ = self.attempts.insert(transfer, attempt),
                    }
                    continue;
                }
            };
            self.settle(&attempt, out, |record| {
                record.outcome = Some(outcome);
                record.refused = false;
                record.problem.clone_from(&row.problem);
            });
        }
    }

    /// Notes the progress of a download. Returns whether it waits in vain for the sender of its message.
    fn is_hopeless(&self, now: Time, attempt: &mut Attempt, row: &TransferRow) -> bool {
        let complete = row.phase == TransferPhase::Fetching && row.pieces_done == row.pieces;
        let unserved = row.bottleneck == Bottleneck::Holders && !complete;
        let idle = matches!(row.phase, TransferPhase::Waiting | TransferPhase::Seeking);
        attempt.moving = !unserved && !idle;
        let linked = attempt.sender.filter(|sender| self.links.contains_key(sender));
        attempt.unserved_since =
            (unserved && linked.is_some()).then(|| attempt.unserved_since.unwrap_or(now));
        let Some(sender) = linked else { return false };
        if attempt.obstacle.is_some() {
            // Other nodes may hold a public file, so they are searched first.
            let unanswered = row.phase == TransferPhase::Seeking && row.bytes_received == 0;
            return unserved || attempt.owner.is_some() && unanswered;
        }
        let mut records = self.ledger.of_file(DeliveryDirection::Incoming, sender, attempt.file);
        let offered = records.any(|(_, record)| record.offered && record.is_open());
        let patience = if offered { PATIENCE_WITH_OFFER } else { PATIENCE };
        attempt.unserved_since.is_some_and(|since| now.since(since) >= patience)
    }

    fn give_up(&mut self, attempt: &Attempt, row: &TransferRow, out: &mut Vec<DeliveryEffect>) {
        let Attempt { file, obstacle, .. } = *attempt;
        let why = obstacle.map_or(NOT_SERVED, DeliveryObstacle::as_str);
        let discard = row.pieces_done == 0 || obstacle == Some(DeliveryObstacle::Changed);
        out.push(DeliveryEffect::GiveUp { transfer: row.transfer, file, why, discard });
        self.settle(attempt, out, |record| {
            record.refused = true;
            // With an obstacle, the delivery waits again as soon as the sender reports that it has passed.
            record.outcome = obstacle.is_none().then_some(DeliveryOutcome::Failed);
            why.clone_into(&mut record.problem);
        });
    }

    /// Records the end of a download in the deliveries that it decides, and tells their senders.
    fn settle(
        &mut self,
        attempt: &Attempt,
        out: &mut Vec<DeliveryEffect>,
        change: impl Fn(&mut DeliveryRecord),
    ) {
        let keys = self.ledger.select(|key, record| {
            attempt.decides(key) && record.outcome != Some(DeliveryOutcome::Received)
        });
        for of_peer in keys.chunk_by(|a, b| a.peer == b.peer) {
            for key in of_peer {
                self.ledger.update(key, |record| {
                    record.receiving = false;
                    change(record);
                });
            }
            self.send_receipts(of_peer[0].peer, of_peer, out);
        }
    }

    /// The user has deleted a message from a peer, or all of them.
    pub fn decline(
        &mut self,
        peer: NodeId,
        message: Option<MessageId>,
        out: &mut Vec<DeliveryEffect>,
    ) {
        let open =
            self.ledger.of_peer(DeliveryDirection::Incoming, peer).filter(|(_, r)| r.is_open());
        let keys = open.map(|(key, _)| *key).filter(|key| message.is_none_or(|m| m == key.message));
        let keys: Vec<DeliveryKey> = keys.collect();
        for key in &keys {
            self.ledger.update(key, |record| record.outcome = Some(DeliveryOutcome::Declined));
        }
        self.send_receipts(peer, &keys, out);
    }
}
