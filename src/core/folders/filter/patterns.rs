//! Finds the last pattern of a rule file that matches a path, without trying them all.
//!
//! A pattern can only match a path that contains its literal text. So each pattern is filed under a few of its literal
//! bytes, and `gix_ignore` tries those that are filed under some bytes of the path.

use std::collections::{BTreeMap, BTreeSet};

use gix_ignore::glob::Pattern;
use gix_ignore::glob::pattern::Case;
use gix_ignore::glob::wildmatch::Mode;

/// Maximum length of a key.
const KEY_BYTES: usize = size_of::<u32>();
/// Up to this many patterns are faster to try than to look up.
const FEW: usize = 32;

/// The patterns of one file.
#[derive(Debug, Default)]
pub(super) struct Patterns {
    all: Vec<Pattern>,
    /// The numbers of patterns by their keys.
    filed: BTreeMap<u32, Vec<usize>>,
    /// The numbers of patterns without a key.
    unfiled: Vec<usize>,
    /// The names that patterns have before their last slash.
    directories: BTreeSet<Vec<u8>>,
}

/// Neither rules nor paths contain zero bytes, so keys of different lengths differ.
fn key(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |key, byte| key << 8 | u32::from(*byte))
}

/// Keys that occur in every path that a pattern matches.
fn keys(pattern: &[u8]) -> impl Iterator<Item = u32> {
    let before_classes = pattern.split(|byte| *byte == b'[').take(1);
    let after_classes = pattern.rsplit(|byte| *byte == b']').take(1);
    let literals = before_classes
        .chain(after_classes.filter(|rest| rest.len() < pattern.len()))
        .flat_map(|part| part.split(|byte| b"*?[\\/".contains(byte)));
    literals.flat_map(|literal| literal.windows(literal.len().clamp(1, KEY_BYTES))).map(key)
}

impl Patterns {
    pub fn parse(text: &[u8]) -> Patterns {
        let all = Vec::from_iter(gix_ignore::parse(text, false).map(|(pattern, ..)| pattern));
        let mut uses: BTreeMap<u32, usize> = BTreeMap::new();
        for key in all.iter().flat_map(|pattern| keys(&pattern.text)) {
            *uses.entry(key).or_default() += 1;
        }
        let mut filed: BTreeMap<u32, Vec<usize>> = BTreeMap::new();
        let mut unfiled = Vec::new();
        for (number, pattern) in all.iter().enumerate() {
            let rarest = keys(&pattern.text).min_by_key(|key| uses.get(key));
            match rarest.filter(|_| all.len() > FEW) {
                Some(key) => filed.entry(key).or_default().push(number),
                None => unfiled.push(number),
            }
        }
        let names = all.iter().flat_map(|one| one.text.rsplit(|byte| *byte == b'/').skip(1));
        let directories = names.map(<[u8]>::to_vec).collect();
        Patterns { all, filed, unfiled, directories }
    }

    pub fn is_empty(&self) -> bool {
        self.all.is_empty()
    }

    pub fn has_exceptions(&self) -> bool {
        self.all.iter().any(Pattern::is_negative)
    }

    /// Whether a pattern may match a path below a directory because of that directory's own path.
    pub fn may_single_out(&self, directory: &[u8]) -> bool {
        let top = directory.split(|byte| *byte == b'/').next();
        self.all.iter().any(|pattern| {
            let slash = pattern.text.iter().position(|byte| *byte == b'/');
            match (slash, pattern.first_wildcard_pos) {
                (None, _) => pattern.text.windows(2).any(|pair| pair == b"**"),
                (Some(slash), Some(wildcard)) if wildcard < slash => true,
                (Some(slash), _) => top == Some(&pattern.text[..slash]),
            }
        })
    }

    /// Whether a pattern leads through a directory of this name.
    pub fn names_directory(&self, name: &[u8]) -> bool {
        self.directories.contains(name)
    }

    /// The numbers of the patterns that may match.
    fn candidates(&self, path: &[u8]) -> impl Iterator<Item = usize> {
        let longest = if self.filed.is_empty() { 0 } else { KEY_BYTES };
        let keys = (1..=longest).flat_map(|length| path.windows(length)).map(key);
        keys.filter_map(|key| self.filed.get(&key)).flatten().chain(&self.unfiled).copied()
    }

    /// Whether the last pattern that matches the path itself ignores it. None if no pattern matches.
    pub fn verdict(&self, path: &[u8], directory: bool) -> Option<bool> {
        let matching = self.candidates(path).filter(|at| matches(&self.all[*at], path, directory));
        matching.max().map(|last| !self.all[last].is_negative())
    }
}

fn matches(pattern: &Pattern, path: &[u8], directory: bool) -> bool {
    let name = path.iter().rposition(|byte| *byte == b'/').map(|slash| slash + 1);
    let mode = Mode::NO_MATCH_SLASH_LITERAL;
    pattern.matches_repo_relative_path(path.into(), name, Some(directory), Case::Sensitive, mode)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn few_of_many_patterns_are_tried() {
        let line = |n| format!("*.ext{n}\nbuild{n}/**/*.o\n*cache*{n}?\n");
        let patterns = Patterns::parse(String::from_iter((0..2_000).map(line)).as_bytes());
        for (path, verdict) in [
            ("src/cache/build/a.ext", None),
            ("a.ext1999", Some(true)),
            ("build7/x/y.o", Some(true)),
        ] {
            assert_eq!(patterns.verdict(path.as_bytes(), false), verdict, "{path}");
            assert!(patterns.candidates(path.as_bytes()).count() < 60, "{path}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(32))]
        #[test]
        fn every_matching_pattern_is_tried(
            lines in prop::collection::vec(r"!?(a|b|ab|/|\*|\*\*|\?|\[|\]|\\|\[ab\]|\[\]a\]|\[\[:alpha:\]\]){1,6}", 40..60),
            paths in prop::collection::vec(r"[aab\[\]*]{1,5}(/[ab]{1,3}){0,2}", 10),
        ) {
            let patterns = Patterns::parse(lines.join("\n").as_bytes());
            for path in paths.iter().map(String::as_bytes) {
                let tried = Vec::from_iter(patterns.candidates(path));
                for (number, pattern) in patterns.all.iter().enumerate() {
                    prop_assert!(tried.contains(&number) || !matches(pattern, path, true), "{pattern}");
                }
            }
        }
    }
}
