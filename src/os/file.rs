//! An open regular file.

use std::fs;
use std::io::{self, Read};
use std::path::Path;

use crate::access::Access;
use crate::error::not_regular;
use crate::sync::{Batch, drop_cached, sync_data};
use crate::sys::fs::{access, cache, dir, file as sys};
use crate::{Faults, Meta, Op, Quirk};

/// Bytes that are copied at once. A block of zeros of this size stays a hole.
const COPY_BYTES: usize = 128 << 10;
/// The usual unit of disk space.
const BLOCK_BYTES: usize = 4_096;

fn is_zeros(block: &[u8]) -> bool {
    *block == [0; BLOCK_BYTES][..block.len()]
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Open {
    Read,
    /// For reading and writing.
    Write,
    /// As `Write`. A missing file is created.
    Make,
    /// As `Make`, but the file must not exist.
    MakeNew,
}

impl Open {
    pub fn creates(self) -> bool {
        matches!(self, Open::Make | Open::MakeNew)
    }
}

/// An open regular file.
#[derive(Debug)]
pub struct File {
    fd: fs::File,
    faults: Faults,
}

impl From<fs::File> for File {
    fn from(file: fs::File) -> File {
        File::new(file, Faults::default())
    }
}

impl File {
    pub(crate) fn new(fd: fs::File, faults: Faults) -> File {
        File { fd, faults }
    }

    pub(crate) fn regular(fd: fs::File, faults: Faults) -> io::Result<File> {
        if Meta::of_file(&fd)?.is_file() { Ok(File { fd, faults }) } else { Err(not_regular()) }
    }

    /// As [`crate::Dir::open_as`], for a path. It may not end in a symbolic link.
    pub fn open(path: &Path, how: Open) -> io::Result<File> {
        File::regular(dir::open_path(path, how)?, Faults::default())
    }

    pub(crate) fn as_std(&self) -> &fs::File {
        &self.fd
    }

    pub fn meta(&self) -> io::Result<Meta> {
        let _call = self.faults.begin(Op::Stat)?;
        Meta::of_file(&self.fd).map(|meta| self.faults.distort(meta))
    }

    /// Fills the buffer from this offset on.
    pub fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        let _call = self.faults.begin(Op::Read)?;
        sys::read_at(&self.fd, buffer, offset)
    }

    /// Tells the system that a range will be read soon.
    pub fn read_ahead(&self, offset: u64, bytes: u64) {
        if let Err(error) = cache::read_ahead(&self.fd, offset, bytes) {
            log::trace!("a file is read without read-ahead: {error}");
        }
    }

    /// Reads a file that was just opened, up to `most` bytes.
    pub fn read_at_most(&self, most: usize) -> io::Result<Vec<u8>> {
        let _call = self.faults.begin(Op::Read)?;
        let mut bytes = Vec::new();
        (&self.fd).take(most as u64).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Writes all bytes at this offset.
    pub fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let _call = self.faults.begin(Op::Write)?;
        sys::write_at(&self.fd, bytes, offset)
    }

    /// Cuts the file, or extends it with a hole.
    pub fn set_len(&self, bytes: u64) -> io::Result<()> {
        let _call = self.faults.begin(Op::Write)?;
        sys::set_len(&self.fd, bytes)
    }

    /// Undoes what [`File::set_len`] has changed for the download, once the file is complete.
    pub fn seal(&self) {
        if let Err(error) = sys::seal(&self.fd) {
            log::debug!("a file stays marked as sparse: {error}");
        }
    }

    /// Whether a range is certainly a hole.
    pub fn is_hole(&self, start: u64, end: u64) -> bool {
        self.faults.has(Quirk::FalseHoles)
            || !self.faults.has(Quirk::NoHoles) && sys::is_hole(&self.fd, start, end)
    }

    /// Writes bytes, but leaves holes where whole blocks are zeros. `has_data`: whether the range may have data already.
    pub fn write_sparse(&self, bytes: &[u8], offset: u64, has_data: bool) -> io::Result<()> {
        let mut unwritten = 0;
        for (block, at) in bytes.chunks(BLOCK_BYTES).zip((0..).step_by(BLOCK_BYTES)) {
            let start = offset + at as u64;
            if is_zeros(block) && (!has_data || self.is_hole(start, start + block.len() as u64)) {
                if unwritten < at {
                    self.write_at(&bytes[unwritten..at], offset + unwritten as u64)?;
                }
                unwritten = at + block.len();
            }
        }
        match &bytes[unwritten..] {
            [] => Ok(()),
            rest => self.write_at(rest, offset + unwritten as u64),
        }
    }

    /// The disk space that these bytes take after [`File::write_sparse`].
    pub fn sparse_bytes(bytes: &[u8]) -> u64 {
        bytes.chunks(BLOCK_BYTES).filter(|block| !is_zeros(block)).map(<[u8]>::len).sum::<usize>()
            as u64
    }

    /// Copies this file into an empty one, and syncs the copy. Holes stay holes.
    pub fn copy_to(&self, copy: &File) -> io::Result<()> {
        self.copy_unsynced_to(copy)?;
        copy.sync()
    }

    /// As [`File::copy_to`], without the sync.
    pub fn copy_unsynced_to(&self, copy: &File) -> io::Result<()> {
        let bytes = self.meta()?.bytes;
        let mut buffer = vec![0; COPY_BYTES];
        for offset in (0..bytes).step_by(COPY_BYTES) {
            let block = &mut buffer
                [..usize::try_from(bytes - offset).map_or(COPY_BYTES, |rest| rest.min(COPY_BYTES))];
            if self.is_hole(offset, offset + block.len() as u64) {
                continue;
            }
            self.read_at(block, offset)?;
            copy.write_sparse(block, offset, false)?;
        }
        copy.set_len(bytes).map(|()| copy.seal())
    }

    /// Lets an empty file share the disk blocks of this one, until either is written to. Returns false if the file system
    /// cannot do that; the copy then stays empty.
    pub fn reflink_to(&self, copy: &File) -> io::Result<bool> {
        let _call = self.faults.begin(Op::Write)?;
        cache::reflink(&self.fd, &copy.fd)
    }

    /// Starts to write cached changes to the disk, without waiting for that. Only [`File::sync`] reports write errors.
    pub fn begin_write_back(&self) {
        if let Err(error) = cache::begin_write_back(&self.fd) {
            log::debug!("a file will be written when it is synced: {error}");
        }
    }

    /// Syncs the content. After an error, reads return what is on the disk.
    pub fn sync(&self) -> io::Result<()> {
        let _call = self.faults.begin(Op::Sync)?;
        sync_data(&self.fd)
    }

    /// As [`File::sync`], for a file that is open only for reading. Windows cannot do that, and does nothing.
    pub fn sync_read_only(&self) -> io::Result<()> {
        if cfg!(unix) { self.sync() } else { Ok(()) }
    }

    /// As [`File::sync`], as part of a batch.
    pub fn sync_in(&self, batch: &mut Batch) -> io::Result<()> {
        let _call = self.faults.begin(Op::Sync)?;
        batch.add(&self.fd, sync_data)
    }

    /// As [`File::sync`], while other threads may write. After an error, stop them and call [`File::drop_cached`].
    pub fn sync_concurrently(&self) -> io::Result<()> {
        let _call = self.faults.begin(Op::Sync)?;
        sys::sync_data(&self.fd)
    }

    /// Syncs the content and the metadata.
    pub fn sync_all(&self) -> io::Result<()> {
        let _call = self.faults.begin(Op::Sync)?;
        sys::sync_all(&self.fd)
    }

    /// Makes reads return what is on the disk, after a sync has failed.
    pub fn drop_cached(&self) {
        drop_cached(&self.fd);
    }

    /// The same for a file that is synced. It does not wait for the disk.
    pub fn drop_clean(&self) {
        cache::drop_clean(&self.fd);
    }

    /// Its owner, group and permissions, and the tags and comments in its extended attributes.
    pub fn access(&self) -> io::Result<Access> {
        let _call = self.faults.begin(Op::Stat)?;
        access::Access::of(&self.fd).map(Access)
    }

    /// Gives the file the group of `access`, and its owner if possible. Returns whether it has that group now.
    pub fn take_group(&self, access: &Access) -> io::Result<bool> {
        let _call = self.faults.begin(Op::Attributes)?;
        access.0.give_group(&self.fd)
    }

    /// Gives the file these permissions, as far as the disk keeps any.
    pub fn set_access(&self, access: &Access, executable: bool) -> io::Result<()> {
        let _call = self.faults.begin(Op::Attributes)?;
        access.0.give(&self.fd, executable)
    }

    /// Changes only whether the file may be run, as far as the disk keeps that.
    pub fn set_executable(&self, executable: bool) -> io::Result<()> {
        let _call = self.faults.begin(Op::Attributes)?;
        access::set_executable(&self.fd, executable)
    }

    /// Tries whether the disk stores the executable bit, and leaves it off. A refusal counts as no.
    pub fn keeps_executable(&self) -> bool {
        let keeps = |executable: bool| {
            self.set_executable(executable)
                .and_then(|()| self.meta())
                .is_ok_and(|meta| meta.is_executable() == executable)
        };
        keeps(true) & keeps(false)
    }

    /// Sets the permission bits. Windows only keeps whether the owner may write to a file.
    pub fn set_mode(&self, mode: u32) -> io::Result<()> {
        let _call = self.faults.begin(Op::Attributes)?;
        access::set_mode(&self.fd, mode)
    }

    /// Gives the file the owner and group of another one, on systems that have these in [`Meta`].
    pub fn set_owner(&self, like: &Meta) -> io::Result<()> {
        let _call = self.faults.begin(Op::Attributes)?;
        access::set_owner(&self.fd, like)
    }

    /// Sets the time of the last write, in Unix nanoseconds.
    pub fn set_modified(&self, modified_ns: i64) -> io::Result<()> {
        let _call = self.faults.begin(Op::Attributes)?;
        sys::set_modified(&self.fd, modified_ns)
    }

    /// Attaches a value to the file, as an extended attribute or an alternate data stream.
    pub fn set_attribute(&self, name: &str, value: &[u8]) -> io::Result<()> {
        let _call = self.faults.begin(Op::Attributes)?;
        sys::set_attribute(&self.fd, name, value)
    }

    /// Reads an attached value into a buffer, and returns its length.
    pub fn attribute(&self, name: &str, buffer: &mut [u8]) -> io::Result<usize> {
        let _call = self.faults.begin(Op::Read)?;
        sys::attribute(&self.fd, name, buffer)
    }
}
