//! `folder versions`, `restore` and `log`.

use std::path::Path;

use jiff::Timestamp;
use jiff::tz::TimeZone;

use super::naming::{SANDBOXED, absolute, is_missing, name_or_path, path_or_name};
use super::time::parse_time;
use super::{post_and_print, print_answer};
use crate::api::folders::{AskRestore, Folders, Restored, quantity};
use crate::cli::args::RestoreArgs;
use crate::cli::client::{Client, segment};
use crate::cli::error::{CliError, Exit};
use crate::cli::table;
use crate::cli::terminal_style::{TerminalStyle, print};
use crate::text::escape;

pub fn versions(
    client: &Client,
    path: &Path,
    json: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let route = format!("folders/versions?path={}", segment(&path_or_name(client, path)?));
    let text = client.text_patiently(&route)?;
    print_answer(&text, json, |all| table::versions(all, &TimeZone::system(), style))?;
    Ok(())
}

pub fn log(
    client: &Client,
    folder: Option<&str>,
    limit: u32,
    json: bool,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let mut route = format!("folders/log?limit={limit}");
    if let Some(folder) = folder {
        route += &format!("&folder={}", segment(&name_or_path(client, folder)?));
    }
    let text = client.text_patiently(&route)?;
    print_answer(&text, json, |log| table::folder_log(log, &TimeZone::system(), style))?;
    Ok(())
}

pub fn restore(client: &Client, args: &RestoreArgs) -> Result<(), CliError> {
    if let Some(path) = &args.path {
        return restore_path(client, path_or_name(client, path)?, args);
    }
    let mut folders = client.get::<Folders>("folders")?.folders;
    folders.retain(|folder| !folder.after_removal.is_empty());
    if folders.is_empty() {
        let why = "nothing is reported as changed by a removed device".into();
        return Err(CliError::new(Exit::Failed, "nothing to undo", why, "").in_json(args.json));
    }
    let mut result = Ok(());
    for folder in folders {
        if !args.json {
            print(&format!("{}:\n", escape(&folder.name)))?;
        }
        // One folder that fails must not keep the others from being restored.
        if let Err(error) = restore_path(client, folder.path, args) {
            result = Err(CliError::silent(error.report()));
        }
    }
    result
}

fn restore_path(client: &Client, path: String, args: &RestoreArgs) -> Result<(), CliError> {
    let ask = AskRestore {
        path,
        removed: args.removed,
        version: args.version,
        at_ms: args.at.as_deref().map(time_ms).transpose()?,
        to: args.to.as_deref().map(absolute).transpose()?,
        dry_run: args.dry_run,
    };
    let report: Restored =
        post_and_print(client, "restore", &ask, args.json, |report| table::restored(&ask, report))?;
    if report.failed > 0 {
        let tense = if args.dry_run { "cannot" } else { "could not" };
        let what = format!("{} {tense} be restored", quantity(report.failed, "path"));
        return Err(CliError::new(Exit::Failed, what, String::new(), "").in_json(args.json));
    }
    if report.restored > 0 && !args.dry_run && args.to.as_deref().is_some_and(is_missing) {
        let what = "the restored files are not visible";
        let remedy = "choose a directory that the daemon can see";
        return Err(CliError::new(Exit::Failed, what, SANDBOXED.into(), remedy));
    }
    Ok(())
}

fn time_ms(text: &str) -> Result<u64, CliError> {
    parse_time(text, Timestamp::now(), &TimeZone::system()).map_err(|error| {
        let remedy = "write it like \"2h ago\", yesterday, \"2026-12-24 14:30\" or @1798122600";
        CliError::usage(&format!("invalid time: {text}"), &error.to_string(), remedy)
    })
}
