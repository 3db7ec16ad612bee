//! The boot clock.

use rustix::time::{ClockId, clock_gettime};

pub(crate) fn boot_ms() -> u64 {
    crate::unix::clock::milliseconds(clock_gettime(ClockId::Boottime))
}
