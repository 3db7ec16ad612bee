//! Reads text that people typed, pasted or saved in a file.
//!
//! [`decode`] reads the bytes of a file. Copying adds blanks and quotes to a word: [`bare`] removes them around the
//! word, [`joined`] also within it.

use unicode_normalization::UnicodeNormalization;

/// The error for bytes that are not text, with the position of the first wrong byte.
#[derive(Clone, Debug, PartialEq, Eq, derive_more::Display)]
#[display("{} is not {expected}; save it as UTF-8", self.place())]
pub struct NotText {
    expected: &'static str,
    /// The line, from 1.
    line: usize,
    /// The character in that line, from 1.
    column: usize,
}

impl std::error::Error for NotText {}

impl NotText {
    /// The position: `line 2, character 7`.
    pub fn place(&self) -> String {
        format!("line {}, character {}", self.line, self.column)
    }

    /// An error at the position that follows the text `before`.
    fn after(before: &str, expected: &'static str) -> NotText {
        let line = before.matches('\n').count() + 1;
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        NotText { expected, line, column }
    }
}

/// Reads the text of a file: UTF-8, or UTF-16 if the file begins with its byte order mark. The result has no mark.
pub fn decode(bytes: &[u8]) -> Result<String, NotText> {
    let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
    if !is_malformed {
        return Ok(text.into_owned());
    }
    let expected = if encoding == encoding_rs::UTF_8 { "UTF-8" } else { "UTF-16" };
    let before = text.split(char::REPLACEMENT_CHARACTER).next().unwrap_or_default();
    Err(NotText::after(before, expected))
}

/// Reads the text of an argument or an environment variable, which must be UTF-8. Does not look for a byte order mark,
/// because text in some code pages begins with the same bytes.
pub fn utf8(bytes: &[u8]) -> Result<&str, NotText> {
    std::str::from_utf8(bytes).map_err(|error| {
        let good = &bytes[..error.valid_up_to()];
        NotText::after(&String::from_utf8_lossy(good), "UTF-8")
    })
}

const QUOTES: [(char, char); 9] = [
    ('"', '"'),
    ('\'', '\''),
    ('`', '`'),
    ('<', '>'),
    ('“', '”'),
    ('„', '“'),
    ('‘', '’'),
    ('«', '»'),
    ('»', '«'),
];

/// Whether this character is white space or invisible.
pub fn is_blank(c: char) -> bool {
    c.is_whitespace()
        || matches!(c, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{2066}'..='\u{2069}' | '\u{feff}')
}

/// Removes what copying adds around a word: blanks, quotes, a final full stop or comma. Only for addresses, ids,
/// tickets and numbers, which never begin or end with such a character; not for secrets and letters.
pub fn bare(text: &str) -> &str {
    let mut rest = text;
    loop {
        let mut word = rest.trim_matches(is_blank).trim_end_matches(['.', ',']);
        for (open, close) in QUOTES {
            let inside = word.strip_prefix(open).and_then(|word| word.strip_suffix(close));
            word = inside.unwrap_or(word);
        }
        if word.len() == rest.len() {
            return word;
        }
        rest = word;
    }
}

/// As [`bare`]. Also turns the wide letters, dots and hyphens of other keyboards and of web pages into ASCII.
pub fn word(text: &str) -> String {
    let narrow = |c: char| match c {
        // The wide characters are in the same order as those of ASCII.
        '\u{ff01}'..='\u{ff5e}' => char::from_u32(u32::from(c) - 0xfee0).unwrap_or(c),
        '。' => '.',
        '\u{2010}' | '\u{2011}' | '\u{2212}' => '-',
        c => c,
    };
    let text: String = text.chars().map(narrow).collect();
    bare(&text).to_owned()
}

/// As [`bare`]. Also removes blanks and line ends within the word, because mail programs break long words.
pub fn joined(text: &str) -> String {
    bare(text).chars().filter(|c| !is_blank(*c)).collect()
}

/// Converts a name for comparisons. Upper and lower case become equal. An accented letter becomes one character, even
/// if it was written as a letter and its accent.
pub fn folded(name: &str) -> String {
    // A search folds every name of a folder.
    if name.is_ascii() {
        return name.to_ascii_lowercase();
    }
    name.nfc().flat_map(char::to_uppercase).flat_map(char::to_lowercase).nfc().collect()
}

/// Like [`folded`], and without the accents of European letters.
pub fn unaccented(name: &str) -> String {
    let name = folded(name);
    if name.is_ascii() {
        return name;
    }
    name.nfd().filter(|c| !('\u{300}'..='\u{36f}').contains(c)).nfc().collect()
}

/// A name with each accented letter as one character. macOS stores the accent apart.
pub fn composed(name: &str) -> String {
    name.nfc().collect()
}

/// The reverse of [`composed`].
pub fn decomposed(name: &str) -> String {
    name.nfd().collect()
}

/// The hex digits of an id in lower case. The id may be written as it is printed: `6e5235f3`, `6E5235F3…`, or after a
/// name as in `Jörg (6e5235f3)`. A whole id may have line breaks.
pub fn id_digits(text: &str) -> Option<String> {
    let hex = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_hexdigit());
    let whole = joined(text);
    if matches!(whole.len(), 32 | 64) && hex(&whole) {
        return Some(whole.to_ascii_lowercase());
    }
    let (_, digits) = name_and_id(text);
    let digits = digits.unwrap_or(bare(text)).trim_end_matches(['…', '.']);
    hex(digits).then(|| digits.to_ascii_lowercase())
}

