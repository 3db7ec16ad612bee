//! The verbs of `letters` that are about whole conversations.

use kith_api::requests::{AskDelete, Came};
use kith_api::shapes::Correspondence;
use kith_api::{attachments, op};
use kith_store::unix_ms;

use super::args::{DeleteArgs, Flags, ReadArgs};
use super::client::Client;
use super::error::CliError;
use super::letters::{acknowledge, json, print_note};
use super::receive::tell_of_files;
use super::terminal_style::{TerminalStyle, print, print_for_good, somebody_reads};
use super::{daemon, table};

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
