//! Files that are being fetched. Each is written in the folder's own directory until it is complete. A path has one
//! partial file, so after a restart, or when a newer version is wanted, only the pieces that differ are fetched.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, ErrorKind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use sha2::{Digest, Sha256};

use super::hash::{self, Piece};
use super::history::{Claim, History};
use super::site::{Site, locked};
use super::sources;
use super::stamp::age;
use super::tables::Source;
use crate::folders::FolderId;
use crate::folders::entry::Content;
use crate::folders::index::FolderPath;
use crate::folders::layout::{HASH_BYTES, Part};
use crate::os::{Dir, File, unless_gone};
use crate::pieces::sha256::{self, Method};

/// The directory in `.kith` with files that are not whole yet, or are being replaced.
pub(super) const NEW: &str = "new";
/// Pieces that are copied from another file are read in groups of up to this many bytes. A longer piece is read alone.
const COPIED_BYTES: u64 = 8 << 20;
/// How long a partial file is kept after the last write to it, while it may still be needed.
const KEPT: Duration = Duration::from_secs(7 * 24 * 3_600);

type Hash = [u8; HASH_BYTES];

/// A part of a file, received from another member.
#[derive(Clone, Copy, Debug)]
pub struct UncheckedPart<'a> {
    /// The folder.
    pub folder: FolderId,
    /// The path of the file.
    pub path: &'a FolderPath,
    /// The content of the whole file.
    pub content: Content,
    /// Which part it is.
    pub part: Part,
    /// The bytes, which are not checked yet.
    pub bytes: &'a [u8],
}

/// The result of storing a part.
#[derive(Debug)]
pub enum Stored {
    /// The part is written.
    Good,
    /// The hash of the part is wrong.
    Wrong,
    /// The part cannot be written, for this reason.
    Failed(String),
    /// The part was the list of pieces, and its hash is right. The value has the pieces that are not on this disk.
    Missing(Vec<Part>),
}

/// The files of a folder that are being fetched.
#[derive(Debug, Default)]
pub(super) struct Partials(Mutex<BTreeMap<FolderPath, Arc<Partial>>>);

/// A file that is being fetched. It is not held open, so that its disk can be unmounted.
#[derive(Debug)]
pub(super) struct Partial {
    /// The name of the file in [`NEW`].
    pub name: Vec<u8>,
    content: Content,
    /// The file in the history that has the content. It is renamed, and nothing is fetched.
    pub claim: Option<Claim>,
    /// Disk space that the file is yet to take.
    promised: AtomicU64,
    pieces: Mutex<Pieces>,
}

#[derive(Debug, Default)]
struct Pieces {
    /// Whether the file is left from an earlier attempt. Such a file may have some pieces already.
    is_old: bool,
    /// The hashes of the pieces; empty if they are not known yet.
    list: Vec<Hash>,
    missing: BTreeSet<u32>,
}

/// The name of a partial file. Format 2 included the hash of the content.
fn name_of(path: &str, hash: &[u8]) -> Vec<u8> {
    data_encoding::HEXLOWER
        .encode(&Sha256::digest([hash, path.as_bytes()].concat())[..16])
        .into_bytes()
}

/// The name of the partial file of a path.
pub(super) fn partial_name(path: &str) -> Vec<u8> {
    name_of(path, &[])
}

impl Partials {
    pub fn get(&self, path: &str, content: Content) -> Option<Arc<Partial>> {
        locked(&self.0).get(path).filter(|partial| partial.content == content).cloned()
    }

    /// Forgets what is known about the partial file of a path. The file stays.
    pub fn release(&self, path: &str) {
        locked(&self.0).remove(path);
    }

    pub fn release_all(&self) {
        locked(&self.0).clear();
    }

    /// The hashes of the contents that are being fetched.
    pub fn hashes(&self) -> Vec<Hash> {
        locked(&self.0).values().map(|partial| partial.content.hash).collect()
    }

    /// The files in the history that are about to be renamed.
    pub fn claims(&self) -> BTreeSet<(String, u64)> {
        locked(&self.0)
            .values()
            .filter_map(|partial| partial.claim.as_ref().map(Claim::record))
            .collect()
    }

