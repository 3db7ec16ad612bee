//! The offers of folders that this node has made and received. They have their own file.

use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use kith_folders::sharing::ShareBook;

use crate::database::{decode, encode};
use crate::state_dir::{Durability, StateDir, StateError};

/// The name of the file in the state directory. It contains folder keys.
pub const OFFERS_FILE: &str = "folder-offers";
/// The first bytes of the file. The book follows, in postcard.
const HEADER: &[u8] = b"kith folder offers 1\n";

/// The file cannot be read. It is then never overwritten.
#[derive(Debug, thiserror::Error)]
#[error("cannot read {}: {why}; delete it to forget all offers, then restart kith", path.display())]
pub struct Unreadable {
    path: PathBuf,
    why: String,
}

/// The file. Without a state directory, offers are only in memory.
#[derive(Clone, Debug)]
pub struct OffersFile(pub Option<Arc<StateDir>>);

impl OffersFile {
    /// Reads the offers. A missing file has none.
    pub fn read(&self) -> Result<ShareBook, Unreadable> {
        let Some(state) = &self.0 else { return Ok(ShareBook::default()) };
        let path = state.path().join(OFFERS_FILE);
        let book = match std::fs::read(&path) {
            Ok(bytes) => (bytes.strip_prefix(HEADER).and_then(decode))
                .ok_or_else(|| "it is damaged, or from a newer version".to_owned()),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(ShareBook::default()),
            Err(error) => Err(error.to_string()),
        };
        book.map_err(|why| Unreadable { path, why })
    }

    /// Replaces the file and syncs it.
    pub fn write(&self, book: &ShareBook) -> Result<(), StateError> {
        let Some(state) = &self.0 else { return Ok(()) };
        state.write_atomic(
            OFFERS_FILE,
            &[HEADER, &encode(book)].concat(),
            0o600,
            Durability::Synced,
        )
    }
}

#[cfg(test)]
mod tests {
    use kith_folders::FolderId;
    use kith_folders::sharing::{Share, ShareState};
    use kith_mesh::NodeId;

    use super::*;

    #[test]
    fn offers_are_read_back_and_a_damaged_file_is_reported() {
        let dir = tempfile::tempdir().unwrap();
        let file = OffersFile(Some(Arc::new(StateDir::open(dir.path()).unwrap())));
        let mut book = file.read().unwrap();
        let share = Share { number: 7, read_only: true, state: ShareState::Queued };
        book.sent.insert((NodeId([1; 32]), FolderId([2; 16])), share);
        file.write(&book).unwrap();
        assert_eq!(file.read().unwrap(), book);
        let path = dir.path().join(OFFERS_FILE);
        let bytes = std::fs::read(&path).unwrap();
        std::fs::write(&path, &bytes[..bytes.len() - 2]).unwrap();
        assert!(file.read().unwrap_err().to_string().contains("damaged"));
    }
}
