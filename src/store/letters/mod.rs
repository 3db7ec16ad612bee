//! Letters on the disk: letters written here, received letters, and letters kept for others. All are in one redb file.
//!
//! Changes survive a power failure once [`LetterStore::commit`] has returned. After a crash the file contains each
//! commit either completely or not at all. All changes of a commit share one sync, because the sync takes the most
//! time.

mod batch;
mod conversation;
mod delete;
mod inbox;
mod kept;
mod lists;
mod loans;
mod outbox;
mod tables;
mod totals;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use kith_mail::LetterId;
use kith_mail::rows::{ChangeOutcome, MailChange, MailLimits};
use kith_mesh::NodeId;
use parking_lot::{Mutex, MutexGuard, RwLock, RwLockReadGuard};
use redb::{Database, ReadTransaction, ReadableDatabase};

use self::batch::Batch;
pub use self::conversation::{ConversationLetter, ConversationPage, ConversationPosition};
pub use self::delete::FoundLetter;
use self::loans::Loans;
pub use self::loans::{Portion, Wanted};
use self::tables::{Numbers, RedbResult, TABLES, Tables};
use self::totals::MailTotals;
use super::database::{CheckLevel, DatabaseSpec, DbError, is_large};
use super::state_dir::check_room;
use crate::activity;

/// Name of the database file in the state directory.
pub const LETTERS_FILE: &str = "letters.redb";
const LETTERS: DatabaseSpec<MailTotals> = DatabaseSpec {
    name: "the message store",
    loss: "received messages, pending messages and messages stored for other nodes are lost; new keys are \
         generated, and an earlier message may be delivered again",
    tables: &TABLES,
    load: MailTotals::load,
};

/// How many letters and bytes are on the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Amounts {
    pub inbox_letters: u64,
    /// Bytes of the texts of received letters.
    pub inbox_bytes: u64,
    /// Number of finished letters that were sent from here.
    pub sent_letters: u64,
    /// Bytes of letters kept for others.
    pub kept_bytes: u64,
}

/// The letters on disk. Clones share one store and can be used from any thread at the same time.
///
/// Reads do not wait for commits. After an error the file is opened again before its next use, and the totals are
/// counted again.
#[derive(Clone, Debug)]
pub struct LetterStore(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    /// The path of the file; None if the store is only in memory.
    path: Option<PathBuf>,
    /// The database. Each use holds this lock for reading. Opening the file needs the lock for writing, so the file is
    /// never open twice.
    database: RwLock<Opened>,
    /// The totals after the last commit. Only commits and opening the file change them, and these never happen at the
    /// same time.
    totals: RwLock<MailTotals>,
    /// The letters on loan. This lock is taken after `database` and before `totals`.
    loans: Mutex<Loans>,
    limits: Mutex<MailLimits>,
    /// Whether there was a commit since the last [`LetterStore::settle`].
    unsettled: AtomicBool,
    /// Held during each commit, so that there is only one at a time.
    writing: Mutex<()>,
}

#[derive(Debug)]
struct Opened {
    /// The open database; None after an error, until the next use opens the file again.
    database: Option<Database>,
    /// Whether the disk takes no writes, so that the file can only be read.
    unwritable: bool,
    /// Whether reading the file has failed, so that it must be fully checked when it is opened again.
    suspect: bool,
    /// How often the file was opened. After an error, this number shows whether another thread has already opened it
    /// again.
    times: u64,
}

impl LetterStore {
    /// Opens or creates [`LETTERS_FILE`] in the state directory. Without a directory the store is only in memory. If
    /// the file was unreadable and had to be renamed, also returns a line for the log with the new name and the reason.
    ///
    /// `Err` only if the disk is at fault, or no new file can be created.
    pub fn open(
        dir: Option<&Path>,
        limits: MailLimits,
    ) -> Result<(LetterStore, Option<String>), DbError> {
        let path = dir.map(|dir| dir.join(LETTERS_FILE));
        let ((database, totals, aside), unwritable) = match &path {
            Some(path) => open_to_read(path, CheckLevel::Quick)?,
            None => ((LETTERS.in_memory()?, MailTotals::default(), None), false),
        };
        if path.is_none() {
            make_tables(&database).map_err(|e| DbError::at(LETTERS.name, nowhere(), e))?;
        }
        let shared = Shared {
            path,
            database: RwLock::new(Opened {
                database: Some(database),
                unwritable,
                suspect: false,
                times: 1,
            }),
            unsettled: AtomicBool::new(true),
            totals: RwLock::new(totals),
            loans: Mutex::default(),
            limits: Mutex::new(limits),
            writing: Mutex::new(()),
        };
        Ok((LetterStore(Arc::new(shared)), aside))
    }

