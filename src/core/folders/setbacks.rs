//! The paths at which scans keep failing. One failure says nothing, because most causes pass.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_mesh::Time;

use super::index::{FolderPath, above, is_within};
use super::scan::{ScanReport, Scope};
use super::status::PATHS_SHOWN;

/// A path is unreadable once it fails again after this long.
const UNREADABLE_AFTER: Duration = Duration::from_secs(5);
/// The same for a database that cannot be copied.
const UNCOPYABLE_AFTER: Duration = Duration::from_secs(60);
/// How long a mass change waits for what may explain it.
pub(super) const MOVES_AWAITED: Duration = Duration::from_secs(60);
/// Maximum number of paths that are followed, of each kind.
pub(super) const FOLLOWED_MAX: usize = 1_024;

/// The failures of a path since it was last read.
#[derive(Debug)]
struct Streak {
    since: Time,
    lasted: Duration,
    why: String,
    /// Whether something below the path has changed since, which may have ended the cause.
    is_stale: bool,
}

#[derive(Debug, Default)]
struct Streaks(BTreeMap<FolderPath, Streak>);

impl Streaks {
    fn scanned(
        &mut self,
        failed: BTreeMap<&FolderPath, &str>,
        was_tried: impl Fn(&str) -> bool,
        now: Time,
    ) {
        self.0.retain(|path, _| failed.contains_key(path) || !was_tried(path));
        for (path, why) in failed {
            let known = self.0.get(path).map(|streak| streak.since);
            if let Some(since) = known.or((self.0.len() < FOLLOWED_MAX).then_some(now)) {
                let streak = Streak {
                    since,
                    lasted: now.since(since),
                    why: why.to_owned(),
                    is_stale: false,
                };
                self.0.insert(path.clone(), streak);
            }
        }
    }

    fn lasting(&self, time: Duration) -> impl Iterator<Item = (&FolderPath, &Streak)> {
        self.0.iter().filter(move |(_, streak)| streak.lasted >= time)
    }
}

/// What the scans of a folder cannot read or copy.
#[derive(Debug, Default)]
pub(super) struct Setbacks {
    unreadable: Streaks,
    /// Number of further unreadable paths in the last full scan.
    unfollowed: usize,
    torn: Streaks,
    has_omitted: bool,
    /// When the paths that have only just failed are tried again.
    pub retry_at: Option<Time>,
}

impl Setbacks {
    /// A scan has ended.
    pub fn scanned(&mut self, scope: &Scope, report: &ScanReport, now: Time) {
        if *scope != Scope::Probe {
            self.has_omitted = report.has_omitted;
        }
        let is_calm = self.unreadable.0.is_empty() && self.torn.0.is_empty();
        if is_calm && report.errors.is_empty() && report.torn.is_empty() {
            return;
        }
        let targets = match scope {
            Scope::Paths(targets) => targets.as_slice(),
            Scope::Large(target) => std::slice::from_ref(target),
            _ => &[],
        };
        let targets = BTreeSet::from_iter(targets.iter().map(|target| &*target.path));
        let put_off = report.moving.iter().chain(&report.large);
        let put_off = BTreeSet::from_iter(put_off.map(|target| &*target.path));
        let is_full = matches!(scope, Scope::Full { .. });
        let was_tried = |path: &str| {
            !put_off.contains(path)
                && (is_full || above(path).chain([path]).any(|path| targets.contains(path)))
        };
        let errors = report.errors.iter().map(|(path, why)| (path, why.as_str()));
        self.unreadable.scanned(errors.collect(), was_tried, now);
        for path in &report.lasting {
            if let Some(streak) = self.unreadable.0.get_mut(path) {
                streak.lasted = streak.lasted.max(UNREADABLE_AFTER);
            }
        }
        self.torn.scanned(report.torn.iter().map(|path| (path, "")).collect(), was_tried, now);
        if is_full {
            self.unfollowed = report.more_errors;
        }
        let mut is_news = !report.errors.is_empty();
        for directory in targets.iter().flat_map(|path| above(path)) {
            if let Some(streak) = self.unreadable.0.get_mut(directory) {
                (streak.is_stale, is_news) = (true, true);
            }
        }
        if is_news && self.doubtful().next().is_some() {
            self.retry_at.get_or_insert(now + UNREADABLE_AFTER);
        }
    }

    /// The paths that have only just failed, or changed since. The root is left to the next full scan.
    fn doubtful(&self) -> impl Iterator<Item = &FolderPath> {
        let new = self
            .unreadable
            .0
            .iter()
            .filter(|(_, streak)| streak.is_stale || streak.lasted < UNREADABLE_AFTER);
        new.map(|(path, _)| path).filter(|path| !path.is_empty())
    }

    /// The paths to scan again now.
    pub fn take_due(&mut self, now: Time) -> Vec<FolderPath> {
        let due = self.retry_at.take_if(|at| *at <= now);
        due.map(|_| self.doubtful().cloned().collect()).unwrap_or_default()
    }

