//! Named items in append-only files. The packs are the whole truth; the index beside a finished pack only saves reading it.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::cipher::ObjectName;
use super::name_map::NameMap;
use super::protocol::{Denial, MESSAGE_BYTES_MAX};
use super::{decode, encode};

const MAGIC: [u8; 4] = *b"kri1";
/// Length of what precedes the data of an item.
pub const ITEM_HEADER_BYTES: usize = 48;
/// A pack is finished once it has this many bytes.
const PACK_BYTES: u64 = 16 << 20;
/// No pack or index is longer.
const FILE_BYTES_MAX: u64 = PACK_BYTES + 2 * MESSAGE_BYTES_MAX as u64;
/// A pack is rewritten once this share of it is unused.
const UNUSED_SHARE: u64 = 8;

/// The directory of a replica. Errors are [`Denial::Full`] or [`Denial::Disk`].
pub trait Storage: Send + Sync {
    /// The names of all files.
    fn list(&self) -> Result<Vec<String>, Denial>;
    /// The length of a file; none if it is missing.
    fn length(&self, file: &str) -> Result<Option<u64>, Denial>;
    /// Reads exactly this range.
    fn read(&self, file: &str, offset: u64, bytes: usize) -> Result<Vec<u8>, Denial>;
    /// Writes to a file, which is created if `offset` is 0.
    fn write(&self, file: &str, offset: u64, bytes: &[u8]) -> Result<(), Denial>;
    /// Makes a file and its name durable.
    fn sync(&self, file: &str) -> Result<(), Denial>;
    /// Removes a file, if it exists.
    fn remove(&self, file: &str) -> Result<(), Denial>;
    /// How many more bytes the disk should take.
    fn room(&self) -> Result<u64, Denial>;
}

/// An item of a pack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PackItem {
    /// Its name.
    pub name: ObjectName,
    /// The replica's running time when it arrived, seconds.
    pub age_s: u32,
    /// The items that it needs.
    pub children: Vec<ObjectName>,
    /// Its data.
    pub data: Vec<u8>,
}

impl PackItem {
    /// Its length in a pack.
    pub fn bytes(&self) -> u64 {
        (ITEM_HEADER_BYTES + size_of_val(&*self.children) + self.data.len()) as u64
    }

    /// Appends it to the bytes of a pack.
    pub fn write(&self, pack: &mut Vec<u8>) {
        let start = pack.len();
        let payload = [self.children.as_flattened(), &self.data].concat();
        pack.extend(MAGIC);
        pack.extend(self.name);
        for number in [self.age_s, self.children.len() as u32, self.data.len() as u32] {
            pack.extend(number.to_be_bytes());
        }
        pack.extend(xxh3_64(&payload).to_be_bytes());
        pack.extend(xxh3_64(&pack[start..]).to_be_bytes());
        pack.extend_from_slice(&payload);
    }

    /// Reads the item at the start of these bytes. If it is damaged, returns how many bytes to skip.
    pub fn read(bytes: &[u8]) -> Result<PackItem, usize> {
        let (header, rest) = bytes.split_at_checked(ITEM_HEADER_BYTES).ok_or(ITEM_HEADER_BYTES)?;
        let fields =
            header.starts_with(&MAGIC).then(|| checked(header)).flatten().ok_or(1_usize)?;
        let (numbers, _) = fields[20..32].as_chunks();
        let [age_s, children, data] = [0, 1, 2].map(|at| u32::from_be_bytes(numbers[at]));
        let names = (children as usize).saturating_mul(size_of::<ObjectName>());
        let payload = rest.get(..names.saturating_add(data as usize)).ok_or(bytes.len())?;
        if xxh3_64(payload).to_be_bytes() != fields[32..] {
            return Err(ITEM_HEADER_BYTES + payload.len());
        }
        let name = fields[4..20].try_into().expect("16 bytes");
        let (children, data) = payload.split_at(names);
        Ok(PackItem { name, age_s, children: children.as_chunks().0.to_vec(), data: data.to_vec() })
    }
}

/// The bytes before a checksum, if it matches.
fn checked(bytes: &[u8]) -> Option<&[u8]> {
    let (body, sum) = bytes.split_last_chunk()?;
    (xxh3_64(body) == u64::from_be_bytes(*sum)).then_some(body)
}

/// Where an item is.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Location {
    pack: u32,
    offset: u32,
    bytes: u32,
    pub age_s: u32,
    pub has_children: bool,
    /// Whether the last read has failed.
    #[serde(skip)]
    pub damaged: bool,
    /// Whether the last survey has found a record that needs it.
    #[serde(skip)]
    pub needed: bool,
}

impl Location {
    fn of(item: &PackItem, pack: u32, offset: u64) -> Location {
        let has_children = !item.children.is_empty();
        Location {
            pack,
            offset: offset as u32,
            bytes: item.bytes() as u32,
            age_s: item.age_s,
            has_children,
            damaged: false,
            needed: false,
        }
    }
}

