//! The offers and forwards that were saved with a command. They have their own file and add to those in the settings,
//! so saving one neither rewrites nor overrides the user's files.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_streams::forward_spec::ForwardSpec;
use kith_streams::grants::Grants;
use kith_streams::offer::PortOffer;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::state_dir::{Durability, StateDir, StateError};

/// The name of the file in the state directory.
pub const FORWARDS_FILE: &str = "forwards.toml";
const HEADER: &str =
    "# Written by `kith offer` and `kith forward --save`. Read when kith starts.\n";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct SavedForwards {
    /// The offers, as in the setting `forward.offer`.
    pub offer: Vec<PortOffer>,
    /// The forwards, as in the setting `forward.open`.
    pub open: Vec<ForwardSpec>,
    /// The keys of the names in all offers, including those in the settings.
    #[serde(skip_serializing_if = "Grants::is_empty")]
    pub keys: Grants,
}

impl SavedForwards {
    /// Reads the file in this state directory. A missing file is empty.
    pub fn read(dir: &Path) -> Result<SavedForwards, ForwardsError> {
        let path = dir.join(FORWARDS_FILE);
        let saved = match std::fs::read_to_string(&path) {
            Ok(text) => toml::from_str(&text).map_err(|error| error.message().to_owned()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(SavedForwards::default()),
            Err(error) => Err(error.to_string()),
        };
        saved.map_err(|why| ForwardsError::Unreadable { path, why })
    }
}

#[derive(Debug, thiserror::Error)]
pub enum ForwardsError {
    #[error("cannot read {}: {why}; repair or delete it, then restart kith", path.display())]
    Unreadable { path: PathBuf, why: String },
    #[error(transparent)]
    Encode(#[from] toml::ser::Error),
    #[error(transparent)]
    Write(#[from] StateError),
}

/// The file, after it was read successfully. A damaged file is therefore never overwritten.
pub struct ForwardsFile {
    state: Arc<StateDir>,
    /// The revision that was written last.
    written: Mutex<u64>,
}

impl ForwardsFile {
    /// Reads the file. A missing file is empty.
    pub fn open(state: Arc<StateDir>) -> Result<(ForwardsFile, SavedForwards), ForwardsError> {
        let saved = SavedForwards::read(state.path())?;
        Ok((ForwardsFile { state, written: Mutex::new(0) }, saved))
    }

    /// Replaces the file and syncs it, unless a later revision was written meanwhile.
    pub fn write(&self, revision: u64, saved: &SavedForwards) -> Result<(), ForwardsError> {
        let mut written = self.written.lock();
        if revision > *written {
            let text = format!("{HEADER}{}", toml::to_string(saved)?);
            self.state.write_atomic(FORWARDS_FILE, text.as_bytes(), 0o600, Durability::Synced)?;
            *written = revision;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_revision_survives_and_a_damaged_file_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDir::open(dir.path().join("state")).unwrap());
        let (file, empty) = ForwardsFile::open(state.clone()).unwrap();
        assert_eq!(empty, SavedForwards::default());
        let saved = SavedForwards {
            offer: vec!["8631=printer.lan:631 for desk".parse().unwrap()],
            open: vec!["2222 nas:22".parse().unwrap()],
            keys: Grants::default(),
        };
        file.write(2, &saved).unwrap();
        file.write(1, &empty).unwrap();
        assert_eq!(ForwardsFile::open(state.clone()).unwrap().1, saved);
        let path = state.path().join(FORWARDS_FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(
            text.ends_with(
                "offer = [\"8631=printer.lan:631 for desk\"]\nopen = [\"2222 nas:22\"]\n"
            )
        );
        std::fs::write(&path, "offer = [\"22 for\"").unwrap();
        assert!(matches!(ForwardsFile::open(state), Err(ForwardsError::Unreadable { .. })));
    }
}
