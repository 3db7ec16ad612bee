//! Letters sent from here. Each letter is sent over one path after another until its reader has sent a receipt.

mod answers;
mod submit;

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::Text;
use kith_mesh::trust::DenialReason;
use kith_mesh::{NodeId, Time};

use super::awaited_replies::{AwaitedReplies, AwaitedReply};
use super::context::Context;
use super::letter_queue::{DeliveryStage, Deposit, Flight, LetterQueue, OutboxEntry};
use super::network::Network;
use super::pending_work::CryptoJob;
use super::receipt_timer::ReceiptTimer;
use super::sent_packets::SentPackets;
use crate::LetterId;
use crate::event::Effect;
use crate::onion::OnionHop;
use crate::order::Sequence;
use crate::rows::{LetterState, OutLetter, WHY_BYTES_MAX};
use crate::seal::ContentKind;
use crate::work::{PacketSpec, Payload, SealedPacket};

/// Number of tries that follow one another without a pause. After that, the letter pauses between tries.
const TRIES: u32 = 6;
/// Number of tries after which the letter goes to a mailbox, if the reader has one.
const TRIES_BEFORE_MAILBOX: u32 = 3;
/// The first pause between tries.
const PAUSE: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(300);
/// How long a letter waits before its next try if there was no relay or no room.
const SOON: Duration = Duration::from_secs(1);
/// After this time a letter is sent to a mailbox again, in case the mailbox has lost it.
const DEPOSIT_AGAIN: Duration = Duration::from_hours(24);

pub(super) struct Outbox {
    letters: LetterQueue,
    /// The order of the last letter to each reader.
    last_orders: BTreeMap<NodeId, u64>,
    receipt_timer: ReceiptTimer,
    /// Replies of mailboxes that have not come yet.
    replies: AwaitedReplies,
    sent_packets: SentPackets,
    /// Read receipts that are being saved, by sender and id, and how many of their letters are not saved yet.
    read_receipts: BTreeMap<(NodeId, LetterId), usize>,
}

/// A finished letter that its reader has confirmed, while that is being saved.
#[derive(Debug)]
pub(super) struct ConfirmationBeingStored {
    letter: LetterId,
    pub reader: NodeId,
    /// The id of the read receipt; None if the receipt only says that the letter has arrived.
    read_receipt: Option<LetterId>,
}

/// A letter that is being sealed.
#[derive(Debug)]
pub(super) struct LetterJob {
    id: LetterId,
    /// The relays of each packet.
    paths: Vec<Vec<NodeId>>,
    /// The mark of the mailbox's reply to each packet; None if the packet goes to the reader.
    marks: Vec<Option<[u8; 16]>>,
    /// None if the packets go to the reader.
    deposit: Option<Deposit>,
}

impl Outbox {
    pub fn new(
        recalled: Vec<OutLetter>,
        orders: &BTreeMap<LetterId, u64>,
        last_orders: BTreeMap<NodeId, u64>,
    ) -> Outbox {
        let mut letters = LetterQueue::default();
        for letter in recalled {
            let order = orders.get(&letter.id).copied().unwrap_or(letter.created_ms);
            letters.insert(OutboxEntry::recalled(letter, order));
        }
        Outbox {
            letters,
            last_orders,
            receipt_timer: ReceiptTimer::default(),
            replies: AwaitedReplies::default(),
            sent_packets: SentPackets::default(),
            read_receipts: BTreeMap::new(),
        }
    }

    pub fn letters(&self) -> &LetterQueue {
        &self.letters
    }

    pub fn awaited_replies(&self) -> usize {
        self.replies.len()
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.letters.next_wake()
    }

    /// Sends the letters that are due, as far as the window (the limit of letters in flight) allows.
    pub fn send_due(&mut self, cx: &mut Context, network: &mut Network) {
        while let Some(id) = self.letters.next_due(cx.now) {
            self.try_letter(cx, network, id);
        }
    }

    /// Fails the messages to removed nodes, and all messages if this node was removed. Messages to banned nodes wait,
    /// because a ban can be lifted.
    pub fn enforce_access(&mut self, cx: &mut Context) {
        let denied = |entry: &OutboxEntry| Some((entry.letter.id, final_denial(cx, entry)?));
        for (id, reason) in self.letters.iter().filter_map(denied).collect::<Vec<_>>() {
            self.finish(cx, id, LetterState::Failed, &reason);
        }
    }

