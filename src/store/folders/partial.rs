//! What is known about the files that are being fetched. A path has one partial file, so after a restart, or when a
//! newer version is wanted, only the pieces that differ are fetched. Only verified pieces are written to it.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use sha2::{Digest, Sha256};

use super::delta::Delta;
use super::hash::{self, Piece};
use super::history::Claim;
use super::site::locked;
use crate::folders::entry::Content;
use crate::folders::index::FolderPath;
use crate::folders::layout::{HASH_BYTES, Part};
use crate::os::File;
use crate::pieces::sha256::{self, Method};

/// Pieces that are copied from another file are read in groups of up to this many bytes. A longer piece is read alone.
const COPIED_BYTES: u64 = 8 << 20;
/// After this many bytes the disk is told to begin writing. The final sync is then short, and so are the syncs of other
/// files, which may have to wait for it.
const WRITE_BACK_BYTES: u64 = 8 << 20;

pub(super) type Hash = [u8; HASH_BYTES];

/// The files of a folder that are being fetched.
#[derive(Debug, Default)]
pub(super) struct Partials {
    registry: Mutex<Registry>,
    /// The sum of [`Partial::promised`].
    promised: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct Registry {
    by_path: BTreeMap<FolderPath, Arc<Partial>>,
    /// The records of their claims.
    claims: BTreeSet<(String, u64)>,
}

/// A file that is being fetched. It is not held open, so that its disk can be unmounted.
#[derive(Debug)]
pub(super) struct Partial {
    /// The name of the file in [`NEW`](super::staging::NEW).
    pub name: Vec<u8>,
    pub content: Content,
    /// The file in the history that has the content. It is renamed, and nothing is fetched.
    pub claim: Option<Claim>,
    /// False once another version may take the file over. Every change of the file holds this lock.
    owns_file: RwLock<bool>,
    /// Disk space that the file is yet to take.
    promised: AtomicU64,
    promised_by_all: Arc<AtomicU64>,
    written: AtomicU64,
    pub pieces: Mutex<Pieces>,
}

#[derive(Debug, Default)]
pub(super) struct Pieces {
    /// Whether the file had data when this attempt began. Such a file may have some pieces already.
    pub is_old: bool,
    /// The hashes of the pieces; empty if they are not known yet.
    pub list: Vec<Hash>,
    pub missing: BTreeSet<u32>,
    /// Builds missing pieces from the file that will be replaced.
    pub delta: Option<Delta>,
}

/// The name of a partial file. Format 2 included the hash of the content.
pub(super) fn name_of(path: &str, hash: &[u8]) -> Vec<u8> {
    data_encoding::HEXLOWER
        .encode(&Sha256::digest([hash, path.as_bytes()].concat())[..16])
        .into_bytes()
}

/// The name of the partial file of a path.
pub(super) fn partial_name(path: &str) -> Vec<u8> {
    name_of(path, &[])
}

impl Registry {
    /// Waits for a write that is under way, so that none follows.
    fn remove(&mut self, path: &str) {
        let Some(partial) = self.by_path.remove(path) else { return };
        if let Some(claim) = &partial.claim {
            self.claims.remove(&claim.record());
        }
        *partial.owns_file.write().unwrap_or_else(PoisonError::into_inner) = false;
        partial.reduce_promise(u64::MAX);
    }
}

impl Partials {
    pub fn get(&self, path: &str, content: Content) -> Option<Arc<Partial>> {
        let registry = locked(&self.registry);
        registry.by_path.get(path).filter(|partial| partial.content == content).cloned()
    }

    /// Forgets what is known about the partial file of a path. The file stays.
    pub fn release(&self, path: &str) {
        locked(&self.registry).remove(path);
    }

    pub fn release_all(&self) {
        let mut registry = locked(&self.registry);
        while let Some(path) = registry.by_path.keys().next().cloned() {
            registry.remove(&path);
        }
    }

    /// The hashes of the contents that are being fetched.
    pub fn hashes(&self) -> Vec<Hash> {
        locked(&self.registry).by_path.values().map(|partial| partial.content.hash).collect()
    }

    /// The files in the history that are about to be renamed.
    pub fn claims(&self) -> BTreeSet<(String, u64)> {
        locked(&self.registry).claims.clone()
    }

    /// Disk space that the files are yet to take.
    pub fn promised(&self) -> u64 {
        self.promised.load(Ordering::Relaxed)
    }

    /// Registers a new partial file, with the first of `claims` that no other path has.
    pub fn begin(&self, path: &FolderPath, content: Content, claims: Vec<Claim>) -> Arc<Partial> {
        let name = partial_name(path);
        let mut registry = locked(&self.registry);
        registry.remove(path);
        let claim = claims.into_iter().find(|claim| registry.claims.insert(claim.record()));
        let partial = Arc::new(Partial {
            name,
            content,
            claim,
            owns_file: RwLock::new(true),
            promised: AtomicU64::new(0),
            promised_by_all: Arc::clone(&self.promised),
            written: AtomicU64::new(0),
            pieces: Mutex::default(),
        });
        registry.by_path.insert(path.clone(), Arc::clone(&partial));
        partial
    }

    /// The names of the files that are in use.
    pub fn names(&self) -> BTreeSet<Vec<u8>> {
        locked(&self.registry).by_path.values().map(|partial| partial.name.clone()).collect()
    }

