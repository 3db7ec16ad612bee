//! The histories of this node and its members, merged.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Included, Unbounded};

use kith_mesh::NodeId;

use super::snapshot::Snapshot;
use super::{FileVersion, FolderRefusal, LISTED_MAX, Timelines, Versions};
use crate::Holder;
use crate::browsing::search::Search;
use crate::entry::Entry;
use crate::history::{Fate, HistoryRecord, ListedRecord};
use crate::index::{FolderPath, Index, Row, Seen, is_within};
use crate::packed::PackedMap;

const VERSIONS_MAX: usize = 4 << 20;
/// Maximum number of versions that only read-only members have named. Further ones are ignored.
const UNVOUCHED_MAX: usize = 1 << 16;
/// Maximum number of versions of one path. A history keeps far fewer.
const OF_PATH_MAX: usize = 4_096;

/// Whose history a record is from.
#[derive(Clone, Copy, Debug)]
pub enum Source {
    Local,
    Member {
        id: Holder,
        /// Whether the member may change the folder. Others only supply content that someone else vouches for.
        trusted: bool,
        /// How far the member's clock is ahead of ours, milliseconds.
        ahead_ms: i64,
        /// Whether its times can be relied on.
        is_dated: bool,
    },
}

/// A version, and who has it.
#[derive(Clone, Debug)]
pub struct RestoreCandidate {
    pub record: HistoryRecord,
    /// Whether this node has recorded it. Its times are then exact for this disk.
    pub local: bool,
    /// When the first of the members had it, Unix milliseconds; 0 if unknown.
    pub first_seen_ms: u64,
    /// Whether a restore has replaced it on any member.
    pub discarded: bool,
    vouched: bool,
    here: bool,
    holders: Vec<Holder>,
}

impl RestoreCandidate {
    /// Whether it can be restored now.
    pub fn is_available(&self) -> bool {
        self.here || !self.holders.is_empty() || self.record.seen.kind.bytes() == 0
    }

    /// Whether the path is in this state now.
    pub fn is_current(&self, row: Option<&Row>) -> bool {
        row.is_some_and(|row| {
            *row.kind() == self.record.seen.kind
                && (row.seen() == self.record.seen || !row.kind().has_content())
        })
    }

    pub fn describe(&self, path: &str, number: u32) -> FileVersion {
        FileVersion {
            path: path.to_owned(),
            number,
            kind: self.record.seen.kind.clone(),
            modified_ns: self.record.seen.modified_ns,
            by: self.record.by.to_string(),
            replaced_ms: Some(self.record.until_ms),
            deleted: self.record.fate == Fate::Deleted,
            here: self.here,
            holders: self.holders.clone(),
        }
    }
}

/// The versions of each path, oldest first once the catalog is finished.
#[derive(Debug, Default)]
pub struct Catalog {
    pub paths: BTreeMap<FolderPath, Vec<RestoreCandidate>>,
    /// The time of a restore, Unix milliseconds.
    pub at_ms: u64,
    /// The paths whose current state came into this node's index after that time. Only a restore by
    /// time asks for that. The values are empty.
    pub arrived_later: PackedMap,
    /// The current files that this device does not keep. Only a listing has them.
    pub(super) elsewhere: BTreeMap<FolderPath, FileVersion>,
    /// For a restore by time, unless the time means this disk.
    pub snapshot: Option<Snapshot>,
    /// The states of the path that was asked for.
    timelines: Timelines,
    versions: usize,
    /// How many of them came from members that may only read.
    unvouched: usize,
}

impl Catalog {
    /// Precedes each page of records.
    pub fn begin(&mut self, source: Source) {
        if let Source::Member { id, trusted: true, is_dated: false, .. } = source {
            self.snapshot.iter_mut().for_each(|snapshot| snapshot.leave_out(id.device()));
        }
    }

    /// Adds a record with a checked path at or below `scope`. The local ones must come first.
    pub fn add(
        &mut self,
        scope: &str,
        source: Source,
        listed: ListedRecord,
    ) -> Result<(), FolderRefusal> {
        let kind = &listed.record.seen.kind;
        let valid = kind.is_live() && kind.content().is_none_or(|content| content.is_valid());
        if !valid {
            return Ok(());
        }
        if *listed.path == *scope {
            self.add_state(source, &listed.record);
        }
        match (&mut self.snapshot, source) {
            (Some(snapshot), Source::Local) => snapshot.add(None, 0, &listed.path, &listed.record),
            (Some(snapshot), Source::Member { id, trusted: true, ahead_ms, is_dated: true }) => {
                snapshot.add(Some(id.device()), ahead_ms, &listed.path, &listed.record)
            }
            _ => {}
        }
        self.add_one(source, listed);
        let count = self.snapshot.as_ref().map_or(0, Snapshot::len).max(self.versions);
        if count > VERSIONS_MAX { Err(FolderRefusal::TooMany) } else { Ok(()) }
    }

