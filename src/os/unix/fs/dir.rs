//! Operations on the names in an open directory.

use std::fs::{self, File};
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;

use rustix::fs::{
    AtFlags, CWD, Mode, OFlags, RenameFlags, mkdirat, openat, renameat_with, unlinkat,
};
use rustix::io::Errno;

use super::access::{SHARED_WITH_GROUP, bits, mode_below, mode_in, restore_group_access};
use super::inode::times;
use crate::path::parent;
use crate::sys::fs::{name, volume};
use crate::{FileSystem, Open, path_bytes};

const DIRECTORY: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);

fn flags(how: Open) -> OFlags {
    let access = match how {
        Open::Read => OFlags::RDONLY,
        Open::Write => OFlags::RDWR,
        Open::Make => OFlags::RDWR | OFlags::CREATE,
        Open::MakeNew => OFlags::RDWR | OFlags::CREATE | OFlags::EXCL,
    };
    // If a pipe has replaced a file, opening it without `NONBLOCK` would wait forever.
    access | OFlags::NOFOLLOW | OFlags::CLOEXEC | OFlags::NONBLOCK
}

pub(crate) fn open(path: &Path, follow: bool) -> io::Result<File> {
    let flags = if follow { DIRECTORY } else { DIRECTORY | OFlags::NOFOLLOW };
    Ok(openat(CWD, path, flags, Mode::empty())?.into())
}

pub(crate) fn create(path: &Path) -> io::Result<()> {
    Ok(mkdirat(CWD, path, bits(mode_in(parent(path), 0o777)))?)
}

pub(crate) fn child(dir: &File, name: &[u8]) -> io::Result<File> {
    Ok(openat(dir, name, DIRECTORY | OFlags::NOFOLLOW, Mode::empty())?.into())
}

pub(crate) fn make_dir(dir: &File, name: &[u8], private: bool) -> io::Result<()> {
    let mode = if private { 0o700 } else { mode_below(dir, 0o777) };
    mkdirat(dir, name, bits(mode))?;
    if mode == SHARED_WITH_GROUP { restore_group_access(&child(dir, name)?) } else { Ok(()) }
}

pub(crate) fn make_plain_dir(dir: &File, name: &[u8]) -> io::Result<()> {
    Ok(mkdirat(dir, name, bits(mode_below(dir, 0o777)))?)
}

pub(crate) fn list(dir: &File, most: usize) -> io::Result<Vec<Vec<u8>>> {
    let names = rustix::fs::Dir::read_from(dir)?
        .map(|entry| Ok(name::listed(dir, entry?.file_name().to_bytes())));
    names
        .filter(|name: &io::Result<Vec<u8>>| !matches!(name.as_deref(), Ok(b"." | b"..")))
        .take(most)
        .collect()
}

pub(crate) fn open_file(dir: &File, name: &[u8], how: Open) -> io::Result<File> {
    let mode = if how.creates() { mode_below(dir, 0o666) } else { 0 };
    Ok(openat(dir, name, flags(how), bits(mode))?.into())
}

pub(crate) fn open_path(path: &Path, how: Open) -> io::Result<File> {
    let mode = if how.creates() { mode_in(parent(path), 0o666) } else { 0 };
    Ok(openat(CWD, path, flags(how), bits(mode))?.into())
}

pub(crate) fn create_private(dir: &File, name: &[u8]) -> io::Result<File> {
    Ok(openat(dir, name, flags(Open::MakeNew), bits(0o600))?.into())
}

pub(crate) fn read_link(dir: &File, name: &[u8]) -> io::Result<Vec<u8>> {
    Ok(rustix::fs::readlinkat(dir, name, Vec::new())?.into_bytes())
}

pub(crate) fn make_link(dir: &File, name: &[u8], target: &[u8]) -> io::Result<()> {
    Ok(rustix::fs::symlinkat(target, dir, name)?)
}

/// Locks are advisory.
pub(crate) fn check_unlocked(_: &File, _: &[u8]) -> io::Result<()> {
    Ok(())
}

pub(crate) fn remove_file(dir: &File, name: &[u8]) -> io::Result<()> {
    Ok(unlinkat(dir, name, AtFlags::empty())?)
}

pub(crate) fn remove_dir(dir: &File, name: &[u8]) -> io::Result<bool> {
    match unlinkat(dir, name, AtFlags::REMOVEDIR) {
        // `BUSY`: it is a mount point.
        Err(Errno::NOTEMPTY | Errno::EXIST | Errno::BUSY) => Ok(false),
        removed => Ok(removed.map(|()| true)?),
    }
}

pub(crate) fn rename(dir: &File, name: &[u8], to: &File, new_name: &[u8]) -> io::Result<()> {
    rename_at(dir.as_fd(), name, to.as_fd(), new_name)
}

pub(crate) fn rename_path(from: &Path, to: &Path) -> io::Result<()> {
    rename_at(CWD, path_bytes(from), CWD, path_bytes(to))
}

pub(crate) fn replace_path(from: &Path, to: &Path) -> io::Result<()> {
    fs::rename(from, to)
}

fn rename_at(dir: BorrowedFd, name: &[u8], to: BorrowedFd, new_name: &[u8]) -> io::Result<()> {
    match renameat_with(dir, name, to, new_name, RenameFlags::NOREPLACE) {
        Err(error) if is_unknown(error) => {}
        renamed => return Ok(renamed?),
    }
    // Creating a hard link also fails if the name exists.
    match rustix::fs::linkat(dir, name, to, new_name, AtFlags::empty()) {
        Ok(()) => return Ok(unlinkat(dir, name, AtFlags::empty())?),
        Err(error @ Errno::EXIST) => return Err(error.into()),
        // It is a directory, or the disk has no hard links either.
        Err(_) => {}
    }
    match rustix::fs::statat(to, new_name, AtFlags::SYMLINK_NOFOLLOW) {
        Ok(_) => Err(Errno::EXIST.into()),
        // This rename can only overwrite a file that was created after the check.
        Err(Errno::NOENT) => Ok(rustix::fs::renameat(dir, name, to, new_name)?),
        Err(error) => Err(error.into()),
    }
}

pub(crate) fn exchange(
    dir: &File,
    name: &[u8],
    other: &File,
    other_name: &[u8],
) -> io::Result<bool> {
    // The FAT driver of macOS can report success after a plain rename, which destroys the other file.
    if cfg!(target_os = "macos") && volume::file_system(dir)? != FileSystem::Native {
        return Ok(false);
    }
    match renameat_with(dir, name, other, other_name, RenameFlags::EXCHANGE) {
        Err(error) if is_unknown(error) => Ok(false),
        exchanged => Ok(exchanged.map(|()| true)?),
    }
}

pub(crate) fn set_modified(dir: &File, name: &[u8], modified_ns: i64) -> io::Result<()> {
    Ok(rustix::fs::utimensat(dir, name, &times(modified_ns), AtFlags::SYMLINK_NOFOLLOW)?)
}

/// Whether the error means that the disk only knows the plain rename.
fn is_unknown(error: Errno) -> bool {
    [Errno::INVAL, Errno::NOSYS, Errno::NOTSUP, Errno::OPNOTSUPP].contains(&error)
}
