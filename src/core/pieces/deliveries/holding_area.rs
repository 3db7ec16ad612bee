//! Decides which sent files the recipient fetches before its user asks for them.
//!
//! Each plan is made from the inbox, the deliveries and the disk. So a crash at any step
//! leaves nothing that the next plan does not continue or remove.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;

use super::{
    Deliveries, DeliveryDirection, DeliveryEffect, DeliveryKey, DeliveryObstacle, DeliveryRecord,
    HoldingState, LISTED_MS,
};
use crate::FileId;
use crate::ticket::Ticket;

const FILES_MAX: usize = 1_024;
/// Maximum number of fetches at a time. The other download slots are for the user.
const FETCHES_MAX: usize = 2;
/// Small files hold a slot only for a moment, and spend it waiting. So up to this many are fetched
/// at a time, with at most this many bytes together.
const SMALL_FETCHES_MAX: usize = 6;
const SMALL_FETCH_BYTES: u64 = 2 << 20;
/// The pause after a full disk, and between two attempts to save an expired file.
const RETRY_MS: u64 = 600_000;

/// A ticket in a recent message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InboxTicket {
    /// Its size is only a claim.
    pub ticket: Ticket,
    /// When the message arrived, Unix milliseconds.
    pub received_ms: u64,
    /// Whether its sender may use this device's disk unasked.
    pub is_trusted: bool,
}

/// What this device has of a sent file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LocalCopy {
    /// Nothing in the holding area.
    Nothing,
    /// The holding area has a part of a file of this size.
    Partial(u64),
    /// It has all of it.
    Complete(u64),
    /// A share or a download that a fetch must not disturb, or that the sender must not learn of.
    Unrelated,
}

/// What the holding area should be like now.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct HoldPlan {
    /// Everything else must leave.
    pub keep: BTreeSet<FileId>,
    /// These are received, declined, withdrawn or forged. Any other whole file may be a last copy.
    pub unwanted: BTreeSet<FileId>,
    /// All other fetches must be stopped.
    pub fetch: BTreeMap<FileId, Ticket>,
    /// Nobody has received these in time. They may be last copies, so they go to the downloads.
    pub expired: Vec<DeliveryKey>,
}

/// The decisions about the holding area.
#[derive(Debug, Default)]
pub struct HoldingArea {
    pub bytes_max: u64,
    /// None until the inbox is read.
    inbox: Option<BTreeMap<DeliveryKey, InboxTicket>>,
    /// The tickets that have left the inbox during this run, so not through a lost database.
    deleted: BTreeSet<DeliveryKey>,
    /// Why files are left alone, and until when.
    paused: BTreeMap<FileId, (HoldingState, u64)>,
}

impl HoldingArea {
    /// The inbox has these tickets now. A file that is sent again gets another attempt.
    pub fn inbox_read(&mut self, tickets: BTreeMap<DeliveryKey, InboxTicket>) {
        let before = self.inbox.take().unwrap_or_default();
        for key in tickets.keys().filter(|key| !before.contains_key(key)) {
            self.paused.remove(&key.file);
        }
        self.deleted.extend(before.into_keys().filter(|key| !tickets.contains_key(key)));
        self.inbox = Some(tickets);
    }

    /// A fetch has failed. Only a full disk is worth another attempt, which costs no transfer.
    pub fn fetch_failed(&mut self, file: FileId, is_full: bool, unix_ms: u64) {
        let (hold, pause) = if is_full {
            (HoldingState::NoRoom, RETRY_MS)
        } else {
            (HoldingState::Refused, LISTED_MS)
        };
        self.paused.insert(file, (hold, unix_ms + pause));
    }

