//! The replica's side: answers requests, and expires history by its own policy and its own running time.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::cipher::{ObjectName, SEALED_BYTES_MAX};
use super::packs::{PackItem, Packs, Storage};
use super::protocol::{
    DatedRecord, Denial, Object, ReplicaRequest, ReplicaResponse, ReplicaSummary, Right,
};
use super::record::{ITEMS_MAX, LogHead, LogRecord};
use super::{decode, encode};
use crate::mesh::NodeId;
use crate::wire::bounded::{Blob, List};

const DAY_S: u32 = 86_400;
/// Objects that no record names stay this long, so that an interrupted upload can go on.
const UNFINISHED_S: u32 = 7 * DAY_S;
/// Objects leave this share of the quota to records, because history expires only after a checkpoint.
const RECORDS_SHARE: u64 = 16;
/// The same for the disk, in bytes. Rewriting a pack needs room, too.
const DISK_RESERVE: u64 = 64 << 20;
/// Maximum number of objects, and of records. Each takes memory.
const STORED_MAX: usize = 1 << 25;
/// Once a page of records has this many bytes, no more are added.
const PAGE_BYTES: usize = 256 << 10;
/// The series of packs: objects, records, and a second copy of each key record.
const SERIES: [&str; 3] = ["data", "log", "keys"];

/// What a replica remembers outside its directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HostState {
    /// How long history stays, in seconds of running time.
    pub keep_s: u32,
    /// The quota.
    pub max_bytes: Option<u64>,
    /// Its running time so far, seconds.
    pub age_s: u32,
    /// [`ReplicaSummary::missing`].
    pub missing: u64,
    /// [`ReplicaSummary::damaged_ms`].
    pub damaged_ms: u64,
}

impl Default for HostState {
    fn default() -> HostState {
        HostState { keep_s: 90 * DAY_S, max_bytes: None, age_s: 0, missing: 0, damaged_ms: 0 }
    }
}

/// The replica of one folder.
pub struct Host {
    /// The caller advances the age, and saves this now and then.
    pub state: HostState,
    storage: Arc<dyn Storage>,
    data: Packs,
    log: Packs,
    keys: Packs,
    head: LogHead,
    base: u64,
    /// The age at the last survey; none if one is due.
    surveyed_s: Option<u32>,
    /// The packs to rewrite, each with the index of its series.
    wasteful: Vec<(usize, u32)>,
    /// Whether a write has failed, so that the packs may differ from what is known of them.
    failed: bool,
}

fn name_of(number: u64) -> ObjectName {
    u128::from(number).to_be_bytes()
}

fn number_of(name: &ObjectName) -> u64 {
    u128::from_be_bytes(*name) as u64
}

impl Host {
    /// Reads a directory. It writes nothing.
    pub fn open(storage: Arc<dyn Storage>, mut state: HostState) -> Result<Host, Denial> {
        let [data, log, keys] = SERIES.map(|series| Packs::open(storage.clone(), series));
        let [data, log, keys] = [data?, log?, keys?];
        state.age_s = log.items.values().map(|at| at.age_s).fold(state.age_s, u32::max);
        let mut host = Host {
            state,
            storage,
            data,
            log,
            keys,
            head: LogHead::default(),
            base: 0,
            surveyed_s: None,
            wasteful: Vec::new(),
            failed: false,
        };
        host.find_head();
        Ok(host)
    }

    fn find_head(&mut self) {
        let last = [&self.log, &self.keys]
            .into_iter()
            .filter_map(|packs| packs.items.keys().next_back())
            .max();
        let next = last.map_or(0, |last| number_of(last).saturating_add(1));
        let record = self.record_before(next);
        self.base = record.as_ref().map_or(0, |record| record.header.base);
        let head = record.map(|record| record.head()).filter(|head| head.next == next);
        self.head = head.unwrap_or(LogHead { next, last: [0; 32] });
    }

    /// The last readable record before this number.
    fn record_before(&mut self, number: u64) -> Option<LogRecord> {
        let mut name = name_of(number);
        loop {
            let earlier = [&self.log, &self.keys]
                .into_iter()
                .filter_map(|packs| packs.items.last_before(&name));
            name = earlier.max()?;
            if let Some((dated, _)) = self.record(&name) {
                return Some(dated.record);
            }
        }
    }

