//! Which paths of a folder the user keeps on this device.

use std::collections::{BTreeMap, BTreeSet};

use kith_base::text::typed::{composed, decomposed};
use serde::{Deserialize, Serialize};

use super::{PathState, is_covered, is_rules_file, paths_below, split};
use crate::conflict::original_of;
use crate::index::above;

/// The rules that `folder include`, `exclude` and `free` have made. The deepest one decides.
///
/// Only `excluded` is encoded, because the rest is saved in other items.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Selection {
    /// Paths that are not synced here.
    pub excluded: BTreeSet<String>,
    /// Paths that are synced although they are below an excluded one, or the folder is on demand.
    #[serde(skip)]
    pub included: BTreeSet<String>,
    /// Paths that are on demand although the directory above them is not.
    #[serde(skip)]
    pub freed: BTreeSet<String>,
    /// Whether a path without a rule is synced only once it is on this disk.
    #[serde(skip)]
    pub on_demand: bool,
}

impl Selection {
    /// The deepest rule at or above a path, and what it says. The empty path is the folder's own.
    pub fn rule<'a>(&self, path: &'a str) -> (&'a str, PathState) {
        let root = ("", if self.on_demand { PathState::OnDemand } else { PathState::Kept });
        if self.is_empty() {
            return root;
        }
        let rule = std::iter::once(path).chain(above(path)).find_map(|path| {
            let exact =
                self.sets().into_iter().find(|(set, _)| set.contains(path)).map(|(_, state)| state);
            let state = exact.or_else(|| self.excluded_as(path).map(|_| PathState::Excluded));
            Some((path, state?))
        });
        rule.unwrap_or(root)
    }

    /// The exclusion of a path in another Unicode form. It may be older than the path.
    fn excluded_as(&self, path: &str) -> Option<String> {
        if path.is_ascii() || self.excluded.is_empty() {
            return None;
        }
        // The directories that existed when it was typed are spelled as they are.
        let starts = above(path).map(str::len).chain([0]);
        let mut forms = starts.flat_map(|at| {
            [composed, decomposed].map(|form| path[..at].to_owned() + &form(&path[at..]))
        });
        forms.find(|form| self.excluded.contains(form))
    }

    fn sets(&self) -> [(&BTreeSet<String>, PathState); 3] {
        [
            (&self.included, PathState::Kept),
            (&self.excluded, PathState::Excluded),
            (&self.freed, PathState::OnDemand),
        ]
    }

    /// The rules below a directory.
    pub fn rules_below(&self, directory: &str) -> impl Iterator<Item = (&String, PathState)> {
        self.sets().into_iter().flat_map(move |(set, state)| {
            paths_below(set, directory).map(move |path| (path, state))
        })
    }

    /// What the rules make of a path.
    pub fn state(&self, path: &str) -> PathState {
        match self.rule(path) {
            (rule, state)
                if state == PathState::Kept || rule == path || !self.accompanies(path) =>
            {
                state
            }
            _ => PathState::Kept,
        }
    }

    /// Whether a synced path needs this file: for its ignore rules, or as its conflict copy.
    fn accompanies(&self, path: &str) -> bool {
        is_rules_file(path) && self.leads_to_included(split(path).0)
            || !self.included.is_empty()
                && original_of(path).is_some_and(|original| self.included.contains(&original))
    }

    pub fn len(&self) -> usize {
        self.excluded.len() + self.included.len() + self.freed.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Whether this device may lack files that the members have.
    pub fn is_partial(&self) -> bool {
        self.has_on_demand() || !self.excluded.is_empty()
    }

    pub fn has_on_demand(&self) -> bool {
        self.on_demand || !self.freed.is_empty()
    }

    /// Whether this syncs no path that another selection leaves out.
    pub fn is_within(&self, other: &Selection) -> bool {
        let rules = self.rules_below("").chain(other.rules_below("")).map(|(path, _)| &**path);
        rules.chain([""]).all(|path| self.rule(path).1 <= other.rule(path).1)
    }

    /// Whether a path is neither fetched nor published.
    pub fn excludes(&self, path: &str) -> bool {
        self.state(path) == PathState::Excluded
    }

    /// Whether a path is synced only once it is on this disk.
    pub fn defers(&self, path: &str) -> bool {
        self.state(path) == PathState::OnDemand
    }

    /// Whether an included or freed path is below a directory.
    pub fn leads_to_included(&self, directory: &str) -> bool {
        paths_below(&self.included, directory)
            .chain(paths_below(&self.freed, directory))
            .next()
            .is_some()
    }

    /// Whether all at and below a path is synced.
    pub fn keeps_whole(&self, path: &str) -> bool {
        self.state(path) == PathState::Kept
            && self.rules_below(path).all(|(_, state)| state == PathState::Kept)
    }

    /// Excludes all at and below a path. The exclusions below it stay, so that they outlast this one.
    pub fn exclude(&mut self, path: &str) {
        let below = self.replace(path, PathState::Excluded).into_iter();
        self.excluded
            .extend(below.filter(|(_, old)| *old == PathState::Excluded).map(|(path, _)| path));
    }

    /// Includes all at and below a path.
    pub fn include(&mut self, path: &str) {
        self.replace(path, PathState::Kept);
    }

    /// Returns a path to on demand. The exclusions below it stay, because they keep files private.
    pub fn free(&mut self, path: &str) {
        self.replace_synced(path, PathState::OnDemand);
    }

    /// Syncs a path. The exclusions below it stay, because only naming a path ends its exclusion.
    pub fn keep(&mut self, path: &str) {
        self.replace_synced(path, PathState::Kept);
    }

    fn replace_synced(&mut self, path: &str, state: PathState) {
        for (path, old) in self.replace(path, state) {
            self.set(&path, if old == PathState::Excluded { old } else { state });
        }
    }

    /// Gives a renamed path its rule. This ends no exclusion.
    pub fn follow(&mut self, path: &str, state: PathState) {
        if !self.excludes(path) {
            self.set(path, state);
        }
    }

    /// Returns the rules that were below the path.
    fn replace(&mut self, path: &str, state: PathState) -> BTreeMap<String, PathState> {
        let below =
            BTreeMap::from_iter(self.rules_below(path).map(|(path, state)| (path.clone(), state)));
        below.keys().for_each(|path| self.remove(path));
        self.set(path, state);
        below
    }

    fn remove(&mut self, path: &str) {
        for set in [&mut self.excluded, &mut self.included, &mut self.freed] {
            set.remove(path);
        }
        if let Some(other) = self.excluded_as(path) {
            self.excluded.remove(&other);
        }
    }

    fn set(&mut self, path: &str, state: PathState) {
        self.remove(path);
        let set = match state {
            PathState::Ignored | PathState::Excluded => &mut self.excluded,
            _ if path.is_empty() => return self.on_demand = state == PathState::OnDemand,
            _ if self.rule(path).1 == state => return,
            PathState::OnDemand => &mut self.freed,
            PathState::Kept => &mut self.included,
        };
        set.insert(path.to_owned());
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
                let freed = paths_below(&self.freed, old).map(new);
                rules.freed.extend(freed.filter(|path| !self.excludes(path)));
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
            freed: self.freed.iter().filter(|path| !is_covered(path, private)).cloned().collect(),
            on_demand: self.on_demand,
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::index::is_within;

    #[test]
    fn an_included_file_brings_its_rules_and_conflict_copies_and_stays_private_if_withheld() {
        let mut selection = Selection::default();
        selection.exclude("a");
        selection.include("a/b/x.txt");
        let copy = crate::conflict_path("a/b/x.txt", "nas", 0, 0);
        for path in ["a/b/x.txt", "a/.kithignore", "a/b/.gitignore", &copy] {
            assert!(!selection.excludes(path), "{path}");
        }
        for path in ["a", "a/b", "a/b/x.txt2", "a/c/.kithignore"] {
            assert!(selection.excludes(path), "{path}");
        }
        assert!(selection.without(&["a/b".into()].into()).excludes("a/b/x.txt"));
    }

    #[test]
    fn an_exclusion_covers_both_unicode_forms() {
        let mut selection = Selection::default();
        selection.exclude("Bu\u{308}cher/Café");
        assert!(
            selection.excludes("Bu\u{308}cher/Cafe\u{301}/key")
                && !selection.excludes("Bu\u{308}cher/Cafe")
        );
        selection.include("Bu\u{308}cher/Cafe\u{301}");
        assert!(selection.is_empty());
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
        fn freeing_publishes_nothing_below_and_excludes_nothing(
            commands in prop::collection::vec((0..3usize, "(a|ab)(/(a|ab)){0,2}"), 0..8),
            top in "|a|a/a",
            path in "(a|ab)(/(a|ab)){0,3}",
        ) {
            let mut old = Selection::default();
            for (verb, path) in &commands {
                [Selection::include, Selection::exclude, Selection::free][*verb](&mut old, path);
            }
            prop_assume!(!old.excludes(&top));
            let mut new = old.clone();
            new.free(&top);
            let most = if is_within(&path, &top) { PathState::OnDemand } else { PathState::Kept };
            prop_assert_eq!(new.state(&path), old.state(&path).min(most));
            prop_assert!(new.is_within(&old));
        }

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
