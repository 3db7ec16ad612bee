//! An open directory, and the operations on the names in it.
//!
//! They work on single names and never follow a symbolic link, so no path can lead out of the directory that was opened
//! first. Each operation asks [`Faults`] first, so tests can make any of them fail.

use std::borrow::Cow;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, ErrorKind};
use std::path::Path;

use crate::access::Access;
use crate::inode::{Extended, Inode, Special};
use crate::space::Space;
use crate::sync::{Batch, Disk, sync_dir};
use crate::sys::fs::{access, dir as sys, inode, meta, volume};
use crate::{Call, Faults, File, Meta, Op, Open, Quirk, is_refused, name, unless_gone};

/// What can be expected of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileSystem {
    /// A local one with stable file ids and all [`crate::CAPABILITIES`] of its operating system.
    Native,
    /// FUSE or a network disk. Not all changes cause notifications.
    Remote,
    /// Another local one, such as FAT.
    Foreign,
}

/// An open directory. It keeps its file system busy, so it should not be held for long.
#[derive(Debug)]
pub struct Dir {
    handle: fs::File,
    faults: Faults,
}

/// The name for an operation, which counts as under way while this lives.
#[derive(derive_more::Deref)]
struct Operand<'a> {
    #[deref(forward)]
    name: Cow<'a, [u8]>,
    _call: Option<Call<'a>>,
}

impl From<Dir> for File {
    /// For setting the attributes of a directory.
    fn from(dir: Dir) -> File {
        File::new(dir.handle, dir.faults)
    }
}

impl Dir {
    /// Opens a directory that the user has named. This is the only operation that follows symbolic links.
    pub fn open(path: &Path, faults: &Faults) -> io::Result<Dir> {
        let _call = faults.begin(Op::Open)?;
        Ok(Dir { handle: sys::open(path, true)?, faults: faults.clone() })
    }

    /// Opens a directory whose path does not end in a symbolic link.
    pub fn open_no_follow(path: &Path) -> io::Result<Dir> {
        Ok(Dir { handle: sys::open(path, false)?, faults: Faults::default() })
    }

    /// Creates a directory with the permissions of [`Dir::make_plain_dir`].
    pub fn create(path: &Path) -> io::Result<()> {
        sys::create(path)
    }

    /// Checks a name that is looked up. No file has a name that this system cannot hold.
    fn check_existing<'a>(&'a self, op: Op, name: &'a [u8]) -> io::Result<Operand<'a>> {
        match name::check(name) {
            Err(why) if name::is_single(name) => Err(io::Error::new(ErrorKind::NotFound, why)),
            _ => self.check_new(op, name),
        }
    }

    /// Checks a name that is created, and that the operation is not to fail. Returns the name to use.
    fn check_new<'a>(&'a self, op: Op, name: &'a [u8]) -> io::Result<Operand<'a>> {
        if !name::is_single(name) {
            return Err(io::Error::new(ErrorKind::InvalidInput, "not a file name"));
        }
        name::check(name)?;
        let _call = self.faults.begin(op)?;
        if self.faults.has(Quirk::IgnoresCase) && meta::at(&self.handle, name).is_err() {
            let listed = sys::list(&self.handle, usize::MAX)?;
            if let Some(twin) = listed.into_iter().find(|other| other.eq_ignore_ascii_case(name)) {
                return Ok(Operand { name: twin.into(), _call });
            }
        }
        Ok(Operand { name: name.into(), _call })
    }

    fn faults_at(&self, name: &[u8]) -> io::Result<Faults> {
        let mut faults = self.faults.clone();
        if faults.has(Quirk::IdsFollowNames) {
            let place = (Meta::of_file(&self.handle)?.id(), name);
            faults.location = BuildHasherDefault::<DefaultHasher>::new().hash_one(place);
        }
        Ok(faults)
    }

    /// A second handle of this directory.
    pub fn reopen(&self) -> io::Result<Dir> {
        Ok(Dir { handle: self.handle.try_clone()?, faults: self.faults.clone() })
    }

    pub fn child(&self, name: &[u8]) -> io::Result<Dir> {
        let name = &*self.check_existing(Op::Open, name)?;
        Ok(Dir { handle: sys::child(&self.handle, name)?, faults: self.faults.clone() })
    }

