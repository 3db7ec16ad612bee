//! Requests to list and restore versions, and their results.

use kith_mesh::NodeId;

use super::Timelines;
use crate::Holder;
use crate::attributes::AttributeReport;
use crate::entry::Kind;
use crate::index::Seen;

/// Which version to restore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Select {
    /// For a file, the newest earlier version. For a directory, the last version of each deleted file below it.
    Previous,
    /// The version of a file with this [`FileVersion::number`].
    Number(u32),
    /// The version of a file with this [`FileVersion::id`]. Numbers shift with each change.
    Id(u64),
    /// The state at this time, Unix milliseconds.
    At(u64),
    /// What the first restore after this time has replaced on this disk. Other files stay as they
    /// are, even if they have changed since.
    Undo(u64),
    /// For each path that is as a removed node has left it after its removal, the state before.
    BeforeRemoval,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreOptions {
    pub select: Select,
    /// An absolute directory that receives the files, in the form of [`kith_pieces::names::portable_path`]. The folder
    /// then stays as it is, and nothing in that directory is overwritten.
    pub to: Option<String>,
    pub dry_run: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileVersion {
    pub path: String,
    /// 0 for the current version, 1 for the one before it, and so on.
    pub number: u32,
    /// The file, link or empty directory.
    pub kind: Kind,
    /// Its modification time, Unix nanoseconds.
    pub modified_ns: i64,
    /// The name of the node that wrote it; empty if unknown.
    pub by: String,
    /// When it was replaced or deleted, Unix milliseconds; none for the current version.
    pub replaced_ms: Option<u64>,
    /// Whether it was deleted, as opposed to replaced.
    pub deleted: bool,
    /// Whether its content is on this machine.
    pub here: bool,
    /// Connected members and replicas that have its content.
    pub holders: Vec<Holder>,
}

impl FileVersion {
    /// Its [`Seen::id`].
    pub fn id(&self) -> u64 {
        Seen { kind: self.kind.clone(), modified_ns: self.modified_ns }.id()
    }
}

/// The versions of a file, or of all files below a directory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Versions {
    /// The versions that can be restored now, by path and then newest first; at most 1,000.
    pub versions: Vec<FileVersion>,
    /// Whether there are more.
    pub more: bool,
    /// Members whose history is missing here, because they are offline or did not answer.
    pub unasked: Vec<NodeId>,
    /// For a file, its states on this node and on the members that may change the folder.
    pub timelines: Timelines,
}

/// The result of a restore, or its plan in a dry run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RestoreReport {
    pub restored: u64,
    /// Their size.
    pub bytes: u64,
    /// The first 1,000 of them.
    pub files: Vec<FileVersion>,
    /// Number of paths that a removed node had added, and that were deleted.
    pub deleted: u64,
    /// The first 1,000 of them.
    pub deleted_paths: Vec<String>,
    /// Number of files that a member has edited after a removed node had changed them. They are left as they are.
    pub edited: u64,
    /// The first 1,000 of them.
    pub edited_paths: Vec<String>,
    /// Number of existing files that were replaced or deleted. They are in the history now.
    pub replaced: u64,
    /// Number of paths that were already in the requested state.
    pub unchanged: u64,
    /// Number of files for which an older version was used, because no history has the exact one.
    pub approximate: u64,
    pub failed: u64,
    /// The first 100 of them, each with the reason.
    pub failures: Vec<(String, String)>,
    /// What became of the attributes that a backup has.
    pub attributes: AttributeReport,
    /// Restoring at this time brings the replaced files back, Unix milliseconds.
    pub undo_ms: u64,
    /// As [`Versions::unasked`].
    pub unasked: Vec<NodeId>,
    /// The devices whose histories cannot tell the state at the requested time.
    pub undated: Vec<NodeId>,
}

/// Why a request about a folder is refused. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FolderRefusal {
    /// The folder is paused, stopped or gone.
    #[error("the folder is paused or stopped")]
    NotRunning,
    /// No history has a matching version.
    #[error("no earlier version is in the history of this device or of a connected member")]
    NoVersion,
    /// No history that could be read has a matching version.
    #[error(
        "no earlier version was found, but some members could not be asked; try again when they are connected"
    )]
    NoVersionInReach,
    /// The files of a directory have gone elsewhere.
    #[error(
        "its files were moved or renamed, not deleted; to get them back here, restore it as it was at an earlier time"
    )]
    OnlyMoved,
    /// The file has fewer versions.
    #[error("version {0} does not exist")]
    NoSuchNumber(u32),
    /// No history that could be read has a version with the id.
    #[error("this version is not in the history of this device or of a connected member")]
    NoSuchId,
    /// Version numbers belong to single files.
    #[error("a version number applies to a file, and this is a directory")]
    NumberOfDirectory,
    /// The path did not exist at the requested time.
    #[error("no history has a version of this path at that time")]
    NothingAtThatTime,
    /// The path is no part of the folder.
    #[error("this path is ignored on this device")]
    Ignored,
    /// The files are not kept here. The text says what to do.
    #[error("files there are on demand or excluded on this device; {0}")]
    NotKept(String),
    /// A receive-only folder publishes nothing.
    #[error("the folder is receive-only, so it publishes no changes")]
    ReceiveOnly,
    /// Too many requests are under way, or the history is too large for one request.
    #[error("too many requests or versions; try again, or choose a smaller directory")]
    TooMany,
    #[error("{0}")]
    Disk(String),
    /// A replica cannot do it, for this reason.
    #[error("{0}")]
    Replica(String),
}
