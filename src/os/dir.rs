//! An open directory, and the operations on the names in it.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::Path;

use rustix::fs::{AtFlags, CWD, Mode, OFlags, RenameFlags, Timespec, Timestamps};
use rustix::io::Errno;

use super::access::{Access, SHARED_WITH_GROUP, mode_below, restore_group_access};
use super::space::{Space, space_of};
use super::sync::{Disk, sync_dir};
use super::{Faults, File, FileType, Meta, Op};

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

/// What can be expected of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// A local one with Unix semantics.
    Native,
    /// FUSE or a network disk. Not all changes cause notifications.
    Remote,
    /// Another local one, such as FAT.
    Foreign,
}

/// An open directory. It keeps its file system busy, so it should not be held for long.
#[derive(Debug)]
pub struct Dir {
    fd: fs::File,
    faults: Faults,
}

const DIRECTORY: OFlags = OFlags::RDONLY.union(OFlags::DIRECTORY).union(OFlags::CLOEXEC);
/// If a pipe has replaced a file, opening it without `NONBLOCK` would wait forever.
const FILE: OFlags = OFlags::NOFOLLOW.union(OFlags::CLOEXEC).union(OFlags::NONBLOCK);

impl Dir {
    /// Opens a directory that the user has named. This is the only operation that follows symbolic links.
    pub fn open(path: &Path, faults: &Faults) -> io::Result<Dir> {
        faults.check(Op::Open)?;
        Ok(Dir {
            fd: rustix::fs::openat(CWD, path, DIRECTORY, Mode::empty())?.into(),
            faults: faults.clone(),
        })
    }

    /// Checks that `name` is a single name, and that the operation is not to fail.
    fn check(&self, op: Op, name: &[u8]) -> io::Result<()> {
        if matches!(name, b"" | b"." | b"..") || name.contains(&b'/') {
            return Err(io::Error::new(ErrorKind::InvalidInput, "not a file name"));
        }
        self.faults.check(op)
    }

    /// Opens a subdirectory.
    pub fn child(&self, name: &[u8]) -> io::Result<Dir> {
        self.check(Op::Open, name)?;
        let fd = rustix::fs::openat(&self.fd, name, DIRECTORY | OFlags::NOFOLLOW, Mode::empty())?;
        Ok(Dir { fd: fd.into(), faults: self.faults.clone() })
    }

    /// Creates a subdirectory. It is for the owner alone if `private`, and otherwise as this directory allows.
    pub fn make_dir(&self, name: &[u8], private: bool) -> io::Result<()> {
        self.check(Op::Create, name)?;
        let mode = if private { Mode::RWXU } else { mode_below(&self.fd, 0o777) };
        rustix::fs::mkdirat(&self.fd, name, mode)?;
        if mode == Mode::from_raw_mode(SHARED_WITH_GROUP) {
            restore_group_access(&self.child(name)?.fd)?;
        }
        Ok(())
    }

