//! Messages about letters.

use std::collections::VecDeque;

use actix::Message;
use kith_mail::LetterId;
pub use kith_mail::courier::RelayStanding;
use kith_mail::event::{Deletion, Draft};
use kith_mail::rows::{Conversation, LetterState, OutLetter};
use kith_mesh::NodeId;
pub use kith_store::letters::{
    Amounts, ConversationLetter, ConversationPage, ConversationPosition, FoundLetter, Portion,
    Wanted,
};

use super::Refused;

/// How many letters are unread or under way, and the last events about letters. Published through `tokio::sync::watch`.
/// A receiver misses events only if more than [`NEWS_MAX`] happen before it looks again.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MailView {
    pub unread: u64,
    /// Number of letters sent from here that are still under way.
    pub waiting: u64,
    /// The last events, oldest first.
    pub news: VecDeque<News>,
}

pub const NEWS_MAX: usize = 256;

/// An event about a letter.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct News {
    /// The event's number, one higher than the number of the event before.
    pub number: u64,
    /// When the event happened, in Unix milliseconds.
    pub at_ms: u64,
    pub what: LetterEvent,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LetterEvent {
    /// A letter has arrived and is on the disk.
    Received { id: LetterId, from: NodeId },
    /// Letters from or to a node were deleted.
    Deleted {
        /// The node.
        with: NodeId,
    },
    /// The state of a letter sent from here has changed.
    StateChanged {
        id: LetterId,
        /// The reader.
        to: NodeId,
        state: LetterState,
        /// The reason; empty if there is none.
        why: String,
    },
}

/// To the Courier: send a letter. The answer comes once the letter is synced to disk. From then on, the letter is never
/// lost.
#[derive(Message)]
#[rtype(result = "Result<OutLetter, Refused>")]
pub struct Push(pub Draft);

/// To the Courier: list the letters sent from here and all conversations, newest first.
#[derive(Message)]
#[rtype(result = "Result<Letters, Refused>")]
pub struct LettersWanted {
    /// If given, only letters from and to the node with this id.
    pub with: Option<NodeId>,
    pub limit: usize,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Letters {
    /// The letters sent from here, newest first.
    pub sent: Vec<OutLetter>,
    /// The conversations, newest first.
    pub conversations: Vec<Conversation>,
}

/// To the Courier: return one letter that was sent from here, with its path over other nodes.
#[derive(Message)]
#[rtype(result = "Result<Option<OutLetter>, Refused>")]
pub struct LetterWanted(pub LetterId);

/// To the Courier: return the last letters from and to a node, newest first.
#[derive(Message)]
#[rtype(result = "Result<ConversationPage, Refused>")]
pub struct ConversationWanted {
    pub with: NodeId,
    /// Only letters before this place in the conversation.
    pub before: ConversationPosition,
    pub limit: usize,
    /// The limit for the bytes of all texts together. The first letter is returned even if it is longer.
    pub bytes_max: usize,
}

/// To the Courier: find letters by the beginning of their id. The answer has at most 16 letters.
#[derive(Message)]
#[rtype(result = "Result<Vec<FoundLetter>, Refused>")]
pub struct FindLetters {
    /// The first hex digits of the id.
    pub digits: String,
    /// Only letters from or to this node; None: all letters.
    pub with: Option<NodeId>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deleting {
    /// All letters from and to a node.
    Conversation(NodeId),
    Letters(Vec<FoundLetter>),
}

/// To the Courier: delete letters. The answer comes once the letters are deleted on the disk.
#[derive(Message)]
#[rtype(result = "Result<DeletedLetters, Refused>")]
pub struct DeleteLetters {
    pub which: Deleting,
    /// Whether to also ask the recipients' nodes to delete letters that were delivered but not yet read.
    pub everywhere: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeletedLetters {
    /// The number of received letters that were deleted.
    pub came: u64,
    /// For each deleted letter that was sent from here: whether its reader may have it.
    pub sent: Vec<Deletion>,
}

/// To the Courier: return received letters, oldest first. Unless `peek` is set, the letters are lent to the caller: no
/// other caller gets them for 30 s.
#[derive(Message)]
#[rtype(result = "Result<Portion, Refused>")]
pub struct Pull {
    /// If given, only letters from the node with this id.
    pub with: Option<NodeId>,
    /// Whether to only peek. Then letters that were read before are returned, too, and none is lent to the caller.
    pub peek: bool,
    /// Only letters whose number is higher than this.
    pub after: u64,
    /// Maximum number of letters.
    pub limit: usize,
    /// Maximum number of bytes of all texts. The first letter may be longer.
    pub bytes_max: usize,
}

/// To the Courier: a person has seen these letters, so mark them as read. The answer comes once the marks are on disk.
/// The answer is the number of letters that were unread before.
#[derive(Message)]
#[rtype(result = "Result<usize, Refused>")]
pub struct Acknowledge(pub Vec<(NodeId, LetterId)>);

/// To the Courier: list all other nodes that are alive, with their qualities as relays.
#[derive(Message)]
#[rtype(result = "Relays")]
pub struct RelaysWanted;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Relays {
    /// Whether this node forwards packets for other nodes.
    pub volunteer: bool,
    /// Whether this node keeps letters for absent nodes.
    pub mailbox: bool,
    /// The number of relays that letters take by default.
    pub hops: u8,
    /// Every other node that is alive, by id.
    pub nodes: Vec<RelayStanding>,
    /// Nodes that agreed to keep letters for us.
    pub mailboxes: Vec<NodeId>,
    /// How many nodes this node keeps letters for, and how many letters it keeps.
    pub kept: (u64, u64),
    /// Counters by name, in stable order (`packets_forwarded`, `packets_dropped_replay`, …).
    pub counters: Vec<(&'static str, u64)>,
}

/// To the Courier: return the figures for metrics.
#[derive(Message)]
#[rtype(result = "MailFigures")]
pub struct FiguresWanted;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MailFigures {
    /// Whether this node forwards packets for other nodes.
    pub volunteer: bool,
    /// Whether this node keeps letters for absent nodes.
    pub mailbox: bool,
    /// Number of other live nodes that volunteer to forward packets, by state (`ready`, `quarantined`, `no_key`).
    pub relays: Vec<(&'static str, u64)>,
    /// Number of nodes that agreed to keep letters for us.
    pub mailboxes: u64,
    /// How many nodes this node keeps letters for, and how many letters it keeps.
    pub kept: (u64, u64),
    /// The number of letters under way that were sent from here, by state.
    pub under_way: Vec<(&'static str, u64)>,
    /// The number of packets that wait for a neighbor.
    pub packets_waiting: u64,
    /// The amounts of letters on the disk.
    pub amounts: Amounts,
    /// Counters by name, in stable order (`packets_forwarded`, `packets_dropped_replay`, …).
    pub counters: Vec<(&'static str, u64)>,
}
