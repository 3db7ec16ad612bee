//! Copies a file that is in use, so that the copy has a state that the file really had.
//!
//! SQLite puts each page into the log or journal before it overwrites it in the database. So a
//! copy is consistent with an overlay that was the same throughout, or if nothing has changed.
//!
//! A database in rollback mode may never rest for that long. A SHARED lock would make programs
//! without a busy timeout fail. A lease on the journal only delays the call that opens it.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::thread;
use std::time::{Duration, Instant};

use kith_folders::sqlite::{JOURNAL, LOG, may_be_database};
use kith_os::lease::{Lease, Tolerate, Use};
use kith_os::{Dir, Faults, File, is_gone, unless_gone};

use super::created::create_whole;
use super::database::{Database, Written};
use super::git::index::is_unwritable;
use super::root::Place;
use super::site::Site;
use super::stamp::{CLOCK_STEP, stamp, unsettled};

/// How often a copy is brought up to date before it is given up.
const PATCHES_MAX: usize = 3;
/// How long the end of a transaction is awaited, and how often that is checked.
const GAP_AWAITED: Duration = Duration::from_secs(1);
const GAP_POLL: Duration = Duration::from_millis(1);
/// How long a file is watched for a sign that it is a database.
const SIGN_AWAITED: Duration = Duration::from_millis(100);
/// The longest delay of a program for one copy. Its other connections commonly wait five seconds.
const PAUSE_MAX: Duration = Duration::from_secs(3);
/// The date by which kith knows its own empty journals. FAT can store it.
const OWN_JOURNAL_NS: i64 = 946_684_800_000_000_000;
const READ_BYTES: usize = 1 << 20;
const BLOCK_BYTES: usize = 4 << 10;

/// A file of a folder that is being copied.
pub(super) struct Original<'a> {
    pub site: &'a Site,
    pub place: &'a Place,
    pub name: &'a [u8],
    pub file: &'a File,
}

impl Original<'_> {
    /// Fills an empty file. Returns whether it is consistent.
    pub fn copy_to(&self, copy: &File) -> io::Result<bool> {
        let mut is_consistent = self.database().attempt(self.file, copy, || {
            if !self.file.reflink_to(copy)? {
                self.file.copy_unsynced_to(copy)?;
            }
            Ok(true)
        })?;
        let mut pause_left = PAUSE_MAX;
        for _ in 0..PATCHES_MAX {
            let patch =
                |until| self.database().attempt(self.file, copy, || self.patch(copy, until));
            is_consistent = is_consistent || self.paused(&mut pause_left, patch)?;
        }
        Ok(is_consistent)
    }

    fn database(&self) -> Database<'_> {
        Database { dir: &self.place.dir, name: self.name }
    }

    /// Writes only the blocks in which a copy differs. Returns false if the time is up first.
    fn patch(&self, copy: &File, until: Option<Instant>) -> io::Result<bool> {
        let bytes = self.file.meta()?.bytes;
        copy.set_len(bytes)?;
        let mut new = vec![0; READ_BYTES];
        let mut old = vec![0; READ_BYTES];
        for start in (0..bytes).step_by(READ_BYTES) {
            if until.is_some_and(|until| until < Instant::now()) {
                return Ok(false);
            }
            let length = (bytes - start).min(READ_BYTES as u64) as usize;
            self.file.read_at(&mut new[..length], start)?;
            copy.read_at(&mut old[..length], start)?;
            let blocks = new[..length].chunks(BLOCK_BYTES).zip(old[..length].chunks(BLOCK_BYTES));
            for ((new, old), offset) in blocks.zip((start..).step_by(BLOCK_BYTES)) {
                if new != old {
                    copy.write_at(new, offset)?;
                }
            }
        }
        Ok(true)
    }

    /// Runs `work` between two transactions if that is possible, and then tells it when to end.
    fn paused(
        &self,
        left: &mut Duration,
        work: impl FnOnce(Option<Instant>) -> io::Result<bool>,
    ) -> io::Result<bool> {
        let database = self.database();
        let meta = self.file.meta()?;
        let may_pause = !left.is_zero()
            && self.place.abilities.notifies
            && may_be_database(meta.bytes)
            && database.regular(LOG)?.is_none()
            && !matches!(Lease::take(self.file, Tolerate::Readers), Use::Unknown);
        let begun = Instant::now();
        let mut is_database = false;
        while may_pause && begun.elapsed() < if is_database { GAP_AWAITED } else { SIGN_AWAITED } {
            // An encrypted one shows only during a transaction.
            is_database = is_database || database.is_one(&meta)?;
            if is_database
                && let Some(journal) = self.open_journal()?
                && let Use::Free(_lease) = Lease::take(&journal, Tolerate::Readers)
                && database.overlay(&meta)?.is_none()
                && journal.meta()?.links > 0
            {
                let until = Instant::now() + *left;
                let result = work(Some(until));
                *left = until.saturating_duration_since(Instant::now());
                return result;
            }
            thread::sleep(GAP_POLL);
        }
        work(None)
    }

    /// Opens the journal, or else an empty one, which means nothing to SQLite. That one stays until
    /// the next commit or [`clear_own_journal`], because a program may already be opening it.
    fn open_journal(&self) -> io::Result<Option<File>> {
        let dir = &self.place.dir;
        let name = self.database().companion(JOURNAL);
        if unless_gone(dir.stat(&name))?.is_none() {
            create_whole(self.site, dir, &name, |journal| {
                journal.set_access(&self.file.access()?, false)?;
                journal.set_modified(OWN_JOURNAL_NS).map(drop)
            })?;
        }
        unless_gone(dir.open_file(&name))
    }
}