type Listing = Vec<(ObjectName, Location)>;

/// The pack to which items are added.
struct OpenPack {
    number: u32,
    items: Listing,
    unsynced: bool,
}

/// One series of packs.
pub(super) struct Packs {
    storage: Arc<dyn Storage>,
    series: &'static str,
    pub items: NameMap<Location>,
    lengths: BTreeMap<u32, u64>,
    open: Option<OpenPack>,
    /// Whether an item has turned out to be damaged since this was last reset.
    pub found_damage: bool,
}

impl Packs {
    /// Finds the items of a series. It writes nothing.
    pub fn open(storage: Arc<dyn Storage>, series: &'static str) -> Result<Packs, Denial> {
        let files = storage.list()?;
        let mut packs = Packs {
            storage,
            series,
            items: NameMap::new(),
            lengths: BTreeMap::new(),
            open: None,
            found_damage: false,
        };
        for number in files.iter().filter_map(|file| number_of(file, series)) {
            let length = packs.storage.length(&packs.file(number, "pack"))?;
            packs.lengths.extend(length.map(|length| (number, length)));
        }
        for (number, length) in packs.lengths.clone() {
            packs.open = None;
            if let Some(items) = packs.read_index(number) {
                packs.items.extend(items);
                continue;
            }
            let items = packs.scan(number, length)?;
            packs.items.extend(items.iter().copied());
            // The last run may have ended before it synced what it wrote.
            packs.open = Some(OpenPack { number, items, unsynced: true });
        }
        Ok(packs)
    }

    fn file(&self, number: u32, ending: &str) -> String {
        format!("{}-{number:08}.{ending}", self.series)
    }

    fn length(&self, number: u32) -> u64 {
        self.lengths.get(&number).copied().unwrap_or(0)
    }

    /// None if the index cannot be used, for whatever reason.
    fn read_index(&self, number: u32) -> Option<Listing> {
        let file = self.file(number, "index");
        let length = self.storage.length(&file).ok()??.min(FILE_BYTES_MAX);
        let bytes = self.storage.read(&file, 0, length as usize).ok()?;
        let (pack, length, items): (String, u64, Listing) = decode(checked(&bytes)?)?;
        let is_inside =
            items.iter().all(|(_, at)| u64::from(at.bytes) <= length.min(FILE_BYTES_MAX));
        (pack == self.file(number, "pack") && length == self.length(number) && is_inside)
            .then_some(items)
    }

    fn scan(&self, number: u32, length: u64) -> Result<Listing, Denial> {
        let bytes = self.storage.read(
            &self.file(number, "pack"),
            0,
            length.min(FILE_BYTES_MAX) as usize,
        )?;
        let mut items = Vec::new();
        let mut offset = 0;
        while offset < bytes.len() {
            offset += match PackItem::read(&bytes[offset..]) {
                Ok(item) => {
                    items.push((item.name, Location::of(&item, number, offset as u64)));
                    item.bytes() as usize
                }
                Err(skipped) => skipped,
            };
        }
        Ok(items)
    }

    /// The size of all packs.
    pub fn bytes(&self) -> u64 {
        self.lengths.values().sum()
    }

    /// Whether the last pack is as it was left. It is not after the directory was restored from a backup.
    pub fn is_current(&self) -> Result<bool, Denial> {
        let Some((number, length)) = self.lengths.last_key_value() else { return Ok(true) };
        Ok(self.storage.length(&self.file(*number, "pack"))? == Some(*length))
    }

    pub fn has(&self, name: &ObjectName) -> bool {
        self.items.get(name).is_some_and(|at| !at.damaged)
    }

    /// Reads an item. None if it is missing or damaged. After an error it counts as damaged, but may be readable later.
    pub fn get(&mut self, name: &ObjectName) -> Result<Option<PackItem>, Denial> {
        let Some(at) = self.items.get(name).copied() else { return Ok(None) };
        let item = self.read(&at).map(|item| item.filter(|item| item.name == *name));
        let damaged = !matches!(item, Ok(Some(_)));
        if damaged != at.damaged {
            self.found_damage = true;
            self.items.insert(*name, Location { damaged, ..at });
        }
        item
    }

    /// Like [`Packs::get`], for callers to which an unreadable item is a missing one.
    pub fn get_readable(&mut self, name: &ObjectName) -> Option<PackItem> {
        self.get(name).unwrap_or(None)
    }

