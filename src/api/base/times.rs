//! Times in the past, as people type them.

use jiff::civil::{Date, DateTime};
use jiff::tz::{AmbiguousOffset, TimeZone};
use jiff::{SignedDuration, Timestamp};
use kith_text::amount::{self, AmountError};
use serde::{Deserialize, Serialize};

use super::failure::Failure;

/// How far in the future a time may be. The daemon's clock and the wall clock differ a little.
pub(crate) const CLOCK_SLACK_MS: u64 = 2000;

/// What to do about a text that is no time.
pub const TIME_FORMS: &str =
    "write it like \"2h ago\", yesterday, \"2026-12-24 14:30\" or @1798122600";

/// Unix milliseconds, or a text such as `2h ago` or `2026-12-24 14:30`. A date without an offset is
/// in the daemon's time zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, derive_more::From)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(untagged, expecting = "expected Unix milliseconds, or a time as text")]
pub enum PastTime {
    UnixMs(u64),
    Text(String),
}

impl PastTime {
    pub(crate) fn unix_ms(&self) -> Result<u64, Failure> {
        match self {
            PastTime::UnixMs(ms) => Ok(*ms),
            PastTime::Text(text) => parse_time(text, Timestamp::now(), &TimeZone::system())
                .map_err(|error| Failure::usage(format!("cannot use {text}: {error}"), TIME_FORMS)),
        }
    }
}

/// Why a text is not a time in the past.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    /// The text has none of the known forms.
    #[error("this is not a date, a Unix time, or a duration followed by \"ago\"")]
    Unrecognized,
    /// The text before `ago` is not a duration.
    #[error("invalid duration: {0}")]
    Duration(#[from] AmountError),
    /// The text begins like a date, but no such date or time of day exists.
    #[error("no such date or time of day: {0}")]
    Impossible(String),
    /// The clocks skipped or repeated this local time.
    #[error("the clocks were changed at this local time; add a UTC offset, such as +01:00")]
    ClockChange,
    #[error("this time is in the future")]
    Future,
    /// The time has no Unix time.
    #[error("this time is before 1970")]
    TooEarly,
}

/// Parses a time in the past, and returns it in Unix milliseconds. A date without an offset is in `zone`.
pub fn parse_time(text: &str, now: Timestamp, zone: &TimeZone) -> Result<u64, TimeError> {
    let text = text.trim();
    let lower = text.to_ascii_lowercase();
    let now_ms = now.as_millisecond();
    let ms = if lower == "now" {
        now_ms
    } else if lower == "yesterday" {
        now_ms - SignedDuration::from_hours(24).as_secs() * 1000
    } else if let Some(duration) = lower.strip_suffix("ago") {
        now_ms.saturating_sub((amount::seconds(duration)? * 1000.0).round() as i64)
    } else if let Some(seconds) = text.strip_prefix('@') {
        unix_ms(seconds)?
    } else {
        calendar(text, zone)?.as_millisecond()
    };
    if ms > now_ms.saturating_add_unsigned(CLOCK_SLACK_MS) {
        return Err(TimeError::Future);
    }
    u64::try_from(ms).map_err(|_| TimeError::TooEarly)
}

/// A local time that [`parse_time`] reads back exactly. It has an offset only in the hour that a
/// clock change repeats.
pub fn local_time(ms: i64, zone: &TimeZone) -> String {
    let Ok(time) = Timestamp::from_millisecond(ms) else { return "-".into() };
    let zoned = time.to_zoned_datetime(zone.clone());
    let format = match zone.to_ambiguous_timestamp(zoned.datetime()).offset() {
        AmbiguousOffset::Unambiguous { .. } => "%Y-%m-%d %H:%M:%S%.3f",
        _ => "%Y-%m-%d %H:%M:%S%.3f%:z",
    };
    zoned.strftime(format).to_string()
}

