//! The arguments of `doctor`.

use std::path::PathBuf;

use clap::Args;

/// The arguments of `doctor`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args)]
pub struct DoctorArgs {
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Write a diagnostic bundle for a bug report, without keys, tokens, secrets or messages
    #[arg(long, value_name = "FILE")]
    pub bundle: Option<PathBuf>,
    /// Include the names of shared files in the bundle
    #[arg(long, requires = "bundle")]
    pub with_names: bool,
    /// Instead, try kith on the disk of this directory, with two throwaway nodes [default: the current directory]
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = ".", conflicts_with = "bundle")]
    pub self_test: Option<PathBuf>,
}

pub const DOCTOR: &str = "\
Works with or without a running daemon, and changes none of your files. The exit status is 1 if a check fails.

Examples:
  kith doctor
  kith doctor --self-test ~/notes
  kith doctor --bundle report.json";
