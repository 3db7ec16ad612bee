//! Exempts the files that git tracks from its ignore rules, and from counting as litter.
//!
//! A file stays exempt until it is untracked and written here, so that its deletion travels. A
//! changed index publishes nothing that was ignored here, unless git has that content anyway.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use kith_folders::FolderId;
use kith_folders::entry::Kind;
use kith_folders::filter::RuleVersions;
use kith_folders::git::GIT;
use kith_folders::git::index::{BlobIds, CachedMeta};
use kith_folders::index::{Stamp, fnv1a, is_within, join};
use kith_folders::scan::Found;
use kith_os::Meta;
use kith_pieces::names::{check_path, portable_path};

use super::super::git::{self, row};
use super::super::site::Site;
use super::super::stamp::stamp;
use super::super::tables::{Item, Tables};
use super::Guard;
use crate::database::DbError;
use crate::pieces::place::split;

/// Maximum number of exempt files in a folder.
const SYNCED_MAX: usize = 200_000;
/// A larger file is not compared with what git has.
const COMPARED_BYTES_MAX: u64 = 64 << 20;

/// The path and the stamp of a work tree's index, if it has one.
type IndexFile = Option<(String, Stamp)>;
/// The id of the content and the metadata that an index has for each path.
type Files = BTreeMap<String, (Vec<u8>, CachedMeta)>;

#[derive(Debug, Default)]
struct WorkTree {
    /// What was read last, and a hash of its paths; none if it must be read again.
    read: Option<(IndexFile, u64)>,
    /// The files that it tracks and that a rule matches.
    exempt: BTreeSet<String>,
}

/// The exempt files of a folder.
#[derive(Debug, Default)]
pub(super) struct Tracked {
    pub synced: BTreeSet<String>,
    is_unsaved: bool,
    work_trees: BTreeMap<String, WorkTree>,
}

impl Tracked {
    pub fn load(tables: &Tables, id: &FolderId) -> Result<Tracked, DbError> {
        let trees: BTreeMap<String, BTreeSet<String>> =
            tables.item(id, Item::WorkTrees)?.unwrap_or_default();
        Ok(Tracked {
            synced: tables.item(id, Item::Tracked)?.unwrap_or_default(),
            is_unsaved: false,
            work_trees: trees
                .into_iter()
                .map(|(top, exempt)| (top, WorkTree { read: None, exempt }))
                .collect(),
        })
    }

    pub fn save(&mut self, tables: &Tables, id: &FolderId) -> Result<(), DbError> {
        if self.is_unsaved {
            let trees = self.work_trees.iter().map(|(top, tree)| (top, &tree.exempt));
            tables.put_item(id, Item::WorkTrees, &BTreeMap::from_iter(trees))?;
            tables.put_item(id, Item::Tracked, &self.synced)?;
            self.is_unsaved = false;
        }
        Ok(())
    }

    pub fn add_work_tree(&mut self, directory: &str) {
        self.is_unsaved |= !self.work_trees.contains_key(directory);
        self.work_trees.entry(directory.to_owned()).or_default();
    }

    fn remove_work_tree(&mut self, directory: &str) {
        self.is_unsaved |= self.work_trees.remove(directory).is_some();
    }

    /// The rules of a directory have changed. Returns the work trees that this concerns.
    pub fn forget_readings(&mut self, directory: &str) -> Vec<String> {
        let mut concerned = Vec::new();
        for (top, tree) in &mut self.work_trees {
            if is_within(top, directory) || is_within(directory, top) {
                tree.read = None;
                concerned.push(top.clone());
            }
        }
        concerned
    }

    /// Whether an index named a file when it was last read.
    fn is_named(&self, path: &str) -> bool {
        self.work_trees.values().any(|tree| tree.exempt.contains(path))
    }

    fn is_untracked(&self, path: &str) -> bool {
        self.synced.contains(path) && !self.is_named(path)
    }
}

impl Guard {
    fn set_exempt(&mut self, path: &str, is_exempt: bool) {
        let synced = &mut self.tracked.synced;
        let is_new = if is_exempt { synced.insert(path.to_owned()) } else { synced.remove(path) };
        self.tracked.is_unsaved |= is_new;
        self.filter_changed |= is_new;
        if is_new && let (submodule, GIT) = split(path) {
            self.tracked.work_trees.entry(submodule.into()).and_modify(|tree| tree.read = None);
        }
    }
}

