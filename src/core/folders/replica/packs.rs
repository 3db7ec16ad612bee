//! Named items in append-only files. The index beside a finished pack only saves reading it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::census::Census;
use super::cipher::ObjectName;
use super::item::Location;
pub use super::item::{ITEM_HEADER_BYTES, PackItem};
use super::name_map::NameMap;
use super::pack_file::{PACK_BYTES, PackFile, PackListing, PackSoundness, Scan};
use super::parity;
use super::protocol::Denial;

/// A pack is rewritten once this share of it is unused.
const UNUSED_SHARE: u64 = 8;
/// The parity of a pack takes this share of its length.
pub(super) const PARITY_SHARE: u64 = (parity::STRIPE / parity::ENTRY) as u64;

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

/// The pack to which items are added.
#[derive(Default)]
struct OpenPack {
    number: u32,
    items: PackListing,
    parity: parity::Growing,
    has_grown: bool,
}

/// One series of packs.
pub(super) struct Packs {
    storage: Arc<dyn Storage>,
    series: &'static str,
    pub items: NameMap<Location>,
    lengths: BTreeMap<u32, u64>,
    /// The number of the next pack.
    pub next: u32,
    /// A pack is finished once it has this many bytes.
    pub pack_bytes: u64,
    open: Option<OpenPack>,
    unsynced: BTreeSet<u32>,
    /// The packs that were not sound when they were last read whole.
    flawed: BTreeMap<u32, PackSoundness>,
    /// The packs that wait for [`Packs::check`].
    pub unchecked: BTreeSet<u32>,
    /// Whether an item was lost or has come back since this was last reset.
    pub has_changed: bool,
    /// Whether a pack was repaired since this was last reset.
    pub was_repaired: bool,
}

impl Packs {
    /// Finds the items of a series. It writes nothing. New packs get numbers from `next` on.
    pub fn open(
        storage: Arc<dyn Storage>,
        series: &'static str,
        next: u32,
    ) -> Result<Packs, Denial> {
        let mut packs = Packs {
            storage,
            series,
            items: NameMap::new(),
            lengths: BTreeMap::new(),
            next,
            pack_bytes: PACK_BYTES,
            open: None,
            unsynced: BTreeSet::new(),
            flawed: BTreeMap::new(),
            unchecked: BTreeSet::new(),
            has_changed: false,
            was_repaired: false,
        };
        packs.lengths = packs.list()?;
        for (number, length) in packs.lengths.clone() {
            let file = packs.file(number);
            if let Some(items) = file.read_index() {
                packs.items.extend(items);
                packs.unchecked.extend((!file.has_parity()).then_some(number));
                continue;
            }
            let Scan { bytes, items, soundness } = file.scan();
            packs.items.extend(items.iter().copied());
            packs.unchecked.insert(number);
            // The last run may have ended before it synced what it wrote.
            packs.unsynced.extend((length > 0).then_some(number));
            if soundness != PackSoundness::Sound {
                packs.flawed.insert(number, soundness);
            } else if number + 1 == packs.next && length > 0 {
                packs
                    .open
                    .insert(OpenPack { number, items, ..OpenPack::default() })
                    .parity
                    .extend(&bytes);
            }
        }
        Ok(packs)
    }

    /// The length of each pack. One that has left only its parity counts as empty.
    fn list(&mut self) -> Result<BTreeMap<u32, u64>, Denial> {
        let files = self.storage.list()?;
        let numbers =
            BTreeSet::from_iter(files.iter().filter_map(|file| number_of(file, self.series)));
        self.next = numbers.last().map_or(0, |last| last + 1).max(self.next);
        Ok(numbers.into_iter().map(|number| (number, self.file(number).length("pack"))).collect())
    }

    /// Follows the packs that have vanished, changed or come back. `retries`: also reads those
    /// again that were damaged, and queues those without parity. It writes nothing.
    pub fn reload(&mut self, retries: bool) -> Result<(), Denial> {
        let mut found = self.list()?;
        self.lengths.keys().for_each(|number| _ = found.entry(*number).or_default());
        for (number, length) in found {
            let differs = self.lengths.insert(number, length) != Some(length);
            if differs {
                self.open.take_if(|open| open.number == number);
                self.flawed.insert(number, PackSoundness::Damaged { at_end: true });
            }
            if differs || retries && self.flawed.contains_key(&number) {
                let is_damaged =
                    matches!(self.scan(number).soundness, PackSoundness::Damaged { .. });
                self.unchecked.extend((!is_damaged).then_some(number));
            } else if retries && !self.is_open(number) && !self.file(number).has_parity() {
                self.unchecked.insert(number);
            }
        }
        Ok(())
    }

    fn file(&self, number: u32) -> PackFile {
        PackFile { storage: self.storage.clone(), series: self.series, number }
    }

    fn is_open(&self, number: u32) -> bool {
        self.open.as_ref().is_some_and(|open| open.number == number)
    }

    fn length(&self, number: u32) -> u64 {
        self.lengths.get(&number).copied().unwrap_or(0)
    }

