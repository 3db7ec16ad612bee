//! The value of every `--timeout`: a duration with a unit, or a number of seconds.

use kith_api::folders::WAIT_TIMEOUT_MS_MAX;
use kith_api::query::QUERY_TIMEOUT_MS_MAX;
use kith_text::{amount, quantity};

/// Why a text is not a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "expected seconds, or a duration such as 30s or 10m, above 0 and of at most {}",
    quantity(*.days_max, "day")
)]
pub struct BadTimeout {
    days_max: u64,
}

/// A timeout that the command keeps itself, rounded up to whole seconds.
pub fn seconds(text: &str) -> Result<u32, BadTimeout> {
    milliseconds(text, u64::from(u32::MAX) * 1000).map(|ms| ms.div_ceil(1000) as u32)
}

/// The timeout of `folder wait`, which the daemon keeps, in milliseconds.
pub fn of_folder_wait(text: &str) -> Result<u64, BadTimeout> {
    milliseconds(text, WAIT_TIMEOUT_MS_MAX)
}

/// The timeout of `query`, in milliseconds.
pub fn of_query(text: &str) -> Result<u64, BadTimeout> {
    milliseconds(text, QUERY_TIMEOUT_MS_MAX)
}

fn milliseconds(text: &str, max: u64) -> Result<u64, BadTimeout> {
    let bad = BadTimeout { days_max: max / 86_400_000 };
    let seconds = text.parse().or_else(|_| amount::seconds(text)).map_err(|_| bad)?;
    let ms = (seconds * 1000.0).round();
    if (1.0..=max as f64).contains(&ms) { Ok(ms as u64) } else { Err(bad) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_seconds_or_a_duration() {
        for (text, ms) in [("30", 30_000), ("0.5", 500), ("10m", 600_000), ("7d", 604_800_000)] {
            assert_eq!(of_folder_wait(text), Ok(ms));
        }
        for text in ["", "0", "-1", "8d", "inf", "NaN", "soon"] {
            assert_eq!(of_folder_wait(text), Err(BadTimeout { days_max: 7 }), "{text}");
        }
        assert_eq!(["500ms", "10m", "4294967295"].map(seconds), [Ok(1), Ok(600), Ok(u32::MAX)]);
    }
}
