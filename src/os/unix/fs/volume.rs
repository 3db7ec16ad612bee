//! The space of a file system.

use std::fs::File;
use std::io;
use std::path::Path;

use rustix::fs::{StatVfs, StatVfsMountFlags, fstatvfs, statvfs};

use crate::space::Space;
pub(crate) use crate::sys::fs::file_system::{file_system, type_name};

pub(crate) fn space_at(dir: &Path) -> io::Result<Space> {
    Ok(space_of(&statvfs(dir)?))
}

pub(crate) fn space(dir: &File) -> io::Result<Space> {
    Ok(space_of(&fstatvfs(dir)?))
}

pub(crate) fn free_inodes(dir: &File) -> io::Result<u64> {
    Ok(fstatvfs(dir)?.f_ffree)
}

fn space_of(disk: &StatVfs) -> Space {
    let unit = if disk.f_frsize == 0 { disk.f_bsize } else { disk.f_frsize };
    let read_only = disk.f_flag.contains(StatVfsMountFlags::RDONLY);
    Space::new(disk.f_blocks.saturating_mul(unit), disk.f_bavail.saturating_mul(unit), read_only)
}