    /// Decides about each open delivery, and tells its sender. None while the inbox is unknown.
    pub fn plan(
        &mut self,
        deliveries: &mut Deliveries,
        unix_ms: u64,
        look: impl Fn(&DeliveryKey) -> LocalCopy,
        out: &mut Vec<DeliveryEffect>,
    ) -> Option<HoldPlan> {
        let inbox = self.inbox.take()?;
        self.paused.retain(|_, (_, until)| *until > unix_ms);
        self.deleted.retain(|key| deliveries.ledger.get(key).is_some());
        let open = deliveries.ledger.iter().filter(|(key, record)| {
            key.direction == DeliveryDirection::Incoming && record.offered && record.is_open()
        });
        let mut open = Vec::from_iter(open.map(|(key, record)| (*key, record.clone(), look(key))));
        // A file keeps the room that it has got.
        open.sort_by_key(|(_, record, copy)| {
            (
                !matches!(copy, LocalCopy::Complete(_)),
                record.hold != Some(HoldingState::Fetching),
                record.at_ms,
            )
        });
        let closed = deliveries.ledger.iter().filter(|(key, record)| {
            key.direction == DeliveryDirection::Incoming && !record.is_open()
        });
        let mut plan =
            HoldPlan { unwanted: closed.map(|(key, _)| key.file).collect(), ..HoldPlan::default() };
        let mut room = self.bytes_max;
        let mut fetched_bytes = 0u64;
        let mut changed: BTreeMap<NodeId, Vec<DeliveryKey>> = BTreeMap::new();
        for (key, mut record, copy) in open {
            let sent = inbox.get(&key);
            // The record then expires no later than its ticket leaves the inbox.
            record.at_ms = sent.map_or(record.at_ms, |sent| sent.received_ms);
            let is_expired = unix_ms.saturating_sub(record.at_ms) >= LISTED_MS;
            let is_requested = deliveries.is_requested(&key.file);
            let claimed = sent.map(|sent| sent.ticket.bytes);
            let bytes = match copy {
                LocalCopy::Partial(bytes) | LocalCopy::Complete(bytes) => bytes,
                LocalCopy::Nothing | LocalCopy::Unrelated => claimed.unwrap_or(0),
            };
            let is_forged = claimed.is_some_and(|claimed| bytes > claimed);
            if is_forged {
                self.fetch_failed(key.file, false, unix_ms);
            }
            let is_withdrawn = record.obstacle == Some(DeliveryObstacle::Withdrawn)
                || sent.is_none() && !is_expired && self.deleted.contains(&key);
            if is_withdrawn || is_forged {
                plan.unwanted.insert(key.file);
            } else {
                plan.unwanted.remove(&key.file);
            }
            let fits =
                plan.keep.contains(&key.file) || bytes <= room && plan.keep.len() < FILES_MAX;
            let hold = match (copy, sent) {
                _ if is_withdrawn => None,
                // The message is still on its way. That of a held file may be lost with the inbox.
                (_, None) if !is_expired && !record.is_held() => None,
                (LocalCopy::Complete(_), _) if !is_forged => Some(HoldingState::Held),
                (_, Some(sent)) if !is_expired && !is_requested => {
                    self.admit(&record, sent, copy, fits)
                }
                _ => None,
            };
            let takes_room = matches!(hold, Some(HoldingState::Held | HoldingState::Fetching));
            let is_new = (takes_room || is_requested) && plan.keep.insert(key.file);
            if is_new && takes_room {
                room = room.saturating_sub(bytes);
            }
            if hold == Some(HoldingState::Fetching) && deliveries.links.contains_key(&key.peer) {
                fetched_bytes = fetched_bytes.saturating_add(bytes);
                let are_small = fetched_bytes <= SMALL_FETCH_BYTES;
                if plan.fetch.len() < if are_small { SMALL_FETCHES_MAX } else { FETCHES_MAX } {
                    plan.fetch.extend(sent.map(|sent| (key.file, sent.ticket.clone())));
                }
            }
            if hold == Some(HoldingState::Held)
                && is_expired
                && !is_requested
                && !self.paused.contains_key(&key.file)
            {
                self.paused.insert(key.file, (HoldingState::Refused, unix_ms + RETRY_MS));
                plan.expired.push(key);
            }
            if std::mem::replace(&mut record.hold, hold) != hold {
                changed.entry(key.peer).or_default().push(key);
            }
            deliveries.ledger.update(&key, |saved| *saved = record);
        }
        for (peer, keys) in changed {
            deliveries.send_holds(peer, &keys, out);
        }
        self.inbox = Some(inbox);
        Some(plan)
    }

    /// Whether to fetch a file that is not complete here.
    fn admit(
        &self,
        record: &DeliveryRecord,
        sent: &InboxTicket,
        copy: LocalCopy,
        fits: bool,
    ) -> Option<HoldingState> {
        if record.obstacle.is_some() || record.outcome.is_some() {
            return None;
        }
        Some(match self.paused.get(&sent.ticket.file) {
            _ if !sent.is_trusted || self.bytes_max == 0 || copy == LocalCopy::Unrelated => {
                HoldingState::Refused
            }
            Some((why, _)) => *why,
            None if fits => HoldingState::Fetching,
            None => HoldingState::TooLarge,
        })
    }
}
