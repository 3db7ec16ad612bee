//! The commands that act on a folder: pause, rescan, confirm, move, exclude, purge and others.

use std::io::{self, IsTerminal, Write};
use std::path::Path;

use serde::Serialize;

use super::membership::MARKER;
use super::naming::{SANDBOXED, absolute, around, is_missing, list, lookup, name_or_path, whole};
use super::post_and_print;
use crate::api::folders::{
    AskAboutFolder, AskFolderOptions, AskFolderPath, AskMoveFolder, AskRescan, Folder,
    FolderResult, quantity,
};
use crate::api::shapes::Shaped;
use crate::cli::args::{OneFolder, OnePath};
use crate::cli::client::Client;
use crate::cli::error::{CliError, Exit};
use crate::cli::queries::pretty;
use crate::cli::table::{folder_options, sentence};
use crate::cli::terminal_style::print;
use crate::text::program::KITH;
use crate::text::size;

pub fn pause(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&around(client, &one.folder)?);
    act(client, "pause", &ask, one.json, |done| format!("paused {}", done.name))
}

pub fn resume(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&around(client, &one.folder)?);
    act(client, "resume", &ask, one.json, |done| format!("resumed {}", done.name))
}

pub fn rescan(client: &Client, one: &OneFolder, verify: bool) -> Result<(), CliError> {
    let ask = AskRescan { folder: around(client, &one.folder)?.key().to_owned(), verify };
    act(client, "rescan", &ask, one.json, |done| format!("scanned {}", done.name))
}

pub fn confirm(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&whole(client, &one.folder)?);
    act(client, "confirm", &ask, one.json, |done| match done.count {
        0 => format!("{} had no held changes", done.name),
        count => format!("confirmed {} in {}", quantity(count, "change"), done.name),
    })
}

pub fn revert(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&whole(client, &one.folder)?);
    act(client, "revert", &ask, one.json, |done| match done.count {
        0 => format!("{} had no local changes to revert", done.name),
        count => format!(
            "reverting {} in {}; replaced local files go to the history",
            quantity(count, "change"),
            done.name
        ),
    })
}

pub fn dismiss(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&around(client, &one.folder)?);
    act(client, "dismiss", &ask, one.json, |done| format!("dismissed the alerts of {}", done.name))
}

pub fn relocate(client: &Client, one: &OneFolder, dir: &Path) -> Result<(), CliError> {
    let folder = whole(client, &one.folder)?.key().to_owned();
    // The working directory may be in the folder, and move with it.
    let target = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let ask = AskMoveFolder { folder, to: absolute(dir)? };
    let done: FolderResult =
        post_and_print(client, "move", &ask, one.json, |done: &FolderResult| {
            format!("{} is now in {}\n", sentence(&done.name), sentence(&done.path))
        })?;
    if is_missing(&Path::new(&done.path).join(MARKER)) && is_missing(&target.join(MARKER)) {
        let what = format!("the folder is not visible at {}", done.path);
        let remedy = &format!("move it back before the daemon stops: {KITH} folder move NAME DIR");
        return Err(CliError::new(Exit::Failed, what, SANDBOXED.into(), remedy));
    }
    Ok(())
}

pub fn exclude(client: &Client, one: &OnePath) -> Result<(), CliError> {
    let ask = AskFolderPath { path: absolute(&one.path)? };
    // Afterwards the path no longer counts in any backlog.
    let copies = if is_missing(&one.path) { None } else { Some(copies(client, &ask.path)?) };
    act(client, "exclude", &ask, one.json, |_| {
        let files = match copies.as_deref() {
            None => String::new(),
            Some([]) => {
                "; keep its local files, because no other member has confirmed a copy".into()
            }
            Some(members) => format!("; its synced files are also on {}", members.join(", ")),
        };
        format!("excluded {} on this machine{files}", ask.path)
    })
}

