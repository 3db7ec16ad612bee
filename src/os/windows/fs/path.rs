//! Paths are UTF-16.

use std::borrow::Cow;
use std::io;
use std::path::{Component, Path, PathBuf, Prefix};

use windows_sys::Win32::Storage::FileSystem::FILE_WRITE_DATA;

use super::open;

/// A path that is not valid Unicode does not come back as it was, and then names no file.
pub(crate) fn from_bytes(bytes: &[u8]) -> Cow<'_, Path> {
    match String::from_utf8_lossy(bytes) {
        Cow::Borrowed(text) => Path::new(text).into(),
        Cow::Owned(text) => PathBuf::from(text).into(),
    }
}

/// Removes the prefix `\\?\`. std adds it again where a path is too long without it.
pub(crate) fn canonical(path: &Path) -> io::Result<PathBuf> {
    let verbatim = path.canonicalize()?;
    let mut components = verbatim.components();
    let Some(Component::Prefix(prefix)) = components.next() else { return Ok(verbatim) };
    let mut plain = PathBuf::from(match prefix.kind() {
        Prefix::VerbatimDisk(drive) => format!("{}:", char::from(drive)),
        Prefix::VerbatimUNC(server, share) => {
            format!(r"\\{}\{}", server.display(), share.display())
        }
        _ => return Ok(verbatim),
    });
    plain.extend(components);
    Ok(plain)
}

/// For a directory, the same right allows adding files.
pub(crate) fn is_writable(path: &Path) -> bool {
    open::path(path, FILE_WRITE_DATA, true).is_ok()
}
