//! An open regular file.

use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;

use rustix::fs::{Advice, SeekFrom, fadvise, ioctl_ficlone, seek};
use rustix::io::Errno;

use super::access::Access;
use super::sync::{drop_cached, sync_data};
use super::{Faults, Meta, Op};

/// Bytes that are copied at once. A block of zeros of this size stays a hole.
const COPY_BYTES: usize = 128 << 10;

/// An open regular file.
#[derive(Debug)]
pub struct File {
    fd: fs::File,
    faults: Faults,
}

impl File {
    pub(super) fn new(fd: fs::File, faults: Faults) -> File {
        File { fd, faults }
    }

    /// Its metadata.
    pub fn meta(&self) -> io::Result<Meta> {
        self.faults.check(Op::Stat)?;
        Meta::at(&self.fd, b"")
    }

    /// Fills the buffer from this offset on.
    pub fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.faults.check(Op::Read)?;
        self.fd.read_exact_at(buffer, offset)
    }

    /// Reads a file that was just opened, up to `most` bytes.
    pub fn read_at_most(&self, most: usize) -> io::Result<Vec<u8>> {
        self.faults.check(Op::Read)?;
        let mut bytes = Vec::new();
        (&self.fd).take(most as u64).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Writes all bytes at this offset.
    pub fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.faults.check(Op::Write)?;
        self.fd.write_all_at(bytes, offset)
    }

    /// Cuts or extends the file.
    pub fn set_len(&self, bytes: u64) -> io::Result<()> {
        self.faults.check(Op::Write)?;
        self.fd.set_len(bytes)
    }

    /// Whether a range is certainly a hole.
    pub fn is_hole(&self, start: u64, end: u64) -> bool {
        match seek(&self.fd, SeekFrom::Data(start)) {
            Ok(data) => data >= end,
            // `NXIO`: there is only a hole from here to the end. Other errors: the disk cannot tell where holes are.
            Err(error) => error == Errno::NXIO,
        }
    }

    /// Copies this file into an empty one, and syncs the copy. Holes stay holes.
    pub fn copy_to(&self, copy: &File) -> io::Result<()> {
        let bytes = self.meta()?.bytes;
        let mut buffer = vec![0; COPY_BYTES];
        for offset in (0..bytes).step_by(COPY_BYTES) {
            let block = &mut buffer
                [..usize::try_from(bytes - offset).map_or(COPY_BYTES, |rest| rest.min(COPY_BYTES))];
            if self.is_hole(offset, offset + block.len() as u64) {
                continue;
            }
            self.read_at(block, offset)?;
            if block.iter().any(|byte| *byte != 0) {
                copy.write_at(block, offset)?;
            }
        }
        copy.set_len(bytes)?;
        copy.sync()
    }

    /// Lets an empty file share the disk blocks of this one, until either is written to. Returns false if the file system
    /// cannot do that; the copy then stays empty.
    pub fn reflink_to(&self, copy: &File) -> io::Result<bool> {
        self.faults.check(Op::Write)?;
        match ioctl_ficlone(&copy.fd, &self.fd) {
            Ok(()) => Ok(true),
            // A failure may come after some blocks were shared.
            Err(_) => copy.fd.set_len(0).map(|()| false),
        }
    }

    /// Starts to write cached changes to the disk, without waiting for that. Only [`File::sync`] reports write errors.
    pub fn begin_write_back(&self) {
        // Linux starts to write dirty pages when it is told that they are not needed.
        if let Err(error) = fadvise(&self.fd, 0, None, Advice::DontNeed) {
            log::debug!("a file will be written when it is synced: {error}");
        }
    }

    /// Syncs the content. After an error, reads return what is on the disk.
    pub fn sync(&self) -> io::Result<()> {
        self.faults.check(Op::Sync)?;
        sync_data(&self.fd)
    }

    /// Makes reads return what is on the disk, after a sync of the whole file system has failed.
    pub fn drop_cached(&self) {
        drop_cached(&self.fd);
    }

    /// Its owner, group and permissions.
    pub fn access(&self) -> io::Result<Access> {
        self.faults.check(Op::Stat)?;
        Access::of(&self.fd)
    }

    /// Gives the file the group of `access`, and its owner if possible. Returns whether it has that group now.
    pub fn take_group(&self, access: &Access) -> io::Result<bool> {
        self.faults.check(Op::Attributes)?;
        access.give_group(&self.fd)
    }

    /// Gives the file these permissions, as far as the disk keeps any.
    pub fn set_access(&self, access: &Access, executable: bool) -> io::Result<()> {
        self.faults.check(Op::Attributes)?;
        access.give(&self.fd, executable)
    }

    /// Changes only whether the file may be run, as far as the disk keeps that.
    pub fn set_executable(&self, executable: bool) -> io::Result<()> {
        self.faults.check(Op::Attributes)?;
        super::access::set_executable(&self.fd, executable)
    }
}
