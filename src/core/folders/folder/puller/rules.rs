//! What becomes of a member's change. In each function, the first rule that applies decides.

use kith_mesh::NodeId;

use super::Puller;
use crate::Holder;
use crate::cause::Cause;
use crate::entry::{Entry, Verdict};
use crate::filter::PathState;
use crate::folder::wants::{Origin, Want};
use crate::folder::{FolderView, Publisher, Turn};
use crate::git::Class;
use crate::history::Fate;
use crate::index::{FolderPath, Row, Seen, join};
use crate::member::Untaken;

/// An entry that a holder has sent.
#[derive(Clone, Copy)]
pub(in crate::folder) struct Offer<'a> {
    pub path: &'a str,
    pub entry: &'a Entry,
    pub from: Holder,
    /// Whether the holder may change the folder.
    pub is_trusted: bool,
    /// Whether the user has asked for the files that only this read-only copy has.
    pub is_invited: bool,
}

/// What becomes of an [`Offer`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::folder) enum Response {
    Nothing,
    /// Keep the file, which the holder has lost to a deletion.
    Resist,
    /// Ignore the entry. With a value, this device lacks a file because of that.
    Refuse(Option<Untaken>),
    ReportFullIndex,
    Want,
}

/// How a want begins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::folder) enum Start {
    Drop,
    /// Publish the local file again instead.
    Overrule,
    /// Publish this entry for the local file instead, so that it keeps its date.
    KeepDate(Entry),
    Fail,
    /// Try again later. This counts as no failure of a restore.
    Wait,
    /// This file is in the place of a directory above the path.
    BelowFile(FolderPath),
    AtDirectory,
    Proceed,
}

/// Why an entry is not even compared with the index; none if it is.
pub(in crate::folder) fn decline(
    folder: &FolderView,
    path: &str,
    entry: &Entry,
) -> Option<(Untaken, Cause)> {
    match folder.state_for(path, entry) {
        PathState::Kept => None,
        PathState::OnDemand => Some((Untaken::Unselected, Cause::OnDemand)),
        PathState::Excluded => Some((Untaken::Unselected, Cause::Excluded)),
        PathState::Ignored => Some((Untaken::Ignored, Cause::Ignored)),
    }
}

/// `verdict`: how the entry compares with the index.
pub(in crate::folder) fn respond(
    folder: &FolderView,
    offer: Offer,
    verdict: Verdict,
) -> (Response, Cause) {
    let Offer { path, entry, from, is_trusted, is_invited } = offer;
    let conflict = match verdict {
        Verdict::Same => return (Response::Nothing, Cause::Unchanged),
        Verdict::Keep => return (Response::Nothing, Cause::Superseded),
        Verdict::Take { conflict } => conflict,
    };
    // The right to change the folder is checked before anything is spent on the entry.
    let row = folder.index.get(path);
    if !is_trusted {
        let is_passed_on = from.member().is_some_and(|id| !is_made_by(folder, &id, entry));
        let is_here =
            row.as_ref().is_some_and(|row| row.local_change.is_none() && row.kind().has_content());
        if !entry.kind.has_content() && !folder.receive_only && is_passed_on && is_here {
            return (Response::Resist, Cause::ReadOnlySender);
        }
        let why = why_refused(folder, &from.device(), path, entry);
        if !is_invited || why != Some(Untaken::Orphan) {
            return (Response::Refuse(why), Cause::ReadOnlySender);
        }
    }
    match row {
        None if folder.is_collected(entry) => (Response::Nothing, Cause::Superseded),
        None if !folder.has_room() => (Response::ReportFullIndex, Cause::FullIndex),
        _ if conflict => (Response::Want, Cause::Conflict),
        _ if entry.kind.is_live() => (Response::Want, Cause::Newer),
        _ => (Response::Want, Cause::DeletedElsewhere),
    }
}

