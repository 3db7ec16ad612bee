//! Makes text from other nodes safe to print, and numbers of bytes readable.
//!
//! PURE: knows characters, nothing else. Labels, pings and reasons come from peers, so they must go through [`escape`]
//! before they are printed.

pub mod address;
pub mod amount;
pub mod program;
pub mod typed;

use serde::Serialize;
use unicode_width::UnicodeWidthChar;

/// Maximum width of one escaped label, in columns.
pub const COLUMNS_MAX: usize = 64;

/// Maximum width of a text that may end in a command. It has room for the longest path.
pub const COMMAND_COLUMNS_MAX: usize = 32 * 1024;

/// Units of bytes, largest first.
pub const UNITS: [(u64, &str); 4] =
    [(1 << 40, "TiB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];

/// Maximum number of items that a sentence names.
pub const ITEMS_NAMED: usize = 3;

/// The name that an enum's variant has in JSON, which tables and settings use, too.
pub fn variant_name(variant: impl Serialize) -> &'static str {
    serde_variant::to_variant_name(&variant).expect("it is an enum")
}

/// A number with its noun: `1 file`, `2 files`.
pub fn quantity(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// The first items of a list, and the number of the others.
pub fn first_few(items: &[String]) -> String {
    let named = items[..items.len().min(ITEMS_NAMED)].join(", ");
    match items.len().saturating_sub(ITEMS_NAMED) {
        0 => named,
        more => format!("{named} and {more} more"),
    }
}

/// Formats a number of bytes in the largest unit that fits: `3.0 MiB`, `480 MiB`.
pub fn size(bytes: u64) -> String {
    let Some((unit, word)) = UNITS.iter().find(|(unit, _)| bytes >= *unit) else {
        return format!("{bytes} B");
    };
    match bytes / unit {
        whole @ 0..10 => format!("{whole}.{} {word}", bytes % unit * 10 / unit),
        whole => format!("{whole} {word}"),
    }
}

/// Quotes a path or another argument for a shell, if necessary.
///
/// The result is safe to print, and [`escape_to`] does not change what it means to the shell. So a
/// command can be part of a sentence that is escaped as a whole.
pub fn in_shell(argument: impl std::fmt::Display) -> String {
    let text = argument.to_string();
    let is_hidden = |c: char| c == '\\' || deceives(c);
    let is_plain = |c: char| c.is_alphanumeric() && !deceives(c) || "/._-+:,@%=".contains(c);
    if !text.is_empty() && !text.starts_with('=') && text.chars().all(is_plain) {
        return text;
    }
    if text.contains(is_hidden) {
        // Within double quotes, one backslash before a digit means the same as two.
        let mut format = String::new();
        for (at, c) in text.char_indices() {
            if is_hidden(c) || "\"$`!%".contains(c) || at == 0 && c == '-' {
                format.extend(c.to_string().bytes().map(|byte| format!("\\{byte:03o}")));
            } else {
                format.push(c);
            }
        }
        return format!("\"$(printf \"{format}\")\"");
    }
    if text.contains('\'') && !text.contains(['"', '$', '`', '!']) {
        return format!("\"{text}\"");
    }
    format!("'{}'", text.replace('\'', r#"'"'"'"#))
}

/// Escapes the characters that could act on a terminal or deceive a reader (`\u{1b}`). A result of more than
/// [`COLUMNS_MAX`] columns is cut and ends with `…`.
pub fn escape(text: &str) -> String {
    escape_to(text, COLUMNS_MAX)
}

/// As [`escape`], but with a limit of `columns_max` columns.
pub fn escape_to(text: &str, columns_max: usize) -> String {
    visible(text, columns_max, true)
}

/// As [`escape_to`], for text that should already be escaped: backslashes are not doubled.
pub fn tame(text: &str, columns_max: usize) -> String {
    visible(text, columns_max, false)
}

/// Splits the text of a letter into lines. Keeps tabs, backslashes, and the invisible characters that emoji and many
/// scripts need. Escapes all other characters that could act on a terminal or change the order of reading.
pub fn written(text: &str) -> Vec<String> {
    let text = text.trim_prefix('\u{feff}').trim_suffix('\n');
    text.split('\n').map(|line| written_line(line.trim_suffix('\r'))).collect()
}

fn written_line(line: &str) -> String {
    let mut shown = String::with_capacity(line.len());
    // Some flags, such as that of Scotland, are a black flag followed by invisible letters.
    let mut in_flag = false;
    for c in line.chars() {
        in_flag = c == '\u{1f3f4}' || in_flag && matches!(c, '\u{e0020}'..='\u{e007f}');
        if deceives(c) && !in_flag && !shapes(c) {
            shown.extend(c.escape_unicode());
        } else {
            shown.push(c);
        }
    }
    shown
}

/// Whether this is an invisible character that normal text needs: a tab, a joiner, a place where a word may be broken,
/// a mark of the writing direction, or a variant of an emoji or character. The page has the same list in
/// web/src/words.ts.
fn shapes(c: char) -> bool {
    matches!(c,
        '\t' | '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2060}'
        | '\u{fe00}'..='\u{fe0f}' | '\u{e0100}'..='\u{e01ef}')
}

fn visible(text: &str, columns_max: usize, backslashes: bool) -> String {
    let is_plain = |byte: u8| matches!(byte, b' '..=b'~') && byte != b'\\';
    if text.len() <= columns_max && text.bytes().all(is_plain) {
        return text.to_owned();
    }
    let mut shown = String::new();
    let mut columns = 0;
    for c in text.chars() {
        let piece: String = match c {
            '\\' if !backslashes => c.into(),
            '\n' | '\r' | '\t' | '\\' => c.escape_default().collect(),
            c if deceives(c) => c.escape_unicode().collect(),
            c => c.into(),
        };
        // A character without width counts as one column. Otherwise, a text could have thousands of them and still be
        // within the limit.
        let width: usize = piece.chars().map(|c| c.width().unwrap_or(1).max(1)).sum();
        if columns + width > columns_max {
            shown.push('…');
            break;
        }
        columns += width;
        shown.push_str(&piece);
    }
    shown
}

/// Whether a character is invisible, moves the cursor, or changes the order of other characters.
fn deceives(c: char) -> bool {
    c.is_control()
        || matches!(c,
            '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}'
            | '\u{180b}'..='\u{180f}' | '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}'
            | '\u{2060}'..='\u{206f}' | '\u{3164}' | '\u{fe00}'..='\u{fe0f}' | '\u{feff}'
            | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{fffe}'..='\u{ffff}' | '\u{e0000}'..='\u{e0fff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_argument_with_a_space_is_one_argument_when_it_is_copied() {
        for (text, typed) in [
            ("config/bob", "config/bob"),
            ("my net", "'my net'"),
            ("it's", r#""it's""#),
            ("it's $5", r#"'it'"'"'s $5'"#),
            ("a\\b", r#""$(printf "a\134b")""#),
            ("a;b", "'a;b'"),
            ("~", "'~'"),
            ("", "''"),
        ] {
            assert_eq!(in_shell(text), typed);
        }
    }

    #[test]
    fn plain_text_is_left_alone() {
        for text in ["alice", "Zoë's laptop", "ноутбук", "電腦", "🦀", ""] {
            assert_eq!(escape(text), text);
        }
    }

    #[test]
    fn what_acts_on_a_terminal_becomes_visible() {
        for (text, shown) in [
            ("\x1b[2J", "\\u{1b}[2J"),
            ("a\nb\tc\rd", "a\\nb\\tc\\rd"),
            ("a\\nb", "a\\\\nb"),
            ("\u{202e}gpj.exe", "\\u{202e}gpj.exe"),
            ("\u{2066}x\u{2069}", "\\u{2066}x\\u{2069}"),
            ("a\u{200b}b", "a\\u{200b}b"),
            ("\u{9b}31m", "\\u{9b}31m"),
            ("\u{2028}", "\\u{2028}"),
            ("\u{fffe}", "\\u{fffe}"),
            ("\0\u{7f}", "\\u{0}\\u{7f}"),
        ] {
            assert_eq!(escape(text), shown);
        }
    }

    #[test]
    fn a_letter_is_shown_as_it_was_written() {
        for line in [
            "I ❤\u{fe0f} it 👩\u{200d}💻 1\u{fe0f}\u{20e3}",
            "می\u{200c}خواهم",
            "क्\u{200d}ष",
            "Preis:\t5 €",
            r"C:\Users\anna, \u{1b}",
            "🏴\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}!",
            "שלום\u{200f}!",
            "葛\u{e0100}",
        ] {
            assert_eq!(written(line), [line]);
        }
        assert_eq!(
            written("\u{feff}Hallo Anna,\r\n\r\nbis dann!\r\n"),
            ["Hallo Anna,", "", "bis dann!"]
        );
        for (line, shown) in [
            ("\x1b[2J\u{9b}31m\0", r"\u{1b}[2J\u{9b}31m\u{0}"),
            ("a\rb\x08", r"a\u{d}b\u{8}"),
            ("\u{202e}gpj.exe\u{2066}", r"\u{202e}gpj.exe\u{2066}"),
            ("\u{2028}\u{e0041}", r"\u{2028}\u{e0041}"),
        ] {
            assert_eq!(written(line), [shown]);
        }
    }

    #[test]
    fn what_is_escaped_once_is_left_alone() {
        for text in ["a\nb", "\\", "\u{202e}gpj.exe", "plain"] {
            assert_eq!(tame(&escape(text), 64), escape(text), "{text:?}");
            let harmless = |c: char| !c.is_control() && c != '\u{202e}';
            assert!(tame(text, 64).chars().all(harmless), "{text:?}");
        }
    }

    #[test]
    fn it_never_takes_more_than_its_columns() {
        let marks = "e\u{301}".repeat(500);
        for text in ["x".repeat(500), "電".repeat(500), "\x1b".repeat(500), marks] {
            let shown = escape(&text);
            let columns: usize = shown.chars().map(|c| c.width().unwrap_or(1).max(1)).sum();
            assert!(columns <= COLUMNS_MAX + 1, "{columns}");
            assert!(shown.ends_with('…'));
        }
    }
}
