//! A running download. Pieces are verified and written, and count as held after they were synced.
//!
//! Written files stay open until they are synced. The system reports a failed write only once, and only through a file
//! that was open at that time. After a failed sync, everything written since the last successful sync counts as lost.
//! This includes pieces that can still be read correctly, since they may only be in memory.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use kith_os::sync::Disk;
use kith_os::{File, Open};
use kith_pieces::event::{DownloadError, KnownFile, StoreOutcome};
use kith_pieces::frame::FilePart;
use kith_pieces::manifest::Extent;
use kith_pieces::sha256::{self, Method};
use kith_pieces::{Bitmap, FileId};
use kith_text::size;
use parking_lot::{Mutex, RwLock};

use super::catalog::Loaded;
use super::layout::{DIFFERS, Layout, OutsidePart};
use super::place::{Place, parent};
use super::prepare::is_full;
use super::read::{ReadError, each_part, extents, manifest_bytes};
use super::zeros::hold_holes;
use super::{Item, PieceStore, known};
use crate::database::DbError;

/// Maximum number of files of a download open at once.
const HANDLES_MAX: usize = 64;
/// Maximum number of lines that tell people what is missing.
const LEFT_OUT_MAX: usize = 16;

/// Why stored pieces do not count as held, or why no more pieces can be stored.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    /// A sync failed.
    #[error(
        "{} could not be synced ({source}): {lost} pieces written since the last successful sync may never \
         reach the disk, and will be downloaded again",
        path.display()
    )]
    Sync {
        path: PathBuf,
        source: io::Error,
        /// Number of lost pieces.
        lost: usize,
    },
    /// The pieces are synced, but the list of files could not be written. The next commit tries again.
    #[error(transparent)]
    Database(#[from] DbError),
    /// The pieces are safe, but the disk has no room for more.
    #[error("not enough space in {}: {} free, and {} reserved", path.display(), size(*free), size(*reserve))]
    LowRoom {
        /// The directory.
        path: PathBuf,
        free: u64,
        /// Bytes that must stay free.
        reserve: u64,
    },
    /// The download was stopped, forgotten or finished.
    #[error("the download has ended")]
    Ended,
}

impl CommitError {
    /// The error for the exchange and for people. After a failed sync, [`Download::known`] tells which pieces are still
    /// safe.
    pub fn trouble(&self) -> DownloadError {
        let full = match self {
            CommitError::Sync { source, .. } => is_full(source),
            CommitError::Database(error) => error.is_full(),
            CommitError::LowRoom { .. } => true,
            CommitError::Ended => false,
        };
        let remedy = match self {
            _ if full => "free some space; the download resumes automatically",
            CommitError::Sync { .. } => "check the disk and the kernel log, then get it again",
            CommitError::Database(_) => "check the state directory, then get it again",
            CommitError::LowRoom { .. } | CommitError::Ended => "get it again",
        };
        DownloadError { why: self.to_string(), remedy: remedy.into(), full }
    }
}

/// A download. Several threads read and write its pieces.
#[derive(Debug)]
pub struct Download {
    pub(super) store: PieceStore,
    pub(super) file: FileId,
    pub(super) loaded: Arc<Loaded>,
    item: Arc<Item>,
    me: Weak<Download>,
    /// Threads that use a file hold the read lock. A thread that closes or moves files holds the write lock.
    pub(super) gate: RwLock<Gate>,
    handles: Mutex<BTreeMap<usize, Arc<Handle>>>,
    /// The disk, if it can be synced as a whole. That is faster than syncing many files one by one.
    disk: Option<Disk>,
    /// Whether files were closed before they were synced. Only a sync of the whole disk can still sync them.
    closed_early: AtomicBool,
    /// Whether the files are synced one by one, because the disk cannot be synced as a whole or has lost a write.
    one_by_one: AtomicBool,
    /// Allows one sync at a time. This lock is taken before the lock of `gate`.
    syncing: Mutex<()>,
    /// Number of uses of all files so far. It shows which file was unused for longest.
    uses: AtomicU64,
    pub(super) state: Mutex<State>,
    /// The files that are not in the `.part`.
    pub(super) layout: Mutex<Layout>,
    /// Symbolic links that could not be created, each with the reason.
    pub(super) missing_links: Mutex<Vec<String>>,
}

