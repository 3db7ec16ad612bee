//! Shares files and directories without copying them, and hashes them again after they have changed.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::thread;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use kith_mesh::NodeId;
use kith_os::Open;
use kith_pieces::attributes::AttributesId;
use kith_pieces::event::{KnownFile, SharedFile};
use kith_pieces::manifest::{BadManifest, Manifest, ManifestEntry, piece_bytes_for};
use kith_pieces::{Audience, ENTRIES_MAX, FileId, TooManyRecipients};

use super::catalog::{FileOrigin, Loaded, Row};
use super::hash::{Progress, hash};
use super::place::{Place, Stamp};
use super::read::{away, is_kiths};
use super::walk::{LeftOut, Walked, Without, cannot_read, vanished, walk};
use super::{Item, PieceStore, Spool, attributes, changing_directory, known};
use crate::database::DbError;
use crate::folders::IncompleteDatabase;
use crate::unix_ms;

/// Maximum number of attempts to read a directory as a whole. If all fail, its files are read one after the other.
const ROUNDS: u32 = 6;
/// Maximum number of attempts to read a file that changes during each read.
pub(super) const FILE_ROUNDS: u32 = 3;
/// The pause after the first attempt. The second pause is twice as long, the third three times, and so on, up to ten
/// times.
const PAUSE: Duration = Duration::from_millis(100);
/// A new share may be a listed file that was moved to another path. To find out, at most this many listed files of the
/// same size are checked.
const ALIKE_MAX: usize = 64;

