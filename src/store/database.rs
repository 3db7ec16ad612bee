//! Common code of the databases in the state directory: opening, setting aside unreadable files, writing.

mod group;
mod overlay;

use std::collections::BTreeMap;
use std::fs::{self, File, OpenOptions};
use std::io::ErrorKind::{InvalidData, InvalidInput, NotFound, UnexpectedEof};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use kith_os::sync::sync_dir_of;
use kith_os::{private, rename};
use kith_text::size;
use redb::{
    Builder, Database, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition,
    TableError, TableHandle,
};
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(super) use self::group::GroupCommit;
use self::overlay::Overlay;
use super::state_dir::StateError;
use super::sync::DatabaseFile;
use super::unix_ms;
use crate::activity;

/// Size of redb's cache for each table, in bytes. A commit touches pages of most tables. A page that does not fit into
/// the cache is written early, and is written again if it changes later. With a quarter of this size, a commit of 256
/// letters writes almost twice as much.
const CACHE_BYTES_PER_TABLE: usize = 256 * 1024;

/// Files up to this size are fully checked whenever they are opened. Larger files are checked only after a crash or an
/// error, because a full check of them takes minutes on a slow disk.
const CHECKED_BYTES_MAX: u64 = 16 * 1024 * 1024;

/// A file that is set aside gets a new name: the old name, this text, and the time in milliseconds.
const SET_ASIDE: &str = ".set-aside-";

/// Number of full checks of large files in this process.
static WHOLE_CHECKS: AtomicU64 = AtomicU64::new(0);

/// How thoroughly a file is checked when it is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CheckLevel {
    /// Checks the whole file only if it is small, or after a crash.
    Quick,
    /// Checks the whole file, because reading it has failed.
    Whole,
}

/// Keys and values are bytes, mostly postcard. The number in the table's name is the version of their format.
pub(super) type Table = TableDefinition<'static, &'static [u8], &'static [u8]>;

pub(super) struct DatabaseSpec<T> {
    /// The name of the database in messages.
    pub name: &'static str,
    /// What the user loses when the file is set aside.
    pub loss: &'static str,
    /// The tables of the database. A file with other tables is from another version of kith and counts as unreadable.
    pub tables: &'static [Table],
    /// Reads the rows that the owner of the database keeps in memory.
    pub load: fn(&ReadTransaction) -> Result<T, Unreadable>,
}

/// Why a database cannot be opened, read or saved. The file is unchanged or set aside.
#[derive(Debug, thiserror::Error)]
pub enum DbError {
    /// The file or its directory cannot be used.
    #[error(transparent)]
    State(#[from] StateError),
    /// redb returned an error. The next save reopens the database.
    #[error("{what} {} cannot be used", path.display())]
    Database {
        /// The database's name in messages.
        what: &'static str,
        path: PathBuf,
        source: Box<redb::Error>,
    },
    /// redb panicked or failed without an explanation. The next save reopens the database.
    #[error("the database library failed while using {}", .0.display())]
    Broken(PathBuf),
}

impl DbError {
    /// Whether the disk of the state directory is full.
    pub fn is_full(&self) -> bool {
        matches!(self, DbError::State(StateError::Full { .. }))
    }

    /// Whether the disk is full or mounted read-only. Reading still works.
    pub(super) fn takes_no_writes(&self) -> bool {
        self.why_nothing_is_saved().is_some()
    }

    /// As [`StateError::why_nothing_is_saved`].
    pub fn why_nothing_is_saved(&self) -> Option<String> {
        match self {
            DbError::State(error) => error.why_nothing_is_saved(),
            _ => None,
        }
    }

    pub(super) fn at(what: &'static str, path: &Path, source: redb::Error) -> DbError {
        match source {
            redb::Error::Io(source) => StateError::at(path, source).into(),
            source => {
                let (path, source) = (path.to_owned(), Box::new(source));
                DbError::Database { what, path, source }
            }
        }
    }
}

/// Why a file is unreadable, worded for users.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unreadable {
    #[error("{0}")]
    Database(redb::Error),
    #[error("it has the table {0}, which another version of kith created")]
    Version(String),
    #[error("an entry in {0} is damaged")]
    Entry(String),
    #[error("it is damaged")]
    Damaged,
    #[error("it is empty")]
    Empty,
}