#[derive(Debug)]
pub(super) struct Gate {
    /// The place of `NAME.part`. When the download is finished, the final place.
    pub place: Place,
    pub ended: bool,
}

#[derive(Debug)]
struct Handle {
    file: File,
    /// Held during a write. The kernel admits one writer to a file too, but the others spin there,
    /// on the cores that the transfer needs.
    writing: Mutex<()>,
    /// Whether the file was written to since the last sync.
    dirty: AtomicBool,
    /// The value of [`Download::uses`] at the last use of this file.
    used: AtomicU64,
}

/// The pieces on disk.
#[derive(Debug)]
pub(super) struct State {
    /// Pieces that are synced and in the list of files.
    pub held: Bitmap,
    /// Pieces that are verified and written, but not yet synced.
    pub fresh: BTreeSet<u32>,
    /// Number of failed syncs. If this number grows while a piece is written, that piece is lost.
    failures: u64,
    /// The error of a sync that failed outside of a commit.
    trouble: Option<DownloadError>,
}

enum Failed {
    Ended,
    Disk(PathBuf, io::Error),
    Sync(CommitError),
}

impl Download {
    /// A download to `place`, where the pieces in `held` are already.
    pub(super) fn new(
        store: PieceStore,
        file: FileId,
        loaded: Arc<Loaded>,
        item: Arc<Item>,
        (place, layout): (Place, Layout),
        mut held: Bitmap,
    ) -> Arc<Download> {
        skip_without_place(&loaded, &layout, &mut held);
        hold_holes(&place, &loaded.manifest, &layout, &mut held);
        let disk = Disk::of(parent(&place.root));
        let download = Arc::new_cyclic(|me| Download {
            store,
            file,
            loaded,
            item,
            me: Weak::clone(me),
            gate: RwLock::new(Gate { place, ended: false }),
            handles: Mutex::default(),
            closed_early: AtomicBool::new(false),
            one_by_one: AtomicBool::new(disk.is_none()),
            disk,
            syncing: Mutex::default(),
            uses: AtomicU64::new(0),
            state: Mutex::new(State { held, fresh: BTreeSet::new(), failures: 0, trouble: None }),
            layout: Mutex::new(layout),
            missing_links: Mutex::default(),
        });
        *download.item.running.lock() = Weak::clone(&download.me);
        download
    }

    /// The file, and the pieces that are verified and synced.
    pub fn known(&self) -> KnownFile {
        KnownFile { held: self.state.lock().held.clone(), ..known(self.file, &self.item.row) }
    }

    /// What was left out of the shared directory, and why. Hostile text until it is escaped.
    pub fn left_out(&self) -> Vec<String> {
        match self.loaded.attributes() {
            Some(attributes) => attributes.left_out.into_iter().take(LEFT_OUT_MAX).collect(),
            None => self.loaded.manifest.left_out(),
        }
    }

    /// The symbolic links that could not be created, each with the reason. Known when the download is finished.
    pub fn missing_links(&self) -> Vec<String> {
        self.missing_links.lock().iter().take(LEFT_OUT_MAX).cloned().collect()
    }

    /// Whether the dates, permissions and links came with this download.
    pub fn has_attributes(&self) -> bool {
        !self.loaded.attributes.is_empty()
    }

    /// The final path.
    pub fn path(&self) -> PathBuf {
        self.item.row.root()
    }

    /// Verifies pieces, which may belong to different downloads, and writes them. They are safe
    /// only after the next [`Download::commit`].
    pub fn store_all(pieces: &[(&Download, u32, &[u8])]) -> Vec<StoreOutcome> {
        let bytes: Vec<&[u8]> = pieces.iter().map(|(.., bytes)| *bytes).collect();
        let hashes = sha256::digests(Method::best(), &bytes);
        let write = |((download, piece, bytes), hash): (&(&Download, u32, &[u8]), _)| {
            download.write_if_right(*piece, bytes, hash)
        };
        pieces.iter().zip(hashes).map(write).collect()
    }

