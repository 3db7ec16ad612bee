//! Prepares a download: checks its manifest, its target and the room on the disk.

use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kith_mesh::NodeId;
use kith_os::space::Space;
use kith_os::{Meta, Open, is_bad_name, name, names_directory, path_bytes};
use kith_pieces::attributes::{Attributes, AttributesId, BadAttributes};
use kith_pieces::event::DownloadError;
use kith_pieces::manifest::{BadManifest, Manifest};
use kith_pieces::{Audience, Bitmap, FileId, names};
use kith_text::size;

use super::catalog::{FileOrigin, Loaded, Row};
use super::download::Download;
use super::forget::remove;
use super::free_name::identical;
use super::holding_area::is_in_holding_area;
use super::layout::{Existing, Layout};
use super::place::{FileIdentity, Place, parent};
use super::zeros::bytes_without_zeros;
use super::{Item, PieceStore};
use crate::database::DbError;
use crate::unix_ms;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DownloadTarget {
    /// An absolute path. If there is a directory at this path, the file goes into the directory under its own name.
    /// Otherwise this is the final path of the file.
    pub path: PathBuf,
    /// Whether the path must be a directory. If it is missing, it is created.
    pub directory: bool,
    /// Whether an existing file may be overwritten.
    pub force: bool,
    /// Whether the file gets a numbered name if something else has its name.
    pub rename: bool,
}

/// The manifest of a file and its attributes, which a peer sends before the pieces.
#[derive(Clone, Debug, Default)]
pub struct ReceivedManifest {
    pub manifest: Vec<u8>,
    /// Encoded attributes; empty if there are none.
    pub attributes: Vec<u8>,
    /// The sender of a private file, according to its ticket.
    pub sender: Option<NodeId>,
}

impl From<Vec<u8>> for ReceivedManifest {
    fn from(manifest: Vec<u8>) -> ReceivedManifest {
        ReceivedManifest { manifest, attributes: Vec::new(), sender: None }
    }
}

impl ReceivedManifest {
    /// Separates the manifest from the attributes behind it. `wanted`: the attributes that the ticket names.
    pub fn part(
        mut bytes: Vec<u8>,
        file: &FileId,
        wanted: Option<AttributesId>,
    ) -> Result<ReceivedManifest, PrepareError> {
        if FileId::of_manifest(&bytes) == *file {
            return Ok(bytes.into());
        }
        let wanted = wanted.ok_or(PrepareError::Forged)?;
        let behind = usize::try_from(wanted.bytes).expect("32 bits fit");
        let at = bytes.len().checked_sub(behind).ok_or(PrepareError::Forged)?;
        let attributes = bytes.split_off(at);
        if FileId::of_manifest(&bytes) != *file {
            return Err(PrepareError::Forged);
        }
        match AttributesId::of(&attributes) == Some(wanted) {
            true => Ok(ReceivedManifest { manifest: bytes, attributes, sender: None }),
            false => Err(PrepareError::OtherAttributes),
        }
    }
}

