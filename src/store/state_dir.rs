//! The state directory: the files of a daemon, locked by one daemon at a time.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use kith_os::Op;
use kith_os::space::Space;
use kith_os::sync::sync_dir_of;
use kith_os::{access, private, rename};
use parking_lot::Mutex;

use super::activity::DiskContent;

/// The lock file. It contains the pid of the daemon.
pub const LOCK: &str = "lock";
/// The file with the token of the control API.
pub const TOKEN: &str = "control.token";
/// A short-lived file for testing what the disk supports.
const PROBE: &str = "probe";
/// A command holds the lock for an instant to see whether it is free, which must not fail a start.
const LOCK_RETRIES: usize = 10;
const LOCK_PAUSE: Duration = Duration::from_millis(20);

/// Why the state directory or a file in it cannot be used. Existing files are unchanged.
#[derive(Debug, thiserror::Error)]
pub enum StateError {
    /// The path or a parent of it is a file.
    #[error("{} is not a directory; choose another state directory or move that file away", .0.display())]
    NotADirectory(PathBuf),
    #[error("no permission to use {}; choose another state directory or change its owner", path.display())]
    Permission { path: PathBuf, source: io::Error },
    #[error("{} is on a disk that is mounted read-only; mount it for writing, or choose another state directory", .0.display())]
    ReadOnly(PathBuf),
    /// The disk or the quota is full.
    #[error("no space left to write {}; free some, or choose a state directory on another disk", path.display())]
    Full { path: PathBuf, source: io::Error },
    /// Another daemon uses the directory.
    #[error(
        "{} is in use by another node ({}); stop that one or choose another state directory",
        path.display(),
        pid.map_or("pid unknown".into(), |pid| format!("pid {pid}"))
    )]
    Held {
        /// The directory.
        path: PathBuf,
        /// The process id of the other daemon, if the lock file contains one.
        pid: Option<u32>,
    },
    /// Anything else.
    #[error("cannot use {}", path.display())]
    Io { path: PathBuf, source: io::Error },
}

impl StateError {
    /// Classifies an error by what the user can do about it.
    pub(super) fn at(path: &Path, source: io::Error) -> StateError {
        let path = path.to_owned();
        match source.kind() {
            // Creating a directory in place of a file fails with AlreadyExists.
            ErrorKind::NotADirectory | ErrorKind::AlreadyExists => StateError::NotADirectory(path),
            ErrorKind::PermissionDenied => StateError::Permission { path, source },
            ErrorKind::ReadOnlyFilesystem => StateError::ReadOnly(path),
            ErrorKind::StorageFull | ErrorKind::QuotaExceeded => StateError::Full { path, source },
            _ => StateError::Io { path, source },
        }
    }

    /// Whether the disk is full or mounted read-only. Reading still works.
    pub fn takes_no_writes(&self) -> bool {
        self.why_nothing_is_saved().is_some()
    }

    /// The message for a disk that accepts no writes: what this means for the node, and the remedy. All files of a
    /// state directory have the same message. None for other errors.
    pub fn why_nothing_is_saved(&self) -> Option<String> {
        let (path, is, remedy) = match self {
            StateError::Full { path, .. } => (path, "full", "free some space"),
            StateError::ReadOnly(path) => (path, "read-only", "mount it for writing"),
            _ => return None,
        };
        Some(format!(
            "the disk of the state directory {} is {is}: messages, bans, pins and shares cannot be saved; {remedy}",
            path.parent().unwrap_or(path).display()
        ))
    }
}

/// Bytes that must stay free on the disk of the state directory, so that databases do not run out of space during a
/// write. After such an error, a database must be reopened.
const ROOM_MIN: u64 = 1024 * 1024;

/// Checks that this many bytes can be written to a file in the state directory.
pub fn check_room(path: &Path, bytes: u64) -> Result<(), StateError> {
    let Ok(disk) = DiskContent::State.call(Op::Stat, || Space::at(path.parent().unwrap_or(path)))
    else {
        return Ok(());
    };
    if disk.read_only {
        return Err(StateError::ReadOnly(path.to_owned()));
    }
    match (Space { reserve: ROOM_MIN, ..disk }).shortfall(bytes) > 0 {
        true => Err(StateError::at(path, ErrorKind::StorageFull.into())),
        false => Ok(()),
    }
}

/// Whether a written file must survive a power failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// Syncs the file before it replaces the old one, and the directory afterwards.
    Synced,
    /// Leaves syncing to the operating system. For files that are rewritten often.
    Cached,
}

