//! `folder wait`.

use std::time::Duration;

use kith_api::folders::{AskFolderWait, FolderWaited};
use kith_api::members::Member;
use kith_api::op;
use kith_text::program::{KITH, PROGRAM};
use kith_text::{escape, first_few};

use super::args::WaitArgs;
use super::call_and_print;
use super::naming::around;
use crate::cli::base::client::{ASK_TIMEOUT, Client, poll};
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::recipients::rejoined;
use crate::cli::base::terminal_style::print_line_aside;
use crate::cli::base::words::sentence;

pub fn wait(client: &Client, args: &WaitArgs) -> Result<(), CliError> {
    let folder = args.folder.as_deref().map(|text| around(client, text)).transpose()?;
    let ask = AskFolderWait {
        folder: folder.map(|folder| folder.key().to_owned()),
        members: rejoined(client, &args.members),
        timeout_ms: Some(args.timeout_ms),
        allow_only_here: args.allow_only_here,
        quick: false,
    };
    if ask.folder.is_none() {
        check_handover(client, &ask.members)?;
    }
    // A daemon that hangs cannot keep the timeout.
    let client = client.within(Duration::from_millis(args.timeout_ms) + ASK_TIMEOUT);
    let waited = call_and_print(&client, &op::wait_for_folders(&ask), args.json, synced_lines)?;
    let mut pending = Vec::new();
    for folder in &waited.folders {
        for warning in folder.warnings.iter().filter(|_| !args.json) {
            let line = sentence(&format!("warning: {}: {warning}", folder.name));
            print_line_aside(&line);
        }
        pending.extend(folder.pending.iter().map(|what| format!("{}: {what}", folder.name)));
    }
    for name in waited.unshared.iter().filter(|_| !args.json) {
        print_line_aside(&sentence(&format!("warning: {name}: it is not shared with that device")));
    }
    if waited.synced {
        return Ok(());
    }
    let remedy = &format!(
        "kith keeps trying; {KITH} folders shows the progress, and {KITH} status what needs attention"
    );
    let error =
        CliError::new(Exit::TimedOut, "timed out before the sync finished", String::new(), remedy);
    Err(error.because(pending).in_json(args.json))
}

fn synced_lines(waited: &FolderWaited) -> String {
    let synced = waited.folders.iter().filter(|folder| folder.pending.is_empty());
    synced.map(|folder| format!("{} is synced\n", sentence(&folder.name))).collect()
}

/// How long a device that has just accepted a folder may take to appear as its member.
const JOIN_TIMEOUT: Duration = Duration::from_secs(3);

/// Fails if one of these devices is the successor of this one, and has not joined all its folders.
pub fn check_handover(client: &Client, devices: &[String]) -> Result<(), CliError> {
    let list = client.call(&op::list_members())?;
    let is_named = |successor: &&Member| {
        devices.iter().any(|who| client.call(&op::why(who)).is_ok_and(|one| one.id == successor.id))
    };
    let Some(successor) = list.successor().filter(is_named) else { return Ok(()) };
    let mut missing = Vec::new();
    poll(JOIN_TIMEOUT, || {
        let mut folders = client.call(&op::folders())?.folders;
        folders.retain(|folder| folder.members.iter().all(|member| member.id != successor.id));
        missing = folders.iter().map(|folder| escape(&folder.name)).collect();
        Ok(missing.is_empty().then_some(()))
    })?;
    if missing.is_empty() {
        return Ok(());
    }
    let why = format!("{} does not have {}", escape(&successor.name), first_few(&missing));
    let remedy = format!(
        "run {KITH} folder share --all --with {} here, and there: {PROGRAM} folder accept --all",
        successor.id.0.short()
    );
    Err(CliError::new(Exit::Failed, "cannot wait for all folders", why, &remedy))
}
