//! Reads the marks of files and directories from the disk, and tells which path one has come from.

use std::io;
use std::ops::ControlFlow;

use kith_folders::filter::Mark;
use kith_folders::index::{Row, above, fnv1a};
use kith_os::{Meta, unless_gone};
use kith_pieces::names::{portable, real};

use super::super::hash;
use super::super::site::{Site, descend};
use super::super::sources::open_live;
use super::super::stamp::{stamp, unrounded};
use super::Guard;
use crate::pieces::place::split;

/// This many bytes tell files of one size and date apart.
const SAMPLE_BYTES: usize = 4_096;
/// A path that is private anyway is compared with at most this many identical ones.
const TWINS_MAX: usize = 16;

fn size_and_date(meta: &Meta) -> impl Iterator<Item = u8> {
    [meta.bytes, meta.modified_ns().cast_unsigned()].into_iter().flat_map(u64::to_be_bytes)
}

/// The mark that an entry gives its directory, on a disk that keeps no identity.
pub(in crate::folders) fn entry_mark(name: &str, meta: &Meta) -> Mark {
    Mark::Entry(fnv1a(size_and_date(meta).chain(name.bytes())))
}

/// The mark of a file on such a disk, as far as its metadata tells.
pub(in crate::folders) fn file_mark(meta: &Meta) -> Option<Mark> {
    (!meta.is_dir()).then(|| Mark::Content(fnv1a(size_and_date(meta)), None))
}

impl Guard {
    /// The mark of a path, as far as its metadata tells. None for a directory that only its entries mark.
    pub(super) fn outer_mark(&self, path: &str, meta: &Meta) -> Option<Mark> {
        match meta.created_ns.filter(|_| self.saved.anchors.keeps_identity(path)) {
            Some(created_ns) => Some(Mark::Identity(meta.inode, created_ns)),
            None => file_mark(meta),
        }
    }
}

impl Site {
    /// What is at a path, if anything.
    pub fn stat(&self, path: &str) -> io::Result<Option<Meta>> {
        let (above, name) = split(path);
        unless_gone(descend(self.open_root()?, above, None).and_then(|dir| dir.stat(&real(name))))
    }

    /// Completes an outer mark. That of a link or an unreadable file stays as it is, and so matches more.
    pub(super) fn with_content(&self, path: &str, outer: Mark) -> Mark {
        let Mark::Content(hash, _) = outer else { return outer };
        let sample = open_live(self, path).and_then(|file| file.read_at_most(SAMPLE_BYTES));
        Mark::Content(hash, sample.ok().map(|bytes| fnv1a(bytes.into_iter())))
    }

    /// The marks of a directory on a disk that keeps no identity. New entries displace few of the chosen ones.
    pub(super) fn entry_marks(&self, directory: &str) -> io::Result<Vec<Mark>> {
        let dir = descend(self.open_root()?, directory, None)?;
        let mut names = dir.list()?;
        names.sort_by_cached_key(|name| fnv1a(name.iter().rev().copied()));
        let mut marks = Vec::new();
        for name in names.iter().take(Mark::ENTRIES_MAX) {
            if let (Ok(shared), Some(meta)) = (portable(name), unless_gone(dir.stat(name))?) {
                marks.push(entry_mark(&shared, &meta));
            }
        }
        Ok(marks)
    }

    /// The path from which a mark has come to `path`, and the mark as it is known there. `entry`: the name of the entry
    /// that gives the mark to a directory.
    pub(super) fn origin(
        &self,
        guard: &Guard,
        (path, entry): (&str, &str),
        mark: Mark,
    ) -> Option<(Mark, String)> {
        let marks = &guard.privacy.marks;
        marks.matching(mark).next().filter(|_| !marks.of(path).contains(&mark))?;
        if !matches!(mark, Mark::Identity(..)) && self.has_synced_file(path) {
            return None;
        }
        let most = if self.needs_mark(guard, path) { TWINS_MAX } else { usize::MAX };
        let has_left = |(known, old): &&(Mark, String)| {
            old != path && !self.has_stayed(guard, (old, entry), *known)
        };
        marks.matching(mark).take(most).find(has_left).cloned()
    }

    /// Whether a mark is still at its path. Another file with that mark is then a hard link or a copy.
    fn has_stayed(&self, guard: &Guard, (path, entry): (&str, &str), mark: Mark) -> bool {
        let stat = |path: &str| self.stat(path).ok().flatten();
        let now = match mark {
            Mark::Entry(_) => stat(&format!("{path}/{entry}")).map(|meta| entry_mark(entry, &meta)),
            _ => stat(path)
                .and_then(|meta| guard.outer_mark(path, &meta))
                .map(|outer| self.with_content(path, outer)),
        };
        now == Some(mark) && self.is_spelled_so(path).unwrap_or(false)
    }

    /// Whether all names of a path are listed in this spelling. On a disk that ignores case, a file still answers to its
    /// old name after a rename that only changes the case.
    pub(super) fn is_spelled_so(&self, path: &str) -> io::Result<bool> {
        for path in above(path).chain([path]) {
            let (above, name) = split(path);
            let names = descend(self.open_root()?, above, None)?.list()?;
            if !names.contains(&real(name).into_owned()) {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Whether a file at or below a path is as the index knows it. The path has then not come from elsewhere.
    fn has_synced_file(&self, path: &str) -> bool {
        let mut is_found = false;
        let visited = self.tables().visit_rows_after(&self.id, path, "", |file, row, _| {
            is_found = self.is_as_indexed(file, &row, file == path).unwrap_or(false);
            if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        visited.is_ok() && is_found
    }

    /// Stamps change when such a disk is mounted again. `reads`: whether size and date are then not enough.
    fn is_as_indexed(&self, path: &str, row: &Row, reads: bool) -> io::Result<bool> {
        let Some((content, meta)) = row.kind().content().zip(self.stat(path)?) else {
            return Ok(false);
        };
        let is_alike =
            meta.bytes == content.bytes && unrounded(&meta).contains(&row.seen().modified_ns);
        Ok(row.stamp == Some(stamp(&meta))
            || is_alike
                && (!reads || hash::content(&open_live(self, path)?, meta.bytes)?.0 == content))
    }
}
