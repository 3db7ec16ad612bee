//! The events and effects of the core of folders.

use crate::switches::Switches;
use std::collections::BTreeSet;
use std::sync::Arc;

use kith_mesh::NodeId;
use kith_mesh::access::Access;
use kith_mesh::view::View;
use kith_pieces::event::Policy;
use kith_pieces::frame::Reject;
use serde::{Deserialize, Serialize};

use super::attributes::{AttributeReport, ScannedAttributes, WantedList};
use super::browsing::search::Search;
use super::browsing::{BrowseError, BrowseOutcome, DiskResult, DiskTask, Request};
use super::cause::Cause;
use super::entry::{Content, Kind};
use super::filter::PathState;
use super::frame::FolderFrame;
use super::history::{Cursor, Fate, HistoryPage};
use super::holder::Holder;
use super::index::{FolderPath, Index, Row, Stamp, above};
use super::key::{FolderId, FolderKey};
use super::layout::Part;
use super::problem::FolderProblem;
use super::removal::{Accepted, Removed};
use super::replica::disk::Disks;
use super::replica::job::{Done, ReplicaJob};
use super::replica::protocol::ReplicaError;
use super::replica::status::{ReplicaCommand, VerifyReport};
use super::restore::{
    FolderRefusal, Past, PastQuery, PathSet, RestoreOptions, RestoreReport, Versions,
};
pub use super::scan::Found;
use super::scan::{ScanConditions, ScanReport, Scope, WatchReport};
use super::sharing::{ShareBook, ShareCommand, ShareError};
use super::state::FolderState;
use super::status::{HistoryUsage, StopReason};

/// A folder that this node has joined.
#[derive(Clone, Debug)]
pub struct OpenFolder {
    pub key: FolderKey,
    /// The name of the folder on this node.
    pub name: String,
    /// Whether this node sends no changes of its own to other members.
    pub receive_only: bool,
    pub paused: bool,
    pub switches: Switches,
    /// The index, as saved by an earlier run.
    pub index: Index,
    /// The rest of the saved state.
    pub state: FolderState,
    /// Other nodes that may change the folder, as far as this node knows them.
    pub members: Vec<NodeId>,
    /// Nodes whose last greeting showed that they have only the `Read` key.
    pub readers: Vec<NodeId>,
}

/// A request of the user. [`Effect::Answer`] follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Scan the whole folder.
    Rescan {
        /// Whether to hash every file.
        verify: bool,
    },
    /// Read the latest saves. Where notices do not tell of them all, scan the whole folder.
    CatchUp,
    /// Scan the whole folder, then publish the held changes.
    Confirm,
    /// Scan the whole folder, then replace unpublished local changes with the members' files.
    Revert,
    /// Dismiss the alerts about mass changes and repairs, and accept what removed nodes have changed.
    Dismiss,
    /// Take the files that only read-only copies have.
    TakeOrphans,
    /// List the versions at and below a path.
    Versions(FolderPath),
    /// List the files below a path that a search finds, each with its last earlier version.
    Find(FolderPath, Search),
    /// List a directory as it was, or its deleted files.
    Past(FolderPath, PastQuery),
    /// Restore versions at and below a path.
    Restore(PathSet, RestoreOptions),
    /// Act on an encrypted replica.
    Replica(NodeId, ReplicaCommand),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// It is done, and concerned this many paths or alerts.
    Done(u64),
    Versions(Versions),
    Past(Past),
    Restored(RestoreReport),
    Verified(VerifyReport),
}

/// A change of the saved index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowUpdate {
    /// Save this row, or remove it if it is [blank](Row::is_blank).
    Put(Row),
    /// Save this tombstone. The file was not deleted but moved.
    Moved(Row),
    /// The path is ignored from now on. Keep its entry for [`Found::parked`].
    Park,
    Remove,
}

/// Who has asked for a page of the history.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reader {
    /// The member; none for this node. Members see only versions that were published.
    pub peer: Option<NodeId>,
    pub query: u64,
}

/// What to do when the history and the partial files of a folder are tidied.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Tidy {
    /// Whether to go through the whole history, and not only the paths that have changed.
    pub full: bool,
    /// Whether the folder has everything that its members have, so that no partial file is needed.
    pub complete: bool,
}

