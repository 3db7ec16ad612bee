//! The manifest of a file or directory: its entries and the hashes of its pieces. The SHA-256 of the manifest is the
//! [`FileId`](super::FileId).
//!
//! The contents of all files of a directory, in the order of the entries, form one stream of bytes, which is cut into
//! pieces. So 2,000 small files are a few pieces, and a piece may begin in one file and end in another.
//!
//! # Bytes
//! Numbers are big-endian and of fixed width. So there is only one way to write a manifest, and each count can be
//! compared with the remaining bytes before memory is allocated for the items.
//!
//! ```text
//! version      1   1, or 2 if the manifest exceeds a limit of version 1 (see below)
//! flags        1   bit 0: a directory; others 0
//! piece_bytes  4   piece_bytes_for(sum of all bytes)
//! name         2 length, then UTF-8
//! entries      4 count, then for each
//!   flags      1   bit 0: executable, bit 1: an empty directory (then not bit 0); others 0
//!   bytes      8
//!   path       2 length, then UTF-8
//! hashes       4 count, then 32 bytes each
//! ```
//!
//! Version 1 has at most 65,536 entries and 8 MiB. A larger manifest has version 2, which differs only in its limits.
//! Programs that know only version 1 refuse version 2, and say why.
//!
//! # What was left out
//! A directory can contain links, sockets and other things that a manifest cannot describe. For each of them, the
//! manifest has an empty directory below [`LEFT_OUT`] with a name that says what is missing. People are shown up to 16
//! of these names.
//!
//! # Rules
//! Every [`Manifest`], made here or received, follows these rules, so the same content always has the same manifest and
//! id:
//! - names are valid by [`names`];
//! - paths are in strict byte order, and none lies below another entry (a directory has an entry only if it is empty);
//! - a single file is one entry with the name of the manifest;
//! - a directory entry has no bytes;
//! - there is one hash for each piece, and nothing exceeds its limit.

mod bytes;

use self::bytes::LARGE;
use super::names::{self, BadFileName};
use super::{ENTRIES_MAX, MANIFEST_BYTES_MAX, PIECE_BYTES_MAX, PIECE_BYTES_MIN, PIECES_MAX};

/// The directory whose empty subdirectories name what was left out of a share. This name is part of the format.
pub const LEFT_OUT: &str = "left out when this was shared";
/// Maximum number of left-out things that people are shown.
const LEFT_OUT_MAX: usize = 16;

/// A file or empty directory in a shared directory, or the single shared file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManifestEntry {
    /// Its path relative to the shared directory, with `/` between the parts. For a single file, its name.
    pub path: String,
    /// Bytes of content; 0 for an empty directory.
    pub bytes: u64,
    pub executable: bool,
    /// Whether it is an empty directory.
    pub directory: bool,
}

impl ManifestEntry {
    /// An entry that tells people of something that was left out of a shared directory. `line`: what, and why.
    /// `number`: the position among such entries.
    pub fn note(number: usize, line: &str) -> ManifestEntry {
        // A name cannot contain a slash. U+2215, which looks the same, takes its place.
        let good = |c: char| match c {
            '/' => '\u{2215}',
            c if names::check_name(c.encode_utf8(&mut [0; 4])).is_err()
                && !matches!(c, '.' | ' ') =>
            {
                '\u{fffd}'
            }
            c => c,
        };
        let mut name = format!("{number:02} ");
        for c in line.chars().map(good) {
            if name.len() + c.len_utf8() > names::NAME_BYTES_MAX {
                break;
            }
            name.push(c);
        }
        let name = name.trim_end_matches(['.', ' ']);
        ManifestEntry {
            path: format!("{LEFT_OUT}/{name}"),
            bytes: 0,
            executable: false,
            directory: true,
        }
    }