    /// Changes the limits. Finished letters beyond the new limit are deleted with the next commits; all other letters
    /// stay.
    pub fn set_limits(&self, limits: MailLimits) {
        *self.0.limits.lock() = limits;
    }

    /// Makes these changes in one transaction, which is synced when this function returns. The outcomes are in the
    /// order of the changes.
    ///
    /// After an error nothing has changed, with one exception: after a failed sync, all changes may be on the disk.
    /// Making them again then returns [`ChangeOutcome::Duplicate`].
    pub fn commit(&self, changes: &[MailChange]) -> Result<Vec<ChangeOutcome>, DbError> {
        self.check_room(changes.iter().map(written).sum())?;
        let deletes =
            |change| matches!(change, &MailChange::Delete(_) | &MailChange::Withdrawn { .. });
        if changes.iter().any(deletes) {
            self.mark()?;
        }
        self.change(|batch| changes.iter().map(|change| batch.make(change)).collect())
    }

    /// Marks letters as read, like [`MailChange::Read`]. Returns those that were unread.
    pub fn mark_read(
        &self,
        letters: &[(NodeId, LetterId)],
    ) -> Result<Vec<(NodeId, LetterId)>, DbError> {
        self.check_room(0)?;
        self.change(|batch| {
            let fresh = batch.read(letters)?;
            if !fresh.is_empty() {
                batch.changed();
            }
            Ok(fresh)
        })
    }

    /// Makes one more commit, so that a large file opens quickly even after a crash. This lasts only until the next
    /// commit, so the caller settles only when no writes are pending. Small files always open quickly.
    pub fn settle(&self) -> Result<(), DbError> {
        let large = self.0.path.as_deref().is_some_and(is_large);
        if !large || !self.0.unsettled.swap(false, Ordering::Relaxed) {
            return Ok(());
        }
        let _one_at_a_time = self.0.writing.lock();
        self.guarded(true, |database| {
            let mut write = database.begin_write()?;
            write.set_quick_repair(true);
            Ok(activity::commit(write)?)
        })
    }

    /// Closes the file, so that it opens at once the next time. Waits until nobody uses the file.
    pub fn close(&self) {
        if self.0.path.is_some() {
            let mut current = self.0.database.write();
            current.database = None;
        }
    }

    /// Refuses a commit when the disk is nearly full, because after a failed commit the file must be opened again.
    fn check_room(&self, bytes: usize) -> Result<(), DbError> {
        match &self.0.path {
            // A text is written at most twice: with its page, and again if that page is split.
            Some(path) => Ok(check_room(path, 2 * bytes as u64)?),
            None => Ok(()),
        }
    }

    fn change<T>(&self, make: impl FnOnce(&mut Batch<'_>) -> RedbResult<T>) -> Result<T, DbError> {
        let _one_at_a_time = self.0.writing.lock();
        let limits = *self.0.limits.lock();
        self.guarded(true, |database| {
            let write = database.begin_write()?;
            let totals = self.totals();
            let mut batch = Batch::on(&write, &totals, limits)?;
            let made = make(&mut batch)?;
            let delta = batch.done()?;
            // Readers of the totals must not wait for the disk.
            drop(totals);
            if let Some(delta) = delta {
                activity::commit(write)?;
                self.0.unsettled.store(true, Ordering::Relaxed);
                // Loans and totals change together, so that a letter on loan always counts as unread.
                let mut loans = (!delta.read.is_empty()).then(|| self.loans());
                if let Some(loans) = &mut loans {
                    loans.end(&delta.read);
                }
                self.0.totals.write().take(delta);
            }
            Ok(made)
        })
    }

    /// Calls `run` with the state after the last commit.
    fn look<T>(&self, run: impl FnOnce(&ReadTransaction) -> RedbResult<T>) -> Result<T, DbError> {
        self.guarded(false, |database| run(&database.begin_read()?))
    }

    fn totals(&self) -> RwLockReadGuard<'_, MailTotals> {
        self.0.totals.read()
    }

