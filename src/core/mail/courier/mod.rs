//! The courier: sends and receives letters, forwards packets for other nodes, and keeps letters for readers that are
//! away. [`Courier`] only passes events on to its parts, which have one job each. The courier leaves slow work to
//! crypto workers, the disk and links, by means of effects.

mod awaited_replies;
mod clocks;
mod context;
mod counters;
mod forward_queues;
mod guards;
mod handover;
mod inbox;
mod letter_queue;
mod mailbox_client;
mod mailbox_server;
mod members;
mod network;
mod notices;
mod outbox;
mod own_keys;
mod partial_letters;
mod path_selector;
mod pending_work;
mod receipt_timer;
mod receipts;
mod recent;
mod relay;
mod reorder;
mod sent_packets;
mod status;
#[cfg(any(test, debug_assertions))]
pub mod testing;
#[cfg(test)]
mod tests;
mod withdrawals;

use std::sync::Arc;
use std::time::Duration;

use chacha20::ChaCha20Rng;
use chacha20::rand_core::{Rng, SeedableRng};
use kith_mesh::access::Access;
use kith_mesh::{ClockReading, Core, NodeId, Time};
pub use status::{RelayStanding, counted};

use self::context::Context;
use self::handover::Handover;
use self::inbox::Inbox;
use self::mailbox_client::{MailboxClient, MailboxCopy};
use self::mailbox_server::MailboxServer;
use self::members::MemberChanges;
use self::network::Network;
use self::notices::{NOTICES_MAX, NoticeQueue, Subject, TOLD_FOR_MS};
use self::outbox::Outbox;
use self::own_keys::OwnKeys;
use self::pending_work::{CryptoJob, PendingWrite};
use self::receipts::ReceiptStatus;
use self::relay::{Relay, ReplayCheck};
use self::withdrawals::Withdrawals;
use super::event::{Effect, Event, JobId, Policy, WriteId};
use super::frame::{LetterCopy, MailFrame, TokenList};
use super::rows::{ChangeOutcome, KeptLetter, MailChange, Memo, Recalled};
use super::seal::OpenedLetter;
use super::work::{PeelInput, PeelResult, SealedPacket};
use crate::LetterId;

/// How often expired data is deleted from the disk.
const SWEEP_EVERY: Duration = Duration::from_secs(600);

/// What the courier knows about this node. The values do not change while the courier runs.
#[derive(Clone, Copy, Debug)]
pub struct LocalNode {
    pub me: NodeId,
    /// The time of day when the daemon began ([`Time`] 0), Unix milliseconds.
    pub start_ms: u64,
    /// A random secret. Keys and tokens are derived from it.
    pub seed: [u8; 32],
}

pub struct Courier {
    cx: Context,
    keys: OwnKeys,
    network: Network,
    outbox: Outbox,
    inbox: Inbox,
    relay: Relay,
    mailbox_client: MailboxClient,
    mailbox_server: MailboxServer,
    handover: Handover,
    withdrawals: Withdrawals,
    /// Read receipts for letters that a person was shown here.
    read_receipts: NoticeQueue,
    next_sweep: Time,
}

impl Courier {
    /// A courier with the data that was loaded from the disk. It sends nothing before its first event.
    pub fn new(local: LocalNode, policy: Policy, recalled: Recalled) -> Courier {
        let LocalNode { me, start_ms, seed } = local;
        let (mut rng, mut secret) = (ChaCha20Rng::from_seed(seed), [0; 32]);
        rng.fill_bytes(&mut secret);
        let Memo { guards, mailboxes, grants } = recalled.memo;
        let acquaintances =
            recalled.written_to.keys().copied().chain(recalled.acquaintances).collect();
        let mut courier = Courier {
            keys: OwnKeys::new(recalled.keys, start_ms, &secret),
            cx: Context::new(me, start_ms, policy, rng),
            network: Network::new(me, guards),
            outbox: Outbox::new(recalled.outbox, &recalled.orders, recalled.written_to),
            inbox: Inbox::new(me, acquaintances),
            relay: Relay::new(&policy),
            mailbox_client: MailboxClient::new(mailboxes),
            mailbox_server: MailboxServer::new(grants, recalled.kept),
            handover: Handover::new(recalled.kept_tokens),
            withdrawals: Withdrawals::new(recalled.withdrawals),
            read_receipts: NoticeQueue::new(Subject::Shown),
            next_sweep: Time(0),
        };
        courier.onion_keys_changed();
        courier
    }

