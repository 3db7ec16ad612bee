//! What is known about the files that are being fetched. A path has one partial file, so after a restart, or when a
//! newer version is wanted, only the pieces that differ are fetched. Only verified pieces are written to it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use kith_folders::entry::Content;
use kith_folders::index::FolderPath;
use kith_folders::layout::{HASH_BYTES, Part};
use kith_os::{Dir, File, unless_gone};
use kith_pieces::sha256::{self, Method};
use parking_lot::{Mutex, RwLock};
use sha2::{Digest, Sha256};

use super::delta::Delta;
use super::hash::{self, Piece};
use super::history::Claim;

/// Pieces that are copied from another file are read in groups of up to this many bytes. A longer piece is read alone.
const COPIED_BYTES: u64 = 8 << 20;
/// After this many bytes the disk is told to begin writing. The final sync is then short, and so are the syncs of other
/// files, which may have to wait for it.
const WRITE_BACK_BYTES: u64 = 8 << 20;
/// Maximum length of a list of [`Recent`] items.
const RECENT_MAX: usize = 256;

pub(super) type Hash = [u8; HASH_BYTES];

/// The latest items of some kind, newest first.
#[derive(Debug)]
pub(super) struct Recent<T>(VecDeque<T>);

impl<T> Default for Recent<T> {
    fn default() -> Recent<T> {
        Recent(VecDeque::new())
    }
}

impl<T: PartialEq> Recent<T> {
    pub fn add(&mut self, item: T) {
        self.0.retain(|other| *other != item);
        self.0.push_front(item);
        self.0.truncate(RECENT_MAX);
    }

    pub fn iter(&self) -> impl Iterator<Item = &T> {
        self.0.iter()
    }
}

/// The files of a folder that are being fetched.
#[derive(Debug, Default)]
pub(super) struct Partials {
    /// The main thread takes this lock, so no disk call may hold it.
    registry: Mutex<Registry>,
    /// Held while an unused file is removed or renamed, so that no download begins with it meanwhile.
    unused: Mutex<()>,
    /// The contents of large files that members have deleted.
    pub deleted: Mutex<Recent<Content>>,
    /// Contents that took more disk space than estimated.
    pub underestimated: Mutex<Recent<Content>>,
    /// The sum of [`Partial::promised`].
    promised: Arc<AtomicU64>,
}

#[derive(Debug, Default)]
struct Registry {
    by_path: BTreeMap<FolderPath, Arc<Partial>>,
    /// The records of their claims.
    claims: BTreeSet<(String, u64)>,
    /// Files that were released while they were being changed.
    ending: Vec<Arc<Partial>>,
    /// The names of released files, with the content that they have a part of.
    released: Recent<(Content, Vec<u8>)>,
}

/// A file that is being fetched. It is not held open, so that its disk can be unmounted.
#[derive(Debug)]
pub(super) struct Partial {
    /// The name of the file in [`NEW`](super::staging::NEW).
    pub name: Vec<u8>,
    pub content: Content,
    /// The file in the history that has the content. It is renamed, and nothing is fetched.
    pub claim: Option<Claim>,
    /// False once another version may take the file over.
    owns_file: AtomicBool,
    /// Every change of the file holds this lock for reading.
    changing: RwLock<()>,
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
    /// Whether only a sample is being fetched, which shows how much disk space the file needs.
    pub sampling: bool,
    /// Whether the file fits only if it is as sparse as estimated.
    pub estimated: bool,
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

/// The hash of a piece of zeros. Pieces have few lengths.
fn hash_of_zeros(bytes: u64) -> Hash {
    static KNOWN: Mutex<BTreeMap<u64, Hash>> = Mutex::new(BTreeMap::new());
    *KNOWN.lock().entry(bytes).or_insert_with(|| Sha256::digest(vec![0; bytes as usize]).into())
}

impl Registry {
    /// Whether a download has this file, or is still changing it.
    fn uses(&self, name: &[u8]) -> bool {
        let ending = self.ending.iter().filter(|partial| partial.is_changing());
        self.by_path.values().chain(ending).any(|partial| partial.name == name)
    }

    /// No change of the file begins after this.
    fn remove(&mut self, path: &str) {
        let Some(partial) = self.by_path.remove(path) else { return };
        if let Some(claim) = &partial.claim {
            self.claims.remove(&claim.record());
        }
        partial.owns_file.store(false, Ordering::SeqCst);
        partial.reduce_promise(u64::MAX);
        if partial.claim.is_none() && partial.content.pieces() > 1 {
            self.released.add((partial.content, partial.name.clone()));
        }
        self.ending.push(partial);
        self.ending.retain(|partial| partial.is_changing());
    }
}

impl Partials {
    pub fn get(&self, path: &str, content: Content) -> Option<Arc<Partial>> {
        let registry = self.registry.lock();
        registry.by_path.get(path).filter(|partial| partial.content == content).cloned()
    }

    /// Forgets what is known about the partial file of a path. The file stays. This never waits for the disk.
    pub fn release(&self, path: &str) {
        self.registry.lock().remove(path);
    }

    pub fn release_all(&self) {
        let mut registry = self.registry.lock();
        while let Some(path) = registry.by_path.keys().next().cloned() {
            registry.remove(&path);
        }
    }

