//! The events that wait for a hook: `hook-queue/NUMBER-HOOK` in the state directory, as JSON.
//!
//! A line break follows the JSON for each time that the command has begun. Nothing here is synced,
//! so that a slow disk holds up no hook.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};

use kith_os::private;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Names an event that waits for one hook. Keys sort in the order of arrival.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueueKey {
    /// Counts the events of all hooks.
    pub number: u64,
    /// A fingerprint of the hook.
    pub hook: u64,
}

impl QueueKey {
    fn parse(name: &str) -> Option<QueueKey> {
        let (number, hook) = name.split_once('-')?;
        Some(QueueKey { number: number.parse().ok()?, hook: u64::from_str_radix(hook, 16).ok()? })
    }
}

/// The directory of those events.
#[derive(Clone, Debug)]
pub struct HookQueue(PathBuf);

impl HookQueue {
    /// That of a state directory.
    pub fn of(state: &Path) -> HookQueue {
        HookQueue(state.join("hook-queue"))
    }

    /// All events, oldest first. Files with other names are ignored.
    pub fn keys(&self) -> io::Result<Vec<QueueKey>> {
        let entries = match fs::read_dir(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries?,
        };
        let mut keys = Vec::new();
        for entry in entries {
            keys.extend(entry?.file_name().to_str().and_then(QueueKey::parse));
        }
        keys.sort_unstable();
        Ok(keys)
    }

    /// Adds an event. It never replaces one.
    pub fn add(&self, key: QueueKey, event: &impl Serialize) -> io::Result<()> {
        private::create_dir_all(&self.0)?;
        private::create_new(&self.path(key))?.write_all(&serde_json::to_vec(event)?)
    }

    /// Reads an event. Returns `None` if it is damaged, as it may be after a power failure.
    pub fn read<T: DeserializeOwned>(&self, key: QueueKey) -> io::Result<Option<T>> {
        Ok(serde_json::from_slice(&fs::read(self.path(key))?).ok())
    }

    /// Notes that the command of an event begins. Returns how often it has begun now.
    pub fn count_start(&self, key: QueueKey) -> io::Result<usize> {
        let path = self.path(key);
        fs::File::options().append(true).open(&path)?.write_all(b"\n")?;
        Ok(fs::read(path)?.iter().rev().take_while(|byte| **byte == b'\n').count())
    }

    /// Removes an event. This fails only if the event is still there.
    pub fn remove(&self, key: QueueKey) -> io::Result<()> {
        let path = self.path(key);
        fs::remove_file(&path).or_else(|error| if path.exists() { Err(error) } else { Ok(()) })
    }

    fn path(&self, QueueKey { number, hook }: QueueKey) -> PathBuf {
        self.0.join(format!("{number}-{hook:016x}"))
    }
}
