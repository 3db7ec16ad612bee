//! Clears the caches of file managers and git from a directory that members have deleted, so that
//! they do not keep it alive. Only its name makes a file litter, so that goes to the history.

use std::io;

use kith_folders::filter::is_cache;
use kith_folders::git::Class;
use kith_folders::index::is_within;
use kith_os::Dir;
use kith_pieces::names::portable;

use super::super::git::packed;
use super::super::history::History;
use super::super::root::Root;
use super::super::site::Site;
use crate::unix_ms;

/// Synology keeps thumbnails in `@eaDir/FILE/`.
const DEPTH_MAX: usize = 2;

/// Empties a directory if it has nothing but ignored caches. Returns whether it did.
pub(super) fn sweep(root: &Root, path: &str) -> io::Result<bool> {
    let filter = &root.conditions.filter;
    let place = root.place(path)?;
    let names = place.dir.list()?;
    let is_disposable = |name: &Vec<u8>| {
        str::from_utf8(name).is_ok_and(|name| {
            let path = format!("{path}/{name}");
            let is_git_cache = filter.git.file(&path).is_some_and(|file| match file.class {
                Class::PackedReferences => packed::all(root.site, file.repository)
                    .is_ok_and(|all| all.names(b"").next().is_none()),
                class => class == Class::Cache,
            });
            (filter.ignoring.litter && is_cache(name) || is_git_cache)
                && filter.ignores(&path, false)
                && !filter.selection.excluded.iter().any(|kept| is_within(kept, &path))
        })
    };
    if !names.iter().all(is_disposable) {
        return Ok(false);
    }
    for name in &names {
        if str::from_utf8(name).is_ok_and(is_cache) {
            archive_tree(root.site, (&place.dir, path), name, DEPTH_MAX)?;
        } else {
            remove_tree(&place.dir, name, DEPTH_MAX)?;
        }
    }
    Ok(true)
}

/// Moves the files at and below a name in a directory to the history.
fn archive_tree(
    site: &Site,
    (above, directory): (&Dir, &str),
    name: &[u8],
    depth: usize,
) -> io::Result<()> {
    let path = format!("{directory}/{}", portable(name).map_err(io::Error::other)?);
    let meta = above.stat(name)?;
    if !meta.is_dir() {
        History(site).put((above, name, &meta), &path, unix_ms())?;
        site.history.reconcile_soon();
        return Ok(());
    }
    if depth > 0 {
        let dir = above.child(name)?;
        dir.list()?
            .iter()
            .try_for_each(|name| archive_tree(site, (&dir, &path), name, depth - 1))?;
    }
    above.remove_dir(name).map(drop)
}

pub fn remove_tree(above: &Dir, name: &[u8], depth: usize) -> io::Result<()> {
    if !above.stat(name)?.is_dir() {
        return above.remove_file(name);
    }
    if depth > 0 {
        let dir = above.child(name)?;
        dir.list()?.iter().try_for_each(|name| remove_tree(&dir, name, depth - 1))?;
    }
    above.remove_dir(name).map(drop)
}
