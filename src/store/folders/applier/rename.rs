//! Makes a deletion and the new file that follows it with one rename, if the core has recognised them as a move.

use std::sync::Arc;

use super::super::database::Database;
use super::super::root::Place;
use super::super::stamp::{stamp, stamp_of_placed};
use super::{Applier, Done, Failure, USES_MAX};
use crate::folders::event::Apply;
use crate::folders::sqlite::may_be_database;
use crate::pieces::names::real;
use crate::store::pieces::place::split;

/// The directories of the last rename.
pub(super) struct Route {
    from: Arc<Place>,
    to: Arc<Place>,
    renames: usize,
}

impl Applier<'_> {
    /// The results of both changes. None if they are no move or it cannot be made; no file has changed then.
    pub(super) fn rename(&mut self, deletion: &Apply, new: &Apply) -> Option<[Done; 2]> {
        let is_move = new.moved_from.as_ref() == Some(&deletion.path)
            && !deletion.row.kind().is_live()
            && deletion.old == *new.row.kind()
            && deletion.keep.is_none()
            && new.keep.is_none()
            && new.known.is_none();
        let route = self.route.take();
        let renamed = is_move.then(|| self.try_rename(deletion, new, route))?;
        renamed
            .inspect_err(|why| log::debug!("{} is not renamed directly: {why}", deletion.path))
            .ok()
    }

    fn try_rename(
        &mut self,
        deletion: &Apply,
        new: &Apply,
        last: Option<Route>,
    ) -> Result<[Done; 2], Failure> {
        self.admit(deletion)?;
        self.admit(new)?;
        let ((from, old_name), (to, new_name)) = (split(&deletion.path), split(&new.path));
        let mut route = match last {
            Some(last)
                if last.from.path == from && last.to.path == to && last.renames < USES_MAX =>
            {
                last
            }
            _ => self.open_route(from, to)?,
        };
        let (old_name, new_name) = (real(old_name), real(new_name));
        let meta = route.from.dir.stat(&old_name)?;
        if Some(stamp(&meta)) != deletion.known {
            return Err(Failure::Changed);
        }
        // The companions of a database have its old name, and a program that has it open keeps using that.
        let (old, new) = (
            Database { dir: &route.from.dir, name: &old_name },
            Database { dir: &route.to.dir, name: &new_name },
        );
        if old.is_one(&meta)? || may_be_database(meta.bytes) && new.has_pages_elsewhere()? {
            return Err(Failure::Refused("it is a database"));
        }
        route.from.dir.rename(&old_name, &route.to.dir, &new_name)?;
        // If a program has written to the file or replaced it just now, the next scan finds that at the new path.
        let placed = route.to.dir.stat(&new_name).ok().filter(|now| now.inode == meta.inode);
        let stamp = Some(stamp_of_placed(&meta, placed));
        route.renames += 1;
        self.route = Some(route);
        Ok([Done { moved: true, ..Done::default() }, Done { stamp, ..Done::default() }])
    }

    fn open_route(&mut self, from: &str, to: &str) -> Result<Route, Failure> {
        let mut open = |path: &str, make: bool| {
            let place = self.enter(path, make)?.ok_or(Failure::Changed)?;
            // Elsewhere, names may clash by case, and a rename may need two steps.
            if place.submounted || !place.abilities.case || !place.abilities.notifies {
                return Err(Failure::Refused("it is on another kind of file system"));
            }
            self.touched.insert(path.to_owned());
            Ok(place)
        };
        Ok(Route { from: open(from, false)?, to: open(to, true)?, renames: 0 })
    }
}
