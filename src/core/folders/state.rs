//! What the core remembers about a folder across restarts, apart from its index.

use std::collections::{BTreeMap, BTreeSet};

use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;
use kith_mesh::record::LABEL_BYTES_MAX;
use serde::{Deserialize, Serialize};

use super::copies::CopiesMemo;
use super::filter::PathState;
use super::index::FolderPath;
use super::removal::RemovalRecord;
use super::replica::disk::DiskHint;
use super::replica::status::ReplicaMemo;
use super::safety::SafetyMemo;
use super::scan::Damage;
use super::status::{MassChange, Presence};

pub const DISMISSALS_MAX: usize = 32;
/// A dismissal is passed on while it is at most this far from this node's clock, milliseconds.
const DISMISSAL_MS: u64 = 30 * 24 * 3_600_000;

/// The saved state of a folder.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FolderState {
    /// Whether the first scan after joining is unfinished. Files that it finds are of unknown origin.
    pub adopting: bool,
    /// Since when this node records the history of the folder, Unix milliseconds; 0 before the first start.
    pub tracked_since_ms: u64,
    /// Whether a mass change waits for confirmation.
    pub awaiting_confirmation: bool,
    /// Number of entries that have changed so far.
    pub changes: u64,
    /// [`Index::digest`](super::index::Index::digest) when the state was saved.
    pub digest: u64,
    /// Deletions up to this time, in Unix nanoseconds, have been forgotten and are not stored again.
    pub horizon_ns: Option<i64>,
    /// The members that this node has met.
    pub members: BTreeMap<NodeId, MemberRecord>,
    /// Mass changes, oldest first. The history protects the state before each.
    pub mass_changes: Vec<MassChange>,
    /// What is known about the changes of removed nodes. It is saved separately.
    #[serde(skip)]
    pub removals: BTreeMap<NodeId, RemovalRecord>,
    /// Which alerts have ended on any member. It is saved separately, too.
    #[serde(skip)]
    pub alerts: Alerts,
    /// What is known about the files on this disk beyond their rows. It is saved separately, too.
    #[serde(skip)]
    pub health: DamageState,
    /// The encrypted replicas. They are saved separately, too.
    #[serde(skip)]
    pub replicas: BTreeMap<NodeId, ReplicaMemo>,
    /// Who has which files. It is saved separately, too.
    #[serde(skip)]
    pub copies: CopiesMemo,
    /// What version 0.5 has saved in its place.
    #[serde(skip)]
    pub safety: SafetyMemo,
    /// What is needed to follow renamed directories. It is saved separately, too.
    #[serde(skip)]
    pub renames: Renames,
    /// The renames that the selection may have yet to follow. They are saved apart.
    #[serde(skip)]
    pub pending_renames: Vec<PendingRename>,
    /// The directories that kith's own deletions may have emptied. After a restart, they are
    /// removed instead of published. They are saved separately, before the deletions are made.
    #[serde(skip)]
    pub emptied: BTreeSet<FolderPath>,
    /// All further state. It is saved separately, too.
    #[serde(skip)]
    pub named: NamedState,
}

/// The state that is saved with the names of its fields, as JSON. A field that was not saved gets
/// its default, so a new one needs no migration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NamedState {
    /// The encrypted replicas of other folders that the user has let read this one.
    pub plain_replicas: BTreeSet<NodeId>,
    pub restriction: Restriction,
    pub gitignore: GitignoreChoice,
    /// What each member has last said about its disks.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub disk_hints: BTreeSet<(NodeId, DiskHint)>,
    /// What each disk had when it was last complete here, if this device records its attributes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub disk_digests: Vec<(NodeId, DiskDigests)>,
}

/// Lets a device tell that only attributes have changed while a disk is away.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskDigests {
    pub index: u64,
    pub attributes: u64,
}

/// Whether git's rules apply in a folder. Of two choices, the greater one holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct GitignoreChoice {
    /// When it was made, Unix milliseconds; 0 if nobody has chosen.
    pub at_ms: u64,
    pub applies: bool,
}

/// Whether the folder's other devices let this one write. What it has changed while they did not
/// was never meant for them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Restriction {
    #[default]
    None,
    /// Its key or the member list forbids it.
    InForce,
    /// It may write again, and its changes wait for confirmation.
    Lifted,
}

