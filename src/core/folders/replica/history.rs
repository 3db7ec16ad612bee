//! Lists the versions that a replica's log has.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use kith_mesh::NodeId;

use super::attribute_history::{AttributeHistory, NOW};
use super::cipher::KeyId;
use super::dating::Dating;
use super::log::OpenRecord;
use super::record::Condition;
use crate::history::{Fate, HistoryRecord, ListedRecord};
use crate::index::{FolderPath, Seen, is_within};

/// Only this many versions of a path are listed, the newest ones.
const OF_PATH_MAX: usize = 1_024;
/// Beyond this many versions in all, each further one displaces the oldest of its path.
const VERSIONS_MAX: usize = 1 << 20;

/// A version of a path in the log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct LoggedVersion {
    pub listed: ListedRecord,
    /// The key of its content.
    pub key: KeyId,
    /// The signers of the changes that have begun and ended it. None if a change is unvouched.
    begun_by: Option<NodeId>,
    ended_by: Option<NodeId>,
}

/// The history of some paths. Times are Unix milliseconds by the replica's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaHistory {
    pub(crate) now_ms: u64,
    pub(crate) versions: Vec<LoggedVersion>,
    pub(crate) attributes: AttributeHistory,
    dating: Dating,
    /// All records from this number on were read.
    whole_from: u64,
    /// No version that has outlasted this record is left out.
    listed_from: u64,
}

impl ReplicaHistory {
    /// The moment of its attributes that a time means.
    pub(crate) fn moment_at(&self, at_ms: u64) -> Option<u64> {
        self.dating.cut(at_ms).map(|cut| cut.numbers.end)
    }

    /// Whether it has the whole state at a time.
    pub(crate) fn covers(&self, at_ms: u64) -> bool {
        self.dating.cut(at_ms).is_some_and(|cut| {
            cut.is_certain
                && cut.numbers.start >= self.whole_from
                && cut.numbers.end > self.listed_from
        })
    }

    /// The paths whose state at a time is the work of a device that may not write any more.
    pub(crate) fn unvouched_at(
        &self,
        at_ms: u64,
        trusts: impl Fn(&NodeId) -> bool,
    ) -> impl Iterator<Item = FolderPath> {
        self.versions.chunk_by(|a, b| a.listed.path == b.listed.path).filter_map(move |versions| {
            let last = versions.iter().rfind(|one| one.listed.record.since_ms <= at_ms)?;
            let has_ended = last.listed.record.until_ms <= at_ms;
            let signer = if has_ended { last.ended_by } else { last.begun_by };
            signer.is_none_or(|id| !trusts(&id)).then(|| FolderPath::from(&*last.listed.path))
        })
    }
}

/// The versions of each path, oldest first. Numbers of records stand for their times.
#[derive(Default)]
pub(super) struct Timeline {
    paths: BTreeMap<String, VecDeque<LoggedVersion>>,
    attributes: AttributeHistory,
    count: usize,
    listed_from: u64,
}

impl Timeline {
    /// Follows the changes at and below `scope`.
    pub fn add(&mut self, scope: &str, record: &OpenRecord) {
        self.attributes.add(scope, record);
        let changes = &record.content.changes;
        let arrived =
            BTreeSet::from_iter(changes.iter().filter_map(|(_, stored)| stored.content()));
        for (path, stored) in changes.iter().filter(|(path, _)| is_within(path, scope)) {
            let versions = self.paths.entry(path.to_string()).or_default();
            let seen = Seen::of(&stored.entry);
            let exists = seen.kind.is_live() && stored.condition != Condition::Dropped;
            let available = stored.condition != Condition::Lost;
            let signer = (stored.condition != Condition::Unvouched).then_some(record.signer);
            if let Some(LoggedVersion { listed: last, key, ended_by, .. }) =
                versions.back_mut().filter(|last| last.listed.record.fate == Fate::Current)
            {
                if exists && last.record.seen == seen {
                    last.available = available;
                    *key = stored.key;
                    continue;
                }
                *ended_by = signer;
                last.record.until_ms = record.number;
                last.record.fate = match last.record.seen.kind.content() {
                    _ if exists => Fate::Replaced,
                    Some(content) if arrived.contains(&content) => Fate::Moved,
                    _ => Fate::Deleted,
                };
            }
            if exists {
                if versions.len() >= OF_PATH_MAX || self.count >= VERSIONS_MAX && versions.len() > 1
                {
                    let ended = versions.pop_front().map_or(0, |old| old.listed.record.until_ms);
                    self.listed_from = self.listed_from.max(ended);
                } else {
                    self.count += 1;
                }
                let record = HistoryRecord {
                    seen,
                    by: stored.entry.by.clone(),
                    since_ms: record.number,
                    until_ms: u64::MAX,
                    fate: Fate::Current,
                };
                versions.push_back(LoggedVersion {
                    listed: ListedRecord { path: path.clone(), record, available },
                    key: stored.key,
                    begun_by: signer,
                    ended_by: None,
                });
            }
        }
    }

    pub fn finish(mut self, dating: Dating, whole_from: u64, now_ms: u64) -> ReplicaHistory {
        let mut versions = Vec::from_iter(self.paths.into_values().flatten());
        for ListedRecord { path, record, .. } in
            versions.iter_mut().map(|version| &mut version.listed)
        {
            let end = if record.fate == Fate::Current { NOW } else { record.until_ms };
            self.attributes.add_version(path, record.since_ms..end, &record.seen);
            record.since_ms = dating.time_of(record.since_ms);
            if record.fate != Fate::Current {
                record.until_ms = dating.time_of(record.until_ms);
            }
        }
        ReplicaHistory {
            now_ms,
            versions,
            attributes: self.attributes,
            dating,
            whole_from,
            listed_from: self.listed_from,
        }
    }
}
