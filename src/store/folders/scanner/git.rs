//! What a scan learns from git's files, apart from their content.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use kith_folders::filter::GIT_EXCLUDE_FILE;
use kith_folders::git::config::resolve;
use kith_folders::git::{ALTERNATES, Class, GitDirs, GitFile, SHALLOW};
use kith_folders::index::{is_within, join};
use kith_folders::original_of;
use kith_folders::scan::{Found, ScanTarget};
use kith_os::unless_gone;
use kith_pieces::names::{check_path, portable_path, real};

use super::super::applier::foreign::move_to_history;
use super::super::git::private::{self, HAS_PRIVATE};
use super::super::git::{self, local, lock, packed, work_trees};
use super::Scanner;
use crate::pieces::place::split;

/// A change of the packed references may have deleted any reference.
pub(super) fn with_dependents(git: &GitDirs, mut targets: Vec<ScanTarget>) -> Vec<ScanTarget> {
    let dependents = Vec::from_iter(targets.iter().filter_map(|target| {
        let file = git.file(&target.path).filter(|file| file.class == Class::PackedReferences)?;
        Some(ScanTarget { path: file.sibling("refs").into(), ..target.clone() })
    }));
    targets.extend(dependents);
    targets
}

impl Scanner<'_> {
    pub(super) fn observe_git_file(&mut self, path: &str) {
        let Some(file) = self.root.conditions.filter.git.file(path) else { return };
        if file.class == Class::Object {
            return self.report_private_object(file, path);
        } else if self.root.conditions.filter.skips(file.repository, true) {
            return;
        }
        let site = self.site();
        let (above, name) = split(path);
        if file.may_have_local_lines()
            && let Err(error) = local::follow_file(&self.root, file, path)
        {
            log::debug!("the next scan gives {path} the lines of this device: {error}");
        }
        let observed = match file.class {
            Class::Temporary => self
                .root
                .place(above)
                .and_then(|place| lock::clear_own(site, &place.dir, &real(name))),
            Class::PackedReferences => {
                let added = self.add_packed(file);
                return added
                    .unwrap_or_else(|error| self.leave_alone(&file.sibling("refs"), &error));
            }
            Class::Config => self.observe_config(file, path),
            _ if path == GIT_EXCLUDE_FILE => return self.shield_history(),
            _ => match original_of(file.name).as_deref() {
                Some("index" | SHALLOW) => self.settle_conflict(file, path),
                _ if file.is_linked() => work_trees::unlock_if_needless(&self.root, file),
                _ => Ok(()),
            },
        };
        if let Err(error) = unless_gone(observed) {
            self.leave_alone(path, &error);
        }
    }

    /// Whether a path says where a repository borrows objects. That is reported under its `config`,
    /// because a failure among the objects would stop the references.
    pub(super) fn is_list_of_lenders(&self, path: &str) -> bool {
        self.root.conditions.filter.git.file(path).is_some_and(|file| file.name == ALTERNATES)
    }

    pub(super) fn hide_withheld(&self, is_full: bool) {
        if let Err(error) = local::follow_withheld(&self.root, is_full) {
            log::warn!("git may stage private files of {}: {error}", self.site().folder.name);
        }
    }

    /// An object that is withheld keeps the references back for as long as it is there.
    fn report_private_object(&mut self, file: GitFile, path: &str) {
        let (site, excluded) = (self.site(), &self.root.conditions.filter.selection.excluded);
        if excluded.contains(path) && matches!(site.stat(path), Ok(Some(_))) {
            self.report.add_error(&file.sibling("objects"), &HAS_PRIVATE);
        }
    }

    /// Drops the new objects of the repositories that hold private files. A tree would tell their ids.
    pub(super) fn hold_private_objects(&mut self, found: &mut Vec<Found>) {
        let git = self.site().git();
        let mut new: BTreeMap<&str, Vec<GitFile>> = BTreeMap::new();
        let files = found.iter().filter(|one| one.known.is_none() && one.now.is_some());
        for file in
            files.filter_map(|one| git.file(&one.path)).filter(|file| file.class == Class::Object)
        {
            new.entry(file.repository).or_default().push(file);
        }
        let mut held = Vec::new();
        for (repository, files) in new {
            if let Err(error) = private::check(self.site(), repository, &files) {
                let objects = join(repository, "objects");
                self.site().skipped.add(self.site().path(&objects), &error);
                self.report.add_error(&objects, &error);
                held.push(objects);
            }
        }
        found.retain(|one| !held.iter().any(|objects| is_within(&one.path, objects)));
    }

    pub(super) fn shield_history(&self) {
        let site = self.site();
        let _applying = site.applying.lock();
        if let Err(error) = git::excludes::shield_own_directory(site) {
            log::debug!("git clean may remove the history of {}: {error}", site.folder.name);
        }
    }

    fn add_packed(&mut self, file: GitFile) -> io::Result<()> {
        let site = self.site();
        for name in packed::all(site, file.repository)?.names(b"") {
            let path = portable_path(name).map(|name| file.sibling(&name));
            match path.and_then(|path| check_path(&path).map(|()| path)) {
                Ok(path) => self.add_changed(&path),
                Err(why) => site.skipped.add(
                    site.path(&file.sibling(file.name)),
                    &format!("the name of a reference in it cannot be shared: {why}"),
                ),
            }
        }
        Ok(())
    }

    fn observe_config(&mut self, file: GitFile, path: &str) -> io::Result<()> {
        let site = self.site();
        let is_file = site.stat(path)?.is_some_and(|meta| meta.is_file());
        let config = if is_file { git::read(site, path)? } else { None };
        site.follow_config(file.repository, &String::from_utf8_lossy(&config.unwrap_or_default()));
        let alternates = git::read(site, &file.sibling(ALTERNATES))?.unwrap_or_default();
        let alternates = String::from_utf8_lossy(&alternates);
        let mut lenders =
            alternates.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
        if let Some(lender) = lenders.find(|it| resolve(&file.sibling("objects"), it).is_none()) {
            let why = format!(
                "its repository borrows objects, which other devices lack; run git repack -ad, and \
                 delete {ALTERNATES}, which names {lender:?}"
            );
            self.report.add_error(path, &why);
            self.report.lasting.push(path.into());
        }
        Ok(())
    }

    /// Removes the conflict copy of an index that stages the same, which a replica may have caused.
    /// Merges that of `shallow`: each side's commits lack their parents on both devices now.
    fn settle_conflict(&self, file: GitFile, path: &str) -> io::Result<()> {
        let site = self.site();
        let _applying = site.applying.lock();
        let Some((place, meta)) = self.root.locate(path)? else { return Ok(()) };
        if !meta.is_file()
            || self.root.conditions.filter.skips(path, false)
            || site.folder.receive_only
            || !site.folder.key.writes()
        {
            return Ok(());
        }
        let copy = place.dir.open_file(&real(split(path).1))?;
        if file.name.starts_with(SHALLOW) {
            let _lock = lock::Lock::take(site, &place, SHALLOW.as_bytes())?;
            let current = git::read(site, &file.sibling(SHALLOW))?.unwrap_or_default();
            let both = [current, git::read_all(&copy)?].concat();
            let commits = BTreeSet::from_iter(both.split_inclusive(|byte| *byte == b'\n'));
            git::rewrite(site, (&place, SHALLOW), &Vec::from_iter(commits).concat(), None)?;
        } else if !git::index::is_like_current(&copy, &place.dir)? {
            return Ok(());
        }
        drop(copy);
        move_to_history(site, &place, path, &meta)
    }

    /// Brings the tracked files up to date before these findings are sent. A file counts as
    /// unreadable while it is unknown whether git still tracks it.
    pub(super) fn follow_indexes(&mut self, found: &mut Vec<Found>) {
        for (git, error) in self.site().follow_indexes(found) {
            // Only litter depends on it then.
            if !self.root.conditions.filter.ignoring.gitignore {
                log::debug!("the tracked files of {git} stay as they were: {error}");
                continue;
            }
            self.report.add_error(&git, &error);
            self.report.unreadable.push(git.as_str().into());
            let tracked = &self.root.conditions.filter.tracked;
            let is_unknown = |one: &mut Found| {
                tracked.contains(&*one.path) && is_within(&one.path, split(&git).0)
            };
            for Found { path, .. } in found.extract_if(.., is_unknown) {
                self.site().skipped.add(self.site().path(&path), &error);
                self.report.add_error(&path, &error);
                self.report.unreadable.push(path);
            }
        }
    }
}
