//! The resource limits of this process.

use std::io;

use crate::sys::limits as sys;

/// How many files and sockets this process may have open.
pub fn open_files() -> u64 {
    sys::open_files()
}

/// Raises the soft limit of open files, which is often 1,024, as far as the hard limit allows.
pub fn raise_open_files() -> io::Result<()> {
    sys::raise_open_files()
}