    /// Creates a subdirectory. It is for the owner alone if `private`, and otherwise as this directory allows.
    pub fn make_dir(&self, name: &[u8], private: bool) -> io::Result<()> {
        let name = &*self.check_new(Op::Create, name)?;
        sys::make_dir(&self.handle, name, private)
    }

    /// Creates a subdirectory as this directory and the umask allow.
    pub fn make_plain_dir(&self, name: &[u8]) -> io::Result<()> {
        let name = &*self.check_new(Op::Create, name)?;
        sys::make_plain_dir(&self.handle, name)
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

    pub fn list(&self) -> io::Result<Vec<Vec<u8>>> {
        self.list_at_most(usize::MAX)
    }

    pub fn is_empty(&self) -> io::Result<bool> {
        Ok(self.list_at_most(1)?.is_empty())
    }

    /// Some of the names, without reading a large directory to its end.
    pub fn list_at_most(&self, most: usize) -> io::Result<Vec<Vec<u8>>> {
        let _call = self.faults.begin(Op::List)?;
        sys::list(&self.handle, most)
    }

    pub fn meta(&self) -> io::Result<Meta> {
        let _call = self.faults.begin(Op::Stat)?;
        Meta::of_file(&self.handle).map(|meta| self.faults.distort(meta))
    }

    pub fn stat(&self, name: &[u8]) -> io::Result<Meta> {
        let name = &*self.check_existing(Op::Stat, name)?;
        Ok(self.faults_at(name)?.distort(meta::at(&self.handle, name)?))
    }

    /// Opens a regular file for reading.
    pub fn open_file(&self, name: &[u8]) -> io::Result<File> {
        self.open_as(name, Open::Read)
    }

    /// Opens a regular file for reading and writing.
    pub fn open_writable(&self, name: &[u8]) -> io::Result<File> {
        self.open_as(name, Open::Write)
    }

    /// Opens or creates a regular file. A new one gets the permissions that this directory and the umask allow.
    pub fn open_as(&self, name: &[u8], how: Open) -> io::Result<File> {
        let name = &*if how.creates() {
            self.check_new(Op::Create, name)?
        } else {
            self.check_existing(Op::Open, name)?
        };
        File::regular(sys::open_file(&self.handle, name, how)?, self.faults_at(name)?)
    }

    /// Creates a file that only its owner can read. The name must be free.
    pub fn create_file(&self, name: &[u8]) -> io::Result<File> {
        let name = &*self.check_new(Op::Create, name)?;
        Ok(File::new(sys::create_private(&self.handle, name)?, self.faults_at(name)?))
    }

    pub fn read_link(&self, name: &[u8]) -> io::Result<Vec<u8>> {
        let name = &*self.check_existing(Op::Read, name)?;
        sys::read_link(&self.handle, name)
    }

    pub fn make_link(&self, name: &[u8], target: &[u8]) -> io::Result<()> {
        let name = &*self.check_new(Op::Create, name)?;
        sys::make_link(&self.handle, name, target)
    }

    /// Gives a file or link a further name, which must be free.
    pub fn make_hard_link(&self, name: &[u8], to: &Dir, new_name: &[u8]) -> io::Result<()> {
        let name = &*self.check_existing(Op::Open, name)?;
        let new_name = &*to.check_new(Op::Create, new_name)?;
        inode::make_hard_link(&self.handle, name, &to.handle, new_name)
    }

    /// Creates a pipe or device node that only its owner can use.
    pub fn make_special(&self, name: &[u8], special: Special) -> io::Result<()> {
        let name = &*self.check_new(Op::Create, name)?;
        inode::make_special(&self.handle, name, special)
    }

    /// None unless the name is that of a pipe or device node.
    pub fn special(&self, name: &[u8]) -> io::Result<Option<Special>> {
        let name = &*self.check_existing(Op::Stat, name)?;
        inode::special(&self.handle, name)
    }

    /// The extended attributes of a name. This is faster than [`Inode::extended`].
    pub fn extended(&self, name: &[u8]) -> io::Result<Extended> {
        let name = &*self.check_existing(Op::Stat, name)?;
        inode::extended_at(&self.handle, name)
    }

    pub fn inode(&self, name: &[u8]) -> io::Result<Inode> {
        let name = &*self.check_existing(Op::Attributes, name)?;
        inode::open(&self.handle, name).map(Inode)
    }

    pub fn own_inode(&self) -> io::Result<Inode> {
        self.handle.try_clone().map(Inode)
    }

    /// Fails with [`ErrorKind::ResourceBusy`] if the system enforces locks, and another program has locked a file or is
    /// writing to it.
    pub fn check_unlocked(&self, name: &[u8]) -> io::Result<()> {
        name::check(name)?;
        sys::check_unlocked(&self.handle, name)
    }

    pub fn remove_file(&self, name: &[u8]) -> io::Result<()> {
        let name = &*self.check_existing(Op::Remove, name)?;
        sys::remove_file(&self.handle, name)
    }

    /// Removes a directory if it is empty. Returns whether it was.
    pub fn remove_dir(&self, name: &[u8]) -> io::Result<bool> {
        let name = &*self.check_existing(Op::Remove, name)?;
        sys::remove_dir(&self.handle, name)
    }

    fn check_same_disk(&self, other: &Dir) -> io::Result<()> {
        if self.faults.has(Quirk::SeparateDisks) && self.meta()?.id() != other.meta()?.id() {
            return Err(io::ErrorKind::CrossesDevices.into());
        }
        Ok(())
    }

    /// Moves a name to another directory. Fails if the new name is taken, also on disks that only know the plain rename.
    pub fn rename(&self, name: &[u8], to: &Dir, new_name: &[u8]) -> io::Result<()> {
        let name = &*self.check_existing(Op::Rename, name)?;
        let new_name = &*to.check_new(Op::Rename, new_name)?;
        self.check_same_disk(to)?;
        if self.faults.has(Quirk::RenameReplaces) {
            unless_gone(to.remove_file(new_name))?;
        }
        sys::rename(&self.handle, name, &to.handle, new_name)
    }

    /// Swaps two names in one step. Returns false if the file system cannot do that.
    pub fn exchange(&self, name: &[u8], other: &Dir, other_name: &[u8]) -> io::Result<bool> {
        let name = &*self.check_existing(Op::Rename, name)?;
        let other_name = &*other.check_existing(Op::Rename, other_name)?;
        self.check_same_disk(other)?;
        Ok(!self.faults.has(Quirk::NoExchange)
            && sys::exchange(&self.handle, name, &other.handle, other_name)?)
    }

    /// Sets the date of a file or link. Returns false if the disk does not allow that.
    pub fn set_modified(&self, name: &[u8], modified_ns: i64) -> io::Result<bool> {
        let name = &*self.check_existing(Op::Attributes, name)?;
        match sys::set_modified(&self.handle, name, modified_ns) {
            Err(error) if is_refused(&error) => Ok(false),
            set => set.map(|()| true),
        }
    }

    /// The permissions of a new file in this directory.
    pub fn access_for_new(&self) -> io::Result<Access> {
        let _call = self.faults.begin(Op::Stat)?;
        access::Access::below(&self.handle).map(Access)
    }

    /// Syncs the names in this directory.
    pub fn sync(&self) -> io::Result<()> {
        let _call = self.faults.begin(Op::Sync)?;
        sync_dir(&self.handle)
    }

    /// As [`Dir::sync`], as part of a batch.
    pub fn sync_in(&self, batch: &mut Batch) -> io::Result<()> {
        let _call = self.faults.begin(Op::Sync)?;
        batch.add(&self.handle, sync_dir)
    }

    /// Syncs the whole file system. Returns false, and does nothing, if that would not report lost writes.
    pub fn sync_file_system(&self) -> io::Result<bool> {
        let _call = self.faults.begin(Op::Sync)?;
        Disk::of_open(&self.handle).map_or(Ok(false), |disk| disk.sync().map(|()| true))
    }

    /// The size and free space of the file system.
    pub fn space(&self) -> io::Result<Space> {
        let _call = self.faults.begin(Op::Stat)?;
        volume::space(&self.handle)
    }

    /// How many more files the file system can hold. Some, such as Btrfs and NTFS, always say 0.
    pub fn free_inodes(&self) -> io::Result<u64> {
        let _call = self.faults.begin(Op::Stat)?;
        volume::free_inodes(&self.handle)
    }

    /// What the system calls the type of file system, for people to read.
    pub fn file_system_name(&self) -> io::Result<String> {
        let _call = self.faults.begin(Op::Stat)?;
        volume::type_name(&self.handle)
    }

    pub fn file_system(&self) -> io::Result<FileSystem> {
        let _call = self.faults.begin(Op::Stat)?;
        self.faults.file_system().map_or_else(|| volume::file_system(&self.handle), Ok)
    }
}
