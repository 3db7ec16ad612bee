//! Decides when a changed graph is published.

use std::time::{Duration, Instant};

/// The minimum pause between two published views is this value times the number of links in all link states. Making and
/// comparing a view takes some microseconds for each link, so views take at most a few percent of the time.
const PAUSE_PER_LINK: Duration = Duration::from_micros(500);
/// The pause is divided by this number if a node has gone. People wait for this news, and it is rare.
const GONE_PART: u32 = 8;
/// How long a change waits to be published with others, unless the minimum pause is shorter. When a node fails, its
/// neighbors report it one after the other.
const GATHER: Duration = Duration::from_millis(125);
/// Other changes of a large graph wait for half the minimum pause, up to this time. They often precede such news.
const GATHER_MAX: Duration = Duration::from_millis(500);

/// When the graph was published, and when it will be.
#[derive(Debug)]
pub(super) struct Publishing {
    last_at: Instant,
    next_at: Option<Instant>,
}

impl Publishing {
    /// The first graph has just been published.
    pub(super) fn begun(now: Instant) -> Publishing {
        Publishing { last_at: now, next_at: None }
    }

    /// Plans to publish a change. `listed` is the number of links in all link states, and `gone` tells whether a node
    /// has gone. Returns how long to wait before [`Publishing::is_due`] is asked, or None if that is planned already.
    pub(super) fn changed(&mut self, now: Instant, listed: usize, gone: bool) -> Option<Duration> {
        let longest = PAUSE_PER_LINK.saturating_mul(u32::try_from(listed).unwrap_or(u32::MAX));
        let pause = if gone { longest / GONE_PART } else { longest };
        let gather = if gone { GATHER } else { (longest / 2).clamp(GATHER, GATHER_MAX) };
        let wait = pause.saturating_sub(now - self.last_at).max(longest.min(gather));
        if self.next_at.is_some_and(|at| at <= now + wait) {
            return None;
        }
        self.next_at = Some(now + wait);
        Some(wait)
    }

    /// Whether to publish the graph now. If it is, the caller must do it.
    pub(super) fn is_due(&mut self, now: Instant) -> bool {
        let due = self.next_at.is_some_and(|at| at <= now);
        if due {
            (self.last_at, self.next_at) = (now, None);
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MS: Duration = Duration::from_millis(1);

    #[test]
    fn a_large_graph_is_published_once_a_second_and_sooner_if_a_node_has_gone() {
        let start = Instant::now();
        let mut publishing = Publishing::begun(start);
        let later = start + 5_000 * MS;
        assert_eq!(publishing.changed(later, 2_000, false), Some(GATHER_MAX));
        assert_eq!(publishing.changed(later + 9 * MS, 2_000, false), None, "it is planned");
        assert!(!publishing.is_due(later + 499 * MS));
        assert!(publishing.is_due(later + 500 * MS));

        let shown = later + 500 * MS;
        assert_eq!(publishing.changed(shown, 2_000, false), Some(1_000 * MS));
        assert_eq!(publishing.changed(shown + 10 * MS, 2_000, true), Some(GATHER));
        assert!(publishing.is_due(shown + 135 * MS));
        assert!(!publishing.is_due(shown + 1_000 * MS), "the first timer has nothing to do");
    }

    #[test]
    fn a_small_graph_is_published_almost_at_once() {
        let start = Instant::now();
        let mut publishing = Publishing::begun(start);
        assert_eq!(publishing.changed(start + 100 * MS, 8, false), Some(4 * MS));
    }
}
