//! The names of files in manifests, folders and replicas.
//!
//! These names come from other nodes, and become paths on this disk. These are the rules:
//!
//! - Refused, because the path leaves the folder or is not valid: an absolute path, `.`, `..`, an empty part, `\`, NUL;
//!   more than 765 bytes in a part, 4,096 in a path, or 256 parts.
//! - Refused, because it misleads readers: control characters, characters that reorder the text around them, and
//!   invisible characters. The two joiners (U+200C, U+200D) and the variation selectors are allowed after another
//!   character, because Persian, Indian scripts and emoji need them.
//! - Refused, because Windows silently changes the name: device names (`CON`, `aux.txt`), and a dot or a space at the
//!   end.
//! - Accepted: `: < > " | ? *`, and a name that begins with `-` or `~`. They are common on Linux and macOS, where this
//!   program runs. Windows refuses to create such files, so nothing is lost silently.
//! - Accepted: names that differ only in case or in the composition of accents. Source trees have both `Makefile` and
//!   `makefile`. Some disks treat these as one name. So code that writes files must make sure that no two entries lead
//!   to the same file: it creates files only where none exists, or compares the files that it opens.
//!
//! Every node checks these rules. Disks allow many names that break them. [`portable`] writes such a
//! name with stand-ins, one for each byte, so that it is safe to show. [`real`] returns the name on
//! disk. A folder takes any name in this way. A sent file may come from a stranger, so it must also
//! pass [`check_sent`].

use std::borrow::Cow;

/// Maximum length of a name that every common file system takes, bytes.
pub const NAME_BYTES_MAX: usize = 255;
/// Maximum length of a part of a path, bytes. A stand-in takes three bytes, and so does a character
/// on the disks that allow 255 of those.
const PART_BYTES_MAX: usize = 3 * NAME_BYTES_MAX;
/// The limit of Linux, which is the highest that programs can rely on.
pub const PATH_BYTES_MAX: usize = 4_096;
/// Maximum number of parts of a path. A walk needs an open file and some stack for each.
pub const DEPTH_MAX: usize = 256;
/// The end of the name of an unfinished download.
pub const UNFINISHED: &str = ".part";
/// Maximum length of an extension in bytes, including its dot.
const EXTENSION_BYTES_MAX: usize = 16;

/// Why a name or path is refused. The text continues "the name … cannot be used:".
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadFileName {
    /// It is empty, or there is nothing between two `/`.
    #[error("it is empty, or has an empty component")]
    Empty,
    #[error("it is an absolute path")]
    Absolute,
    /// `.` or `..`.
    #[error("'.' and '..' are not allowed")]
    Dots,
    /// `/` in a name that must be a single part.
    #[error("it contains '/', but must be a single name")]
    Slash,
    #[error("it contains '\\', which is a path separator on some systems")]
    Backslash,
    #[error("it contains a NUL character")]
    Nul,
    #[error("it contains a control character (U+{:04X})", u32::from(*.0))]
    Control(char),
    /// A character that reorders the text around it.
    #[error("it contains a bidirectional control character (U+{:04X})", u32::from(*.0))]
    Reordering(char),
    /// An invisible character, or a joiner without a character before it.
    #[error("it contains an invisible character (U+{:04X})", u32::from(*.0))]
    Invisible(char),
    #[error("a component has {0} bytes; the limit is {PART_BYTES_MAX}")]
    LongPart(usize),
    #[error("it has {0} bytes; the limit is {PATH_BYTES_MAX}")]
    LongPath(usize),
    /// Too many parts.
    #[error("it is {0} directories deep; the limit is {DEPTH_MAX}")]
    TooDeep(usize),
    /// The name of a Windows device, with or without an extension.
    #[error(
        "it is a reserved device name on Windows (such as CON, NUL or COM1, with any extension)"
    )]
    Device,
    /// A dot or space at the end.
    #[error("a component ends with a dot or a space, which Windows strips")]
    End,
}

