//! The file that says which problems the user has been told of or has muted: JSON, and spare room.

use std::io::{self, ErrorKind, Write};
use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::state_dir::{Durability, StateDir};

const HEALTH_FILE: &str = "health.json";
/// A full disk is a problem to remember, so the file keeps room for more.
const SPARE_BYTES: usize = 4000;

/// Where the problems are kept. The default keeps nothing.
#[derive(Clone, Default)]
pub struct HealthFile(pub Option<Arc<StateDir>>);

impl HealthFile {
    /// Reads the file. If it is unreadable, logs why and returns nothing.
    pub fn load<T: DeserializeOwned>(&self) -> Option<T> {
        let path = self.0.as_ref()?.path().join(HEALTH_FILE);
        let read = std::fs::read(&path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        if let Err(error) = &read
            && error.kind() != ErrorKind::NotFound
        {
            log::warn!("cannot read {}: {error}; known problems are told again", path.display());
        }
        read.ok()
    }

    /// Replaces the file, or overwrites it if the disk has no room for a second one.
    pub fn save(&self, content: &impl Serialize, durability: Durability) -> io::Result<()> {
        let Some(state) = &self.0 else { return Ok(()) };
        let mut bytes = serde_json::to_vec(content)?;
        let used = bytes.len();
        bytes.resize(used + SPARE_BYTES, b' ');
        let Err(error) = state.write_atomic(HEALTH_FILE, &bytes, 0o600, durability) else {
            return Ok(());
        };
        let path = state.path().join(HEALTH_FILE);
        let room = path.metadata().ok().and_then(|meta| usize::try_from(meta.len()).ok());
        bytes.resize(room.filter(|room| *room >= used).ok_or(io::Error::other(error))?, b' ');
        let mut file = std::fs::File::options().write(true).open(path)?;
        file.write_all(&bytes)?;
        file.sync_data()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_cannot_be_replaced_is_overwritten_as_far_as_it_has_room() {
        let dir = tempfile::tempdir().unwrap();
        let file = HealthFile(Some(Arc::new(StateDir::open(dir.path()).unwrap())));
        assert_eq!(file.load::<String>(), None);
        file.save(&"first", Durability::Synced).unwrap();
        std::fs::create_dir(dir.path().join(".health.json.new")).unwrap();
        file.save(&"a longer one", Durability::Synced).unwrap();
        assert!(file.save(&"x".repeat(2 * SPARE_BYTES), Durability::Synced).is_err());
        assert_eq!(file.load(), Some("a longer one".to_owned()));
        std::fs::write(dir.path().join(HEALTH_FILE), "\"cut").unwrap();
        assert_eq!(file.load::<String>(), None);
    }
}
