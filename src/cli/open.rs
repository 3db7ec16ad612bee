//! The command `open`.

use super::args::{Flags, OpenArgs};
use super::client::Client;
use super::daemon;
use super::error::CliError;
use super::queries::once;
use crate::api::requests::Link;

/// Prints a sign-in link. Starting a browser with it would show its key in the list of processes.
pub fn open(flags: &Flags, args: &OpenArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    once(client.post_text("session/link", &()), args.json, |link: Link| {
        Ok(format!("{}\n", link.url))
    })
}
