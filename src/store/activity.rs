//! Counts this process's calls on the state directory and on replicas, so that a disk that hangs is
//! noticed. Each folder counts its own.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use kith_os::{Activity, Op};
use parking_lot::Mutex;
use redb::{CommitError, WriteTransaction};

static DISKS: Mutex<BTreeMap<DiskContent, Arc<Activity>>> = Mutex::new(BTreeMap::new());

/// A disk, by what is on it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DiskContent {
    State,
    /// The directory of a replica.
    Replica(PathBuf),
}

impl DiskContent {
    /// Makes a call, and counts it.
    pub(super) fn call<T>(self, op: Op, call: impl FnOnce() -> T) -> T {
        let activity = DISKS.lock().entry(self).or_default().clone();
        let _under_way = activity.begin(op);
        call()
    }
}

/// The [`Activity::sample`] of each disk.
pub fn samples() -> Vec<(DiskContent, [Option<u64>; 2])> {
    let disks = DISKS.lock();
    disks.iter().map(|(disk, activity)| (disk.clone(), activity.sample())).collect()
}

/// Commits to a database in the state directory.
pub(super) fn commit(transaction: WriteTransaction) -> Result<(), CommitError> {
    DiskContent::State.call(Op::Sync, || transaction.commit())
}
