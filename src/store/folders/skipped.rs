//! Files of a folder that are not shared, and why.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kith_os::name;
use parking_lot::{Mutex, MutexGuard};

pub const SKIPPED_MAX: usize = 100;

#[derive(Debug)]
struct Entry {
    why: String,
    /// The number of the last scan that has seen the file.
    scan: u64,
    /// Whether the other devices lack something without it.
    is_missed: bool,
}

#[derive(Debug, Default)]
struct Table {
    /// The number of the last scan.
    scan: u64,
    files: BTreeMap<PathBuf, Entry>,
}

/// The files of one folder that are not shared.
#[derive(Debug, Default)]
pub(super) struct Skipped(Mutex<Table>);

impl Skipped {
    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock()
    }

    /// Notes a file without which no other copy is complete.
    pub fn add(&self, file: PathBuf, why: &impl ToString) {
        self.insert(file, why, true);
    }

    /// Notes a file that nobody would miss, such as a socket.
    pub fn add_harmless(&self, file: PathBuf, why: &impl ToString) {
        self.insert(file, why, false);
    }

    fn insert(&self, file: PathBuf, why: &impl ToString, is_missed: bool) {
        let Table { scan, files } = &mut *self.table();
        if files.len() >= SKIPPED_MAX && !files.contains_key(&file) {
            // Neither harmless files nor those of an earlier scan may hide one that is missed.
            let gives_way = |_: &PathBuf, old: &mut Entry| !old.is_missed || old.scan != *scan;
            if !is_missed || files.extract_if(.., gives_way).next().is_none() {
                return;
            }
        }
        files.insert(file, Entry { why: why.to_string(), scan: *scan, is_missed });
    }

    pub fn has_missed(&self) -> bool {
        self.table().files.values().any(|entry| entry.is_missed)
    }

    /// Forgets a file, and all below it if it was a directory.
    pub fn forget(&self, file: &Path) {
        self.table().files.retain(|skipped, _| !skipped.starts_with(file));
    }

    pub fn begin_scan(&self) {
        self.table().scan += 1;
    }

    /// Forgets files that this scan has not seen.
    pub fn end_scan(&self) {
        let mut table = self.table();
        let this = table.scan;
        table.files.retain(|_, entry| entry.scan == this);
    }

    /// The path of each file, relative to the root, and why the file is not shared.
    pub fn all(&self, root: &Path) -> Vec<(String, String)> {
        let below = |path: &PathBuf| {
            String::from_utf8_lossy(&name::of_relative(path.trim_prefix(root))).into_owned()
        };
        self.table().files.iter().map(|(path, entry)| (below(path), entry.why.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_hides_no_file_that_is_missed() {
        let skipped = Skipped::default();
        for number in 0..2 * SKIPPED_MAX {
            skipped.add_harmless(format!("socket{number}").into(), &"socket");
        }
        assert!(!skipped.has_missed());
        for number in 0..2 * SKIPPED_MAX {
            skipped.add(format!("old{number}").into(), &"unreadable");
        }
        skipped.begin_scan();
        skipped.add("new".into(), &"unreadable");
        skipped.end_scan();
        assert!(skipped.has_missed());
        assert_eq!(skipped.all(Path::new("")), [("new".into(), "unreadable".into())]);
    }
}