    /// Seals a letter for its next try, or finds out why it has to wait.
    fn try_letter(&mut self, cx: &mut Context, network: &mut Network, id: LetterId) {
        let now_ms = cx.now_ms();
        let Some(entry) = self.letters.get(&id) else { return };
        if now_ms >= entry.ends_ms {
            return self.expire(cx, network, id);
        }
        if let Some(reason) = final_denial(cx, entry) {
            return self.finish(cx, id, LetterState::Failed, &reason);
        }
        match cx.access.check(&entry.letter.reader) {
            Err(reason) => return self.pause(cx, id, PAUSE, &format!("not sent: {reason}")),
            Ok(()) if cx.access.is_held(&entry.letter.reader) => {
                return self.pause(cx, id, SOON, "waiting until the member list is confirmed");
            }
            Ok(()) => {}
        }
        let Some(body) = entry.body.clone() else {
            self.letters.set_stage(&id, DeliveryStage::Loading);
            return cx.out.push(Effect::LoadBody(id));
        };
        let (reader, stored) = (entry.letter.reader, entry.letter.state == LetterState::Stored);
        let there = network.members.hop(&reader, cx.now);
        let mailbox = match there {
            // The reader is alive. The first tries go to the reader itself, and so does every second try after them.
            Some(_) if entry.attempt < TRIES_BEFORE_MAILBOX || entry.attempt % 2 == 0 => None,
            _ if is_deposited(cx, network, entry) => None,
            _ => network.pick_mailbox(cx, &reader, entry.mailbox),
        };
        let Some(last) = mailbox.or(there) else {
            let linked = network.queues.is_linked(&reader);
            let why = match stored {
                true => String::new(),
                false => network.members.explain_absence(&reader, linked),
            };
            return self.pause(cx, id, PAUSE_MAX, &why);
        };
        let Some(to) = network.members.prekey(&reader, cx.now, mailbox.is_some()) else {
            return self.pause(cx, id, PAUSE_MAX, "the recipient's encryption keys are unknown");
        };
        let reply_to = mailbox.map(|_| cx.own_hop());
        let Some(packets) = network.plan_letter(cx, entry, last, reply_to) else {
            return self.pause(cx, id, SOON, "waiting for a relay (mail.direct_fallback)");
        };
        let (created_ms, ttl_s) = entry.announced_times(now_ms);
        let before = self.letters.before(entry).filter(|_| entry.waited || mailbox.is_some());
        let sequence = Sequence { order: entry.order, after: before.map(Into::into) };
        let what = Payload::Letter {
            reader,
            to,
            kind: ContentKind::OrderedText(sequence),
            id,
            created_ms,
            ttl_s,
            body,
            split: entry.letter.shards.map(|shards| (shards, entry.letter.split_seed)),
        };
        let reader_key = network.members.onion_key(&reader);
        let deposit = mailbox.map(|hop| Deposit { mailbox: hop.id, reader_key, sealed_at: cx.now });
        let paths = packets.iter().map(|packet| relays_of(packet, mailbox.is_none())).collect();
        let marks = packets.iter().map(|p| p.store.as_ref()?.back.as_ref().map(|b| b.1)).collect();
        self.letters.set_stage(&id, DeliveryStage::Sealing);
        cx.seal(CryptoJob::Letter(LetterJob { id, paths, marks, deposit }), what, packets);
    }

