//! The arguments of `kith folder`.

pub mod everyday;
pub mod replicas;

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};
use kith_api::folders::LOG_LIMIT_MAX;
use kith_text::amount;

use self::replicas::{RecoverArgs, RejoinArgs, ReplicaArgs, ReplicaPolicy, VerifyArgs};
use crate::cli::base::{flags, timeout};

/// What to do with a folder.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum FolderCommand {
    /// List synced folders and offers
    #[command(visible_alias = "status")]
    List {
        /// Show one folder in detail, by name or path
        #[arg(value_name = "NAME")]
        name: Option<String>,
        /// Output options.
        #[command(flatten)]
        show: flags::ShowLive,
    },
    /// List or search the files of a folder, also those that only other devices have
    Ls(ListArgs),
    /// Print a file, from this device or from another one that has it
    Cat {
        /// A file in a folder; it need not be on this device
        path: PathBuf,
        /// Print this version, as numbered by folder versions
        #[arg(long, value_name = "N")]
        version: Option<u32>,
        /// Print it as it was at this time, such as "2h ago", yesterday or "2026-12-24 14:30"
        #[arg(long, value_name = "TIME", conflicts_with = "version")]
        at: Option<String>,
    },
    /// Start syncing an existing directory
    Add {
        /// The directory
        dir: PathBuf,
        /// Options of the new folder.
        #[command(flatten)]
        mode: FolderMode,
    },
    /// Join a folder with its ticket
    Join {
        /// The folder's ticket
        ticket: String,
        /// The local directory; created if missing
        dir: PathBuf,
        /// Allow DIR to have files already; they are sent to all members
        #[arg(long)]
        merge: bool,
        /// Let a device in the ticket read this folder although it is an encrypted replica of
        /// another
        #[arg(long)]
        plain: bool,
        /// Options of the new folder.
        #[command(flatten)]
        mode: FolderMode,
    },
    /// Print a folder's ticket, with which any device of the network can join it
    Ticket {
        /// The folder's name or directory
        folder: String,
        /// Print a read-only ticket
        #[arg(long)]
        read_only: bool,
    },
    /// Offer a folder to other devices, or change their access
    Share {
        /// The folder and the machines.
        #[command(flatten)]
        args: ShareArgs,
        /// Let them receive changes but not make any
        #[arg(long)]
        read_only: bool,
        /// Make the device an encrypted replica: a backup that syncs, and cannot read the folder (unaudited)
        #[arg(long, conflicts_with = "read_only")]
        encrypted: bool,
        /// Let a device read this folder although it is an encrypted replica of another
        #[arg(long, conflicts_with = "encrypted")]
        plain: bool,
    },
    /// Withdraw an offer, or exclude a device from a folder; its copy of the files stays
    Unshare(ShareArgs),
    /// List the devices that have a folder, are offered it, or are excluded
    Members(OneFolder),
    /// Join a folder that another device offers
    Accept(AcceptArgs),
    /// Decline an offered folder; it can be offered again
    Decline {
        /// The offer's name or id
        #[arg(value_name = "NAME")]
        offer: String,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Stop syncing a folder; its files stay
    #[command(visible_alias = "remove", alias = "rm")]
    Leave {
        /// The folder's name or directory
        folder: String,
        /// Only say what the other devices and the backups would lose
        #[arg(long)]
        dry_run: bool,
    },
    /// Search for present and deleted files by name, in the histories and backups too
    Find {
        /// Parts of the name, or a pattern such as '*.odt'
        text: String,
        /// Search only this folder or directory [default: all folders]
        path: Option<PathBuf>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List the versions of a file, or of the files below a directory
    Versions {
        /// The file or directory; it may have been deleted
        path: PathBuf,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Restore a file, a directory or a whole folder from the history of all devices
    Restore(RestoreArgs),
    /// List who changed what, newest first
    Log {
        /// A folder, or a path in it [default: all folders]
        #[arg(value_name = "NAME|PATH")]
        folder: Option<String>,
        /// Maximum number of changes
        #[arg(long, value_name = "N", default_value_t = 50,
            value_parser = clap::value_parser!(u32).range(1..=LOG_LIMIT_MAX as i64))]
        limit: u32,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// List the files that were changed on two devices at once
    Conflicts {
        /// The folder's name or directory [default: all folders]
        #[arg(value_name = "NAME")]
        folder: Option<String>,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Show the two sides of a conflict, keep one, or merge them
    Resolve(ResolveArgs),
    /// Scan, then wait until the changes are on the other devices' disks
    Wait(WaitArgs),
    /// Pause syncing, also across restarts
    Pause(OneFolder),
    /// Resume a paused folder
    Resume(OneFolder),
    /// Scan a folder now
    Rescan {
        /// The folder.
        #[command(flatten)]
        one: OneFolder,
        /// Hash every file, even if its size and times are unchanged, to find and repair damage
        #[arg(long)]
        verify: bool,
    },
    /// Apply held changes, including deletions, on all devices
    Confirm(OneFolder),
    /// Discard held or receive-only changes, and fetch the other devices' files
    Revert {
        /// The folder.
        #[command(flatten)]
        one: OneFolder,
        /// Only list what would be discarded
        #[arg(long)]
        dry_run: bool,
        /// Do not ask before edits are discarded
        #[arg(long)]
        yes: bool,
    },
    /// Dismiss the alerts about mass changes, changes of removed devices and repaired files
    Dismiss(OneFolder),
    /// Move a folder's directory, or record that it has been moved
    Move {
        /// The folder.
        #[command(flatten)]
        one: OneFolder,
        /// The new directory
        dir: PathBuf,
    },
    /// Stop syncing paths on this device; their local files stay, unless --free is given
    Exclude {
        /// The paths.
        #[command(flatten)]
        paths: SomePaths,
        /// Also remove the local files that another device has. To free space, prefer folder free
        #[arg(long)]
        free: bool,
    },
    /// Sync paths that are excluded, withheld or on demand
    Include(SomePaths),
    /// Return paths, or a folder, to on demand: remove the local files that another device has
    Free(SomePaths),
    /// Say why a path is synced or is not, and what to do
    Why(SomePaths),
    /// Delete stored versions from this device's history; this cannot be undone
    Purge {
        /// On an encrypted replica: delete the replaced versions that arrived after this time
        #[arg(long, value_name = "TIME")]
        since: Option<String>,
        /// A folder, or a path in it
        #[arg(value_name = "NAME|PATH")]
        folder: String,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Check a folder's encrypted replicas, and repair them
    Verify(VerifyArgs),
    /// Encrypt new data on a folder's replicas with a new key
    Rekey {
        /// The replicas.
        #[command(flatten)]
        replicas: ReplicaArgs,
        /// Also make a new recovery code, even if no removed device has made the old one
        #[arg(long)]
        new_code: bool,
    },
    /// Rebuild a folder from an encrypted replica; reads the recovery code from standard input
    Recover(RecoverArgs),
    /// Go on with a replica after a recovery; reads the recovery code from standard input
    Rejoin(RejoinArgs),
    /// Change the options of a folder, or print them
    Set {
        /// The folder.
        #[command(flatten)]
        one: OneFolder,
        /// The options to change.
        #[command(flatten)]
        options: FolderOptions,
    },
}

/// The options of `folder set`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Args)]
pub struct FolderOptions {
    /// Whether mass deletions and rewrites wait for confirmation
    #[arg(long, value_name = "BOOL")]
    pub confirm_deletes: Option<bool>,
    /// Size cap of the history, such as 5GiB; 0 selects the default, a tenth of the disk
    #[arg(long, value_name = "SIZE", value_parser = amount::limit_bytes)]
    pub history_max: Option<u64>,
    /// Whether .gitignore files apply too, on all devices
    #[arg(long, value_name = "BOOL")]
    pub gitignore: Option<bool>,
    /// Whether to ignore .DS_Store, Thumbs.db, the lock files of editors and similar files
    #[arg(long, value_name = "BOOL")]
    pub ignore_litter: Option<bool>,
    /// Whether to leave out ~/.cache and directories with a CACHEDIR.TAG
    #[arg(long, value_name = "BOOL")]
    pub exclude_caches: Option<bool>,
    /// The options of an encrypted replica.
    #[command(flatten)]
    pub policy: ReplicaPolicy,
    /// Let a shorter --keep delete old versions at once, and not after a day
    #[arg(long, requires = "keep_s")]
    pub now: bool,
}

/// Options of `folder add` and `folder join`.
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
    #[arg(long, conflicts_with_all = ["offer", "keep_s", "max_bytes"])]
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
    /// Do not publish changes made here
    #[arg(long)]
    pub receive_only: bool,
    /// Also ignore what .gitignore files name, on all devices
    #[arg(long)]
    pub gitignore: bool,
    /// Download nothing until it is included; files that are saved here are synced
    #[arg(long)]
    pub on_demand: bool,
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
