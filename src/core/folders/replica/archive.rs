//! Opens a replica with nothing but the recovery code, and finds its states.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use serde::Serialize;

use super::cipher::{KeyId, StorageKey};
use super::code::RecoveryCode;
use super::dating::{Cut, Dating, is_anachronism};
use super::ledger::{Ledger, Slot};
use super::log::LogReader;
use super::protocol::{ReplicaConversation, ReplicaError, ReplicaSummary};
use super::record::{Condition, StoredEntry};
use super::recovery::{Recovery, RecoveryError};
use crate::attributes::Attributes;
use crate::index::Seen;
use crate::{FolderId, FolderKey};

/// Which state to read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    Latest,
    /// The one at a time. Both times are Unix milliseconds.
    Time {
        /// The time by the replica's clock.
        at_ms: u64,
        /// The present by the caller's clock.
        now_ms: u64,
    },
    /// The one after the record with this number.
    Change(u64),
}

/// What a record has done to the files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Change {
    pub number: u64,
    /// Its arrival by the replica's clock, Unix milliseconds.
    pub at_ms: u64,
    pub added: u64,
    pub modified: u64,
    pub deleted: u64,
    /// The devices that have made the changes. Untrusted text.
    pub by: BTreeSet<String>,
    /// The first of the paths. Untrusted text.
    pub first_path: String,
}

impl Change {
    fn note(&mut self, path: &str, by: &str) {
        if self.by.is_empty() {
            self.first_path = if path.is_empty() { "." } else { path }.to_owned();
        }
        self.by.insert(by.to_owned());
    }
}

/// Whether something that exists gets other attributes than it had, apart from a time.
fn is_change(ledger: &Ledger, path: &str, new: Option<&Attributes>) -> bool {
    let recorded = |path: &str| ledger.attributes(path);
    let changed = |at: &str| if at == path { new.cloned() } else { recorded(at) };
    let slot = ledger.get(path).filter(|slot| slot.stored.entry.kind.has_content());
    let (old, new) = match slot.map(|slot| slot.stored.entry.kind) {
        Some(kind) => {
            (Attributes::of_file(path, &kind, recorded), Attributes::of_file(path, &kind, changed))
        }
        None => (recorded(path), new.cloned()),
    };
    old.zip(new).is_some_and(|(old, new)| !old.is_like(&new) && ledger.has_use_for(path, &new))
}

/// A replica whose keys are known.
pub struct Archive {
    log: LogReader<'static>,
    pub summary: ReplicaSummary,
    pub folder: FolderId,
}

impl Archive {
    /// Reads the keys that a code opens.
    pub fn open(
        replica: &mut dyn ReplicaConversation,
        code: &RecoveryCode,
    ) -> Result<Archive, RecoveryError> {
        let summary = replica.summary()?;
        if summary.head.next == 0 {
            return Err(RecoveryError::Empty);
        }
        let mut log = LogReader::of_code(code);
        log.read_keys(replica, 0)?;
        if log.ciphers.keyring.keys.is_empty() {
            // The second copies of the key records may be lost.
            log.visit(replica, summary.first..summary.head.next, |_, _| {})?;
        }
        let keyring = &log.ciphers.keyring;
        match keyring.folder {
            Some(folder) if !keyring.keys.is_empty() => Ok(Archive { log, summary, folder }),
            Some(_) if keyring.latest.is_none() => Err(ReplicaError::Damaged.into()),
            _ => Err(RecoveryError::WrongCode),
        }
    }

    /// The storage keys that the code opens. A later code opens more.
    pub fn keys(&self) -> &BTreeMap<KeyId, StorageKey> {
        &self.log.ciphers.keyring.keys
    }

    /// Whether the code opens the latest key record. It does not once it was replaced.
    pub fn is_current(&self) -> bool {
        self.log.ciphers.keyring.current().is_some()
    }

    /// The key of the folder. None if only version 0.4 has written for this code.
    pub fn folder_key(&self) -> Option<FolderKey> {
        self.log.folder_key
    }

