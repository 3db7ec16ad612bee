//! `node folder`: the commands for synced folders.

pub mod args;
pub mod backup;
mod browsing;
mod conflicts;
mod control;
mod disks;
pub mod everyday;
mod history;
pub mod last_copies;
pub mod list;
mod matching;
mod membership;
pub mod naming;
mod preview;
mod recover;
pub mod replicas;
mod selection;
mod sharing;
pub mod table;
pub mod time;
mod wait;
mod why;

use std::path::Path;

use kith_api::folders::{Folder, FolderAccess, ReplicaAction};
use kith_api::op;
use kith_api::operation::Request;
use serde::de::DeserializeOwned;

use self::args::FolderCommand;
use crate::cli::base::client::{Client, Reply};
use crate::cli::base::daemon;
use crate::cli::base::error::{self, CliError};
use crate::cli::base::flags::Flags;
use crate::cli::base::reconnect::check_members;
use crate::cli::base::terminal_style::{TerminalStyle, print};

pub fn folder(
    flags: &Flags,
    command: &FolderCommand,
    style: TerminalStyle,
) -> Result<(), CliError> {
    let client = || daemon::find(flags).map(Client::to);
    // These commands ask each member only once.
    let asking = |path: Option<&Path>, which: fn(&Folder) -> bool| {
        let client = client()?;
        let all = client.call(&op::folders())?;
        let named = path.and_then(|path| naming::folder_of(&all, path));
        let folders = named.map_or(&all.folders[..], std::slice::from_ref);
        check_members(&client, folders.iter().filter(|one| which(one)));
        Ok::<_, CliError>(client)
    };
    let is_partial = |folder: &Folder| {
        folder.on_demand || !folder.freed.is_empty() || !folder.excluded.is_empty()
    };
    match command {
        FolderCommand::List { name, show } => {
            list::folders(&client()?, name.as_deref(), *show, style)
        }
        FolderCommand::Ls(args) => {
            browsing::ls(&asking(args.path.as_ref().map(Path::new), is_partial)?, args, style)
        }
        FolderCommand::Cat { path, version, at } => {
            browsing::cat(&asking(Some(path), is_partial)?, path, *version, at.as_deref())
        }
        FolderCommand::Find { text, path, json } => {
            history::find(&asking(path.as_deref(), |_| true)?, text, path.as_deref(), *json)
        }
        FolderCommand::Add { dir, mode } => membership::add(&client()?, dir, *mode),
        FolderCommand::Join { ticket, dir, merge, plain, mode } => {
            membership::join(&client()?, ticket, dir, *mode, *merge, *plain)
        }
        FolderCommand::Ticket { folder, read_only } => {
            membership::ticket(&client()?, folder, *read_only)
        }
        FolderCommand::Share { args, encrypted: true, .. } => {
            sharing::share(&client()?, args, FolderAccess::Encrypted, false)
        }
        FolderCommand::Share { args, read_only, plain, .. } => {
            sharing::share(&client()?, args, FolderAccess::of(!read_only), *plain)
        }
        FolderCommand::Unshare(args) => sharing::unshare(&client()?, args),
        FolderCommand::Members(one) => sharing::members(&client()?, one, style),
        FolderCommand::Accept(args) => sharing::accept(&client()?, args),
        FolderCommand::Decline { offer, json } => sharing::decline(&client()?, offer, *json),
        FolderCommand::Leave { folder, dry_run } => membership::leave(&client()?, folder, *dry_run),
        FolderCommand::Versions { path, json } => {
            history::versions(&asking(Some(path), |_| true)?, path, *json, style)
        }
        FolderCommand::Restore(args) => {
            history::restore(&asking(args.path.as_deref(), |_| true)?, args)
        }
        FolderCommand::Log { folder, limit, json } => {
            history::log(&client()?, folder.as_deref(), *limit, *json, style)
        }
        FolderCommand::Conflicts { folder, json } => {
            conflicts::conflicts(&client()?, folder.as_deref(), *json, style)
        }
        FolderCommand::Resolve(args) => conflicts::resolve(&client()?, args),
        FolderCommand::Wait(args) => wait::wait(&client()?, args),
        FolderCommand::Pause(one) => control::pause(&client()?, one),
        FolderCommand::Resume(one) => control::resume(&client()?, one),
        FolderCommand::Rescan { one, verify } => control::rescan(&client()?, one, *verify),
        FolderCommand::Confirm(one) => control::confirm(&client()?, one),
        FolderCommand::Revert { one, dry_run, yes } => {
            control::revert(&client()?, one, *dry_run, *yes)
        }
        FolderCommand::Dismiss(one) => control::dismiss(&client()?, one),
        FolderCommand::Move { one, dir } => control::relocate(&client()?, one, dir),
        FolderCommand::Exclude { paths, free } => selection::exclude(&client()?, paths, *free),
        FolderCommand::Free(paths) => {
            let only = paths.paths.first().filter(|_| paths.paths.len() == 1);
            selection::free(&asking(only.map(Path::new), |_| true)?, paths)
        }
        FolderCommand::Why(paths) => why::why(&client()?, paths),
        FolderCommand::Include(paths) => selection::include(&client()?, paths),
        FolderCommand::Purge { folder, since: Some(since), yes, json } => {
            replicas::purge(&client()?, folder, since, *yes, *json)
        }
        FolderCommand::Purge { folder, since: None, yes, json } => {
            control::purge(&client()?, folder, *yes, *json)
        }
        FolderCommand::Verify(args) => replicas::verify(&client()?, args),
        FolderCommand::Rekey { replicas, new_code } => {
            let action = if *new_code { ReplicaAction::NewCode } else { ReplicaAction::Rekey };
            replicas::control(&client()?, replicas, action)
        }
        FolderCommand::Rejoin(args) => recover::rejoin::rejoin(flags, args),
        FolderCommand::Recover(args) => recover::recover(flags, args),
        FolderCommand::Set { one, options } => control::set(&client()?, one, *options),
    }
}

/// Sends a request, prints the answer as JSON or as text, and returns it.
fn call_and_print<T: DeserializeOwned>(
    client: &Client,
    request: &Request<T>,
    json: bool,
    describe: impl FnOnce(&T) -> String,
) -> Result<T, CliError> {
    print_answer(&client.reply(request)?, json, describe)
}

/// Prints an answer as JSON or as text, and returns it.
fn print_answer<T: DeserializeOwned>(
    reply: &Reply<T>,
    json: bool,
    describe: impl FnOnce(&T) -> String,
) -> Result<T, CliError> {
    let answer = reply.body()?;
    let shown = if json { reply.pretty()? } else { describe(&answer) };
    match print(&shown) {
        // A closed pipe must not hide a failure that the caller finds in the answer.
        Err(error) if error.exit() != error::Exit::Done => Err(error),
        _ => Ok(answer),
    }
}

#[cfg(test)]
mod tests;
