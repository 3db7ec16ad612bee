//! The note with which an interrupted or incomplete recovery can go on in its directory.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::directory::unless_missing;
use crate::folders::FolderId;
use crate::folders::filter::TEMPORARY_PREFIX;
use crate::os::private;
use crate::store::checked;

const HEADER: &[u8] = b"kith recovery 1\n";

/// The state that is being recovered into a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unfinished {
    /// The folder.
    pub folder: FolderId,
    /// The number of the state's last record.
    pub change: u64,
    /// How the user has chosen the state. A time such as "2d ago" means another one each time.
    pub choice: String,
    /// Whether the state is certainly that of the chosen time.
    pub is_dated: bool,
}

fn note(dir: &Path) -> PathBuf {
    dir.join(format!("{TEMPORARY_PREFIX}recovery"))
}

impl Unfinished {
    /// None if the directory is missing or empty. Fails if it has other files and no note.
    pub fn read(dir: &Path) -> io::Result<Option<Unfinished>> {
        if let Some(bytes) = unless_missing(std::fs::read(note(dir)))? {
            return checked::decode(HEADER, &bytes).map(Some).map_err(io::Error::other);
        }
        for entry in unless_missing(dir.read_dir())?.into_iter().flatten() {
            if entry?.file_name() != "lost+found" {
                return Err(io::Error::other("it is not empty"));
            }
        }
        Ok(None)
    }

    /// Leaves the note in a directory that has none.
    pub fn write(&self, dir: &Path) -> io::Result<()> {
        let mut file = private::create_new(&note(dir))?;
        file.write_all(&checked::encode(HEADER, self))?;
        file.sync_all()
    }

    /// Removes the note, if there is one.
    pub fn end(dir: &Path) -> io::Result<()> {
        unless_missing(std::fs::remove_file(note(dir))).map(drop)
    }
}
