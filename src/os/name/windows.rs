//! The file names that Windows allows. See "Naming Files, Paths, and Namespaces" in Microsoft's documentation.

use std::borrow::Cow;

use super::Unsupported;

const REPLACEMENT: &str = "\u{fffd}";

/// `\` separates directories, and `:` selects a drive or an alternate data stream. The others are wildcards.
fn is_reserved(c: char) -> bool {
    matches!(c, '\0'..='\x1f' | '\\' | ':' | '*' | '?' | '"' | '<' | '>' | '|')
}

/// Whether programs open a device by this name. The extension, and spaces before it, do not count.
fn is_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or(name).trim_end_matches(' ').to_ascii_uppercase();
    match stem.strip_prefix("COM").or_else(|| stem.strip_prefix("LPT")) {
        Some(number) => {
            matches!(number.as_bytes(), [b'0'..=b'9']) || matches!(number, "¹" | "²" | "³")
        }
        None => matches!(&*stem, "CON" | "PRN" | "AUX" | "NUL" | "CONIN$" | "CONOUT$"),
    }
}

pub(crate) fn check(name: &[u8]) -> Result<(), Unsupported> {
    let why = match str::from_utf8(name) {
        Err(_) => "Windows requires names to be valid Unicode",
        Ok(name) if name.contains(is_reserved) => {
            "Windows does not allow \\ : * ? \" < > | or control characters in names"
        }
        Ok(name) if name.ends_with(['.', ' ']) => {
            "Windows does not allow a dot or a space at the end of a name"
        }
        Ok(name) if is_device(name) => "Windows reserves this name for a device",
        Ok(_) => return Ok(()),
    };
    Err(Unsupported(why))
}

/// The name, or a similar one that passes [`check`].
pub(crate) fn harmless(name: &[u8]) -> Cow<'_, [u8]> {
    if check(name).is_ok() {
        return name.into();
    }
    let mut text = String::from_utf8_lossy(name).replace(is_reserved, REPLACEMENT);
    if text.ends_with(['.', ' ']) {
        text.push_str(REPLACEMENT);
    }
    if is_device(&text) {
        text.insert_str(0, REPLACEMENT);
    }
    text.into_bytes().into()
}

/// A relative path with `/` as its separator.
pub(crate) fn shared(path: &[u8]) -> Cow<'_, [u8]> {
    path.iter().map(|byte| if *byte == b'\\' { b'/' } else { *byte }).collect()
}

/// Whether a name may be the generated 8.3 alias of another one, such as `LONGNA~1.TXT`.
pub(crate) fn may_be_short(name: &[u8]) -> bool {
    let stem = name.split(|byte| *byte == b'.').next().unwrap_or(name);
    stem.len() <= 8 && stem.windows(2).any(|pair| pair[0] == b'~' && pair[1].is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_with_a_special_meaning_are_refused_with_their_reason() {
        for (names, reason) in [
            (
                &[
                    "C:x",
                    "C:",
                    "a:b",
                    "a::$DATA",
                    "..\\x",
                    "\\\\host\\x",
                    "what?",
                    "*",
                    "a\tb",
                    "\"a\"",
                ][..],
                "\\ :",
            ),
            (&["end.", "end ", "...", ".. ", ".kith.", ".kith "], "at the end"),
            (
                &[
                    "CON",
                    "nul",
                    "aux.txt",
                    "Prn.tar.gz",
                    "con .txt",
                    "COM1",
                    "lpt0",
                    "COM²",
                    "conout$",
                ],
                "device",
            ),
        ] {
            for name in names {
                let why = check(name.as_bytes()).expect_err(name);
                assert!(why.0.contains(reason), "{name}: {why}");
            }
        }
        assert!(check(b"caf\xe9").unwrap_err().0.contains("Unicode"));
    }

    #[test]
    fn ordinary_names_are_accepted() {
        for name in [
            "a",
            ".git",
            " a",
            "console.log",
            "com10",
            "COM",
            "a.b.c",
            "~$x.docx",
            "Zoë",
            "電腦",
            "A~1",
        ] {
            assert_eq!(check(name.as_bytes()), Ok(()), "{name}");
        }
    }

    #[test]
    fn short_names_are_recognised() {
        for (name, short) in [
            ("LONGNA~1.TXT", true),
            ("KITH~1", true),
            ("~$report.docx", false),
            ("holiday 2020~1", false),
        ] {
            assert_eq!(may_be_short(name.as_bytes()), short, "{name}");
        }
    }

    #[test]
    fn paths_are_shared_with_slashes() {
        assert_eq!(*shared(b"a\\b\\c.txt"), *b"a/b/c.txt");
    }

    proptest! {
        #[test]
        fn every_name_has_a_harmless_form(name in "(con|C:|\\.|\\.\\.| |\\\\|a|\\?|\\PC){1,6}") {
            let form = harmless(name.as_bytes());
            prop_assert_eq!(check(&form), Ok(()));
            prop_assert_eq!(*form == *name.as_bytes(), check(name.as_bytes()).is_ok());
        }
    }
}
