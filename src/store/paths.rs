//! Converts between paths of this machine and their text in manifests, indexes and the API.

use std::path::{MAIN_SEPARATOR, MAIN_SEPARATOR_STR, Path, PathBuf};

use kith_os::{name, path_bytes, path_from};
use kith_pieces::names::{BadFileName, portable_parts, portable_path, real, real_path};

/// The local path of a path in a folder or manifest. It is never outside of `root`.
pub fn below(root: &Path, path: &str) -> PathBuf {
    name::join(root, &real_path(path))
}

/// The path in a folder or manifest for a relative local path.
pub fn shared(relative: impl AsRef<Path>) -> Result<String, BadFileName> {
    portable_path(&name::of_relative(relative.as_ref()))
}

/// Checks that a file can be created here at a path of a folder or manifest.
pub fn check_creatable(path: &str) -> Result<(), name::Unsupported> {
    name::check_path(&real_path(path))
}

/// A local path as text. Bytes that are not UTF-8 are encoded as in manifests.
pub fn to_text(path: &Path) -> Result<String, BadFileName> {
    portable_parts(path_bytes(path), MAIN_SEPARATOR)
}

/// Converts a path to text for clients. A path that [`to_text`] refuses is shown as well as possible.
pub fn path_text(path: &Path) -> String {
    to_text(path).unwrap_or_else(|_| path.display().to_string())
}

/// The reverse of [`to_text`].
pub fn from_text(text: &str) -> PathBuf {
    let parts = Vec::from_iter(text.split(MAIN_SEPARATOR).map(real));
    path_from(&parts.join(MAIN_SEPARATOR_STR.as_bytes())).into_owned()
}
