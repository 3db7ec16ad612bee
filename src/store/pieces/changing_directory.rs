//! Shares a directory in which files come and go all the time, such as a mail folder.
//!
//! The files of the directory are read one after the other. A file that is gone when its turn comes is left out, and
//! people are told its name. So the read ends even if files come and go. This module divides the content into pieces
//! while it reads the files. For other shares, the sizes of all files are fixed before the first file is read.

use std::io::{self, ErrorKind};
use std::path::Path;

use kith_os::{File, Open};
use kith_pieces::manifest::{ManifestEntry, piece_bytes_for};
use sha2::{Digest, Sha256};

use super::attributes;
use super::catalog::Loaded;
use super::hash::{Progress, READ_BYTES};
use super::place::{Place, Stamp};
use super::share::{FILE_ROUNDS, Missed, ShareError, after_a_tick, described, unsettled};
use super::walk::{LeftOut, Walked, cannot_read};

/// Reads a directory. Also returns what was left out.
pub(super) fn read(
    path: &Path,
    walked: Walked,
    progress: Progress,
) -> Result<(Loaded, LeftOut), ShareError> {
    let Walked { name, place, entries, links, mut left_out, .. } = walked;
    let total = entries.iter().fold(0u64, |sum, (entry, _)| sum.saturating_add(entry.bytes));
    let too_large = || ShareError::TooLarge { path: path.to_owned(), bytes: total };
    let mut reader = Reader {
        place: &place,
        pieces: Pieces::new(piece_bytes_for(total).ok_or_else(too_large)?),
        buffer: vec![0; READ_BYTES],
        done: 0,
        total,
        progress,
        stopped: false,
    };
    let (mut found, mut stamps) = (Vec::new(), Vec::new());
    for (entry, _) in entries {
        let read = match entry.directory {
            true => Ok(Stamp::default()),
            false => reader.read(&entry.path),
        };
        if reader.stopped {
            return Err(ShareError::Stopped);
        }
        let why = match read {
            Ok(stamp) => {
                reader.done += stamp.bytes;
                found.push(ManifestEntry { bytes: stamp.bytes, ..entry });
                stamps.push(stamp);
                continue;
            }
            Err(Missed::Gone) => "it disappeared while the directory was being read".into(),
            Err(Missed::Changed) => "it changed while it was being read".into(),
            Err(Missed::Unreadable(error)) => cannot_read(&error),
        };
        left_out.add(entry.path, &why);
    }
    let Reader { pieces, done, .. } = reader;
    if piece_bytes_for(done) != Some(pieces.piece_bytes) {
        // The size has changed so much that another length of pieces is required.
        return Err(ShareError::Restless(path.to_owned()));
    }
    let notes = left_out.and_links(&links).lines();
    let manifest = described(path, (name, place.directory), found, &notes, pieces.end())?;
    let attributes = attributes::read(&place, &manifest, links, left_out.lines());
    Ok((Loaded { bytes: manifest.encode(), manifest, stamps, attributes }, left_out))
}

struct Reader<'a> {
    place: &'a Place,
    pieces: Pieces,
    buffer: Vec<u8>,
    /// Bytes of the files that were read.
    done: u64,
    total: u64,
    progress: Progress<'a>,
    stopped: bool,
}

