//! All letters sent from here that are not finished, and how many may be in flight at once.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::{NodeId, Time};

use super::outbox::LetterJob;
use crate::event::AskId;
use crate::rows::OutLetter;
use crate::seal::TTL_S_MAX;
use crate::work::SealedPacket;
use crate::{CLOCK_TOLERANCE_MS, LetterId};

/// Maximum number of letters in flight; fewer while nodes or paths are slow.
pub(super) const WINDOW_MAX: u32 = 512;
const WINDOW_MIN: u32 = 16;
const WINDOW_FIRST: u32 = 64;
/// Minimum time between two halvings of the window. One dead relay loses many letters at once, and that must halve the
/// window only once.
const SHRINK_AGAIN: Duration = Duration::from_millis(500);
/// The window grows when a receipt takes less time than this.
const QUICK: Duration = Duration::from_millis(250);
/// The window shrinks when a receipt takes longer than this, because a node on the way is busy.
const SLOW: Duration = Duration::from_millis(600);
/// Maximum number of bytes of texts in flight. No further letter is sent at this limit.
pub(super) const IN_FLIGHT_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum number of bytes of texts in memory. Beyond this limit, the texts of waiting letters are dropped, and read
/// from the disk when the letters are sent.
const BODIES_BYTES_MAX: usize = 2 * IN_FLIGHT_BYTES_MAX;
/// Maximum lifetime of a letter.
const TTL_MS_MAX: u64 = TTL_S_MAX as u64 * 1000;
/// A letter that seems older than this was written while the clock was wrong: a year.
const AGE_MS_MAX: u64 = 365 * 24 * 60 * 60 * 1000;
/// A letter does not expire within this time after the machine has slept, because its receipt may wait at a mailbox.
const AFTER_SLEEP_MS: u64 = 60 * 1000;

#[derive(Debug)]
pub(super) struct OutboxEntry {
    pub letter: OutLetter,
    /// The letter's expiry time, Unix milliseconds. It is shifted when the clock is set; `letter.expires_ms` is the
    /// value on the disk.
    pub ends_ms: u64,
    /// When the letter was written, Unix milliseconds. It is shifted like `ends_ms`.
    pub written_ms: u64,
    /// Whether the letter was loaded at the start.
    pub recalled: bool,
    /// The text, if it is in memory.
    pub body: Option<Arc<[u8]>>,
    /// Whether the letter is on the disk.
    pub durable: bool,
    /// Requests that are answered once the letter is on the disk.
    pub asks: Vec<AskId>,
    /// The letter's packets, if they were sealed before the letter was on the disk.
    pub sealed: Option<(LetterJob, Vec<SealedPacket>)>,
    pub stage: DeliveryStage,
    /// Number of tries since the reader last came back.
    pub attempt: u32,
    /// Fragments that the reader lacks; None: all fragments.
    pub missing: Option<Vec<u8>>,
    /// The mailbox that the letter was last sent to, until that mailbox has kept it.
    pub mailbox: Option<NodeId>,
    /// Where the letter is known to be kept.
    pub deposit: Option<Deposit>,
    /// Higher for each later letter to the same reader.
    pub order: u64,
    /// Whether the letter has had to wait, so that it may arrive together with others.
    pub waited: bool,
}

/// A letter in a mailbox.
#[derive(Clone, Copy, Debug)]
pub(super) struct Deposit {
    pub mailbox: NodeId,
    /// The reader's onion key when the letter was sealed.
    pub reader_key: Option<[u8; 32]>,
    pub sealed_at: Time,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum DeliveryStage {
    /// The letter waits for its next try, which is at this time.
    Waiting(Time),
    Loading,
    Sealing,
    /// The packets were sent, and the answer has not come.
    InFlight(Flight),
}

/// A try whose packets were sent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Flight {
    pub since: Time,
    /// The time at which the letter counts as lost, if no answer has come by then.
    pub until: Time,
    /// The relays of each packet.
    pub paths: Vec<Vec<NodeId>>,
    /// The mailbox that the packets were sent to, and the marks of the replies that have not come.
    pub mailbox: Option<(NodeId, BTreeSet<[u8; 16]>)>,
}

