//! Keeps withheld and excluded files private when they, or directories above them, are renamed.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use kith_folders::filter::{Mark, split_rules_path};
use kith_folders::index::above;
use kith_folders::scan::ScanConditions;
use kith_os::Meta;

use super::super::admin::EXCLUDED_MAX;
use super::super::site::Site;
use super::Guard;
use super::ignored::is_watched;
use super::marking::entry_mark;
use crate::paths;
use crate::pieces::place::split;

pub(super) const WITHHELD_MAX: usize = 1 << 16;

/// The paths of a set at and below a path.
fn within<'a>(paths: &'a BTreeSet<String>, path: &str) -> impl Iterator<Item = &'a String> {
    // In the order of paths, `0` follows `/`.
    let below = (!paths.is_empty()).then(|| paths.range(format!("{path}/")..format!("{path}0")));
    paths.get(path).into_iter().chain(below.into_iter().flatten())
}

impl Site {
    /// Keeps these paths private.
    pub fn withhold_paths(&self, paths: &[String]) -> io::Result<()> {
        self.withhold(&mut self.guard.lock(), paths)
    }

    pub(super) fn withhold(&self, guard: &mut Guard, paths: &[String]) -> io::Result<()> {
        if paths.iter().all(|path| guard.saved.withheld.contains(path)) {
            return Ok(());
        } else if guard.saved.withheld.len() + paths.len() > WITHHELD_MAX {
            return Err(io::Error::other("too many files would be private here"));
        }
        let withhold = |guard: &mut Guard| {
            guard.saved.withheld.extend(paths.iter().cloned());
            paths.iter().for_each(|path| self.mark(guard, path));
        };
        self.change_privacy(guard, withhold).map_err(io::Error::other)
    }

    /// Whether a withheld or excluded path is at or below a path, or replaced rules apply there.
    pub(super) fn keeps_within(&self, guard: &Guard, path: &str) -> bool {
        within(&guard.saved.withheld, path).next().is_some()
            || within(&self.options.lock().selection.excluded, path).next().is_some()
            || guard.privacy.files.has_outgoing(path)
    }

    /// Whether a rename of a path could publish anything.
    pub(super) fn needs_mark(&self, guard: &Guard, path: &str) -> bool {
        // Before the rules are read, any mark may belong to an ignored path.
        let is_ruled = |path: &String| {
            guard.conditions.epoch == 0
                || is_watched(&guard.conditions.filter, path)
                || self.is_in_held_directory(guard, path)
        };
        guard.privacy.marks.within(path).any(is_ruled) || self.keeps_within(guard, path)
    }

    /// The same for a file, which is quicker to tell. A scan asks this for each.
    fn may_need_mark(&self, guard: &Guard, path: &str) -> bool {
        !guard.privacy.marks.of(path).is_empty()
            || guard.saved.withheld.contains(path)
            || self.options.lock().selection.excluded.contains(path)
    }

    /// Forgets the marks that are not needed any more.
    pub(super) fn prune_marks(&self, guard: &mut Guard) {
        let needless = guard.privacy.marks.within("").filter(|path| !self.needs_mark(guard, path));
        let needless = BTreeSet::from_iter(needless.cloned());
        guard.privacy.marks.retain(|path| !needless.contains(path));
    }

    /// Follows the inclusion of paths. The marks at their old names would withhold them again.
    pub(super) fn release_marks(&self, guard: &mut Guard) {
        let sharers = guard.privacy.marks.sharing_with(|path| !self.needs_mark(guard, path));
        guard.privacy.marks.retain(|path| !sharers.contains(path));
        for path in sharers {
            if self.needs_mark(guard, &path) && self.is_spelled_so(&path).unwrap_or(true) {
                self.mark(guard, &path);
            }
        }
    }

    /// Whether renames must be followed.
    pub fn has_marks(&self) -> bool {
        !self.guard.lock().privacy.marks.is_empty()
    }

    /// Notes how to recognise the directory of a rule file, if rules apply there that a rename would leave behind.
    pub(super) fn mark_rules(&self, guard: &mut Guard, path: &str) {
        let (directory, _) = split_rules_path(path);
        if guard.privacy.files.has_outgoing(directory) {
            self.mark(guard, directory);
        }
    }

    /// Notes how to recognise a path that was just withheld or excluded, and the directories above it.
    pub(super) fn mark(&self, guard: &mut Guard, path: &str) {
        // Many paths may be marked in one directory, and listing it for each would be slow.
        let is_listed = |above: &str| guard.privacy.marks.of(above).iter().any(Mark::is_entry);
        for path in
            Vec::from_iter(above(path).rev().filter(|above| !is_listed(above)).chain([path]))
        {
            match self.stat(path) {
                Ok(Some(meta)) => self.follow(guard, path, &meta),
                Ok(None) => return,
                Err(error) => return log::debug!("the next scan marks {path}: {error}"),
            }
        }
    }

    /// Withholds what has come to a path from an ignored, withheld or excluded one.
    pub fn observe_entry(&self, path: &str, meta: &Meta) -> Arc<ScanConditions> {
        let guard = &mut *self.guard.lock();
        let (directory, name) = split(path);
        if !directory.is_empty() && !guard.saved.anchors.keeps_identity(directory) {
            self.recognise(guard, (directory, name), entry_mark(name, meta));
        }
        self.follow(guard, path, meta);
        self.update_conditions(guard);
        guard.conditions()
    }

