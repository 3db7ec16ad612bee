//! Copies of files that are in use, from which their published state is served while they go on changing.
//!
//! A database with a log always has one, because no other file has its state. Any other file gets one after it has changed
//! during a transfer. The next snapshot waits while a member reads this one, so a transfer can finish.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::time::{Duration, Instant};

use data_encoding::HEXLOWER;
use kith_base::backoff;
use kith_folders::entry::Content;
use kith_folders::index::FolderPath;
use kith_os::{File, unless_gone};
use kith_text::size;
use parking_lot::Mutex;

use super::consistent::Original;
use super::created::create_whole;
use super::hash;
use super::partial::{Hash, partial_name};
use super::site::Site;
use super::sources;
use super::stamp::{age, unsettled};
use super::tables::Source;

/// The directory in `.kith`. A snapshot is named after the hash of its content.
pub(super) const SNAPSHOTS: &str = "snapshots";
/// The shortest time between two snapshots of a file.
const REST_MIN: Duration = Duration::from_secs(5);
/// Attempts that fail write at most this many bytes a second, once the first few have failed.
const FAILED_BYTES_A_SECOND: u64 = 192 << 10;
/// The wait after the first failure. It doubles with each further one.
const RETRY_FIRST: Duration = Duration::from_secs(1);
/// A snapshot counts as being read for this long after each request.
const READ_FOR: Duration = Duration::from_secs(3);
/// A snapshot that nothing needs is left alone for this long, because its row may not be saved yet.
const UNSAVED_FOR: Duration = Duration::from_secs(15);
/// An unfinished copy, and the note that a file is busy, are kept for this long.
const KEPT: Duration = Duration::from_secs(60);
/// Maximum number of busy files in a folder. Further ones get snapshots only if they are databases with a log.
const BUSY_MAX: usize = 4_096;

/// What is known about the snapshots of a folder.
#[derive(Debug, Default)]
pub(super) struct SnapshotState {
    /// The files that need snapshots.
    busy: Mutex<BTreeMap<FolderPath, Busy>>,
    stored: Mutex<BTreeSet<Hash>>,
}

#[derive(Debug)]
struct Busy {
    /// The earliest time for the next snapshot.
    until: Instant,
    /// The same while the file keeps changing, after `failures` attempts in a row.
    retry_at: Instant,
    failures: u32,
}

#[derive(Clone, Copy)]
pub(super) struct Snapshots<'a>(pub &'a Site);

fn name_of(hash: &Hash) -> Vec<u8> {
    HEXLOWER.encode(hash).into_bytes()
}

