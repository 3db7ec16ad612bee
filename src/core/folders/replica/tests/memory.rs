//! A replica's directory in memory. The folder simulator uses it, too.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard};

use super::{Denial, Storage, Text};

#[derive(Clone, Default)]
pub struct File {
    pub bytes: Vec<u8>,
    synced: usize,
}

#[derive(Clone, Default)]
pub struct Directory {
    pub files: BTreeMap<String, File>,
    /// Number of changes that succeed before all others fail.
    pub changes_left: Option<usize>,
}

#[derive(Default)]
pub struct Memory(Mutex<Directory>);

fn failure() -> Denial {
    Denial::Disk(Text::first_of("input/output error"))
}

impl Memory {
    pub fn lock(&self) -> MutexGuard<'_, Directory> {
        self.0.lock().unwrap()
    }

    /// A power failure. `kept` says how many of a file's unsynced bytes survive.
    pub fn crash(&self, mut kept: impl FnMut(usize) -> usize) {
        let mut directory = self.lock();
        directory.changes_left = None;
        directory.files.retain(|_, file| {
            file.synced += kept(file.bytes.len().saturating_sub(file.synced));
            file.bytes.truncate(file.synced);
            file.synced > 0
        });
    }

    fn change(&self) -> Result<MutexGuard<'_, Directory>, Denial> {
        let mut directory = self.lock();
        if let Some(left) = &mut directory.changes_left {
            *left = left.checked_sub(1).ok_or_else(failure)?;
        }
        Ok(directory)
    }
}

impl Storage for Memory {
    fn list(&self) -> Result<Vec<String>, Denial> {
        Ok(self.lock().files.keys().cloned().collect())
    }

    fn length(&self, file: &str) -> Result<Option<u64>, Denial> {
        Ok(self.lock().files.get(file).map(|file| file.bytes.len() as u64))
    }

    fn read(&self, file: &str, offset: u64, bytes: usize) -> Result<Vec<u8>, Denial> {
        let range = offset as usize..offset as usize + bytes;
        self.lock()
            .files
            .get(file)
            .and_then(|file| Some(file.bytes.get(range)?.to_vec()))
            .ok_or_else(failure)
    }

    fn write(&self, name: &str, offset: u64, bytes: &[u8]) -> Result<(), Denial> {
        let mut directory = self.change()?;
        let file = directory.files.entry(name.into()).or_default();
        assert_eq!(file.bytes.len() as u64, offset, "{name} is append-only");
        file.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn sync(&self, file: &str) -> Result<(), Denial> {
        let mut directory = self.change()?;
        let file = directory.files.get_mut(file).ok_or_else(failure)?;
        file.synced = file.bytes.len();
        Ok(())
    }

    fn remove(&self, file: &str) -> Result<(), Denial> {
        self.change()?.files.remove(file);
        Ok(())
    }

    fn room(&self) -> Result<u64, Denial> {
        Ok(1 << 40)
    }
}