    /// Reads a pack whole, and notes which items it has lost or regained.
    fn scan(&mut self, number: u32) -> Scan {
        let mut scan = self.file(number).scan();
        if (scan.bytes.len() as u64) < self.length(number) {
            scan.soundness = PackSoundness::Damaged { at_end: true };
        }
        let was_flawed = self.flawed.remove(&number).is_some();
        if scan.soundness != PackSoundness::Sound {
            self.flawed.insert(number, scan.soundness);
        } else if !was_flawed {
            return scan;
        }
        let found = scan.places();
        let lost = self.items.iter().filter(|(name, at)| {
            at.pack == number && !at.damaged && !found.contains(&(*name, at.offset))
        });
        let lost = lost.map(|(name, at)| (*name, Location { damaged: true, ..*at }));
        let regained = scan.items.iter().filter(|(name, _)| was_flawed && !self.has(name));
        let changed = Vec::from_iter(lost.chain(regained.copied()));
        self.has_changed |= !changed.is_empty();
        self.items.extend(changed);
        scan
    }

    /// Reads a pack, and repairs what can be repaired: the pack, its parity or its index.
    pub fn check(&mut self, number: u32) -> Result<(), Denial> {
        self.sync()?;
        self.unchecked.remove(&number);
        let (file, scan) = (self.file(number), self.scan(number));
        match scan.soundness {
            PackSoundness::Sound if self.is_open(number) => file.protect(&scan.bytes),
            PackSoundness::Sound => {
                file.protect(&scan.bytes)?;
                file.write_index(scan.bytes.len() as u64, &scan.items)
            }
            PackSoundness::Mended => self.replace(number, &scan),
            PackSoundness::Damaged { .. } => {
                self.open.take_if(|open| open.number == number);
                // The index would hide the damage from the next run.
                file.remove("index")
            }
        }
    }

    /// The numbers of the packs from this one on.
    pub fn numbers(&self, from: u32) -> impl Iterator<Item = u32> {
        self.lengths.range(from..).map(|(number, _)| *number)
    }

    /// The size of all packs with their parity.
    pub fn bytes(&self) -> u64 {
        let packs: u64 = self.lengths.values().sum();
        packs + packs / PARITY_SHARE
    }

    /// Whether the last pack is as it was left. It is not after the directory was restored.
    pub fn is_current(&self) -> bool {
        let last = self.lengths.last_key_value();
        last.is_none_or(|(number, length)| self.file(*number).length("pack") == *length)
    }

    /// Whether damage may hide items after the last known one.
    pub fn ends_in_damage(&self) -> bool {
        let last = self.lengths.keys().next_back().and_then(|last| self.flawed.get(last));
        last == Some(&PackSoundness::Damaged { at_end: true })
    }

    pub fn has(&self, name: &ObjectName) -> bool {
        self.items.get(name).is_some_and(|at| !at.damaged)
    }

    /// Reads an item. If that fails, it stays listed as damaged, and may be readable later.
    pub fn get(&mut self, name: &ObjectName) -> Option<PackItem> {
        let at = *self.items.get(name)?;
        let (item, is_sound) = self.file(at.pack).item(name, &at);
        if !is_sound && !at.damaged && !self.flawed.contains_key(&at.pack) {
            self.flawed.insert(at.pack, PackSoundness::Damaged { at_end: false });
            self.unchecked.insert(at.pack);
        }
        if item.is_none() != at.damaged {
            self.has_changed = true;
            self.items.insert(*name, Location { damaged: item.is_none(), ..at });
        }
        item
    }

    /// Adds items, which replace those of the same names. After an error, the packs must be opened again.
    pub fn add(&mut self, mut items: &[PackItem<impl AsRef<[u8]>>]) -> Result<(), Denial> {
        while !items.is_empty() {
            items = &items[self.fill(items)?..];
        }
        Ok(())
    }

    /// Adds items until one pack is full. Returns their number, which is at least one.
    fn fill(&mut self, items: &[PackItem<impl AsRef<[u8]>>]) -> Result<usize, Denial> {
        if self.open.as_ref().is_some_and(|open| self.flawed.contains_key(&open.number)) {
            self.sync()?;
            self.open = None;
        }
        if self.open.as_ref().is_some_and(|open| self.length(open.number) >= self.pack_bytes) {
            self.finish()?;
        }
        let mut open =
            self.open.take().unwrap_or(OpenPack { number: self.next, ..OpenPack::default() });
        self.next = self.next.max(open.number + 1);
        let (file, start) = (self.file(open.number), self.length(open.number));
        let known = open.items.len();
        let mut bytes = Vec::new();
        for item in items {
            open.items
                .push((item.name, Location::of(item, open.number, start + bytes.len() as u64)));
            item.write(&mut bytes);
            if start + bytes.len() as u64 >= self.pack_bytes {
                break;
            }
        }
        let count = open.items.len() - known;
        if start == 0 {
            file.remove("index")?;
        }
        self.storage.write(&file.name("pack"), start, &bytes)?;
        open.parity.extend(&bytes);
        self.lengths.insert(open.number, start + bytes.len() as u64);
        self.items.extend(open.items[known..].iter().copied());
        self.unsynced.insert(open.number);
        self.open = Some(OpenPack { has_grown: true, ..open });
        Ok(count)
    }

