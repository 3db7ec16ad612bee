//! Shared files that cannot be served because they are missing or have changed. Each is checked again periodically,
//! and soon after a peer asks for it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::Time;

use crate::FileId;

/// The time until the first check. It doubles after each failed check, up to [`LAST`].
const FIRST: Duration = Duration::from_secs(10);
const LAST: Duration = Duration::from_mins(5);
/// Minimum time between two checks of a file, even if many peers ask for it.
const ASKED: Duration = Duration::from_secs(2);

/// The files and the times of their next checks.
#[derive(Debug, Default)]
pub(super) struct MissingFiles {
    files: BTreeMap<FileId, ScheduledCheck>,
    due: BTreeSet<(Time, FileId)>,
    /// The file that is being checked. Only one file is checked at a time, because a file server that is down could
    /// block all hashing threads.
    checking: Option<FileId>,
}

#[derive(Debug)]
struct ScheduledCheck {
    /// The time of the next check; None while a check runs.
    at: Option<Time>,
    last: Time,
    wait: Duration,
}

impl MissingFiles {
    /// Notes that a file cannot be served. Returns whether this is news.
    pub(super) fn insert(&mut self, now: Time, file: FileId) -> bool {
        let before = self.take(&file);
        let wait = before.as_ref().map_or(FIRST, |check| backoff::next(check.wait, LAST));
        self.due.insert((now + wait, file));
        self.files.insert(file, ScheduledCheck { at: Some(now + wait), last: now, wait });
        before.is_none()
    }

    /// Ends the checks of a file, because it is served again or must not be served.
    pub(super) fn remove(&mut self, file: &FileId) {
        self.take(file);
    }

    fn take(&mut self, file: &FileId) -> Option<ScheduledCheck> {
        self.checking.take_if(|checking| checking == file);
        let check = self.files.remove(file)?;
        if let Some(at) = check.at {
            self.due.remove(&(at, *file));
        }
        Some(check)
    }

    /// Makes a file the next one to be checked, because a peer asks for it.
    pub(super) fn asked_for(&mut self, now: Time, file: &FileId) {
        let Some(check) = self.files.get_mut(file) else { return };
        if let Some(at) = check.at.filter(|_| now.since(check.last) >= ASKED) {
            // Time 0 puts the file before all others.
            check.at = Some(Time(0));
            self.due.remove(&(at, *file));
            self.due.insert((Time(0), *file));
        }
    }

    /// The next file whose check is due.
    pub(super) fn next_check(&mut self, now: Time) -> Option<FileId> {
        let (at, file) = self.due.first().copied()?;
        if self.checking.is_some() || at > now {
            return None;
        }
        self.due.remove(&(at, file));
        self.checking = Some(file);
        self.files.get_mut(&file)?.at = None;
        Some(file)
    }

    pub(super) fn next_wake(&self) -> Option<Time> {
        self.due.first().map(|(at, _)| *at).filter(|_| self.checking.is_none())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_file_is_checked_at_a_time_and_first_the_one_that_a_peer_wants() {
        let (mut missing, [a, b]) = (MissingFiles::default(), [1, 2].map(|n| FileId([n; 32])));
        let at = |s: u64| Time::from_ms(1_000 * s);
        assert!(missing.insert(at(0), a) && missing.insert(at(0), b));
        missing.asked_for(at(1), &b);
        assert_eq!(missing.next_check(at(1)), None, "it was checked a second ago");
        missing.asked_for(at(2), &b);
        assert_eq!(missing.next_check(at(2)), Some(b));
        assert_eq!((missing.next_check(at(60)), missing.next_wake()), (None, None));
        assert!(!missing.insert(at(60), b), "it is still missing");
        assert_eq!(missing.next_check(at(60)), Some(a));
        missing.remove(&a);
        assert_eq!(missing.next_wake(), Some(at(80)), "twice as long as before");
    }
}
