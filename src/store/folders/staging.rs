//! Collects the new content of files in the folder's own directory: from this disk where possible, and otherwise from
//! the parts that members send.

pub(super) mod relatives;
pub(super) mod sparse;

use std::cell::{LazyCell, OnceCell};
use std::io::{self, ErrorKind};
use std::time::Duration;

use kith_folders::FolderId;
use kith_folders::entry::Content;
use kith_folders::event::WriteError;
use kith_folders::index::{FolderPath, Row};
use kith_folders::layout::Part;
use kith_os::{Dir, File, is_full, unless_gone};
use sha2::{Digest, Sha256};

use self::sparse::Estimate;
use super::delta::{Delta, Step};
use super::history::History;
use super::partial::{Hash, Partial, Pieces, name_of};
use super::site::Site;
use super::sources;
use super::stamp::age;
use super::tables::Source;
use super::write_error;
use crate::paths;

/// The directory in `.kith` with files that are not whole yet, or are being replaced.
pub(super) const NEW: &str = "new";
/// How long a partial file is kept after the last write to it, while it may still be needed.
const KEPT: Duration = Duration::from_hours(7 * 24);

/// A part of a file, received from another member.
#[derive(Clone, Copy, Debug)]
pub struct UncheckedPart<'a> {
    pub folder: FolderId,
    pub path: &'a FolderPath,
    /// The content of the whole file.
    pub content: Content,
    pub part: Part,
    /// The bytes, which are not checked yet.
    pub bytes: &'a [u8],
}

#[derive(Debug)]
pub enum Stored {
    /// The part is written.
    Good,
    /// The hash of the part is wrong.
    Wrong,
    Failed(WriteError),
    /// The part was the list of pieces, and its hash is right. The value has the pieces that are not on this disk.
    Missing(Vec<Part>),
    /// The part belongs to a delta transfer, and its piece needs this part next.
    Needs(Part),
}

/// The file that will be replaced, or a relative of a new file.
struct OldVersion {
    file: File,
    /// None for a relative.
    row: Option<Row>,
    content: Content,
    /// The hashes of its pieces.
    list: Vec<u8>,
}

/// Fetches content into the folder's own directory. It lives for one batch of files or parts.
pub(super) struct Staging<'a> {
    site: &'a Site,
    /// The directory [`NEW`], once it is needed.
    dir: OnceCell<Dir>,
}