/// Why an [`Effect::Apply`] was not done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApplyObstacle {
    /// The disk has something else at the path than the index says.
    Changed,
    /// The disk refuses the change, for this reason. The core tries again later.
    Failed(WriteError),
    /// Neither half of a move is made, because a program uses the file. The text says which.
    MoveWaits(String),
    /// A commit that `git gc` has not seen may need the object; see [`Apply::is_collection`].
    Needed,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WriteError {
    /// The reason, for people.
    pub text: String,
    /// Whether the disk or the user's quota on it is full.
    pub is_full: bool,
}

impl From<&str> for WriteError {
    fn from(text: &str) -> WriteError {
        WriteError { text: text.to_owned(), is_full: false }
    }
}

/// Limits in bytes a second. They apply to folders and shared files together. 0: no limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RateLimits {
    /// For all bytes sent to peers.
    pub upload: u64,
    /// For bytes sent to one peer.
    pub upload_per_peer: u64,
    /// For all bytes requested from peers.
    pub download: u64,
}

impl RateLimits {
    /// The limits that the policy of the exchange sets.
    pub fn of(policy: &Policy) -> RateLimits {
        RateLimits {
            upload: policy.upload_bytes_per_second,
            upload_per_peer: policy.upload_bytes_per_second_per_peer,
            download: policy.download_bytes_per_second,
        }
    }

    pub fn any(&self) -> bool {
        *self != RateLimits::default()
    }
}

