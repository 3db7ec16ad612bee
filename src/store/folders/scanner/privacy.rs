//! Keeps the filter up to date with what a scan comes across: rule files, and private files under new names.

use std::collections::BTreeMap;
use std::io;

use kith_folders::index::above;
use kith_folders::scan::Found;
use kith_folders::status::PATHS_SHOWN;
use kith_os::{Meta, unless_gone};
use kith_pieces::names::real;

use super::Scanner;
use crate::pieces::place::split;

/// The directories that were observed, and whether their rules are known.
pub(super) type Observed = BTreeMap<String, bool>;

impl Scanner<'_> {
    /// Whether renames must be followed, or may have to be.
    fn keeps_paths(&self) -> bool {
        self.root.conditions.filter.has_rules() || self.site().has_marks()
    }

    /// Withholds a directory entry, or paths below it, if they were held back under another name.
    pub(super) fn follow_marks(&mut self, path: &str, meta: &Meta) {
        let site = self.site();
        if !self.root.conditions.filter.selection.excluded.is_empty() || site.has_marks() {
            self.root.conditions = site.observe_entry(path, meta);
        }
    }

    /// A path stays withheld after its file is deleted, but then needs no other copy.
    pub(super) fn note_private_paths(&self) {
        let site = self.site();
        let withheld = site.guard.lock().saved.withheld.clone();
        let occupied = withheld.into_iter().filter(|path| !matches!(site.stat(path), Ok(None)));
        let occupied = Vec::from_iter(occupied.take(PATHS_SHOWN));
        *site.occupied.lock() = occupied;
    }

    /// Follows what has come to a path, and marks it if the rules depend on it.
    fn observe_entry(&mut self, path: &str, meta: &Meta) {
        self.follow_marks(path, meta);
        self.site().observe_ruled(&self.root.conditions.filter, path, meta);
        if let Some(conditions) = self.site().observe_renames(path) {
            self.root.conditions = conditions;
        }
    }

    pub(super) fn observe_path(&mut self, path: &str) -> io::Result<()> {
        let (above, name) = split(path);
        if self.keeps_paths()
            && !path.is_empty()
            && !self.root.conditions.filter.skips(above, true)
            && let Some(meta) =
                unless_gone(self.root.place(above).and_then(|place| place.dir.stat(&real(name))))?
        {
            self.observe_entry(path, &meta);
            if meta.is_dir() && self.root.conditions.filter.skips(path, true) {
                self.site().mark_contents(path);
            }
        }
        Ok(())
    }

    fn observe_directory(&mut self, path: &str) -> io::Result<()> {
        self.observe_path(path)?;
        if !self.root.conditions.filter.skips(path, true) {
            let place = unless_gone(self.root.place(path))?;
            let dir = place.as_ref().map(|place| &place.dir);
            self.root.conditions = self.site().observe_rules(dir, path, true)?;
        }
        Ok(())
    }

    /// Observes the directories above a path. Returns whether it is certain which rules apply to it; if not,
    /// `failed` gets the directory that cannot be read, once.
    pub(super) fn observe_way(
        &mut self,
        path: &str,
        observed: &mut Observed,
        failed: fn(&mut Self, &str, &io::Error),
    ) -> bool {
        // A directory is observed only after all above it.
        let is_new = observed.get(split(path).0) != Some(&true);
        let way = is_new.then(|| std::iter::once("").chain(above(path).rev()));
        for directory in way.into_iter().flatten() {
            if !observed.contains_key(directory) {
                let result = self.observe_directory(directory);
                let known = result.inspect_err(|error| failed(self, directory, error)).is_ok();
                observed.insert(directory.to_owned(), known);
            }
            if observed.get(directory) == Some(&false) {
                return false;
            }
        }
        true
    }

    /// Reads the known rule files at and below a path, so that those of missing directories count as missing.
    pub(super) fn observe_known_rules(&mut self, path: &str) {
        for directory in self.site().directories_with_rules(path) {
            if let Err(error) = self.observe_directory(&directory) {
                log::debug!("the rules of {directory} stay as they were: {error}");
            }
        }
    }

    /// Checks the rules of each finding once more, and drops those whose rules cannot be read.
    /// Each comes with the metadata of the file that was read.
    pub(super) fn screen(&mut self, found: Vec<(Found, Option<Box<Meta>>)>) -> Vec<Found> {
        let (mut observed, mut passed) = (Observed::new(), Vec::with_capacity(found.len()));
        for (found, meta) in found {
            if self.observe_way(&found.path, &mut observed, Self::leave_alone) {
                if let Some(meta) = meta.filter(|_| self.keeps_paths()) {
                    self.observe_entry(&found.path, &meta);
                }
                passed.push(found);
            }
        }
        passed
    }
}
