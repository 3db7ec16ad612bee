//! Finds out whether other programs use a file, and keeps them out while it is replaced.

use crate::File;
use crate::sys::fs::lease as sys;

/// Which other users of a file are tolerated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tolerate {
    /// Those that only read it.
    Readers,
    /// None.
    Nobody,
}

/// The result of [`Lease::take`].
#[derive(Debug)]
pub enum Use<'a> {
    /// Nobody else uses the file.
    Free(Lease<'a>),
    /// It is open elsewhere, which may be in this process.
    Busy,
    /// The system does not tell. Only Linux does, and only to the file's owner and to root.
    Unknown,
}

/// While it lasts, a program that opens the file has to wait.
#[derive(Debug)]
pub struct Lease<'a>(&'a File, Tolerate);

impl<'a> Lease<'a> {
    /// Tries to take a lease. With [`Tolerate::Readers`], the file must be open only for reading. Network file systems may
    /// call every file busy.
    pub fn take(file: &'a File, tolerate: Tolerate) -> Use<'a> {
        match sys::take(file.as_std(), tolerate) {
            Some(true) => Use::Free(Lease(file, tolerate)),
            Some(false) => Use::Busy,
            None => Use::Unknown,
        }
    }

    /// Whether a program is waiting to open the file. It gets this file even if another one has its name by then.
    pub fn is_contested(&self) -> bool {
        !sys::holds(self.0.as_std(), self.1)
    }
}

impl Drop for Lease<'_> {
    fn drop(&mut self) {
        sys::end(self.0.as_std());
    }
}

/// Whether another process has an advisory lock on a part of a file, as SQLite does while it uses a write-ahead log.
pub fn has_locks(file: &File) -> bool {
    sys::has_locks(file.as_std())
}

#[cfg(target_os = "linux")]
#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::Open;

    #[test]
    fn a_reader_counts_only_if_nobody_is_tolerated() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let writer = fs::File::create(&path).unwrap();
        let file = File::open(&path, Open::Read).unwrap();
        assert!(matches!(Lease::take(&file, Tolerate::Readers), Use::Busy));
        drop(writer);
        let _reader = fs::File::open(&path).unwrap();
        assert!(matches!(Lease::take(&file, Tolerate::Nobody), Use::Busy));
    }
}
