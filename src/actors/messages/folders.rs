//! Messages about synced folders.
//!
//! A `folder: String` is a folder's name, its absolute path, or the absolute path of anything in it. Answers that take
//! a scan or a transfer come when that work is done, which can take minutes.

use std::collections::BTreeSet;
use std::path::PathBuf;

use actix::Message;
use kith_folders::browsing::search::Search;
use kith_folders::filter::Selection;
use kith_folders::index::FolderPath;
use kith_folders::problem::FolderProblem;
use kith_folders::restore::{Past, PastQuery, RestoreOptions, RestoreReport, Versions};
use kith_folders::sharing::{self, FolderGrant, ShareCommand, ShareError, SharePlan, ShareRow};
use kith_folders::status::LogEntry;
use kith_folders::switches::{SwitchChanges, Switches};
use kith_folders::ticket::FolderTicket;
use kith_folders::{FolderId, FolderKey, FolderRow};
use kith_mesh::NodeId;
use kith_store::folders::{
    AcceptMode, BackupOptions, Conflict, Destination, Leftovers, LostVersion, Preview, Resolution,
};

use super::Refused;

/// To the Folders actor: make a new folder from a directory, or join another node's folder and keep its files in this
/// directory. The answer is the folder's ticket.
#[derive(Message)]
#[rtype(result = "Result<FolderTicket, Refused>")]
pub struct AddFolder {
    /// The directory, absolute.
    pub path: PathBuf,
    /// The ticket of the folder to join; none for a new folder.
    pub ticket: Option<FolderTicket>,
    /// Whether to only receive changes. Changes made here then stay here.
    pub receive_only: bool,
    /// Whether mass deletions and rewrites wait for confirmation.
    pub confirm_deletes: bool,
    /// Whether `.gitignore` files apply, too.
    pub gitignore: bool,
    /// Whether files are fetched only once they are included.
    pub on_demand: bool,
    /// Whether a missing directory is created. If not, it is an error.
    pub create: bool,
    /// Whether the directory of a joined folder may have files. They are then published.
    pub merge: bool,
    /// Whether the ticket may name encrypted replicas of other folders.
    pub plain: bool,
    /// Whether a new folder is made for a backup. It may then be read-only, and overlap with
    /// others.
    pub is_backup: bool,
    pub excludes_caches: bool,
}

/// To the Folders actor: leave a folder. The files stay on disk. The answer is the folder's path.
#[derive(Message)]
#[rtype(result = "Result<PathBuf, Refused>")]
pub struct LeaveFolder {
    /// The folder's name or path.
    pub folder: String,
}

