//! The boot clock.

use rustix::time::{ClockId, clock_gettime};

/// Unlike on Linux, `CLOCK_MONOTONIC` includes sleep.
pub(crate) fn boot_ms() -> u64 {
    crate::unix::clock::milliseconds(clock_gettime(ClockId::Monotonic))
}