    /// A record and its length.
    fn record(&mut self, name: &ObjectName) -> Option<(DatedRecord, usize)> {
        let item = self.log.get_readable(name).or_else(|| self.keys.get_readable(name))?;
        Some((decode(&item.data)?, item.data.len()))
    }

    fn series(&mut self) -> [&mut Packs; 3] {
        [&mut self.data, &mut self.log, &mut self.keys]
    }

    /// Reads the directory again if it may have changed.
    fn refresh(&mut self) -> Result<(), Denial> {
        if self.failed
            || !(self.data.is_current()? && self.log.is_current()? && self.keys.is_current()?)
        {
            let failed = self.failed;
            *self = Host::open(self.storage.clone(), self.state)?;
            if failed {
                self.sync()?;
            }
        }
        Ok(())
    }

    fn write(
        &mut self,
        change: impl FnOnce(&mut Host) -> Result<(), Denial>,
    ) -> Result<(), Denial> {
        change(self).inspect_err(|_| self.failed = true)
    }

    /// Answers a request.
    pub fn answer(
        &mut self,
        request: ReplicaRequest,
        right: Right,
        unix_ms: u64,
    ) -> ReplicaResponse {
        let answer = self.refresh().and_then(|()| match (request, right) {
            (ReplicaRequest::Summary, _) => self.summary(unix_ms).map(ReplicaResponse::Summary),
            (ReplicaRequest::Records { from, only_keys }, _) => Ok(self.records(from, only_keys)),
            (ReplicaRequest::Has(names), _) => Ok(ReplicaResponse::Has(self.has(&names))),
            (ReplicaRequest::Get(names), _) => self.get(&names),
            (_, Right::Read) => Err(Denial::NoAccess),
            (ReplicaRequest::Put(objects), _) => self.put(&objects),
            (ReplicaRequest::Scrub(from), _) => {
                Ok(ReplicaResponse::Scrubbed(self.scrub(from, unix_ms)))
            }
            (ReplicaRequest::Append(record), Right::Write { writers, device }) => {
                let is_own = record.header.writers == writers
                    && NodeId::of_key(&record.header.device) == device;
                if is_own && record.is_valid() {
                    self.append(*record, unix_ms)
                } else {
                    Err(Denial::Invalid)
                }
            }
        });
        answer.unwrap_or_else(ReplicaResponse::Denied)
    }

    /// The state of the replica.
    pub fn summary(&self, unix_ms: u64) -> Result<ReplicaSummary, Denial> {
        let HostState { keep_s, max_bytes, missing, damaged_ms, .. } = self.state;
        let bytes = self.data.bytes() + self.log.bytes() + self.keys.bytes();
        let quota =
            max_bytes.map_or(u64::MAX, |max| (max - max / RECORDS_SHARE).saturating_sub(bytes));
        let disk = self.storage.room()?;
        let room = quota.min(disk.saturating_sub(DISK_RESERVE.min((disk + bytes) / RECORDS_SHARE)));
        let first = self.log.items.keys().next().map_or(self.base, number_of).min(self.base);
        Ok(ReplicaSummary {
            first,
            base: self.base,
            head: self.head,
            now_ms: unix_ms,
            keep_s: keep_s.into(),
            bytes,
            max_bytes,
            room,
            missing,
            damaged_ms,
        })
    }

    fn records(&mut self, from: u64, only_keys: bool) -> ReplicaResponse {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut from = Some(u128::from(from));
        while bytes < PAGE_BYTES
            && records.len() < ITEMS_MAX
            && let Some(start) = from
        {
            let series = [&self.keys, &self.log].into_iter().take(if only_keys { 1 } else { 2 });
            let next =
                series.filter_map(|packs| packs.items.first_from(&start.to_be_bytes())).min();
            from = next.and_then(|name| u128::from_be_bytes(name).checked_add(1));
            if let Some((record, length)) = next.and_then(|name| self.record(&name)) {
                records.push(record);
                bytes += length;
            }
        }
        ReplicaResponse::Records(List::first_of(records))
    }

