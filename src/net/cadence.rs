//! The intervals of the daemon's periodic checks, which are longer in low-power mode.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use kith_os::clock::boot_ms;
use parking_lot::Mutex;

use super::pauses::Pauses;
use super::session::Clock;

/// The interval of checks that must not wait long. Those of all other checks are multiples of it.
pub const TICK: Duration = Duration::from_secs(5);
/// In low-power mode, the interval of checks that must not wait long.
pub const SHORT: Duration = Duration::from_secs(15);
/// In low-power mode, the interval of all other checks. Like the default time between heartbeats, it is a multiple of
/// [`SHORT`].
pub const LONG: Duration = Duration::from_secs(90);

/// Says when a periodic check is due next, and whether the daemon has missed one. Clones share their state.
#[derive(Clone)]
pub struct Cadence {
    clock: Clock,
    low_power: Arc<AtomicBool>,
    pauses: Arc<Mutex<Pauses>>,
}

impl Cadence {
    /// A cadence that counts from the start of `clock`.
    pub fn new(clock: Clock, low_power: bool) -> Cadence {
        Cadence { clock, low_power: Arc::new(AtomicBool::new(low_power)), pauses: Arc::default() }
    }

    /// Switches the mode. Waits that have begun keep their length.
    pub fn set_low_power(&self, low_power: bool) {
        self.low_power.store(low_power, Ordering::Relaxed);
    }

    pub fn is_low_power(&self) -> bool {
        self.low_power.load(Ordering::Relaxed)
    }

    /// The time until the next multiple of `normal`, or in low-power mode of `slow`. So all checks
    /// run together, and the processor sleeps in between.
    pub fn wait(&self, normal: Duration, slow: Duration) -> Duration {
        let now = self.clock.now();
        now.next_multiple_of(if self.is_low_power() { slow } else { normal }).since(now)
    }

    /// Announces the next run of the one check whose delay reveals a pause.
    pub fn expect_check(&self, wait: Duration) {
        self.pauses.lock().expect(boot_ms(), wait);
    }

    /// For how long the daemon has slept or been frozen since its start.
    pub fn paused(&self) -> Duration {
        self.pauses.lock().total(boot_ms())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_check_that_is_planned_later_ends_with_the_same_tick() {
        let (clock, hour) = (Clock::new(), Duration::from_hours(1));
        let cadence = Cadence::new(clock, false);
        let before = clock.now();
        let wait = cadence.wait(hour, LONG);
        assert!((before + wait..=clock.now() + wait).contains(&before.next_multiple_of(hour)));
    }

    #[test]
    fn clones_follow_a_change_of_the_mode() {
        let cadence = Cadence::new(Clock::new(), false);
        let clone = cadence.clone();
        let normal = Duration::from_secs(1000);
        assert!((SHORT * 2..=normal).contains(&clone.wait(normal, SHORT)));
        cadence.set_low_power(true);
        assert!((Duration::from_micros(1)..=SHORT).contains(&clone.wait(normal, SHORT)));
    }
}
