//! Letters that have overtaken the letter before them. They wait for a moment, so that letters which arrive together
//! are saved, and reported to programs and hooks, in the order of writing.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_mesh::{NodeId, Time};

use super::mailbox_client::MailboxCopy;
use super::recent::Recent;
use crate::LetterId;
use crate::order::{IdPrefix, Sequence};
use crate::seal::LetterContent;

/// How long a letter waits for the one before it. This is less than its sender waits for a first receipt.
const WAIT: Duration = Duration::from_millis(700);
/// Maximum number of waiting letters. Further ones are saved at once.
pub(super) const WAITING_MAX: usize = 1024;
/// Maximum number of bytes of their texts.
const BYTES_MAX: usize = 16 * 1024 * 1024;
/// How many of the letters that have passed are remembered.
const PASSED_MAX: usize = 4096;

/// A whole letter for this node, which is not saved yet.
#[derive(Debug)]
pub(super) struct Arrival {
    pub from: NodeId,
    pub content: LetterContent,
    /// Copies of the letter or of its fragments in mailboxes.
    pub copies: Vec<MailboxCopy>,
}

impl Arrival {
    /// A letter without a sequence is ordered by the time of writing.
    pub fn sequence(&self) -> Sequence {
        let by_time = Sequence { order: self.content.created_ms, after: None };
        self.content.kind.sequence().unwrap_or(by_time)
    }

    fn key(&self) -> Key {
        (self.from, self.sequence().order, self.content.id)
    }
}

/// Sender, order and id.
type Key = (NodeId, u64, LetterId);

#[derive(Debug, Default)]
pub(super) struct ReorderBuffer {
    /// The waiting letters, and until when each waits.
    waiting: BTreeMap<Key, (Time, Arrival)>,
    bytes: usize,
    passed: Recent<(NodeId, IdPrefix), PASSED_MAX>,
}

impl ReorderBuffer {
    pub fn len(&self) -> usize {
        self.waiting.len()
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.waiting.values().map(|(until, _)| *until).min()
    }

    /// Takes a letter. Returns the letters that can be saved now, in order.
    pub fn add(&mut self, now: Time, arrival: Arrival) -> Vec<Arrival> {
        if let Some((_, same)) = self.waiting.get_mut(&arrival.key()) {
            same.copies.extend(arrival.copies);
            return Vec::new();
        }
        let bytes = self.bytes + arrival.content.body.len();
        if !self.is_next(&arrival) && self.waiting.len() < WAITING_MAX && bytes <= BYTES_MAX {
            self.bytes = bytes;
            self.waiting.insert(arrival.key(), (now + WAIT, arrival));
            return Vec::new();
        }
        let from = arrival.from;
        self.pass(&arrival);
        let mut ready = vec![arrival];
        ready.extend(self.take(from, None));
        ready
    }

    /// Returns the letters that have waited long enough, with those before them and those that waited for them.
    pub fn take_overdue(&mut self, now: Time) -> Vec<Arrival> {
        let overdue = self.waiting.iter().filter(|(_, (until, _))| *until <= now);
        let latest: BTreeMap<NodeId, u64> = overdue.map(|(key, _)| (key.0, key.1)).collect();
        latest.into_iter().flat_map(|(from, order)| self.take(from, Some(order))).collect()
    }

    /// Removes the letters of a sender that need not wait any longer, and all up to the order `overdue`.
    fn take(&mut self, from: NodeId, overdue: Option<u64>) -> Vec<Arrival> {
        let all = (from, 0, LetterId([0; 16]))..=(from, u64::MAX, LetterId([0xff; 16]));
        let keys: Vec<Key> = self.waiting.range(all).map(|(key, _)| *key).collect();
        let mut ready = Vec::new();
        for key in keys {
            let is_next = self.waiting.get(&key).is_some_and(|(_, arrival)| self.is_next(arrival));
            if (is_next || Some(key.1) <= overdue)
                && let Some((_, arrival)) = self.waiting.remove(&key)
            {
                self.bytes -= arrival.content.body.len();
                self.pass(&arrival);
                ready.push(arrival);
            }
        }
        ready
    }

    fn is_next(&self, arrival: &Arrival) -> bool {
        arrival.sequence().after.is_none_or(|after| self.passed.contains(&(arrival.from, after)))
    }

    fn pass(&mut self, arrival: &Arrival) {
        self.passed.insert((arrival.from, arrival.content.id.into()));
    }
}
