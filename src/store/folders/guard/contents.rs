//! Keeps a file private when it is taken out of an ignored, excluded or private directory.
//!
//! Scans do not enter such directories, and many hold a tool's countless files. So only those that
//! look like a person's get marks for their contents.

use std::io;

use kith_folders::filter::{is_draft, may_be_generated};
use kith_folders::index::{above, is_within, join};
use kith_os::{Meta, unless_gone};
use kith_pieces::names::portable;

use super::super::site::{Site, descend};
use super::Guard;
use super::kept::WITHHELD_MAX;
use crate::pieces::place::split;

/// Maximum number of marked paths below one directory. Those nearest to its top come first.
const CONTENTS_MAX: usize = 1_024;

impl Site {
    /// Whether the user holds back a directory above a path.
    pub(super) fn is_in_held_directory(&self, guard: &Guard, path: &str) -> bool {
        let is_excluded = |path: &str| self.options.lock().selection.excludes(path);
        is_excluded(split(path).0) && is_excluded(path)
            || above(path).any(|directory| {
                guard.saved.withheld.contains(directory)
                    || guard.conditions.filter.is_ruled(directory, true)
            })
    }

    /// Marks what is in a directory that a scan passes over.
    pub fn mark_contents(&self, directory: &str) {
        // A rule may match kith's own directory, from which files come into the folder.
        if may_be_generated(split(directory).1)
            || self.guard.lock().conditions.filter.is_private(directory)
            || !self.is_in_held_directory(&self.guard.lock(), &join(directory, "*"))
        {
            return;
        }
        let contents = self.contents(directory);
        let contents =
            contents.inspect_err(|error| log::debug!("{directory} is not marked: {error}"));
        let guard = &mut *self.guard.lock();
        for (path, meta) in contents.unwrap_or_default() {
            // The marks of single ignored files matter more.
            let has_room = guard.privacy.marks.len() < WITHHELD_MAX / 2;
            let marks = guard.privacy.marks.of(&path);
            let is_known = marks.last().copied() == guard.outer_mark(&path, &meta);
            if has_room && !is_known && !self.is_unfinished(&path, &meta) {
                // A private file that was put here stays so when the directory is included.
                self.follow(guard, &path, &meta);
                self.note_marks(guard, &path, &meta, None);
            }
        }
        self.update_conditions(guard);
    }

    fn contents(&self, top: &str) -> io::Result<Vec<(String, Meta)>> {
        let (mut found, mut directories) = (Vec::new(), vec![top.to_owned()]);
        let mut next = 0;
        while let Some(directory) =
            directories.get(next).cloned().filter(|_| found.len() < CONTENTS_MAX)
        {
            next += 1;
            let Some(dir) = unless_gone(descend(self.open_root()?, &directory, None))? else {
                continue;
            };
            for real in dir.list()?.iter().take(CONTENTS_MAX - found.len()) {
                let name = portable(real).ok().filter(|it| !is_draft(it) && !may_be_generated(it));
                let Some((name, meta)) = name.zip(unless_gone(dir.stat(real))?) else { continue };
                let path = join(&directory, &name);
                directories.extend((meta.is_dir() && !meta.mounted).then(|| path.clone()));
                found.push((path, meta));
            }
        }
        Ok(found)
    }

    /// Lets those marks follow a directory that was renamed. At their old paths, they would withhold
    /// its files again after the user has included it.
    pub(super) fn move_marks_of_contents(&self, guard: &mut Guard, from: &str, to: &str) {
        let inside = guard.privacy.marks.within(from).filter(|path| *path != from);
        let inside =
            Vec::from_iter(inside.filter(|path| self.is_in_held_directory(guard, path)).cloned());
        if inside.is_empty() || self.is_spelled_so(from).unwrap_or(false) {
            return;
        }
        for old in inside {
            let marks = &mut guard.privacy.marks;
            for mark in marks.of(&old).to_vec() {
                // A file that looks like a private one elsewhere may be that one.
                if marks
                    .matching(mark)
                    .all(|(_, other)| is_within(other, from) || is_within(other, to))
                {
                    marks.insert(&format!("{to}{}", &old[from.len()..]), mark);
                }
            }
            marks.forget(&old);
        }
        guard.are_marks_unsaved = true;
    }
}
