//! Recognizes a file that a program has emptied and is still filling, as a dump does. What it has so
//! far is no version of the file, however long the program pauses.
//!
//! Other files also stay open, but are usable as they are. A log keeps its beginning, or is opened for
//! appending. A disk image is also open for reading, and does not shrink. A document that was just
//! saved may, but its program has locked it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use kith_folders::entry::Content;
use kith_os::lease::{Lease, Tolerate, Use, has_locks};
use kith_os::{Dir, File, processes};
use parking_lot::Mutex;

use super::super::editors::has_lock_file;
use super::super::hash;
use crate::paths;

/// A file that stays open for longer is a log that its program has begun anew.
const REWRITE_MAX: Duration = Duration::from_hours(1);
/// Hashing a smaller file is cheaper than a look at all processes.
const HASHED_FIRST_BELOW: u64 = 1 << 20;

/// The files that are being rewritten, and since when that is known.
#[derive(Debug, Default)]
pub(in crate::folders) struct Rewrites(Mutex<BTreeMap<String, Instant>>);

impl Rewrites {
    /// Whether a file must not be published yet. `known`: its last version.
    pub fn holds(
        &self,
        root: &Path,
        (dir, path): (&Dir, &str),
        file: &File,
        known: Content,
    ) -> io::Result<bool> {
        let is_rewritten = is_rewritten(root, (dir, path), file, known)?;
        Ok(self.note(path, is_rewritten, Instant::now()))
    }

    fn note(&self, path: &str, is_rewritten: bool, now: Instant) -> bool {
        let mut all = self.0.lock();
        if !is_rewritten {
            all.remove(path);
            return false;
        }
        let since = *all.entry(path.to_owned()).or_insert(now);
        // A file that is deleted halfway is not looked at again.
        all.retain(|_, since| now.duration_since(*since) < 2 * REWRITE_MAX);
        now.duration_since(since) < REWRITE_MAX
    }
}

fn is_rewritten(
    root: &Path,
    (dir, path): (&Dir, &str),
    file: &File,
    known: Content,
) -> io::Result<bool> {
    let bytes = file.meta()?.bytes;
    if known.bytes == 0
        || bytes == known.bytes
        || !matches!(Lease::take(file, Tolerate::Readers), Use::Busy)
    {
        return Ok(false);
    }
    let is_cut =
        bytes == 0 || bytes < known.bytes && !has_locks(file) && !has_lock_file(dir, path)?;
    let has_rewriter = || {
        let path = paths::below(Path::new(""), path);
        let mut open = processes::open_files(root).into_iter();
        open.any(|one| one.path == path && one.writes && !one.appends && (is_cut || !one.reads))
    };
    if known.bytes >= HASHED_FIRST_BELOW && !has_rewriter() {
        return Ok(false);
    }
    let has_new_beginning = bytes < known.bytes || hash::content(file, known.bytes)?.0 != known;
    Ok(has_new_beginning && has_rewriter())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_stays_open_is_published_in_the_end_and_each_rewrite_has_its_own_time() {
        let (rewrites, start) = (Rewrites::default(), Instant::now());
        assert!(rewrites.note("log", true, start));
        assert!(!rewrites.note("log", true, start + REWRITE_MAX));
        assert!(!rewrites.note("log", false, start + REWRITE_MAX));
        assert!(rewrites.note("log", true, start + REWRITE_MAX));
    }
}