impl Reader<'_> {
    /// Reads a file. If the file changes during the read, it is read again a few times.
    fn read(&mut self, entry: &str) -> Result<Stamp, Missed> {
        let mark = self.pieces.mark();
        for _ in 0..FILE_ROUNDS {
            let look = || self.place.stamp(entry).map(|stamp| vec![stamp]);
            let stamps = after_a_tick(Vec::new(), look).map_err(Missed::of)?;
            let Some(stamp) = stamps.first().copied() else { continue };
            let file = self.place.open(entry, Open::Read).map_err(Missed::of)?;
            let is_same = || file.meta().is_ok_and(|about| Stamp::of(&about) == stamp);
            if !unsettled(&stamps).is_zero() || !is_same() {
                continue;
            }
            let taken = self.take(&file, stamp.bytes);
            if taken.is_ok() && is_same() {
                return Ok(stamp);
            }
            self.pieces.back_to(&mark);
            match taken {
                Err(error) if error.kind() != ErrorKind::UnexpectedEof => {
                    return Err(Missed::of(error));
                }
                _ => {}
            }
        }
        Err(Missed::Changed)
    }

    fn take(&mut self, file: &File, bytes: u64) -> io::Result<()> {
        let mut offset = 0;
        while offset < bytes {
            if !(self.progress)(self.done + offset, self.total.max(self.done + offset)) {
                self.stopped = true;
                return Err(ErrorKind::Interrupted.into());
            }
            let len = usize::try_from(bytes - offset).unwrap_or(usize::MAX).min(self.buffer.len());
            let now = &mut self.buffer[..len];
            file.read_at(now, offset)?;
            self.pieces.take(now);
            offset += len as u64;
        }
        Ok(())
    }
}

/// Hashes the stream of all bytes, piece by piece.
struct Pieces {
    piece_bytes: u32,
    hasher: Sha256,
    /// Number of bytes that the current piece already has.
    filled: u32,
    hashes: Vec<[u8; 32]>,
}

/// A position in the stream of bytes, to which [`Pieces`] can return.
struct Mark {
    hasher: Sha256,
    filled: u32,
    hashes: usize,
}

impl Pieces {
    fn new(piece_bytes: u32) -> Pieces {
        Pieces { piece_bytes, hasher: Sha256::new(), filled: 0, hashes: Vec::new() }
    }

    fn take(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let room = usize::try_from(self.piece_bytes - self.filled).expect("32 bits fit");
            let (now, rest) = bytes.split_at(room.min(bytes.len()));
            self.hasher.update(now);
            self.filled += u32::try_from(now.len()).expect("no more than a piece");
            if self.filled == self.piece_bytes {
                self.end_piece();
            }
            bytes = rest;
        }
    }

    fn end_piece(&mut self) {
        self.hashes.push(self.hasher.finalize_reset().into());
        self.filled = 0;
    }

    fn mark(&self) -> Mark {
        Mark { hasher: self.hasher.clone(), filled: self.filled, hashes: self.hashes.len() }
    }

    /// Forgets the bytes after this position.
    fn back_to(&mut self, mark: &Mark) {
        self.hasher.clone_from(&mark.hasher);
        self.filled = mark.filled;
        self.hashes.truncate(mark.hashes);
    }

    fn end(mut self) -> Vec<[u8; 32]> {
        if self.filled > 0 {
            self.end_piece();
        }
        self.hashes
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use kith_pieces::FileId;

    use super::super::tests::{Play, always, noise};
    use super::super::walk::{Without, walk};
    use super::*;

    #[test]
    fn a_directory_that_rests_has_the_same_id_as_ever() {
        let play = Play::new();
        for (name, bytes) in [("a", 700_000), ("b", 0), ("c/d", 3 << 20), ("e", 5)] {
            play.file(&format!("d/{name}"), &noise(bytes as u64, bytes));
        }
        std::fs::create_dir(play.path("d/f")).unwrap();
        let (path, failed) = (play.path("d"), BTreeMap::new());
        let without = Without { parts: &|_| false, failed: &failed, own: &[] };
        let (loaded, left_out) =
            read(&path, walk(&path, &without).unwrap(), &always).expect("nothing changes");
        assert_eq!(FileId::of_manifest(&loaded.bytes), play.share("d").file);
        assert!(left_out.lines().is_empty() && loaded.stamps == play_stamps(&path, &loaded));
    }

    fn play_stamps(path: &Path, loaded: &Loaded) -> Vec<Stamp> {
        Place { root: path.to_owned(), directory: true }.stamps(&loaded.manifest).unwrap()
    }
}
