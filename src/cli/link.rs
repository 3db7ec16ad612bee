//! The commands `share --link` and `receive --link`.

use std::path::{Path, PathBuf};

use super::args::LinkArgs;
use super::error::CliError;

/// Runs `share --link`.
pub fn share(_paths: &[PathBuf], _args: &LinkArgs, _json: bool) -> Result<(), CliError> {
    Err(CliError::usage("links are not available yet", "", ""))
}

/// Runs `receive --link`.
pub fn receive(_out: Option<&Path>, _args: &LinkArgs) -> Result<(), CliError> {
    Err(CliError::usage("links are not available yet", "", ""))
}
