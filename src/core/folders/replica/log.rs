//! Reads a replica's log. Nothing in it is believed unless the folder's writers have signed it.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;

use super::cipher::{Cipher, KeyId, ObjectName, StorageKey, Unsealer, chunked_id};
use super::code::{Anchor, RecoveryCode, anchor_of};
use super::keys::{PublicKey, SecretKey};
use super::log_copy::LogCopy;
use super::protocol::{
    DatedRecord, ReplicaConversation, ReplicaError, ReplicaRequest, ReplicaResponse, ReplicaSummary,
};
use super::record::{ITEMS_MAX, LogHead, LogRecord, PathChange, RecordContent};
use crate::{FolderId, FolderKey};

/// The storage keys of a replica, as far as they are known.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Keyring {
    /// The folder that the key records name.
    pub folder: Option<FolderId>,
    /// The keys that this device could open.
    pub keys: BTreeMap<KeyId, StorageKey>,
    /// The last key record that was read.
    pub latest: Option<KeyRecord>,
    /// The recovery keys of all key records, each with the number of its first one.
    pub recoveries: BTreeMap<PublicKey, u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyRecord {
    pub number: u64,
    pub key: KeyId,
    pub signer: NodeId,
    pub recovery: PublicKey,
    pub devices: BTreeSet<PublicKey>,
    pub barred: BTreeSet<NodeId>,
    pub has_folder_key: bool,
}

impl Keyring {
    /// The key for new data, if this device has it.
    pub fn current(&self) -> Option<KeyId> {
        Some(self.latest.as_ref()?.key).filter(|key| self.keys.contains_key(key))
    }

    /// Whether a later recovery key has taken the place of this one.
    pub fn has_replaced(&self, recovery: &PublicKey) -> bool {
        let latest = self.latest.as_ref().and_then(|latest| self.recoveries.get(&latest.recovery));
        self.recoveries.get(recovery).zip(latest).is_some_and(|(first, latest)| first < latest)
    }

    /// Forgets the key records, so that they can be read again. The keys stay.
    pub fn rewind(&mut self) {
        self.latest = None;
        self.recoveries.clear();
    }

    fn add(&mut self, key: StorageKey) {
        if self.keys.len() < ITEMS_MAX {
            self.keys.entry(key.id()).or_insert(key);
        }
    }
}

/// A keyring with the subkeys that were derived so far.
pub struct Ciphers {
    pub keyring: Keyring,
    derived: BTreeMap<KeyId, Cipher>,
}

impl Ciphers {
    pub fn new(keyring: Keyring) -> Ciphers {
        Ciphers { keyring, derived: BTreeMap::new() }
    }

    pub fn get(&mut self, id: &KeyId) -> Option<&Cipher> {
        let Keyring { keys, folder, .. } = &self.keyring;
        let (key, folder) = keys.get(id).or_else(|| keys.get(&chunked_id(*id))).zip(*folder)?;
        Some(self.derived.entry(*id).or_insert_with(|| {
            let cipher = Cipher::new(key, folder);
            if keys.contains_key(id) { cipher } else { cipher.chunked() }
        }))
    }

    /// The roots that a record with these changes must name. None if a key is unknown.
    pub fn roots(&mut self, changes: &[PathChange]) -> Option<Vec<ObjectName>> {
        let stored = changes.iter().filter_map(|(_, stored)| Some((stored.key, stored.content()?)));
        stored.map(|(key, content)| Some(self.get(&key)?.root(&content))).collect()
    }
}

/// How far a log was read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogPosition {
    /// Where the next record must continue.
    pub head: LogHead,
    /// The highest base so far.
    pub base: u64,
    /// All records from this number on were read.
    pub whole_from: u64,
    /// Whether the record before that is there, but does not decrypt.
    pub is_undecryptable: bool,
}

impl LogPosition {
    /// The position before this record, with nothing read yet.
    pub fn at(number: u64) -> LogPosition {
        LogPosition {
            head: LogHead { next: number, last: [0; 32] },
            base: 0,
            whole_from: number,
            is_undecryptable: false,
        }
    }

    /// Whether the records that were read describe the whole folder.
    pub fn is_whole(&self) -> bool {
        self.whole_from <= self.base
    }

