//! The history of a folder on this disk. A replaced or deleted file is moved to `.kith/trash/TIME/PATH`, where people can
//! also find it without kith. The database has a record of each, and of states whose content is not here.

mod listing;
mod reconcile;
mod tidy;

use std::collections::{BTreeSet, VecDeque};
use std::io::{self, ErrorKind};

use kith_folders::conflict_path;
use kith_folders::entry::Content;
use kith_folders::history::Fate;
use kith_folders::index::{FolderPath, above};
use kith_folders::retention::weight;
use kith_os::{Dir, File, FileType, Meta, unless_gone};
use kith_pieces::names::real;
use parking_lot::Mutex;

use super::root::Place;
use super::site::{Site, descend};
use super::sources::open_live;
use super::tables::{Change, HistoryRow, Source, StoredFile};
use crate::pieces::place::split;

/// The directory in `.kith`. It has one directory for each time, in Unix milliseconds, at which files were put there.
const TRASH: &str = "trash";
/// Maximum number of names that are tried for one file.
const TRIES_MAX: usize = 1_000;
/// A deleted file counts as moved if its content is wanted within this time, milliseconds.
const MOVED_WITHIN_MS: u64 = 3_600_000;
/// Number of recently replaced files that are checked for late writes at each tidying.
const RECENT_MAX: usize = 256;
/// If more paths than this have changed, the whole history is tidied.
const TOUCHED_MAX: usize = 16_384;
/// The real size of a smaller file is not looked up.
const SPARSE_MIN: u64 = 1 << 20;

/// What is known about a folder's history between calls.
#[derive(Debug, Default)]
pub(super) struct HistoryState {
    ledger: Mutex<Ledger>,
    /// Held while the history is tidied, reconciled or purged. It is taken before [`Site::applying`], never after.
    working: Mutex<()>,
}

#[derive(Debug, Default)]
struct Ledger {
    /// Whether the records are known to match the files.
    reconciled: bool,
    /// The intervals of changes that the user may want to undo.
    protected: Vec<(u64, u64)>,
    /// Paths with new records.
    touched: BTreeSet<FolderPath>,
    recent: VecDeque<FolderPath>,
    /// Whether programs had files of the history open at the last look.
    open: bool,
    versions: u64,
    bytes: u64,
    /// `bytes` when the last attempt to free space found nothing more to remove.
    exhausted_at: Option<u64>,
    /// `bytes` after the last pass over the whole history.
    bytes_after_pass: u64,
    /// Whether an incoming file would have fitted without the history.
    starving: bool,
}

impl HistoryState {
    pub fn protect(&self, intervals: Vec<(u64, u64)>) {
        self.ledger.lock().protected = intervals;
    }

    /// There may be files without records.
    pub fn reconcile_soon(&self) {
        self.ledger.lock().reconciled = false;
    }
}

impl Ledger {
    fn subtract(&mut self, bytes: u64) {
        self.versions = self.versions.saturating_sub(1);
        self.bytes = self.bytes.saturating_sub(weight(bytes));
    }
}

/// A file in the history that is wanted at a path of the folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Claim {
    path: String,
    until_ms: u64,
    stored: StoredFile,
}

impl Claim {
    pub fn record(&self) -> (String, u64) {
        (self.path.clone(), self.until_ms)
    }
}

impl StoredFile {
    fn new(batch: u64, meta: &Meta) -> StoredFile {
        StoredFile { batch, inode: meta.inode, bytes: meta.bytes, modified_ns: meta.modified_ns() }
    }

    /// Whether nothing was written to the file since it was put into the history.
    fn matches(&self, meta: &Meta) -> bool {
        (self.bytes, self.modified_ns) == (meta.bytes, meta.modified_ns())
    }
}

/// The disk space that a file of this length takes.
fn real_size(bytes: u64, open: impl FnOnce() -> io::Result<File>) -> u64 {
    let Some(Ok(file)) = (bytes >= SPARSE_MIN).then(open) else { return bytes };
    // Some file systems report no blocks for any file.
    let meta = file.meta().ok().filter(|meta| meta.allocated > 0 || file.is_hole(0, bytes));
    meta.map_or(bytes, |meta| meta.allocated.min(bytes))
}

