//! Delta transfer: builds a piece mostly from an older version of its file, the basis, even if the data has shifted.
//!
//! 1. The receiver requests the piece's [chunk list](chunk_list): a fingerprint of each content-defined chunk.
//! 2. It looks the chunks up in a [`Basis`] and makes a [`DeltaPlan`].
//! 3. It requests the [`Slices`] of the piece that the basis lacks, and assembles the piece.
//!
//! Fingerprints are only hints. The caller checks the piece's SHA-256, and requests the whole piece if that is wrong.
//! The sender keeps no state, so each part may come from another member.

use std::ops::Range;

use fastcdc::v2020::FastCDC;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::entry::Content;
use super::layout::Part;

/// Number of slices of a piece.
const SLICES: usize = 128;
/// The least average length of a chunk.
const CHUNK_BYTES_MIN: u64 = 512;
/// A whole piece has about this many chunks at least, so that some lie clear of its edges.
const CHUNKS_MIN: u64 = 32;
/// A fingerprint has the length of its chunk in the upper 24 bits, and a hash in the rest.
const HASH_BITS: u32 = 40;
const FINGERPRINT_BYTES: usize = 8;

/// A set of slices. A piece is cut into 128 slices of equal length; those at its end may be shorter or empty.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Slices(pub [u64; 2]);

impl Slices {
    /// Adds the slices that cover a range of a piece of `len` bytes.
    fn cover(&mut self, range: Range<usize>, len: usize) {
        let step = len.div_ceil(SLICES);
        for slice in range.start / step..range.end.div_ceil(step) {
            self.0[slice / 64] |= 1 << (slice % 64);
        }
    }

    /// The byte ranges in a piece of `len` bytes, in order.
    pub fn ranges(self, len: usize) -> impl Iterator<Item = Range<usize>> {
        let step = len.div_ceil(SLICES);
        let chosen = (0..SLICES).filter(move |slice| self.0[slice / 64] >> (slice % 64) & 1 == 1);
        chosen.map(move |slice| (slice * step).min(len)..((slice + 1) * step).min(len))
    }

    /// Their total length in a piece of `len` bytes.
    pub fn bytes(self, len: usize) -> usize {
        self.ranges(len).map(|range| range.len()).sum()
    }
}

/// The average length of a chunk: about half the square root of the file's length, which balances the cost of the
/// lists against that of a changed chunk.
fn chunk_bytes(content: &Content) -> usize {
    let balanced = (content.bytes.isqrt() / 2).next_power_of_two();
    balanced.clamp(CHUNK_BYTES_MIN, content.piece_bytes() / CHUNKS_MIN) as usize
}

fn chunks(content: &Content, bytes: &[u8]) -> impl Iterator<Item = Range<usize>> {
    let average = chunk_bytes(content);
    FastCDC::new(bytes, average / 4, average, average * 4)
        .map(|chunk| chunk.offset..chunk.offset + chunk.length)
}

fn fingerprint(chunk: &[u8]) -> u64 {
    (chunk.len() as u64) << HASH_BITS | xxh3_64(chunk) >> (u64::BITS - HASH_BITS)
}

/// The length of a piece's chunk list; 0 if there is no such piece.
pub(super) fn list_bytes(content: &Content, piece: u32) -> usize {
    match content.part_bytes(Part::Piece(piece)) as usize {
        0 => 0,
        len => (len.div_ceil(chunk_bytes(content)) + 1) * FINGERPRINT_BYTES,
    }
}

/// The chunk list of a piece that has these bytes. Its length is fixed: unused places are zero, and if the places run
/// out, the last chunk is the rest of the piece.
pub fn chunk_list(content: &Content, piece: u32, bytes: &[u8]) -> Vec<u8> {
    let mut list = vec![0; list_bytes(content, piece)];
    let places = list.as_chunks_mut::<FINGERPRINT_BYTES>().0;
    let count = places.len();
    for (number, (place, chunk)) in places.iter_mut().zip(chunks(content, bytes)).enumerate() {
        let end = if number + 1 == count { bytes.len() } else { chunk.end };
        *place = fingerprint(&bytes[chunk.start..end]).to_be_bytes();
    }
    list
}

/// The chunks of an older version, each with its offset there.
#[derive(Debug, Default)]
pub struct Basis(Vec<(u64, u64)>);

impl Basis {
    /// The items for [`Basis::new`] in a section of the older version. `content`: the new version.
    pub fn scan(content: &Content, offset: u64, bytes: &[u8]) -> impl Iterator<Item = (u64, u64)> {
        chunks(content, bytes).map(move |chunk| {
            let start = offset + chunk.start as u64;
            (fingerprint(&bytes[chunk]), start)
        })
    }

