//! Detects mass changes: many files that are deleted or rewritten without a pause.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::entry::Kind;
use super::index::fnv1a;
use super::status::MassChange;
use crate::mesh::Time;

/// A burst ends when no further file has changed for this long.
const GAP: Duration = Duration::from_secs(10);
/// A burst is judged after this pause. By then, the new names of moved files have been seen.
const QUIET: Duration = Duration::from_secs(2);
/// This many files are a mass change in any folder.
const MANY: u64 = 100;
/// This many files are a mass change if they are a quarter of the folder.
const SOME: u64 = 10;
/// Maximum number of new files that are remembered in case their old paths are deleted later.
const EARLY_MAX: usize = 1 << 17;

/// Deletions and rewrites that follow each other closely.
#[derive(Debug)]
pub(super) struct Burst {
    change: MassChange,
    /// Number of files in the folder before the burst.
    files: u64,
    /// Hashes of the changes so far. A file that is saved again and again counts once.
    counted: BTreeSet<u64>,
    /// How many deleted files had each fingerprint, and have not appeared at another path.
    missing: BTreeMap<u64, u64>,
    /// The fingerprints and path hashes of files that have appeared without a deletion. If a directory is renamed during
    /// a scan, its new paths may be seen first.
    early: BTreeSet<(u64, u64)>,
    last: Time,
    /// When the burst is judged next.
    review_at: Time,
    /// Whether a review has found it to be a mass change.
    reported: bool,
}

impl Burst {
    pub fn new(now: Time, unix_ms: u64, files: u64, by: &str) -> Burst {
        let before_ms = unix_ms.saturating_sub(1);
        let change = MassChange {
            before_ms,
            until_ms: unix_ms,
            deleted: 0,
            rewritten: 0,
            by: by.to_owned(),
            dismissed: false,
        };
        Burst {
            change,
            files,
            counted: BTreeSet::new(),
            missing: BTreeMap::new(),
            early: BTreeSet::new(),
            last: now,
            review_at: now + QUIET,
            reported: false,
        }
    }

    /// Counts the change of a file from `old` to `new`. Returns whether it is new to this burst.
    pub fn count(&mut self, path: &str, old: &Kind, new: &Kind, now: Time) -> bool {
        let deleted = !new.has_content();
        let fingerprint = old.fingerprint();
        self.early.remove(&(fingerprint, fnv1a(path.bytes())));
        let elsewhere =
            self.early.range((fingerprint, 0)..=(fingerprint, u64::MAX)).next().copied();
        if deleted && elsewhere.is_some_and(|file| self.early.remove(&file)) {
            return false;
        }
        if !self.counted.insert(fnv1a(path.bytes().chain([u8::from(deleted)]))) {
            return false;
        }
        if deleted {
            self.change.deleted += 1;
            *self.missing.entry(fingerprint).or_default() += 1;
        } else {
            self.change.rewritten += 1;
        }
        self.extend(now);
        // Only deletions may turn out to be moves. The state before a rewrite needs protection at once.
        let urgent = !deleted && self.is_unreported() && self.change.deleted == 0;
        self.postpone_review(if urgent { now } else { now + QUIET });
        true
    }

    /// Notes that content has appeared. If a deleted file had it, that file was moved.
    pub fn arrived(&mut self, path: &str, kind: &Kind, now: Time) {
        if let Some(count) = self.missing.get_mut(&kind.fingerprint()).filter(|count| **count > 0) {
            *count -= 1;
            self.change.deleted -= 1;
            self.postpone_review(now + QUIET);
        } else if self.early.len() < EARLY_MAX {
            self.early.insert((kind.fingerprint(), fnv1a(path.bytes())));
        }
    }

    /// A reported change is reviewed regularly, so that its interval covers what follows.
    fn postpone_review(&mut self, at: Time) {
        let urgent = self.is_mass() && self.change.deleted == 0;
        self.review_at = if self.reported || urgent { self.review_at.min(at) } else { at };
    }

    /// Keeps the burst open.
    pub fn extend(&mut self, now: Time) {
        self.last = now;
    }

    pub fn is_mass(&self) -> bool {
        let changed = self.change.deleted + self.change.rewritten;
        changed >= MANY || changed >= SOME && changed * 4 >= self.files
    }

    pub fn is_over(&self, now: Time) -> bool {
        now.since(self.last) >= GAP
    }

    /// The mass change so far, if this is one.
    pub fn review(&mut self, now: Time, unix_ms: u64) -> Option<MassChange> {
        self.review_at = (self.last + GAP).max(now + QUIET);
        self.change.until_ms = unix_ms.saturating_add(GAP.as_secs() * 1_000);
        self.reported |= self.is_mass();
        self.is_mass().then(|| self.change.clone())
    }

    /// Whether this is a mass change that no review has reported yet.
    pub fn is_unreported(&self) -> bool {
        self.is_mass() && !self.reported
    }

    /// What has been counted so far.
    pub fn change(&self) -> &MassChange {
        &self.change
    }

    pub fn review_at(&self) -> Time {
        self.review_at
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::folders::entry::Content;

    fn file(number: u8) -> Kind {
        Kind::File { content: Content { bytes: 1, hash: [number; 32] }, executable: false }
    }

    #[test]
    fn a_move_may_show_its_new_path_first_but_a_new_file_is_not_its_own_copy() {
        let mut burst = Burst::new(Time(0), 5, 1_000, "desk");
        for number in 0..200 {
            burst.arrived(&format!("new/{number}"), &file(number), Time(0));
            burst.count(&format!("old/{number}"), &file(number), &Kind::Deleted, Time(0));
        }
        assert!(!burst.is_mass());
        for number in 0..200 {
            burst.arrived(&format!("brief/{number}"), &file(number), Time(0));
            burst.count(&format!("brief/{number}"), &file(number), &Kind::Deleted, Time(0));
        }
        assert_eq!(burst.review(Time(0), 6).map(|change| change.deleted), Some(200));
    }

    #[test]
    fn moved_files_and_repeated_saves_are_no_mass_change() {
        let mut burst = Burst::new(Time(0), 5, 40, "desk");
        for number in 0..200 {
            burst.count("log", &file(number), &file(number + 1), Time(0));
            burst.count(&number.to_string(), &file(number), &Kind::Deleted, Time(0));
            burst.arrived(&format!("moved/{number}"), &file(number), Time(0));
        }
        assert!(!burst.is_mass());
        for number in 0..9 {
            burst.count(&format!("d/{number}"), &file(number), &Kind::Deleted, Time(0));
        }
        let change = burst.review(Time(0), 6).expect("a quarter of the folder");
        assert_eq!((change.before_ms, change.deleted, change.rewritten), (4, 9, 1));
    }
}
