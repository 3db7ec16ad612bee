//! The parity of a pack, with which any one sector of each stripe can be rebuilt.

use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64;

use super::item::{checked, with_checksum};

/// The unit in which a disk loses data, in bytes.
pub const SECTOR: usize = 4_096;
pub const STRIPE: usize = 64 * SECTOR;
/// Length of the entry of a full stripe. Only the last entry of a file is shorter.
pub const ENTRY: usize = entry_bytes(STRIPE);

const fn entry_bytes(covered: usize) -> usize {
    4 + 8 * covered.div_ceil(SECTOR) + if covered < SECTOR { covered } else { SECTOR } + 8
}

/// Length of the parity of a pack.
pub fn file_bytes(pack: u64) -> u64 {
    let rest = (pack % STRIPE as u64) as usize;
    pack / STRIPE as u64 * ENTRY as u64 + if rest > 0 { entry_bytes(rest) as u64 } else { 0 }
}

/// The exclusive or of these sectors, each padded with zeros. It also rebuilds a sector from all
/// others.
fn combined(sectors: &[&[u8]]) -> Vec<u8> {
    let mut all = vec![0; SECTOR];
    for sector in sectors {
        all.iter_mut().zip(*sector).for_each(|(sum, byte)| *sum ^= byte);
    }
    all
}

/// The parity of these bytes, which begin a stripe.
pub fn of(bytes: &[u8]) -> Vec<u8> {
    let entries = bytes.chunks(STRIPE).map(|stripe| {
        let sectors = Vec::from_iter(stripe.chunks(SECTOR));
        let mut entry = Vec::from((stripe.len() as u32).to_be_bytes());
        entry.extend(sectors.iter().flat_map(|sector| xxh3_64(sector).to_be_bytes()));
        entry.extend(&combined(&sectors)[..sectors[0].len()]);
        with_checksum(entry)
    });
    Vec::from_iter(entries).concat()
}

/// The parity of one stripe.
pub struct StripeParity<'a> {
    /// How many bytes of the stripe it protects.
    pub covered: usize,
    sums: &'a [[u8; 8]],
    parity: &'a [u8],
}

impl StripeParity<'_> {
    pub fn read(bytes: &[u8]) -> Option<StripeParity<'_>> {
        let (covered, rest) = checked(bytes)?.split_first_chunk()?;
        let covered = u32::from_be_bytes(*covered) as usize;
        (covered <= STRIPE && bytes.len() == entry_bytes(covered)).then(|| {
            let (sums, parity) = rest.split_at(8 * covered.div_ceil(SECTOR));
            StripeParity { covered, sums: sums.as_chunks().0, parity }
        })
    }

    /// Rebuilds the sector that is wrong, if only one is.
    pub fn mend(&self, stripe: &mut [u8]) {
        let Some(stripe) = stripe.get_mut(..self.covered) else { return };
        let mut sectors = Vec::from_iter(stripe.chunks(SECTOR));
        let is_wrong = |at: &usize| xxh3_64(sectors[*at]).to_be_bytes() != self.sums[*at];
        let [wrong] = Vec::from_iter((0..sectors.len()).filter(is_wrong))[..] else { return };
        let length = std::mem::replace(&mut sectors[wrong], self.parity).len();
        let rebuilt = combined(&sectors);
        stripe[wrong * SECTOR..][..length].copy_from_slice(&rebuilt[..length]);
    }
}

/// The stripes in which these bytes lie.
pub fn stripes(bytes: &Range<usize>) -> Range<usize> {
    bytes.start / STRIPE..bytes.end.div_ceil(STRIPE)
}

/// The parity of a growing pack. It is computed from memory, because the disk may return damage.
#[derive(Default)]
pub struct Growing {
    /// The bytes of the unfinished stripe.
    tail: Vec<u8>,
    /// The entries of full stripes that are not written yet, and their place in the file.
    entries: Vec<u8>,
    offset: u64,
}

impl Growing {
    pub fn extend(&mut self, bytes: &[u8]) {
        let (first, rest) = bytes.split_at(bytes.len().min(STRIPE - self.tail.len()));
        self.tail.extend_from_slice(first);
        if self.tail.len() == STRIPE {
            let (full, tail) = rest.split_at(rest.len() / STRIPE * STRIPE);
            self.entries.extend([of(&self.tail), of(full)].concat());
            self.tail = tail.into();
        }
    }

    /// What to write where, so that the file covers all bytes.
    pub fn take(&mut self) -> (u64, Vec<u8>) {
        let offset = self.offset;
        self.offset += self.entries.len() as u64;
        (offset, [std::mem::take(&mut self.entries), of(&self.tail)].concat())
    }
}