impl Unreadable {
    pub fn from_redb(error: impl Into<redb::Error>) -> Unreadable {
        Unreadable::Database(error.into())
    }

    /// Whether the content of the file is damaged, as opposed to an error of the disk, permissions or
    /// another process.
    fn is_damage(&self) -> bool {
        !matches!(self, Unreadable::Database(source) if !is_damage(source))
    }
}

impl<T> DatabaseSpec<T> {
    /// Opens or creates the file and returns its content. If an unreadable file was set aside, also returns
    /// a log message that says where and why.
    ///
    /// Fails only on a disk error, or if no new file can be created.
    pub fn open_or_set_aside(
        &self,
        path: &Path,
        check: CheckLevel,
    ) -> Result<(Database, T, Option<String>), DbError> {
        let why = match self.open(path, check) {
            Ok((database, content)) => return Ok((database, content, None)),
            Err(why) if !why.is_damage() => return Err(self.failed(path, why)),
            Err(why) => why,
        };
        let now_ms = unix_ms();
        let file = path.file_name().unwrap_or_default().to_string_lossy();
        let aside = path.with_file_name(format!("{file}{SET_ASIDE}{now_ms}"));
        rename::replace(path, &aside).map_err(|e| StateError::at(path, e))?;
        let opened = self.open(path, check);
        let (database, content) = opened.map_err(|why| self.failed(path, why))?;
        let message = format!(
            "{} could not be read ({why}); it was moved to {} and replaced by an empty one: {}",
            self.name,
            aside.display(),
            self.loss
        );
        Ok((database, content, Some(message)))
    }

    /// The message that data was lost. Returned as long as the file that was set aside is still beside `path`.
    pub fn loss(&self, path: &Path) -> Option<String> {
        let (dir, file) = (path.parent()?, path.file_name()?.to_string_lossy());
        let names = fs::read_dir(dir).ok()?.flatten().map(|entry| entry.file_name());
        let old = format!("{file}{SET_ASIDE}");
        let aside = names.filter(|name| name.to_string_lossy().starts_with(&old)).max()?;
        Some(format!(
            "{} could not be read and was moved to {}: {}; this is shown until that file is moved to another \
             directory or removed",
            self.name,
            dir.join(aside).display(),
            self.loss
        ))
    }

    /// Opens or creates the file.
    pub fn open(&self, path: &Path, check: CheckLevel) -> Result<(Database, T), Unreadable> {
        let large = is_large(path);
        match self.open_as(path, check == CheckLevel::Whole || !large) {
            // A full check can repair some damage.
            Err(why) if large && check == CheckLevel::Quick && why.is_damage() => {
                self.open_as(path, true)
            }
            opened => opened,
        }
    }

    /// Opens or creates the file. A panic of redb becomes an error, because some damage passes the check of all pages
    /// and then violates an assertion.
    fn open_as(&self, path: &Path, whole: bool) -> Result<(Database, T), Unreadable> {
        let open = AssertUnwindSafe(|| {
            let file = match OpenOptions::new().read(true).write(true).open(path) {
                Err(error) if error.kind() == NotFound => return self.make(path),
                opened => opened.map_err(Unreadable::from_redb)?,
            };
            match file.metadata().map_err(Unreadable::from_redb)?.len() {
                // redb would create a new database in an empty file.
                0 => Err(Unreadable::Empty),
                bytes => self.open_file(file, whole, bytes),
            }
        });
        catch_unwind(open).unwrap_or(Err(Unreadable::Damaged))
    }

