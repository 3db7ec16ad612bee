//! Reads git's references and their logs.

use std::collections::BTreeMap;
use std::ops::Range;

/// The text of `packed-refs`.
#[derive(Debug, Default)]
pub struct PackedRefs {
    text: Vec<u8>,
    /// The line of each reference, with that of the commit behind a tag.
    lines: BTreeMap<Box<[u8]>, Range<usize>>,
}

impl PackedRefs {
    /// None if any line is malformed, because a missing reference would count as deleted.
    pub fn parse(text: Vec<u8>) -> Option<PackedRefs> {
        let mut lines: Vec<(Box<[u8]>, Range<usize>)> = Vec::new();
        let mut end = 0;
        for line in text.split_inclusive(|byte| *byte == b'\n') {
            let start = end;
            end += line.len();
            match line.strip_suffix(b"\n")? {
                [b'#', ..] if start == 0 => {}
                [b'^', peeled @ ..] if id_at(peeled) == Some(peeled) => {
                    lines.last_mut()?.1.end = end
                }
                line => {
                    let name = line[id_at(line)?.len()..].strip_prefix(b" ")?;
                    let is_valid =
                        name.starts_with(b"refs/") && !name.iter().any(u8::is_ascii_control);
                    lines.push(is_valid.then(|| (name.into(), start..end))?);
                }
            }
        }
        Some(PackedRefs { text, lines: lines.into_iter().collect() })
    }

    pub fn names<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = &'a [u8]> {
        let from = self.lines.range(Box::from(prefix)..).map(|(name, _)| &**name);
        from.take_while(move |name| name.starts_with(prefix))
    }

    /// The text that a reference would have in a file of its own.
    pub fn value(&self, name: &[u8]) -> Option<Vec<u8>> {
        Some([id_at(&self.text[self.lines.get(name)?.clone()])?, b"\n"].concat())
    }

    /// The text without some references; none if no reference is left.
    pub fn without(&self, is_removed: impl Fn(&[u8]) -> bool) -> Option<Vec<u8>> {
        let first = self.text.split_inclusive(|byte| *byte == b'\n').next()?;
        let header = if first.starts_with(b"#") { first.len() } else { 0 };
        let mut text = self.text[..header].to_vec();
        for (_, line) in self.lines.iter().filter(|(name, _)| !is_removed(name)) {
            text.extend(&self.text[line.clone()]);
        }
        (text.len() > header).then_some(text)
    }

    /// The text in which a reference has the value of this file, or is gone. None if the file names
    /// no object. There is no header, which would promise that all tags are followed by their commits.
    pub fn with(&self, name: &[u8], file: Option<&[u8]>) -> Option<Vec<u8>> {
        let others = self.lines.iter().filter(|(other, _)| ***other != *name);
        let mut text =
            Vec::from_iter(others.flat_map(|(_, line)| &self.text[line.clone()]).copied());
        if let Some(file) = file {
            let id = id_at(file).filter(|id| file[id.len()..] == *b"\n")?;
            text.extend([id, b" ", name, b"\n"].concat());
        }
        Some(text)
    }
}

/// The id of an object with which a text begins.
fn id_at(text: &[u8]) -> Option<&[u8]> {
    let digits = text.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
    matches!(digits, 40 | 64).then_some(&text[..digits])
}

/// The objects that a reference or its log names.
pub fn named_objects(text: &[u8]) -> impl Iterator<Item = Vec<u8>> {
    let words =
        text.split(|byte| *byte == b'\n').flat_map(|line| line.split(|byte| *byte == b' ').take(2));
    words.filter_map(|word| data_encoding::HEXLOWER_PERMISSIVE.decode(id_at(word)?).ok())
}

/// The time of the last line of a reference's log, Unix nanoseconds.
pub fn last_logged_ns(log: &str) -> Option<i64> {
    let before_message = log.lines().next_back()?.split('\t').next()?;
    before_message.rsplit(' ').nth(1)?.parse::<i64>().ok()?.checked_mul(1_000_000_000)
}