    /// The number of unreadable paths, and the first one with the reason.
    pub fn unreadable(&self) -> Option<(usize, (String, String))> {
        let mut all = self.unreadable.lasting(UNREADABLE_AFTER);
        let (path, streak) = all.next()?;
        let path = if path.is_empty() { "." } else { path };
        Some((1 + all.count() + self.unfollowed, (path.to_owned(), streak.why.clone())))
    }

    /// Whether the last scan of anything in a directory has failed.
    pub fn has_failed_within(&self, directory: &str) -> bool {
        self.failure_within(directory).is_some()
    }

    /// The first such path, and the reason.
    pub fn failure_within(&self, directory: &str) -> Option<(&str, &str)> {
        let mut all = self.unreadable.0.iter().map(|(path, streak)| (&**path, &*streak.why));
        all.find(|(path, _)| is_within(path, directory) || is_within(directory, path))
    }

    /// Whether such a failure lasts.
    pub fn is_unreadable_within(&self, directory: &str) -> bool {
        let mut all = self.unreadable.lasting(UNREADABLE_AFTER);
        all.any(|(path, _)| is_within(path, directory) || is_within(directory, path))
    }

    /// Whether a path has failed lately. It may be the new name of what seems deleted.
    pub fn may_hide_moves(&self) -> bool {
        self.unreadable.0.values().any(|streak| streak.lasted < MOVES_AWAITED)
    }

    /// Whether any path has failed in its last scan, or cannot be copied.
    pub fn leave_files_unread(&self) -> bool {
        self.has_omitted
            || !self.unreadable.0.is_empty()
            || self.torn.lasting(UNCOPYABLE_AFTER).next().is_some()
    }

    /// The first databases that cannot be copied.
    pub fn uncopyable(&self) -> Vec<String> {
        let all = self.torn.lasting(UNCOPYABLE_AFTER);
        all.take(PATHS_SHOWN).map(|(path, _)| path.to_string()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scan::{ScanTarget, WatchReport};

    const FULL: Scope = Scope::Full { verify: false };

    fn at(second: u64) -> Time {
        Time(0) + Duration::from_secs(second)
    }

    fn target(path: &str) -> Vec<ScanTarget> {
        vec![ScanTarget { path: path.into(), notice: WatchReport::default(), force: false }]
    }

    fn denied(files: usize) -> ScanReport {
        let mut report = ScanReport::default();
        (0..files).for_each(|n| report.add_error(&format!("d/{n}"), &"denied"));
        report
    }

    #[test]
    fn a_path_is_unreadable_from_its_second_failure_until_it_is_read() {
        let mut setbacks = Setbacks::default();
        setbacks.scanned(&FULL, &denied(2), at(0));
        assert_eq!((setbacks.unreadable(), setbacks.take_due(at(4)).len()), (None, 0));
        assert_eq!(setbacks.take_due(at(5)).len(), 2);
        setbacks.scanned(&Scope::Paths(target("d")), &denied(1), at(5));
        setbacks.scanned(&Scope::Paths(target("other")), &denied(0), at(6));
        assert_eq!(setbacks.unreadable(), Some((1, ("d/0".into(), "denied".into()))));
        assert_eq!(setbacks.retry_at, None);
        setbacks.scanned(&Scope::Paths(target("d")), &denied(0), at(7));
        assert_eq!(setbacks.unreadable(), None);
    }

    #[test]
    fn a_change_below_a_failing_directory_has_it_tried_once_more() {
        let mut setbacks = Setbacks::default();
        setbacks.scanned(&FULL, &denied(2), at(0));
        setbacks.take_due(at(5));
        setbacks.scanned(&FULL, &denied(2), at(5));
        setbacks.scanned(&Scope::Paths(target("d/0/file")), &denied(0), at(9));
        assert_eq!(setbacks.take_due(at(14)), ["d/0".into()]);
        setbacks.scanned(&Scope::Paths(target("d/0")), &denied(1), at(14));
        assert_eq!(setbacks.retry_at, None);
    }

    #[test]
    fn unreadable_paths_beyond_the_limit_are_counted() {
        let mut setbacks = Setbacks::default();
        setbacks.scanned(&FULL, &denied(3_000), at(0));
        setbacks.scanned(&FULL, &denied(3_000), at(30));
        assert_eq!(setbacks.unreadable().unwrap().0, 3_000);
    }

    #[test]
    fn a_database_is_uncopyable_after_a_minute_of_failures_and_not_for_resting() {
        let resting = ScanReport { moving: target("db"), ..ScanReport::default() };
        let torn = ScanReport { torn: vec!["db".into()], ..resting.clone() };
        let copied = ScanReport::default();
        let mut setbacks = Setbacks::default();
        for (second, report, count) in [
            (0, &resting, 0),
            (100, &torn, 0),
            (159, &torn, 0),
            (170, &resting, 0),
            (171, &torn, 1),
            (172, &resting, 1),
            (173, &copied, 0),
        ] {
            setbacks.scanned(&Scope::Paths(target("db")), report, at(second));
            assert_eq!(setbacks.uncopyable().len(), count, "at {second}");
        }
    }
}
