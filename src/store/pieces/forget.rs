//! Removes files from the list, even while they are read.

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::sync::Arc;

use kith_mesh::NodeId;
use kith_os::Meta;
use kith_pieces::{Audience, FileId};

use super::place::Place;
use super::{FileOrigin, Item, PieceStore};
use crate::database::DbError;

#[derive(Debug, thiserror::Error)]
pub enum ForgetError {
    /// The file is not in the list.
    #[error("this file is unknown")]
    Unknown,
    /// The `.part` of the download could not be removed. The download has stopped and stays in the list.
    #[error("cannot remove {}: {source}; remove it manually and forget the file again", path.display())]
    Remove {
        /// The `.part`.
        path: PathBuf,
        source: io::Error,
    },
    /// The list of files could not be written. The file is still in the list.
    #[error(transparent)]
    Database(#[from] DbError),
}

impl PieceStore {
    /// Removes a file from the list. Shared files and finished downloads stay on disk, and the `.part` of an unfinished
    /// download is removed. Reads that have begun may still succeed.
    pub fn forget(&self, file: &FileId) -> Result<(), ForgetError> {
        let _adding = self.0.adding.lock();
        let item = self.take_item(file).ok_or(ForgetError::Unknown)?;
        if !item.whole() {
            if let Some(download) = item.running() {
                download.end();
                if download.is_placed() {
                    // The file is complete and in its final place, so it stays.
                    return self.unlist(file, item);
                }
            }
            // The list keeps the download until its `.part` is removed. So after a crash, each remaining `.part` is
            // still in the list.
            let part = item.row.part(file);
            let removed = match Meta::of_path(&part.root) {
                Ok(there) => match self.our_part(file, &part, &there) {
                    Ok(Some(_)) => remove(&part),
                    Ok(None) => {
                        log::warn!("{} was not created by kith, and is kept", part.root.display());
                        Ok(())
                    }
                    Err(error) => {
                        self.put_item(*file, item);
                        return Err(error.into());
                    }
                },
                Err(e) if e.kind() == ErrorKind::NotFound => Ok(()),
                Err(e) => Err(e),
            };
            if let Err(source) = removed {
                let path = part.root;
                self.put_item(*file, item);
                return Err(ForgetError::Remove { path, source });
            }
        }
        self.unlist(file, item)
    }

    /// Removes private, complete files from the list, and returns them: those that are marked as
    /// old, and those that are gone from the disk.
    pub fn release(&self, files: BTreeMap<FileId, bool>) -> Result<Vec<FileId>, DbError> {
        let is_spent = |item: &Item, is_old: bool| {
            // Without its directory, the file may be on a disk that is not mounted.
            let is_gone = || {
                Meta::of_path(item.row.root()).is_err_and(|e| e.kind() == ErrorKind::NotFound)
                    && item.row.root().parent().is_some_and(|dir| dir.is_dir())
            };
            item.whole() && !item.row.audience.is_public() && (is_old || is_gone())
        };
        let spent = files.into_iter().filter_map(|(file, is_old)| {
            Some((file, self.item(&file).filter(|item| is_spent(item, is_old))?))
        });
        // The disks are asked first, because one that hangs must not hold the lock.
        let mut spent = Vec::from_iter(spent);
        let _adding = self.0.adding.lock();
        spent.retain(|(file, item)| self.item(file).is_some_and(|now| Arc::ptr_eq(&now, item)));
        let files = Vec::from_iter(spent.into_iter().map(|(file, _)| file));
        self.unlist_all(&files).map(|()| files)
    }

    /// Undoes the shares of a send that has failed. The recipient keeps the files that it was sent
    /// before.
    pub fn take_back(&self, files: &[FileId], from: NodeId) -> Result<(), DbError> {
        let sent = self.sent_files(|key, _| key.peer == from);
        let _adding = self.0.adding.lock();
        let mut unlisted = Vec::new();
        for file in files.iter().filter(|file| !sent.contains(file)) {
            let Some(item) = self.item(file).filter(|item| item.whole()) else { continue };
            let mut row = item.row.clone();
            row.audience.remove(&from);
            if row.kind == FileOrigin::Shared && row.audience == Audience::NOBODY {
                unlisted.push(*file);
            } else if row != item.row {
                self.replace_row(file, row)?;
            }
        }
        self.unlist_all(&unlisted)
    }

    /// If that fails, the files stay known.
    fn unlist_all(&self, files: &[FileId]) -> Result<(), DbError> {
        if !files.is_empty() {
            self.0.catalog.remove(files)?;
        }
        for file in files {
            self.take_item(file);
        }
        Ok(())
    }

    /// Removes a file from the list on disk. If that fails, the file stays known, so that it can be forgotten again.
    fn unlist(&self, file: &FileId, item: Arc<Item>) -> Result<(), ForgetError> {
        let removed = self.0.catalog.remove(&[*file]);
        if removed.is_err() {
            self.put_item(*file, item);
        }
        Ok(removed?)
    }
}

/// Removes the files of an unfinished download. Links in it are removed and not followed.
pub(super) fn remove(part: &Place) -> io::Result<()> {
    let removed = match Meta::of_path(&part.root) {
        Ok(meta) if meta.is_dir() && part.directory => fs::remove_dir_all(&part.root),
        Ok(meta) if meta.is_file() && !part.directory => fs::remove_file(&part.root),
        // Something else has this name.
        Ok(_) => Ok(()),
        Err(e) => Err(e),
    };
    match removed {
        Err(e) if e.kind() != ErrorKind::NotFound => Err(e),
        _ => Ok(()),
    }
}
