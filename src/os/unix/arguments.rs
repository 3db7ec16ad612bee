//! Paths on the command line. The shell has expanded them, so what is left was quoted on purpose.

use std::path::{Path, PathBuf};

pub(crate) fn expand_home(path: PathBuf) -> PathBuf {
    path
}

pub(crate) fn expand_wildcards(path: &Path) -> Vec<PathBuf> {
    vec![path.to_owned()]
}
