//! The objects and records in a replica's packs.

use std::sync::Arc;

use super::cipher::ObjectName;
use super::dating::Dating;
use super::decode;
use super::packs::{Packs, Storage};
use super::protocol::{DatedRecord, Denial};
use super::record::{LogHead, LogRecord};

pub fn name_of(number: u64) -> ObjectName {
    u128::from(number).to_be_bytes()
}

pub fn number_of(name: &ObjectName) -> u64 {
    u128::from_be_bytes(*name) as u64
}

pub struct Stock {
    pub data: Packs,
    pub log: Packs,
    /// A second copy of each key record. After a crash, it may be the only one.
    pub keys: Packs,
}

impl Stock {
    pub fn open(storage: &Arc<dyn Storage>, [data, log, keys]: [u32; 3]) -> Result<Stock, Denial> {
        // If a daemon is writing, each record that is found must have its objects.
        Ok(Stock {
            log: Packs::open(storage.clone(), "log", log)?,
            keys: Packs::open(storage.clone(), "keys", keys)?,
            data: Packs::open(storage.clone(), "data", data)?,
        })
    }

    pub fn series(&mut self) -> [&mut Packs; 3] {
        [&mut self.data, &mut self.log, &mut self.keys]
    }

    /// A record and its length.
    pub fn record(&mut self, name: &ObjectName) -> Option<(DatedRecord, usize)> {
        let item = self.log.get(name).or_else(|| self.keys.get(name))?;
        Some((decode(&item.data)?, item.data.len()))
    }

    /// The number of the last record before this one, readable or not.
    pub fn number_before(&self, number: u64) -> Option<u64> {
        let last = [&self.log, &self.keys].map(|packs| packs.items.last_before(&name_of(number)));
        last.iter().flatten().map(number_of).max()
    }

    /// The last readable record before this number, with the number under which it is stored.
    pub fn record_before(&mut self, mut number: u64) -> Option<(u64, DatedRecord)> {
        loop {
            number = self.number_before(number)?;
            if let Some((dated, _)) = self.record(&name_of(number)) {
                return Some((number, dated));
            }
        }
    }

    /// The end and the base of the log, as far as the packs show them.
    pub fn end(&mut self) -> (LogHead, u64) {
        let next = self.number_before(u64::MAX).map_or(0, |last| last + 1);
        let record = self.record_before(next).map(|(_, dated)| dated.record);
        let head = record.as_ref().map(LogRecord::head).filter(|head| head.next == next);
        (head.unwrap_or(LogHead { next, last: [0; 32] }), record.map_or(0, |last| last.header.base))
    }

    /// Whether the packs show that the log has had later records.
    pub fn has_lost_its_end(&self) -> bool {
        let [data, log, keys] = [&self.data, &self.log, &self.keys].map(|packs| packs.items.len());
        self.log.ends_in_damage() || log == 0 && keys > 0 && data > 0
    }

    /// Whether no object has arrived after the last record.
    pub fn ends_in_a_record(&self) -> bool {
        let latest = |packs: &Packs| packs.items.values().map(|at| at.age_s).max();
        latest(&self.data) <= latest(&self.log) && !self.has_lost_its_end()
    }

    /// The first record that the states since this age need.
    pub fn needed_from(&mut self, age_s: u32) -> u64 {
        let young = [&self.log, &self.keys]
            .map(|packs| packs.items.iter().find(|(_, at)| at.age_s >= age_s));
        let young = young.into_iter().flatten().map(|(name, _)| number_of(name)).min();
        self.record_before(young.unwrap_or(u64::MAX))
            .map_or(0, |(_, dated)| dated.record.header.base)
    }

    /// The chunks of a root, and none for a chunk. None if the object is not there.
    pub fn children(&mut self, name: &ObjectName) -> Option<Vec<ObjectName>> {
        match self.data.items.get(name)? {
            at if at.has_children => Some(self.data.get(name)?.children),
            at => (!at.damaged).then(Vec::new),
        }
    }

    /// Whether an object is there with all its children.
    pub fn has(&mut self, name: &ObjectName) -> bool {
        self.children(name).is_some_and(|all| all.iter().all(|child| self.data.has(child)))
    }

    /// Gives a key record both of its copies.
    pub fn duplicate(&mut self, name: &ObjectName) -> Result<(), Denial> {
        let item = Vec::from_iter(self.log.get(name).or_else(|| self.keys.get(name)));
        let mut lacking =
            [&mut self.log, &mut self.keys].into_iter().filter(|packs| !packs.has(name));
        lacking.try_for_each(|packs| packs.add(&item).and_then(|()| packs.sync()))
    }

    pub fn dating(&mut self, numbers: std::ops::Range<u64>, now_ms: u64) -> Dating {
        let names = Vec::from_iter(self.log.items.keys().copied());
        let mut dating = Dating::new(numbers, now_ms);
        names.iter().filter_map(|name| self.record(name)).for_each(|(dated, _)| dating.add(&dated));
        dating
    }
}
