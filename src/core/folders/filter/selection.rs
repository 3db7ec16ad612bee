//! Which paths of a folder the user keeps on this device.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{PathState, is_covered, is_rules_file, paths_below, split};
use crate::folders::conflict::original_of;
use crate::folders::index::{above, is_within};

/// The rules that `folder include` and `folder exclude` have made. The deepest one decides.
///
/// Only `excluded` is encoded, because older versions store nothing else in its place.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Selection {
    /// Paths that are not synced here.
    pub excluded: BTreeSet<String>,
    /// Paths that are synced although they are below an excluded one, or the folder is on demand.
    #[serde(skip)]
    pub included: BTreeSet<String>,
    /// Whether a path without a rule is synced only once it is on this disk.
    #[serde(skip)]
    pub on_demand: bool,
}

impl Selection {
    /// Whether the deepest rule includes a path; none if there is no rule.
    fn rule(&self, path: &str) -> Option<bool> {
        if self.is_empty() {
            return None;
        }
        std::iter::once(path).chain(above(path)).find_map(|path| {
            let is_included = self.included.contains(path);
            (is_included || self.excluded.contains(path)).then_some(is_included)
        })
    }

    /// Whether an included path needs this file: for its ignore rules, or as its conflict copy.
    fn accompanies(&self, path: &str) -> bool {
        !self.included.is_empty()
            && (is_rules_file(path) && self.leads_to_included(split(path).0)
                || original_of(path).is_some_and(|original| self.included.contains(&original)))
    }

    /// Number of rules.
    pub fn len(&self) -> usize {
        self.excluded.len() + self.included.len()
    }

    /// Whether there are no rules.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether this device may lack files that the members have.
    pub fn is_partial(&self) -> bool {
        self.on_demand || !self.excluded.is_empty()
    }

    /// Whether this is sure to sync no path that another selection leaves out.
    pub fn is_within(&self, other: &Selection) -> bool {
        self.on_demand >= other.on_demand
            && self.excluded.is_superset(&other.excluded)
            && self.included.is_subset(&other.included)
    }

    /// Whether a path is neither fetched nor published.
    pub fn excludes(&self, path: &str) -> bool {
        self.rule(path) == Some(false) && (self.excluded.contains(path) || !self.accompanies(path))
    }

    /// Whether a path is synced only once it is on this disk.
    pub fn defers(&self, path: &str) -> bool {
        self.on_demand && self.rule(path).is_none() && !self.accompanies(path)
    }

    /// What the rules make of a path.
    pub fn state(&self, path: &str) -> PathState {
        if self.excludes(path) {
            PathState::Excluded
        } else if self.defers(path) {
            PathState::OnDemand
        } else {
            PathState::Kept
        }
    }

    /// Whether an included path is below a directory.
    pub fn leads_to_included(&self, directory: &str) -> bool {
        directory.is_empty() && !self.included.is_empty()
            || paths_below(&self.included, directory).next().is_some()
    }

    /// Whether all at and below a path is synced.
    pub fn keeps_whole(&self, path: &str) -> bool {
        !self.excludes(path)
            && !self.defers(path)
            && !self.excluded.iter().any(|other| is_within(other, path))
    }

    /// Excludes all at and below a path.
    pub fn exclude(&mut self, path: &str) {
        self.included.retain(|other| !is_within(other, path));
        self.excluded.insert(path.to_owned());
    }

    /// Includes all at and below a path.
    pub fn include(&mut self, path: &str) {
        self.excluded.retain(|other| !is_within(other, path));
        self.included.retain(|other| !is_within(other, path));
        self.on_demand &= !path.is_empty();
        if !self.rule(path).unwrap_or(!self.on_demand) {
            self.included.insert(path.to_owned());
        }
    }

    /// The rules that keep included paths synced when an exclusion above them is renamed.
    pub fn renamed(&self, from: &str, to: &str) -> Selection {
        let mut rules = Selection::default();
        let new = |old: &String| format!("{to}{}", &old[from.len()..]);
        for old in self.excluded.get(from).into_iter().chain(paths_below(&self.excluded, from)) {
            if self.leads_to_included(old) && !self.excludes(&new(old)) {
                rules.excluded.insert(new(old));
                let included = paths_below(&self.included, old).map(new);
                rules.included.extend(included.filter(|path| !self.excludes(path)));
            }
        }
        rules
    }

    /// This selection without some private paths, which no rule includes.
    pub fn without(&self, private: &BTreeSet<String>) -> Selection {
        let included = self.included.iter().filter(|path| !is_covered(path, private));
        Selection {
            excluded: self.excluded.union(private).cloned().collect(),
            included: included.cloned().collect(),
            on_demand: self.on_demand,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_included_file_brings_its_rules_and_conflict_copies_and_stays_private_if_withheld() {
        let mut selection = Selection::default();
        selection.exclude("a");
        selection.include("a/b/x.txt");
        let copy = crate::folders::conflict_path("a/b/x.txt", "nas", 0, 0);
        for path in ["a/b/x.txt", "a/.kithignore", "a/b/.gitignore", &copy] {
            assert!(!selection.excludes(path), "{path}");
        }
        for path in ["a", "a/b", "a/b/x.txt2", "a/c/.kithignore"] {
            assert!(selection.excludes(path), "{path}");
        }
        assert!(selection.without(&["a/b".into()].into()).excludes("a/b/x.txt"));
    }

    #[test]
    fn a_rename_includes_nothing_that_is_excluded_under_the_new_name() {
        let mut selection = Selection::default();
        ["a/b", "a/c", "private", "z/b/x"].into_iter().for_each(|path| selection.exclude(path));
        ["a/b/x", "a/b/y"].into_iter().for_each(|path| selection.include(path));
        let Selection { excluded, included, .. } = selection.renamed("a", "z");
        assert_eq!((excluded, included), (["z/b".into()].into(), ["z/b/y".into()].into()));
        assert!(selection.renamed("a", "private/a").is_empty());
    }

    proptest! {
        #[test]
        fn the_last_command_at_or_above_a_path_decides(
            on_demand: bool,
            commands in prop::collection::vec((any::<bool>(), "(a|ab)(/(a|ab)){0,2}"), 0..8),
            path in "(a|ab)(/(a|ab)){0,3}",
        ) {
            let mut selection = Selection { on_demand, ..Selection::default() };
            for (includes, path) in &commands {
                if *includes { selection.include(path) } else { selection.exclude(path) }
            }
            let last = commands.iter().rev().find(|(_, rule)| is_within(&path, rule));
            prop_assert_eq!(selection.excludes(&path), last.is_some_and(|(includes, _)| !includes));
            prop_assert_eq!(selection.defers(&path), on_demand && last.is_none());
            selection.include("");
            prop_assert_eq!(selection, Selection::default());
        }
    }
}
