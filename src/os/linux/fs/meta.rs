//! Reads metadata with `statx`, which also has 64-bit times on 32-bit processors.

use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use rustix::fs::{AtFlags, CWD, Mode, OFlags, StatxAttributes, StatxFlags, makedev, openat, statx};
use rustix::io::Errno;

use crate::meta::nanoseconds;
use crate::unix::fs::file_type;
use crate::{Meta, path_bytes};

pub(crate) fn at(dir: &File, name: &[u8]) -> io::Result<Meta> {
    read(dir.as_fd(), name, AtFlags::SYMLINK_NOFOLLOW)
}

pub(crate) fn of_file(file: &File) -> io::Result<Meta> {
    read(file.as_fd(), b"", AtFlags::EMPTY_PATH)
}

pub(crate) fn of_path(path: &Path, follow: bool) -> io::Result<Meta> {
    read(CWD, path_bytes(path), if follow { AtFlags::empty() } else { AtFlags::SYMLINK_NOFOLLOW })
}

fn read(fd: BorrowedFd, name: &[u8], flags: AtFlags) -> io::Result<Meta> {
    let about = match statx(fd, name, flags, StatxFlags::BASIC_STATS | StatxFlags::BTIME) {
        Err(Errno::NOSYS) => return without_statx(fd, name, flags),
        about => about?,
    };
    let has_created = about.stx_mask & StatxFlags::BTIME.bits() != 0 && about.stx_btime.tv_sec != 0;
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
fn without_statx(fd: BorrowedFd, name: &[u8], flags: AtFlags) -> io::Result<Meta> {
    let opened = if flags.contains(AtFlags::EMPTY_PATH) {
        fd.try_clone_to_owned()?
    } else {
        let mut how = OFlags::PATH | OFlags::CLOEXEC;
        how.set(OFlags::NOFOLLOW, flags.contains(AtFlags::SYMLINK_NOFOLLOW));
        openat(fd, name, how, Mode::empty())?
    };
    let about = File::from(opened).metadata()?;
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
