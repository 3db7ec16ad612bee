//! Decides when this node sends its periodic ping to all nodes.

use std::time::Duration;

use crate::mesh::Time;
use crate::mesh::seeded_rng::SeededRng;

/// Minimum interval between pings if the settings name none.
const INTERVAL: Duration = Duration::from_secs(5);
/// The interval is this long for each node beyond two. So a node receives about one ping in this time from all others
/// together.
const RECEIVED_EVERY: Duration = Duration::from_secs(5);
/// Replaces [`RECEIVED_EVERY`] in a partial mesh. There each ping also costs `IHave` messages, and a large network
/// should be quiet at rest.
const RECEIVED_EVERY_OVER_TREE: Duration = Duration::from_secs(30);

/// Plans the pings of this node.
#[derive(Debug)]
pub(super) struct Pinger {
    /// The interval from the settings. If there is none, the interval follows the size of the network.
    fixed: Option<Duration>,
    next_at: Time,
    /// The interval that [`Pinger::next_at`] was planned with.
    interval: Duration,
}

impl Pinger {
    pub(super) fn new(now: Time, fixed: Option<Duration>) -> Pinger {
        let interval = fixed.unwrap_or(INTERVAL);
        Pinger { fixed, next_at: now + interval, interval }
    }

    /// Applies the interval from changed settings.
    pub(super) fn configure(&mut self, now: Time, fixed: Option<Duration>) {
        if fixed != self.fixed {
            *self = Pinger::new(now, fixed);
        }
    }

    pub(super) fn next_at(&self) -> Time {
        self.next_at
    }

    /// Whether pings are so rare that nobody notices if they wait for the next heartbeat, which is rare on a `spare`
    /// link.
    pub(super) fn can_wait(&self, spare: bool) -> bool {
        self.fixed.is_none_or(|fixed| fixed >= INTERVAL && !spare)
    }

    fn interval_for(&self, live: usize, partial: bool) -> Duration {
        let each = if partial { RECEIVED_EVERY_OVER_TREE } else { RECEIVED_EVERY };
        let live = u32::try_from(live).unwrap_or(u32::MAX);
        self.fixed.unwrap_or(INTERVAL.max(each.saturating_mul(live.saturating_sub(2))))
    }

    /// Moves the next ping to an earlier time if the network has become much smaller since the ping was planned.
    pub(super) fn resized(&mut self, now: Time, live: usize, partial: bool, rng: &mut SeededRng) {
        let interval = self.interval_for(live, partial);
        if self.next_at > now + 2 * interval {
            self.interval = interval;
            self.next_at = now + rng.between(Duration::ZERO, interval);
        }
    }

    /// Plans the next ping, and returns whether to send one now. Called at the time of [`Pinger::next_at`].
    pub(super) fn ping(
        &mut self,
        now: Time,
        live: usize,
        partial: bool,
        rng: &mut SeededRng,
    ) -> bool {
        let interval = self.interval_for(live, partial);
        let grown = interval > 2 * self.interval;
        self.interval = interval;
        if grown {
            // The time is random. Otherwise nodes that started together would all ping at this moment, and again after
            // each interval.
            self.next_at = now + rng.between(Duration::ZERO, interval);
        } else {
            self.next_at = now + interval;
        }
        !grown
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_interval_follows_the_size_of_the_network_unless_it_is_set() {
        let mut rng = SeededRng::new(1);
        let mut pinger = Pinger::new(Time(0), None);
        assert_eq!(pinger.next_at(), Time(0) + INTERVAL);
        assert!(pinger.ping(Time(0), 3, false, &mut rng), "three nodes are few");
        assert_eq!(pinger.next_at(), Time(0) + INTERVAL);
        assert!(!pinger.ping(Time(0), 1000, false, &mut rng), "the network has grown: spread out");
        assert!(pinger.ping(Time(0), 1000, false, &mut rng));
        assert_eq!(pinger.next_at(), Time(0) + 998 * RECEIVED_EVERY);
        pinger.resized(Time(0), 3, false, &mut rng);
        assert!(pinger.next_at() <= Time(0) + INTERVAL, "it has shrunk again");
        pinger.configure(Time(0), Some(Duration::from_secs(1)));
        assert!(pinger.ping(Time(0), 1000, true, &mut rng));
        assert_eq!(pinger.next_at(), Time(0) + Duration::from_secs(1));
    }
}
