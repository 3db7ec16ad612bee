//! Which paths of a folder this node neither publishes nor fetches.

use std::collections::BTreeSet;

use encoding_rs::Encoding;
use gix_ignore::glob::Pattern;
use gix_ignore::glob::pattern::Case;
use gix_ignore::glob::wildmatch::Mode;

use super::index::above;
use crate::pieces::names::real_path;
use crate::text::typed::decode;

/// The directory in each folder where kith keeps its own files. A directory of this name is never synced, at any depth.
pub const OWN_DIRECTORY: &str = ".kith";
/// Temporary files outside [`OWN_DIRECTORY`] begin with this text. They are never synced.
pub const TEMPORARY_PREFIX: &str = ".kith-tmp-";
/// The file with the ignore rules, in the root of a folder.
pub const RULES_FILE: &str = ".kithignore";
/// Maximum size of [`RULES_FILE`].
pub const RULES_BYTES_MAX: usize = 1 << 20;

/// The "ANSI" code pages of Windows. A file does not say which one it uses, so a rule applies in all of them.
const CODE_PAGES: [&Encoding; 14] = [
    encoding_rs::WINDOWS_874,
    encoding_rs::WINDOWS_1250,
    encoding_rs::WINDOWS_1251,
    encoding_rs::WINDOWS_1252,
    encoding_rs::WINDOWS_1253,
    encoding_rs::WINDOWS_1254,
    encoding_rs::WINDOWS_1255,
    encoding_rs::WINDOWS_1256,
    encoding_rs::WINDOWS_1257,
    encoding_rs::WINDOWS_1258,
    encoding_rs::SHIFT_JIS,
    encoding_rs::GBK,
    encoding_rs::BIG5,
    encoding_rs::EUC_KR,
];

/// Why ignore rules cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadRules {
    /// The file is too large.
    #[error("it is larger than 1 MiB")]
    TooLarge,
    /// The file is binary, damaged UTF-16, or UTF-16 without a byte order mark.
    #[error("it is not valid text; save it as UTF-8")]
    NotText,
}

/// The patterns of one [`RULES_FILE`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Rules(Vec<Pattern>);

impl Rules {
    /// Reads the file as git reads `.gitignore`. UTF-16 and Windows code pages are understood, too.
    pub fn parse(bytes: &[u8]) -> Result<Rules, BadRules> {
        if bytes.len() > RULES_BYTES_MAX {
            return Err(BadRules::TooLarge);
        }
        let text = match decode(bytes) {
            Ok(text) => text.into_bytes(),
            Err(_) if matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => {
                return Err(BadRules::NotText);
            }
            Err(_) => bytes.split(|byte| *byte == b'\n').flat_map(readings).collect(),
        };
        if text.contains(&0) {
            return Err(BadRules::NotText);
        }
        // Git drops a carriage return at the very end, too.
        let text = text.strip_suffix(b"\r").unwrap_or(&text);
        Ok(Rules(gix_ignore::parse(text, false).map(|(pattern, ..)| pattern).collect()))
    }

    /// Whether the rules ignore a path. As in git, nothing below an ignored directory can be included again.
    pub fn ignores(&self, path: &str, directory: bool) -> bool {
        !self.0.is_empty()
            && (above(path).any(|above| self.matches(above, true)) || self.matches(path, directory))
    }

    /// Whether the last pattern that matches the path itself ignores it.
    fn matches(&self, path: &str, directory: bool) -> bool {
        let path = real_path(path);
        let name = path.iter().rposition(|byte| *byte == b'/').map(|slash| slash + 1);
        let last = self.0.iter().rev().find(|pattern| {
            let mode = Mode::NO_MATCH_SLASH_LITERAL;
            pattern.matches_repo_relative_path(
                path[..].into(),
                name,
                Some(directory),
                Case::Sensitive,
                mode,
            )
        });
        last.is_some_and(|pattern| !pattern.is_negative())
    }
}

/// A line as it is, and what it means in each code page if it is not UTF-8. Each reading ends with a newline.
fn readings(line: &[u8]) -> Vec<u8> {
    let mut lines = BTreeSet::from([line.to_vec()]);
    if std::str::from_utf8(line).is_err() {
        let decoded = CODE_PAGES
            .iter()
            .filter_map(|page| page.decode_without_bom_handling_and_without_replacement(line));
        lines.extend(decoded.map(|text| text.as_bytes().to_vec()));
    }
    lines.into_iter().flat_map(|line| line.into_iter().chain([b'\n'])).collect()
}

