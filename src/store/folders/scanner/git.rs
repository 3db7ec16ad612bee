//! What a scan learns from git's files, apart from their content.

use std::io;

use kith_folders::filter::GIT_EXCLUDE_FILE;
use kith_folders::git::config::has_unknown_format;
use kith_folders::git::{Class, GitFile, is_index};
use kith_folders::index::is_within;
use kith_folders::original_of;
use kith_folders::scan::{Found, ScanTarget};
use kith_os::unless_gone;
use kith_pieces::names::{check_path, portable_path, real};

use super::super::applier::foreign::move_to_history;
use super::super::git::{self, lock, packed};
use super::Scanner;
use crate::pieces::place::split;

/// A change of the packed references may have deleted any reference.
pub(super) fn with_references(mut targets: Vec<ScanTarget>) -> Vec<ScanTarget> {
    let references = Vec::from_iter(targets.iter().filter_map(|target| {
        let file =
            GitFile::of(&target.path).filter(|file| file.class == Class::PackedReferences)?;
        Some(ScanTarget { path: file.sibling("refs").into(), ..target.clone() })
    }));
    targets.extend(references);
    targets
}

impl Scanner<'_> {
    pub(super) fn observe_git_file(&mut self, path: &str) {
        let Some(file) = GitFile::of(path).filter(|file| file.class != Class::Object) else {
            return;
        };
        if self.root.conditions.filter.skips(file.repository, true) {
            return;
        }
        let site = self.site();
        let (above, name) = split(path);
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
            Class::Config => self.observe_format(file, path),
            _ if path == GIT_EXCLUDE_FILE => return self.shield_history(),
            _ if original_of(path).is_some_and(|original| is_index(&original)) => {
                self.clear_needless_copy(path)
            }
            _ => Ok(()),
        };
        if let Err(error) = unless_gone(observed) {
            self.leave_alone(path, &error);
        }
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

    fn observe_format(&self, file: GitFile, path: &str) -> io::Result<()> {
        let site = self.site();
        let is_file = site.stat(path)?.is_some_and(|meta| meta.is_file());
        let config = if is_file { git::read(site, path)? } else { None };
        site.set_unknown_format(
            file.repository,
            config.is_some_and(|text| has_unknown_format(&String::from_utf8_lossy(&text))),
        );
        Ok(())
    }

    /// A conflict that is settled through a replica gets a copy whatever its content is.
    fn clear_needless_copy(&self, path: &str) -> io::Result<()> {
        let site = self.site();
        let _applying = site.applying.lock();
        if let Some((place, meta)) = self.root.locate(path)?
            && meta.is_file()
            && !self.root.conditions.filter.skips(path, false)
            && !site.folder.receive_only
            && site.folder.key.writes()
            && git::index::is_like_current(&place.dir.open_file(&real(split(path).1))?, &place.dir)?
        {
            move_to_history(site, &place, path, &meta)?;
        }
        Ok(())
    }

    /// Brings the tracked files up to date before these findings are sent. A file counts as
    /// unreadable while it is unknown whether git still tracks it.
    pub(super) fn follow_indexes(&mut self, found: &mut Vec<Found>) {
        for (git, error) in self.site().follow_indexes(found) {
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
