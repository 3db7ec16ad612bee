//! The buffer cache. macOS offers fewer calls for it than Linux.

use std::fs::File;
use std::io;

use rustix::io::Errno;

/// `sync` reports no errors.
pub(crate) fn can_sync_disk(_: &File) -> bool {
    false
}

pub(crate) fn sync_disk(_: &File) -> io::Result<()> {
    Err(Errno::NOTSUP.into())
}

/// std syncs with `F_FULLFSYNC`, which also flushes the drive's cache. Network volumes only have `fsync`.
pub(crate) fn or_plain_sync(file: &File, synced: io::Result<()>) -> io::Result<()> {
    match synced.as_ref().map_err(Errno::from_io_error) {
        Err(Some(Errno::NOTSUP | Errno::OPNOTSUPP | Errno::NOTTY | Errno::INVAL)) => {
            Ok(rustix::fs::fsync(file)?)
        }
        _ => synced,
    }
}

/// There is no call for this.
pub(crate) fn drop_cached(_: &File) {}

pub(crate) fn drop_clean(_: &File) {}

/// Only Linux leaves such blocks.
pub(crate) fn clear_if_unreadable(_: &File, _: u64, _: &mut [u8]) -> io::Result<()> {
    Ok(())
}

pub(crate) fn read_ahead(file: &File, offset: u64, bytes: u64) -> io::Result<()> {
    Ok(rustix::fs::fcntl_rdadvise(file, offset, bytes)?)
}

/// macOS decides by itself when to write.
pub(crate) fn begin_write_back(_: &File) -> io::Result<()> {
    Ok(())
}

/// APFS only clones to a name that does not exist yet.
pub(crate) fn reflink(_: &File, _: &File) -> io::Result<bool> {
    Ok(false)
}