impl Puller {
    /// `is_export`: whether a restore writes the file outside the folder.
    pub(in crate::folder) fn start(
        &self,
        (path, want): (&str, &Want),
        is_export: bool,
        publisher: &Publisher,
        folder: &FolderView,
        turn: &Turn,
    ) -> (Start, Cause) {
        let kind = &want.entry.kind;
        let remote = want.origin == Origin::Remote;
        // First, whether the change is still wanted, so that no needless one waits or fails.
        if is_obsolete(folder, path) || want.origin == Origin::Aside {
            return (Start::Drop, Cause::Superseded);
        }
        if folder.index.get(path).is_some_and(|row| {
            has_come_back(folder, &row, want, turn) || would_be_emptied(folder, &row, want)
        }) {
            return (Start::Overrule, Cause::Superseded);
        }
        let original = folder
            .index
            .get(path)
            .filter(|row| remote && !folder.receive_only && row.local_change.is_none());
        if let Some(entry) = original.and_then(|row| row.entry.above_copy(&want.entry)) {
            return (Start::KeepDate(entry), Cause::Superseded);
        }
        // On demand, a path may have been wanted only because a local file was in its way.
        if remote && let Some((_, cause)) = decline(folder, path, &want.entry) {
            return (Start::Drop, cause);
        }
        // Then whether the index tells the truth about the disk, and last what it has in the way.
        if is_export {
            (Start::Proceed, Cause::Applying)
        } else if folder.is_unmounted(path) {
            (Start::Fail, Cause::Unmounted)
        } else if remote && folder.is_unmergeable(path, &want.entry) {
            (Start::Fail, Cause::Unmergeable)
        } else if folder.schedule.is_unread(path) {
            (Start::Wait, Cause::Hashing)
        } else if self.awaits_new_path(path, folder.index) {
            (Start::Wait, Cause::AwaitsNewPath)
        } else if remote && is_being_superseded(folder, path, &want.entry) {
            (Start::Wait, Cause::PendingDeletion)
        } else if remote && publisher.is_settling_edit(path, folder) {
            (Start::Wait, Cause::Settling)
        } else if kind.is_live()
            && let Some(file) = folder.index.file_above(path)
        {
            (Start::BelowFile(file), Cause::BelowFile)
        } else if kind.has_content() && folder.index.has_below(path) {
            (Start::AtDirectory, Cause::AtDirectory)
        } else {
            (Start::Proceed, Cause::Applying)
        }
    }
}

/// What a newer entry of a read-only copy is; none if this device lacks no file without it.
fn why_refused(folder: &FolderView, id: &NodeId, path: &str, entry: &Entry) -> Option<Untaken> {
    let is_here = folder.index.get(path).is_some_and(|row| row.entry.kind.is_like(&entry.kind));
    let why = if is_made_by(folder, id, entry) { Untaken::Ignored } else { Untaken::Orphan };
    (entry.kind.has_content() && !is_here).then_some(why)
}

/// Whether a read-only copy has made a change itself, before it learned that it may only read.
fn is_made_by(folder: &FolderView, id: &NodeId, entry: &Entry) -> bool {
    entry.version.is_by(id) == Some(true) && entry.version.latest() >= folder.state.tracked_since_ms
}

/// Whether a want is what `git gc` does to an object or to the record of a linked work tree, and this
/// node could undo it.
pub(in crate::folder) fn is_collection(folder: &FolderView, path: &str, want: &Want) -> bool {
    let Some(file) = folder.git().file(path).filter(|_| !want.entry.kind.is_live()) else {
        return false;
    };
    if file.record.is_none() && !matches!(file.class, Class::Object | Class::Table) {
        return false;
    }
    // A repository that is renamed or deleted loses its `config` before its other files.
    let config = join(file.outermost(), "config");
    want.origin == Origin::Remote
        && !folder.receive_only
        && folder.index.get(path).is_some_and(|row| row.local_change.is_none())
        && folder.wants.get(&config).is_none_or(|want| want.entry.kind.is_live())
        && folder.index.get(&config).is_some_and(|row| row.kind().is_live())
}

/// Whether a member's empty file would displace a written one.
fn would_be_emptied(folder: &FolderView, row: &Row, want: &Want) -> bool {
    want.origin == Origin::Remote
        && !folder.receive_only
        && row.local_change.is_none()
        && want.entry.yields_to(&row.entry)
}