    /// Recognises a path by its own mark, and notes its marks if it needs any.
    pub(super) fn follow(&self, guard: &mut Guard, path: &str, meta: &Meta) {
        let mut own = None;
        let outer = guard.outer_mark(path, meta);
        if matches!(outer, Some(Mark::Identity(..)))
            && guard.privacy.marks.of(path).last() == outer.as_ref()
        {
            return;
        }
        if let Some(outer) = outer
            && (guard.privacy.marks.matching(outer).next().is_some()
                || (meta.is_dir() || self.may_need_mark(guard, path))
                    && self.needs_mark(guard, path))
        {
            self.recognise(guard, (path, ""), *own.insert(self.with_content(path, outer)));
        }
        if (own.is_some() || meta.is_dir()) && self.needs_mark(guard, path) {
            self.note_marks(guard, path, meta, own);
        }
    }

    /// Notes the marks that a path has now. `own`: its own, if that was read already.
    pub(super) fn note_marks(&self, guard: &mut Guard, path: &str, meta: &Meta, own: Option<Mark>) {
        let own = own.or_else(|| Some(self.with_content(path, guard.outer_mark(path, meta)?)));
        let marks = own.map_or_else(|| self.entry_marks(path), |mark| Ok(vec![mark]));
        let marks = marks.inspect_err(|error| log::debug!("the next scan marks {path}: {error}"));
        for mark in marks.unwrap_or_default() {
            // Marks are not part of the filter, which takes long to make.
            guard.are_marks_unsaved |= guard.privacy.marks.insert(path, mark);
        }
    }

    /// Lets privacy follow a mark that has come to a path. The arguments are as in [`Site::origin`].
    fn recognise(&self, guard: &mut Guard, (path, entry): (&str, &str), mark: Mark) {
        let Some((known, old)) = self.origin(guard, (path, entry), mark) else { return };
        // Other marks stay at the old path, because this may be only a copy, and the file itself may be seen later.
        if matches!(known, Mark::Identity(..)) {
            guard.privacy.marks.remove(&old, known);
        }
        guard.are_marks_unsaved = true;
        self.follow_rename(guard, &old, path);
        if known.is_entry() {
            guard.privacy.marks.insert(path, known);
            self.mark(guard, path);
        }
    }

    /// Follows the renames that the system has reported. They also cover a file that was replaced just
    /// before, so that it has no marks of its own yet.
    pub fn observe_renames(&self, path: &str) -> Option<Arc<ScanConditions>> {
        let origin = |path: &PathBuf| self.shared.watcher.take_origin(path, &self.root);
        let names = std::iter::successors(origin(&self.path(path)), origin);
        let names = Vec::from_iter(
            names.filter_map(|name| paths::shared(name.strip_prefix(&self.root).ok()?).ok()),
        );
        names.first()?;
        let guard = &mut *self.guard.lock();
        let old =
            names.iter().find(|old| *old != path && !guard.privacy.marks.of(old).is_empty())?;
        self.follow_rename(guard, old, path);
        if matches!(self.stat(old), Ok(None)) {
            guard.privacy.marks.forget(old);
            guard.are_marks_unsaved = true;
        }
        self.update_conditions(guard);
        Some(guard.conditions())
    }

    fn follow_rename(&self, guard: &mut Guard, from: &str, to: &str) {
        let filter = &guard.conditions.filter;
        let uncovered = if self.is_in_held_directory(guard, from) && !filter.ignores(to, false) {
            vec![to.to_owned()]
        } else {
            self.uncovered(filter, from, to)
        };
        self.move_marks_of_contents(guard, from, to);
        if !uncovered.is_empty() || self.keeps_within(guard, from) {
            guard.privacy_changed();
            guard.privacy.files.follow_rename(from, to);
            self.include_moved(guard, from, to);
            self.withhold_moved(guard, (from, to), uncovered);
        }
    }

    /// Repeats the rules around included paths under a new name. If those paths were withheld with
    /// the rest, the members would delete them.
    fn include_moved(&self, guard: &Guard, from: &str, to: &str) {
        if !self.options.lock().selection.leads_to_included(from) {
            return;
        }
        let selection = self.options.lock().selection.clone();
        let rules = selection.without(&guard.saved.withheld).renamed(from, to);
        if rules.is_empty() || selection.len() + rules.len() > EXCLUDED_MAX {
            return;
        }
        let saved = self.change_options(|options| {
            rules.excluded.iter().for_each(|path| options.selection.exclude(path));
            options.selection.included.extend(rules.included);
            options.selection.freed.extend(rules.freed);
        });
        if let Err(error) = saved {
            log::warn!("all of {} stays private: {error}", self.path(to).display());
        }
    }

    /// `uncovered`: the new paths of what was ignored.
    fn withhold_moved(&self, guard: &mut Guard, (from, to): (&str, &str), uncovered: Vec<String>) {
        let mut kept = BTreeSet::from_iter(within(&guard.saved.withheld, from).cloned());
        kept.extend(within(&self.options.lock().selection.excluded, from).cloned());
        kept.extend(uncovered.iter().map(|new| format!("{from}{}", &new[to.len()..])));
        let vacated = matches!(self.stat(from), Ok(None));
        for old in kept {
            let new = format!("{to}{}", &old[from.len()..]);
            if matches!(self.stat(&new), Ok(None)) {
                continue;
            }
            let is_excluded = self.options.lock().selection.excluded.contains(&new);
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
                // The file has kept its name, so any other with its marks is a copy.
                for mark in guard.privacy.marks.of(&new).to_vec() {
                    guard.privacy.marks.remove(&old, mark);
                }
            }
        }
    }
}