    /// The records before this number are missing.
    pub fn skip_to(&mut self, number: u64) {
        (self.whole_from, self.is_undecryptable) = (number, false);
    }
}

/// A verified and decrypted record.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpenRecord {
    pub number: u64,
    pub at_ms: u64,
    pub signer: NodeId,
    pub content: RecordContent,
}

/// Opens records for a device, or for a recovery code.
pub struct LogReader<'a> {
    pub ciphers: Ciphers,
    pub copy: Option<&'a LogCopy>,
    /// Whether the copy only fills in what the replica lacks.
    pub prefers_replica: bool,
    /// The last record that it has filled in.
    pub lacking: Option<u64>,
    /// The key of the folder, if a recovery code has opened it.
    pub folder_key: Option<FolderKey>,
    anchor: Anchor,
    recipient: SecretKey,
    /// None for a recovery code.
    shared: Option<[u8; 32]>,
    unsealer: Unsealer,
}

impl LogReader<'_> {
    pub(super) fn new(
        keyring: Keyring,
        anchor: Anchor,
        recipient: SecretKey,
        shared: Option<[u8; 32]>,
    ) -> Self {
        LogReader {
            ciphers: Ciphers::new(keyring),
            copy: None,
            prefers_replica: false,
            lacking: None,
            folder_key: None,
            anchor,
            recipient,
            shared,
            unsealer: Unsealer::default(),
        }
    }

    pub(super) fn of_code(code: &RecoveryCode) -> Self {
        LogReader::new(Keyring::default(), code.anchor(), code.key(), None)
    }

    /// Asks for the summary, and makes sure that the copy is one of this log.
    pub fn begin(
        &mut self,
        replica: &mut dyn ReplicaConversation,
    ) -> Result<ReplicaSummary, ReplicaError> {
        // Another job may append meanwhile, so the copy is asked first.
        let copied = self.copy.and_then(LogCopy::head);
        let summary = replica.summary()?;
        if let Some((copy, head)) = self.copy.zip(copied) {
            let is_foreign = head.next > summary.head.next || head.contradicts(&summary.head);
            copy.forget_before(if is_foreign { u64::MAX } else { summary.first });
            if head.next < summary.head.next {
                self.fetch(replica, head.next, false)?;
            }
        }
        Ok(summary)
    }

    /// The next authentic records. The list is empty only if none follows.
    pub fn page(
        &mut self,
        replica: &mut dyn ReplicaConversation,
        from: u64,
        only_keys: bool,
    ) -> Result<Vec<DatedRecord>, ReplicaError> {
        let Some(copy) = self.copy.filter(|_| !only_keys) else {
            return self.fetch(replica, from, only_keys);
        };
        let copied = |end| self.authentic(copy.page(from..end), from);
        let mut page = copied(if self.prefers_replica { from } else { u64::MAX });
        if page.is_empty() {
            page = self.fetch(replica, from, false)?;
            let filling = copied(page.first().map_or(u64::MAX, |first| first.record.number()));
            if let Some(last) = filling.last() {
                self.lacking = Some(last.record.number());
                return Ok(filling);
            }
        }
        // The copy may have what is missing within the page.
        let gap =
            page.windows(2).position(|two| two[0].record.number() + 1 < two[1].record.number());
        page.truncate(gap.map_or(usize::MAX, |at| at + 1));
        Ok(page)
    }

    fn fetch(
        &self,
        replica: &mut dyn ReplicaConversation,
        from: u64,
        only_keys: bool,
    ) -> Result<Vec<DatedRecord>, ReplicaError> {
        let records = match replica.call(ReplicaRequest::Records { from, only_keys })? {
            ReplicaResponse::Records(records) => self.authentic(records.into_vec(), from),
            other => return Err(other.unexpected()),
        };
        self.copy.iter().filter(|_| !only_keys).for_each(|copy| copy.add(&records));
        Ok(records)
    }

    fn authentic(&self, mut records: Vec<DatedRecord>, mut from: u64) -> Vec<DatedRecord> {
        records.retain(|DatedRecord { record, .. }| {
            let is_next = (from..u64::MAX).contains(&record.number());
            let is_authentic =
                is_next && anchor_of(&record.header.writers) == self.anchor && record.is_valid();
            from = if is_authentic { record.number() + 1 } else { from };
            is_authentic
        });
        records
    }

    /// Learns the keys of all key records from this number on. A later one may open earlier records.
    pub fn read_keys(
        &mut self,
        replica: &mut dyn ReplicaConversation,
        mut from: u64,
    ) -> Result<(), ReplicaError> {
        loop {
            let page = self.page(replica, from, true)?;
            let Some(last) = page.last() else { return Ok(()) };
            from = last.record.number() + 1;
            page.iter().for_each(|dated| _ = self.open(&dated.record));
        }
    }

    /// Moves past an authentic record. None if it cannot be opened.
    pub fn advance(
        &mut self,
        position: &mut LogPosition,
        dated: &DatedRecord,
    ) -> Option<OpenRecord> {
        let DatedRecord { at_ms, record } = dated;
        if record.number() > position.head.next || position.head.contradicts(&record.header.after) {
            position.skip_to(record.number());
        }
        position.head = record.head();
        position.base = position.base.max(record.header.base);
        let Some(content) = self.open(record) else {
            (position.whole_from, position.is_undecryptable) = (position.head.next, true);
            return None;
        };
        let signer = NodeId::of_key(&record.header.device);
        Some(OpenRecord { number: record.number(), at_ms: *at_ms, signer, content })
    }

    fn open(&mut self, record: &LogRecord) -> Option<RecordContent> {
        let header = &record.header;
        let folder = *self.ciphers.keyring.folder.get_or_insert(header.folder);
        let own = self.recipient.public();
        let grant = header.grants.iter().find(|grant| grant.recipient == own);
        if let Some(key) =
            grant.and_then(|grant| grant.open(&folder, &self.recipient, self.shared.as_ref()))
        {
            self.ciphers.keyring.add(key);
            let sealed = header.sealed_folder_key().filter(|_| self.shared.is_none());
            let opened = sealed.and_then(|sealed| sealed.open(&folder, &self.recipient, None));
            let key = opened.map(|key| FolderKey::Write(key.0)).filter(|key| key.id() == folder);
            self.folder_key = key.or(self.folder_key);
        }
        let content = self
            .ciphers
            .get(&header.key)
            .and_then(|cipher| record.open(cipher, &mut self.unsealer));
        let keyring = &mut self.ciphers.keyring;
        content.iter().flat_map(|content| content.keys.iter()).for_each(|key| keyring.add(*key));
        if let Some(recovery) = header.grants.first()
            && keyring.recoveries.len() < ITEMS_MAX
        {
            keyring.recoveries.entry(recovery.recipient).or_insert(record.number());
        }
        if let Some((recovery, devices)) = header.grants.split_first()
            && keyring.latest.as_ref().is_none_or(|latest| latest.number <= record.number())
        {
            keyring.latest = Some(KeyRecord {
                number: record.number(),
                key: header.key,
                signer: NodeId::of_key(&header.device),
                recovery: recovery.recipient,
                devices: devices.iter().map(|grant| grant.recipient).collect(),
                barred: content.iter().flat_map(|content| content.barred.iter().copied()).collect(),
                has_folder_key: header.sealed_folder_key().is_some(),
            });
        }
        // Content that a record does not name would expire while its entry looks sound.
        content.filter(|content| {
            self.ciphers.roots(&content.changes).is_some_and(|roots| roots == *header.roots)
        })
    }

    /// Visits these records, each with its content if it opens. Returns where that has ended.
    pub fn visit(
        &mut self,
        replica: &mut dyn ReplicaConversation,
        numbers: std::ops::Range<u64>,
        mut visit: impl FnMut(&DatedRecord, Option<OpenRecord>),
    ) -> Result<LogPosition, ReplicaError> {
        let mut position = LogPosition::at(numbers.start);
        while position.head.next < numbers.end {
            let mut page = self.page(replica, position.head.next, false)?;
            page.retain(|dated| dated.record.number() < numbers.end);
            if page.is_empty() {
                position.skip_to(numbers.end);
                break;
            }
            page.iter().for_each(|dated| visit(dated, self.advance(&mut position, dated)));
        }
        Ok(position)
    }
}