    /// Opens a subdirectory, which is created if it is missing.
    pub fn child_or_new(&self, name: &[u8], private: bool) -> io::Result<Dir> {
        match self.child(name) {
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            opened => return opened,
        }
        match self.make_dir(name, private) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
            _ => self.child(name),
        }
    }

    /// The names in this directory.
    pub fn list(&self) -> io::Result<Vec<Vec<u8>>> {
        self.list_at_most(usize::MAX)
    }

    /// Whether there is nothing in this directory.
    pub fn is_empty(&self) -> io::Result<bool> {
        Ok(self.list_at_most(1)?.is_empty())
    }

    fn list_at_most(&self, most: usize) -> io::Result<Vec<Vec<u8>>> {
        self.faults.check(Op::List)?;
        let names = rustix::fs::Dir::read_from(&self.fd)?
            .map(|entry| Ok(entry?.file_name().to_bytes().to_vec()));
        names
            .filter(|name: &io::Result<Vec<u8>>| !matches!(name.as_deref(), Ok(b"." | b"..")))
            .take(most)
            .collect()
    }

    /// The metadata of this directory.
    pub fn meta(&self) -> io::Result<Meta> {
        self.faults.check(Op::Stat)?;
        Meta::at(&self.fd, b"")
    }

    /// The metadata of a name in it.
    pub fn stat(&self, name: &[u8]) -> io::Result<Meta> {
        self.check(Op::Stat, name)?;
        Meta::at(&self.fd, name)
    }

    /// Opens a regular file for reading.
    pub fn open_file(&self, name: &[u8]) -> io::Result<File> {
        self.open_regular(name, OFlags::RDONLY)
    }

    /// Opens a regular file for reading and writing.
    pub fn open_writable(&self, name: &[u8]) -> io::Result<File> {
        self.open_regular(name, OFlags::RDWR)
    }

    fn open_regular(&self, name: &[u8], access: OFlags) -> io::Result<File> {
        self.check(Op::Open, name)?;
        let fd = rustix::fs::openat(&self.fd, name, FILE | access, Mode::empty())?;
        if Meta::at(&fd, b"")?.kind != FileType::File {
            return Err(io::Error::new(ErrorKind::InvalidInput, "it is not a regular file"));
        }
        Ok(File::new(fd.into(), self.faults.clone()))
    }

    /// Creates a file that only its owner can read. The name must be free.
    pub fn create_file(&self, name: &[u8]) -> io::Result<File> {
        self.check(Op::Create, name)?;
        let flags = FILE | OFlags::RDWR | OFlags::CREATE | OFlags::EXCL;
        let fd = rustix::fs::openat(&self.fd, name, flags, Mode::RUSR | Mode::WUSR)?;
        Ok(File::new(fd.into(), self.faults.clone()))
    }

    /// The target of a symbolic link.
    pub fn read_link(&self, name: &[u8]) -> io::Result<Vec<u8>> {
        self.check(Op::Read, name)?;
        Ok(rustix::fs::readlinkat(&self.fd, name, Vec::new())?.into_bytes())
    }

    /// Creates a symbolic link.
    pub fn make_link(&self, name: &[u8], target: &[u8]) -> io::Result<()> {
        self.check(Op::Create, name)?;
        Ok(rustix::fs::symlinkat(target, &self.fd, name)?)
    }

    /// Removes a file or link.
    pub fn remove_file(&self, name: &[u8]) -> io::Result<()> {
        self.check(Op::Remove, name)?;
        Ok(rustix::fs::unlinkat(&self.fd, name, AtFlags::empty())?)
    }

    /// Removes a directory if it is empty. Returns whether it was.
    pub fn remove_dir(&self, name: &[u8]) -> io::Result<bool> {
        self.check(Op::Remove, name)?;
        match rustix::fs::unlinkat(&self.fd, name, AtFlags::REMOVEDIR) {
            // `BUSY`: it is a mount point.
            Err(Errno::NOTEMPTY | Errno::EXIST | Errno::BUSY) => Ok(false),
            removed => Ok(removed.map(|()| true)?),
        }
    }

    /// Moves a name to another directory. Fails if the new name is taken, also on disks that only know the plain rename.
    pub fn rename(&self, name: &[u8], to: &Dir, new_name: &[u8]) -> io::Result<()> {
        self.check(Op::Rename, name)?;
        to.check(Op::Rename, new_name)?;
        match rustix::fs::renameat_with(&self.fd, name, &to.fd, new_name, RenameFlags::NOREPLACE) {
            Err(error) if is_unknown(error) => {}
            renamed => return Ok(renamed?),
        }
        // Creating a hard link also fails if the name exists.
        match rustix::fs::linkat(&self.fd, name, &to.fd, new_name, AtFlags::empty()) {
            Ok(()) => return Ok(rustix::fs::unlinkat(&self.fd, name, AtFlags::empty())?),
            Err(error @ Errno::EXIST) => return Err(error.into()),
            // It is a directory, or the disk has no hard links either.
            Err(_) => {}
        }
        match rustix::fs::statat(&to.fd, new_name, AtFlags::SYMLINK_NOFOLLOW) {
            Ok(_) => Err(Errno::EXIST.into()),
            // This rename can only overwrite a file that was created after the check.
            Err(Errno::NOENT) => Ok(rustix::fs::renameat(&self.fd, name, &to.fd, new_name)?),
            Err(error) => Err(error.into()),
        }
    }

    /// Swaps two names in one step. Returns false if the file system cannot do that.
    pub fn exchange(&self, name: &[u8], other: &Dir, other_name: &[u8]) -> io::Result<bool> {
        self.check(Op::Rename, name)?;
        other.check(Op::Rename, other_name)?;
        match rustix::fs::renameat_with(
            &self.fd,
            name,
            &other.fd,
            other_name,
            RenameFlags::EXCHANGE,
        ) {
            Err(error) if is_unknown(error) => Ok(false),
            exchanged => Ok(exchanged.map(|()| true)?),
        }
    }

    /// Sets the date of a file or link. Returns false if the disk does not allow that.
    pub fn set_modified(&self, name: &[u8], modified_ns: i64) -> io::Result<bool> {
        self.check(Op::Attributes, name)?;
        let time = Timespec {
            tv_sec: modified_ns.div_euclid(1_000_000_000),
            tv_nsec: modified_ns.rem_euclid(1_000_000_000),
        };
        // Some FUSE file systems ignore the call unless it sets both times.
        let times = Timestamps { last_access: time, last_modification: time };
        match rustix::fs::utimensat(&self.fd, name, &times, AtFlags::SYMLINK_NOFOLLOW)
            .map_err(io::Error::from)
        {
            Err(error) if super::is_refused(&error) => Ok(false),
            set => set.map(|()| true),
        }
    }

    /// The permissions of a new file in this directory.
    pub fn access_for_new(&self) -> io::Result<Access> {
        self.faults.check(Op::Stat)?;
        Access::below(&self.fd)
    }

    /// Syncs the names in this directory.
    pub fn sync(&self) -> io::Result<()> {
        self.faults.check(Op::Sync)?;
        sync_dir(&self.fd)
    }

    /// Syncs the whole file system. Returns false, and does nothing, if that would not report lost writes.
    pub fn sync_file_system(&self) -> io::Result<bool> {
        self.faults.check(Op::Sync)?;
        Disk::of_open(&self.fd).map_or(Ok(false), |disk| disk.sync().map(|()| true))
    }

    /// The size and free space of the file system.
    pub fn space(&self) -> io::Result<Space> {
        self.faults.check(Op::Stat)?;
        Ok(space_of(&rustix::fs::fstatvfs(&self.fd)?))
    }

    /// How many more files the file system can hold. Some, such as Btrfs, always say 0.
    pub fn free_inodes(&self) -> io::Result<u64> {
        self.faults.check(Op::Stat)?;
        Ok(rustix::fs::fstatvfs(&self.fd)?.f_ffree)
    }

    /// The kind of file system.
    pub fn file_system(&self) -> io::Result<FileSystem> {
        self.faults.check(Op::Stat)?;
        // The field is signed on some platforms; only its low 32 bits are used.
        let magic = rustix::fs::fstatfs(&self.fd)?.f_type as u32;
        Ok(match magic {
            _ if NATIVE.contains(&magic) => FileSystem::Native,
            _ if REMOTE.contains(&magic) => FileSystem::Remote,
            _ => FileSystem::Foreign,
        })
    }
}

/// Whether the error means that the disk only knows the plain rename.
fn is_unknown(error: Errno) -> bool {
    matches!(error, Errno::INVAL | Errno::NOSYS | Errno::NOTSUP)
}
