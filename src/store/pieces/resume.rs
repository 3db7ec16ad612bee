//! Continues a download that was stopped, or interrupted by the end of the daemon.

use std::cell::Cell;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kith_os::{File, Meta, Open};
use kith_pieces::event::StoreOutcome;
use kith_pieces::manifest::{Extent, Manifest};
use kith_pieces::sha256::Method;
use kith_pieces::{Bitmap, FileId};
use sha2::{Digest, Sha256};

use super::download::{Download, is_hole};
use super::forget::remove;
use super::hash::{Progress, hash};
use super::layout::{Layout, OutsidePart};
use super::place::{FileIdentity, Place, drop_first_name};
use super::prepare::{PrepareError, check_free};
use super::read::each_part;
use super::zeros::pieces_of_zeros;
use super::{Item, PieceStore};
use crate::database::DbError;

/// Maximum number of pieces that are read to find out whether a `.part` belongs to a download.
const SAMPLES: u32 = 64;
/// Pieces are checked in groups of up to this many bytes. A longer piece is checked alone.
const CHECKED_BYTES: u32 = 8 << 20;

#[derive(Debug)]
pub struct Resumed {
    pub download: Arc<Download>,
    /// Number of pieces that counted as held, but are missing or wrong on disk. They are downloaded again.
    pub dropped: u32,
}

impl PieceStore {
    /// Continues an unfinished download. The held pieces are hashed, and wrong ones are downloaded again.
    pub fn resume(&self, file: &FileId, progress: Progress) -> Result<Resumed, PrepareError> {
        let item = self.item(file).filter(|item| !item.whole()).ok_or(PrepareError::Unknown)?;
        if item.busy.swap(true, Ordering::AcqRel) {
            return Err(PrepareError::Running(item.row.root()));
        }
        if let Err(error) = self.0.catalog.goes_on(file) {
            log::warn!("{} will not resume automatically: {error}", item.row.root().display());
        }
        let progress = self.until_halted(progress);
        // The operation also stops if the download was forgotten. A new download of the same file may run by then.
        let progress = |done, total| self.knows(file, &item) && progress(done, total);
        let made = Cell::new(None);
        let resumed = match self.resume_claimed(file, &item, &made, &progress) {
            Ok(resumed) => {
                // This can take as long as reading the whole file.
                salvage(&resumed.download, &item.row.part(file), &progress).map(|()| resumed)
            }
            Err(error) => {
                item.busy.store(false, Ordering::Release);
                if let Some(identity) = made.get() {
                    self.remove_if_forgotten(&item.row.part(file), &identity);
                }
                Err(error)
            }
        };
        resumed.map_err(|error| match error {
            PrepareError::Stopped if !self.knows(file, &item) => PrepareError::Unknown,
            error => error,
        })
    }

    fn knows(&self, file: &FileId, item: &Arc<Item>) -> bool {
        self.item(file).is_some_and(|now| Arc::ptr_eq(&now, item))
    }

    /// Removes the `.part` of a resumed download that was forgotten meanwhile, unless another download uses the
    /// `.part`.
    fn remove_if_forgotten(&self, part: &Place, identity: &FileIdentity) {
        let _adding = self.0.adding.lock();
        let others = |(other, now): (&FileId, &Arc<Item>)| now.row.part(other) == *part;
        let still =
            Meta::of_path(&part.root).is_ok_and(|m| identity.is_same_file(&FileIdentity::of(&m)));
        if !still || self.items().unfinished().any(others) {
            return;
        }
        if let Err(e) = remove(part) {
            log::warn!("{} was forgotten, but cannot be removed: {e}", part.root.display());
        }
    }

    /// The identity of the `.part` if it belongs to this download. A `.part` from a backup is accepted.
    pub(super) fn our_part(
        &self,
        file: &FileId,
        part: &Place,
        there: &Meta,
    ) -> Result<Option<FileIdentity>, DbError> {
        let now = FileIdentity::of(there);
        let ours = match self.0.catalog.part(file)? {
            Some(made) if made.is_same_file(&now) => true,
            // An empty file can be overwritten.
            Some(_) if !part.directory && there.is_file() && there.allocated == 0 => true,
            // The daemon ended right after the `.part` was created.
            None if part.is_bare(there) => true,
            _ => match self.loaded(file)? {
                Some(loaded) => {
                    let held = self.0.catalog.held(file, loaded.manifest.pieces())?;
                    holds_some(part, &loaded.manifest, &held)
                }
                None => false,
            },
        };
        Ok(ours.then_some(now))
    }