/// To the Folders actor: check a request to share or unshare a folder. Nothing changes.
#[derive(Message)]
#[rtype(result = "Result<SharingPlan, Refused>")]
pub struct PlanSharing {
    /// The folder's name or path.
    pub folder: String,
    pub nodes: Vec<NodeId>,
    /// What they should get.
    pub grant: FolderGrant,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharingPlan {
    pub key: FolderKey,
    pub name: String,
    /// What the request takes for each node, in the same order.
    pub plans: Vec<Result<SharePlan, ShareError>>,
}

/// To the Folders actor: make, withdraw or decline offers. The answer comes once that is saved.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct ChangeSharing(pub ShareCommand);

/// To the Folders actor: list the offers that wait for the user.
#[derive(Message)]
#[rtype(result = "Vec<sharing::OfferRow>")]
pub struct FolderOffersWanted;

/// To the Folders actor: join an offered folder. The answer is its directory.
#[derive(Message)]
#[rtype(result = "Result<PathBuf, Refused>")]
pub struct AcceptFolder {
    pub folder: FolderId,
    /// Where it goes, unless it is here already.
    pub to: Destination,
    pub mode: AcceptMode,
    /// Whether the sender may read the folder although it is an encrypted replica of another.
    pub plain: bool,
}

/// To the Folders actor: restore a file, a directory or a whole folder from the history of this node and its members.
#[derive(Message)]
#[rtype(result = "Result<RestoreReport, Refused>")]
pub struct RestoreFile {
    /// The path, absolute.
    pub path: PathBuf,
    /// Further paths in the same folder.
    pub more: Vec<FolderPath>,
    pub options: RestoreOptions,
}

/// To the Folders actor: list the versions of a file, or of the files below a directory.
#[derive(Message)]
#[rtype(result = "Result<Versions, Refused>")]
pub struct VersionsWanted {
    /// The path, absolute.
    pub path: PathBuf,
    /// List only the files that this finds, each with at most one earlier version.
    pub search: Option<Search>,
}

/// To the Folders actor: list a directory as it was, or its deleted files.
#[derive(Message)]
#[rtype(result = "Result<Past, Refused>")]
pub struct PastWanted {
    /// The directory, absolute.
    pub path: PathBuf,
    pub query: PastQuery,
}

/// To the Folders actor: list the latest changes, newest first.
#[derive(Message)]
#[rtype(result = "Result<Vec<LogEntry>, Refused>")]
pub struct FolderLogWanted {
    /// Whose changes to list.
    pub scope: LogScope,
    /// Maximum number of changes. The log keeps 10,000.
    pub limit: usize,
}

/// A part of the change log.
pub enum LogScope {
    /// A folder as the user names it. If this is a path in a folder, only changes at or below that path.
    Named(String),
    /// A whole folder, even if it has just been moved.
    Folder(FolderId),
}

/// To the Folders actor: act on a folder.
#[derive(Message)]
#[rtype(result = "Result<FolderDone, Refused>")]
pub struct ControlFolder {
    pub folder: PathBuf,
    pub action: FolderAction,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FolderAction {
    /// Stop scanning and syncing, also across restarts.
    Pause,
    Resume,
    /// Read the latest saves. The answer comes after that.
    CatchUp,
    /// Scan the whole folder. The answer comes after the scan.
    Rescan {
        /// Whether to hash every file, even if its size and times are unchanged.
        verify: bool,
    },
    /// Publish the held changes, and dismiss the alerts about mass changes.
    Confirm,
    /// Dismiss the alerts about mass changes.
    Dismiss,
    /// Take the files that only read-only copies have. The answer comes before they arrive.
    TakeOrphans,
    /// Discard held changes, or the local changes of a receive-only folder, and fetch the members' files. Local files
    /// go to the history. The answer comes when the downloads are queued.
    Revert,
    /// Move the folder's directory to this absolute path, or use the copy that is already there.
    Move(PathBuf),
    /// Delete stored versions from this machine's history, including protected ones. If `folder` is a path in a folder,
    /// only versions at or below that path are deleted.
    Purge {
        dry_run: bool,
    },
    /// Change options; none leaves an option as it is.
    Set {
        switches: SwitchChanges,
        /// The size cap of the history; 0 selects the default, a tenth of the disk.
        history_max_bytes: Option<u64>,
    },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FolderDone {
    pub name: String,
    pub path: PathBuf,
    /// Number of confirmed or reverted changes, or of purged versions.
    pub count: u64,
    /// Size of the purged versions.
    pub bytes: u64,
}

#[derive(Message)]
#[rtype(result = "Vec<ShownFolder>")]
pub struct FoldersWanted;

/// To the Folders actor: send the paced files, and save the state. The answer says what is left.
#[derive(Message)]
#[rtype(result = "Result<Vec<String>, Refused>")]
pub struct FlushFolders {
    /// How long the members are waited for.
    pub within: std::time::Duration,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ShownFolder {
    /// The folder's name on this machine.
    pub name: String,
    pub path: PathBuf,
    /// The core's data about the folder.
    pub row: FolderRow,
    /// When something in the folder changed last, in Unix milliseconds; none if nothing has changed since the daemon
    /// started.
    pub changed_ms: Option<u64>,
    /// The ticket with which other nodes join. Only `POST folders/ticket` may show it.
    pub ticket: FolderTicket,
    /// Why no other device may join it.
    pub unshareable: Option<String>,
    pub backup: BackupOptions,
    /// Files here that are not shared, and why; at most 100. Hostile text until it is escaped.
    pub skipped: Vec<(String, String)>,
    pub switches: Switches,
    /// What the user keeps on this machine.
    pub selection: Selection,
    /// Some of the files that were saved at excluded paths.
    pub unselected: Vec<String>,
    /// Paths that stay private because they were ignored or excluded here before; at most 100.
    pub withheld: Vec<String>,
    /// Why the index cannot be saved, if it cannot.
    pub unsaved: Option<String>,
    /// The nodes to which it is offered, and those that are excluded from it.
    pub shares: Vec<ShareRow>,
    /// Whether this device is an encrypted replica of another folder.
    pub is_on_replica: bool,
}

impl ShownFolder {
    /// All its problems, the gravest first.
    pub fn problems(&self) -> Vec<FolderProblem> {
        self.row.problems(self.unsaved.clone())
    }
}

/// To the Folders actor: list the versions that lost a conflict in a folder, and its trash.
#[derive(Message)]
#[rtype(result = "Result<Leftovers, Refused>")]
pub struct LeftoversWanted {
    pub root: PathBuf,
}

/// To the Folders actor: walk a directory, and tell what a folder there would have.
#[derive(Message)]
#[rtype(result = "Result<Preview, Refused>")]
pub struct PreviewWanted {
    pub directory: PathBuf,
    pub switches: Switches,
    /// The excluded and private paths.
    pub excluded: BTreeSet<String>,
}

/// To the Folders actor: list all conflicts below a directory.
#[derive(Message)]
#[rtype(result = "Result<Vec<LostVersion>, Refused>")]
pub struct ConflictsWanted {
    pub directory: PathBuf,
}

/// To the Folders actor: read the two sides of a conflict.
#[derive(Message)]
#[rtype(result = "Result<Conflict, Refused>")]
pub struct ConflictWanted {
    /// A conflict copy, or a file that has exactly one; absolute.
    pub path: PathBuf,
}

/// To the Folders actor: resolve a conflict. What is discarded goes to the history.
#[derive(Message)]
#[rtype(result = "Result<(), Refused>")]
pub struct ResolveConflict {
    /// The conflict copy, absolute.
    pub copy: PathBuf,
    /// The [`Conflict::state`] that the resolution is for.
    pub state: String,
    /// What stays.
    pub resolution: Resolution,
}