    /// Creates the file under a temporary name and renames it, so that a crash cannot leave half a database.
    fn make(&self, path: &Path) -> Result<(Database, T), Unreadable> {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let new = path.with_file_name(format!(".{name}.new"));
        let make = || {
            match fs::remove_file(&new) {
                Err(error) if error.kind() != NotFound => return Err(Unreadable::from_redb(error)),
                _ => {}
            }
            // The file is created without redb, because redb would let other users read it.
            let made = self.open_file(
                private::create_new(&new).map_err(Unreadable::from_redb)?,
                false,
                0,
            )?;
            rename::replace(&new, path).map_err(Unreadable::from_redb)?;
            sync_dir_of(path).map_err(Unreadable::from_redb)?;
            Ok(made)
        };
        let made = make();
        if made.is_err() {
            // The caller gets the first error. If the file cannot be removed, the next call removes it.
            let _ = fs::remove_file(&new);
        }
        made
    }

    /// Copies the content to a new file beside `path`, and returns the name of the new file. Unlike the old file, the
    /// new one has no free pages in which deleted entries can still be read.
    pub fn copy(&self, path: &Path, read: &ReadTransaction) -> Result<PathBuf, Unreadable> {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let new = path.with_file_name(format!(".{name}.copy"));
        let copy = || {
            match fs::remove_file(&new) {
                Err(error) if error.kind() != NotFound => return Err(Unreadable::from_redb(error)),
                _ => {}
            }
            let file = private::create_new(&new).map_err(Unreadable::from_redb)?;
            let file = DatabaseFile::new(file).map_err(Unreadable::from_redb)?;
            let database =
                self.builder().create_with_backend(file).map_err(Unreadable::from_redb)?;
            copy_tables(self.tables, read, &database).map_err(Unreadable::Database)
        };
        let copied = copy();
        if copied.is_err() {
            // The caller gets the first error. If the file cannot be removed, the next call removes it.
            let _ = fs::remove_file(&new);
        }
        copied.map(|()| new)
    }

    fn open_file(&self, file: File, whole: bool, bytes: u64) -> Result<(Database, T), Unreadable> {
        let file = DatabaseFile::new(file).map_err(Unreadable::from_redb)?;
        let mut builder = self.builder();
        builder.set_check_integrity_on_open(whole);
        if bytes > CHECKED_BYTES_MAX {
            let name = self.name;
            builder.set_repair_callback(move |session| {
                if session.progress() == 0.0 {
                    WHOLE_CHECKS.fetch_add(1, Ordering::Relaxed);
                    log::info!(
                        "{name} was not closed cleanly, so all of it ({}) is being checked; this can take minutes",
                        size(bytes)
                    );
                }
            });
        }
        let database = builder.create_with_backend(file).map_err(Unreadable::from_redb)?;
        let content = self.read(&database)?;
        Ok((database, content))
    }

    /// Opens the file on a disk that accepts no writes. Changes stay in memory. `why`: the error of the disk.
    pub fn open_unwritable(&self, path: &Path, why: DbError) -> Result<(Database, T), DbError> {
        let file = match File::open(path) {
            Ok(file) => Some(file),
            Err(error) if error.kind() == NotFound => None,
            Err(_) => return Err(why),
        };
        let open = |file| {
            let overlay = Overlay::new(file).map_err(Unreadable::from_redb)?;
            let database =
                self.builder().create_with_backend(overlay).map_err(Unreadable::from_redb)?;
            let content = self.read(&database)?;
            Ok((database, content))
        };
        let guarded = |file| {
            catch_unwind(AssertUnwindSafe(|| open(file))).unwrap_or(Err(Unreadable::Damaged))
        };
        let opened = guarded(file).or_else(|damage| {
            log::warn!(
                "{} cannot be read ({damage}), and its disk is not writable: {}",
                self.name,
                self.loss
            );
            guarded(None)
        });
        opened.map_err(|why| self.failed(path, why))
    }

    /// A database in memory only, for a daemon without a state directory.
    pub fn in_memory(&self) -> Result<Database, DbError> {
        let backend = redb::backends::InMemoryBackend::new();
        let failed =
            |e: redb::DatabaseError| DbError::at(self.name, Path::new("in memory"), e.into());
        self.builder().create_with_backend(backend).map_err(failed)
    }