impl<'a> Staging<'a> {
    pub fn new(site: &'a Site) -> Staging<'a> {
        Staging { site, dir: OnceCell::new() }
    }

    /// Opens the directory, if the folder is there.
    fn dir(&self) -> io::Result<&Dir> {
        if let Some(dir) = self.dir.get() {
            return Ok(dir);
        }
        let root =
            self.site.open_marked().map_err(|_| io::Error::other("the folder is missing"))?;
        let dir = self.site.own_of(&root)?.child_or_new(NEW.as_bytes(), true)?;
        Ok(self.dir.get_or_init(|| dir))
    }

    /// Prepares to fetch new content, and returns the parts that are not on this disk.
    pub fn prepare(&self, path: &FolderPath, content: Content) -> io::Result<Vec<Part>> {
        let site = self.site;
        paths::check_creatable(path)?;
        self.dir()?;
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
        let site = self.site;
        let content = partial.content;
        let dir = self.dir()?;
        let mut pieces = partial.pieces.lock();
        site.partials.adopt(dir, partial)?;
        let (file, was_there) = partial.change(|| open_or_create(dir, path, partial))?;
        // What cannot be read here is fetched from other members.
        let same = sources::open(site, content, sources).ok();
        let old = LazyCell::new(|| {
            let find = || self.old_version(path).or_else(|| self.relative(path, content, list));
            (same.is_none() && Delta::suits(content)).then(find).flatten()
        });
        let original = || same.as_ref().or_else(|| old.as_ref().map(|old| &old.file));
        let stays_empty = !was_there && partial.is_short();
        let is_old = partial.change(|| {
            if stays_empty {
                return Ok(false);
            }
            let cloned = match (!was_there && content.pieces() > 1).then(original).flatten() {
                Some(original) => original.reflink_to(&file)?,
                None => false,
            };
            file.set_len(content.bytes).map(|()| was_there || cloned)
        })?;
        *pieces = Pieces {
            is_old,
            list: list.as_chunks().0.to_vec(),
            missing: (0..content.pieces()).collect(),
            ..Pieces::default()
        };
        partial.recall(&mut pieces, &file)?;
        let missing: u64 = pieces
            .missing
            .iter()
            .map(|piece| u64::from(content.part_bytes(Part::Piece(*piece))))
            .sum();
        // Overwriting what an earlier attempt wrote, or what the disk has allocated at once, takes no space. Overwriting a
        // reflink does.
        let mut needed = if stays_empty || is_old && !was_there {
            missing
        } else {
            missing.min(content.bytes.saturating_sub(file.meta()?.allocated))
        };
        if self.may_be_sparse(content) && self.shortfall(needed)? > 0 {
            match sparse::estimate(content, &pieces, missing, &file, original())? {
                Estimate::Bytes(bytes) => {
                    pieces.estimated = bytes < needed;
                    needed = needed.min(bytes);
                }
                Estimate::Sample(piece) if self.shortfall(content.piece_bytes())? == 0 => {
                    pieces.sampling = true;
                    return Ok(vec![Part::Piece(piece)]);
                }
                Estimate::Sample(_) => {}
            }
        }
        History(site).make_room(dir, needed, site.partials.promised())?;
        partial.promise(needed)?;
        if let Some(same) = &same {
            let list = pieces.list.clone();
            partial.copy_from(&mut pieces, &file, (same, content), &list)?;
        }
        if !pieces.missing.is_empty()
            && let Some(OldVersion { file: old, row, content: there, list }) = &*old
        {
            partial.copy_from(&mut pieces, &file, (old, *there), list.as_chunks().0)?;
            if row.as_ref().is_none_or(|row| row.local_change.is_none() && row.stamp.is_some()) {
                let basis = (*there, row.as_ref().and_then(|row| row.stamp));
                pieces.delta = Delta::new(content, &pieces, basis, list.as_chunks().0);
            }
        }
        let first_part = |piece: &u32| match &pieces.delta {
            Some(delta) if delta.may_help(*piece) => Part::Chunks(*piece),
            _ => Part::Piece(*piece),
        };
        Ok(pieces.missing.iter().map(first_part).collect())
    }

    fn may_be_sparse(&self, content: Content) -> bool {
        content.bytes >= sparse::FILE_BYTES_MIN
            && !self.site.partials.underestimated.lock().iter().any(|other| *other == content)
    }

    /// How many more bytes must be free before these can be promised.
    fn shortfall(&self, bytes: u64) -> io::Result<u64> {
        Ok(self.dir()?.space()?.shortfall(bytes.saturating_add(self.site.partials.promised())))
    }

    fn relative(&self, path: &str, new: Content, list: &[u8]) -> Option<OldVersion> {
        let site = self.site;
        let content = relatives::find(site, path, new, list.as_chunks().0)?;
        let file = relatives::open(site, content)?;
        let list = sources::known_list(site, content)
            .or_else(|| sources::make_list(site, &file, content).ok())?;
        Some(OldVersion { file, row: None, content, list })
    }

    fn old_version(&self, path: &str) -> Option<OldVersion> {
        let site = self.site;
        let row = site.tables().row(&site.id, path).ok()??;
        let content = row.kind().content()?;
        let file = sources::open_live(site, path).ok()?;
        let list = sources::known_list(site, content)
            .or_else(|| sources::make_list(site, &file, content).ok())?;
        Some(OldVersion { file, row: Some(row), content, list })
    }

    /// Writes a received part if its hash is right.
    pub fn store(&self, received: &UncheckedPart, hash: Hash) -> Stored {
        let site = self.site;
        let UncheckedPart { path, content, part, bytes, .. } = *received;
        let Some(partial) = site.partials.get(path, content) else {
            return Stored::Failed("the download was interrupted".into());
        };
        let stored = match part {
            Part::List if hash == content.hash => {
                if let Err(error) = site.tables().put_list(&site.id, &hash, bytes) {
                    log::debug!("a piece list will be rebuilt when needed: {error}");
                }
                self.begin(path, &partial, bytes, &[]).map(Stored::Missing)
            }
            Part::List => Ok(Stored::Wrong),
            Part::Piece(piece) => self
                .store_piece(&partial, piece, hash, bytes)
                .and_then(|stored| self.follow_sample(path, &partial, stored)),
            Part::Chunks(piece) | Part::Slices(piece, _) => {
                self.store_delta(&partial, piece, received)
            }
        };
        stored.unwrap_or_else(|error| Stored::Failed(write_error(&error)))
    }

    /// Checks the disk space again if the stored piece was a sample.
    fn follow_sample(
        &self,
        path: &FolderPath,
        partial: &Partial,
        stored: Stored,
    ) -> io::Result<Stored> {
        let pieces = partial.pieces.lock();
        if !pieces.sampling || !matches!(stored, Stored::Good) {
            return Ok(stored);
        }
        let list = pieces.list.concat();
        drop(pieces);
        self.begin(path, partial, &list, &[]).map(Stored::Missing)
    }

    /// Takes a part of a delta transfer. Whatever goes wrong with the delta, the whole piece is fetched instead.
    fn store_delta(
        &self,
        partial: &Partial,
        piece: u32,
        received: &UncheckedPart,
    ) -> io::Result<Stored> {
        let fallback = Stored::Needs(Part::Piece(piece));
        let relative = partial.pieces.lock().delta.as_ref().and_then(Delta::relative);
        let basis = match relative {
            Some(content) => relatives::open(self.site, content),
            None => sources::open_live(self.site, received.path).ok(),
        };
        let Some(basis) = basis else { return Ok(fallback) };
        let step = partial
            .pieces
            .lock()
            .delta
            .as_mut()
            .and_then(|delta| delta.advance(&basis, received.part, received.bytes));
        match step {
            None => Ok(fallback),
            Some(Step::Fetch(slices)) => Ok(Stored::Needs(Part::Slices(piece, slices))),
            Some(Step::Assembled(bytes)) => {
                match self.store_piece(partial, piece, Sha256::digest(&bytes).into(), &bytes)? {
                    Stored::Wrong => Ok(fallback),
                    stored => Ok(stored),
                }
            }
        }
    }

    fn store_piece(
        &self,
        partial: &Partial,
        piece: u32,
        hash: Hash,
        bytes: &[u8],
    ) -> io::Result<Stored> {
        let mut pieces = partial.pieces.lock();
        if pieces.list.get(piece as usize) != Some(&hash) {
            return Ok(Stored::Wrong);
        }
        let dir = self.dir()?;
        let file = dir.open_writable(&partial.name)?;
        let written = if pieces.estimated && dir.space()?.shortfall(File::sparse_bytes(bytes)) > 0 {
            self.site.partials.underestimated.lock().add(partial.content);
            Err(io::Error::new(ErrorKind::StorageFull, "the disk is full"))
        } else {
            partial.write(&file, pieces.is_old, piece, bytes)
        };
        if written.as_ref().is_err_and(is_full) {
            // Smaller files can use the room.
            partial.change(|| dir.remove_file(&partial.name))?;
        }
        written?;
        pieces.missing.remove(&piece);
        Ok(Stored::Good)
    }

    /// Removes partial files that are not in use: all of them if the folder is `complete`, otherwise the old ones.
    pub fn collect(&self, complete: bool) -> io::Result<()> {
        let Some(dir) = unless_gone(self.site.open_own(NEW, false))? else { return Ok(()) };
        let is_partial =
            |name: &Vec<u8>| name.len() == 32 && name.iter().all(u8::is_ascii_hexdigit);
        let names = dir.list()?;
        let used = self.site.partials.names();
        for name in names.into_iter().filter(|name| is_partial(name) && !used.contains(name)) {
            self.site.partials.if_unused(&name, || {
                if let Some(meta) = unless_gone(dir.stat(&name))?
                    && (complete || age(meta.changed_ns()) > KEPT)
                {
                    unless_gone(dir.remove_file(&name))?;
                }
                Ok(())
            })?;
        }
        Ok(())
    }
}

/// Opens a partial file. Also returns whether it was there before, under its own name or that of format 2.
fn open_or_create(dir: &Dir, path: &str, partial: &Partial) -> io::Result<(File, bool)> {
    let name = &partial.name;
    // A short file of format 2 is fetched again, which spares all others two lookups.
    if !partial.is_short() && unless_gone(dir.stat(name))?.is_none() {
        let earlier_name = name_of(path, &partial.content.hash);
        if unless_gone(dir.stat(&earlier_name))?.is_some() {
            dir.rename(&earlier_name, dir, name)?;
        }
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
