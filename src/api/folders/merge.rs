//! Compares and merges the two texts of a conflict. PURE.

use diffy::{ConflictStyle, DiffOptions, Line, MergeOptions};
use kith_folders::entry::Content;
use sha2::{Digest, Sha256};

/// Maximum number of differences from which a common version is rebuilt.
const HUNKS_MAX: usize = 256;
/// The search for a common version ends after the work of hashing this many bytes.
const EFFORT_MAX: usize = 128 << 20;
/// Maximum length of the markers around a conflict.
const MARKER_MAX: usize = 1_024;
/// The effort that each step of the search counts for.
const STEP_EFFORT: usize = 64;

/// The hunks of a unified diff from `current` to `copy`; empty if both are equal.
pub(super) fn difference(current: &str, copy: &str) -> String {
    let patch = diffy::create_patch(current, copy).to_string();
    // The first two lines are placeholders for the file names.
    patch.splitn(3, '\n').nth(2).unwrap_or_default().to_owned()
}

/// The text with the changes of both sides; none if they overlap.
pub(super) fn merge(base: &str, [current, copy]: &[String; 2]) -> Option<String> {
    diffy::merge(base, current, copy).ok()
}

/// As [`merge`], but where both sides have only added lines at the same place, those of the current
/// file are followed by those of the copy.
pub(super) fn merge_additions(base: &str, [current, copy]: &[String; 2]) -> Option<String> {
    let newline = if current.contains("\r\n") { "\r\n" } else { "\n" };
    let texts = [base, current, copy].map(|text| {
        let is_ended = text.is_empty() || text.ends_with('\n');
        format!("{text}{}", if is_ended { "" } else { newline })
    });
    // No line of the texts begins like a marker.
    let lines = texts.iter().flat_map(|text| text.lines());
    let runs = lines.map(|line| line.bytes().take_while(|byte| b"<|=>".contains(byte)).count());
    let length = Some(runs.max().unwrap_or(0) + 1).filter(|length| *length <= MARKER_MAX)?;
    let mut options = MergeOptions::new();
    options.set_conflict_marker_length(length).set_conflict_style(ConflictStyle::Diff3);
    let (Ok(marked) | Err(marked)) = options.merge(&texts[0], &texts[1], &texts[2]);
    let markers = ["<", "|", "=", ">"].map(|sign| sign.repeat(length));
    let mut merged = String::new();
    let mut is_in_base = false;
    for line in marked.split_inclusive('\n') {
        match markers.iter().find(|marker| line.starts_with(*marker)) {
            Some(marker) => is_in_base = marker.starts_with('|'),
            None if is_in_base => return None,
            None => merged.push_str(line),
        }
    }
    Some(merged)
}

/// Whether a text has this content.
pub(super) fn has_content(text: &str, content: Content) -> bool {
    if text.len() as u64 != content.bytes {
        return false;
    }
    let pieces = text.as_bytes().chunks(content.piece_bytes() as usize);
    let hashes: Vec<[u8; 32]> = pieces.map(|piece| Sha256::digest(piece).into()).collect();
    match hashes[..] {
        [] => true,
        [hash] => hash == content.hash,
        _ => Sha256::digest(hashes.concat())[..] == content.hash,
    }
}

/// Rebuilds the common version of two texts from its length and hash.
///
/// If both members of a folder overwrite a file, neither has its old content. But unless their changes overlap, one of
/// the two texts still has the old lines at each place where they differ.
pub(super) fn rebuild(texts: &[String; 2], base: Content) -> Option<String> {
    let beginning = texts[0].get(..base.bytes as usize).filter(|text| has_content(text, base));
    beginning
        .map(str::to_owned)
        .or_else(|| search(texts, base, false))
        .or_else(|| search(texts, base, true))
}

/// `additions`: whether both sides may have added lines at the same place.
fn search(texts: &[String; 2], base: Content, additions: bool) -> Option<String> {
    let mut sections = sections(texts);
    if sections.len() > HUNKS_MAX {
        return None;
    }
    let mut rest = (0, 0);
    for section in sections.iter_mut().rev() {
        let [one, other] = section.sides.each_ref().map(|side| section.shared.len() + side.len());
        let least = if additions { section.shared.len() } else { one.min(other) };
        rest = (rest.0 + least, rest.1 + one.max(other));
        section.rest = rest;
    }
    let mut search = Search { base, additions, text: String::new(), effort: 0 };
    search.complete(&sections).then_some(search.text)
}

/// Lines that two texts share, followed by those in which they differ.
#[derive(Default)]
struct Section {
    shared: String,
    sides: [String; 2],
    /// The least and the most bytes that this section and the later ones can have.
    rest: (usize, usize),
}