impl OutboxEntry {
    /// A letter that was just written.
    pub fn new(letter: OutLetter, order: u64, stage: DeliveryStage) -> OutboxEntry {
        OutboxEntry {
            ends_ms: letter.expires_ms,
            written_ms: letter.created_ms,
            letter,
            recalled: false,
            body: None,
            durable: false,
            asks: Vec::new(),
            sealed: None,
            stage,
            attempt: 0,
            missing: None,
            mailbox: None,
            deposit: None,
            order,
            waited: false,
        }
    }

    /// A letter that was loaded at the start.
    pub fn recalled(letter: OutLetter, order: u64) -> OutboxEntry {
        let entry = OutboxEntry::new(letter, order, DeliveryStage::Waiting(Time(0)));
        OutboxEntry { recalled: true, durable: true, waited: true, ..entry }
    }

    fn key(&self) -> (NodeId, u64, LetterId) {
        (self.letter.reader, self.order, self.letter.id)
    }

    /// The letter's creation time and its lifetime in seconds, as they are sent to the reader. If the clock was wrong when
    /// the letter was written, the current time is used as the creation time.
    pub fn announced_times(&self, now_ms: u64) -> (u64, u32) {
        let age_ms = now_ms.checked_sub(self.written_ms);
        let written_ms = now_ms - age_ms.filter(|age_ms| *age_ms <= AGE_MS_MAX).unwrap_or(0);
        let ttl_s = u32::try_from(self.ends_ms.saturating_sub(written_ms) / 1000);
        (written_ms, ttl_s.unwrap_or(u32::MAX).min(TTL_S_MAX))
    }

    /// Until when a receipt is awaited that may be at an absent mailbox, Unix milliseconds: for a second lifetime.
    pub fn last_hope_ms(&self) -> u64 {
        let lifetime_ms = self.ends_ms.saturating_sub(self.written_ms).min(TTL_MS_MAX);
        self.ends_ms.saturating_add(lifetime_ms)
    }
}

/// The expiry time of a letter that was loaded at the start, by the current clock.
///
/// If a letter seems to have expired, or to expire later than its lifetime allows, the clock may have been wrong when
/// the letter was written. Such a letter gets its whole lifetime once more. The new expiry time is saved, so this
/// happens only once.
fn checked_expiry(letter: &OutLetter, now_ms: u64) -> u64 {
    let ttl_ms = letter.expires_ms.checked_sub(letter.created_ms);
    let ttl_ms = ttl_ms.filter(|ttl_ms| *ttl_ms <= TTL_MS_MAX);
    let left_ms = letter.expires_ms.saturating_sub(now_ms);
    match ttl_ms {
        Some(ttl_ms) if left_ms == 0 || left_ms > ttl_ms + CLOCK_TOLERANCE_MS => now_ms + ttl_ms,
        _ => letter.expires_ms.min(now_ms + TTL_MS_MAX),
    }
}

#[derive(Debug, Default)]
pub(super) struct LetterQueue {
    all: BTreeMap<LetterId, OutboxEntry>,
    /// The place of each letter in the order of writing.
    places: BTreeMap<LetterId, u64>,
    written: u64,
    /// The letters by reader and order.
    by_reader: BTreeSet<(NodeId, u64, LetterId)>,
    /// Waiting letters, sorted by the time of their next try, then by age.
    waiting: BTreeSet<(Time, u64, LetterId)>,
    /// Letters in flight, sorted by the time at which they count as lost.
    in_flight: BTreeSet<(Time, LetterId)>,
    /// How many letters are being loaded or sealed.
    busy: usize,
    /// Bytes of the texts of letters that are being loaded, being sealed or in flight.
    in_flight_bytes: usize,
    bodies_bytes: usize,
    window: SendWindow,
}

impl LetterQueue {
    pub fn len(&self) -> usize {
        self.all.len()
    }

    pub fn get(&self, id: &LetterId) -> Option<&OutboxEntry> {
        self.all.get(id)
    }

    pub fn iter(&self) -> impl Iterator<Item = &OutboxEntry> {
        self.all.values()
    }

    pub fn letters(&self) -> impl Iterator<Item = &OutLetter> {
        self.all.values().map(|entry| &entry.letter)
    }

    /// The last unfinished letter that was written to the same reader before this one.
    pub fn before(&self, entry: &OutboxEntry) -> Option<LetterId> {
        let (reader, _, id) = self.by_reader.range(..entry.key()).next_back()?;
        (*reader == entry.letter.reader).then_some(*id)
    }

    /// An entry, for changes of any field except `stage` and `body`, which have methods of their own.
    pub fn get_mut(&mut self, id: &LetterId) -> Option<&mut OutboxEntry> {
        self.all.get_mut(id)
    }