    fn write_if_right(&self, piece: u32, bytes: &[u8], hash: [u8; 32]) -> StoreOutcome {
        let manifest = &self.loaded.manifest;
        let wanted = usize::try_from(piece).ok().and_then(|at| manifest.hashes.get(at));
        if wanted != Some(&hash) || u32::try_from(bytes.len()) != Ok(manifest.piece_len(piece)) {
            return StoreOutcome::Mismatch;
        }
        let failures = {
            let state = self.state.lock();
            if state.held.contains(piece) || state.fresh.contains(&piece) {
                return StoreOutcome::Good;
            }
            state.failures
        };
        let mut rest = bytes;
        for extent in manifest.extents(piece, 0, manifest.piece_len(piece)) {
            let (now, after) = rest.split_at(usize::try_from(extent.bytes).expect("32 bits fit"));
            let written = match self.outside_part(extent.entry) {
                None => self.with_file(extent.entry, true, |file| write(file, now, extent.offset)),
                Some(OutsidePart::InTarget) => {
                    self.compare(extent, now);
                    Ok(())
                }
                Some(OutsidePart::NoPlace(_)) => Ok(()),
            };
            if let Err(failed) = written {
                return failed.stored();
            }
            rest = after;
        }
        let mut state = self.state.lock();
        if state.failures != failures {
            let why =
                "a sync failed while it was being written; it will be downloaded again".into();
            return StoreOutcome::Failed { why, full: false };
        }
        state.fresh.insert(piece);
        StoreOutcome::Good
    }

    /// The place of a file that is not in the `.part`.
    pub(super) fn outside_part(&self, entry: usize) -> Option<OutsidePart> {
        self.layout.lock().outside_part.get(&entry).copied()
    }

    /// Opens a file that the target had already.
    pub(super) fn open_there(&self, entry: usize) -> io::Result<File> {
        self.item.row.place().open(&self.loaded.manifest.entries[entry].path, Open::Read)
    }

    /// Compares a part of a file in the target with the received bytes. If they differ, the file in the target stays,
    /// and the received file is left out.
    fn compare(&self, extent: Extent, wanted: &[u8]) {
        let mut found = vec![0; wanted.len()];
        let opened = self.open_there(extent.entry);
        let read = opened.and_then(|file| file.read_at(&mut found, extent.offset));
        if read.is_err() || found != wanted {
            self.keep_existing(extent.entry);
        }
    }

    /// Leaves a file out of the download, because the target has another file with this name.
    pub(super) fn keep_existing(&self, entry: usize) {
        self.layout.lock().outside_part.insert(entry, OutsidePart::NoPlace(DIFFERS));
    }

    /// If existing files may be overwritten, copies those with wrong pieces from the target into the `.part`. Then only
    /// the wrong pieces are downloaded. An error names the file that failed.
    pub(super) fn copy_into_part(&self, part: &Place) -> Result<(), (PathBuf, io::Error)> {
        if !self.item.row.force || self.layout.lock().outside_part.is_empty() {
            return Ok(());
        }
        let manifest = &self.loaded.manifest;
        let unsure: BTreeSet<usize> = {
            let state = self.state.lock();
            let missing = state.held.missing().filter(|piece| !state.fresh.contains(piece));
            let extents = missing.flat_map(|piece| manifest.extents(piece, 0, u32::MAX));
            extents.map(|extent| extent.entry).collect()
        };
        for at in
            unsure.into_iter().filter(|at| self.outside_part(*at) == Some(OutsidePart::InTarget))
        {
            let entry = &manifest.entries[at];
            let copy = || {
                let to = part.open(&entry.path, Open::MakeNew)?;
                self.open_there(at)?.copy_to(&to)?;
                to.set_len(entry.bytes)
            };
            copy().map_err(|e| (part.path(&entry.path), e))?;
            self.layout.lock().outside_part.remove(&at);
        }
        Ok(())
    }

