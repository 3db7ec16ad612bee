//! The file of a database, with syncs that detect lost writes (see [`kith_os::sync`]).

use std::collections::BTreeMap;
use std::fs::File;
use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering};

use kith_os::sync::{clear_if_unreadable, sync_data};
use parking_lot::{Mutex, MutexGuard};
use redb::backends::FileBackend;
use redb::{BackendError, DatabaseError, StorageBackend};

/// Bytes that this process has read from databases.
static BYTES_READ: AtomicU64 = AtomicU64::new(0);

/// Bytes that this process has read from databases. This number shows the progress while a large database is opened.
pub fn bytes_read() -> u64 {
    BYTES_READ.load(Ordering::Relaxed)
}

/// Maximum number of writes to a database that are remembered until the next sync.
const WRITES_MAX: usize = 65_536;
/// Reads and holes are in blocks of this size.
const BLOCK: u64 = 4096;

/// The file of a database, synced by [`sync_data`].
#[derive(Debug)]
pub(super) struct DatabaseFile {
    /// The open file, for reads, writes and locks.
    backend: FileBackend,
    /// The same open file, for syncs.
    file: File,
    /// The offsets and lengths of all writes since the last sync.
    writes: Mutex<BTreeMap<u64, u64>>,
}

impl DatabaseFile {
    /// Wraps a file that is open for reading and writing.
    pub fn new(file: File) -> Result<DatabaseFile, DatabaseError> {
        let backend = FileBackend::new(file.try_clone()?);
        Ok(DatabaseFile { backend, file, writes: Mutex::default() })
    }

    fn writes(&self) -> MutexGuard<'_, BTreeMap<u64, u64>> {
        self.writes.lock()
    }
}

/// Makes a file readable again after a failed sync. `writes`: the writes that the sync was for. Other blocks are left alone,
/// and so is the first one, because it was there before.
fn make_readable(file: &File, writes: &BTreeMap<u64, u64>) {
    let mut content = [0; BLOCK as usize];
    for (offset, bytes) in writes {
        for block in (offset / BLOCK).max(1)..(offset + bytes).div_ceil(BLOCK) {
            if let Err(error) = clear_if_unreadable(file, block * BLOCK, &mut content) {
                return log::error!(
                    "cannot repair an unreadable block after a failed write: {error}"
                );
            }
        }
    }
}

impl StorageBackend for DatabaseFile {
    fn len(&self) -> Result<u64, BackendError> {
        self.backend.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        BYTES_READ.fetch_add(out.len() as u64, Ordering::Relaxed);
        self.backend.read(offset, out)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        self.backend.set_len(len)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let synced = sync_data(&self.file);
        let writes = std::mem::take(&mut *self.writes());
        if synced.is_err() {
            make_readable(&self.file, &writes);
        }
        Ok(synced?)
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut writes = self.writes();
        if writes.len() < WRITES_MAX {
            let bytes = writes.entry(offset).or_default();
            *bytes = (*bytes).max(data.len() as u64);
        }
        drop(writes);
        self.backend.write(offset, data)
    }

    fn close(&self) -> Result<(), BackendError> {
        self.backend.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.backend.try_lock_range(start, end)
    }

    fn try_lock_shared_range(
        &self,
        start: Bound<u64>,
        end: Bound<u64>,
    ) -> Result<bool, BackendError> {
        self.backend.try_lock_shared_range(start, end)
    }

    fn lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.backend.lock_range(start, end)
    }

    fn lock_shared_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.backend.lock_shared_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<(), BackendError> {
        self.backend.unlock_range(start, end)
    }

    fn query_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> Result<bool, BackendError> {
        self.backend.query_lock_range(start, end)
    }
}
