//! Lists the versions that a replica's log has.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::cipher::KeyId;
use super::log::OpenRecord;
use super::record::Condition;
use crate::folders::history::{Fate, Listed, Record};
use crate::folders::index::{Seen, is_within};

/// Only this many versions of a path are listed, the newest ones.
const OF_PATH_MAX: usize = 1_024;
/// Beyond this many versions in all, each further one displaces the oldest of its path.
const VERSIONS_MAX: usize = 1 << 20;

/// The versions of each path, oldest first, with the keys of their contents. Times are by the replica's clock.
#[derive(Default)]
pub(super) struct Timeline {
    paths: BTreeMap<String, VecDeque<(Listed, KeyId)>>,
    count: usize,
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
                last.record.until_ms = record.at_ms;
                last.record.fate = match last.record.seen.kind.content() {
                    _ if exists => Fate::Replaced,
                    Some(content) if arrived.contains(&content) => Fate::Moved,
                    _ => Fate::Deleted,
                };
            }
            if exists {
                if versions.len() >= OF_PATH_MAX || self.count >= VERSIONS_MAX && versions.len() > 1
                {
                    versions.pop_front();
                } else {
                    self.count += 1;
                }
                let record = Record {
                    seen,
                    by: stored.entry.by.clone(),
                    since_ms: record.at_ms,
                    until_ms: u64::MAX,
                    fate: Fate::Current,
                };
                versions.push_back((Listed { path: path.clone(), record, available }, stored.key));
            }
        }
    }

    pub fn into_versions(self) -> Vec<(Listed, KeyId)> {
        self.paths.into_values().flatten().collect()
    }
}
