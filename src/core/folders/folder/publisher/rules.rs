//! What becomes of a scan's finding. In each function, the first rule that applies decides.

use super::{Publisher, is_mass_rewrite, is_step_back};
use crate::cause::Cause;
use crate::entry::{Entry, Kind};
use crate::filter::PathState;
use crate::folder::{Alerts, FolderView, Turn, Upkeep};
use crate::index::{FolderPath, Row, Seen, Stamp};
use crate::state::DamageState;

/// What a scan has seen at a path, and what was known of it.
#[derive(Clone, Copy)]
pub(in crate::folder) struct Scanned<'a> {
    pub path: &'a str,
    pub seen: &'a Seen,
    pub row: Option<&'a Row>,
    /// The stamp that the scan has compared the disk with.
    pub known: Option<Stamp>,
    /// The stamp that it has found.
    pub stamp: Option<Stamp>,
    /// The last entry of a path without a row.
    pub parked: Option<&'a Entry>,
}

/// Whether a finding is a new change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::folder) enum Triage {
    ScanAfterApply,
    ScanAgain,
    /// Another scan has reported the same.
    Repeat,
    /// At most its stamp is new.
    Restamp,
    /// It confirms a deletion, which is published with the other half of its move.
    AwaitMove,
    /// It confirms a change that has settled.
    Publish {
        is_move: bool,
    },
    /// The path leaves the index.
    Park,
    /// It is new, so [`Publisher::decide`] follows unless it is damage.
    Decide,
}

/// What becomes of a new change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::folder) enum Action {
    Skip,
    /// Scan it again, together with this path.
    ScanWith(FolderPath),
    ReportFullIndex,
    /// The disk has what the entry says, except perhaps for the date.
    Agree,
    Publish(Entry),
    /// The same, unless git is about to explain it as a part of a checkout.
    Rewrite(Entry),
    Withhold,
}

impl Publisher {
    pub fn triage(&self, change: Scanned, folder: &FolderView) -> (Triage, Cause) {
        let Scanned { path, seen, row, known, stamp, .. } = change;
        // A finding that may be out of date proves nothing, not even that all is unchanged.
        if folder.wants.is_applying(path) {
            return (Triage::ScanAfterApply, Cause::OutdatedScan);
        }
        if row.and_then(|row| row.stamp) != known {
            // A change that has settled still needs its confirmation.
            let is_repeat = !self.settling.is_ripe(path)
                && row
                    .is_some_and(|row| row.stamp == stamp && is_unchanged(path, row, seen, folder));
            let triage = if is_repeat { Triage::Repeat } else { Triage::ScanAgain };
            return (triage, Cause::OutdatedScan);
        }
        match row {
            None if !seen.kind.is_live() => (Triage::Restamp, Cause::Unchanged),
            Some(row) if is_unchanged(path, row, seen, folder) => {
                self.triage_unchanged(path, row, folder)
            }
            // The rules may have changed since the scan.
            _ => match folder.state_of(path, seen.kind == Kind::Directory) {
                PathState::Ignored => (Triage::Park, Cause::Ignored),
                PathState::Excluded => (Triage::Park, Cause::Excluded),
                PathState::OnDemand | PathState::Kept => (Triage::Decide, Cause::Saved),
            },
        }
    }

    fn triage_unchanged(&self, path: &str, row: &Row, folder: &FolderView) -> (Triage, Cause) {
        let returning = &self.settling.returning;
        if !self.settling.is_ripe(path) || row.local_change.is_none() || folder.is_held(path) {
            (Triage::Restamp, Cause::Unchanged)
        } else if !row.kind().is_live() && returning.contains(&row.entry.kind.fingerprint()) {
            (Triage::AwaitMove, Cause::Settling)
        } else {
            let is_move = returning.contains(&row.kind().fingerprint());
            (
                Triage::Publish { is_move },
                if row.kind().is_live() { Cause::Saved } else { Cause::Deleted },
            )
        }
    }

    pub fn decide(
        &self,
        change: Scanned,
        (alerts, upkeep): (&Alerts, &Upkeep),
        folder: &FolderView,
        turn: &Turn,
    ) -> (Action, Cause) {
        let Scanned { path, seen, row, .. } = change;
        // What a member's deletion has emptied is no local change. The scan may report it before
        // the deletion is reported, or after the directory is gone.
        if seen.kind == Kind::Directory {
            if upkeep.pruned.contains(path) || folder.wants.is_deleting_below(path) {
                return (Action::ScanWith(path.into()), Cause::OutdatedScan);
            }
            // A directory that is back ends its own pending deletion. No later scan would.
            let is_back = row
                .is_some_and(|row| row.entry.kind == Kind::Directory && row.local_change.is_some());
            if upkeep.will_prune(path) && !is_back {
                return (Action::Skip, Cause::Emptied);
            }
        }
        if row.is_none() && !folder.has_room() {
            return (Action::ReportFullIndex, Cause::FullIndex);
        }
        // A directory has taken the place of a file, whose deletion must be published with it.
        if let Some(file) = folder.index.file_above(path).filter(|_| seen.kind.is_live()) {
            return (Action::ScanWith(file), Cause::OutdatedScan);
        }
        match row {
            None => decide_new(
                change,
                self.unfreed.contains(path) && !folder.is_unverified(path),
                folder,
                turn,
            ),
            Some(row) => self.decide_known(change, row, alerts, folder, turn),
        }
    }