    pub fn insert(&mut self, mut entry: OutboxEntry) {
        let id = entry.letter.id;
        let body = entry.body.take();
        self.written += 1;
        self.places.insert(id, self.written);
        self.by_reader.insert(entry.key());
        self.count_in(&id, entry.letter.bytes, &entry.stage);
        self.all.insert(id, entry);
        if let Some(body) = body {
            self.set_body(&id, body);
        }
    }

    pub fn remove(&mut self, id: &LetterId) -> Option<OutboxEntry> {
        let entry = self.all.remove(id)?;
        self.count_out(id, entry.letter.bytes, &entry.stage);
        self.places.remove(id);
        self.by_reader.remove(&entry.key());
        self.bodies_bytes -= entry.body.as_ref().map_or(0, |body| body.len());
        Some(entry)
    }

    /// Keeps a text in memory. If there is no room, the text is dropped, unless it is needed now or is not on the disk.
    pub fn set_body(&mut self, id: &LetterId, body: Arc<[u8]>) {
        let Some(entry) = self.all.get_mut(id) else { return };
        let waits = matches!(entry.stage, DeliveryStage::Waiting(_)) && entry.durable;
        if entry.body.is_some() || waits && self.bodies_bytes + body.len() > BODIES_BYTES_MAX {
            return;
        }
        self.bodies_bytes += body.len();
        entry.body = Some(body);
    }

    pub fn set_stage(&mut self, id: &LetterId, stage: DeliveryStage) {
        let Some(entry) = self.all.get_mut(id) else { return };
        let before = std::mem::replace(&mut entry.stage, stage.clone());
        if matches!(stage, DeliveryStage::Waiting(_)) && self.bodies_bytes > BODIES_BYTES_MAX {
            let dropped = entry.body.take_if(|_| entry.durable).map_or(0, |body| body.len());
            self.bodies_bytes -= dropped;
        }
        let bytes = entry.letter.bytes;
        self.count_out(id, bytes, &before);
        self.count_in(id, bytes, &stage);
    }

    fn count_in(&mut self, id: &LetterId, bytes: u32, stage: &DeliveryStage) {
        self.in_flight_bytes += in_flight_bytes(bytes, stage);
        match stage {
            DeliveryStage::Waiting(at) => drop(self.waiting.insert((*at, self.place(id), *id))),
            DeliveryStage::InFlight(flight) => drop(self.in_flight.insert((flight.until, *id))),
            DeliveryStage::Loading | DeliveryStage::Sealing => self.busy += 1,
        }
    }

    fn count_out(&mut self, id: &LetterId, bytes: u32, stage: &DeliveryStage) {
        self.in_flight_bytes -= in_flight_bytes(bytes, stage);
        match stage {
            DeliveryStage::Waiting(at) => drop(self.waiting.remove(&(*at, self.place(id), *id))),
            DeliveryStage::InFlight(flight) => drop(self.in_flight.remove(&(flight.until, *id))),
            DeliveryStage::Loading | DeliveryStage::Sealing => self.busy -= 1,
        }
    }

    fn place(&self, id: &LetterId) -> u64 {
        self.places.get(id).copied().unwrap_or(0)
    }

    /// Checks the expiry times of the letters that were loaded at the start.
    pub fn check_times(&mut self, now_ms: u64) {
        self.clock_was_set(0, now_ms);
    }

    /// Adapts expiry times after the clock was set. `by_ms` is the step of the clock, `now_ms` the new time. Letters
    /// written since the start keep their remaining lifetime. Letters that were loaded at the start are checked again.
    pub fn clock_was_set(&mut self, by_ms: i64, now_ms: u64) {
        for entry in self.all.values_mut() {
            if entry.recalled {
                entry.ends_ms = checked_expiry(&entry.letter, now_ms);
            } else {
                entry.ends_ms = entry.ends_ms.saturating_add_signed(by_ms);
                entry.written_ms = entry.written_ms.saturating_add_signed(by_ms);
            }
        }
    }

    /// Notes that the machine has slept until `now_ms`.
    pub fn slept(&mut self, now_ms: u64) {
        for entry in self.all.values_mut().filter(|entry| entry.ends_ms <= now_ms) {
            entry.ends_ms = now_ms + AFTER_SLEEP_MS;
        }
    }

