//! The frames about folders. Until a peer has proved that it has the ticket, its frames are
//! ignored, except greetings, queries and the frames about offers.
//!
//! ```text
//! A: join(folder, proof)             B: join(folder, proof)    each has the ticket
//! A: digest(folder, hashes)          B: digest(folder, hashes)
//! A: entries(folder, 7, [...])       B: taken(folder, 7)       what B lacks, or what has changed at A
//! A: members(folder, [C, D])                                   other nodes that may change the folder
//! B: ask(folder, path, piece 3)      A: block … block | nope   in blocks, like the pieces of shared files
//! A: report(folder, probe 5)         B: report(folder, echo 5, wanted 0)   B has everything that A sent
//! ```

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_pieces::frame::Reject;
use kith_pieces::names::PATH_BYTES_MAX;
use serde::{Deserialize, Serialize};

use super::browsing::{Question, Reply};
use super::copies::Statement;
use super::entry::{Content, Entry};
use super::history::{Cursor, HistoryPage};
use super::index::BUCKETS;
use super::key::FolderId;
use super::layout::Part;
use super::removal::Accepted;
use super::replica::disk::DiskHints;
use super::replica::inheritance::Inheritance;
use super::sharing::{FolderSize, Offer, OfferReply};
use super::state::{DISMISSALS_MAX, Dismissal, GitignoreChoice};

/// Maximum number of entries in one message.
pub const ENTRIES_MAX: usize = 1_024;

/// Maximum number of members that a node remembers for one folder.
pub const MEMBERS_MAX: usize = 256;

/// Maximum number of parts in one request.
pub const PARTS_MAX: usize = 512;

/// A part of a file: the path, the content that the file should have, and which part.
pub type NamedPart = (Text<PATH_BYTES_MAX>, Content, Part);

/// An entry and its path.
pub type NamedEntry = (Text<PATH_BYTES_MAX>, Entry);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FolderFrame {
    /// The sender takes part in a folder.
    Join {
        /// None for a peer that may not have the ticket, and so must not learn the id. The receiver
        /// then finds the folder by checking the proof with each of its keys.
        folder: Option<FolderId>,
        /// The proof that the sender has the ticket, made by [`super::FolderKey::proof`].
        proof: [u8; 32],
        /// Whether the sender already has the receiver's proof. If not, a receiver that takes part in the folder
        /// answers with a `Join`.
        known: bool,
        /// The proof that the sender may change the folder, made by [`super::FolderKey::writer_proof`]. None if the
        /// sender may only read.
        writer: Option<[u8; 32]>,
    },
    /// A digest of the sender's index. The receiver answers with its own entries in the buckets that differ.
    Digest {
        folder: FolderId,
        /// One hash for each bucket.
        buckets: List<u64, BUCKETS>,
    },
    /// The sender's entries for some paths.
    Entries { folder: FolderId, number: u32, entries: List<NamedEntry, ENTRIES_MAX> },
    /// The answer to `Entries`.
    Taken { folder: FolderId, number: u32 },
    /// Requests parts of files. The answer is their bytes in blocks, one part after the other, so
    /// that they are compressed together. If any part cannot be given, the whole request is
    /// refused.
    Ask {
        request: u64,
        folder: FolderId,
        parts: List<NamedPart, PARTS_MAX>,
        /// Whether the request is answered ahead of others.
        urgent: bool,
    },
    /// Ends a request. No more blocks follow.
    Nope { request: u64, why: Reject },
    /// Other nodes that may change the folder.
    Members { folder: FolderId, members: List<NodeId, MEMBERS_MAX> },
    /// The sender's progress. It goes ahead of the entries that it counts as unsent.
    Report {
        folder: FolderId,
        status: Progress,
        /// Who has which files.
        statement: Box<Statement>,
    },
    /// The sender stops syncing the folder with the receiver.
    Gone { folder: FolderId, why: Absence },
    /// Requests one page of the versions at and below a path. Only members that may change the folder get any.
    AskHistory {
        folder: FolderId,
        query: u64,
        /// The path; empty for the whole folder.
        path: Text<PATH_BYTES_MAX>,
        cursor: Cursor,
    },
    /// The answer to `AskHistory`.
    History {
        folder: FolderId,
        query: u64,
        /// The sender's clock, Unix milliseconds. The receiver converts the times in the page to its own.
        now_ms: u64,
        /// The page; none if the sender refuses or cannot read it.
        page: Option<HistoryPage>,
    },
    /// Members that have confirmed every entry of the sender's index.
    Synced {
        folder: FolderId,
        /// [`Index::digest`](super::index::Index::digest) of that index.
        digest: u64,
        members: List<NodeId, MEMBERS_MAX>,
    },
    /// The sender's folders do not need this relayed link. The receiver closes it, unless it uses the link.
    Release,
    /// Offers a folder. It replaces the sender's earlier offer of that folder.
    Offer(Box<Offer>),
    /// Ends an offer: the sender has withdrawn it, or has saved the receiver's decision.
    EndOffer { folder: FolderId, number: u64 },
    /// The answer to `Offer` and `EndOffer`. It is also sent when the user has decided.
    OfferReply { folder: FolderId, number: u64, reply: OfferReply },
    /// The changes of a removed node that the sender does not report. A receiver that knows more answers with its own.
    Accepted {
        folder: FolderId,
        node: NodeId,
        /// The time of the removal on the sender's member list. The frame is ignored if the receiver's has another.
        at_ms: u64,
        accepted: Accepted,
    },
    /// The recent mass changes that are no alert any more.
    Dismissed {
        folder: FolderId,
        /// The changes.
        dismissals: List<Dismissal, DISMISSALS_MAX>,
    },
    /// The sender's encrypted replica has new records, or its state has changed. Only for peers that have used the replica on
    /// this link.
    ReplicaChanged { folder: FolderId },
    /// The folders that the sender stores as an encrypted replica for devices that the receiver has
    /// replaced.
    Inheritance(Inheritance),
    /// Asks about a folder, also before joining it. It is repeated until the answer has come.
    Query {
        folder: FolderId,
        /// A random number, under which the answer comes.
        number: u64,
        /// As in `Join`.
        proof: [u8; 32],
        question: Box<Question>,
    },
    /// The answer to `Query`.
    Reply { number: u64, reply: Box<Reply> },
    /// The size of a folder that the sender has offered.
    OfferSize { folder: FolderId, size: FolderSize },
    /// Whether git's rules apply in the folder. It goes ahead of the sender's entries.
    Gitignore { folder: FolderId, choice: GitignoreChoice },
    /// Where the sender's disks have their replicas of the folder.
    Disks { folder: FolderId, hints: DiskHints },
}

