//! The platform layer: what kith asks of the operating system. It knows nothing else of kith.
//!
//! [`Dir`] and [`File`] are the file-system interface of synced folders. They work on single names below an open
//! directory and never follow a symbolic link, so no path can lead out of the directory that was opened first. Each
//! operation asks [`Faults`] first, so tests can make any of them fail.

pub mod access;
mod dir;
mod faults;
mod file;
pub mod job;
pub mod limits;
mod meta;
pub mod ownership;
pub mod processes;
pub mod program;
pub mod service;
pub mod space;
pub mod stdio;
pub mod sync;
pub mod watch;

pub use self::dir::{Dir, FileSystem};
pub use self::faults::{Faults, Op};
pub use self::file::File;
pub use self::meta::{FileType, Meta};

use std::ffi::OsStr;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::io::Errno;

/// Whether an error means that nothing is at a path: it is missing, or a file or link is where a directory should be.
pub fn is_gone(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::LOOP)
        || matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// Turns "nothing is there" into `None`.
pub fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_gone(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// Whether an error means that the file system does not support an operation, or does not allow it to this user.
pub fn is_refused(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::PERM | Errno::ACCESS | Errno::NOSYS | Errno::NOTSUP | Errno::INVAL)
    )
}

/// The bytes of a path.
pub fn path_bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_bytes()
}

/// The path with these bytes.
pub fn path_from(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}
