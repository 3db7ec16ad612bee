//! Shared files, downloads, and the list of both, which survives restarts.
//!
//! Everything here blocks and may be called from several threads at once. A shared file stays where it is and is never
//! written to. A download is written to `NAME.part` beside its final name, and renamed when all of it is verified. A
//! piece counts as held only after it was synced. So after a crash there may be more on disk than the list says, but
//! never less.
//!
//! Read in this order: [`PieceStore`], `place` (how files are opened), `catalog` (the list on disk), then
//! `share`, `read`, `prepare`, `download`, `finish`, `resume`.

mod attributes;
mod cache;
mod catalog;
mod changing_directory;
mod copy_local;
mod deliveries;
mod download;
mod finish;
mod forget;
mod free_name;
mod hash;
mod holding_area;
mod items;
mod layout;
mod moved;
pub(super) mod place;
mod prepare;
mod queue;
mod read;
mod resume;
mod share;
mod spool;
mod target_conflicts;
mod walk;
mod zeros;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Instant;

pub(super) use catalog::loss;
pub use catalog::{FileOrigin, PIECES_FILE};
pub use download::{CommitError, Download};
pub use finish::FinishError;
pub use forget::ForgetError;
pub use hash::Progress;
use kith_pieces::attributes::AttributesId;
use kith_pieces::deliveries::{DeliveryKey, DeliveryRecord};
use kith_pieces::event::KnownFile;
use kith_pieces::{Audience, Bitmap, FileId};
use parking_lot::{Mutex, RwLock, RwLockReadGuard};
pub use prepare::{DownloadTarget, PrepareError, ReceivedManifest};
pub use read::ReadError;
pub use resume::Resumed;
pub use share::{Rehashed, ShareError};
pub use spool::Spool;

use self::cache::{Files, Manifests};
use self::catalog::{Catalog, Loaded, Row};
use self::items::Items;
use self::place::Stamp;
use super::database::DbError;

/// The limits of the store. They may change while it runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreLimits {
    pub files_max: usize,
    /// Maximum number of bytes of all downloads together, finished or not; 0: no limit.
    pub quota_bytes: u64,
    /// Bytes of a disk that downloads leave free. On a small disk, less stays free.
    pub reserve_bytes: u64,
}

impl Default for StoreLimits {
    fn default() -> StoreLimits {
        StoreLimits {
            files_max: 10_000,
            quota_bytes: 0,
            reserve_bytes: kith_os::space::RESERVE_BYTES,
        }
    }
}

/// A complete file from an earlier run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Known {
    /// The file, as the exchange needs it.
    pub known: KnownFile,
    /// Why the file must be hashed again before it is served: it looks changed, or is missing. Empty if no hashing is
    /// needed.
    pub problem: String,
}

/// An unfinished download from an earlier run. [`PieceStore::resume`] continues it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfinishedDownload {
    pub file: FileId,
    /// The name of the file. Hostile text until it is escaped.
    pub name: String,
    /// The final path of the download.
    pub path: PathBuf,
    /// Whether an existing file may be overwritten.
    pub force: bool,
    pub bytes: u64,
    pub pieces: u32,
    /// Number of pieces that are on disk according to the list. They are verified before the download continues.
    pub pieces_held: u32,
}

/// A file in the list, for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileInfo {
    pub file: FileId,
    /// The name of the file. Hostile text until it is escaped.
    pub name: String,
    pub bytes: u64,
    pub pieces: u32,
    pub directory: bool,
    pub kind: FileOrigin,
    /// The path of the file. For an unfinished download, there may be no file at this path yet.
    pub path: PathBuf,
    /// When the file was added to the list, Unix milliseconds.
    pub added_ms: u64,
    /// What is wrong with the file; empty if nothing is.
    pub problem: String,
    /// The id of the dates, permissions and links that belong to the file. None if there are none.
    pub attributes: Option<AttributesId>,
    /// Who may download the file.
    pub audience: Audience,
}

/// The shared files and downloads of this node. Clones share one store.
#[derive(Clone, Debug)]
pub struct PieceStore(Arc<Inner>);