fn sections([current, copy]: &[String; 2]) -> Vec<Section> {
    let all_lines = current.len() + copy.len();
    let patch = DiffOptions::new().set_context_len(all_lines).create_patch(current, copy);
    let mut sections = Vec::new();
    let mut last = Section::default();
    for line in patch.hunks().iter().flat_map(|hunk| hunk.lines()) {
        match line {
            Line::Delete(text) => last.sides[0].push_str(text),
            Line::Insert(text) => last.sides[1].push_str(text),
            Line::Context(text) => {
                if last.sides[0] != last.sides[1] {
                    sections.push(std::mem::take(&mut last));
                }
                last.shared.push_str(text);
            }
        }
    }
    sections.push(last);
    sections
}

struct Search {
    base: Content,
    text: String,
    effort: usize,
    additions: bool,
}

impl Search {
    /// Tries to complete `text` to the base with one side of each section.
    fn complete(&mut self, sections: &[Section]) -> bool {
        let start = self.text.len();
        let Some((section, later)) = sections.split_first() else {
            self.effort += start;
            return has_content(&self.text, self.base);
        };
        let lengths = (start + section.rest.0) as u64..=(start + section.rest.1) as u64;
        if !lengths.contains(&self.base.bytes) || self.effort > EFFORT_MAX {
            return false;
        }
        let choices = if section.sides[0] == section.sides[1] { 1 } else { 2 };
        let neither =
            (self.additions && section.sides.iter().all(|side| !side.is_empty())).then_some("");
        section.sides[..choices].iter().map(String::as_str).chain(neither).any(|side| {
            self.text.truncate(start);
            self.text.extend([section.shared.as_str(), side]);
            self.effort += STEP_EFFORT + self.text.len() - start;
            self.complete(later)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn content(text: &str) -> Content {
        Content { bytes: text.len() as u64, hash: Sha256::digest(text).into() }
    }

    fn merged(base: &str, current: &str, copy: &str) -> Option<String> {
        let texts = [current.to_owned(), copy.to_owned()];
        let rebuilt = rebuild(&texts, content(base))?;
        assert_eq!(rebuilt, base);
        merge(&rebuilt, &texts)
    }

    #[test]
    fn separate_changes_merge_although_nobody_has_the_common_version() {
        for [base, current, copy, expected] in [
            ["a\nb\nc\n", "A\nb\nc\n", "a\nb\nC\n", "A\nb\nC\n"],
            ["a\nb\nc\n", "b\nc\n", "a\nb\nc\nd\n", "b\nc\nd\n"],
            ["a\r\nb\r\nc", "é\r\nb\r\nc", "a\r\nb\r\nc!", "é\r\nb\r\nc!"],
            ["a\nb\nc\n", "A\nb\nc\n", "a\nb\nc", "A\nb\nc"],
        ] {
            assert_eq!(merged(base, current, copy).as_deref(), Some(expected));
            assert_eq!(merged(base, copy, current).as_deref(), Some(expected));
        }
    }

    #[test]
    fn overlapping_changes_are_never_merged() {
        let texts = ["a\nb\n".to_owned(), "a\nc\n".to_owned()];
        assert_eq!(rebuild(&texts, content("a\nx\n")), None);
        assert_eq!(merge("a\nx\n", &texts), None);
        assert_eq!(merge("a\n", &texts), None);
    }

    #[test]
    #[ignore = "full: slow"]
    fn the_search_for_a_common_version_ends() {
        let text = |mark: &str| String::from_iter((0..40).map(|n| format!("{n}\n{mark:1000}\n")));
        assert_eq!(rebuild(&[text("a"), text("b")], content(&text("c"))), None);
    }

    #[test]
    fn the_difference_has_only_hunks() {
        assert_eq!(difference("a\nb\n", "a\nc\n"), "@@ -1,2 +1,2 @@\n a\n-b\n+c\n");
        assert_eq!(difference("a\n", "a\n"), "");
    }

    #[test]
    fn additions_at_the_same_place_are_both_kept_but_changes_of_one_line_are_not() {
        for [base, current, copy, expected] in [
            ["a\n", "a\nb\n", "a\nc\n", "a\nb\nc\n"],
            ["a", "a\r\nb", "a\r\nc", "a\r\nb\r\nc\r\n"],
            [
                "a\n=======\nz\n",
                "a\nb\n=======\nZ\n",
                "a\n<<<<<<<\n=======\nz\n",
                "a\nb\n<<<<<<<\n=======\nZ\n",
            ],
            ["", "b\n", "c\n", "b\nc\n"],
        ] {
            let texts = [current.to_owned(), copy.to_owned()];
            assert_eq!(rebuild(&texts, content(base)).as_deref(), Some(base));
            assert_eq!(merge_additions(base, &texts).as_deref(), Some(expected));
        }
        assert_eq!(merge_additions("a\n", &["b\n".into(), "c\n".into()]), None);
    }
}
