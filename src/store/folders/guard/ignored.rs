//! Keeps ignored files here when a rename takes them out of the reach of their rules.
//!
//! An ignored path gets marks like a withheld one, and so does a directory that a rule leads
//! through. When a mark comes to another path, whatever the rules no longer cover is withheld.

use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use kith_folders::filter::{Filter, RuleTree, backed_up_at, is_draft};
use kith_os::lease::{Lease, Tolerate, Use};
use kith_os::{Meta, unless_gone};
use kith_pieces::names::portable;

use super::super::site::{Site, descend};
use super::super::sources::open_live;
use super::super::stamp::age;
use super::Guard;
use super::kept::WITHHELD_MAX;
use crate::pieces::place::split;

/// Nobody is about to finish a file that has rested for this long.
const FINISHED_AFTER: Duration = Duration::from_secs(60);
/// Fewer marks are not worth a look at whether their paths still exist.
const SWEPT_FROM: usize = 256;

/// Drops the marks of ignored files that were deleted, such as a compiler's output.
#[derive(Debug, Default)]
pub(super) struct Sweep {
    /// The number of marks that the last sweep has found in place.
    kept: usize,
    /// The paths that it has missed. They go at the next one, because a scan may yet find them renamed.
    missed: BTreeSet<String>,
}

/// Whether the rules depend on this path.
pub(super) fn is_watched(filter: &Filter, path: &str) -> bool {
    // A mark does not say what kind its path has.
    filter.is_ruled(path, false)
        || filter.is_ruled(path, true)
        || filter.rules.names_directory(path)
}

impl Site {
    /// Marks a path that a scan has come across, if the rules depend on it.
    pub fn observe_ruled(&self, filter: &Filter, path: &str, meta: &Meta) {
        let (directory, name) = split(path);
        if !(filter.is_ruled(path, meta.is_dir()) && !is_draft(name)
            || meta.is_dir() && filter.rules.names_directory(path))
        {
            return;
        }
        let guard = &mut *self.guard.lock();
        let marks = &guard.privacy.marks;
        if !marks.of(path).is_empty()
            || marks.len() >= WITHHELD_MAX
            || self.is_unfinished(path, meta)
        {
            return;
        }
        self.note_marks(guard, path, meta, None);
        if !directory.is_empty() && guard.privacy.marks.of(directory).is_empty() {
            self.mark(guard, directory);
        }
    }

    /// Whether a program is writing a file. It may be saving a synced one under a temporary name.
    pub(super) fn is_unfinished(&self, path: &str, meta: &Meta) -> bool {
        meta.is_file()
            && age(meta.modified_ns()) < FINISHED_AFTER
            && self.abilities.lock().is_some_and(|(_, abilities)| abilities.notifies)
            && open_live(self, path)
                .is_ok_and(|file| matches!(Lease::take(&file, Tolerate::Readers), Use::Busy))
    }

    /// The paths at and below `to` that were ignored before it was renamed, and are not now. In
    /// doubt, that is all of it.
    pub(super) fn uncovered(&self, filter: &Filter, from: &str, to: &str) -> Vec<String> {
        let mut found = Vec::new();
        match self.find_uncovered(filter, None, (from, to), &mut found) {
            Ok(()) => found,
            Err(error) => {
                log::warn!("all of {} stays private: {error}", self.path(to).display());
                vec![to.to_owned()]
            }
        }
    }

    /// `renamed`: the rules after the rename of a directory above. The depth is bounded by the
    /// length of paths.
    fn find_uncovered(
        &self,
        filter: &Filter,
        renamed: Option<&RuleTree>,
        (from, to): (&str, &str),
        found: &mut Vec<String>,
    ) -> io::Result<()> {
        let Some(meta) = self.stat(to)? else { return Ok(()) };
        if renamed.unwrap_or(&filter.rules).single_out(to, meta.is_dir()) {
            return Ok(());
        }
        if filter.is_ruled(from, meta.is_dir()) {
            // A backup that takes the place of its synced original is no news to the members.
            let is_restored = backed_up_at(from).is_some_and(|original| original == to)
                && self.has_synced(to, |_| true)?;
            let is_ignored = renamed.is_none() && filter.rules_out(to, meta.is_dir());
            found.extend((!is_restored && !is_ignored).then(|| to.to_owned()));
        } else if meta.is_dir() && !filter.has_same_rules_below(from, to) {
            let own = renamed.is_none().then(|| filter.rules.renamed(from, to));
            let names = descend(self.open_root()?, to, None).and_then(|dir| dir.list());
            let names = match unless_gone(names) {
                // No scan can read it either.
                Err(error) if error.kind() == io::ErrorKind::PermissionDenied => None,
                names => names?,
            };
            for name in names.iter().flatten().filter_map(|name| portable(name).ok()) {
                let paths = (&*format!("{from}/{name}"), &*format!("{to}/{name}"));
                self.find_uncovered(filter, renamed.or(own.as_ref()), paths, found)?;
            }
        }
        Ok(())
    }

    /// Follows a scan of the whole folder. The work is in proportion to the marks that were added.
    pub(super) fn sweep_marks(&self, guard: &mut Guard) {
        let marks = &guard.privacy.marks;
        if marks.len() < SWEPT_FROM.max(2 * guard.sweep.kept) && guard.sweep.missed.is_empty() {
            return;
        }
        let is_gone =
            |path: &&String| !self.keeps_within(guard, path) && matches!(self.stat(path), Ok(None));
        let missed = BTreeSet::from_iter(marks.within("").filter(is_gone).cloned());
        let gone = &missed & &guard.sweep.missed;
        guard.sweep = Sweep { kept: marks.len() - missed.len(), missed: &missed - &gone };
        guard.privacy.marks.retain(|path| !gone.contains(path));
        guard.are_marks_unsaved |= !gone.is_empty();
    }
}
