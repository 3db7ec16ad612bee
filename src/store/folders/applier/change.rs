//! One change of one path.
//!
//! The steps only go forward: stage the new file, displace the old one to a temporary name, put the new one in place, and
//! retire the old one. If a step fails after the old file is displaced, the journal finishes the change later.

use std::io::{self, ErrorKind};
use std::sync::Arc;

use kith_folders::entry::Kind;
use kith_folders::event::Apply;
use kith_folders::filter::RULES_FILE;
use kith_folders::git::{Class, is_in_git};
use kith_folders::index::is_within;
use kith_folders::original_of;
use kith_folders::sqlite::{Soundness, database_of};
use kith_os::{CAPABILITIES, Dir, Meta, is_gone, unless_gone};
use kith_pieces::names::{DEPTH_MAX, real, real_target};

use super::super::database::{Database, holds_pages, is_companion};
use super::super::git;
use super::super::guard::link_to_rules;
use super::super::history::{History, surface};
use super::super::root::{CASE_CLASH, NO_LINKS, Place};
use super::super::stamp::{DIRECTORY, is_as_it_was, provisional, stamp, stamp_of_placed};
use super::in_use::judge;
use super::journal::Planned;
use super::read_only::Opened;
use super::stage::{Location, Role, temporary_name};
use super::{Applier, Done, Failure, USES_MAX};
use crate::paths;
use crate::pieces::place::split;

/// Indexes and backups from version 0.3.0 may still list such files.
const COMPANION: &str = "it belongs to a database, and only the database itself is synced";