/// Why a download cannot begin or continue. A new download leaves nothing on disk; an existing download stays as it is.
#[derive(Debug, thiserror::Error)]
pub enum PrepareError {
    /// The manifest does not belong to the file id.
    #[error("this is not the manifest of the requested file")]
    Forged,
    /// The attributes behind the manifest are not those of the ticket.
    #[error("the times, permissions and symlinks do not match the ticket")]
    OtherAttributes,
    #[error("the file cannot be downloaded: {0}")]
    Attributes(#[from] BadAttributes),
    #[error("the file cannot be downloaded: {0}")]
    Manifest(#[from] BadManifest),
    /// The path is not absolute, or has no file name.
    #[error("{} is not a valid file name", .0.display())]
    Target(PathBuf),
    /// The directory of the target cannot be used.
    #[error("the directory {} cannot be used: {source}", path.display())]
    Folder {
        /// The directory.
        path: PathBuf,
        source: io::Error,
    },
    /// Something else exists at the final path.
    #[error("{} already exists", .0.display())]
    Exists(PathBuf),
    /// The final name is taken, and the existing file or the download is a directory. Directories are never
    /// overwritten.
    #[error("{} already exists, and a file and a directory cannot replace each other", .0.display())]
    ExistsDirectory(PathBuf),
    /// Something else exists at the path of the `.part`.
    #[error("{} already exists, and is not of this download", .0.display())]
    PartExists(PathBuf),
    /// The disk does not take the name.
    #[error("the file system rejects the name {}: {source}", path.display())]
    Name {
        /// The refused path.
        path: PathBuf,
        source: io::Error,
    },
    /// Another download has the same target.
    #[error("another download ({file}) is writing to {}", path.display())]
    Taken {
        /// The target.
        path: PathBuf,
        /// The other download.
        file: FileId,
    },
    /// A download of the file is running.
    #[error("it is already being downloaded to {}", .0.display())]
    Running(PathBuf),
    /// Some pieces may be on the disk already. [`PieceStore::resume`] checks them and continues.
    #[error("it is already partly downloaded to {}, and resumes there", .0.display())]
    Unfinished(PathBuf),
    /// An unfinished download of the file has a target on another disk.
    #[error("it is already partly downloaded to {}", .0.display())]
    Elsewhere(PathBuf),
    /// The file is here already.
    #[error("it is already downloaded and verified: {}", .0.display())]
    Here(PathBuf),
    /// The disk is too full.
    #[error(
        "not enough space in {}: {} needed and {} free, of which {} reserved and {} set aside for other downloads",
        path.display(), size(*need), size(*free), size(*reserve), size(*promised)
    )]
    NoRoom {
        /// The directory.
        path: PathBuf,
        /// Bytes that must still be written.
        need: u64,
        free: u64,
        /// Bytes that must stay free.
        reserve: u64,
        /// Bytes that other downloads must still write.
        promised: u64,
    },
    /// All downloads together would exceed the quota.
    #[error(
        "the download quota is {} (pieces.quota_bytes), {} is used, and this needs {}",
        size(*quota), size(*taken), size(*bytes)
    )]
    Quota {
        quota: u64,
        /// Bytes of the other downloads.
        taken: u64,
        /// Bytes of this download.
        bytes: u64,
    },
    #[error("the limit of {0} files is reached (pieces.files_max)")]
    Full(usize),
    /// There is no such unfinished download, or its entry in the list is damaged.
    #[error("there is no unfinished download of this file")]
    Unknown,
    #[error("cannot write {}: {source}", path.display())]
    Disk { path: PathBuf, source: io::Error },
    /// The progress callback stopped the preparation.
    #[error("stopped while verifying the existing data")]
    Stopped,
    /// The list of files could not be read or written.
    #[error(transparent)]
    Database(#[from] DbError),
}

/// Whether the error means that the disk is full.
pub(super) fn is_full(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::StorageFull | ErrorKind::QuotaExceeded)
}

impl PrepareError {
    /// The error for the exchange and for people.
    pub fn trouble(&self) -> DownloadError {
        let remedy = match self {
            PrepareError::Forged | PrepareError::OtherAttributes => {
                "it will be requested from another node"
            }
            PrepareError::Manifest(_) | PrepareError::Attributes(_) => {
                "the sender must share it again under other names"
            }
            PrepareError::Target(_) => "give a file name or an existing directory",
            PrepareError::Folder { .. } => "create it, or choose another",
            PrepareError::Exists(_) => "choose another name, or overwrite it with --force",
            PrepareError::ExistsDirectory(_) => "choose another name, or move it away",
            PrepareError::PartExists(_) => "choose another name, or remove it if it is not needed",
            PrepareError::Name { .. } => "give it another name: get TICKET --out NAME",
            PrepareError::Taken { .. } => "choose another name, or forget that one",
            PrepareError::Running(_) => "wait for it",
            PrepareError::Unfinished(_) => "get it again to resume",
            PrepareError::Elsewhere(_) => "resume it there, or forget it first",
            PrepareError::Here(_) => "copy it from there",
            PrepareError::NoRoom { .. } => "free some space; the download resumes automatically",
            PrepareError::Quota { .. } => {
                "forget downloads that are not needed, or raise the quota"
            }
            PrepareError::Full(_) => "forget some files, or raise the limit",
            PrepareError::Unknown => "get it again",
            PrepareError::Disk { source, .. } if is_full(source) => {
                "free some space; the download resumes automatically"
            }
            PrepareError::Database(error) if error.is_full() => {
                "free some space there; the download resumes automatically"
            }
            PrepareError::Disk { .. } => "check the disk and the permissions, then get it again",
            PrepareError::Stopped => "get it again to resume",
            PrepareError::Database(_) => "check the state directory, then get it again",
        };
        let full = match self {
            PrepareError::NoRoom { .. } => true,
            PrepareError::Disk { source, .. } => is_full(source),
            PrepareError::Database(error) => error.is_full(),
            _ => false,
        };
        DownloadError { why: self.to_string(), remedy: remedy.into(), full }
    }
}

