//! The mounted file systems. Listing them touches none, so it wakes no disk and cannot hang on one.

use std::io;
use std::path::{Path, PathBuf};

use crate::Meta;
use crate::sys::fs::mounts as sys;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum MountKind {
    /// A disk of this machine, built in or plugged in.
    Drive,
    /// Other machines may use it at the same time, and its locks may not reach them.
    Network,
    /// Memory, or something of the system's own.
    Other,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Mount {
    pub point: PathBuf,
    pub kind: MountKind,
    /// What is mounted, in the system's words.
    pub(crate) source: String,
    /// Its device number, and the number of the mount. Either may be used again after an unmount.
    pub(crate) numbers: (String, u64),
}

impl Mount {
    /// A number that tells its file system from all others, also after a restart. Few kinds have
    /// one.
    pub fn identity(&self) -> Option<u64> {
        sys::identity(&self.point)
    }
}

/// All mounts. A later one hides an earlier one at the same point.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Mounts(pub Vec<Mount>);

impl Mounts {
    pub fn list() -> io::Result<Mounts> {
        sys::list().map(Mounts)
    }

    /// The mount that has a path, which must be absolute and without links.
    pub fn of(&self, path: &Path) -> Option<&Mount> {
        let around = self.0.iter().filter(|mount| path.starts_with(&mount.point));
        around.max_by_key(|mount| mount.point.as_os_str().len())
    }

    /// Whether one disk that fails can take both of these directories with it. On Linux, that
    /// includes other partitions and volumes of a disk.
    pub fn share_a_disk(&self, first: &Path, second: &Path) -> io::Result<bool> {
        let [ours, theirs] = [first, second].map(|path| self.of(path).map(sys::drives));
        let overlap = ours.zip(theirs).is_some_and(|(ours, theirs)| !ours.is_disjoint(&theirs));
        Ok(overlap || Meta::of_target(first)?.device == Meta::of_target(second)?.device)
    }
}
