//! Our own mail keys. They are replaced when it is time, and published only after they are saved.

use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::List;
use kith_mesh::{NodeId, Time};

use super::context::Context;
use super::pending_work::PendingWrite;
use crate::event::Effect;
use crate::keys::{KeyRing, MAILBOXES_MAX, StoredKeys};
use crate::rows::MailChange;

/// Keys are checked at least this often, because clocks may be set.
const CHECK_EVERY: Duration = Duration::from_hours(1);
/// How long to wait before keys are saved again after the disk has failed.
const SAVE_AGAIN: Duration = Duration::from_secs(10);

pub(super) struct OwnKeys {
    /// The keys. The crypto workers share them, and each job keeps the version that it was given.
    ring: Arc<KeyRing>,
    next_check: Time,
    /// The number of changes of the keys so far.
    changes: u64,
    /// How many of these changes are on the disk.
    saved: u64,
    /// The encoded keys on our card.
    published: Vec<u8>,
}

impl OwnKeys {
    pub fn new(stored: Option<StoredKeys>, now_ms: u64, seed: &[u8; 32]) -> OwnKeys {
        let ring = match stored {
            Some(stored) => KeyRing::restore(stored, now_ms, seed),
            None => KeyRing::new(now_ms, seed),
        };
        let (ring, published) = (Arc::new(ring), Vec::new());
        OwnKeys { ring, next_check: Time(0), changes: 1, saved: 0, published }
    }

    pub fn ring(&self) -> &Arc<KeyRing> {
        &self.ring
    }

    pub fn next_check(&self) -> Time {
        self.next_check
    }

    /// Makes the new keys that are due, and saves what has changed.
    pub fn rotate(&mut self, cx: &mut Context) {
        let (now_ms, seed) = (cx.now_ms(), cx.secret());
        self.changes += u64::from(Arc::make_mut(&mut self.ring).rotate(now_ms, &seed));
        let wait_ms = self.ring.next_rotation_ms().saturating_sub(now_ms).max(1000);
        self.next_check = cx.now + Duration::from_millis(wait_ms).min(CHECK_EVERY);
        if self.saved < self.changes {
            cx.persist(PendingWrite::Keys(self.changes), MailChange::Keys(self.ring.stored()));
        }
    }

    /// Replaces the onion key early. Nothing has to be saved, because onion keys are never saved.
    pub fn replace_onion(&mut self, cx: &mut Context) {
        let (now_ms, seed) = (cx.now_ms(), cx.secret());
        Arc::make_mut(&mut self.ring).rotate_onion(now_ms, &seed);
    }

    /// Shifts the times of all keys by the amount that the clock was set. Other nodes compare their
    /// clocks with these times.
    pub fn clock_was_set(&mut self, by_ms: i64) {
        Arc::make_mut(&mut self.ring).clock_was_set(by_ms);
        self.changes += 1;
    }

    /// Notes that the disk has saved the keys, or has failed. `change` is the value of `changes` when the keys were
    /// sent to the disk.
    pub fn written(&mut self, now: Time, change: u64, saved: bool) {
        if saved {
            self.saved = self.saved.max(change);
        } else {
            self.next_check = self.next_check.min(now + SAVE_AGAIN);
        }
    }

    /// Puts the keys and our mailboxes on our card, once the keys are saved: a letter sealed for a key that was lost in
    /// a crash can never be read.
    pub fn publish(&mut self, mailboxes: impl Iterator<Item = NodeId>) -> Option<Effect> {
        if self.saved < self.changes {
            return None;
        }
        let mailboxes = List::first_of(mailboxes.take(MAILBOXES_MAX));
        let bytes = self.ring.published(mailboxes).encode().to_vec();
        if bytes == self.published {
            return None;
        }
        self.published.clone_from(&bytes);
        Some(Effect::Publish(bytes))
    }

    /// The public onion keys that still open packets, newest first.
    pub fn onion_keys(&self, now_ms: u64) -> Vec<[u8; 32]> {
        self.ring.onion_secrets(now_ms).iter().map(|secret| secret.public()).collect()
    }
}
