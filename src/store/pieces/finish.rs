//! Moves a complete download to its final place.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kith_os::access::copy_readers;
use kith_os::{File, Meta, Open, rename};
use kith_pieces::FileId;
use kith_pieces::event::DownloadError;
use kith_pieces::manifest::Manifest;

use super::Item;
use super::catalog::FileOrigin;
use super::download::{CommitError, Download};
use super::holding_area::{is_in_holding_area, sync_above};
use super::layout::{Layout, OutsidePart};
use super::place::{FileIdentity, Place, Stamp, drop_first_name, split};
use super::prepare::{PrepareError, check_free, is_full};
use super::share::after_a_tick;
use crate::database::DbError;

/// Why a download is not finished. Its pieces stay on disk, so finishing can be tried again.
#[derive(Debug, thiserror::Error)]
pub enum FinishError {
    /// Pieces are missing.
    #[error("{0} pieces are missing")]
    Incomplete(u32),
    /// The last pieces could not be committed.
    #[error(transparent)]
    Commit(#[from] CommitError),
    /// The target cannot be used, for example because something else exists at the final path.
    #[error(transparent)]
    Name(#[from] PrepareError),
    /// The download is at its final path, but some of its files are missing: the disk refuses them, or something else
    /// has their name.
    #[error("{files} of its files cannot be created there ({}); the rest is in {}", named.join("; "), path.display())]
    Without {
        /// The directory.
        path: PathBuf,
        /// Number of missing files.
        files: usize,
        /// The first missing files, each with the reason. Hostile text until it is escaped.
        named: Vec<String>,
    },
    /// Another program has removed the unfinished download.
    #[error("{} was removed by another program during the download", .0.display())]
    Gone(PathBuf),
    /// Another program has changed the unfinished download.
    #[error("{} was changed by another program during the download", .0.display())]
    Tampered(PathBuf),
    #[error("cannot move {} into place: {source}", path.display())]
    Disk { path: PathBuf, source: io::Error },
    /// The download is in its place, but the list of files could not be written.
    #[error(transparent)]
    Database(#[from] DbError),
}

/// With at least this many directories, one sync of the whole disk replaces the sync of each directory.
const MANY: usize = 8;

impl FinishError {
    /// The error for the exchange and for people.
    pub fn trouble(&self) -> DownloadError {
        let (remedy, full) = match self {
            FinishError::Incomplete(_) => ("get it again to download them", false),
            FinishError::Commit(error) => return error.trouble(),
            FinishError::Name(error) => return error.trouble(),
            FinishError::Without { .. } => (
                "get it to another disk or directory, or have the sender rename these files",
                false,
            ),
            FinishError::Gone(_) => ("get it again to restart the download", false),
            FinishError::Tampered(_) => ("get it again; the existing data will be verified", false),
            FinishError::Disk { source, .. } if is_full(source) => {
                ("free some space; the download resumes automatically", true)
            }
            FinishError::Disk { .. } => {
                ("check the disk and the permissions, then get it again", false)
            }
            FinishError::Database(error) if error.is_full() => {
                ("free some space there; the download resumes automatically", true)
            }
            FinishError::Database(_) => ("check the state directory, then get it again", false),
        };
        DownloadError { why: self.to_string(), remedy: remedy.into(), full }
    }
}

impl Download {
    /// Syncs the download, moves it to its final path, and returns that path. Existing files are overwritten only if
    /// the request allows this.
    pub fn finish(&self) -> Result<PathBuf, FinishError> {
        self.make_safe()?;
        let missing = {
            let state = self.state.lock();
            state.held.len() - state.held.count()
        };
        if missing > 0 {
            return Err(FinishError::Incomplete(missing));
        }
        let (row, manifest) = (&self.item().row, &self.loaded.manifest);
        let target = row.place();
        {
            // While files are moved, no thread may open them by their old names.
            let mut gate = self.gate.write();
            if gate.ended {
                return Err(CommitError::Ended.into());
            }
            if gate.place != target {
                let disk = |source| FinishError::Disk { path: target.root.clone(), source };
                if !drop_first_name(&gate.place.root, &target.root).map_err(disk)? {
                    let there = Meta::of_path(&gate.place.root).map_err(|e| match e.kind() {
                        ErrorKind::NotFound => FinishError::Gone(gate.place.root.clone()),
                        _ => disk(e),
                    })?;
                    let made = self.store.0.catalog.part(&self.file)?;
                    if made.is_some_and(|made| made.differs_from(&FileIdentity::of(&there))) {
                        return Err(FinishError::Tampered(gate.place.root.clone()));
                    }
                    let layout = self.layout.lock().clone();
                    self.close_files();
                    self.complete_files(&gate.place, &layout)?;
                    if layout.into {
                        self.merge(&gate.place, &target, &layout)?;
                    } else {
                        check_free(&target.root, row.directory, row.force)?;
                        put(&gate.place.root, &target.root, row.force)?;
                    }
                }
                gate.place = target.clone();
            }
        }
        let disk = |source| FinishError::Disk { path: target.root.clone(), source };
        if self.is_held() {
            sync_above(&target.root).map_err(disk)?;
        } else if let Some(attributes) = self.loaded.attributes() {
            let layout = self.layout.lock().clone();
            let here = |at| !layout.outside_part.contains_key(&at);
            target.protect(manifest, &attributes, here).map_err(disk)?;
        }
        target.sync_parent().map_err(disk)?;
        let (files, named) = self.layout.lock().without_place(manifest);
        if files > 0 {
            // The file is incomplete, so it is not served. Another `get` can complete it.
            if !self.item().copy {
                let _adding = self.store.0.adding.lock();
                self.store.drop_row(&self.file)?;
            }
            self.end();
            return Err(FinishError::Without { path: target.root, files, named });
        }
        if self.item().copy {
            self.end();
            return Ok(target.root);
        }
        let stamps = stamps_of_download(&self.file, &target, manifest)?;
        let mut row = row.clone();
        row.kind = FileOrigin::Downloaded;
        let loaded = self.loaded.with_stamps(stamps);
        let _adding = self.store.0.adding.lock();
        if self.store.item(&self.file).is_none() {
            // The download was forgotten while this function ran. The complete file stays.
            return Err(CommitError::Ended.into());
        }
        self.store.0.catalog.put_whole(&self.file, &row, &loaded, &[])?;
        self.store.put_item(self.file, Item::new(row));
        self.end();
        Ok(target.root)
    }

    fn is_held(&self) -> bool {
        is_in_holding_area(&self.file, &self.path())
    }

    /// Checks the lengths of all files, gives them their attributes, and syncs all directories.
    fn complete_files(&self, part: &Place, layout: &Layout) -> Result<(), FinishError> {
        let manifest = &self.loaded.manifest;
        let attributes = self.loaded.attributes().filter(|_| !self.is_held());
        let mut dirs = BTreeSet::from([""]);
        let entries = manifest.entries.iter().enumerate();
        for (_, entry) in entries.filter(|(at, _)| !layout.outside_part.contains_key(at)) {
            let path = || part.path(&entry.path);
            let disk = |source| FinishError::Disk { path: path(), source };
            let mut above = entry.path.as_str();
            if entry.directory {
                dirs.insert(above);
            }
            while let Some((dir, _)) = above.rsplit_once('/') {
                above = dir;
                dirs.insert(dir);
            }
            if entry.directory {
                continue;
            }
            if part.stamp(&entry.path).map_err(disk)?.bytes != entry.bytes {
                return Err(FinishError::Tampered(path()));
            }
            if entry.bytes >= u64::from(manifest.piece_bytes) {
                part.open(&entry.path, Open::Read).map_err(disk)?.seal();
            }
            if entry.executable && attributes.is_none() {
                let file = part.open(&entry.path, Open::Write).map_err(disk)?;
                make_executable(&file).map_err(disk)?;
            }
        }
        let disk = |source| FinishError::Disk { path: part.root.clone(), source };
        if let Some(attributes) = &attributes {
            if !layout.into {
                *self.missing_links.lock() = part.make_links(&attributes.links).map_err(disk)?;
            }
            let here = |at| !layout.outside_part.contains_key(&at);
            part.give_attributes(manifest, attributes, here, !layout.into).map_err(disk)?;
        }
        if manifest.directory { self.sync_directories(part, &dirs) } else { Ok(()) }
    }

    /// Syncs these directories below a place.
    fn sync_directories(&self, place: &Place, dirs: &BTreeSet<&str>) -> Result<(), FinishError> {
        if let Some(disk) = self.whole_disk().filter(|_| dirs.len() >= MANY) {
            let path = place.root.clone();
            return disk.sync().map_err(|source| FinishError::Disk { path, source });
        }
        for dir in dirs {
            let disk = |source| FinishError::Disk { path: place.path(dir), source };
            let open = place.open_dir(dir, Open::Read).map_err(disk)?;
            open.sync().map_err(disk)?;
        }
        Ok(())
    }

    /// Moves the downloaded files into an existing directory.
    fn merge(&self, part: &Place, target: &Place, layout: &Layout) -> Result<(), FinishError> {
        let attributes = self.loaded.attributes();
        let mut dirs = BTreeSet::from([""]);
        for (at, entry) in self.loaded.manifest.entries.iter().enumerate() {
            let (from, to) = (part.path(&entry.path), target.path(&entry.path));
            let disk = |source| FinishError::Disk { path: to.clone(), source };
            match layout.outside_part.get(&at) {
                Some(OutsidePart::NoPlace(_)) => continue,
                Some(OutsidePart::InTarget) if entry.directory => continue,
                Some(OutsidePart::InTarget) => {
                    let there = target.open(&entry.path, Open::Read);
                    let len = there.as_ref().ok().and_then(|file| file.meta().ok());
                    match there {
                        Ok(there) if len.is_some_and(|meta| meta.bytes == entry.bytes) => {
                            there.sync().map_err(disk)?;
                        }
                        _ => return Err(FinishError::Tampered(to)),
                    }
                    continue;
                }
                None => {}
            }
            let above = if entry.directory { entry.path.as_str() } else { split(&entry.path).0 };
            target.open_dir(above, Open::Make).map_err(disk)?;
            dirs.extend(above.match_indices('/').map(|(end, _)| &above[..end]).chain([above]));
            if entry.directory {
                continue;
            }
            match put(&from, &to, self.item().row.force) {
                // Another program has created a file with this name.
                Err(FinishError::Name(_)) => {
                    self.keep_existing(at);
                    part.remove(&entry.path).map_err(disk)?;
                }
                placed => placed?,
            }
        }
        if let Some(attributes) = &attributes {
            let disk = |source| FinishError::Disk { path: target.root.clone(), source };
            dirs.extend(attributes.links.iter().map(|link| split(&link.path).0));
            *self.missing_links.lock() = target.make_links(&attributes.links).map_err(disk)?;
        }
        self.sync_directories(target, &dirs)?;
        if let Err(error) = remove_empty(&part.root) {
            log::warn!("{} was not removed, because it is not empty: {error}", part.root.display());
        }
        Ok(())
    }
}

/// The stamps of a download that has just been put in its place. Waiting for the next tick of the
/// clock would take longer than the download of a small file, and is rarely needed: most downloads
/// have the dates of their originals, and no program writes in the holding area.
pub(super) fn stamps_of_download(
    file: &FileId,
    place: &Place,
    manifest: &Manifest,
) -> Result<Vec<Stamp>, FinishError> {
    let take =
        || place.stamps(manifest).map_err(|(path, source)| FinishError::Disk { path, source });
    let stamps = take()?;
    if is_in_holding_area(file, &place.root) || stamps.iter().all(Stamp::is_backdated) {
        return Ok(stamps);
    }
    after_a_tick(stamps, take)
}

/// Removes a directory that contains only directories.
fn remove_empty(dir: &Path) -> io::Result<()> {
    for child in fs::read_dir(dir)? {
        let child = child?;
        if child.file_type()?.is_dir() {
            remove_empty(&child.path())?;
        }
    }
    fs::remove_dir(dir)
}

/// Makes a file executable for everybody who can read it.
fn make_executable(file: &File) -> io::Result<()> {
    let mode = file.meta()?.mode & 0o777;
    match file.set_mode(mode | (mode & 0o444) >> 2) {
        // This user owns the file, so the error means that the disk stores no permission bits.
        Err(e) if matches!(e.kind(), ErrorKind::PermissionDenied | ErrorKind::Unsupported) => {
            log::info!("this file system does not keep the executable bit: {e}");
            Ok(())
        }
        set => set.and_then(|()| file.sync_all()),
    }
}

fn put(part: &Path, target: &Path, force: bool) -> Result<(), FinishError> {
    let disk = |source| FinishError::Disk { path: target.to_owned(), source };
    if force {
        // A person has chosen the permissions of the file that is overwritten.
        if Meta::of_path(target).is_ok_and(|old| old.is_file())
            && let Err(error) = copy_readers(target, part)
        {
            log::info!("cannot preserve the permissions of {}: {error}", target.display());
        }
        // A file never overwrites a directory, because the system refuses such a rename.
        return rename::replace(part, target).map_err(disk);
    }
    rename::without_replacing(part, target).map_err(|e| match e.kind() {
        ErrorKind::AlreadyExists => PrepareError::Exists(target.to_owned()).into(),
        _ => disk(e),
    })
}
