//! Records for which member list the recovery code was shown. The file has the id of the list, and no secret.

use std::path::Path;
use std::{fs, io};

const MARK_FILE: &str = "recovery-code.shown";

/// Records in a state directory that the code of this list was shown.
pub fn set(dir: &Path, list: &str) -> io::Result<()> {
    fs::write(dir.join(MARK_FILE), list)
}

/// Whether the code of this list was shown. Fails if the directory cannot be read.
pub fn is_set(dir: &Path, list: &str) -> io::Result<bool> {
    match fs::read(dir.join(MARK_FILE)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound && dir.is_dir() => Ok(false),
        read => Ok(read? == list.as_bytes()),
    }
}
