//! The place of a shared file or a download on disk. Its files are opened below one root, and links are never followed.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use kith_os::sync::sync_dir_of;
use kith_os::{Dir, File, Meta, Open};
use kith_pieces::manifest::Manifest;
use kith_pieces::names;
use serde::{Deserialize, Serialize};

use crate::paths;

/// Time within which two changes can get the same timestamp. `CLOCK_STEP` is for most disks, `COARSE_STEP` for disks
/// that store only whole seconds.
const CLOCK_STEP: Duration = Duration::from_millis(20);
const COARSE_STEP: Duration = Duration::from_secs(2);

/// Identifies the state of a file. A file with the same stamp as when it was hashed has not changed since.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Stamp {
    pub bytes: u64,
    inode: u64,
    /// Time of the last write, seconds and nanoseconds.
    written: (i64, i64),
    /// Time of the last change of content or metadata. Programs can set the time of the last write, but not this time.
    changed: (i64, i64),
}

/// The part of a [`Stamp`] that stays when the file is moved within its disk.
pub(super) type LastingStamp = (u64, u64, (i64, i64));

impl Stamp {
    pub(super) fn lasting(&self) -> LastingStamp {
        (self.inode, self.bytes, self.written)
    }

    pub fn of(meta: &Meta) -> Stamp {
        Stamp {
            bytes: meta.bytes,
            inode: meta.inode,
            written: meta.modified,
            changed: meta.changed,
        }
    }

    /// Whether the file has an earlier date than its last change, so that a write would show in
    /// its date at once.
    pub fn is_backdated(&self) -> bool {
        nanoseconds(self.changed) - nanoseconds(self.written) > self.step().as_nanos().cast_signed()
    }

    fn step(&self) -> Duration {
        if self.changed.1 == 0 { COARSE_STEP } else { CLOCK_STEP }
    }

    /// How long to wait until each later change of the file gets a new timestamp. A change before that could go
    /// unnoticed. `now_ns`: nanoseconds since 1970.
    ///
    /// The clock for files advances in steps of up to 10 ms. Some disks store times in steps of one second (ext3) or
    /// two (FAT).
    pub fn unsettled(&self, now_ns: i128) -> Duration {
        let since = now_ns - nanoseconds(self.changed);
        // The time is in the future because the clock was set back after the change. The next change gets another time.
        if since < -COARSE_STEP.as_nanos().cast_signed() {
            return Duration::ZERO;
        }
        let since = u64::try_from(since.max(0)).unwrap_or(u64::MAX);
        self.step().saturating_sub(Duration::from_nanos(since))
    }
}

fn nanoseconds((seconds, rest): (i64, i64)) -> i128 {
    i128::from(seconds) * 1_000_000_000 + i128::from(rest)
}

/// Distinguishes a file or directory from a later one with the same name. The device number is not included, because it
/// may change with a restart. Inode numbers are compared only on disks without a time of creation, because FAT assigns
/// new inode numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FileIdentity {
    inode: u64,
    /// Time of creation, since 1970.
    created: Option<Duration>,
}

impl FileIdentity {
    pub fn of(meta: &Meta) -> FileIdentity {
        let created = meta.created_ns.and_then(|ns| u64::try_from(ns).ok());
        FileIdentity { inode: meta.inode, created: created.map(Duration::from_nanos) }
    }

    pub fn is_same_file(&self, other: &FileIdentity) -> bool {
        match (self.created, other.created) {
            (Some(one), Some(another)) => one == another,
            _ => self.inode == other.inode,
        }
    }

    /// Whether both certainly belong to different files. Different inode numbers are no proof, because some network
    /// disks change them.
    pub fn differs_from(&self, other: &FileIdentity) -> bool {
        self.created.zip(other.created).is_some_and(|(one, another)| one != another)
    }
}

/// Maximum time to wait until another program returns its lease on a file.
const LEASE: Duration = Duration::from_secs(10);
/// The time between two attempts to open such a file.
const LEASE_LOOK: Duration = Duration::from_millis(25);

/// Opens a file. If another program (such as Samba) has a lease on the file, the system asks that program to return the
/// lease. Until then, each try fails with `EAGAIN`.
fn open_waiting(open: impl Fn() -> io::Result<File>) -> io::Result<File> {
    let mut waited = Duration::ZERO;
    loop {
        match open() {
            Err(error) if error.kind() == ErrorKind::WouldBlock && waited < LEASE => {
                thread::park_timeout(LEASE_LOOK);
                waited += LEASE_LOOK;
            }
            opened => return opened,
        }
    }
}

/// A file, or a directory with files below it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub root: PathBuf,
    pub directory: bool,
}

impl Place {
    /// The path of an entry, for people and for reading its metadata.
    pub fn path(&self, entry: &str) -> PathBuf {
        if !self.directory {
            return self.root.clone();
        }
        paths::below(&self.root, entry)
    }

    /// Opens the file of an entry. Neither the root nor any part of the path below it may be a link. If `how` creates
    /// the file, missing directories are created too.
    pub fn open(&self, entry: &str, how: Open) -> io::Result<File> {
        let file = if self.directory {
            let (above, name) = split(entry);
            let dir = self.open_dir(above, how)?;
            open_waiting(|| dir.open_as(&names::real(name), how))?
        } else {
            open_waiting(|| File::open(&self.root, how))?
        };
        if how != Open::Read && file.meta()?.links > 1 {
            let why = "it has another hard link, which would be overwritten too";
            return Err(io::Error::new(ErrorKind::InvalidInput, why));
        }
        Ok(file)
    }

