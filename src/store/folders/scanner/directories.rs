//! Which directories need an entry in the index. Any other is implied by the paths below it.

use std::io;

use kith_folders::filter::{Filter, PathState};
use kith_folders::git::is_in_git;
use kith_folders::index::join;
use kith_os::{FileType, unless_gone};
use kith_pieces::names::portable;

use super::super::git::packed;
use super::super::root::{Place, Root};

/// Nearly every directory has a synced file among this many.
const SAMPLE: usize = 8;

/// Whether a walk that has listed these names must inspect their directory. The inspection reports
/// any failure.
pub(super) fn must_inspect(root: &Root, place: &Place, names: &[Vec<u8>]) -> bool {
    names.is_empty()
        || may_need_entry(&root.conditions.filter, &place.path, names)
            && needs_entry(root, place).unwrap_or(true)
}

/// A quick test with only the names in a directory. If it fails, only a pipe can make
/// [`needs_entry`] true.
fn may_need_entry(filter: &Filter, directory: &str, names: &[Vec<u8>]) -> bool {
    let may_be_ignored =
        |name| [false, true].iter().any(|it| is_ignored(filter, directory, name, *it));
    names.iter().map(Vec::as_slice).all(may_be_ignored)
}

/// Whether a directory is empty, or has only what the rules ignore and what members never get.
pub(super) fn needs_entry(root: &Root, place: &Place) -> io::Result<bool> {
    let (site, filter, path) = (root.site, &root.conditions.filter, &*place.path);
    let sample = place.dir.list_at_most(SAMPLE)?;
    if sample.is_empty() {
        return Ok(!packed::fills(site, path)?);
    }
    // An ignored file must not count as a change where changes need the user's attention.
    let is_sent = site.folder.key.writes()
        && !site.folder.receive_only
        && filter.selection.state(path) == PathState::Kept;
    if !is_sent || is_in_git(path) {
        return Ok(false);
    }
    let has_synced = |names: &[Vec<u8>]| {
        for name in names {
            let meta =
                unless_gone(place.dir.stat(name))?.filter(|meta| meta.kind != FileType::Special);
            if meta.is_some_and(|meta| !is_ignored(filter, path, name, meta.is_dir())) {
                return Ok::<bool, io::Error>(true);
            }
        }
        Ok(false)
    };
    if has_synced(&sample)? || sample.len() >= SAMPLE && has_synced(&place.dir.list()?)? {
        return Ok(false);
    }
    Ok(!is_left_over(root, path)?)
}

/// A private file does not count, because the name of its directory may be private, too.
fn is_ignored(filter: &Filter, directory: &str, name: &[u8], is_directory: bool) -> bool {
    portable(name).is_ok_and(|name| {
        let path = join(directory, &name);
        filter.rules_out(&path, is_directory) && !filter.is_private(&path)
    })
}

/// Whether all that the folder had at a path is deleted. Ignored files keep a directory that another
/// member has deleted on this disk, and must not bring it back there.
fn is_left_over(root: &Root, path: &str) -> io::Result<bool> {
    let (tables, id) = (root.site.tables(), &root.site.id);
    let own = tables.row(id, path).map_err(io::Error::other)?;
    let (mut has_rows, mut has_live) = (own.is_some(), own.is_some_and(|row| !row.is_tombstone()));
    let visited = tables.visit_rows(id, path, |_, row| {
        has_rows = true;
        has_live |= !row.is_tombstone();
    });
    visited.map_err(io::Error::other)?;
    Ok(has_rows && !has_live)
}
