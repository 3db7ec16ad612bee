//! The status of synced folders as JSON. Paths, labels and reasons are untrusted text until they are escaped.

use kith_folders::copies::FolderActivity;
use kith_folders::status::{Action, HeldDirectory, HistoryUsage, Polling, Presence};
use kith_folders::switches::Switches;
use serde::{Deserialize, Serialize};

use super::copies::FolderCopy;
use super::disks::DiskDetails;
use super::hosting::{self, HostedReplica};
use super::notices::FolderNotice;
use super::offers::FolderOffer;
use super::replicas::ReplicaDetails;
use crate::base::shapes::HexId;

/// Response to `GET folders`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Folders {
    /// The folders, sorted by id.
    pub folders: Vec<Folder>,
    /// The folders that other nodes offer to this one.
    pub offers: Vec<FolderOffer>,
    /// The encrypted replicas that this node stores.
    pub replicas: Vec<HostedReplica>,
    /// The folders of a replaced device that this node neither has nor is offered.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub inherited: Vec<hosting::InheritedFolder>,
}

/// What a node may do in a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum FolderAccess {
    /// It receives and makes changes.
    ReadWrite,
    /// It receives changes.
    ReadOnly,
    /// The member list excludes it.
    Excluded,
    /// It is an encrypted replica.
    Encrypted,
}

impl FolderAccess {
    /// The access of a node that is not excluded.
    pub fn of(writes: bool) -> FolderAccess {
        if writes { FolderAccess::ReadWrite } else { FolderAccess::ReadOnly }
    }

    pub fn as_str(self) -> &'static str {
        match self {
            FolderAccess::ReadWrite => "read-write",
            FolderAccess::ReadOnly => "read-only",
            FolderAccess::Excluded => "excluded",
            FolderAccess::Encrypted => "encrypted",
        }
    }
}

/// A synced folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct Folder {
    /// Its name on this node.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Its state.
    pub state: FolderActivity,
    /// Whether this node only receives changes: changes made here are not sent to other nodes.
    pub receive_only: bool,
    /// Number of files and symbolic links in it.
    pub files: u64,
    /// Bytes of all files.
    pub bytes: u64,
    /// Number of changes from other nodes that are not here yet.
    pub wanted: u64,
    /// Number of versions that lost a conflict and are kept beside the files.
    pub conflicts: u64,
    /// The linked nodes that have the folder, too.
    pub with: Vec<FolderMember>,
    /// When something in the folder last changed, Unix milliseconds; none if nothing has changed since the daemon
    /// started.
    pub changed_ms: Option<u64>,
    /// What is wrong with the folder; none if nothing is.
    pub problem: Option<String>,
    /// Changes from other nodes that cannot be made here yet: each path with the reason; at most 100. Hostile text
    /// until escaped.
    pub waiting: Vec<String>,
    /// Number of those changes, including the ones that `waiting` does not list.
    pub failing: u64,
    /// Files of this node that other nodes do not get: each path with the reason; at most 100. Hostile text until
    /// escaped.
    pub left_out: Vec<String>,
    /// Whether the user has paused it.
    pub paused: bool,
    /// Whether local changes may exist that are not published yet: a scan is due or changes are settling.
    pub scanning: bool,
    /// Why it has stopped, if it has.
    pub stopped: Option<FolderStop>,
    /// All known members, connected or not.
    pub members: Vec<MemberProgress>,
    /// Number of local changes that are not published: all of them if it is receive-only, otherwise the held ones.
    pub local_changes: u64,
    /// The first 100 of those changes: added and modified files first, the newest first.
    pub local_paths: Vec<LocalChange>,
    /// Why local changes are held.
    pub holds: Vec<HeldDirectory>,
    /// Mass changes of the last day that have not been dismissed, newest first.
    pub alerts: Vec<MassChangeAlert>,
    /// What removed devices have changed after their removal, until it is undone, overwritten or dismissed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub after_removal: Vec<ChangesAfterRemoval>,
    /// Damaged files that were repaired from a member in the last 30 days, until they are dismissed. Their damaged
    /// content is in the history.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub repaired: Vec<String>,
    /// Files that change too often to be published; at most 100.
    pub busy: Vec<String>,
    /// Why it is scanned about every 30 seconds, if change notifications do not cover it.
    pub polling: Option<Polling>,
    /// Whether paths were skipped because the index is full.
    pub limit_reached: bool,
    /// Disk use of its history.
    pub history: HistoryUsage,
    /// Its options.
    #[serde(flatten)]
    pub switches: Switches,
    /// Whether its directory is read-only. It is then only backed up, and has no `.kith`.
    #[serde(default)]
    pub read_only_directory: bool,
    /// Paths that are excluded on this machine.
    pub excluded: Vec<String>,
    /// Paths that are synced although they are below an excluded one, or the folder is on demand.
    pub included: Vec<String>,
    /// Paths that are on demand although the directory above them is not.
    pub freed: Vec<String>,
    /// Whether only the included paths, and the files that are on this disk, are synced.
    pub on_demand: bool,
    /// Some of the files that were saved at excluded paths, and are therefore not synced.
    pub unselected: Vec<String>,
    /// Paths that stay private because they were ignored or excluded here before; at most 100.
    pub withheld: Vec<String>,
    /// Why the index cannot be saved, if it cannot.
    pub unsaved: Option<String>,
    /// How the member list restricts this node in the folder, if it does.
    pub restriction: Option<FolderAccess>,
    /// Everything that a user should know about it, problems first, each with its remedies.
    pub notices: Vec<FolderNotice>,
    /// What would be lost if this device died now.
    pub safety: FolderSafety,
    /// Whether this device has all that it selects.
    pub received: FolderCopy,
    /// The names of the devices that have not accepted this device's offer of it yet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub open_offers: Vec<String>,
}

