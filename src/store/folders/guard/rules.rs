//! Reads the rule files of a folder, and turns replaced rules into withheld paths.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::ops::ControlFlow;
use std::sync::Arc;

use kith_folders::entry::Kind;
use kith_folders::filter::{
    Filter, GIT_EXCLUDE_FILE, GIT_RULES_FILE, RULES_BYTES_MAX, RULES_FILE, RuleVersions,
    split_rules_path,
};
use kith_folders::git::{GIT, GitDirs, local};
use kith_folders::index::{above, join};
use kith_folders::scan::ScanConditions;
use kith_os::{Dir, Meta, unless_gone};
use kith_pieces::names::{check_path, portable_path, real};

use super::super::git::read_all;
use super::super::site::{Site, descend};
use super::Guard;
use super::kept::WITHHELD_MAX;
use crate::boot_ms;
use crate::database::DbError;
use crate::pieces::place::split;

/// The paths that only replaced rules cover, as a scan has seen them.
pub(in crate::folders) type Covered = BTreeMap<String, Meta>;

/// What a full scan needs to turn replaced rules into withheld paths.
#[derive(Debug, PartialEq, Eq)]
pub(in crate::folders) struct Replaced {
    current: Filter,
    with_replaced: Filter,
}

impl Replaced {
    /// Whether only replaced rules ignore a path.
    pub fn cover(&self, path: &str, directory: bool) -> bool {
        self.with_replaced.skips(path, directory) && !self.current.skips(path, directory)
    }
}

/// The path that a link to rules leads to. It must be in the link's directory, or below it.
pub(in crate::folders) fn link_to_rules(target: &[u8]) -> Option<String> {
    let target = portable_path(target.trim_prefix(b"./")).ok()?;
    (check_path(&target).is_ok() && target != RULES_FILE && !Filter::default().is_private(&target))
        .then_some(target)
}

impl Site {
    /// The text of a rule file, and the path that it links to. `dir`: its directory.
    fn read_rules(&self, dir: &Dir, path: &str) -> io::Result<(Option<Vec<u8>>, Option<String>)> {
        let (directory, name) = split(path);
        let (file, target) = match unless_gone(dir.stat(name.as_bytes()))? {
            // Git does not follow links to its rules.
            Some(meta) if meta.is_link() && name == RULES_FILE => {
                let target = link_to_rules(&dir.read_link(name.as_bytes())?).ok_or_else(|| {
                    io::Error::other("it is a symbolic link that points outside its directory")
                })?;
                let target = join(directory, &target);
                let (above, name) = split(&target);
                let dir = descend(self.open_root()?, above, None);
                (dir.and_then(|dir| dir.open_file(&real(name))), Some(target))
            }
            Some(meta) if meta.is_file() || path == RULES_FILE => {
                (dir.open_file(name.as_bytes()), None)
            }
            _ => return Ok((None, None)),
        };
        match file {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok((None, target)),
            file if split_rules_path(path).1 == GIT_EXCLUDE_FILE => {
                Ok((Some(local::shared(&read_all(&file?)?)), target))
            }
            file => Ok((Some(file?.read_at_most(RULES_BYTES_MAX + 1)?), target)),
        }
    }

    /// Whether git may have written a rule file. It locks its index, and writes that last.
    fn may_be_checked_out(&self, path: &str) -> io::Result<bool> {
        let name = split_rules_path(path).1;
        if name != RULES_FILE {
            return Ok(name == GIT_RULES_FILE);
        }
        let written_ns = self.stat(path)?.map(|meta| meta.modified_ns());
        for git in above(path).chain([""]).map(|directory| join(directory, GIT)) {
            let Some(meta) = self.stat(&git)? else { continue };
            // The index of a submodule or a linked work tree is elsewhere.
            return Ok(!meta.is_dir()
                || self.stat(&join(&git, "index.lock"))?.is_some()
                || self.stat(&join(&git, "index"))?.map(|meta| meta.modified_ns()) >= written_ns);
        }
        Ok(false)
    }

    /// Whether a rule file is new in a directory that is not, so that it may uncover files.
    fn is_added_to_synced(&self, path: &str) -> io::Result<bool> {
        let row = self.tables().row(&self.id, path).map_err(io::Error::other)?;
        Ok(self.has_synced(split(path).0, Kind::is_live)?
            && row.is_none_or(|row| row.kind().bytes() == 0))
    }

