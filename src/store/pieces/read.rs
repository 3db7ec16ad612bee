//! Reads parts of files for peers. A shared file may change at any time, so it is checked before and after each read.
//! No part of a changed file is returned.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_os::{Open, is_link, is_unreachable};
use kith_pieces::FileId;
use kith_pieces::frame::{FilePart, Reject};
use kith_pieces::manifest::Extent;

use super::catalog::Loaded;
use super::place::{Place, Stamp};
use super::walk::vanished;
use super::{Item, PieceStore};
use crate::database::DbError;

/// Why a part was not read. The content of the buffer is undefined.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The file is not in the list, or this piece is not held.
    #[error("this node does not have it")]
    Absent,
    /// The file has no such part, or the requested bytes go beyond the end of the part.
    #[error("the requested range is outside the file")]
    OutOfRange,
    /// The file has changed since it was hashed. It is not served until it was hashed again.
    #[error("{} has changed since it was shared; it will be hashed again before it is served", .0.display())]
    Changed(PathBuf),
    /// The file is missing or cannot be opened, perhaps because its disk is not connected. It is checked again later.
    #[error("{}", away(path, source))]
    Away { path: PathBuf, source: io::Error },
    /// The disk failed. The next read may succeed.
    #[error("cannot read {}: {source}", path.display())]
    Disk { path: PathBuf, source: io::Error },
    /// The list of files could not be read. The next read may succeed.
    #[error(transparent)]
    Database(#[from] DbError),
}

impl ReadError {
    /// The answer to the peer that has requested the part.
    pub fn nope(&self) -> Reject {
        match self {
            ReadError::Absent | ReadError::Away { .. } => Reject::Absent,
            ReadError::OutOfRange => Reject::OutOfRange,
            ReadError::Changed(_) => Reject::Changed,
            ReadError::Disk { .. } | ReadError::Database(_) => Reject::Disk,
        }
    }
}

impl PieceStore {
    /// Fills `out` with bytes of a part of a file, from `offset` on.
    pub fn read(
        &self,
        file: &FileId,
        part: FilePart,
        offset: u32,
        out: &mut [u8],
    ) -> Result<(), ReadError> {
        let mut result = self.read_part(file, part, offset, out);
        let moved = matches!(result, Err(ReadError::Disk { .. } | ReadError::Absent));
        if moved && self.item(file).is_some_and(|item| item.whole()) {
            // The download may have moved to its final place during the read.
            result = self.read_part(file, part, offset, out);
        }
        if let Err(error @ (ReadError::Changed(_) | ReadError::Away { .. })) = &result {
            self.set_problem(file, error.to_string());
            self.close_files(file);
        }
        result
    }

    fn read_part(
        &self,
        file: &FileId,
        part: FilePart,
        offset: u32,
        out: &mut [u8],
    ) -> Result<(), ReadError> {
        let item = self.item(file).ok_or(ReadError::Absent)?;
        if let Some(download) = item.running() {
            return download.read(part, offset, out);
        }
        let loaded = self.loaded(file)?.ok_or(ReadError::Absent)?;
        match part {
            FilePart::Manifest => manifest_bytes(&loaded, offset, out),
            FilePart::Piece(piece) => {
                let extents = extents(&loaded, piece, offset, out.len())?;
                if !item.whole() {
                    return Err(ReadError::Absent);
                }
                let place = item.row.place();
                each_part(extents, out, |e, out| self.read_whole(file, &place, &loaded, e, out))
            }
        }
    }

