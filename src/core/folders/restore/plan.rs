//! Chooses the versions that a restore brings back. A plan never removes anything.

use std::collections::{BTreeMap, BTreeSet};

use itertools::{Either, EitherOrBoth, Itertools};

use super::catalog::{Catalog, RestoreCandidate, describe_current};
use super::snapshot::Then;
use super::{
    FileVersion, FolderRefusal, LISTED_MAX, PathSet, RestoreOptions, RestoreReport, Select,
};
use crate::entry::Kind;
use crate::history::Fate;
use crate::index::{FolderPath, Index, Row, is_within};
use crate::status::PATHS_SHOWN;

const UNVOUCHED: &str =
    "a removed device had changed it by then; choose an earlier time, or a version by its number";

/// The versions to bring back.
#[derive(Debug)]
pub struct RestorePlan {
    pub items: BTreeMap<FolderPath, FileVersion>,
    /// The files whose version of the requested time is still on its way to this node.
    pub absent: BTreeSet<FolderPath>,
    /// The length of the part of each path that `--to` replaces.
    prefix: usize,
}

impl RestorePlan {
    /// A plan without items for a restore of `scope`.
    pub fn empty(catalog: &Catalog, index: &Index, scope: &str) -> RestorePlan {
        let prefix = match scope.rfind('/') {
            _ if !scope.is_empty() && !is_file(catalog, index, scope) => scope.len() + 1,
            slash => slash.map_or(0, |slash| slash + 1),
        };
        RestorePlan { items: BTreeMap::new(), absent: BTreeSet::new(), prefix }
    }

    /// Where a path goes in the target directory.
    pub fn relative<'a>(&self, path: &'a str) -> &'a str {
        path.get(self.prefix..).unwrap_or_default()
    }
}

/// A plan, and what is not in it.
pub struct Planned {
    pub plan: RestorePlan,
    pub report: RestoreReport,
    /// The paths that a removed node has changed, and that are as before already.
    pub undone: BTreeSet<FolderPath>,
}

impl RestoreReport {
    pub(crate) fn restored(&mut self, version: FileVersion, replaced: bool) {
        self.replaced += u64::from(replaced);
        if !version.kind.is_live() {
            self.deleted += 1;
            if self.deleted_paths.len() < LISTED_MAX {
                self.deleted_paths.push(version.path);
            }
            return;
        }
        self.restored += 1;
        self.bytes += version.kind.bytes();
        if self.files.len() < LISTED_MAX {
            self.files.push(version);
        }
    }

    pub(crate) fn edited(&mut self, path: &str) {
        self.edited += 1;
        if self.edited_paths.len() < LISTED_MAX {
            self.edited_paths.push(path.to_owned());
        }
    }

    pub(crate) fn failed(&mut self, path: &str, why: &str) {
        self.failed += 1;
        if self.failures.len() < PATHS_SHOWN {
            self.failures.push((path.to_owned(), why.to_owned()));
        }
    }
}

