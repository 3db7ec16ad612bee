//! What a replica has at each path: the last state that its log gives the path.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::cipher::KeyId;
use super::record::{Condition, RecordContent, Recorder, StoredEntry};
use super::{decode, encode};
use crate::PATHS_MAX;
use crate::attributes::{Attributes, parent};
use crate::entry::Content;
use crate::index::{FolderPath, digest_of};
use crate::packed::PackedMap;

/// A log may repeat this many states more than its paths need, before a checkpoint shortens it.
const REPEATS_MAX: usize = 8_192;
/// History begins to expire at most this share of its lifetime after it arose.
const CHECKPOINT_SHARE: u64 = 4;
/// About this much of a checkpoint is for one path.
const STATE_BYTES: u64 = 100;

/// The state of a path, and the record that has set it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Slot {
    pub number: u64,
    pub stored: StoredEntry,
}

/// The states of all paths.
#[derive(Debug, Default)]
pub struct Ledger {
    slots: PackedMap,
    /// The attributes of paths, each after the number of the record that has set them.
    attributes: PackedMap,
    pub recorder: Option<Recorder>,
    /// The key of each content, by the beginning of its hash. Replaced content stays listed, because it may have moved.
    keys: BTreeMap<[u8; 8], KeyId>,
    /// Number of records and states since the base.
    statements: usize,
    /// When content was first replaced since the base, by the replica's clock, and the last record with such content.
    replaced: Option<(u64, u64)>,
    replaced_bytes: u64,
    /// Number of paths whose content is marked as lost.
    lost: usize,
    digest: u64,
}

impl Slot {
    fn digest(&self, path: &str) -> u64 {
        digest_of(path, &self.stored.entry).rotate_left(self.stored.condition as u32)
    }
}

fn short(content: &Content) -> [u8; 8] {
    *content.hash.first_chunk().expect("32 bytes")
}

fn slot_of(value: &[u8]) -> Slot {
    decode(value).expect("the ledger has encoded it")
}

fn attributes_of(value: &[u8]) -> (u64, Attributes) {
    decode(value).expect("the ledger has encoded them")
}

impl Ledger {
    pub fn get(&self, path: &str) -> Option<Slot> {
        self.slots.get(path).map(slot_of)
    }

    /// The slots whose paths follow this one.
    pub fn after<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (FolderPath, Slot)> {
        let slots = self
            .slots
            .iter_from(path)
            .map(|item| (FolderPath::from(item.path()), slot_of(item.value)));
        slots.skip_while(move |(first, _)| **first == *path)
    }

    /// Whether anything exists below a path.
    pub fn has_below(&self, path: &str) -> bool {
        self.slots
            .starting_with(&format!("{path}/"))
            .any(|item| slot_of(item.value).stored.entry.kind.is_live())
    }

    /// The attributes that a path has of its own.
    pub fn attributes(&self, path: &str) -> Option<Attributes> {
        self.attributes.get(path).map(|value| attributes_of(value).1)
    }

    /// Those of all paths from this one on, each with the number of its record.
    pub fn attributes_from(
        &self,
        first: &str,
    ) -> impl Iterator<Item = (String, (u64, Attributes))> {
        self.attributes.iter_from(first).map(|item| (item.path(), attributes_of(item.value)))
    }

    /// The paths at and below this one that have attributes of their own.
    pub fn attributed_within(&self, directory: &str) -> impl Iterator<Item = String> {
        self.attributes.within(directory).map(|(path, _)| path)
    }

    /// Whether attributes belong to something that exists. They outlast a deletion, so that a
    /// restore finds them, and go with the next checkpoint.
    pub fn has_use_for(&self, path: &str, attributes: &Attributes) -> bool {
        let path = parent(path).filter(|_| attributes.is_special()).unwrap_or(path);
        path.is_empty()
            || self.get(path).is_some_and(|slot| slot.stored.entry.kind.is_live())
            || self.has_below(path)
    }

    /// Follows the attributes in a record.
    pub fn set_attributes(&mut self, number: u64, content: &RecordContent) {
        self.recorder = content.recorder.clone().or(self.recorder.take());
        for (path, attributes) in content.attributes.iter() {
            self.statements += 1;
            self.attributes.remove(path);
            if let Some(attributes) =
                attributes.as_ref().filter(|_| self.attributes.len() < 2 * PATHS_MAX)
            {
                self.attributes.insert(path, &encode(&(number, attributes)));
            }
        }
    }

