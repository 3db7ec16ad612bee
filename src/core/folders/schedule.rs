//! Decides when a folder is scanned, and which parts of it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_mesh::Time;

use super::filter::RULES_FILE;
use super::index::{FolderPath, below, is_within};
use super::pacing::{Budget, Pacing};
use super::scan::{ScanReport, ScanTarget, Scope, WatchReport};
use super::setbacks::Setbacks;
use super::sqlite::database_of;
use super::status::Polling;

/// Wait before a changed file is read, because most programs write a file in several steps.
const LOOK_AFTER: Duration = Duration::from_millis(50);
/// Wait before the next read of a file that is still being written.
const MOVING_AFTER: Duration = Duration::from_secs(1);
/// A file that is being written for this long is named in the status.
const BUSY_AFTER: Duration = Duration::from_secs(5);
/// A busy file is hashed this often, in case it only grows.
const FORCE_EVERY: Duration = Duration::from_secs(10);
/// Wait before a full scan that something has made necessary.
const SCAN_AFTER: Duration = Duration::from_millis(500);
/// Interval of full scans, which find the changes whose notices were lost.
const SCAN_EVERY: Duration = Duration::from_secs(1_800);
/// Interval of full scans where notices are not enough, or paths were unreadable.
const POLL_EVERY: Duration = Duration::from_secs(30);
/// Interval of checks for files that are written through memory maps.
const MAPPED_EVERY: Duration = Duration::from_secs(60);
/// The same, after a write to a file that stays open.
const MAPPED_AFTER: Duration = Duration::from_secs(10);
/// Work that is repeated without a known change rests this many times as long as it took.
const REST_FACTOR: u32 = 10;
/// The same for the polling of a folder whose changes no member waits for. A home directory nearly
/// always needs polling, and takes long to scan.
const LONE_REST_FACTOR: u32 = 200;
/// A scan that takes this long may have met many new files.
const SLOW_AFTER: Duration = Duration::from_secs(2);
/// Number of large files that are hashed at once.
const LARGE_AT_ONCE: usize = 2;
/// Maximum number of noticed paths that wait for a scan. A full scan finds the others.
const NOTICED_MAX: usize = 65_536;

#[derive(Debug)]
struct Running {
    scope: Scope,
    begun: Time,
}

/// A file that is being written.
#[derive(Clone, Copy, Debug)]
struct Moving {
    notice: WatchReport,
    since: Time,
    force_at: Time,
}

/// The scans of one folder.
#[derive(Debug)]
pub(super) struct Schedule {
    running: BTreeMap<u64, Running>,
    paths: BTreeMap<FolderPath, WatchReport>,
    paths_at: Option<Time>,
    /// When the last finished scan of noticed paths began.
    paths_read_at: Time,
    /// The same for full scans.
    all_read_at: Time,
    has_read_all: bool,
    moving: BTreeMap<FolderPath, Moving>,
    moving_at: Option<Time>,
    large: BTreeMap<FolderPath, ScanTarget>,
    /// When each large file was hashed last, and how long that took.
    hashed: BTreeMap<FolderPath, (Time, Duration)>,
    large_at: Option<Time>,
    full_at: Time,
    /// Whether the next full scan is needed for a known reason, and not only routine.
    full_needed: bool,
    full_verifies: bool,
    full_took: Duration,
    /// Whether the folder is only backed up.
    pub is_lone: bool,
    mapped_at: Time,
    pub polling: Option<Polling>,
    pub setbacks: Setbacks,
    pub pacing: Pacing,
    /// The files with a save that has waited, until they have been read.
    resumed: BTreeSet<FolderPath>,
    /// When a file last ended its wait.
    resumed_at: Time,
    /// The last result of [`Schedule::unread_since`].
    unread_since: Option<Time>,
}

