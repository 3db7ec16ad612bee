//! Makes file-system operations fail, for tests.

use std::fmt;
use std::io;
use std::sync::Arc;

/// A kind of file-system operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    /// Opening a file or directory.
    Open,
    /// Listing a directory.
    List,
    /// Reading metadata.
    Stat,
    /// Reading a file or link.
    Read,
    /// Writing or resizing a file.
    Write,
    /// Syncing.
    Sync,
    /// Creating a file, link or directory.
    Create,
    /// Renaming or exchanging.
    Rename,
    /// Removing.
    Remove,
    /// Setting dates or permissions.
    Attributes,
}

/// Decides which operations fail with an I/O error. By default none does.
#[derive(Clone, Default)]
pub struct Faults {
    fails: Option<Arc<dyn Fn(Op) -> bool + Send + Sync>>,
    /// Whether every directory behaves as if it were on a disk of its own.
    pub(crate) separate_disks: bool,
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Faults").field(&self.fails.is_some()).finish()
    }
}

impl Faults {
    /// Operations fail when `fails` says so. It is called just before each.
    pub fn when(fails: impl Fn(Op) -> bool + Send + Sync + 'static) -> Faults {
        Faults { fails: Some(Arc::new(fails)), separate_disks: false }
    }

    /// Renames from one directory to another fail, as they can in a pool of disks.
    pub fn separate_disks() -> Faults {
        Faults { fails: None, separate_disks: true }
    }

    /// In a debug build, the faults in the file that `KITH_TEST_FAULTS` names: how many of a thousand operations fail,
    /// optionally followed by the kinds, as in `20 rename sync`. A release build has none.
    pub fn from_environment() -> Faults {
        use std::hash::{BuildHasher, RandomState};
        let Some(file) = std::env::var_os("KITH_TEST_FAULTS").filter(|_| cfg!(debug_assertions))
        else {
            return Faults::default();
        };
        Faults::when(move |op| {
            let text = std::fs::read_to_string(&file).unwrap_or_default();
            let mut words = text.split_whitespace();
            let rate: u64 = words.next().and_then(|rate| rate.parse().ok()).unwrap_or(0);
            let name = format!("{op:?}");
            let chosen = words.clone().next().is_none()
                || words.any(|word| word.eq_ignore_ascii_case(&name));
            chosen && RandomState::new().hash_one(0) % 1_000 < rate
        })
    }

    pub(crate) fn check(&self, op: Op) -> io::Result<()> {
        match &self.fails {
            Some(fails) if fails(op) => Err(crate::sys::fs::error::disk_failure()),
            _ => Ok(()),
        }
    }
}
