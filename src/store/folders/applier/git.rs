//! What the applier must do before it changes one of git's files.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use kith_folders::event::Apply;
use kith_folders::git::{Class, PACKED_REFS};
use kith_folders::index::join;
use kith_os::is_full;
use kith_pieces::names::real;

use super::super::git::collection::Collections;
use super::super::git::lock::Lock;
use super::super::git::packed::{self, Leaving};
use super::super::git::{local, read_all, work_trees};
use super::super::root::{CASE_CLASH, Place, Root};
use super::super::site::Site;
use super::journal::Planned;
use super::{Applier, Done, Failure};
use crate::pieces::place::split;

/// What one batch of changes knows about repositories.
#[derive(Default)]
pub(super) struct GitRules {
    collections: Collections,
    /// Why the references of a repository have stayed packed.
    errors: BTreeMap<String, io::Error>,
}

impl GitRules {
    /// Makes ordinary files of the packed references that are about to get other values, and of the
    /// files with local lines.
    pub fn prepare(&mut self, root: &Root, batch: &mut [Planned]) {
        let changes = batch.iter().map(|planned| &planned.change).filter(|change| {
            change.export.is_none()
                && change.old.has_content()
                && !change.old.is_like(change.row.kind())
                && !root.conditions.filter.ignores(&change.path, false)
                && !packed::clashes(root, &change.path).unwrap_or(false)
        });
        let leaving = changes.map(|change| Leaving {
            path: &change.path,
            kind: &change.old,
            is_removed: !change.row.kind().has_content(),
        });
        let stamps;
        (stamps, self.errors) = packed::loosen(root, leaving);
        for Planned { change, .. } in batch {
            let old = change.old.content().filter(|_| change.export.is_none());
            let plain = old.and_then(|old| {
                let removed = local::remove_lines(root, &change.path, old);
                removed.inspect_err(|error| log::debug!("{} waits: {error}", change.path)).ok()?
            });
            change.known = stamps.get(&*change.path).copied().or(plain).or(change.known);
        }
    }

    /// Whether a change only gives a packed reference another date. Any other change of one fails.
    pub fn is_already_packed(&self, site: &Site, change: &Apply) -> Result<bool, Failure> {
        if packed::value(site, &change.path)?.is_none()
            || site.stat(&change.path)?.is_some_and(|meta| !meta.is_dir())
        {
            return Ok(false);
        }
        if change.old.is_like(change.row.kind()) && packed::has(site, &change.path, &change.old)? {
            return Ok(true);
        }
        self.check_unpacked(site, change).map(|()| false)
    }

    /// Fails if a path has a packed value.
    pub fn check_unpacked(&self, site: &Site, change: &Apply) -> Result<(), Failure> {
        if packed::value(site, &change.path)?.is_none() {
            return Ok(());
        }
        Err(match site.git().file(&change.path).and_then(|file| self.errors.get(file.repository)) {
            Some(error) if error.kind() != io::ErrorKind::WouldBlock => {
                io::Error::new(error.kind(), error.to_string()).into()
            }
            _ => Failure::Changed,
        })
    }

    /// Keeps git from overwriting a file with what it has read before the change, and from packing
    /// a reference that is being deleted.
    pub fn lock(
        &self,
        root: &Root,
        change: &Apply,
        place: &Arc<Place>,
    ) -> Result<[Option<Lock>; 2], Failure> {
        let mut locks = [None, None];
        // They would go to the history or a conflict copy.
        if local::shared(root.site, &change.path)?.is_some() {
            return Err(Failure::Changed);
        }
        if let Some(file) = root
            .conditions
            .filter
            .git
            .file(&change.path)
            .filter(|file| file.has_lock() && change.old.has_content())
        {
            locks[0] = take(root.site, place, &real(split(&change.path).1))?;
            if file.may_be_packed() && !change.row.kind().has_content() {
                locks[1] = take(root.site, &root.place(file.repository)?, PACKED_REFS.as_bytes())?;
                self.check_unpacked(root.site, change)?;
            }
        }
        Ok(locks)
    }

    /// Fails if a change deletes an object, or the record of a work tree, that may still be needed.
    pub fn release(&mut self, root: &Root, change: &Apply) -> Result<(), Failure> {
        let file = root.conditions.filter.git.file(&change.path);
        let Some(file) = file.filter(|_| !change.row.kind().is_live()) else { return Ok(()) };
        let is_needed = match file.record {
            _ if !change.is_collection => false,
            // No other device has the work tree, and so none has a reason to change its record.
            Some(record) if work_trees::is_used_outside(root.site, record)? => true,
            _ if matches!(file.class, Class::Object | Class::Table) => {
                self.collections.is_needed(root, file, &change.row.entry)?
            }
            _ => false,
        };
        if is_needed {
            return Err(Failure::Needed);
        }
        if file.class == Class::Object {
            self.collections.drop_caches(root, file)?;
        }
        Ok(())
    }
}

impl Applier<'_> {
    /// Changes a reference that can have no file on this disk. None for any other path.
    pub(super) fn apply_packed(&self, planned: &Planned) -> Result<Option<Done>, Failure> {
        let (root, change) = (&self.root, &planned.change);
        let kind = change.row.kind();
        let file = root
            .conditions
            .filter
            .git
            .file(&change.path)
            .filter(|_| kind.content().is_some() || !kind.is_live());
        let Some(file) = file.filter(|_| !change.old.is_like(kind)) else { return Ok(None) };
        if !packed::clashes(root, &change.path)? {
            return Ok(None);
        } else if change.keep.is_some() {
            return Err(Failure::Refused(CASE_CLASH));
        }
        let supply = kind.content().map(|content| self.supply(planned, content)).transpose()?;
        let value = supply.as_ref().map(|supply| read_all(&supply.file)).transpose()?;
        match packed::set(root, file, &change.old, value.as_deref()) {
            Ok(true) => {}
            Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error.into()),
            _ => return Err(Failure::Changed),
        }
        supply.iter().try_for_each(|supply| self.discard(supply))?;
        let stamp = packed::seen(self.site, &change.path, None)?.map(|(_, stamp)| stamp);
        Ok(Some(Done { stamp, ..Done::default() }))
    }

    /// Locks the record of a linked work tree that comes from another device, before git can find it.
    /// `moved`: the path that the file had here.
    pub(super) fn lock_record(&self, change: &Apply, moved: Option<&str>) -> io::Result<()> {
        let record = |path| self.root.conditions.filter.git.file(path)?.record;
        let Some(new) = record(&change.path).filter(|_| change.row.kind().is_live()) else {
            return Ok(());
        };
        let is_foreign = match moved.and_then(record) {
            Some(old) => work_trees::is_locked(self.site, old)?,
            None => self.site.stat(&join(new, "gitdir"))?.is_none(),
        };
        if is_foreign { work_trees::lock(&self.root, new) } else { Ok(()) }
    }
}

fn take(site: &Site, place: &Arc<Place>, name: &[u8]) -> Result<Option<Lock>, Failure> {
    match Lock::take(site, place, name) {
        Err(error) if error.kind() == io::ErrorKind::WouldBlock => Err(Failure::Changed),
        // Git cannot write either, and a deletion may make room.
        Err(error) if is_full(&error) => Ok(None),
        lock => Ok(Some(lock?)),
    }
}
