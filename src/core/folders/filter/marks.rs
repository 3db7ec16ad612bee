//! How ignored, withheld and excluded paths, the directories above them, and directories with replaced rules are recognised under
//! another name.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use serde::{Deserialize, Serialize};

use crate::index::is_within;

/// A path keeps its marks from this many looks, because a scan may see its new file before it sees where the old one went.
const LOOKS_KEPT: usize = 2;

/// What stays the same when a file or directory is moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Mark {
    /// The inode number and the creation time. No other file ever has both.
    Identity(u64, i64),
    /// Marks a directory on a disk that keeps no identity: a hash of the name, the size and the date of one of its entries.
    Entry(u64),
    /// Marks a file on such a disk: a hash of its size and date, and one of its first bytes if they are known.
    Content(u64, Option<u64>),
}

impl Mark {
    /// A directory is marked by up to this many entries, so that it is still recognised after some have changed.
    pub const ENTRIES_MAX: usize = 16;

    pub fn is_entry(&self) -> bool {
        matches!(self, Mark::Entry(_))
    }

    /// Whether both may be marks of the same thing.
    fn matches(self, other: Mark) -> bool {
        match (self, other) {
            (Mark::Content(a, None), Mark::Content(b, _))
            | (Mark::Content(a, _), Mark::Content(b, None)) => a == b,
            _ => self == other,
        }
    }

    /// The first and the last mark that may match this one.
    fn bounds(self) -> (Mark, Mark) {
        match self {
            Mark::Content(hash, _) => {
                (Mark::Content(hash, None), Mark::Content(hash, Some(u64::MAX)))
            }
            _ => (self, self),
        }
    }
}

type ByPath = BTreeMap<String, Vec<Mark>>;

/// Marks and their paths. Copies and hard links share a mark.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "ByPath", into = "ByPath")]
pub struct Marks {
    by_path: ByPath,
    by_mark: BTreeSet<(Mark, String)>,
}

impl From<ByPath> for Marks {
    fn from(by_path: ByPath) -> Marks {
        let pairs =
            by_path.iter().flat_map(|(path, marks)| marks.iter().map(|mark| (*mark, path.clone())));
        Marks { by_mark: pairs.collect(), by_path }
    }
}

impl From<Marks> for ByPath {
    fn from(marks: Marks) -> ByPath {
        marks.by_path
    }
}

impl Marks {
    pub fn is_empty(&self) -> bool {
        self.by_mark.is_empty()
    }

    /// Whether any directory is marked by its entries.
    pub fn has_entries(&self) -> bool {
        self.by_mark.iter().any(|(mark, _)| mark.is_entry())
    }

    /// The number of marked paths.
    pub fn len(&self) -> usize {
        self.by_path.len()
    }

    /// The marked paths at and below a path.
    pub fn within<'a>(&'a self, path: &'a str) -> impl Iterator<Item = &'a String> {
        let later = self.by_path.range::<str, _>((Bound::Included(path), Bound::Unbounded));
        let alike = later.take_while(move |(other, _)| other.starts_with(path));
        let marked =
            alike.filter(move |(other, marks)| is_within(other, path) && !marks.is_empty());
        marked.map(|(other, _)| other)
    }

    /// The marks of a path, the latest one last.
    pub fn of(&self, path: &str) -> &[Mark] {
        self.by_path.get(path).map_or(&[], Vec::as_slice)
    }

    /// The marks that match this one, and their paths.
    pub fn matching(&self, mark: Mark) -> impl Iterator<Item = &(Mark, String)> {
        let (first, last) = mark.bounds();
        let near = self.by_mark.range((first, String::new())..);
        near.take_while(move |(other, _)| *other <= last)
            .filter(move |(other, _)| mark.matches(*other))
    }

    /// The selected paths, and those that have a mark in common with one of them.
    pub fn sharing_with(&self, selects: impl Fn(&str) -> bool) -> BTreeSet<String> {
        let selected = self.by_path.iter().filter(|(path, _)| selects(path));
        let marks = BTreeSet::from_iter(selected.flat_map(|(_, marks)| marks.iter().copied()));
        let sharing = marks.into_iter().flat_map(|mark| self.matching(mark));
        sharing.map(|(_, path)| path.clone()).collect()
    }

    /// Notes a mark that a path has now. Returns whether it is new there.
    pub fn insert(&mut self, path: &str, mark: Mark) -> bool {
        let marks = self.by_path.entry(path.to_owned()).or_default();
        marks.retain(|other| *other != mark);
        marks.push(mark);
        let each_look = if mark.is_entry() { Mark::ENTRIES_MAX } else { 1 };
        for old in marks.drain(..marks.len().saturating_sub(LOOKS_KEPT * each_look)) {
            self.by_mark.remove(&(old, path.to_owned()));
        }
        self.by_mark.insert((mark, path.to_owned()))
    }

    pub fn remove(&mut self, path: &str, mark: Mark) {
        self.by_mark.remove(&(mark, path.to_owned()));
        if let Some(marks) = self.by_path.get_mut(path) {
            marks.retain(|other| *other != mark);
        }
    }

    /// Forgets the marks of a path.
    pub fn forget(&mut self, path: &str) {
        for mark in self.by_path.remove(path).unwrap_or_default() {
            self.by_mark.remove(&(mark, path.to_owned()));
        }
    }

    /// Forgets the marks of all other paths.
    pub fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.by_path.retain(|path, marks| !marks.is_empty() && keep(path));
        self.by_mark.retain(|(_, path)| self.by_path.contains_key(path));
    }

    /// Takes over what a later state knew, after a rollback.
    pub fn catch_up(&mut self, later: Marks) {
        for (path, marks) in later.by_path {
            for mark in marks {
                self.insert(&path, mark);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn paths(marks: &Marks, mark: Mark) -> Vec<&str> {
        marks.matching(mark).map(|(_, path)| path.as_str()).collect()
    }

    #[test]
    fn a_file_whose_content_is_unknown_matches_all_of_its_size_and_date() {
        let mut marks = Marks::default();
        for (path, content) in [("unread", None), ("a", Some(1)), ("twin", Some(1)), ("b", Some(2))]
        {
            assert!(marks.insert(path, Mark::Content(7, content)));
        }
        marks.insert("other", Mark::Content(8, None));
        assert_eq!(paths(&marks, Mark::Content(7, Some(1))), ["unread", "a", "twin"]);
        assert_eq!(paths(&marks, Mark::Content(7, None)), ["unread", "a", "twin", "b"]);
        assert_eq!(paths(&marks, Mark::Entry(7)), [""; 0]);
    }

    #[test]
    fn an_entry_that_every_look_finds_outlasts_those_that_change() {
        let mut marks = Marks::default();
        for look in 1..100 {
            assert_eq!(marks.insert("d", Mark::Entry(0)), look == 1);
            marks.insert("d", Mark::Entry(look));
        }
        assert_eq!(marks.of("d").len(), LOOKS_KEPT * Mark::ENTRIES_MAX);
        assert_eq!(paths(&marks, Mark::Entry(1)), [""; 0]);
    }
}