/// What is needed to follow renamed directories.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renames {
    /// The hashes of the paths that are or were excluded.
    pub(super) once_excluded: BTreeSet<u64>,
    /// Oldest first.
    pub(super) repositories: Vec<Repository>,
}

/// A git repository that has come or gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Repository {
    /// The path of its `.git`.
    pub git: String,
    /// The date of its `description`.
    pub created_ns: i64,
    /// When this node has last seen it come or go, Unix milliseconds.
    pub noted_ms: u64,
}

/// Ends the alerts about the mass changes of one node whose last file changed in an interval. The times are by that
/// node's clock, in Unix milliseconds, so all members agree on them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Dismissal {
    /// The end of the interval.
    pub until_ms: u64,
    /// Its beginning.
    pub from_ms: u64,
    /// The name of the node.
    pub by: Text<LABEL_BYTES_MAX>,
}

/// What members need to agree on the end of an alert.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Alerts {
    /// The time of the last file of each mass change by its author's clock, by its `before_ms` and `by`.
    pub(super) authored_ms: BTreeMap<(u64, String), u64>,
    pub(super) dismissals: BTreeSet<Dismissal>,
}

impl Alerts {
    pub(super) fn authored_ms(&self, change: &MassChange) -> Option<u64> {
        self.authored_ms.get(&(change.before_ms, change.by.clone())).copied()
    }

    pub(super) fn is_dismissed(&self, by: &str, authored_ms: u64) -> bool {
        let mut own = self.dismissals.iter().filter(|dismissal| *dismissal.by == *by);
        own.any(|dismissal| (dismissal.from_ms..=dismissal.until_ms).contains(&authored_ms))
    }

    /// The dismissals that members are told.
    pub(super) fn recent(&self, unix_ms: u64) -> impl Iterator<Item = &Dismissal> {
        self.dismissals.iter().filter(move |known| known.until_ms.abs_diff(unix_ms) < DISMISSAL_MS)
    }
}

/// Damaged files, and the search for them. Times are Unix milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamageState {
    /// When the last scrub began.
    pub scrub_begun_ms: Option<u64>,
    /// The last path that the scrub has read; none between two scrubs.
    pub scrubbed_to: Option<String>,
    /// The files that are held because they are damaged.
    pub damaged: BTreeMap<String, Damage>,
    /// When files were repaired, newest first.
    pub repaired: Vec<(u64, String)>,
    /// When the directory was last synced, if it was joined again after the loss of its index; [`DamageState::UNTIL_LEFT`] if it is
    /// the very one that was left; otherwise 0.
    pub indexed_until_ms: u64,
}

impl DamageState {
    /// The directory has had every entry that was parked when the folder was left.
    pub const UNTIL_LEFT: u64 = u64::MAX;
}

/// A member as it was last seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    /// When it was last connected, Unix milliseconds; 0 if it is known only through a replica.
    pub last_contact_ms: u64,
    /// Why it is not syncing, while it is not.
    pub presence: Presence,
    /// Whether it has left the folder.
    pub left: bool,
    /// Whether it was last seen with version 0.2, which reported neither its backlog nor
    /// exclusions.
    pub legacy: bool,
    /// Whether it excludes paths.
    pub partial: bool,
    /// Its last known backlog.
    pub backlog: Option<u64>,
    /// [`FolderState::changes`] at that time.
    pub changes: u64,
}

impl FolderState {
    /// The state of a folder that was just added or joined.
    pub fn joining() -> FolderState {
        FolderState { adopting: true, ..FolderState::default() }
    }

    /// The intervals, in Unix milliseconds, whose first change of each path the user may still want to undo.
    pub fn protected(&self) -> Vec<(u64, u64)> {
        let mass = self.mass_changes.iter().map(|change| (change.before_ms, change.until_ms));
        let reported = self.removals.values().filter(|record| record.reported);
        mass.chain(reported.map(|record| (record.at_ms, u64::MAX))).collect()
    }
}

/// A rule of the selection whose path may have been renamed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingRename {
    pub(super) from: String,
    pub(super) to: String,
    pub(super) state: PathState,
    /// For an include, how many of its files were moved, and when the first one was. For any other
    /// rule, the first number is 1 if only contents suggest the rename.
    pub(super) moved: (usize, u64),
}
