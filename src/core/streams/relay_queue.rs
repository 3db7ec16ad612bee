//! Detects a standing queue in a stream that this node relays.
//!
//! If the onward link is the slower one, the whole receive window fills up at the relay. The stream contains an
//! encrypted link, so the relay cannot let a keystroke overtake these bytes. It can only keep the window small.
//!
//! As in CoDel, the standing queue is the shortest queue within an interval. These bytes were never needed to keep the
//! onward link busy, so removing them costs no throughput.

use std::time::Duration;

use super::pacing::{DrainRate, QUANTUM_TIME, Quantum};
use crate::mesh::Time;

/// A queue is standing if it was never empty for this long.
const INTERVAL: Duration = Duration::from_millis(500);
/// A window does not grow beyond the data of this time. Credit cannot be taken back, so a window that has grown without
/// need would fill up with the next upload.
const WINDOW_TIME: Duration = Duration::from_secs(2);

/// The received bytes of a relayed stream that wait for the onward link.
#[derive(Debug, Default)]
pub(super) struct RelayQueue {
    rate: DrainRate,
    /// The start of the current interval, and the shortest queue since then. `None` after the queue was empty.
    interval: Option<(Time, u32)>,
    /// Whether the queue was never empty since the start of the previous interval.
    standing: bool,
    /// Number of bytes by which the window should still shrink.
    excess: u32,
}

impl RelayQueue {
    /// Counts `bytes` that were forwarded. `queued` bytes still wait.
    pub(super) fn forwarded(&mut self, now: Time, bytes: u32, queued: u32) {
        self.rate.record(now, bytes as usize);
        if queued == 0 {
            self.interval = None;
            self.standing = false;
            self.excess = 0;
            return;
        }
        let (start, shortest) = self.interval.unwrap_or((now, queued));
        let shortest = shortest.min(queued);
        if now.since(start) < INTERVAL {
            self.interval = Some((start, shortest));
            return;
        }
        self.interval = Some((now, queued));
        self.standing = true;
        // Withheld credit shortens the queue only a round trip later. Removing half at a time avoids overshooting.
        self.excess = shortest.saturating_sub(self.target()) / 2;
    }

    /// The standing queue that is kept as a reserve against jitter.
    fn target(&self) -> u32 {
        let least = 2 * Quantum::MIN.frame_bytes() as u64;
        u32::try_from(self.rate.bytes_in(QUANTUM_TIME).max(least)).unwrap_or(u32::MAX)
    }

    /// After how many forwarded bytes credit is due, if the queue is standing. Each credit refills the queue by this
    /// much.
    pub(super) fn credit_step(&self) -> Option<u32> {
        self.standing.then(|| self.target())
    }

    /// How many bytes of credit to withhold, at most `most`.
    pub(super) fn withhold(&mut self, most: u32) -> u32 {
        let withheld = self.excess.min(most);
        self.excess -= withheld;
        withheld
    }

    /// Whether a window of this size may grow.
    pub(super) fn allows_growth(&self, size: u32) -> bool {
        u64::from(size) < self.rate.bytes_in(WINDOW_TIME)
    }
}