    // ---- the network ----

    fn link_up(&mut self, peer: NodeId) {
        self.network.queues.link_up(&mut self.cx, peer);
        if self.mailbox_client.link_up(self.cx.now, peer) {
            self.fetch();
        }
        self.mailbox_server.link_up(&mut self.cx, peer);
        self.handover.link_changed(&peer);
        self.mailbox_client.ask(&mut self.cx, &self.network);
    }

    fn link_down(&mut self, peer: NodeId) {
        self.network.queues.link_down(&mut self.cx, peer);
        self.mailbox_client.link_down(self.cx.now, &peer);
        self.handover.link_changed(&peer);
    }

    fn set_access(&mut self, access: Arc<Access>) {
        self.cx.access = access.clone();
        self.outbox.enforce_access(&mut self.cx);
        self.inbox.meet(access.roster.iter().flat_map(|roster| roster.members.keys()));
        self.mailbox_client.retry_left();
        let changes = self.network.members.set_access(self.cx.now, self.cx.now_ms(), access);
        self.drop_lost_mailboxes();
        self.members_changed(&changes);
    }

    fn members_changed(&mut self, changes: &MemberChanges) {
        self.outbox.members_changed(&self.cx, &self.network, changes);
        self.handover.nodes_changed();
        if !changes.away.is_empty() {
            self.inbox.senders_vanished(&mut self.cx, &mut self.network);
        }
        if !changes.back.is_empty() {
            self.withdrawals.readers_back(self.cx.now, &changes.back);
            self.read_receipts.nodes_back(self.cx.now, &changes.back);
            self.mailbox_server.request_links(&mut self.cx, &self.network);
        }
        let members = &self.network.members;
        self.inbox.meet(members.iter().map(|(id, _)| id));
        self.fetch();
        let members = &self.network.members;
        self.network.paths.forget_unknown(self.cx.now, members);
        self.outbox.forget_unknown(&self.network);
        self.relay.forget_unknown(|peer| members.get(peer).is_some());
        self.compare_clocks();
        if self.mailbox_client.saved().len() < self.cx.policy.letters.mailboxes {
            self.mailbox_client.ask(&mut self.cx, &self.network);
        }
    }

    fn handle_frame(&mut self, peer: NodeId, frame: MailFrame) {
        let cx = &mut self.cx;
        match frame {
            MailFrame::Busy { number } => self.outbox.neighbor_busy(cx, peer, number),
            MailFrame::AskKeep => {
                if let Some(write) = self.mailbox_server.handle_request(cx, peer) {
                    self.save_memo(write);
                }
            }
            MailFrame::WillKeep { until_ms } => {
                let members = &mut self.network.members;
                if let Some(write) = self.mailbox_client.handle_answer(cx, members, peer, until_ms)
                {
                    self.save_memo(write);
                }
            }
            MailFrame::Waiting => {
                self.mailbox_client.has_more(peer);
                self.fetch();
            }
            MailFrame::Fetch { but } => {
                self.mailbox_server.handle_fetch(cx, peer, but.iter().copied());
            }
            MailFrame::Kept(letter) => {
                self.mailbox_client.handle_letter(cx, &self.keys, peer, &letter);
            }
            MailFrame::NoMore { more } => {
                self.mailbox_client.fetched(peer, more);
                self.fetch();
            }
            MailFrame::Fetched { tokens } => {
                self.handover.fetched(cx, &peer, &tokens);
                self.mailbox_server.handle_fetched(cx, peer, tokens.into_vec());
            }
            // An offer that gets no answer is repeated later.
            MailFrame::Offer(TokenList { reader, .. })
            | MailFrame::Copy(LetterCopy { reader, .. })
                if !self.mailbox_server.serves(cx, &reader) || cx.pending.is_disk_busy() => {}
            MailFrame::Offer(offer) => self.handover.handle_offer(cx, peer, offer),
            MailFrame::Want(want) => self.handover.handle_want(cx, peer, want),
            MailFrame::Copy(copy) => {
                if let Some(letter) = self.handover.handle_copy(cx, &copy) {
                    self.mailbox_server.keep(cx, copy.reader, letter, Vec::new());
                }
            }
        }
    }

