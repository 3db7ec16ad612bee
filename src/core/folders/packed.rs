//! A sorted map from paths to bytes for millions of paths. Neighboring paths share one allocation and their common
//! prefix, so an item takes little more than its file name and its value.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::ops::Range;

/// A block with more bytes than this is split.
const BLOCK_BYTES: usize = 4_096;
/// So is one in which an insertion has passed more items than this, because a search reads them one by one.
const BLOCK_ITEMS: usize = 40;
/// A block grows by at least this many bytes.
const GROWTH_BYTES: usize = 256;

/// A sorted map from paths to bytes.
///
/// A block holds the items from its key up to the key of the next block. An item is three lengths, the part of its path
/// after the prefix that it shares with the block's key, and its value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PackedMap {
    blocks: BTreeMap<Box<[u8]>, Vec<u8>>,
    len: usize,
}

#[derive(Clone, Copy, Debug)]
pub struct PackedItem<'a> {
    /// The prefix that the path shares with the key of its block, and the rest.
    head: &'a [u8],
    tail: &'a [u8],
    pub value: &'a [u8],
}

impl<'a> PackedItem<'a> {
    /// An item for the block with this key. `path` must not be less than `key`.
    fn new(key: &[u8], path: &'a [u8], value: &'a [u8]) -> PackedItem<'a> {
        let (head, tail) = path.split_at(key.iter().zip(path).take_while(|(a, b)| a == b).count());
        PackedItem { head, tail, value }
    }

    pub fn path(&self) -> String {
        String::from_utf8(self.path_bytes()).expect("paths are inserted as text")
    }

    fn path_bytes(&self) -> Vec<u8> {
        [self.head, self.tail].concat()
    }

    fn starts_with(&self, prefix: &str) -> bool {
        let (head, tail) = prefix.as_bytes().split_at(prefix.len().min(self.head.len()));
        self.head.starts_with(head) && self.tail.starts_with(tail)
    }

    /// Orders the paths of one block. The more a path shares with the key, the closer it follows the key.
    fn compare(&self, other: &PackedItem) -> Ordering {
        // Tails differ within their first bytes, so a loop is faster than a call of `memcmp`.
        other.head.len().cmp(&self.head.len()).then_with(|| self.tail.iter().cmp(other.tail))
    }

    fn write(&self, out: &mut Vec<u8>) {
        for mut length in [self.head.len(), self.tail.len(), self.value.len()] {
            while length >= 0x80 {
                out.push(length as u8 | 0x80);
                length >>= 7;
            }
            out.push(length as u8);
        }
        out.extend_from_slice(self.tail);
        out.extend_from_slice(self.value);
    }
}

/// The items of one block, from the offset `at` on.
struct Items<'a> {
    key: &'a [u8],
    block: &'a [u8],
    at: usize,
}

impl<'a> Items<'a> {
    /// The lengths of the next item's parts. Nearly always, each takes one byte.
    #[inline]
    fn lengths(&mut self) -> [usize; 3] {
        match self.block[self.at..] {
            [a, b, c, ..] if a | b | c < 0x80 => {
                self.at += 3;
                [a, b, c].map(usize::from)
            }
            _ => [self.length(), self.length(), self.length()],
        }
    }

    #[cold]
    fn length(&mut self) -> usize {
        let (mut length, mut shift) = (0, 0);
        loop {
            let byte = self.block[self.at];
            self.at += 1;
            length |= usize::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return length;
            }
            shift += 7;
        }
    }

    fn bytes(&mut self, length: usize) -> &'a [u8] {
        self.at += length;
        &self.block[self.at - length..self.at]
    }
}

impl<'a> Iterator for Items<'a> {
    type Item = PackedItem<'a>;

    #[inline]
    fn next(&mut self) -> Option<PackedItem<'a>> {
        if self.at == self.block.len() {
            return None;
        }
        let [head, tail, value] = self.lengths();
        Some(PackedItem {
            head: &self.key[..head],
            tail: self.bytes(tail),
            value: self.bytes(value),
        })
    }
}

/// The place of a path in a block.
struct Place<'a> {
    /// The bytes of its item. Without one, the empty range at which it belongs.
    range: Range<usize>,
    value: Option<&'a [u8]>,
    /// Number of items before it.
    passed: usize,
}

