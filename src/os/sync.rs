//! Syncs that detect lost writes.
//!
//! When Linux fails to write a page to the disk, it reports the error once and then treats the page as
//! written. Reads still return the new content, and the next sync succeeds. Everything built on such a page
//! is lost at the next restart. So after a failed sync the cached pages are dropped, and reads return what
//! is on the disk.

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::Once;

use rustix::fs::{Advice, fadvise, fstatfs, syncfs};
use rustix::io::Errno;
use rustix::system::uname;

/// Syncs the content of a file. After an error, reads return what is on the disk. No thread may write to the file
/// during this call.
pub fn sync_data(file: &File) -> io::Result<()> {
    let synced = file.sync_data();
    if synced.is_err() {
        drop_cached(file);
    }
    synced
}

/// Drops the cached pages of a file.
pub fn drop_cached(file: &File) {
    for last in [false, true] {
        if let Err(error) = fadvise(file, 0, None, Advice::DontNeed) {
            log::error!("cannot drop cached data that the system failed to write: {error}");
        }
        if !last {
            // Pages that are being written cannot be dropped. This sync waits for them. Its result does not matter,
            // because later reads show what is on the disk.
            let _ = file.sync_data();
        }
    }
}

/// A disk that is synced as a whole. This is faster than syncing many small files one by one.
#[derive(Debug)]
pub struct Disk(File);

/// File systems whose `syncfs` reports every write that was lost since the directory was opened: ext2 to ext4, XFS,
/// Btrfs, F2FS, tmpfs. An overlay does not report lost writes, and a FUSE program is not asked to sync.
const REPORTING: [u64; 5] = [0xef53, 0x5846_5342, 0x9123_683e, 0xf2f5_2010, 0x0102_1994];
/// The first version of Linux whose `syncfs` reports lost writes.
const REPORTS_SINCE: (u32, u32) = (5, 8);

impl Disk {
    /// The disk of this directory. None if `syncfs` does not report lost writes there. Files must then be synced one by
    /// one.
    pub fn of(dir: &Path) -> Option<Disk> {
        Disk::of_open(&File::open(dir).ok()?)
    }

    pub(super) fn of_open(dir: &File) -> Option<Disk> {
        let kind = u64::try_from(fstatfs(dir).ok()?.f_type).ok()?;
        let known = REPORTING.contains(&kind) && linux_version()? >= REPORTS_SINCE;
        if known { dir.try_clone().ok().map(Disk) } else { None }
    }

    /// Syncs everything that was written to the disk.
    ///
    /// # Errors
    /// If a write since [`Disk::of`] or the last sync is lost. This includes writes of other programs.
    pub fn sync(&self) -> io::Result<()> {
        Ok(syncfs(&self.0)?)
    }
}

fn linux_version() -> Option<(u32, u32)> {
    let name = uname();
    let mut numbers = name.release().to_str().ok()?.split(|c: char| !c.is_ascii_digit());
    Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
}

/// Syncs the directory that contains `path`.
pub fn sync_dir_of(path: &Path) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty());
    sync_dir(&File::open(dir.unwrap_or(Path::new(".")))?)
}

/// Syncs a directory. Some file systems (FUSE, network shares) do not support this. For them, the function only logs a
/// warning.
pub fn sync_dir(dir: &File) -> io::Result<()> {
    static TOLD: Once = Once::new();
    let synced = dir.sync_all();
    match synced.as_ref().map_err(Errno::from_io_error) {
        Err(Some(Errno::INVAL | Errno::BADF | Errno::NOSYS | Errno::NOTSUP | Errno::ISDIR)) => {
            TOLD.call_once(|| {
                log::warn!(
                    "this file system cannot sync directories: a file created just before a power loss may be lost"
                );
            });
            Ok(())
        }
        _ => synced,
    }
}