    fn read(&self, at: &Location) -> Result<Option<PackItem>, Denial> {
        let file = self.file(at.pack, "pack");
        match self.storage.read(&file, at.offset.into(), at.bytes as usize) {
            Ok(bytes) => Ok(PackItem::read(&bytes).ok()),
            Err(_) if self.storage.length(&file)? != Some(self.length(at.pack)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Adds items, which replace those of the same names. After an error, the packs must be opened again.
    pub fn add(&mut self, items: &[PackItem]) -> Result<(), Denial> {
        if items.is_empty() {
            return Ok(());
        }
        if let Some(open) = &self.open {
            // Nothing may follow a torn item, because a scan would skip it.
            let end = open.items.last().map_or(0, |(_, at)| u64::from(at.offset + at.bytes));
            if end >= PACK_BYTES || end != self.length(open.number) {
                self.finish()?;
            }
        }
        let next = self.lengths.last_key_value().map_or(0, |(last, _)| last + 1);
        let mut open = self.open.take().unwrap_or(OpenPack {
            number: next,
            items: Vec::new(),
            unsynced: true,
        });
        let start = self.length(open.number);
        let known = open.items.len();
        let mut bytes = Vec::new();
        for item in items {
            open.items
                .push((item.name, Location::of(item, open.number, start + bytes.len() as u64)));
            item.write(&mut bytes);
        }
        if start == 0 {
            self.storage.remove(&self.file(open.number, "index"))?;
        }
        self.storage.write(&self.file(open.number, "pack"), start, &bytes)?;
        self.lengths.insert(open.number, start + bytes.len() as u64);
        self.items.extend(open.items[known..].iter().copied());
        self.open = Some(OpenPack { unsynced: true, ..open });
        Ok(())
    }

    /// Makes all items durable.
    pub fn sync(&mut self) -> Result<(), Denial> {
        if let Some(open) = self.open.take_if(|open| open.unsynced) {
            self.storage.sync(&self.file(open.number, "pack"))?;
            self.open = Some(OpenPack { unsynced: false, ..open });
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Denial> {
        self.sync()?;
        let Some(OpenPack { number, items, .. }) = self.open.take() else { return Ok(()) };
        let mut bytes = encode(&(self.file(number, "pack"), self.length(number), items));
        bytes.extend(xxh3_64(&bytes).to_be_bytes());
        let index = self.file(number, "index");
        self.storage.remove(&index)?;
        self.storage.write(&index, 0, &bytes)
    }

    /// The items that are read from a pack, in its order.
    fn names_in(&self, number: u32) -> Vec<ObjectName> {
        let open = self.open.as_ref().filter(|open| open.number == number);
        let listed = open.map(|open| open.items.clone()).or_else(|| self.read_index(number));
        let Some(listed) = listed else {
            return self
                .items
                .iter()
                .filter(|(_, at)| at.pack == number)
                .map(|(name, _)| *name)
                .collect();
        };
        let used = listed.into_iter().filter(|(name, at)| {
            self.items.get(name).is_some_and(|now| now.pack == number && now.offset == at.offset)
        });
        used.map(|(name, _)| name).collect()
    }

    /// Reads all items of the first pack from this number on. Returns its number.
    pub fn scrub(&mut self, from: u32) -> Option<u32> {
        let number = *self.lengths.range(from..).next()?.0;
        for name in self.names_in(number) {
            self.get_readable(&name);
        }
        Some(number)
    }

    /// The packs that are worth rewriting, the emptiest one last.
    pub fn wasteful(&self) -> Vec<u32> {
        let mut used: BTreeMap<u32, (u64, bool)> =
            self.lengths.keys().map(|pack| (*pack, (0, false))).collect();
        for at in self.items.values() {
            let (bytes, damaged) = used.entry(at.pack).or_default();
            *bytes += u64::from(at.bytes);
            *damaged |= at.damaged;
        }
        used.retain(|pack, (bytes, damaged)| {
            *damaged
                || self.length(*pack).saturating_sub(*bytes) * UNUSED_SHARE >= self.length(*pack)
        });
        let mut packs = Vec::from_iter(used.keys().copied());
        packs.sort_by_key(|pack| std::cmp::Reverse(used[pack]));
        packs
    }

    /// Copies the sound items of a pack, and then removes it. A pack stays while the disk fails to read a part of it.
    pub fn rewrite(&mut self, number: u32) -> Result<(), Denial> {
        let names = self.names_in(number);
        let read: Result<Vec<_>, Denial> =
            names.iter().filter_map(|name| self.get(name).transpose()).collect();
        let Ok(items) = read else { return Ok(()) };
        self.sync()?;
        self.open.take_if(|open| open.number == number);
        names.iter().for_each(|name| self.items.remove(name));
        self.add(&items)?;
        self.sync()?;
        self.storage.remove(&self.file(number, "pack"))?;
        self.lengths.remove(&number);
        self.storage.remove(&self.file(number, "index"))
    }
}

fn number_of(file: &str, series: &str) -> Option<u32> {
    let digits = file.strip_prefix(series)?.strip_prefix('-')?.strip_suffix(".pack")?;
    digits.parse().ok().filter(|_| digits.len() == 8)
}