fn find<'a>(key: &'a [u8], block: &'a [u8], path: &str) -> Place<'a> {
    let sought = PackedItem::new(key, path.as_bytes(), &[]);
    let mut items = Items { key, block, at: 0 };
    let mut passed = 0;
    loop {
        let start = items.at;
        match items.next().map(|item| (item.compare(&sought), item.value)) {
            Some((Ordering::Less, _)) => passed += 1,
            Some((Ordering::Equal, value)) => {
                return Place { range: start..items.at, value: Some(value), passed };
            }
            Some((Ordering::Greater, _)) | None => {
                return Place { range: start..start, value: None, passed };
            }
        }
    }
}

/// Moves the second half of a block into a new one. Returns its key and bytes; none if there is only one item.
fn split(key: &[u8], block: &mut Vec<u8>) -> Option<(Box<[u8]>, Vec<u8>)> {
    let mut items = Items { key, block, at: 0 };
    items.next()?;
    let mut middle = None;
    while let (start, Some(item)) = (items.at, items.next()) {
        middle = Some((start, item.path_bytes()));
        if start >= block.len() / 2 {
            break;
        }
    }
    let (middle, new_key) = middle?;
    let mut new = Vec::with_capacity(block.len() - middle);
    for item in (Items { key, block, at: middle }) {
        PackedItem::new(&new_key, &item.path_bytes(), item.value).write(&mut new);
    }
    new.shrink_to_fit();
    block.truncate(middle);
    block.shrink_to_fit();
    Some((new_key.into(), new))
}

fn up_to(path: &str) -> (std::ops::Bound<&[u8]>, std::ops::Bound<&[u8]>) {
    (Unbounded, Included(path.as_bytes()))
}

impl PackedMap {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get(&self, path: &str) -> Option<&[u8]> {
        let (key, block) = self.blocks.range::<[u8], _>(up_to(path)).next_back()?;
        find(key, block, path).value
    }

    /// Sets the value of a path. Returns the old value.
    pub fn insert(&mut self, path: &str, value: &[u8]) -> Option<Vec<u8>> {
        let Some((key, block)) = self.blocks.range_mut::<[u8], _>(up_to(path)).next_back() else {
            self.blocks.insert(Box::default(), Vec::new());
            return self.insert(path, value);
        };
        let Place { range, value: old, passed } = find(key, block, path);
        let old = old.map(<[u8]>::to_vec);
        let mut bytes = Vec::with_capacity(path.len() + value.len() + 8);
        PackedItem::new(key, path.as_bytes(), value).write(&mut bytes);
        let more = bytes.len().saturating_sub(range.len());
        if block.capacity() - block.len() < more {
            block.reserve_exact(more.max(GROWTH_BYTES));
        }
        block.splice(range, bytes);
        if (block.len() > BLOCK_BYTES || passed > BLOCK_ITEMS)
            && let Some((key, block)) = split(key, block)
        {
            self.blocks.insert(key, block);
        }
        self.len += usize::from(old.is_none());
        old
    }

    /// Removes a path. Returns its value.
    pub fn remove(&mut self, path: &str) -> Option<Vec<u8>> {
        let (key, block) = self.blocks.range_mut::<[u8], _>(up_to(path)).next_back()?;
        let Place { range, value: old, .. } = find(key, block, path);
        let old = old?.to_vec();
        block.drain(range);
        self.len -= 1;
        if block.is_empty() {
            let key = key.clone();
            self.blocks.remove(&key);
        } else if block.len() + GROWTH_BYTES < block.capacity() / 2 {
            block.shrink_to_fit();
        }
        Some(old)
    }

    /// Removes the first path. Returns it and its value.
    pub fn pop_first(&mut self) -> Option<(String, Vec<u8>)> {
        let path = self.iter_from("").next()?.path();
        let value = self.remove(&path)?;
        Some((path, value))
    }

    /// Removes the last path, and returns it.
    pub fn pop_last(&mut self) -> Option<String> {
        let (key, block) = self.blocks.last_key_value()?;
        let path = Items { key, block, at: 0 }.last()?.path();
        self.remove(&path).map(|_| path)
    }