/// Everything that keeps paths out of a folder on this node. It applies in both directions.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Filter {
    /// The current rules, and earlier ones that still apply. A path is ignored if any of them ignores it.
    pub rules: Vec<Rules>,
    /// Paths that the user has excluded, or that are withheld after another member changed the rules.
    pub excluded: BTreeSet<String>,
    /// Paths of kith's own state and configuration, in ASCII lower case because some disks ignore case.
    pub private: BTreeSet<String>,
}

impl Filter {
    /// Whether a path is left out.
    pub fn ignores(&self, path: &str, directory: bool) -> bool {
        self.is_private(path)
            || is_covered(path, &self.excluded)
            || self.rules.iter().any(|rules| rules.ignores(path, directory))
    }

    /// Whether the user leaves anything out.
    pub fn has_rules(&self) -> bool {
        !self.excluded.is_empty() || self.rules.iter().any(|rules| !rules.0.is_empty())
    }

    /// Whether a path belongs to kith itself.
    pub fn is_private(&self, path: &str) -> bool {
        path.split('/').any(is_reserved)
            || !self.private.is_empty() && is_covered(&path.to_ascii_lowercase(), &self.private)
    }
}

fn is_covered(path: &str, paths: &BTreeSet<String>) -> bool {
    !paths.is_empty() && (paths.contains(path) || above(path).any(|above| paths.contains(above)))
}

/// Whether kith uses this file name itself.
fn is_reserved(name: &str) -> bool {
    let prefix = name.get(..TEMPORARY_PREFIX.len());
    name.eq_ignore_ascii_case(OWN_DIRECTORY)
        || prefix.is_some_and(|prefix| prefix.eq_ignore_ascii_case(TEMPORARY_PREFIX))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn ignores(rules: &[u8], path: &str) -> bool {
        Rules::parse(rules).expect("readable").ignores(path, false)
    }

    #[test]
    fn patterns_mean_what_they_mean_to_git() {
        let rules =
            b"*.key\n!keep/\nscan[[:digit:]].pdf\n*.{jpg,png}\nprivate/\n!*.md\n/top\nlast\r";
        for path in ["keep/a.key", "scan1.pdf", "a.{jpg,png}", "private/a.md", "top", "d/last"] {
            assert!(ignores(rules, path), "{path}");
        }
        for path in ["a.jpg", "scanx.pdf", "private", "d/top", "a.md"] {
            assert!(!ignores(rules, path), "{path}");
        }
    }

    #[test]
    fn every_encoding_of_notepad_is_obeyed() {
        let units = || "\u{feff}Schlüssel\r\n".encode_utf16();
        let files: [Vec<u8>; 5] = [
            "Schlüssel\r\n".into(),
            "\u{feff}Schlüssel\r\n".into(),
            units().flat_map(u16::to_le_bytes).collect(),
            units().flat_map(u16::to_be_bytes).collect(),
            b"# f\xfcr mich\r\nSchl\xfcssel\r\n".into(),
        ];
        for file in files {
            assert!(ignores(&file, "Schlüssel") && !ignores(&file, "Schlussel"), "{file:?}");
        }
        assert!(ignores(b"\xea\xeb\xfe\xf7\r\n", "ключ"));
    }

    #[test]
    fn rules_that_are_not_text_are_refused() {
        for file in [&b"*\0.\0k\0"[..], b"\xff\xfe*\0.", b"\xff\xfe\0\0*\0\0\0"] {
            assert_eq!(Rules::parse(file), Err(BadRules::NotText));
        }
        assert_eq!(Rules::parse(&vec![b'a'; RULES_BYTES_MAX + 1]), Err(BadRules::TooLarge));
    }

    #[test]
    fn no_rule_includes_what_belongs_to_kith() {
        let rules = vec![Rules::parse(b"!*\n").expect("readable")];
        let filter = Filter { rules, private: [".local/kith".into()].into(), ..Filter::default() };
        for path in [".kith", "a/.KITH/trash/x", "a/.kith-tmp-7", ".Local/kith/identity.key"] {
            assert!(filter.ignores(path, false), "{path}");
        }
        assert!(!filter.ignores(".kithignore", false) && !filter.ignores(".local/kith2", false));
    }

    proptest! {
        #[test]
        fn no_file_panics_and_a_final_rule_always_holds(mut file in prop::collection::vec(any::<u8>(), 0..200)) {
            file.splice(0..0, *b"#\n");
            file.extend(b"\n\nsecret\n");
            match Rules::parse(&file) {
                Ok(rules) => prop_assert!(rules.ignores("a/secret", false)),
                Err(_) => prop_assert!(file.contains(&0)),
            }
        }
    }
}