    /// Makes all items durable, and then their parity. It must not cover more than a crash leaves.
    pub fn sync(&mut self) -> Result<(), Denial> {
        while let Some(number) = self.unsynced.pop_first() {
            self.storage.sync(&self.file(number).name("pack"))?;
        }
        if let Some(mut open) = self.open.take_if(|open| open.has_grown) {
            let (offset, bytes) = open.parity.take();
            let file = self.file(open.number).name("parity");
            self.storage.write(&file, offset, &bytes)?;
            self.storage.sync(&file)?;
            self.open = Some(OpenPack { has_grown: false, ..open });
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<(), Denial> {
        self.sync()?;
        let Some(OpenPack { number, items, .. }) = self.open.take() else { return Ok(()) };
        self.file(number).write_index(self.length(number), &items)
    }

    /// The packs that are worth rewriting, the emptiest one last. Only a census shows that
    /// nothing is needed of what cannot be read in them.
    pub fn wasteful(&self, _: &Census) -> Vec<Wasteful> {
        let mut used = BTreeMap::from_iter(self.numbers(0).map(|pack| (pack, 0)));
        for at in self.items.values() {
            *used.entry(at.pack).or_default() += at.range().len() as u64;
        }
        used.retain(|pack, bytes| {
            self.flawed.contains_key(pack)
                || self.length(*pack).saturating_sub(*bytes) * UNUSED_SHARE >= self.length(*pack)
        });
        let mut packs =
            Vec::from_iter(used.into_iter().map(|(number, used)| Wasteful { number, used }));
        packs.sort_by_key(|pack| std::cmp::Reverse(pack.used));
        packs
    }

    /// Whether the disk has room for a copy of what a pack still holds.
    pub fn has_room_for(&self, pack: &Wasteful) -> Result<bool, Denial> {
        Ok(self.storage.room()? >= pack.used + parity::file_bytes(pack.used))
    }

    /// Frees the unused part of a pack.
    pub fn rewrite(&mut self, Wasteful { number, .. }: Wasteful) -> Result<(), Denial> {
        self.sync()?;
        // What it might regain is not needed.
        self.flawed.remove(&number);
        let scan = self.scan(number);
        self.replace(number, &scan)
    }

    /// Copies the listed items of a pack, and then removes it. It stays unless all were read.
    fn replace(&mut self, number: u32, scan: &Scan) -> Result<(), Denial> {
        let mut listed = Vec::from_iter(self.items.iter().filter(|(_, at)| at.pack == number));
        listed.sort_by_key(|(_, at)| at.offset);
        let items = listed.into_iter().map(|(name, at)| {
            PackItem::view(scan.bytes.get(at.range())?).ok().filter(|item| item.name == *name)
        });
        let Some(items) = items.collect::<Option<Vec<_>>>() else { return Ok(()) };
        self.open.take_if(|open| open.number == number);
        // A copy that does not fit must not use up the rest of the disk.
        if self.storage.room()? / 2 < items.iter().map(PackItem::bytes).sum() {
            self.open = None;
        }
        let new = self.next;
        if let Err(error) = self.add(&items).and_then(|()| self.sync()) {
            return (new..self.next).try_for_each(|copy| self.remove(copy)).and(Err(error));
        }
        self.was_repaired |= scan.soundness == PackSoundness::Mended;
        self.remove(number)
    }

    fn remove(&mut self, number: u32) -> Result<(), Denial> {
        self.open.take_if(|open| open.number == number);
        self.lengths.remove(&number);
        self.flawed.remove(&number);
        self.unchecked.remove(&number);
        self.unsynced.remove(&number);
        ["index", "parity", "pack"]
            .into_iter()
            .try_for_each(|ending| self.file(number).remove(ending))
    }

    /// For packs that are only a copy: forgets the items before a name, and removes unused packs.
    pub fn remove_before(&mut self, first: &ObjectName) -> Result<(), Denial> {
        if self.items.last_before(first).is_none() {
            return Ok(());
        }
        self.items.retain(|name, _| name >= first);
        let used = BTreeSet::from_iter(self.items.values().map(|at| at.pack));
        let unused = Vec::from_iter(self.numbers(0).filter(|number| !used.contains(number)));
        unused.into_iter().try_for_each(|number| self.remove(number))
    }
}

/// A pack that a census allows to be rewritten.
pub(super) struct Wasteful {
    number: u32,
    /// How many of its bytes are needed.
    used: u64,
}

fn number_of(file: &str, series: &str) -> Option<u32> {
    let (digits, ending) = file.strip_prefix(series)?.strip_prefix('-')?.split_once('.')?;
    digits.parse().ok().filter(|_| digits.len() == 8 && matches!(ending, "pack" | "parity"))
}
