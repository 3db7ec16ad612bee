//! The arguments of the commands for encrypted replicas.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use kith_text::amount;

use super::OneFolder;

/// The policy of a replica on this device.
#[derive(Args, Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ReplicaPolicy {
    /// For an encrypted replica: how long old versions stay, such as 30d, 6months or 1y; at first 90d
    #[arg(long = "keep", value_name = "DURATION", value_parser = amount::history_seconds)]
    pub keep_s: Option<u32>,
    /// For an encrypted replica: its quota, such as 200GiB, or 0 for none
    #[arg(long = "max", value_name = "SIZE", value_parser = amount::limit_bytes)]
    pub max_bytes: Option<u64>,
}

/// The replicas of a folder that a command acts on.
#[derive(Args, Clone, Debug, PartialEq, Eq)]
pub struct ReplicaArgs {
    /// The folder.
    #[command(flatten)]
    pub one: OneFolder,
    /// Only this device or disk [default: all]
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
    /// Go on without what cannot be repaired, after showing what that is
    #[arg(long, conflicts_with_all = ["removed", "json"])]
    pub give_up: bool,
    /// Do not ask for confirmation
    #[arg(long)]
    pub yes: bool,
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
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoverArgs {
    /// The backup's directory or a copy of it, the name of its device, or its HOST:PORT
    pub source: PathBuf,
    /// A new or empty directory for the files, or that of an unfinished recovery
    #[arg(required_unless_present_any = ["list", "changes", "dry_run"])]
    pub dir: Option<PathBuf>,
    /// Recover the state at this time: "2h ago", yesterday, "2026-12-24 14:30", RFC 3339, or @UNIXSECONDS
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    /// Recover the state after this change, as --changes numbers it
    #[arg(long, value_name = "NUMBER", conflicts_with = "at")]
    pub change: Option<u64>,
    /// Only this file or directory, relative to the folder; can be repeated
    #[arg(long = "path", value_name = "PATH")]
    pub paths: Vec<PathBuf>,
    /// Only list the files
    #[arg(long, conflicts_with_all = ["dir", "dry_run"])]
    pub list: bool,
    /// Only list when files have changed
    #[arg(long, conflicts_with_all = ["dir", "dry_run", "list", "at", "change"])]
    pub changes: bool,
    /// Recover this folder, if the disk or the recovery codes have several
    #[arg(long, value_name = "NAME")]
    pub folder: Option<String>,
    /// Only check the recovery code, and count the files
    #[arg(long)]
    pub dry_run: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `folder rejoin`.
#[derive(Args, Clone, Debug, PartialEq, Eq)]
pub struct RejoinArgs {
    /// The replica's device, which must be in this network
    pub replica: String,
    /// The recovered directory
    pub dir: PathBuf,
    /// Read the keys from this HOST:PORT or copy of the replica's directory, if the device cannot be dialed
    #[arg(long, value_name = "SOURCE")]
    pub from: Option<PathBuf>,
    /// Of several recovery codes, use only those that were printed for this folder
    #[arg(long, value_name = "NAME")]
    pub folder: Option<String>,
}
