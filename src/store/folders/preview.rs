//! What a folder at a directory would sync or back up, and what it would leave out. Nothing is
//! written.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use kith_folders::filter::{
    Filter, GIT_EXCLUDE_FILE, GIT_RULES_FILE, Ignorer, Ignoring, RULES_FILE,
};
use kith_folders::index::join;
use kith_folders::switches::Switches;
use kith_os::{Dir, Faults, Meta, name, unless_gone};
use kith_pieces::names::{check_path, portable};

use super::FolderStore;
use super::caches::is_cache;
use super::guard::resolved;
use super::held_back::read_rules;
use super::root::holds_state;
use crate::paths;

/// Only this many of each kind of omission are listed: the largest ones.
const LISTED_MAX: usize = 1_000;
/// A directory that is left out is measured down to this depth.
const DEPTH_MAX: usize = 256;

/// A file or directory that stays here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Omission {
    /// Untrusted text, as is the reason.
    pub path: String,
    pub why: String,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preview {
    /// Number and size of the files and links.
    pub files: u64,
    pub bytes: u64,
    /// Number and size of the files and directories that a rule covers, and the largest of them.
    pub left_out: u64,
    pub left_out_bytes: u64,
    pub largest_left_out: Vec<Omission>,
    /// Number of those that would make a copy incomplete, and the first of them.
    pub unreadable: u64,
    pub first_unreadable: Vec<Omission>,
}

struct Walk<'a> {
    root: &'a Path,
    filter: Filter,
    excludes_caches: bool,
    preview: Preview,
}

impl FolderStore {
    /// Walks a directory. `excluded`: the excluded and private paths of its folder.
    pub fn preview(
        &self,
        dir: &Path,
        switches: Switches,
        excluded: BTreeSet<String>,
    ) -> io::Result<Preview> {
        let ignoring = Ignoring { gitignore: switches.gitignore, litter: switches.ignore_litter };
        let mut filter = Filter { ignoring, ..Filter::default() };
        filter.selection.excluded = excluded;
        let root = &kith_os::canonical(dir)?;
        let inside = |path: &PathBuf| paths::shared(resolved(path).strip_prefix(root).ok()?).ok();
        let own = self.0.shared.private.iter().filter_map(inside);
        filter.private.extend(own.map(|path| path.to_ascii_lowercase()));
        let excludes_caches = switches.exclude_caches;
        let mut walk = Walk { root, filter, excludes_caches, preview: Preview::default() };
        walk.list(&Dir::open(root, &Faults::default())?, "")?;
        keep_largest(&mut walk.preview.largest_left_out);
        Ok(walk.preview)
    }
}

fn keep_largest(all: &mut Vec<Omission>) {
    all.sort_by(|a, b| b.bytes.cmp(&a.bytes).then_with(|| a.path.cmp(&b.path)));
    all.truncate(LISTED_MAX);
}

/// The size of all that can be read at and below a name, on its own disk.
fn size_of(dir: &Dir, name: &[u8], meta: &Meta, depth: usize) -> u64 {
    if !meta.is_dir() {
        return meta.bytes;
    }
    let Ok(dir) = dir.child(name) else { return 0 };
    let names = dir.list().into_iter().flatten().take_while(|_| depth < DEPTH_MAX && !meta.mounted);
    names.filter_map(|name| Some(size_of(&dir, &name, &dir.stat(&name).ok()?, depth + 1))).sum()
}

impl Walk<'_> {
    fn list(&mut self, dir: &Dir, directory: &str) -> io::Result<()> {
        let git = [GIT_RULES_FILE, GIT_EXCLUDE_FILE].into_iter();
        for name in
            git.filter(|_| self.filter.ignoring.gitignore).chain([RULES_FILE]).collect::<Vec<_>>()
        {
            let path = join(directory, name);
            read_rules(&paths::below(self.root, &path), &path, &mut self.filter.rules)?;
        }
        let mut names = dir.list()?;
        names.sort_unstable();
        for name in names {
            if let Err(error) = unless_gone(self.visit(dir, directory, &name)) {
                let path = join(directory, &String::from_utf8_lossy(&name));
                self.preview.unreadable += 1;
                if self.preview.first_unreadable.len() < LISTED_MAX {
                    let omission = Omission { path, why: error.to_string(), bytes: 0 };
                    self.preview.first_unreadable.push(omission);
                }
            }
        }
        Ok(())
    }

    fn visit(&mut self, dir: &Dir, directory: &str, name: &[u8]) -> io::Result<()> {
        let meta = dir.stat(name)?;
        let path = join(directory, &portable(name).map_err(io::Error::other)?);
        let why = if self.filter.skips(&path, meta.is_dir()) {
            self.rule_for(&path, meta.is_dir())
        } else {
            check_path(&path).map_err(io::Error::other)?;
            name::check(name)?;
            match self.enter(dir, name, &path, &meta)? {
                Some(why) => why,
                None => return Ok(()),
            }
        };
        let Preview { left_out, left_out_bytes, largest_left_out, .. } = &mut self.preview;
        let bytes = size_of(dir, name, &meta, 0);
        *left_out += 1;
        *left_out_bytes += bytes;
        largest_left_out.push(Omission { path, why, bytes });
        if largest_left_out.len() >= 2 * LISTED_MAX {
            keep_largest(largest_left_out);
        }
        Ok(())
    }

    /// Counts a path that no rule covers. Returns why it is left out all the same.
    fn enter(
        &mut self,
        dir: &Dir,
        name: &[u8],
        path: &str,
        meta: &Meta,
    ) -> io::Result<Option<String>> {
        if meta.is_dir() {
            let child = dir.child(name)?;
            if holds_state(&child)? {
                return Ok(Some(Ignorer::Own.to_string()));
            }
            if self.excludes_caches && is_cache(&child, &paths::below(self.root, path))? {
                return Ok(Some("it is a cache".into()));
            }
            self.list(&child, path)?;
        } else if meta.is_file() {
            dir.open_file(name)?;
            self.preview.files += 1;
            self.preview.bytes += meta.bytes;
        } else {
            self.preview.files += u64::from(meta.is_link());
        }
        Ok(None)
    }

    fn rule_for(&self, path: &str, is_directory: bool) -> String {
        let ignorer = self.filter.ignorer(path, is_directory);
        ignorer.map_or("it is excluded or private".into(), |(_, why)| why.to_string())
    }
}