impl Schedule {
    /// A schedule that begins with a full scan.
    pub fn new(now: Time) -> Schedule {
        Schedule {
            running: BTreeMap::new(),
            paths: BTreeMap::new(),
            paths_at: None,
            paths_read_at: Time(0),
            all_read_at: Time(0),
            has_read_all: false,
            moving: BTreeMap::new(),
            moving_at: None,
            large: BTreeMap::new(),
            hashed: BTreeMap::new(),
            large_at: None,
            full_at: now,
            full_needed: true,
            full_verifies: false,
            full_took: Duration::ZERO,
            is_lone: false,
            mapped_at: now + MAPPED_EVERY,
            polling: None,
            setbacks: Setbacks::default(),
            pacing: Pacing::new(Budget::MEMBERS),
            resumed: BTreeSet::new(),
            resumed_at: Time(0),
            unread_since: None,
        }
    }

    /// Restarts, and remembers only which saves were waiting.
    pub fn restart(&mut self, now: Time) {
        let old = std::mem::replace(self, Schedule::new(now));
        for path in old.busy(now) {
            self.resume(path.clone(), WatchReport::default(), now);
            self.unread_since = old.unread_since;
        }
    }

    /// The system has reported a change.
    pub fn noticed(&mut self, path: FolderPath, notice: WatchReport, now: Time) {
        self.pacing.changed(&path, notice.finished, now);
        if let Some(database) = database_of(&path) {
            self.pacing.changed(database, false, now);
        }
        if !notice.finished {
            self.mapped_at = self.mapped_at.min(now + MAPPED_AFTER);
        }
        if self.paths.len() >= NOTICED_MAX && !self.paths.contains_key(&path) {
            return self.rescan(now);
        }
        let known = self.paths.entry(path).or_default();
        *known = known.then(notice);
        // The watcher has already waited for the writer's next step.
        self.paths_at = Some(now);
    }

    /// Scans a path soon.
    pub fn look(&mut self, path: FolderPath, now: Time) {
        self.paths.entry(path).or_default();
        self.paths_at.get_or_insert(now + LOOK_AFTER);
    }

    /// Scans a path soon, even if its versions are paced.
    pub fn demand(&mut self, path: FolderPath, now: Time) {
        self.pacing.release(&path, now);
        self.look(path, now);
    }

    /// Scans the whole folder soon.
    pub fn rescan(&mut self, now: Time) {
        self.full_needed = true;
        self.full_at = self.full_at.min(now + SCAN_AFTER.max(self.full_took));
    }

    /// Scans the whole folder at once, or after the scans that are under way.
    pub fn rescan_now(&mut self, verify: bool, now: Time) {
        self.full_needed = true;
        self.full_verifies |= verify;
        self.pacing.release_all(now);
        self.full_at = self.full_at.min(now);
    }

    /// Reads what notices have reported, and the mapped files, at once. Returns false if changes
    /// may have gone unnoticed, so that only a full scan would find them.
    pub fn catch_up(&mut self, now: Time) -> bool {
        let is_watched = self.has_read_all && self.polling.is_none() && !self.is_reading_all();
        if is_watched {
            self.flush(now);
            self.mapped_at = now;
        }
        is_watched
    }

    /// Scans the whole folder within this time, or as often as the cost of a scan allows.
    pub fn poll_within(&mut self, interval: Duration, now: Time) {
        self.full_at = self.full_at.min(now + interval.max(self.full_took * REST_FACTOR));
    }

    fn count(&self, is: fn(&Scope) -> bool) -> usize {
        self.running.values().filter(|running| is(&running.scope)).count()
    }

    fn is_full_running(&self) -> bool {
        self.count(|scope| matches!(scope, Scope::Full { .. } | Scope::Mapped)) > 0
    }

    fn are_paths_running(&self) -> bool {
        self.count(|scope| matches!(scope, Scope::Paths(_))) > 0
    }

    /// Whether the next full scan must wait for a scan of paths that has begun before it was due.
    /// Side by side, both would read the same new files.
    fn follows_paths(&self) -> bool {
        let is_earlier =
            |one: &Running| matches!(one.scope, Scope::Paths(_)) && one.begun <= self.full_at;
        self.has_read_all && self.running.values().any(is_earlier)
    }

    fn is_large_lane_free(&self) -> bool {
        self.count(|scope| matches!(scope, Scope::Large(_))) < LARGE_AT_ONCE
    }

