//! Finds sent files that were moved before their recipient had them.
//!
//! A move within a disk keeps a file's inode and date. The search widens from the old place, and
//! the content is hashed again before it is served. Hidden directories and the trash are left out,
//! because a file there was deleted.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kith_os::Meta;
use kith_pieces::FileId;

use super::hash::Progress;
use super::place::{LastingStamp, Place, Stamp};
use super::walk::vanished;
use super::{Item, PieceStore};
use crate::database::DbError;

/// How many files and directories one search looks at.
const LOOKS_MAX: usize = 200_000;

/// A sent file or directory that is missing.
struct Missing {
    file: FileId,
    item: Arc<Item>,
    /// The entry of the manifest by which it is recognized.
    entry: String,
}

impl Missing {
    /// Its root, if its entry is at this path.
    fn root_for(&self, found: &Path) -> Option<PathBuf> {
        let directory = self.item.row.directory;
        let place = |root: &Path| Place { root: root.to_owned(), directory };
        found.ancestors().map(place).find(|one| one.path(&self.entry) == found).map(|one| one.root)
    }
}

impl PieceStore {
    /// Lists a file at its new place, if it was sent and then moved. Files are often moved
    /// together, so this looks for all that are missing, and for each of them once.
    pub(super) fn follow_move(&self, file: &FileId, progress: Progress) -> Result<(), DbError> {
        if self.missing(file)?.is_none() {
            return Ok(());
        }
        let _one_at_a_time = self.0.searching.lock();
        let awaited = self.sent_files(|_, record| record.is_open());
        if !awaited.contains(file) {
            return Ok(());
        }
        let mut wanted = BTreeMap::new();
        for file in awaited {
            wanted.extend(self.missing(&file)?);
        }
        let places = BTreeSet::from_iter(wanted.values().map(|one| one.item.row.root()));
        let items = Vec::from_iter(wanted.values().map(|one| Arc::clone(&one.item)));
        let mut search = Search::around(places);
        while !wanted.is_empty()
            && let Some((path, meta)) = search.next()
        {
            if !progress(0, 0) {
                return Ok(());
            }
            let stamp = Stamp::of(&meta).lasting();
            if let Some(root) = wanted.get(&stamp).and_then(|one| one.root_for(&path))
                && let Some(found) = wanted.remove(&stamp)
            {
                self.list_at(&found, &root)?;
            }
        }
        items.iter().for_each(|item| item.was_sought.store(true, Ordering::Relaxed));
        Ok(())
    }

    /// None if the file is in its place, or is not to be sought. A public file is not, because
    /// moving it ends the share.
    fn missing(&self, file: &FileId) -> Result<Option<(LastingStamp, Missing)>, DbError> {
        let is_missing = |item: &Arc<Item>| {
            item.whole()
                && !item.row.audience.is_public()
                && !item.was_sought.load(Ordering::Relaxed)
                && Meta::of_path(item.row.root()).is_err_and(|error| vanished(&error))
        };
        let Some(item) = self.item(file).filter(is_missing) else { return Ok(None) };
        let Some(loaded) = self.loaded(file)? else { return Ok(None) };
        let mut entries = loaded.manifest.entries.iter().zip(&loaded.stamps);
        Ok(entries.find(|(entry, _)| !entry.directory).map(|(entry, stamp)| {
            (stamp.lasting(), Missing { file: *file, item, entry: entry.path.clone() })
        }))
    }

    fn list_at(&self, Missing { file, item, .. }: &Missing, root: &Path) -> Result<(), DbError> {
        let _adding = self.0.adding.lock();
        // During the search, the file may have been forgotten or shared again.
        if self.item(file).is_some_and(|now| now.row == item.row) {
            self.replace_row(file, item.row.clone().at(root))?;
            log::info!("the sent file {} has moved to {}", file.short(), root.display());
        }
        Ok(())
    }
}

/// The files around some paths, the nearest first.
struct Search {
    /// The directories above the paths that have not had their turn, the nearest last.
    above: Vec<PathBuf>,
    /// The directories below the one whose turn it is.
    below: VecDeque<PathBuf>,
    /// Its disk.
    device: u64,
    visited: BTreeSet<PathBuf>,
    entries: Option<fs::ReadDir>,
    looks: usize,
}

impl Search {
    fn around(paths: BTreeSet<PathBuf>) -> Search {
        // Above these, the files are the system's or other users'.
        let home = std::env::home_dir();
        let is_too_high = |dir: &Path| {
            dir.parent().is_none()
                || home.as_ref().is_some_and(|home| home != dir && home.starts_with(dir))
        };
        let above = paths.iter().flat_map(|path| {
            let higher = path.ancestors().skip(2).take_while(|dir| !is_too_high(dir));
            path.parent().into_iter().chain(higher)
        });
        // A directory sorts before those in it.
        let above = BTreeSet::from_iter(above).into_iter().map(Path::to_owned).collect();
        let (below, visited) = Default::default();
        Search { above, below, device: 0, visited, entries: None, looks: 0 }
    }

    /// Opens the next directory, unless it cannot be read. None if there is no other.
    fn open_next(&mut self) -> Option<()> {
        let dir = match self.below.pop_front() {
            Some(dir) => dir,
            None => {
                let dir = self.above.pop()?;
                self.device = Meta::of_target(&dir).map_or(0, |meta| meta.device);
                dir
            }
        };
        self.entries = self.visited.insert(dir.clone()).then(|| fs::read_dir(dir).ok()).flatten();
        Some(())
    }
}

impl Iterator for Search {
    type Item = (PathBuf, Meta);

    fn next(&mut self) -> Option<(PathBuf, Meta)> {
        while self.looks < LOOKS_MAX {
            let Some(Ok(entry)) = self.entries.as_mut().and_then(Iterator::next) else {
                self.open_next()?;
                continue;
            };
            self.looks += 1;
            let path = entry.path();
            match Meta::of_path(&path) {
                Ok(meta) if meta.is_file() => return Some((path, meta)),
                Ok(meta)
                    if meta.is_dir()
                        && meta.device == self.device
                        && !may_be_trash(&entry.file_name()) =>
                {
                    self.below.push_back(path)
                }
                _ => {}
            }
        }
        None
    }
}

fn may_be_trash(directory: &OsStr) -> bool {
    directory.as_encoded_bytes().starts_with(b".")
        || ["Trash", "$Recycle.Bin"].iter().any(|name| directory.eq_ignore_ascii_case(name))
}
