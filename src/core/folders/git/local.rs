//! The lines of a repository's `config` and `info/exclude` that are true of one device only. Git
//! has no other place for them, so kith marks them, and syncs the files as they would be without.

/// Precedes each local line of `info/exclude`, which allows no comment after a pattern.
const NEXT_IS_LOCAL: &[u8] = b"# kith keeps this path private, and does not sync these two lines:";
/// The line of `config` as `git init` writes it, and on a disk that has no executable bit.
const HAS_MODES: &[u8] = b"\tfilemode = true\n";
const HAS_NO_MODES: &[u8] = b"\tfilemode = false # kith has set this for this disk only\n";
/// Git skips this only at the very beginning of a file.
const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    text.split_inclusive(|byte| *byte == b'\n')
}

fn split_mark(text: &[u8]) -> (Vec<u8>, &[u8]) {
    let rest = text.trim_prefix(BYTE_ORDER_MARK);
    (text[..text.len() - rest.len()].to_vec(), rest)
}

/// The text that is synced.
pub fn shared(text: &[u8]) -> Vec<u8> {
    let (mut shared, text) = split_mark(text);
    let mut lines = lines(text);
    while let Some(line) = lines.next() {
        if line.trim_ascii_end() == NEXT_IS_LOCAL {
            lines.next();
        } else {
            shared.extend(if line == HAS_NO_MODES { HAS_MODES } else { line });
        }
    }
    shared
}

/// A shared `config` for a disk on which every file looks executable.
pub fn without_modes(config: &[u8]) -> Vec<u8> {
    let lines = lines(config).map(|line| if line == HAS_MODES { HAS_NO_MODES } else { line });
    lines.flatten().copied().collect()
}

/// A shared `info/exclude` that also ignores these paths of the work tree. They come first, so that
/// the user can go on appending.
pub fn with_excluded(exclude: &[u8], paths: &[Vec<u8>]) -> Vec<u8> {
    let (mut text, rest) = split_mark(exclude);
    for path in paths {
        text.extend([NEXT_IS_LOCAL, b"\n/"].concat());
        for byte in path {
            text.extend(b"\\*?[ ".contains(byte).then_some(b'\\'));
            // A pattern cannot have a line break, and the rest of the name would be synced as a line.
            text.push(if b"\n\r".contains(byte) { b'?' } else { *byte });
        }
        text.push(b'\n');
    }
    text.extend(rest);
    text
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::filter::Rules;

    proptest! {
        #[test]
        fn local_lines_ignore_just_their_paths_and_leave_no_trace(
            text in "\u{feff}?(#a\n|\tfilemode = true\n|\r\n){0,4}#?",
            name in r"[a*?\[\]\\ #!\n\r]{1,5}",
        ) {
            let local = with_excluded(&without_modes(text.as_bytes()), &[name.clone().into()]);
            prop_assert_eq!(shared(&local), text.as_bytes());
            let rules = Rules::parse(&local).unwrap();
            prop_assert!(rules.ignores(&name, false));
            // Only a line break is written as a wildcard.
            prop_assert_eq!(rules.ignores("b", false), name == "\n" || name == "\r");
        }
    }
}
