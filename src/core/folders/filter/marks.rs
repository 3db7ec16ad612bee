//! How withheld and excluded paths, the directories above them, and directories with replaced rules are recognised under
//! another name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A path keeps its last marks, because a scan may see its new file before it sees where the old one went.
const MARKS_KEPT: usize = 2;

/// What stays the same when a file or directory is moved.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Mark {
    /// The inode number and the creation time. No other file ever has both.
    Identity(u64, i64),
    /// A hash of the name, the size and the modification time, for disks that keep no identity.
    Likeness(u64),
}

type ByPath = BTreeMap<String, Vec<Mark>>;

/// Marks and their paths. A mark belongs to one path.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "ByPath", into = "ByPath")]
pub struct Marks {
    by_path: ByPath,
    by_mark: BTreeMap<Mark, String>,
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
    /// Whether no path has a mark.
    pub fn is_empty(&self) -> bool {
        self.by_mark.is_empty()
    }

    /// Where a mark was seen last.
    pub fn path_of(&self, mark: Mark) -> Option<&str> {
        self.by_mark.get(&mark).map(String::as_str)
    }

    /// Notes the mark that a path has now.
    pub fn insert(&mut self, path: &str, mark: Mark) {
        self.remove(mark);
        self.by_mark.insert(mark, path.to_owned());
        let marks = self.by_path.entry(path.to_owned()).or_default();
        marks.push(mark);
        if marks.len() > MARKS_KEPT {
            self.by_mark.remove(&marks.remove(0));
        }
    }

    /// Forgets a mark.
    pub fn remove(&mut self, mark: Mark) {
        if let Some(marks) = self.by_mark.remove(&mark).and_then(|path| self.by_path.get_mut(&path))
        {
            marks.retain(|other| *other != mark);
        }
    }

    /// Forgets the marks of all other paths.
    pub fn retain(&mut self, keep: impl Fn(&str) -> bool) {
        self.by_path.retain(|path, _| keep(path));
        self.by_mark.retain(|_, path| keep(path));
    }

    /// Takes over what a later state knew, after a rollback.
    pub fn catch_up(&mut self, later: Marks) {
        for (path, marks) in later.by_path {
            marks.into_iter().for_each(|mark| self.insert(&path, mark));
        }
    }
}