    fn numbers(&self) -> Range<u64> {
        self.summary.first..self.summary.head.next
    }

    /// The records that have changed the wanted files, and whether all records could be read.
    pub fn changes(
        mut self,
        replica: &mut dyn ReplicaConversation,
        is_wanted: impl Fn(&str) -> bool,
    ) -> Result<(Vec<Change>, bool), ReplicaError> {
        let file = |stored: &StoredEntry| {
            let exists = stored.entry.kind.has_content() && stored.condition != Condition::Dropped;
            exists.then(|| Seen::of(&stored.entry))
        };
        let mut ledger = Ledger::default();
        let mut changes = Vec::new();
        let position = self.log.visit(replica, self.numbers(), |_, record| {
            let Some(record) = record else { return };
            let mut change =
                Change { number: record.number, at_ms: record.at_ms, ..Change::default() };
            let written =
                BTreeSet::from_iter(record.content.changes.iter().map(|(path, _)| &**path));
            for (path, new) in record.content.attributes.iter() {
                if !written.contains(&**path)
                    && is_wanted(path)
                    && is_change(&ledger, path, new.as_ref())
                {
                    change.modified += 1;
                    change.note(path, record.content.recorder.as_ref().map_or("", |one| &one.name));
                }
            }
            ledger.set_attributes(record.number, &record.content);
            for (path, stored) in record.content.changes.into_vec() {
                match (ledger.get(&path).and_then(|old| file(&old.stored)), file(&stored)) {
                    (old, new) if old == new || !is_wanted(&path) => continue,
                    (None, _) => change.added += 1,
                    (_, None) => change.deleted += 1,
                    _ => change.modified += 1,
                }
                change.note(&path, &stored.entry.by);
                ledger.set(&path, &Slot { number: record.number, stored }, record.at_ms);
            }
            changes.extend(Some(change).filter(|change| !change.by.is_empty()));
        })?;
        Ok((changes, position.whole_from <= self.summary.first))
    }

    pub fn state(
        mut self,
        replica: &mut dyn ReplicaConversation,
        moment: Moment,
    ) -> Result<Recovery, RecoveryError> {
        let Cut { numbers, is_certain } = self.cut(replica, moment)?;
        let mut recovery = Recovery::new(self.log, numbers.end - 1, is_certain);
        recovery.read(replica, numbers.start)?;
        if !recovery.is_whole {
            // The history may have what a damaged record had repeated.
            recovery.read(replica, self.summary.first)?;
        }
        if let Moment::Time { at_ms, now_ms } = moment {
            let is_later = |(_, stored): (_, StoredEntry)| {
                is_anachronism(stored.entry.modified_ns, recovery.changed_ms, at_ms, now_ms)
            };
            let has_later = recovery.paths().any(is_later);
            recovery.is_dated &= !has_later;
        }
        Ok(recovery)
    }

    fn cut(
        &mut self,
        replica: &mut dyn ReplicaConversation,
        moment: Moment,
    ) -> Result<Cut, RecoveryError> {
        let all = self.numbers();
        let numbers = match moment {
            Moment::Latest => self.summary.base..all.end,
            Moment::Change(number) => {
                let page = self.log.page(replica, number, false)?;
                let record = page.first().filter(|dated| dated.record.number() == number);
                let base = record.map_or(all.start, |dated| dated.record.header.base);
                if !all.contains(&number) || base < all.start {
                    return Err(RecoveryError::NoSuchChange(number));
                }
                base..number + 1
            }
            Moment::Time { at_ms, now_ms } => {
                let mut dating = Dating::new(all.clone(), now_ms.max(self.summary.now_ms));
                self.log.visit(replica, all, |dated, _| dating.add(dated))?;
                let refusal =
                    dating.oldest_ms().map_or(RecoveryError::Undated, RecoveryError::TooEarly);
                return dating.cut(at_ms).ok_or(refusal);
            }
        };
        Ok(Cut { numbers, is_certain: true })
    }
}
