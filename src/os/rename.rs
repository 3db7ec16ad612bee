//! Renames paths.

use std::io;
use std::path::Path;

use crate::sys::fs::dir as sys;

/// Renames a file or directory. Fails if the new name is taken, as [`crate::Dir::rename`] does.
pub fn without_replacing(from: &Path, to: &Path) -> io::Result<()> {
    sys::rename_path(from, to)
}

/// Renames a file or directory. An existing file, or an empty directory, is replaced.
pub fn replace(from: &Path, to: &Path) -> io::Result<()> {
    sys::replace_path(from, to)
}
