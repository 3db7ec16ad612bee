//! What the system says about a file, link or directory.

use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::MetadataExt;

use rustix::fs::{AtFlags, Mode, OFlags, StatxAttributes, StatxFlags, makedev, openat, statx};
use rustix::io::Errno;

/// The type of a directory entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileType {
    /// A regular file.
    File,
    /// A directory.
    Directory,
    /// A symbolic link.
    Link,
    /// A socket, pipe or device.
    Special,
}

/// Metadata. Times are seconds and nanoseconds since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Meta {
    /// The type.
    pub kind: FileType,
    /// The length.
    pub bytes: u64,
    /// The disk space that it uses.
    pub allocated: u64,
    /// The permission bits, with setgid.
    pub mode: u32,
    /// The owner.
    pub user: u32,
    /// The group.
    pub group: u32,
    /// The number of names.
    pub links: u64,
    /// The file system or subvolume.
    pub device: u64,
    /// The inode number.
    pub inode: u64,
    /// When the content was modified.
    pub modified: (i64, i64),
    /// When content or metadata changed. Programs cannot set this time.
    pub changed: (i64, i64),
    /// When it was created, in Unix nanoseconds, if the file system records that.
    pub created_ns: Option<i64>,
    /// Whether something is mounted here. Older kernels do not say; `device` then tells, except for bind mounts.
    pub mounted: bool,
}

impl Meta {
    /// The metadata of a name in a directory, or of the open file itself if the name is empty.
    pub(super) fn at(fd: impl AsFd, name: &[u8]) -> io::Result<Meta> {
        let flags = AtFlags::SYMLINK_NOFOLLOW | AtFlags::EMPTY_PATH;
        let about = match statx(&fd, name, flags, StatxFlags::BASIC_STATS | StatxFlags::BTIME) {
            Err(Errno::NOSYS) => return Meta::without_statx(fd.as_fd(), name),
            about => about?,
        };
        let has_created =
            about.stx_mask & StatxFlags::BTIME.bits() != 0 && about.stx_btime.tv_sec != 0;
        Ok(Meta {
            kind: file_type(about.stx_mode.into()),
            bytes: about.stx_size,
            allocated: about.stx_blocks.saturating_mul(512),
            mode: u32::from(about.stx_mode) & 0o7777,
            user: about.stx_uid,
            group: about.stx_gid,
            links: about.stx_nlink.into(),
            device: makedev(about.stx_dev_major, about.stx_dev_minor),
            inode: about.stx_ino,
            modified: (about.stx_mtime.tv_sec, about.stx_mtime.tv_nsec.into()),
            changed: (about.stx_ctime.tv_sec, about.stx_ctime.tv_nsec.into()),
            created_ns: has_created
                .then(|| nanoseconds((about.stx_btime.tv_sec, about.stx_btime.tv_nsec.into()))),
            mounted: about.stx_attributes.contains(StatxAttributes::MOUNT_ROOT),
        })
    }

    /// For kernels before 4.11.
    fn without_statx(fd: BorrowedFd, name: &[u8]) -> io::Result<Meta> {
        let opened = if name.is_empty() {
            fd.try_clone_to_owned()?
        } else {
            openat(fd, name, OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC, Mode::empty())?
        };
        let about = std::fs::File::from(opened).metadata()?;
        Ok(Meta {
            kind: file_type(about.mode()),
            bytes: about.len(),
            allocated: about.blocks().saturating_mul(512),
            mode: about.mode() & 0o7777,
            user: about.uid(),
            group: about.gid(),
            links: about.nlink(),
            device: about.dev(),
            inode: about.ino(),
            modified: (about.mtime(), about.mtime_nsec()),
            changed: (about.ctime(), about.ctime_nsec()),
            created_ns: None,
            mounted: false,
        })
    }

    /// Whether this is a directory.
    pub fn is_dir(&self) -> bool {
        self.kind == FileType::Directory
    }

    /// Whether the owner may run the file.
    pub fn is_executable(&self) -> bool {
        self.mode & 0o100 != 0
    }

    /// When the content was modified, Unix nanoseconds.
    pub fn modified_ns(&self) -> i64 {
        nanoseconds(self.modified)
    }

    /// When content or metadata changed, Unix nanoseconds.
    pub fn changed_ns(&self) -> i64 {
        nanoseconds(self.changed)
    }
}

fn nanoseconds((seconds, nanoseconds): (i64, i64)) -> i64 {
    seconds.saturating_mul(1_000_000_000).saturating_add(nanoseconds)
}

fn file_type(mode: u32) -> FileType {
    match rustix::fs::FileType::from_raw_mode(mode) {
        rustix::fs::FileType::RegularFile => FileType::File,
        rustix::fs::FileType::Directory => FileType::Directory,
        rustix::fs::FileType::Symlink => FileType::Link,
        _ => FileType::Special,
    }
}
