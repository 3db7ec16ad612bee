//! Files that only this user can read, such as keys. On Windows, the system account and administrators count as root.

use std::path::Path;
use std::{fs, io};

use crate::sys::fs::private as sys;

/// Creates a private directory and its missing parents. An existing one is not changed.
pub fn create_dir_all(path: &Path) -> io::Result<()> {
    sys::create_dir_all(path, 0o700)
}

/// Creates a private file for reading and writing. The name must be free.
pub fn create_new(path: &Path) -> io::Result<fs::File> {
    sys::create_new(path, 0o600)
}

/// Opens a file for reading and writing. If it is missing, a private one is created.
pub fn open_or_create(path: &Path) -> io::Result<fs::File> {
    sys::open_or_create(path, fs::File::options().read(true).write(true))
}

/// Opens a file for appending. If it is missing, a private one is created.
pub fn append(path: &Path) -> io::Result<fs::File> {
    sys::open_or_create(path, fs::File::options().append(true))
}

/// Makes an existing file or directory private.
pub fn protect(path: &Path) -> io::Result<()> {
    sys::protect(path)
}

/// Whether other users have access to a file or directory.
pub fn is_exposed(path: &Path) -> io::Result<bool> {
    Ok(sys::mode_at(path)? & 0o077 != 0)
}

/// The permission bits of an open file if other users have access to it. On Windows they summarise its access list.
pub fn exposed_mode(file: &fs::File) -> io::Result<Option<u32>> {
    Ok(Some(sys::mode(file)?).filter(|mode| mode & 0o077 != 0))
}
