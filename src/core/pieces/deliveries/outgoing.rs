//! The sender's end of deliveries.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use kith_base::wire::bounded::List;
use kith_mesh::{NodeId, Time};

use super::{
    Deliveries, DeliveryDirection, DeliveryEffect, DeliveryKey, DeliveryObstacle, DeliveryOutcome,
    DeliveryRecord, FileHold, FileOffer, FileReceipt, MessageId, STATEMENTS_MAX,
};
use crate::frame::PieceFrame;
use crate::{Audience, FileId};

/// Maximum number of offers that are repeated on a new link, newest first.
const REPEATED_MAX: usize = 4096;

/// A file whose ticket is in a message from this node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SentFile {
    pub file: FileId,
    pub name: String,
    pub bytes: u64,
}

fn outgoing(peer: NodeId, file: FileId, message: MessageId) -> DeliveryKey {
    DeliveryKey { direction: DeliveryDirection::Outgoing, peer, file, message }
}

impl Deliveries {
    /// A message with the tickets of these files was sent.
    pub fn sent(
        &mut self,
        at_ms: u64,
        to: NodeId,
        message: MessageId,
        files: Vec<SentFile>,
        out: &mut Vec<DeliveryEffect>,
    ) {
        let mut keys = Vec::new();
        for SentFile { file, name, bytes } in files {
            let key = outgoing(to, file, message);
            let record = DeliveryRecord { at_ms, name, bytes, ..DeliveryRecord::default() };
            self.ledger.add(key, record);
            keys.push(key);
        }
        // The recipient fetches only what was offered.
        if !keys.is_empty() && self.lacks_link(&to) {
            out.push(DeliveryEffect::NeedLink(to));
        }
        self.offer_checked(to, keys, out);
    }

    /// Repeats the open offers on a new link.
    pub(super) fn repeat_offers(&mut self, peer: NodeId, out: &mut Vec<DeliveryEffect>) {
        let open =
            self.ledger.of_peer(DeliveryDirection::Outgoing, peer).filter(|(_, r)| r.is_open());
        let mut open: Vec<_> = open.map(|(key, record)| (Reverse(record.at_ms), *key)).collect();
        open.sort_unstable();
        let keys = open.into_iter().take(REPEATED_MAX).map(|(_, key)| key).collect();
        self.offer_checked(peer, keys, out);
    }

    /// Offers files, and has them checked. An obstacle ends the recipient's download, so it is sent only if the check
    /// confirms it.
    fn offer_checked(
        &mut self,
        peer: NodeId,
        keys: Vec<DeliveryKey>,
        out: &mut Vec<DeliveryEffect>,
    ) {
        let (hindered, served): (Vec<_>, Vec<_>) = keys
            .into_iter()
            .partition(|key| self.ledger.get(key).is_some_and(|record| record.obstacle.is_some()));
        if let Some(link) = self.links.get_mut(&peer) {
            link.owed.extend(hindered.iter().map(|key| key.file));
        }
        self.offer(peer, &served, out);
        out.extend(served.iter().chain(&hindered).map(|key| DeliveryEffect::Check(key.file)));
    }

    fn offer(&self, peer: NodeId, keys: &[DeliveryKey], out: &mut Vec<DeliveryEffect>) {
        if !self.links.contains_key(&peer) {
            return;
        }
        let offer = |key: &DeliveryKey| {
            let obstacle = self.ledger.get(key)?.obstacle;
            Some(FileOffer { message: key.message, file: key.file, obstacle })
        };
        for keys in keys.chunks(STATEMENTS_MAX) {
            let frame = PieceFrame::Offers(List::first_of(keys.iter().filter_map(offer)));
            out.push(DeliveryEffect::Send { peer, frame });
        }
    }

    /// The sent files that a recipient may still want.
    pub fn open_files(&self) -> BTreeSet<FileId> {
        let open = self.ledger.iter().filter(|(_, record)| record.is_open());
        open.filter(|(key, _)| key.direction == DeliveryDirection::Outgoing)
            .map(|(key, _)| key.file)
            .collect()
    }

