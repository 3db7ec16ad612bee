//! [`crate::inode`] on Linux. A descriptor with `O_PATH` needs no permission and opens no device,
//! but most calls refuse it. They accept its path in `/proc`, which leads to the very inode.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use rustix::fs::{
    self, AtFlags, CWD, FileType, Gid, Mode, OFlags, Uid, XattrFlags, makedev, mknodat, openat,
};

use crate::inode::{Extended, Special};
pub(crate) use crate::unix::fs::inode::{is_root, make_hard_link, special};
use crate::unix::fs::inode::{read_extended, times};

fn path_of(file: &File) -> String {
    format!("/proc/self/fd/{}", file.as_raw_fd())
}

pub(crate) fn open(dir: &File, name: &[u8]) -> io::Result<File> {
    let flags = OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC;
    Ok(openat(dir, name, flags, Mode::empty())?.into())
}

pub(crate) fn extended(file: &File) -> io::Result<Extended> {
    let path = &path_of(file);
    read_extended(
        |_| true,
        |list| list.map_or_else(|| fs::listxattr_query(path), |list| fs::listxattr(path, list)),
        |name, value| match value {
            None => fs::getxattr_query(path, name),
            Some(value) => fs::getxattr(path, name, value),
        },
    )
}

pub(crate) fn extended_at(dir: &File, name: &[u8]) -> io::Result<Extended> {
    let path = &[path_of(dir).as_bytes(), b"/", name].concat()[..];
    read_extended(
        |_| true,
        |list| list.map_or_else(|| fs::llistxattr_query(path), |list| fs::llistxattr(path, list)),
        |name, value| match value {
            None => fs::lgetxattr_query(path, name),
            Some(value) => fs::lgetxattr(path, name, value),
        },
    )
}

pub(crate) fn set_extended(file: &File, name: &[u8], value: Option<&[u8]>) -> io::Result<()> {
    Ok(match value {
        Some(value) => fs::setxattr(path_of(file), name, value, XattrFlags::empty()),
        None => fs::removexattr(path_of(file), name),
    }?)
}

pub(crate) fn set_owner(file: &File, user: Option<u32>, group: Option<u32>) -> io::Result<()> {
    let (user, group) = (user.map(Uid::from_raw_unchecked), group.map(Gid::from_raw_unchecked));
    Ok(fs::chownat(file, "", user, group, AtFlags::EMPTY_PATH)?)
}

pub(crate) fn set_mode(file: &File, mode: u32) -> io::Result<()> {
    Ok(fs::chmod(path_of(file), Mode::from_raw_mode(mode))?)
}

pub(crate) fn set_modified(file: &File, modified_ns: i64) -> io::Result<()> {
    Ok(fs::utimensat(CWD, path_of(file), &times(modified_ns), AtFlags::empty())?)
}

pub(crate) fn make_special(dir: &File, name: &[u8], special: Special) -> io::Result<()> {
    let (kind, device) = match special {
        Special::Pipe => (FileType::Fifo, 0),
        Special::Character(major, minor) => (FileType::CharacterDevice, makedev(major, minor)),
        Special::Block(major, minor) => (FileType::BlockDevice, makedev(major, minor)),
    };
    Ok(mknodat(dir, name, kind, Mode::RUSR | Mode::WUSR, device)?)
}