impl DownloadTarget {
    /// The final path of a file with this name.
    pub(super) fn resolve(&self, name: &str) -> Result<PathBuf, PrepareError> {
        let inside = || {
            let name = names::real(name);
            let path = name::join(&self.path, &name);
            check_name(&name, path)
        };
        if !self.path.is_absolute() {
            return Err(PrepareError::Target(self.path.clone()));
        }
        let folder = |path: &Path, source| PrepareError::Folder { path: path.to_owned(), source };
        if self.directory {
            fs::create_dir_all(&self.path).map_err(|e| folder(&self.path, e))?;
            return inside();
        }
        if Meta::of_target(&self.path).is_ok_and(|meta| meta.is_dir()) {
            return inside();
        }
        if names_directory(&self.path) {
            // A path with this ending can only be a directory, and this directory does not exist.
            return Err(folder(&self.path, ErrorKind::NotFound.into()));
        }
        let Some(name) = self.path.file_name() else {
            return Err(PrepareError::Target(self.path.clone()));
        };
        let above = parent(&self.path);
        match Meta::of_target(above) {
            Ok(meta) if meta.is_dir() => check_name(path_bytes(name.as_ref()), self.path.clone()),
            Ok(_) => Err(folder(above, ErrorKind::NotADirectory.into())),
            Err(e) => Err(folder(above, e)),
        }
    }
}

/// Returns the path if this system can create a file with its name.
fn check_name(name: &[u8], path: PathBuf) -> Result<PathBuf, PrepareError> {
    match name::check(name) {
        Ok(()) => Ok(path),
        Err(why) => Err(PrepareError::Name { path, source: why.into() }),
    }
}