    /// The hashes of the contents that are being fetched.
    pub fn hashes(&self) -> Vec<Hash> {
        self.registry.lock().by_path.values().map(|partial| partial.content.hash).collect()
    }

    /// The files in the history that are about to be renamed.
    pub fn claims(&self) -> BTreeSet<(String, u64)> {
        self.registry.lock().claims.clone()
    }

    /// Disk space that the files are yet to take.
    pub fn promised(&self) -> u64 {
        self.promised.load(Ordering::Relaxed)
    }

    /// Registers a new partial file, with the first of `claims` that no other path has. Waits for the last change
    /// by an earlier attempt.
    pub fn begin(&self, path: &FolderPath, content: Content, claims: Vec<Claim>) -> Arc<Partial> {
        let name = partial_name(path);
        let unused = self.unused.lock();
        let mut registry = self.registry.lock();
        registry.remove(path);
        let claim = claims.into_iter().find(|claim| registry.claims.insert(claim.record()));
        let partial = Arc::new(Partial {
            name,
            content,
            claim,
            owns_file: AtomicBool::new(true),
            changing: RwLock::new(()),
            promised: AtomicU64::new(0),
            promised_by_all: Arc::clone(&self.promised),
            written: AtomicU64::new(0),
            pieces: Mutex::default(),
        });
        registry.by_path.insert(path.clone(), Arc::clone(&partial));
        let ending = registry.ending.iter().filter(|earlier| earlier.name == partial.name);
        let ending = Vec::from_iter(ending.cloned());
        drop((registry, unused));
        ending.iter().for_each(|earlier| earlier.await_change());
        partial
    }

    /// The names of the files that are in use.
    pub fn names(&self) -> BTreeSet<Vec<u8>> {
        self.registry.lock().by_path.values().map(|partial| partial.name.clone()).collect()
    }

    /// Runs a function unless a file is in use. No download takes the file over meanwhile.
    pub fn if_unused(&self, name: &[u8], run: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
        let _unused = self.unused.lock();
        let is_used = self.registry.lock().uses(name);
        if is_used { Ok(()) } else { run() }
    }

    /// Lets a download without a file continue one that was given up with the same content, as after a rename.
    pub fn adopt(&self, dir: &Dir, partial: &Partial) -> io::Result<()> {
        let registry = self.registry.lock();
        let same = registry.released.iter().filter(|(content, _)| *content == partial.content);
        let names = Vec::from_iter(same.map(|(_, name)| name.clone()));
        let ending = registry.ending.iter().filter(|earlier| earlier.content == partial.content);
        let ending = Vec::from_iter(ending.cloned());
        drop(registry);
        ending.iter().for_each(|earlier| earlier.await_change());
        for name in names {
            if unless_gone(dir.stat(&partial.name))?.is_some() {
                break;
            }
            let rename = || unless_gone(dir.rename(&name, dir, &partial.name)).map(drop);
            self.if_unused(&name, || partial.change(rename))?;
        }
        Ok(())
    }
}

impl Drop for Partial {
    fn drop(&mut self) {
        // A change that was under way at the release may have promised space.
        self.reduce_promise(u64::MAX);
    }
}

impl Partial {
    fn is_changing(&self) -> bool {
        self.changing.try_write().is_none()
    }

    /// Waits for the change that is under way.
    fn await_change(&self) {
        drop(self.changing.write());
    }

    /// Whether the content is shorter than a piece. A new file then gets its length from its only write.
    pub fn is_short(&self) -> bool {
        self.content.bytes < self.content.piece_bytes()
    }

    pub fn is_whole(&self) -> bool {
        let pieces = self.pieces.lock();
        self.claim.is_some() || !pieces.list.is_empty() && pieces.missing.is_empty()
    }

    /// Whether the disk may have written parts of the file long ago. A sync of the whole file system need not report
    /// that those writes failed.
    pub fn is_written_early(&self) -> bool {
        self.content.bytes >= WRITE_BACK_BYTES
    }

    /// Changes the file, unless another version may have taken it over.
    pub fn change<T>(&self, change: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let _changing = self.changing.read();
        if self.owns_file.load(Ordering::SeqCst) {
            change()
        } else {
            Err(io::Error::other("the download was interrupted"))
        }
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
            self.promised.try_update(Ordering::Relaxed, Ordering::Relaxed, reduce);
        self.promised_by_all.fetch_sub(before.min(bytes), Ordering::Relaxed);
    }

    /// Writes a piece whose hash is right. Holes stay where it has zeros.
    pub fn write(&self, file: &File, is_old: bool, piece: u32, bytes: &[u8]) -> io::Result<()> {
        let len = bytes.len() as u64;
        self.change(|| {
            file.write_sparse(bytes, self.content.piece_start(piece), is_old)?;
            // A hole at the end does not extend the file.
            if self.is_short() && bytes.ends_with(&[0]) {
                file.set_len(len)?;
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
        let zeros: Option<Hash> =
            (content.bytes >= piece_bytes).then(|| hash_of_zeros(piece_bytes));
        let mut written = Vec::new();
        for number in pieces.missing.clone() {
            let start = content.piece_start(number);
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
                    if file.read_at(buffer, there.piece_start(*from)).is_err() {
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