    /// Opens a directory below the root ("" is the root). If `how` allows it, missing directories are created.
    pub fn open_dir(&self, path: &str, how: Open) -> io::Result<Dir> {
        let mut dir = Dir::open_no_follow(&self.root)?;
        for part in path.split('/').filter(|part| !part.is_empty()) {
            let part = &*names::real(part);
            if how.creates()
                && let Err(error) = dir.make_plain_dir(part)
                && error.kind() != ErrorKind::AlreadyExists
            {
                return Err(error);
            }
            dir = dir.child(part)?;
        }
        Ok(dir)
    }

    /// Removes a file or an empty directory below the root, and the directories above it that become empty.
    pub fn remove(&self, entry: &str) -> io::Result<()> {
        let (mut above, name) = split(entry);
        let dir = self.open_dir(above, Open::Read)?;
        let name = names::real(name);
        if !dir.stat(&name)?.is_dir() {
            dir.remove_file(&name)?;
        } else if !dir.remove_dir(&name)? {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
        drop(dir);
        while !above.is_empty() {
            let (higher, name) = split(above);
            if !matches!(
                self.open_dir(higher, Open::Read)?.remove_dir(&names::real(name)),
                Ok(true)
            ) {
                break;
            }
            above = higher;
        }
        Ok(())
    }

    /// Whether the disk lists an entry with exactly this name. Some disks ignore case, and open a file by other names
    /// as well.
    pub fn lists(&self, entry: &str) -> bool {
        let mut dir = Dir::open_no_follow(&self.root).ok();
        entry.split('/').map(names::real).all(|name| {
            let Some(above) = dir.take() else { return false };
            dir = above.child(&name).ok();
            above.list().is_ok_and(|listed| listed.iter().any(|listed| **listed == *name))
        })
    }

    /// Creates the root as an empty directory or file. It must not exist.
    pub fn make_root(&self) -> io::Result<FileIdentity> {
        if self.directory {
            Dir::create(&self.root)?;
        } else {
            self.open("", Open::MakeNew)?;
        }
        Ok(FileIdentity::of(&Meta::of_path(&self.root)?))
    }

    /// Whether the root is still as [`Place::make_root`] creates it.
    pub fn is_bare(&self, meta: &Meta) -> bool {
        match self.directory {
            true => meta.is_dir() && fs::read_dir(&self.root).is_ok_and(|mut d| d.next().is_none()),
            false => meta.is_file() && meta.bytes == 0,
        }
    }

    /// The present stamp of the file of an entry. Fails for directories.
    pub fn stamp(&self, entry: &str) -> io::Result<Stamp> {
        let meta = Meta::of_path(self.path(entry))?;
        if !meta.is_file() {
            return Err(io::Error::new(ErrorKind::InvalidInput, "it is not a regular file"));
        }
        Ok(Stamp::of(&meta))
    }

    /// The stamps of all entries, in their order. Directories have an empty stamp. An error names the file that failed.
    pub fn stamps(&self, manifest: &Manifest) -> Result<Vec<Stamp>, (PathBuf, io::Error)> {
        let stamp = |entry: &kith_pieces::manifest::ManifestEntry| match entry.directory {
            true => Ok(Stamp::default()),
            false => self.stamp(&entry.path).map_err(|e| (self.path(&entry.path), e)),
        };
        manifest.entries.iter().map(stamp).collect()
    }

    /// Syncs the directory that contains the root.
    pub fn sync_parent(&self) -> io::Result<()> {
        sync_dir_of(&self.root)
    }
}

/// The path of the directory above an entry ("" is the root), and the name of the entry.
pub(crate) fn split(entry: &str) -> (&str, &str) {
    entry.rsplit_once('/').unwrap_or(("", entry))
}

/// Removes the first name of a finished file that has two names. Returns whether it had two. Some disks cannot rename
/// without overwriting. On these, a finished file gets its final name as a hard link, and then loses its first name. If
/// the daemon ends between these two steps, both names remain.
pub(super) fn drop_first_name(part: &Path, target: &Path) -> io::Result<bool> {
    let looked = Meta::of_path(part).ok().zip(Meta::of_path(target).ok());
    if !looked.is_some_and(|(part, target)| part.is_file() && part == target) {
        return Ok(false);
    }
    fs::remove_file(part).map(|()| true)
}

pub(super) fn parent(path: &Path) -> &Path {
    path.parent().filter(|p| !p.is_empty()).unwrap_or(Path::new("/"))
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[test]
    fn a_time_is_trusted_once_the_next_change_has_another() {
        let second = 1_000_000_000;
        let stamp = |s: i64, ns: i64| Stamp { changed: (s, ns), ..Stamp::default() };
        let unsettled = |stamp: Stamp, now: i128| stamp.unsettled(now).as_millis();
        assert_eq!(unsettled(stamp(100, 7), 100 * second + 5_000_007), 15);
        assert_eq!(unsettled(stamp(100, 7), 100 * second + 20_000_007), 0);
        // Some disks store times in steps of one second (ext3) or two (FAT).
        assert_eq!(unsettled(stamp(100, 0), 100 * second + 500_000_000), 1_500);
        assert_eq!(unsettled(stamp(100, 0), 102 * second), 0);
        assert_eq!(unsettled(stamp(4_000, 0), 100 * second), 0, "of a clock that was set back");
        assert_eq!(unsettled(Stamp::default(), 100 * second), 0);
    }

    #[test]
    fn a_file_that_is_leased_is_waited_for() {
        let tries = Cell::new(0);
        let open = || {
            tries.set(tries.get() + 1);
            match tries.get() {
                1 | 2 => Err(rustix::io::Errno::AGAIN.into()),
                _ => tempfile::tempfile().map(File::from),
            }
        };
        assert!(open_waiting(open).is_ok());
        assert_eq!(tries.get(), 3);
        assert!(open_waiting(|| Err(rustix::io::Errno::ACCESS.into())).is_err());
    }
}
