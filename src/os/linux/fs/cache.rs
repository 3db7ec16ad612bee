//! The page cache, and syncs of a whole disk.

use std::fs::File;
use std::io;
use std::num::NonZeroU64;
use std::os::unix::fs::FileExt;

use rustix::fs::{Advice, FallocateFlags, fadvise, fallocate, ioctl_ficlone, syncfs};
use rustix::io::Errno;
use rustix::system::uname;

use super::file_system::magic;

/// File systems whose `syncfs` reports every write that was lost since the directory was opened: ext2 to ext4, XFS,
/// Btrfs, F2FS, tmpfs. An overlay does not report lost writes, and a FUSE program is not asked to sync.
const REPORTING: [u32; 5] = [0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010, 0x0102_1994];
/// The first version of Linux whose `syncfs` reports lost writes.
const REPORTS_SINCE: (u32, u32) = (5, 8);

pub(crate) fn can_sync_disk(dir: &File) -> bool {
    magic(dir).is_ok_and(|magic| REPORTING.contains(&magic))
        && linux_version() >= Some(REPORTS_SINCE)
}

pub(crate) fn sync_disk(dir: &File) -> io::Result<()> {
    Ok(syncfs(dir)?)
}

fn linux_version() -> Option<(u32, u32)> {
    let name = uname();
    let mut numbers = name.release().to_str().ok()?.split(|c: char| !c.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

/// Linux has only one kind of sync.
pub(crate) fn or_plain_sync(_: &File, synced: io::Result<()>) -> io::Result<()> {
    synced
}

pub(crate) fn drop_cached(file: &File) {
    drop_clean(file);
    // Pages that are being written cannot be dropped. This sync waits for them. Its result does
    // not matter, because later reads show what is on the disk.
    let _ = file.sync_data();
    drop_clean(file);
}

pub(crate) fn drop_clean(file: &File) {
    if let Err(error) = fadvise(file, 0, None, Advice::DontNeed) {
        log::error!("cannot drop cached data, which may differ from the disk: {error}");
    }
}

/// Linux 7.3 has no content for blocks that ext4 could not allocate, and reads of them fail until the disk is mounted again.
pub(crate) fn clear_if_unreadable(file: &File, offset: u64, block: &mut [u8]) -> io::Result<()> {
    if file
        .read_at(block, offset)
        .is_err_and(|error| Errno::from_io_error(&error) == Some(Errno::IO))
    {
        fallocate(
            file,
            FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE,
            offset,
            block.len() as u64,
        )?;
    }
    Ok(())
}

pub(crate) fn read_ahead(file: &File, offset: u64, bytes: u64) -> io::Result<()> {
    Ok(fadvise(file, offset, NonZeroU64::new(bytes), Advice::WillNeed)?)
}

/// Linux starts to write dirty pages when it is told that they are not needed.
pub(crate) fn begin_write_back(file: &File) -> io::Result<()> {
    Ok(fadvise(file, 0, None, Advice::DontNeed)?)
}

pub(crate) fn reflink(file: &File, copy: &File) -> io::Result<bool> {
    match ioctl_ficlone(copy, file) {
        Ok(()) => Ok(true),
        // A failure may come after some blocks were shared.
        Err(_) => copy.set_len(0).map(|()| false),
    }
}