    /// Begins the next scan that is due, under this number.
    pub fn begin(&mut self, number: u64, now: Time) -> Option<Scope> {
        let scope = self
            .next_full(now)
            .or_else(|| self.next_paths(now))
            .or_else(|| self.next_large(now))?;
        self.add(number, scope.clone(), now);
        Some(scope)
    }

    /// Notes that a scan has begun.
    pub fn add(&mut self, number: u64, scope: Scope, now: Time) {
        self.running.insert(number, Running { scope, begun: now });
    }

    /// When the next full scan, or check of the mapped files, may begin.
    fn full_or_mapped_at(&self) -> Option<Time> {
        let at = self.full_at.min(self.mapped_at);
        let must_wait = self.is_full_running() || at == self.full_at && self.follows_paths();
        (!must_wait).then_some(at)
    }

    fn next_full(&mut self, now: Time) -> Option<Scope> {
        if self.full_or_mapped_at().is_none_or(|at| now < at) {
            return None;
        }
        // All folders are checked at the same times, so that they share one wake-up.
        self.mapped_at = now.next_multiple_of(MAPPED_EVERY);
        if now < self.full_at || self.follows_paths() {
            return Some(Scope::Mapped);
        }
        self.full_at = now + SCAN_EVERY;
        self.full_needed = false;
        Some(Scope::Full { verify: std::mem::take(&mut self.full_verifies) })
    }

    fn next_paths(&mut self, now: Time) -> Option<Scope> {
        for (path, notice) in self.pacing.take_due(now) {
            self.resume(path, notice, now);
        }
        if self.are_paths_running() {
            return None;
        }
        for path in self.setbacks.take_due(now) {
            self.look(path, now);
        }
        if self.moving_at.take_if(|at| *at <= now).is_some() {
            for (path, moving) in &self.moving {
                self.paths.entry(path.clone()).or_insert(moving.notice);
            }
            self.paths_at = Some(now);
        }
        self.paths_at.take_if(|at| *at <= now)?;
        let mut targets = Vec::with_capacity(self.paths.len());
        for (path, mut notice) in std::mem::take(&mut self.paths) {
            let mut force = false;
            if let Some(moving) = self.moving.get_mut(&path) {
                notice.verify |= moving.notice.verify;
                force = moving.force_at <= now;
                if force {
                    moving.force_at = now + FORCE_EVERY;
                }
            }
            targets.push(ScanTarget { path, notice, force });
        }
        (!targets.is_empty()).then_some(Scope::Paths(targets))
    }

    /// Scans a file whose wait is over.
    fn resume(&mut self, path: FolderPath, notice: WatchReport, now: Time) {
        self.resumed.insert(path.clone());
        self.scan_now(path, notice, now);
    }

    fn scan_now(&mut self, path: FolderPath, notice: WatchReport, now: Time) {
        self.paths.entry(path).or_insert(notice).verify |= notice.verify;
        self.resumed_at = now;
        self.paths_at = Some(now);
    }

    fn next_large(&mut self, now: Time) -> Option<Scope> {
        if !self.is_large_lane_free() {
            return None;
        }
        self.large_at.take_if(|at| *at <= now)?;
        let waiting = self.large.values().filter(|target| !self.is_hashing(&target.path));
        let mut next = None;
        let mut earliest: Option<Time> = None;
        for target in waiting {
            let at = self.rested_at(target);
            if at <= now {
                next = Some(target.path.clone());
                break;
            }
            earliest = Some(earliest.map_or(at, |earliest| earliest.min(at)));
        }
        self.large_at = if next.is_some() { Some(now) } else { earliest };
        self.large.remove(&next?).map(Scope::Large)
    }

    /// When a large file may be hashed again. A file that is still open could otherwise keep a processor busy.
    fn rested_at(&self, target: &ScanTarget) -> Time {
        let factor = if target.notice.finished { 1 } else { REST_FACTOR };
        self.hashed.get(&target.path).map_or(Time(0), |(at, took)| *at + *took * factor)
    }