    // ---- the crypto workers ----

    fn sealed(&mut self, job: JobId, result: Result<Vec<SealedPacket>, String>) {
        match self.cx.pending.finish_job(job) {
            Some(CryptoJob::Letter(job)) => {
                self.outbox.sealed(&mut self.cx, &mut self.network, job, result);
            }
            Some(job @ (CryptoJob::Receipt | CryptoJob::Reply)) => {
                // If a receipt or reply could not be sealed, another one is made when the letter comes again.
                let relayed = matches!(job, CryptoJob::Reply);
                for SealedPacket { first, packet, .. } in result.unwrap_or_default() {
                    if first == self.cx.me && !relayed {
                        let (keys, packet) = (self.keys.ring().clone(), PeelInput::Packet(packet));
                        self.cx.peel(CryptoJob::OwnDeposit, keys, packet);
                    } else {
                        self.network.queues.send(&mut self.cx, first, packet, relayed);
                    }
                }
            }
            _ => {}
        }
    }

    fn peeled(&mut self, job: JobId, opened: PeelResult) {
        match self.cx.pending.finish_job(job) {
            Some(CryptoJob::Packet { peer }) => match self.relay.peeled(&peer, &opened) {
                ReplayCheck::New => self.handle_opened(opened, None),
                ReplayCheck::Replayed => self.cx.counters.dropped_replay += 1,
                ReplayCheck::Full { key } => {
                    self.cx.counters.dropped_busy += 1;
                    // A retired key expires soon and needs no replacement.
                    if key == self.cx.onion_key {
                        self.replace_onion_key();
                    }
                }
            },
            Some(CryptoJob::OwnDeposit) => self.handle_opened(opened, None),
            Some(CryptoJob::Fetched(copy)) => self.handle_opened(opened, Some(copy)),
            Some(_) => {}
            None => return,
        }
        self.send_receipts_and_fetch();
    }

    /// Handles an opened packet, or an opened letter from a mailbox (`copy`). Useless packets get no answer, because an
    /// answer would tell their sender what happened here.
    fn handle_opened(&mut self, opened: PeelResult, copy: Option<MailboxCopy>) {
        let (cx, network) = (&mut self.cx, &mut self.network);
        match opened {
            PeelResult::Forward { next, packet, .. } => {
                // A packet may name a next hop that does not exist. No link is requested to such a node.
                let there = network.queues.is_linked(&next) || network.members.is_alive(&next);
                if cx.policy.relay.volunteer && next != cx.me && there {
                    network.queues.send(cx, next, packet, true);
                } else {
                    cx.counters.dropped_not_volunteer += 1;
                }
            }
            PeelResult::Letter { letter, .. } => self.handle_letter(*letter, copy),
            PeelResult::Store { reader, token, expires_ms, block, sealed, .. } => {
                let letter = KeptLetter { token, expires_ms, sealed };
                self.mailbox_server.keep(cx, reader, letter, block);
            }
            PeelResult::Reply { mark, sealed, .. } => {
                self.outbox.handle_mailbox_reply(cx, network, mark, &sealed);
            }
            PeelResult::Bad(failure) => {
                cx.counters.count_failure(failure);
                self.mailbox_client.release(copy);
            }
        }
    }

    fn handle_letter(&mut self, letter: OpenedLetter, copy: Option<MailboxCopy>) {
        let (cx, network) = (&mut self.cx, &mut self.network);
        let receipt = self.inbox.receive(cx, &mut self.mailbox_client, letter, copy);
        if let Some((from, id, receipt)) = receipt {
            self.withdrawals.handle_receipt(cx, &from, &receipt);
            self.read_receipts.handle_receipt(cx.now, &from, &receipt);
            self.outbox.handle_receipt(cx, network, from, id, receipt);
        }
    }

