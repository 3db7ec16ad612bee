//! The text of a message with files: the sender's words, then `NAME (SIZE)` and a ticket for each file.
//!
//! PURE.

use kith_pieces::ticket::Ticket;
use kith_text::program::KITH;
use kith_text::size;

use super::shapes::Transfer;

/// The default of `mail.body_bytes_max`.
const MESSAGE_BYTES_MAX: usize = 64 << 10;

/// The texts of as many messages as the files need, each with its files. The first has the words.
/// The web UI shows a button in place of each ticket.
pub(super) fn compose<'a>(
    msg: Option<&str>,
    mut files: &'a [Transfer],
) -> Vec<(String, &'a [Transfer])> {
    let mut messages = Vec::new();
    let mut lines = Vec::from_iter(msg.map(str::to_owned));
    while !files.is_empty() {
        let mut bytes = lines.first().map_or(0, |words| words.len() + 1);
        let mut count = 0;
        for file in files {
            let ticket = file.ticket.as_deref().unwrap_or_default();
            let both = format!("{} ({})\n{ticket}", file.name, size(file.bytes));
            if count > 0 && bytes + both.len() > MESSAGE_BYTES_MAX {
                break;
            }
            (bytes, count) = (bytes + both.len() + 1, count + 1);
            lines.push(both);
        }
        let (these, rest) = files.split_at(count);
        messages.push((std::mem::take(&mut lines).join("\n"), these));
        files = rest;
    }
    messages
}

/// The text without the tickets of its files. In a new message, each file says how to get it.
pub fn without_tickets(text: &str, is_new: bool) -> String {
    let shown = lines(text).map(|line| match line {
        Line::File(file) if is_new => format!("{file}: {KITH} receive"),
        Line::File(text) | Line::Text(text) => text.to_owned(),
    });
    shown.collect::<Vec<_>>().join("\n")
}

/// Whether there is nothing to read besides the files.
pub fn has_only_files(text: &str) -> bool {
    lines(text).all(|line| matches!(line, Line::File(_)))
}

enum Line<'a> {
    Text(&'a str),
    File(&'a str),
}

fn lines(text: &str) -> impl Iterator<Item = Line<'_>> {
    let mut lines = text.split('\n').peekable();
    std::iter::from_fn(move || {
        let line = lines.next()?;
        let describes = |next: &&str| next.parse().is_ok_and(|file| name_in(line, &file).is_some());
        let ticket = lines.next_if(describes);
        Some(if ticket.is_some() { Line::File(line) } else { Line::Text(line) })
    })
}

/// The name of a file, if the line above its ticket has one.
pub(super) fn name_in<'a>(line: &'a str, ticket: &Ticket) -> Option<&'a str> {
    line.strip_suffix(&format!(" ({})", size(ticket.bytes)))
}

#[cfg(test)]
mod tests {
    use kith_pieces::ticket::Hints;
    use proptest::prelude::*;

    use super::*;
    use crate::samples;

    fn ticket() -> Ticket {
        Ticket { file: "ab".repeat(32).parse().unwrap(), bytes: 12, hints: Hints::default() }
    }

    #[test]
    fn a_ticket_is_hidden_only_below_the_name_and_true_size_of_its_file() {
        let sent = format!("a.txt (12 B)\n{}", ticket());
        assert_eq!(without_tickets(&sent, true), "a.txt (12 B): kith receive");
        assert!(has_only_files(&sent));
        for before in ["", "look:\n", "a.txt (1 B)\n"] {
            let pasted = format!("{before}{}", ticket());
            assert_eq!(without_tickets(&pasted, true), pasted);
        }
    }

    #[test]
    fn many_files_fill_as_few_messages_as_the_default_limit_allows() {
        let defaults = include_str!("../../../config/network/default.toml");
        assert!(defaults.contains(&format!("\nbody_bytes_max = {MESSAGE_BYTES_MAX}\n")));
        let ticket = Some(ticket().to_string());
        let file = Transfer { bytes: 12, ticket, ..Transfer::from(&samples::shared(1)) };
        let files = vec![file; 2_000];
        let messages = compose(Some("hello"), &files);
        assert_eq!(messages.iter().map(|(_, files)| files.len()).sum::<usize>(), files.len());
        for (at, (text, files)) in messages.iter().enumerate() {
            assert!(text.len() <= MESSAGE_BYTES_MAX);
            assert!(text.len() > MESSAGE_BYTES_MAX - 400 || at + 1 == messages.len());
            assert_eq!(text.matches("kith1").count(), files.len());
            assert_eq!(has_only_files(text), at > 0);
        }
    }

    proptest! {
        #[test]
        fn the_words_of_the_sender_stay(words in "(?s).*") {
            let text = format!("{words}\na.txt (12 B)\n{}", ticket());
            prop_assert_eq!(without_tickets(&text, false), format!("{words}\na.txt (12 B)"));
            prop_assert!(!has_only_files(&text));
        }
    }
}
