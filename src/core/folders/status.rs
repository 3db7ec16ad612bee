//! The status of a folder, as the API reports it. Paths and reasons are untrusted text until they are escaped.

use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_mesh::view::View;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::copies::{Observation, Unpublished};
use super::entry::Kind;
use super::index::Totals;
use super::key::FolderId;
use super::replica::disk::Disk;
use super::replica::status::ReplicaStatus;
use super::safety::Safety;

/// Maximum length of each list of paths in a [`FolderRow`].
pub const PATHS_SHOWN: usize = 100;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FolderRow {
    pub folder: FolderId,
    /// Whether the first scan has finished and the folder is running.
    pub scanned: bool,
    /// Whether local changes may exist that are not published yet: a scan is due or changes are settling.
    pub scanning: bool,
    /// Whether this node publishes no changes.
    pub receive_only: bool,
    /// The most that the member list lets this node do in the folder.
    pub role: FolderRole,
    pub paused: bool,
    pub stopped: Option<StopReason>,
    /// Number and size of the folder's files on this node.
    pub totals: Totals,
    /// Number of remote changes that are not on this disk yet, including those that members have only announced.
    pub wanted: usize,
    /// Members that are online.
    pub with: Vec<NodeId>,
    /// All known members, connected or not.
    pub members: Vec<MemberStatus>,
    /// Number of remote changes that cannot be applied.
    pub failing: usize,
    /// The first of them, each with the reason.
    pub troubles: Vec<(String, String)>,
    /// How many of the failing changes find the disk full.
    pub unfitting: usize,
    /// If any does, the size of all files that are still to come.
    pub unfitting_bytes: u64,
    /// The space that was usable when a file did not fit. The core does not know it.
    pub usable_bytes: u64,
    /// The first private paths at which the last full scan has found something. The core does not know them.
    pub private: Vec<String>,
    /// Number of paths that cannot be read, and the first one with the reason.
    pub unreadable: Option<(usize, (String, String))>,
    /// Databases of which no consistent copy could be taken for a minute.
    pub uncopyable: Vec<String>,
    /// Whether its disk hangs. The actor sets this, because the core does not see disk calls.
    pub stalled: bool,
    /// Local files that change too often to be published.
    pub busy: Vec<String>,
    /// The conflict copies of git's references and indexes.
    pub diverged: Vec<String>,
    /// The references that got a commit while another device renamed or deleted their repository.
    pub stranded: Vec<String>,
    /// Local changes that are not published: all of them in a receive-only folder, otherwise the held ones.
    pub local: LocalChanges,
    /// Why local changes are held. Each hold ends with `folder confirm` or `folder revert`.
    pub holds: Vec<HeldDirectory>,
    /// Mass changes of the last day that the user has not dismissed, newest first.
    pub alerts: Vec<MassChange>,
    /// Damaged files that were repaired in the last 30 days, newest first, unless the user has dismissed that.
    pub repaired: Vec<String>,
    /// What removed nodes have changed after their removal.
    pub after_removal: Vec<AfterRemoval>,
    /// The names of its encrypted replicas that were removed, while it has no other.
    pub removed_replicas: Vec<String>,
    /// Why the folder is polled, if change notifications do not cover it.
    pub polling: Option<Polling>,
    /// Whether paths were left out because the index is full.
    pub limit_reached: bool,
    pub history: HistoryUsage,
    /// What the loss of this device would cost.
    pub safety: Safety,
    /// What is on this disk, but not in the index.
    pub unpublished: Unpublished,
    /// Whether this device has joined, and has yet to finish with a holder that is not new.
    pub is_new: bool,
    /// Since when it is paused, Unix milliseconds.
    pub paused_ms: Option<u64>,
    /// The time of this status, Unix milliseconds; 0 until the index is read.
    pub now_ms: u64,
}

impl FolderRow {
    /// The name of a member, replica or disk.
    pub fn name_of(&self, id: &NodeId, view: &View) -> String {
        let disk = self.members.iter().find(|one| one.id == *id).and_then(MemberStatus::disk);
        disk.map_or_else(|| view.name(id), |disk| disk.name.clone())
    }

