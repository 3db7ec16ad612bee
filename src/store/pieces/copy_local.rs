//! Handles a `get` of a file that is complete on this machine. The file is copied, unless the target is the file
//! itself.

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_os::{Meta, Open, is_disk_failure};
use kith_pieces::event::{KnownFile, StoreOutcome};
use kith_pieces::sha256::Method;
use kith_pieces::{Bitmap, FileId};

use super::catalog::{FileOrigin, Loaded, Row};
use super::download::Download;
use super::finish::FinishError;
use super::free_name::identical;
use super::hash::{Progress, Reader};
use super::holding_area::is_in_holding_area;
use super::layout::Layout;
use super::place::Place;
use super::prepare::{DownloadTarget, PrepareError, check_free, clear, make_root};
use super::resume::{is_directory, is_whole};
use super::zeros::bytes_without_zeros;
use super::{Item, PieceStore, Rehashed, known};
use crate::unix_ms;

/// The most that a copy reads at once, unless a single piece is larger.
const BATCH_BYTES: u32 = 16 << 20;

impl PieceStore {
    /// Copies a complete file to the target, and returns the path of the copy. Peers are still served from the
    /// original. None if the file is incomplete, missing or changed.
    ///
    /// The list follows a copy into or out of the holding area.
    pub fn get_here(
        &self,
        file: &FileId,
        target: &DownloadTarget,
        progress: Progress,
        left_out: &mut Vec<String>,
    ) -> Result<Option<(PathBuf, KnownFile)>, FinishError> {
        let progress: Progress = &self.until_halted(progress);
        let Some(item) = self.item(file).filter(|item| item.whole()) else { return Ok(None) };
        let mut found = self.loaded(file)?;
        if !found.as_ref().is_some_and(|loaded| item.unchanged(loaded)) {
            // The stamps have changed, but the content may be the same, for example after `touch`.
            if !matches!(self.rehash(file, progress), Rehashed::Same(_)) {
                return Ok(None);
            }
            found = self.loaded(file)?;
        }
        let Some(loaded) = found else { return Ok(None) };
        let mut root = target.resolve(&loaded.manifest.name)?;
        let what = known(*file, &item.row);
        let is_held = self.is_held(file);
        let (mut is_there, mut claim) = (false, None);
        if target.rename && !is_same(&root, &item.row.root()) {
            match identical(&root, &loaded, progress)? {
                Some(present) => {
                    root = present;
                    is_there = true;
                }
                None => {
                    root = claim.insert(self.claim_free_name(file, &root, &loaded)?).path.clone()
                }
            }
        }
        if !is_there && !is_same(&root, &item.row.root()) {
            let row = Row::new(&loaded, &root, FileOrigin::Unfinished, target.force, unix_ms());
            match self.copy(file, &item.row.place(), Arc::clone(&loaded), row, progress) {
                // The sender may still have a sound copy.
                Err(error) if is_held && is_damage_in(&item.row.root(), &error) => {
                    log::warn!("the held copy of file {} is damaged", file.short());
                    self.drop_row(file)?;
                    return Ok(None);
                }
                copied => *left_out = copied?,
            }
        }
        if is_held || is_in_holding_area(file, &root) {
            self.relist(file, &root, &loaded)?;
        }
        Ok(Some((root, what)))
    }

    fn copy(
        &self,
        file: &FileId,
        from: &Place,
        loaded: Arc<Loaded>,
        row: Row,
        progress: Progress,
    ) -> Result<Vec<String>, FinishError> {
        let (target, part) = (row.place(), row.part_of_copy(file));
        let manifest = &loaded.manifest;
        if !row.directory && is_whole(&target, manifest, progress)? {
            return Ok(Vec::new());
        }
        self.check_not_taken(file, &row)?;
        let into = row.directory && is_directory(&target);
        if !into {
            check_free(&target.root, row.directory, row.force)?;
        }
        self.check_room(file, &target.root, bytes_without_zeros(manifest))?;
        let into = into.then_some((&target, row.force));
        let layout = match Meta::of_path(&part.root) {
            Err(e) if e.kind() == ErrorKind::NotFound => {
                make_root(&part)?;
                Layout::make(&part, manifest, Open::MakeNew, into).inspect_err(|_| clear(&part))?
            }
            // An earlier run ended while it copied the file.
            _ => Layout::make(&part, manifest, Open::Make, into)?,
        };
        let held = Bitmap::none(row.pieces);
        let (place, item) = ((part.clone(), layout), Item::copy(row));
        let download = Download::new(self.clone(), *file, Arc::clone(&loaded), item, place, held);
        let copied = copy_pieces(from, &loaded, &download, progress);
        let copied = copied.and_then(|()| download.finish().map(drop));
        if copied.is_err() && !matches!(copied, Err(FinishError::Without { .. })) {
            download.end();
            clear(&part);
        }
        copied.map(|()| [download.left_out(), download.missing_links()].concat())
    }
}

fn copy_pieces(
    from: &Place,
    loaded: &Loaded,
    to: &Download,
    progress: Progress,
) -> Result<(), FinishError> {
    let manifest = &loaded.manifest;
    let missing = Vec::from_iter(to.known().held.missing());
    // Several pieces are hashed faster together than one by one.
    let fitting = (BATCH_BYTES / manifest.piece_bytes).max(1) as usize;
    let mut buffers = vec![Vec::new(); Method::best().at_once().min(fitting)];
    let mut reader = Reader::new(from, manifest);
    let mut done = 0;
    for batch in missing.chunks(buffers.len()) {
        if !progress(done, manifest.total_bytes()) {
            return Err(PrepareError::Stopped.into());
        }
        let mut pieces = Vec::new();
        for (piece, bytes) in batch.iter().zip(&mut buffers) {
            bytes.resize(manifest.piece_len(*piece) as usize, 0);
            let read = reader.read(*piece, 0, bytes);
            read.map_err(|(path, source)| FinishError::Disk { path, source })?;
            done += bytes.len() as u64;
            pieces.push((to, *piece, &bytes[..]));
        }
        for outcome in Download::store_all(&pieces) {
            match outcome {
                StoreOutcome::Good => {}
                StoreOutcome::Mismatch => return Err(FinishError::Tampered(from.root.clone())),
                StoreOutcome::Failed { why, full } => {
                    let kind = if full { ErrorKind::StorageFull } else { ErrorKind::Other };
                    let (path, source) = (to.path(), io::Error::new(kind, why));
                    return Err(FinishError::Disk { path, source });
                }
            }
        }
    }
    Ok(())
}

/// Whether a copy has failed because its source is damaged, and not for a cause that may pass.
fn is_damage_in(root: &Path, error: &FinishError) -> bool {
    match error {
        FinishError::Tampered(path) => path.starts_with(root),
        FinishError::Disk { path, source } => path.starts_with(root) && is_disk_failure(source),
        _ => false,
    }
}

/// Whether both paths lead to the same file or directory.
fn is_same(one: &Path, other: &Path) -> bool {
    let id = |path| Meta::of_path(path).ok().map(|meta| meta.id());
    one == other || id(one).is_some_and(|one| id(other) == Some(one))
}
