//! The attributes that some paths have had.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;

use super::log::OpenRecord;
use crate::attributes::Attributes;
use crate::index::is_within;

/// Of a directory, whose time changes all day, only this many states are kept: the newest ones.
const OF_PATH_MAX: usize = 1_024;

/// A moment is the number of a record, and means the state just before it.
pub(crate) const NOW: u64 = u64::MAX;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct AttributeHistory {
    pub recorder: Option<NodeId>,
    /// The changes of each path, with the numbers of their records.
    changes: BTreeMap<String, Vec<(u64, Option<Attributes>)>>,
}

impl AttributeHistory {
    /// Follows the attributes of the paths at, below and above `scope`, and of all hard links.
    pub(super) fn add(&mut self, scope: &str, OpenRecord { number, content, .. }: &OpenRecord) {
        self.recorder = content.recorder.as_ref().map(|one| one.id).or(self.recorder);
        for (path, new) in content.attributes.iter() {
            let is_linked = new.as_ref().is_some_and(|new| new.inode().is_some());
            let is_related = is_within(path, scope) || is_within(scope, path);
            if !(is_related || is_linked || self.changes.contains_key(&**path)) {
                continue;
            }
            let changes = self.changes.entry(path.to_string()).or_default();
            if changes.last().is_some_and(|(_, old)| old == new) {
                continue;
            }
            if changes.len() >= OF_PATH_MAX {
                // The loss of a time matters least.
                let is_time = |two: &[(u64, Option<Attributes>)]| {
                    two[0].1.as_ref().zip(two[1].1.as_ref()).is_some_and(|(a, b)| a.is_like(b))
                };
                changes.remove(changes.windows(2).position(is_time).map_or(0, |at| at + 1));
            }
            changes.push((*number, new.clone()));
        }
    }

    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// The attributes that a path had of its own.
    pub fn at(&self, path: &str, moment: u64) -> Option<Attributes> {
        self.changes.get(path)?.iter().rfind(|(number, _)| *number < moment)?.1.clone()
    }

    /// Each path that has ever had attributes of its own, with the last ones.
    pub fn last_of_all(&self) -> impl Iterator<Item = (&str, &Attributes)> {
        self.changes.iter().filter_map(|(path, changes)| {
            Some((&**path, changes.iter().rev().find_map(|(_, one)| one.as_ref())?))
        })
    }

    /// The paths that each inode has ever had.
    pub fn names_by_inode(&self) -> BTreeMap<u64, BTreeSet<&str>> {
        let mut names: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
        for (path, changes) in &self.changes {
            for inode in changes.iter().filter_map(|(_, one)| one.as_ref()?.inode()) {
                names.entry(inode).or_default().insert(&**path);
            }
        }
        names
    }
}
