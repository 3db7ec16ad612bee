//! Conflicts between downloads with the same target path. A new download takes the path from a download that is not
//! running. If the two files have pieces in common, the new download also takes the `.part`. Otherwise the old download
//! gets another path and keeps its pieces.

use std::collections::BTreeSet;
use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kith_os::{Meta, path_from};
use kith_pieces::FileId;
use kith_pieces::manifest::Manifest;

use super::catalog::{Loaded, Row, tagged};
use super::forget::remove;
use super::holding_area::is_in_holding_area;
use super::place::Place;
use super::prepare::PrepareError;
use super::{Item, PieceStore};

impl PieceStore {
    /// Other unfinished downloads that use the path or the `.part` of this one.
    fn conflicts(&self, file: &FileId, row: &Row) -> Vec<(FileId, Arc<Item>)> {
        let names = |file: &FileId, row: &Row| [row.root(), row.part(file).root];
        let ours = names(file, row);
        let meets = |(other, item): &(&FileId, &Arc<Item>)| {
            *other != file && names(other, &item.row).iter().any(|name| ours.contains(name))
        };
        let items = self.items();
        items.unfinished().filter(meets).map(|(other, item)| (*other, Arc::clone(item))).collect()
    }

    /// Fails if another unfinished download uses this path or `.part`.
    pub(super) fn check_not_taken(&self, file: &FileId, row: &Row) -> Result<(), PrepareError> {
        match self.conflicts(file, row).first() {
            Some((other, _)) => Err(PrepareError::Taken { path: row.root(), file: *other }),
            None => Ok(()),
        }
    }

    /// Takes the path and the name of the `.part` from other downloads. Fails if one of them is running. Returns true
    /// if this download also takes over the `.part` of another download. Pieces that both files have are then not
    /// fetched again.
    pub(super) fn take_over_target(
        &self,
        file: &FileId,
        row: &Row,
        loaded: &Loaded,
    ) -> Result<bool, PrepareError> {
        let meeting = self.conflicts(file, row);
        if let Some((other, _)) = meeting.iter().find(|(_, item)| item.busy.load(Ordering::Acquire))
        {
            return Err(PrepareError::Taken { path: row.root(), file: *other });
        }
        let part = row.part(file);
        let mut taken_over = false;
        for (other, item) in meeting {
            taken_over |= self.give_up_target(&other, &item, &part, &loaded.manifest)?;
        }
        Ok(taken_over)
    }

    /// Makes `other` give up its path. Returns true if the newer download takes over the `.part` of `other`.
    fn give_up_target(
        &self,
        other: &FileId,
        item: &Item,
        newer: &Place,
        manifest: &Manifest,
    ) -> Result<bool, PrepareError> {
        let part = item.row.part(other);
        let ours = match Meta::of_path(&part.root) {
            Ok(there) => self.our_part(other, &part, &there)?.is_some(),
            Err(_) => false,
        };
        if !ours {
            self.drop_row(other)?;
            return Ok(false);
        }
        let old = self.loaded(other)?;
        let held = self.0.catalog.held(other, item.row.pieces)?;
        let wanted: BTreeSet<&[u8; 32]> = manifest.hashes.iter().collect();
        let is_wanted = |old: &Arc<Loaded>| {
            let hash = |piece: u32| old.manifest.hashes.get(usize::try_from(piece).ok()?);
            held.iter().filter_map(hash).any(|hash| wanted.contains(hash))
        };
        let alike = held.count() == 0 || old.as_ref().is_some_and(is_wanted);
        if !alike {
            self.move_aside(other, item, &part)?;
            return Ok(false);
        }
        // If the name of the file is very long, the name of the `.part` contains the file id, so it changes.
        let renamed = part.root != newer.root;
        let usable = part.directory == newer.directory
            && (old.is_some() || !part.directory)
            && !(renamed && Meta::of_path(&newer.root).is_ok());
        let cleared = match old.filter(|_| usable) {
            Some(old) if part.directory => keep_only(&part, &old.manifest, manifest),
            _ if usable => Ok(()),
            _ => remove(&part),
        };
        cleared.map_err(|source| PrepareError::Disk { path: part.root.clone(), source })?;
        if usable && renamed {
            self.move_part(other, &part, newer)?;
        }
        self.drop_row(other)?;
        log::info!("a newer download replaces file {}", other.short());
        Ok(usable)
    }

    /// Renames the `.part` of a download within its directory. The download continues when it is requested again.
    fn move_aside(&self, file: &FileId, item: &Item, part: &Place) -> Result<(), PrepareError> {
        let root = item.row.root();
        let name = tagged(root.file_name().unwrap_or_default().as_encoded_bytes(), file);
        let row = item.row.clone().at(&root.with_file_name(&*path_from(&name)));
        self.move_part(file, part, &row.part(file))?;
        self.0.catalog.put_stopped(file)?;
        self.0.catalog.put_row(file, &row)?;
        log::info!(
            "{} belongs to a different download, and is kept as {}",
            part.root.display(),
            row.part(file).root.display()
        );
        self.put_item(*file, Item::new(row));
        Ok(())
    }

    /// Moves a stopped download and its `.part` to `root`, and returns the new entry for the list.
    pub(super) fn move_target(
        &self,
        file: &FileId,
        old: &Row,
        root: &Path,
        loaded: &Loaded,
    ) -> Result<Row, PrepareError> {
        if old.root() == root {
            return Ok(old.clone());
        }
        let row = old.clone().at(root);
        if self.take_over_target(file, &row, loaded)? {
            // This download has its own `.part`, so it does not need the `.part` of the other download.
            remove(&row.part(file))
                .map_err(|source| PrepareError::Disk { path: row.part(file).root, source })?;
        }
        let part = old.part(file);
        match Meta::of_path(&part.root) {
            Ok(there) if self.our_part(file, &part, &there)?.is_some() => {
                match self.move_part(file, &part, &row.part(file)) {
                    // The user has not chosen that disk, so the download begins again.
                    Err(PrepareError::Elsewhere(_)) if is_in_holding_area(file, &part.root) => {}
                    moved => moved?,
                }
            }
            // There is no `.part`, or it belongs to another download or program.
            _ => {}
        }
        Ok(row)
    }

    fn move_part(&self, file: &FileId, from: &Place, to: &Place) -> Result<(), PrepareError> {
        if Meta::of_path(&to.root).is_ok() {
            return Err(PrepareError::PartExists(to.root.clone()));
        }
        fs::rename(&from.root, &to.root).map_err(|source| match source.kind() {
            ErrorKind::CrossesDevices => PrepareError::Elsewhere(from.root.clone()),
            _ => PrepareError::Disk { path: to.root.clone(), source },
        })?;
        log::debug!("file {} resumes as {}", file.short(), to.root.display());
        Ok(())
    }
}

/// Removes files that only the old version of a directory has.
fn keep_only(part: &Place, old: &Manifest, new: &Manifest) -> std::io::Result<()> {
    let wanted: BTreeSet<_> = new.entries.iter().map(|e| (&e.path, e.directory)).collect();
    for entry in old.entries.iter().filter(|e| !wanted.contains(&(&e.path, e.directory))) {
        match part.remove(&entry.path) {
            Err(e) if e.kind() != ErrorKind::NotFound => return Err(e),
            _ => {}
        }
    }
    Ok(())
}
