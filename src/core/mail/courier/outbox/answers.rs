//! What comes back for letters sent from here: receipts of readers, replies of mailboxes, and busy neighbors.

use std::collections::BTreeSet;
use std::collections::btree_map::Entry;
use std::time::Duration;

use super::{Outbox, PAUSE_MAX, SOON, ShownBeingStored, TRIES, pause_after, state_changed};
use crate::mail::LetterId;
use crate::mail::courier::context::Context;
use crate::mail::courier::letter_queue::{DeliveryStage, Flight};
use crate::mail::courier::network::Network;
use crate::mail::courier::own_keys::OwnKeys;
use crate::mail::courier::pending_work::PendingWrite;
use crate::mail::courier::receipt_timer::TIMEOUT_MIN;
use crate::mail::courier::receipts::{Receipt, ReceiptStatus};
use crate::mail::event::Effect;
use crate::mail::rows::{Change, ChangeOutcome, LetterState, Shards};
use crate::mail::work::MailboxReply;
use crate::mesh::NodeId;

/// When a reader is back, a letter in its mailbox waits this long before it is also sent to the reader itself. Usually
/// the reader fetches it from the mailbox within this time.
const FETCHED_WITHIN: Duration = Duration::from_secs(10);
/// A try that is at least this old counts as lost when the reader comes back.
const LOST_BEFORE: Duration = Duration::from_secs(1);

impl Outbox {
    pub fn handle_receipt(
        &mut self,
        cx: &mut Context,
        network: &mut Network,
        keys: &OwnKeys,
        from: NodeId,
        receipt_id: LetterId,
        receipt: Receipt,
    ) {
        let shown = receipt.iter().filter(|(_, status)| *status == ReceiptStatus::Shown).count();
        if shown > 0 {
            self.read_receipts.insert((from, receipt_id), shown);
        }
        for (id, status) in receipt.into_vec() {
            match status {
                ReceiptStatus::Safe => self.delivered(cx, network, from, id),
                ReceiptStatus::Shown => self.shown(cx, network, from, id, receipt_id),
                ReceiptStatus::Has(fragments) => {
                    if self.note_missing(cx, from, id, &fragments) {
                        self.send_due(cx, network, keys);
                    }
                }
            }
        }
        self.send_due(cx, network, keys);
    }

    /// Finishes a letter that its reader has saved.
    fn delivered(&mut self, cx: &mut Context, network: &mut Network, from: NodeId, id: LetterId) {
        let Some(entry) = self.letters.get(&id).filter(|e| e.letter.reader == from) else { return };
        if let DeliveryStage::InFlight(Flight { since, paths, mailbox: None, .. }) = &entry.stage {
            let took = cx.now.since(*since);
            // A receipt that comes after a second try may answer the first try, so its delay is not known.
            if entry.attempt <= 1 {
                self.receipt_timer.record(from, took);
            }
            paths.iter().for_each(|path| network.paths.record_success(path));
            self.letters.record_receipt(took);
        }
        self.finish(cx, id, LetterState::Delivered, "");
    }

    /// Notes that a person was shown a letter. The courier keeps no finished letters in memory, so only the state on
    /// the disk changes.
    fn shown(
        &mut self,
        cx: &mut Context,
        network: &mut Network,
        from: NodeId,
        id: LetterId,
        receipt: LetterId,
    ) {
        // The receipt for the delivery may have been lost.
        self.delivered(cx, network, from, id);
        let write = ShownBeingStored { letter: id, reader: from, receipt };
        let change = Change::Shown { id, by: from, at_ms: cx.now_ms() };
        cx.persist(PendingWrite::Shown(write), change);
    }

    /// Handles the end of a write that [`Outbox::shown`] has begun. Returns true if all letters of the read receipt are
    /// saved. Then the receipt can be confirmed.
    pub fn shown_written(
        &mut self,
        cx: &mut Context,
        write: &ShownBeingStored,
        outcome: &Result<ChangeOutcome, String>,
    ) -> bool {
        let ShownBeingStored { letter: id, reader: to, receipt } = *write;
        if *outcome == Ok(ChangeOutcome::Done) {
            let (state, why) = (LetterState::Read, String::new());
            cx.out.push(Effect::StateChanged { id, to, state, why });
        }
        let Entry::Occupied(mut left) = self.read_receipts.entry((to, receipt)) else {
            return false;
        };
        *left.get_mut() -= 1;
        let saved = *left.get() == 0 && outcome.is_ok();
        if saved || outcome.is_err() {
            left.remove();
        }
        saved
    }

