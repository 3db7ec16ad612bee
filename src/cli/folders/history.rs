//! `folder find`, `versions`, `restore` and `log`.

use std::path::Path;

use jiff::Timestamp;
use kith_api::folders::{AskRestore, quantity};
use kith_api::op;
use kith_api::shapes::Shaped;
use kith_text::{escape, first_few};

use super::args::RestoreArgs;
use super::naming::{
    self, SANDBOXED, absolute, around, inside, is_missing, name_or_path, path_or_name,
};
use super::time::parse_time;
use super::{call_and_print, control, matching, print_answer, selection, table};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::time_zone::local_zone;

pub fn versions(
    client: &Client,
    path: &Path,
    json: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    for path in matching::all(client, path)? {
        let request = op::folder_versions().with("path", path);
        call_and_print(client, &request, json, |all| table::versions(all, &local_zone(), style))?;
    }
    Ok(())
}

pub fn find(client: &Client, text: &str, path: Option<&Path>, json: bool) -> Result<(), CliError> {
    let all = client.call(&op::folders())?;
    let places = match path {
        Some(path) => {
            let place = inside(&all, path)?;
            vec![(around(client, &place)?, place)]
        }
        None => all.folders.iter().map(|folder| (folder.clone(), folder.path.clone())).collect(),
    };
    let mut found = Vec::new();
    // A folder that is paused must not hide what the others have.
    let searched = CliError::gravest(places.into_iter().map(|(folder, place)| {
        let request = op::folder_versions().with("path", place).with("search", text);
        client.call(&request).map(|versions| found.push((folder, versions)))
    }));
    if json {
        let folders = found.iter().map(|(folder, versions)| {
            let mut json = serde_json::json!(versions);
            json["name"] = folder.name.clone().into();
            json["path"] = folder.path.clone().into();
            json
        });
        let folders = serde_json::json!({ "folders": Vec::from_iter(folders) });
        return print(&pretty(&serde_json::json!(Shaped::new(folders)))).and(searched);
    }
    print(&table::found(&found, &local_zone()))?;
    if found.iter().all(|(_, all)| all.versions.is_empty()) {
        let what = format!("no file with the name {text} was found");
        return searched.and(Err(CliError::new(Exit::Failed, what, String::new(), "")));
    }
    searched
}

pub fn log(
    client: &Client,
    folder: Option<&str>,
    limit: u32,
    json: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let folder = folder.map(|folder| name_or_path(client, folder)).transpose()?;
    let request = op::folder_log().with("limit", limit).with_some("folder", folder);
    call_and_print(client, &request, json, |log| table::folder_log(log, &local_zone(), style))?;
    Ok(())
}

pub fn restore(client: &Client, args: &RestoreArgs) -> Result<(), CliError> {
    // All paths are restored to one moment.
    let at_ms = args.at.as_deref().map(time_ms).transpose()?;
    let has_found = match &args.path {
        Some(path) if args.from_read_only => {
            return control::restore_from_read_only(
                client,
                &path_or_name(client, path)?,
                args.json,
            );
        }
        Some(path) => {
            let mut has_found = false;
            let paths = matching::all(client, path)?.into_iter();
            CliError::gravest(paths.map(|path| {
                restore_path(client, path, "", at_ms, args).map(|found| has_found |= found)
            }))?;
            has_found
        }
        None => restore_all(client, args)?,
    };
    if !has_found {
        let why = "nothing is reported as changed by a removed device".into();
        return Err(CliError::new(Exit::Failed, "nothing to undo", why, "").in_json(args.json));
    }
    Ok(())
}

/// Undoes the changes of removed devices in all folders. Returns whether any folder has such changes.
fn restore_all(client: &Client, args: &RestoreArgs) -> Result<bool, CliError> {
    let mut folders = client.call(&op::folders())?.folders;
    // A folder without a report may have files that were edited since.
    folders.retain(|folder| {
        !folder.after_removal.is_empty() || !folder.paused && folder.stopped.is_none()
    });
    let mut result = Ok(false);
    for folder in folders {
        let heading = format!("{}:\n", escape(&folder.name));
        result = match restore_path(client, folder.path, &heading, None, args) {
            Ok(has_found) => result.map(|earlier| earlier || has_found),
            // One folder that fails must not keep the others from being restored.
            Err(error) => Err(CliError::silent(error.report())),
        };
    }
    result
}

/// Returns false, and prints nothing, if `--removed` finds nothing here.
fn restore_path(
    client: &Client,
    path: String,
    heading: &str,
    at_ms: Option<u64>,
    args: &RestoreArgs,
) -> Result<bool, CliError> {
    let ask = AskRestore {
        path,
        removed: args.removed,
        version: args.version,
        id: args.id.clone(),
        at_ms,
        to: args.to.as_deref().map(absolute).transpose()?,
        dry_run: args.dry_run,
    };
    let reply = client.reply(&op::restore_file(&ask))?;
    let report = reply.body()?;
    let is_in_doubt = !(report.unasked.is_empty() && report.undated.is_empty());
    if ask.at_ms.is_some() && is_in_doubt && !args.json {
        print_note("warning: changes that had not reached this device by that time may be missing");
    }
    let paths = report.restored + report.deleted + report.unchanged + report.failed + report.edited;
    if args.removed && paths == 0 {
        return Ok(false);
    }
    print_answer(&reply, args.json, |report| {
        format!("{heading}{}", table::restored(&ask, report))
    })?;
    if report.failed > 0 {
        let tense = if args.dry_run { "cannot" } else { "could not" };
        let what = format!("{} {tense} be restored", quantity(report.failed, "path"));
        return Err(CliError::new(Exit::Failed, what, String::new(), "").in_json(args.json));
    }
    if ask.to.is_some() {
        let folders = naming::list(client)?;
        let left_out = Vec::from_iter(selection::private_below(&folders, &[ask.path]));
        if !left_out.is_empty() {
            let names = first_few(&left_out);
            print_note(&format!(
                "warning: the copy lacks what is excluded on this device: {names}"
            ));
        }
    }
    if report.restored > 0 && !args.dry_run && args.to.as_deref().is_some_and(is_missing) {
        let what = "the restored files are not visible";
        let remedy = "choose a directory that the daemon can see";
        return Err(CliError::new(Exit::Failed, what, SANDBOXED.into(), remedy));
    }
    Ok(true)
}

pub fn time_ms(text: &str) -> Result<u64, CliError> {
    parse_time(text, Timestamp::now(), &local_zone()).map_err(|error| {
        let remedy = "write it like \"2h ago\", yesterday, \"2026-12-24 14:30\" or @1798122600";
        CliError::usage(&format!("invalid time: {text}"), &error.to_string(), remedy)
    })
}
