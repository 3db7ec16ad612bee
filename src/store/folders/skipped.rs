//! Files of a folder that are not shared, and why.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use kith_os::name;
use parking_lot::{Mutex, MutexGuard};

pub const SKIPPED_MAX: usize = 100;

#[derive(Debug, Default)]
struct Table {
    /// The number of the last scan.
    scan: u64,
    /// The reason why each file is not shared, and the number of the last scan that has seen the file.
    files: BTreeMap<PathBuf, (String, u64)>,
}

/// The files of one folder that are not shared.
#[derive(Debug, Default)]
pub(super) struct Skipped(Mutex<Table>);

impl Skipped {
    fn table(&self) -> MutexGuard<'_, Table> {
        self.0.lock()
    }

    pub fn add(&self, file: PathBuf, why: &impl ToString) {
        let mut table = self.table();
        if table.files.len() < SKIPPED_MAX || table.files.contains_key(&file) {
            let scan = table.scan;
            table.files.insert(file, (why.to_string(), scan));
        }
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
        table.files.retain(|_, (_, scan)| *scan == this);
    }

    /// The path of each file, relative to the root, and why the file is not shared.
    pub fn all(&self, root: &Path) -> Vec<(String, String)> {
        let below = |path: &PathBuf| {
            String::from_utf8_lossy(&name::of_relative(path.strip_prefix(root).unwrap_or(path)))
                .into_owned()
        };
        self.table().files.iter().map(|(path, (why, _))| (below(path), why.clone())).collect()
    }
}
