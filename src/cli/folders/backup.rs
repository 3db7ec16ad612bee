//! `backup`, which chooses the operation that its arguments mean.

use std::path::Path;
use std::thread;

use kith_api::folders::{
    AskFolder, AskFolderWait, AskPreview, Folder, FolderAccess, Folders, MemberProgress,
};
use kith_api::op;
use kith_api::shapes::Shaped;
use kith_store::unix_ms;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{folder_argument, in_shell};

use super::args::everyday::BackupArgs;
use super::args::replicas::ReplicaPolicy;
use super::args::{FolderMode, FolderOptions, OneFolder};
use super::everyday::{Device, existing, has_other_members, offer_new, preview, resolve, share};
use super::{control, disks, membership, naming, table};
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::Flags;
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print};

/// How long `backup` waits for an upload, and for how many folders at a time.
const UPLOAD_AWAITED_MS: u64 = 2_000;
const WAITS_MAX: usize = 8;

pub fn backup(flags: &Flags, args: &BackupArgs, style: TerminalStyle) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let (paths, names) = args.destinations();
    check(args, paths.len(), names.len())?;
    let Some(dir) = &args.dir else {
        return show(&caught_up(&client, &naming::list(&client)?)?, args.json, style);
    };
    let devices = devices(&client, names)?;
    let folder = existing(&client, dir, true)?;
    if args.dry_run {
        let ask = AskPreview {
            backup: true,
            exclude_caches: args.exclude_caches,
            ..AskPreview::default()
        };
        return preview(&client, dir, folder, ask);
    }
    if let Some(folder) =
        folder.as_ref().filter(|one| args.exclude_caches && !one.switches.exclude_caches)
    {
        exclude_caches(&client, folder)?;
    }
    if let Some(path) = paths.first() {
        return disks::back_up(&client, dir, folder.as_ref(), path, args, style);
    }
    if !devices.is_empty() {
        return offer(&client, dir, folder, &devices, args);
    }
    if let Some(folder) = folder.as_ref().filter(|_| args.policy != ReplicaPolicy::default()) {
        let options = FolderOptions { policy: args.policy, ..FolderOptions::default() };
        disks::set_policy(&client, folder, options)?;
    }
    show_folder(&client, dir, folder, args.json, style)
}

/// Fails if a word may be meant otherwise, or an option would have no effect.
fn check(args: &BackupArgs, disks: usize, devices: usize) -> Result<(), CliError> {
    let refusal = |why, remedy: &str| Err(CliError::usage("nothing was changed", why, remedy));
    // Other programs take several directories, and the second would become a destination here.
    if disks > 0 && disks + devices > 1 {
        let remedy = "run one command for each directory and each disk";
        return refusal(
            "only the first directory is backed up, and a disk must be its only destination",
            remedy,
        );
    }
    if args.policy != ReplicaPolicy::default() && (args.dir.is_none() || devices > 0) {
        let remedy = format!("a device sets its own: {PROGRAM} folder set NAME --keep 90d");
        return refusal("--keep and --max apply to the disks of one directory", &remedy);
    }
    if args.json && devices > 0 {
        let remedy = format!("{KITH} folder share NAME --with WHO --encrypted --json");
        return refusal("--json cannot be used with a device", &remedy);
    }
    Ok(())
}

fn devices(client: &Client, names: Vec<String>) -> Result<Vec<Device>, CliError> {
    let directory = names.iter().find(|name| Path::new(name).is_dir()).cloned();
    resolve(client, names).map_err(|error| match directory {
        Some(name) => {
            error.trying(format!("for the directory, write {}", in_shell(format!("./{name}"))))
        }
        None => error,
    })
}

fn show(all: &Folders, json: bool, style: TerminalStyle) -> Result<(), CliError> {
    if json {
        return print(&pretty(&serde_json::json!(Shaped::new(table::backups_json(all)))));
    }
    print(&table::backups(all, unix_ms(), style))
}

/// A list with only this folder.
pub(super) fn only(folder: Folder) -> Folders {
    Folders {
        folders: vec![folder],
        offers: Vec::new(),
        replicas: Vec::new(),
        inherited: Vec::new(),
    }
}

fn show_folder(
    client: &Client,
    dir: &Path,
    folder: Option<Folder>,
    json: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let folder = folder.filter(|folder| folder.replicas().next().is_some()).ok_or_else(|| {
        let dir = in_shell(dir.display());
        CliError::usage(
            &format!("{dir} has no backup"),
            "no disk or device is named to store one",
            &format!("{KITH} backup {dir} DESTINATION"),
        )
    })?;
    let name = folder_argument(&folder.name, folder.key());
    let mut all = caught_up(client, std::slice::from_ref(&folder))?.folders.into_iter();
    show(&only(all.find(|one| one.key() == folder.key()).unwrap_or(folder)), json, style)?;
    if json {
        return Ok(());
    }
    print(&format!(
        "changes are backed up as they happen; to wait for that: {KITH} folder wait {name}\n"
    ))
}

/// Asks devices to store a backup.
fn offer(
    client: &Client,
    dir: &Path,
    known: Option<Folder>,
    devices: &[Device],
    args: &BackupArgs,
) -> Result<(), CliError> {
    let access = FolderAccess::Encrypted;
    if let Some(folder) = known {
        CliError::gravest(devices.iter().map(|one| share(client, &folder, one, access, false)))?;
    } else {
        let folder = membership::new_folder(dir, FolderMode::default())?;
        let folder = AskFolder { backup: true, exclude_caches: args.exclude_caches, ..folder };
        offer_new(client, dir, folder, devices, access)?;
    }
    print(&format!("{KITH} backup shows whether it is complete\n"))
}

fn exclude_caches(client: &Client, folder: &Folder) -> Result<(), CliError> {
    if has_other_members(folder) {
        let name = folder_argument(&folder.name, folder.key());
        return Err(CliError::usage(
            "nothing was changed",
            &format!("{name} is synced, and its caches would not be any more"),
            &format!("if that is meant: {KITH} folder set {name} --exclude-caches true"),
        ));
    }
    let mut options = FolderOptions::default();
    options.switches.0.exclude_caches = Some(true);
    control::set(client, &OneFolder { folder: folder.key().to_owned(), json: false }, options)
}

/// The folders after the latest saves in some of them were read, and had a moment to be uploaded.
fn caught_up(client: &Client, folders: &[Folder]) -> Result<Folders, CliError> {
    let is_there = |one: &&MemberProgress| one.disk().is_none_or(|disk| disk.attached);
    let wait = |folder: &Folder| {
        client.call(&op::wait_for_folders(&AskFolderWait {
            folder: Some(folder.key().to_owned()),
            members: folder.replicas().filter(is_there).map(|one| one.id.0.to_string()).collect(),
            timeout_ms: Some(UPLOAD_AWAITED_MS),
            // The table says what a backup lacks.
            allow_only_here: true,
            quick: true,
        }))
    };
    let backed_up = Vec::from_iter(folders.iter().filter(|one| one.replicas().next().is_some()));
    for group in backed_up.chunks(WAITS_MAX) {
        thread::scope(|scope| {
            for folder in group {
                scope.spawn(|| {
                    if let Err(error) = wait(folder) {
                        print_note(&format!(
                            "warning: cannot check {} for new changes: {}",
                            folder.name,
                            error.in_short()
                        ));
                    }
                });
            }
        });
    }
    client.call(&op::folders())
}
