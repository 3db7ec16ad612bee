//! The paths that one request names.

use std::collections::BTreeSet;

use crate::index::{FolderPath, above, is_within};

/// Files and directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PathSet {
    top: FolderPath,
    /// Those that are below no other.
    paths: BTreeSet<FolderPath>,
    inner: BTreeSet<FolderPath>,
}

impl PathSet {
    pub fn new(first: FolderPath, more: impl IntoIterator<Item = FolderPath>) -> PathSet {
        let all = BTreeSet::from_iter(more.into_iter().chain([first.clone()]));
        let is_around_all = |top: &&str| all.iter().all(|path| is_within(path, top));
        let top = outwards(&first).find(is_around_all).unwrap_or_default().into();
        let is_topmost = |path: &FolderPath| !outwards(path).skip(1).any(|it| all.contains(it));
        let (paths, inner) = all.iter().cloned().partition(is_topmost);
        PathSet { top, paths, inner }
    }

    /// The only path, or else the deepest directory around all. Its history is read once for all.
    pub fn top(&self) -> &FolderPath {
        &self.top
    }

    /// Whether a path is one of them, or below one.
    pub fn covers(&self, path: &str) -> bool {
        match self.paths.contains(&self.top) {
            true => is_within(path, &self.top),
            false => outwards(path).any(|it| self.paths.contains(it)),
        }
    }

    /// Whether a path is named besides a directory above it.
    pub(crate) fn names_inner(&self, path: &str) -> bool {
        self.inner.contains(path)
    }

    /// The paths that are below no other.
    pub fn iter(&self) -> impl Iterator<Item = &FolderPath> {
        self.paths.iter()
    }

    pub(crate) fn remove(&mut self, path: &str) {
        self.paths.remove(path);
    }
}

impl<Path: Into<FolderPath>> From<Path> for PathSet {
    fn from(path: Path) -> PathSet {
        PathSet::new(path.into(), [])
    }
}

/// A path and the directories above it, up to the root.
fn outwards(path: &str) -> impl Iterator<Item = &str> {
    std::iter::once(path).chain(above(path)).chain((!path.is_empty()).then_some(""))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn set(paths: &[&str]) -> PathSet {
        PathSet::new(paths[0].into(), paths[1..].iter().map(|&path| path.into()))
    }

    #[test]
    fn the_top_is_the_only_path_or_the_directory_around_all() {
        for (paths, top, count) in [
            (&["a/b"][..], "a/b", 1),
            (&["a/b/c", "a/b", "a/b"], "a/b", 1),
            (&["a/b/c", "a/bc"], "a", 2),
            (&["a", "b/c"], "", 2),
            (&["a", ""], "", 1),
        ] {
            let set = set(paths);
            assert_eq!((&**set.top(), set.iter().count()), (top, count), "{paths:?}");
        }
    }

    proptest! {
        #[test]
        fn each_path_within_a_named_one_is_covered_once(
            named in prop::collection::vec("([ab]{1,2}(/[ab]{1,2}){0,2})?", 1..5),
            path in "[ab]{1,2}(/[ab]{1,2}){0,3}",
        ) {
            let set = set(&Vec::from_iter(named.iter().map(String::as_str)));
            let is_named = named.iter().any(|one| is_within(&path, one));
            prop_assert_eq!(set.covers(&path), is_named);
            let around = set.iter().filter(|one| is_within(&path, one));
            prop_assert_eq!(around.count(), usize::from(is_named));
        }
    }
}