    fn resume_claimed(
        &self,
        file: &FileId,
        item: &Arc<Item>,
        made: &Cell<Option<FileIdentity>>,
        progress: Progress,
    ) -> Result<Resumed, PrepareError> {
        let row = &item.row;
        let loaded = self.loaded(file)?.ok_or(PrepareError::Unknown)?;
        let manifest = &loaded.manifest;
        let claimed = self.0.catalog.held(file, row.pieces)?;
        let (part, target) = (row.part(file), row.place());
        let disk = |source: io::Error| PrepareError::Disk { path: part.root.clone(), source };
        if claimed.is_full() {
            drop_first_name(&part.root, &target.root).map_err(disk)?;
        }
        let there = Meta::of_path(&part.root).ok();
        let new = |place, held| {
            Download::new(self.clone(), *file, Arc::clone(&loaded), Arc::clone(item), place, held)
        };
        let placed = there.is_none() && claimed.is_full();
        if (placed || !row.directory) && is_whole(&target, manifest, progress)? {
            // The file was renamed and the daemon ended before the list was written, or a person has put the file
            // there.
            if let Some(there) = &there
                && self.our_part(file, &part, there)?.is_some()
            {
                remove(&part).map_err(disk)?;
            }
            let download = new((target, Layout::default()), Bitmap::all(row.pieces));
            return Ok(Resumed { download, dropped: 0 });
        }
        self.check_not_taken(file, row)?;
        let begun = claimed.count() > 0;
        let into = row.directory && is_directory(&target);
        if !into && let Err(error) = check_free(&target.root, row.directory, row.force) {
            if !begun && there.is_none() {
                self.drop_row(file)?;
            }
            return Err(error);
        }
        let into = into.then_some((&target, row.force));
        // Bytes that are already on the disk need no more room, even if they are wrong.
        let written = there.as_ref().filter(|there| there.is_file()).map_or(0, |t| t.allocated);
        let rest = manifest.total_bytes().saturating_sub(written);
        let zeros = pieces_of_zeros(manifest);
        let missing = |layout: &Layout, held: &Bitmap| {
            let mut there = zeros.clone();
            held.iter().for_each(|piece| _ = there.insert(piece));
            layout.missing_bytes(manifest, &there).min(rest)
        };
        if into.is_none() {
            // The room is checked before the pieces are hashed, because a download without room is retried often.
            self.check_room(file, &part.root, missing(&Layout::default(), &claimed))?;
        }
        let (identity, layout) = match &there {
            None => self.make_new(file, &part, manifest, into)?,
            Some(there) => {
                let Some(identity) = self.our_part(file, &part, there)? else {
                    if !begun {
                        self.drop_row(file)?;
                    }
                    return Err(PrepareError::PartExists(part.root));
                };
                made.set(Some(identity));
                self.0.catalog.put_part(file, &identity)?;
                (identity, Layout::make(&part, manifest, Open::Make, into)?)
            }
        };
        made.set(Some(identity));
        self.check_room(file, &part.root, missing(&layout, &claimed))?;
        // `salvage` later checks all pieces that are not held, and all that are partly outside of the `.part`.
        let (pieces, others): (Vec<u32>, Vec<u32>) =
            claimed.iter().partition(|piece| layout.has_in_part(manifest, *piece));
        let mut held = claimed.clone();
        others.iter().for_each(|piece| _ = held.remove(*piece));
        let hashed = hash(&part, manifest, &pieces, false, progress);
        if hashed.stopped {
            return Err(PrepareError::Stopped);
        }
        let mut dropped = 0;
        for (piece, found) in pieces.iter().zip(&hashed.hashes) {
            let wanted = usize::try_from(*piece).ok().and_then(|at| manifest.hashes.get(at));
            if found.as_ref() != wanted {
                held.remove(*piece);
                dropped += 1;
            }
        }
        if held != claimed {
            self.0.catalog.put_held(file, &held)?;
        }
        let _adding = self.0.adding.lock();
        if !self.knows(file, item) {
            return Err(PrepareError::Unknown);
        }
        // Other downloads may have begun during the hashing, so the room is checked again. Downloads that begin later
        // count the room that this one needs as used.
        self.check_room(file, &part.root, missing(&layout, &held))?;
        Ok(Resumed { download: new((part, layout), held), dropped })
    }
}

/// Whether the root is a directory, and not a link to one.
pub(super) fn is_directory(place: &Place) -> bool {
    Meta::of_path(&place.root).is_ok_and(|there| there.is_dir())
}