    /// The text of an entry made by [`ManifestEntry::note`]; None for all other entries.
    fn left_out(&self) -> Option<&str> {
        let line = self.path.strip_prefix(LEFT_OUT)?.strip_prefix('/')?;
        let numbered = line.as_bytes().first_chunk().is_some_and(|[a, b, c]: &[u8; 3]| {
            a.is_ascii_digit() && b.is_ascii_digit() && *c == b' '
        });
        (self.directory && numbered && !line.contains('/')).then_some(line)
    }
}

/// A valid manifest, made by [`Manifest::new`] or [`Manifest::parse`]. After that, only its hashes may be changed, to
/// fill them in one by one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// Name of the file or directory: one part, no `/`.
    pub name: String,
    /// Whether it is a directory, and not a single file.
    pub directory: bool,
    /// Length of each piece except the last one, bytes: a power of two.
    pub piece_bytes: u32,
    /// All entries except those below [`LEFT_OUT`], in byte order of their paths.
    pub entries: Vec<ManifestEntry>,
    /// SHA-256 of each piece.
    pub hashes: Vec<[u8; 32]>,
    /// The entries below [`LEFT_OUT`].
    notes: Vec<ManifestEntry>,
    /// The offset of each entry in the stream of all bytes.
    starts: Vec<u64>,
    total: u64,
}

/// A part of one entry's content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Extent {
    pub entry: usize,
    /// Where the part begins in the entry.
    pub offset: u64,
    /// Length of the part; at least 1.
    pub bytes: u32,
}

/// Why bytes are not a manifest, or why something cannot be shared.
///
/// The error contains names, so its text is hostile until it is escaped. Names are cut at [`names::PATH_BYTES_MAX`]
/// bytes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadManifest {
    #[error(
        "the file list would take {bytes} bytes, over the limit of {MANIFEST_BYTES_MAX}; share it in parts"
    )]
    TooLong { bytes: usize },
    /// The manifest has an unknown or wrong version.
    #[error(
        "the file list has version {found}, but only versions up to {LARGE} are supported: it is corrupt, or \
         from a newer kith"
    )]
    Version { found: u8 },
    /// Bytes are missing at the end of the manifest.
    #[error("the file list is truncated")]
    CutShort,
    /// Bytes follow after the end of the manifest.
    #[error("the file list has {bytes} trailing bytes")]
    LeftOver { bytes: usize },
    /// A flag that has no meaning.
    #[error("the file list has an unknown flag ({0:#04x})")]
    Flags(u8),
    /// A name is not UTF-8.
    #[error("a name in the file list is not valid UTF-8")]
    NotText,
    #[error(
        "it has {count} files and empty directories, over the limit of {ENTRIES_MAX}; share it in parts"
    )]
    ManyEntries { count: usize },
    #[error("the name '{name}' cannot be used: {why}")]
    Name {
        /// The name; hostile until escaped.
        name: String,
        why: BadFileName,
    },
    /// Two entries are out of order.
    #[error("the file list is not sorted: '{path}' comes after '{before}'")]
    Order {
        /// The path of the later entry; hostile until escaped.
        path: String,
        /// The path of the entry before it; hostile until escaped.
        before: String,
    },
    /// Two entries have the same path.
    #[error("'{path}' is listed twice")]
    Twice {
        /// The path; hostile until escaped.
        path: String,
    },
    /// An entry lies below a file, or below a directory that is listed as empty.
    #[error("'{path}' is listed inside '{above}', which is a file or an empty directory")]
    Below {
        /// The path of the entry; hostile until escaped.
        path: String,
        /// The path of the file or directory above it; hostile until escaped.
        above: String,
    },
    /// A single file must have exactly one entry: a file with the name of the manifest.
    #[error("'{name}' is marked as a single file, but the file list differs")]
    NotOneFile {
        /// The name of the manifest; hostile until escaped.
        name: String,
    },
    /// A directory entry that has content or is executable.
    #[error("'{path}' is listed as an empty directory, but has a size or the executable bit")]
    DirectoryWithContent {
        /// The path of the entry; hostile until escaped.
        path: String,
    },
    /// All sizes together exceed the limit.
    #[error("at '{path}', the total size exceeds the limit of {} bytes per share", total_max())]
    TooLarge {
        /// The path of the entry that crosses the limit; hostile until escaped.
        path: String,
    },
    /// The length of pieces does not fit the content.
    #[error("its piece size is {found} bytes, but must be {expected} for its size")]
    PieceBytes { found: u32, expected: u32 },
    /// The number of hashes is not the number of pieces.
    #[error("it has {found} hashes, but must have {expected} for its size")]
    Hashes { found: usize, expected: u32 },
}