/// How well a folder would survive the loss of this device.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderSafety {
    /// Number of copies that are known to be complete, this device and replicas included.
    pub copies: u32,
    /// Number of files here that no other member or replica is known to have.
    pub only_here: u64,
    /// Since when the first of them has had no other copy, Unix milliseconds.
    pub only_here_since_ms: Option<u64>,
    /// At most 100 of their paths. If there are more paths than changes, these are among them.
    pub only_here_paths: Vec<String>,
    /// Whether it has an encrypted replica.
    pub has_backup: bool,
    /// When a replica was last confirmed to hold everything, Unix milliseconds.
    pub backup_ms: Option<u64>,
}

/// Another node that has the folder.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct FolderMember {
    /// Its id.
    pub id: HexId,
    /// Its label.
    pub label: String,
}

/// Why a folder has stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(rename_all = "snake_case")]
pub enum FolderStop {
    /// Its directory or the marker in it is missing: it was moved, removed or unmounted.
    RootMissing,
    /// `.kithignore` cannot be read.
    Rules,
    /// Its directory or its index cannot be read.
    Disk,
}

/// Another member of a folder, and how far it is behind.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MemberProgress {
    /// Its id.
    pub id: HexId,
    /// Its label.
    pub label: String,
    /// Whether it is syncing.
    pub presence: Presence,
    /// Whether it may change the folder.
    pub writer: bool,
    /// When it was last connected, Unix milliseconds; none if it never was.
    pub last_contact_ms: Option<u64>,
    /// Number of changes that are here and not on its disk; an estimate while it is offline, none if unknown.
    pub backlog: Option<u64>,
    /// Number of changes that it has failed to apply.
    pub failing: u64,
    /// Number of paths at which its disk differs on purpose: local changes on a receive-only copy, and held changes.
    pub differing: u64,
    /// Whether it ignores or excludes paths. Its backlog does not count them.
    pub partial: bool,
    /// Always false.
    pub legacy: bool,
    /// Present if it is an encrypted replica.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replica: Option<ReplicaDetails>,
    /// Whether it has the whole folder.
    pub copy: FolderCopy,
    /// Whether it has confirmed all files that are on this device.
    pub has_local_files: bool,
    /// The devices that are known to have all of its files, this one included.
    pub copied_to: Vec<HexId>,
}

impl MemberProgress {
    /// Whether files can come from it now.
    pub(super) fn is_in_reach(&self) -> bool {
        self.disk().map_or(self.presence != Presence::Offline, |disk| disk.attached)
    }

    /// Present if it is a backup on a disk.
    pub fn disk(&self) -> Option<&DiskDetails> {
        self.replica.as_ref()?.disk.as_ref()
    }

    /// What it may do.
    pub fn access(&self) -> FolderAccess {
        if self.replica.is_some() { FolderAccess::Encrypted } else { FolderAccess::of(self.writer) }
    }
}

/// A change of a path on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct LocalChange {
    /// The path in the folder.
    pub path: String,
    /// What happened.
    pub action: Action,
}

/// Many files were deleted or rewritten in a short time. Restoring the folder at `before_ms` undoes that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct MassChangeAlert {
    /// The last moment before the change, Unix milliseconds.
    pub before_ms: u64,
    /// The end of the change, Unix milliseconds.
    pub until_ms: u64,
    /// Number of deleted files.
    pub deleted: u64,
    /// Number of rewritten files.
    pub rewritten: u64,
    /// The name of the node that made the change.
    pub by: String,
}

/// The paths that are as a removed device has left them after its removal. A restore with `removed` undoes that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub struct ChangesAfterRemoval {
    /// The device.
    pub id: HexId,
    /// Its last name.
    pub name: String,
    /// When it was removed, Unix milliseconds.
    pub removed_ms: u64,
    /// Number of paths that it has deleted.
    pub deleted: u64,
    /// Number of paths that it has added or modified.
    pub written: u64,
    /// The first 100 of all these paths. Added ones count as `modified`.
    pub paths: Vec<LocalChange>,
}
