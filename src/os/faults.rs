//! Makes file-system operations fail or behave as on another disk, for tests. Every operation
//! passes here, so this is also where an [`Activity`] counts them.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use crate::{Activity, Call, FileSystem, Meta, Quirk};

/// How often an operation that a test has hung checks whether it may go on.
const HANG_POLL: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Op {
    Open,
    List,
    Stat,
    /// Reading a file or link.
    Read,
    /// Writing or resizing a file.
    Write,
    Sync,
    /// Creating a file, link or directory.
    Create,
    /// Renaming or exchanging.
    Rename,
    Remove,
    /// Setting dates or permissions.
    Attributes,
}

/// Decides which operations fail with an I/O error. By default none does.
#[derive(Clone, Default, derive_more::Debug)]
#[debug("Faults({})", fails.is_some())]
pub struct Faults {
    fails: Option<Arc<dyn Fn(Op) -> bool + Send + Sync>>,
    quirks: &'static [Quirk],
    activity: Option<Arc<Activity>>,
    /// For [`Quirk::IdsFollowNames`]: a hash of where a file was opened.
    pub(crate) location: u64,
}

impl Faults {
    /// Operations fail when `fails` says so. It is called just before each.
    pub fn when(fails: impl Fn(Op) -> bool + Send + Sync + 'static) -> Faults {
        Faults { fails: Some(Arc::new(fails)), ..Faults::default() }
    }

    pub fn of_disk(quirks: &'static [Quirk]) -> Faults {
        Faults { quirks, ..Faults::default() }
    }

    /// The same faults, with all operations counted.
    pub fn counted_in(&self, activity: Arc<Activity>) -> Faults {
        Faults { activity: Some(activity), ..self.clone() }
    }

    /// In a debug build, the faults in the file that `KITH_TEST_FAULTS` names: how many of a thousand operations fail,
    /// optionally followed by the kinds, as in `20 rename sync`. `KITH_TEST_DISK` names a [`Quirk::profile`]. A release
    /// build has neither. While the file has the word `hang`, all operations block.
    pub fn from_environment() -> Faults {
        let variable = |name: &str| std::env::var_os(name).filter(|_| cfg!(debug_assertions));
        let profile = variable("KITH_TEST_DISK").map(|name| {
            name.to_str().and_then(Quirk::profile).expect("KITH_TEST_DISK names a profile")
        });
        let faults = variable("KITH_TEST_FAULTS").map(Faults::from_file).unwrap_or_default();
        Faults { quirks: profile.unwrap_or_default(), ..faults }
    }

    fn from_file(file: std::ffi::OsString) -> Faults {
        use std::hash::{BuildHasher, RandomState};
        Faults::when(move |op| {
            let text = loop {
                let text = std::fs::read_to_string(&file).unwrap_or_default();
                if !text.split_whitespace().any(|word| word == "hang") {
                    break text;
                }
                std::thread::park_timeout(HANG_POLL);
            };
            let mut words = text.split_whitespace();
            let rate: u64 = words.next().and_then(|rate| rate.parse().ok()).unwrap_or(0);
            let name = format!("{op:?}");
            let chosen = words.clone().next().is_none()
                || words.any(|word| word.eq_ignore_ascii_case(&name));
            chosen && RandomState::new().hash_one(0) % 1_000 < rate
        })
    }

    pub(crate) fn has(&self, quirk: Quirk) -> bool {
        self.quirks.contains(&quirk)
    }

    pub(crate) fn file_system(&self) -> Option<FileSystem> {
        [FileSystem::Foreign, FileSystem::Remote]
            .into_iter()
            .find(|kind| self.has(Quirk::Kind(*kind)))
    }

    pub(crate) fn distort(&self, meta: Meta) -> Meta {
        self.quirks.iter().fold(meta, |meta, quirk| quirk.distort(meta, self.location))
    }

    /// Begins an operation, unless it is to fail. The result must be kept until it has ended.
    pub(crate) fn begin(&self, op: Op) -> io::Result<Option<Call<'_>>> {
        let call = self.activity.as_ref().map(|activity| activity.begin(op));
        match &self.fails {
            Some(fails) if fails(op) => Err(crate::sys::fs::error::disk_failure()),
            _ => Ok(call),
        }
    }
}