    fn has(&mut self, names: &[ObjectName]) -> List<bool, ITEMS_MAX> {
        List::first_of(names.iter().map(|name| {
            let children = self.children(name).unwrap_or_default();
            self.data.has(name) && children.iter().all(|child| self.data.has(child))
        }))
    }

    fn children(&mut self, name: &ObjectName) -> Result<Vec<ObjectName>, Denial> {
        if !self.data.items.get(name).is_some_and(|at| at.has_children) {
            return Ok(Vec::new());
        }
        Ok(self.data.get(name)?.map(|item| item.children).unwrap_or_default())
    }

    fn get(&mut self, names: &[ObjectName]) -> Result<ReplicaResponse, Denial> {
        let mut objects = Vec::new();
        let mut bytes = 0;
        for name in names {
            let sealed = self.data.get_readable(name).and_then(|item| Blob::new(item.data).ok());
            bytes += sealed.as_ref().map_or(0, |sealed| sealed.len());
            if bytes > SEALED_BYTES_MAX {
                return Err(Denial::Invalid);
            }
            objects.push(sealed);
        }
        Ok(ReplicaResponse::Objects(List::first_of(objects)))
    }

    fn put(&mut self, objects: &[Object]) -> Result<ReplicaResponse, Denial> {
        let mut items = Vec::new();
        for Object { name, children, sealed } in objects {
            if !self.data.has(name) {
                items.push(PackItem {
                    name: *name,
                    age_s: self.state.age_s,
                    children: children.to_vec(),
                    data: sealed.to_vec(),
                });
            }
        }
        let bytes: u64 = items.iter().map(PackItem::bytes).sum();
        if bytes > self.summary(0)?.room || self.data.items.len() >= STORED_MAX {
            return Err(Denial::Full);
        }
        self.write(|host| host.data.add(&items))?;
        Ok(ReplicaResponse::Stored)
    }

    fn append(&mut self, record: LogRecord, unix_ms: u64) -> Result<ReplicaResponse, Denial> {
        // A base that went back would let records expire that members still count on.
        if record.header.after != self.head || record.header.base < self.base {
            return Err(Denial::Outdated);
        }
        let has = self.has(&record.header.roots);
        if has.contains(&false) {
            return Ok(ReplicaResponse::Has(has));
        }
        let dated = DatedRecord { at_ms: unix_ms, record };
        let item = [PackItem {
            name: name_of(self.head.next),
            age_s: self.state.age_s,
            children: Vec::new(),
            data: encode(&dated),
        }];
        let copies = if dated.record.header.grants.is_empty() { 1 } else { 2 };
        let bytes = self.summary(unix_ms)?.bytes + copies as u64 * item[0].bytes();
        if self.state.max_bytes.is_some_and(|max| bytes > max) || self.log.items.len() >= STORED_MAX
        {
            return Err(Denial::Full);
        }
        self.write(|host| {
            host.data.sync()?;
            let mut series = [&mut host.keys, &mut host.log].into_iter().skip(2 - copies);
            series.try_for_each(|packs| packs.add(&item).and_then(|()| packs.sync()))
        })?;
        self.head = dated.record.head();
        self.base = dated.record.header.base;
        self.summary(unix_ms).map(ReplicaResponse::Summary)
    }

    /// A position has the index of the series in its upper half, and the number of the pack in the lower one.
    fn scrub(&mut self, from: u64, unix_ms: u64) -> Option<u64> {
        let series = from >> 32;
        let Some(packs) = self.series().into_iter().nth(series as usize) else {
            self.survey(unix_ms);
            return None;
        };
        Some(
            packs
                .scrub(from as u32)
                .map_or((series + 1) << 32, |pack| series << 32 | u64::from(pack + 1)),
        )
    }

    /// Makes what an earlier run has written durable. A member must not see a record that a power failure could undo.
    pub fn sync(&mut self) -> Result<(), Denial> {
        self.write(|host| host.series().into_iter().try_for_each(Packs::sync))
    }

