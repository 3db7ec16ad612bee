//! Whether other users can change a file.

use std::io;
use std::path::{Path, PathBuf};

use crate::canonical;
use crate::sys::fs::ownership as sys;

/// Why a user other than this one and root can change a path.
#[derive(Debug, thiserror::Error)]
pub enum Exposure {
    /// The path belongs to another user.
    #[error("{} belongs to another user", .0.display())]
    Owner(PathBuf),
    /// Its group or everybody has write permission.
    #[error("other users can write to {} (fix it with {})", .0.display(), sys::REMEDY)]
    Writable(PathBuf),
    /// The permissions are unknown.
    #[error("cannot check the permissions of {}: {}", .0.display(), .1)]
    Unknown(PathBuf, io::Error),
}

/// Checks that only this user and root can change a file and the `parents` directories above it. For a symbolic link,
/// the directories above its target are checked too.
pub fn check_protected(file: &Path, parents: usize) -> Result<(), Exposure> {
    let unknown = |error| Exposure::Unknown(file.to_owned(), error);
    let named = std::path::absolute(file).map_err(unknown)?;
    let target = canonical(file).map_err(unknown)?;
    [named, target]
        .iter()
        .flat_map(|path| path.ancestors().take(parents + 1))
        .try_for_each(sys::check)
}

/// Whether a file or directory belongs to the user that this process runs as.
pub fn is_mine(path: &Path) -> bool {
    sys::is_mine(path)
}