    /// Whether a node has not said what it did with a file that it can download.
    pub(super) fn awaits_receipt(&self, peer: NodeId) -> bool {
        let mut sent = self.ledger.of_peer(DeliveryDirection::Outgoing, peer);
        sent.any(|(_, record)| {
            record.outcome.is_none() && (record.obstacle.is_none() || record.is_held())
        })
    }

    pub(super) fn is_wanted(&self, key: &DeliveryKey) -> bool {
        self.links.get(&key.peer).is_some_and(|link| link.wants.contains(&key.file))
    }

    /// A file was checked on the disk: it is served to this audience, or to nobody.
    pub fn checked(
        &mut self,
        file: FileId,
        result: Result<&Audience, DeliveryObstacle>,
        out: &mut Vec<DeliveryEffect>,
    ) {
        for peer in self.ledger.peers(DeliveryDirection::Outgoing) {
            let keys = self.open_keys(peer, file);
            let found = match result {
                Ok(audience) => (!audience.admits(&peer)).then_some(DeliveryObstacle::Withdrawn),
                Err(obstacle) => Some(obstacle),
            };
            let mut due = self.links.get_mut(&peer).is_some_and(|link| link.owed.remove(&file));
            for key in &keys {
                due |= self.ledger.update(key, |record| {
                    // A file that was shared again with new content is no longer listed. The change remains the reason.
                    if found != Some(DeliveryObstacle::Withdrawn) || record.obstacle.is_none() {
                        record.obstacle = found;
                    }
                });
            }
            if due {
                self.offer(peer, &keys, out);
            }
        }
    }

    fn open_keys(&self, peer: NodeId, file: FileId) -> Vec<DeliveryKey> {
        let sent = self.ledger.of_file(DeliveryDirection::Outgoing, peer, file);
        sent.filter(|(_, record)| record.is_open()).map(|(key, _)| *key).collect()
    }

    /// A peer has said that it is downloading a file.
    pub fn peer_wants(
        &mut self,
        now: Time,
        peer: NodeId,
        file: FileId,
        out: &mut Vec<DeliveryEffect>,
    ) {
        let keys = self.open_keys(peer, file);
        let Some(link) = self.links.get_mut(&peer) else { return };
        if keys.is_empty() || !link.budget.take(now, 1) {
            return;
        }
        link.wants.insert(file);
        for key in &keys {
            self.ledger.update(key, |record| record.outcome = None);
        }
        self.offer_checked(peer, keys, out);
    }

    /// A peer has said that it is not downloading a file.
    pub fn peer_rests(
        &mut self,
        now: Time,
        peer: NodeId,
        file: FileId,
        out: &mut Vec<DeliveryEffect>,
    ) {
        let keys = self.open_keys(peer, file);
        let Some(link) = self.links.get_mut(&peer) else { return };
        link.wants.remove(&file);
        if link.budget.take(now, 1) {
            // This asks for the receipt, in case it was lost.
            self.offer_checked(peer, keys, out);
        }
    }

    /// A peer has said which files are in its holding area.
    pub fn holds(&mut self, now: Time, peer: NodeId, holds: &[FileHold]) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        for FileHold { message, file, hold } in
            holds.iter().take_while(|_| link.budget.take(now, 1))
        {
            self.ledger.update(&outgoing(peer, *file, *message), |record| record.hold = *hold);
        }
    }

    pub fn receipts(&mut self, now: Time, peer: NodeId, receipts: &[FileReceipt]) {
        let Some(link) = self.links.get_mut(&peer) else { return };
        for FileReceipt { message, file, outcome } in receipts {
            if !link.budget.take(now, 1) {
                return;
            }
            self.ledger.update(&outgoing(peer, *file, *message), |record| {
                if record.outcome != Some(DeliveryOutcome::Received) {
                    record.outcome = Some(*outcome);
                }
            });
        }
    }
}
