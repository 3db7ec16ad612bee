//! Cuts a file into chunks by its content, so that an insertion changes only the chunks around it.
//!
//! A replica sees roughly how long each chunk is. If a public function chose the cuts, those
//! lengths would identify a known file. A secret seed for the rolling hash does not help for long,
//! because it can be computed from the lengths of a few known files. So the rolling hash only
//! offers a cut about every kilobyte, which is finer than the padding, and an HMAC chooses.

use std::ops::Range;

use fastcdc::v2020::FastCDC;
use xxhash_rust::xxh3::xxh3_64;

use super::cipher::{Cipher, ObjectKind, ObjectName, PLAIN_BYTES_MAX};
use super::protocol::CHILDREN_MAX;
use crate::entry::Content;
use crate::layout::{HASH_BYTES, Part};

/// No chunk but the last of a file is shorter. Shorter ones would compress worse.
const CHUNK_BYTES_MIN: u64 = 64 << 10;
/// The least, usual and greatest distance between two offered cuts.
const SEGMENT_BYTES: (usize, usize, usize) = (256, 1_024, 4_096);
/// The length of a chunk's entry in a table: its length and its name.
const ENTRY_BYTES: usize = size_of::<u32>() + size_of::<ObjectName>();

/// The length of the shortest chunk. It grows with the file, so that the table stays bounded.
fn shortest(content: &Content) -> usize {
    content.bytes.div_ceil(CHILDREN_MAX as u64).next_power_of_two().max(CHUNK_BYTES_MIN) as usize
}

/// Finds the cuts of one file. They must never change, or a lost chunk could not be sent again.
pub(super) struct Chunker<'a> {
    cipher: &'a Cipher,
    shortest: usize,
}

impl<'a> Chunker<'a> {
    pub fn new(cipher: &'a Cipher, content: &Content) -> Chunker<'a> {
        Chunker { cipher, shortest: shortest(content) }
    }

    pub fn longest(&self) -> usize {
        (8 * self.shortest).min(PLAIN_BYTES_MAX)
    }

    /// The length of the first chunk of these bytes. They must be all that is left of the file, or
    /// at least [`Chunker::longest`].
    pub fn cut(&self, bytes: &[u8]) -> usize {
        let bytes = &bytes[..bytes.len().min(self.longest())];
        let rest = bytes.get(self.shortest..).unwrap_or_default();
        let (least, usual, most) = SEGMENT_BYTES;
        // The chance of a segment grows with its length, so that a cut comes after this many bytes
        // on average.
        let distance = self.shortest as u64 * 3 / 2;
        let chosen = FastCDC::new(rest, least, usual, most).find(|segment| {
            let hash = xxh3_64(&rest[segment.offset..][..segment.length]);
            self.cipher.draw(hash) % distance < segment.length as u64
        });
        chosen.map_or(bytes.len(), |last| self.shortest + last.offset + last.length)
    }
}

/// An object with a part of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Chunk {
    pub name: ObjectName,
    /// Its place in the file.
    pub range: Range<u64>,
}

impl Chunk {
    pub fn bytes(&self) -> u32 {
        (self.range.end - self.range.start) as u32
    }
}

/// Where the content of a file is stored, and how its pieces are checked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Table {
    /// The hashes of its pieces.
    pub list: Vec<u8>,
    pub chunks: Vec<Chunk>,
}

impl Table {
    /// The table of a content whose chunks are its pieces.
    pub fn of_pieces(cipher: &Cipher, content: &Content, list: Vec<u8>) -> Table {
        let chunks = (0..).zip(list.as_chunks::<HASH_BYTES>().0).map(|(piece, hash)| Chunk {
            name: cipher.name(ObjectKind::Piece, hash),
            range: content.piece_range(piece),
        });
        Table { chunks: chunks.collect(), list }
    }

    /// Reads the root of a content with several pieces. None if it does not fit that content. The
    /// caller must check the hash of the list.
    pub fn read(cipher: &Cipher, content: &Content, root: &[u8]) -> Option<Table> {
        let (list, entries) = root.split_at_checked(content.part_bytes(Part::List) as usize)?;
        if !cipher.is_chunked() {
            return entries.is_empty().then(|| Table::of_pieces(cipher, content, list.to_vec()));
        }
        let (entries, []) = entries.as_chunks::<ENTRY_BYTES>() else { return None };
        let mut table = Table { list: list.to_vec(), chunks: Vec::new() };
        for entry in entries {
            let bytes = u32::from_be_bytes(*entry.first_chunk()?) as usize;
            if !(1..=PLAIN_BYTES_MAX).contains(&bytes) {
                return None;
            }
            table.push(*entry.last_chunk()?, bytes);
        }
        (table.end() == content.bytes).then_some(table)
    }

    /// The most bytes that the root of such a content can have.
    pub fn bytes_max(content: &Content) -> u32 {
        let chunks = content.bytes.div_ceil(shortest(content) as u64);
        content.part_bytes(Part::List) + (chunks * ENTRY_BYTES as u64) as u32
    }

    pub fn push(&mut self, name: ObjectName, bytes: usize) {
        let start = self.end();
        self.chunks.push(Chunk { name, range: start..start + bytes as u64 });
    }

    fn end(&self) -> u64 {
        self.chunks.last().map_or(0, |last| last.range.end)
    }

    /// The plain text of the root.
    pub fn write(&self) -> Vec<u8> {
        let mut root = self.list.clone();
        for chunk in &self.chunks {
            root.extend(chunk.bytes().to_be_bytes());
            root.extend(chunk.name);
        }
        root
    }

    pub fn hash_of(&self, piece: u32) -> Option<[u8; HASH_BYTES]> {
        self.list.as_chunks().0.get(piece as usize).copied()
    }

    /// The chunks that have bytes of this range.
    pub fn covering(&self, range: &Range<u64>) -> &[Chunk] {
        let first = self.chunks.partition_point(|chunk| chunk.range.end <= range.start);
        let rest = &self.chunks[first..];
        &rest[..rest.partition_point(|chunk| chunk.range.start < range.end)]
    }
}