    /// Reads from a complete file, which must not have changed.
    fn read_whole(
        &self,
        file: &FileId,
        place: &Place,
        loaded: &Loaded,
        extent: Extent,
        out: &mut [u8],
    ) -> Result<(), ReadError> {
        let entry = &loaded.manifest.entries[extent.entry].path;
        let path = || place.path(entry);
        let changed = || ReadError::Changed(path());
        let disk = |source: io::Error| match () {
            () if is_away(&source) => ReadError::Away { path: path(), source },
            () if is_another(&source) => changed(),
            () => ReadError::Disk { path: path(), source },
        };
        let stamp = loaded.stamps.get(extent.entry).ok_or_else(changed)?;
        if is_kiths(entry) || place.stamp(entry).map_err(disk)? != *stamp {
            return Err(changed());
        }
        let known = self.0.files.lock().get(file, extent.entry);
        let open = match known {
            Some(open) => open,
            None => {
                let open = Arc::new(place.open(entry, Open::Read).map_err(disk)?);
                self.0.files.lock().insert(*file, extent.entry, Arc::clone(&open));
                open
            }
        };
        open.read_at(out, extent.offset).map_err(disk)?;
        // The file may have changed during the read.
        let after = open.meta().map_err(disk)?;
        if Stamp::of(&after) == *stamp { Ok(()) } else { Err(changed()) }
    }
}

impl Item {
    /// Whether no file has changed since it was hashed.
    pub(super) fn unchanged(&self, loaded: &Loaded) -> bool {
        let now = self.row.place().stamps(&loaded.manifest);
        now.is_ok_and(|now| now == loaded.stamps)
            && !loaded.manifest.entries.iter().any(|entry| is_kiths(&entry.path))
    }
}

/// Whether an entry is in a folder's own directory. A stored list may name one, but hashing the
/// directory again leaves it out.
pub(super) fn is_kiths(entry: &str) -> bool {
    entry.split('/').any(kith_folders::filter::is_reserved)
}

/// Whether an error means that something else has the name of the file: a directory, a link, a pipe or a shorter file.
fn is_another(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::UnexpectedEof) || is_link(error)
}

/// Whether an error means that a file cannot be reached at the moment: it is missing, this user may not open it, or its
/// server cannot be reached.
fn is_away(error: &io::Error) -> bool {
    vanished(error) || is_unreachable(error)
}

/// The text that tells people that a shared file cannot be reached, and is therefore not served.
pub(super) fn away(path: &Path, error: &io::Error) -> String {
    format!(
        "{} cannot be read: {error}; it will be served again as soon as it is back; if it was moved, share it \
         from its new location",
        path.display()
    )
}

/// Fills `out` with bytes of the manifest and of the attributes behind it, from `offset` on.
pub(super) fn manifest_bytes(
    loaded: &Loaded,
    offset: u32,
    out: &mut [u8],
) -> Result<(), ReadError> {
    let start = usize::try_from(offset).map_err(|_| ReadError::OutOfRange)?;
    let end = start.checked_add(out.len()).ok_or(ReadError::OutOfRange)?;
    let manifest = loaded.bytes.len();
    if end > manifest + loaded.attributes.len() {
        return Err(ReadError::OutOfRange);
    }
    let (first, then) = out.split_at_mut(manifest.clamp(start, end) - start);
    let after = start.max(manifest) - manifest;
    first.copy_from_slice(&loaded.bytes[start.min(manifest)..][..first.len()]);
    then.copy_from_slice(&loaded.attributes[after..][..then.len()]);
    Ok(())
}

/// The parts of files that make up these bytes of a piece.
pub(super) fn extents(
    loaded: &Loaded,
    piece: u32,
    offset: u32,
    bytes: usize,
) -> Result<Vec<Extent>, ReadError> {
    let manifest = &loaded.manifest;
    let bytes = u32::try_from(bytes).map_err(|_| ReadError::OutOfRange)?;
    let end = offset.checked_add(bytes).ok_or(ReadError::OutOfRange)?;
    if piece >= manifest.pieces() || bytes == 0 || end > manifest.piece_len(piece) {
        return Err(ReadError::OutOfRange);
    }
    Ok(manifest.extents(piece, offset, bytes).collect())
}

/// Calls `fill` for each extent with its part of `out`.
pub(super) fn each_part<E>(
    extents: impl IntoIterator<Item = Extent>,
    out: &mut [u8],
    mut fill: impl FnMut(Extent, &mut [u8]) -> Result<(), E>,
) -> Result<(), E> {
    let mut rest = out;
    for extent in extents {
        let bytes = usize::try_from(extent.bytes).expect("32 bits fit");
        let (room, after) = rest.split_at_mut(bytes);
        fill(extent, room)?;
        rest = after;
    }
    Ok(())
}
