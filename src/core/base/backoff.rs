//! Exponential backoff: waits that double with each failure. Callers that need jitter add it to the result.

use std::time::Duration;

/// No wait is doubled more often than this, so that any count of failures is safe to pass.
const DOUBLINGS_MAX: u32 = 16;

/// `first`, doubled `times` times. For callers that limit the number of doublings rather than the wait.
pub fn doubled(first: Duration, times: u32) -> Duration {
    first.saturating_mul(1 << times.min(DOUBLINGS_MAX))
}

/// `first`, doubled for each earlier failure, and at most `longest`.
pub fn after(first: Duration, failures: u32, longest: Duration) -> Duration {
    doubled(first, failures).min(longest)
}

/// The wait that follows `last`: twice as long, and at most `longest`.
pub fn next(last: Duration, longest: Duration) -> Duration {
    after(last, 1, longest)
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIRST: Duration = Duration::from_secs(10);
    const LONGEST: Duration = Duration::from_secs(60);

    #[test]
    fn waits_double_up_to_the_longest() {
        let waits = [0, 1, 2, 3, 4].map(|failures| after(FIRST, failures, LONGEST).as_secs());
        assert_eq!(waits, [10, 20, 40, 60, 60]);
    }

    #[test]
    fn counting_failures_and_remembering_the_last_wait_agree() {
        let mut wait = FIRST;
        for failures in 0..100 {
            assert_eq!(wait, after(FIRST, failures, LONGEST));
            wait = next(wait, LONGEST);
        }
    }

    #[test]
    fn nothing_overflows() {
        assert_eq!(doubled(FIRST, u32::MAX), FIRST * 65_536);
        assert_eq!(after(FIRST, u32::MAX, LONGEST), LONGEST);
        assert_eq!(next(Duration::MAX, Duration::MAX), Duration::MAX);
    }
}