    pub fn key_of(&self, content: &Content) -> Option<KeyId> {
        self.keys.get(&short(content)).copied()
    }

    /// Notes the key of a content from the history.
    pub fn note_key(&mut self, content: &Content, key: KeyId) {
        self.keys.entry(short(content)).or_insert(key);
    }

    /// The digest of an index with the same entries, if all of them are sound.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    pub fn count_record(&mut self) {
        self.statements += 1;
    }

    /// Follows a change in a record that arrived at this time.
    pub fn set(&mut self, path: &str, slot: &Slot, at_ms: u64) {
        self.statements += 1;
        let old = match slot.stored.condition {
            Condition::Dropped => self.slots.remove(path),
            _ if self.slots.len() >= 2 * PATHS_MAX && self.slots.get(path).is_none() => return,
            _ => self.slots.insert(path, &encode(slot)),
        };
        let old = old.as_deref().map(slot_of);
        self.digest = self.digest.wrapping_sub(old.as_ref().map_or(0, |old| old.digest(path)));
        if slot.stored.condition != Condition::Dropped {
            self.digest = self.digest.wrapping_add(slot.digest(path));
        }
        let is_lost = |slot: &Slot| slot.stored.condition == Condition::Lost;
        self.lost =
            self.lost + usize::from(is_lost(slot)) - usize::from(old.as_ref().is_some_and(is_lost));
        if let Some(old) = old
            && old.stored.content().is_some_and(|content| Some(content) != slot.stored.content())
        {
            let (_, last) = self.replaced.get_or_insert((at_ms, old.number));
            *last = old.number.max(*last);
            self.replaced_bytes = self.replaced_bytes.saturating_add(old.stored.entry.kind.bytes());
        }
        match (slot.stored.entry.kind.content(), slot.stored.condition) {
            (Some(content), Condition::Sound) => {
                _ = self.keys.insert(short(&content), slot.stored.key)
            }
            (Some(content), Condition::Unvouched) => self.note_key(&content, slot.stored.key),
            (Some(content), Condition::Lost) => _ = self.keys.remove(&short(&content)),
            _ => {}
        }
    }

    /// Forgets the states that no record from `base` on has repeated. Returns their paths.
    pub fn rebase(&mut self, base: u64, keeps_keys: bool) -> Vec<FolderPath> {
        let mut keys = if keeps_keys { std::mem::take(&mut self.keys) } else { BTreeMap::new() };
        let mut dropped = Vec::new();
        let mut lost = 0;
        for (path, Slot { number, stored }) in self.after("") {
            if number < base {
                dropped.push(path);
            } else {
                lost += usize::from(stored.condition == Condition::Lost);
                keys.extend(stored.content().map(|content| (short(&content), stored.key)));
            }
        }
        for path in &dropped {
            let old = self.slots.remove(path).map_or(0, |old| slot_of(&old).digest(path));
            self.digest = self.digest.wrapping_sub(old);
        }
        self.keys = keys;
        self.lost = lost;
        let expired = self.attributes_from("").filter(|(_, (number, _))| *number < base);
        for path in Vec::from_iter(expired.map(|(path, _)| path)) {
            self.attributes.remove(&path);
            dropped.push(path.into());
        }
        self.statements = self.slots.len() + self.attributes.len();
        if self.replaced.take_if(|(_, last)| *last < base).is_some() {
            self.replaced_bytes = 0;
        }
        dropped
    }

    pub fn has_lost(&self) -> bool {
        self.lost > 0
    }

    /// Whether the replaced content since the base is larger than a checkpoint.
    pub fn has_replaced_much(&self) -> bool {
        self.replaced_bytes > STATE_BYTES * self.slots.len() as u64
    }

    /// Whether all states should be repeated, so that the records so far can expire.
    pub fn needs_checkpoint(&self, now_ms: u64, keep_s: u64) -> bool {
        let wait_ms = keep_s.saturating_mul(1_000) / CHECKPOINT_SHARE;
        self.statements > 2 * (self.slots.len() + self.attributes.len()) + REPEATS_MAX
            || self.replaced.is_some_and(|(since_ms, _)| since_ms.abs_diff(now_ms) >= wait_ms)
    }
}