/// A directory that is locked for this process while the value exists.
#[derive(Debug)]
pub struct StateDir {
    path: PathBuf,
    /// Holds the lock. The operating system releases it when the process ends.
    lock: File,
    /// Prevents two threads from writing the same temporary file.
    writing: Mutex<()>,
}

impl Drop for StateDir {
    fn drop(&mut self) {
        if let Err(error) = kith_os::lock::release(&self.lock) {
            log::warn!("cannot unlock {}: {error}", self.path.display());
        }
    }
}

impl StateDir {
    /// Creates the directory (mode 0700, with parents) if it is missing, and locks it.
    pub fn open(path: impl Into<PathBuf>) -> Result<StateDir, StateError> {
        let path = path.into();
        private::create_dir_all(&path).map_err(|e| StateError::at(&path, e))?;
        // A checkout brings the directories of its profiles, with the permissions that git gives.
        if path.join(".gitkeep").exists() {
            private::protect(&path).map_err(|e| StateError::at(&path, e))?;
        }
        let lock = take_lock(&path)?;
        Ok(StateDir { path, lock, writing: Mutex::new(()) })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Replaces the file `name` (no slashes) atomically. `mode` is reduced by the umask. On `Err` the old
    /// file remains.
    pub fn write_atomic(
        &self,
        name: &str,
        bytes: &[u8],
        mode: u32,
        durability: Durability,
    ) -> Result<(), StateError> {
        let _one_at_a_time = self.writing.lock();
        let target = self.path.join(name);
        let temporary = self.path.join(format!(".{name}.new"));
        let result = DiskContent::State
            .call(Op::Write, || replace(&temporary, &target, bytes, mode, durability));
        result.map_err(|e| {
            // Only the first error matters. If the file cannot be removed, the next write removes it.
            let _ = fs::remove_file(&temporary);
            StateError::at(&target, e)
        })
    }

    /// Writes a small file atomically, unless it has this content already.
    pub fn write_if_changed(&self, name: &str, text: &str) -> Result<(), StateError> {
        match self.read_small(name) {
            Some(there) if there == text => Ok(()),
            _ => self.write_atomic(name, text.as_bytes(), 0o600, Durability::Cached),
        }
    }

    /// The content of a small file; `None` if it cannot be read.
    pub fn read_small(&self, name: &str) -> Option<String> {
        let mut text = String::new();
        let file = File::open(self.path.join(name)).ok()?;
        file.take(4096).read_to_string(&mut text).ok()?;
        Some(text)
    }

    #[cfg(test)]
    fn takes_writes(&self) -> bool {
        let written = self.write_atomic(PROBE, b"?", 0o600, Durability::Cached);
        written.is_ok() && fs::remove_file(self.path.join(PROBE)).is_ok()
    }

    /// Whether the disk stores file permissions; see [`keeps_modes`].
    pub fn keeps_modes(&self) -> bool {
        keeps_modes(&self.path)
    }

    /// Creates a token for the control API (64 hex digits in upper case) and writes it to [`TOKEN`]
    /// with mode 0600. This invalidates the previous token. If the disk accepts no writes, the
    /// previous token remains valid, so that the verbs can use it.
    pub fn token(&self) -> Result<String, StateError> {
        let bytes =
            super::random_secret().map_err(|e| StateError::at(&self.path.join(TOKEN), e))?;
        let token = data_encoding::HEXUPPER.encode(&bytes);
        match self.write_atomic(TOKEN, token.as_bytes(), 0o600, Durability::Cached) {
            Err(error) if error.takes_no_writes() => {
                let old = self.read_small(TOKEN).map(|old| old.trim().to_owned());
                old.filter(|old| old.len() == token.len()).ok_or(error)
            }
            written => written.map(|()| token),
        }
    }
}

/// Whether a daemon before version 0.7 has made this token, which it wrote in lower case. Unlike
/// anything that is said on the control port, another user cannot fake this.
pub fn is_older_token(token: &str) -> bool {
    token.contains(char::is_lowercase)
}

/// Whether the disk of a directory stores file permissions. FAT and many shared folders give all files the same
/// permissions. Creates an empty file to find out. `true` if this file cannot be created.
pub fn keeps_modes(dir: &Path) -> bool {
    let path = dir.join(format!(".{PROBE}-{}", std::process::id()));
    let probe = || -> io::Result<Option<u32>> {
        let mode = private::exposed_mode(&private::create_new(&path)?);
        fs::remove_file(&path)?;
        mode
    };
    !matches!(probe(), Ok(Some(_)))
}

fn take_lock(dir: &Path) -> Result<File, StateError> {
    let path = dir.join(LOCK);
    let opened = private::open_or_create(&path).map_err(|e| StateError::at(&path, e));
    let (mut file, writable) = match opened {
        // Locking needs no write access and works on any file or directory.
        Err(StateError::ReadOnly(_)) => {
            let there = File::open(&path).or_else(|_| File::open(dir));
            (there.map_err(|e| StateError::at(&path, e))?, false)
        }
        opened => (opened?, true),
    };
    let mut locked = kith_os::lock::try_lock(&file);
    for _ in 0..LOCK_RETRIES {
        if matches!(locked, Err(TryLockError::WouldBlock)) {
            std::thread::sleep(LOCK_PAUSE);
            locked = kith_os::lock::try_lock(&file);
        }
    }
    match locked {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            return Err(StateError::Held { path: dir.to_owned(), pid: pid_in(&mut file) });
        }
        Err(TryLockError::Error(e)) => return Err(StateError::at(&path, e)),
    }
    if writable {
        // The pid is for the error message above. `runtime` also uses it to tell which daemons are dead. The old text
        // is overwritten, because this works even on a full disk.
        let pid = format!("{}\n", std::process::id());
        let written = file.write_all(pid.as_bytes());
        match written.and_then(|()| file.set_len(pid.len() as u64)) {
            Err(e) if !StateError::at(&path, e.kind().into()).takes_no_writes() => {
                return Err(StateError::at(&path, e));
            }
            _ => {}
        }
    }
    Ok(file)
}

