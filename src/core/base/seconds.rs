//! Durations in settings: a number of seconds (`2`, `0.25`) from 0 to a year. Fields of settings use this module by
//! `#[serde(with = "crate::seconds")]`.

use std::time::Duration;

use serde::de::{Deserialize, Deserializer, Error};
use serde::ser::Serializer;

/// The maximum duration, in seconds. No setting needs more. A [`Duration`] could hold far more.
const YEAR: f64 = 31_536_000.0;

/// Writes the number of seconds.
///
/// # Errors
/// If the serializer fails.
pub fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
    serializer.serialize_f64(duration.as_secs_f64())
}

/// Reads a number of seconds.
///
/// # Errors
/// If the value is not a number of seconds from 0 to a year.
pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    let seconds = f64::deserialize(from)?;
    if !(0.0..=YEAR).contains(&seconds) {
        return Err(D::Error::custom(format!(
            "{seconds} is not a number of seconds between 0 and one year"
        )));
    }
    Ok(Duration::from_secs_f64(seconds))
}
