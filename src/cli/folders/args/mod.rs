//! The arguments of `kith folder`.

pub mod everyday;
pub mod replicas;
pub mod switches;

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use kith_text::amount;

use self::replicas::ReplicaPolicy;
use self::switches::SwitchFlags;
use crate::cli::base::{flags, timeout};

/// The options of `folder set`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct FolderOptions {
    /// The options that are on or off.
    #[command(flatten)]
    pub switches: SwitchFlags,
    /// Size cap of the history, such as 5GiB; 0 selects the default, a tenth of the disk
    #[arg(long, value_name = "SIZE", value_parser = amount::limit_bytes)]
    pub history_max: Option<u64>,
    /// The options of an encrypted replica.
    #[command(flatten)]
    pub policy: ReplicaPolicy,
    /// Let a shorter --keep delete old versions at once, and not after a day
    #[arg(long, requires = "keep_s")]
    pub now: bool,
}

/// The options of a new folder.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct FolderMode {
    /// Do not publish changes made here
    #[arg(long)]
    pub receive_only: bool,
    /// Hold mass deletions and rewrites until they are confirmed
    #[arg(long)]
    pub confirm_deletes: bool,
    /// Also ignore what .gitignore files name, on all devices
    #[arg(long)]
    pub gitignore: bool,
    /// Download nothing until it is included; files that are saved here are synced
    #[arg(long)]
    pub on_demand: bool,
}

/// The arguments of a command that acts on a folder.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct OneFolder {
    /// The folder's name or directory
    #[arg(value_name = "NAME")]
    pub folder: String,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of a command that acts on paths in folders.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct SomePaths {
    /// Files or directories in a folder, or quoted patterns
    #[arg(value_name = "PATH", required = true)]
    pub paths: Vec<PathBuf>,
    /// Print JSON (one object for each path)
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `folder ls`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ListArgs {
    /// A path in a folder, or in an offer: NAME/DIR. A folder's name alone shows its status
    pub path: Option<String>,
    /// List the files and directories at any depth whose paths have these words, or match '*.mp4'
    #[arg(long, value_name = "TEXT", requires = "path", conflicts_with = "watch")]
    pub find: Option<String>,
    /// The order of the files
    #[arg(long, value_name = "ORDER", requires = "path", conflicts_with = "watch")]
    pub sort: Option<ListOrder>,
    /// Output options.
    #[command(flatten)]
    pub show: flags::ShowLive,
}

/// The order of the files in `folder ls`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, serde::Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ListOrder {
    /// By name
    Name,
    /// The largest first
    Largest,
    /// The newest first
    Newest,
}

/// The arguments of `folder share` and `folder unshare`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ShareArgs {
    /// The folder's name or directory
    #[arg(value_name = "NAME", required_unless_present = "all")]
    pub folder: Option<String>,
    /// All folders of this device
    #[arg(long, conflicts_with = "folder")]
    pub all: bool,
    /// Print JSON (with --all: one object for each folder)
    #[arg(long)]
    pub json: bool,
    /// The device, or several: desk,nas
    #[arg(long, aliases = ["to", "for"], value_name = "WHO", value_delimiter = ',', required = true)]
    pub with: Vec<String>,
}