    fn is_hashing(&self, path: &str) -> bool {
        self.running
            .values()
            .any(|running| matches!(&running.scope, Scope::Large(target) if &*target.path == path))
    }

    /// When a scan that is under way began.
    pub fn begun(&self, number: u64) -> Option<Time> {
        self.running.get(&number).map(|running| running.begun)
    }

    pub fn is_running(&self, number: u64) -> bool {
        self.running.contains_key(&number)
    }

    /// A scan has ended. Returns what it covered; None if it is not one of this schedule.
    pub fn end(&mut self, number: u64, report: ScanReport, now: Time) -> Option<Scope> {
        let Running { scope, begun } = self.running.remove(&number)?;
        let took = now.since(begun);
        // These scans look for saves that may be much older than the write which disturbs them.
        let is_late = matches!(scope, Scope::Large(_)) || !self.has_read_all;
        self.setbacks.scanned(&scope, &report, now);
        let targets = match &scope {
            Scope::Paths(targets) => {
                self.paths_read_at = begun;
                targets.as_slice()
            }
            Scope::Large(target) => {
                self.hashed.retain(|_, (at, took)| now < *at + *took * REST_FACTOR);
                self.hashed.insert(target.path.clone(), (now, took));
                std::slice::from_ref(target)
            }
            Scope::Full { .. } => {
                (self.all_read_at, self.full_took) = (begun, took);
                self.has_read_all = true;
                self.polling = None;
                &[]
            }
            Scope::Scrub(_) | Scope::Mapped | Scope::Probe => &[],
        };
        let before: BTreeMap<FolderPath, Moving> =
            targets.iter().filter_map(|target| self.moving.remove_entry(&target.path)).collect();
        for ScanTarget { path, notice, .. } in report.moving {
            let new = Moving { notice, since: now, force_at: now + FORCE_EVERY };
            let known = before.get(&path).copied().unwrap_or(new);
            self.resumed.extend(is_late.then(|| path.clone()));
            self.moving.entry(path).or_insert(known).notice = notice;
            self.moving_at.get_or_insert(now + MOVING_AFTER);
        }
        for ScanTarget { path, notice, .. } in report.paced {
            if !self.pacing.defer(&path, notice) {
                self.resume(path, notice, now);
            }
        }
        for mut target in report.large {
            if let Some(moving) = before.get(&target.path).filter(|_| target.force) {
                self.moving.insert(target.path.clone(), *moving);
            }
            target.notice.verify |=
                self.large.get(&target.path).is_some_and(|known| known.notice.verify);
            self.large.insert(target.path.clone(), target);
        }
        for ScanTarget { path, .. } in targets {
            if !self.resumed.is_empty() && !self.is_put_off(path) && !self.paths.contains_key(path)
            {
                self.resumed.remove(path);
            }
        }
        self.large_at = (!self.large.is_empty()).then_some(now);
        self.polling = self.polling.max(report.polling);
        if self.polling.is_some() || !report.unreadable.is_empty() {
            let rest =
                if self.is_lone { self.full_took * LONE_REST_FACTOR } else { Duration::ZERO };
            self.poll_within(POLL_EVERY.max(rest), now);
        }
        if report.rescan {
            self.rescan(now);
        }
        Some(scope)
    }

    /// Whether a file is known to have changed, and has not been hashed yet.
    pub fn is_unread(&self, path: &str) -> bool {
        self.large.contains_key(path) || self.is_hashing(path)
    }

    /// Whether a scan has put a file off, because it is large or being written.
    pub fn is_put_off(&self, path: &str) -> bool {
        self.is_unread(path) || self.moving.contains_key(path)
    }

    /// The paths that were put off, or that a slow scan is reading. A full scan reads the root.
    pub fn delayed(&self, now: Time) -> impl Iterator<Item = &str> {
        let running = self.running.values().flat_map(move |Running { scope, begun }| match scope {
            Scope::Large(target) => vec![&*target.path],
            _ if now.since(*begun) < SLOW_AFTER => Vec::new(),
            Scope::Paths(targets) => targets.iter().map(|target| &*target.path).collect(),
            Scope::Full { .. } => vec![""],
            Scope::Scrub(_) | Scope::Mapped | Scope::Probe => Vec::new(),
        });
        running.chain(self.large.keys().chain(self.moving.keys()).map(|path| &**path))
    }