    /// The status of a folder whose index has not been read yet.
    pub fn unread(folder: FolderId, receive_only: bool) -> FolderRow {
        FolderRow {
            folder,
            scanned: false,
            scanning: true,
            receive_only,
            role: FolderRole::Write,
            paused: false,
            stopped: None,
            totals: Totals::default(),
            wanted: 0,
            with: Vec::new(),
            members: Vec::new(),
            failing: 0,
            troubles: Vec::new(),
            unfitting: 0,
            unfitting_bytes: 0,
            usable_bytes: 0,
            private: Vec::new(),
            unreadable: None,
            uncopyable: Vec::new(),
            stalled: false,
            busy: Vec::new(),
            diverged: Vec::new(),
            stranded: Vec::new(),
            local: LocalChanges::default(),
            holds: Vec::new(),
            alerts: Vec::new(),
            repaired: Vec::new(),
            after_removal: Vec::new(),
            removed_replicas: Vec::new(),
            polling: None,
            limit_reached: false,
            history: HistoryUsage::default(),
            safety: Safety::default(),
            unpublished: Unpublished::default(),
            is_new: false,
            paused_ms: None,
            now_ms: 0,
        }
    }
}

/// Why a folder has stopped. A stopped folder publishes and applies nothing, and resumes when the cause is gone.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
pub enum StopReason {
    /// The root or its marker is missing: it was moved, removed or unmounted. `folder move` points the folder at its
    /// new place, `folder revert` downloads it again, and `folder confirm` deletes its files everywhere.
    #[display("its directory is missing: it was deleted, moved, emptied or unmounted")]
    RootMissing,
    /// `.kithignore` exists but cannot be read, for this reason.
    #[display("its ignore rules (.kithignore) cannot be read: {_0}")]
    Rules(String),
    /// The root or the index cannot be read, for this reason.
    #[display("it cannot be read: {_0}")]
    Disk(String),
}

/// Why local changes are held.
// In each case, missing or older files are not evidence of a deliberate change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = HoldCause)]
pub enum HoldReason {
    /// The directory is not the one that was indexed: it is a copy, possibly unfinished, or another disk.
    Replaced,
    /// The folder is older than its index: it was restored from a backup or a snapshot.
    Restored,
    /// The file system that was mounted there is gone.
    Unmounted,
    /// A mass change waits for confirmation, because the folder has `confirm_deletes` set.
    MassChange,
    /// The content of a file has changed although its size and times have not.
    Damaged,
    /// The changes were made while this node had no write access.
    Restricted,
}

/// Local changes below a directory are held.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = FolderHold)]
pub struct HeldDirectory {
    /// The directory in the folder, or the damaged file; empty for the whole folder.
    pub path: String,
    /// The reason.
    pub reason: HoldReason,
}

/// What happened at a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = PathAction)]
pub enum Action {
    /// It was created.
    Added,
    /// Its content, date or executable bit changed.
    Modified,
    /// It was deleted.
    Deleted,
}

impl Action {
    /// What turns `old` into `new`.
    pub fn between(old: &Kind, new: &Kind) -> Action {
        match (old.is_live(), new.is_live()) {
            (_, false) => Action::Deleted,
            (false, true) => Action::Added,
            (true, true) => Action::Modified,
        }
    }
}

/// Local changes that are not published.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LocalChanges {
    pub count: usize,
    /// How many of them replace or delete a published file.
    pub replacing: usize,
    /// Some of them: the newest files first, then the deletions.
    pub paths: Vec<(String, Action)>,
}

/// Many files were deleted or rewritten in a short time. Restoring the folder at `before_ms` undoes that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MassChange {
    /// The last moment before the change, Unix milliseconds.
    pub before_ms: u64,
    /// The end of the change, Unix milliseconds.
    pub until_ms: u64,
    /// Number of deleted files. Moved files do not count.
    pub deleted: u64,
    pub rewritten: u64,
    /// The name of the node that made the change.
    pub by: String,
    pub dismissed: bool,
}