/// Whether the `.part` has a piece of this file, which proves that it belongs to this download. Pieces of zeros prove
/// nothing.
pub(super) fn holds_some(part: &Place, manifest: &Manifest, held: &Bitmap) -> bool {
    let all = Bitmap::all(manifest.pieces());
    let mut bytes = Vec::new();
    let mut read = 0;
    for piece in held.iter().chain(all.iter()) {
        bytes.resize(usize::try_from(manifest.piece_len(piece)).expect("32 bits fit"), 0);
        let extents = manifest.extents(piece, 0, u32::MAX);
        if !read_written(extents, &mut bytes, |entry| {
            part.open(&manifest.entries[entry].path, Open::Read)
        }) {
            continue;
        }
        let hash: [u8; 32] = Sha256::digest(&bytes).into();
        let wanted = usize::try_from(piece).ok().and_then(|at| manifest.hashes.get(at));
        if wanted == Some(&hash) && bytes.iter().any(|byte| *byte != 0) {
            return true;
        }
        read += 1;
        if read == SAMPLES {
            break;
        }
    }
    false
}

/// Stores all pieces again that can be read but do not count as held. Some were written shortly before the daemon
/// ended, and may never have reached the disk. Others are in files that the target had already.
fn salvage(download: &Download, part: &Place, progress: Progress) -> Result<(), PrepareError> {
    let manifest = &download.loaded.manifest;
    let held = download.known().held;
    let at_once = (CHECKED_BYTES / manifest.piece_bytes).max(1);
    let at_once = Method::best().at_once().min(usize::try_from(at_once).expect("32 bits fit"));
    let mut buffers = vec![Vec::new(); at_once];
    let missing: Vec<u32> = held.missing().collect();
    'all: for pieces in missing.chunks(at_once) {
        let mut there = Vec::new();
        for (piece, buffer) in pieces.iter().zip(&mut buffers) {
            let bytes = manifest.piece_len(*piece);
            buffer.resize(usize::try_from(bytes).expect("32 bits fit"), 0);
            let open = |entry: usize| match download.outside_part(entry) {
                None => part.open(&manifest.entries[entry].path, Open::Read),
                Some(OutsidePart::InTarget) => download.open_there(entry),
                Some(OutsidePart::NoPlace(_)) => Err(ErrorKind::NotFound.into()),
            };
            if read_written(manifest.extents(*piece, 0, bytes), buffer, open) {
                there.push((download, *piece, &buffer[..]));
            }
        }
        if there.is_empty() {
            continue;
        }
        if !progress(manifest.total_bytes(), manifest.total_bytes()) {
            return Err(PrepareError::Stopped);
        }
        for ((_, piece, _), outcome) in there.iter().zip(Download::store_all(&there)) {
            match outcome {
                StoreOutcome::Failed { why, .. } => {
                    // These pieces are downloaded instead. If the disk still fails, the download reports that.
                    log::info!("{}: {why}", part.root.display());
                    break 'all;
                }
                StoreOutcome::Mismatch => differs(download, *piece),
                StoreOutcome::Good => {}
            }
        }
    }
    download.copy_into_part(part).map_err(|(path, source)| PrepareError::Disk { path, source })?;
    download.skip_without_place();
    if let Err(error) = download.make_safe() {
        log::warn!("{error}");
    }
    Ok(())
}

/// Handles a piece with the wrong hash. If the piece belongs to a single file, and the target had that file already,
/// then the existing file is not the shared one. Without `force` the existing file stays, and the download leaves the
/// shared file out.
fn differs(download: &Download, piece: u32) {
    let mut extents = download.loaded.manifest.extents(piece, 0, u32::MAX);
    let (Some(first), None) = (extents.next(), extents.next()) else { return };
    if download.outside_part(first.entry) == Some(OutsidePart::InTarget)
        && !download.item().row.force
    {
        download.keep_existing(first.entry);
    }
}

/// Reads these parts of files. Returns false if any part was never written or cannot be read.
fn read_written(
    extents: impl Iterator<Item = Extent>,
    out: &mut [u8],
    open: impl Fn(usize) -> io::Result<File>,
) -> bool {
    let read = each_part(extents, out, |extent, out| {
        let file = open(extent.entry)?;
        // A part that was never written is a hole.
        match is_hole(&file, extent.offset, out.len()) {
            true => Err(ErrorKind::NotFound.into()),
            false => file.read_at(out, extent.offset),
        }
    });
    read.is_ok()
}

/// Whether all files of the manifest are at this place, with the right hashes.
pub(super) fn is_whole(
    place: &Place,
    manifest: &Manifest,
    progress: Progress,
) -> Result<bool, PrepareError> {
    let sizes = manifest.entries.iter().map(|entry| entry.bytes);
    let Ok(stamps) = place.stamps(manifest) else { return Ok(false) };
    if !stamps.iter().map(|stamp| stamp.bytes).eq(sizes) {
        return Ok(false);
    }
    let pieces: Vec<u32> = (0..manifest.pieces()).collect();
    let hashed = hash(place, manifest, &pieces, true, progress);
    if hashed.stopped {
        return Err(PrepareError::Stopped);
    }
    Ok(hashed
        .hashes
        .iter()
        .zip(&manifest.hashes)
        .all(|(found, wanted)| found.as_ref() == Some(wanted)))
}