impl Database<'_> {
    /// `read` copies the main file, and tells whether it has finished.
    fn attempt(
        self,
        file: &File,
        copy: &File,
        read: impl FnOnce() -> io::Result<bool>,
    ) -> io::Result<bool> {
        match self.read_and_check(file, copy, read) {
            Err(error) if is_gone(&error) || error.kind() == ErrorKind::UnexpectedEof => Ok(false),
            result => result,
        }
    }

    fn read_and_check(
        self,
        file: &File,
        copy: &File,
        read: impl FnOnce() -> io::Result<bool>,
    ) -> io::Result<bool> {
        let before = self.dir.stat(self.name)?;
        // Whatever is written after this wait changes the stamp.
        thread::sleep(unsettled(&before).min(CLOCK_STEP));
        let overlay = self.overlay(&before)?;
        if !read()? {
            return Ok(false);
        }
        let written = overlay.as_ref().map(|overlay| self.write_overlay_to(overlay, copy));
        let header = self.overlay(&before)?.map(|overlay| overlay.header);
        let after = self.dir.stat(self.name)?;
        if header != overlay.map(|overlay| overlay.header) || after.id() != file.meta()?.id() {
            return Ok(false);
        }
        Ok(match written.transpose()? {
            Some(Written::Pages) => true,
            Some(Written::Nothing) | None => stamp(&after) == stamp(&before),
            Some(Written::Unclear) => false,
        })
    }
}

/// A database anywhere on this machine, whose log or journal has pages that the file itself lacks.
pub struct IncompleteDatabase {
    dir: Dir,
    name: Vec<u8>,
}

impl IncompleteDatabase {
    /// None for any other path, also for one that cannot be read.
    pub fn at(path: &Path) -> Option<IncompleteDatabase> {
        let dir = Dir::open(path.parent()?, &Faults::default()).ok()?;
        let name = path.file_name()?.as_encoded_bytes().to_vec();
        Database { dir: &dir, name: &name }.overlay(&dir.stat(&name).ok()?).ok()??;
        Some(IncompleteDatabase { dir, name })
    }

    /// Fills an empty file with the committed state. Returns false if it never rests for long enough.
    pub fn copy_to(&self, copy: &File) -> io::Result<bool> {
        let file = self.dir.open_file(&self.name)?;
        let database = Database { dir: &self.dir, name: &self.name };
        for _ in 0..=PATCHES_MAX {
            copy.set_len(0)?;
            if database.attempt(&file, copy, || file.copy_unsynced_to(copy).map(|()| true))? {
                return copy.sync().map(|()| true);
            }
        }
        Ok(false)
    }
}

/// Removes the empty journal that a pause has left, unless a program may write to the database.
pub(super) fn clear_own_journal(database: Database) -> io::Result<()> {
    let name = database.companion(JOURNAL);
    let is_own = || {
        let journal = database.regular(JOURNAL)?;
        io::Result::Ok(
            journal.is_some_and(|it| it.bytes == 0 && it.modified_ns() == OWN_JOURNAL_NS),
        )
    };
    if !is_own()? {
        return Ok(());
    }
    let file = unless_gone(database.dir.open_file(database.name))?;
    let lease = file.as_ref().map(|file| Lease::take(file, Tolerate::Readers));
    if matches!(lease, None | Some(Use::Free(_))) && is_own()? {
        match unless_gone(database.dir.remove_file(&name)) {
            Err(error) if is_unwritable(&error) => log::debug!("an empty journal stays: {error}"),
            removed => drop(removed?),
        }
    }
    Ok(())
}