impl Applier<'_> {
    pub(super) fn apply(&mut self, planned: &Planned) -> Result<Done, Failure> {
        let deletes_unknown =
            !planned.change.row.kind().is_live() && planned.change.known.is_none();
        match self.apply_on_disk(planned) {
            // This disk refuses the name, so it has nothing to delete.
            Err(Failure::Disk(error))
                if deletes_unknown && error.kind() == ErrorKind::InvalidFilename =>
            {
                Ok(Done::default())
            }
            result => result,
        }
    }

    fn apply_on_disk(&mut self, planned: &Planned) -> Result<Done, Failure> {
        let change = &planned.change;
        if let Some((directory, path)) = &change.export {
            return self.export(planned, directory, path).map(|()| Done::default());
        }
        self.admit(change)?;
        if let Some(done) = self.apply_packed(planned)? {
            return Ok(done);
        }
        if self.git.is_already_packed(self.site, change)? {
            return Ok(Done { stamp: change.known, ..Done::default() });
        }
        let kind = change.row.kind();
        let (above, name) = split(&change.path);
        let name = real(name);
        let Some(place) = self.enter(above, kind.is_live() && change.known.is_none())? else {
            return if change.known.is_none() && !kind.is_live() {
                Ok(Done::default())
            } else {
                Err(Failure::Changed)
            };
        };
        let _opened = Opened::of(&place.dir)?;
        self.lock_record(change, None)?;
        super::foreign::make_way(self.site, &place, change)?;
        if is_companion(&place.dir, &change.path)? && (kind.has_content() || change.known.is_some())
        {
            // A deletion only ends the entry. The file belongs to the database on this disk.
            return if kind.is_live() {
                Err(Failure::Refused(COMPANION))
            } else {
                Ok(Done::default())
            };
        }
        let _locks = self.git.lock(&self.root, change, &place)?;
        let here = self.check(change, &place, &name)?;
        if here.is_some_and(|meta| meta.is_file()) {
            self.git.release(&self.root, change)?;
        }
        self.touched.insert(above.to_owned());
        match (here, kind) {
            (Some(meta), Kind::Directory) if meta.is_dir() => {
                Ok(Done { stamp: Some(DIRECTORY), ..Done::default() })
            }
            // The directory is pruned when nothing is left in it.
            (Some(meta), Kind::Deleted) if meta.is_dir() => Ok(Done::default()),
            (Some(meta), _) if meta.is_dir() => {
                if !remove_empty_tree(&place.dir, &name, DEPTH_MAX)? {
                    return Err(Failure::Refused("a directory with other files is in its place"));
                }
                self.place(planned, &place, &name, None)
            }
            (Some(_), Kind::File { content, executable })
                if change.old.content() == Some(*content) =>
            {
                place.dir.open_file(&name)?.set_executable(*executable)?;
                place.dir.set_modified(&name, change.row.seen().modified_ns)?;
                let stamp = stamp(&place.dir.stat(&name)?);
                // The stamp of a database with a log differs from this one, so the next scan reads it again.
                Ok(Done { stamp: Some(stamp), ..Done::default() })
            }
            (None, Kind::Deleted) => Ok(Done::default()),
            (old, _) => self.place(planned, &place, &name, old),
        }
    }

    /// Refuses changes that must not be made here, whatever is on the disk.
    pub(super) fn admit(&self, change: &Apply) -> Result<(), Failure> {
        let kind = change.row.kind();
        if self.root.conditions.filter.ignores(&change.path, *kind == Kind::Directory) {
            return Err(Failure::Refused("it is ignored here"));
        }
        if self.site.unfinished.lock().concerns(&change.path) {
            return Err(Failure::Refused("an earlier change to it is not finished yet"));
        }
        if kind.is_live() {
            paths::check_creatable(&change.path).map_err(|why| Failure::Refused(why.0))?;
        }
        if matches!(kind, Kind::Link { .. }) && !CAPABILITIES.links {
            return Err(Failure::Refused(NO_LINKS));
        }
        // Rules that cannot be read would stop the folder.
        let readable = match kind {
            _ if &*change.path != RULES_FILE => {
                !kind.is_live() || !is_within(&change.path, RULES_FILE)
            }
            Kind::Link { target } => link_to_rules(&real_target(target)).is_some(),
            other => *other != Kind::Directory,
        };
        if !readable {
            return Err(Failure::Refused("the ignore rules must be a file in the folder"));
        }
        let copy = change.keep.as_ref().map_or(&change.path, |(beside, _)| beside);
        if (kind.is_live() || change.keep.is_some())
            && original_of(copy).is_some()
            && !is_in_git(copy)
            && let Err(error) = git::excludes::hide_conflict_copy(self.site, copy)
        {
            log::warn!("git may stage {}: {error}", self.site.path(copy).display());
        }
        Ok(self.site.expect_changes([&*change.path])?)
    }

    /// Opens the directory of a change. None if it is missing and not to be made.
    pub(super) fn enter(&mut self, path: &str, make: bool) -> Result<Option<Arc<Place>>, Failure> {
        let last = self.entered.take().filter(|(last, uses)| last.path == path && *uses < USES_MAX);
        self.entered = match last {
            Some((place, uses)) => Some((place, uses + 1)),
            None => self.look_up(path, make)?.map(|place| (place, 1)),
        };
        Ok(self.entered.as_ref().map(|(place, _)| Arc::clone(place)))
    }

    fn look_up(&mut self, path: &str, make: bool) -> Result<Option<Arc<Place>>, Failure> {
        if !make {
            self.root.forget_places();
            return Ok(unless_gone(self.root.place(path))?);
        }
        let site = self.site;
        let touched = &mut self.touched;
        let made = self.root.make_place(path, |above, new| {
            touched.insert(above.to_owned());
            // Changes in the new directory count from the moment that the first file is in it.
            if let Err(error) = site.shared.watcher.watch(&site.path(new), false) {
                log::debug!("the scan of {new} falls back to polling: {error}");
            }
        });
        match made {
            Err(error) if error.kind() == ErrorKind::NotFound => {
                Err(Failure::Refused("its parent directory cannot be created on this file system"))
            }
            Err(error) if is_gone(&error) => Err(Failure::Changed),
            made => Ok(Some(made?)),
        }
    }

    /// What is at the path, if that is what the index says.
    fn check(&self, change: &Apply, place: &Place, name: &[u8]) -> Result<Option<Meta>, Failure> {
        let mut here = unless_gone(place.dir.stat(name))?;
        if here.is_some() && !self.root.is_listed(place, name)? {
            if change.row.kind().is_live() && change.known.is_none() {
                return Err(Failure::Refused(CASE_CLASH));
            }
            here = None;
        }
        // A directory with files in it has no row.
        let unlisted = here.is_some_and(|meta| meta.is_dir()) && change.known.is_none();
        let beside = change.keep.as_ref().map(|(beside, _)| real(split(beside).1));
        let taken =
            beside.map(|beside| unless_gone(place.dir.stat(&beside))).transpose()?.flatten();
        let stamp = here.map(|meta| Database { dir: &place.dir, name }.stamp(&meta)).transpose()?;
        let is_known =
            stamp == change.known || stamp.is_some() && stamp.map(provisional) == change.known;
        if !is_known && !unlisted || taken.is_some() {
            return Err(Failure::Changed);
        }
        Ok(here)
    }

    /// Puts the new state at its path, in place of the file `old`.
    fn place(
        &mut self,
        planned: &Planned,
        place: &Place,
        name: &[u8],
        mut old: Option<Meta>,
    ) -> Result<Done, Failure> {
        let change = &planned.change;
        if old.is_some() {
            place.dir.check_unlocked(name)?;
        }
        if let Some(old) = old.filter(|_| place.submounted && change.keep.is_none())
            && self.staging.space()?.shortfall(old.allocated) > 0
        {
            let why = "the disk with .kith/trash has no space for its old version";
            return Err(std::io::Error::new(ErrorKind::StorageFull, why).into());
        }
        let mut done = Done::default();
        let staged = self.stage(planned, place, name, old.as_ref(), &mut done)?;
        let unstaged = Location::Temporary { local: place.submounted };
        let location = staged.as_ref().map_or(&unstaged, |staged| &staged.location);
        let local = location.is_local();
        let dir = if local { &place.dir } else { &self.staging };
        let new_name = location.name(planned);
        let mut displaced = None;
        let placed = (|| {
            if let Some(content) = change
                .row
                .kind()
                .content()
                .filter(|_| self.root.conditions.filter.git.is_index(&change.path))
            {
                git::index::remember(self.site, &dir.open_file(&new_name)?, content)?;
            }
            if change.row.kind().content().is_some()
                && self.root.conditions.filter.git.class_of(&change.path) == Some(Class::TableList)
                && !git::reftable::has_all(&place.dir, &dir.open_file(&new_name)?)?
            {
                return Err(Failure::Changed);
            }
            let open = |old| self.open_outgoing(change, (place, name), &old);
            let outgoing = old.map(open).transpose()?.flatten();
            let mut lease = None;
            let mut is_corrupt = false;
            if let Some(outgoing) = &outgoing {
                if outgoing.is_database()
                    && staged.is_some()
                    && matches!(change.row.kind(), Kind::File { .. })
                {
                    // This takes long, so it is done only if it can succeed, and without a lease.
                    self.programs.keep_out(self.site, (place, &change.path), outgoing)?;
                    is_corrupt = judge(&dir.open_file(&new_name)?)? == Soundness::Corrupt;
                }
                lease = self.programs.keep_out(self.site, (place, &change.path), outgoing)?;
                old = Some(self.release_companions(change, (place, name), outgoing)?);
            }
            if staged.is_some()
                && database_of(&change.path).is_some()
                && holds_pages(dir, &new_name)?
            {
                return Err(Failure::Refused(COMPANION));
            }
            if let Some(outgoing) = outgoing.as_ref().filter(|_| is_corrupt) {
                outgoing.check_expendable()?;
            }
            self.clear_orphans(change, place, name)?;
            if old.is_some() && staged.is_some() && dir.exchange(&new_name, &place.dir, name)? {
                displaced = Some(new_name.clone());
                // A program that has just opened the old file gets it under its name.
                if lease.is_some_and(|lease| lease.is_contested())
                    && dir.exchange(&new_name, &place.dir, name)?
                {
                    displaced = None;
                    return Err(Failure::in_use());
                }
                return Ok(());
            }
            if old.is_some() {
                let old_name = temporary_name(planned.number, Role::Old, local);
                place.dir.rename(name, dir, &old_name)?;
                self.root.unlist(place, name);
                displaced = Some(old_name.clone());
                if lease.is_some_and(|lease| lease.is_contested()) {
                    dir.rename(&old_name, &place.dir, name)?;
                    displaced = None;
                    return Err(Failure::in_use());
                }
            }
            match change.row.kind() {
                Kind::Deleted => Ok(()),
                Kind::Directory => Ok(place.dir.make_dir(name, false)?),
                _ => Ok(location.change(|| dir.rename(&new_name, &place.dir, name))?),
            }
        })();
        if let Err(failure) = placed {
            self.finish_or_keep(planned, displaced.is_some());
            let Failure::Disk(error) = failure else { return Err(failure) };
            return Err(match error.kind() {
                ErrorKind::AlreadyExists => Failure::Changed,
                ErrorKind::NotFound if old.is_some() => Failure::Changed,
                // FAT refuses names with colons, for example.
                ErrorKind::NotFound | ErrorKind::InvalidInput | ErrorKind::InvalidFilename => {
                    Failure::Refused("this file system does not support its name")
                }
                _ => Failure::Disk(error),
            });
        }
        done.stamp = match &staged {
            Some(staged) => Some(stamp_of_placed(&staged.meta, place.dir.stat(name).ok())),
            None => change.row.kind().is_live().then_some(DIRECTORY),
        };
        if let Some((temporary, old)) = displaced.zip(old) {
            let retired = dir.stat(&temporary).and_then(|meta| {
                let is_same_file = meta.inode == old.inode || !place.abilities.inodes;
                let unchanged = is_same_file && is_as_it_was(&old, &meta);
                self.retire(change, place, (dir, &temporary, &meta), unchanged, &mut done)
            });
            if let Err(error) = retired {
                log::warn!(
                    "the old version of {} will be archived later: {error}",
                    self.site.path(&change.path).display()
                );
                self.site.unfinished.lock().add(planned.clone(), false);
            }
        }
        Ok(done)
    }

    /// Moves a displaced file to where it stays. `unchanged`: whether it is the file that the index knew.
    pub(super) fn retire(
        &self,
        change: &Apply,
        place: &Place,
        (dir, name, meta): (&Dir, &[u8], &Meta),
        unchanged: bool,
        done: &mut Done,
    ) -> io::Result<()> {
        let is_needless = change.keep.is_some()
            && self.root.conditions.filter.git.is_index(&change.path)
            && meta.is_file()
            && git::index::is_like_current(&dir.open_file(name)?, &place.dir)?;
        let keep = change.keep.as_ref().filter(|_| !is_needless);
        if unchanged && let Some((beside, _)) = keep {
            let beside = real(split(beside).1);
            match dir.rename(name, &place.dir, &beside) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                renamed => {
                    return renamed.map(|()| {
                        done.kept = Some(stamp_of_placed(meta, place.dir.stat(&beside).ok()))
                    });
                }
            }
        }
        if !unchanged || keep.is_some() {
            // A program has just written to the file. The next scan finds it under its new name.
            return surface((dir, name, meta), place, &change.path);
        }
        let mut meta = *meta;
        if self.root.conditions.filter.git.is_index(&change.path) {
            git::index::undo_refresh(self.site, change, dir, name)?;
            meta = dir.stat(name)?;
        }
        done.stored = Some(History(self.site).put((dir, name, &meta), &change.path, self.at_ms)?);
        Ok(())
    }
}

/// Removes a directory if there are only directories in it. Returns whether it is gone.
fn remove_empty_tree(above: &Dir, name: &[u8], depth: usize) -> io::Result<bool> {
    let Some(dir) = unless_gone(above.child(name))?.filter(|_| depth > 0) else { return Ok(false) };
    for name in dir.list()? {
        if !remove_empty_tree(&dir, &name, depth - 1)? {
            return Ok(false);
        }
    }
    above.remove_dir(name)
}