#[derive(Clone, Copy)]
pub(super) struct History<'a>(pub &'a Site);

impl History<'_> {
    /// Notes changes of the index that may make records.
    pub fn recording(self, changes: &[Change]) {
        for change in changes {
            let stored = change.stored.map(|stored| self.size_of(&change.path, stored));
            let claimed = change.claimed.as_ref().map(|_| {
                let bytes = change.row().map_or(0, |row| row.kind().bytes());
                real_size(bytes, || open_live(self.0, &change.path))
            });
            let mut ledger = self.0.history.ledger.lock();
            if ledger.touched.len() <= TOUCHED_MAX {
                ledger.touched.insert(change.path.clone());
            }
            if let Some(bytes) = stored {
                ledger.versions += 1;
                ledger.bytes += weight(bytes);
                ledger.recent.push_front(change.path.clone());
                ledger.recent.truncate(RECENT_MAX);
            }
            if let Some(bytes) = claimed {
                ledger.subtract(bytes);
            }
        }
    }

    /// The disk space that a stored file takes. If it cannot be found, its length counts.
    fn size_of(self, path: &str, stored: StoredFile) -> u64 {
        real_size(stored.bytes, || {
            self.directory(stored.batch, path, false)?.open_file(&real(split(path).1))
        })
    }

    /// The directory that holds a stored file.
    fn directory(self, batch: u64, path: &str, make: bool) -> io::Result<Dir> {
        descend(
            self.0.open_own(&format!("{TRASH}/{batch}"), make)?,
            split(path).0,
            make.then_some(true),
        )
    }

    /// Moves a file into the history, as a version of `path`.
    pub fn put(
        self,
        (dir, name, meta): (&Dir, &[u8], &Meta),
        path: &str,
        at_ms: u64,
    ) -> io::Result<StoredFile> {
        let own_name = real(split(path).1);
        // Each version of a file gets its own place, even if two versions come within one millisecond.
        for batch in (at_ms..).take(TRIES_MAX) {
            match self
                .directory(batch, path, true)
                .and_then(|to| move_file((dir, name, meta), &to, &own_name))
            {
                Err(error)
                    if error.kind() == ErrorKind::AlreadyExists
                        || kith_os::is_gone(&error) && dir.stat(name).is_ok() => {}
                moved => return moved.map(|meta| StoredFile::new(batch, &meta)),
            }
        }
        Err(io::Error::other("it cannot be stored in the history"))
    }

    /// Returns a file to the first of these sources that has lost its own. Returns whether there is one.
    pub fn put_back(self, (dir, name): (&Dir, &[u8]), sources: &[Source]) -> io::Result<bool> {
        for (path, stored) in sources
            .iter()
            .filter_map(|source| self.row_of(source))
            .filter_map(|(path, row)| Some((path, row.stored?)))
        {
            let to = self.directory(stored.batch, path, true)?;
            let own_name = real(split(path).1);
            if unless_gone(to.stat(&own_name))?.is_none() {
                dir.set_modified(name, stored.modified_ns)?;
                return move_file((dir, name, &dir.stat(name)?), &to, &own_name).map(|_| true);
            }
        }
        Ok(false)
    }

    fn row_of(self, source: &Source) -> Option<(&str, HistoryRow)> {
        let Source::History(path, until_ms) = source else { return None };
        let row = self
            .0
            .tables()
            .record(&self.0.id, path, *until_ms)
            .inspect_err(|error| log::debug!("{error}"));
        Some((path, row.ok()??))
    }

    /// Opens the stored file of a record.
    pub fn open(self, path: &str, until_ms: u64) -> io::Result<File> {
        let row = self.0.tables().record(&self.0.id, path, until_ms).map_err(io::Error::other)?;
        let stored = row.and_then(|row| row.stored).ok_or(ErrorKind::NotFound)?;
        self.directory(stored.batch, path, false)?.open_file(&real(split(path).1))
    }

    /// The files among these sources that were just deleted, and so can be renamed to a path that wants their content.
    pub fn claims(self, sources: &[Source], content: Content) -> Vec<Claim> {
        let now = self.0.age_ms();
        let rows = sources.iter().filter_map(|source| self.row_of(source));
        let deleted = rows.filter(|(_, row)| {
            row.record.fate == Fate::Deleted && now.saturating_sub(row.age_ms) < MOVED_WITHIN_MS
        });
        let claims = deleted.filter_map(|(path, row)| {
            Some(Claim {
                path: path.to_owned(),
                until_ms: row.record.until_ms,
                stored: row.stored?,
            })
        });
        claims
            .filter(|claim| {
                claim.stored.bytes == content.bytes
                    && matches!(self.locate_claim(claim), Ok(Some(_)))
            })
            .collect()
    }

    /// The directory and name of a claimed file, if it is unchanged and has no other name.
    pub fn locate_claim(self, claim: &Claim) -> io::Result<Option<(Dir, Vec<u8>)>> {
        let name = real(split(&claim.path).1).into_owned();
        let found = unless_gone(
            self.directory(claim.stored.batch, &claim.path, false)
                .and_then(|dir| Ok((dir.stat(&name)?, dir))),
        )?;
        Ok(found
            .filter(|(meta, _)| {
                meta.kind == FileType::File && meta.links == 1 && claim.stored.matches(meta)
            })
            .map(|(_, dir)| (dir, name)))
    }

    /// A claimed file has left the history. Removes its emptied directories, and returns its record.
    pub fn vacated(self, claim: &Claim) -> (String, u64) {
        if let Err(error) = self.remove_empty_above(claim.stored.batch, &claim.path) {
            log::debug!("an empty directory stays in the history: {error}");
        }
        claim.record()
    }

    /// Removes the directories above a stored file that have become empty.
    fn remove_empty_above(self, batch: u64, path: &str) -> io::Result<()> {
        for directory in above(&format!("{batch}/{path}")) {
            let (higher, name) = split(directory);
            let removed = descend(self.0.open_own(TRASH, false)?, higher, None)
                .and_then(|dir| dir.remove_dir(&real(name)));
            if unless_gone(removed)? == Some(false) {
                break;
            }
        }
        Ok(())
    }
}