    /// Ends a letter whose lifetime is over, unless it may have arrived and its receipt cannot reach us now.
    fn expire(&mut self, cx: &mut Context, network: &Network, id: LetterId) {
        let Some(entry) = self.letters.get(&id) else { return };
        if !entry.durable {
            // The letter cannot expire now, because its writer still waits for the disk.
            return self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now + SOON));
        }
        let left = Duration::from_millis(entry.last_hope_ms().saturating_sub(cx.now_ms()));
        let stored = entry.letter.state == LetterState::Stored;
        if stored && !left.is_zero() && !network.would_hear_from(&entry.letter.reader) {
            let why = "its lifetime has ended, but a receipt may wait at a mailbox that is offline";
            return self.wait(cx, id, left.min(PAUSE_MAX), why);
        }
        self.finish(cx, id, LetterState::Expired, "the recipient did not acknowledge it in time");
    }

    /// Sends the sealed packets of a letter. If the letter is not on the disk yet, they are kept until it is.
    pub fn sealed(
        &mut self,
        cx: &mut Context,
        network: &mut Network,
        job: LetterJob,
        result: Result<Vec<SealedPacket>, String>,
    ) {
        let Some(entry) = self.letters.get_mut(&job.id) else { return };
        let packets = match result {
            Ok(_) if !cx.access.permits(&entry.letter.reader) => {
                return self.letters.set_stage(&job.id, DeliveryStage::Waiting(cx.now));
            }
            Ok(packets) if !entry.durable => {
                entry.sealed = Some((job, packets));
                return;
            }
            Ok(packets) => packets,
            // The key on the reader's card may be bad. The reader may publish another key later.
            Err(why) => return self.pause(cx, job.id, PAUSE_MAX, &why),
        };
        let LetterJob { id, paths, marks, deposit } = job;
        let mailbox = deposit.map(|deposit| deposit.mailbox);
        let reader = entry.letter.reader;
        let timeout = self.receipt_timer.timeout(&reader, entry.attempt, packets.len());
        for (SealedPacket { first, packet, reply }, mark) in packets.into_iter().zip(&marks) {
            if let (Some(read), Some(mark), Some(deposit)) = (reply, *mark, deposit) {
                self.replies.insert(mark, AwaitedReply { letter: id, deposit, read });
            }
            if let Some(number) = network.queues.send(cx, first, packet, false) {
                self.sent_packets.insert(first, number, id);
            }
        }
        entry.attempt = entry.attempt.saturating_add(1);
        entry.mailbox = mailbox.or(entry.mailbox);
        let letter = &mut entry.letter;
        letter.tries = letter.tries.saturating_add(1);
        letter.paths.clone_from(&paths);
        letter.why.clear();
        if letter.state == LetterState::Queued {
            letter.state = LetterState::Sent;
            letter.sent_ms = cx.now_ms();
            cx.out.push(state_changed(letter));
        }
        let mailbox = mailbox.map(|mailbox| (mailbox, marks.into_iter().flatten().collect()));
        let flight = Flight { since: cx.now, until: cx.now + timeout, paths, mailbox };
        self.letters.set_stage(&id, DeliveryStage::InFlight(flight));
    }

    /// Gives up the tries that were not answered in time.
    pub fn time_out(&mut self, cx: &mut Context, network: &mut Network) {
        while let Some(id) = self.letters.next_lost(cx.now) {
            let Some(entry) = self.letters.get(&id) else { return };
            let DeliveryStage::InFlight(flight) = &entry.stage else { return };
            let reader = entry.letter.reader;
            let end = flight.mailbox.as_ref().map_or(reader, |(mailbox, _)| *mailbox);
            for path in &flight.paths {
                network.paths.record_timeout(cx.now, path);
                let relays = path.trim_suffix(&[end]);
                network.paths.blame_links(cx.now, &network.members, relays, [cx.me, end]);
            }
            let pause = pause_after(entry.attempt);
            self.letters.record_loss(cx.now);
            cx.counters.letters_retried += 1;
            match pause {
                Some(long) => {
                    self.pause(cx, id, long, &network.members.explain_silence(&reader));
                }
                None => self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now)),
            }
        }
    }

    /// Delays the next try of a letter by about this long, but not beyond the letter's expiry.
    fn pause(&mut self, cx: &mut Context, id: LetterId, long: Duration, why: &str) {
        let jitter = cx.rng.between(Duration::ZERO, long / 4);
        let Some(entry) = self.letters.get(&id) else { return };
        let left = Duration::from_millis(entry.ends_ms.saturating_sub(cx.now_ms()).max(1));
        self.wait(cx, id, (long + jitter).min(left), why);
    }

    fn wait(&mut self, cx: &mut Context, id: LetterId, long: Duration, why: &str) {
        let Some(entry) = self.letters.get_mut(&id) else { return };
        entry.waited = true;
        if entry.letter.why != why {
            entry.letter.why = why.to_owned();
            // A letter that is not on the disk yet may turn out to be an old one, which has its final state.
            if entry.durable {
                cx.out.push(state_changed(&entry.letter));
            }
        }
        self.letters.set_stage(&id, DeliveryStage::Waiting(cx.now + long));
    }

    /// Stops sending a letter, because it is deleted.
    pub fn stop(&mut self, cx: &mut Context, id: &LetterId) -> Option<OutboxEntry> {
        let mut entry = self.letters.remove(id)?;
        // Only letters on the disk can be deleted, so the requests that wrote this letter have succeeded.
        submit::answer(cx, std::mem::take(&mut entry.asks), Ok(&entry.letter));
        // The text is on the disk, too.
        entry.body = None;
        Some(entry)
    }

    /// Goes on sending letters that the disk could not delete.
    pub fn resume(&mut self, now: Time, stopped: Vec<OutboxEntry>) {
        for entry in stopped {
            self.letters.insert(OutboxEntry { stage: DeliveryStage::Waiting(now), ..entry });
        }
    }

    /// Removes a letter that has reached its final state, and saves that state.
    fn finish(&mut self, cx: &mut Context, id: LetterId, state: LetterState, why: &str) {
        let Some(OutboxEntry { mut letter, .. }) = self.letters.remove(&id) else { return };
        letter.state = state;
        letter.why = Text::<WHY_BYTES_MAX>::first_of(why).to_string();
        match state {
            LetterState::Delivered => {
                letter.delivered_ms = cx.now_ms();
                cx.counters.letters_delivered += 1;
            }
            LetterState::Expired => cx.counters.letters_expired += 1,
            LetterState::Failed => cx.counters.letters_failed += 1,
            _ => {}
        }
        cx.out.push(state_changed(&letter));
        cx.persist_outcome(letter);
    }

    /// Checks the expiry times that were loaded from the disk.
    pub fn check_times(&mut self, now_ms: u64) {
        self.letters.check_times(now_ms);
    }

    pub fn clock_was_set(&mut self, by_ms: i64, now_ms: u64) {
        self.letters.clock_was_set(by_ms, now_ms);
    }

    pub fn slept(&mut self, now_ms: u64) {
        self.letters.slept(now_ms);
    }

    /// Saves the expiry times that have changed because a clock was set.
    pub fn save_changed_expiries(&mut self, cx: &mut Context) {
        for letter in self.letters.take_changed_expiries() {
            cx.persist(super::PendingWrite::Other, crate::rows::MailChange::Update(letter));
        }
    }

    /// Forgets the receipt times of readers that have left the network.
    pub fn forget_unknown(&mut self, network: &Network) {
        self.receipt_timer.retain(|id| network.members.get(id).is_some());
    }
}