    fn is_reading_paths(&self) -> bool {
        !self.paths.is_empty() || self.are_paths_running()
    }

    pub fn is_reading_all(&self) -> bool {
        self.full_needed || self.count(|scope| matches!(scope, Scope::Full { .. })) > 0
    }

    /// Large files that only rest between two readings do not count.
    fn is_reading_large(&self) -> bool {
        self.large.keys().any(|path| !self.hashed.contains_key(path))
            || self.count(|scope| matches!(scope, Scope::Large(_))) > 0
    }

    /// Whether the changes up to a time have been read. Busy programs cause further ones all the time.
    pub fn has_read(&self, until: Time) -> bool {
        (!self.is_reading_paths() || self.paths_read_at >= until)
            && (!self.is_reading_all() || self.all_read_at >= until)
            && !self.is_reading_large()
    }

    /// Whether everything is read that was in a directory when its scan was asked for.
    pub fn has_read_within(&self, directory: &str, asked_at: Time) -> bool {
        let is_hashing = |running: &Running| match &running.scope {
            Scope::Large(target) => is_within(&target.path, directory),
            _ => false,
        };
        (self.paths_read_at > asked_at || !self.is_reading_paths())
            && below(&self.moving, directory).next().is_none()
            && below(&self.large, directory).next().is_none()
            && !self.running.values().any(is_hashing)
            && !self.setbacks.has_failed_within(directory)
    }

    /// Whether a full scan is due or under way, or has left large files that were never hashed.
    pub fn is_surveying(&self) -> bool {
        self.is_reading_all() || self.is_reading_large()
    }

    /// Whether local changes may exist that no scan has reported yet.
    pub fn is_behind(&self) -> bool {
        self.is_surveying()
            || self.is_reading_paths()
            || !self.large.is_empty()
            || !self.moving.is_empty()
    }

    /// The same at and below one path.
    pub fn is_behind_at(&self, path: &str) -> bool {
        let running = self.running.values().flat_map(|one| match &one.scope {
            Scope::Paths(targets) => &targets[..],
            _ => &[],
        });
        let mut paths = self.paths.keys().chain(running.map(|target| &target.path));
        self.is_reading_all() || paths.any(|other| is_within(other, path) || is_within(path, other))
    }

    /// Somebody waits for the latest saves. Any scan also shows whether the root is still there.
    pub fn flush(&mut self, now: Time) {
        self.pacing.release_all(now);
        self.scan_now(RULES_FILE.into(), WatchReport::default(), now);
    }

    /// Whether the files whose wait is over have been read, unless they are written without a
    /// pause.
    pub fn has_caught_up(&self, now: Time) -> bool {
        let may_rest = !self.moving.is_empty() && self.awaits_rest(now);
        self.pacing.next_due().is_none_or(|at| at > now)
            && (!self.is_reading_paths() || self.paths_read_at > self.resumed_at)
            && self.large.is_empty()
            && !self.is_reading_large()
            && !may_rest
    }

    /// Whether a save that has waited is still unread.
    pub fn has_overdue(&self) -> bool {
        !self.resumed.is_empty()
    }

    /// Whether a file is being written.
    pub fn is_moving(&self) -> bool {
        !self.moving.is_empty()
    }

    fn awaits_rest(&self, now: Time) -> bool {
        now.since(self.resumed_at) < BUSY_AFTER + 2 * MOVING_AFTER
    }

    /// If saves wait to be read for more than a moment, the time up to which all have been read.
    pub fn unread_since(&mut self, now: Time) -> Option<Time> {
        let moving = self.moving.values().map(|moving| moving.since);
        let busy = moving.filter(|since| now.since(*since) >= BUSY_AFTER || self.awaits_rest(now));
        let is_reading = !self.large.is_empty() || self.is_reading_large() || self.has_overdue();
        let earlier = self.unread_since.filter(|_| self.has_overdue() || !self.has_caught_up(now));
        self.unread_since = busy
            .chain(self.pacing.waiting_since())
            .chain(is_reading.then_some(now))
            .chain(earlier)
            .min();
        self.unread_since
    }