impl PieceStore {
    /// Checks a received manifest and prepares the target. Returns [`PrepareError::Unfinished`] if some pieces may be
    /// there already: [`PieceStore::resume`] must hash them first, which takes longer.
    pub fn prepare(
        &self,
        file: &FileId,
        received: impl Into<ReceivedManifest>,
        target: &DownloadTarget,
    ) -> Result<Arc<Download>, PrepareError> {
        let ReceivedManifest { manifest: bytes, attributes, sender } = received.into();
        if FileId::of_manifest(&bytes) != *file {
            return Err(PrepareError::Forged);
        }
        let manifest = Manifest::parse(&bytes)?;
        if !attributes.is_empty() {
            Attributes::parse(&attributes, &manifest)?;
        }
        let loaded = Arc::new(Loaded { bytes, manifest, stamps: Vec::new(), attributes });
        let root = target.resolve(&loaded.manifest.name)?;
        let present = match target.rename {
            true => identical(&root, &loaded, &self.until_halted(&|_, _| true))?,
            false => None,
        };
        let _adding = self.0.adding.lock();
        let root = match present {
            None if target.rename => self.free_name(file, &root, &loaded)?,
            present => present.unwrap_or(root),
        };
        let old = self.item(file);
        let audience = Audience::after_get(old.as_ref().map(|old| &old.row.audience), sender);
        let mut before = None;
        match &old {
            Some(old) if !old.whole() => {
                if old.busy.load(Ordering::Acquire) {
                    return Err(PrepareError::Running(old.row.root()));
                }
                let mut row = self.move_target(file, &old.row, &root, &loaded)?;
                row.force |= target.force;
                row.audience = audience;
                let attributes = AttributesId::of(&loaded.attributes);
                let newer = attributes.is_some() && attributes != row.attributes;
                if newer || self.loaded(file)?.is_none() {
                    // The attributes are new, or the manifest in the list is damaged.
                    self.0.catalog.put_manifest(file, &loaded)?;
                    row.attributes = attributes;
                }
                if row != old.row {
                    self.replace_row(file, row)?;
                }
                return Err(PrepareError::Unfinished(root));
            }
            Some(old) => {
                let known = self.loaded(file)?;
                if known.as_ref().is_some_and(|known| old.unchanged(known)) {
                    return Err(PrepareError::Here(old.row.root()));
                }
                before = known.map(|known| (Arc::clone(old), known));
            }
            None => self.room_for_one().map_err(PrepareError::Full)?,
        }
        let mut row = Row::new(&loaded, &root, FileOrigin::Unfinished, target.force, unix_ms());
        row.audience = audience;
        let part = row.part(file);
        let taken_over = self.take_over_target(file, &row, &loaded)?;
        let there = Meta::of_path(&root).ok();
        // Whether the list has this file as complete at the target path. In that case `get_here` has already hashed the
        // file at that path, and has found other content.
        let hashed = before.as_ref().is_some_and(|(old, _)| old.row.root() == root);
        let may_be_it = there.as_ref().is_some_and(|there| match row.directory {
            true => there.is_dir(),
            false => there.is_file() && there.bytes == row.bytes && !hashed,
        });
        if !may_be_it {
            check_free(&root, row.directory, row.force)?;
        }
        self.check_quota(file, row.bytes)?;
        if may_be_it || taken_over || may_be_part(&part, row.bytes) {
            // The existing files must be hashed first. That takes long, so `resume` does it, as for an unfinished
            // download.
            self.0.catalog.put_unfinished(file, &row, &loaded)?;
            if taken_over && let Ok(there) = Meta::of_path(&part.root) {
                self.0.catalog.put_part(file, &FileIdentity::of(&there))?;
            }
            self.put_item(*file, Item::new(row));
            return Err(PrepareError::Unfinished(root));
        }
        self.check_room(file, &root, bytes_without_zeros(&loaded.manifest))?;
        if !matches!(Meta::of_path(&part.root), Err(e) if e.kind() == ErrorKind::NotFound) {
            return Err(PrepareError::PartExists(part.root));
        }
        // The download is added to the list before its `.part` is created. So after a crash, each `.part` is in the
        // list.
        self.0.catalog.put_unfinished(file, &row, &loaded)?;
        let layout = match self.make_new(file, &part, &loaded.manifest, None) {
            Ok((_, layout)) => layout,
            Err(error) => {
                match &before {
                    // Restores the earlier entry in the list. Its file has changed, but may get its old content back.
                    Some((old, known)) => self.0.catalog.put_whole(file, &old.row, known, &[])?,
                    None => self.drop_row(file)?,
                }
                return Err(error);
            }
        };
        let held = Bitmap::none(row.pieces);
        let item = Item::new(row);
        item.busy.store(true, Ordering::Release);
        let place = (part, layout);
        let download = Download::new(self.clone(), *file, loaded, Arc::clone(&item), place, held);
        self.put_item(*file, item);
        Ok(download)
    }

    /// Removes a download from the list of files. Its files stay on disk.
    pub(super) fn drop_row(&self, file: &FileId) -> Result<(), DbError> {
        self.take_item(file);
        self.0.catalog.remove(&[*file])
    }

    fn check_quota(&self, file: &FileId, bytes: u64) -> Result<(), PrepareError> {
        let quota = self.0.limits.lock().quota_bytes;
        if quota == 0 {
            return Ok(());
        }
        let counts = |(other, item): &(&FileId, &Arc<Item>)| {
            item.row.kind != FileOrigin::Shared && *other != file
        };
        let taken = self
            .items()
            .iter()
            .filter(counts)
            .fold(0u64, |sum, (_, item)| sum.saturating_add(item.row.bytes));
        match taken.saturating_add(bytes) <= quota {
            true => Ok(()),
            false => Err(PrepareError::Quota { quota, taken, bytes }),
        }
    }

