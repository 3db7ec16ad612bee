//! Both sides of a conversation.

use kith_api::shapes::{Correspondence, Deleted, Exchanged};
use kith_base::text::variant_name;
use kith_mail::rows::LetterState;
use kith_text::escape_to;
use kith_text::program::KITH;

use super::{node, text_lines, written_ago};

/// Maximum width of a name in front of a letter, in columns.
const NAME_COLUMNS_MAX: usize = 20;

/// `node letters read`
pub fn conversation(page: &Correspondence, now_ms: u64) -> String {
    let with = node(&page.label, page.with);
    if page.letters.is_empty() {
        return format!("no messages to or from {with}; send one with {KITH} msg WHO TEXT\n");
    }
    let them = match page.label.as_str() {
        "" => page.with.0.short(),
        label => escape_to(label, NAME_COLUMNS_MAX),
    };
    let heads: Vec<(String, String)> = page
        .letters
        .iter()
        .map(|letter| (written_ago(letter.created_ms, letter.at_ms, now_ms), writer(letter, &them)))
        .collect();
    let times = heads.iter().map(|(time, _)| time.chars().count()).max().unwrap_or(0);
    let names = heads.iter().map(|(_, name)| name.chars().count()).max().unwrap_or(0);
    let mut text = format!("{with}\n");
    for (letter, (time, name)) in page.letters.iter().zip(&heads) {
        let mut before = format!("  {}  {time:times$}  {name:names$}  ", letter.id.0.short());
        for line in lines(letter) {
            text += &format!("{}\n", format!("{before}{line}").trim_end());
            before = " ".repeat(times + names + 16);
        }
    }
    text
}

/// The writer of a letter: a name, or `you`. The state follows if the letter is not delivered: `you (queued)`.
fn writer(letter: &Exchanged, them: &str) -> String {
    match letter.state {
        None => them.to_owned(),
        Some(LetterState::Delivered | LetterState::Read) => "you".into(),
        Some(state) => format!("you ({})", variant_name(state)),
    }
}

fn lines(letter: &Exchanged) -> Vec<String> {
    match (&letter.text, &letter.body_base64) {
        (None, None) => vec!["[text not stored]".into()],
        (text, base64) => text_lines(text.as_deref(), base64.as_deref()),
    }
}

pub fn deleted(done: &Deleted, everywhere: bool) -> String {
    let letters = |n: u64| match n {
        1 => "1 message".to_owned(),
        n => format!("{n} messages"),
    };
    let Deleted { deleted, withdrawn, asked, there } = *done;
    let mut text = format!("deleted {}\n", letters(deleted));
    if withdrawn > 0 {
        text +=
            &format!("{} had not been sent yet and will not be delivered\n", letters(withdrawn));
    }
    if asked > 0 {
        text += &format!(
            "{} may have been delivered; the recipient is asked to delete what is still unread\n",
            letters(asked)
        );
    }
    if there > 0 {
        let more =
            if everywhere { "" } else { " (--everywhere asks it to delete what is still unread)" };
        text += &format!("the recipient keeps {}{more}\n", letters(there));
    }
    text
}

#[cfg(test)]
mod tests {
    use kith_actors::messages::ConversationLetter;
    use kith_api::samples::{self, WRITTEN_MS, id};
    use kith_api::shapes::HexId;
    use kith_mail::rows::LetterState as State;

    use super::*;

    #[test]
    fn both_sides_are_shown_and_what_has_not_arrived_is_marked() {
        let sent = |state, body: Option<&str>| {
            let body = body.map(|body| body.as_bytes().into());
            ConversationLetter::Sent { letter: samples::letter(3, state), body }.into()
        };
        let came = |seed, text: &str| {
            ConversationLetter::Came(samples::came(seed, id(2), text.as_bytes())).into()
        };
        let mut page = Correspondence {
            with: HexId(id(2)),
            label: "bob\x1b[2J".into(),
            letters: vec![
                came(1, "hello\nyou  forged"),
                sent(State::Read, Some("hi\x1b[2J")),
                sent(State::Queued, Some("still there?")),
                sent(State::Failed, None),
                ConversationLetter::Came(samples::came(9, id(2), b"\xff\xfe\xfd")).into(),
            ],
            older: None,
        };
        insta::assert_snapshot!(conversation(&page, WRITTEN_MS + 65_000), @r#"
        bob\u{1b}[2J (22222222)
          11111111  65 s ago  bob\u{1b}[2J  hello
                                            you  forged
          33333333  65 s ago  you           hi\u{1b}[2J
          33333333  65 s ago  you (queued)  still there?
          33333333  65 s ago  you (failed)  [text not stored]
          99999999  65 s ago  bob\u{1b}[2J  [about 3 B of binary data; kith inbox --peek --json shows it]
        "#);
        let done = Deleted { deleted: 9, withdrawn: 1, asked: 2, there: 3 };
        insta::assert_snapshot!(deleted(&done, false), @r#"
        deleted 9 messages
        1 message had not been sent yet and will not be delivered
        2 messages may have been delivered; the recipient is asked to delete what is still unread
        the recipient keeps 3 messages (--everywhere asks it to delete what is still unread)
        "#);
        assert_eq!(
            deleted(&Deleted { deleted: 1, ..Deleted::default() }, true),
            "deleted 1 message\n"
        );
        page.letters.clear();
        page.label.clear();
        insta::assert_snapshot!(conversation(&page, WRITTEN_MS), @"no messages to or from 22222222; send one with kith msg WHO TEXT");
    }
}