/// Why a path was not shared. The list of files has not changed.
#[derive(Debug, thiserror::Error)]
pub enum ShareError {
    #[error("{} is not an absolute path", .0.display())]
    Relative(PathBuf),
    /// The path itself is a link.
    #[error("{} is a symbolic link; name its target (for a directory, add a trailing /)", .0.display())]
    Link(PathBuf),
    /// A device, pipe or socket.
    #[error("{} is neither a file nor a directory", .0.display())]
    Kind(PathBuf),
    /// The name of the path is not allowed in a manifest.
    #[error("{} cannot be shared under this name: {why}; rename it", path.display())]
    Name {
        path: PathBuf,
        /// What is wrong with the name.
        why: String,
    },
    /// The path is missing or cannot be read.
    #[error("cannot read {}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    /// The path is kith's own, or the rules of its folder are unknown.
    #[error("{} stays on this device: {why}", path.display())]
    HeldBack { path: PathBuf, why: io::Error },
    /// The path is a database that needs a copy.
    #[error("{} is a database in use, and cannot be copied: {source}; close its program", path.display())]
    Uncopied { path: PathBuf, source: io::Error },
    /// The directory has too many files.
    #[error(
        "{} has more than {ENTRIES_MAX} files and empty directories; share it in parts, or as an archive",
        .0.display()
    )]
    TooMany(PathBuf),
    /// The content has more bytes than a manifest can describe.
    #[error("{} has {bytes} bytes, over the limit of 1 TiB; share it in parts", path.display())]
    TooLarge {
        path: PathBuf,
        /// The size of the content.
        bytes: u64,
    },
    /// No manifest can describe the content.
    #[error("{} cannot be shared: {bad}", path.display())]
    Manifest {
        path: PathBuf,
        /// The rule that a manifest would break.
        bad: BadManifest,
    },
    /// The file changed during each read.
    #[error("{} changed while it was being read; share it again when nothing is writing to it", .0.display())]
    Changed(PathBuf),
    /// The size of the directory changes too much.
    #[error("the size of {} keeps changing while it is being read; share a copy of it (cp -a)", .0.display())]
    Restless(PathBuf),
    /// An unfinished download has the same content.
    #[error("{} has the same content as an unfinished download; let it finish, or forget it first", .0.display())]
    Downloading(PathBuf),
    /// The list of files is full.
    #[error(
        "the limit of {0} files is reached (pieces.files_max); forget some files, or raise the limit"
    )]
    Full(usize),
    /// The file cannot have another recipient.
    #[error(transparent)]
    Recipients(#[from] TooManyRecipients),
    /// The progress callback stopped the hashing.
    #[error("stopped before everything was read")]
    Stopped,
    /// The list of files could not be read or written.
    #[error(transparent)]
    Database(#[from] DbError),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Rehashed {
    /// The file has its old content and can be served.
    Same(KnownFile),
    /// The content has changed. The text says which file is different.
    Different(String),
    /// The file is missing or cannot be read. The text says why.
    Gone(String),
    /// The file is not in the list of files.
    Forgotten,
    /// The progress callback stopped the hashing.
    Stopped,
}

impl PieceStore {
    /// Names the settings and keys of this user's nodes, which no share may contain. Only the first call counts.
    pub fn keep_private(&self, own: Vec<PathBuf>) {
        self.0.own.get_or_init(|| own);
    }

    /// Hashes a file or directory and adds it to the list of files. The file is not copied, so it must stay where it
    /// is.
    ///
    /// Files of a directory that cannot be read are left out. If files change during the read, the directory is read
    /// again a few times. If files still change, they are read one after the other, and missing files are left out as
    /// well.
    pub fn share(&self, path: &Path, progress: Progress) -> Result<SharedFile, ShareError> {
        self.share_with(path, None, progress)
    }

    /// Like [`PieceStore::share`], but with `to`, only that node is added to the audience of the file.
    pub fn share_with(
        &self,
        path: &Path,
        to: Option<NodeId>,
        progress: Progress,
    ) -> Result<SharedFile, ShareError> {
        let progress: Progress = &self.until_halted(progress);
        let copy = self.copy_of_database(path)?;
        let path = copy.as_deref().unwrap_or(path);
        let mut failed = BTreeMap::new();
        let mut changes: BTreeMap<String, u32> = BTreeMap::new();
        let mut pieces = Pieces::default();
        let own = self.0.own.get().map_or(&[][..], Vec::as_slice);
        let mut round = 0;
        loop {
            round += 1;
            let without = Without { parts: &|found| self.is_part(found), failed: &failed, own };
            let walked = walk(path, &without)?;
            let (place, left_out) = (walked.place.clone(), walked.left_out.clone());
            let held_back = walked.held_back.lines();
            if place.directory && round > ROUNDS {
                let (loaded, left_out) = changing_directory::read(path, walked, progress)?;
                return self.keep_shared(path, to, loaded, &left_out, held_back);
            }
            let missed = match pieces.read(path, walked, progress)? {
                Ok(loaded) => {
                    return self.keep_shared(path, to, loaded, &left_out, held_back);
                }
                Err(missed) => missed,
            };
            if !place.directory && round == FILE_ROUNDS {
                return Err(ShareError::Changed(path.to_owned()));
            }
            for (entry, why) in missed {
                match why {
                    Missed::Gone => {}
                    Missed::Changed => {
                        let times = changes.entry(entry.clone()).or_default();
                        *times += 1;
                        if *times >= FILE_ROUNDS {
                            failed.insert(entry, "it changed while it was being read".into());
                        }
                    }
                    Missed::Unreadable(source) if !place.directory => {
                        return Err(ShareError::Unreadable { path: path.to_owned(), source });
                    }
                    Missed::Unreadable(error) => _ = failed.insert(entry, cannot_read(&error)),
                }
            }
            thread::park_timeout(PAUSE * round.min(10));
        }
    }

    /// A database whose latest commits are in its log is shared as a copy that has them. In a
    /// directory, the log travels with it.
    fn copy_of_database(&self, path: &Path) -> Result<Option<PathBuf>, ShareError> {
        let database = IncompleteDatabase::at(path).filter(|_| path.is_absolute());
        let Some(database) = database else { return Ok(None) };
        let failed = |source| ShareError::Uncopied { path: path.to_owned(), source };
        let state = self.dir().ok_or_else(|| failed(io::Error::other("this node has no state")))?;
        let copy = Spool::of(state).copy(path, &database).map_err(failed)?;
        copy.map(Some).ok_or_else(|| ShareError::Changed(path.to_owned()))
    }

    fn keep_shared(
        &self,
        path: &Path,
        to: Option<NodeId>,
        loaded: Loaded,
        left_out: &LeftOut,
        held_back: Vec<String>,
    ) -> Result<SharedFile, ShareError> {
        let file = FileId::of_manifest(&loaded.bytes);
        let _adding = self.0.adding.lock();
        let old = self.item(&file);
        let mut row = Row::new(&loaded, path, FileOrigin::Shared, false, unix_ms());
        match &old {
            Some(old) if self.is_held(&file) && old.running().is_none() => {}
            Some(old) if !old.whole() => return Err(ShareError::Downloading(path.to_owned())),
            // If a finished download is shared from its own path, it still counts as a download.
            Some(old) if old.row.root() == path => row.kind = old.row.kind,
            Some(_) => {}
            None => self.room_for_one().map_err(ShareError::Full)?,
        }
        row.audience = Audience::after_share(old.as_ref().map(|old| &old.row.audience), to)?;
        let (mut replaced, mut moved) = (Vec::new(), None);
        for (other, item) in self.related(&file, &row) {
            // The old and the new share may have the same content, and differ only in the name or in what was left out.
            // The old id is then kept as well, so that its tickets stay valid.
            let old = if moved.is_none() { self.loaded(&other)? } else { None };
            match old.filter(|old| old.manifest.has_content_of(&loaded.manifest)) {
                Some(old) => {
                    let (bytes, manifest) = (old.bytes.clone(), old.manifest.clone());
                    let (stamps, attributes) = (loaded.stamps.clone(), loaded.attributes.clone());
                    let old = Loaded { bytes, manifest, stamps, attributes };
                    let mut row = item.row.clone().at(path);
                    row.attributes = AttributesId::of(&old.attributes);
                    moved = Some((other, row, old));
                }
                None if item.row.root() == path => replaced.push(other),
                None => {}
            }
        }
        self.0.catalog.put_whole(&file, &row, &loaded, &replaced)?;
        for file in &replaced {
            self.take_item(file);
        }
        let mut same = None;
        if let Some((file, row, loaded)) = moved {
            self.0.catalog.put_whole(&file, &row, &loaded, &[])?;
            same = Some(Box::new(known(file, &row)));
            self.put_item(file, Item::new(row));
        }
        let known = known(file, &row);
        self.put_item(file, Item::new(row));
        let (missed, left_out) = (left_out.missed(), [left_out.lines(), held_back].concat());
        Ok(SharedFile { known, left_out, missed, same, replaced })
    }

    /// Other files in the list that may be the same as this one: those at the same path, and those of the same size
    /// that are missing at their path. The newest come first.
    fn related(&self, file: &FileId, row: &Row) -> Vec<(FileId, Arc<Item>)> {
        let root = row.root();
        let (mut here, alike): (Vec<_>, Vec<_>) = {
            let items = self.items();
            let counts = |(other, item): &(&FileId, &Arc<Item>)| *other != file && item.whole();
            let owned = |(other, item): (&FileId, &Arc<Item>)| (*other, Arc::clone(item));
            let alike = items.of_size(row.bytes, row.directory).filter(counts);
            let alike = alike.filter(|(_, item)| item.row.root() != root).take(ALIKE_MAX);
            (items.at(&root).filter(counts).map(owned).collect(), alike.map(owned).collect())
        };
        let gone = |root: &Path| fs::symlink_metadata(root).is_err_and(|error| vanished(&error));
        here.extend(alike.into_iter().filter(|(_, item)| gone(&item.row.root())));
        here.sort_by_key(|(_, item)| std::cmp::Reverse(item.row.added_ms));
        here
    }

    /// Checks that the list has room for one more file. The error is the number of files.
    pub(super) fn room_for_one(&self) -> Result<(), usize> {
        let known = self.count();
        if known < self.0.limits.lock().files_max { Ok(()) } else { Err(known) }
    }

    /// Whether a path is the `.part` of an unfinished download.
    fn is_part(&self, path: &Path) -> bool {
        let items = self.items();
        path.extension().is_some_and(|e| e == "part")
            && items.unfinished().any(|(file, item)| item.row.part(file).root == path)
    }

    /// Checks a complete file that may have changed. It is hashed again if its stamps differ.
    pub fn rehash(&self, file: &FileId, progress: Progress) -> Rehashed {
        let progress: Progress = &self.until_halted(progress);
        let outcome = self.look_again(file, progress);
        match &outcome {
            Rehashed::Same(_) => {
                self.set_problem(file, String::new());
                self.is_news(file, "");
            }
            Rehashed::Different(why) | Rehashed::Gone(why) => {
                self.set_problem(file, why.clone());
                self.close_files(file);
            }
            Rehashed::Stopped | Rehashed::Forgotten => {}
        }
        outcome
    }

    fn look_again(&self, file: &FileId, progress: Progress) -> Rehashed {
        if let Err(error) = self.follow_move(file, progress) {
            return Rehashed::Gone(error.to_string());
        }
        let item = match self.item(file) {
            Some(item) if item.whole() => item,
            _ => return Rehashed::Forgotten,
        };
        let loaded = match self.loaded(file) {
            Ok(Some(loaded)) => loaded,
            Ok(None) => return Rehashed::Gone("its manifest is missing; share it again".into()),
            Err(error) => return Rehashed::Gone(error.to_string()),
        };
        let (place, manifest) = (item.row.place(), &loaded.manifest);
        if manifest.entries.iter().any(|entry| is_kiths(&entry.path)) {
            return Rehashed::Different("it has the history of a folder; share it again".into());
        }
        let gone = |(path, error): (PathBuf, io::Error)| Rehashed::Gone(away(&path, &error));
        if !progress(0, manifest.total_bytes()) {
            return Rehashed::Stopped;
        }
        let before = match after_a_tick(Vec::new(), || place.stamps(manifest)) {
            Ok(before) => before,
            Err(failed) => return gone(failed),
        };
        item.was_sought.store(false, Ordering::Relaxed);
        if before == loaded.stamps {
            // The files have not changed. They were only missing for a while.
            return Rehashed::Same(known(*file, &item.row));
        }
        if let Some((_, why)) = item.mismatch.lock().as_ref().filter(|(of, _)| *of == before) {
            return Rehashed::Different(why.clone());
        }
        let different = |path: &str| {
            let path = place.path(path);
            Rehashed::Different(format!(
                "{} has changed since it was shared; share it again to serve the current version",
                path.display()
            ))
        };
        let mut sizes = manifest.entries.iter().zip(&before);
        if let Some((entry, _)) = sizes.find(|(entry, now)| entry.bytes != now.bytes) {
            return different(&entry.path);
        }
        let numbers: Vec<u32> = (0..manifest.pieces()).collect();
        let hashed = hash(&place, manifest, &numbers, false, progress);
        if hashed.stopped {
            return Rehashed::Stopped;
        }
        if let Some(failed) = hashed.failed {
            return gone(failed);
        }
        let right = |(piece, hash): (&u32, &Option<[u8; 32]>)| {
            let wanted = usize::try_from(*piece).ok().and_then(|at| manifest.hashes.get(at));
            hash.as_ref() == wanted
        };
        if let Some((piece, _)) = numbers.iter().zip(&hashed.hashes).find(|both| !right(*both)) {
            let first = manifest.extents(*piece, 0, 1).next();
            let outcome = different(first.map_or("", |e| &manifest.entries[e.entry].path));
            if let Rehashed::Different(why) = &outcome {
                // The result is kept, so the file is hashed again only after another change.
                *item.mismatch.lock() = Some((before, why.clone()));
            }
            return outcome;
        }
        match place.stamps(manifest) {
            Ok(now) if now == before => self.keep_stamps(file, &item, &loaded, now),
            Ok(_) => Rehashed::Different("it is being written to".into()),
            Err(failed) => gone(failed),
        }
    }

    fn keep_stamps(
        &self,
        file: &FileId,
        item: &Item,
        loaded: &Loaded,
        stamps: Vec<Stamp>,
    ) -> Rehashed {
        let loaded = loaded.with_stamps(stamps);
        let _adding = self.0.adding.lock();
        // During the hashing, the file may have been forgotten or shared from another path.
        if !self.item(file).is_some_and(|now| now.row == item.row) {
            return Rehashed::Forgotten;
        }
        match self.0.catalog.put_whole(file, &item.row, &loaded, &[]) {
            Ok(()) => {
                self.forget_cached(file);
                self.0.manifests.lock().insert(*file, Arc::new(loaded));
                Rehashed::Same(known(*file, &item.row))
            }
            Err(error) => Rehashed::Gone(error.to_string()),
        }
    }
}

/// Makes the manifest of these entries, with notes for what was left out.
pub(super) fn described(
    path: &Path,
    (name, directory): (String, bool),
    mut entries: Vec<ManifestEntry>,
    left_out: &[String],
    hashes: Vec<[u8; 32]>,
) -> Result<Manifest, ShareError> {
    let room = ENTRIES_MAX.saturating_sub(entries.len());
    let notes = left_out.iter().enumerate().take(room);
    entries.extend(notes.map(|(number, line)| ManifestEntry::note(number, line)));
    entries.sort_by(|a, b| a.path.cmp(&b.path));
    let made = Manifest::new(name, directory, entries, hashes);
    made.map_err(|bad| ShareError::Manifest { path: path.to_owned(), bad })
}

/// Returns stamps that will differ after any later change of the files. If `stamps` are too recent for that, the
/// function waits and takes new ones.
pub(super) fn after_a_tick<E>(
    stamps: Vec<Stamp>,
    take: impl Fn() -> Result<Vec<Stamp>, E>,
) -> Result<Vec<Stamp>, E> {
    let stamps = if stamps.is_empty() { take()? } else { stamps };
    match unsettled(&stamps) {
        Duration::ZERO => Ok(stamps),
        wait => {
            thread::park_timeout(wait);
            take()
        }
    }
}

/// How long to wait until each later change of these files gets a new timestamp. A change before that could go
/// unnoticed.
pub(super) fn unsettled(stamps: &[Stamp]) -> Duration {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_nanos();
    let now = i128::try_from(now).unwrap_or(i128::MAX);
    stamps.iter().map(|stamp| stamp.unsettled(now)).max().unwrap_or_default()
}

/// Why a file was not read.
#[derive(Debug)]
pub(super) enum Missed {
    Gone,
    /// The file changed during the read.
    Changed,
    /// The system refuses to read the file.
    Unreadable(io::Error),
}

/// A part of a file: the stamp of the file, the offset of the part, and the length of the part.
type Part = (Stamp, u64, u32);

/// Hashed pieces, each with the parts of files that it consists of. A piece is read again only if one of these files
/// has changed.
#[derive(Default)]
struct Pieces(BTreeMap<u32, (Vec<Part>, [u8; 32])>);

/// The result of a read, or the paths of the files that were not read.
type Outcome = Result<Loaded, Vec<(String, Missed)>>;

impl Pieces {
    /// Hashes all files that a walk has found.
    fn read(
        &mut self,
        path: &Path,
        walked: Walked,
        progress: Progress,
    ) -> Result<Outcome, ShareError> {
        let Walked { name, place, entries, links, left_out, .. } = walked;
        let (entries, stamps): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
        let bytes =
            entries.iter().fold(0u64, |sum, entry: &ManifestEntry| sum.saturating_add(entry.bytes));
        let too_large = || ShareError::TooLarge { path: path.to_owned(), bytes };
        let piece_bytes = piece_bytes_for(bytes).ok_or_else(too_large)?;
        let pieces = u32::try_from(bytes.div_ceil(piece_bytes.into())).map_err(|_| too_large())?;
        let unknown = vec![[0; 32]; usize::try_from(pieces).expect("32 bits fit")];
        let named = (name, place.directory);
        let mut manifest =
            described(path, named, entries, &left_out.and_links(&links).lines(), unknown)?;

        let Ok(before) = after_a_tick(stamps.clone(), || place.stamps(&manifest)) else {
            return Ok(Err(missed(&place, &manifest, &stamps, false)));
        };
        let moving = |(entry, stamp): &(&ManifestEntry, &Stamp)| {
            entry.bytes != stamp.bytes || !unsettled(std::slice::from_ref(*stamp)).is_zero()
        };
        let moving = manifest.entries.iter().zip(&before).filter(moving);
        let moving: Vec<_> = moving.map(|(e, _)| (e.path.clone(), Missed::Changed)).collect();
        if !moving.is_empty() {
            return Ok(Err(moving));
        }
        let parts = |piece| -> Vec<Part> {
            let extents = manifest.extents(piece, 0, manifest.piece_len(piece));
            extents.map(|e| (before[e.entry], e.offset, e.bytes)).collect()
        };
        self.0.retain(|piece, (of, _)| *piece < pieces && *of == parts(*piece));
        let numbers: Vec<u32> = (0..pieces).filter(|piece| !self.0.contains_key(piece)).collect();
        let hashed = hash(&place, &manifest, &numbers, true, progress);
        if hashed.stopped {
            return Err(ShareError::Stopped);
        }
        for (piece, hash) in numbers.iter().zip(hashed.hashes) {
            if let Some(hash) = hash {
                self.0.insert(*piece, (parts(*piece), hash));
            }
        }
        let mut missed = missed(&place, &manifest, &before, hashed.failed.is_some());
        if let Some((at, error)) = hashed.failed.filter(|_| missed.is_empty()) {
            // The file can be opened, but not read.
            let entry = manifest.entries.iter().find(|entry| place.path(&entry.path) == at);
            let entry = entry.map_or_else(String::new, |entry| entry.path.clone());
            missed.push((entry, Missed::of(error)));
        }
        if !missed.is_empty() {
            return Ok(Err(missed));
        }
        manifest.hashes = self.0.values().map(|(_, hash)| *hash).collect();
        let attributes = attributes::read(&place, &manifest, links, left_out.lines());
        Ok(Ok(Loaded { bytes: manifest.encode(), manifest, stamps: before, attributes }))
    }
}

impl Missed {
    pub fn of(error: io::Error) -> Missed {
        match error.kind() {
            ErrorKind::UnexpectedEof => Missed::Changed,
            // Something else has taken the name.
            ErrorKind::InvalidInput => Missed::Gone,
            _ if vanished(&error) => Missed::Gone,
            _ => Missed::Unreadable(error),
        }
    }
}

/// The files that have changed since `before`. With `open`, also the files that cannot be opened.
fn missed(
    place: &Place,
    manifest: &Manifest,
    before: &[Stamp],
    open: bool,
) -> Vec<(String, Missed)> {
    let look = |(entry, before): (&ManifestEntry, &Stamp)| {
        if entry.directory {
            return None;
        }
        let missed = match place.stamp(&entry.path) {
            Ok(now) if now != *before => Some(Missed::Changed),
            Ok(_) if open => place.open(&entry.path, Open::Read).err().map(Missed::of),
            Ok(_) => None,
            Err(error) => Some(Missed::of(error)),
        };
        missed.map(|missed| (entry.path.clone(), missed))
    };
    manifest.entries.iter().zip(before).filter_map(look).collect()
}