    /// Tells the senders of letters that a person has been shown them, if the settings allow it.
    fn shown(&mut self, letters: Vec<(NodeId, LetterId)>) {
        if !self.cx.policy.letters.read_receipts {
            return;
        }
        let until_ms = self.cx.now_ms().saturating_add(TOLD_FOR_MS);
        for (sender, letter) in letters {
            if self.read_receipts.len() < NOTICES_MAX {
                self.read_receipts.add(self.cx.now, sender, letter, until_ms);
            } else {
                // There is no room to repeat this one, so it is sent only once.
                self.inbox.add_receipt(sender, letter, ReceiptStatus::Shown);
            }
        }
        self.inbox.send_receipts(&mut self.cx, &mut self.network);
    }

    fn send_receipts_and_fetch(&mut self) {
        self.inbox.send_receipts(&mut self.cx, &mut self.network);
        self.fetch();
    }

    fn fetch(&mut self) {
        self.mailbox_client.fetch(&mut self.cx, &self.network, self.inbox.partials());
    }

    // ---- the disk ----

    fn written(&mut self, results: Vec<(WriteId, Result<ChangeOutcome, String>)>) {
        let works = results.iter().any(|(_, outcome)| outcome.is_ok());
        for (write, outcome) in results {
            if let Some(write) = self.cx.pending.finish_write(write) {
                self.finish_write(write, outcome);
            }
        }
        if works {
            for letter in self.cx.pending.take_unsaved() {
                self.cx.persist_outcome(letter);
            }
        }
        self.send_receipts_and_fetch();
    }

    fn finish_write(&mut self, write: PendingWrite, outcome: Result<ChangeOutcome, String>) {
        let (cx, saved) = (&mut self.cx, outcome.is_ok());
        match write {
            PendingWrite::Submitted { id, keyed } => {
                self.outbox.submitted(cx, &mut self.network, id, keyed, outcome);
            }
            PendingWrite::Outcome(letter) if !saved => cx.pending.add_unsaved(*letter),
            PendingWrite::Received(letter) => {
                self.inbox.written(cx, &mut self.mailbox_client, letter, outcome);
            }
            PendingWrite::DeletedSent(deletion) => {
                self.withdrawals.deleted(cx, &mut self.outbox, *deletion, outcome);
            }
            PendingWrite::Confirmed(write) => {
                if let Some(receipt) = self.outbox.confirmation_written(cx, &write, &outcome) {
                    self.inbox.add_receipt(write.reader, receipt, ReceiptStatus::Safe);
                }
            }
            PendingWrite::Withdrawn(withdrawal) => {
                self.inbox.withdrawn(cx, &mut self.mailbox_client, withdrawal, outcome);
            }
            PendingWrite::Kept { kept, block } => {
                if outcome == Ok(ChangeOutcome::Done) {
                    self.handover.add(kept);
                } else if outcome.is_err() {
                    self.handover.want_again(&kept.token);
                }
                self.mailbox_server.kept(cx, &self.network, kept.reader, block, outcome);
            }
            PendingWrite::Deleted { reader, tokens } => {
                self.mailbox_server.deleted(reader, &tokens);
            }
            PendingWrite::Granted { peer, until_ms, before } => {
                self.mailbox_server.granted(cx, peer, until_ms, before, saved);
            }
            PendingWrite::Mailboxes if saved => self.publish(),
            PendingWrite::Keys(change) => {
                self.keys.written(cx.now, change, saved);
                if saved {
                    self.publish();
                }
            }
            PendingWrite::Outcome(_) | PendingWrite::Mailboxes | PendingWrite::Other => {}
        }
    }

    fn save_memo(&mut self, write: PendingWrite) {
        let memo = Memo {
            guards: self.network.guards.saved().to_vec(),
            mailboxes: self.mailbox_client.saved().to_vec(),
            grants: self.mailbox_server.saved().to_vec(),
        };
        self.cx.persist(write, MailChange::Memo(memo));
    }

