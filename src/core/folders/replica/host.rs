//! The replica's side: answers requests.

use std::sync::Arc;

use kith_base::wire::bounded::{Blob, List, Text};
use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

use super::cipher::{ObjectName, SEALED_BYTES_MAX};
use super::contents::{Contents, FILES, FoundContents};
use super::encode;
use super::fullness::Fullness;
use super::pack_file::PACK_BYTES;
use super::packs::{PARITY_SHARE, PackItem, Packs, Storage};
use super::protocol::{
    DatedRecord, Denial, Object, PAGE_BYTES, ReplicaRequest, ReplicaResponse, ReplicaSummary, Right,
};
use super::record::{ITEMS_MAX, LogHead, LogRecord};
use super::stock::{Stock, name_of, number_of};
use super::upkeep::{DAY_S, Site, Upkeep};
pub use super::upkeep::{HostReport, PurgeError};

/// Objects leave this share of the quota to records, because history expires only after a checkpoint.
const RECORDS_SHARE: u64 = 16;
/// The same for the disk, in bytes. Rewriting a pack needs room, too.
const DISK_RESERVE: u64 = 64 << 20;
/// Maximum number of objects, and of records. Each takes memory.
const STORED_MAX: usize = 1 << 25;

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
    stock: Stock,
    contents: Contents,
    /// What the directory has of that.
    saved: FoundContents,
    upkeep: Upkeep,
    /// Whether a write has failed, so that the packs may differ from what is known of them.
    failed: bool,
    /// Why the packs could not be synced. They can still be read.
    unwritable: Option<Denial>,
    fullness: Fullness,
}

impl Host {
    /// Reads a directory. It writes nothing.
    pub fn open(storage: Arc<dyn Storage>, mut state: HostState) -> Result<Host, Denial> {
        let saved = Contents::read(&*storage);
        let known = if let FoundContents::Read(contents, _) = &saved {
            Some(contents.clone())
        } else {
            None
        };
        let stock = Stock::open(&storage, known.as_ref().map_or([0; 3], |known| known.next_packs))?;
        state.age_s = stock.log.items.values().map(|at| at.age_s).fold(state.age_s, u32::max);
        let mut contents =
            known.unwrap_or(Contents { scrubbed_s: state.age_s, ..Contents::default() });
        contents.follow(state.keep_s, state.age_s);
        let upkeep = Upkeep::default();
        let mut host = Host {
            state,
            storage,
            stock,
            contents,
            saved,
            upkeep,
            failed: false,
            unwritable: None,
            fullness: Fullness::default(),
        };
        host.find_head();
        Ok(host)
    }

    /// Whether a directory has this format, whatever its marker says.
    pub fn recognizes(storage: &dyn Storage) -> bool {
        matches!(Contents::read(storage), FoundContents::Read(..))
    }

    /// Whether the log is known to end where it seems to.
    fn knows_its_end(&self) -> bool {
        matches!(self.saved, FoundContents::Read(..))
    }

    fn find_head(&mut self) {
        let (found, base) = self.stock.end();
        let known = self.contents.head;
        self.contents.head = match &self.saved {
            // After a downgrade, the log may have outgrown the contents.
            FoundContents::Read(..) if known.next >= found.next => {
                std::cmp::max_by_key(known, found, |head| (head.next, head.last != [0; 32]))
            }
            FoundContents::Read(..) | FoundContents::Missing if !self.stock.has_lost_its_end() => {
                found
            }
            // At least one record counts as missing.
            _ => LogHead { next: found.next.saturating_add(1), last: [0; 32] },
        };
        let has_last = self.contents.head == found && found.last != [0; 32];
        self.contents.base = if has_last { base } else { base.max(self.contents.base) };
        if !self.knows_its_end() {
            // A record that is not there has expired only if the policy allows that.
            let kept_since_s = self.state.age_s.saturating_sub(self.contents.keep_s);
            let oldest = self.stock.log.items.keys().next().map_or(base, number_of);
            self.contents.first = self.stock.needed_from(kept_since_s).min(oldest).min(base);
        }
    }

    /// Reads the directory again if it may have changed. With `writes`, it must be writable.
    fn refresh(&mut self, writes: bool) -> Result<(), Denial> {
        let is_blind = matches!(self.saved, FoundContents::Unreadable(_));
        let must_sync = self.failed || writes && self.unwritable.is_some();
        if must_sync
            || writes && is_blind
            || !self.stock.series().iter().all(|packs| packs.is_current())
        {
            *self =
                Host { fullness: self.fullness, ..Host::open(self.storage.clone(), self.state)? };
            if must_sync {
                self.sync();
            }
        }
        self.contents.follow(self.state.keep_s, self.state.age_s);
        self.obstacle().filter(|_| writes).map_or(Ok(()), Err)
    }

