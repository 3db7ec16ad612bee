//! `folder wait`.

use std::time::Duration;

use kith_api::folders::{AskFolderWait, FolderWaited};
use kith_api::op;
use kith_text::program::KITH;

use super::call_and_print;
use super::naming::around;
use crate::cli::args::WaitArgs;
use crate::cli::client::{ASK_TIMEOUT, Client};
use crate::cli::error::{CliError, Exit};
use crate::cli::members::succession;
use crate::cli::send::recipients::rejoined;
use crate::cli::table::sentence;
use crate::cli::terminal_style::print_line_aside;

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
        succession::check_handover(client, &ask.members)?;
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