    /// The error for a file that cannot be opened. `why`: the reason.
    pub fn failed(&self, path: &Path, why: Unreadable) -> DbError {
        match why {
            Unreadable::Database(source) => DbError::at(self.name, path, source),
            _ => DbError::Broken(path.to_owned()),
        }
    }

    fn read(&self, database: &Database) -> Result<T, Unreadable> {
        let read = database.begin_read().map_err(Unreadable::from_redb)?;
        for table in read.list_tables().map_err(Unreadable::from_redb)? {
            if !self.tables.iter().any(|ours| ours.name() == table.name()) {
                return Err(Unreadable::Version(table.name().to_owned()));
            }
        }
        (self.load)(&read)
    }

    fn builder(&self) -> Builder {
        let mut builder = Database::builder();
        builder.set_cache_size(self.tables.len() * CACHE_BYTES_PER_TABLE);
        builder
    }
}

fn copy_tables(tables: &[Table], read: &ReadTransaction, to: &Database) -> Result<(), redb::Error> {
    let mut write = to.begin_write()?;
    write.set_quick_repair(true);
    for definition in tables {
        let mut copy = write.open_table(*definition)?;
        for row in read.open_table(*definition)?.iter()? {
            let (key, value) = row?;
            copy.insert(key.value(), value.value())?;
        }
    }
    Ok(activity::commit(write)?)
}

/// Whether a full check of the file takes long.
pub(super) fn is_large(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|about| about.len() > CHECKED_BYTES_MAX)
}

/// Whether the error is about the content of the file, not the disk, permissions or another process.
fn is_damage(error: &redb::Error) -> bool {
    match error {
        // redb reports a short file or a wrong magic number as an I/O error of these kinds.
        redb::Error::Io(e) => {
            matches!(e.kind(), InvalidData | InvalidInput | UnexpectedEof)
        }
        redb::Error::DatabaseAlreadyOpen | redb::Error::LockProtocolMismatch => false,
        _ => true,
    }
}

/// Number of full checks of large files in this process.
#[cfg(test)]
pub(super) fn whole_checks() -> u64 {
    WHOLE_CHECKS.load(Ordering::Relaxed)
}

/// All rows of a table, decoded with postcard.
pub(super) fn load<K: DeserializeOwned + Ord, V: DeserializeOwned>(
    read: &ReadTransaction,
    definition: Table,
) -> Result<BTreeMap<K, V>, Unreadable> {
    let table = match read.open_table(definition) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(BTreeMap::new()),
        opened => opened.map_err(Unreadable::from_redb)?,
    };
    let mut rows = BTreeMap::new();
    for row in table.iter().map_err(Unreadable::from_redb)? {
        let (key, value) = row.map_err(Unreadable::from_redb)?;
        match (decode(key.value()), decode(value.value())) {
            (Some(key), Some(value)) => rows.insert(key, value),
            _ => return Err(Unreadable::Entry(definition.name().to_owned())),
        };
    }
    Ok(rows)
}

/// A row to write. Without a value, the row is removed.
pub(super) struct RowChange {
    pub table: Table,
    pub key: Vec<u8>,
    pub value: Option<Vec<u8>>,
}

/// Writes all changes in one transaction that is on disk when this returns.
pub(super) fn commit<'a>(
    database: &Database,
    changes: impl IntoIterator<Item = &'a RowChange>,
) -> Result<(), redb::Error> {
    let write = database.begin_write()?;
    for change in changes {
        let mut table = write.open_table(change.table)?;
        match &change.value {
            Some(value) => table.insert(change.key.as_slice(), value.as_slice())?,
            None => table.remove(change.key.as_slice())?,
        };
    }
    Ok(activity::commit(write)?)
}

pub(super) fn encode<T: Serialize>(value: &T) -> Vec<u8> {
    postcard::to_vec(value).expect("plain values in memory always encode")
}

/// Decodes one value. `None` if the bytes are damaged, or if more bytes follow the value.
pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Option<T> {
    postcard::from_bytes_exact(bytes).ok()
}