    /// Whether the index has a path of such a kind within a directory.
    pub(super) fn has_synced(
        &self,
        directory: &str,
        is_wanted: fn(&Kind) -> bool,
    ) -> io::Result<bool> {
        let mut is_found = false;
        let visited = self.tables().visit_rows_after(&self.id, directory, "", |_, row, _| {
            is_found = is_wanted(row.kind());
            if is_found { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        visited.map_err(io::Error::other)?;
        Ok(is_found)
    }

    /// Takes a rule file as it is on the disk. `dir`: its directory, unless that is gone.
    pub(super) fn observe_rule_file(
        &self,
        guard: &mut Guard,
        dir: Option<&Dir>,
        path: &str,
    ) -> io::Result<()> {
        let (text, link) = dir.map_or(Ok((None, None)), |dir| self.read_rules(dir, path))?;
        let files = &mut guard.privacy.files;
        if let Some(text) = text.as_deref().filter(|text| files.is_edited(path, text))
            && self.may_be_checked_out(path)?
            && (files.knows(path) || self.is_added_to_synced(path)?)
        {
            files.distrust(path, text).map_err(io::Error::other)?;
        }
        if files.observe(path, text.as_deref(), link, boot_ms()).map_err(io::Error::other)? {
            guard.privacy_changed();
            self.mark_rules(guard, path);
            self.keep_tracked_synced(guard, split_rules_path(path).0)?;
        }
        Ok(())
    }

    /// Reads the rules of a directory. `dir`: none if it is gone. `may_be_git`: false if it has
    /// neither a `.git` nor a `HEAD`.
    pub fn observe_rules(
        &self,
        dir: Option<&Dir>,
        directory: &str,
        may_be_git: bool,
    ) -> io::Result<Arc<ScanConditions>> {
        let guard = &mut *self.guard.lock();
        let follows_git = guard.privacy.ignoring.gitignore;
        let mut info = None;
        if let Some(dir) = dir.filter(|_| may_be_git) {
            if unless_gone(dir.stat(b"HEAD"))?.is_some() {
                self.observe_repository(guard, directory)?;
            }
            if let Some(git) = unless_gone(dir.stat(GIT.as_bytes()))? {
                guard.tracked.add_work_tree(directory);
                if git.is_dir() && follows_git {
                    let git = dir.child(GIT.as_bytes());
                    info = unless_gone(git.and_then(|git| git.child(b"info")))?;
                }
            }
        }
        let mut observe = |dir: Option<&Dir>, name: &str| {
            self.observe_rule_file(guard, dir, &join(directory, name)).map_err(|error| {
                io::Error::other(format!("its ignore rules ({name}) cannot be read: {error}"))
            })
        };
        // The root's own file is read whenever the root is inspected.
        if !directory.is_empty() {
            observe(dir, RULES_FILE)?;
        }
        if follows_git {
            observe(dir, GIT_RULES_FILE)?;
            observe(info.as_ref(), GIT_EXCLUDE_FILE)?;
        }
        self.update_conditions(guard);
        Ok(guard.conditions())
    }

    /// The directories at and below a path that had rules when they were last read.
    pub fn directories_with_rules(&self, path: &str) -> BTreeSet<String> {
        self.guard.lock().privacy.files.directories_within(path)
    }

    /// Keeps the present rules in force if the applier is about to change them with one of these paths.
    pub fn expect_changes<'a>(&self, paths: impl IntoIterator<Item = &'a str>) -> io::Result<()> {
        let guard = &mut *self.guard.lock();
        let git = guard.privacy.ignoring.gitignore;
        let mut concerned = false;
        for path in paths {
            let before = guard.privacy.files.expected().len();
            let changed = guard.privacy.files.expect(path, git).map_err(io::Error::other)?;
            concerned |= !changed.is_empty();
            if guard.privacy.files.expected().len() > before {
                guard.privacy_changed();
                changed.iter().for_each(|rules| self.mark_rules(guard, rules));
            }
        }
        if concerned { self.save_guard(guard).map_err(io::Error::other) } else { Ok(()) }
    }

    /// Reads the rule files that the applier has changed.
    pub fn observe_changes(&self) {
        // A change that is not finished may yet replace a rule file.
        let finished = self.unfinished.lock().is_empty();
        let guard = &mut *self.guard.lock();
        for path in guard.privacy.files.expected().clone() {
            let Ok(root) = self.open_marked() else { return };
            let observed = unless_gone(descend(root, split(&path).0, None))
                .and_then(|dir| self.observe_rule_file(guard, dir.as_ref(), &path));
            match observed {
                Ok(()) if finished => {
                    guard.privacy.files.settle(&path);
                    guard.privacy_changed();
                }
                Ok(()) => {}
                Err(error) => {
                    log::debug!("the next scan reports that {path} is unreadable: {error}")
                }
            }
        }
    }

    fn replaced(&self, guard: &Guard) -> Option<Replaced> {
        let files = &guard.privacy.files;
        // A scan does not enter the directories that lingering rules ignore.
        (files.has_replaced() && !files.is_lingering()).then(|| Replaced {
            current: self.filter(guard, RuleVersions::Current),
            with_replaced: self.filter(guard, RuleVersions::Replaced),
        })
    }

    /// The replaced rules, if there are any that a full scan can end.
    pub fn replaced_rules(&self) -> Option<Replaced> {
        self.replaced(&self.guard.lock())
    }

    /// The paths that are withheld, or will be when a scan has ended the replaced rules.
    pub fn private_files(&self) -> Vec<String> {
        let guard = &*self.guard.lock();
        let mut paths = Vec::from_iter(guard.saved.withheld.iter().cloned());
        if guard.privacy.files.has_replaced() {
            let (current, all) =
                (self.filter(guard, RuleVersions::Current), &guard.conditions.filter);
            let is_covered = |path: &&String| {
                [false, true]
                    .iter()
                    .any(|dir| all.is_ruled(path, *dir) && !current.skips(path, *dir))
            };
            paths.extend(guard.privacy.marks.within("").filter(is_covered).cloned());
        }
        paths
    }

    /// Stops withholding the paths that changed rules ignore again. A private file that only passes
    /// through an ignored name keeps its mark.
    fn release_ignored(&self, guard: &mut Guard) -> Result<(), DbError> {
        let rules = guard.privacy.files.tree(RuleVersions::Current);
        if guard.is_lingering() || rules == guard.compared_rules {
            return Ok(());
        }
        let (tracked, git) = (guard.tracked.synced.clone(), GitDirs::clone(&self.git()));
        let filter = Filter { rules, tracked, git, ..Filter::default() };
        let mut withheld = guard.saved.withheld.clone();
        withheld.retain(|path| {
            match [false, true].map(|directory| filter.rules_out(path, directory)) {
                // The path of a submodule's `.git` stays withheld while a clone is there.
                [false, true] if filter.tracked.contains(path) => true,
                [false, true] => !matches!(self.stat(path), Ok(Some(meta)) if meta.is_dir()),
                [as_file, as_directory] => !(as_file && as_directory),
            }
        });
        if withheld.len() < guard.saved.withheld.len() {
            self.change_privacy(guard, |guard| guard.saved.withheld = withheld)?;
        }
        guard.compared_rules = filter.rules;
        Ok(())
    }

    /// Follows a scan that has seen the whole folder: withholds the paths that only replaced rules covered, and drops
    /// those rules. If there are too many paths, the rules stay in force instead.
    pub fn end_survey(&self, covered: Option<(Replaced, Covered)>) -> Result<(), DbError> {
        let guard = &mut *self.guard.lock();
        if !std::mem::replace(&mut guard.privacy.files.surveyed, true) {
            guard.privacy_changed();
        }
        self.sweep_marks(guard);
        self.forget_repositories(guard);
        let Some((replaced, paths)) = covered else { return self.release_ignored(guard) };
        if self.replaced(guard) != Some(replaced)
            || guard.saved.withheld.len() + paths.len() > WITHHELD_MAX
        {
            return Ok(());
        }
        self.change_privacy(guard, |guard| {
            guard.privacy.files.drop_replaced();
            guard.tracked.forget_readings("");
            guard.saved.withheld.extend(paths.keys().cloned());
            for (path, meta) in &paths {
                // The file may have been renamed since the scan saw it.
                self.follow(guard, path, meta);
                self.mark(guard, path);
            }
        })?;
        self.release_ignored(guard)
    }
}