    /// Why the replica can only be read.
    pub fn obstacle(&self) -> Option<Denial> {
        let FoundContents::Unreadable(Denial::Disk(why)) = &self.saved else {
            return self.unwritable.clone();
        };
        let files = FILES.join(" and ");
        let text = format!("{files} cannot be read: {}; if that lasts, delete them", &**why);
        Some(Denial::Disk(Text::first_of(&text)))
    }

    /// Makes what an earlier run has written durable. A failure becomes the [`Host::obstacle`].
    pub fn sync(&mut self) {
        self.unwritable = self.stock.series().into_iter().try_for_each(Packs::sync).err();
    }

    /// Follows the packs that have vanished or come back.
    fn reload(&mut self, retries: bool) -> Result<(), Denial> {
        self.stock.series().into_iter().try_for_each(|packs| packs.reload(retries))?;
        self.find_head();
        Ok(())
    }

    /// Changes the packs, and then the contents.
    fn write<T>(
        &mut self,
        change: impl FnOnce(&mut Host) -> Result<T, Denial>,
    ) -> Result<T, Denial> {
        let changed = change(self).and_then(|value| {
            if self.knows_its_end() {
                self.save_contents()?;
            }
            Ok(value)
        });
        changed.inspect_err(|_| self.failed = true)
    }

    fn save_contents(&mut self) -> Result<(), Denial> {
        self.contents.next_packs = self.stock.series().map(|packs| packs.next);
        if !matches!(&self.saved, FoundContents::Read(saved, true) if *saved == self.contents) {
            self.contents
                .write(&*self.storage, !matches!(self.saved, FoundContents::Read(_, true)))?;
            self.saved = FoundContents::Read(self.contents.clone(), true);
        }
        Ok(())
    }

    pub fn answer(
        &mut self,
        request: ReplicaRequest,
        right: Right,
        unix_ms: u64,
    ) -> ReplicaResponse {
        use ReplicaRequest::{Append, Put, Refill, Scrub};
        // A member must not see a record that a power failure could undo. A writer would build on
        // it, and a reader would report a rollback.
        let is_durable = matches!(&self.saved, FoundContents::Read(saved, _) if saved.head == self.contents.head);
        let writes = right.writes() && matches!(request, Put(_) | Append(_) | Scrub(_) | Refill(_))
            || right != Right::Recover && (self.failed || !is_durable);
        let answer = self.refresh(writes).and_then(|()| match (request, right) {
            (ReplicaRequest::Summary, _) => {
                if self.state.missing > 0 {
                    self.reload(false)?;
                }
                let summary = self.summary(unix_ms)?;
                self.fullness.told(summary.room);
                Ok(ReplicaResponse::Summary(summary))
            }
            (ReplicaRequest::Records { from, only_keys }, _) => Ok(self.records(from, only_keys)),
            (ReplicaRequest::Has(names), _) => Ok(ReplicaResponse::Has(self.has(&names))),
            (ReplicaRequest::Get(names), _) => self.get(&names),
            (_, Right::Recover | Right::Read) => Err(Denial::NoAccess),
            // A member has left out a file that does not fit.
            (Put(objects), _) if objects.is_empty() => {
                self.fullness.left_out(self.room()?, self.state.age_s);
                Ok(ReplicaResponse::Stored)
            }
            (Put(objects), _) => self.put(&objects),
            (Refill(dated), _) => self.refill(&dated),
            (Scrub(from), _) => {
                self.write(|host| host.scrub(from, unix_ms)).map(ReplicaResponse::Scrubbed)
            }
            (Append(record), Right::Write { writers, device }) => {
                let is_own = record.header.writers == writers
                    && NodeId::of_key(&record.header.device) == device;
                if is_own && record.is_valid() {
                    self.append(*record, unix_ms)
                } else {
                    Err(Denial::Invalid)
                }
            }
        });
        if matches!(answer, Err(Denial::Full)) {
            self.fullness.refused(self.room().unwrap_or(0), self.state.age_s);
        }
        answer.unwrap_or_else(ReplicaResponse::Denied)
    }

    /// Whether the quota or the disk keeps it from taking what members have, given its summary.
    pub fn is_full(&self, summary: &ReplicaSummary) -> bool {
        self.fullness.is_full(summary.room, self.state.age_s)
    }