    /// Notes a holder's current file at a path that this device does not keep.
    pub fn add_elsewhere(
        &mut self,
        holder: Holder,
        ListedRecord { path, record, .. }: &ListedRecord,
    ) {
        if self.elsewhere.len() >= VERSIONS_MAX {
            return;
        }
        let Seen { kind, modified_ns } = record.seen.clone();
        let row =
            Row::new(Entry { kind, modified_ns, by: record.by.clone(), ..Entry::unknown() }, None);
        let new = FileVersion { here: false, ..describe_current(path, &row) };
        let known = self.elsewhere.entry((&**path).into()).or_insert_with(|| new.clone());
        if known.modified_ns < modified_ns {
            *known = new;
        }
        known.holders.extend((known.kind == record.seen.kind).then_some(holder));
    }

    fn add_state(&mut self, source: Source, record: &HistoryRecord) {
        match source {
            Source::Local => self.timelines.add(None, record.clone()),
            Source::Member { id, trusted: true, .. } => {
                self.timelines.add(Some(id), record.clone())
            }
            Source::Member { .. } => {}
        }
    }

    fn add_one(
        &mut self,
        source: Source,
        ListedRecord { path, mut record, available }: ListedRecord,
    ) {
        let Source::Member { id, trusted, ahead_ms, .. } = source else {
            if record.fate == Fate::Current {
                if record.since_ms > self.at_ms {
                    self.arrived_later.insert(&path, &[]);
                }
                return;
            }
            let candidate = RestoreCandidate {
                first_seen_ms: record.since_ms,
                discarded: record.fate == Fate::Discarded,
                record,
                local: true,
                vouched: true,
                here: available,
                holders: Vec::new(),
            };
            return self.push(&path, candidate);
        };
        if record.since_ms > 0 {
            record.since_ms = record.since_ms.saturating_sub_signed(ahead_ms);
        }
        let first_seen_ms = if trusted { record.since_ms } else { u64::MAX };
        let discarded = trusted && record.fate == Fate::Discarded;
        let mut known = false;
        for candidate in self.paths.get_mut(&*path).into_iter().flatten() {
            if available
                && candidate.record.seen.kind.is_like(&record.seen.kind)
                && !candidate.holders.contains(&id)
            {
                candidate.holders.push(id);
            }
            if candidate.record.seen == record.seen {
                candidate.vouched |= trusted;
                candidate.discarded |= discarded;
                candidate.first_seen_ms = candidate.first_seen_ms.min(first_seen_ms);
                known = true;
            }
        }
        if !known && record.fate.is_end() && (trusted || self.unvouched < UNVOUCHED_MAX) {
            self.unvouched += usize::from(!trusted);
            record.until_ms = record.until_ms.saturating_sub_signed(ahead_ms);
            let holders = Vec::from_iter(available.then_some(id));
            self.push(
                &path,
                RestoreCandidate {
                    record,
                    local: false,
                    first_seen_ms,
                    discarded,
                    vouched: trusted,
                    here: false,
                    holders,
                },
            );
        }
    }

    fn push(&mut self, path: &str, candidate: RestoreCandidate) {
        let candidates = self.paths.entry(path.into()).or_insert_with(|| Vec::with_capacity(1));
        if candidates.len() < if candidate.vouched { OF_PATH_MAX } else { OF_PATH_MAX / 2 } {
            candidates.push(candidate);
            self.versions += 1;
        }
    }

    /// Orders the versions, after all records are added.
    pub fn finish(&mut self) {
        self.paths.retain(|_, candidates| {
            candidates.retain(|candidate| candidate.vouched);
            candidates.sort_by_key(|candidate| candidate.record.until_ms);
            !candidates.is_empty()
        });
    }