/// Checks one part of a path.
///
/// # Errors
/// The first reason to refuse it.
pub fn check_name(part: &str) -> Result<(), BadFileName> {
    if part.is_empty() {
        return Err(BadFileName::Empty);
    }
    if part == "." || part == ".." {
        return Err(BadFileName::Dots);
    }
    if part.len() > PART_BYTES_MAX {
        return Err(BadFileName::LongPart(part.len()));
    }
    let mut chars = part.chars();
    if let Some(first) = chars.next().filter(|c| is_joiner(*c)) {
        return Err(BadFileName::Invisible(first));
    }
    part.chars().try_for_each(check_char)?;
    if part.ends_with(['.', ' ']) {
        return Err(BadFileName::End);
    }
    if is_device(part) { Err(BadFileName::Device) } else { Ok(()) }
}

/// Checks the path of a file, relative to the shared directory.
///
/// # Errors
/// The first reason to refuse it.
pub fn check_path(path: &str) -> Result<(), BadFileName> {
    if path.starts_with('/') {
        return Err(BadFileName::Absolute);
    }
    if path.len() > PATH_BYTES_MAX {
        return Err(BadFileName::LongPath(path.len()));
    }
    let depth = path.split('/').count();
    if depth > DEPTH_MAX {
        return Err(BadFileName::TooDeep(depth));
    }
    path.split('/').try_for_each(check_name)
}

/// Checks the path of a file that is sent or shared. Unlike in a folder, its name on disk must not
/// mislead either.
///
/// # Errors
/// The first reason to refuse it.
pub fn check_sent(path: &str) -> Result<(), BadFileName> {
    check_path(path)?;
    String::from_utf8_lossy(&real_path(path))
        .chars()
        .filter(|c| !matches!(c, '/' | '\\' | '\t') && !is_mark(*c))
        .try_for_each(check_char)
}

/// The first of 256 private characters that each stand for a byte, as in Cygwin and SMB clients.
const STAND_INS: u32 = 0xf000;
/// The first of 32 noncharacters that stand for the control characters other than the tab. Disks
/// have names such as `Icon\u{f00d}` from SMB clients, and those are stored as they are.
const CONTROL_STAND_INS: u32 = 0xfdd0;

/// The character that stands for a byte.
fn stand_in(byte: u8) -> char {
    let first = if byte < b' ' && byte != b'\t' { CONTROL_STAND_INS } else { STAND_INS };
    char::from_u32(first + u32::from(byte)).expect("both ranges have only characters")
}

/// The byte for which a character stands. None if it is no stand-in.
fn stands_for(c: char) -> Option<u8> {
    let after = |first: u32| u8::try_from(u32::from(c).checked_sub(first)?).ok();
    after(STAND_INS).or_else(|| after(CONTROL_STAND_INS).filter(|byte| *byte < b' '))
}

fn has_stand_ins(text: &str) -> bool {
    !text.is_ascii() && text.contains(|c| stands_for(c).is_some())
}

/// Writes stand-ins for bytes that are not UTF-8, for characters that look like stand-ins, and for
/// those that `is_unfit` selects by their offset and themselves.
fn with_stand_ins(bytes: &[u8], is_unfit: impl Fn(usize, char) -> bool) -> String {
    let mut text = String::with_capacity(bytes.len() + 8);
    for chunk in bytes.utf8_chunks() {
        for c in chunk.valid().chars() {
            if stands_for(c).is_some() || is_unfit(text.len(), c) {
                text.extend(c.encode_utf8(&mut [0; 4]).bytes().map(stand_in));
            } else {
                text.push(c);
            }
        }
        text.extend(chunk.invalid().iter().copied().map(stand_in));
    }
    text
}