/// Parses Unix seconds with an optional fraction. Floating point would not be exact.
fn unix_ms(text: &str) -> Result<i64, TimeError> {
    let (seconds, fraction) = text.split_once('.').unwrap_or((text, "0"));
    if !is_number(seconds) || !is_number(fraction) {
        return Err(TimeError::Unrecognized);
    }
    format!("{seconds}{fraction:0<3.3}").parse().map_err(|_| TimeError::Future)
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

fn calendar(text: &str, zone: &TimeZone) -> Result<Timestamp, TimeError> {
    if !text.split_once('-').is_some_and(|(year, _)| year.len() == 4 && is_number(year)) {
        return Err(TimeError::Unrecognized);
    }
    // A local time would silently ignore an offset or a zone name.
    let time_of_day = text.get("2026-12-24".len()..).unwrap_or_default();
    if time_of_day.contains(['Z', 'z', '+', '-', '[']) {
        return text.parse().map_err(impossible);
    }
    let local = match time_of_day {
        "" => DateTime::from(text.parse::<Date>().map_err(impossible)?),
        _ => text.parse().map_err(impossible)?,
    };
    let candidates = zone.to_ambiguous_timestamp(local);
    if !matches!(candidates.offset(), AmbiguousOffset::Unambiguous { .. }) {
        return Err(TimeError::ClockChange);
    }
    candidates.unambiguous().map_err(impossible)
}

fn impossible(error: jiff::Error) -> TimeError {
    // The last part of the chain names the wrong value.
    TimeError::Impossible(error.to_string().rsplit(": ").next().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::folders::restore_command;

    /// 2027-01-15 08:00:00 UTC.
    const NOW_MS: u64 = 1_800_000_000_000;

    fn berlin() -> TimeZone {
        TimeZone::posix("CET-1CEST,M3.5.0,M10.5.0/3").unwrap()
    }

    fn parse(text: &str) -> Result<u64, TimeError> {
        parse_time(text, Timestamp::from_millisecond(NOW_MS as i64).unwrap(), &berlin())
    }

    #[test]
    fn every_documented_form_is_parsed() {
        for (text, ms_ago) in [
            ("now", 0),
            ("2h ago", 7_200_000),
            (" 90 Minutes AGO ", 5_400_000),
            ("1h 30min ago", 5_400_000),
            ("yesterday", 86_400_000),
            ("2027-01-15", 9 * 3_600_000),
            ("2027-01-15 08:59", 60_000),
            ("2027-01-15 08:59:55", 5000),
            ("2027-01-15 08:59:59.877", 123),
            ("2027-01-15T07:59:59Z", 1000),
            ("2027-01-15T02:59:00-05:00", 60_000),
            ("@1799999999", 1000),
            ("@1799999999.5", 500),
            ("@1799999999.9999", 1),
        ] {
            assert_eq!(parse(text), Ok(NOW_MS - ms_ago), "{text}");
        }
    }

    #[test]
    fn impossible_ambiguous_and_future_times_are_refused() {
        for text in ["2026-02-30", "2026-13-01 10:00", "2026-12-24 25:00", "2026-12-24 10:00 UTC"] {
            assert!(matches!(parse(text), Err(TimeError::Impossible(_))), "{text}");
        }
        for (text, error) in [
            ("", TimeError::Unrecognized),
            ("2h", TimeError::Unrecognized),
            ("24.12.2026", TimeError::Unrecognized),
            ("@-5", TimeError::Unrecognized),
            ("ago", TimeError::Duration(AmountError::NoNumber)),
            ("2027-01-15 09:01", TimeError::Future),
            ("@1800000000000", TimeError::Future),
            ("@99999999999999999999999", TimeError::Future),
            ("1969-12-31", TimeError::TooEarly),
            ("99999999999999999999 days ago", TimeError::TooEarly),
            ("2026-03-29 02:30", TimeError::ClockChange),
            ("2026-10-25 02:30", TimeError::ClockChange),
        ] {
            assert_eq!(parse(text), Err(error), "{text}");
        }
    }

    #[test]
    fn a_repeated_local_time_is_printed_with_its_offset() {
        let ms = parse("2026-10-25 02:30+01:00").unwrap();
        assert_eq!(parse(&local_time(ms as i64, &berlin())), Ok(ms));
    }

    proptest! {
        #[test]
        fn printed_times_parse_back_exactly(ms in 0..=NOW_MS) {
            let command = restore_command("/srv/notes", ms);
            prop_assert_eq!(parse(command.rsplit(' ').next().unwrap()), Ok(ms));
            prop_assert_eq!(parse(&local_time(ms as i64, &berlin())), Ok(ms));
            prop_assert_eq!(parse(&format!("@{}.{:03}", ms / 1000, ms % 1000)), Ok(ms));
        }

        #[test]
        fn no_text_panics_or_yields_a_future_time(
            text in "\\PC{0,30}|[0-9]{4}-[0-9 :.TZ+é-]{0,24}|@[0-9.]{0,24}|[0-9.]{0,24} ?[smhdw] ago"
        ) {
            if let Ok(ms) = parse(&text) {
                prop_assert!(ms <= NOW_MS + CLOCK_SLACK_MS);
            }
        }
    }
}