    fn loans(&self) -> MutexGuard<'_, Loans> {
        self.0.loans.lock()
    }

    /// Calls `run` with the database. After an error, redb requires that the file is opened again, which the next call
    /// does.
    fn guarded<T>(
        &self,
        write: bool,
        run: impl FnOnce(&Database) -> RedbResult<T>,
    ) -> Result<T, DbError> {
        let path = self.0.path.as_deref().unwrap_or(nowhere());
        let current = self.opened(write)?;
        let Some(database) = &current.database else {
            return Err(DbError::Broken(path.to_owned()));
        };
        let times = current.times;
        // If the file is damaged while the daemon runs, redb may panic instead of returning an error.
        let done = match catch_unwind(AssertUnwindSafe(|| run(database))) {
            Ok(done) => done.map_err(|source| DbError::at(LETTERS.name, path, source)),
            Err(_) => Err(DbError::Broken(path.to_owned())),
        };
        drop(current);
        if let (Err(error), true) = (&done, self.0.path.is_some()) {
            let mut current = self.0.database.write();
            // Another thread may have opened the file again meanwhile.
            if current.times == times {
                current.database = None;
                current.suspect = !matches!(error, DbError::State(_));
            }
        }
        done
    }

    /// The open database. The file is opened again after an error. It is also opened again before a write if the disk
    /// took no writes the last time.
    fn opened(&self, write: bool) -> Result<RwLockReadGuard<'_, Opened>, DbError> {
        let fit = |current: &Opened| current.database.is_some() && !(write && current.unwritable);
        loop {
            let current = self.0.database.read();
            let Some(path) = self.0.path.as_ref().filter(|_| !fit(&current)) else {
                return Ok(current);
            };
            drop(current);
            let mut current = self.0.database.write();
            if !fit(&current) {
                let check = if current.suspect { CheckLevel::Whole } else { CheckLevel::Quick };
                let (found, unwritable) = match write {
                    true => (open_file(path, check)?, false),
                    false => open_to_read(path, check)?,
                };
                current.database = Some(self.take_in(found));
                current.unwritable = unwritable;
                current.suspect = false;
                current.times += 1;
            }
        }
    }

    /// Takes over the totals of a file that was opened again.
    fn take_in(&self, (database, mut found, aside): Found) -> Database {
        if let Some(message) = aside {
            log::warn!("{message}");
        }
        let mut totals = self.0.totals.write();
        // No number is assigned twice, even if the file with the old numbers was set aside.
        let (before, now) = (totals.sums.numbers, found.sums.numbers);
        found.sums.numbers = Numbers {
            came: now.came.max(before.came),
            written: now.written.max(before.written),
            finished: now.finished.max(before.finished),
        };
        *totals = found;
        database
    }
}

/// A text that says what is lost because an unreadable file was set aside; None once that file is gone.
pub(super) fn loss(dir: &Path) -> Option<String> {
    LETTERS.loss(&dir.join(LETTERS_FILE))
}

/// A file that was opened, its totals, and a line for the log if an unreadable file was set aside.
type Found = (Database, MailTotals, Option<String>);

fn open_file(path: &Path, check: CheckLevel) -> Result<Found, DbError> {
    let (database, totals, aside) = LETTERS.open_or_set_aside(path, check)?;
    with_tables(&database, path)?;
    Ok((database, totals, aside))
}

/// Opens the file. If its disk takes no writes, opens it for reading only and returns true.
fn open_to_read(path: &Path, check: CheckLevel) -> Result<(Found, bool), DbError> {
    match open_file(path, check) {
        Err(why) if why.takes_no_writes() => {
            log::error!("the message store is read-only: {why}");
            let (database, totals) = LETTERS.open_unwritable(path, why)?;
            with_tables(&database, path)?;
            Ok(((database, totals, None), true))
        }
        opened => Ok((opened?, false)),
    }
}

fn with_tables(database: &Database, path: &Path) -> Result<(), DbError> {
    let made = catch_unwind(AssertUnwindSafe(|| make_tables(database)));
    let made = made.map_err(|_| DbError::Broken(path.to_owned()))?;
    made.map_err(|source| DbError::at(LETTERS.name, path, source))
}

/// Bytes of text that a change writes.
fn written(change: &MailChange) -> usize {
    match change {
        MailChange::Write { body, .. } => body.len(),
        MailChange::Receive(letter) => letter.body.len(),
        MailChange::Keep { letter, .. } => letter.sealed.len(),
        _ => 0,
    }
}

/// Creates all tables, so that reads need not handle missing ones.
fn make_tables(database: &Database) -> RedbResult<()> {
    if database.begin_read()?.list_tables()?.count() == TABLES.len() {
        return Ok(());
    }
    let write = database.begin_write()?;
    drop(Tables::of(&write)?);
    Ok(activity::commit(write)?)
}

fn nowhere() -> &'static Path {
    Path::new("in memory")
}

#[cfg(test)]
mod tests;