/// What all clones share.
#[derive(Debug)]
struct Inner {
    /// The state directory, absolute.
    dir: Option<PathBuf>,
    /// The paths of [`PieceStore::keep_private`].
    own: OnceLock<Vec<PathBuf>>,
    catalog: Catalog,
    items: RwLock<Items>,
    manifests: Mutex<Manifests>,
    files: Mutex<Files>,
    limits: Mutex<StoreLimits>,
    /// The records of deliveries, as they are on the disk.
    deliveries: Mutex<BTreeMap<DeliveryKey, DeliveryRecord>>,
    /// Only one thread at a time may add files. The lock is held from the check of the list until the new file is in
    /// the list.
    adding: Mutex<()>,
    /// Held during a search for moved files.
    searching: Mutex<()>,
    /// The paths that running copies have chosen. Unlike downloads, they are not in the list.
    copy_targets: Mutex<BTreeSet<PathBuf>>,
    /// A number that grows when the store is halted, and again when it is recalled. So it is odd while the store is
    /// halted. A long operation stops if the number has changed since the operation began.
    epoch: AtomicU64,
}

/// A file of the list, in memory.
#[derive(Debug)]
struct Item {
    row: Row,
    problem: Mutex<String>,
    /// The last logged reason for not serving a part of this file.
    last_logged: Mutex<String>,
    /// Set if the last hashing has found another content than the manifest describes: the stamps of the files at that
    /// time, and a text that says what is different.
    mismatch: Mutex<Option<(Vec<Stamp>, String)>>,
    /// Whether a download of this file runs or is being prepared.
    busy: AtomicBool,
    running: Mutex<Weak<Download>>,
    /// Whether the file was looked for since it went missing.
    was_sought: AtomicBool,
    /// Whether this is a second copy of a complete file. Only the first copy is in the list of files.
    copy: bool,
}

impl Item {
    fn new(row: Row) -> Arc<Item> {
        Arc::new(Item::of(row, false))
    }

    fn copy(row: Row) -> Arc<Item> {
        let item = Item::of(row, true);
        item.busy.store(true, Ordering::Release);
        Arc::new(item)
    }

    fn of(row: Row, copy: bool) -> Item {
        let (problem, last_logged, mismatch, busy, running, was_sought) = Default::default();
        Item { row, problem, last_logged, mismatch, busy, running, was_sought, copy }
    }

    fn running(&self) -> Option<Arc<Download>> {
        self.running.lock().upgrade()
    }

    fn info(&self, file: FileId) -> FileInfo {
        FileInfo {
            file,
            name: self.row.name.clone(),
            bytes: self.row.bytes,
            pieces: self.row.pieces,
            directory: self.row.directory,
            kind: self.row.kind,
            path: self.row.root(),
            added_ms: self.row.added_ms,
            attributes: self.row.attributes,
            audience: self.row.audience.clone(),
            problem: self.problem.lock().clone(),
        }
    }

    fn whole(&self) -> bool {
        self.row.kind != FileOrigin::Unfinished
    }
}

impl PieceStore {
    /// Opens or creates [`PIECES_FILE`] in this directory. Without a directory, the list is only in memory. If the list
    /// was damaged and set aside, the second value is a line for the log.
    ///
    /// Fails only if the disk fails, or if not even a new file can be created.
    pub fn open(
        dir: Option<&Path>,
        limits: StoreLimits,
    ) -> Result<(PieceStore, Option<String>), DbError> {
        let (catalog, rows, aside) = Catalog::open(dir)?;
        let item = |(file, row): (FileId, Row)| {
            let item = Item::new(row);
            if item.whole() {
                *item.problem.lock() = first_look(&item.row);
            }
            (file, item)
        };
        let inner = Inner {
            dir: dir.and_then(|dir| std::path::absolute(dir).ok()),
            own: OnceLock::new(),
            deliveries: Mutex::new(catalog.deliveries()?),
            catalog,
            items: RwLock::new(rows.into_iter().map(item).collect()),
            manifests: Mutex::default(),
            files: Mutex::default(),
            limits: Mutex::new(limits),
            adding: Mutex::default(),
            searching: Mutex::default(),
            copy_targets: Mutex::default(),
            epoch: AtomicU64::new(0),
        };
        Ok((PieceStore(Arc::new(inner)), aside))
    }

