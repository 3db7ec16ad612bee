//! Makes a deletion and the new file that follows it with one rename, if the core has recognised them as a move.

use std::io;
use std::sync::Arc;

use kith_folders::event::{Apply, ApplyObstacle};
use kith_folders::sqlite::may_be_database;
use kith_pieces::names::real;

use super::super::database::Database;
use super::super::root::Place;
use super::super::stamp::{provisional, stamp, stamp_of_placed};
use super::super::tables::Source;
use super::in_use::Outgoing;
use super::{Applier, Done, Failure, USES_MAX};
use crate::pieces::place::split;

/// The directories of the last rename.
pub(super) struct Route {
    pub from: Arc<Place>,
    pub to: Arc<Place>,
    renames: usize,
}

/// Whether two consecutive changes can be one rename.
pub(super) fn is_move(deletion: &Apply, new: &Apply) -> bool {
    new.moved_from.as_ref() == Some(&deletion.path)
        && !deletion.row.kind().is_live()
        && deletion.old == *new.row.kind()
        && deletion.keep.is_none()
        && new.keep.is_none()
        && new.known.is_none()
}

impl Applier<'_> {
    /// The results of both changes. None if they are no move, or must be made one by one.
    pub(super) fn rename(
        &mut self,
        deletion: &Apply,
        new: &Apply,
    ) -> Option<[Result<Done, ApplyObstacle>; 2]> {
        let route = self.route.take();
        match is_move(deletion, new).then(|| self.try_rename(deletion, new, route))? {
            Ok(both) => Some(both.map(Ok)),
            Err(why @ Failure::InUse(_)) => {
                Some([(); 2].map(|()| Err(ApplyObstacle::MoveWaits(why.to_string()))))
            }
            Err(why) => {
                log::debug!("{} is not renamed directly: {why}", deletion.path);
                None
            }
        }
    }

    fn try_rename(
        &mut self,
        deletion: &Apply,
        new: &Apply,
        last: Option<Route>,
    ) -> Result<[Done; 2], Failure> {
        self.admit(deletion)?;
        self.admit(new)?;
        let (from, old_name) = split(&deletion.path);
        let (to, new_name) = split(&new.path);
        let old_name = real(old_name);
        let new_name = real(new_name);
        let database = self.unused_database(deletion)?;
        let mut route = match last {
            Some(last)
                if last.from.path == from && last.to.path == to && last.renames < USES_MAX =>
            {
                last
            }
            _ => self.open_route(from, to)?,
        };
        let _locks = self.git.lock(&self.root, deletion, &route.from)?;
        self.git.check_unpacked(self.site, new)?;
        self.lock_record(new, Some(&deletion.path))?;
        let mut meta = route.from.dir.stat(&old_name)?;
        let is_provisional = Some(provisional(stamp(&meta))) == deletion.known;
        let mut is_known = is_provisional || Some(stamp(&meta)) == deletion.known;
        let mut lease = None;
        if let Some(outgoing) = &database {
            if (Database { dir: &route.to.dir, name: &new_name }).has_pages_elsewhere()? {
                return Err(Failure::Refused("the log of another database is at its new path"));
            }
            lease = self.programs.keep_out(self.site, (&route.from, &deletion.path), outgoing)?;
            let old = Database { dir: &route.from.dir, name: &old_name };
            is_known = Some(old.stamp(&old.dir.stat(&old_name)?)?) == deletion.known;
            let has_overlay = old.overlay(&meta)?.is_some();
            meta = outgoing.absorb_companions(old)?;
            if is_known && has_overlay {
                old.dir.set_modified(&old_name, new.row.entry.modified_ns)?;
                meta = old.dir.stat(&old_name)?;
            }
        }
        // What was committed while the move waited follows the database.
        if !is_known && (database.is_none() || !self.root.conditions.unverified.is_empty()) {
            return Err(Failure::Changed);
        }
        route.from.dir.rename(&old_name, &route.to.dir, &new_name)?;
        if lease.is_some_and(|lease| lease.is_contested())
            && route.to.dir.rename(&new_name, &route.from.dir, &old_name).is_ok()
        {
            return Err(Failure::in_use());
        }
        // If a program has written to the file or replaced it, the next scan finds that.
        let placed =
            route.to.dir.stat(&new_name).ok().filter(|now| is_known && now.inode == meta.inode);
        let stamp = stamp_of_placed(&meta, placed);
        let stamp = Some(if is_provisional { provisional(stamp) } else { stamp });
        route.renames += 1;
        self.route = Some(route);
        Ok([Done { moved: true, ..Done::default() }, Done { stamp, ..Done::default() }])
    }

    /// Opens the old file of a move if it may be a database. Fails if a program uses it, because
    /// SQLite finds the companions by their old path. An idle encrypted one looks like any file.
    fn unused_database(&mut self, deletion: &Apply) -> Result<Option<Outgoing>, Failure> {
        if !may_be_database(deletion.old.bytes()) {
            return Ok(None);
        }
        if self.has_twin(deletion)? {
            return Err(Failure::Refused("an identical file may be the one that was renamed"));
        }
        let (above, name) = split(&deletion.path);
        let name = real(name);
        let place = self.enter(above, false)?.ok_or(Failure::Changed)?;
        super::foreign::make_way(self.site, &place, deletion)?;
        let outgoing = self.open_outgoing(deletion, (&place, &name), &place.dir.stat(&name)?)?;
        if let Some(outgoing) = &outgoing {
            self.programs.keep_out(self.site, (&place, &deletion.path), outgoing)?;
        }
        Ok(outgoing)
    }

    /// Whether another file has the content and the date by which a move is recognised.
    fn has_twin(&self, deletion: &Apply) -> io::Result<bool> {
        let Some(content) = deletion.old.content() else { return Ok(false) };
        let id = &self.site.id;
        let tables = self.site.tables();
        let seen = |path: &str| {
            tables.row(id, path).map(|row| row.map(|row| row.seen())).map_err(io::Error::other)
        };
        for source in tables.sources(id, &content.hash).map_err(io::Error::other)? {
            if let Source::Live(other) = source
                && *other != *deletion.path
                && seen(&other)? == seen(&deletion.path)?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(super) fn open_route(&mut self, from: &str, to: &str) -> Result<Route, Failure> {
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
