//! Plans the undo of what removed nodes have changed after their removal.

use super::FileVersion;
use super::catalog::{Catalog, RestoreCandidate, describe_current};
use super::plan::Planned;
use crate::entry::Kind;
use crate::history::Fate;
use crate::index::{FolderPath, Row, Seen};
use crate::removal::Removed;

/// A path that is as a removed node has left it.
pub struct LateChange<'a> {
    pub path: &'a FolderPath,
    pub row: Row,
    pub removed: &'a Removed,
    /// Whether its version shows that the path was used before that.
    pub has_past: bool,
}

/// What was at a path before.
enum Before<'a> {
    Version(&'a RestoreCandidate),
    Nothing,
    Unknown,
}

impl Planned {
    /// Adds the undo of a change. `is_complete`: whether the catalog has the history of every
    /// member. `exports`: whether the files go to another directory.
    pub fn add_undo(
        &mut self,
        change: &LateChange,
        catalog: &Catalog,
        (is_complete, exports): (bool, bool),
        unix_ms: u64,
    ) {
        let LateChange { path, row, .. } = change;
        let version = match before(change, catalog, is_complete) {
            Before::Version(earlier) if earlier.is_current(Some(row)) => None,
            Before::Version(earlier) if earlier.is_available() => {
                Some(earlier.describe(path, catalog.number_of(path, Some(row), earlier)))
            }
            Before::Version(_) | Before::Unknown => {
                return self.report.failed(path, "no connected member has the earlier version");
            }
            Before::Nothing => (row.kind().is_live() && !exports).then(|| FileVersion {
                kind: Kind::Deleted,
                modified_ns: Seen::deleted(unix_ms).modified_ns,
                ..describe_current(path, row)
            }),
        };
        match version {
            Some(version) => drop(self.plan.items.insert((*path).clone(), version)),
            None => {
                self.report.unchanged += 1;
                self.undone.insert((*path).clone());
            }
        }
    }
}

/// Whether a removed node wrote this version after its removal.
fn is_late(candidate: &RestoreCandidate, removed: &Removed) -> bool {
    removed.is_named(&candidate.record.by) && candidate.first_seen_ms > removed.removal.at_ms
}

/// Whether only edits lead from a late version of a removed node to the `current` file, which may thus still contain
/// its change. `versions` are the earlier ones, oldest first. A version vector cannot tell, because an undo also
/// descends from what it undoes.
pub fn is_edit_of_late_change(
    current: &Kind,
    versions: &[RestoreCandidate],
    removed: &Removed,
) -> bool {
    let Some(last) = versions.iter().rposition(|version| is_late(version, removed)) else {
        return false;
    };
    let is_as_before = versions.iter().any(|version| {
        version.first_seen_ms <= removed.removal.at_ms && version.record.seen.kind.is_like(current)
    });
    current.has_content()
        && !is_as_before
        && !versions[last].discarded
        && versions[last..].iter().all(|version| version.record.fate == Fate::Replaced)
}

/// The last state that is not the work of the removed node after its removal.
fn before<'a>(change: &LateChange, catalog: &'a Catalog, is_complete: bool) -> Before<'a> {
    let at_ms = change.removed.removal.at_ms;
    let candidates = catalog.paths.get(change.path).map_or(&[][..], Vec::as_slice);
    let others = candidates.iter().filter(|candidate| !is_late(candidate, change.removed));
    match others.max_by_key(|candidate| candidate.record.since_ms) {
        Some(last) if last.record.fate.left_nothing() && last.record.until_ms <= at_ms => {
            Before::Nothing
        }
        Some(last) => Before::Version(last),
        // A member that was not asked may have the file as the node had written it before its removal.
        None if !change.has_past && (is_complete || !change.row.kind().is_live()) => {
            Before::Nothing
        }
        // Every deletion has a past, even that of a file which the node had created itself.
        None if !change.row.kind().is_live() && (is_complete || !candidates.is_empty()) => {
            Before::Nothing
        }
        None => Before::Unknown,
    }
}
