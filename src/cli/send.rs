//! `msg`, and `send`, which shares files with one node and sends it their tickets in a message.

use serde::Serialize;

use super::args::{Flags, Follow, MsgArgs, PushArgs, SendArgs};
use super::client::Client;
use super::error::CliError;
use super::files::{self, ShareOutput};
use super::letters::{self, json, print_note};
use super::terminal_style::print;
use super::{daemon, table};
use crate::api::requests::{AskPush, AskShare, ShareBegun};
use crate::api::shapes::{Pushed, Shaped, Transfer};
use crate::os::shell::expand_wildcards;
use crate::pieces::ticket::Ticket;
use crate::text::program::KITH;

/// `kith send --json`
#[derive(Serialize)]
struct SendOutput {
    letter: Pushed,
    files: Vec<ShareOutput>,
}

/// `kith msg WHO TEXT…`
pub fn msg(flags: &Flags, args: &MsgArgs) -> Result<(), CliError> {
    let msg = (args.text != ["-"]).then(|| args.text.join(" "));
    let push = PushArgs {
        to: args.who.clone(),
        msg,
        wait: args.wait,
        json: args.json,
        ..PushArgs::default()
    };
    letters::push(flags, &push)
}

/// `kith send FILE… --to WHO`: the letter is sent only if all files are shared.
pub fn send(flags: &Flags, args: &SendArgs) -> Result<(), CliError> {
    let paths = expand_wildcards(&args.paths).into_iter().map(|path| files::existing(&path));
    let paths = paths.collect::<Result<Vec<_>, _>>()?;
    let client = Client::to(daemon::find(flags)?);
    let follow = Follow { progress: args.progress, ..Follow::default() };
    let mut shared = Vec::new();
    let mut to = args.to.clone();
    let mut warnings = Vec::new();
    for path in paths {
        let begun: ShareBegun = client.post("share", &AskShare { path, to: Some(to.clone()) })?;
        shared.push(files::until_shared(&client, &begun, &follow)?);
        // The name is resolved once, so that all files and the letter go to the same key.
        to = begun.recipient.map_or(to, |id| id.0.to_string());
        warnings.extend(begun.warning);
    }
    let asked =
        AskPush { to, text: Some(letter(args.msg.as_deref(), &shared)), ..AskPush::default() };
    let pushed = client.post::<Shaped<Pushed>>("letters", &asked).inspect_err(|_| {
        let shared = shared.iter().map(|file| file.name.as_str()).collect::<Vec<_>>().join(", ");
        print_note(&format!("{shared} stays shared; to stop sharing it, run {KITH} forget FILE"));
    })?;
    let Shaped { body: mut letter, .. } = pushed;
    letter.warnings.extend(warnings);
    for file in shared.iter().filter(|file| is_public(file)) {
        print_note(&format!(
            "{} was public already and stays public; to restrict it, run {KITH} forget FILE and send it again",
            file.name
        ));
    }
    for warning in &letter.warnings {
        print_note(&format!("warning: {warning}"));
    }
    if args.json {
        let files = shared.into_iter().map(files::shared).collect::<Result<_, _>>()?;
        return print(&json(SendOutput { letter, files }, true)?);
    }
    print(&table::sent(&letter, &shared))
}

/// Whether every member can download a shared file.
fn is_public(file: &Transfer) -> bool {
    let ticket = file.ticket.as_deref().and_then(|ticket| ticket.parse::<Ticket>().ok());
    ticket.is_some_and(|ticket| ticket.hints.sender.is_none())
}

/// The text of the letter. The page shows a button in place of each ticket.
fn letter(msg: Option<&str>, files: &[Transfer]) -> String {
    let mut lines: Vec<String> = msg.into_iter().map(str::to_owned).collect();
    for file in files {
        lines.push(format!("{} ({})", file.name, crate::text::size(file.bytes)));
        lines.extend(file.ticket.clone());
    }
    lines.join("\n")
}