    /// Letters whose expiry time differs from the saved one. The caller must save these letters.
    pub fn take_changed_expiries(&mut self) -> Vec<OutLetter> {
        let mut changed = Vec::new();
        for entry in self.all.values_mut().filter(|entry| entry.durable) {
            if entry.letter.expires_ms.abs_diff(entry.ends_ms) > CLOCK_TOLERANCE_MS {
                entry.letter.expires_ms = entry.ends_ms;
                changed.push(entry.letter.clone());
            }
        }
        changed
    }

    fn has_room(&self) -> bool {
        self.in_flight.len() + self.busy < usize::try_from(self.window.size).unwrap_or(usize::MAX)
            && self.in_flight_bytes < IN_FLIGHT_BYTES_MAX
    }

    pub fn in_flight_bytes(&self) -> usize {
        self.in_flight_bytes
    }

    /// Whether the texts in memory have more than twice as many bytes as their limit. This happens when the disk is
    /// slow to save new letters.
    pub fn is_crowded(&self) -> bool {
        self.bodies_bytes > 2 * BODIES_BYTES_MAX
    }

    /// The next letter to send, if the window (the limit of letters in flight) allows one more.
    pub fn next_due(&self, now: Time) -> Option<LetterId> {
        let (at, _, id) = self.waiting.first().filter(|_| self.has_room())?;
        (*at <= now).then_some(*id)
    }

    /// The next letter in flight that counts as lost.
    pub fn next_lost(&self, now: Time) -> Option<LetterId> {
        self.in_flight.first().filter(|(until, _)| *until <= now).map(|(_, id)| *id)
    }

    pub fn next_wake(&self) -> Option<Time> {
        let due = self.waiting.first().filter(|_| self.has_room()).map(|(at, ..)| *at);
        due.into_iter().chain(self.in_flight.first().map(|(at, _)| *at)).min()
    }

    /// Adapts the window to the time from sending a letter to its receipt.
    pub fn record_receipt(&mut self, took: Duration) {
        self.window.grow(took);
    }

    /// Shrinks the window, because a letter was lost or a neighbor is busy.
    pub fn record_loss(&mut self, now: Time) {
        self.window.shrink(now);
    }
}

fn in_flight_bytes(bytes: u32, stage: &DeliveryStage) -> usize {
    match stage {
        DeliveryStage::Waiting(_) => 0,
        _ => usize::try_from(bytes).unwrap_or(usize::MAX),
    }
}

/// How many letters may be in flight: more while receipts are quick, half after a loss.
#[derive(Debug)]
struct SendWindow {
    size: u32,
    /// The window size at which slow growth begins. Below it, the window grows by one with each quick receipt. From
    /// there on, it grows by one after `size` quick receipts.
    threshold: u32,
    /// Quick receipts since the window last grew.
    credit: u32,
    shrunk_at: Option<Time>,
}

impl Default for SendWindow {
    fn default() -> SendWindow {
        SendWindow { size: WINDOW_FIRST, threshold: WINDOW_MAX, credit: 0, shrunk_at: None }
    }
}

impl SendWindow {
    fn grow(&mut self, took: Duration) {
        if took > SLOW {
            self.threshold = self.size;
            self.size = (self.size - 1).max(WINDOW_MIN);
        } else if took < QUICK {
            self.credit += 1;
            if self.size < self.threshold || self.credit >= self.size {
                self.credit = 0;
                self.size = (self.size + 1).min(WINDOW_MAX);
            }
        }
    }

    fn shrink(&mut self, now: Time) {
        if self.shrunk_at.is_some_and(|at| now.since(at) < SHRINK_AGAIN) {
            return;
        }
        self.shrunk_at = Some(now);
        self.size = (self.size / 2).max(WINDOW_MIN);
        self.threshold = self.size;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_halves_after_losses_and_grows_with_quick_receipts() {
        let mut window = SendWindow::default();
        window.shrink(Time::from_ms(0));
        window.shrink(Time::from_ms(1));
        assert_eq!(window.size, WINDOW_FIRST / 2, "losses at the same time count once");
        for _ in 0..WINDOW_FIRST / 2 {
            window.grow(QUICK / 2);
        }
        assert_eq!(window.size, WINDOW_FIRST / 2 + 1, "above the threshold it grows slowly");
        window.grow(SLOW * 2);
        assert_eq!(window.size, WINDOW_FIRST / 2);
    }
}
