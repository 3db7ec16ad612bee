//! This node's copies of the logs of its folders' replicas.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use data_encoding::HEXLOWER;
use kith_folders::FolderId;
use kith_folders::replica::log_copy::LogCopy;
use kith_mesh::NodeId;
use kith_os::private;
use parking_lot::Mutex;

use super::directory::{ReplicaDirectory, unless_missing};
use crate::state_dir::StateDir;

/// The name of their directory in the state directory.
const DIRECTORY: &str = "replica-logs";

/// The copies of logs. Without a state directory, there are none.
pub struct LogCopies {
    root: Option<PathBuf>,
    open: Mutex<BTreeMap<(FolderId, NodeId), Arc<LogCopy>>>,
}

impl LogCopies {
    pub(super) fn new(state: Option<&StateDir>) -> LogCopies {
        LogCopies { root: state.map(|state| state.path().join(DIRECTORY)), open: Mutex::default() }
    }

    fn directory(&self, folder: &FolderId) -> Option<PathBuf> {
        Some(self.root.as_ref()?.join(HEXLOWER.encode(&folder.0)))
    }

    pub fn get(&self, folder: FolderId, replica: NodeId) -> Option<Arc<LogCopy>> {
        let path = self.directory(&folder)?.join(HEXLOWER.encode(&replica.0[..16]));
        let new = || Arc::new(LogCopy::new(Arc::new(ReplicaDirectory(path.clone()))));
        let copy = self.open.lock().entry((folder, replica)).or_insert_with(new).clone();
        let failure = copy.take_failure().map(io::Error::other);
        if let Some(error) = private::create_dir_all(&path).err().or(failure) {
            log::warn!("cannot keep a copy of a replica's log in {}: {error}", path.display());
        }
        Some(copy)
    }

    /// Deletes the copies of a folder that was left.
    pub fn remove(&self, folder: &FolderId) {
        self.open.lock().retain(|(of, _), _| of != folder);
        if let Some(path) = self.directory(folder)
            && let Err(error) = unless_missing(std::fs::remove_dir_all(&path))
        {
            log::warn!("cannot delete {}: {error}", path.display());
        }
    }
}