    pub fn summary(&self, unix_ms: u64) -> Result<ReplicaSummary, Denial> {
        let HostState { max_bytes, missing, damaged_ms, .. } = self.state;
        let (bytes, room) = (self.bytes(), self.room()?);
        Ok(ReplicaSummary {
            first: self.contents.first.min(self.contents.base),
            base: self.contents.base,
            head: self.contents.head,
            now_ms: unix_ms,
            keep_s: self.contents.keep_s.into(),
            bytes,
            max_bytes,
            room,
            missing,
            damaged_ms,
        })
    }

    /// What the replica tells only its own user.
    pub fn report(&self) -> HostReport {
        HostReport { grace_s: self.contents.grace_s(self.state.age_s), ..self.upkeep.report }
    }

    /// The size of its packs and their parity.
    pub fn bytes(&self) -> u64 {
        self.stock.data.bytes() + self.stock.log.bytes() + self.stock.keys.bytes()
    }

    fn room(&self) -> Result<u64, Denial> {
        let (bytes, disk) = (self.bytes(), self.storage.room()?);
        let quota = self
            .state
            .max_bytes
            .map_or(u64::MAX, |max| (max - max / RECORDS_SHARE).saturating_sub(bytes));
        let room = quota.min(disk.saturating_sub(DISK_RESERVE.min((disk + bytes) / RECORDS_SHARE)));
        Ok(room - room.div_ceil(PARITY_SHARE))
    }

    fn records(&mut self, from: u64, only_keys: bool) -> ReplicaResponse {
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut from = Some(u128::from(from));
        while bytes < PAGE_BYTES
            && records.len() < ITEMS_MAX
            && let Some(start) = from
        {
            let series =
                [&self.stock.keys, &self.stock.log].into_iter().take(if only_keys { 1 } else { 2 });
            let next =
                series.filter_map(|packs| packs.items.first_from(&start.to_be_bytes())).min();
            from = next.and_then(|name| u128::from_be_bytes(name).checked_add(1));
            if let Some((record, length)) = next.and_then(|name| self.stock.record(&name)) {
                records.push(record);
                bytes += length;
            }
        }
        ReplicaResponse::Records(List::first_of(records))
    }

    fn has(&mut self, names: &[ObjectName]) -> List<bool, ITEMS_MAX> {
        List::first_of(names.iter().map(|name| self.stock.has(name)))
    }

    fn get(&mut self, names: &[ObjectName]) -> Result<ReplicaResponse, Denial> {
        let mut objects = Vec::new();
        let mut bytes = 0;
        for name in names {
            let sealed = self.stock.data.get(name).and_then(|item| Blob::new(item.data).ok());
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
            if !self.stock.data.has(name) {
                items.push(PackItem {
                    name: *name,
                    age_s: self.state.age_s,
                    children: children.to_vec(),
                    data: &sealed[..],
                });
            }
        }
        let bytes: u64 = items.iter().map(PackItem::bytes).sum();
        if bytes > self.room()? || self.stock.data.items.len() >= STORED_MAX {
            return Err(Denial::Full);
        }
        // On a small disk, a copy of a pack must fit into the reserve.
        let disk = self.storage.room()? + self.bytes();
        self.stock.data.pack_bytes = PACK_BYTES.min(disk / RECORDS_SHARE / 2);
        self.write(|host| host.stock.data.add(&items))?;
        Ok(ReplicaResponse::Stored)
    }

    fn append(&mut self, record: LogRecord, unix_ms: u64) -> Result<ReplicaResponse, Denial> {
        // A base that went back would let records expire that members still count on.
        if record.header.after != self.contents.head || record.header.base < self.contents.base {
            return Err(Denial::Outdated);
        }
        let has = self.has(&record.header.roots);
        if has.contains(&false) {
            return Ok(ReplicaResponse::Has(has));
        }
        let dated = DatedRecord { at_ms: unix_ms, record };
        let item = [PackItem {
            name: name_of(self.contents.head.next),
            age_s: self.state.age_s,
            children: Vec::new(),
            data: encode(&dated),
        }];
        let copies = if dated.record.header.grants.is_empty() { 1 } else { 2 };
        let more = copies as u64 * (item[0].bytes() + item[0].bytes().div_ceil(PARITY_SHARE));
        let records = self.bytes() - self.stock.data.bytes() + more;
        // Records keep their share under a quota that was lowered, or nothing could be deleted.
        let exceeds = |max| self.bytes() + more > max && records > max / RECORDS_SHARE;
        if self.state.max_bytes.is_some_and(exceeds) || self.stock.log.items.len() >= STORED_MAX {
            return Err(Denial::Full);
        }
        self.write(|host| {
            host.stock.data.sync()?;
            for packs in [&mut host.stock.keys, &mut host.stock.log].into_iter().skip(2 - copies) {
                packs.add(&item)?;
                packs.sync()?;
            }
            host.contents.head = dated.record.head();
            host.contents.base = dated.record.header.base;
            host.save_contents()
        })?;
        self.summary(unix_ms).map(ReplicaResponse::Summary)
    }

