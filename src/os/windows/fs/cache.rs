//! The file cache. Windows manages it without hints, and only administrators may flush a whole volume.

use std::fs::File;
use std::io;

use super::error::unsupported;

pub(crate) fn can_sync_disk(_: &File) -> bool {
    false
}

pub(crate) fn sync_disk(_: &File) -> io::Result<()> {
    Err(unsupported())
}

pub(crate) fn drop_cached(_: &File) {}

pub(crate) fn drop_clean(_: &File) {}

pub(crate) fn clear_if_unreadable(_: &File, _: u64, _: &mut [u8]) -> io::Result<()> {
    Ok(())
}

pub(crate) fn read_ahead(_: &File, _: u64, _: u64) -> io::Result<()> {
    Ok(())
}

pub(crate) fn begin_write_back(_: &File) -> io::Result<()> {
    Ok(())
}

/// NTFS cannot share blocks between files.
pub(crate) fn reflink(_: &File, _: &File) -> io::Result<bool> {
    Ok(false)
}