impl Site {
    /// Reads the indexes that have changed, and ends the exemption of untracked files that a scan
    /// has found written. Returns what cannot be read.
    pub fn follow_indexes(&self, found: &[Found]) -> Vec<(String, io::Error)> {
        let mut errors = Vec::new();
        if !changed_work_trees(self, &self.guard.lock()).is_empty() {
            // The applier must be the first to read an index that it has written.
            let _applying = self.applying.lock();
            errors = read_changed(self, &mut self.guard.lock(), false);
        }
        let guard = &mut *self.guard.lock();
        for Found { path, now, .. } in found {
            if let Some((seen, _)) = now
                && guard.tracked.is_untracked(path)
                && !matches!(row(self, path), Ok(Some(row)) if row.entry.kind == seen.kind)
            {
                guard.set_exempt(path, false);
            }
        }
        errors
    }

    /// Reads the indexes among the paths that the applier has changed.
    pub fn follow_received_indexes<'a>(&self, paths: impl Iterator<Item = &'a str>) {
        let guard = &mut *self.guard.lock();
        let (git, mut is_concerned) = (self.git(), false);
        for path in paths.filter(|path| git.is_part_of_index(path) || split(path).1 == GIT) {
            is_concerned = true;
            let (directory, name) = split(if git.is_index(path) { split(path).0 } else { path });
            if name == GIT {
                guard.tracked.add_work_tree(directory);
            }
        }
        if is_concerned {
            for (path, error) in read_changed(self, guard, true) {
                log::debug!("the next scan reports that {path} is unreadable: {error}");
            }
        }
    }

    /// Exempts the synced files of a directory before its new rules take them out of the index.
    pub(super) fn keep_tracked_synced(&self, guard: &mut Guard, directory: &str) -> io::Result<()> {
        let work_trees = guard.tracked.forget_readings(directory);
        if work_trees.is_empty() || !self.has_synced(directory, Kind::is_live)? {
            return Ok(());
        }
        for top in work_trees {
            let files = index_of(self, &top)
                .and_then(|index| exempt_files(self, guard, (&top, &index), directory));
            let files = files
                .inspect_err(|error| log::debug!("the scan reports the index of {top}: {error}"));
            for path in files.unwrap_or_default().into_keys() {
                if !guard.tracked.is_untracked(&path)
                    && row(self, &path)?.is_some_and(|row| row.kind().is_live())
                {
                    guard.set_exempt(&path, true);
                    let tree = guard.tracked.work_trees.entry(top.clone()).or_default();
                    guard.tracked.is_unsaved |= tree.exempt.insert(path);
                }
            }
        }
        Ok(())
    }
}

fn index_of(site: &Site, work_tree: &str) -> io::Result<IndexFile> {
    let path = git::work_trees::repository_of(site, work_tree)?.map(|git| join(&git, "index"));
    let Some(path) = path.filter(|path| check_path(path).is_ok() && site.git().is_index(path))
    else {
        return Ok(None);
    };
    Ok(site.stat(&path)?.map(|meta| (path, stamp(&meta))))
}

/// Of an excluded or unmounted work tree, the last reading stays.
fn changed_work_trees(site: &Site, guard: &Guard) -> Vec<String> {
    let filter = &guard.conditions.filter;
    let is_away = |top: &str| {
        filter.skips(top, true) && !filter.rules_out(top, true)
            || guard.saved.anchors.is_unmounted(top)
    };
    let present = guard.tracked.work_trees.iter().filter(|(top, _)| !is_away(top));
    let changed = present.filter(|(top, tree)| {
        tree.read.as_ref().is_none_or(|(read, _)| index_of(site, top).ok().as_ref() != Some(read))
    });
    changed.map(|(top, _)| top.clone()).collect()
}

