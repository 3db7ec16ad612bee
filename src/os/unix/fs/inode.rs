//! What Linux and macOS share of [`crate::inode`].

use std::fs::File;
use std::io;

use rustix::fs::{self, AtFlags, FileType, Timestamps, linkat, major, minor, statat};
use rustix::io::Errno;

use crate::inode::{Extended, Special};

pub(crate) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// The wanted extended attributes of an open file.
pub(crate) fn extended_of(file: &File, is_wanted: impl Fn(&[u8]) -> bool) -> io::Result<Extended> {
    read_extended(
        is_wanted,
        |list| list.map_or_else(|| fs::flistxattr_query(file), |list| fs::flistxattr(file, list)),
        |name, value| match value {
            None => fs::fgetxattr_query(file, name),
            Some(value) => fs::fgetxattr(file, name, value),
        },
    )
}

/// Reads extended attributes. Given no buffer, each call returns the length that it needs.
pub(crate) fn read_extended(
    is_wanted: impl Fn(&[u8]) -> bool,
    list: impl Fn(Option<&mut [u8]>) -> rustix::io::Result<usize>,
    get: impl Fn(&[u8], Option<&mut [u8]>) -> rustix::io::Result<usize>,
) -> io::Result<Extended> {
    let names = match read_value(list) {
        Err(Errno::NOTSUP | Errno::NOSYS) => return Ok(Extended::new()),
        names => names?,
    };
    let mut all = Extended::new();
    for name in names.split(|byte| *byte == 0).filter(|name| !name.is_empty() && is_wanted(name)) {
        all.push((name.to_vec(), read_value(|buffer| get(name, buffer))?));
    }
    all.sort_unstable();
    Ok(all)
}

fn read_value(
    read: impl Fn(Option<&mut [u8]>) -> rustix::io::Result<usize>,
) -> rustix::io::Result<Vec<u8>> {
    let mut value = vec![0; read(None)?];
    if !value.is_empty() {
        let bytes = read(Some(&mut value))?;
        value.truncate(bytes);
    }
    Ok(value)
}

pub(crate) fn times(modified_ns: i64) -> Timestamps {
    // Some FUSE file systems ignore a call unless it sets both times.
    let time = super::file::timespec(modified_ns);
    Timestamps { last_access: time, last_modification: time }
}

pub(crate) fn special(dir: &File, name: &[u8]) -> io::Result<Option<Special>> {
    let about = statat(dir, name, AtFlags::SYMLINK_NOFOLLOW)?;
    let (major, minor) = (major(about.st_rdev), minor(about.st_rdev));
    Ok(match FileType::from_raw_mode(about.st_mode) {
        FileType::Fifo => Some(Special::Pipe),
        FileType::CharacterDevice => Some(Special::Character(major, minor)),
        FileType::BlockDevice => Some(Special::Block(major, minor)),
        _ => None,
    })
}

pub(crate) fn make_hard_link(
    dir: &File,
    name: &[u8],
    to: &File,
    new_name: &[u8],
) -> io::Result<()> {
    Ok(linkat(dir, name, to, new_name, AtFlags::empty())?)
}
