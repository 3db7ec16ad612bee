//! Checks the structure of an SQLite database: every page has exactly one use, the rows of each
//! table are in order, and each complete index has as many entries as its table.
//!
//! SQLite's own check cannot be used, because it needs the collations and modules of the program
//! that owns the database.

use std::collections::BTreeMap;

use super::{PAGE_BYTES_MAX, PAGE_BYTES_MIN, is_database};

const HEADER_BYTES: usize = 100;
/// The page with this byte is reserved for locks.
const LOCK_BYTE: u64 = 1 << 30;
const USABLE_BYTES_MIN: usize = 480;
/// Only this much of each row of the schema is read.
const SCHEMA_ROW_BYTES_MAX: usize = 1 << 16;
/// Maximum number of tables and indexes that are compared with each other.
const COMPARED_MAX: usize = 1 << 14;

/// What a file is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Soundness {
    /// It is no database, or an encrypted one.
    Unknown,
    /// It is a database without a flaw in its structure.
    Sound,
    /// It is a database that breaks the rules of its format.
    Corrupt,
}

/// Examines a file of this length. `read` fills a buffer from an offset.
pub fn soundness<E>(
    bytes: u64,
    mut read: impl FnMut(&mut [u8], u64) -> Result<(), E>,
) -> Result<Soundness, E> {
    let mut header = [0; HEADER_BYTES];
    if bytes < HEADER_BYTES as u64 {
        return Ok(Soundness::Unknown);
    }
    read(&mut header, 0)?;
    if !is_database(&header) {
        return Ok(Soundness::Unknown);
    }
    match Pages::open(&header, bytes, &mut read).and_then(|pages| pages.check(&header)) {
        Ok(()) => Ok(Soundness::Sound),
        Err(Flaw::Corrupt) => Ok(Soundness::Corrupt),
        Err(Flaw::Unreadable(error)) => Err(error),
    }
}

enum Flaw<E> {
    Corrupt,
    Unreadable(E),
}

fn require<E>(holds: bool) -> Result<(), Flaw<E>> {
    if holds { Ok(()) } else { Err(Flaw::Corrupt) }
}

/// Reads values from a page or a row. Whatever reaches beyond the end is corrupt.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn at<E>(bytes: &'a [u8], offset: usize) -> Result<Fields<'a>, Flaw<E>> {
        bytes.get(offset..).map(Fields).ok_or(Flaw::Corrupt)
    }

    fn bytes<E>(&mut self, count: usize) -> Result<&'a [u8], Flaw<E>> {
        self.0.split_off(..count).ok_or(Flaw::Corrupt)
    }

    /// A big-endian number of this many bytes.
    fn number<E>(&mut self, count: usize) -> Result<u64, Flaw<E>> {
        Ok(self.bytes(count)?.iter().fold(0, |number, byte| number << 8 | u64::from(*byte)))
    }

    fn varint<E>(&mut self) -> Result<u64, Flaw<E>> {
        let mut value = 0;
        for _ in 0..8 {
            let byte = self.number(1)?;
            value = value << 7 | byte & 0x7f;
            if byte < 0x80 {
                return Ok(value);
            }
        }
        Ok(value << 8 | self.number(1)?)
    }
}

/// A page of a tree that is still to be read.
#[derive(Clone, Copy)]
struct Branch {
    page: u64,
    depth: u32,
    /// Its row ids are above the first of these, and at most the second.
    row_ids: (i128, i128),
}

/// A table or an index.
struct Object {
    is_table: bool,
    table: Vec<u8>,
    root: u64,
    /// Whether it may be an index of only some rows.
    is_partial: bool,
}

impl Object {
    /// Reads a row of the schema: type, name, table, root page and definition.
    fn parse<E>(row: &[u8]) -> Result<Object, Flaw<E>> {
        let mut types = Fields(row);
        let mut values = Fields::at(row, types.varint()? as usize)?;
        let mut columns = Vec::new();
        for _ in 0..4 {
            columns.push(match types.varint()? {
                kind @ 0..=4 => values.bytes(kind as usize)?,
                kind @ 12.. => values.bytes((kind as usize - 12) / 2)?,
                _ => &[],
            });
        }
        // Without its zero bytes, ASCII reads the same in UTF-16.
        let plain = |text: &[u8]| {
            Vec::from_iter(text.iter().filter(|byte| **byte != 0).map(u8::to_ascii_lowercase))
        };
        Ok(Object {
            is_table: plain(columns[0]) == b"table",
            table: columns[2].to_vec(),
            root: Fields(columns[3]).number(columns[3].len())?,
            is_partial: row.len() >= SCHEMA_ROW_BYTES_MAX
                || plain(values.0).windows(5).any(|word| word == b"where"),
        })
    }
}

type Read<'a, E> = &'a mut dyn FnMut(&mut [u8], u64) -> Result<(), E>;