    /// Closes the list of files properly, so that it opens fast the next time.
    pub fn close(&self) {
        self.0.catalog.close();
    }

    /// Stops all hashing. Until [`PieceStore::recall`], new hashing stops at once, too.
    pub fn halt(&self) {
        self.0.epoch.fetch_or(1, Ordering::Relaxed);
    }

    /// Wraps `progress` so that the operation also ends when the store is halted.
    fn until_halted<'a>(&'a self, progress: Progress<'a>) -> impl Fn(u64, u64) -> bool + 'a {
        let began = self.0.epoch.load(Ordering::Relaxed);
        move |done, total| {
            let wanted = progress(done, total);
            let now = self.0.epoch.load(Ordering::Relaxed);
            wanted && now == began && now.is_multiple_of(2)
        }
    }

    /// Saves that a person has stopped this download. The download continues only when it is requested again.
    pub fn set_aside(&self, file: &FileId) -> Result<(), DbError> {
        match self.item(file) {
            Some(item) if !item.whole() => self.0.catalog.put_stopped(file),
            _ => Ok(()),
        }
    }

    /// Returns the complete files, and the unfinished downloads that nobody has stopped. Ends [`PieceStore::halt`].
    pub fn recall(&self) -> Result<(Vec<Known>, Vec<UnfinishedDownload>), DbError> {
        let _ = self.0.epoch.try_update(Ordering::Relaxed, Ordering::Relaxed, |epoch| {
            (epoch % 2 == 1).then_some(epoch + 1)
        });
        let items: Vec<(FileId, Arc<Item>)> =
            self.items().iter().map(|(file, item)| (*file, Arc::clone(item))).collect();
        let (mut whole, mut unfinished) = (Vec::new(), Vec::new());
        for (file, item) in &items {
            let row = &item.row;
            if row.kind == FileOrigin::Unfinished {
                // The holding area decides for itself what to continue.
                if self.0.catalog.stopped(file)? || self.is_held(file) {
                    continue;
                }
                unfinished.push(UnfinishedDownload {
                    file: *file,
                    name: row.name.clone(),
                    path: row.root(),
                    force: row.force,
                    bytes: row.bytes,
                    pieces: row.pieces,
                    pieces_held: self.0.catalog.held(file, row.pieces)?.count(),
                });
            } else {
                whole
                    .push(Known { known: known(*file, row), problem: item.problem.lock().clone() });
            }
        }
        Ok((whole, unfinished))
    }

    /// Sets new limits. Files that exceed them stay.
    pub fn set_limits(&self, limits: StoreLimits) {
        *self.0.limits.lock() = limits;
    }

    /// All files in the list but those of the holding area, by id.
    pub fn rows(&self) -> Vec<FileInfo> {
        let items = self.items();
        let shown = items.iter().filter(|(file, _)| !items.held().contains(file));
        shown.map(|(file, item)| item.info(*file)).collect()
    }

    /// Number of files in the list, with those of the holding area.
    pub fn count(&self) -> usize {
        self.items().len()
    }

    pub fn info(&self, file: &FileId) -> Option<FileInfo> {
        self.item(file).map(|item| item.info(*file))
    }

    /// The id of the attributes of a file. None if there are none.
    pub fn attributes_of(&self, file: &FileId) -> Option<AttributesId> {
        self.item(file)?.row.attributes
    }

    /// Who may download a file. None if the file is not in the list.
    pub fn audience_of(&self, file: &FileId) -> Option<Audience> {
        self.item(file).map(|item| item.row.audience.clone())
    }

    /// The path of a file, or the final path of a download.
    pub fn path_of(&self, file: &FileId) -> Option<PathBuf> {
        self.item(file).map(|item| item.row.root())
    }

    /// What is wrong with a file; empty if nothing is.
    pub fn problem_of(&self, file: &FileId) -> String {
        self.item(file).map(|item| item.problem.lock().clone()).unwrap_or_default()
    }

    fn set_problem(&self, file: &FileId, problem: String) {
        if let Some(item) = self.item(file) {
            *item.problem.lock() = problem;
        }
    }

