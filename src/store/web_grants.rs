//! The nodes that may open this node's web UI through the mesh.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::sync::Arc;

use kith_mesh::{NodeId, ParseIdError};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::forwards::ForwardsError;
use super::state_dir::{Durability, StateDir};

/// The name of the file in the state directory.
pub const WEB_GRANTS_FILE: &str = "web-grants.toml";
const HEADER: &str = "# Written by `kith open --grant`. Read when kith starts.\n";

/// One node's permission to open the web UI.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WebGrant {
    pub node: NodeId,
    /// A random number. Sessions belong to it, so granting access again does not revive those of a revoked grant.
    pub serial: i64,
}

/// The serial number of each node's grant.
pub type WebGrants = BTreeMap<NodeId, i64>;

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Content {
    grants: BTreeMap<String, i64>,
}

/// The file, after it was read successfully. A damaged file is therefore never overwritten.
pub struct WebGrantsFile {
    state: Arc<StateDir>,
    /// The revision that was written last.
    written: Mutex<u64>,
}

impl WebGrantsFile {
    /// Reads the file. A missing file grants nothing.
    pub fn open(state: Arc<StateDir>) -> Result<(WebGrantsFile, WebGrants), ForwardsError> {
        let path = state.path().join(WEB_GRANTS_FILE);
        let unreadable = |why: String| ForwardsError::Unreadable { path: path.clone(), why };
        let content: Content = match std::fs::read_to_string(&path) {
            Ok(text) => {
                toml::from_str(&text).map_err(|error| unreadable(error.message().into()))?
            }
            Err(error) if error.kind() == ErrorKind::NotFound => Content::default(),
            Err(error) => return Err(unreadable(error.to_string())),
        };
        let grants: Result<WebGrants, ParseIdError> =
            content.grants.into_iter().map(|(id, serial)| Ok((id.parse()?, serial))).collect();
        let grants = grants.map_err(|error| unreadable(error.to_string()))?;
        Ok((WebGrantsFile { state, written: Mutex::new(0) }, grants))
    }

    /// Replaces the file and syncs it, unless a later revision was written meanwhile.
    pub fn write(&self, revision: u64, grants: &WebGrants) -> Result<(), ForwardsError> {
        let mut written = self.written.lock();
        if revision > *written {
            let grants = grants.iter().map(|(id, serial)| (id.to_string(), *serial)).collect();
            let text = format!("{HEADER}{}", toml::to_string(&Content { grants })?);
            self.state.write_atomic(WEB_GRANTS_FILE, text.as_bytes(), 0o600, Durability::Synced)?;
            *written = revision;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_latest_revision_survives_and_a_damaged_file_grants_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let state = Arc::new(StateDir::open(dir.path()).unwrap());
        let (file, none) = WebGrantsFile::open(state.clone()).unwrap();
        assert!(none.is_empty());
        let grants = WebGrants::from([(NodeId([0xab; 32]), -7)]);
        file.write(2, &grants).unwrap();
        file.write(1, &none).unwrap();
        assert_eq!(WebGrantsFile::open(state.clone()).unwrap().1, grants);
        let path = dir.path().join(WEB_GRANTS_FILE);
        let text = std::fs::read_to_string(&path).unwrap();
        assert_eq!(text, format!("{HEADER}[grants]\n{} = -7\n", "ab".repeat(32)));
        for damaged in ["[grants", "[grants]\nlaptop = 1", "[grants]\nabababab = 1"] {
            std::fs::write(&path, damaged).unwrap();
            assert!(WebGrantsFile::open(state.clone()).is_err(), "{damaged}");
        }
    }
}
