//! Gives a new file or link its permissions and date under a temporary name, from which one rename puts it in place.

use std::io;
use std::sync::Arc;

use kith_folders::entry::{Content, Kind};
use kith_folders::filter::TEMPORARY_PREFIX;
use kith_os::access::Access;
use kith_os::{Dir, File, FileType, Meta, is_refused};
use kith_pieces::names::real_target;

use super::super::history::{Claim, History};
use super::super::partial::Partial;
use super::super::root::Place;
use super::journal::Planned;
use super::{Applier, Done, Failure};

/// What a temporary file of a change holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// An unfinished copy of the new file.
    Copy,
    /// The new file; after an exchange, the old one.
    New,
    Old,
}

/// The name of a temporary file. `local`: whether it is in the directory of the change, and not in `.kith`.
pub(super) fn temporary_name(number: u64, role: Role, local: bool) -> Vec<u8> {
    let ending = match role {
        Role::Copy => "copy",
        Role::New => "new",
        Role::Old => "old",
    };
    format!("{}{number}.{ending}", if local { TEMPORARY_PREFIX } else { "" }).into_bytes()
}

/// Where a new file or link waits for its rename.
pub(super) enum Location {
    /// Under the name of [`Role::New`]. `local`: whether it is in the directory of the change.
    Temporary { local: bool },
    /// In its partial file. It replaces nothing, so no exchange can leave an old file under that name.
    Partial(Arc<Partial>),
}

impl Location {
    pub fn is_local(&self) -> bool {
        matches!(self, Location::Temporary { local: true })
    }

    pub fn name(&self, planned: &Planned) -> Vec<u8> {
        match self {
            Location::Temporary { local } => temporary_name(planned.number, Role::New, *local),
            Location::Partial(partial) => partial.name.clone(),
        }
    }

    /// Changes the file, unless another version may have taken it over.
    pub fn change<T>(&self, change: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        match self {
            Location::Temporary { .. } => change(),
            Location::Partial(partial) => partial.change(change),
        }
    }
}

/// A new file or link that is ready for its rename.
pub(super) struct Staged {
    pub location: Location,
    pub meta: Meta,
}

/// The file that has the new content.
pub(super) struct Supply {
    /// Its directory, unless that is the staging directory.
    dir: Option<Dir>,
    name: Vec<u8>,
    pub file: File,
    /// Its place in the history, if it is there.
    claim: Option<Claim>,
    /// Its download, if it is a partial file.
    partial: Option<Arc<Partial>>,
}

impl Applier<'_> {
    /// Stages the new state of a path, if that is a file or link. `old`: the file that it replaces.
    pub(super) fn stage(
        &self,
        planned: &Planned,
        place: &Place,
        name: &[u8],
        old: Option<&Meta>,
        done: &mut Done,
    ) -> Result<Option<Staged>, Failure> {
        let seen = planned.change.row.seen();
        let location = match &seen.kind {
            Kind::Deleted | Kind::Directory => return Ok(None),
            Kind::Link { target } => {
                let dir = if place.submounted { &place.dir } else { &self.staging };
                match dir.make_link(
                    &temporary_name(planned.number, Role::New, place.submounted),
                    &real_target(target),
                ) {
                    Err(error) if is_refused(&error) && !place.abilities.modes => {
                        Err(Failure::Refused("this file system does not support symbolic links"))
                    }
                    made => made
                        .map(|()| Location::Temporary { local: place.submounted })
                        .map_err(Failure::Disk),
                }
            }
            Kind::File { content, executable } => {
                // A link has no permissions that a file could inherit.
                let replaced = old
                    .filter(|old| old.kind == FileType::File)
                    .map(|_| place.dir.open_file(name)?.access())
                    .transpose()?;
                self.stage_file(planned, place, (*content, *executable), replaced, done)
            }
        };
        let staged = location.and_then(|location| {
            let dir = if location.is_local() { &place.dir } else { &self.staging };
            let name = location.name(planned);
            dir.set_modified(&name, seen.modified_ns)?;
            Ok(Some(Staged { location, meta: dir.stat(&name)? }))
        });
        if staged.is_err() {
            self.finish_or_keep(planned, false);
        }
        staged
    }

    fn stage_file(
        &self,
        planned: &Planned,
        place: &Place,
        (content, executable): (Content, bool),
        replaced: Option<Access>,
        done: &mut Done,
    ) -> Result<Location, Failure> {
        let supply = self.supply(planned, content)?;
        let inherited = place.access_for_new()?;
        // A file that is only moved keeps its permissions.
        let moved = supply.claim.as_ref().map(|_| supply.file.access()).transpose()?;
        let access = replaced.or(moved).unwrap_or_else(|| inherited.clone());
        // A service may not change groups, but a file that is created in a setgid directory gets its group anyway.
        let local = place.submounted
            || !supply.file.take_group(&access)?
                && access.has_group_of(inherited)
                && place.abilities.modes;
        let from = supply.dir.as_ref().unwrap_or(&self.staging);
        if local {
            copy_into(&supply.file, &place.dir, planned.number, &access, executable)?;
            from.remove_file(&supply.name)?;
        } else {
            supply.file.seal();
            supply.file.set_access(&access, executable)?;
            // Other file systems may rename with a hard link, which must not stay behind as a partial file.
            let is_direct = planned.change.known.is_none() && place.abilities.inodes;
            if let Some(partial) = supply.partial.filter(|_| is_direct) {
                return Ok(Location::Partial(partial));
            }
            from.rename(
                &supply.name,
                &self.staging,
                &temporary_name(planned.number, Role::New, false),
            )?;
        }
        done.claimed = supply.claim.map(|claim| History(self.site).vacated(&claim));
        Ok(Location::Temporary { local })
    }

    /// The complete new content of a change.
    pub(super) fn supply(&self, planned: &Planned, content: Content) -> Result<Supply, Failure> {
        if content.bytes == 0 {
            let name = temporary_name(planned.number, Role::Copy, false);
            return Ok(Supply {
                dir: None,
                file: self.staging.create_file(&name)?,
                name,
                claim: None,
                partial: None,
            });
        }
        let partial = self
            .site
            .partials
            .get(&planned.change.path, content)
            .filter(|partial| partial.is_whole())
            .ok_or(Failure::Changed)?;
        let Some(claim) = &partial.claim else {
            return Ok(Supply {
                dir: None,
                file: self.staging.open_file(&partial.name)?,
                name: partial.name.clone(),
                claim: None,
                partial: Some(partial),
            });
        };
        let (dir, name) = History(self.site).locate_claim(claim)?.ok_or(Failure::Changed)?;
        Ok(Supply {
            file: dir.open_file(&name)?,
            dir: Some(dir),
            name,
            claim: Some(claim.clone()),
            partial: None,
        })
    }

    /// Removes a supply that was copied, unless it belongs to the history.
    pub(super) fn discard(&self, supply: &Supply) -> io::Result<()> {
        if supply.dir.is_none() { self.staging.remove_file(&supply.name) } else { Ok(()) }
    }
}

/// Copies a file to the local name of [`Role::New`] in a directory. That name only ever has a complete file.
pub(super) fn copy_into(
    file: &File,
    dir: &Dir,
    number: u64,
    access: &Access,
    executable: bool,
) -> io::Result<()> {
    let name = temporary_name(number, Role::Copy, true);
    let copy = dir.create_file(&name)?;
    file.copy_to(&copy)?;
    copy.set_access(access, executable)?;
    // Closing the file under its final name would count as a write by another program.
    drop(copy);
    dir.rename(&name, dir, &temporary_name(number, Role::New, true))
}
