//! The arguments of `kith folder`.

use std::path::PathBuf;

use clap::{Args, Subcommand, ValueEnum};

use crate::api::folders::{LOG_LIMIT_MAX, WAIT_TIMEOUT_MS_MAX};
use crate::text::amount::{self, AmountError};

/// What to do with a folder.
#[derive(Clone, Debug, PartialEq, Eq, Subcommand)]
pub enum FolderVerb {
    /// List synced folders and offers
    List {
        /// Output options.
        #[command(flatten)]
        show: super::ShowLive,
    },
    /// Start syncing an existing directory, and print a ticket for other machines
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
        /// Options of the new folder.
        #[command(flatten)]
        mode: FolderMode,
    },
    /// Print a folder's ticket
    Ticket {
        /// The folder's name or directory
        folder: String,
        /// Print a read-only ticket
        #[arg(long)]
        read_only: bool,
    },
    /// Offer a folder to other machines, or change their access
    Share {
        /// The folder and the machines.
        #[command(flatten)]
        args: ShareArgs,
        /// Let them receive changes but not make any
        #[arg(long)]
        read_only: bool,
    },
    /// Withdraw an offer, or exclude a machine from a folder; its copy of the files stays
    Unshare(ShareArgs),
    /// List a folder's members, pending offers and excluded machines
    Members(OneFolder),
    /// Join a folder that another machine offers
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
    Leave {
        /// The folder's name or directory
        folder: String,
    },
    /// List the versions of a file, or of the files below a directory
    Versions {
        /// The file or directory; it may have been deleted
        path: PathBuf,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Restore a file, a directory or a whole folder from the history of all members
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
    /// Scan, then wait until the changes are on the other members' disks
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
    /// Apply held changes, including deletions, on all members
    Confirm(OneFolder),
    /// Discard held or receive-only changes, and fetch the members' files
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
    /// Stop syncing a path on this machine; its local files stay
    Exclude(OnePath),
    /// Sync an excluded or withheld path again
    Include(OnePath),
    /// Delete stored versions from this machine's history; this cannot be undone
    Purge {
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
    #[arg(long, value_name = "SIZE", value_parser = history_max)]
    pub history_max: Option<u64>,
    /// Whether .gitignore files apply, too
    #[arg(long, value_name = "BOOL")]
    pub gitignore: Option<bool>,
    /// Whether to ignore .DS_Store, Thumbs.db, the lock files of editors and similar files
    #[arg(long, value_name = "BOOL")]
    pub ignore_litter: Option<bool>,
}

/// Options of `folder add` and `folder join`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Args)]
pub struct FolderMode {
    /// Do not publish changes made here
    #[arg(long)]
    pub receive_only: bool,
    /// Hold mass deletions and rewrites until they are confirmed
    #[arg(long)]
    pub confirm_deletes: bool,
    /// Also ignore what .gitignore files name
    #[arg(long)]
    pub gitignore: bool,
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

/// The arguments of a command that acts on a path in a folder.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct OnePath {
    /// A file or directory in a folder
    pub path: PathBuf,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `folder share` and `folder unshare`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct ShareArgs {
    /// The folder's name or directory
    #[arg(value_name = "NAME", required_unless_present = "all")]
    pub folder: Option<String>,
    /// All folders of this node
    #[arg(long, conflicts_with = "folder")]
    pub all: bool,
    /// Print JSON (with --all: one object for each folder)
    #[arg(long)]
    pub json: bool,
    /// The machine, by name or id; may be repeated
    #[arg(long, value_name = "WHO", required = true)]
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
    #[arg(long, conflicts_with = "offer")]
    pub all: bool,
    /// Allow a non-empty directory; its files are sent to all members
    #[arg(long, requires = "dir")]
    pub merge: bool,
    /// Do not publish changes made here
    #[arg(long)]
    pub receive_only: bool,
    /// Also ignore what .gitignore files name
    #[arg(long)]
    pub gitignore: bool,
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
    /// Restore this version of a file, as numbered by folder versions
    #[arg(long, value_name = "N", conflicts_with = "at")]
    pub version: Option<u32>,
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
    /// A conflict copy, or the file that it belongs to
    pub path: PathBuf,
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
}

/// The arguments of `folder wait`.
#[derive(Clone, Debug, PartialEq, Eq, Args)]
pub struct WaitArgs {
    /// The folder's name or directory [default: all folders]
    #[arg(value_name = "NAME")]
    pub folder: Option<String>,
    /// Wait only for this member; may be repeated [default: all members]
    #[arg(long = "for", value_name = "WHO")]
    pub members: Vec<String>,
    /// Give up after this time, with exit status 4: seconds, or a duration such as 10m
    #[arg(long = "timeout", value_name = "TIME", default_value = "5m", value_parser = timeout_ms)]
    pub timeout_ms: u64,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// Why a text is not a timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected seconds, or a duration such as 30s or 10m, above 0 and of at most 7 days")]
struct BadTimeout;

fn timeout_ms(text: &str) -> Result<u64, BadTimeout> {
    let seconds = text.parse().or_else(|_| amount::seconds(text)).map_err(|_| BadTimeout)?;
    let ms = (seconds * 1000.0).round();
    if (1.0..=WAIT_TIMEOUT_MS_MAX as f64).contains(&ms) { Ok(ms as u64) } else { Err(BadTimeout) }
}

fn history_max(text: &str) -> Result<u64, AmountError> {
    if text == "0" { Ok(0) } else { amount::bytes(text) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_seconds_or_a_duration() {
        for (text, ms) in [("30", 30_000), ("0.5", 500), ("10m", 600_000), ("7d", 604_800_000)] {
            assert_eq!(timeout_ms(text), Ok(ms));
        }
        for text in ["", "0", "-1", "8d", "inf", "NaN", "soon"] {
            assert_eq!(timeout_ms(text), Err(BadTimeout), "{text}");
        }
    }

    #[test]
    fn a_history_cap_needs_a_unit_unless_it_is_zero() {
        assert_eq!(history_max("0"), Ok(0));
        assert_eq!(history_max("5GiB"), Ok(5 << 30));
        assert!(history_max("5").is_err());
    }
}
