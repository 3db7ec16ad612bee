//! Paces the versions of a file that keeps changing, because each costs about the size of the file.
//!
//! The first versions in a row go at once. The intervals then double until the file stays within
//! its [`Budget`]. A wait ends early when the file is closed or at rest, or when the user asks.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::Time;

use super::entry::Content;
use super::index::FolderPath;
use super::scan::WatchReport;

/// So many versions in a row go at once, and so many closes end a wait. Some programs close a file
/// after each line.
const PROMPT: u32 = 3;
/// A file is at rest after twice its longest pause, and at least after this time.
const REST_MIN: Duration = Duration::from_secs(10);
/// Maximum number of files that are followed. Others go at once.
const FILES_MAX: usize = 1_024;

/// What the versions of one file may cost.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    bytes_per_second: u64,
    /// Smaller files never wait.
    bytes_min: u64,
    first_interval: Duration,
    last_interval: Duration,
}

impl Budget {
    /// A member writes each version to its disk. This is 16 GiB a day.
    pub const MEMBERS: Budget = Budget {
        bytes_per_second: 192 << 10,
        bytes_min: 1 << 20,
        first_interval: Duration::from_secs(30),
        last_interval: Duration::from_secs(86_400),
    };
    /// A replica keeps each version.
    pub const REPLICA: Budget = Budget {
        bytes_per_second: 1 << 10,
        bytes_min: 15 << 10,
        first_interval: Duration::from_secs(15),
        last_interval: Duration::from_hours(1),
    };
}

/// The recent versions of a file.
#[derive(Debug, Default)]
struct Streak {
    last: Option<Content>,
    versions: u32,
    /// When the last version was read.
    read_at: Time,
    interval: Duration,
    /// The streak ends if no version has followed by then.
    calm_at: Time,
    closes: u32,
    released_at: Time,
    changed_at: Time,
    longest_pause: Duration,
    /// What is known about the change that waits, if one does.
    waiting: Option<WatchReport>,
}

impl Streak {
    /// When the wait ends whatever the interval is.
    fn early_end(&self) -> Option<Time> {
        if self.released_at > self.read_at {
            return Some(self.released_at);
        }
        let rest = REST_MIN.max(self.longest_pause * 2);
        (self.changed_at > self.read_at).then_some(self.changed_at + rest)
    }

    fn due(&self) -> Time {
        self.early_end().into_iter().fold(self.read_at + self.interval, Time::min)
    }
}

/// The files that have changed recently.
#[derive(Debug)]
pub(super) struct Pacing {
    budget: Budget,
    streaks: BTreeMap<FolderPath, Streak>,
}

impl Pacing {
    pub fn new(budget: Budget) -> Pacing {
        Pacing { budget, streaks: BTreeMap::new() }
    }

    /// Counts a version that replaces another. Returns whether it would have ended a wait early.
    pub fn count(&mut self, path: &FolderPath, content: Content, read_at: Time) -> bool {
        let Budget { bytes_per_second, bytes_min, first_interval, last_interval } = self.budget;
        if content.bytes < bytes_min
            || self.streaks.len() >= FILES_MAX && !self.streaks.contains_key(path)
        {
            self.streaks.remove(path);
            return false;
        }
        let new = || Streak { changed_at: read_at, ..Streak::default() };
        let streak = self.streaks.entry(path.clone()).or_insert_with(new);
        let is_early = streak.early_end().is_some_and(|at| at <= read_at);
        let longest = Duration::from_secs(content.bytes / bytes_per_second).min(last_interval);
        streak.last = Some(content);
        streak.versions = streak.versions.saturating_add(1);
        streak.read_at = read_at;
        if let Some(doublings) = streak.versions.checked_sub(PROMPT) {
            streak.interval = backoff::after(first_interval, doublings, longest);
        }
        streak.calm_at = read_at + longest.max(streak.interval + longest / 4);
        is_early
    }

    /// Whether a version may go now. If so, it is counted, and otherwise it waits.
    pub fn admits(&mut self, path: &FolderPath, content: Content, now: Time) -> bool {
        match self.streaks.get_mut(path) {
            Some(streak) if streak.last == Some(content) => {}
            Some(streak) if now < streak.due() => {
                streak.waiting = Some(WatchReport::default());
                return false;
            }
            _ => _ = self.count(path, content, now),
        }
        true
    }

    /// A program has written to a file, and perhaps closed it.
    pub fn changed(&mut self, path: &str, is_closed: bool, now: Time) {
        let Some(streak) = self.streaks.get_mut(path) else { return };
        streak.longest_pause = streak.longest_pause.max(now.since(streak.changed_at));
        streak.changed_at = now;
        if is_closed && streak.closes < PROMPT {
            streak.closes += 1;
            streak.released_at = now;
        }
    }

