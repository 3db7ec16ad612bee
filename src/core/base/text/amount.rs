//! Durations, sizes and rates as people write them: `5s`, `1h 30min`, `64 MiB`, `1.5GB`, `10Mbit`.

use super::typed::{is_blank, word};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum AmountError {
    /// The text does not begin with a number, or the number has more than one point.
    #[error("it is not a number")]
    NoNumber,
    /// A comma is ambiguous: it may be a decimal point or separate thousands.
    #[error("numbers cannot contain a comma; write 5.0 or 1000")]
    Comma,
    #[error("the unit is missing; valid units are {0}")]
    NoUnit(&'static str),
    #[error("unknown unit \"{0}\"; valid units are {1}")]
    NotAUnit(String, &'static str),
    /// The unit of a rate, such as `mb`, that some programs read as bits and others as bytes.
    #[error(
        "\"{0}\" could mean bits or bytes; write a unit such as Mbit for bits, or MB for bytes"
    )]
    BitsOrBytes(String),
    #[error("add a unit, as in 90d")]
    BareHistoryTime,
    #[error("m is ambiguous; write mo for months, or min for minutes")]
    MonthsOrMinutes,
    #[error("that is more than 136 years")]
    TooLong,
}

/// The names of a unit, and its value.
type Unit = (&'static [&'static str], f64);

/// A month has 31 days, and a year 365.
const TIMES: [Unit; 8] = [
    (&["ms"], 0.001),
    (&["s", "sec", "secs", "second", "seconds"], 1.0),
    (&["m", "min", "mins", "minute", "minutes"], 60.0),
    (&["h", "hr", "hrs", "hour", "hours"], 3600.0),
    (&["d", "day", "days"], 86_400.0),
    (&["w", "week", "weeks"], 604_800.0),
    (&["mo", "month", "months"], 31.0 * 86_400.0),
    (&["y", "year", "years"], 365.0 * 86_400.0),
];
const TIME_UNITS: &str = "ms, s, m, h, d, w, mo, y";

/// The units of sizes. `M` alone is 1024 x 1024, as in the usual tools on Linux; `MB` is a million.
const SIZES: [Unit; 9] = [
    (&["b", "byte", "bytes"], 1.0),
    (&["k", "ki", "kib"], 1024.0),
    (&["kb"], 1e3),
    (&["m", "mi", "mib"], 1_048_576.0),
    (&["mb"], 1e6),
    (&["g", "gi", "gib"], 1_073_741_824.0),
    (&["gb"], 1e9),
    (&["t", "ti", "tib"], 1_099_511_627_776.0),
    (&["tb"], 1e12),
];
const SIZE_UNITS: &str = "B, KiB, MiB, GiB, TiB, KB, MB, GB, TB";

/// The units of rates in bits, with their values in bytes.
const BITS: [Unit; 4] = [
    (&["bit", "bits", "bps"], 0.125),
    (&["kbit", "kbits", "kbps"], 125.0),
    (&["mbit", "mbits", "mbps"], 125e3),
    (&["gbit", "gbits", "gbps"], 125e6),
];
const RATE_UNITS: &str = "B, KB, MB, GB, KiB, MiB, GiB for bytes, and kbit, Mbit, Gbit for bits";

/// Reads a duration such as `30s`, `10m`, `1.5h`, `1h 30min` or `7d`, and returns its seconds. Each number needs a
/// unit.
pub fn seconds(text: &str) -> Result<f64, AmountError> {
    sum(text, &TIMES, TIME_UNITS)
}

/// Reads how long old versions stay. A misread unit would delete them, so `m` is refused.
pub fn history_seconds(text: &str) -> Result<u32, AmountError> {
    if text.trim().parse::<f64>().is_ok() {
        return Err(AmountError::BareHistoryTime);
    }
    if text.split(|c: char| !c.is_alphabetic()).any(|unit| unit.eq_ignore_ascii_case("m")) {
        return Err(AmountError::MonthsOrMinutes);
    }
    u32::try_from(seconds(text)? as u64).map_err(|_| AmountError::TooLong)
}

/// Reads a size, or 0 without a unit, which means no limit.
pub fn limit_bytes(text: &str) -> Result<u64, AmountError> {
    if text == "0" { Ok(0) } else { bytes(text) }
}

/// Reads a size such as `512B`, `64MiB`, `64 MB` or `1.5GiB`, and returns its bytes, rounded down. Each number needs a
/// unit.
pub fn bytes(text: &str) -> Result<u64, AmountError> {
    // `Mb` usually means a million bits, so it is refused.
    let text = word(text);
    if let Some(unit) = ["Kb", "Mb", "Gb", "Tb"].into_iter().find(|unit| text.ends_with(unit)) {
        return Err(AmountError::NotAUnit(unit.into(), SIZE_UNITS));
    }
    // A number that is too large for `u64` becomes `u64::MAX`, which is above every limit.
    sum(&text, &SIZES, SIZE_UNITS).map(|bytes| bytes as u64)
}

