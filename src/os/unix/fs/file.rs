//! Operations on an open file.

use std::fs::{File, TryLockError};
use std::io;
use std::os::unix::fs::FileExt;

use rustix::fs::{
    SeekFrom, Timespec, Timestamps, UTIME_OMIT, XattrFlags, fgetxattr, fsetxattr, futimens, seek,
};
use rustix::io::Errno;

const SECOND_NS: i64 = 1_000_000_000;

pub(crate) fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    file.read_exact_at(buffer, offset)
}

pub(crate) fn write_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    file.write_all_at(bytes, offset)
}

pub(crate) fn set_len(file: &File, bytes: u64) -> io::Result<()> {
    file.set_len(bytes)
}

/// Files need no mark to have holes.
pub(crate) fn seal(_: &File) -> io::Result<()> {
    Ok(())
}

pub(crate) fn is_hole(file: &File, start: u64, end: u64) -> bool {
    // On macOS, `SEEK_DATA` can skip data, which a copy would then replace with zeros.
    if cfg!(target_os = "macos") {
        return false;
    }
    match seek(file, SeekFrom::Data(start)) {
        Ok(data) => data >= end,
        // `NXIO`: there is only a hole from here to the end. Other errors: the disk cannot tell where holes are.
        Err(error) => error == Errno::NXIO,
    }
}

pub(crate) fn sync_data(file: &File) -> io::Result<()> {
    crate::sys::fs::cache::or_plain_sync(file, file.sync_data())
}

pub(crate) fn sync_all(file: &File) -> io::Result<()> {
    crate::sys::fs::cache::or_plain_sync(file, file.sync_all())
}

pub(super) fn timespec(ns: i64) -> Timespec {
    Timespec { tv_sec: ns.div_euclid(SECOND_NS), tv_nsec: ns.rem_euclid(SECOND_NS) }
}

pub(crate) fn set_modified(file: &File, modified_ns: i64) -> io::Result<()> {
    let last_access = Timespec { tv_sec: 0, tv_nsec: UTIME_OMIT };
    Ok(futimens(file, &Timestamps { last_access, last_modification: timespec(modified_ns) })?)
}

pub(crate) fn set_attribute(file: &File, name: &str, value: &[u8]) -> io::Result<()> {
    Ok(fsetxattr(file, name, value, XattrFlags::empty())?)
}

pub(crate) fn attribute(file: &File, name: &str, buffer: &mut [u8]) -> io::Result<usize> {
    Ok(fgetxattr(file, name, buffer)?)
}

pub(crate) fn try_lock(file: &File) -> Result<(), TryLockError> {
    file.try_lock()
}
