//! The space of a file system. The counts of `statvfs` have only 32 bits on macOS, so this uses `statfs`.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{StatFs, fstatfs, statfs};

pub(crate) use super::file_system::{file_system, type_name};
use crate::space::Space;

pub(crate) fn space_at(dir: &Path) -> io::Result<Space> {
    Ok(space_of(&statfs(dir)?))
}

pub(crate) fn space(dir: &File) -> io::Result<Space> {
    Ok(space_of(&fstatfs(dir)?))
}

pub(crate) fn free_inodes(dir: &File) -> io::Result<u64> {
    Ok(fstatfs(dir)?.f_ffree)
}

fn space_of(disk: &StatFs) -> Space {
    let unit = u64::from(disk.f_bsize);
    let read_only = disk.f_flags & libc::MNT_RDONLY.cast_unsigned() != 0;
    Space::new(disk.f_blocks.saturating_mul(unit), disk.f_bavail.saturating_mul(unit), read_only)
}
