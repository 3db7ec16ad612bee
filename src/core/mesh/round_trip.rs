//! The round trip of one link. It is measured all the time, and announced when it has changed for long enough.

use std::time::Duration;

use super::Time;
use super::neighbor_selection::FULL_UP_TO;

/// Minimum time until a changed round trip is announced again.
const AGAIN: Duration = Duration::from_secs(30);
/// Like [`AGAIN`], but multiplied by the number of live nodes. The longer of the two times applies. So round trips are
/// announced less often in large networks, where each announcement goes to many nodes.
const AGAIN_PER_NODE: Duration = Duration::from_millis(600);
/// Changes of a round trip by up to this many microseconds count as noise. Round trips between processes of one machine
/// are so short that noise often changes them by two fifths, even if the machine is idle.
const NOISE_US: u32 = 500;
/// Replaces [`NOISE_US`] in a large network, where noise on any link would keep all nodes busy.
const LARGE_NOISE_US: u32 = 5_000;
/// Length of one window of [`WindowedMinimum`].
const WINDOW: Duration = Duration::from_secs(15);

/// Minimum time between two announcements of a changed round trip, in a network of `live` nodes.
pub(super) fn announced_for(live: usize) -> Duration {
    AGAIN.max(AGAIN_PER_NODE.saturating_mul(u32::try_from(live).unwrap_or(u32::MAX)))
}

/// The measured and the announced round trip of one link, microseconds. 0 means that there is none yet.
#[derive(Debug)]
pub(super) struct RoundTrip {
    announced_us: u32,
    newest_us: u32,
    least: WindowedMinimum,
    announced_at: Option<Time>,
}

impl RoundTrip {
    pub(super) fn new(us: u32) -> RoundTrip {
        let least = WindowedMinimum::default();
        RoundTrip { announced_us: us, newest_us: us, least, announced_at: None }
    }

    pub(super) fn announced_us(&self) -> u32 {
        self.announced_us
    }

    pub(super) fn newest_us(&self) -> Option<u32> {
        Some(self.newest_us).filter(|us| *us != 0)
    }

    /// Adds a measurement. Returns whether to announce our links again with the new round trip.
    pub(super) fn measured(&mut self, now: Time, us: u32, live: usize) -> bool {
        self.newest_us = us.max(1);
        self.least.add(now, self.newest_us);
        let due = self.announced_at.is_none_or(|at| now.since(at) >= announced_for(live));
        let noise_us = if live > FULL_UP_TO { LARGE_NOISE_US } else { NOISE_US };
        self.announced_us == 0 || due && self.has_moved(noise_us)
    }

    /// Makes the present round trip the announced one. The time until the next announcement counts from `at`.
    pub(super) fn announce(&mut self, at: Time) {
        (self.announced_us, self.announced_at) = (self.us(), Some(at));
    }

    /// Whether the round trip has changed enough to be announced again.
    pub(super) fn is_news(&self) -> bool {
        self.us() != 0 && self.has_moved(NOISE_US)
    }

    /// Whether the round trip differs from the announced one by more than two fifths, and by more than `noise_us`.
    fn has_moved(&self, noise_us: u32) -> bool {
        let moved = self.announced_us.abs_diff(self.us());
        self.announced_us == 0 || moved > (self.announced_us / 5 * 2).max(noise_us)
    }

    fn us(&self) -> u32 {
        self.least.us().unwrap_or(self.newest_us)
    }
}

/// The smallest value in the present window and in the window before it.
///
/// A busy machine makes round trips longer for a while, never shorter. Announcing these longer times would keep the
/// machines busy.
#[derive(Debug, Default)]
struct WindowedMinimum {
    since: Time,
    present: Option<u32>,
    before: Option<u32>,
}

impl WindowedMinimum {
    fn add(&mut self, now: Time, us: u32) {
        if now.since(self.since) >= WINDOW {
            (self.since, self.before) = (now, self.present.take());
        }
        self.present = Some(self.present.map_or(us, |least| least.min(us)));
    }

    fn us(&self) -> Option<u32> {
        self.present.into_iter().chain(self.before).min()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_trip_is_announced_again_when_it_has_moved_for_long() {
        let at = |s| Time(0) + Duration::from_secs(s);
        let mut rtt = RoundTrip::new(0);
        assert!(rtt.measured(at(0), 10_000, 2), "the first one is news");
        rtt.announce(at(0));
        assert!(!rtt.measured(at(20), 30_000, 2), "too soon");
        assert!(!rtt.measured(at(31), 10_500, 2), "it has hardly moved");
        assert!(!rtt.measured(at(40), 30_000, 2), "the machine may only be busy");
        assert!(!rtt.is_news());
        assert!(rtt.measured(at(50), 30_000, 2) || rtt.measured(at(66), 30_000, 2));
        assert!(!rtt.measured(at(66), 30_000, 1_000), "a large network waits longer");
        assert_eq!((rtt.announced_us(), rtt.newest_us()), (10_000, Some(30_000)));
    }
}
