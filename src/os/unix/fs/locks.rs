//! POSIX record locks.

use std::fs::File;

use rustix::process::{Flock, FlockType, fcntl_getlk};

/// False if the file system has no locks.
pub(crate) fn has_locks(file: &File) -> bool {
    fcntl_getlk(file, &Flock::from(FlockType::WriteLock)).is_ok_and(|other| other.is_some())
}
