//! Follows git's rules for the files of a repository.

pub(super) mod collection;
pub(super) mod excludes;
pub(super) mod index;
pub(super) mod local;
pub(super) mod lock;
mod objects;
pub(super) mod packed;
pub(super) mod private;
pub(super) mod reftable;
pub(super) mod work_trees;

use std::io::{self, ErrorKind};

use kith_folders::entry::Content;
use kith_folders::filter::TEMPORARY_PREFIX;
use kith_folders::index::Row;
use kith_os::{File, rename, unless_gone};
use sha2::{Digest, Sha256};

use super::created::create_whole;
use super::root::Place;
use super::site::Site;
use super::sources::open_live;

/// The largest file that is read whole. An index of this size has over two million files.
const BYTES_MAX: usize = 256 << 20;

pub(super) fn read_all(file: &File) -> io::Result<Vec<u8>> {
    if file.meta()?.bytes > BYTES_MAX as u64 {
        return Err(io::Error::other("a file of its git repository is larger than 256 MiB"));
    }
    file.read_at_most(BYTES_MAX)
}

/// The bytes of a file; none if it is missing.
pub(super) fn read(site: &Site, path: &str) -> io::Result<Option<Vec<u8>>> {
    unless_gone(open_live(site, path).and_then(|file| read_all(&file)))
}

pub(super) fn row(site: &Site, path: &str) -> io::Result<Option<Row>> {
    site.tables().row(&site.id, path).map_err(io::Error::other)
}

/// The content of a file that has one piece.
fn content_of(bytes: &[u8]) -> Content {
    Content { bytes: bytes.len() as u64, hash: Sha256::digest(bytes).into() }
}

/// The synced bytes of a path, if they have this content and its file does not hold them as they are.
pub(super) fn value_with(site: &Site, path: &str, content: Content) -> io::Result<Option<Vec<u8>>> {
    let value =
        packed::value(site, path)?.map_or_else(|| local::shared(site, path), |it| Ok(Some(it)))?;
    Ok(value.filter(|value| content_of(value) == content))
}

/// Gives a file this text in one step, as git does. It keeps its permissions, and gets the date.
pub(super) fn rewrite(
    site: &Site,
    (place, name): (&Place, &str),
    text: &[u8],
    modified_ns: Option<i64>,
) -> io::Result<()> {
    let old = unless_gone(place.dir.open_file(name.as_bytes()).and_then(|old| old.access()))?;
    let access = old.as_ref().map_or_else(|| place.access_for_new(), Ok)?;
    let fill = |file: &File| {
        file.write_at(text, 0)?;
        file.set_access(access, false)?;
        modified_ns.map_or(Ok(()), |ns| file.set_modified(ns))?;
        file.sync()
    };
    let new = format!("{TEMPORARY_PREFIX}{name}");
    unless_gone(place.dir.remove_file(new.as_bytes()))?;
    if !create_whole(site, &place.dir, new.as_bytes(), fill)? {
        return Err(ErrorKind::AlreadyExists.into());
    }
    if old.is_none() {
        place.dir.rename(new.as_bytes(), &place.dir, name.as_bytes())
    } else if place.dir.exchange(new.as_bytes(), &place.dir, name.as_bytes())? {
        place.dir.remove_file(new.as_bytes())
    } else {
        let directory = site.path(&place.path);
        rename::replace(&directory.join(new), &directory.join(name))
    }
}