/// The paths that are as a removed node has left them after its removal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AfterRemoval {
    pub node: NodeId,
    /// Its last name.
    pub name: String,
    /// When it was removed, Unix milliseconds.
    pub removed_ms: u64,
    /// Number of paths that it has deleted.
    pub deleted: u64,
    /// Number of paths that it has added or modified.
    pub written: u64,
    /// The first of all these paths. Added ones count as modified.
    pub paths: Vec<(String, Action)>,
}

/// Why a folder is polled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = PollingReason)]
pub enum Polling {
    /// Files have hard links, and changes through another name cause no notification.
    HardLinks,
    /// A FUSE or network file system does not report changes made elsewhere.
    FileSystem,
    /// The system refused a watch, usually because of `fs.inotify.max_user_watches`.
    WatchLimit,
}

/// Disk use of a folder's history. It is not measured while the folder is paused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[schema(as = FolderHistory)]
pub struct HistoryUsage {
    /// Number of stored versions.
    pub versions: u64,
    /// Their size in bytes.
    pub bytes: u64,
    /// The size cap in bytes; 0 if it is automatic and the disk was not measured.
    pub max_bytes: u64,
    /// Whether protected versions fill the disk. `POST folders/purge` removes them.
    pub fills_disk: bool,
}

/// Whether a member is syncing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = MemberPresence)]
pub enum Presence {
    /// It is not reachable, or does not answer for this folder.
    #[default]
    Offline,
    /// It is syncing: it is connected, or it is reachable and a connection is opened for each change.
    Online,
    /// Its user has paused the folder.
    Paused,
    /// The folder has stopped there, for example because its disk is not mounted.
    Stopped,
    /// Its node is reachable, but the indexes have yet to be compared. This value is never saved.
    Connecting,
}

/// Another member of a folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberStatus {
    pub id: NodeId,
    /// Whether it is syncing.
    pub presence: Presence,
    pub writer: bool,
    /// When it was last connected, Unix milliseconds; none if it never was.
    pub last_contact_ms: Option<u64>,
    /// Number of changes that are here and not on its disk; an estimate while it is offline. Zero only if the
    /// member has confirmed every change. None if unknown: it has not reported yet, or runs a version that cannot.
    pub backlog: Option<u64>,
    /// Number of changes that it has failed to apply.
    pub failing: u64,
    /// Number of paths at which its disk differs on purpose: local changes on a receive-only copy, and held changes.
    pub differing: u64,
    /// Whether it excludes paths, or ignores files that this node has. Its backlog does not count them.
    pub partial: bool,
    /// Present if it is an encrypted replica.
    pub replica: Option<ReplicaStatus>,
    /// What it has, and how much of that is here.
    pub observed: Observation,
    /// Whether this device has files that it has not confirmed.
    pub lacks_files: bool,
    /// Whether it has just been asked for its latest saves.
    pub is_awaited: bool,
    /// Whether its device reports that its disk is missing or failing. The core does not know it.
    pub is_failing: bool,
}

impl MemberStatus {
    /// Present if it is a replica in a directory of this device.
    pub fn disk(&self) -> Option<&Disk> {
        self.replica.as_ref()?.disk.as_ref()
    }

    /// False if it would be lost together with this device's disk.
    pub fn is_second_copy(&self) -> bool {
        self.disk().is_none_or(|disk| !disk.is_beside)
    }

    /// A member of which nothing is known.
    pub fn unknown(id: NodeId) -> MemberStatus {
        MemberStatus {
            id,
            presence: Presence::Offline,
            writer: false,
            last_contact_ms: None,
            backlog: None,
            failing: 0,
            differing: 0,
            partial: false,
            replica: None,
            observed: Observation::default(),
            lacks_files: false,
            is_awaited: false,
            is_failing: false,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogEntry {
    /// When the change reached this node's index, Unix milliseconds.
    pub at_ms: u64,
    pub path: String,
    pub action: Action,
    /// The name of the node that made the change.
    pub by: String,
    /// The size of the file afterwards.
    pub bytes: u64,
}
