//! Hashes the content of files. The hash of a content with one piece is the hash of that piece. With several pieces, it
//! is the hash of the list of their hashes.

use std::io;
use std::thread;

use kith_base::wire::bounded::Text;
use kith_folders::entry::{Content, Kind};
use kith_folders::layout::{HASH_BYTES, Part};
use kith_os::{CAPABILITIES, Dir, File, FileType, Meta};
use kith_pieces::names::portable_target;
use kith_pieces::sha256::{Hasher, Method};
use parking_lot::Mutex;
use sha2::{Digest, Sha256};

/// Bytes of a piece that are read at once.
const READ_BYTES: u32 = 128 * 1024;
/// Maximum number of pieces that one thread hashes alone. For more pieces a second thread helps.
const PIECES_ALONE: usize = 16;

/// A piece of an open file.
#[derive(Clone, Copy, Debug)]
pub(super) struct Piece<'a> {
    pub file: &'a File,
    pub content: Content,
    pub number: u32,
}

/// Hashes pieces, several at the same time. It keeps its buffer, because new memory for each piece would cost a large
/// part of the time.
#[derive(Debug)]
pub(super) struct PieceHasher {
    method: Method,
    buffer: Vec<u8>,
}

impl PieceHasher {
    pub fn new() -> PieceHasher {
        PieceHasher { method: Method::best(), buffer: Vec::new() }
    }

    /// The hash of each piece. More than [`Method::at_once`] pieces only take more memory. Long pieces are read in parts,
    /// so that they need no more memory than short ones.
    pub fn hash(&mut self, pieces: &[Piece]) -> Vec<io::Result<[u8; HASH_BYTES]>> {
        let bytes = |piece: &Piece| piece.content.part_bytes(Part::Piece(piece.number));
        let longest = pieces.iter().map(bytes).max().unwrap_or_default();
        let part = longest.clamp(1, READ_BYTES);
        let part_bytes = part as usize;
        if self.buffer.len() < part_bytes * pieces.len() {
            self.buffer = vec![0; part_bytes * pieces.len()];
        }
        let mut hashers = vec![Hasher::default(); pieces.len()];
        let mut read = Vec::from_iter(pieces.iter().map(|_| Ok(())));
        for offset in (0..longest).step_by(part_bytes) {
            let mut parts: Vec<&[u8]> = Vec::with_capacity(pieces.len());
            let buffers = self.buffer.chunks_exact_mut(part_bytes);
            for ((piece, read), buffer) in pieces.iter().zip(&mut read).zip(buffers) {
                let rest = bytes(piece).saturating_sub(offset).min(part);
                let buffer = &mut buffer[..rest as usize];
                if read.is_ok() {
                    let start = piece.content.piece_start(piece.number);
                    *read = piece.file.read_at(buffer, start + u64::from(offset));
                }
                parts.push(buffer);
            }
            Hasher::update_all(self.method, &mut hashers, &parts);
        }
        read.into_iter().zip(hashers).map(|(read, hasher)| read.map(|()| hasher.finish())).collect()
    }
}

/// The content of a file, and the hashes of its pieces if there are several.
pub(super) fn content(file: &File, bytes: u64) -> io::Result<(Content, Vec<u8>)> {
    let unknown = Content { bytes, hash: [0; HASH_BYTES] };
    let pieces = Vec::from_iter((0..unknown.pieces()).map(|number| Piece {
        file,
        content: unknown,
        number,
    }));
    let mut hashes = hash_all(&pieces)?;
    hashes.sort_unstable();
    if let [(_, hash)] = hashes[..] {
        return Ok((Content { bytes, hash }, Vec::new()));
    }
    let list = Vec::from_iter(hashes.into_iter().flat_map(|(_, hash)| hash));
    Ok((Content { bytes, hash: Sha256::digest(&list).into() }, list))
}

/// What a name in a directory holds. None for a special file, or a link whose target cannot be synced.
pub(super) fn kind_of(dir: &Dir, name: &[u8], meta: &Meta) -> io::Result<Option<Kind>> {
    Ok(match meta.kind {
        FileType::Directory => Some(Kind::Directory),
        FileType::Link if !CAPABILITIES.links => None,
        FileType::Link => Text::new(portable_target(&dir.read_link(name)?))
            .ok()
            .map(|target| Kind::Link { target }),
        FileType::File => {
            let content = content(&dir.open_file(name)?, meta.bytes)?.0;
            Some(Kind::File { content, executable: meta.is_executable() })
        }
        FileType::Special => None,
    })
}

/// The numbers and hashes of these pieces, in any order.
pub(super) fn hash_all(pieces: &[Piece]) -> io::Result<Vec<(u32, [u8; HASH_BYTES])>> {
    share_work(pieces, Method::best().at_once(), |next| {
        let (mut hasher, mut hashes) = (PieceHasher::new(), Vec::new());
        while let Some(group) = next() {
            for (piece, hash) in group.iter().zip(hasher.hash(group)) {
                hashes.push((piece.number, hash?));
            }
        }
        Ok(hashes)
    })
}

/// Works on pieces, on two threads if there are many. `work` runs once on each thread, and gets its pieces in groups of
/// `at_once`. Returns the results of both threads.
pub(super) fn share_work<'a, T: Sync, R: Send>(
    pieces: &'a [T],
    at_once: usize,
    work: impl Fn(&dyn Fn() -> Option<&'a [T]>) -> io::Result<Vec<R>> + Sync,
) -> io::Result<Vec<R>> {
    let groups = Mutex::new(pieces.chunks(at_once));
    let next = || groups.lock().next();
    thread::scope(|scope| {
        let second = (pieces.len() > PIECES_ALONE).then(|| scope.spawn(|| work(&next)));
        let mut done = work(&next)?;
        if let Some(second) = second {
            done.extend(second.join().expect("it only reads, hashes and writes")?);
        }
        Ok(done)
    })
}
