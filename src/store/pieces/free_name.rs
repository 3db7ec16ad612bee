//! Finds a name for a download whose own name is taken: `report (2).txt`, `report (3).txt` and so on.

use std::path::{Path, PathBuf};

use kith_os::{Meta, path_bytes, path_from};
use kith_pieces::FileId;
use kith_pieces::names::numbered;

use super::PieceStore;
use super::catalog::{FileOrigin, Loaded, Row};
use super::hash::Progress;
use super::place::Place;
use super::prepare::PrepareError;
use super::resume::is_whole;

/// Maximum number of names that are tried.
const NAMES_MAX: u32 = 10_000;

/// A path, and the paths with a number in their name.
fn candidates(root: &Path) -> impl Iterator<Item = PathBuf> {
    let name = path_bytes(root.file_name().unwrap_or_default().as_ref());
    (1..=NAMES_MAX).map(move |number| root.with_file_name(&*path_from(&numbered(name, number))))
}

/// The candidate that has the content of the download already, so that a file is not saved twice.
pub(super) fn identical(
    root: &Path,
    loaded: &Loaded,
    progress: Progress,
) -> Result<Option<PathBuf>, PrepareError> {
    let directory = loaded.manifest.directory;
    for root in candidates(root) {
        let Ok(there) = Meta::of_path(&root) else { break };
        let alike = if directory { there.is_dir() } else { there.is_file() };
        let place = Place { root, directory };
        if alike && is_whole(&place, &loaded.manifest, progress)? {
            return Ok(Some(place.root));
        }
    }
    Ok(None)
}

/// Keeps other copies and downloads from choosing a path, until it is dropped.
pub(super) struct Claim<'a> {
    store: &'a PieceStore,
    pub path: PathBuf,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.store.0.copy_targets.lock().remove(&self.path);
    }
}

impl PieceStore {
    /// The first free candidate, for a copy.
    pub(super) fn claim_free_name(
        &self,
        file: &FileId,
        root: &Path,
        loaded: &Loaded,
    ) -> Result<Claim<'_>, PrepareError> {
        let _adding = self.0.adding.lock();
        let path = self.free_name(file, root, loaded)?;
        self.0.copy_targets.lock().insert(path.clone());
        Ok(Claim { store: self, path })
    }

    /// The first candidate that no file, copy or other download uses.
    pub(super) fn free_name(
        &self,
        file: &FileId,
        root: &Path,
        loaded: &Loaded,
    ) -> Result<PathBuf, PrepareError> {
        let begun = self.item(file).filter(|item| !item.whole()).map(|item| item.row.root());
        let is_free = |path: &PathBuf| {
            let row = Row::new(loaded, path, FileOrigin::Unfinished, false, 0);
            let has_part = || Meta::of_path(row.part(file).root).is_ok();
            // A copy gives its path up only once its file is there.
            let is_claimed = self.0.copy_targets.lock().contains(path);
            !is_claimed
                && Meta::of_path(path).is_err()
                && (begun.as_ref() == Some(path) || !has_part())
                && self.check_not_taken(file, &row).is_ok()
        };
        candidates(root).find(is_free).ok_or_else(|| PrepareError::Exists(root.to_owned()))
    }
}