/// Replaces the stand-ins in a text by their bytes, if `write` makes this very text of the result.
/// In any other text they are ordinary characters.
fn without_stand_ins(text: &str, write: impl Fn(&[u8]) -> Option<String>) -> Cow<'_, [u8]> {
    let unchanged = Cow::Borrowed(text.as_bytes());
    if !has_stand_ins(text) {
        return unchanged;
    }
    let mut bytes = Vec::with_capacity(text.len());
    for c in text.chars() {
        match stands_for(c) {
            Some(byte) => bytes.push(byte),
            None => bytes.extend_from_slice(c.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    if write(&bytes).is_some_and(|again| again == text) { Cow::Owned(bytes) } else { unchanged }
}

/// The name that a manifest uses for a file that is called `name` on disk: the same name if the rules allow it, else a
/// name with stand-ins.
///
/// # Errors
/// No disk allows the name.
pub fn portable(name: &[u8]) -> Result<String, BadFileName> {
    if let Ok(text) = std::str::from_utf8(name) {
        match check_name(text) {
            // A valid name stays as it is, unless `real` would take some of its characters for stand-ins.
            Ok(()) if *real(text) == *name => return Ok(text.to_owned()),
            Err(why @ (BadFileName::Empty | BadFileName::Dots)) => return Err(why),
            _ => {}
        }
    }
    let mut shown = with_stand_ins(name, |offset, c| match check_char(c) {
        Ok(()) => offset == 0 && is_joiner(c),
        // No disk has these in a name, so the last check refuses them.
        Err(BadFileName::Slash | BadFileName::Nul) => false,
        Err(_) => true,
    });
    if let Some(end @ (b'.' | b' ')) = shown.as_bytes().last().copied() {
        shown.pop();
        shown.push(stand_in(end));
    }
    if is_device(&shown) {
        let letter = shown.as_bytes()[0];
        shown.replace_range(..1, stand_in(letter).encode_utf8(&mut [0; 4]));
    }
    check_name(&shown).map(|()| shown)
}

/// The name on disk for a name in a manifest: one part of a path, never `.`, `..` or empty.
pub fn real(part: &str) -> Cow<'_, [u8]> {
    without_stand_ins(part, |name| portable(name).ok())
}

/// The target of a symbolic link as text. Only one that is not UTF-8 needs stand-ins.
pub fn portable_target(target: &[u8]) -> String {
    match std::str::from_utf8(target) {
        Ok(text) if *real_target(text) == *target => text.to_owned(),
        _ => with_stand_ins(target, |_, _| false),
    }
}

/// The reverse of [`portable_target`].
pub fn real_target(text: &str) -> Cow<'_, [u8]> {
    without_stand_ins(text, |target| Some(portable_target(target)))
}

/// Applies [`portable`] to each part of a path.
///
/// # Errors
/// The error of the first part that [`portable`] refuses.
pub fn portable_path(path: &[u8]) -> Result<String, BadFileName> {
    portable_parts(path, '/')
}

/// The same for a path with another separator, which must be ASCII.
pub fn portable_parts(path: &[u8], separator: char) -> Result<String, BadFileName> {
    let mut text = String::with_capacity(path.len());
    for (at, part) in path.split(|byte| char::from(*byte) == separator).enumerate() {
        text.extend((at > 0).then_some(separator));
        if !part.is_empty() {
            text += &portable(part)?;
        }
    }
    Ok(text)
}

/// A name, cut off after [`PATH_BYTES_MAX`] bytes if it is longer.
pub fn shortened(name: &str) -> String {
    name[..name.floor_char_boundary(PATH_BYTES_MAX)].to_owned()
}

/// Applies [`real`] to each part of a path.
pub fn real_path(path: &str) -> Cow<'_, [u8]> {
    if !has_stand_ins(path) {
        return Cow::Borrowed(path.as_bytes());
    }
    let parts: Vec<Cow<'_, [u8]>> = path.split('/').map(real).collect();
    Cow::Owned(parts.join(&b'/'))
}

