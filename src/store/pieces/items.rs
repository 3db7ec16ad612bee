//! The files in the list, found by id, by path, by size, or by state.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_pieces::FileId;

use super::Item;
use super::holding_area::is_in_holding_area;

/// The files in the list. Because of the indexes, the time to share or download a file does not
/// depend on their number.
#[derive(Debug, Default)]
pub(super) struct Items {
    by_id: BTreeMap<FileId, Arc<Item>>,
    /// Two versions of a file can have the same path.
    by_root: BTreeMap<PathBuf, BTreeSet<FileId>>,
    /// The key is the size in bytes, and whether it is a directory.
    by_size: BTreeMap<(u64, bool), BTreeSet<FileId>>,
    unfinished: BTreeSet<FileId>,
    /// Those in the holding area, finished or not.
    held: BTreeSet<FileId>,
}

impl Items {
    pub(super) fn get(&self, file: &FileId) -> Option<&Arc<Item>> {
        self.by_id.get(file)
    }

    /// All files, by id.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&FileId, &Arc<Item>)> {
        self.by_id.iter()
    }

    pub(super) fn len(&self) -> usize {
        self.by_id.len()
    }

    /// Adds a file, or replaces the one with the same id.
    pub(super) fn insert(&mut self, file: FileId, item: Arc<Item>) {
        self.remove(&file);
        self.by_root.entry(item.row.root()).or_default().insert(file);
        self.by_size.entry((item.row.bytes, item.row.directory)).or_default().insert(file);
        self.unfinished.extend((!item.whole()).then_some(file));
        self.held.extend(is_in_holding_area(&file, &item.row.root()).then_some(file));
        self.by_id.insert(file, item);
    }

    pub(super) fn remove(&mut self, file: &FileId) -> Option<Arc<Item>> {
        let item = self.by_id.remove(file)?;
        unlist(&mut self.by_root, &item.row.root(), file);
        unlist(&mut self.by_size, &(item.row.bytes, item.row.directory), file);
        self.unfinished.remove(file);
        self.held.remove(file);
        Some(item)
    }

    /// The downloads that are not finished.
    pub(super) fn unfinished(&self) -> impl Iterator<Item = (&FileId, &Arc<Item>)> {
        self.of(Some(&self.unfinished))
    }

    /// The files in the holding area.
    pub(super) fn held(&self) -> &BTreeSet<FileId> {
        &self.held
    }

    /// The files at a path.
    pub(super) fn at(&self, root: &Path) -> impl Iterator<Item = (&FileId, &Arc<Item>)> {
        self.of(self.by_root.get(root))
    }

    /// The files, or directories, of a size in bytes.
    pub(super) fn of_size(
        &self,
        bytes: u64,
        directory: bool,
    ) -> impl Iterator<Item = (&FileId, &Arc<Item>)> {
        self.of(self.by_size.get(&(bytes, directory)))
    }

    fn of<'a>(
        &'a self,
        ids: Option<&'a BTreeSet<FileId>>,
    ) -> impl Iterator<Item = (&'a FileId, &'a Arc<Item>)> {
        ids.into_iter().flatten().filter_map(|file| self.by_id.get_key_value(file))
    }
}

impl FromIterator<(FileId, Arc<Item>)> for Items {
    fn from_iter<I: IntoIterator<Item = (FileId, Arc<Item>)>>(files: I) -> Items {
        let mut items = Items::default();
        files.into_iter().for_each(|(file, item)| items.insert(file, item));
        items
    }
}

/// Removes a file from an index, and its key if no other file has it.
fn unlist<K: Ord>(index: &mut BTreeMap<K, BTreeSet<FileId>>, key: &K, file: &FileId) {
    if let Some(same) = index.get_mut(key) {
        same.remove(file);
        if same.is_empty() {
            index.remove(key);
        }
    }
}
