//! Other processes: whether they run, which one holds a lock, and the files that they write to.

use std::collections::BTreeSet;
use std::fs::{File, TryLockError};
use std::io::Read;
use std::path::{Path, PathBuf};

use crate::sys::processes as sys;

/// Maximum length of a recorded process id, in bytes.
const PID_BYTES_MAX: u64 = 32;

/// The user that this process runs as. Windows has no numeric ids; there it is 0.
pub fn user_id() -> u32 {
    sys::user_id()
}

/// Whether this process runs as root, which may use the files of all users.
pub fn is_root() -> bool {
    cfg!(unix) && user_id() == 0
}

/// Whether a process with this id exists.
pub fn is_running(pid: u32) -> bool {
    sys::is_running(pid)
}

/// The process id in a lock file. That process may have ended.
pub fn recorded_pid(lock: &Path) -> Option<u32> {
    let mut text = String::new();
    File::open(lock).ok()?.take(PID_BYTES_MAX).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

/// Whether a process holds an exclusive lock on a file. `false` if this user cannot open it.
pub fn is_locked(path: &Path) -> bool {
    File::open(path)
        .is_ok_and(|file| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock)))
}

/// A file that another program has open.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenFile {
    /// Its path, relative to the directory that was asked for.
    pub path: PathBuf,
    /// The name of the program. Hostile text until it is escaped.
    pub program: String,
    pub reads: bool,
    pub writes: bool,
    /// Whether all that it writes goes to the end.
    pub appends: bool,
}

/// The files below a directory that other programs have open. Only Linux tells, and only about processes that this user
/// may inspect.
pub fn open_files(directory: &Path) -> Vec<OpenFile> {
    sys::open_files(directory)
}

/// The paths of those [`open_files`] that may be written to.
pub fn open_for_writing(directory: &Path) -> BTreeSet<PathBuf> {
    open_files(directory).into_iter().filter(|file| file.writes).map(|file| file.path).collect()
}

/// Like [`open_for_writing`], for files that are mapped into memory.
pub fn mapped_for_writing(directory: &Path) -> BTreeSet<PathBuf> {
    sys::mapped_for_writing(directory)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probing_a_lock_does_not_keep_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("lock");
        assert_eq!((is_locked(&path), recorded_pid(&path)), (false, None));
        std::fs::write(&path, "123\n").unwrap();
        assert_eq!((is_locked(&path), recorded_pid(&path)), (false, Some(123)));
        let lock = File::options().read(true).write(true).open(&path).unwrap();
        lock.try_lock().unwrap();
        assert!(is_locked(&path));
    }

    #[tokio::test]
    async fn a_process_runs_until_it_exits() {
        assert!(is_running(std::process::id()));
        assert!(!is_running(u32::MAX));
        let mut child = crate::job::shell("exit 0").unwrap().spawn().unwrap();
        let pid = child.id().unwrap();
        child.wait().await.unwrap();
        assert!(!is_running(pid));
    }
}
