//! The commands `events` and `hooks`.

use super::args::{EventsArgs, Flags, HooksArgs};
use super::error::CliError;

/// Runs `events`.
pub fn events(_flags: &Flags, _args: &EventsArgs) -> Result<(), CliError> {
    Err(CliError::usage("events is not available yet", "", ""))
}

/// Runs `hooks`.
pub fn hooks(_flags: &Flags, _args: &HooksArgs) -> Result<(), CliError> {
    Err(CliError::usage("hooks is not available yet", "", ""))
}
