//! Reads and hashes content on two threads.

use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::thread;

use kith_os::{File, Open};
use kith_pieces::manifest::Manifest;
use kith_pieces::sha256::{Hasher, Method};

use super::place::Place;
use super::read::each_part;

/// A callback that gets the number of bytes that are done, and the total. It returns false to stop the operation.
pub type Progress<'a> = &'a dyn Fn(u64, u64) -> bool;

/// Bytes of a piece that are read at once.
pub(super) const READ_BYTES: usize = 256 * 1024;

/// A file and the error of the system.
type Failed = (PathBuf, io::Error);

#[derive(Debug)]
pub(super) struct Hashed {
    /// The hash of each given piece, in the same order. None if the piece could not be read or was not reached.
    pub hashes: Vec<Option<[u8; 32]>>,
    /// The first file that could not be read.
    pub failed: Option<Failed>,
    /// Whether `progress` stopped the hashing.
    pub stopped: bool,
}

/// Hashes these pieces of the content at `place`. With `all_or_nothing`, hashing ends at the first piece that cannot be
/// read.
pub(super) fn hash(
    place: &Place,
    manifest: &Manifest,
    pieces: &[u32],
    all_or_nothing: bool,
    progress: Progress,
) -> Hashed {
    let total: u64 = pieces.iter().map(|piece| u64::from(manifest.piece_len(*piece))).sum();
    let (next, done) = (AtomicUsize::new(0), AtomicU64::new(0));
    let (stopped, over) = (AtomicBool::new(false), AtomicBool::new(false));
    let tell = |watch: Option<Progress>, done: u64| {
        if watch.is_some_and(|watch| !watch(done, total)) {
            stopped.store(true, Ordering::Relaxed);
            over.store(true, Ordering::Relaxed);
        }
    };
    let (method, at_once) = (Method::best(), Method::best().at_once());
    let work = |watch: Option<Progress>| {
        // `progress` must be called at least once, even if the other thread takes all pieces.
        tell(watch, 0);
        let mut reader = Reader::new(place, manifest);
        let mut buffer = vec![0; at_once.min(pieces.len()) * READ_BYTES];
        let mut found: Vec<(usize, Result<[u8; 32], Failed>)> = Vec::new();
        while !over.load(Ordering::Relaxed) {
            let at = next.fetch_add(at_once, Ordering::Relaxed);
            let Some(now) = pieces.chunks(at_once).nth(at / at_once) else { break };
            let hashes = reader.hash(method, now, &mut buffer);
            if all_or_nothing && hashes.iter().any(Result::is_err) {
                over.store(true, Ordering::Relaxed);
            }
            found.extend((at..).zip(hashes));
            let bytes = now.iter().map(|piece| u64::from(manifest.piece_len(*piece))).sum();
            tell(watch, done.fetch_add(bytes, Ordering::Relaxed) + bytes);
        }
        found
    };
    let found = thread::scope(|scope| {
        let second = (pieces.len() > at_once).then(|| scope.spawn(|| work(None)));
        let mut found = work(Some(progress));
        if let Some(second) = second {
            found.extend(second.join().expect("it only reads and hashes"));
            // The other thread may have ended last.
            if !over.load(Ordering::Relaxed) {
                tell(Some(progress), done.load(Ordering::Relaxed));
            }
        }
        found
    });
    let mut hashed = Hashed {
        hashes: vec![None; pieces.len()],
        failed: None,
        stopped: stopped.load(Ordering::Relaxed),
    };
    for (at, result) in found {
        match result {
            Ok(hash) => hashed.hashes[at] = Some(hash),
            Err(failed) => hashed.failed = hashed.failed.or(Some(failed)),
        }
    }
    hashed
}

/// Reads the pieces of the content at a place.
pub(super) struct Reader<'a> {
    place: &'a Place,
    manifest: &'a Manifest,
    /// The last file that was read. It stays open, because the next part is often in the same file.
    open: Option<(usize, File)>,
}

impl<'a> Reader<'a> {
    pub fn new(place: &'a Place, manifest: &'a Manifest) -> Reader<'a> {
        Reader { place, manifest, open: None }
    }

    /// Hashes several pieces at the same time. The pieces are read in parts, so that long pieces need no more memory
    /// than short ones.
    fn hash(
        &mut self,
        method: Method,
        pieces: &[u32],
        buffer: &mut [u8],
    ) -> Vec<Result<[u8; 32], Failed>> {
        let lengths: Vec<u32> =
            pieces.iter().map(|piece| self.manifest.piece_len(*piece)).collect();
        let longest = lengths.iter().copied().max().unwrap_or_default();
        let mut hashers = vec![Hasher::default(); pieces.len()];
        let mut read = Vec::from_iter(pieces.iter().map(|_| Ok(())));
        for offset in (0..longest).step_by(READ_BYTES) {
            let mut parts: Vec<&[u8]> = Vec::with_capacity(pieces.len());
            let (buffers, _) = buffer.as_chunks_mut::<READ_BYTES>();
            for (at, buffer) in buffers.iter_mut().take(pieces.len()).enumerate() {
                let rest = usize::try_from(lengths[at].saturating_sub(offset));
                let part = &mut buffer[..rest.expect("32 bits fit").min(READ_BYTES)];
                if read[at].is_ok() {
                    read[at] = self.read(pieces[at], offset, part);
                }
                parts.push(part);
            }
            Hasher::update_all(method, &mut hashers, &parts);
        }
        read.into_iter().zip(hashers).map(|(read, hasher)| read.map(|()| hasher.finish())).collect()
    }

    /// Fills `out` with a part of a piece.
    pub fn read(&mut self, piece: u32, offset: u32, out: &mut [u8]) -> Result<(), Failed> {
        let bytes = u32::try_from(out.len()).expect("no longer than a piece");
        each_part(self.manifest.extents(piece, offset, bytes), out, |extent, out| {
            let path = &self.manifest.entries[extent.entry].path;
            let failed = |e| (self.place.path(path), e);
            let file = match self.open.take() {
                Some((entry, file)) if entry == extent.entry => file,
                _ => self.place.open(path, Open::Read).map_err(failed)?,
            };
            if offset == 0 {
                // Asks the system to read the whole piece ahead. Otherwise a disk would go back and forth between
                // pieces.
                file.read_ahead(extent.offset, self.manifest.piece_len(piece).into());
            }
            file.read_at(out, extent.offset).map_err(failed)?;
            self.open = Some((extent.entry, file));
            Ok(())
        })
    }
}
