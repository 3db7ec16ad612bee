//! Lists the versions that a replica's log has.

use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;

use super::attribute_history::AttributeHistory;
use super::cipher::KeyId;
use super::dating::Dating;
use super::timeline::{Timeline, Version};
use crate::history::{Fate, HistoryRecord, ListedRecord};
use crate::index::FolderPath;

/// A version of a path in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LoggedVersion {
    pub listed: ListedRecord,
    /// The key of its content.
    pub key: KeyId,
}

/// The history of some paths. Times are Unix milliseconds by the replica's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaHistory {
    pub(crate) now_ms: u64,
    pub(crate) timeline: Timeline,
    pub(crate) attributes: AttributeHistory,
    dating: Dating,
    /// All records from this number on were read.
    whole_from: u64,
}

impl ReplicaHistory {
    pub(super) fn new(
        timeline: Timeline,
        attributes: AttributeHistory,
        dating: Dating,
        whole_from: u64,
        now_ms: u64,
    ) -> ReplicaHistory {
        ReplicaHistory { now_ms, timeline, attributes, dating, whole_from }
    }

    /// All versions by path, oldest first.
    pub(crate) fn versions(&self) -> impl Iterator<Item = LoggedVersion> {
        self.timeline.paths().flat_map(move |(path, versions)| {
            versions.into_iter().map(move |version| self.dated(&path, version))
        })
    }

    fn dated(&self, path: &str, version: Version) -> LoggedVersion {
        let (by, key) = self.timeline.origin(&version).clone();
        let record = HistoryRecord {
            seen: version.seen,
            by,
            since_ms: self.dating.time_of(version.begun.number),
            until_ms: version.ended.map_or(u64::MAX, |(end, _)| self.dating.time_of(end.number)),
            fate: version.ended.map_or(Fate::Current, |(_, fate)| fate),
        };
        let (path, available) = (Text::first_of(path), version.available);
        LoggedVersion { listed: ListedRecord { path, record, available }, key }
    }

    /// The moment of its attributes that a time means.
    pub(crate) fn moment_at(&self, at_ms: u64) -> Option<u64> {
        self.dating.cut(at_ms).map(|cut| cut.numbers.end)
    }

    /// Whether it has the whole state at a time.
    pub(crate) fn covers(&self, at_ms: u64) -> bool {
        self.dating.cut(at_ms).is_some_and(|cut| {
            cut.is_certain
                && cut.numbers.start >= self.whole_from
                && cut.numbers.end > self.timeline.listed_from
        })
    }

    /// The paths whose state at a time is the work of a device that may not write any more.
    pub(crate) fn unvouched_at(
        &self,
        at_ms: u64,
        trusts: impl Fn(&NodeId) -> bool,
    ) -> impl Iterator<Item = FolderPath> {
        self.timeline.paths().filter_map(move |(path, versions)| {
            let changes = versions.iter().flat_map(Version::changes);
            let last = changes.rev().find(|change| self.dating.time_of(change.number) <= at_ms)?;
            self.timeline.signer(last).is_none_or(|id| !trusts(id)).then(|| path.into())
        })
    }
}
