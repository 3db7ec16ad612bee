//! The platform layer: what kith asks of the operating system. It knows nothing else of kith.
//!
//! The modules at the top level are the API, which is the same on every system. `linux`, `macos` and `windows`
//! implement it, and `unix` holds what the first two share. No other crate of kith contains code for one system.
//!
//! The Rust API is internal to the program `kith` and may change in any version.
#![deny(missing_docs, unsafe_code)]

#[cfg(target_os = "linux")]
#[path = "linux/mod.rs"]
mod sys;
#[cfg(target_os = "macos")]
#[path = "macos/mod.rs"]
mod sys;
#[cfg(windows)]
#[path = "windows/mod.rs"]
mod sys;
#[cfg(unix)]
mod unix;

// Files and directories.
#[cfg(target_os = "linux")]
pub mod access;
#[cfg(target_os = "linux")]
mod dir;
#[cfg(target_os = "linux")]
mod faults;
#[cfg(target_os = "linux")]
mod file;
#[cfg(target_os = "linux")]
mod meta;
#[cfg(target_os = "linux")]
pub mod ownership;
#[cfg(target_os = "linux")]
pub mod space;
#[cfg(target_os = "linux")]
pub mod sync;
#[cfg(target_os = "linux")]
pub mod watch;

// Processes, services and the network.
#[cfg(target_os = "linux")]
pub mod job;
#[cfg(target_os = "linux")]
pub mod limits;
#[cfg(target_os = "linux")]
pub mod processes;
#[cfg(target_os = "linux")]
pub mod program;
#[cfg(target_os = "linux")]
pub mod service;
#[cfg(target_os = "linux")]
pub mod stdio;

#[cfg(target_os = "linux")]
pub use self::dir::{Dir, FileSystem};
#[cfg(target_os = "linux")]
pub use self::faults::{Faults, Op};
#[cfg(target_os = "linux")]
pub use self::file::File;
#[cfg(target_os = "linux")]
pub use self::meta::{FileType, Meta};

#[cfg(target_os = "linux")]
use std::ffi::OsStr;
#[cfg(target_os = "linux")]
use std::io::{self, ErrorKind};
#[cfg(target_os = "linux")]
use std::os::unix::ffi::OsStrExt;
#[cfg(target_os = "linux")]
use std::path::Path;

#[cfg(target_os = "linux")]
use rustix::io::Errno;

/// Whether an error means that nothing is at a path: it is missing, or a file or link is where a directory should be.
#[cfg(target_os = "linux")]
pub fn is_gone(error: &io::Error) -> bool {
    Errno::from_io_error(error) == Some(Errno::LOOP)
        || matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// Turns "nothing is there" into `None`.
#[cfg(target_os = "linux")]
pub fn unless_gone<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if is_gone(&error) => Ok(None),
        result => result.map(Some),
    }
}

/// Whether an error means that the file system does not support an operation, or does not allow it to this user.
#[cfg(target_os = "linux")]
pub fn is_refused(error: &io::Error) -> bool {
    matches!(
        Errno::from_io_error(error),
        Some(Errno::PERM | Errno::ACCESS | Errno::NOSYS | Errno::NOTSUP | Errno::INVAL)
    )
}

/// The bytes of a path.
#[cfg(target_os = "linux")]
pub fn path_bytes(path: &Path) -> &[u8] {
    path.as_os_str().as_bytes()
}

/// The path with these bytes.
#[cfg(target_os = "linux")]
pub fn path_from(bytes: &[u8]) -> &Path {
    Path::new(OsStr::from_bytes(bytes))
}
