//! Keeps withheld and excluded files private when they, or directories above them, are renamed.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use super::super::site::{Site, descend, locked};
use super::Guard;
use crate::folders::filter::Mark;
use crate::folders::index::{above, fnv1a};
use crate::folders::scan::Conditions;
use crate::os::{Meta, unless_gone};
use crate::pieces::names::{portable, real};
use crate::store::pieces::place::split;

/// Maximum number of withheld paths.
pub(super) const WITHHELD_MAX: usize = 1 << 16;

/// The paths of a set at and below a path.
fn within<'a>(paths: &'a BTreeSet<String>, path: &str) -> impl Iterator<Item = &'a String> {
    // In the order of paths, `0` follows `/`.
    paths.get(path).into_iter().chain(paths.range(format!("{path}/")..format!("{path}0")))
}

impl Guard {
    fn mark_of(&self, path: &str, meta: &Meta) -> Mark {
        match meta.created_ns.filter(|_| self.keeps_identity) {
            Some(created_ns) => Mark::Identity(meta.inode, created_ns),
            None => {
                let numbers = [meta.bytes, meta.modified_ns().cast_unsigned()];
                let numbers = numbers.into_iter().flat_map(u64::to_be_bytes);
                Mark::Likeness(fnv1a(split(path).1.bytes().chain(numbers)))
            }
        }
    }

    /// Whether replaced rules apply in a directory that must be recognised by its entries. Its own mark has its name.
    fn needs_witnesses(&self, directory: &str) -> bool {
        !self.keeps_identity && self.privacy.files.has_outgoing(directory)
    }
}

impl Site {
    /// What is at a path, if anything.
    pub fn stat(&self, path: &str) -> io::Result<Option<Meta>> {
        let (above, name) = split(path);
        unless_gone(descend(self.open_root()?, above, None).and_then(|dir| dir.stat(&real(name))))
    }

    /// Whether a withheld or excluded path is at or below a path, replaced rules apply there, or it identifies a directory
    /// in which they do.
    fn needs_mark(&self, guard: &Guard, path: &str) -> bool {
        within(&guard.saved.withheld, path).next().is_some()
            || within(&locked(&self.options).excluded, path).next().is_some()
            || guard.privacy.files.has_outgoing(path)
            || guard.needs_witnesses(split(path).0)
    }

    /// Forgets the marks that are not needed any more.
    pub(super) fn prune_marks(&self, guard: &mut Guard) {
        let mut marks = std::mem::take(&mut guard.privacy.marks);
        marks.retain(|path| self.needs_mark(guard, path));
        guard.privacy.marks = marks;
    }

    /// Whether renames must be followed.
    pub fn has_marks(&self) -> bool {
        !locked(&self.guard).privacy.marks.is_empty()
    }

    /// Notes how to recognise the directory of a rule file, if rules apply there that a rename would leave behind.
    pub(super) fn mark_rules(&self, guard: &mut Guard, path: &str) {
        let (directory, _) = split(path);
        if guard.privacy.files.has_outgoing(directory) {
            self.mark(guard, directory);
        }
        if guard.needs_witnesses(directory)
            && let Err(error) = self.mark_entries(guard, directory)
        {
            log::debug!("the next scan marks the entries of {directory}: {error}");
        }
    }

    fn mark_entries(&self, guard: &mut Guard, directory: &str) -> io::Result<()> {
        let dir = descend(self.open_root()?, directory, None)?;
        for name in dir.list()? {
            if let (Ok(shared), Some(meta)) = (portable(&name), unless_gone(dir.stat(&name))?) {
                self.follow(guard, &format!("{directory}/{shared}"), &meta);
            }
        }
        Ok(())
    }

    /// Notes how to recognise a path that was just withheld or excluded, and the directories above it.
    pub(super) fn mark(&self, guard: &mut Guard, path: &str) {
        for path in above(path).rev().chain([path]) {
            match self.stat(path) {
                Ok(Some(meta)) => self.follow(guard, path, &meta),
                Ok(None) => return,
                Err(error) => return log::debug!("the next scan marks {path}: {error}"),
            }
        }
    }

    /// Withholds what has come to a path from a withheld or excluded one.
    pub fn observe_entry(&self, path: &str, meta: &Meta) -> Arc<Conditions> {
        let guard = &mut *locked(&self.guard);
        self.follow(guard, path, meta);
        self.update_conditions(guard);
        guard.conditions()
    }

    pub(super) fn follow(&self, guard: &mut Guard, path: &str, meta: &Meta) {
        let mark = guard.mark_of(path, meta);
        match guard.privacy.marks.path_of(mark).map(str::to_owned) {
            Some(old) if old == path || self.has_stayed(guard, &old, mark) => return,
            Some(old) => {
                guard.privacy.marks.remove(mark);
                guard.privacy_changed();
                guard.privacy.files.follow_rename(&old, path);
                let (from, to) = (split(&old).0, split(path).0);
                if guard.needs_witnesses(from) && !to.is_empty() {
                    guard.privacy.files.follow_rename(from, to);
                }
                self.withhold_moved(guard, &old, path);
            }
            None => {}
        }
        if self.needs_mark(guard, path) {
            guard.privacy.marks.insert(path, mark);
            // Marks are not part of the filter, which takes long to make.
            guard.privacy_dirty = true;
        }
    }

    /// Whether a mark is still at its path. Another file with that mark is then a hard link, or only looks alike.
    fn has_stayed(&self, guard: &Guard, path: &str, mark: Mark) -> bool {
        self.stat(path).ok().flatten().is_some_and(|meta| {
            matches!(mark, Mark::Likeness(_)) || guard.mark_of(path, &meta) == mark
        })
    }

    fn withhold_moved(&self, guard: &mut Guard, from: &str, to: &str) {
        let mut kept = BTreeSet::from_iter(within(&guard.saved.withheld, from).cloned());
        kept.extend(within(&locked(&self.options).excluded, from).cloned());
        let vacated = matches!(self.stat(from), Ok(None));
        for old in kept {
            let new = format!("{to}{}", &old[from.len()..]);
            if matches!(self.stat(&new), Ok(None)) {
                continue;
            }
            let is_excluded = locked(&self.options).excluded.contains(&new);
            let withheld = &mut guard.saved.withheld;
            // An editor that renames a file itself is about to write a new one in its place.
            if vacated && old != from {
                withheld.remove(&old);
            }
            if withheld.len() >= WITHHELD_MAX {
                withheld.insert(to.to_owned());
            } else if !is_excluded {
                withheld.insert(new.clone());
            }
            if old != from {
                self.mark(guard, &new);
            }
        }
    }
}
