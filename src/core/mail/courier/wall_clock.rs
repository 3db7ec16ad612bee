//! Tells the time of day. Notices when the clock is set, and when it seems to be wrong.
//!
//! Decisions depend on elapsed time. Only values that must survive a restart are stored as times of day. When the clock
//! is set while the node runs, these times are shifted by the same amount; after a restart they are checked for
//! plausibility. Times from other nodes are shown and never trusted, and people are told whose clock is wrong.

use crate::mail::CLOCK_TOLERANCE_MS;
use crate::mail::event::Effect;
use crate::mesh::{NodeId, Time};

/// Between two readings, the clock may deviate from the time that has passed by this many milliseconds. If it deviates
/// more, it counts as set.
const SET_MS: u64 = 60 * 1000;
/// The latest time of day that is used (in the year 287396). Later readings are cut to it, so that additions cannot
/// overflow.
const LATEST_MS: u64 = 1 << 53;

#[derive(Debug)]
pub(super) struct WallClock {
    /// The time of day when the daemon began ([`Time`] 0), as the clock showed it then, Unix milliseconds.
    start_ms: u64,
    /// How far the time of day is ahead of `start_ms` plus the time that has passed since the daemon began,
    /// milliseconds.
    drift_ms: i64,
    /// The last reading; None before the first one.
    last: Option<ClockReading>,
    /// The text of the alarm, if the clock seems to be wrong.
    alarm: Option<String>,
}

#[derive(Clone, Copy, Debug)]
struct ClockReading {
    unix_ms: u64,
    /// How long the machine had been running, sleep included.
    running_ms: u64,
}

/// What a reading of the clock shows.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ClockChange {
    /// This is the first reading, so times that were loaded from the disk can be checked.
    FirstReading,
    /// The clock was not set since the last reading.
    Steady,
    /// The clock was set by this many milliseconds.
    Set(i64),
}

impl WallClock {
    pub fn new(start_ms: u64) -> WallClock {
        WallClock { start_ms, drift_ms: 0, last: None, alarm: None }
    }

    /// The time of day, Unix milliseconds.
    pub fn unix_ms(&self, now: Time) -> u64 {
        (self.start_ms + now.as_ms()).saturating_add_signed(self.drift_ms)
    }

    pub fn read(&mut self, now: Time, unix_ms: u64, running_ms: u64) -> ClockChange {
        let unix_ms = unix_ms.min(LATEST_MS);
        self.drift_ms = difference(unix_ms, self.start_ms + now.as_ms());
        let Some(before) = self.last.replace(ClockReading { unix_ms, running_ms }) else {
            return ClockChange::FirstReading;
        };
        let passed_ms = difference(running_ms, before.running_ms);
        let by_ms = difference(unix_ms, before.unix_ms).saturating_sub(passed_ms);
        match by_ms.unsigned_abs() > SET_MS {
            true => ClockChange::Set(by_ms),
            false => ClockChange::Steady,
        }
    }

    /// Whether the clocks of most neighbors show that this clock is wrong.
    pub fn is_wrong(&self) -> bool {
        self.alarm.is_some()
    }

    /// Compares this clock with those of the neighbors, and raises or clears the alarm. `ahead` says how many
    /// milliseconds each neighbor's clock is ahead of this one.
    pub fn compare(&mut self, ahead: Vec<(i64, NodeId)>) -> Option<Effect> {
        let alarm = verdict(ahead);
        if alarm == self.alarm {
            return None;
        }
        self.alarm.clone_from(&alarm);
        Some(Effect::Clock(alarm))
    }
}

/// Shifts saved times of day by the amount that the clock was set.
pub(super) fn shift(times: &mut [(NodeId, u64)], by_ms: i64) {
    for (_, at_ms) in times {
        *at_ms = at_ms.saturating_add_signed(by_ms);
    }
}

/// The text of the alarm; None if there is no reason for one. `ahead` is the same as for [`WallClock::compare`].
fn verdict(mut ahead: Vec<(i64, NodeId)>) -> Option<String> {
    ahead.sort_unstable();
    let (middle, peer) = *ahead.get(ahead.len() / 2)?;
    let like = |(ms, _): &&(i64, NodeId)| ms.abs_diff(middle) <= CLOCK_TOLERANCE_MS;
    let (count, all) = (ahead.iter().filter(like).count(), ahead.len());
    if middle.unsigned_abs() <= CLOCK_TOLERANCE_MS || 2 * count <= all {
        return None;
    }
    let (by, remedy) =
        (in_words(middle), "enable time synchronization with timedatectl set-ntp true");
    Some(match all {
        1 => format!(
            "the clocks of this node and {} are {by} apart, so one of them is wrong; {remedy}",
            peer.short()
        ),
        _ => {
            let way = if middle > 0 { "behind" } else { "ahead of" };
            format!(
                "this node's clock is {by} {way} those of {count} of its {all} connected peers; {remedy}"
            )
        }
    })
}

/// `a - b`, saturating.
pub(super) fn difference(a: u64, b: u64) -> i64 {
    let apart = i64::try_from(a.abs_diff(b)).unwrap_or(i64::MAX);
    if a < b { -apart } else { apart }
}

/// A duration in words.
pub(super) fn in_words(ms: i64) -> String {
    match (ms.unsigned_abs() + 30_000) / 60_000 {
        minutes @ 0..120 => format!("{minutes} min"),
        minutes @ 120..2880 => format!("{} h", minutes / 60),
        minutes @ 2880..1_051_200 => format!("{} days", minutes / 1440),
        minutes => format!("{} years", minutes / 525_960),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: u64 = 60 * 1000;

    #[test]
    fn a_clock_that_is_set_is_told_from_one_that_slept() {
        let mut clock = WallClock::new(1000 * MINUTE);
        assert_eq!(clock.read(Time(0), 1000 * MINUTE, 0), ClockChange::FirstReading);
        let asleep = clock.read(Time::from_ms(MINUTE), 1100 * MINUTE, 100 * MINUTE);
        assert_eq!(asleep, ClockChange::Steady, "the core's own time stands still in a sleep");
        assert_eq!(clock.unix_ms(Time::from_ms(2 * MINUTE)), 1101 * MINUTE);
        let set = clock.read(Time::from_ms(2 * MINUTE), 1000 * MINUTE, 101 * MINUTE);
        assert_eq!(set, ClockChange::Set(-101 * 60 * 1000));
    }

    #[test]
    fn the_alarm_is_raised_once_and_cleared_once() {
        let mut clock = WallClock::new(0);
        let ahead = |ms| (1..4).map(|n| (ms, NodeId([n; 32]))).collect::<Vec<_>>();
        assert!(matches!(clock.compare(ahead(3_600_000)), Some(Effect::Clock(Some(_)))));
        assert!(clock.compare(ahead(3_600_000)).is_none() && clock.is_wrong());
        assert!(matches!(clock.compare(ahead(0)), Some(Effect::Clock(None))));
    }
}
