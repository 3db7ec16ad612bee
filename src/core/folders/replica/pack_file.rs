//! Reads one pack around its damage, and keeps the index and the parity beside it.
//!
//! A read error is a state of the pack here, and no failure. Only the checksums of an item decide
//! whether it is sound; the parity merely proposes bytes.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::Arc;

use super::cipher::ObjectName;
use super::item::{Location, PackItem, checked, with_checksum};
use super::packs::Storage;
use super::parity::{self, ENTRY, SECTOR, STRIPE, StripeParity};
use super::protocol::Denial;
use super::{decode, encode};

/// The usual length of a pack.
pub const PACK_BYTES: u64 = 16 << 20;
/// No pack or index is longer. Version 0.4 adds all that is left of one pack to another, so its
/// packs can have more than eight times the usual length.
const FILE_BYTES_MAX: u64 = 32 * PACK_BYTES;

pub type PackListing = Vec<(ObjectName, Location)>;

/// How much of a pack could be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PackSoundness {
    /// All of it.
    Sound,
    /// All of it, with its parity.
    Mended,
    /// It may have further items. `at_end`: also after the last known one, and not from a crash.
    Damaged { at_end: bool },
}

/// A pack that was read whole.
pub struct Scan {
    pub bytes: Vec<u8>,
    pub items: PackListing,
    pub soundness: PackSoundness,
}

impl Scan {
    fn of(pack: u32, bytes: Vec<u8>, mut soundness: PackSoundness) -> Scan {
        let mut items = Vec::new();
        let mut offset = 0;
        let mut at_end = false;
        while offset < bytes.len() {
            let item = PackItem::view(&bytes[offset..]);
            items.extend(
                item.iter().map(|item| (item.name, Location::of(item, pack, offset as u64))),
            );
            offset += item.as_ref().map_or_else(|skipped| *skipped, |item| item.bytes() as usize);
            at_end = item.is_err() && (at_end || offset <= bytes.len());
            if item.is_err() || matches!(soundness, PackSoundness::Damaged { .. }) {
                soundness = PackSoundness::Damaged { at_end };
            }
        }
        Scan { bytes, items, soundness }
    }

    pub fn places(&self) -> BTreeSet<(ObjectName, u32)> {
        self.items.iter().map(|(name, at)| (*name, at.offset)).collect()
    }
}

pub struct PackFile {
    pub storage: Arc<dyn Storage>,
    pub series: &'static str,
    pub number: u32,
}

impl PackFile {
    pub fn name(&self, ending: &str) -> String {
        format!("{}-{:08}.{ending}", self.series, self.number)
    }

    /// How many bytes of a file are within reach.
    pub fn length(&self, ending: &str) -> u64 {
        self.storage.length(&self.name(ending)).map_or(0, |length| length.unwrap_or(0))
    }

    fn read(&self, ending: &str, range: Range<usize>) -> Option<Vec<u8>> {
        self.storage.read(&self.name(ending), range.start as u64, range.len()).ok()
    }

    fn size(&self, ending: &str) -> usize {
        self.length(ending).min(FILE_BYTES_MAX) as usize
    }

    fn parity_of(&self, stripe: usize) -> Vec<u8> {
        let end = self.size("parity").min((stripe + 1) * ENTRY);
        self.read("parity", stripe * ENTRY..end).unwrap_or_default()
    }

    /// The length that the pack has had, as far as its parity tells.
    fn covered(&self) -> usize {
        let last = self.size("parity").saturating_sub(1) / ENTRY;
        StripeParity::read(&self.parity_of(last)).map_or(0, |entry| last * STRIPE + entry.covered)
    }

    /// Bytes of the pack. Those that can be neither read nor rebuilt are zeros.
    fn mended(&self, range: Range<usize>) -> Vec<u8> {
        let length = self.size("pack");
        let mut bytes = vec![0; parity::stripes(&range).len() * STRIPE];
        for (number, stripe) in parity::stripes(&range).zip(bytes.chunks_mut(STRIPE)) {
            let starts = (number * STRIPE..length).step_by(SECTOR);
            for (start, sector) in starts.zip(stripe.chunks_mut(SECTOR)) {
                let read = self.read("pack", start..length.min(start + SECTOR)).unwrap_or_default();
                sector[..read.len()].copy_from_slice(&read);
            }
            StripeParity::read(&self.parity_of(number)).inspect(|entry| entry.mend(stripe));
        }
        bytes.drain(..range.start % STRIPE);
        bytes.truncate(range.len());
        bytes
    }

    /// An item, and whether the disk has returned it as it is.
    pub fn item(&self, name: &ObjectName, at: &Location) -> (Option<PackItem>, bool) {
        let item = |bytes: Vec<u8>| PackItem::read(&bytes).ok().filter(|item| item.name == *name);
        match self.read("pack", at.range()).and_then(item) {
            None => (item(self.mended(at.range())), false),
            sound => (sound, true),
        }
    }

    pub fn scan(&self) -> Scan {
        let covered = self.covered();
        let length = self.size("pack");
        let plain = self.read("pack", 0..length);
        let mut plain = plain.map(|bytes| Scan::of(self.number, bytes, PackSoundness::Sound));
        if let Some(scan) =
            plain.take_if(|scan| scan.soundness == PackSoundness::Sound && covered <= length)
        {
            return scan;
        }
        // One byte more than the parity can rebuild shows that the end is lost.
        let end = covered.clamp(length, length + SECTOR + 1);
        let start =
            if end == 0 { PackSoundness::Damaged { at_end: true } } else { PackSoundness::Mended };
        let mended = Scan::of(self.number, self.mended(0..end), start);
        // After a downgrade, the parity may be that of an earlier pack with this number.
        plain.filter(|plain| !plain.places().is_subset(&mended.places())).unwrap_or(mended)
    }

    /// None if the index cannot be used, for whatever reason.
    pub fn read_index(&self) -> Option<PackListing> {
        let bytes = self.read("index", 0..self.size("index"))?;
        let (pack, length, items): (String, u64, PackListing) = decode(checked(&bytes)?)?;
        let is_inside =
            items.iter().all(|(_, at)| at.range().end as u64 <= length.min(FILE_BYTES_MAX));
        (pack == self.name("pack") && length == self.length("pack") && is_inside).then_some(items)
    }

    pub fn write_index(&self, length: u64, items: &PackListing) -> Result<(), Denial> {
        self.replace("index", &with_checksum(encode(&(self.name("pack"), length, items)))).map(drop)
    }

    /// Whether the parity has the length that the pack needs.
    pub fn has_parity(&self) -> bool {
        self.length("parity") == parity::file_bytes(self.length("pack"))
    }

    /// Makes sure of the parity. The pack must be sound and durable. A disk that is nearly
    /// full, which the replica reports, keeps its room for rewriting packs until the next survey.
    pub fn protect(&self, bytes: &[u8]) -> Result<(), Denial> {
        let has_room = self.storage.room()? / 2 >= bytes.len() as u64;
        if has_room && self.replace("parity", &parity::of(bytes))? {
            self.storage.sync(&self.name("parity"))?;
        }
        Ok(())
    }

    /// Returns whether the file had other bytes. A new file does not inherit a bad sector.
    fn replace(&self, ending: &str, bytes: &[u8]) -> Result<bool, Denial> {
        if self.read(ending, 0..self.size(ending)).unwrap_or_default() == bytes {
            return Ok(false);
        }
        self.remove(ending)?;
        self.storage.write(&self.name(ending), 0, bytes).map(|()| true)
    }

    pub fn remove(&self, ending: &str) -> Result<(), Denial> {
        self.storage.remove(&self.name(ending))
    }
}
