//! macOS has no POSIX access lists. kith neither reads nor copies its extended ones.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::io::Errno;

pub(crate) fn has_default(_: &Path) -> bool {
    false
}

pub(crate) fn default_of(_: &File) -> io::Result<Option<Vec<u8>>> {
    Ok(None)
}

pub(crate) fn of(_: &File) -> io::Result<Option<Vec<u8>>> {
    Ok(None)
}

pub(crate) fn set(_: &File, _: &[u8]) -> io::Result<()> {
    Err(Errno::NOTSUP.into())
}

pub(crate) fn remove(_: &File) -> io::Result<()> {
    Err(Errno::NOTSUP.into())
}