    /// Notes which fragments of a letter the reader has (one bit each). Returns true if the missing ones are sent now.
    fn note_missing(&mut self, cx: &Context, from: NodeId, id: LetterId, has: &[u8]) -> bool {
        let entry = self.letters.get_mut(&id).filter(|e| e.letter.reader == from);
        let Some(entry) = entry else { return false };
        let Some(Shards { n, .. }) = entry.letter.shards else { return false };
        let is_there =
            |i: &u8| has.get(usize::from(i / 8)).is_some_and(|b| b & (1 << (i % 8)) != 0);
        let missing: Vec<u8> = (0..n).filter(|i| !is_there(i)).collect();
        // `allowed` limits how often a reader can request missing fragments.
        let allowed = match &entry.stage {
            DeliveryStage::InFlight(flight) => cx.now.since(flight.since) >= TIMEOUT_MIN,
            DeliveryStage::Waiting(_) => entry.attempt < TRIES,
            DeliveryStage::Loading | DeliveryStage::Sealing => false,
        };
        if missing.is_empty() || !allowed {
            return false;
        }
        entry.missing = Some(missing);
        self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now));
        true
    }

    /// Handles a sealed reply from a mailbox.
    pub fn handle_mailbox_reply(
        &mut self,
        cx: &mut Context,
        network: &mut Network,
        mark: [u8; 16],
        sealed: &[u8],
    ) {
        let awaited = self.replies.take(&mark);
        let Some((awaited, reply)) = awaited.and_then(|a| (a.read.0)(sealed).map(|r| (a, r)))
        else {
            cx.counters.dropped_malformed += 1;
            return;
        };
        let id = awaited.letter;
        let Some(entry) = self.letters.get_mut(&id) else { return };
        let (whole, kept) = (entry.letter.shards.is_none(), reply == MailboxReply::Kept);
        let answered = match &mut entry.stage {
            DeliveryStage::InFlight(Flight { mailbox: Some((_, marks)), paths, .. })
                if marks.contains(&mark) =>
            {
                marks.remove(&mark);
                if kept && !marks.is_empty() {
                    // The replies for the other fragments have not come yet.
                    return;
                }
                paths.iter().for_each(|path| network.paths.record_success(path));
                true
            }
            // This reply answers an earlier try. If the letter was sent in one piece, the mailbox has it. If it was
            // sent in fragments, the mailbox may have only some of them.
            _ if whole && kept => false,
            _ => return,
        };
        if !kept {
            // Another mailbox may have room.
            let long = pause_after(entry.attempt).unwrap_or(SOON);
            let why = "the recipient's mailbox cannot store it: it is full, or has a disk error";
            return self.pause(cx, id, long, why);
        }
        entry.mailbox = Some(awaited.mailbox);
        let letter = &mut entry.letter;
        if letter.state < LetterState::Stored {
            letter.state = LetterState::Stored;
            letter.stored_ms = cx.now_ms();
            cx.out.push(state_changed(letter));
            if entry.durable {
                cx.persist(PendingWrite::Other, Change::Update(letter.clone()));
            }
        }
        if answered {
            self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now + PAUSE_MAX));
        }
    }

    /// Sends a letter again soon, over another path, because a busy neighbor has dropped one of its packets. No relay
    /// is blamed.
    pub fn neighbor_busy(&mut self, cx: &mut Context, peer: NodeId, number: u32) {
        let Some(id) = self.sent_packets.take(peer, number) else { return };
        let Some(entry) = self.letters.get(&id) else { return };
        if !matches!(entry.stage, DeliveryStage::InFlight(_)) {
            return;
        }
        let whole = entry.letter.shards.is_none();
        self.letters.record_loss(cx.now);
        // A letter in fragments is not sent again now. The reader may not need the lost fragment, and sending all
        // fragments again would add to the load.
        if whole {
            let wait = cx.rng.between(Duration::from_millis(20), Duration::from_millis(100));
            self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now + wait));
        }
    }

    /// Plans the next try of letters whose readers are back or have new keys.
    pub fn readers_back(&mut self, cx: &Context, readers: &[NodeId]) {
        self.receipt_timer.retain(|id| !readers.contains(id));
        for id in self.letters.ids_to(readers) {
            let Some(entry) = self.letters.get_mut(&id) else { continue };
            entry.attempt = 0;
            let wait = match (&entry.stage, entry.letter.state) {
                (DeliveryStage::InFlight(flight), _)
                    if cx.now.since(flight.since) >= LOST_BEFORE =>
                {
                    Duration::ZERO
                }
                (DeliveryStage::Waiting(_), LetterState::Stored) => FETCHED_WITHIN,
                (DeliveryStage::Waiting(_), _) => Duration::ZERO,
                _ => continue,
            };
            self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now + wait));
        }
    }

    /// Plans the next try of letters whose readers are away and have a mailbox among `nodes`, which are back.
    pub fn mailboxes_back(&mut self, cx: &Context, network: &Network, nodes: &[NodeId]) {
        let readers: BTreeSet<NodeId> =
            self.letters.letters().map(|letter| letter.reader).collect();
        let is_served = |reader: &NodeId| {
            let mailboxes = network.members.mailboxes(reader, cx.now);
            !network.members.is_alive(reader) && mailboxes.iter().any(|m| nodes.contains(&m.id))
        };
        let served: Vec<NodeId> = readers.into_iter().filter(is_served).collect();
        for id in self.letters.ids_to(&served) {
            if self.letters.get(&id).is_some_and(|e| matches!(e.stage, DeliveryStage::Waiting(_))) {
                self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now));
            }
        }
    }

    /// Goes on with a letter whose text came from the disk.
    pub fn body_loaded(
        &mut self,
        cx: &mut Context,
        network: &mut Network,
        keys: &OwnKeys,
        id: LetterId,
        body: Option<std::sync::Arc<[u8]>>,
    ) {
        if self.letters.get(&id).is_none_or(|entry| entry.stage != DeliveryStage::Loading) {
            return;
        }
        match body {
            Some(body) => {
                self.letters.set_body(&id, body);
                // The letter is sent at once, because the text of a waiting letter may be dropped from memory again.
                self.try_letter(cx, network, keys, id);
            }
            None => {
                let why = "its text is no longer on disk";
                self.finish(cx, id, LetterState::Failed, why);
            }
        }
    }
}
