//! Decides which changes of a link's round trip are announced, and how soon.

use std::time::Duration;

/// Smaller changes are not announced, in microseconds.
pub(super) const NOISE_US: u32 = 250;
/// Replaces [`NOISE_US`] in a partial mesh, where noise on any link would keep all nodes busy.
pub(super) const PARTIAL_NOISE_US: u32 = 1_000;
/// Replaces [`NOISE_US`] if an announcement would wake a node in low-power mode.
pub(super) const LOW_POWER_NOISE_US: u32 = 20_000;
/// In a partial mesh, a smaller rise gets a pause of at least [`SMALL_RISE_PAUSE`]. Announcements
/// cause such rises on busy machines, and would otherwise keep each other going.
const SMALL_RISE_US: u32 = 5_000;
const SMALL_RISE_PAUSE: Duration = Duration::from_secs(25);
/// See [`pause`].
const PAUSE_PER_PAIR: Duration = Duration::from_millis(4);
const PAIRS_PER_NODE_MAX: u32 = 150;

/// How long a changed round trip may wait for its announcement among `live` nodes. Load changes
/// the round trips of all nodes at once, and then each node verifies a record of every other.
fn pause(live: usize) -> Duration {
    let live = u32::try_from(live).unwrap_or(u32::MAX);
    (PAUSE_PER_PAIR * live.min(PAIRS_PER_NODE_MAX)).saturating_mul(live)
}

/// The estimated and the announced round trip of one link, in microseconds. 0 stands for none.
#[derive(Debug)]
pub(super) struct RoundTrip {
    pub us: u32,
    pub announced_us: u32,
}

impl RoundTrip {
    /// How long this change may wait for its announcement.
    pub fn pause(&self, live: usize, is_partial: bool) -> Duration {
        let rise = self.us.checked_sub(self.announced_us);
        let is_small = is_partial && rise.is_some_and(|rise| rise < SMALL_RISE_US);
        pause(live).max(if is_small { SMALL_RISE_PAUSE } else { Duration::ZERO })
    }

    /// Whether the two differ by more than a sixteenth, and by more than `noise_us`.
    pub fn has_moved(&self, noise_us: u32) -> bool {
        match self.announced_us {
            0 => self.us != 0,
            announced => announced.abs_diff(self.us) > (announced / 16).max(noise_us),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_first_or_clearly_different_round_trip_is_news() {
        let has_moved = |announced_us, us| RoundTrip { us, announced_us }.has_moved(NOISE_US);
        assert!(has_moved(0, 1) && has_moved(10_000, 11_000) && has_moved(10_000, 9_000));
        assert!(!has_moved(0, 0) && !has_moved(10_000, 10_500) && !has_moved(100, 300));
    }

    #[test]
    fn a_large_network_waits_longer() {
        assert_eq!([5, 50, 1_000].map(|live| pause(live).as_millis()), [100, 10_000, 600_000]);
    }
}