    /// Lets the next version of a file go at once.
    pub fn release(&mut self, path: &str, now: Time) {
        self.streaks.get_mut(path).into_iter().for_each(|streak| streak.released_at = now);
    }

    /// The same for all files.
    pub fn release_all(&mut self, now: Time) {
        self.streaks.values_mut().for_each(|streak| streak.released_at = now);
    }

    /// The files whose next version must wait.
    pub fn held(&self, now: Time) -> impl Iterator<Item = &FolderPath> {
        self.streaks.iter().filter(move |(_, streak)| now < streak.due()).map(|(path, _)| path)
    }

    /// A change waits. Returns false if its file is not followed any more.
    pub fn defer(&mut self, path: &str, notice: WatchReport) -> bool {
        let Some(streak) = self.streaks.get_mut(path) else { return false };
        streak.waiting = Some(streak.waiting.unwrap_or_default().then(notice));
        true
    }

    /// A file was read, or is gone.
    pub fn end_wait(&mut self, path: &str) {
        self.streaks.get_mut(path).into_iter().for_each(|streak| streak.waiting = None);
    }

    /// The files with a change that waits.
    pub fn waiting(&self) -> impl Iterator<Item = &FolderPath> {
        self.streaks.iter().filter(|(_, streak)| streak.waiting.is_some()).map(|(path, _)| path)
    }

    /// Until when the change of a file waits at most, if one does.
    pub fn due(&self, path: &str) -> Option<Time> {
        let streak = self.streaks.get(path).filter(|streak| streak.waiting.is_some())?;
        Some(streak.read_at + streak.interval)
    }

    /// Whether any file has changed recently.
    pub fn is_active(&self) -> bool {
        !self.streaks.is_empty()
    }

    /// When the file that has waited longest was last read.
    pub fn waiting_since(&self) -> Option<Time> {
        self.streaks.values().filter(|streak| streak.waiting.is_some()).map(|one| one.read_at).min()
    }

    /// Takes the changes whose wait is over.
    pub fn take_due(&mut self, now: Time) -> Vec<(FolderPath, WatchReport)> {
        let mut due = Vec::new();
        self.streaks.retain(|path, streak| {
            if streak.waiting.is_some() && streak.due() <= now {
                due.extend(streak.waiting.take().map(|notice| (path.clone(), notice)));
            }
            now < streak.calm_at
        });
        due
    }

    pub fn next_due(&self) -> Option<Time> {
        self.streaks.values().filter(|streak| streak.waiting.is_some()).map(Streak::due).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BYTES: u64 = 200_000_000;

    fn at(second: u64) -> Time {
        Time(0) + Duration::from_secs(second)
    }

    /// A file changes regularly for a day. Returns the seconds at which versions go.
    fn day(pacing: &mut Pacing, every: u64, is_closed: bool) -> Vec<u64> {
        let path = FolderPath::from("db");
        Vec::from_iter((1..=86_400u64).filter(|second| {
            let is_due = !pacing.take_due(at(*second)).is_empty();
            let changes = second % every == 0;
            if changes {
                pacing.changed(&path, is_closed, at(*second));
            }
            let content = Content { bytes: BYTES + second / every, hash: [0; 32] };
            (is_due || changes) && pacing.admits(&path, content, at(*second))
        }))
    }

    #[test]
    fn a_database_of_200_mb_costs_under_20_gib_a_day_and_is_never_30_minutes_behind() {
        for (every, is_closed) in [(1, false), (5, false), (5, true), (300, true), (900, false)] {
            let sent = day(&mut Pacing::new(Budget::MEMBERS), every, is_closed);
            assert!(sent.len() as u64 * BYTES < 20 << 30, "{every} s: {} versions", sent.len());
            assert!(sent.windows(2).all(|pair| pair[1] - pair[0] < 1_800), "{sent:?}");
            assert_eq!(sent[..3], [every, 2 * every, 3 * every]);
        }
    }

    #[test]
    fn a_rest_a_close_or_the_user_ends_the_wait() {
        let mut pacing = Pacing::new(Budget::MEMBERS);
        day(&mut pacing, 1, false);
        assert_eq!(pacing.next_due(), Some(at(86_400) + REST_MIN));
        pacing.changed("db", true, at(86_401));
        assert_eq!(pacing.take_due(at(86_401)).len(), 1);

        let content = Content { bytes: BYTES, hash: [1; 32] };
        pacing.release_all(at(86_403));
        assert!(!pacing.count(&"db".into(), content, at(86_402)));
        assert_eq!(pacing.held(at(86_404)).count(), 0, "it was read before the user asked");
        assert!(pacing.count(&"db".into(), content, at(86_404)));
        assert_eq!(pacing.held(at(86_405)).count(), 1);
    }
}
