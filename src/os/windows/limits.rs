//! The resource limits of this process.

use std::io;

/// The fixed limit of handles in a process.
pub(crate) fn open_files() -> u64 {
    1 << 24
}

/// There is no soft limit.
pub(crate) fn raise_open_files() -> io::Result<()> {
    Ok(())
}
