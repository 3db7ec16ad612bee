//! The arguments of the commands for encrypted replicas.

use std::path::PathBuf;

use clap::{Args, ValueEnum};

use super::folders::{OneFolder, size_or_zero};
use crate::text::amount;

/// The policy of a replica on this device.
#[derive(Args, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaPolicy {
    /// For an encrypted replica: how long old versions stay, such as 30d; at first 90d
    #[arg(long = "keep", value_name = "DURATION", value_parser = keep)]
    pub keep_s: Option<u32>,
    /// For an encrypted replica: its quota, such as 200GiB, or 0 for none
    #[arg(long = "max", value_name = "SIZE", value_parser = size_or_zero)]
    pub max_bytes: Option<u64>,
}

/// The replicas of a folder that a command acts on.
#[derive(Args, Clone, Debug, PartialEq, Eq)]
pub struct ReplicaArgs {
    /// The folder.
    #[command(flatten)]
    pub one: OneFolder,
    /// Only this encrypted replica [default: all]
    #[arg(long, value_name = "WHO")]
    pub on: Option<String>,
}

/// The arguments of `folder verify`.
#[derive(Args, Clone, Debug, PartialEq, Eq)]
pub struct VerifyArgs {
    /// The replicas.
    #[command(flatten)]
    pub replicas: ReplicaArgs,
    /// Download and decrypt all current files, not only a sample
    #[arg(long)]
    pub all: bool,
    /// Instead, decide about the changes of removed devices that only the replica has
    #[arg(long, value_name = "CHOICE", conflicts_with = "all")]
    pub removed: Option<RemovedChanges>,
}

/// What becomes of the changes of removed devices.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum RemovedChanges {
    /// Apply them on all devices
    Keep,
    /// Move them to the replica's history
    Discard,
}

/// The arguments of `folder recover`.
#[derive(Args, Clone, Debug, PartialEq, Eq)]
pub struct RecoverArgs {
    /// The replica's directory or a copy of it, the name of its device, or its HOST:PORT
    pub source: PathBuf,
    /// A new or empty directory for the files
    pub dir: PathBuf,
    /// Recover the state at this time: "2h ago", yesterday, "2026-12-24 14:30", RFC 3339, or @UNIXSECONDS
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    /// Only check the recovery code, and count the files
    #[arg(long)]
    pub dry_run: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// A unit is required, because a number that is meant as days would delete the history within seconds.
fn keep(text: &str) -> Result<u32, String> {
    if text.trim().parse::<f64>().is_ok() {
        return Err("add a unit, as in 90d".into());
    }
    let seconds = amount::seconds(text).map_err(|error| error.to_string())?;
    u32::try_from(seconds as u64).map_err(|_| "that is more than 136 years".into())
}