    fn promised(&self) -> u64 {
        locked(&self.0).values().map(|partial| partial.promised.load(Ordering::Relaxed)).sum()
    }

    /// Registers a new partial file, with the first of `claims` that no other path has.
    fn begin(&self, path: &FolderPath, content: Content, claims: Vec<Claim>) -> Arc<Partial> {
        let mut partials = locked(&self.0);
        partials.remove(path);
        let claim = claims
            .into_iter()
            .find(|claim| partials.values().all(|other| other.claim.as_ref() != Some(claim)));
        let partial = Arc::new(Partial {
            name: partial_name(path),
            content,
            claim,
            promised: AtomicU64::new(0),
            pieces: Mutex::default(),
        });
        partials.insert(path.clone(), Arc::clone(&partial));
        partial
    }
}

impl Partial {
    pub fn is_whole(&self) -> bool {
        let pieces = locked(&self.pieces);
        self.claim.is_some() || !pieces.list.is_empty() && pieces.missing.is_empty()
    }

    /// Writes a piece whose hash is right. In a new file a piece of zeros stays a hole.
    fn write(&self, file: &File, is_old: bool, piece: u32, bytes: &[u8]) -> io::Result<()> {
        if is_old || bytes.iter().any(|byte| *byte != 0) {
            file.write_at(bytes, u64::from(piece) * self.content.piece_bytes())?;
        }
        let _always_ok =
            self.promised.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |promised| {
                Some(promised.saturating_sub(bytes.len() as u64))
            });
        Ok(())
    }

    /// Finds the pieces that the file has already. In a new file, these are the pieces of zeros.
    fn recall(&self, pieces: &mut Pieces, file: &File) -> io::Result<()> {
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
    fn copy_from(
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

/// Fetches content into the folder's own directory.
pub(super) struct Staging<'a>(pub &'a Site);

impl Staging<'_> {
    /// Prepares to fetch new content, and returns the parts that are not on this disk.
    pub fn prepare(&self, path: &FolderPath, content: Content) -> io::Result<Vec<Part>> {
        let site = self.0;
        site.open_marked().map_err(|_| io::Error::other("the folder is missing"))?;
        let sources = site.tables().sources(&site.id, &content.hash).map_err(io::Error::other)?;
        let partial = site.partials.begin(path, content, History(site).claims(&sources, content));
        if partial.claim.is_some() {
            return Ok(Vec::new());
        }
        let list = match sources::known_list(site, content) {
            Some(list) => Some(list),
            None => sources::open(site, content, &sources)
                .ok()
                .and_then(|file| sources::make_list(site, &file, content).ok()),
        };
        match list {
            Some(list) => self.begin(path, &partial, &list, &sources),
            None => Ok(vec![Part::List]),
        }
    }

    /// Makes room for a file whose piece list is known, and fills it with what this disk has.
    fn begin(
        &self,
        path: &FolderPath,
        partial: &Partial,
        list: &[u8],
        sources: &[Source],
    ) -> io::Result<Vec<Part>> {
        let site = self.0;
        let content = partial.content;
        let dir = site.open_own(NEW, true)?;
        let mut pieces = locked(&partial.pieces);
        let (file, is_old) = open_or_create(&dir, &partial.name, &name_of(path, &content.hash))?;
        file.set_len(content.bytes)?;
        *pieces = Pieces {
            is_old,
            list: list.as_chunks().0.to_vec(),
            missing: (0..content.pieces()).collect(),
        };
        partial.recall(&mut pieces, &file)?;
        let missing: u64 = pieces
            .missing
            .iter()
            .map(|piece| u64::from(content.part_bytes(Part::Piece(*piece))))
            .sum();
        let needed = if is_old {
            missing.min(content.bytes.saturating_sub(file.meta()?.allocated))
        } else {
            missing
        };
        History(site).make_room(&dir, needed, site.partials.promised())?;
        partial.promised.store(needed, Ordering::Relaxed);
        // What cannot be read here is fetched from other members.
        if let Ok(same) = sources::open(site, content, sources) {
            let list = pieces.list.clone();
            partial.copy_from(&mut pieces, &file, (&same, content), &list)?;
        }
        if !pieces.missing.is_empty()
            && content.pieces() > 1
            && let Some((old, there, list)) = self.old_version(path)
        {
            partial.copy_from(&mut pieces, &file, (&old, there), list.as_chunks().0)?;
        }
        Ok(pieces.missing.iter().copied().map(Part::Piece).collect())
    }

    /// The file that will be replaced, with its content and piece list.
    fn old_version(&self, path: &str) -> Option<(File, Content, Vec<u8>)> {
        let site = self.0;
        let content = site.tables().row(&site.id, path).ok()??.kind().content()?;
        let file = sources::open_live(site, path).ok()?;
        let list = sources::known_list(site, content)
            .or_else(|| sources::make_list(site, &file, content).ok())?;
        Some((file, content, list))
    }

    /// Writes a received part if its hash is right.
    pub fn store(&self, received: &UncheckedPart, hash: Hash) -> Stored {
        let site = self.0;
        let UncheckedPart { path, content, part, bytes, .. } = *received;
        let Some(partial) = site.partials.get(path, content) else {
            return Stored::Failed("the download was interrupted".to_owned());
        };
        let stored = match part {
            Part::List if hash == content.hash => {
                if let Err(error) = site.tables().put_list(&site.id, &hash, bytes) {
                    log::debug!("a piece list will be rebuilt when needed: {error}");
                }
                self.begin(path, &partial, bytes, &[]).map(Stored::Missing)
            }
            Part::List => Ok(Stored::Wrong),
            Part::Piece(piece) => self.store_piece(&partial, piece, hash, bytes),
        };
        stored.unwrap_or_else(|error| Stored::Failed(error.to_string()))
    }

    fn store_piece(
        &self,
        partial: &Partial,
        piece: u32,
        hash: Hash,
        bytes: &[u8],
    ) -> io::Result<Stored> {
        let mut pieces = locked(&partial.pieces);
        if pieces.list.get(piece as usize) != Some(&hash) {
            return Ok(Stored::Wrong);
        }
        let dir = self.0.open_own(NEW, false)?;
        let file = dir.open_writable(&partial.name)?;
        // A newer version may have taken the file over since this one was looked up.
        let partials = locked(&self.0.partials.0);
        if !partials.values().any(|current| std::ptr::eq(&**current, partial)) {
            return Err(io::Error::other("the download was interrupted"));
        }
        let written = partial.write(&file, pieces.is_old, piece, bytes);
        drop(partials);
        if written.as_ref().is_err_and(|error| {
            matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
        }) {
            // Smaller files can use the room.
            dir.remove_file(&partial.name)?;
        }
        written?;
        pieces.missing.remove(&piece);
        Ok(Stored::Good)
    }

    /// Removes partial files that are not in use: all of them if the folder is `complete`, otherwise the old ones.
    pub fn collect(&self, complete: bool) -> io::Result<()> {
        let Some(dir) = unless_gone(self.0.open_own(NEW, false))? else { return Ok(()) };
        let is_partial =
            |name: &Vec<u8>| name.len() == 32 && name.iter().all(u8::is_ascii_hexdigit);
        for name in dir.list()?.into_iter().filter(is_partial) {
            // The lock keeps a download from taking the file over meanwhile.
            let partials = locked(&self.0.partials.0);
            if partials.values().all(|partial| partial.name != name)
                && let Some(meta) = unless_gone(dir.stat(&name))?
                && (complete || age(meta.changed_ns()) > KEPT)
            {
                unless_gone(dir.remove_file(&name))?;
            }
        }
        Ok(())
    }
}

/// Opens a partial file. Also returns whether it was there before, under its own name or that of format 2.
fn open_or_create(dir: &Dir, name: &[u8], earlier_name: &[u8]) -> io::Result<(File, bool)> {
    if unless_gone(dir.stat(name))?.is_none() && unless_gone(dir.stat(earlier_name))?.is_some() {
        dir.rename(earlier_name, dir, name)?;
    }
    match dir.create_file(name) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
        created => return created.map(|file| (file, false)),
    }
    match dir.open_writable(name) {
        // It has already got the permissions of a read-only file.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => {
            dir.remove_file(name)?;
            Ok((dir.create_file(name)?, false))
        }
        opened => Ok((opened?, true)),
    }
}