/// Maximum number of bytes that can be shared at once.
fn total_max() -> u64 {
    u64::from(PIECE_BYTES_MAX) * u64::from(PIECES_MAX)
}

/// The length of pieces for `total` bytes: the shortest length that needs at most [`PIECES_MAX`] pieces. None above 1
/// TiB.
pub fn piece_bytes_for(total: u64) -> Option<u32> {
    let lengths = std::iter::successors(Some(PIECE_BYTES_MIN), |bytes| bytes.checked_mul(2));
    let mut lengths = lengths.take_while(|bytes| *bytes <= PIECE_BYTES_MAX);
    lengths.find(|bytes| total.div_ceil(u64::from(*bytes)) <= u64::from(PIECES_MAX))
}

impl Manifest {
    /// Makes a manifest. `entries` must be in byte order of their paths.
    ///
    /// To find out where each piece lies before it is hashed, pass hashes of zeros and fill them in later.
    ///
    /// # Errors
    /// The first rule that is broken.
    pub fn new(
        name: String,
        directory: bool,
        mut entries: Vec<ManifestEntry>,
        hashes: Vec<[u8; 32]>,
    ) -> Result<Manifest, BadManifest> {
        names::check_name(&name)
            .and_then(|()| names::check_sent(&name))
            .map_err(|why| BadManifest::Name { name: names::shortened(&name), why })?;
        if entries.len() > ENTRIES_MAX {
            return Err(BadManifest::ManyEntries { count: entries.len() });
        }
        if !directory && !matches!(&entries[..], [one] if one.path == name && !one.directory) {
            return Err(BadManifest::NotOneFile { name: names::shortened(&name) });
        }
        check_paths(&entries)?;
        let notes = entries.extract_if(.., |entry| entry.left_out().is_some()).collect();
        let (starts, total) = check_sizes(&entries)?;
        let piece_bytes = piece_bytes_for(total).expect("check_sizes refuses more than fit");
        let pieces = pieces_of(total, piece_bytes);
        if u32::try_from(hashes.len()) != Ok(pieces) {
            return Err(BadManifest::Hashes { found: hashes.len(), expected: pieces });
        }
        let made = Manifest { name, directory, piece_bytes, entries, hashes, notes, starts, total };
        let bytes = made.encoded_bytes();
        if bytes::exceeds(bytes) { Err(BadManifest::TooLong { bytes }) } else { Ok(made) }
    }

    /// What was left out of the shared directory, and why: at most 16 lines of text that is hostile until escaped.
    pub fn left_out(&self) -> Vec<String> {
        let lines = self.notes.iter().filter_map(ManifestEntry::left_out).take(LEFT_OUT_MAX);
        // Each line begins with two digits and a space, which keep the lines in order.
        lines.map(|line| line[line.len().min(3)..].replace('\u{2215}', "/")).collect()
    }

    /// Whether both manifests have the same files with the same content. The name, and what was left out, may differ.
    pub fn has_content_of(&self, other: &Manifest) -> bool {
        let alone =
            |m: &Manifest| m.entries.iter().map(|e| (e.bytes, e.executable)).collect::<Vec<_>>();
        self.directory == other.directory
            && self.hashes == other.hashes
            && if self.directory {
                self.entries == other.entries
            } else {
                alone(self) == alone(other)
            }
    }

