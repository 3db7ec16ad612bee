//! The commands that act on a folder: pause, rescan, confirm, move, purge and others.

use std::io::{self, IsTerminal};
use std::path::Path;

use kith_api::folders::{
    Action, AskAboutFolder, AskConfirm, AskFolderOptions, AskMoveFolder, AskRescan, AskRevert,
    AskWithPreview, Folder, FolderResult, quantity,
};
use kith_api::op;
use kith_api::operation::Request;
use kith_api::shapes::Shaped;
use kith_text::program::KITH;
use kith_text::size;

use super::args::{FolderOptions, OneFolder};
use super::membership::MARKER;
use super::naming::{SANDBOXED, absolute, around, is_missing, name_or_path, whole};
use super::table::{folder_options, reverted};
use super::{call_and_print, disks, lines, replicas};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::prompt;
use crate::cli::base::terminal_style::print;
use crate::cli::base::words::sentence;

pub fn pause(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&around(client, &one.folder)?);
    act(client, &op::pause_folder(&ask), one.json, |done| format!("paused {}", done.name))
}

pub fn resume(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&around(client, &one.folder)?);
    act(client, &op::resume_folder(&ask), one.json, |done| format!("resumed {}", done.name))
}

pub fn rescan(client: &Client, one: &OneFolder, verify: bool) -> Result<(), CliError> {
    let ask = AskRescan { folder: around(client, &one.folder)?.key().to_owned(), verify };
    act(client, &op::rescan_folder(&ask), one.json, |done| format!("scanned {}", done.name))
}

pub fn confirm(client: &Client, one: &OneFolder, dry_run: bool, yes: bool) -> Result<(), CliError> {
    let folder = whole(client, &one.folder)?.key().to_owned();
    let mut ask = AskConfirm { folder, dry_run: true, shown: None };
    if dry_run {
        return show_preview(client, &op::confirm_folder(&ask), one.json);
    }
    if !yes && is_attended() {
        let consequences = client.call(&op::confirm_folder(&ask))?.consequences;
        if !consequences.is_empty() {
            prompt::warn(lines(&consequences).trim_end(), false)?;
        }
        ask.shown = Some(consequences);
    }
    ask.dry_run = false;
    act(client, &op::confirm_folder(&ask), one.json, |done| match done.count {
        0 => format!("{} had no held changes", done.name),
        count => format!("confirmed {} in {}", quantity(count, "change"), done.name),
    })
}

pub fn revert(client: &Client, one: &OneFolder, dry_run: bool, yes: bool) -> Result<(), CliError> {
    let folder = whole(client, &one.folder)?.key().to_owned();
    let mut ask = AskRevert { folder, dry_run, shown: None, shown_count: None };
    if !dry_run && !yes && is_attended() {
        let preview = AskRevert { dry_run: true, ..ask.clone() };
        let plan = client.call(&op::revert_folder(&preview))?;
        if plan.changes.iter().any(|change| change.action != Action::Deleted) {
            prompt::confirm(false, &reverted(&plan, true), "Discard these changes?")?;
        }
        ask.shown_count = Some(plan.result.count);
        ask.shown = Some(plan.changes);
    }
    call_and_print(client, &op::revert_folder(&ask), one.json, |done| reverted(done, dry_run))?;
    if dry_run {
        end_preview(one.json);
    }
    Ok(())
}

pub fn dismiss(client: &Client, one: &OneFolder) -> Result<(), CliError> {
    let ask = about(&around(client, &one.folder)?);
    act(client, &op::dismiss_folder(&ask), one.json, |done| {
        format!("dismissed the alerts of {}", done.name)
    })
}

pub fn restore_from_read_only(client: &Client, folder: &str, json: bool) -> Result<(), CliError> {
    let ask = about(&whole(client, folder)?);
    act(client, &op::restore_from_read_only(&ask), json, |done| match done.count {
        0 => format!("no read-only copy is known to have files that {} lacks", done.name),
        count => format!(
            "fetching {}; {KITH} folder wait shows when all are here",
            quantity(count, "file")
        ),
    })
}