    /// Whether this text differs from the last one that was logged for a file. This avoids repeated lines if several
    /// chunks fail for the same reason.
    pub fn is_news(&self, file: &FileId, text: &str) -> bool {
        self.item(file).is_none_or(|item| {
            let mut last = item.last_logged.lock();
            let news = *last != text;
            text.clone_into(&mut last);
            news
        })
    }

    fn items(&self) -> RwLockReadGuard<'_, Items> {
        self.0.items.read()
    }

    fn item(&self, file: &FileId) -> Option<Arc<Item>> {
        let items = self.items();
        items.get(file).cloned()
    }

    fn put_item(&self, file: FileId, item: Arc<Item>) {
        self.forget_cached(&file);
        self.0.items.write().insert(file, item);
    }

    /// Changes the row of a listed file, on disk and then in memory.
    fn replace_row(&self, file: &FileId, row: Row) -> Result<(), DbError> {
        self.0.catalog.put_row(file, &row)?;
        self.put_item(*file, Item::new(row));
        Ok(())
    }

    fn take_item(&self, file: &FileId) -> Option<Arc<Item>> {
        let item = self.0.items.write().remove(file);
        self.forget_cached(file);
        item
    }

    fn forget_cached(&self, file: &FileId) {
        self.0.manifests.lock().remove(file);
        self.close_files(file);
    }

    /// Closes the files on disk that are open for reads of a shared file. An open file takes room on the disk even
    /// after it was deleted, and keeps the disk from being unmounted.
    fn close_files(&self, file: &FileId) {
        let closed = self.0.files.lock().remove(file);
        drop(closed);
    }

    /// Closes files that were not read for a while. Returns whether some files are still open.
    pub fn close_idle(&self) -> bool {
        let mut files = self.0.files.lock();
        let closed = files.take_idle(Instant::now());
        let some_left = !files.is_empty();
        drop(files);
        drop(closed);
        some_left
    }

    /// Whether a file is in the list as complete. The file may have changed since.
    pub fn is_whole(&self, file: &FileId) -> bool {
        self.item(file).is_some_and(|item| item.whole())
    }

    /// The path of a complete file, if nothing in it has changed since it was hashed.
    pub fn intact(&self, file: &FileId) -> Result<Option<PathBuf>, DbError> {
        let Some(item) = self.item(file).filter(|item| item.whole()) else { return Ok(None) };
        let loaded = self.loaded(file)?;
        if loaded.is_some_and(|loaded| item.unchanged(&loaded)) {
            return Ok(Some(item.row.root()));
        }
        let root = item.row.root();
        self.set_problem(
            file,
            format!("{} is missing or has changed since it was shared", root.display()),
        );
        self.close_files(file);
        Ok(None)
    }

    /// The manifest and stamps of a file.
    fn loaded(&self, file: &FileId) -> Result<Option<Arc<Loaded>>, DbError> {
        if let Some(loaded) = self.0.manifests.lock().get(file) {
            return Ok(Some(loaded));
        }
        let Some(loaded) = self.0.catalog.loaded(file)?.map(Arc::new) else { return Ok(None) };
        self.0.manifests.lock().insert(*file, Arc::clone(&loaded));
        Ok(Some(loaded))
    }
}

/// A complete file, as the exchange needs it.
fn known(file: FileId, row: &Row) -> KnownFile {
    KnownFile {
        file,
        name: row.name.clone(),
        bytes: row.bytes,
        piece_bytes: row.piece_bytes,
        manifest_bytes: row.manifest_bytes,
        attributes_bytes: row.attributes.map_or(0, |id| id.bytes),
        held: Bitmap::all(row.pieces),
        audience: row.audience.clone(),
    }
}

/// Checks a file quickly, without looking at every file of a directory. Returns what is wrong, or an empty text. Every
/// read checks the file again.
fn first_look(row: &Row) -> String {
    let root = row.root();
    match std::fs::symlink_metadata(&root) {
        Err(error) => format!("{} cannot be found ({error})", root.display()),
        Ok(meta) if row.directory && meta.is_dir() => String::new(),
        Ok(meta) if !row.directory && meta.is_file() && meta.len() == row.bytes => String::new(),
        Ok(_) => format!("{} has changed since it was shared", root.display()),
    }
}

#[cfg(test)]
mod tests;