#[derive(Clone, Debug)]
pub enum Event {
    /// The results of one call to the disk. The core decides once what follows from all of them.
    Results(Vec<Event>),
    /// A link is up. If the new link replaces an older link to the same peer, all requests on the older link are void.
    LinkUp {
        peer: NodeId,
        /// Whether a relay carries the link.
        relayed: bool,
    },
    /// The user lets a device read a folder although it is an encrypted replica of another.
    AllowPlain {
        folder: FolderId,
        replica: NodeId,
    },
    /// The graph has changed. It shows which members are reachable.
    Graph(Arc<View>),
    /// Which nodes may access which folders.
    Access(Arc<Access>),
    /// A peer has sent [`FolderFrame::Release`] on a link that streams or file transfers use, so the link must stay.
    ReleasedInUse {
        peer: NodeId,
    },
    /// A link is down. All its requests are void.
    LinkDown {
        peer: NodeId,
    },
    FromPeer {
        peer: NodeId,
        frame: FolderFrame,
    },
    /// All requested bytes are in the buffer of the request.
    Received {
        /// The peer that sent the bytes.
        peer: NodeId,
        request: u64,
    },
    /// A chunk that [`Effect::Read`] asked for has been written to the peer's link.
    Sent {
        peer: NodeId,
        /// The request of the peer.
        request: u64,
        bytes: u32,
    },
    ReadFailed {
        /// The peer that asked for the chunk.
        peer: NodeId,
        /// The request of the peer.
        request: u64,
        why: Reject,
    },
    /// [`Effect::ReplicaJob`] has ended. Fetched bytes are in the buffer of their request, as for `Received`.
    ReplicaJobEnded {
        folder: FolderId,
        replica: NodeId,
        number: u64,
        result: Result<Done, ReplicaError>,
    },
    /// These are the disks of a folder. It must come before the folder is opened, or what they have
    /// confirmed is forgotten.
    Disks {
        folder: FolderId,
        disks: Disks,
    },
    Configure(RateLimits),
    /// The exchange has requested bytes from a peer, or sent bytes to it. The limits count both.
    Elsewhere {
        /// The peer.
        peer: NodeId,
        asked: u32,
        /// Sent bytes.
        given: u32,
    },
    /// Opens a folder. If it is open already, it is reset.
    Open(Box<OpenFolder>),
    /// This node leaves a folder.
    Close(FolderId),
    /// The folder stops until it is opened again.
    Pause(FolderId),
    /// The daemon is about to stop: send the paced files, and save the state.
    Flush,
    /// The user has set options.
    Switches {
        folder: FolderId,
        switches: Switches,
    },
    Command {
        folder: FolderId,
        /// The number under which the answer comes.
        job: u64,
        command: Command,
    },
    /// The user lists, reads or frees files. [`Effect::Browsed`] follows.
    Browse {
        /// The folder, which may be only offered.
        folder: FolderId,
        /// The number under which the answer comes.
        job: u64,
        request: Request,
    },
    /// [`Effect::AskDisk`] is done.
    DiskAnswered {
        number: u64,
        result: Result<DiskResult, String>,
    },
    /// The saved offers, or why they cannot be read. No offer is made or taken before this event.
    SharesLoaded(Result<ShareBook, String>),
    /// [`Effect::SaveShares`] is done, or has failed for this reason.
    SharesSaved(Result<(), String>),
    /// The user makes, withdraws or declines offers. [`Effect::Shared`] follows.
    Share {
        /// The number under which the answer comes.
        job: u64,
        command: ShareCommand,
    },
    /// The system has reported changes.
    Noticed {
        folder: FolderId,
        paths: Vec<(FolderPath, WatchReport)>,
        /// Whether notices were lost, or the root itself has changed.
        rescan: bool,
    },
    /// The conditions of a folder are these, unless the core knows later ones.
    Conditions {
        folder: FolderId,
        conditions: Arc<ScanConditions>,
    },
    /// A scan reports attributes, once and before any `Found`.
    Attributes {
        folder: FolderId,
        scan: u64,
        scanned: Box<ScannedAttributes>,
    },
    /// [`Effect::RestoreAttributes`] is done.
    AttributesRestored {
        folder: FolderId,
        job: u64,
        report: AttributeReport,
    },
    /// A scan reports what is at some paths. Missing paths come before all others.
    Found {
        folder: FolderId,
        scan: u64,
        found: Vec<Found>,
    },
    Scanned {
        folder: FolderId,
        scan: u64,
        /// What is left to do, or why the folder cannot run.
        report: Result<ScanReport, StopReason>,
    },
    /// [`Effect::Review`] is done.
    Reviewed {
        folder: FolderId,
        removed: Removed,
        /// Its changes that came before its removal; none if the index cannot be read.
        accepted: Option<Accepted>,
    },
    /// [`Effect::Prune`] is done.
    Pruned(FolderId),
    /// [`Effect::Tidy`] is done.
    Tidied {
        folder: FolderId,
        /// Disk use of the history; none if it could not be read.
        usage: Option<HistoryUsage>,
        /// Whether a program still has a replaced file open.
        open: bool,
    },
    /// [`Effect::ReadHistory`] is done.
    History {
        folder: FolderId,
        /// Who has asked.
        reader: Reader,
        page: Result<HistoryPage, String>,
    },
    /// The disk has made room for the new content of a file.
    Prepared {
        folder: FolderId,
        path: FolderPath,
        /// The new content of the file.
        content: Content,
        /// The parts of the content that are not on this disk.
        missing: Vec<Part>,
    },
    /// The new content of a file cannot be written. The core tries again later.
    NotPrepared {
        folder: FolderId,
        path: FolderPath,
        /// The new content of the file.
        content: Content,
        why: WriteError,
    },
    /// The disk has checked a received part, and has written it if it is correct. After a correct [`Part::List`],
    /// `Prepared` comes instead of this event.
    Stored {
        folder: FolderId,
        path: FolderPath,
        /// The new content of the file.
        content: Content,
        part: Part,
        /// The peer that sent the part.
        peer: Holder,
        /// Whether the hash of the part is correct and the part is written.
        good: bool,
    },
    /// The disk has handled a part of a delta transfer, and needs another part to finish the piece. This comes instead of
    /// `Stored`.
    Needs {
        folder: FolderId,
        path: FolderPath,
        /// The new content of the file.
        content: Content,
        /// The missing slices, or the whole piece if the delta is of no use.
        part: Part,
    },
    /// The buffer of a request is free again, because the disk has handled its parts.
    Freed {
        folder: FolderId,
        /// Length of the buffer.
        bytes: u32,
    },
    /// The new state of a path is on the disk.
    Applied {
        folder: FolderId,
        path: FolderPath,
        /// The stamp of the new state; None if nothing is at the path.
        stamp: Option<Stamp>,
        /// The stamp of the old file, if it was kept at the path in [`Apply::keep`].
        kept: Option<Stamp>,
    },
    /// A path could not be brought to its new state. The disk is as before.
    NotApplied {
        folder: FolderId,
        path: FolderPath,
        why: ApplyObstacle,
    },
}