    /// Files that have been changing for too long, or too often, to be published.
    pub fn busy(&self, now: Time) -> BTreeSet<&FolderPath> {
        let moving = self.moving.iter().filter(|(_, moving)| now.since(moving.since) >= BUSY_AFTER);
        moving.map(|(path, _)| path).chain(self.pacing.waiting()).chain(&self.resumed).collect()
    }

    /// Files with a save that a scan has found, but not read. Some are named twice.
    pub fn unread(&self) -> impl Iterator<Item = &FolderPath> {
        let hashing = self.running.values().filter_map(|running| match &running.scope {
            Scope::Large(target) => Some(target),
            _ => None,
        });
        let large = self.large.values().chain(hashing).filter(|target| !target.notice.verify);
        let busy = self.pacing.waiting().chain(&self.resumed).chain(self.moving.keys());
        busy.chain(large.map(|target| &target.path))
    }

    pub fn next_wake(&self) -> Option<Time> {
        let full = self.full_or_mapped_at();
        let paths = self
            .paths_at
            .into_iter()
            .chain(self.moving_at)
            .chain(self.setbacks.retry_at)
            .min()
            .filter(|_| !self.are_paths_running());
        let large = self.large_at.filter(|_| self.is_large_lane_free());
        [full, paths, large, self.pacing.next_due()].into_iter().flatten().min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(path: &str) -> ScanTarget {
        ScanTarget { path: path.into(), notice: WatchReport::default(), force: false }
    }

    fn after_first_scan(report: ScanReport) -> Schedule {
        let mut schedule = Schedule::new(Time(0));
        assert_eq!(schedule.begin(0, Time(0)), Some(Scope::Full { verify: false }));
        schedule.end(0, report, Time(0));
        schedule
    }

    #[test]
    fn catching_up_needs_a_full_scan_only_where_changes_can_go_unnoticed() {
        assert!(!Schedule::new(Time(0)).catch_up(Time(0)));
        let polling = Some(Polling::HardLinks);
        assert!(
            !after_first_scan(ScanReport { polling, ..ScanReport::default() }).catch_up(Time(5))
        );
        let mut schedule = after_first_scan(ScanReport::default());
        assert!(schedule.catch_up(Time(5)));
        assert_eq!(schedule.begin(1, Time(5)), Some(Scope::Mapped));
        assert!(matches!(schedule.begin(2, Time(5)), Some(Scope::Paths(_))));
        assert!(!schedule.has_read(Time(5)));
        // Notices were lost.
        schedule.rescan(Time(6));
        assert!(!schedule.catch_up(Time(7)));
    }

    #[test]
    fn a_large_file_delays_no_other_change() {
        let mut schedule =
            after_first_scan(ScanReport { large: vec![target("film")], ..ScanReport::default() });
        assert_eq!(schedule.begin(1, Time(0)), Some(Scope::Large(target("film"))));
        schedule.noticed("note".into(), WatchReport::default(), Time(5));
        assert_eq!(schedule.begin(2, Time(5)), Some(Scope::Paths(vec![target("note")])));
        assert!(schedule.is_unread("film") && schedule.is_surveying());
    }

    #[test]
    fn earlier_changes_count_as_read_although_a_program_keeps_writing() {
        let mut schedule = after_first_scan(ScanReport::default());
        schedule.noticed("db".into(), WatchReport::default(), Time(5));
        schedule.begin(1, Time(5));
        schedule.noticed("db".into(), WatchReport::default(), Time(6));
        assert!(!schedule.has_read(Time(5)));
        schedule.end(1, ScanReport::default(), Time(7));
        assert!(schedule.has_read(Time(5)) && !schedule.has_read(Time(6)));
    }

    #[test]
    fn so_they_do_although_it_needs_full_scans_or_writes_a_large_file() {
        let busy =
            || ScanReport { large: vec![target("db")], rescan: true, ..ScanReport::default() };
        let mut schedule = after_first_scan(busy());
        assert_eq!(schedule.begin(1, Time(0)), Some(Scope::Large(target("db"))));
        let later = Time(0) + SCAN_AFTER;
        schedule.end(1, ScanReport::default(), later);
        assert!(!schedule.has_read(later));
        assert_eq!(schedule.begin(2, later), Some(Scope::Full { verify: false }));
        schedule.end(2, busy(), later);
        assert!(schedule.has_read(later) && !schedule.has_read(later + SCAN_AFTER));
    }

    #[test]
    fn a_full_scan_replaces_notices_that_do_not_fit() {
        let mut schedule = after_first_scan(ScanReport::default());
        for number in 0..=NOTICED_MAX {
            schedule.noticed(number.to_string().into(), WatchReport::default(), Time(0));
        }
        let Some(Scope::Paths(targets)) = schedule.begin(1, Time(0)) else { panic!("due") };
        assert_eq!(targets.len(), NOTICED_MAX);
        schedule.end(1, ScanReport::default(), Time(0));
        assert_eq!(schedule.begin(2, Time(0) + SCAN_AFTER), Some(Scope::Full { verify: false }));
    }

    #[test]
    fn a_full_scan_waits_only_for_the_paths_that_were_noticed_before_it() {
        let mut schedule = after_first_scan(ScanReport::default());
        schedule.noticed("copied".into(), WatchReport::default(), Time(5));
        assert_eq!(schedule.begin(1, Time(5)), Some(Scope::Paths(vec![target("copied")])));
        schedule.rescan_now(false, Time(5));
        assert_eq!((schedule.begin(2, Time(5)), schedule.next_wake()), (None, None));
        schedule.noticed("db".into(), WatchReport::default(), Time(6));
        schedule.rescan_now(false, Time(6));
        schedule.end(1, ScanReport::default(), Time(7));
        assert_eq!(schedule.begin(2, Time(7)), Some(Scope::Full { verify: false }));
        assert_eq!(schedule.begin(3, Time(7)), Some(Scope::Paths(vec![target("db")])));
    }

    #[test]
    fn polling_begins_when_any_scan_finds_that_watching_fails() {
        let mut schedule = after_first_scan(ScanReport::default());
        schedule.noticed("d".into(), WatchReport { verify: false, finished: true }, Time(0));
        schedule.begin(1, Time(0));
        schedule.end(
            1,
            ScanReport { polling: Some(Polling::WatchLimit), ..ScanReport::default() },
            Time(0),
        );
        assert_eq!(schedule.next_wake(), Some(Time(0) + POLL_EVERY));
        assert_eq!(schedule.begin(2, Time(0) + POLL_EVERY), Some(Scope::Full { verify: false }));
    }

    #[test]
    fn a_large_folder_that_is_only_backed_up_is_polled_rarely() {
        let second_scan_at = |is_lone| {
            let mut schedule = Schedule { is_lone, ..Schedule::new(Time(0)) };
            schedule.begin(0, Time(0));
            let report = ScanReport { polling: Some(Polling::WatchLimit), ..ScanReport::default() };
            schedule.end(0, report, Time::from_ms(5_000));
            schedule.full_at
        };
        assert_eq!([false, true].map(second_scan_at), [55_000, 1_005_000].map(Time::from_ms));
    }

    #[test]
    fn a_file_that_never_rests_is_named_and_forced() {
        let moving = || ScanReport { moving: vec![target("log")], ..ScanReport::default() };
        let mut schedule = after_first_scan(moving());
        let mut forced = Vec::new();
        for second in 1..=25 {
            let now = Time::from_ms(second * 1_000);
            let Some(Scope::Paths(targets)) = schedule.begin(second, now) else { panic!("due") };
            forced.extend(targets[0].force.then_some(second));
            schedule.end(second, moving(), now);
        }
        assert_eq!(forced, [10, 20]);
        assert_eq!(schedule.busy(Time::from_ms(25_000)).len(), 1);
    }
}
