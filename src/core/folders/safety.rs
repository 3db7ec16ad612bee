//! What would be lost if this device died now. Times are Unix milliseconds.

pub(super) mod unconfirmed;

use serde::{Deserialize, Serialize};

use crate::mesh::NodeId;

/// How well a folder would survive the loss of this device.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Safety {
    /// Number of copies that are known to be complete, this device and replicas included.
    pub copies: u32,
    /// Number of changes made here that no other member or replica is known to have.
    pub only_here: u64,
    /// When the oldest of them was made.
    pub only_here_since_ms: Option<u64>,
    /// At most 100 of their paths. A member reports how many changes it lacks, but not which, so
    /// there may be more paths than changes.
    pub only_here_paths: Vec<String>,
    /// The encrypted replicas.
    pub backups: Vec<Backup>,
}

/// How current an encrypted replica is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Backup {
    /// The replica.
    pub replica: NodeId,
    /// The last time up to which it is confirmed to hold everything.
    pub confirmed_ms: Option<u64>,
    /// That time, or else when the replica was first known.
    pub since_ms: u64,
}

/// What the next run needs to work out a folder's [`Safety`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SafetyMemo {
    /// When it was saved, and the digest of the index then. After a crash, or a run of an older
    /// version, the index has changes that the memo lacks.
    pub(super) saved_ms: u64,
    pub(super) digest: u64,
    pub(super) unconfirmed: unconfirmed::Saved,
    /// The member or replica that has confirmed changes last.
    pub(super) witness: Option<NodeId>,
    /// Since when the folder has files, but neither a member nor a replica.
    pub(super) alone_since_ms: Option<u64>,
    /// Since when it has unpublished edits.
    pub(super) edited_since_ms: Option<u64>,
    pub(super) backups: Vec<Backup>,
}