    /// Indexes the results of [`Basis::scan`]. Of equal chunks one is kept, so repetitive data costs no extra time.
    pub fn new(mut chunks: Vec<(u64, u64)>) -> Basis {
        chunks.sort_unstable();
        chunks.dedup_by_key(|(fingerprint, _)| *fingerprint);
        Basis(chunks)
    }

    fn find(&self, fingerprint: u64) -> Option<u64> {
        let at = self.0.binary_search_by_key(&fingerprint, |(known, _)| *known).ok()?;
        Some(self.0[at].1)
    }
}

/// A chunk of the new piece.
struct Wanted {
    range: Range<usize>,
    fingerprint: u64,
    /// Its offset in the basis.
    found: Option<u64>,
}

/// Reads a chunk list. None unless its chunks add up to `len`.
fn parse(list: &[u8], len: usize, basis: &Basis) -> Option<Vec<Wanted>> {
    let fingerprints = list.as_chunks().0.iter().map(|place| u64::from_be_bytes(*place));
    let mut end = 0;
    let wanted = fingerprints.take_while(|fingerprint| *fingerprint != 0).map(|fingerprint| {
        let start = end;
        end += (fingerprint >> HASH_BITS) as usize;
        let found = basis.find(fingerprint);
        (start < end && end <= len).then_some(Wanted { range: start..end, fingerprint, found })
    });
    wanted.collect::<Option<_>>().filter(|_| end == len)
}

/// How to assemble a piece.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeltaPlan {
    len: usize,
    /// Ranges of the piece, and where the basis has them.
    copies: Vec<(Range<usize>, u64)>,
    missing: Slices,
}

impl DeltaPlan {
    /// Plans a piece of `len` bytes. `read` fills a buffer from an offset of the basis, and returns whether it could.
    /// None if the list is malformed, or the basis saves nothing.
    pub fn new(
        list: &[u8],
        len: usize,
        basis: &Basis,
        mut read: impl FnMut(u64, &mut [u8]) -> bool,
    ) -> Option<DeltaPlan> {
        let mut chunks = parse(list, len, basis)?;
        // The edges of pieces cut chunks in both versions. Such chunks are found next to their neighbors.
        let mut buffer = Vec::new();
        let mut try_at = |chunk: &mut Wanted, offset: Option<u64>| {
            if let Some(offset) = offset.filter(|_| chunk.found.is_none()) {
                buffer.resize(chunk.range.len(), 0);
                let same = read(offset, &mut buffer) && fingerprint(&buffer) == chunk.fingerprint;
                chunk.found = same.then_some(offset);
            }
            chunk.found
        };
        chunks
            .iter_mut()
            .fold(None, |next, chunk| Some(try_at(chunk, next)? + chunk.range.len() as u64));
        chunks.iter_mut().rfold(None, |next: Option<u64>, chunk| {
            let before = next.and_then(|next| next.checked_sub(chunk.range.len() as u64));
            try_at(chunk, before)
        });

        let mut plan = DeltaPlan { len, copies: Vec::new(), missing: Slices::default() };
        for Wanted { range, found, .. } in chunks {
            match (found, plan.copies.last_mut()) {
                (None, _) => plan.missing.cover(range, len),
                (Some(offset), Some((last, from)))
                    if last.end == range.start && *from + last.len() as u64 == offset =>
                {
                    last.end = range.end;
                }
                (Some(offset), _) => plan.copies.push((range, offset)),
            }
        }
        (plan.missing.bytes(len) < len).then_some(plan)
    }

    /// The slices that must be fetched; none if the basis has everything.
    pub fn missing(&self) -> Option<Slices> {
        Some(self.missing).filter(|missing| *missing != Slices::default())
    }

    /// The bytes of the piece, unverified. None if the basis cannot be read, or `slices` has the wrong length.
    pub fn assemble(
        &self,
        mut slices: &[u8],
        mut read: impl FnMut(u64, &mut [u8]) -> bool,
    ) -> Option<Vec<u8>> {
        let mut piece = vec![0; self.len];
        for (range, offset) in &self.copies {
            read(*offset, &mut piece[range.clone()]).then_some(())?;
        }
        for range in self.missing.ranges(self.len) {
            let slice = slices.split_off(..range.len())?;
            piece[range].copy_from_slice(slice);
        }
        slices.is_empty().then_some(piece)
    }
}

#[cfg(test)]
mod tests;
