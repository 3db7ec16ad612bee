//! The note with which an interrupted or incomplete recovery can go on in its directory.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use kith_folders::FolderId;
use kith_folders::filter::TEMPORARY_PREFIX;
use kith_folders::index::FolderPath;
use kith_os::{path_from, private};
use kith_pieces::names::real_path;
use serde::{Deserialize, Serialize};

use super::directory::{LOST_AND_FOUND, unless_missing};
use crate::checked;

const HEADER: &[u8] = b"kith recovery 1\n";

/// The state that is being recovered into a directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnfinishedRecovery {
    pub folder: FolderId,
    /// The number of the state's last record. None if the state was in doubt, so that another
    /// source or code may yield another one.
    pub change: Option<u64>,
    /// How the user has chosen the state. A time such as "2d ago" means another one each time.
    pub choice: String,
    /// The paths that the user has asked for.
    pub paths: String,
}

/// Where a directory has its note.
pub(super) fn note(dir: &Path) -> PathBuf {
    dir.join(format!("{TEMPORARY_PREFIX}recovery"))
}

impl UnfinishedRecovery {
    /// None if the directory is missing or empty. Fails if it has other files and no note.
    pub fn read(dir: &Path) -> io::Result<Option<UnfinishedRecovery>> {
        if let Some(bytes) = unless_missing(std::fs::read(note(dir)))? {
            return checked::decode(HEADER, &bytes).map(Some).map_err(io::Error::other);
        }
        for entry in unless_missing(dir.read_dir())?.into_iter().flatten() {
            if entry?.file_name() != LOST_AND_FOUND {
                return Err(io::Error::other("it is not empty"));
            }
        }
        Ok(None)
    }

    /// Leaves the note in a directory. An earlier one stays, but takes on this attempt's doubt.
    pub fn leave(&self, dir: &Path, earlier: Option<&UnfinishedRecovery>) -> io::Result<()> {
        let Some(earlier) = earlier else { return self.write(dir) };
        if earlier.change.is_some() && self.change.is_none() {
            UnfinishedRecovery::end(dir)?;
            UnfinishedRecovery { change: None, ..earlier.clone() }.write(dir)?;
        }
        Ok(())
    }

    fn write(&self, dir: &Path) -> io::Result<()> {
        let mut file = private::create_new(&note(dir))?;
        file.write_all(&checked::encode(HEADER, self))?;
        file.sync_all()
    }

    /// Removes the note. Returns whether there was one.
    pub fn end(dir: &Path) -> io::Result<bool> {
        unless_missing(std::fs::remove_file(note(dir))).map(|removed| removed.is_some())
    }

    /// What a directory has besides these paths of a folder and their parents.
    pub fn leftovers(
        dir: &Path,
        paths: impl Iterator<Item = FolderPath>,
    ) -> io::Result<BTreeSet<PathBuf>> {
        let mut known = BTreeSet::from([PathBuf::from(LOST_AND_FOUND)]);
        for path in paths {
            known.extend(path_from(&real_path(&path)).ancestors().map(Path::to_path_buf));
        }
        let mut leftovers = BTreeSet::new();
        let mut unvisited = vec![PathBuf::new()];
        while let Some(parent) = unvisited.pop() {
            for entry in dir.join(&parent).read_dir()? {
                let entry = entry?;
                let path = parent.join(entry.file_name());
                if known.contains(&path) {
                    let is_entered =
                        entry.file_type()?.is_dir() && path != Path::new(LOST_AND_FOUND);
                    unvisited.extend(is_entered.then_some(path));
                } else if !entry.file_name().to_string_lossy().starts_with(TEMPORARY_PREFIX) {
                    leftovers.insert(path);
                }
            }
        }
        Ok(leftovers)
    }
}