    /// The items whose paths are not less than `first`, in order.
    pub fn iter_from<'a>(&'a self, first: &str) -> impl Iterator<Item = PackedItem<'a>> + use<'a> {
        let around = self.blocks.range::<[u8], _>(up_to(first)).next_back();
        let around = around.map(|(key, block)| Items {
            key,
            block,
            at: find(key, block, first).range.start,
        });
        let later = self.blocks.range::<[u8], _>((Excluded(first.as_bytes()), Unbounded));
        around.into_iter().chain(later.map(|(key, block)| Items { key, block, at: 0 })).flatten()
    }

    /// The items from `start` up to, but without, `end`.
    pub fn between<'a>(
        &'a self,
        start: &str,
        end: &'a str,
    ) -> impl Iterator<Item = PackedItem<'a>> + use<'a> {
        self.iter_from(start).take_while(move |item| {
            (item.head, item.tail) < end.as_bytes().split_at(end.len().min(item.head.len()))
        })
    }

    /// The items at and below a path, in order. The empty path is the root.
    pub fn within(&self, directory: &str) -> impl Iterator<Item = (String, &[u8])> {
        let own = self.get(directory).filter(|_| !directory.is_empty());
        let prefix = if directory.is_empty() { String::new() } else { format!("{directory}/") };
        let later = self.iter_from(&prefix).map(|item| (item.path(), item.value));
        let below = later.take_while(move |(path, _)| path.starts_with(&prefix));
        own.map(|value| (directory.to_owned(), value)).into_iter().chain(below)
    }

    /// The items whose paths begin with this text, in order.
    pub fn starting_with<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = PackedItem<'a>> {
        self.iter_from(prefix).take_while(move |item| item.starts_with(prefix))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Step {
        Insert(String, Vec<u8>),
        Remove(String),
        PopFirst,
    }

    /// Few letters, so that paths repeat and share prefixes. Two of them share their first byte.
    const PATH: &str = "[a/éè]{0,4}|a{130}[ab]{0,2}";

    fn step() -> impl Strategy<Value = Step> {
        let length = prop_oneof![8 => 0..600_usize, 1 => Just(0), 1 => 4_000..20_000_usize];
        prop_oneof![
            6 => (PATH, length, any::<u8>()).prop_map(|(path, length, byte)| Step::Insert(path, vec![byte; length])),
            3 => PATH.prop_map(Step::Remove),
            1 => Just(Step::PopFirst),
        ]
    }

    fn owned<'a>(items: impl Iterator<Item = PackedItem<'a>>) -> Vec<(String, Vec<u8>)> {
        items.map(|item| (item.path(), item.value.to_vec())).collect()
    }

    proptest! {
        #[test]
        #[ignore = "full: slow"]
        fn it_behaves_like_a_btree_map(
            steps in prop::collection::vec(step(), 0..300), probes in prop::collection::vec(PATH, 8),
        ) {
            let (mut map, mut model) = (PackedMap::default(), BTreeMap::new());
            for step in steps {
                match step {
                    Step::Insert(path, value) => prop_assert_eq!(map.insert(&path, &value), model.insert(path, value)),
                    Step::Remove(path) => prop_assert_eq!(map.remove(&path), model.remove(&path)),
                    Step::PopFirst => prop_assert_eq!(map.pop_first(), model.pop_first()),
                }
                prop_assert_eq!(map.len(), model.len());
            }
            prop_assert_eq!(owned(map.iter_from("")), Vec::from_iter(model.clone()));
            for probe in probes {
                prop_assert_eq!(map.get(&probe), model.get(&probe).map(Vec::as_slice));
                let mut later = model.clone().split_off(&probe);
                prop_assert_eq!(owned(map.iter_from(&probe)), Vec::from_iter(later.clone()));
                later.retain(|path, _| path.starts_with(&probe));
                prop_assert_eq!(owned(map.starting_with(&probe)), Vec::from_iter(later));
            }
        }
    }

    #[test]
    #[ignore = "full: slow"]
    fn an_item_takes_less_than_its_path_and_value_in_any_order_of_insertion() {
        const ITEMS: usize = 20_000;
        let path =
            |n: usize| format!("Pictures/family/2024/holiday-{:03}/IMG_{n:08}.jpg", n / 1_000);
        let orders: [fn(usize) -> usize; 3] = [|n| n, |n| ITEMS - n, |n| n * 7_919 % ITEMS];
        for order in orders {
            let mut map = PackedMap::default();
            for n in 0..ITEMS {
                map.insert(&path(order(n)), &[0; 80]);
            }
            let bytes: usize =
                map.blocks.iter().map(|(key, block)| 80 + key.len() + block.capacity()).sum();
            assert!(bytes / ITEMS < 110, "{} bytes for each item", bytes / ITEMS);
            while map.pop_first().is_some() {}
            assert!(map.blocks.is_empty());
        }
    }
}