impl Snapshots<'_> {
    /// Notes that a file needs snapshots, and that the next one waits for at least this long.
    pub fn rest(self, path: &FolderPath, rest: Duration) {
        let mut busy = self.0.snapshots.busy.lock();
        if busy.len() < BUSY_MAX || busy.contains_key(path) {
            let until = Instant::now() + rest;
            let new = Busy { until, retry_at: until, failures: 0 };
            let known = busy.entry(path.clone()).or_insert(new);
            known.until = known.until.max(until);
        }
    }

    /// Whether attempts at a snapshot have failed too recently for another.
    pub fn is_failing(self, path: &str) -> bool {
        let busy = self.0.snapshots.busy.lock();
        busy.get(path).is_some_and(|busy| busy.failures > 0 && Instant::now() < busy.retry_at)
    }

    fn count_failure(self, path: &FolderPath, bytes: u64) {
        self.rest(path, RETRY_FIRST);
        if let Some(busy) = self.0.snapshots.busy.lock().get_mut(path) {
            let longest = Duration::from_secs(bytes / FAILED_BYTES_A_SECOND);
            busy.retry_at = Instant::now() + backoff::after(RETRY_FIRST, busy.failures, longest);
            busy.failures = busy.failures.saturating_add(1);
        }
    }

    /// Whether the next snapshot of a file has to wait; none if the file is not known to be busy.
    pub fn is_resting(self, path: &str) -> Option<bool> {
        self.0.snapshots.busy.lock().get(path).map(|busy| Instant::now() < busy.until)
    }

    /// A file is no longer busy.
    pub fn forget(self, path: &str) {
        self.0.snapshots.busy.lock().remove(path);
    }

    pub fn has(self, content: Content) -> bool {
        self.0.snapshots.stored.lock().contains(&content.hash)
    }

    /// Opens the snapshot with the content of a path for a member, if there is one.
    pub fn open(self, path: &FolderPath, content: Content) -> io::Result<Option<File>> {
        if !self.has(content) {
            return Ok(None);
        }
        let file = self.find(content)?;
        if file.is_some() && !self.0.git().is_index(path) {
            self.rest(path, READ_FOR);
        }
        Ok(file)
    }

    /// Copies a file. Returns the content and the piece list of the copy, if it is consistent.
    pub fn take(
        self,
        path: &FolderPath,
        original: &Original,
    ) -> io::Result<Option<(Content, Vec<u8>)>> {
        let meta = original.file.meta()?;
        let dir = self.0.open_own(SNAPSHOTS, true)?;
        let shortfall = dir.space()?.shortfall(meta.allocated);
        if shortfall > 0 {
            let why =
                format!("it is in use, and a copy of it needs {} more free space", size(shortfall));
            return Err(io::Error::new(io::ErrorKind::StorageFull, why));
        }
        let unfinished = partial_name(path);
        unless_gone(dir.remove_file(&unfinished))?;
        let copy = dir.create_file(&unfinished)?;
        self.rest(path, RETRY_FIRST);
        let taken = (|| {
            if !original.copy_to(&copy)? {
                return Ok(None);
            }
            copy.sync()?;
            let (content, list) = hash::content(&copy, copy.meta()?.bytes)?;
            Ok::<_, io::Error>(Some((content, list, copy.meta()?.inode)))
        })();
        drop(copy);
        let Ok(Some((content, list, inode))) = taken else {
            self.count_failure(path, meta.bytes);
            unless_gone(dir.remove_file(&unfinished))?;
            return taken.map(|_| None);
        };
        // Another scan of the same file has begun its own copy.
        if dir.stat(&unfinished)?.inode != inode {
            return Ok(None);
        }
        let name = name_of(&content.hash);
        unless_gone(dir.remove_file(&name))?;
        dir.rename(&unfinished, &dir, &name)?;
        self.0.snapshots.stored.lock().insert(content.hash);
        self.forget(path);
        self.rest(path, REST_MIN);
        Ok(Some((content, list)))
    }

    /// Opens the snapshot with a content, even if [`Snapshots::tidy`] has yet to find it.
    pub fn find(self, content: Content) -> io::Result<Option<File>> {
        let dir = self.0.open_own(SNAPSHOTS, false);
        let file = unless_gone(dir.and_then(|dir| dir.open_file(&name_of(&content.hash))))?;
        let mut stored = self.0.snapshots.stored.lock();
        if file.is_some() {
            stored.insert(content.hash);
        } else {
            stored.remove(&content.hash);
        }
        Ok(file)
    }

    /// Copies a file that has this content, and is only ever replaced as a whole.
    pub fn keep(self, file: &File, content: Content) -> io::Result<()> {
        let dir = self.0.open_own(SNAPSHOTS, true)?;
        let name = name_of(&content.hash);
        let is_there = unless_gone(dir.stat(&name))?.is_some();
        if is_there || !create_whole(self.0, &dir, &name, |copy| file.copy_to(copy))? {
            // It counts as new again, until its row is saved.
            dir.set_modified(&name, file.meta()?.changed_ns())?;
        }
        self.0.snapshots.stored.lock().insert(content.hash);
        Ok(())
    }

    /// Opens a file with a content that no file of the folder has. The next tidying removes it.
    pub fn of_bytes(self, bytes: &[u8], content: Content) -> io::Result<File> {
        let (dir, name) = (self.0.open_own(SNAPSHOTS, true)?, name_of(&content.hash));
        if unless_gone(dir.stat(&name))?.is_none() {
            create_whole(self.0, &dir, &name, |file| {
                file.write_at(bytes, 0).and_then(|()| file.sync())
            })?;
        }
        dir.open_file(&name)
    }

    /// Removes the snapshot with this content, if there is one.
    pub fn remove(self, content: Content) -> io::Result<()> {
        if self.0.snapshots.stored.lock().remove(&content.hash) {
            let dir = self.0.open_own(SNAPSHOTS, false);
            unless_gone(dir.and_then(|dir| dir.remove_file(&name_of(&content.hash))))?;
        }
        Ok(())
    }

    /// Finds the snapshots of an earlier run, and removes those that no file needs. Returns whether one can be removed soon.
    pub fn tidy(self) -> io::Result<bool> {
        let site = self.0;
        site.snapshots.busy.lock().retain(|_, busy| busy.until.max(busy.retry_at).elapsed() < KEPT);
        let Some(dir) = unless_gone(site.open_own(SNAPSHOTS, false))? else { return Ok(false) };
        let mut has_spare = false;
        for name in dir.list()? {
            let Some(meta) = unless_gone(dir.stat(&name))? else { continue };
            let hash = HEXLOWER.decode(&name).ok().and_then(|hash| Hash::try_from(hash).ok());
            let content = hash.map(|hash| Content { bytes: meta.bytes, hash });
            let is_needed = content.map(|content| self.is_needed(content)).transpose()?;
            let kept = if hash.is_some() { UNSAVED_FOR } else { KEPT };
            if is_needed == Some(true)
                || age(meta.changed_ns()) < kept
                || !unsettled(&meta).is_zero()
            {
                has_spare |= is_needed != Some(true);
                site.snapshots.stored.lock().extend(hash);
            } else {
                site.snapshots.stored.lock().retain(|stored| Some(*stored) != hash);
                unless_gone(dir.remove_file(&name))?;
            }
        }
        Ok(has_spare)
    }

    /// Whether the index has a file with this content, which the file itself cannot supply.
    fn is_needed(self, content: Content) -> io::Result<bool> {
        let site = self.0;
        let mut live = site.tables().sources(&site.id, &content.hash).map_err(io::Error::other)?;
        live.retain(|source| matches!(source, Source::Live(_)));
        let may_be_refreshed = live
            .iter()
            .any(|source| matches!(source, Source::Live(path) if site.git().is_index(path)));
        Ok(may_be_refreshed || !live.is_empty() && sources::open(site, content, &live).is_err())
    }
}
