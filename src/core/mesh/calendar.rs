//! Converts the times of a core to times of day.

use super::Time;

/// A reading that differs by at least this many milliseconds from what was expected shows that the machine slept, or
/// that its clock was set.
const CHANGE_MS: u64 = 1000;
/// Maximum number of sleeps that are remembered.
const SLEEPS_MAX: usize = 1024;

/// The clocks of the machine at one moment.
#[derive(Clone, Copy, Debug)]
pub struct ClockReading {
    /// The time of day, Unix milliseconds.
    pub unix_ms: u64,
    /// How long the machine has been running, milliseconds, sleep included.
    pub running_ms: u64,
}

/// Tells at what time of day something happened. A core's own [`Time`] stands still while the machine sleeps, and the
/// clock may be wrong when the daemon starts and be set later.
#[derive(Clone, Debug)]
pub struct Calendar {
    /// The time of day at [`Time`] 0, by the clock as it is now, Unix milliseconds.
    start_ms: u64,
    /// How long the machine had been running at [`Time`] 0. None before the first reading.
    running_at_start_ms: Option<u64>,
    /// The end of each sleep, and for how many milliseconds the machine has slept until then.
    sleeps: Vec<(Time, u64)>,
}

impl Calendar {
    /// `start_ms`: the time of day at [`Time`] 0, Unix milliseconds.
    pub fn new(start_ms: u64) -> Calendar {
        Calendar { start_ms, running_at_start_ms: None, sleeps: Vec::new() }
    }

    /// The time of day at `at`, Unix milliseconds.
    pub fn unix_ms(&self, at: Time) -> u64 {
        self.start_ms.saturating_add(at.as_ms()).saturating_add(self.slept_ms(at))
    }

    /// How long the machine has slept until `at`, in milliseconds.
    pub fn slept_ms(&self, at: Time) -> u64 {
        let before = self.sleeps.partition_point(|(woken, _)| *woken <= at);
        before.checked_sub(1).map_or(0, |last| self.sleeps[last].1)
    }

    /// Takes a reading. Returns whether times of day have changed by it.
    pub fn read(&mut self, now: Time, reading: ClockReading) -> bool {
        let ClockReading { unix_ms, running_ms } = reading;
        let awake_since_ms = running_ms.saturating_sub(now.as_ms());
        let at_start_ms = *self.running_at_start_ms.get_or_insert(awake_since_ms);
        let slept_ms = awake_since_ms.saturating_sub(at_start_ms);
        let slept = slept_ms >= self.slept_ms(now) + CHANGE_MS;
        if slept {
            if self.sleeps.len() == SLEEPS_MAX {
                self.sleeps.remove(0);
            }
            self.sleeps.push((now, slept_ms));
        }
        let expected_ms = self.unix_ms(now);
        let set = unix_ms.abs_diff(expected_ms) >= CHANGE_MS;
        if set {
            self.start_ms = self.start_ms.saturating_add(unix_ms).saturating_sub(expected_ms);
        }
        slept || set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: u64 = 3_600_000;

    #[test]
    fn what_happened_before_a_sleep_and_after_it_has_its_time_of_day() {
        let mut calendar = Calendar::new(100 * HOUR);
        let mut read = |now, unix_ms, running_ms| {
            calendar.read(Time::from_ms(now), ClockReading { unix_ms, running_ms })
        };
        assert!(!read(0, 100 * HOUR, 7 * HOUR));
        assert!(!read(HOUR, 101 * HOUR + 20, 8 * HOUR + 3), "clocks drift");
        assert!(read(HOUR + 5, 109 * HOUR, 16 * HOUR), "it slept for eight hours");
        assert!(!read(2 * HOUR, 110 * HOUR, 17 * HOUR));
        assert!(read(2 * HOUR, 113 * HOUR, 20 * HOUR), "it slept again");
        let at = |ms| calendar.unix_ms(Time::from_ms(ms)).div_euclid(HOUR);
        assert_eq!((at(HOUR), at(HOUR + 10), at(2 * HOUR)), (101, 109, 113));
    }

    #[test]
    fn a_clock_that_is_set_is_believed_for_what_has_happened_already() {
        let mut calendar = Calendar::new(0);
        let reading = |unix_ms, running_ms| ClockReading { unix_ms, running_ms };
        assert!(!calendar.read(Time(0), reading(0, 5_000)));
        assert!(calendar.read(Time::from_ms(1_000), reading(500 * HOUR, 6_000)));
        assert_eq!(calendar.unix_ms(Time(0)), 500 * HOUR - 1_000);
        assert!(calendar.read(Time::from_ms(2_000), reading(400 * HOUR, 7_000)));
        assert_eq!(calendar.unix_ms(Time::from_ms(1_000)), 400 * HOUR - 1_000);
    }
}
