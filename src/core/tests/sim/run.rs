//! Runs a law over many seeds, and prints the measured times.

use std::time::Duration;

/// The seeds for one law. `KITH_SIM_SEED` replays a single seed. `KITH_SIM_SEEDS` sets the number
/// of seeds, which is divided by `share` for laws that take long.
pub fn seeds(share: u64) -> Vec<u64> {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse::<u64>().ok());
    if let Some(seed) = number("KITH_SIM_SEED") {
        return vec![seed];
    }
    let default = if std::env::var_os("KITH_SIM_LONG").is_some() { 200 } else { 10 };
    (1..=(number("KITH_SIM_SEEDS").unwrap_or(default) / share).max(1)).collect()
}

/// Times measured over all seeds.
#[derive(Default)]
pub struct Times(Vec<Duration>);

impl Times {
    pub fn add(&mut self, time: Duration) {
        self.0.push(time);
    }

    fn at(&self, permille: usize) -> Duration {
        self.0
            .get((self.0.len() * permille / 1000).min(self.0.len().saturating_sub(1)))
            .copied()
            .unwrap_or_default()
    }

    /// Prints the spread (visible with --nocapture). Fails if the longest time exceeds `max`, or if the 99th percentile
    /// exceeds `p99`.
    pub fn check(mut self, what: &str, p99: Duration, max: Duration) {
        self.0.sort_unstable();
        let worst = self.at(1000);
        println!(
            "{what}: p50 {:?}, p99 {:?}, max {worst:?} over {} measurements",
            self.at(500),
            self.at(990),
            self.0.len()
        );
        assert!(self.at(990) <= p99, "{what}: p99 {:?} is over {p99:?}", self.at(990));
        assert!(worst <= max, "{what}: {worst:?} is over {max:?}");
    }
}
