//! Follows git's rules for the files of a repository.

pub(super) mod collection;
pub(super) mod excludes;
pub(super) mod index;
pub(super) mod lock;
mod objects;
pub(super) mod packed;
pub(super) mod reftable;

use std::io;

use kith_folders::index::Row;
use kith_os::{File, unless_gone};

use super::site::Site;
use super::sources::open_live;

/// The largest file that is read whole. An index of this size has over two million files.
const BYTES_MAX: usize = 256 << 20;

fn read_all(file: &File) -> io::Result<Vec<u8>> {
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