/// The arguments of `folder accept`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct AcceptArgs {
    /// The offer's name or id
    #[arg(value_name = "NAME", required_unless_present = "all")]
    pub offer: Option<String>,
    /// The local directory [default: a new one in the current directory]
    pub dir: Option<PathBuf>,
    /// Accept all offers, each into a new directory in the current directory
    #[arg(long, conflicts_with_all = ["offer", "keep_s", "max_bytes", "confirm_deletes"])]
    pub all: bool,
    /// Allow a non-empty directory; its files are sent to all devices that have the folder
    #[arg(long, requires = "dir")]
    pub merge: bool,
    /// Let the sender read this folder although it is an encrypted replica of another
    #[arg(long, conflicts_with = "all")]
    pub plain: bool,
    /// The options of an encrypted replica.
    #[command(flatten)]
    pub policy: ReplicaPolicy,
    /// Options of the new folder.
    #[command(flatten)]
    pub mode: FolderMode,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `folder restore`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct RestoreArgs {
    /// A file gets its previous version; a directory gets its deleted files back
    #[arg(required_unless_present = "removed")]
    pub path: Option<PathBuf>,
    /// Undo what removed devices changed after their removal; without PATH, in all folders
    #[arg(long, conflicts_with_all = ["version", "at"])]
    pub removed: bool,
    /// Get the files of the folder at PATH that only a read-only copy still has
    #[arg(long, conflicts_with_all = ["removed", "version", "at", "to", "dry_run"])]
    pub from_read_only: bool,
    /// Restore this version of a file, as numbered by folder versions
    #[arg(long, value_name = "N", conflicts_with = "at")]
    pub version: Option<u32>,
    /// Restore the version with this id of folder versions --json; unlike a number, it never shifts
    #[arg(long, value_name = "ID", conflicts_with_all = ["version", "at", "removed", "from_read_only"])]
    pub id: Option<String>,
    /// Restore the state at this time: "2h ago", yesterday, "2026-12-24 14:30", RFC 3339, or @UNIXSECONDS
    #[arg(long, value_name = "TIME")]
    pub at: Option<String>,
    /// Restore into this directory and leave the folder unchanged
    #[arg(long, value_name = "DIR", requires = "path")]
    pub to: Option<PathBuf>,
    /// Only show what would be restored
    #[arg(long)]
    pub dry_run: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `folder resolve`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ResolveArgs {
    /// Conflict copies, the files that they belong to, or directories with conflicts
    #[arg(value_name = "PATH", required = true)]
    pub paths: Vec<PathBuf>,
    /// Keep this side; the other one goes to the history
    #[arg(long, value_name = "SIDE", group = "how")]
    pub keep: Option<ConflictSide>,
    /// Merge the changes of both texts, unless they overlap
    #[arg(long, group = "how")]
    pub merge: bool,
    /// Refuse if a file has changed since the comparison that printed this value
    #[arg(long, value_name = "STATE", requires = "how")]
    pub if_unchanged: Option<String>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// A side of a conflict.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ConflictSide {
    /// The file under its own name
    Current,
    /// The conflict copy
    Copy,
    /// A merge that also keeps the lines that both sides added at the same place
    Both,
}

/// The arguments of `folder wait`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct WaitArgs {
    /// The folder's name or directory [default: all folders]
    #[arg(value_name = "NAME")]
    pub folder: Option<String>,
    /// Wait only for these devices: desk,nas [default: all that have the folder]
    #[arg(long = "for", aliases = ["to", "with"], value_name = "WHO", value_delimiter = ',')]
    pub members: Vec<String>,
    /// Give up after this time, with exit status 4: seconds, or a duration such as 10m
    #[arg(long = "timeout", value_name = "DURATION", default_value = "5m",
        value_parser = timeout::of_folder_wait)]
    pub timeout_ms: u64,
    /// Succeed although files are only on this device, such as unreadable, excluded or private ones
    #[arg(long)]
    pub allow_only_here: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

pub const FOLDER: &str = "\
If a file was changed on two devices, one version wins, and the other is kept next to it as NAME.conflict-WHO-WHEN.
Replaced and deleted files go to the history. Files that match .kithignore (.gitignore syntax) are not synced.

Examples:
  kith folder add ~/notes
  kith folder share notes --with desk,nas
  kith folder accept notes ~/notes
  kith folder ls ~/photos --find tram
  kith folder share notes --with vps --encrypted
  kith folder resolve ~/notes/todo.txt --keep copy
  kith folder resolve ~/notes --keep current
  kith folder restore ~/notes --at '2h ago' --dry-run";
