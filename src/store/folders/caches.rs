//! Recognizes the directories that `--exclude-caches` leaves out.

use std::io;
use std::path::Path;

use kith_os::{Dir, unless_gone};

use super::guard::resolved;

const TAG: &[u8] = b"CACHEDIR.TAG";
/// How that file begins, by <https://bford.info/cachedir/>. Its name alone could be an accident.
const SIGNATURE: &[u8] = b"Signature: 8a477f597d28d172789f06886806bc55";

/// Whether a directory has the tag, or is `~/.cache`. The links in its path must be resolved.
pub(super) fn is_cache(dir: &Dir, path: &Path) -> io::Result<bool> {
    if path.ends_with(".cache")
        && std::env::home_dir().is_some_and(|home| path == resolved(&home.join(".cache")))
    {
        return Ok(true);
    }
    let has_tag = unless_gone(dir.stat(TAG))?.is_some_and(|meta| meta.is_file());
    Ok(has_tag && dir.open_file(TAG)?.read_at_most(SIGNATURE.len())? == SIGNATURE)
}