    /// The paths at and below `scope` that have earlier versions, in order.
    pub(super) fn within<'a>(
        &'a self,
        scope: &'a str,
    ) -> impl Iterator<Item = (&'a FolderPath, &'a Vec<RestoreCandidate>)> {
        let later = self.paths.range::<str, _>((Included(scope), Unbounded));
        let alike = later.take_while(move |(path, _)| path.starts_with(scope));
        alike.filter(move |(path, _)| is_within(path, scope))
    }

    /// All earlier versions of a path, oldest first.
    pub(super) fn candidates(&self, path: &str) -> &[RestoreCandidate] {
        self.paths.get(path).map_or(&[], Vec::as_slice)
    }

    /// The earlier versions of a path that can be restored, newest first, with their numbers.
    pub fn numbered<'a>(
        &'a self,
        path: &str,
        row: Option<&'a Row>,
    ) -> impl Iterator<Item = (u32, &'a RestoreCandidate)> + use<'a> {
        let mut listed = BTreeSet::new();
        let candidates = self.paths.get(path).into_iter().flatten().rev();
        let distinct = candidates.filter(move |candidate| {
            let seen = &candidate.record.seen;
            candidate.is_available()
                && !candidate.is_current(row)
                && listed.insert((&seen.kind, seen.modified_ns))
        });
        (1..).zip(distinct)
    }

    /// The number under which a version is listed; 0 if it is not.
    pub fn number_of(&self, path: &str, row: Option<&Row>, version: &RestoreCandidate) -> u32 {
        let mut numbered = self.numbered(path, row);
        numbered
            .find(|(_, listed)| listed.record.seen == version.record.seen)
            .map_or(0, |(number, _)| number)
    }

    /// The listing for `folder versions`. A file without earlier versions is listed only if it was asked for by name.
    pub fn versions(&self, scope: &FolderPath, index: &Index, unasked: Vec<NodeId>) -> Versions {
        let own = Some(scope).filter(|scope| !self.paths.contains_key(*scope));
        let paths = own.into_iter().chain(self.paths.keys());
        let all = paths.flat_map(|path| self.versions_of(path, index, usize::MAX));
        let mut timelines = self.timelines.clone();
        if let Some(row) = index.get(scope) {
            let seen = row.seen();
            let by = row.entry.by;
            timelines.add(
                None,
                HistoryRecord { seen, by, since_ms: 0, until_ms: 0, fate: Fate::Current },
            );
        }
        Versions { timelines, ..first_of(all, unasked) }
    }

    /// The listing for `folder find`: each file's current version, and its last earlier one. The
    /// catalog must have only paths that the search finds.
    pub fn found(
        &self,
        scope: &str,
        search: &Search,
        index: &Index,
        unasked: Vec<NodeId>,
    ) -> Versions {
        let present = index.starting_with(scope).filter(|(path, row)| {
            is_within(path, scope) && row.kind().has_content() && search.finds(path)
        });
        let mut paths = BTreeSet::from_iter(present.take(LISTED_MAX + 1).map(|(path, _)| path));
        paths.extend(self.paths.keys().chain(self.elsewhere.keys()).cloned());
        first_of(paths.iter().flat_map(|path| self.versions_of(path, index, 1)), unasked)
    }

    /// The current version of a path, and at most so many earlier ones.
    fn versions_of(&self, path: &str, index: &Index, earlier_max: usize) -> Vec<FileVersion> {
        let row = index.get(path);
        let row = row.as_ref();
        let current = row
            .filter(|row| row.kind().has_content())
            .map(|row| describe_current(path, row))
            .or_else(|| self.elsewhere.get(path).cloned());
        let earlier =
            self.numbered(path, row).map(|(number, candidate)| candidate.describe(path, number));
        Vec::from_iter(current.into_iter().chain(earlier.take(earlier_max)))
    }
}

fn first_of(all: impl Iterator<Item = FileVersion>, unasked: Vec<NodeId>) -> Versions {
    let mut versions: Vec<FileVersion> = all.take(LISTED_MAX + 1).collect();
    let more = versions.len() > LISTED_MAX;
    versions.truncate(LISTED_MAX);
    Versions { versions, more, unasked, timelines: Timelines::default() }
}

/// The version that is on this disk.
pub fn describe_current(path: &str, row: &Row) -> FileVersion {
    let seen = row.seen();
    FileVersion {
        path: path.to_owned(),
        number: 0,
        kind: seen.kind,
        modified_ns: seen.modified_ns,
        by: if row.local_change.is_some() { String::new() } else { row.entry.by.to_string() },
        replaced_ms: None,
        deleted: false,
        here: true,
        holders: Vec::new(),
    }
}