/// What a path should be restored to.
pub(super) enum Choice<'a> {
    /// There is nothing to bring back.
    Nothing,
    /// What is there now.
    Current,
    Exact(&'a RestoreCandidate),
    /// An older version, in place of one that nobody has.
    Older(&'a RestoreCandidate),
    /// Nobody who is connected has the version.
    Unavailable,
    /// The version is current on other devices.
    Absent,
    /// Only the user can say whether the change of a removed device counts.
    Unvouched,
}

/// Adds the restore of `scope`, which is one of `all`, to a plan. `tracked_since_ms`: since when
/// this node has a history.
pub fn add_to_plan(
    Planned { plan, report, .. }: &mut Planned,
    catalog: &Catalog,
    index: &Index,
    (scope, all): (&FolderPath, &PathSet),
    options: &RestoreOptions,
    tracked_since_ms: u64,
) -> Result<(), FolderRefusal> {
    let is_named_file = |path: &str| all.names_inner(path) && is_file(catalog, index, path);
    let is_file = is_file(catalog, index, scope);
    let paths = match is_file {
        true => Either::Left(std::iter::once((scope.clone(), index.get(scope)))),
        false => Either::Right(paths_below(catalog, index, scope)),
    };
    let count = |plan: &RestorePlan, report: &RestoreReport| {
        (plan.items.len(), plan.absent.len(), report.unchanged, report.failed)
    };
    let count_before = count(plan, report);
    // The target directory of a copy stands for the topmost directory.
    let is_target = options.to.is_some() && plan.relative(scope).is_empty();
    for (path, row) in paths {
        let (path, row) = (&path, row.as_ref());
        let choice = match options.select {
            Select::At(at_ms) => {
                choose_at(catalog, path, row, (at_ms, tracked_since_ms), options.to.is_some())
            }
            Select::Undo(since_ms) => replaced_since(catalog.candidates(path), since_ms),
            // This is planned by `Planned::add_undo`.
            Select::BeforeRemoval => Choice::Nothing,
            Select::Previous if is_file || is_named_file(path) => previous(catalog, path, row),
            Select::Previous => choose_deleted(catalog, index, path, row),
            Select::Id(id) if row.is_some_and(|row| row.seen().id() == id) => Choice::Current,
            Select::Id(id) => {
                let mut versions = catalog.numbered(path, row).filter(|_| is_file);
                let found = versions.find(|(_, version)| version.record.seen.id() == id);
                Choice::Exact(found.ok_or(FolderRefusal::NoSuchId)?.1)
            }
            Select::Number(_) if !is_file => return Err(FolderRefusal::NumberOfDirectory),
            Select::Number(0) if row.is_some_and(|row| row.kind().has_content()) => Choice::Current,
            Select::Number(wanted) => {
                let found = catalog.numbered(path, row).find(|(number, _)| *number == wanted);
                Choice::Exact(found.ok_or(FolderRefusal::NoSuchNumber(wanted))?.1)
            }
        };
        report.approximate += u64::from(matches!(choice, Choice::Older(_)));
        let version = match choice {
            Choice::Nothing => continue,
            Choice::Unavailable => {
                report.failed(path, "no connected member has this version");
                continue;
            }
            Choice::Absent => {
                plan.absent.insert(path.clone());
                continue;
            }
            Choice::Unvouched => {
                report.failed(path, UNVOUCHED);
                continue;
            }
            Choice::Exact(candidate) | Choice::Older(candidate) if !candidate.is_current(row) => {
                Some(candidate.describe(path, catalog.number_of(path, row, candidate)))
            }
            _ => row.filter(|_| options.to.is_some()).map(|row| describe_current(path, row)),
        };
        match version {
            // A directory that is being restored is never replaced by a file that once had its name.
            Some(version)
                if !is_file && path == scope && (version.kind != Kind::Directory || is_target) => {}
            Some(version) => drop(plan.items.insert(path.clone(), version)),
            None => report.unchanged += 1,
        }
    }
    // The restore that is undone may have replaced nothing at this path.
    if count(plan, report) == count_before && !matches!(options.select, Select::Undo(_)) {
        let mut last = catalog.within(scope).filter_map(|(_, candidates)| candidates.last());
        return Err(if matches!(options.select, Select::At(_)) {
            FolderRefusal::NothingAtThatTime
        } else if !is_file
            && !scope.is_empty()
            && !index.has_below(scope)
            && last.any(|one| one.record.fate == Fate::Moved)
        {
            FolderRefusal::OnlyMoved
        } else {
            FolderRefusal::NoVersion
        });
    }
    Ok(())
}

/// What a path was at a time. `is_copy`: whether the result is wanted outside the folder.
pub(super) fn choose_at<'a>(
    catalog: &'a Catalog,
    path: &str,
    row: Option<&Row>,
    (at_ms, tracked_since_ms): (u64, u64),
    is_copy: bool,
) -> Choice<'a> {
    let candidates = catalog.candidates(path);
    let is_later = catalog.arrived_later.get(path).is_some();
    elsewhere(catalog, path, candidates, row, at_ms >= tracked_since_ms)
        // The folder itself gets that version by syncing.
        .filter(|choice| is_copy || !matches!(choice, Choice::Absent))
        .unwrap_or_else(|| at(candidates, row, is_later, at_ms, tracked_since_ms))
}

