//! `folder find`, `versions`, `restore` and `log`.

use std::path::Path;

use kith_api::folders::{AskRestore, quantity};
use kith_api::op;
use kith_api::shapes::Shaped;
use kith_text::escape;

use super::args::RestoreArgs;
use super::naming::{SANDBOXED, absolute, around, inside, is_missing, name_or_path, path_or_name};
use super::{call_and_print, control, matching, print_answer, table};
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{pretty, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::base::time_zone::{local_zone, time_ms};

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

/// `recreate`: as in [`AskRestore`].
pub fn restore(client: &Client, args: &RestoreArgs, recreate: bool) -> Result<(), CliError> {
    let ask = AskRestore {
        path: String::new(),
        more_paths: Vec::new(),
        removed: args.removed,
        version: args.version,
        id: args.id.clone(),
        // All folders are restored to one moment.
        at_ms: args.at.as_deref().map(time_ms).transpose()?.map(Into::into),
        undo_ms: None,
        to: args.to.as_deref().map(absolute).transpose()?,
        recreate,
        dry_run: args.dry_run,
    };
    let restore = |typed: &str, mut more_paths: Vec<String>, heading: &str| {
        let ask = AskRestore { path: more_paths.remove(0), more_paths, ..ask.clone() };
        restore_paths(client, &ask, (typed, heading), args.json)
    };
    let has_found = match &args.path {
        Some(path) if args.from_read_only => {
            return control::restore_from_read_only(
                client,
                &path_or_name(client, path)?,
                args.json,
            );
        }
        Some(path) => {
            let typed = path_or_name(client, path)?;
            restore(&typed, matching::all(client, path)?, "")?
        }
        None => restore_all(client, |path, heading| restore(&path, vec![path.clone()], heading))?,
    };
    if !has_found {
        let why = "nothing is reported as changed by a removed device".into();
        return Err(CliError::new(Exit::Failed, "nothing to undo", why, "").in_json(args.json));
    }
    Ok(())
}

/// Undoes the changes of removed devices in all folders. Returns whether any folder has such changes.
fn restore_all(
    client: &Client,
    restore: impl Fn(String, &str) -> Result<bool, CliError>,
) -> Result<bool, CliError> {
    let mut folders = client.call(&op::folders())?.folders;
    // A folder without a report may have files that were edited since.
    folders.retain(|folder| {
        !folder.after_removal.is_empty() || !folder.paused && folder.stopped.is_none()
    });
    let mut result = Ok(false);
    for folder in folders {
        let heading = format!("{}:\n", escape(&folder.name));
        result = match restore(folder.path, &heading) {
            Ok(has_found) => result.map(|earlier| earlier || has_found),
            // One folder that fails must not keep the others from being restored.
            Err(error) => Err(CliError::silent(error.report())),
        };
    }
    result
}

/// Returns false, and prints nothing, if `--removed` finds nothing here. `typed`: the path or
/// pattern that stands for the paths.
fn restore_paths(
    client: &Client,
    ask: &AskRestore,
    (typed, heading): (&str, &str),
    json: bool,
) -> Result<bool, CliError> {
    let reply = client.reply(&op::restore_file(ask))?;
    let report = reply.body()?;
    let paths = report.restored + report.deleted + report.unchanged + report.failed + report.edited;
    if ask.removed && paths == 0 {
        return Ok(false);
    }
    print_answer(&reply, json, |report| {
        format!("{heading}{}", table::restored(ask, typed, report))
    })?;
    if !json {
        report.consequences.iter().for_each(|line| print_note(&format!("warning: {line}")));
    }
    if report.failed > 0 {
        let tense = if ask.dry_run { "cannot" } else { "could not" };
        let what = format!("{} {tense} be restored", quantity(report.failed, "path"));
        let remedy = &report.advice.unwrap_or_default();
        return Err(CliError::new(Exit::Failed, what, String::new(), remedy).in_json(json));
    }
    let is_invisible = ask.to.as_ref().is_some_and(|to| is_missing(to.as_ref()));
    if report.restored > 0 && !ask.dry_run && is_invisible {
        let what = "the restored files are not visible";
        let remedy = "choose a directory that the daemon can see";
        return Err(CliError::new(Exit::Failed, what, SANDBOXED.into(), remedy));
    }
    Ok(true)
}