    fn decide_known(
        &self,
        Scanned { path, seen, .. }: Scanned,
        row: &Row,
        alerts: &Alerts,
        folder: &FolderView,
        turn: &Turn,
    ) -> (Action, Cause) {
        let old = &row.entry;
        let unverified = folder.is_unverified(path);
        // Undoing a change ends its hold, so this comes first. A copy may have lost its dates.
        if seen.is_as(old) || unverified && seen.kind == old.kind {
            return (Action::Agree, Cause::Undone);
        }
        // Every deletion settles, and a further edit does not release a held change.
        if folder.receive_only
            || !seen.kind.is_live()
            || row.local_change.is_some() && folder.is_held(path)
        {
            return (Action::Withhold, folder.why_held(path).unwrap_or(Cause::Settling));
        }
        // A slow copy may overwrite files long after its directory became unverified.
        let backdated = seen.modified_ns < old.modified_ns;
        if unverified && (backdated || self.suspect_until.is_some() || self.suspects.contains(path))
        {
            // The file may come from a backup or an unfinished copy. What looks like that is held.
            // Anything else is concurrent with the entry, so that both are kept.
            let looks_old = match old.kind {
                _ if old.version.supersedes(&seen.kind) => true,
                Kind::Deleted => backdated,
                _ => seen.modified_ns <= old.modified_ns || seen.kind.bytes() < old.kind.bytes(),
            };
            return if looks_old {
                (Action::Withhold, Cause::Unverified)
            } else {
                of_unknown_origin(seen, turn)
            };
        }
        let rewritten = old.kind.has_content() && !old.kind.is_like(&seen.kind);
        if rewritten && self.settling.mass && is_mass_rewrite(alerts) || is_step_back(old, seen) {
            return (Action::Withhold, Cause::Settling);
        }
        // A touched file keeps its version, so every edit replaces it. The later date then wins.
        if seen.kind == old.kind && seen.modified_ns > old.modified_ns && row.is_shared() {
            return (
                Action::Publish(Entry { modified_ns: seen.modified_ns, ..old.clone() }),
                Cause::Touched,
            );
        }
        (Action::Rewrite(turn.successor(Some(row), seen.clone())), Cause::Saved)
    }
}

/// The more is known about the past of a path, the earlier its rule comes.
fn decide_new(
    Scanned { seen, parked, .. }: Scanned,
    was_just_synced: bool,
    folder: &FolderView,
    turn: &Turn,
) -> (Action, Cause) {
    let adopting = folder.state.adopting;
    let was_left = adopting && folder.damage.indexed_until_ms() == DamageState::UNTIL_LEFT;
    let entry = match parked {
        // This is no change, so even a receive-only copy takes it.
        Some(entry) if entry.kind == seen.kind && entry.version.authors() > 0 => {
            return (Action::Publish(entry.clone()), Cause::Undone);
        }
        _ if folder.receive_only => return (Action::Withhold, Cause::ReceiveOnly),
        // A save has kept the file from being freed, and is an ordinary edit.
        Some(entry) if was_just_synced => turn.entry(&entry.version, seen.clone()),
        // The file came after this node had applied the deletion, so it is no leftover.
        Some(entry) if !entry.kind.is_live() && !adopting => {
            turn.entry(&entry.version, seen.clone())
        }
        // Deleted content that came back while the folder was left may be from a backup.
        Some(entry) if was_left && entry.version.supersedes(&seen.kind) => {
            turn.successor(None, seen.clone())
        }
        _ if parked.is_some() || adopting => return of_unknown_origin(seen, turn),
        _ => turn.successor(None, seen.clone()),
    };
    (Action::Publish(entry), Cause::Saved)
}

fn of_unknown_origin(seen: &Seen, turn: &Turn) -> (Action, Cause) {
    (Action::Publish(turn.entry_of_unknown_origin(seen.clone())), Cause::UnknownOrigin)
}

/// Whether the disk is as the row says. The dates of files and links count, except for git's logs.
fn is_unchanged(path: &str, row: &Row, seen: &Seen, folder: &FolderView) -> bool {
    *row.kind() == seen.kind
        && (!seen.kind.has_content() || row.seen() == *seen || folder.git().is_log(path))
}
