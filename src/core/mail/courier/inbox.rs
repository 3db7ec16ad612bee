//! Letters for us. Each is saved only once, and gets a receipt when it is on the disk.

use std::collections::BTreeSet;
use std::time::Duration;

use kith_base::wire::bounded::Blob;
use kith_mesh::trust::DenialReason;
use kith_mesh::{NodeId, Time};

use super::context::Context;
use super::mailbox_client::{MailboxClient, MailboxCopy};
use super::network::Network;
use super::notices::WithdrawnLetters;
use super::partial_letters::{FragmentOutcome, PartialLetters};
use super::pending_work::PendingWrite;
use super::receipts::{Receipt, ReceiptQueue, ReceiptStatus};
use super::recent::Recent;
use super::reorder::{Arrival, ReorderBuffer};
use super::withdrawals::WithdrawalBeingStored;
use crate::LetterId;
use crate::event::Effect;
use crate::keys::OPENS_FOR_MS;
use crate::rows::{ChangeOutcome, InLetter, MailChange};
use crate::seal::{ContentKind, LetterContent, OpenedLetter, TTL_S_MAX};

/// Maximum number of acquaintances, about 40 bytes each.
const ACQUAINTANCES_MAX: usize = 65_536;
/// How many tokens of fetched letters are remembered.
const ANSWERED_MAX: usize = 4096;
const DAY: Duration = Duration::from_hours(24);

pub(super) struct Inbox {
    /// Incomplete letters: only some of their fragments have come.
    partials: PartialLetters,
    reorder: ReorderBuffer,
    receipts: ReceiptQueue,
    /// Tokens of letters from mailboxes that have got a receipt. Their copies from other mailboxes need none.
    answered: Recent<[u8; 16], ANSWERED_MAX>,
    /// Nodes that were seen in the network, or that a letter was sent to. All others are strangers.
    acquaintances: BTreeSet<NodeId>,
    strangers: StrangerQuota,
}

/// How many letters strangers have sent within a day.
#[derive(Debug, Default)]
struct StrangerQuota {
    since: Time,
    count: u32,
}

#[derive(Clone, Debug)]
pub(super) struct LetterBeingStored {
    from: NodeId,
    id: LetterId,
    from_stranger: bool,
    /// Copies of the letter or of its fragments in mailboxes. The mailboxes may delete them once the letter is on our
    /// disk.
    copies: Vec<MailboxCopy>,
}

impl Inbox {
    pub fn new(me: NodeId, acquaintances: BTreeSet<NodeId>) -> Inbox {
        Inbox {
            partials: PartialLetters::new(me),
            reorder: ReorderBuffer::default(),
            receipts: ReceiptQueue::default(),
            answered: Recent::default(),
            acquaintances,
            strangers: StrangerQuota::default(),
        }
    }

    pub fn partials(&self) -> &PartialLetters {
        &self.partials
    }

    /// How many letters wait for the letter before them.
    pub fn reordering(&self) -> usize {
        self.reorder.len()
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.partials.next_wake().into_iter().chain(self.reorder.next_wake()).min()
    }

