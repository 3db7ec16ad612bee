//! Recognises file systems by their magic numbers.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;

use crate::FileSystem;

/// Local file systems with stable inode numbers, permissions and case-sensitive names: ext2 to ext4, XFS, Btrfs, F2FS,
/// tmpfs, ZFS, bcachefs, overlay.
const NATIVE: [u32; 8] = [
    0xef53,
    0x5846_5342,
    0x9123_683e,
    0xf2f5_2010,
    0x0102_1994,
    0x2fc1_2fc1,
    0xca45_1a4e,
    0x794c_7630,
];
/// File systems that others can change without a notification here: FUSE, NFS, SMB in three versions, 9P, Ceph, AFS,
/// VirtualBox, GFS2, OCFS2, Lustre.
const REMOTE: [u32; 12] = [
    0x6573_5546,
    0x6969,
    0x517b,
    0xff53_4d42,
    0xfe53_4d42,
    0x0102_1997,
    0x00c3_6400,
    0x6b41_4653,
    0x786f_4256,
    0x0116_1970,
    0x7461_636f,
    0x0bd0_0bd0,
];

pub(super) fn magic(dir: &File) -> io::Result<u32> {
    // The field is signed on some platforms; only its low 32 bits are used.
    Ok(rustix::fs::fstatfs(dir)?.f_type as u32)
}

pub(crate) fn file_system(dir: &File) -> io::Result<FileSystem> {
    Ok(match magic(dir)? {
        magic if NATIVE.contains(&magic) => FileSystem::Native,
        magic if REMOTE.contains(&magic) => FileSystem::Remote,
        _ => FileSystem::Foreign,
    })
}

/// The type of the directory's mount. Without `/proc`, it is the magic number.
pub(crate) fn type_name(dir: &File) -> io::Result<String> {
    let of_mount = || {
        let about =
            std::fs::read_to_string(format!("/proc/self/fdinfo/{}", dir.as_raw_fd())).ok()?;
        let id = about.lines().find_map(|line| line.strip_prefix("mnt_id:"))?.trim();
        let mounts = std::fs::read_to_string("/proc/self/mountinfo").ok()?;
        let mount = mounts.lines().find(|line| line.split(' ').next() == Some(id))?;
        Some(mount.split_once(" - ")?.1.split(' ').next()?.to_owned())
    };
    of_mount().map_or_else(|| Ok(format!("type {:#x}", magic(dir)?)), Ok)
}