    /// Tells the disk to delete expired data.
    fn sweep(&mut self) {
        self.next_sweep = self.cx.now + SWEEP_EVERY;
        // Nothing is deleted while the clocks of most neighbors show that ours is wrong.
        if !self.cx.clock_alarm.is_wrong() {
            let now_ms = self.cx.now_ms();
            let forgotten_ms = now_ms.min(self.keys.ring().forgotten_ms());
            self.cx.persist(PendingWrite::Other, MailChange::Sweep { now_ms, forgotten_ms });
            self.handover.forget_expired(now_ms);
            self.outbox.save_changed_expiries(&mut self.cx);
        }
        self.save_memo(PendingWrite::Mailboxes);
    }

    // ---- keys and mailboxes ----

    fn publish(&mut self) {
        self.cx.out.extend(self.keys.publish(self.mailbox_client.ids()));
    }

    fn rotate_keys(&mut self) {
        self.keys.rotate(&mut self.cx);
        self.onion_keys_changed();
    }

    fn onion_keys_changed(&mut self) {
        let keys = self.keys.onion_keys(self.cx.now_ms());
        self.cx.onion_key = keys.first().copied().unwrap_or_default();
        self.relay.retain_keys(&keys);
    }

    fn replace_onion_key(&mut self) {
        self.keys.replace_onion(&mut self.cx);
        self.onion_keys_changed();
        self.publish();
        let text = "the replay cache is full; rotating the onion key";
        self.cx.out.push(Effect::Notice(text.into()));
    }

    /// Finds mailboxes, renews their agreements, and looks for letters in them.
    fn tend_mailboxes(&mut self) {
        self.mailbox_client.give_up_slow(self.cx.now);
        self.fetch();
        if self.mailbox_client.check_is_due(self.cx.now) {
            self.drop_lost_mailboxes();
            let partials = self.inbox.partials();
            self.mailbox_client.check_all(&mut self.cx, &self.network, partials);
            self.mailbox_server.request_links(&mut self.cx, &self.network);
            self.fetch();
        }
        self.mailbox_client.ask(&mut self.cx, &self.network);
    }

    fn drop_lost_mailboxes(&mut self) {
        if self.mailbox_client.drop_lost(&self.cx, &self.network) {
            self.save_memo(PendingWrite::Mailboxes);
        }
    }

    // ---- clocks ----

    fn read_clock(&mut self, unix_ms: u64, running_ms: u64) {
        let now = self.cx.now;
        let is_first = !self.cx.clock.was_read();
        let change = self.cx.clock.read(now, ClockReading { unix_ms, running_ms });
        let now_ms = self.cx.now_ms();
        if is_first {
            self.network.guards.check_times(now_ms);
            self.mailbox_client.check_times(now_ms);
            self.mailbox_server.check_times(now_ms);
            self.outbox.check_times(now_ms);
        } else if change.is_jump() {
            let by_ms = change.set_ms;
            let way = if by_ms > 0 { "forward" } else { "back" };
            let text = format!("the clock was set {way} by {}", clocks::in_words(by_ms));
            self.cx.out.push(Effect::Notice(text));
            self.network.guards.clock_was_set(by_ms);
            self.network.members.clock_was_set(by_ms);
            self.mailbox_client.clock_was_set(by_ms);
            self.mailbox_server.clock_was_set(by_ms);
            self.outbox.clock_was_set(by_ms, now_ms);
            self.keys.clock_was_set(by_ms);
            self.rotate_keys();
        }
        if change.slept {
            self.outbox.slept(now_ms);
        }
        if is_first || change.is_jump() {
            // Nothing is deleted until the clock has run steadily for a while.
            self.next_sweep = now + SWEEP_EVERY;
        }
        if self.keys.ring().next_rotation_ms() <= now_ms {
            self.rotate_keys();
        }
        self.compare_clocks();
    }

    fn compare_clocks(&mut self) {
        self.cx.out.extend(self.cx.clock_alarm.compare(self.network.neighbor_clocks()));
    }

    /// Begins an event. Its effects are collected in the context until [`Courier::end`].
    fn begin(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.cx.now = now;
        std::mem::swap(&mut self.cx.out, out);
    }

