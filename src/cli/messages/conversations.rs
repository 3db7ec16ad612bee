//! `messages`, which lists, shows and deletes messages, and `relays`.

use std::collections::BTreeMap;

use kith_api::shapes::{
    AskDelete, Came, Correspondence, Deliveries, HexLetter, Letter, Letters, Relays,
};
use kith_api::{attachments, op};
use kith_pieces::deliveries::DeliveryState;
use kith_pieces::ticket::Ticket;
use kith_store::unix_ms;
use kith_text::program::KITH;

use super::args::{DeleteArgs, MessagesArgs, OneMessage, ReadArgs};
use super::{acknowledge, table};
use crate::cli::base::client::Client;
use crate::cli::base::daemon;
use crate::cli::base::error::CliError;
use crate::cli::base::flags::{Flags, ShowLive};
use crate::cli::base::output::{json, live, print_note};
use crate::cli::base::terminal_style::{TerminalStyle, print, print_for_good, somebody_reads};

/// `node letters read`: new letters count as read once they are printed.
pub fn read(flags: &Flags, args: &ReadArgs) -> Result<(), CliError> {
    if !args.peek {
        somebody_reads().map_err(CliError::unread)?;
    }
    let client = Client::to(daemon::find(flags)?);
    let page = client.call(&op::conversation(&args.who).with_some("limit", args.limit))?;
    let text = match args.json {
        true => json(&page, true)?,
        false => table::conversation(&readable(page.clone()), unix_ms()),
    };
    if args.peek {
        print(&text)?;
    } else {
        // A closed pipe is an error here, because letters that nobody saw must stay unread.
        print_for_good(&text).map_err(CliError::unread)?;
        let new = page.letters.iter().filter(|letter| !letter.sent && !letter.read);
        acknowledge(&client, new.map(|letter| Came { id: letter.id, from: page.with }))?;
    }
    if !args.json {
        let came = page.letters.iter().filter(|letter| !letter.sent);
        tell_of_files(&client, came.map(|letter| (letter.id, letter.text.as_deref())));
    }
    if page.older.is_some() && !args.json {
        let shown = page.letters.len();
        print_note(&format!("showing the last {shown} messages; use --limit to see older ones"));
    }
    Ok(())
}

/// Hides the tickets of files from people.
fn readable(mut page: Correspondence) -> Correspondence {
    if TerminalStyle::of_stdout().is_for_people() {
        for letter in &mut page.letters {
            let is_new = !letter.sent && !letter.read;
            letter.text =
                letter.text.take().map(|text| attachments::without_tickets(&text, is_new));
        }
    }
    page
}

pub fn delete(flags: &Flags, args: &DeleteArgs) -> Result<(), CliError> {
    let client = Client::to(daemon::find(flags)?);
    let asked = AskDelete {
        with: args.with.clone(),
        letters: (!args.ids.is_empty()).then(|| args.ids.clone()),
        everywhere: args.everywhere,
    };
    let deleted = client.call(&op::delete(&asked))?;
    print(&match args.json {
        true => json(deleted, true)?,
        false => table::deleted(&deleted, args.everywhere),
    })
}

/// Lists the sent messages, or shows one.
pub fn list(client: &Client, args: &MessagesArgs, style: TerminalStyle) -> Result<(), CliError> {
    if let Some(OneMessage::Show { id, show }) = &args.one {
        return live(client, &op::letter(id), *show, style, |letter: Letter, now, style| {
            let graph = client.call(&op::graph())?;
            Ok(table::letter(&letter, &graph, now, style))
        });
    }
    let request =
        op::letters().with_some("with", args.with.as_ref()).with_some("limit", args.limit);
    let draw = |all: Letters, now, style| Ok(table::letters(&all, now, style));
    live(client, &request, args.show, style, draw)
}

pub fn relays(client: &Client, show: ShowLive, style: TerminalStyle) -> Result<(), CliError> {
    live(client, &op::relays(), show, style, |relays: Relays, _, style| {
        Ok(table::relays(&relays, style))
    })
}

pub fn deliveries(client: &Client, with: Option<&str>) -> Result<Deliveries, CliError> {
    client.call(&op::deliveries().with_some("with", with))
}

/// Tells the user how to get the files in these received messages, or that they cannot arrive.
pub fn tell_of_files<'a>(
    client: &Client,
    messages: impl Iterator<Item = (HexLetter, Option<&'a str>)>,
) {
    let tickets_in = |text: Option<&str>| Ticket::all_in(text.unwrap_or_default()).len();
    let tickets: BTreeMap<_, _> = messages.map(|(id, text)| (id.0, tickets_in(text))).collect();
    let mut obtainable: usize = tickets.values().sum();
    if obtainable == 0 {
        return;
    }
    match deliveries(client, None) {
        Ok(all) => {
            let shown = all.incoming.iter().filter(|file| tickets.contains_key(&file.message.0));
            for file in shown {
                let is_lost = file.removed && file.state == DeliveryState::Failed;
                if is_lost {
                    print_note(&format!("{} cannot arrive: {}", file.name, file.why));
                }
                if is_lost || file.state == DeliveryState::Received {
                    obtainable = obtainable.saturating_sub(1);
                }
            }
        }
        // The messages are printed already, so the command goes on.
        Err(error) => print_note(&format!("warning: {}", error.in_short())),
    }
    if obtainable > 0 {
        print_note(&format!("{KITH} receive downloads the files"));
    }
}
