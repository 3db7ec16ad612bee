//! `status`, `mute` and `unmute`.

pub mod args;
mod summary;
pub mod table;

use kith_api::health::{AskMute, NetworkHealth, Problem};
use kith_api::op;
use kith_api::operation::Request;
use kith_api::shapes::{Health, Status};
use kith_health::Verdict;
use kith_store::unix_ms;
use kith_text::in_shell;
use kith_text::program::KITH;
use serde::de::DeserializeOwned;

use self::args::StatusArgs;
use crate::cli::base::client::Client;
use crate::cli::base::error::{CliError, Exit};
use crate::cli::base::output::{live, once};
use crate::cli::base::terminal_style::{TerminalStyle, print};
use crate::cli::folders::naming;

pub fn status(client: &Client, args: &StatusArgs, style: TerminalStyle) -> Result<(), CliError> {
    let Some(who) = &args.who else {
        let draw = |status: Status, now_ms, style| {
            table::status(&status, &summary::rows(client, &status.version), now_ms, style)
        };
        return show(client, &op::status(), args, style, draw, |all| all.health == Health::Ok);
    };
    let draw = |health, now_ms, style| table::device_health(&health, now_ms, style);
    let shown = show(client, &op::device_health(who), args, style, draw, is_well);
    shown.map_err(|error| if error.is_not_found() { or_folder(client, who, error) } else { error })
}

/// Leads to the status of a folder, if that is what the name means.
fn or_folder(client: &Client, name: &str, error: CliError) -> CliError {
    match naming::around(client, name) {
        Ok(_) => error.trying(format!("for the folder: {KITH} folder status {}", in_shell(name))),
        Err(_) => error,
    }
}

fn is_well(health: &NetworkHealth) -> bool {
    let mut devices = health.devices.iter();
    devices.all(|one| one.online && one.has_report && one.health != Verdict::Unknown)
        && !health.problems.iter().any(Problem::counts)
}

fn show<T: DeserializeOwned>(
    client: &Client,
    request: &Request<T>,
    args: &StatusArgs,
    style: TerminalStyle,
    draw: impl Fn(T, u64, TerminalStyle) -> String,
    passes: fn(&T) -> bool,
) -> Result<(), CliError> {
    if !args.check {
        return live(client, request, args.show, style, |body, now, style| {
            Ok(draw(body, now, style))
        });
    }
    let reply = client.reply(request)?;
    let has_passed = passes(&reply.body()?);
    once(Ok(reply), args.show.json, |body| Ok(draw(body, unix_ms(), style)))?;
    if has_passed { Ok(()) } else { Err(CliError::silent(Exit::Failed)) }
}

/// `kith mute` and `kith unmute`
pub fn mute(
    client: &Client,
    problem: &str,
    muted: bool,
    for_s: Option<u32>,
) -> Result<(), CliError> {
    let done = client.call(&op::mute(&AskMute { problem: problem.into(), muted, for_s }))?;
    print(&format!("{}\n", table::muted(&done.problems, unix_ms())))
}