    fn end(&mut self, out: &mut Vec<Effect>) {
        self.outbox.send_due(&mut self.cx, &mut self.network);
        self.withdrawals.send_due(&mut self.cx, &mut self.network);
        self.read_receipts.send_due(&mut self.cx, &mut self.network);
        self.handover.offer_due(&mut self.cx, &self.network);
        std::mem::swap(&mut self.cx.out, out);
    }
}

impl Core for Courier {
    type Event = Event;
    type Effect = Effect;

    fn resume(&mut self, now: Time, _: Duration) {
        self.outbox.slept(self.cx.clock.unix_ms(now));
    }

    fn handle(&mut self, now: Time, event: Event, out: &mut Vec<Effect>) {
        self.begin(now, out);
        let (cx, network) = (&mut self.cx, &mut self.network);
        match event {
            Event::LinkUp { peer } => self.link_up(peer),
            Event::LinkDown { peer } => self.link_down(peer),
            Event::Graph(view) => {
                let changes = network.members.update(now, cx.now_ms(), view);
                self.members_changed(&changes);
            }
            Event::WallClock { unix_ms, running_ms } => self.read_clock(unix_ms, running_ms),
            Event::Access(access) => self.set_access(access),
            Event::Packet { peer, number, packet } => {
                self.relay.handle_packet(cx, &self.keys, peer, number, packet);
            }
            Event::FromPeer { peer, frame } => self.handle_frame(peer, frame),
            Event::LaneFull { peer, number, packet, relayed } => {
                network.queues.lane_full(cx, peer, number, packet, relayed);
            }
            Event::Sealed { job, result } => self.sealed(job, result),
            Event::Peeled { job, opened } => self.peeled(job, opened),
            Event::Persisted(results) => self.written(results),
            Event::BodyLoaded { letter, body } => {
                self.outbox.body_loaded(cx, network, letter, body);
            }
            Event::KeptLoaded { reader, letters, more } => {
                self.mailbox_server.loaded(cx, reader, letters, more);
            }
            Event::CopiesLoaded { peer, reader, letters } => {
                self.handover.loaded(cx, peer, reader, &letters);
            }
            Event::Push { ask, draft } => {
                let reader = draft.to;
                match self.outbox.submit(cx, network, ask, draft) {
                    Ok(()) => self.inbox.meet([&reader]),
                    Err(error) => cx.out.push(Effect::Pushed { ask, result: Err(error) }),
                }
            }
            Event::Delete { ask, letters, everywhere } => {
                self.withdrawals.delete(cx, network, &mut self.outbox, ask, letters, everywhere);
            }
            Event::Shown(letters) => self.shown(letters),
            Event::Configure(policy) => {
                self.relay.configure(&policy);
                cx.policy = policy;
                if !policy.letters.read_receipts {
                    self.read_receipts = NoticeQueue::new(Subject::Shown);
                }
            }
        }
        self.end(out);
    }

    fn next_wake(&self) -> Option<Time> {
        let timers = [
            self.outbox.next_wake(),
            self.network.queues.next_wake(),
            self.inbox.next_wake(),
            Some(self.keys.next_check()),
            Some(self.next_sweep),
            Some(self.mailbox_client.next_wake()),
            self.handover.next_wake(),
            self.withdrawals.next_wake(),
            self.read_receipts.next_wake(),
        ];
        timers.into_iter().flatten().min()
    }

    fn wake(&mut self, now: Time, out: &mut Vec<Effect>) {
        self.begin(now, out);
        if now >= self.keys.next_check() {
            self.rotate_keys();
        }
        if now >= self.next_sweep {
            self.sweep();
        }
        if now >= self.mailbox_client.next_wake() {
            self.tend_mailboxes();
        }
        if self.inbox.next_wake().is_some_and(|at| now >= at) {
            self.inbox.wake(&mut self.cx, &mut self.mailbox_client);
            self.send_receipts_and_fetch();
        }
        if self.network.queues.next_wake().is_some_and(|at| now >= at) {
            self.network.wake(&mut self.cx);
        }
        self.outbox.time_out(&mut self.cx, &mut self.network);
        self.end(out);
    }
}