/// The pages of a database, and which of them have a use so far.
struct Pages<'a, E> {
    read: Read<'a, E>,
    page_bytes: u64,
    /// The bytes of a page that are not reserved for extensions.
    usable: usize,
    count: u64,
    used: Vec<u64>,
}

impl<'a, E> Pages<'a, E> {
    fn open(header: &[u8], bytes: u64, read: Read<'a, E>) -> Result<Pages<'a, E>, Flaw<E>> {
        let number = |offset, count| Fields::at(header, offset)?.number(count);
        let page_bytes = Some(number(16, 2)?).filter(|n| *n != 1).unwrap_or(PAGE_BYTES_MAX.into());
        require(page_bytes.is_power_of_two() && page_bytes >= PAGE_BYTES_MIN.into())?;
        let usable = (page_bytes - number(20, 1)?) as usize;
        // Old versions of SQLite do not keep the number of pages up to date.
        let is_stated = number(24, 4)? == number(92, 4)? && number(28, 4)? > 0;
        let count = if is_stated { number(28, 4)? } else { bytes / page_bytes };
        require(usable >= USABLE_BYTES_MIN && count * page_bytes <= bytes)?;
        Ok(Pages { read, page_bytes, usable, count, used: vec![0; count as usize / 64 + 1] })
    }

    fn check(mut self, header: &[u8]) -> Result<(), Flaw<E>> {
        let number = |offset| Fields::at(header, offset)?.number(4);
        self.claim_reserved(number(52)? > 0)?;
        self.free_list(number(32)?, number(36)?)?;
        let mut schema = Vec::new();
        self.tree(1, Some(&mut schema))?;
        let mut entries = BTreeMap::new();
        for object in schema.into_iter().filter(|object| object.root > 0) {
            let count = self.tree(object.root, None)?;
            if (object.is_table || !object.is_partial) && entries.len() < COMPARED_MAX {
                require(*entries.entry(object.table).or_insert(count) == count)?;
            }
        }
        require(
            self.used.iter().map(|bits| u64::from(bits.count_ones())).sum::<u64>() == self.count,
        )
    }

    fn claim(&mut self, page: u64) -> Result<(), Flaw<E>> {
        require((1..=self.count).contains(&page))?;
        let bits = &mut self.used[page as usize / 64];
        require(*bits & 1 << (page % 64) == 0)?;
        *bits |= 1 << (page % 64);
        Ok(())
    }

    /// Claims a page, and returns this many of its first bytes.
    fn take(&mut self, page: u64, bytes: usize) -> Result<Vec<u8>, Flaw<E>> {
        self.claim(page)?;
        let mut content = vec![0; bytes];
        (self.read)(&mut content, (page - 1) * self.page_bytes).map_err(Flaw::Unreadable)?;
        Ok(content)
    }

    /// Claims the page for locks, and the pointer maps of a database that vacuums itself.
    fn claim_reserved(&mut self, has_maps: bool) -> Result<(), Flaw<E>> {
        let count = self.count;
        let lock = LOCK_BYTE / self.page_bytes + 1;
        let maps = (2..=count).step_by(self.usable / 5 + 1).filter(|_| has_maps);
        let reserved = maps.map(|page| page + u64::from(page == lock)).chain([lock]);
        reserved.filter(|page| *page <= count).try_for_each(|page| self.claim(page))
    }

    fn free_list(&mut self, mut trunk: u64, stated: u64) -> Result<(), Flaw<E>> {
        let mut free = 0;
        while trunk > 0 {
            let page = self.take(trunk, self.usable)?;
            let mut fields = Fields(&page);
            trunk = fields.number(4)?;
            let leaves = fields.number(4)?;
            for _ in 0..leaves {
                self.claim(fields.number(4)?)?;
            }
            free += 1 + leaves;
        }
        require(free == stated)
    }

    /// Walks a tree, and returns the number of its entries. `schema` gets its rows.
    fn tree(&mut self, root: u64, mut schema: Option<&mut Vec<Object>>) -> Result<u64, Flaw<E>> {
        let mut open = vec![Branch { page: root, depth: 0, row_ids: (i128::MIN, i128::MAX) }];
        let mut entries = 0;
        let mut of_rows = None;
        let mut leaf_depth = None;
        while let Some(Branch { page: number, depth, row_ids: (mut after, last) }) = open.pop() {
            let page = self.take(number, self.usable)?;
            let mut head = Fields::at(&page, if number == 1 { HEADER_BYTES } else { 0 })?;
            let (has_rows, is_leaf) = match head.number(1)? {
                2 => (false, false),
                5 => (true, false),
                10 => (false, true),
                13 => (true, true),
                _ => return Err(Flaw::Corrupt),
            };
            require(*of_rows.get_or_insert(has_rows) == has_rows)?;
            require(!is_leaf || *leaf_depth.get_or_insert(depth) == depth)?;
            head.bytes(2)?;
            let cells = head.number(2)?;
            head.bytes(3)?;
            let rightmost = (!is_leaf).then(|| head.number(4)).transpose()?;
            let has_payload = is_leaf || !has_rows;
            for _ in 0..cells {
                let mut cell = Fields::at(&page, head.number(2)? as usize)?;
                let child = (!is_leaf).then(|| cell.number(4)).transpose()?;
                let payload = has_payload.then(|| cell.varint()).transpose()?;
                let before = after;
                if has_rows {
                    after = cell.varint()?.cast_signed().into();
                    require(before < after && after <= last)?;
                }
                let row_ids = (before, after);
                open.extend(child.map(|page| Branch { page, depth: depth + 1, row_ids }));
                if let Some(bytes) = payload {
                    let wanted = if schema.is_some() { SCHEMA_ROW_BYTES_MAX } else { 0 };
                    let row = self.payload(cell, bytes, has_rows, wanted)?;
                    if let Some(schema) = &mut schema {
                        schema.push(Object::parse(&row)?);
                    }
                    entries += 1;
                }
            }
            let row_ids = (after, last);
            open.extend(rightmost.map(|page| Branch { page, depth: depth + 1, row_ids }));
            require(open.len() as u64 <= self.count)?;
        }
        Ok(entries)
    }

    /// Claims the overflow pages of a cell. Returns the beginning of its payload: all of it, or at
    /// least `wanted` bytes.
    fn payload(
        &mut self,
        mut cell: Fields,
        bytes: u64,
        is_row: bool,
        wanted: usize,
    ) -> Result<Vec<u8>, Flaw<E>> {
        let usable = self.usable as u64;
        let most = if is_row { usable - 35 } else { (usable - 12) * 64 / 255 - 23 };
        let least = (usable - 12) * 32 / 255 - 23;
        let local = match bytes <= most {
            true => bytes,
            false => {
                Some(least + (bytes - least) % (usable - 4)).filter(|n| *n <= most).unwrap_or(least)
            }
        };
        let mut start = Vec::from_iter(cell.bytes(local as usize)?.iter().take(wanted).copied());
        let mut left = bytes - local;
        let mut next = if left > 0 { cell.number(4)? } else { 0 };
        while left > 0 {
            let part = left.min(usable - 4);
            let page = self.take(next, 4 + if start.len() < wanted { part as usize } else { 0 })?;
            let mut fields = Fields(&page);
            next = fields.number(4)?;
            start.extend(fields.0);
            left -= part;
        }
        Ok(start)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// A database of two pages with one table, whose rows have these ids.
    fn database(row_ids: &[u8]) -> Vec<u8> {
        let mut file = vec![0; 1024];
        let mut write = |offset: usize, bytes: &[u8]| {
            file[offset..][..bytes.len()].copy_from_slice(bytes);
        };
        write(0, b"SQLite format 3\0\x02\0");
        write(100, &[13, 0, 0, 0, 1, 0, 0, 0, 1, 0]);
        write(256, b"\x0e\x01\x06\x17\x0f\x0f\x01\0tablett\x02");
        write(512, &[13, 0, 0, 0, row_ids.len() as u8]);
        for (at, row_id) in row_ids.iter().enumerate() {
            write(520 + 2 * at, &[1, 4 * at as u8]);
            write(768 + 4 * at, &[2, *row_id, 2, 0]);
        }
        file
    }

    fn judged(file: &[u8]) -> Soundness {
        let read = |buffer: &mut [u8], offset: u64| {
            buffer.copy_from_slice(&file[offset as usize..][..buffer.len()]);
            Ok::<(), ()>(())
        };
        soundness(file.len() as u64, read).unwrap()
    }

    #[test]
    fn rows_out_of_order_and_missing_or_unused_pages_are_corrupt() {
        let sound = database(&[1, 2, 5]);
        assert_eq!(judged(&sound), Soundness::Sound);
        assert_eq!(judged(&database(&[1, 5, 2])), Soundness::Corrupt);
        assert_eq!(judged(&sound[..512]), Soundness::Corrupt);
        assert_eq!(judged(&[&sound[..], &[0; 512]].concat()), Soundness::Corrupt);
        assert_eq!(judged(&sound[1..]), Soundness::Unknown);
    }

    #[test]
    fn a_file_that_cannot_be_read_gets_no_verdict() {
        assert_eq!(soundness(1024, |_, _| Err("bad sector")), Err("bad sector"));
    }

    proptest! {
        #[test]
        fn any_damage_gets_a_verdict(
            damage in prop::collection::vec((prop_oneof![16..120usize, 250..280usize, 510..790usize], any::<u8>()), 0..12),
        ) {
            let mut file = database(&[1, 2, 5]);
            for (offset, byte) in damage {
                file[offset] = byte;
            }
            prop_assert_ne!(judged(&file), Soundness::Unknown);
        }
    }
}