/// What must be done: the output of the core.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect {
    /// Send a frame to a linked peer. If the peer's lane is full, the frame is dropped. The core repeats frames that
    /// matter.
    Send {
        peer: NodeId,
        frame: FolderFrame,
    },
    /// Reserve a buffer of `bytes` for this request on the peer's link, then send the `Ask`. The request ends with
    /// `Received`, a `Nope` from the peer, `LinkDown` or `Drop`.
    Ask {
        peer: NodeId,
        request: u64,
        /// The [`FolderFrame::Ask`].
        frame: FolderFrame,
        /// Bytes of the answer.
        bytes: u32,
    },
    /// Free the buffer of a request. Bytes that still arrive for this request are discarded.
    Drop {
        peer: NodeId,
        request: u64,
    },
    /// Read a chunk and put it into the peer's bulk lane. `Sent` follows when the chunk is written to the link.
    /// `ReadFailed` follows if the chunk cannot be read.
    Read {
        /// The peer that asked for the chunk.
        peer: NodeId,
        /// The request of the peer.
        request: u64,
        /// The parts that make up the answer.
        parts: Arc<[(FileState, Part)]>,
        /// Where the chunk begins in the answer.
        offset: u32,
        bytes: u32,
        /// Whether the chunk goes ahead of other transfers.
        urgent: bool,
    },
    /// Hold a conversation with an encrypted replica. `ReplicaJobEnded` follows.
    ReplicaJob(Box<ReplicaJob>),
    /// End the conversation with this number. Its result is ignored.
    CancelReplicaJob(u64),
    /// A member has named disks that may be attached here.
    LookForDisks,
    NeedLink {
        peer: NodeId,
    },
    /// Close a relayed link, because neither end needs it. `LinkDown` follows.
    CloseLink {
        peer: NodeId,
    },
    /// Remember which key another node has.
    Remember {
        folder: FolderId,
        member: NodeId,
        /// Whether it has the `Write` key.
        writes: bool,
    },
    /// Replace the saved offers, and sync them. `SharesSaved` follows.
    SaveShares(ShareBook),
    /// The answer to [`Event::Share`]. After an error nothing has changed.
    Shared {
        /// The number of the request.
        job: u64,
        result: Result<(), ShareError>,
    },
    /// Compare the disk with the index. `Conditions` and `Found` follow any number of times, and then `Scanned`.
    Scan {
        folder: FolderId,
        scan: u64,
        scope: Scope,
        /// Files that are not read if they have changed, but listed in [`ScanReport::paced`].
        paced: BTreeSet<FolderPath>,
        /// Whether `Attributes` is to follow, too.
        reads_attributes: bool,
    },
    /// Give paths their attributes, in this order. `AttributesRestored` follows.
    RestoreAttributes {
        folder: FolderId,
        /// The number of the command.
        job: u64,
        /// As [`RestoreOptions::to`]. The paths are then below that directory.
        to: Option<String>,
        dry_run: bool,
        wanted: WantedList,
    },
    /// A stopped folder can run again: finish its interrupted changes and read its index. `Open` follows.
    Reopen(FolderId),
    /// The folder agrees with its index: trust it again, unless the conditions have changed.
    /// `Conditions` follows.
    Trust {
        folder: FolderId,
        /// The [`ScanConditions::epoch`] that the core knows.
        epoch: u64,
    },
    /// Follow a member's choice whether git's rules apply. `Conditions` follows.
    FollowGitignore {
        folder: FolderId,
        applies: bool,
    },
    /// Give renamed paths their rules, in this order. `Conditions` follows.
    Select {
        folder: FolderId,
        /// The paths, and what each becomes.
        rules: Vec<(String, PathState)>,
    },
    /// Change the index on the disk. If what is at the path changes, the history gets a record of the old state.
    Save {
        folder: FolderId,
        path: FolderPath,
        update: RowUpdate,
        /// The time, Unix milliseconds.
        at_ms: u64,
    },
    /// Save the state of a folder, together with the rows before it.
    SaveState {
        folder: FolderId,
        state: Box<FolderState>,
    },
    /// Remove these directories if they are empty, in this order. `Pruned` follows.
    Prune {
        folder: FolderId,
        directories: Vec<FolderPath>,
    },
    /// Thin out the history, recover late writes to replaced files, and remove stale partial files. `Tidied` follows.
    Tidy {
        folder: FolderId,
        tidy: Tidy,
    },
    /// Read a page of the versions at and below a path, after all rows so far are saved. `History` follows.
    ReadHistory {
        folder: FolderId,
        /// Who asks.
        reader: Reader,
        /// The path; empty for the whole folder.
        path: FolderPath,
        cursor: Cursor,
    },
    /// Pass each saved entry to [`Removed::review`]. `Reviewed` follows.
    Review {
        folder: FolderId,
        removed: Removed,
    },
    Answer {
        /// The number of the command.
        job: u64,
        answer: Result<Answer, FolderRefusal>,
    },
    /// The answer to [`Event::Browse`].
    Browsed {
        /// The number of the request.
        job: u64,
        outcome: Result<BrowseOutcome, BrowseError>,
    },
    /// List, check or remove files for a request or a member. `DiskAnswered` follows.
    AskDisk {
        folder: FolderId,
        number: u64,
        task: DiskTask,
    },
    /// Write a decision to the debug log.
    Decided {
        folder: FolderId,
        path: FolderPath,
        cause: Cause,
    },
    /// Log a problem that has just begun.
    Warn {
        folder: FolderId,
        problem: FolderProblem,
    },
    /// The content that was prepared for a path is not needed for now. The next `Prepare` starts from what is on the
    /// disk.
    Release {
        folder: FolderId,
        path: FolderPath,
    },
    /// Make room for the new content of a file, and find out which parts of the content are on this disk already.
    /// `Prepared` or `NotPrepared` follows.
    Prepare {
        folder: FolderId,
        path: FolderPath,
        /// The new content of the file.
        content: Content,
    },
    /// Check received parts and write them. `Freed` follows, and for each part `Stored`, `Needs`, `Prepared` or
    /// `NotPrepared`.
    Store {
        /// The folder of all parts.
        folder: FolderId,
        /// The peer that sent the parts.
        peer: Holder,
        /// The request that the parts answer.
        request: u64,
        /// Bytes of the answer.
        bytes: u32,
        /// The parts that are still wanted, each with its offset in the answer.
        parts: Vec<(u32, ContentPart)>,
    },
    /// Bring a path to a new state, and save its row. `Applied` or `NotApplied` follows.
    ///
    /// New content has already been prepared, unless the old file has the same content. A file that is replaced or
    /// deleted goes to the history, or to the path in [`Apply::keep`]. A file with another stamp than
    /// [`Apply::known`] must not be overwritten.
    Apply(Box<Apply>),
}

