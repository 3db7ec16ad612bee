//! What the core remembers about a folder across restarts, apart from its index.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::removal::RemovalRecord;
use super::status::{MassChange, Presence};
use crate::mesh::NodeId;

/// Maximum number of remembered mass changes.
const MASS_CHANGES_MAX: usize = 1_024;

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
    /// What is known about the changes of removed nodes. It is saved separately, so that older versions can read the rest.
    #[serde(skip)]
    pub removals: BTreeMap<NodeId, RemovalRecord>,
}

/// A member as it was last seen.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberRecord {
    /// When it was last connected, Unix milliseconds.
    pub last_contact_ms: u64,
    /// Why it is not syncing, while it is not.
    pub presence: Presence,
    /// Whether it has left the folder.
    pub left: bool,
    /// Whether it runs a version that does not report its backlog.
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

    /// Adds or updates a mass change. Returns whether it is new.
    pub(super) fn record(&mut self, change: MassChange) -> bool {
        let same =
            |known: &&mut MassChange| known.before_ms == change.before_ms && known.by == change.by;
        if let Some(known) = self.mass_changes.iter_mut().rev().find(same) {
            let grown = change.deleted + change.rewritten > known.deleted + known.rewritten;
            *known = MassChange { dismissed: known.dismissed && !grown, ..change };
            return false;
        }
        if self.mass_changes.len() >= MASS_CHANGES_MAX {
            self.mass_changes.remove(0);
        }
        self.mass_changes.push(change);
        true
    }
}