    /// Checks that `need` more bytes fit on the disk of `root`. Bytes that other running downloads must still write to
    /// the same disk count as used.
    pub(super) fn check_room(
        &self,
        file: &FileId,
        root: &Path,
        need: u64,
    ) -> Result<(), PrepareError> {
        // A held file must leave room for the copy that the user gets.
        let need = if is_in_holding_area(file, root) { need.saturating_mul(2) } else { need };
        let path = parent(root).to_owned();
        let space = match self.space(&path) {
            Ok(space) => space,
            Err(source) => return Err(PrepareError::Folder { path, source }),
        };
        let promised = self.promised(file, &path);
        let Space { free, reserve, .. } = space;
        match need == 0 || space.shortfall(need.saturating_add(promised)) == 0 {
            true => Ok(()),
            false => Err(PrepareError::NoRoom { path, need, free, reserve, promised }),
        }
    }

    pub(super) fn space(&self, dir: &Path) -> io::Result<Space> {
        let limit = self.0.limits.lock().reserve_bytes;
        Ok(Space::at(dir)?.reserving_at_most(limit))
    }

    fn promised(&self, file: &FileId, dir: &Path) -> u64 {
        let disk = |dir: &Path| Meta::of_target(dir).ok().map(|meta| meta.device);
        let here = disk(dir);
        let others: Vec<Arc<Download>> = {
            let items = self.items();
            let others = items.unfinished().filter(|(other, _)| *other != file);
            others.filter_map(|(_, item)| item.running()).collect()
        };
        let there = others.iter().filter(|other| disk(parent(&other.path())) == here);
        there.fold(0u64, |sum, other| sum.saturating_add(other.missing_bytes()))
    }

    /// Creates the `.part` of a new download. After a failure, all created files are removed.
    pub(super) fn make_new(
        &self,
        file: &FileId,
        part: &Place,
        manifest: &Manifest,
        into: Existing<'_>,
    ) -> Result<(FileIdentity, Layout), PrepareError> {
        let identity = make_root(part)?;
        // A crash before this step leaves an empty `.part`. The next start accepts it as the `.part` of this download.
        let known = self.0.catalog.put_part(file, &identity).map_err(PrepareError::from);
        let made = known.and_then(|()| Layout::make(part, manifest, Open::MakeNew, into));
        if made.is_err() {
            clear(part);
        }
        made.map(|layout| (identity, layout))
    }
}

/// Creates an empty `.part`.
pub(super) fn make_root(part: &Place) -> Result<FileIdentity, PrepareError> {
    part.make_root().map_err(|source| match source.kind() {
        ErrorKind::AlreadyExists => PrepareError::PartExists(part.root.clone()),
        kind if kind == ErrorKind::NotFound || is_bad_name(&source) => {
            PrepareError::Name { path: part.root.clone(), source }
        }
        _ => PrepareError::Disk { path: part.root.clone(), source },
    })
}

/// Removes a `.part` that was just created.
pub(super) fn clear(part: &Place) {
    if let Err(e) = remove(part) {
        log::warn!("cannot remove the partial download {}: {e}", part.root.display());
    }
}

/// Whether a `.part` that is not in the list may have pieces of this file. This happens if the state directory was lost
/// or restored from a backup. An empty `.part` does not count: it may belong to another program that has just started.
fn may_be_part(part: &Place, bytes: u64) -> bool {
    Meta::of_path(&part.root).is_ok_and(|there| match part.directory {
        true => there.is_dir(),
        false => there.is_file() && there.bytes == bytes && there.allocated > 0,
    })
}

/// Checks that the final path is free, or may be overwritten.
pub(super) fn check_free(root: &Path, directory: bool, force: bool) -> Result<(), PrepareError> {
    match Meta::of_path(root) {
        Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
        Err(source) => Err(PrepareError::Disk { path: root.to_owned(), source }),
        Ok(meta) if meta.is_dir() || directory => {
            Err(PrepareError::ExistsDirectory(root.to_owned()))
        }
        Ok(_) if !force => Err(PrepareError::Exists(root.to_owned())),
        Ok(_) => Ok(()),
    }
}
