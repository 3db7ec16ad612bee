//! The time zone in which commands read and print times.

use std::io::IsTerminal;
use std::sync::Once;

use jiff::Timestamp;
use jiff::tz::TimeZone;
use kith_api::times::{TIME_FORMS, parse_time};

use super::error::CliError;
use super::output::print_note;

/// The zone of the system, or else UTC. That is no error, because containers often have no zone.
pub fn local_zone() -> TimeZone {
    static NOTE: Once = Once::new();
    let zone = TimeZone::system();
    if zone.is_unknown() && std::io::stderr().is_terminal() {
        NOTE.call_once(|| {
            print_note(
                "times are in UTC, because the local time zone is unknown; set TZ to change that",
            )
        });
    }
    zone
}

/// Reads a time in the user's zone, which need not be the daemon's.
pub fn time_ms(text: &str) -> Result<u64, CliError> {
    parse_time(text, Timestamp::now(), &local_zone()).map_err(|error| {
        CliError::usage(&format!("invalid time: {text}"), &error.to_string(), TIME_FORMS)
    })
}
