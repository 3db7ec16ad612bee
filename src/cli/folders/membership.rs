//! `folder add`, `join`, `ticket` and `leave`.

use std::path::Path;

use kith_api::folders::{AskAboutFolder, AskFolder, AskWithPreview, Folder, FolderTickets};
use kith_api::op;
use kith_text::program::KITH;
use kith_text::{first_few, folder_argument};

use super::args::FolderMode;
use super::naming::{SANDBOXED, absolute, is_missing, list, lookup, whole};
use super::replicas;
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::print_note;
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::words::sentence;
use crate::cli::doctor::self_test::folder_warnings;

/// The directory that the daemon creates in every folder.
pub const MARKER: &str = ".kith";

/// The request that adds a directory, which must exist.
pub(super) fn new_folder(dir: &Path, mode: FolderMode) -> Result<AskFolder, CliError> {
    let ask = AskFolder { create: Some(false), ..request(dir, mode)? };
    if is_missing(dir) {
        let what = format!("cannot use {}", ask.path);
        let remedy = "check the spelling, or create the directory first";
        return Err(CliError::new(Exit::Failed, what, "it does not exist".into(), remedy));
    }
    Ok(ask)
}

pub fn add(client: &Client, dir: &Path, mode: FolderMode) -> Result<(), CliError> {
    let ask = new_folder(dir, mode)?;
    let added = client.call(&op::add_folder(&ask))?;
    check_added(client, dir, &ask)?;
    // Scripts read the ticket. It is a secret, so a person gets it only from `folder ticket`.
    if !TerminalStyle::of_stdout().is_for_people() {
        return print(&format!("{}\n", added.ticket));
    }
    let name = whole(client, &ask.path).map_or_else(|_| ask.path.clone(), |folder| folder.name);
    let next = format!("{KITH} folder share {} --with WHO", folder_argument(&name, &ask.path));
    print(&format!("added {}; share it with: {next}\n", sentence(&name)))
}

pub fn join(
    client: &Client,
    ticket: &str,
    dir: &Path,
    mode: FolderMode,
    merge: bool,
    plain: bool,
) -> Result<(), CliError> {
    let ask = AskFolder { ticket: Some(ticket.to_owned()), merge, plain, ..request(dir, mode)? };
    client.call(&op::add_folder(&ask))?;
    check_added(client, dir, &ask)?;
    let next = format!("{KITH} folders shows it");
    print(&format!("joined the folder in {}; {next}\n", sentence(&ask.path)))
}

fn request(dir: &Path, mode: FolderMode) -> Result<AskFolder, CliError> {
    let FolderMode { receive_only, confirm_deletes, gitignore, on_demand } = mode;
    Ok(AskFolder {
        path: absolute(dir)?,
        ticket: None,
        receive_only,
        confirm_deletes,
        gitignore,
        on_demand,
        create: None,
        merge: false,
        plain: false,
        backup: false,
        exclude_caches: false,
    })
}

/// Leaves a new folder again if the daemon has used another directory than the one that the user
/// sees.
pub(super) fn check_added(client: &Client, dir: &Path, ask: &AskFolder) -> Result<(), CliError> {
    if ask.backup && whole(client, &ask.path)?.read_only_directory {
        return Ok(());
    }
    if !is_missing(&dir.join(MARKER)) {
        return warn_of_directory(client, &ask.path);
    }
    let left = client
        .call(&op::leave_folder(&AskWithPreview { folder: ask.path.clone(), dry_run: false }));
    let remedy = match left {
        Ok(_) => "choose a directory that the daemon can see",
        Err(_) => &format!(
            "remove it with {KITH} folder leave NAME, and choose a directory that the daemon can see"
        ),
    };
    Err(CliError::new(Exit::Failed, format!("cannot use {}", ask.path), SANDBOXED.into(), remedy))
}

/// Says what will not work on the disk of a new folder, and what the directory still excludes.
pub(super) fn warn_of_directory(client: &Client, path: &str) -> Result<(), CliError> {
    let dir = Path::new(path);
    for warning in folder_warnings(dir, &dir.join(MARKER)) {
        print_note(&format!("warning: {warning}"));
    }
    let folders = list(client)?;
    if let Some(folder) = lookup(&folders, path).ok().filter(|one| !one.excluded.is_empty()) {
        let paths = first_few(&folder.excluded);
        print_note(&format!(
            "excluded here as before: {paths}; {KITH} folder include PATH syncs one"
        ));
    }
    Ok(())
}

pub fn ticket(client: &Client, folder: &str, read_only: bool) -> Result<(), CliError> {
    // The ticket gives access to the whole folder.
    let tickets = tickets(client, &whole(client, folder)?)?;
    print(&format!("{}\n", if read_only { tickets.read_ticket } else { tickets.ticket }))
}

pub(super) fn tickets(client: &Client, folder: &Folder) -> Result<FolderTickets, CliError> {
    client.call(&op::folder_ticket(&AskAboutFolder { folder: folder.key().to_owned() }))
}

pub fn leave(client: &Client, folder: &str, dry_run: bool) -> Result<(), CliError> {
    if let Some(replica) = replicas::hosted(client, folder)? {
        if dry_run {
            return print("this device would store no more of that backup; its files would stay\n");
        }
        return replicas::leave(client, replica);
    }
    let found = whole(client, folder).map_err(|error| match error.exit() {
        // Scripts rely on the exit status 1 for a folder that does not exist.
        Exit::Usage => error.ending(Exit::Failed),
        _ => error,
    })?;
    let ask = AskWithPreview { folder: found.key().to_owned(), dry_run };
    let left = client.call(&op::leave_folder(&ask))?;
    let done = if dry_run { "would leave" } else { "left" };
    print(&format!("{done} the folder; its files stay in {}\n", sentence(&left.path)))?;
    left.consequences.iter().for_each(|line| print_note(&format!("warning: {line}")));
    Ok(())
}