/// What a path gets back when the deleted files of a directory above it are restored.
pub(super) fn choose_deleted<'a>(
    catalog: &'a Catalog,
    index: &Index,
    path: &str,
    row: Option<&Row>,
) -> Choice<'a> {
    match is_resolved(path, index) {
        true => Choice::Nothing,
        false => deleted(catalog.candidates(path), row),
    }
}

/// Whether a path names a file. If it has been both a file and a directory, its latest use decides.
fn is_file(catalog: &Catalog, index: &Index, path: &str) -> bool {
    if index.get(path).is_some_and(|row| row.kind().has_content()) {
        return true;
    }
    let own = catalog
        .paths
        .get(path)
        .into_iter()
        .flatten()
        .filter(|candidate| candidate.record.seen.kind.has_content());
    let below = catalog
        .within(path)
        .filter(|(other, _)| ***other != *path)
        .flat_map(|(_, candidates)| candidates);
    let latest = |candidate: &RestoreCandidate| candidate.record.until_ms;
    !path.is_empty() && !index.has_below(path) && own.map(latest).max() > below.map(latest).max()
}

/// All paths that exist or have a history, in order, with their rows.
pub(super) fn paths_below<'a>(
    catalog: &'a Catalog,
    index: &'a Index,
    scope: &'a str,
) -> impl Iterator<Item = (FolderPath, Option<Row>)> {
    let rows = index.starting_with(scope).filter(move |(path, _)| is_within(path, scope));
    let earlier = catalog.within(scope).map(|(path, _)| path.clone());
    let elsewhere = catalog.snapshot.iter().flat_map(|snapshot| snapshot.paths_within(scope));
    let all = rows.merge_join_by(earlier.merge(elsewhere).dedup(), |(own, _), path| own.cmp(path));
    all.filter_map(|found| match found {
        EitherOrBoth::Both((path, row), _) => Some((path, Some(row))),
        EitherOrBoth::Left((path, row)) => row.kind().is_live().then_some((path, Some(row))),
        EitherOrBoth::Right(path) => Some((path, None)),
    })
}

/// The newest earlier version of a file, preferably one with other content.
fn previous<'a>(catalog: &'a Catalog, path: &str, row: Option<&'a Row>) -> Choice<'a> {
    let versions = || {
        catalog
            .numbered(path, row)
            .map(|(_, candidate)| candidate)
            .filter(|candidate| candidate.record.seen.kind.has_content())
    };
    let other = versions()
        .find(|candidate| row.is_none_or(|row| !row.kind().is_like(&candidate.record.seen.kind)));
    other.or_else(|| versions().next()).map_or(Choice::Nothing, Choice::Exact)
}

/// The first version that a restore has replaced on this disk after a time.
fn replaced_since(candidates: &[RestoreCandidate], since_ms: u64) -> Choice<'_> {
    let position = candidates.iter().position(|RestoreCandidate { local, record, .. }| {
        *local && record.fate == Fate::Discarded && record.until_ms > since_ms
    });
    position.map_or(Choice::Nothing, |position| available(candidates, position))
}

/// Whether a path is that of a conflict copy whose file is there. Deleting such a copy is how a
/// conflict is resolved, so it returns only if it is named.
fn is_resolved(path: &str, index: &Index) -> bool {
    let winner = crate::winner_of(path).and_then(|winner| index.get(&winner));
    winner.is_some_and(|row| row.kind().has_content())
}

/// The last version of a path, if it was deleted and not moved.
fn deleted<'a>(candidates: &'a [RestoreCandidate], row: Option<&Row>) -> Choice<'a> {
    let last = candidates
        .iter()
        .rposition(|candidate| candidate.local)
        .or(candidates.len().checked_sub(1));
    match last.filter(|_| row.is_none_or(|row| !row.kind().is_live())) {
        Some(last) if candidates[last].record.fate != Fate::Moved => available(candidates, last),
        _ => Choice::Nothing,
    }
}