    /// Marks a piece as held if it has only parts of files that are left out. Such a piece is then not requested.
    pub(super) fn skip_without_place(&self) {
        let layout = self.layout.lock().clone();
        skip_without_place(&self.loaded, &layout, &mut self.state.lock().held);
    }

    /// Syncs the stored pieces and adds them to the list of files. Also fails if there is no room for more pieces.
    pub fn commit(&self) -> Result<(), CommitError> {
        self.make_safe()?;
        let path = parent(&self.path()).to_owned();
        match self.store.space(&path) {
            Ok(space) if space.shortfall(0) > 0 && self.missing_bytes() > 0 => {
                Err(CommitError::LowRoom { path, free: space.free, reserve: space.reserve })
            }
            _ => Ok(()),
        }
    }

    /// Bytes that must still be written.
    pub(super) fn missing_bytes(&self) -> u64 {
        let held = {
            let state = self.state.lock();
            let mut held = state.held.clone();
            state.fresh.iter().for_each(|piece| _ = held.insert(*piece));
            held
        };
        self.layout.lock().missing_bytes(&self.loaded.manifest, &held)
    }

    /// The error of a sync that failed while a piece was stored. Each error is returned only once. [`Download::known`]
    /// tells which pieces are still safe.
    pub fn take_trouble(&self) -> Option<DownloadError> {
        self.state.lock().trouble.take()
    }

    /// Syncs the stored pieces and adds them to the list of files. Does not check whether there is room for more
    /// pieces.
    pub(super) fn make_safe(&self) -> Result<(), CommitError> {
        let _one_at_a_time = self.syncing.lock();
        if self.gate.read().ended {
            return Err(CommitError::Ended);
        }
        let (fresh, mut held) = {
            let state = self.state.lock();
            (state.fresh.clone(), state.held.clone())
        };
        let handles: Vec<_> =
            self.handles.lock().iter().map(|(at, handle)| (*at, Arc::clone(handle))).collect();
        self.sync(&handles)?;
        if fresh.is_empty() {
            return Ok(());
        }
        for piece in &fresh {
            held.insert(*piece);
        }
        if !self.item.copy {
            self.store.0.catalog.put_held(&self.file, &held)?;
        }
        let mut state = self.state.lock();
        state.held = held;
        state.fresh.retain(|piece| !fresh.contains(piece));
        Ok(())
    }

    /// The disk, if it can be synced as a whole. None if files must be synced one by one.
    pub(super) fn whole_disk(&self) -> Option<&Disk> {
        self.disk.as_ref().filter(|_| !self.one_by_one.load(Ordering::Relaxed))
    }

    /// Syncs each of these files that was written to. `syncing` must be locked.
    fn sync(&self, handles: &[(usize, Arc<Handle>)]) -> Result<(), CommitError> {
        if self.closed_early.swap(false, Ordering::AcqRel)
            && let Some(disk) = &self.disk
        {
            let dirty =
                |(_, handle): &&(usize, Arc<Handle>)| handle.dirty.swap(false, Ordering::AcqRel);
            let open: Vec<_> = handles.iter().filter(dirty).collect();
            if let Err(source) = disk.sync() {
                let _nobody_writes = self.gate.write();
                self.one_by_one.store(true, Ordering::Relaxed);
                open.iter().for_each(|(_, handle)| handle.file.drop_cached());
                return Err(self.lose_fresh(self.item.row.part(&self.file).root, source));
            }
        }
        for (entry, handle) in handles {
            if !handle.dirty.swap(false, Ordering::AcqRel) {
                continue;
            }
            if let Err(source) = handle.file.sync_concurrently() {
                // No thread may write until the cached pages are dropped. Otherwise newly written bytes could be lost
                // as well.
                let _nobody_writes = self.gate.write();
                handle.file.drop_cached();
                return Err(self.lose_fresh(self.path_of(*entry), source));
            }
        }
        Ok(())
    }

