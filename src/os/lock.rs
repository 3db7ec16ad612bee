//! A lock on a file that ends with the process that holds it.

use std::fs::{File, TryLockError};

/// Takes the exclusive lock without waiting. Other processes can still read the file, and see the lock when they call
/// [`File::try_lock_shared`].
pub fn try_lock(file: &File) -> Result<(), TryLockError> {
    crate::sys::fs::file::try_lock(file)
}