/// The state of a path at a time, if other devices know it better than this node.
fn elsewhere<'a>(
    catalog: &Catalog,
    path: &str,
    candidates: &'a [RestoreCandidate],
    row: Option<&Row>,
    is_tracked: bool,
) -> Option<Choice<'a>> {
    let snapshot = catalog.snapshot.as_ref()?;
    let then = snapshot.of(path);
    let mut own = candidates.iter().filter(|one| one.local).map(|one| &one.record);
    let has_come_here = match then {
        Then::Was(seen) => {
            row.is_some_and(|row| seen.is(&row.seen())) || own.any(|one| seen.is(&one.seen))
        }
        _ => row.is_none_or(|row| !row.kind().is_live()) || own.any(|one| one.fate.left_nothing()),
    };
    if is_tracked && !has_come_here && snapshot.is_unvouched(path, &then) {
        return Some(Choice::Unvouched);
    }
    match then {
        Then::AsHere => None,
        // It may have arrived here since this node's history was read.
        Then::Later
            if is_tracked
                && candidates.is_empty()
                && row.is_some_and(|row| row.kind().content().is_some()) =>
        {
            Some(Choice::Nothing)
        }
        Then::Unrecorded | Then::Later => {
            (snapshot.is_on_replica() && !is_tracked).then_some(Choice::Nothing)
        }
        Then::Deleted => Some(Choice::Nothing),
        Then::Was(seen) if row.is_some_and(|row| seen.is(&row.seen())) => Some(Choice::Current),
        Then::Was(seen) => {
            let position = candidates.iter().rposition(|one| seen.is(&one.record.seen));
            let is_absent = seen.has_content() && row.is_none_or(|row| !seen.is_like(row.kind()));
            position.map(|at| available(candidates, at)).or(is_absent.then_some(Choice::Absent))
        }
    }
}

/// The state of a path at a time. This node's own records decide for the time that they cover. `is_later`: whether
/// the row got its state after that time.
fn at<'a>(
    candidates: &'a [RestoreCandidate],
    row: Option<&Row>,
    is_later: bool,
    at_ms: u64,
    tracked_since_ms: u64,
) -> Choice<'a> {
    let tracked = at_ms >= tracked_since_ms;
    let timeline =
        || candidates.iter().enumerate().filter(|(_, candidate)| candidate.local || !tracked);
    let before = timeline().rfind(|(_, candidate)| candidate.record.until_ms <= at_ms);
    let existed = before.filter(|(_, candidate)| !candidate.record.fate.left_nothing());
    // A record without a duration only stores what a conflict's resolution has discarded. The next
    // scan records since when that was there.
    let mut lasting = timeline().filter(|(_, one)| one.record.since_ms != one.record.until_ms);
    let Some((position, next)) = lasting.find(|(_, candidate)| candidate.record.until_ms > at_ms)
    else {
        let was_there = |row: &Row| {
            let predates = !tracked && row.seen().modified_ns / 1_000_000 <= at_ms.cast_signed();
            row.kind().is_live() && (!is_later || existed.is_some() || predates)
        };
        return if row.is_some_and(was_there) { Choice::Current } else { Choice::Nothing };
    };
    // Before any record begins, only the date of a file tells whether it existed.
    let predates = !tracked
        && before.is_none()
        && next.record.seen.modified_ns / 1_000_000 <= at_ms.cast_signed();
    if next.record.since_ms <= at_ms || predates {
        return available(candidates, position);
    }
    match existed.map(|(position, _)| available(candidates, position)) {
        Some(Choice::Exact(older)) => Choice::Older(older),
        choice => choice.unwrap_or(Choice::Nothing),
    }
}

/// The version at this position, or else the newest older one that somebody has.
fn available(candidates: &[RestoreCandidate], position: usize) -> Choice<'_> {
    if candidates[position].is_available() {
        return Choice::Exact(&candidates[position]);
    }
    candidates[..position]
        .iter()
        .rfind(|older| older.is_available())
        .map_or(Choice::Unavailable, Choice::Older)
}
