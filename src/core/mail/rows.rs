//! Letters and what belongs to them, in the form that is saved and shown.

use std::collections::BTreeMap;
use std::sync::Arc;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::LetterId;

/// Maximum length of a reason saved with a letter, bytes; longer reasons are cut.
pub const WHY_BYTES_MAX: usize = 256;

/// The state of a message.
// A letter moves to a state further down this list, except that a late receipt makes an expired or
// failed letter a delivered or read one.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum LetterState {
    /// The letter is on our disk and has not been sent.
    Queued,
    /// The letter was sent, and neither a mailbox nor the reader has answered.
    Sent,
    /// A mailbox has confirmed that it keeps the letter for the reader.
    Stored,
    /// The reader has signed that the letter is on its disk.
    Delivered,
    /// The reader has signed that a person was shown the letter.
    Read,
    /// Its lifetime has ended without a receipt. A late receipt still makes it `delivered` or `read`.
    Expired,
    /// The letter is not tried again. The reason is saved with it.
    Failed,
}

impl LetterState {
    /// Whether the letter is finished: it was delivered, has expired or has failed.
    pub fn is_over(self) -> bool {
        self >= LetterState::Delivered
    }
}

/// How a letter is split: into `n` fragments, of which any `k` restore it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Shards {
    /// Number of fragments needed, at least 1.
    pub k: u8,
    /// Number of fragments sent, at least `k`.
    pub n: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OutLetter {
    pub id: LetterId,
    pub reader: NodeId,
    /// When the letter was written, Unix milliseconds.
    pub created_ms: u64,
    /// When the letter's lifetime ends, Unix milliseconds.
    pub expires_ms: u64,
    /// Length of the text, bytes.
    pub bytes: u32,
    /// The number of relays that the writer asked for; None: as in the settings.
    pub hops: Option<u8>,
    /// How the text is split; None if it is sent in one piece.
    pub shards: Option<Shards>,
    /// The seed for splitting the text. Each try uses the same seed, so that fragments of different tries fit together.
    pub split_seed: [u8; 32],
    pub state: LetterState,
    /// Why the letter failed or waits; may be empty.
    pub why: String,
    /// Number of tries to send the letter. A try may send only a part of the letter.
    pub tries: u32,
    /// When the letter was first sent, Unix milliseconds; 0: not yet.
    pub sent_ms: u64,
    /// When the letter reached [`LetterState::Stored`], Unix milliseconds; 0: not yet.
    pub stored_ms: u64,
    /// When the letter reached [`LetterState::Delivered`], Unix milliseconds; 0: not yet.
    pub delivered_ms: u64,
    /// When the letter reached [`LetterState::Read`], Unix milliseconds; 0: not yet.
    pub read_ms: u64,
    /// The relays of the last try: one path for each packet. A path does not include the reader. If the packet went to
    /// a mailbox, the mailbox counts as the last relay.
    pub paths: Vec<Vec<NodeId>>,
}

impl OutLetter {
    /// Applies a [`MailChange::Confirmed`]. Returns whether the letter has changed.
    pub fn confirm(&mut self, shown: bool, at_ms: u64) -> bool {
        match (self.state, shown) {
            (LetterState::Read, _) | (LetterState::Delivered, false) => return false,
            (LetterState::Delivered, true) => {}
            _ => (self.state, self.delivered_ms) = (LetterState::Delivered, at_ms),
        }
        if shown {
            (self.state, self.read_ms) = (LetterState::Read, at_ms);
        }
        self.why.clear();
        true
    }
}

/// A letter for this node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct InLetter {
    /// The letter's number among all received letters, from 1; the store assigns it.
    pub seq: u64,
    /// The letter's id, unique among the letters of one sender.
    pub id: LetterId,
    /// The sender, who signed the letter.
    pub from: NodeId,
    /// When the letter was written, Unix milliseconds by the sender's clock.
    pub created_ms: u64,
    /// Higher for each later letter of the same sender, see [`super::order`].
    pub order: u64,
    /// When the letter came, Unix milliseconds.
    pub received_ms: u64,
    /// Until when duplicates of the letter may come, Unix milliseconds.
    pub seen_until_ms: u64,
    /// Whether a person has been shown the letter.
    pub read: bool,
    /// Whether the sender was a stranger: a node that this node had neither met nor written to.
    pub request: bool,
    /// The text, at most 1 MiB. It may hold any bytes and must be escaped before it is shown.
    pub body: Vec<u8>,
}