/// Whether this is an invisible character that people copy into names from web pages and chats. A sent file may have
/// these, because they do not mislead by themselves.
fn is_mark(c: char) -> bool {
    matches!(
        c,
        '\u{ad}' | '\u{61c}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{2060}' | '\u{feff}'
    )
}

#[inline]
fn check_char(c: char) -> Result<(), BadFileName> {
    match c {
        '/' => Err(BadFileName::Slash),
        '\\' => Err(BadFileName::Backslash),
        ' '..='~' => Ok(()),
        '\0' => Err(BadFileName::Nul),
        c if c.is_control() => Err(BadFileName::Control(c)),
        c if is_bidi_control(c) => Err(BadFileName::Reordering(c)),
        c if is_invisible(c) => Err(BadFileName::Invisible(c)),
        _ => Ok(()),
    }
}

/// Marks, embeddings, overrides and isolates of the bidirectional algorithm (Unicode Annex 9).
fn is_bidi_control(c: char) -> bool {
    matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Characters that only change the character before them.
fn is_joiner(c: char) -> bool {
    matches!(c, '\u{200c}' | '\u{200d}' | '\u{fe00}'..='\u{fe0f}' | '\u{e0100}'..='\u{e01ef}')
}

/// Characters that are always invisible and that no living language needs.
fn is_invisible(c: char) -> bool {
    matches!(c,
        '\u{ad}' | '\u{34f}' | '\u{115f}' | '\u{1160}' | '\u{17b4}' | '\u{17b5}' | '\u{180b}'..='\u{180f}'
        | '\u{200b}' | '\u{2028}' | '\u{2029}' | '\u{2060}'..='\u{2065}' | '\u{206a}'..='\u{206f}'
        | '\u{2800}' | '\u{3164}' | '\u{feff}' | '\u{ffa0}' | '\u{fff0}'..='\u{fffb}' | '\u{fffe}'
        | '\u{ffff}' | '\u{1d173}'..='\u{1d17a}' | '\u{e0000}'..='\u{e00ff}' | '\u{e01f0}'..='\u{e0fff}')
}

/// The devices of Windows: the first three letters of their names, and what may follow.
const DEVICES: [(&str, &[&str]); 6] = {
    const PORTS: &[&str] = &["1", "2", "3", "4", "5", "6", "7", "8", "9", "¹", "²", "³"];
    [
        ("CON", &["", "IN$", "OUT$"]),
        ("PRN", &[""]),
        ("AUX", &[""]),
        ("NUL", &[""]),
        ("COM", PORTS),
        ("LPT", PORTS),
    ]
};

/// Whether Windows opens a device by this name in every folder. Windows looks only at the part before the first dot,
/// without spaces at its end.
fn is_device(part: &str) -> bool {
    // A scan asks about every name, so the first three bytes rule out nearly all.
    let Some((start, rest)) = part.split_at_checked(3) else { return false };
    let ending = || rest.split('.').next().unwrap_or(rest).trim_end_matches(' ');
    DEVICES.iter().any(|(name, endings)| {
        start.eq_ignore_ascii_case(name)
            && endings.iter().any(|one| ending().eq_ignore_ascii_case(one))
    })
}

/// Where the extension of a name begins; `.tar.gz` is one extension. The length of the name if it has none.
pub fn extension_start(name: &[u8]) -> usize {
    let dot = name.iter().rposition(|byte| *byte == b'.');
    let dot = dot.filter(|dot| *dot > 0 && name.len() - dot <= EXTENSION_BYTES_MAX);
    dot.map_or(name.len(), |dot| name[..dot].strip_suffix(b".tar").map_or(dot, <[u8]>::len))
}

/// `photo (2).jpg` for `photo.jpg` and 2. The number 1 leaves the name unchanged. A long name is cut to make room.
pub fn numbered(name: &[u8], number: u32) -> Vec<u8> {
    if number == 1 {
        return name.to_vec();
    }
    let (stem, extension) = name.split_at(extension_start(name));
    let tag = format!(" ({number})");
    let mut end = stem.len().min(NAME_BYTES_MAX - tag.len() - extension.len());
    // Cutting inside of a character would make invalid UTF-8, which some disks refuse.
    while end > 0 && stem.get(end).is_some_and(|byte| byte & 0xc0 == 0x80) {
        end -= 1;
    }
    [&stem[..end], tag.as_bytes(), extension].concat()
}

#[cfg(test)]
mod tests {
    use std::path::{Component, Path};

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn each_bad_name_has_its_own_reason() {
        use BadFileName::*;
        let long = "x".repeat(766);
        let deep = ["d"; 257].join("/");
        let path = ["y".repeat(250).as_str(); 17].join("/");
        for (path, why) in [
            ("", Empty),
            ("a//b", Empty),
            ("a/", Empty),
            ("/etc/x", Absolute),
            ("/", Absolute),
            (".", Dots),
            ("..", Dots),
            ("../x", Dots),
            ("a/../../x", Dots),
            ("a/./b", Dots),
            ("a\\b", Backslash),
            ("..\\x", Backslash),
            ("a\0b", Nul),
            ("a\nb", Control('\n')),
            ("a\x1b[2J", Control('\x1b')),
            ("a\x7f", Control('\x7f')),
            ("a\u{9b}31m", Control('\u{9b}')),
            ("Icon\r", Control('\r')),
            ("\u{202e}gpj.exe", Reordering('\u{202e}')),
            ("a\u{2066}b", Reordering('\u{2066}')),
            ("a\u{200f}", Reordering('\u{200f}')),
            ("a\u{200b}b", Invisible('\u{200b}')),
            ("\u{feff}a", Invisible('\u{feff}')),
            ("a\u{ad}b", Invisible('\u{ad}')),
            ("\u{2800}", Invisible('\u{2800}')),
            ("a\u{e0041}", Invisible('\u{e0041}')),
            ("\u{200d}a", Invisible('\u{200d}')),
            ("a/\u{fe0f}", Invisible('\u{fe0f}')),
            (&long, LongPart(766)),
            (&path, LongPath(4_266)),
            (&deep, TooDeep(257)),
            ("CON", Device),
            ("con", Device),
            ("a/nul/b", Device),
            ("Aux.txt", Device),
            ("prn.tar.gz", Device),
            ("com1", Device),
            ("LPT9.log", Device),
            ("COM²", Device),
            ("CON .txt", Device),
            ("conin$", Device),
            ("a.", End),
            ("a ", End),
            ("a /b", End),
            ("...", End),
        ] {
            assert_eq!(check_path(path), Err(why), "{path:?}");
        }
        assert_eq!(check_name("a/b"), Err(Slash));
    }

    #[test]
    fn names_that_people_use_are_accepted() {
        let long = "電".repeat(255);
        let deep = ["d"; 256].join("/");
        for path in [
            "a",
            "a:b",
            "what?.txt",
            "<x>|\"*",
            "-rf",
            "~",
            ".hidden",
            "..hidden",
            ".DS_Store",
            " a",
            "a b/c d",
            "Makefile",
            "console.log",
            "com10",
            "COM",
            "com",
            "lpt0",
            "nully",
            "Zoë",
            "Zoe\u{308}",
            "ноутбук",
            "電腦",
            "می\u{200c}خواهم",
            "❤\u{fe0f}.txt",
            "👨\u{200d}👩\u{200d}👧.jpg",
            "x.part",
            &long,
            &deep,
        ] {
            assert_eq!(check_path(path), Ok(()), "{path:?}");
        }
    }

    #[test]
    fn names_of_this_disk_have_a_form_that_every_node_takes() {
        for (name, written) in [
            (&b"plain"[..], "plain"),
            (b"caf\xe9", "caf\u{f0e9}"),
            (b"a\\b", "a\u{f05c}b"),
            (b"tab\t.txt", "tab\u{f009}.txt"),
            (b"end.", "end\u{f02e}"),
            (b"...", "..\u{f02e}"),
            (b"end ", "end\u{f020}"),
            (b"aux.js", "\u{f061}ux.js"),
            (b"con .", "con \u{f02e}"),
            (b"x.part", "x.part"),
            (b"two\nlines", "two\u{fdda}lines"),
            (b"Icon\r", "Icon\u{fddd}"),
            ("Icon\u{f00d}".as_bytes(), "Icon\u{f00d}"),
            ("Icon\u{f00d}.".as_bytes(), "Icon\u{f0ef}\u{f080}\u{f08d}\u{f02e}"),
            ("\u{202e}gpj".as_bytes(), "\u{f0e2}\u{f080}\u{f0ae}gpj"),
            (&[0xe9; 255], &"\u{f0e9}".repeat(255)),
            ("Chat with \u{200e}Ann".as_bytes(), "Chat with \u{f0e2}\u{f080}\u{f08e}Ann"),
            // An SMB client wrote the stand-in for `:` into this name on disk. The manifest has the same name, and not
            // `a:b`.
            ("a\u{f03a}b".as_bytes(), "a\u{f03a}b"),
            // Without stand-ins for its last character, this name would be read as `end.`.
            ("end\u{f02e}".as_bytes(), "end\u{f0ef}\u{f080}\u{f0ae}"),
        ] {
            assert_eq!(portable(name).as_deref(), Ok(written), "{name:?}");
            assert_eq!(*real(written), *name, "{written:?}");
        }
        assert_eq!(*real_path("/d\u{f02e}/caf\u{f0e9}"), *b"/d./caf\xe9");
        assert_eq!(portable_path(b"/d./caf\xe9").as_deref(), Ok("/d\u{f02e}/caf\u{f0e9}"));
    }

    #[test]
    fn a_name_that_no_disk_allows_has_no_such_form() {
        for (name, why) in [
            (&b""[..], BadFileName::Empty),
            (b"..", BadFileName::Dots),
            (b"a/b", BadFileName::Slash),
            (b"a\0\t", BadFileName::Nul),
            (&[0xe9; 256], BadFileName::LongPart(768)),
        ] {
            assert_eq!(portable(name), Err(why), "{name:?}");
        }
    }

    #[test]
    fn stand_ins_let_no_misleading_name_into_a_sent_file() {
        for (name, verdict) in [
            (&b"caf\xe9\t\\."[..], Ok(())),
            ("Chat with \u{200e}Ann".as_bytes(), Ok(())),
            (b"a\x1b[2J", Err(BadFileName::Control('\x1b'))),
            ("\u{202e}gpj.exe".as_bytes(), Err(BadFileName::Reordering('\u{202e}'))),
            ("a\u{e0041}".as_bytes(), Err(BadFileName::Invisible('\u{e0041}'))),
        ] {
            assert_eq!(check_sent(&format!("d/{}", portable(name).unwrap())), verdict, "{name:?}");
        }
    }

    #[test]
    fn stand_ins_never_make_a_path_out_of_a_name() {
        for part in [
            "\u{f02e}\u{f02e}",
            "..\u{f02f}etc",
            "a\u{f000}",
            "\u{f02e}",
            "a\u{f01b}[2J",
            "a\u{fdd0}",
            "\u{f061}",
        ] {
            assert_eq!(*real(part), *part.as_bytes(), "{part:?}");
        }
    }

    #[test]
    fn the_reasons_differ_and_are_safe_to_print() {
        let reasons: std::collections::BTreeSet<String> = ["", "/", "..", "\\", "\0", "\x1b"]
            .iter()
            .chain(&["\u{202e}", "\u{feff}", &"x".repeat(800), &"x/".repeat(2_400)])
            .chain(&["x/".repeat(300).as_str(), "nul", "a."])
            .map(|path| check_path(path).expect_err(path).to_string())
            .collect();
        assert_eq!(reasons.len(), 13);
        assert!(
            reasons.iter().all(|r| !r.contains(|c: char| c.is_control() || is_bidi_control(c)))
        );
    }

    fn awkward_bytes() -> impl Strategy<Value = Vec<u8>> {
        let texts = "[. a\n\u{f0ef}\u{f080}\u{f0ae}\u{f02e}\u{f063}\u{f00a}\u{fdda}\u{200d}\u{202e}\u{e0067}]|con";
        let parts = prop_oneof![
            any::<u8>().prop_map(|byte| vec![byte]),
            texts.prop_map(String::into_bytes)
        ];
        proptest::collection::vec(parts, 0..8).prop_map(|parts| parts.concat())
    }

    /// Paths made of the parts that attacks use.
    fn paths() -> impl Strategy<Value = String> {
        let parts = prop_oneof![
            Just("..".to_owned()),
            Just(".".to_owned()),
            Just("/".to_owned()),
            Just("\\".to_owned()),
            Just("\0".to_owned()),
            Just("C:".to_owned()),
            "[a-c. ]{1,3}",
            "\\PC{0,4}",
        ];
        proptest::collection::vec(parts, 0..8)
            .prop_flat_map(|parts| prop_oneof![Just(parts.concat()), Just(parts.join("/"))])
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(2_000))]
        #[test]
        fn an_accepted_path_never_leaves_its_root(path in paths()) {
            if check_path(&path).is_ok() {
                let root = Path::new("/some/folder");
                let joined = root.join(&path);
                let below = joined.strip_prefix(root).expect("below its root");
                prop_assert!(below.components().all(|c| matches!(c, Component::Normal(_))));
                prop_assert_eq!(below.components().count(), path.split('/').count());
                prop_assert!(!path.contains(['\0', '\\']));
            }
        }

        #[test]
        fn every_name_comes_back_from_its_form(name in awkward_bytes()) {
            let is_name = !matches!(&name[..], b"" | b"." | b"..") && !name.contains(&b'/') && !name.contains(&0);
            prop_assert_eq!(portable(&name).is_ok(), is_name);
            if let Ok(written) = portable(&name) {
                prop_assert_eq!(check_name(&written), Ok(()));
                prop_assert_eq!(&*real(&written), &name[..]);
            }
        }

        #[test]
        fn every_target_comes_back_from_its_form(target in awkward_bytes()) {
            prop_assert_eq!(real_target(&portable_target(&target)).into_owned(), target);
        }

        #[test]
        fn an_accepted_name_is_one_name_on_disk(part in "[.a/ \u{f000}-\u{f0ff}\u{fdd0}-\u{fdef}]{0,6}") {
            if check_name(&part).is_ok() {
                let name = real(&part);
                prop_assert!(!name.is_empty() && *name != *b"." && *name != *b"..");
                prop_assert!(!name.contains(&0) && !name.contains(&b'/'));
                let has_control = name.iter().any(|b| matches!(b, 0..=8 | 10..=31 | 127));
                prop_assert!(!has_control || check_sent(&part).is_err());
            }
        }
    }

    #[test]
    fn a_number_goes_before_the_extension_and_the_name_stays_valid() {
        for (name, second) in [
            ("cv.txt", "cv (2).txt"),
            ("site.tar.gz", "site (2).tar.gz"),
            (".profile", ".profile (2)"),
            ("photos", "photos (2)"),
        ] {
            assert_eq!(numbered(name.as_bytes(), 1), name.as_bytes());
            assert_eq!(numbered(name.as_bytes(), 2), second.as_bytes());
        }
        let long = numbered(format!("{}.txt", "ä".repeat(125)).as_bytes(), 10_000);
        assert!(long.len() <= NAME_BYTES_MAX);
        assert!(String::from_utf8(long).unwrap().ends_with("ä (10000).txt"));
    }
}