/// Scans the folder around a path, and names the members that have confirmed a copy of all its synced files.
fn copies(client: &Client, path: &str) -> Result<Vec<String>, CliError> {
    let folders = list(client)?;
    let Some(folder) = lookup(&folders, path).ok().filter(|folder| is_syncing(folder, path)) else {
        return Ok(Vec::new());
    };
    let ask = AskRescan { folder: folder.key().to_owned(), verify: false };
    client.post_patiently("folders/rescan", &ask)?;
    let folder = around(client, folder.key())?;
    let published = is_syncing(&folder, path)
        && !folder.scanning
        && !folder.limit_reached
        && folder.local_changes == 0
        && folder.busy.is_empty()
        && folder.left_out.is_empty();
    let members = folder.members.into_iter();
    let complete = members.filter(|member| {
        published && member.backlog == Some(0) && !member.partial && member.differing == 0
    });
    Ok(complete.map(|member| member.label).collect())
}

/// Whether the folder runs, and leaves out nothing at, above or below a path on this machine only.
fn is_syncing(folder: &Folder, path: &str) -> bool {
    let mut left_out = folder
        .excluded
        .iter()
        .chain(&folder.withheld)
        .map(|inner| Path::new(&folder.path).join(inner));
    !folder.paused
        && folder.stopped.is_none()
        && !left_out.any(|other| other.starts_with(path) || Path::new(path).starts_with(other))
}

pub fn include(client: &Client, one: &OnePath) -> Result<(), CliError> {
    let ask = AskFolderPath { path: absolute(&one.path)? };
    act(client, "include", &ask, one.json, |_| format!("{} is synced again", ask.path))
}

pub fn purge(client: &Client, folder: &str, yes: bool, json: bool) -> Result<(), CliError> {
    let ask = AskAboutFolder { folder: name_or_path(client, folder)? };
    if !yes {
        confirm_purge(&ask.folder)?;
    }
    act(client, "purge", &ask, json, |done| {
        let versions = quantity(done.count, "version");
        format!("purged {versions} ({}) from the history of {}", size(done.bytes), done.name)
    })
}

fn confirm_purge(folder: &str) -> Result<(), CliError> {
    let what = "nothing was purged";
    if !io::stdin().is_terminal() {
        let why = "a purge cannot be undone, and there is no terminal to confirm it";
        return Err(CliError::usage(what, why, "add --yes"));
    }
    let question = format!(
        "Delete all stored versions of {} on this machine? This cannot be undone. [y/N] ",
        sentence(folder)
    );
    let mut reply = String::new();
    let asked = io::stderr().write_all(question.as_bytes());
    let replied = asked.and_then(|()| io::stdin().read_line(&mut reply));
    if replied.is_ok() && matches!(reply.trim().to_lowercase().as_str(), "y" | "yes") {
        return Ok(());
    }
    Err(CliError::new(Exit::Failed, what, "it was not confirmed".into(), ""))
}

/// Changes the given options, and prints all options.
pub fn set(
    client: &Client,
    one: &OneFolder,
    confirm_deletes: Option<bool>,
    history_max_bytes: Option<u64>,
) -> Result<(), CliError> {
    let mut folder = around(client, &one.folder)?;
    if confirm_deletes.is_some() || history_max_bytes.is_some() {
        let key = folder.key().to_owned();
        let ask = AskFolderOptions { folder: key, confirm_deletes, history_max_bytes };
        client.post_patiently("folders/set", &ask)?;
        folder = around(client, &one.folder)?;
    }
    if one.json {
        let options = serde_json::json!({
            "name": folder.name,
            "path": folder.path,
            "confirm_deletes": folder.confirm_deletes,
            "history_max_bytes": folder.history.max_bytes,
        });
        return print(&pretty(&serde_json::json!(Shaped::new(options))));
    }
    print(&format!("{}: {}\n", sentence(&folder.name), folder_options(&folder)))
}

fn about(folder: &Folder) -> AskAboutFolder {
    AskAboutFolder { folder: folder.key().to_owned() }
}

/// Sends the request, and prints one line about the result. The line is escaped here.
fn act(
    client: &Client,
    route: &str,
    ask: &impl Serialize,
    json: bool,
    describe: impl FnOnce(&FolderResult) -> String,
) -> Result<(), CliError> {
    post_and_print(client, route, ask, json, |done| format!("{}\n", sentence(&describe(done))))?;
    Ok(())
}