pub fn relocate(client: &Client, one: &OneFolder, dir: &Path) -> Result<(), CliError> {
    let folder = whole(client, &one.folder)?.key().to_owned();
    // The working directory may be in the folder, and move with it.
    let target = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let ask = AskMoveFolder { folder, to: absolute(dir)? };
    let done = call_and_print(client, &op::move_folder(&ask), one.json, |done| {
        format!("{} is now in {}\n", sentence(&done.name), sentence(&done.path))
    })?;
    if is_missing(&Path::new(&done.path).join(MARKER)) && is_missing(&target.join(MARKER)) {
        let what = format!("the folder is not visible at {}", done.path);
        let remedy = &format!("move it back before the daemon stops: {KITH} folder move NAME DIR");
        return Err(CliError::new(Exit::Failed, what, SANDBOXED.into(), remedy));
    }
    Ok(())
}

pub fn purge(
    client: &Client,
    folder: &str,
    dry_run: bool,
    yes: bool,
    json: bool,
) -> Result<(), CliError> {
    if replicas::hosted(client, folder)?.is_some() {
        return Err(CliError::usage(
            "nothing was purged",
            "an encrypted replica purges only a period",
            "add --since TIME",
        ));
    }
    let preview = AskWithPreview { folder: name_or_path(client, folder)?, dry_run: true };
    if dry_run {
        return show_preview(client, &op::purge_folder(&preview), json);
    }
    if !yes {
        let consequences = client.call(&op::purge_folder(&preview))?.consequences;
        prompt::confirm(false, &lines(&consequences), "Delete them?")?;
    }
    act(client, &op::purge_folder(&AskWithPreview { dry_run: false, ..preview }), json, |done| {
        let versions = quantity(done.count, "version");
        format!("purged {versions} ({}) from the history of {}", size(done.bytes), done.name)
    })
}

fn is_attended() -> bool {
    io::stdin().is_terminal() && io::stderr().is_terminal()
}

fn show_preview(
    client: &Client,
    request: &Request<FolderResult>,
    json: bool,
) -> Result<(), CliError> {
    let describe = |preview: &FolderResult| match &preview.consequences[..] {
        [] => format!("no file of {} would change\n", sentence(&preview.name)),
        consequences => lines(consequences),
    };
    call_and_print(client, request, json, describe)?;
    end_preview(json);
    Ok(())
}

/// The consequences are in the present tense, and could be read as a report.
fn end_preview(json: bool) {
    if !json {
        print_note("this was a dry run, so nothing was changed");
    }
}

/// Changes the given options, and prints all options.
pub fn set(client: &Client, one: &OneFolder, options: FolderOptions) -> Result<(), CliError> {
    if let Some(replica) = replicas::hosted(client, &one.folder)? {
        return replicas::set(client, replica, one, options);
    }
    let mut folder = around(client, &one.folder)?;
    if options.policy != Default::default() {
        disks::set_policy(client, &folder, options)?;
    }
    if options != FolderOptions::default() {
        let ask = AskFolderOptions {
            folder: folder.key().to_owned(),
            history_max_bytes: options.history_max.map(Into::into),
            switches: options.switches.0,
        };
        client.reply(&op::set_folder(&ask))?;
        folder = around(client, &one.folder)?;
    }
    if one.json {
        let mut options = serde_json::json!(folder.switches);
        options["name"] = folder.name.into();
        options["path"] = folder.path.into();
        options["history_max_bytes"] = folder.history.max_bytes.into();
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
    request: &Request<FolderResult>,
    json: bool,
    describe: impl FnOnce(&FolderResult) -> String,
) -> Result<(), CliError> {
    call_and_print(client, request, json, |done| format!("{}\n", sentence(&describe(done))))?;
    Ok(())
}
