//! Recognizes the git repositories of a folder by their contents.

use std::io;
use std::sync::Arc;

use kith_folders::entry::Kind;
use kith_folders::filter::RuleVersions;
use kith_folders::git::GitDirs;
use kith_folders::git::config::{has_unknown_format, is_mirror, is_of_repository};
use kith_folders::index::join;

use super::super::git::{read, row};
use super::super::site::Site;
use super::super::tables::Item;
use super::Guard;
use crate::database::DbError;

impl Site {
    /// Whether a directory has what git itself looks for, and git's `config`.
    fn is_repository(&self, directory: &str) -> io::Result<bool> {
        for (name, is_dir) in
            [("HEAD", false), ("objects", true), ("refs", true), ("config", false)]
        {
            let meta = self.stat(&join(directory, name))?;
            if !meta.is_some_and(|meta| if is_dir { meta.is_dir() } else { meta.is_file() }) {
                return Ok(false);
            }
        }
        let config = read(self, &join(directory, "config"))?.unwrap_or_default();
        Ok(is_of_repository(&String::from_utf8_lossy(&config)))
    }

    fn change_git(&self, guard: &mut Guard, change: impl FnOnce(&mut GitDirs)) {
        change(Arc::make_mut(&mut self.git.lock()));
        guard.filter_changed = true;
    }

    /// Notes that a directory with a `HEAD` is a repository. It stays one until the next full scan,
    /// so that its deletion follows git's rules, too.
    pub(super) fn observe_repository(&self, guard: &mut Guard, directory: &str) -> io::Result<()> {
        if GitDirs::is_named(directory)
            || self.git().unnamed.contains(directory)
            || !self.is_repository(directory)?
        {
            return Ok(());
        }
        let before = self.filter(guard, RuleVersions::Lingering);
        let mut after = before.clone();
        after.git.unnamed.insert(directory.to_owned());
        // No rule of git applies to its own files, so a member could uncover files with a `HEAD`.
        let head = row(self, &join(directory, "HEAD"))?.zip(self.shared.me.get());
        if head.is_some_and(|(row, me)| row.entry.version.is_by(me) == Some(false)) {
            let marked = guard.privacy.marks.within(directory);
            let uncovered =
                marked.filter(|path| before.ignores(path, false) && !after.ignores(path, false));
            let uncovered = Vec::from_iter(uncovered.cloned());
            self.withhold(guard, &uncovered)?;
        }
        self.change_git(guard, |git| *git = after.git);
        Ok(())
    }

    /// Follows a scan of the whole folder.
    pub(super) fn forget_repositories(&self, guard: &mut Guard) {
        for directory in &self.git().unnamed {
            if matches!(self.is_repository(directory), Ok(false)) {
                self.change_git(guard, |git| _ = git.unnamed.remove(directory));
            }
        }
    }

    /// Keeps the record of a linked work tree here if it is from before records were synced. Two
    /// devices often have work trees of one name, whose records would stop their repository.
    pub fn keep_unsynced_record(&self, directory: &str) -> io::Result<()> {
        let guard = &mut *self.guard.lock();
        if guard.syncs_records {
            return Ok(());
        }
        let head = join(directory, "HEAD");
        if self.git().file(&head).is_some_and(|file| file.record == Some(directory))
            && !self.has_synced(directory, Kind::has_content)?
        {
            self.withhold(guard, &[directory.to_owned()])?;
        }
        Ok(())
    }

    /// Follows a scan of the whole folder, which has seen all such records.
    pub fn sync_new_records(&self) -> Result<(), DbError> {
        let guard = &mut *self.guard.lock();
        if !guard.syncs_records && !guard.saved.anchors.waits_for_mounts() {
            self.tables().put_item(&self.id, Item::SyncsRecords, &true)?;
            guard.syncs_records = true;
        }
        Ok(())
    }

    /// Notes what the `config` of a repository says about its files.
    pub fn follow_config(&self, repository: &str, config: &str) {
        let guard = &mut *self.guard.lock();
        let all = &mut guard.unknown_repositories;
        guard.observed |= match has_unknown_format(config) {
            true => all.insert(repository.to_owned()),
            false => all.remove(repository),
        };
        match (is_mirror(config), self.git().mirrors.contains(repository)) {
            (true, false) => {
                self.change_git(guard, |git| _ = git.mirrors.insert(repository.into()))
            }
            (false, true) => self.change_git(guard, |git| _ = git.mirrors.remove(repository)),
            _ => {}
        }
        if guard.observed || guard.filter_changed {
            self.publish(guard);
        }
    }
}
