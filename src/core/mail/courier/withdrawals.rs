//! Deletes letters sent from here. A letter that may be with its reader is also withdrawn: the reader's node is asked
//! to delete the letter if nobody has read it. The request is repeated until the node confirms it.

use kith_mesh::{NodeId, Time};

use super::context::Context;
use super::letter_queue::OutboxEntry;
use super::mailbox_client::MailboxCopy;
use super::network::Network;
use super::notices::{NOTICES_MAX, NoticeQueue, Subject, TOLD_FOR_MS};
use super::outbox::Outbox;
use super::pending_work::PendingWrite;
use super::receipts::Receipt;
use crate::LetterId;
use crate::event::{AskId, Deletion, Effect};
use crate::rows::{ChangeOutcome, LetterState, MailChange, OutLetter, Withdrawal};

#[derive(Debug)]
pub(super) struct Withdrawals {
    /// The letters that readers' nodes are asked to delete.
    asked: NoticeQueue,
}

/// Letters that the disk is deleting.
#[derive(Debug)]
pub(super) struct PendingDeletion {
    ask: AskId,
    outcomes: Vec<Deletion>,
    withdrawals: Vec<Withdrawal>,
    /// The letters that were under way. They are sent again if the disk fails.
    stopped: Vec<OutboxEntry>,
}

/// A withdrawal that came from the sender of letters and is being saved.
#[derive(Debug)]
pub(super) struct WithdrawalBeingStored {
    pub from: NodeId,
    /// The id of the sender's message, which the receipt names.
    pub notice: LetterId,
    pub copy: Option<MailboxCopy>,
}

impl Withdrawals {
    pub fn new(saved: Vec<Withdrawal>) -> Withdrawals {
        let mut withdrawals = Withdrawals { asked: NoticeQueue::new(Subject::Withdrawn) };
        saved.into_iter().for_each(|withdrawal| withdrawals.ask(Time(0), withdrawal));
        withdrawals
    }

    pub fn len(&self) -> usize {
        self.asked.len()
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.asked.next_wake()
    }

    // ---- deleting ----

    /// Deletes letters sent from here. Letters under way are not sent any more.
    pub fn delete(
        &mut self,
        cx: &mut Context,
        network: &Network,
        outbox: &mut Outbox,
        ask: AskId,
        letters: Vec<OutLetter>,
        everywhere: bool,
    ) {
        if !cx.pending.has_room_for_write() {
            let result = Err("the disk is overloaded".to_owned());
            return cx.out.push(Effect::Deleted { ask, result });
        }
        let expires_ms = cx.now_ms().saturating_add(TOLD_FOR_MS);
        let (mut outcomes, mut withdrawals) = (Vec::new(), Vec::new());
        let (mut stopped, mut rows) = (Vec::new(), Vec::new());
        for OutLetter { id, reader, state, .. } in letters {
            let entry = outbox.stop(cx, &id);
            let outcome = match (&entry, state) {
                // A letter that was loaded at the start may have been sent before the restart.
                (Some(entry), _) if entry.letter.tries == 0 && !entry.recalled => {
                    Deletion::Withdrawn
                }
                (None, LetterState::Read) => Deletion::There,
                (None, LetterState::Delivered) if !everywhere => Deletion::There,
                (None, LetterState::Expired | LetterState::Failed) if !everywhere => Deletion::Here,
                _ if network.members.get(&reader).is_none() => Deletion::There,
                _ if self.len() + withdrawals.len() >= NOTICES_MAX => Deletion::There,
                _ => Deletion::Asked,
            };
            let withdrawal = Withdrawal { id, reader, expires_ms };
            let withdrawal = (outcome == Deletion::Asked).then_some(withdrawal);
            withdrawals.extend(withdrawal);
            stopped.extend(entry);
            rows.push((id, withdrawal));
            outcomes.push(outcome);
        }
        let deletion = PendingDeletion { ask, outcomes, withdrawals, stopped };
        cx.persist(PendingWrite::DeletedSent(Box::new(deletion)), MailChange::Delete(rows));
    }

    /// Answers the request once the disk has deleted the letters or has reported an error.
    pub fn deleted(
        &mut self,
        cx: &mut Context,
        outbox: &mut Outbox,
        deletion: PendingDeletion,
        outcome: Result<ChangeOutcome, String>,
    ) {
        let PendingDeletion { ask, outcomes, withdrawals, stopped } = deletion;
        let result = match outcome {
            Ok(_) => {
                withdrawals.into_iter().for_each(|withdrawal| self.ask(cx.now, withdrawal));
                Ok(outcomes)
            }
            Err(why) => {
                outbox.resume(cx.now, stopped);
                Err(why)
            }
        };
        cx.out.push(Effect::Deleted { ask, result });
    }

    // ---- asking ----

    fn ask(&mut self, now: Time, Withdrawal { id, reader, expires_ms }: Withdrawal) {
        self.asked.add(now, reader, id, expires_ms);
    }

    /// Repeats the requests to these nodes now, because they are back.
    pub fn readers_back(&mut self, now: Time, readers: &[NodeId]) {
        self.asked.nodes_back(now, readers);
    }

    pub fn send_due(&mut self, cx: &mut Context, network: &mut Network) {
        self.asked.send_due(cx, network);
    }

    /// Handles a node's receipt. If it confirms the last request, the letters of that request are done.
    pub fn handle_receipt(&mut self, cx: &mut Context, from: &NodeId, receipt: &Receipt) {
        let letters = self.asked.handle_receipt(cx.now, from, receipt);
        if !letters.is_empty() {
            let tokens = letters.into_iter().map(|letter| letter.0).collect();
            let change = MailChange::Fetched { reader: Withdrawal::READER, tokens };
            cx.persist(PendingWrite::Other, change);
        }
    }
}
