//! The holding area: `holding/FILE_ID/NAME` in the state directory.
//!
//! A held file is an ordinary download in the list of files. It gets its dates, permissions and
//! links only when it is copied out.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use kith_mesh::NodeId;
use kith_os::private;
use kith_os::sync::sync_dir_of;
use kith_pieces::FileId;
use kith_pieces::deliveries::LocalCopy;
use kith_pieces::names::UNFINISHED;

use super::catalog::Loaded;
use super::finish::{FinishError, stamps_of_download};
use super::{DownloadTarget, FileOrigin, Item, PieceStore};
use crate::unix_ms;

const HOLDING_DIR: &str = "holding";

/// Whether a path is the place of a file in the holding area, also of a state that was moved since.
pub(super) fn is_in_holding_area(file: &FileId, path: &Path) -> bool {
    path.parent().is_some_and(|dir| {
        dir.parent().is_some_and(|area| area.ends_with(HOLDING_DIR))
            && dir.ends_with(file.to_string())
    })
}

/// Syncs the two directories that were made for a held file.
pub(super) fn sync_above(path: &Path) -> io::Result<()> {
    path.ancestors().skip(1).take(2).try_for_each(sync_dir_of)
}

/// The paths in a directory that need not exist.
pub(super) fn entries(dir: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(dir) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
        listed => listed?.map(|entry| Ok(entry?.path())).collect(),
    }
}

/// Moves a directory of the holding area or the spool to `unlisted/`. Its file is damaged or has
/// lost its records, and may be the last copy.
pub(super) fn set_aside(area: &Path, dir: &Path) -> io::Result<()> {
    let unlisted = area.with_file_name("unlisted");
    private::create_dir_all(&unlisted)?;
    let name = dir.file_name().unwrap_or_default().to_string_lossy();
    let to = unlisted.join(format!("{}-{name:.8}", unix_ms()));
    fs::rename(dir, &to)?;
    log::warn!("a sent file is damaged or no longer listed, and was moved to {}", to.display());
    Ok(())
}

/// Removes the directory of a held file, unless it has a finished one that somebody may want.
/// `is_fetch`: whether it is listed as unfinished. A whole file may have the same ending.
fn clear_away(area: &Path, dir: &Path, is_unwanted: bool, is_fetch: bool) -> io::Result<()> {
    let is_part = |path: &PathBuf| is_fetch && path.to_string_lossy().ends_with(UNFINISHED);
    if is_unwanted || entries(dir)?.iter().all(is_part) {
        fs::remove_dir_all(dir)
    } else {
        set_aside(area, dir)
    }
}

impl PieceStore {
    /// The state directory, if there is one.
    pub fn dir(&self) -> Option<&Path> {
        self.0.dir.as_deref()
    }

    /// Where a file is held. None without a state directory.
    pub fn holding_target(&self, file: &FileId) -> Option<DownloadTarget> {
        let path = self.dir()?.join(HOLDING_DIR).join(file.to_string());
        Some(DownloadTarget { path, directory: true, force: true, rename: false })
    }

    /// Whether the list has a file in the holding area, finished or not.
    pub fn is_held(&self, file: &FileId) -> bool {
        self.items().held().contains(file)
    }

    /// What the list has of a file that a peer has sent. This does not read the disk.
    pub fn local_copy(&self, file: &FileId, from: &NodeId) -> LocalCopy {
        let Some(item) = self.item(file) else { return LocalCopy::Nothing };
        let row = &item.row;
        let is_theirs = row.audience.sender() == Some(*from);
        if !self.is_held(file) {
            let is_served = row.audience.recipients().is_none_or(|all| !all.is_empty());
            let is_sent_again = is_theirs && row.kind == FileOrigin::Downloaded && !is_served;
            return if is_sent_again { LocalCopy::Nothing } else { LocalCopy::Unrelated };
        }
        if !is_theirs && !row.audience.is_public() {
            LocalCopy::Unrelated
        } else if item.whole() && item.problem.lock().is_empty() {
            LocalCopy::Complete(row.bytes)
        } else {
            LocalCopy::Partial(row.bytes)
        }
    }

    /// Lists a file at the place of a verified copy from now on.
    pub(super) fn relist(
        &self,
        file: &FileId,
        root: &Path,
        loaded: &Loaded,
    ) -> Result<(), FinishError> {
        let _adding = self.0.adding.lock();
        let Some(item) = self.item(file).filter(|item| item.row.kind == FileOrigin::Downloaded)
        else {
            return Ok(());
        };
        let row = item.row.clone().at(root);
        let stamps = stamps_of_download(file, &row.place(), &loaded.manifest)?;
        self.0.catalog.put_whole(file, &row, &loaded.with_stamps(stamps), &[])?;
        self.put_item(*file, Item::new(row));
        Ok(())
    }

    /// Makes the holding area, and clears it of all other files. Returns those that have left the
    /// list.
    pub fn tidy_holding_area(
        &self,
        keep: &BTreeSet<FileId>,
        unwanted: &BTreeSet<FileId>,
    ) -> io::Result<Vec<FileId>> {
        let Some(area) = self.dir().map(|dir| dir.join(HOLDING_DIR)) else { return Ok(Vec::new()) };
        let _adding = self.0.adding.lock();
        if !keep.is_empty() {
            private::create_dir_all(&area)?;
        }
        // The files go first, because the list cannot be changed on a full disk.
        let mut result = Ok(());
        for dir in entries(&area)? {
            let file = dir.file_name().and_then(|name| name.to_str()?.parse().ok());
            if let Some(file) = file.filter(|file| !keep.contains(file)) {
                self.close_files(&file);
                let is_fetch = self.item(&file).is_some_and(|item| !item.whole());
                let is_copied_out = self.is_whole(&file) && !self.is_held(&file);
                result = result.and(clear_away(
                    &area,
                    &dir,
                    is_copied_out || unwanted.contains(&file),
                    is_fetch,
                ));
            }
        }
        let files = Vec::from_iter(self.items().held().difference(keep).copied());
        if !files.is_empty() {
            files.iter().for_each(|file| _ = self.take_item(file));
            self.0.catalog.remove(&files).map_err(io::Error::other)?;
        }
        result.map(|()| files)
    }
}
