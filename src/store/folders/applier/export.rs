//! Writes restored versions to a directory outside the folder. Nothing there is overwritten.

use std::io::ErrorKind;

use kith_folders::entry::Kind;
use kith_os::{Dir, private, unless_gone};
use kith_pieces::names::{real, real_target};

use super::super::site::descend;
use super::journal::Planned;
use super::stage::{Role, copy_into, temporary_name};
use super::{Applier, Failure};
use crate::paths;
use crate::pieces::place::split;

impl Applier<'_> {
    /// Writes the new state of a change to `path` below `directory`.
    pub(super) fn export(
        &self,
        planned: &Planned,
        directory: &str,
        path: &str,
    ) -> Result<(), Failure> {
        let directory = paths::from_text(directory);
        // The files may get their modes back, and a directory above may have kept others out.
        private::create_dir_all(&directory)?;
        let (above, name) = split(path);
        let name = real(name);
        let dir = descend(Dir::open(&directory, &self.site.shared.faults)?, above, Some(false))?;
        let seen = planned.change.row.seen();
        let written = match &seen.kind {
            Kind::Deleted => Ok(()),
            Kind::Directory => dir.child_or_new(&name, false).map(drop),
            Kind::Link { target } => dir
                .make_link(&name, &real_target(target))
                .and_then(|()| dir.set_modified(&name, seen.modified_ns).map(drop)),
            Kind::File { content, executable } => {
                let supply = self.supply(planned, *content)?;
                let new = temporary_name(planned.number, Role::New, true);
                let copied = copy_into(
                    &supply.file,
                    &dir,
                    planned.number,
                    &dir.access_for_new()?,
                    *executable,
                );
                let placed = copied
                    .and_then(|()| dir.set_modified(&new, seen.modified_ns))
                    .and_then(|_| dir.rename(&new, &dir, &name));
                for role in [Role::Copy, Role::New].into_iter().filter(|_| placed.is_err()) {
                    unless_gone(dir.remove_file(&temporary_name(planned.number, role, true)))?;
                }
                self.discard(&supply)?;
                placed
            }
        };
        match written {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                Err(Failure::Refused("the target directory has a file with this name"))
            }
            written => Ok(written.and_then(|()| dir.sync())?),
        }
    }
}