    /// Runs a function unless a file is in use. No download takes the file over meanwhile.
    pub fn if_unused(&self, name: &[u8], run: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let registry = locked(&self.registry);
        if registry.by_path.values().any(|partial| partial.name == name) { Ok(()) } else { run() }
    }
}

impl Partial {
    pub fn is_whole(&self) -> bool {
        let pieces = locked(&self.pieces);
        self.claim.is_some() || !pieces.list.is_empty() && pieces.missing.is_empty()
    }

    /// Whether the disk may have written parts of the file long ago. A sync of the whole file system need not report
    /// that those writes failed.
    pub fn is_written_early(&self) -> bool {
        self.content.bytes >= WRITE_BACK_BYTES
    }

    /// Changes the file, unless another version may have taken it over.
    pub fn change<T>(&self, change: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let owns_file = self.owns_file.read().unwrap_or_else(PoisonError::into_inner);
        if *owns_file { change() } else { Err(io::Error::other("the download was interrupted")) }
    }

    /// The file is yet to take this much disk space.
    pub fn promise(&self, bytes: u64) -> io::Result<()> {
        self.change(|| {
            self.promised_by_all.fetch_add(bytes, Ordering::Relaxed);
            let earlier = self.promised.swap(bytes, Ordering::Relaxed);
            self.promised_by_all.fetch_sub(earlier, Ordering::Relaxed);
            Ok(())
        })
    }

    fn reduce_promise(&self, bytes: u64) {
        let reduce = |promised: u64| Some(promised.saturating_sub(bytes));
        let (Ok(before) | Err(before)) =
            self.promised.fetch_update(Ordering::Relaxed, Ordering::Relaxed, reduce);
        self.promised_by_all.fetch_sub(before.min(bytes), Ordering::Relaxed);
    }

    /// Writes a piece whose hash is right. In a new file a piece of zeros stays a hole.
    pub fn write(&self, file: &File, is_old: bool, piece: u32, bytes: &[u8]) -> io::Result<()> {
        let len = bytes.len() as u64;
        self.change(|| {
            if is_old || bytes.iter().any(|byte| *byte != 0) {
                file.write_at(bytes, self.content.piece_start(piece))?;
            }
            self.reduce_promise(len);
            Ok(())
        })?;
        let before = self.written.fetch_add(len, Ordering::Relaxed);
        if before / WRITE_BACK_BYTES != (before + len) / WRITE_BACK_BYTES {
            file.begin_write_back();
        }
        Ok(())
    }

    /// Finds the pieces that the file has already. In a new file, these are the pieces of zeros.
    pub fn recall(&self, pieces: &mut Pieces, file: &File) -> io::Result<()> {
        let content = self.content;
        let piece_bytes = content.piece_bytes();
        let zeros: Option<Hash> = (content.bytes >= piece_bytes)
            .then(|| Sha256::digest(vec![0; piece_bytes as usize]).into());
        let mut written = Vec::new();
        for number in pieces.missing.clone() {
            let start = u64::from(number) * piece_bytes;
            let end = start + u64::from(content.part_bytes(Part::Piece(number)));
            if pieces.is_old && !file.is_hole(start, end) {
                written.push(Piece { file, content, number });
            } else if let Some(zeros) = zeros.filter(|_| end - start == piece_bytes) {
                pieces.found(number, &zeros);
            }
        }
        for (number, hash) in hash::hash_all(&written)? {
            pieces.found(number, &hash);
        }
        Ok(())
    }

    /// Copies missing pieces from another file, whose pieces have these hashes.
    pub fn copy_from(
        &self,
        pieces: &mut Pieces,
        to: &File,
        (file, there): (&File, Content),
        list: &[Hash],
    ) -> io::Result<()> {
        let places: BTreeMap<&Hash, u32> = list.iter().zip(0..).collect();
        let place = |piece: u32| Some((piece, *places.get(pieces.list.get(piece as usize)?)?));
        let here = Vec::from_iter(pieces.missing.iter().copied().filter_map(place));
        let method = Method::best();
        let fitting = usize::try_from(COPIED_BYTES / there.piece_bytes()).unwrap_or_default();
        let at_once = fitting.clamp(1, method.at_once());
        let copied = hash::share_work(&here, at_once, |next| {
            let mut buffers = vec![Vec::new(); at_once];
            let mut copied = Vec::new();
            while let Some(group) = next() {
                for ((_, from), buffer) in group.iter().zip(&mut buffers) {
                    buffer.resize(there.part_bytes(Part::Piece(*from)) as usize, 0);
                    if file.read_at(buffer, u64::from(*from) * there.piece_bytes()).is_err() {
                        // The piece is fetched from another member, because no piece has the hash of no bytes.
                        buffer.clear();
                    }
                }
                let read = Vec::from_iter(buffers.iter().take(group.len()).map(Vec::as_slice));
                let hashes = sha256::digests(method, &read);
                for (((piece, _), bytes), hash) in group.iter().zip(read).zip(hashes) {
                    if pieces.list[*piece as usize] == hash {
                        self.write(to, pieces.is_old, *piece, bytes)?;
                        copied.push(*piece);
                    }
                }
            }
            Ok(copied)
        })?;
        for piece in copied {
            pieces.missing.remove(&piece);
        }
        Ok(())
    }
}

impl Pieces {
    /// A piece in the file has this hash. If the hash is right, the piece is not missing.
    fn found(&mut self, piece: u32, hash: &Hash) {
        if self.list.get(piece as usize) == Some(hash) {
            self.missing.remove(&piece);
        }
    }
}