fn pid_in(file: &mut File) -> Option<u32> {
    let mut text = String::new();
    file.take(32).read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

fn replace(
    temporary: &Path,
    target: &Path,
    bytes: &[u8],
    mode: u32,
    durability: Durability,
) -> io::Result<()> {
    // A leftover file is removed first, because opening it would keep its mode.
    match fs::remove_file(temporary) {
        Err(e) if e.kind() != ErrorKind::NotFound => return Err(e),
        _ => {}
    }
    let file = kith_os::File::from(access::create_new(temporary, mode)?);
    file.write_at(bytes, 0)?;
    if durability == Durability::Synced {
        file.sync_all()?;
    }
    drop(file);
    rename::replace(temporary, target)?;
    if durability == Durability::Synced {
        sync_dir_of(target)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;
    use crate::tests::SmallDisk;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o7777
    }

    #[test]
    fn a_second_daemon_is_told_who_holds_it() {
        let tmp = tempfile::tempdir().unwrap();
        let path = tmp.path().join("a/b");
        let first = StateDir::open(&path).unwrap();
        let refused = StateDir::open(&path).unwrap_err();
        assert!(
            matches!(refused, StateError::Held { pid: Some(p), .. } if p == std::process::id())
        );
        assert!(refused.to_string().contains(&format!("(pid {})", std::process::id())));
        drop(first);
        StateDir::open(&path).unwrap();
    }

    #[test]
    fn a_command_that_tests_the_lock_does_not_fail_a_start() {
        let tmp = tempfile::tempdir().unwrap();
        let test = File::create(tmp.path().join(LOCK)).unwrap();
        test.lock_shared().unwrap();
        std::thread::spawn(move || {
            std::thread::sleep(Duration::from_millis(2));
            test.unlock().unwrap();
        });
        StateDir::open(tmp.path()).unwrap();
    }

    #[test]
    fn only_the_owner_may_look_inside() {
        let tmp = tempfile::tempdir().unwrap();
        let dir = StateDir::open(tmp.path().join("s")).unwrap();
        let token = dir.token().unwrap();
        assert_eq!(mode(dir.path()), 0o700);
        assert_eq!(mode(&dir.path().join(TOKEN)), 0o600);
        assert_eq!(mode(&dir.path().join(LOCK)), 0o600);
        assert_eq!(fs::read_to_string(dir.path().join(TOKEN)).unwrap(), token);
        assert_eq!(token.len(), 64);
        assert!(!is_older_token(&token));
        assert_ne!(dir.token().unwrap(), token, "each start has its own");

        let checked_out = tmp.path().join("alice");
        fs::create_dir(&checked_out).unwrap();
        fs::write(checked_out.join(".gitkeep"), "").unwrap();
        assert_eq!(mode(StateDir::open(checked_out).unwrap().path()), 0o700);
    }

    #[test]
    fn a_write_replaces_all_or_nothing_and_leaves_nothing_behind() {
        let tmp = tempfile::tempdir().unwrap();
        let dir = StateDir::open(tmp.path()).unwrap();
        fs::write(tmp.path().join(".f.new"), "left over from a kill, and world-readable").unwrap();
        dir.write_atomic("f", b"one", 0o600, Durability::Synced).unwrap();
        dir.write_atomic("f", b"2", 0o600, Durability::Cached).unwrap();
        assert_eq!(fs::read(tmp.path().join("f")).unwrap(), b"2");
        assert_eq!(mode(&tmp.path().join("f")), 0o600);
        assert!(!tmp.path().join(".f.new").exists());

        fs::create_dir(tmp.path().join("d")).unwrap();
        assert!(dir.write_atomic("d", b"x", 0o600, Durability::Cached).is_err());
        assert!(!tmp.path().join(".d.new").exists());
    }

    #[test]
    #[ignore = "system: needs root, to mount a disk"]
    fn system_a_disk_that_takes_no_writes_is_held_with_the_token_of_an_earlier_start() {
        let Some(disk) = SmallDisk::mount("100k") else { return };
        let dir = StateDir::open(disk.0.path()).unwrap();
        let token = dir.token().unwrap();
        assert!(dir.takes_writes() && dir.keeps_modes());
        drop(dir);
        let filler = disk.0.path().join("filler");
        let mut file = File::create(&filler).unwrap();
        while file.write(&[1; 4096]).is_ok_and(|written| written > 0) {}
        let dir = StateDir::open(disk.0.path()).unwrap();
        assert_eq!(dir.token().unwrap(), token);
        assert!(!dir.takes_writes());
        assert!(check_room(&disk.0.path().join("x"), 0).unwrap_err().takes_no_writes());
        drop((dir, file));
        fs::remove_file(filler).unwrap();
        disk.remount("ro");
        let refused = check_room(&disk.0.path().join("x"), 0).unwrap_err();
        assert!(matches!(refused, StateError::ReadOnly(_)), "{refused}");
        let dir = StateDir::open(disk.0.path()).unwrap();
        assert!(matches!(StateDir::open(disk.0.path()), Err(StateError::Held { .. })));
        assert_eq!(dir.token().unwrap(), token);
        drop(dir);
        disk.remount("rw");
        assert_ne!(StateDir::open(disk.0.path()).unwrap().token().unwrap(), token);
    }

    #[cfg(unix)]
    #[test]
    fn a_child_process_that_is_starting_does_not_keep_the_lock() {
        let tmp = tempfile::tempdir().unwrap();
        let dir = StateDir::open(tmp.path()).unwrap();
        let _inherited = dir.lock.try_clone().unwrap();
        drop(dir);
        assert!(StateDir::open(tmp.path()).is_ok());
    }

    #[test]
    fn a_file_in_the_way_is_named() {
        let tmp = tempfile::tempdir().unwrap();
        let file = tmp.path().join("file");
        fs::write(&file, "").unwrap();
        for path in [file.clone(), file.join("below")] {
            let error = StateDir::open(&path).unwrap_err();
            assert!(matches!(error, StateError::NotADirectory(_)), "{error:?}");
        }
    }

    #[test]
    fn what_the_system_says_becomes_what_a_person_can_do() {
        let said = |kind: ErrorKind| StateError::at(Path::new("/s"), kind.into()).to_string();
        assert!(said(ErrorKind::StorageFull).contains("no space left"));
        assert!(said(ErrorKind::PermissionDenied).contains("no permission"));
        assert!(said(ErrorKind::ReadOnlyFilesystem).contains("read-only"));
        assert!(said(ErrorKind::AlreadyExists).contains("not a directory"));
        let why = |file: &str, kind: ErrorKind| {
            StateError::at(&Path::new("/s").join(file), kind.into()).why_nothing_is_saved()
        };
        let full = why("letters.redb", ErrorKind::StorageFull).unwrap();
        assert!(full.contains("/s is full") && full.contains("messages, bans"), "{full}");
        assert_eq!(why("kith.redb", ErrorKind::QuotaExceeded), Some(full), "one cause, one text");
        assert_eq!(why("kith.redb", ErrorKind::PermissionDenied), None);
    }
}
