//! Lists the versions that a replica's log has.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::cipher::KeyId;
use super::dating::Dating;
use super::log::OpenRecord;
use super::record::Condition;
use crate::folders::history::{Fate, Listed, Record};
use crate::folders::index::{Seen, is_within};

/// Only this many versions of a path are listed, the newest ones.
const OF_PATH_MAX: usize = 1_024;
/// Beyond this many versions in all, each further one displaces the oldest of its path.
const VERSIONS_MAX: usize = 1 << 20;

/// The history of some paths. Times are Unix milliseconds by the replica's clock.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaHistory {
    pub(in crate::folders) now_ms: u64,
    pub(in crate::folders) versions: Vec<(Listed, KeyId)>,
    dating: Dating,
    /// All records from this number on were read.
    whole_from: u64,
    /// No version that has outlasted this record is left out.
    listed_from: u64,
}

impl ReplicaHistory {
    /// Whether it has the whole state at a time.
    pub(in crate::folders) fn covers(&self, at_ms: u64) -> bool {
        self.dating.cut(at_ms).is_some_and(|cut| {
            cut.is_certain
                && cut.numbers.start >= self.whole_from
                && cut.numbers.end > self.listed_from
        })
    }
}

/// The versions of each path, oldest first, with the keys of their contents. Numbers of
/// records stand for their times.
#[derive(Default)]
pub(super) struct Timeline {
    paths: BTreeMap<String, VecDeque<(Listed, KeyId)>>,
    count: usize,
    listed_from: u64,
}

impl Timeline {
    /// Follows the changes at and below `scope`.
    pub fn add(&mut self, scope: &str, record: &OpenRecord) {
        let changes = &record.content.changes;
        let arrived =
            BTreeSet::from_iter(changes.iter().filter_map(|(_, stored)| stored.content()));
        for (path, stored) in changes.iter().filter(|(path, _)| is_within(path, scope)) {
            let versions = self.paths.entry(path.to_string()).or_default();
            let seen = Seen::of(&stored.entry);
            let exists = seen.kind.is_live() && stored.condition != Condition::Dropped;
            let available = stored.condition != Condition::Lost;
            if let Some((last, key)) =
                versions.back_mut().filter(|(last, _)| last.record.fate == Fate::Current)
            {
                if exists && last.record.seen == seen {
                    last.available = available;
                    *key = stored.key;
                    continue;
                }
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
                    let ended = versions.pop_front().map_or(0, |(old, _)| old.record.until_ms);
                    self.listed_from = self.listed_from.max(ended);
                } else {
                    self.count += 1;
                }
                let record = Record {
                    seen,
                    by: stored.entry.by.clone(),
                    since_ms: record.number,
                    until_ms: u64::MAX,
                    fate: Fate::Current,
                };
                versions.push_back((Listed { path: path.clone(), record, available }, stored.key));
            }
        }
    }

    pub fn finish(self, dating: Dating, whole_from: u64, now_ms: u64) -> ReplicaHistory {
        let mut versions = Vec::from_iter(self.paths.into_values().flatten());
        for (Listed { record, .. }, _) in &mut versions {
            record.since_ms = dating.time_of(record.since_ms);
            if record.fate != Fate::Current {
                record.until_ms = dating.time_of(record.until_ms);
            }
        }
        ReplicaHistory { now_ms, versions, dating, whole_from, listed_from: self.listed_from }
    }
}
