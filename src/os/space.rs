//! Free disk space, and how much of it downloads and folders leave alone.

use std::io;
use std::path::Path;

use rustix::fs::StatVfs;

/// The usual limit of the reserve.
pub const RESERVE_BYTES: u64 = 64 << 20;
/// The reserve is at most the size of the disk divided by this number, or a small disk could not be used.
const RESERVE_SHARE: u64 = 20;

/// The size and free space of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Space {
    /// Its size; none if it reports none.
    pub size: Option<u64>,
    /// Free bytes.
    pub free: u64,
}

impl Space {
    /// The space of the file system that a path is on.
    pub fn at(path: &Path) -> io::Result<Space> {
        Ok(space_of(&rustix::fs::statvfs(path)?))
    }

    fn new(blocks: u64, free: u64, unit: u64) -> Space {
        if blocks == 0 {
            // Some network and FUSE disks do not report their size. That does not mean that they are full.
            return Space { size: None, free: u64::MAX };
        }
        Space { size: Some(blocks.saturating_mul(unit)), free: free.saturating_mul(unit) }
    }

    /// How many bytes must stay free; at most `limit`.
    pub fn reserve(&self, limit: u64) -> u64 {
        limit.min(self.size.unwrap_or(0) / RESERVE_SHARE)
    }

    /// How many bytes must be freed before `bytes` fit beside the usual reserve.
    pub fn shortfall(&self, bytes: u64) -> u64 {
        bytes.saturating_add(self.reserve(RESERVE_BYTES)).saturating_sub(self.free)
    }
}

pub(super) fn space_of(disk: &StatVfs) -> Space {
    Space::new(
        disk.f_blocks,
        disk.f_bavail,
        if disk.f_frsize == 0 { disk.f_bsize } else { disk.f_frsize },
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_reserve_fits_the_disk() {
        let mib = |count: u64| count << 20;
        let room = |size: u64, free: u64| {
            let space = Space::new(size / 4096, free / 4096, 4096);
            (space.free, space.reserve(RESERVE_BYTES), space.shortfall(mib(58)))
        };
        assert_eq!(room(mib(100_000), mib(100)), (mib(100), mib(64), mib(22)));
        assert_eq!(room(mib(60), mib(60)), (mib(60), mib(3), mib(1)));
        assert_eq!(room(0, 0), (u64::MAX, 0, 0));
    }
}