/// A summary of all letters from and to one node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Conversation {
    pub with: NodeId,
    pub received: u64,
    pub unread: u64,
    pub sent: u64,
    /// Number of letters to the other node that are not finished.
    pub waiting: u64,
    /// Time of the newest letter, Unix milliseconds.
    pub last_ms: u64,
}

/// A letter that a mailbox keeps for an absent reader. The mailbox knows neither the sender nor the text.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptLetter {
    /// Identifies the letter in messages between mailbox and reader. All copies of the letter have the same token.
    pub token: [u8; 16],
    /// When the letter is deleted, Unix milliseconds.
    pub expires_ms: u64,
    /// The sealed letter.
    pub sealed: Vec<u8>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeptToken {
    pub reader: NodeId,
    pub token: [u8; 16],
    /// When the letter is deleted, Unix milliseconds.
    pub expires_ms: u64,
}

impl KeptToken {
    /// The tokens of fetched letters are saved like empty letters for a reader with this id. No
    /// node has this id.
    pub const FETCHED: NodeId = NodeId([0xfe; 32]);
}

/// A letter that was deleted here. The reader's node is asked to delete it, too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Withdrawal {
    pub id: LetterId,
    pub reader: NodeId,
    /// Until when the reader's node is asked, Unix milliseconds.
    pub expires_ms: u64,
}

impl Withdrawal {
    /// Withdrawals are saved like letters that are kept for a reader with this id. No node has this
    /// id.
    pub const READER: NodeId = NodeId([0xff; 32]);

    /// Converts the withdrawal to a kept letter, the form in which it is saved.
    pub fn kept(&self) -> KeptLetter {
        let sealed = self.reader.0.to_vec();
        KeptLetter { token: self.id.0, expires_ms: self.expires_ms, sealed }
    }

    /// Decodes what [`Withdrawal::kept`] made.
    pub fn of(kept: &KeptLetter) -> Option<Withdrawal> {
        let reader = NodeId(kept.sealed.as_slice().try_into().ok()?);
        Some(Withdrawal { id: LetterId(kept.token), reader, expires_ms: kept.expires_ms })
    }
}

/// Lists of nodes that are saved beside letters and keys. Each saved memo replaces the previous one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Memo {
    /// Guards (first hops that are used for a long time), and when each was chosen (Unix milliseconds).
    pub guards: Vec<(NodeId, u64)>,
    /// Nodes that agreed to keep letters for us, and until when (Unix milliseconds).
    pub mailboxes: Vec<(NodeId, u64)>,
    /// Nodes that we promised to keep letters for, and until when (Unix milliseconds).
    pub grants: Vec<(NodeId, u64)>,
}

