//! The directory that receives uploads. A file gets its name only when it is complete and synced.

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use data_encoding::HEXLOWER;
use kith_os::{Dir, Faults, File, unless_gone};
use kith_store::{random_secret, unix_ms};
use kith_text::size;
use parking_lot::{Mutex, MutexGuard};

use super::names;
use super::quota::{Quota, QuotaError};

/// The start of the names of incomplete uploads. Synced folders ignore names that start with `.kith-tmp-`.
const PARTIAL_PREFIX: &str = ".kith-tmp-upload-";
/// An incomplete upload that has not changed for this long belongs to a process that was killed.
const ABANDONED_AFTER_MS: u64 = 3_600_000;
/// The highest number that is appended to a name that is taken.
const NUMBER_MAX: u32 = 100_000;

#[derive(Debug, thiserror::Error)]
pub enum UploadError {
    /// A limit of the link was reached.
    #[error(transparent)]
    Quota(#[from] QuotaError),
    /// The disk lacks this many bytes.
    #[error("not enough disk space on the receiving computer ({} more needed)", size(*.0))]
    NoSpace(u64),
    /// The sender disconnected or stalled, or the link was closed.
    #[error("the upload was interrupted")]
    Interrupted,
    #[error("cannot write the file: {0}")]
    Disk(#[from] io::Error),
}

/// A directory that receives uploads, up to a total size.
pub struct Inbox {
    path: PathBuf,
    dir: Dir,
    state: Mutex<State>,
}

struct State {
    quota: Quota,
    /// The names of the incomplete uploads.
    partial: BTreeSet<String>,
    closed: bool,
}

impl Inbox {
    /// Opens a directory, creating it if necessary, and checks that it is writable.
    pub fn open(path: &Path, bytes_max: u64) -> Result<Arc<Inbox>, UploadError> {
        std::fs::create_dir_all(path)?;
        Inbox::with_faults(&kith_os::canonical(path)?, bytes_max, &Faults::default())
    }

    fn with_faults(
        path: &Path,
        bytes_max: u64,
        faults: &Faults,
    ) -> Result<Arc<Inbox>, UploadError> {
        let state = State { quota: Quota::new(bytes_max), partial: BTreeSet::new(), closed: false };
        let dir = Dir::open(path, faults)?;
        let inbox = Arc::new(Inbox { path: path.into(), dir, state: Mutex::new(state) });
        inbox.remove_abandoned()?;
        inbox.begin(0)?;
        Ok(inbox)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    fn remove_abandoned(&self) -> io::Result<()> {
        for name in self.dir.list()? {
            if name.starts_with(PARTIAL_PREFIX.as_bytes())
                && let Some(meta) = unless_gone(self.dir.stat(&name))?
                && let Ok(modified_ms) = u64::try_from(meta.modified_ns() / 1_000_000)
                && modified_ms + ABANDONED_AFTER_MS < unix_ms()
            {
                match self.dir.remove_file(&name) {
                    // In a directory such as /tmp, it may be another user's.
                    Err(error) if error.kind() == ErrorKind::PermissionDenied => {}
                    removed => drop(unless_gone(removed)?),
                }
            }
        }
        Ok(())
    }

    /// Checks whether a file of this size would be accepted now.
    pub(super) fn check(&self, bytes: u64) -> Result<(), UploadError> {
        let mut trial = self.state().quota;
        trial.reserve_file(bytes)?;
        self.check_space(bytes)
    }

    fn check_space(&self, bytes: u64) -> Result<(), UploadError> {
        match self.dir.space()?.shortfall(bytes) {
            0 => Ok(()),
            missing => Err(UploadError::NoSpace(missing)),
        }
    }

    /// Starts an upload and reserves its announced size.
    pub(super) fn begin(self: &Arc<Inbox>, announced: u64) -> Result<Upload, UploadError> {
        self.check(announced)?;
        let name = format!("{PARTIAL_PREFIX}{}", HEXLOWER.encode(&random_secret()?[..8]));
        let mut state = self.state();
        if state.closed {
            return Err(UploadError::Interrupted);
        }
        let mut quota = state.quota;
        quota.reserve_file(announced)?;
        let file = self.dir.create_file(name.as_bytes())?;
        state.quota = quota;
        state.partial.insert(name.clone());
        Ok(Upload { inbox: Arc::clone(self), name, file, reserved: announced, written: 0 })
    }

    /// Refuses further uploads and removes the incomplete ones, without waiting for the threads that write them.
    pub(super) fn close(&self) -> io::Result<()> {
        let mut state = self.state();
        state.closed = true;
        while let Some(name) = state.partial.pop_first() {
            unless_gone(self.dir.remove_file(name.as_bytes()))?;
        }
        Ok(())
    }
}

/// An incomplete upload. Dropping it removes its file.
pub(super) struct Upload {
    inbox: Arc<Inbox>,
    name: String,
    file: File,
    reserved: u64,
    written: u64,
}

impl Upload {
    /// Appends data, if the size limit and the free space allow it.
    pub fn append(&mut self, data: &[u8]) -> Result<(), UploadError> {
        let end = self.written + data.len() as u64;
        if end > self.reserved {
            self.inbox.state().quota.reserve(end - self.reserved)?;
            self.reserved = end;
        }
        self.inbox.check_space(data.len() as u64)?;
        self.file.write_at(data, self.written)?;
        self.written = end;
        Ok(())
    }

    /// Syncs the file and gives it a safe name that is not taken. Returns that name and the size.
    pub fn finish(
        self,
        name: &str,
        modified_ms: Option<i64>,
    ) -> Result<(String, u64), UploadError> {
        if self.written < self.reserved {
            return Err(UploadError::Interrupted);
        }
        let dir = &self.inbox.dir;
        self.file.set_access(&dir.access_for_new()?, false)?;
        if let Some(modified_ns) = modified_ms.and_then(|ms| ms.checked_mul(1_000_000)) {
            dir.set_modified(self.name.as_bytes(), modified_ns)?;
        }
        self.file.sync()?;
        let name = self.rename(&names::safe(name))?;
        self.inbox.state().partial.remove(&self.name);
        dir.sync()?;
        Ok((name, self.written))
    }

    fn rename(&self, name: &str) -> io::Result<String> {
        let dir = &self.inbox.dir;
        for number in 1..=NUMBER_MAX {
            let name = names::numbered(name, number);
            match dir.rename(self.name.as_bytes(), dir, name.as_bytes()) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                renamed => return renamed.map(|()| name),
            }
        }
        Err(io::Error::other("too many files have this name"))
    }
}

impl Drop for Upload {
    fn drop(&mut self) {
        let mut state = self.inbox.state();
        // If the removal fails, the name stays listed, so `Inbox::close` tries again and reports the error.
        if state.partial.contains(&self.name)
            && unless_gone(self.inbox.dir.remove_file(self.name.as_bytes())).is_ok()
        {
            state.partial.remove(&self.name);
            state.quota.release_file(self.reserved);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::time::UNIX_EPOCH;

    use kith_os::Op;

    use super::*;

    fn listing(dir: &Path) -> Vec<String> {
        let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name());
        let mut names: Vec<String> = names.map(|name| name.into_string().unwrap()).collect();
        names.sort();
        names
    }

    fn save(inbox: &Arc<Inbox>, name: &str, content: &str) -> Result<String, UploadError> {
        let mut upload = inbox.begin(0)?;
        upload.append(content.as_bytes())?;
        upload.finish(name, None).map(|(name, _)| name)
    }

    #[test]
    fn files_directories_and_links_are_never_replaced() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("a.txt"), "old").unwrap();
        fs::create_dir(dir.path().join("a (2).txt")).unwrap();
        std::os::unix::fs::symlink("missing", dir.path().join("a (3).txt")).unwrap();
        let inbox = Inbox::open(dir.path(), 100).unwrap();
        assert_eq!(save(&inbox, "a.txt", "new").unwrap(), "a (4).txt");
        assert_eq!(fs::read(dir.path().join("a.txt")).unwrap(), b"old");
        assert_eq!(listing(dir.path()), ["a (2).txt", "a (3).txt", "a (4).txt", "a.txt"]);
    }

    #[test]
    fn a_disk_error_fails_the_upload_and_leaves_nothing() {
        for op in [Op::Create, Op::Write, Op::Sync, Op::Rename] {
            let dir = tempfile::tempdir().unwrap();
            let armed = Arc::new(AtomicBool::new(false));
            let trigger = Arc::clone(&armed);
            let faults =
                Faults::when(move |now| now == op && trigger.swap(false, Ordering::SeqCst));
            let inbox = Inbox::with_faults(dir.path(), 3, &faults).unwrap();
            armed.store(true, Ordering::SeqCst);
            assert!(matches!(save(&inbox, "a", "abc"), Err(UploadError::Disk(_))), "{op:?}");
            assert_eq!(listing(dir.path()), [""; 0], "{op:?}");
            assert_eq!(save(&inbox, "a", "abc").unwrap(), "a", "{op:?}");
        }
    }

    #[test]
    fn a_file_larger_than_the_free_space_is_refused_before_it_is_sent() {
        let dir = tempfile::tempdir().unwrap();
        let inbox = Inbox::open(dir.path(), u64::MAX).unwrap();
        assert!(matches!(inbox.begin(1 << 62), Err(UploadError::NoSpace(_))));
    }

    #[test]
    fn only_old_partial_files_are_removed_at_the_start() {
        let dir = tempfile::tempdir().unwrap();
        let running = format!("{PARTIAL_PREFIX}2");
        fs::write(dir.path().join(&running), "x").unwrap();
        for old in [format!("{PARTIAL_PREFIX}1").as_str(), "photo.jpg"] {
            fs::File::create(dir.path().join(old)).unwrap().set_modified(UNIX_EPOCH).unwrap();
        }
        Inbox::open(dir.path(), 1).unwrap();
        assert_eq!(listing(dir.path()), [running.as_str(), "photo.jpg"]);
    }
}
