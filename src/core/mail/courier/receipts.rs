//! Receipts that we owe to the senders of letters, collected so that one packet answers many letters.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use kith_base::wire::bounded::{Blob, List};
use kith_mesh::{NodeId, Time};
use serde::{Deserialize, Serialize};

use super::context::Context;
use super::network::Network;
use super::pending_work::CryptoJob;
use crate::event::Fallback;
use crate::seal::{ContentKind, TTL_S_MAX};
use crate::work::{MailboxDeposit, PacketSpec, Payload};
use crate::{LetterId, shards};

/// Maximum number of letters that one receipt answers.
const LETTERS_MAX: usize = 64;
/// Maximum number of senders that receipts are owed to.
const SENDERS_MAX: usize = 1024;
/// How long a node that has lost power may still count as online, in low-power mode.
const MAY_SEEM_ONLINE_FOR: Duration = Duration::from_secs(180);
/// Maximum number of letters whose receipt is remembered for that time.
const RECENT_MAX: usize = 4096;

/// What the reader says about one letter.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum ReceiptStatus {
    /// The letter is on the reader's disk.
    Safe,
    /// A person has been shown the letter.
    Shown,
    /// The reader has these fragments and wants the others. Each fragment has one bit; the first fragment has the
    /// lowest.
    Has(Blob<{ shards::FRAGMENTS_MAX as usize / 8 }>),
}

/// The body of a receipt.
pub(super) type Receipt = List<(LetterId, ReceiptStatus), LETTERS_MAX>;

#[derive(Debug, Default)]
pub(super) struct ReceiptQueue {
    owed: BTreeMap<NodeId, Vec<(LetterId, ReceiptStatus)>>,
    /// Senders that did not get our last receipt.
    resend: BTreeSet<NodeId>,
    /// The letters whose receipt went straight to their sender lately, oldest first.
    recent: VecDeque<(Time, NodeId, LetterId)>,
}

impl ReceiptQueue {
    pub fn add(&mut self, sender: NodeId, id: LetterId, status: ReceiptStatus) {
        // If there is no room, the receipt is dropped. The sender of an unconfirmed letter sends the letter again.
        if self.owed.len() < SENDERS_MAX || self.owed.contains_key(&sender) {
            self.owed.entry(sender).or_default().push((id, status));
        }
    }

    /// Notes that the last receipt for this sender was lost, so that the next one takes another path.
    pub fn mark_lost(&mut self, sender: NodeId) {
        self.resend.insert(sender);
    }

    pub fn send(&mut self, cx: &mut Context, network: &mut Network) {
        let resend = std::mem::take(&mut self.resend);
        for (sender, owed) in std::mem::take(&mut self.owed) {
            for some in owed.chunks(LETTERS_MAX) {
                let receipt = Receipt::first_of(some.iter().cloned());
                let sent = send_receipt(cx, network, sender, &receipt, resend.contains(&sender));
                if sent == Some(SentTo::Reader) {
                    let safe = some.iter().filter(|(_, status)| *status == ReceiptStatus::Safe);
                    self.recent.extend(safe.map(|(id, _)| (cx.now, sender, *id)));
                }
            }
        }
        self.recent.drain(..self.recent.len().saturating_sub(RECENT_MAX));
    }

    /// Owes the recent receipts to these senders again, because they may have been off already. A sender does not
    /// repeat a letter that a mailbox has stored, so nothing else would bring about another receipt.
    pub fn senders_vanished(&mut self, now: Time, has_vanished: impl Fn(&NodeId) -> bool) {
        self.recent.retain(|(at, ..)| now.since(*at) < MAY_SEEM_ONLINE_FOR);
        let all = std::mem::take(&mut self.recent).into_iter();
        let (lost, others): (VecDeque<_>, _) = all.partition(|(_, sender, _)| has_vanished(sender));
        self.recent = others;
        for (_, sender, id) in lost {
            self.add(sender, id, ReceiptStatus::Safe);
        }
    }
}

/// Seals one receipt. If it is lost, the letters that it confirmed come again and get
/// another receipt. Read receipts are in [`super::notices`].
fn send_receipt(
    cx: &mut Context,
    network: &mut Network,
    reader: NodeId,
    receipt: &Receipt,
    resent: bool,
) -> Option<SentTo> {
    let body = postcard::to_vec(receipt).ok()?;
    let notice = ControlMessage { kind: ContentKind::Receipt, id: LetterId(cx.token()), body };
    let sent = send_notice(cx, network, reader, notice, resent)?;
    cx.counters.receipts_sent += 1;
    Some(sent)
}

/// A receipt or a withdrawal: a message from node to node about letters.
pub(super) struct ControlMessage {
    pub kind: ContentKind,
    pub id: LetterId,
    pub body: Vec<u8>,
}

/// Where a [`ControlMessage`] was sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SentTo {
    Reader,
    /// Only to a mailbox on another node.
    Mailbox,
    /// Into the mailbox on this node, which keeps it across restarts and copies it to the other mailboxes.
    OwnMailbox,
}

/// Sends a notice to a node, or to its mailboxes if the node is away. `resent` is true if the last notice for this node
/// was lost. Returns None if the notice cannot be sent.
pub(super) fn send_notice(
    cx: &mut Context,
    network: &mut Network,
    reader: NodeId,
    notice: ControlMessage,
    resent: bool,
) -> Option<SentTo> {
    let there = network.members.hop(&reader, cx.now);
    let to = network.members.prekey(&reader, cx.now, there.is_none())?;
    if !cx.pending.has_room_for_job() {
        return None;
    }
    let created_ms = cx.now_ms();
    let expires_ms = created_ms.saturating_add(u64::from(TTL_S_MAX) * 1000);
    let store =
        there.is_none().then(|| MailboxDeposit { token: cx.token(), expires_ms, back: None });
    let last = there.or_else(|| network.pick_mailbox(cx, &reader, None));
    let route = last.and_then(|last| network.plan_receipt(cx, reader, last, resent));
    // The reader may fetch the notice from here without a relay.
    let keeps = there.is_none()
        && cx.policy.relay.mailbox
        && cx.policy.letters.fallback != Fallback::Never
        && network.members.expects_letters_here(&reader);
    let routes = route.into_iter().chain(keeps.then(|| vec![cx.own_hop()]));
    let parts: Vec<PacketSpec> =
        routes.map(|route| PacketSpec { index: 0, route, store: store.clone() }).collect();
    if parts.is_empty() {
        return None;
    }
    let ControlMessage { kind, id, body } = notice;
    let ttl_s = TTL_S_MAX;
    let what =
        Payload::Letter { reader, to, kind, id, created_ms, ttl_s, body: body.into(), split: None };
    cx.seal(CryptoJob::Receipt, what, parts);
    Some(match there {
        Some(_) => SentTo::Reader,
        None if keeps => SentTo::OwnMailbox,
        None => SentTo::Mailbox,
    })
}
