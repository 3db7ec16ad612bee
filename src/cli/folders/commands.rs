//! The commands of `kith folder`: each has a group in the help, its arguments, and the function
//! that performs it.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use kith_api::folders::{Folder, FolderAccess, LOG_LIMIT_MAX, ReplicaAction};
use kith_api::op;

use super::args::replicas::{RecoverArgs, RejoinArgs, ReplicaArgs, VerifyArgs};
use super::args::{
    AcceptArgs, FolderMode, FolderOptions, ListArgs, OneFolder, ResolveArgs, RestoreArgs,
    ShareArgs, SomePaths, WaitArgs,
};
use super::{
    browsing, conflicts, control, history, list, membership, naming, recover, replicas, selection,
    sharing, wait, why,
};
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::{self, Flags, Group};
use crate::cli::base::reconnect::check_members;
use crate::cli::base::terminal_style::TerminalStyle;

pub const FOLDER: [Group; 7] = [
    ("Sync", "add share accept list wait why leave"),
    ("Keep only a part here", "ls cat include free exclude"),
    ("Conflicts and history", "conflicts resolve log find versions restore purge"),
    ("Access", "members unshare decline ticket join"),
    ("Held changes and alerts", "confirm revert dismiss"),
    ("Encrypted replicas", "verify rekey recover rejoin"),
    ("Control", "pause resume rescan move set"),
];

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
    Confirm {
        /// The folder.
        #[command(flatten)]
        one: OneFolder,
        /// Only say what the other devices would get and lose
        #[arg(long)]
        dry_run: bool,
        /// Do not ask for confirmation
        #[arg(long)]
        yes: bool,
    },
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
    /// Sync paths that are excluded, private or on demand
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
        /// Only say what would be deleted
        #[arg(long, conflicts_with = "since")]
        dry_run: bool,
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

pub fn perform(
    flags: &Flags,
    command: &FolderCommand,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let client = || daemon::find(flags).map(Client::to);
    // These commands ask each member only once.
    let asking = |path: Option<&Path>, which: fn(&Folder) -> bool| {
        let client = client()?;
        let all = client.call(&op::folders())?;
        let named = path.and_then(|path| naming::folder_of(&all, path));
        let folders = named.map_or(&all.folders[..], std::slice::from_ref);
        check_members(&client, folders.iter().filter(|one| which(one)));
        Ok::<_, CliError>(client)
    };
    let is_partial = |folder: &Folder| {
        folder.on_demand || !folder.freed.is_empty() || !folder.excluded.is_empty()
    };
    match command {
        FolderCommand::List { name, show } => {
            list::folders(&client()?, name.as_deref(), *show, style)
        }
        FolderCommand::Ls(args) => {
            browsing::ls(&asking(args.path.as_ref().map(Path::new), is_partial)?, args, style)
        }
        FolderCommand::Cat { path, version, at } => {
            browsing::cat(&asking(Some(path), is_partial)?, path, *version, at.as_deref())
        }
        FolderCommand::Find { text, path, json } => {
            history::find(&asking(path.as_deref(), |_| true)?, text, path.as_deref(), *json)
        }
        FolderCommand::Add { dir, mode } => membership::add(&client()?, dir, *mode),
        FolderCommand::Join { ticket, dir, merge, plain, mode } => {
            membership::join(&client()?, ticket, dir, *mode, *merge, *plain)
        }
        FolderCommand::Ticket { folder, read_only } => {
            membership::ticket(&client()?, folder, *read_only)
        }
        FolderCommand::Share { args, encrypted: true, .. } => {
            sharing::share(&client()?, args, FolderAccess::Encrypted, false)
        }
        FolderCommand::Share { args, read_only, plain, .. } => {
            sharing::share(&client()?, args, FolderAccess::of(!read_only), *plain)
        }
        FolderCommand::Unshare(args) => sharing::unshare(&client()?, args),
        FolderCommand::Members(one) => sharing::members(&client()?, one, style),
        FolderCommand::Accept(args) => sharing::accept(&client()?, args),
        FolderCommand::Decline { offer, json } => sharing::decline(&client()?, offer, *json),
        FolderCommand::Leave { folder, dry_run } => membership::leave(&client()?, folder, *dry_run),
        FolderCommand::Versions { path, json } => {
            history::versions(&asking(Some(path), |_| true)?, path, *json, style)
        }
        FolderCommand::Restore(args) => {
            history::restore(&asking(args.path.as_deref(), |_| true)?, args, false)
        }
        FolderCommand::Log { folder, limit, json } => {
            history::log(&client()?, folder.as_deref(), *limit, *json, style)
        }
        FolderCommand::Conflicts { folder, json } => {
            conflicts::conflicts(&client()?, folder.as_deref(), *json, style)
        }
        FolderCommand::Resolve(args) => conflicts::resolve(&client()?, args),
        FolderCommand::Wait(args) => wait::wait(&client()?, args),
        FolderCommand::Pause(one) => control::pause(&client()?, one),
        FolderCommand::Resume(one) => control::resume(&client()?, one),
        FolderCommand::Rescan { one, verify } => control::rescan(&client()?, one, *verify),
        FolderCommand::Confirm { one, dry_run, yes } => {
            control::confirm(&client()?, one, *dry_run, *yes)
        }
        FolderCommand::Revert { one, dry_run, yes } => {
            control::revert(&client()?, one, *dry_run, *yes)
        }
        FolderCommand::Dismiss(one) => control::dismiss(&client()?, one),
        FolderCommand::Move { one, dir } => control::relocate(&client()?, one, dir),
        FolderCommand::Exclude { paths, free } => selection::exclude(&client()?, paths, *free),
        FolderCommand::Free(paths) => {
            let only = paths.paths.first().filter(|_| paths.paths.len() == 1);
            selection::free(&asking(only.map(Path::new), |_| true)?, paths)
        }
        FolderCommand::Why(paths) => why::why(&client()?, paths),
        FolderCommand::Include(paths) => selection::include(&client()?, paths),
        FolderCommand::Purge { folder, since: Some(since), yes, json, .. } => {
            replicas::purge(&client()?, folder, since, *yes, *json)
        }
        FolderCommand::Purge { folder, since: None, dry_run, yes, json } => {
            control::purge(&client()?, folder, *dry_run, *yes, *json)
        }
        FolderCommand::Verify(args) => replicas::verify(&client()?, args),
        FolderCommand::Rekey { replicas, new_code } => {
            let action = if *new_code { ReplicaAction::NewCode } else { ReplicaAction::Rekey };
            replicas::control(&client()?, replicas, action)
        }
        FolderCommand::Rejoin(args) => recover::rejoin::rejoin(flags, args),
        FolderCommand::Recover(args) => recover::recover(flags, args),
        FolderCommand::Set { one, options } => control::set(&client()?, one, *options),
    }
}
