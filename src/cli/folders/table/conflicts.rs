//! Formats the conflicts of synced folders: their list, the two sides of one, and its resolution.

use jiff::tz::TimeZone;
use kith_api::folders::{ConflictSides, Keep, Resolved, quantity};
use kith_api::times::local_time;
use kith_store::folders::{FoundFile, LostVersion};
use kith_text::program::KITH;
use kith_text::{in_shell, size, written};

use super::command;
use crate::cli::base::layout::{Column, Table};
use crate::cli::base::terminal_style::TerminalStyle;
use crate::cli::base::words::{folder_path, label, sentence};

const CONFLICTS: [Column; 3] =
    [Column::new("CONFLICT COPY"), Column::new("COPY").spare(1), Column::new("CURRENT").spare(0)];
const CONFLICTS_FOR_PEOPLE: [Column; 3] = [
    Column::new("CONFLICT COPY"),
    Column::new("COPY SAVED").spare(0),
    Column::new("CURRENT FILE SAVED").spare(1),
];

pub fn conflicts(
    all: &[LostVersion],
    unlisted: u64,
    zone: &TimeZone,
    style: TerminalStyle,
) -> String {
    if all.is_empty() && unlisted == 0 {
        return "no conflicts\n".into();
    }
    let mut table = Table::new(style.word(&CONFLICTS_FOR_PEOPLE, &CONFLICTS), style);
    for LostVersion { lost, stayed } in all {
        table.row([
            folder_path(&lost.path).into(),
            about(Some(lost), zone).into(),
            about(stayed.as_ref(), zone).into(),
        ]);
    }
    let mut text = table.lines();
    if unlisted > 0 {
        let more = quantity(unlisted, "more conflict");
        text += &format!("{more} in stopped folders, or beyond the first 1,000 of a folder\n");
    }
    text + &format!("to compare and resolve one: {KITH} folder resolve PATH\n")
}

fn about(file: Option<&FoundFile>, zone: &TimeZone) -> String {
    let Some(file) = file else { return "deleted".into() };
    let time = local_time(i64::try_from(file.modified_ms).unwrap_or(i64::MAX), zone);
    let by = if file.by.is_empty() { String::new() } else { format!(" by {}", label(&file.by)) };
    format!("{time}{by}, {}", size(file.bytes))
}

/// `folder resolve` without a choice.
pub fn conflict(sides: &ConflictSides, zone: &TimeZone) -> String {
    let ConflictSides { current, copy, diff, not_text, state } = sides;
    let mut lines = vec![
        format!("--- current: {}", about(current.as_ref(), zone)),
        format!("+++ copy:    {}", about(Some(copy), zone)),
    ];
    match diff.as_deref() {
        Some("") => lines.push("both files have the same content".into()),
        Some(diff) => lines.extend(written(diff)),
        None => {
            let why = not_text.as_deref().unwrap_or_default();
            lines.push(format!("cannot show the difference: {}", sentence(why)));
        }
    }
    lines.push(String::new());
    let keep = if current.is_some() { "keep the current file" } else { "discard the copy" };
    let choices = [(keep, "--keep current"), ("keep the copy", "--keep copy")];
    let merges = [
        ("merge both, unless they changed the same or adjacent lines", "--merge"),
        ("also keep lines that both added at the same place", "--keep both"),
    ];
    let resolve = format!("{KITH} folder resolve {}", in_shell(&copy.path));
    for (effect, flags) in choices.into_iter().chain(merges.into_iter().filter(|_| diff.is_some()))
    {
        lines.push(format!(
            "to {effect}: {}",
            command(&format!("{resolve} {flags} --if-unchanged {state}"))
        ));
    }
    if current.is_some() {
        let keep = command(&format!("{resolve} --keep current"));
        lines.push(format!("to merge by hand, edit the current file, then: {keep}"));
    }
    lines.join("\n") + "\n"
}

/// `folder resolve` with a choice.
pub fn resolved(keep: Keep, done: &Resolved) -> String {
    let how = match keep {
        Keep::Current => "discarded the conflict copy of",
        Keep::Copy => "kept the conflict copy as",
        Keep::Merged | Keep::Both => "merged both sides into",
    };
    let mut text = format!("{how} {}\n", sentence(&done.path));
    for path in &done.discarded {
        let restore = format!("{KITH} folder restore {}", in_shell(path));
        let side = if *path == done.path { "the earlier file" } else { "the conflict copy" };
        text += &format!("  to get {side} back: {}\n", command(&restore));
    }
    text
}

#[cfg(test)]
mod tests {
    use kith_api::samples;

    use super::*;

    #[test]
    fn the_difference_is_escaped_and_each_choice_is_tied_to_what_was_shown() {
        let found = samples::conflict();
        let sides = ConflictSides {
            current: found.current,
            copy: found.copy,
            diff: Some("@@ -1 +1 @@\n-milk\n+tea\u{1b}\n".into()),
            not_text: None,
            state: found.state,
        };
        let text = conflict(&sides, &TimeZone::UTC);
        assert!(text.contains("by bob, 140 B\n+++ copy:"), "{text}");
        assert!(text.contains("\n-milk\n+tea\\u{1b}\n"), "{text}");
        assert_eq!(text.matches("--if-unchanged 0123456789abcdef\n").count(), 4, "{text}");
        assert!(text.ends_with(" --keep current\n"), "an edit must not be refused: {text}");
    }
}