/// Moves a file to a free name, by copying it if that is on another file system. Returns its metadata there.
fn move_file(
    (from, name, meta): (&Dir, &[u8], &Meta),
    to: &Dir,
    new_name: &[u8],
) -> io::Result<Meta> {
    match from.rename(name, to, new_name) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices => {}
        Err(error) => return Err(error),
        // The id may have changed. Size and date stay those from before, so that a write in between is noticed.
        Ok(()) => {
            return Ok(Meta {
                inode: to.stat(new_name).map_or(meta.inode, |now| now.inode),
                ..*meta
            });
        }
    }
    let copied = if meta.kind == FileType::Link {
        to.make_link(new_name, &from.read_link(name)?)?;
        Ok(())
    } else {
        let file = from.open_file(name)?;
        let copy = to.create_file(new_name)?;
        file.copy_to(&copy).and_then(|()| copy.set_access(&file.access()?, meta.is_executable()))
    };
    let moved = copied.and_then(|()| {
        to.set_modified(new_name, meta.modified_ns())?;
        let meta = to.stat(new_name)?;
        to.sync()?;
        from.remove_file(name).map(|()| meta)
    });
    moved.or_else(|error| to.remove_file(new_name).and(Err(error)))
}

/// Puts a file that has changes of its own back into the folder: at `path` if that is free, and otherwise as a conflict
/// copy. `place`: the directory of `path`.
pub(super) fn surface(file: (&Dir, &[u8], &Meta), place: &Place, path: &str) -> io::Result<()> {
    let copies =
        (0..TRIES_MAX).map(|more| conflict_path(path, "local", file.2.modified_ns(), more));
    for path in [path.to_owned()].into_iter().chain(copies) {
        match move_file(file, &place.dir, &real(split(&path).1)) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            moved => return moved.and_then(|_| place.dir.sync()),
        }
    }
    Err(io::Error::other("it has too many conflict copies"))
}
