//! The records of a folder's history.

use std::ops::ControlFlow;

use kith_folders::FolderId;
use kith_folders::history::{Fate, HistoryRecord};
use kith_folders::index::is_within;
use parking_lot::Mutex;
use redb::{ReadableTable, WriteTransaction};
use serde::{Deserialize, Serialize};

use super::sources::{ContentNumbers, Source, Sources};
use super::{HISTORY, Tables, key};
use crate::activity;
use crate::database::{DbError, decode, encode};

pub(super) type Writable<'a> = redb::Table<'a, &'static [u8], &'static [u8]>;

/// A record as it is saved.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryRow {
    pub record: HistoryRecord,
    /// Whether members knew this state. Others are not shown to them.
    pub published: bool,
    /// The folder's running time when the record was made, milliseconds.
    pub age_ms: u64,
    pub stored: Option<StoredFile>,
}

/// A file in the history, and how it looked when it was put there.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredFile {
    /// The name of its directory in the trash.
    pub batch: u64,
    pub inode: u64,
    pub bytes: u64,
    pub modified_ns: i64,
}

impl HistoryRow {
    /// Its stored file, if it has one, and the hash of the content.
    pub(super) fn as_source(&self, path: &str) -> Option<([u8; 32], Source)> {
        let content = self.stored.and(self.record.seen.kind.content())?;
        Some((content.hash, Source::History(path.into(), self.record.until_ms)))
    }
}

fn record_key(id: &FolderId, path: &str, until_ms: u64) -> Vec<u8> {
    [&id.0[..], path.as_bytes(), &[0], &until_ms.to_be_bytes()].concat()
}

pub(super) fn path_of(key: &[u8]) -> Option<&str> {
    super::path_in(key.get(..key.len().checked_sub(1 + size_of::<u64>())?)?)
}

impl Tables {
    pub fn record(
        &self,
        id: &FolderId,
        path: &str,
        until_ms: u64,
    ) -> Result<Option<HistoryRow>, DbError> {
        Ok(self.get(HISTORY, &record_key(id, path, until_ms))?.as_deref().and_then(decode))
    }

    /// The records of one path, oldest first.
    pub fn records_of(&self, id: &FolderId, path: &str) -> Result<Vec<HistoryRow>, DbError> {
        self.all(HISTORY, &[&key(id, path.as_bytes())[..], &[0]].concat(), |_, row| decode(row))
    }

    /// Visits the records at and below `scope` by path and time, after the record `after`.
    pub fn visit_records(
        &self,
        id: &FolderId,
        scope: &str,
        after: (&str, u64),
        mut visit: impl FnMut(&str, HistoryRow) -> ControlFlow<()>,
    ) -> Result<(), DbError> {
        let after = record_key(id, after.0, after.1);
        self.visit(
            HISTORY,
            &key(id, scope.as_bytes()),
            &after,
            &mut |key, value| match path_of(key)
                .filter(|path| key != after && is_within(path, scope))
                .zip(decode(value))
            {
                Some((path, row)) => visit(path, row),
                None => ControlFlow::Continue(()),
            },
        )
    }

    /// Changes records in one transaction.
    pub fn edit_records(
        &self,
        edit: impl FnOnce(&mut Records) -> Result<(), redb::Error>,
    ) -> Result<(), DbError> {
        self.guarded(|database| {
            let numbers = self.numbers(database)?;
            let transaction = database.begin_write()?;
            edit(&mut Records::new(&transaction, numbers)?)?;
            Ok(activity::commit(transaction)?)
        })
    }
}

/// Changes records, and keeps the sources in step with them.
pub struct Records<'a> {
    history: Writable<'a>,
    pub(super) sources: Sources<'a>,
}

impl<'a> Records<'a> {
    pub(super) fn new(
        transaction: &'a WriteTransaction,
        numbers: &'a Mutex<ContentNumbers>,
    ) -> Result<Records<'a>, redb::Error> {
        Ok(Records {
            history: transaction.open_table(HISTORY)?,
            sources: Sources::new(transaction, numbers)?,
        })
    }

    /// Adds a record. If the path has one for the same millisecond, this one gets the next.
    pub fn add(
        &mut self,
        id: &FolderId,
        path: &str,
        mut row: HistoryRow,
    ) -> Result<(), redb::Error> {
        while self.history.get(&record_key(id, path, row.record.until_ms)[..])?.is_some() {
            row.record.until_ms = row.record.until_ms.wrapping_add(1);
        }
        if let Some((hash, source)) = row.as_source(path) {
            self.sources.insert(id, &hash, &source)?;
        }
        self.history.insert(&record_key(id, path, row.record.until_ms)[..], &encode(&row)[..])?;
        Ok(())
    }

    pub fn remove(
        &mut self,
        id: &FolderId,
        path: &str,
        until_ms: u64,
    ) -> Result<Option<HistoryRow>, redb::Error> {
        let row = self
            .history
            .remove(&record_key(id, path, until_ms)[..])?
            .and_then(|row| decode::<HistoryRow>(row.value()));
        if let Some((hash, source)) = row.as_ref().and_then(|row| row.as_source(path)) {
            self.sources.remove(id, &hash, &source)?;
        }
        Ok(row)
    }

    /// Notes that the file of a record has left the history. `moved`: whether it went to another path of the folder.
    pub fn unstore(
        &mut self,
        id: &FolderId,
        path: &str,
        until_ms: u64,
        moved: bool,
    ) -> Result<(), redb::Error> {
        let Some(mut row) = self.remove(id, path, until_ms)? else { return Ok(()) };
        row.stored = None;
        if moved {
            row.record.fate = Fate::Moved;
        }
        self.add(id, path, row)
    }

    pub(super) fn mark_last_as_moved(
        &mut self,
        id: &FolderId,
        path: &str,
    ) -> Result<(), redb::Error> {
        let last = self
            .history
            .range(&record_key(id, path, 0)[..]..=&record_key(id, path, u64::MAX)[..])?
            .next_back()
            .transpose()?;
        let last = last.and_then(|(_, row)| decode::<HistoryRow>(row.value()));
        match last.filter(|row| row.record.fate == Fate::Deleted && row.stored.is_none()) {
            Some(row) => self.unstore(id, path, row.record.until_ms, true),
            None => Ok(()),
        }
    }
}