/// Why a saved message can never be sent.
fn final_denial(cx: &Context, entry: &OutboxEntry) -> Option<String> {
    if !entry.durable {
        return None;
    }
    if cx.access.is_removed(&cx.me) {
        return Some("this device was removed from the network".into());
    }
    let copy = match entry.letter.stored_ms {
        0 => "",
        _ => "; a mailbox may still deliver its copy",
    };
    cx.access.is_removed(&entry.letter.reader).then(|| format!("{}{copy}", DenialReason::Removed))
}

/// Whether a live mailbox has a letter, and so copies it to the others. If the reader has been
/// online since the deposit and has sent no receipt, it may have been unable to open the letter, or
/// the receipt may be lost.
fn is_deposited(cx: &Context, network: &Network, entry: &OutboxEntry) -> bool {
    let reader = &entry.letter.reader;
    entry.deposit.is_some_and(|deposit| {
        deposit.reader_key == network.members.onion_key(reader)
            && cx.now.since(deposit.sealed_at) < DEPOSIT_AGAIN
            && network.members.mailboxes(reader, cx.now).iter().any(|hop| hop.id == deposit.mailbox)
    })
}

/// How long a letter pauses after this many tries; None if it is tried again at once.
fn pause_after(attempts: u32) -> Option<Duration> {
    let paused = attempts.checked_sub(TRIES)?;
    Some(backoff::after(PAUSE, paused, PAUSE_MAX))
}

/// The relays of a packet. A mailbox counts as a relay, the reader does not.
fn relays_of(packet: &PacketSpec, to_reader: bool) -> Vec<NodeId> {
    let relays = packet.route.len() - usize::from(to_reader);
    packet.route.iter().take(relays).map(|hop: &OnionHop| hop.id).collect()
}

fn state_changed(letter: &OutLetter) -> Effect {
    Effect::StateChanged {
        id: letter.id,
        to: letter.reader,
        state: letter.state,
        why: letter.why.clone(),
    }
}
