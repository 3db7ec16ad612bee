//! File names that come from other machines or go to them.
//!
//! Such a name is a sequence of bytes, and a path is names joined by `/`. Not every system can hold every name. A name is
//! never changed to fit, because the other machines would take that for a rename.

#[cfg(any(target_os = "macos", test))]
pub(crate) mod macos;
#[cfg(any(windows, test))]
pub(crate) mod windows;

use std::borrow::Cow;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::path::{path_bytes, path_from};
use crate::sys::fs::name as sys;

/// Why a file cannot have a name on this system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Unsupported(pub &'static str);

impl From<Unsupported> for io::Error {
    fn from(why: Unsupported) -> io::Error {
        io::Error::new(ErrorKind::InvalidFilename, why)
    }
}

impl Unsupported {
    /// The reason in an error that was made from one.
    pub fn cause_of(error: &io::Error) -> Option<Unsupported> {
        error.get_ref()?.downcast_ref().copied()
    }
}

/// Checks that a name is a single one, and that it would be stored as it is.
pub fn check(name: &[u8]) -> Result<(), Unsupported> {
    if is_single(name) { sys::check(name) } else { Err(Unsupported("it is not a file name")) }
}

/// Applies [`check`] to each name in a path.
pub fn check_path(path: &[u8]) -> Result<(), Unsupported> {
    path.split(|byte| *byte == b'/').try_for_each(check)
}

pub(crate) fn is_single(name: &[u8]) -> bool {
    !matches!(name, b"" | b"." | b"..") && !name.contains(&b'/')
}

/// The local path of `path` below `root`. It never leads out of `root`: a name that would have a special meaning is
/// replaced by a similar one that is only fit for messages.
pub fn join(root: &Path, path: &[u8]) -> PathBuf {
    let mut joined = root.to_owned();
    for name in path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()) {
        if is_single(name) {
            joined.push(path_from(&sys::harmless(name)));
        } else {
            joined.push(char::REPLACEMENT_CHARACTER.to_string());
        }
    }
    joined
}

/// A relative local path in the form that other machines get.
pub fn of_relative(path: &Path) -> Cow<'_, [u8]> {
    sys::shared(path_bytes(path))
}