/// A part of the new content of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContentPart {
    pub folder: FolderId,
    pub path: FolderPath,
    /// The new content of the file.
    pub content: Content,
    pub part: Part,
}

impl ContentPart {
    pub fn bytes(&self) -> u32 {
        self.content.part_bytes(self.part)
    }
}

/// A file, as the index describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileState {
    pub folder: FolderId,
    pub path: FolderPath,
    pub content: Content,
    /// The stamp of the file. None for an earlier version, which is looked up by its content.
    pub stamp: Option<Stamp>,
}

/// A change of one path on the disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Apply {
    pub folder: FolderId,
    pub path: FolderPath,
    /// The new row, still without a stamp. [`Row::seen`] is what must be on the disk.
    pub row: Row,
    /// The stamp that the index has for the path; None if nothing is there.
    pub known: Option<Stamp>,
    /// The old state: what is at the path before the change, according to the index.
    pub old: Kind,
    /// The path at which to keep the old file, and the row for that path, still without a stamp. None if the old file
    /// goes to the history.
    pub keep: Option<(FolderPath, Row)>,
    /// Why the old state ends.
    pub fate: Fate,
    /// The time, Unix milliseconds.
    pub at_ms: u64,
    /// A directory outside the folder, and a path in it. If set, the file is written there, and neither the folder nor
    /// its index changes.
    pub export: Option<(String, FolderPath)>,
    /// The path that the change before this one deletes, if its file is the new state. Nothing is prepared then. The
    /// disk renames that file, or makes only the deletion. The journal does not need this, because a rename is atomic.
    #[serde(skip)]
    pub moved_from: Option<FolderPath>,
    /// Whether this is a single edit, which may go ahead of the changes that wait for the disk.
    #[serde(skip)]
    pub urgent: bool,
    /// Whether a member's `git gc` has deleted this object. It stays if a reference has a commit
    /// that the member did not have then.
    #[serde(skip)]
    pub is_collection: bool,
}

impl Apply {
    /// The directory that is left empty if this change deletes the last thing in it.
    pub(crate) fn may_empty(&self) -> Option<&str> {
        let directory =
            if self.old.has_content() { above(&self.path).next() } else { Some(&*self.path) };
        directory.filter(|_| self.export.is_none() && !self.row.kind().is_live())
    }
}