/// Reads a rate such as `2MB`, `2 MiB/s`, `10Mbit` or `10 Mbps`, and returns its bytes per second. Only zero gives 0,
/// because 0 usually means no limit.
pub fn bytes_per_second(text: &str) -> Result<u64, AmountError> {
    let text = word(text);
    let text = text.trim_suffix("/s");
    let rate = sum(text, &[&SIZES[..], &BITS].concat(), RATE_UNITS)?;
    let mut units = text.split(|c: char| !c.is_alphabetic()).filter(|unit| !unit.is_empty());
    match units.find(|unit| !names_bits_or_bytes(unit)) {
        Some(unit) => Err(AmountError::BitsOrBytes(unit.into())),
        None => Ok((rate.round() as u64).max(u64::from(rate > 0.0))),
    }
}

fn names_bits_or_bytes(unit: &str) -> bool {
    let lower = unit.to_lowercase();
    unit.ends_with('B') || unit.ends_with("bps") || lower.contains("bit") || lower.contains("byte")
}

fn sum(text: &str, units: &[Unit], names: &'static str) -> Result<f64, AmountError> {
    let typed = word(text);
    let mut rest = typed.as_str();
    let mut sum = 0.0;
    loop {
        let number = rest.find(|c: char| !c.is_ascii_digit() && c != '.').unwrap_or(rest.len());
        let (number, behind) = rest.split_at(number);
        if behind.starts_with(',') {
            return Err(AmountError::Comma);
        }
        let number: f64 = number.parse().map_err(|_| AmountError::NoNumber)?;
        let behind = behind.trim_start_matches(is_blank);
        let unit = behind.find(|c: char| !c.is_alphabetic()).unwrap_or(behind.len());
        let (unit, behind) = behind.split_at(unit);
        if unit.is_empty() {
            return Err(AmountError::NoUnit(names));
        }
        let lower = unit.to_lowercase();
        let Some((_, one)) = units.iter().find(|(spelled, _)| spelled.contains(&lower.as_str()))
        else {
            return Err(AmountError::NotAUnit(unit.into(), names));
        };
        sum += number * one;
        rest = behind.trim_start_matches(is_blank);
        if rest.is_empty() {
            return Ok(sum);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn times_are_read_with_their_units() {
        for (text, expected) in [
            ("5s", 5.0),
            ("250ms", 0.25),
            ("10m", 600.0),
            ("1.5h", 5400.0),
            ("7d", 604_800.0),
            ("7 days", 604_800.0),
            ("1h 30min", 5400.0),
            ("1h30m", 5400.0),
            (" \"5S\",", 5.0),
        ] {
            assert_eq!(seconds(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn sizes_are_read_with_their_units() {
        for (text, expected) in [
            ("512B", 512),
            ("64MiB", 64 << 20),
            ("64 MB", 64_000_000),
            ("64M", 64 << 20),
            ("1.5GiB", 3 << 29),
            ("1 tib", 1 << 40),
            ("0.5 B", 0),
        ] {
            assert_eq!(bytes(text), Ok(expected), "{text}");
        }
    }

    #[test]
    fn a_rate_must_say_whether_it_counts_bits_or_bytes() {
        for (text, expected) in [
            ("2MB", 2_000_000),
            ("2 MiB/s", 2 << 20),
            ("10Mbit", 1_250_000),
            ("10 MBit/s", 1_250_000),
            ("800kbps", 100_000),
            ("1bit", 1),
            ("0Mbit", 0),
        ] {
            assert_eq!(bytes_per_second(text), Ok(expected), "{text}");
        }
        for unit in ["M", "mb", "Mb", "Mib", "b", "MBps", "KBPS"] {
            let read = bytes_per_second(&format!("10{unit}"));
            assert_eq!(read, Err(AmountError::BitsOrBytes(unit.into())));
        }
        assert!(bytes("10Mbit").is_err(), "a size has no bits");
    }

    #[test]
    fn every_duration_takes_months_and_years() {
        assert_eq!(seconds("1y 2 months"), Ok(427.0 * 86_400.0));
    }

    #[test]
    fn what_is_no_amount_says_why() {
        for (text, why) in [
            ("", "it is not a number"),
            ("s", "it is not a number"),
            ("-1s", "it is not a number"),
            ("1.2.3s", "it is not a number"),
            ("5", "the unit is missing; valid units are ms, s, m, h, d, w, mo, y"),
            ("5,0", "numbers cannot contain a comma; write 5.0 or 1000"),
            ("1h 30", "the unit is missing; valid units are ms, s, m, h, d, w, mo, y"),
            ("5x", "unknown unit \"x\"; valid units are ms, s, m, h, d, w, mo, y"),
        ] {
            assert_eq!(seconds(text).expect_err(text).to_string(), why, "{text}");
        }
        let bits = bytes("100Mb").expect_err("bits").to_string();
        assert!(bits.starts_with("unknown unit \"Mb\"; valid units are B, KiB"), "{bits}");
    }

    proptest! {
        #[test]
        fn no_text_makes_it_panic(text in "[0-9.]{0,4} ?\\PC{0,3}[0-9a-zA-Z ]{0,6}") {
            let _ = (seconds(&text), bytes(&text), bytes_per_second(&text));
        }

        #[test]
        fn whole_numbers_are_exact(number in 0..1_000_000_u32) {
            prop_assert_eq!(seconds(&format!("{number}s")), Ok(f64::from(number)));
            prop_assert_eq!(bytes(&format!("{number} KiB")), Ok(u64::from(number) * 1024));
            prop_assert_eq!(bytes_per_second(&format!("{number}kbit")), Ok(u64::from(number) * 125));
        }
    }
}
