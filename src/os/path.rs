//! Paths of this machine.

use std::borrow::Cow;
use std::io;
use std::path::{Path, PathBuf, is_separator};

use crate::sys::fs::path as sys;

/// The bytes of a path, for storing it on this machine.
pub fn path_bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_encoded_bytes()
}

/// The path with these bytes. For names that come from elsewhere, use [`crate::name::join`].
pub fn path_from(bytes: &[u8]) -> Cow<'_, Path> {
    sys::from_bytes(bytes)
}

/// The absolute path without symbolic links, in the form that users type.
pub fn canonical(path: impl AsRef<Path>) -> io::Result<PathBuf> {
    sys::canonical(path.as_ref())
}

/// Whether a path ends with a separator, or with one and a dot, so that it can only be a directory.
pub fn names_directory(path: &Path) -> bool {
    let bytes = path_bytes(path);
    let bytes = bytes.trim_suffix(b".");
    bytes.last().is_some_and(|last| is_separator(char::from(*last)))
}

/// Whether this process may write to a file, or create files in a directory.
pub fn is_writable(path: &Path) -> bool {
    sys::is_writable(path)
}

pub(crate) fn parent(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.is_empty()).unwrap_or(Path::new("."))
}
