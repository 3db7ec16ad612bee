//! Which process holds the lock of a state directory.

use std::fs::{self, File, TryLockError};
use std::path::Path;

use super::state_dir::LOCK;

/// The id of the process that holds the lock, or 0 if it could not record it. `None` if the lock is free or this user
/// cannot see it.
pub fn lock_holder(dir: &Path) -> Option<u32> {
    let path = dir.join(LOCK);
    match File::open(&path).ok()?.try_lock_shared() {
        Err(TryLockError::WouldBlock) => {
            let pid = fs::read_to_string(&path).ok().and_then(|text| text.trim().parse().ok());
            Some(pid.unwrap_or(0))
        }
        Ok(()) | Err(TryLockError::Error(_)) => None,
    }
}