/// The name in a text such as `Jörg (6e5235f3)`, the form in which nodes, files and letters are printed. Without an id,
/// the name is the whole text.
pub fn name_part(text: &str) -> &str {
    match name_and_id(text) {
        (name, Some(_)) if !name.is_empty() => name,
        _ => bare(text),
    }
}

/// The text before the last brackets. Also the text in the brackets, if that can be an id.
fn name_and_id(text: &str) -> (&str, Option<&str>) {
    let text = bare(text);
    // Letters from strangers are printed with this mark.
    let text = text.strip_suffix("(request)").map_or(text, bare);
    let parts = text.strip_suffix(')').and_then(|text| text.rsplit_once('('));
    match parts {
        Some((name, id)) if id.trim_end_matches('…').bytes().all(|b| b.is_ascii_hexdigit()) => {
            (name.trim_end(), Some(id))
        }
        _ => (text, None),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_id_is_read_as_it_is_printed() {
        let whole = "6e5235f3".repeat(8);
        let (first, rest) = whole.split_at(30);
        for (text, digits) in [
            ("6e5235f3", "6e5235f3"),
            (" 6E5235F3… ", "6e5235f3"),
            ("\"6e5235f3...\"", "6e5235f3"),
            ("Jörg (6e5235f3)", "6e5235f3"),
            ("Jörg (6e5235f3…),", "6e5235f3"),
            ("mallory (12345678) (6e5235f3) (request)", "6e5235f3"),
            ("6e52", "6e52"),
            (&format!("{first}\r\n  {rest}"), &whole),
            (&format!("Jörg ({whole})"), &whole),
        ] {
            assert_eq!(id_digits(text).as_deref(), Some(digits), "{text:?}");
        }
        for text in ["", "…", "()", "Jörg", "Jörg ()", "6e5235f3 (Jörg)", "dead beef", "(6e52"]
        {
            assert_eq!(id_digits(text), None, "{text:?}");
        }
        assert_eq!(name_part("Jörg (6e5235f3)"), "Jörg");
        assert_eq!(name_part(" Jörg (home) "), "Jörg (home)");
        assert_eq!(name_part("(6e5235f3)"), "(6e5235f3)");
    }

    #[test]
    fn a_name_is_the_same_in_capitals_and_with_its_accents_apart() {
        for text in ["Jörg", "Jo\u{308}rg", "JÖRG", "jO\u{308}RG"] {
            assert_eq!(folded(text), "jörg", "{text:?}");
        }
        assert_eq!(folded("ΟΔΟΣ"), folded("οδος"));
        assert_eq!(folded("Straße"), folded("STRASSE"));
        assert_ne!(folded("Jorg"), folded("Jörg"));
    }

    proptest! {
        #[test]
        fn no_text_is_too_odd(text in any::<String>(), bytes in any::<Vec<u8>>()) {
            prop_assert!(text.contains(bare(&text)));
            prop_assert!(!joined(&text).contains(is_blank));
            let _ = (decode(&bytes), folded(&text), id_digits(&text), name_part(&text));
            let small = |digits: String| digits.bytes().all(|b| matches!(b, b'0'..=b'9' | b'a'..=b'f'));
            prop_assert!(id_digits(&text).is_none_or(small));
        }

        #[test]
        fn an_id_survives_its_printing(id in any::<[u8; 32]>(), name in "[^()]{0,20}", digits in 8..=64usize) {
            let whole = data_encoding::HEXLOWER.encode(&id);
            let digits = &whole[..digits];
            for printed in [format!("{name} ({digits})"), format!(" {digits}…\n")] {
                let read = id_digits(&printed);
                prop_assert_eq!(read.as_deref(), Some(digits), "{:?}", printed);
            }
        }
    }

    #[test]
    fn a_file_is_read_whatever_mark_it_begins_with() {
        let utf16 = |mark: [u8; 2], unit: fn(u16) -> [u8; 2]| -> Vec<u8> {
            mark.into_iter().chain("é🦀\r\n".encode_utf16().flat_map(unit)).collect()
        };
        for bytes in [
            "é🦀\r\n".as_bytes().to_vec(),
            "\u{feff}é🦀\r\n".as_bytes().to_vec(),
            utf16([0xff, 0xfe], u16::to_le_bytes),
            utf16([0xfe, 0xff], u16::to_be_bytes),
        ] {
            assert_eq!(decode(&bytes).as_deref(), Ok("é🦀\r\n"), "{bytes:x?}");
        }
        assert_eq!(decode(b""), Ok(String::new()));
    }

    #[test]
    fn the_place_of_a_wrong_byte_is_told() {
        for (bytes, place) in [
            (&b"label = \"caf\xe9\"\n"[..], "line 1, character 13 is not UTF-8; save it as UTF-8"),
            (b"\xc3\xa9\n\xc3\xa9\xff", "line 2, character 2 is not UTF-8; save it as UTF-8"),
            (b"\xff\xfea\0\n\0b", "line 2, character 1 is not UTF-16; save it as UTF-8"),
            (b"\xff\xfe\0\xd8a\0", "line 1, character 1 is not UTF-16; save it as UTF-8"),
        ] {
            assert_eq!(decode(bytes).unwrap_err().to_string(), place);
        }
    }

    #[test]
    fn a_pasted_word_loses_what_is_around_it() {
        for text in [
            "kith1abc",
            " kith1abc\n",
            "\"kith1abc\"",
            "<kith1abc>.",
            "„kith1abc“,",
            "\u{200b}'kith1abc'\u{a0}",
            "\u{feff}«`kith1abc`».",
        ] {
            assert_eq!(bare(text), "kith1abc", "{text:?}");
        }
        assert_eq!(bare("it's"), "it's");
        assert_eq!(bare("\""), "\"");
        assert_eq!(bare(" ., "), "");
    }

    #[test]
    fn a_word_is_ascii_where_it_was_typed_on_another_keyboard() {
        assert_eq!(word("「ｗａｒｎ」"), "「warn」");
        assert_eq!(word(" ｗａｒｎ。"), "warn");
        assert_eq!(word("１９２。0。2。7：８１００"), "192.0.2.7:8100");
        assert_eq!(word("a\u{2011}b.example"), "a-b.example");
        assert_eq!(word("Zoë"), "Zoë");
    }

    #[test]
    fn bytes_of_a_code_page_are_no_text_and_no_utf_16() {
        assert_eq!(utf8("é".as_bytes()), Ok("é"));
        // "яюab" in the code page 1251.
        assert!(utf8(b"\xff\xfeab").is_err());
    }

    #[test]
    fn a_broken_line_becomes_one_word() {
        assert_eq!(joined("> "), ">");
        assert_eq!(joined("\"kith1a\r\n  bc\u{ad}d\""), "kith1abcd");
    }
}