    /// Forgets the pieces written since the last good sync, because they may never reach the disk.
    fn lose_fresh(&self, path: PathBuf, source: io::Error) -> CommitError {
        let mut state = self.state.lock();
        state.failures += 1;
        let lost = std::mem::take(&mut state.fresh).len();
        CommitError::Sync { path, source, lost }
    }

    fn path_of(&self, entry: usize) -> PathBuf {
        let place = self.item.row.part(&self.file);
        place.path(&self.loaded.manifest.entries[entry].path)
    }

    /// Runs an operation on the file of an entry.
    fn with_file<T>(
        &self,
        entry: usize,
        write: bool,
        mut run: impl FnMut(&File) -> io::Result<T>,
    ) -> Result<T, Failed> {
        loop {
            let gate = self.gate.read();
            if gate.ended {
                return Err(Failed::Ended);
            }
            let path = &self.loaded.manifest.entries[entry].path;
            let failed = |e| Failed::Disk(gate.place.path(path), e);
            let handle = {
                let mut handles = self.handles.lock();
                match handles.get(&entry) {
                    Some(handle) => Some(Arc::clone(handle)),
                    None if handles.len() >= HANDLES_MAX => None,
                    None => {
                        let file = gate.place.open(path, Open::Write).map_err(failed)?;
                        let (writing, dirty, used) = Default::default();
                        let handle = Arc::new(Handle { file, writing, dirty, used });
                        handles.insert(entry, Arc::clone(&handle));
                        Some(handle)
                    }
                }
            };
            let Some(handle) = handle else {
                if !write {
                    // A read does not wait for a sync.
                    let file = gate.place.open(path, Open::Read).map_err(failed)?;
                    return run(&file).map_err(failed);
                }
                drop(gate);
                self.make_room().map_err(Failed::Sync)?;
                continue;
            };
            handle.used.store(self.uses.fetch_add(1, Ordering::Relaxed) + 1, Ordering::Relaxed);
            let _one_writer = write.then(|| handle.writing.lock());
            let result = run(&handle.file);
            if write {
                handle.dirty.store(true, Ordering::Release);
            }
            return result.map_err(failed);
        }
    }

    /// Closes the least recently used files if too many are open. These files are synced first, unless the whole disk
    /// is synced later.
    fn make_room(&self) -> Result<(), CommitError> {
        let later = self.whole_disk().is_some();
        let _one_at_a_time = (!later).then(|| self.syncing.lock());
        let mut oldest: Vec<_> =
            self.handles.lock().iter().map(|(at, handle)| (*at, Arc::clone(handle))).collect();
        if oldest.len() < HANDLES_MAX {
            return Ok(());
        }
        // Other threads may change these numbers during the sort, so each number is read only once.
        oldest.sort_by_cached_key(|(_, handle)| handle.used.load(Ordering::Relaxed));
        oldest.truncate(HANDLES_MAX / 2);
        if later {
            self.closed_early.store(true, Ordering::Release);
            let _nobody_writes = self.gate.write();
            let mut handles = self.handles.lock();
            oldest.iter().for_each(|(at, _)| _ = handles.remove(at));
            return Ok(());
        }
        // Other threads read and write during this sync.
        let synced = self.sync(&oldest);
        if let Err(error) = &synced {
            self.state.lock().trouble = Some(error.trouble());
        }
        let _nobody_writes = self.gate.write();
        let mut handles = self.handles.lock();
        let clean = oldest.iter().filter(|(_, handle)| !handle.dirty.load(Ordering::Acquire));
        clean.for_each(|(at, _)| _ = handles.remove(at));
        synced
    }