    /// Adds nodes to the acquaintances.
    pub fn meet<'a>(&mut self, ids: impl IntoIterator<Item = &'a NodeId>) {
        for id in ids {
            if self.acquaintances.len() < ACQUAINTANCES_MAX && !self.acquaintances.contains(id) {
                self.acquaintances.insert(*id);
            }
        }
    }

    /// Handles an opened letter with a valid signature. If the letter is a receipt, returns its sender, its id and the
    /// receipt.
    pub fn receive(
        &mut self,
        cx: &mut Context,
        mailboxes: &mut MailboxClient,
        letter: OpenedLetter,
        copy: Option<MailboxCopy>,
    ) -> Option<(NodeId, LetterId, Receipt)> {
        let OpenedLetter { sender, inner, .. } = letter;
        // The letter's expiry is not checked, because the sender's clock or ours may be wrong. An old copy of a letter
        // is still found to be a duplicate: the disk keeps the letter's id for as long as the letter can be opened.
        if inner.ttl_s > TTL_S_MAX || sender == cx.me {
            cx.counters.dropped_untimely += 1;
            mailboxes.release(copy);
            return None;
        }
        // A sender without access gets no receipt, so its node does not show the letter as delivered.
        if let Err(reason) = cx.access.check(&sender)
            && inner.kind != ContentKind::Receipt
        {
            cx.counters.dropped_banned += 1;
            match reason {
                // The sender may have joined while this node was away.
                DenialReason::NotMember => mailboxes.leave(cx.now, Vec::from_iter(copy)),
                _ => mailboxes.release(copy),
            }
            return None;
        }
        match inner.kind {
            ContentKind::Receipt => {
                mailboxes.release(copy);
                match postcard::from_bytes_exact(&inner.body) {
                    Ok(receipt) => return Some((sender, inner.id, receipt)),
                    _ => cx.counters.dropped_malformed += 1,
                }
            }
            ContentKind::Withdrawal => match postcard::from_bytes_exact(&inner.body) {
                Ok(letters) => {
                    self.withdraw(cx, mailboxes, (sender, inner.id), letters, copy);
                }
                _ => {
                    cx.counters.dropped_malformed += 1;
                    mailboxes.release(copy);
                }
            },
            ContentKind::Text | ContentKind::OrderedText(_) => {
                let copies = Vec::from_iter(copy);
                self.accept(cx, mailboxes, Arrival { from: sender, content: inner, copies });
            }
            ContentKind::Fragment | ContentKind::OrderedFragment(_) => {
                self.add_fragment(cx, mailboxes, sender, inner, copy);
            }
        }
        None
    }

    fn add_fragment(
        &mut self,
        cx: &mut Context,
        mailboxes: &mut MailboxClient,
        sender: NodeId,
        inner: LetterContent,
        copy: Option<MailboxCopy>,
    ) {
        match self.partials.add(cx.now, sender, &inner, copy) {
            FragmentOutcome::Complete { body, copies } => {
                let content = LetterContent { body, ..inner };
                self.accept(cx, mailboxes, Arrival { from: sender, content, copies });
            }
            FragmentOutcome::Waiting => {}
            FragmentOutcome::Late { answer } => {
                // Either this fragment was slow, or the receipt was lost and the letter was sent again.
                if answer {
                    self.receipts.mark_lost(sender);
                    self.receipts.add(sender, inner.id, ReceiptStatus::Safe);
                }
                mailboxes.release(copy);
            }
            FragmentOutcome::Bad { copies } => {
                cx.counters.dropped_malformed += 1;
                mailboxes.release(copies);
            }
        }
    }

    /// Saves a whole letter as soon as it is its turn.
    fn accept(&mut self, cx: &mut Context, mailboxes: &mut MailboxClient, arrival: Arrival) {
        for arrival in self.reorder.add(cx.now, arrival) {
            self.save(cx, mailboxes, arrival);
        }
    }

    fn save(&mut self, cx: &mut Context, mailboxes: &mut MailboxClient, arrival: Arrival) {
        let order = arrival.sequence().order;
        let Arrival { from, content: inner, mut copies } = arrival;
        let from_stranger = !self.acquaintances.contains(&from);
        if from_stranger && !self.strangers.allows(cx.now, cx.policy.letters.requests_per_day) {
            // Copies in mailboxes stay there and are fetched again later.
            cx.counters.dropped_requests += 1;
            copies.extend(self.partials.written(cx.now, (from, inner.id), false));
            return mailboxes.leave(cx.now, copies);
        }
        let LetterContent { id, created_ms, body, .. } = inner;
        let received_ms = cx.now_ms();
        let letter = InLetter {
            seq: 0,
            id,
            from,
            created_ms,
            order,
            received_ms,
            seen_until_ms: received_ms.saturating_add(OPENS_FOR_MS),
            read: false,
            request: from_stranger,
            body,
        };
        let write = LetterBeingStored { from, id, from_stranger, copies };
        cx.persist(PendingWrite::Received(write), MailChange::Receive(letter));
    }

    /// Tells the disk to delete letters that their sender has withdrawn. `notice` is the id of the sender's message.
    fn withdraw(
        &mut self,
        cx: &mut Context,
        mailboxes: &mut MailboxClient,
        (from, notice): (NodeId, LetterId),
        letters: WithdrawnLetters,
        copy: Option<MailboxCopy>,
    ) {
        let from_stranger = !self.acquaintances.contains(&from);
        if from_stranger && !self.strangers.allows(cx.now, cx.policy.letters.requests_per_day) {
            cx.counters.dropped_requests += 1;
            return mailboxes.leave(cx.now, Vec::from_iter(copy));
        }
        self.strangers.count = self.strangers.count.saturating_add(from_stranger.into());
        let seen_until_ms = cx.now_ms().saturating_add(OPENS_FOR_MS);
        let write = WithdrawalBeingStored { from, notice, copy };
        let letters = letters.into_vec();
        let change = MailChange::Withdrawn { from, letters, seen_until_ms };
        cx.persist(PendingWrite::Withdrawn(write), change);
    }

    /// Confirms a withdrawal after the disk has saved it. If the disk has failed, the sender gets no receipt and sends
    /// the withdrawal again.
    pub fn withdrawn(
        &mut self,
        cx: &mut Context,
        mailboxes: &mut MailboxClient,
        write: WithdrawalBeingStored,
        outcome: Result<ChangeOutcome, String>,
    ) {
        let WithdrawalBeingStored { from, notice, copy } = write;
        let Ok(outcome) = outcome else { return };
        if outcome == ChangeOutcome::Done {
            cx.out.push(Effect::Withdrawn { from });
        }
        self.receipts.add(from, notice, ReceiptStatus::Safe);
        mailboxes.release(copy);
    }

    /// Confirms a letter after the disk has saved it. If the disk is full or has failed, the sender gets no receipt and
    /// sends the letter again.
    pub fn written(
        &mut self,
        cx: &mut Context,
        mailboxes: &mut MailboxClient,
        letter: LetterBeingStored,
        outcome: Result<ChangeOutcome, String>,
    ) {
        let LetterBeingStored { from, id, from_stranger, mut copies } = letter;
        let safe = matches!(outcome, Ok(ChangeOutcome::Done | ChangeOutcome::Duplicate));
        copies.extend(self.partials.written(cx.now, (from, id), safe));
        match outcome {
            Ok(ChangeOutcome::Done) => {
                cx.counters.letters_received += 1;
                let strangers = &mut self.strangers;
                strangers.count = strangers.count.saturating_add(from_stranger.into());
                cx.out.push(Effect::Received { id, from });
            }
            Ok(ChangeOutcome::Duplicate) => {
                cx.counters.duplicates += 1;
                // A copy from another mailbox says nothing about the last receipt.
                if copies.is_empty() {
                    self.receipts.mark_lost(from);
                }
            }
            // Copies in mailboxes stay there and are fetched again later.
            Ok(ChangeOutcome::Full) => {
                cx.counters.dropped_full += 1;
                let text = "the inbox is full (mail.inbox_letters_max, mail.inbox_bytes_max): incoming messages are \
                     rejected, and their senders will retry";
                return cx.out.push(Effect::Notice(text.into()));
            }
            Err(ref why) => {
                let text =
                    format!("cannot store an incoming message; its sender will retry: {why}");
                return cx.out.push(Effect::Notice(text));
            }
        }
        let unanswered = copies.iter().filter(|copy| self.answered.insert(copy.token)).count();
        if copies.is_empty() || unanswered > 0 || outcome == Ok(ChangeOutcome::Done) {
            self.receipts.add(from, id, ReceiptStatus::Safe);
        }
        mailboxes.release(copies);
    }

    /// Adds to the next receipt for a node.
    pub fn add_receipt(&mut self, sender: NodeId, id: LetterId, status: ReceiptStatus) {
        self.receipts.add(sender, id, status);
    }

    /// Repeats the last receipts to senders that have vanished, now through their mailboxes.
    pub fn senders_vanished(&mut self, cx: &mut Context, network: &mut Network) {
        self.receipts.senders_vanished(cx.now, |id| network.members.has_vanished(id));
        self.receipts.send(cx, network);
    }

    pub fn send_receipts(&mut self, cx: &mut Context, network: &mut Network) {
        self.receipts.send(cx, network);
    }

    /// Saves letters that have waited in vain for the letter before them. Drops incomplete letters that are too old,
    /// and requests the missing fragments of others.
    pub fn wake(&mut self, cx: &mut Context, mailboxes: &mut MailboxClient) {
        for arrival in self.reorder.take_overdue(cx.now) {
            self.save(cx, mailboxes, arrival);
        }
        mailboxes.release(self.partials.drop_old(cx.now));
        for (from, id, has) in self.partials.take_stalled(cx.now) {
            if let Ok(has) = Blob::new(has) {
                self.receipts.add(from, id, ReceiptStatus::Has(has));
            }
        }
    }
}

impl StrangerQuota {
    fn allows(&mut self, now: Time, per_day: u32) -> bool {
        if now.since(self.since) >= DAY {
            *self = StrangerQuota { since: now, count: 0 };
        }
        self.count < per_day
    }
}
