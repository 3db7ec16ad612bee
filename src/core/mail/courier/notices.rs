//! What another node must be told about letters. It is told again until it confirms that it knows.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::backoff;
use kith_base::wire::bounded::List;
use kith_mesh::{NodeId, Time};

use super::context::Context;
use super::network::Network;
use super::receipts::{ControlMessage, Receipt, ReceiptStatus, SentTo, send_notice};
use crate::LetterId;
use crate::seal::ContentKind;

/// Maximum number of letters that one notice names.
const LETTERS_MAX: usize = 64;
/// Maximum number of letters that other nodes must be told about, about 100 bytes each.
pub(super) const NOTICES_MAX: usize = 10_000;
/// How long a node is told about a letter, milliseconds.
pub(super) const TOLD_FOR_MS: u64 = 30 * 24 * 60 * 60 * 1000;
/// The wait for an answer to the first notice. It doubles with each notice, up to [`AGAIN_MAX`].
const AGAIN: Duration = Duration::from_secs(10);
const AGAIN_MAX: Duration = Duration::from_secs(600);
/// While a notice is unanswered, the next one waits this long for more letters, or until the answer comes.
const GATHERED_FOR: Duration = Duration::from_secs(1);
/// The wait when no path leads to the node.
const AGAIN_NO_WAY: Duration = Duration::from_secs(30);
/// The wait after a notice that was left at a mailbox.
const AGAIN_AT_MAILBOX: Duration = Duration::from_hours(24);

/// The body of a withdrawal: the ids of letters that their sender has deleted.
pub(super) type WithdrawnLetters = List<LetterId, LETTERS_MAX>;

/// What the notices of a [`NoticeQueue`] say.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Subject {
    /// Letters from here were deleted, and the reader's node is to delete them, too.
    Withdrawn,
    /// A person was shown letters here.
    Shown,
}

/// All notices on one subject.
#[derive(Debug)]
pub(super) struct NoticeQueue {
    subject: Subject,
    nodes: BTreeMap<NodeId, NodeNotices>,
    /// Number of letters that nodes must be told about.
    count: usize,
}

/// What one node must be told.
#[derive(Debug, Default)]
struct NodeNotices {
    /// The letters, and until when the node is told about each (Unix milliseconds).
    letters: BTreeMap<LetterId, u64>,
    /// When the next notice is sent.
    next: Time,
    /// Number of notices without an answer.
    tries: u32,
    /// The last notice: its id and its letters.
    told: Option<(LetterId, Vec<LetterId>)>,
}

impl NoticeQueue {
    pub fn new(subject: Subject) -> NoticeQueue {
        NoticeQueue { subject, nodes: BTreeMap::new(), count: 0 }
    }

    pub fn len(&self) -> usize {
        self.count
    }

    pub fn next_wake(&self) -> Option<Time> {
        self.nodes.values().map(|node| node.next).min()
    }

    /// Adds a letter that `node` must be told about until `until_ms` (Unix milliseconds).
    pub fn add(&mut self, now: Time, node: NodeId, letter: LetterId, until_ms: u64) {
        let node = self.nodes.entry(node).or_default();
        self.count += usize::from(node.letters.insert(letter, until_ms).is_none());
        let wait = if node.told.is_some() { GATHERED_FOR } else { Duration::ZERO };
        (node.next, node.tries) = (node.next.min(now + wait), 0);
    }

    /// Repeats the notices to these nodes now, because they are back.
    pub fn nodes_back(&mut self, now: Time, nodes: &[NodeId]) {
        for node in nodes {
            if let Some(node) = self.nodes.get_mut(node) {
                (node.next, node.tries) = (now, 0);
            }
        }
    }

    pub fn send_due(&mut self, cx: &mut Context, network: &mut Network) {
        let (now, now_ms) = (cx.now, cx.now_ms());
        let due = self.nodes.iter().filter(|(_, node)| node.next <= now);
        let mut due: Vec<NodeId> = due.map(|(id, _)| *id).collect();
        while let Some(id) = due.pop() {
            let Some(node) = self.nodes.get_mut(&id) else { continue };
            let before = node.letters.len();
            node.letters.retain(|_, until_ms| *until_ms > now_ms);
            self.count -= before - node.letters.len();
            if node.letters.is_empty() {
                self.nodes.remove(&id);
                continue;
            }
            let sent = node.tell(self.subject, cx, network, id);
            let wait = match sent {
                Some(SentTo::Reader) => backoff::after(AGAIN, node.tries - 1, AGAIN_MAX),
                Some(SentTo::Mailbox | SentTo::OwnMailbox) => AGAIN_AT_MAILBOX,
                None => AGAIN_NO_WAY,
            };
            node.next = now + wait;
            // Our own mailbox keeps the notice until the node fetches it.
            if sent == Some(SentTo::OwnMailbox) && self.subject == Subject::Shown {
                self.finish(now, &id);
                due.push(id);
            }
        }
    }

    /// Handles a node's receipt. If it confirms the last notice, returns the letters of that notice.
    pub fn handle_receipt(&mut self, now: Time, from: &NodeId, receipt: &Receipt) -> Vec<LetterId> {
        let told = self.nodes.get(from).and_then(|node| node.told.as_ref());
        let confirmed = told.is_some_and(|(notice, _)| {
            receipt.iter().any(|(id, status)| id == notice && *status == ReceiptStatus::Safe)
        });
        if confirmed { self.finish(now, from) } else { Vec::new() }
    }

    /// Removes the letters of the last notice to a node. The next notice is due at once.
    fn finish(&mut self, now: Time, id: &NodeId) -> Vec<LetterId> {
        let Some(node) = self.nodes.get_mut(id) else { return Vec::new() };
        let letters = node.told.take().map(|(_, letters)| letters).unwrap_or_default();
        for letter in &letters {
            self.count -= usize::from(node.letters.remove(letter).is_some());
        }
        (node.next, node.tries) = (now, 0);
        if node.letters.is_empty() {
            self.nodes.remove(id);
        }
        letters
    }
}

impl NodeNotices {
    fn tell(
        &mut self,
        subject: Subject,
        cx: &mut Context,
        network: &mut Network,
        node: NodeId,
    ) -> Option<SentTo> {
        let letters: Vec<LetterId> = self.letters.keys().copied().take(LETTERS_MAX).collect();
        let named = letters.iter().copied();
        let (kind, body) = match subject {
            Subject::Withdrawn => {
                let body = postcard::to_vec(&WithdrawnLetters::first_of(named));
                (ContentKind::Withdrawal, body)
            }
            Subject::Shown => {
                let body = Receipt::first_of(named.map(|id| (id, ReceiptStatus::Shown)));
                (ContentKind::Receipt, postcard::to_vec(&body))
            }
        };
        let id = LetterId(cx.token());
        let notice = ControlMessage { kind, id, body: body.ok()? };
        let sent = send_notice(cx, network, node, notice, self.told.is_some())?;
        cx.counters.receipts_sent += u64::from(kind == ContentKind::Receipt);
        self.told = Some((id, letters));
        self.tries += 1;
        Some(sent)
    }
}
