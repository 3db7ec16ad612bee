//! Recognizes the moment in which an office program saves. It closes the document, writes a temporary
//! file, and renames that. A change that was applied in between would be overwritten without a
//! conflict, although the program has never read it. Only the program's lock file shows that it
//! still has the document.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use kith_folders::filter::locks_of;
use kith_os::{Dir, unless_gone};
use kith_pieces::names::real;
use parking_lot::Mutex;

use crate::pieces::place::split;

/// No save takes longer. A lock beside a document that stays closed is left over from a crash.
const SAVE_MAX: Duration = Duration::from_secs(60);

/// The documents that have a lock file and are closed, and since when that is known.
#[derive(Debug, Default)]
pub(super) struct Editors(Mutex<BTreeMap<String, Instant>>);

impl Editors {
    /// A program has a file open, so it is not in the middle of a save.
    pub fn is_open(&self, path: &str) {
        self.0.lock().remove(path);
    }

    /// Whether a program may be saving a file that nobody has open. `dir`: its directory.
    pub fn may_be_saving(&self, dir: &Dir, path: &str, now: Instant) -> io::Result<bool> {
        if has_lock_file(dir, path)? {
            let closed = *self.0.lock().entry(path.into()).or_insert(now);
            return Ok(now.duration_since(closed) < SAVE_MAX);
        }
        self.0.lock().remove(path);
        Ok(false)
    }
}

/// Whether an office program has put its lock beside a file. `dir`: its directory.
pub(super) fn has_lock_file(dir: &Dir, path: &str) -> io::Result<bool> {
    for lock in locks_of(split(path).1) {
        match unless_gone(dir.stat(&real(&lock))) {
            // A name that is too long for the disk has no lock.
            Err(error) if error.kind() == io::ErrorKind::InvalidFilename => {}
            Ok(None) => {}
            found => return found.map(|_| true),
        }
    }
    Ok(false)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_holds_a_closed_document_for_as_long_as_a_save_may_take() {
        let home = tempfile::tempdir().unwrap();
        let dir = Dir::open(home.path(), &Default::default()).unwrap();
        let (editors, start) = (Editors::default(), Instant::now());
        let holds = |path, after| editors.may_be_saving(&dir, path, start + after).unwrap();
        for lock in [".~lock.letter.odt#", "~$port.docx", "~$sums.xlsx"] {
            std::fs::write(home.path().join(lock), "").unwrap();
        }
        for path in ["a/letter.odt", "a/report.docx", "a/sums.xlsx"] {
            assert!(holds(path, Duration::ZERO) && !holds(path, SAVE_MAX), "{path}");
            editors.is_open(path);
            assert!(holds(path, SAVE_MAX), "each save has its own time: {path}");
        }
        assert!(!holds("a/other.odt", Duration::ZERO));
        assert!(!holds(&"n".repeat(255), Duration::ZERO));
    }
}
