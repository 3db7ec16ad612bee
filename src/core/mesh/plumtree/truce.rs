//! A short time in which the news of a lost node prunes no link.
//!
//! The neighbors of a lost node report it at the same time, each over its own bypasses. Each report
//! finds another link superfluous, and pruning them all would open the gap again. But where links
//! come and go all the time, nearly every record is such a report, and the tree must still shrink.

use std::time::Duration;

use crate::Time;

/// Long enough for the reports of one loss to cross the network.
const LASTS: Duration = Duration::from_millis(300);
/// The shortest time from the start of one truce to the start of the next.
const INTERVAL: Duration = Duration::from_secs(3);

#[derive(Debug, Default)]
pub(super) struct Truce {
    began: Option<Time>,
}

impl Truce {
    /// Whether a report of a loss that comes twice now spares its links. It may begin a truce.
    pub(super) fn spares(&mut self, now: Time) -> bool {
        self.began.take_if(|began| now >= *began + INTERVAL);
        now < *self.began.get_or_insert(now) + LASTS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn losses_without_end_are_spared_only_now_and_then() {
        let mut truce = Truce::default();
        let spared = [1_000, 1_299, 1_300, 3_999, 4_000].map(|ms| truce.spares(Time::from_ms(ms)));
        assert_eq!(spared, [true, true, false, false, true]);
    }
}
