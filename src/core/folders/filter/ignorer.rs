//! Names the rule that ignores a path.

use kith_base::text::typed::decode;
use kith_pieces::names::real_path;

use super::{Filter, Rules};
use crate::index::above;

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Ignorer {
    #[error("it is ignored by line {line} of {file}: {pattern}")]
    Line { file: String, line: usize, pattern: String },
    #[error("it is ignored by an earlier version of {0}, until the next complete scan")]
    Earlier(String),
    #[error("it is ignored as the litter of a file manager or an editor")]
    Litter,
    #[error("it is ignored, because git needs it only on the device that has written it")]
    Git,
    #[error("it is ignored, because it belongs to kith itself")]
    Own,
}

/// A version of the rule file with this name in the directory `base`. The current one has age 0.
pub(super) struct Deciding<'a> {
    pub base: &'a str,
    pub name: &'a str,
    pub rules: &'a Rules,
    pub age: usize,
}

impl Filter {
    /// What ignores a path, and the directory above it, or the path itself, that is matched.
    pub fn ignorer<'a>(&self, path: &'a str, directory: bool) -> Option<(&'a str, Ignorer)> {
        if self.is_private(path) {
            return Some((path, Ignorer::Own));
        } else if self.git.is_local(path) {
            return Some((path, Ignorer::Git));
        }
        // No exception counts below an ignored directory, so the topmost one is named.
        let exemption = self.exemption(path, directory);
        let mut levels = above(path).rev().map(|above| (above, true)).chain([(path, directory)]);
        let (path, directory) =
            levels.find(|(path, directory)| self.matches(path, *directory, exemption))?;
        let Some(Deciding { base, name, rules, age }) =
            self.rules.deciding(path, directory, exemption.covers(path)).flatten()
        else {
            return Some((path, Ignorer::Litter));
        };
        let file = if base.is_empty() { name.to_owned() } else { format!("{base}/{name}") };
        Some(match last_match(rules, path[base.len()..].trim_start_matches('/'), directory) {
            Some((line, pattern)) if age == 0 => (path, Ignorer::Line { file, line, pattern }),
            _ => (path, Ignorer::Earlier(file)),
        })
    }
}

/// Parsing does not keep the line numbers of all encodings, so each line is parsed again.
fn last_match(rules: &Rules, path: &str, directory: bool) -> Option<(usize, String)> {
    let text = decode(rules.text()).map_or_else(|_| rules.text().to_vec(), String::into_bytes);
    let path = real_path(path);
    let matching = text.split(|byte| *byte == b'\n').zip(1..).filter(|(line, _)| {
        Rules::parse(line).is_ok_and(|one| one.patterns.verdict(&path, directory) == Some(true))
    });
    matching.last().map(|(line, number)| (number, String::from_utf8_lossy(line).trim_end().into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_deciding_line_is_named_in_any_encoding() {
        let text = "# notes\r\n*.log\r\n\r\nbuild/\r\n!build/keep\r\n!a.log\r\nb.*\r\n";
        let wide = "\u{feff}".encode_utf16().chain(text.encode_utf16()).flat_map(u16::to_le_bytes);
        for bytes in
            [text.as_bytes().to_vec(), wide.collect(), [b"#\xfc", text.as_bytes()].concat()]
        {
            let mut filter = Filter::default();
            filter.rules.insert("d/.gitignore", vec![Rules::parse(&bytes).unwrap()]);
            assert_eq!(filter.ignorer("d/a.log", false), None);
            for (path, matched, line, pattern) in
                [("d/b.log", "d/b.log", 7, "b.*"), ("d/build/keep", "d/build", 4, "build/")]
            {
                let rule =
                    Ignorer::Line { file: "d/.gitignore".into(), line, pattern: pattern.into() };
                assert_eq!(filter.ignorer(path, false), Some((matched, rule)));
            }
        }
    }
}
