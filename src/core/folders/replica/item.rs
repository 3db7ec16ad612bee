//! The items of a pack, and their places.

use std::ops::Range;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::cipher::ObjectName;

const MAGIC: [u8; 4] = *b"kri1";
/// Length of what precedes the data of an item.
pub const ITEM_HEADER_BYTES: usize = 48;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackItem<Data = Vec<u8>> {
    pub name: ObjectName,
    /// The replica's running time when it arrived, seconds.
    pub age_s: u32,
    /// The items that it needs.
    pub children: Vec<ObjectName>,
    pub data: Data,
}

impl<Data: AsRef<[u8]>> PackItem<Data> {
    /// Its length in a pack.
    pub fn bytes(&self) -> u64 {
        (ITEM_HEADER_BYTES + size_of_val(&*self.children) + self.data.as_ref().len()) as u64
    }

    /// Appends it to the bytes of a pack.
    pub fn write(&self, pack: &mut Vec<u8>) {
        let (start, data) = (pack.len(), self.data.as_ref());
        pack.reserve(self.bytes() as usize);
        pack.extend(MAGIC);
        pack.extend(self.name);
        for number in [self.age_s, self.children.len() as u32, data.len() as u32] {
            pack.extend(number.to_be_bytes());
        }
        // The two checksums are filled in once the payload is in one place.
        pack.resize(start + ITEM_HEADER_BYTES, 0);
        pack.extend_from_slice(self.children.as_flattened());
        pack.extend_from_slice(data);
        let (header, payload) = pack[start..].split_at_mut(ITEM_HEADER_BYTES);
        let (fields, sum) = header.split_last_chunk_mut().expect("a header");
        *fields.last_chunk_mut().expect("a header") = xxh3_64(payload).to_be_bytes();
        *sum = xxh3_64(fields).to_be_bytes();
    }
}

impl PackItem {
    /// Reads the item at the start of these bytes. If it is damaged, returns how many bytes to
    /// skip: more than there are if it is cut short.
    pub fn read(bytes: &[u8]) -> Result<PackItem, usize> {
        let PackItem { name, age_s, children, data } = PackItem::view(bytes)?;
        Ok(PackItem { name, age_s, children, data: data.to_vec() })
    }

    /// The same without a copy of its data.
    pub(super) fn view(bytes: &[u8]) -> Result<PackItem<&[u8]>, usize> {
        let (header, rest) = bytes.split_at_checked(ITEM_HEADER_BYTES).ok_or(ITEM_HEADER_BYTES)?;
        let fields =
            header.starts_with(&MAGIC).then(|| checked(header)).flatten().ok_or(1_usize)?;
        let (numbers, _) = fields[20..32].as_chunks();
        let [age_s, children, data] = [0, 1, 2].map(|at| u32::from_be_bytes(numbers[at]));
        let names = (children as usize).saturating_mul(size_of::<ObjectName>());
        let payload = rest.get(..names.saturating_add(data as usize)).ok_or(bytes.len() + 1)?;
        if xxh3_64(payload).to_be_bytes() != fields[32..] {
            return Err(ITEM_HEADER_BYTES + payload.len());
        }
        let name = fields[4..20].try_into().expect("16 bytes");
        let (children, data) = payload.split_at(names);
        Ok(PackItem { name, age_s, children: children.as_chunks().0.to_vec(), data })
    }
}

/// The bytes before a checksum, if it matches.
pub fn checked(bytes: &[u8]) -> Option<&[u8]> {
    let (body, sum) = bytes.split_last_chunk()?;
    (xxh3_64(body) == u64::from_be_bytes(*sum)).then_some(body)
}

pub fn with_checksum(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend(xxh3_64(&bytes).to_be_bytes());
    bytes
}

/// Which records name an object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Need {
    #[default]
    Unnamed,
    /// Only those that the user has purged.
    Purged,
    Needed,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Location {
    pub pack: u32,
    pub offset: u32,
    pub bytes: u32,
    pub age_s: u32,
    pub has_children: bool,
    /// Whether the last read has failed.
    #[serde(skip)]
    pub damaged: bool,
    /// What the last census has found.
    #[serde(skip)]
    pub need: Need,
}

impl Location {
    pub fn range(&self) -> Range<usize> {
        self.offset as usize..(self.offset as usize).saturating_add(self.bytes as usize)
    }

    pub fn of(item: &PackItem<impl AsRef<[u8]>>, pack: u32, offset: u64) -> Location {
        let has_children = !item.children.is_empty();
        Location {
            pack,
            offset: offset as u32,
            bytes: item.bytes() as u32,
            age_s: item.age_s,
            has_children,
            damaged: false,
            need: Need::Unnamed,
        }
    }
}