    pub fn total_bytes(&self) -> u64 {
        self.total
    }

    /// Number of pieces; 0 if there is no content.
    pub fn pieces(&self) -> u32 {
        pieces_of(self.total, self.piece_bytes)
    }

    /// Length of a piece, bytes; 0 if there is no such piece. Only the last piece may be shorter than the others.
    pub fn piece_len(&self, piece: u32) -> u32 {
        let left = self.total.saturating_sub(self.piece_start(piece));
        u32::try_from(left).unwrap_or(u32::MAX).min(self.piece_bytes)
    }

    /// The parts of entries that contain `bytes` bytes of a piece, beginning at `offset` in the piece. The parts are in
    /// order. Bytes past the end of the piece are left out.
    pub fn extents(
        &self,
        piece: u32,
        offset: u32,
        bytes: u32,
    ) -> impl Iterator<Item = Extent> + '_ {
        let len = self.piece_len(piece);
        let from = offset.min(len);
        let mut at = self.piece_start(piece) + u64::from(from);
        let end = at + u64::from(bytes.min(len - from));
        std::iter::from_fn(move || {
            if at >= end {
                return None;
            }
            // Finds the last entry that begins at `at` or earlier. This skips empty entries, which begin where the next
            // entry begins.
            let entry = self.starts.partition_point(|start| *start <= at).checked_sub(1)?;
            let offset = at - self.starts[entry];
            let bytes = (end - at).min(self.entries[entry].bytes - offset);
            at += bytes;
            let bytes = u32::try_from(bytes).expect("no longer than a piece");
            Some(Extent { entry, offset, bytes })
        })
    }

    fn piece_start(&self, piece: u32) -> u64 {
        u64::from(piece) * u64::from(self.piece_bytes)
    }
}

fn pieces_of(total: u64, piece_bytes: u32) -> u32 {
    u32::try_from(total.div_ceil(u64::from(piece_bytes))).expect("at most PIECES_MAX")
}

fn check_paths(entries: &[ManifestEntry]) -> Result<(), BadManifest> {
    // The earlier paths with which the current path begins. The path just before is not enough to find out that `a/b`
    // lies below `a`, because `a-b` may come between them.
    let mut begins: Vec<&str> = Vec::new();
    let mut before: Option<&str> = None;
    for ManifestEntry { path, .. } in entries {
        names::check_sent(path)
            .map_err(|why| BadManifest::Name { name: names::shortened(path), why })?;
        let before = before.replace(path).filter(|before| *before >= path.as_str());
        if let Some(before) = before {
            let (path, before) = (path.clone(), before.to_owned());
            return Err(match path == before {
                true => BadManifest::Twice { path },
                false => BadManifest::Order { path, before },
            });
        }
        while begins.last().is_some_and(|last| !path.starts_with(last)) {
            begins.pop();
        }
        let above = begins.iter().find(|above| path.as_bytes().get(above.len()) == Some(&b'/'));
        if let Some(above) = above {
            return Err(BadManifest::Below { path: path.clone(), above: (*above).to_owned() });
        }
        begins.push(path);
    }
    Ok(())
}

/// The offset of each entry in the stream of all bytes, and the length of that stream.
fn check_sizes(entries: &[ManifestEntry]) -> Result<(Vec<u64>, u64), BadManifest> {
    let mut starts = Vec::with_capacity(entries.len());
    let mut total = 0u64;
    for entry in entries {
        if entry.directory && (entry.bytes != 0 || entry.executable) {
            return Err(BadManifest::DirectoryWithContent { path: entry.path.clone() });
        }
        starts.push(total);
        let sum = total.checked_add(entry.bytes).filter(|sum| *sum <= total_max());
        total = sum.ok_or_else(|| BadManifest::TooLarge { path: entry.path.clone() })?;
    }
    Ok((starts, total))
}

#[cfg(test)]
mod tests;
