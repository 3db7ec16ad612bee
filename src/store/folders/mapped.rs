//! The files that other programs have mapped into memory for writing.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use kith_os::{canonical, processes};
use parking_lot::Mutex;

/// The result of the last look at all processes, and when that began.
#[derive(Debug, Default)]
pub(super) struct MappedFiles(Mutex<Option<(Instant, BTreeSet<PathBuf>)>>);

impl MappedFiles {
    /// The files below a directory, relative to it. The look has begun at most `max_age` before the
    /// call.
    pub fn below(&self, directory: &Path, max_age: Duration) -> Vec<PathBuf> {
        let asked = Instant::now();
        // The scan reports a directory that cannot be reached.
        let Ok(directory) = canonical(directory) else { return Vec::new() };
        let mut last = self.0.lock();
        last.take_if(|(begun, _)| *begun + max_age <= asked);
        let (_, files) = last.get_or_insert_with(|| {
            let begun = Instant::now();
            let top = Path::new("/");
            let files = processes::mapped_for_writing(top).into_iter();
            (begun, files.map(|file| top.join(file)).collect())
        });
        files.iter().filter_map(|file| Some(file.strip_prefix(&directory).ok()?.into())).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folders_share_a_recent_look_and_a_full_scan_takes_its_own() {
        let home = tempfile::tempdir().unwrap();
        let seen = BTreeSet::from([canonical(home.path()).unwrap().join("db"), "/other".into()]);
        let mapped = MappedFiles(Mutex::new(Some((Instant::now(), seen))));
        assert_eq!(mapped.below(home.path(), Duration::from_hours(1)), [Path::new("db")]);
        assert!(mapped.below(home.path(), Duration::ZERO).is_empty());
    }
}