/// Whether a file came back after this node had deleted it. The node has lost its index since, but
/// its directory was synced until after the deletion, so the file is no leftover.
fn has_come_back(
    folder: &FolderView,
    row: &Row,
    Want { entry, origin, .. }: &Want,
    turn: &Turn,
) -> bool {
    let deleted_ms = u64::try_from(entry.modified_ns / 1_000_000).unwrap_or(u64::MAX);
    *origin == Origin::Remote
        && !entry.kind.is_live()
        && deleted_ms < folder.damage.indexed_until_ms()
        && entry.by == *turn.label
        && !folder.receive_only
        && row.local_change.is_none()
        && row.entry.version.is_of_unknown_origin(&row.entry.kind)
}

/// Whether an entry is a touched or a joining member's copy of a file whose deletion is about to
/// be published.
fn is_being_superseded(folder: &FolderView, path: &str, entry: &Entry) -> bool {
    let is_deleted = |row: Row| {
        !row.kind().is_live()
            && row.entry.kind.is_like(&entry.kind)
            && entry.version <= row.entry.version.with_fingerprint(&entry.kind)
    };
    entry.kind.has_content()
        && folder.index.get(path).is_some_and(is_deleted)
        && !folder.is_held(path)
}

/// Whether the index has overtaken the want of a path.
pub(in crate::folder) fn is_obsolete(folder: &FolderView, path: &str) -> bool {
    folder.wants.get(path).is_none_or(|want| match want.origin {
        Origin::Remote => !matches!(folder.judge(path, &want.entry), Verdict::Take { .. }),
        Origin::Revert => folder
            .index
            .get(path)
            .is_none_or(|row| row.local_change.is_none() || row.entry != want.entry),
        Origin::Date => folder
            .index
            .get(path)
            .is_none_or(|row| row.local_change.is_some() || row.entry != want.entry),
        Origin::Aside | Origin::Restore(_) => false,
    })
}

/// What a restore makes of a row.
pub(in crate::folder) fn restored_row(
    folder: &FolderView,
    old: Option<&Row>,
    seen: Seen,
    turn: &Turn,
) -> Row {
    match old {
        Some(old) if seen.is_as(&old.entry) => Row::new(old.entry.clone(), None),
        _ if folder.receive_only => {
            let entry = old.map_or_else(Entry::unknown, |old| old.entry.clone());
            Row { entry, stamp: None, local_change: Some(Box::new(seen)) }
        }
        _ => Row::new(turn.successor(old, seen), None),
    }
}

/// Where the file goes that `new` replaces: beside it, or into the history.
pub(in crate::folder) fn fate_of_old(
    folder: &FolderView,
    path: &FolderPath,
    new: &Row,
    turn: &Turn,
) -> (Option<(FolderPath, Row)>, Fate) {
    let plain = if new.kind().is_live() { Fate::Replaced } else { Fate::Deleted };
    let Some((want, old)) = folder.wants.get(path).zip(folder.index.get(path)) else {
        return (None, plain);
    };
    let differs = old.kind().has_content() && !old.kind().is_like(new.kind());
    let lost = match want.origin {
        Origin::Revert | Origin::Restore(_) if new.kind().is_live() => {
            return (None, Fate::Discarded);
        }
        Origin::Revert | Origin::Restore(_) | Origin::Date => false,
        Origin::Remote if folder.damage.has(path) => false,
        Origin::Aside => true,
        Origin::Remote if old.local_change.is_some() => true,
        Origin::Remote => {
            (!folder.receive_only || folder.may_be_ignored(&old.entry))
                && folder.judge(path, &want.entry) == Verdict::Take { conflict: true }
        }
    };
    match (lost && differs).then(|| folder.place_beside(path, &old, turn)) {
        // The history must show that nothing is at the path afterwards.
        Some((Some(keep), _)) if !new.kind().is_live() => (Some(keep), Fate::Moved),
        Some((None, _)) if !new.kind().is_live() => (None, Fate::Deleted),
        Some(kept) => kept,
        None => (None, plain),
    }
}
