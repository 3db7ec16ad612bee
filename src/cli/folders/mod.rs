//! `node folder`: the commands for synced folders.

pub mod args;
pub mod backup;
mod browsing;
pub mod commands;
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
mod recover;
pub mod replicas;
mod selection;
mod sharing;
pub mod table;
mod wait;
mod why;

use kith_api::operation::Request;
use serde::de::DeserializeOwned;

use crate::cli::base::client::{Client, Reply};
use crate::cli::base::error::{self, CliError};
use crate::cli::base::terminal_style::print;
use crate::cli::base::words::sentence;

/// Sends a request, prints the answer as JSON or as text, and returns it.
fn call_and_print<T: DeserializeOwned>(
    client: &Client,
    request: &Request<T>,
    json: bool,
    describe: impl FnOnce(&T) -> String,
) -> Result<T, CliError> {
    print_answer(&client.reply(request)?, json, describe)
}

/// The consequences of an operation, one in each line.
fn lines(consequences: &[String]) -> String {
    consequences.iter().map(|line| sentence(line) + "\n").collect()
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