impl FolderFrame {
    /// The folder to whose conversation the frame belongs, if it names one.
    pub fn conversation(&self) -> Option<FolderId> {
        match self {
            FolderFrame::Join { folder, .. } => *folder,
            FolderFrame::Digest { folder, .. }
            | FolderFrame::Entries { folder, .. }
            | FolderFrame::Taken { folder, .. }
            | FolderFrame::Members { folder, .. }
            | FolderFrame::Report { folder, .. }
            | FolderFrame::Gone { folder, .. }
            | FolderFrame::AskHistory { folder, .. }
            | FolderFrame::History { folder, .. }
            | FolderFrame::Accepted { folder, .. }
            | FolderFrame::Dismissed { folder, .. }
            | FolderFrame::Gitignore { folder, .. }
            | FolderFrame::Disks { folder, .. }
            | FolderFrame::Synced { folder, .. } => Some(*folder),
            // A request always gets an answer.
            FolderFrame::Ask { .. }
            | FolderFrame::Nope { .. }
            | FolderFrame::Release
            | FolderFrame::ReplicaChanged { .. }
            | FolderFrame::Inheritance(_)
            | FolderFrame::Query { .. }
            | FolderFrame::Reply { .. }
            | FolderFrame::OfferSize { .. }
            | FolderFrame::Offer(_)
            | FolderFrame::EndOffer { .. }
            | FolderFrame::OfferReply { .. } => None,
        }
    }
}

/// What a member still has to do.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Progress {
    /// A number that the receiver returns as `echo`. The sender changes it once all its entries are acknowledged.
    pub probe: u64,
    /// The last `probe` that the sender has received. The other fields account for all entries before that probe.
    pub echo: u64,
    /// Whether the sender has handled a `Digest` of the receiver. If not, the receiver sends one.
    pub compared: bool,
    /// How often the sender has forgotten entries. When this changes, the receiver needs a new `Digest`, and answers it
    /// in full.
    pub rechecks: u32,
    /// Number of entries that the sender has yet to deliver to the receiver.
    pub unsent: u32,
    /// Number of changes that are not on the sender's disk yet.
    pub wanted: u32,
    /// How many of those have failed.
    pub failing: u32,
    /// Number of unpublished local changes at the sender.
    pub differing: u32,
    /// Whether the sender excludes or withholds paths, or ignores files that a member has. It may then lack files that it
    /// does not count as wanted.
    pub partial: bool,
}

/// Why a member stops syncing a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Absence {
    /// Its user has left the folder.
    Left,
    Paused,
    /// It cannot use the folder for now.
    Stopped,
    /// Its member list keeps the two apart, at least for now.
    Unshared,
}