/// A write to the disk. All changes of a batch are made, or none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MailChange {
    /// A new letter to send.
    Write {
        letter: OutLetter,
        body: Arc<[u8]>,
        /// Higher for each later letter to the same reader, see [`super::order`].
        order: u64,
    },
    /// The state of a letter sent from here has changed. A letter that was deleted stays deleted.
    Update(OutLetter),
    /// The reader has confirmed a letter, which may have expired here. Nothing changes ([`ChangeOutcome::Duplicate`]) if
    /// that is known already, or if the letter was deleted or has another reader.
    Confirmed {
        id: LetterId,
        /// Whether a person was shown the letter, so that its state becomes `read`. Otherwise it becomes `delivered`.
        shown: bool,
        /// The node that sent the confirmation.
        by: NodeId,
        /// When the confirmation came, Unix milliseconds.
        at_ms: u64,
    },
    /// Deletes letters sent from here, and saves their withdrawals.
    Delete(Vec<(LetterId, Option<Withdrawal>)>),
    /// The sender of these letters has withdrawn them. Unread ones are deleted. A withdrawn letter that comes later is
    /// not accepted. The outcome is [`ChangeOutcome::Duplicate`] if no letter was deleted.
    Withdrawn {
        from: NodeId,
        letters: Vec<LetterId>,
        /// Until when the letters may still come, Unix milliseconds.
        seen_until_ms: u64,
    },
    /// A letter for this node. If there is no room, the oldest read letters are deleted. The outcome is
    /// [`ChangeOutcome::Full`] if that would not be enough, and [`ChangeOutcome::Duplicate`] if the letter has come
    /// before.
    Receive(InLetter),
    /// A person has been shown these letters.
    Read(Vec<(NodeId, LetterId)>),
    /// A letter to keep for an absent reader.
    Keep {
        reader: NodeId,
        letter: KeptLetter,
    },
    /// A reader has fetched these letters, so they are deleted.
    Fetched {
        reader: NodeId,
        tokens: Vec<[u8; 16]>,
    },
    Keys(super::keys::StoredKeys),
    /// The lists of nodes that are saved beside letters and keys.
    Memo(Memo),
    /// Deletes expired data: letters kept for others, and the saved ids of received letters.
    Sweep {
        /// The time, Unix milliseconds.
        now_ms: u64,
        /// Ids are deleted only if they expired before this time, see
        /// [`KeyRing::forgotten_ms`](super::keys::KeyRing::forgotten_ms).
        forgotten_ms: u64,
    },
}

/// The outcome of a [`MailChange`] whose batch is on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeOutcome {
    /// The change was made and is on the disk.
    Done,
    /// The change was made before, or does not apply. No letter has changed.
    Duplicate,
    /// The limits leave no room; nothing changed.
    Full,
}

/// What was loaded from the disk at the start.
#[derive(Clone, Debug, Default)]
pub struct Recalled {
    /// Letters sent from here that are not finished, oldest first, without their texts.
    pub outbox: Vec<OutLetter>,
    /// The order of each of these letters.
    pub orders: BTreeMap<LetterId, u64>,
    /// The mail keys of this node, if there are any.
    pub keys: Option<super::keys::StoredKeys>,
    /// The lists of nodes that are saved beside letters and keys.
    pub memo: Memo,
    /// How many letters are kept for each absent reader.
    pub kept: Vec<(NodeId, u64)>,
    /// The letters that are kept for others, and those that were fetched ([`KeptToken::FETCHED`]). If there are very many,
    /// some are left out.
    pub kept_tokens: Vec<KeptToken>,
    /// Letters that their readers' nodes are asked to delete.
    pub withdrawals: Vec<Withdrawal>,
    /// Nodes that letters were sent to from here, and the order of the last letter to each. They are no strangers.
    pub written_to: BTreeMap<NodeId, u64>,
    /// Other nodes that are no strangers.
    pub acquaintances: Vec<NodeId>,
}

/// Limits for the letters on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MailLimits {
    /// Limits for letters from and for this node.
    pub own: OwnMailLimits,
    /// Limits for letters kept for others.
    pub kept: KeptMailLimits,
}

/// The settings in `[mail]` that are about letters on the disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OwnMailLimits {
    #[serde(rename = "inbox_letters_max")]
    pub inbox_letters: u64,
    /// Maximum number of bytes of letters for this node.
    #[serde(rename = "inbox_bytes_max")]
    pub inbox_bytes: u64,
    /// Whether the texts of letters sent from here are kept after the letters are finished.
    pub keep_sent: bool,
    /// Maximum number of finished letters sent from here; the oldest are deleted first.
    #[serde(rename = "history_letters_max")]
    pub history_letters: u64,
    /// Maximum number of bytes of the texts of finished letters; the oldest letters are deleted first.
    #[serde(rename = "history_bytes_max")]
    pub history_bytes: u64,
}

/// The settings in `[relay]` that are about letters for nodes that are offline.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptMailLimits {
    /// Maximum number of bytes of letters kept for all other nodes.
    #[serde(rename = "kept_bytes_max")]
    pub bytes_all: u64,
    /// Maximum number of bytes of letters kept for one reader.
    #[serde(rename = "kept_bytes_max_per_reader")]
    pub bytes: u64,
    /// Maximum number of letters kept for one reader.
    #[serde(rename = "kept_letters_max_per_reader")]
    pub letters: u64,
}
