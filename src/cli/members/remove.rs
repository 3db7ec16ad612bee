//! `kith remove`

use super::prompt;
use crate::api::members::AskRemoveMember;
use crate::api::op;
use crate::cli::args::{Flags, RemoveArgs};
use crate::cli::client::Client;
use crate::cli::error::CliError;
use crate::cli::folders::parse_time;
use crate::cli::terminal_style::print;
use crate::cli::time_zone::local_zone;
use crate::cli::{daemon, table};
use crate::text::program::KITH;
use crate::text::{escape, in_shell};

/// Shows what a removal would do, removes the node once that is confirmed, and reports who enforces it.
pub fn remove(flags: &Flags, args: &RemoveArgs) -> Result<(), CliError> {
    let since_ms = args.since.as_deref().map(since).transpose()?;
    let client = Client::to(daemon::find(flags)?);
    let mut ask = AskRemoveMember {
        who: args.who.clone(),
        recovery_code: args.recovery_code.then(prompt::recovery_code).transpose()?,
        since_ms,
        keep_invitations: args.keep_invitations,
        dry_run: false,
    };
    if !args.yes {
        let dry_run = AskRemoveMember { dry_run: true, ..ask.clone() };
        let plan = client.call(&op::remove_member(&dry_run))?;
        prompt::confirm(
            false,
            &table::removal_plan(&plan),
            &format!("Remove {}?", escape(&plan.name)),
        )?;
        // The name may mean another node by now.
        ask.who = plan.id.0.to_string();
    }
    let answer = client.reply(&op::remove_member(&ask))?;
    if args.json {
        return print(&answer.pretty()?);
    }
    print(&table::removal(&answer.body()?))?;
    // The removal has succeeded, whatever the folders say.
    print(&rekey_advice(&client).unwrap_or_else(|error| {
        format!("cannot list the encrypted replicas: {}\n", error.in_short())
    }))
}

fn rekey_advice(client: &Client) -> Result<String, CliError> {
    let folders = client.call(&op::folders())?.folders;
    let replicated = folders.iter().filter(|folder| folder.replicas().next().is_some());
    let lines = replicated.map(|folder| { let name = table::sentence(&in_shell(&folder.name));
format!("{name} gets a new key at the next contact with its encrypted replica; to be sure of that now: {KITH} folder rekey {name}\n") });
    Ok(lines.collect())
}

fn since(text: &str) -> Result<u64, CliError> {
    parse_time(text, jiff::Timestamp::now(), &local_zone()).map_err(|error| {
        CliError::usage("invalid --since", &error.to_string(), "write '2d ago' or 2026-05-01")
    })
}