/// The files within a directory that need an exemption.
fn exempt_files(
    site: &Site,
    guard: &Guard,
    (top, index): (&str, &IndexFile),
    directory: &str,
) -> io::Result<Files> {
    let filter = site.filter(guard, RuleVersions::Lingering);
    let mut files = BTreeMap::new();
    let Some((index, _)) = index.as_ref().filter(|_| filter.follows_work_tree(top)) else {
        return Ok(files);
    };
    git::index::visit(site, index, &mut |name, staged| {
        let Some(name) = portable_path(name).ok().filter(|name| !name.is_empty()) else { return };
        let path = join(top, &if staged.is_submodule() { join(&name, GIT) } else { name });
        if files.len() <= SYNCED_MAX
            && is_within(&path, directory)
            && filter.is_synced_only_if_tracked(&path)
            && check_path(&path).is_ok()
        {
            files.insert(path, (staged.object.to_vec(), staged.cached));
        }
    })?;
    let synced = &guard.tracked.synced;
    if synced.len() + files.keys().filter(|path| !synced.contains(*path)).count() > SYNCED_MAX {
        return Err(io::Error::other("git tracks more than 200,000 files that its rules match"));
    }
    Ok(files)
}

fn read_changed(site: &Site, guard: &mut Guard, is_received: bool) -> Vec<(String, io::Error)> {
    let changed = changed_work_trees(site, guard).into_iter();
    changed
        .filter_map(|top| Some((join(&top, GIT), read(site, guard, &top, is_received).err()?)))
        .collect()
}

fn read(site: &Site, guard: &mut Guard, top: &str, is_received: bool) -> io::Result<()> {
    let before = guard.tracked.work_trees.get_mut(top).and_then(|tree| tree.read.take());
    if guard.conditions.filter.rules_out(top, true) {
        guard.tracked.remove_work_tree(top);
        return Ok(());
    }
    let index = index_of(site, top)?;
    let mut names = 0;
    let mut is_added_here =
        !is_received && before.is_none() && !site.has_synced(top, Kind::has_content)?;
    if let Some((path, _)) = &index {
        git::index::visit(site, path, &mut |name, _| {
            names = fnv1a(name.iter().copied()).wrapping_add(names)
        })?;
        let parked = site.tables().parked(&site.id, path).map_err(io::Error::other)?;
        is_added_here &= row(site, path)?.is_none() && parked.is_none();
    }
    if before.is_none_or(|(_, known)| known != names) {
        let files = exempt_files(site, guard, (top, &index), top)?;
        if !is_added_here {
            withhold_private(site, guard, &files, is_received)?;
        }
        files.keys().for_each(|path| guard.set_exempt(path, true));
        let tree = guard.tracked.work_trees.entry(top.to_owned()).or_default();
        guard.tracked.is_unsaved |= !tree.exempt.iter().eq(files.keys());
        tree.exempt = files.into_keys().collect();
        let tracked = &guard.tracked;
        let untracked =
            tracked.synced.iter().filter(|path| is_within(path, top) && tracked.is_untracked(path));
        for path in Vec::from_iter(untracked.cloned()) {
            guard.set_exempt(&path, row(site, &path)?.is_some());
        }
    }
    if site.stat(&join(top, GIT))?.is_none() {
        guard.tracked.remove_work_tree(top);
    } else if let Some(tree) = guard.tracked.work_trees.get_mut(top) {
        tree.read = Some((index, names));
    }
    Ok(())
}

/// Keeps those files private that were ignored here until now, and have content that git lacks.
fn withhold_private(
    site: &Site,
    guard: &mut Guard,
    files: &Files,
    is_received: bool,
) -> io::Result<()> {
    let mut private = Vec::new();
    for (path, (id, cached)) in files {
        if guard.tracked.is_named(path) || guard.saved.withheld.contains(path) {
            continue;
        }
        // With filters or other line endings, only the metadata shows that git has read the file.
        // A received index has that of another device's file.
        let is_unread =
            |meta: &Meta| is_received || !cached.is_of(meta.modified_ns(), meta.inode, meta.bytes);
        let Some(meta) = site.stat(path)?.filter(is_unread) else { continue };
        if row(site, path)?.is_some_and(|row| row.stamp == Some(stamp(&meta))) {
            continue;
        }
        let content = if meta.is_file() && meta.bytes <= COMPARED_BYTES_MAX {
            git::read(site, path)
                .inspect_err(|error| log::debug!("{path} stays private: {error}"))
                .unwrap_or_default()
        } else {
            None
        };
        private.extend(
            (!content.is_some_and(|content| BlobIds::of(&content).contains(id)))
                .then(|| path.clone()),
        );
    }
    site.withhold(guard, &private)
}
