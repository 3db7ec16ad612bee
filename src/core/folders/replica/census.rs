//! Finds out what a replica's records need. Nothing is deleted without a [`Census`].

use std::collections::BTreeSet;
use std::ops::Range;

use super::cipher::ObjectName;
use super::item::Need;
use super::stock::{Stock, name_of};

/// Proves that every record from some number on was read, and that all their objects are there.
pub struct Census {
    first: u64,
}

impl Census {
    /// The size of the objects that only purged records name.
    pub fn purged_bytes(&self, stock: &Stock) -> u64 {
        let purged = stock.data.items.values().filter(|at| at.need == Need::Purged);
        purged.map(|at| at.range().len() as u64).sum()
    }

    /// Forgets the earlier records, and the objects from before this age that no record needs.
    pub fn forget_the_rest(&self, stock: &mut Stock, age_s: u32) {
        for packs in [&mut stock.log, &mut stock.keys] {
            packs.items.retain(|name, _| *name >= name_of(self.first));
        }
        stock.data.items.retain(|_, at| match at.need {
            Need::Needed => true,
            Need::Unnamed => at.age_s >= age_s && !at.damaged,
            Need::Purged => false,
        });
    }
}

/// A count under way, from the newest record back.
pub struct Count<'a> {
    stock: &'a mut Stock,
    purged: &'a [Range<u64>],
    /// The records from this number on are counted.
    from: u64,
    missing_records: u64,
    missing_objects: BTreeSet<ObjectName>,
    /// The key records that have only one copy.
    pub single: Vec<ObjectName>,
    /// When the oldest counted record arrived, Unix milliseconds.
    pub oldest_ms: Option<u64>,
}

impl<'a> Count<'a> {
    pub fn new(stock: &'a mut Stock, end: u64, purged: &'a [Range<u64>]) -> Count<'a> {
        stock.data.items.values_mut().for_each(|at| at.need = Need::Unnamed);
        Count {
            stock,
            purged,
            from: end,
            missing_records: 0,
            missing_objects: BTreeSet::new(),
            single: Vec::new(),
            oldest_ms: None,
        }
    }

    /// Counts on to this record. The error is the number of records and objects that are missing.
    pub fn back_to(&mut self, first: u64) -> Result<Census, u64> {
        while self.from > first {
            let found = self.stock.record_before(self.from).filter(|(number, _)| *number >= first);
            let gap = found.as_ref().map_or(first, |(number, _)| number + 1)..self.from;
            if !self.is_purged(&gap) {
                self.missing_records += gap.end - gap.start;
            }
            self.from = found.as_ref().map_or(first, |(number, _)| *number);
            let Some((number, dated)) = found else { break };
            let (name, header) = (name_of(number), dated.record.header);
            let need =
                if self.is_purged(&(number..number + 1)) { Need::Purged } else { Need::Needed };
            header.roots.iter().for_each(|root| self.mark(root, need));
            if !(header.grants.is_empty()
                || self.stock.log.has(&name) && self.stock.keys.has(&name))
            {
                self.single.push(name);
            }
            self.oldest_ms = Some(dated.at_ms);
        }
        match self.missing_records.saturating_add(self.missing_objects.len() as u64) {
            0 => Ok(Census { first: self.from }),
            missing => Err(missing),
        }
    }

    fn is_purged(&self, numbers: &Range<u64>) -> bool {
        self.purged.iter().any(|purged| purged.start <= numbers.start && numbers.end <= purged.end)
    }

    /// Marks a root and its children.
    fn mark(&mut self, root: &ObjectName, need: Need) {
        if self.stock.data.items.get(root).is_some_and(|at| at.need >= need) {
            return;
        }
        for name in self.stock.children(root).iter().flatten().chain([root]) {
            // A list that a writer names as a child must not pass for one with marked children.
            if let Some(at) = self.stock.data.items.get_mut(name)
                && (name == root || !at.has_children)
            {
                at.need = need.max(at.need);
            }
            if need == Need::Needed && !self.stock.data.has(name) {
                self.missing_objects.insert(*name);
            }
        }
    }
}