    /// Takes a lost record back, if the log after it has its hash.
    fn refill(&mut self, dated: &DatedRecord) -> Result<ReplicaResponse, Denial> {
        let (name, head) = (name_of(dated.record.number()), dated.record.head());
        let next = self.stock.record(&name_of(head.next));
        let expected = next.map_or(self.contents.head, |(next, _)| next.record.header.after);
        let is_lost = head.next > self.contents.first && self.stock.record(&name).is_none();
        if !(is_lost && head == expected && self.knows_its_end() && dated.record.is_valid()) {
            return Err(Denial::Invalid);
        }
        let age_s =
            self.stock.log.items.get(&name_of(head.next)).map_or(self.state.age_s, |at| at.age_s);
        let item = [PackItem { name, age_s, children: Vec::new(), data: encode(dated) }];
        self.contents.base = self.contents.base.max(dated.record.header.base);
        self.write(|host| host.stock.log.add(&item))?;
        Ok(ReplicaResponse::Stored)
    }

    /// A position has the index of the series in its upper half, and the number of the pack in the lower one.
    fn scrub(&mut self, from: u64, unix_ms: u64) -> Result<Option<u64>, Denial> {
        let series = from >> 32;
        let Some(packs) = self.stock.series().into_iter().nth(series as usize) else {
            // The last position only asks for a count.
            if from < u64::MAX {
                self.contents.scrubbed_s = self.state.age_s;
            }
            return self.survey(unix_ms).map(|()| None);
        };
        let Some(pack) = packs.numbers(from as u32).next() else {
            return Ok(Some((series + 1) << 32));
        };
        packs.check(pack).map(|()| Some(series << 32 | u64::from(pack + 1)))
    }

    fn site(&mut self) -> (&mut Upkeep, Site<'_>) {
        let knows_its_end = self.knows_its_end();
        let Host { upkeep, stock, contents, state, .. } = self;
        (upkeep, Site { stock, contents, state, knows_its_end })
    }

    fn survey(&mut self, unix_ms: u64) -> Result<(), Denial> {
        self.stock.log.sync()?;
        self.reload(true)?;
        if let FoundContents::Read(_, are_equal) = &mut self.saved {
            *are_equal = matches!(Contents::read(&*self.storage), FoundContents::Read(_, true));
        } else if self.stock.ends_in_a_record() {
            self.save_contents()?;
        }
        let (upkeep, site) = self.site();
        upkeep.survey(site, unix_ms)
    }

    /// Does one step of the housekeeping. Returns whether another one may be due.
    pub fn tidy(&mut self, unix_ms: u64) -> Result<bool, Denial> {
        self.refresh(true)?;
        self.write(|host| {
            let (upkeep, mut site) = host.site();
            if upkeep.needs_survey(&mut site) {
                return host.survey(unix_ms).map(|()| true);
            }
            upkeep.step(site)
        })
    }

    /// Makes sure that the directory has the policy in force, so that a shorter one has to wait.
    pub fn record_policy(&mut self) -> Result<(), Denial> {
        match self.saved {
            FoundContents::Missing => self.write(Host::save_contents),
            FoundContents::Read(..) | FoundContents::Unreadable(_) => Ok(()),
        }
    }

    /// Lets a shorter policy take effect without its day of grace.
    pub fn shorten_now(&mut self) -> Result<(), Denial> {
        self.refresh(true)?;
        self.contents.keep_s = self.state.keep_s;
        self.contents.shorter = None;
        self.write(|_| Ok(()))
    }

    /// Gives up the versions that arrived after a time and were replaced before the last
    /// checkpoint. Returns their size.
    pub fn purge(&mut self, since_ms: u64, dry_run: bool, unix_ms: u64) -> Result<u64, PurgeError> {
        self.refresh(true)?;
        let (purged, bytes) = self.site().1.plan_purge(since_ms, unix_ms)?;
        if !dry_run {
            self.contents.purged = purged;
            self.write(|host| host.survey(unix_ms))?;
        }
        Ok(bytes)
    }
}