    /// Does one step of the housekeeping. Returns whether another one is due.
    pub fn tidy(&mut self, unix_ms: u64) -> Result<bool, Denial> {
        self.refresh()?;
        if let Some((series, pack)) = self.wasteful.pop() {
            self.write(|host| host.series()[series].rewrite(pack))?;
        } else if self.expire()
            || self.series().iter().any(|packs| packs.found_damage)
            || self.surveyed_s.is_none_or(|at| self.state.age_s.saturating_sub(at) >= DAY_S)
        {
            self.survey(unix_ms);
        }
        Ok(!self.wasteful.is_empty())
    }

    /// Forgets the records that have been history for longer than the policy says. Returns whether there were any.
    fn expire(&mut self) -> bool {
        let limit_s = self.state.age_s.saturating_sub(self.state.keep_s);
        // After a crash, a key record may have only its second copy.
        let young = [&self.log, &self.keys]
            .into_iter()
            .filter_map(|packs| packs.items.iter().find(|(_, at)| at.age_s >= limit_s));
        let young = young.map(|(name, _)| number_of(name)).min();
        let Some(record) = self.record_before(young.unwrap_or(self.head.next)) else {
            return false;
        };
        let count = self.log.items.len();
        for packs in [&mut self.log, &mut self.keys] {
            let first = name_of(record.header.base);
            if packs.items.last_before(&first).is_some() {
                packs.items.retain(|name, _| *name >= first);
            }
        }
        self.log.items.len() < count
    }

    /// Finds out what the records need, counts what is missing of that, and forgets the other objects.
    fn survey(&mut self, unix_ms: u64) {
        self.expire();
        self.data.items.values_mut().for_each(|at| at.needed = false);
        let names =
            BTreeSet::from_iter(self.log.items.keys().chain(self.keys.items.keys()).copied());
        let first = names.first().map_or(self.base, number_of).min(self.base);
        let mut missing_records = self.head.next.saturating_sub(first);
        let mut missing = BTreeSet::new();
        let mut is_readable = true;
        for name in &names {
            let Some((dated, _)) = self.record(name) else { continue };
            missing_records = missing_records.saturating_sub(1);
            for root in dated.record.header.roots.iter() {
                is_readable &= self.mark(root, &mut missing).is_ok();
            }
        }
        // What a record or list needs is unknown while it cannot be read.
        if is_readable && missing_records == 0 {
            let HostState { age_s, keep_s, .. } = self.state;
            let oldest_s =
                self.log.items.values().next().filter(|_| first > 0).map_or(0, |at| at.age_s + 1);
            let limit_s =
                oldest_s.min(age_s.saturating_sub(keep_s)).max(age_s.saturating_sub(UNFINISHED_S));
            self.data.items.retain(|_, at| at.needed || at.age_s >= limit_s);
        }
        let missing = missing_records.saturating_add(missing.len() as u64);
        let mut is_news = missing > self.state.missing || self.surveyed_s.is_none();
        let mut wasteful = Vec::new();
        for (series, packs) in self.series().into_iter().enumerate().rev() {
            is_news |= std::mem::take(&mut packs.found_damage);
            wasteful.extend(packs.wasteful().into_iter().map(|pack| (series, pack)));
        }
        if is_news && missing > 0 {
            self.state.damaged_ms = unix_ms.max(self.state.damaged_ms + 1);
        }
        self.state.missing = missing;
        self.wasteful = wasteful;
        self.surveyed_s = Some(self.state.age_s);
    }

    /// Marks a root and its children as needed.
    fn mark(
        &mut self,
        root: &ObjectName,
        missing: &mut BTreeSet<ObjectName>,
    ) -> Result<(), Denial> {
        if self.data.items.get(root).is_some_and(|at| at.needed) {
            return Ok(());
        }
        let children = self.children(root);
        for name in children.iter().flatten().chain([root]) {
            // A list that a writer names as a child must not pass for one whose children are marked.
            if let Some(at) = self.data.items.get_mut(name) {
                at.needed |= name == root || !at.has_children;
            }
            missing.extend((!self.data.has(name)).then_some(*name));
        }
        children.map(drop)
    }
}