    /// Fills `out` with a part of a stored piece, synced or not.
    pub(super) fn read(
        &self,
        part: FilePart,
        offset: u32,
        out: &mut [u8],
    ) -> Result<(), ReadError> {
        let FilePart::Piece(piece) = part else {
            return manifest_bytes(&self.loaded, offset, out);
        };
        let extents = extents(&self.loaded, piece, offset, out.len())?;
        {
            let state = self.state.lock();
            if !state.held.contains(piece) && !state.fresh.contains(&piece) {
                return Err(ReadError::Absent);
            }
        }
        each_part(extents, out, |extent, out| {
            let mut read = |file: &File| file.read_at(out, extent.offset);
            match self.outside_part(extent.entry) {
                None => self.with_file(extent.entry, false, read).map_err(Failed::read),
                // Another program may change or remove this file at any time.
                Some(OutsidePart::InTarget) => self
                    .open_there(extent.entry)
                    .and_then(|file| read(&file))
                    .map_err(|source| ReadError::Disk { path: self.path(), source }),
                Some(OutsidePart::NoPlace(_)) => Err(ReadError::Absent),
            }
        })
    }

    /// Ends the download. Waits for pieces that are being written; none is written afterwards.
    pub(super) fn end(&self) {
        self.gate.write().ended = true;
        self.close_files();
        // A new download of the file may begin.
        let mut running = self.item.running.lock();
        if running.ptr_eq(&self.me) {
            *running = Weak::new();
            self.item.busy.store(false, Ordering::Release);
        }
    }

    /// Closes the files, which must be synced. Windows cannot rename a directory while a file in it is open.
    pub(super) fn close_files(&self) {
        self.handles.lock().clear();
    }

    /// Whether the download is at its final path, even if the list of files does not say so yet.
    pub(super) fn is_placed(&self) -> bool {
        self.gate.read().place == self.item.row.place()
    }

    /// Commits the stored pieces and ends the download. [`PieceStore::resume`] can continue it. The download ends even
    /// if the commit fails.
    pub fn stop(&self) -> Result<(), CommitError> {
        let committed = self.make_safe();
        self.end();
        committed
    }

    pub(super) fn item(&self) -> &Arc<Item> {
        &self.item
    }
}

/// Writes bytes, but skips zeros if this part of the file is a hole. So a disk image that is mostly empty stays small.
fn write(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    if bytes.iter().all(|byte| *byte == 0) && is_hole(file, offset, bytes.len()) {
        return Ok(());
    }
    file.write_at(bytes, offset)
}

/// Whether nothing was ever written to this part of a file. Some file systems cannot tell. The result is then false.
pub(super) fn is_hole(file: &File, offset: u64, bytes: usize) -> bool {
    file.is_hole(offset, offset.saturating_add(bytes as u64))
}

/// Marks a piece as held if it has only parts of files that are left out.
fn skip_without_place(loaded: &Loaded, layout: &Layout, held: &mut Bitmap) {
    let missing: Vec<u32> = held.missing().collect();
    let no_place = missing.into_iter().filter(|p| layout.has_no_place(&loaded.manifest, *p));
    no_place.for_each(|piece| _ = held.insert(piece));
}

impl Drop for Download {
    fn drop(&mut self) {
        self.end();
    }
}

impl Failed {
    fn stored(self) -> StoreOutcome {
        match self {
            Failed::Ended => {
                StoreOutcome::Failed { why: CommitError::Ended.to_string(), full: false }
            }
            Failed::Disk(path, e) => {
                let why = format!("cannot write {}: {e}", path.display());
                StoreOutcome::Failed { why, full: is_full(&e) }
            }
            Failed::Sync(error) => {
                let DownloadError { why, full, .. } = error.trouble();
                StoreOutcome::Failed { why, full }
            }
        }
    }

    fn read(self) -> ReadError {
        match self {
            Failed::Ended => ReadError::Absent,
            Failed::Disk(path, source) | Failed::Sync(CommitError::Sync { path, source, .. }) => {
                ReadError::Disk { path, source }
            }
            Failed::Sync(CommitError::Database(error)) => ReadError::Database(error),
            Failed::Sync(CommitError::Ended | CommitError::LowRoom { .. }) => ReadError::Absent,
        }
    }
}

#[cfg(test)]
mod tests;
