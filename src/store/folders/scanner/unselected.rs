//! Finds files that were saved in an excluded path, so that the user is told that they are not synced.

use std::io;

use kith_folders::filter::is_rules_file;
use kith_folders::index::above;
use kith_os::{Meta, unless_gone};
use kith_pieces::names::{check_path, portable, real};

use super::Scanner;
use crate::folders::root::Place;
use crate::folders::stamp::unrounded;
use crate::pieces::place::split;

/// A look into an excluded path ends when it has found this many files.
const FOUND_MAX: usize = 3;
/// It watches this many directories. Files in the others are found by full scans.
const WATCHED_MAX: usize = 256;

#[derive(Default)]
struct Look {
    found: usize,
    watched: usize,
}

impl Scanner<'_> {
    /// Looks at and below a path, if the user has excluded it.
    pub(super) fn report_unselected(&self, path: &str) {
        let site = self.site();
        if !self.root.conditions.filter.selection.excludes(path)
            || !site.options.lock().selection.excludes(path)
            || above(path).chain([path]).any(|path| site.guard.lock().saved.withheld.contains(path))
        {
            return;
        }
        let place = self.root.place(split(path).0);
        let looked = place.and_then(|place| self.look_into(&place, path, &mut Look::default()));
        if let Err(error) = unless_gone(looked) {
            log::debug!("cannot look for new files in the excluded {path}: {error}");
        }
    }

    fn look_into(&self, above: &Place, path: &str, look: &mut Look) -> io::Result<()> {
        let (site, filter) = (self.site(), &self.root.conditions.filter);
        let Some(meta) = unless_gone(above.dir.stat(&real(split(path).1)))? else { return Ok(()) };
        // Another disk may have been excluded because it sleeps or hangs.
        if meta.mounted
            || filter.rules_out(path, meta.is_dir())
            || !filter.skips(path, meta.is_dir())
        {
            return Ok(());
        }
        if !meta.is_dir() {
            if (meta.is_file() || meta.is_link()) && self.is_new(path, &meta)? {
                site.unselected.add(site.path(path), &"it is excluded");
                look.found += 1;
            }
            return Ok(());
        }
        let place = self.root.enter(above, path)?;
        look.watched += 1;
        if look.watched <= WATCHED_MAX
            && let Err(error) = site.shared.watcher.watch(&site.path(path), false)
        {
            log::debug!("only full scans find new files in the excluded {path}: {error}");
        }
        let mut names = place.dir.list()?;
        names.sort_unstable();
        for name in names.iter().filter_map(|name| portable(name).ok()) {
            let path = format!("{path}/{name}");
            if look.found < FOUND_MAX
                && check_path(&path).is_ok()
                && let Err(error) = self.look_into(&place, &path, look)
            {
                log::debug!("cannot look for new files in the excluded {path}: {error}");
            }
        }
        Ok(())
    }

    /// Whether a file differs from what was last synced at its path.
    fn is_new(&self, path: &str, meta: &Meta) -> io::Result<bool> {
        let (tables, id) = (self.site().tables(), &self.site().id);
        // The core may not have parked the row yet.
        let row = tables.row(id, path).map_err(io::Error::other)?.map(|row| row.entry);
        let last = row.map_or_else(|| tables.parked(id, path), |entry| Ok(Some(entry)));
        Ok(last.map_err(io::Error::other)?.is_none_or(|entry| {
            let is_dated =
                !self.root.top.abilities.dates || unrounded(meta).contains(&entry.modified_ns);
            let is_same = meta.is_link() || entry.kind.bytes() == meta.bytes && is_dated;
            !entry.kind.has_content() || !is_same && !is_rules_file(path)
        }))
    }
}
