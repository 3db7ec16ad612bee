//! The index of a folder. Saving a row also writes what follows from it: the history's record of the old state, the
//! sources of contents, and the change log.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Unbounded};
use std::ops::ControlFlow;
use std::sync::Arc;

use kith_folders::FolderId;
use kith_folders::entry::{Entry, Kind};
use kith_folders::event::RowUpdate;
use kith_folders::history::{Fate, HistoryRecord};
use kith_folders::index::{FolderPath, Index, Row, is_within};
use kith_folders::status::{Action, LogEntry};
use parking_lot::{Mutex, MutexGuard};
use redb::{Database, ReadableDatabase, ReadableTable, TableError, WriteTransaction};

use super::lists::WaitingLists;
use super::records::{HistoryRow, Records, StoredFile, Writable};
use super::sources::{ContentNumbers, Source};
use super::{ITEMS, Item, LISTS, LOG, PARKED, ROWS, Tables, key, path_in};
use crate::activity;
use crate::database::{DbError, decode, encode};

/// Number of saved rows that [`Tables::visit_page`] reads.
const PAGE_ROWS: usize = 256;
/// Number of lines in the change log of a folder.
const LOG_LINES: u64 = 10_000;
/// Maximum number of unsaved changes of one path. While the database takes no writes, older ones are dropped; their files
/// in the history are found again later.
const UNSAVED_OF_PATH_MAX: usize = 8;

#[derive(Clone, Debug)]
pub struct Change {
    pub path: FolderPath,
    pub update: RowUpdate,
    /// The time, Unix milliseconds, and the folder's running time.
    pub at_ms: u64,
    pub age_ms: u64,
    /// Why the old state has ended, if that is more than a plain replacement or deletion.
    pub fate: Option<Fate>,
    /// Where the old content is in the history.
    pub stored: Option<StoredFile>,
    /// The record whose file was taken out of the history for the new state.
    pub claimed: Option<(String, u64)>,
}

impl Change {
    pub fn new(path: FolderPath, update: RowUpdate, at_ms: u64, age_ms: u64) -> Change {
        Change { path, update, at_ms, age_ms, fate: None, stored: None, claimed: None }
    }

    /// The row afterwards.
    pub fn row(&self) -> Option<&Row> {
        match &self.update {
            RowUpdate::Put(row) | RowUpdate::Moved(row) => Some(row).filter(|row| !row.is_blank()),
            RowUpdate::Park | RowUpdate::Remove => None,
        }
    }
}

/// What is not in the database yet, usually for a moment, but for longer if the disk takes no writes.
#[derive(Clone, Debug, Default)]
pub(super) struct Unsaved {
    changes: BTreeMap<(FolderId, FolderPath), Vec<Arc<Change>>>,
    pub items: BTreeMap<(FolderId, Item), Vec<u8>>,
}

/// A row, and since when the disk is in that state; 0 if that is unknown.
pub(super) fn decode_row(bytes: &[u8]) -> Option<(Row, u64)> {
    match postcard::take_from_bytes(bytes).ok()? {
        (row, []) => Some((row, 0)),
        (row, rest) => Some((row, decode(rest)?)),
    }
}

impl Tables {
    pub(super) fn unsaved(&self) -> MutexGuard<'_, Unsaved> {
        self.unsaved.lock()
    }

    /// Why changes cannot be saved, if they cannot.
    pub fn save_error(&self) -> Option<String> {
        self.save_error.lock().clone()
    }

    /// Writes changes and items in one transaction, with those that earlier calls could not write. Even if this fails,
    /// the changed rows and items are read back from now on.
    pub fn save(
        &self,
        id: &FolderId,
        changes: Vec<Change>,
        items: Vec<(Item, Vec<u8>)>,
    ) -> Result<(), DbError> {
        let _saving = self.saving.lock();
        let all = {
            let mut unsaved = self.unsaved();
            for change in changes {
                let of_path = unsaved
                    .changes
                    .entry((*id, change.path.clone()))
                    .or_insert_with(|| Vec::with_capacity(1));
                if of_path.len() >= UNSAVED_OF_PATH_MAX {
                    of_path.remove(1);
                }
                of_path.push(Arc::new(change));
            }
            unsaved.items.extend(items.into_iter().map(|(item, value)| ((*id, item), value)));
            unsaved.clone()
        };
        if all.changes.is_empty() && all.items.is_empty() {
            return Ok(());
        }
        let written = self.with_waiting_lists(|lists| {
            self.guarded(|database| write(database, self.numbers(database)?, &all, lists))
        });
        if written.is_ok() {
            *self.unsaved() = Unsaved::default();
        }
        *self.save_error.lock() = written.as_ref().err().map(DbError::to_string);
        written
    }

    pub fn row(&self, id: &FolderId, path: &str) -> Result<Option<Row>, DbError> {
        let unsaved = self.unsaved();
        if !unsaved.changes.is_empty()
            && let Some(change) =
                unsaved.changes.get(&(*id, path.into())).and_then(|changes| changes.last())
        {
            return Ok(change.row().cloned());
        }
        drop(unsaved);
        Ok(self
            .get(ROWS, &key(id, path.as_bytes()))?
            .as_deref()
            .and_then(decode_row)
            .map(|(row, _)| row))
    }

    /// Visits the rows below a directory, in no particular order. The empty path is the root.
    pub fn visit_rows(
        &self,
        id: &FolderId,
        directory: &str,
        mut visit: impl FnMut(&str, Row),
    ) -> Result<(), DbError> {
        let prefix = if directory.is_empty() { String::new() } else { format!("{directory}/") };
        let unsaved: BTreeMap<FolderPath, Option<Row>> = {
            let unsaved = self.unsaved();
            let below = unsaved
                .changes
                .range((*id, prefix.as_str().into())..)
                .take_while(|((folder, path), _)| folder == id && path.starts_with(&prefix));
            below
                .filter_map(|((_, path), changes)| {
                    Some((path.clone(), changes.last()?.row().cloned()))
                })
                .collect()
        };
        let prefix = key(id, prefix.as_bytes());
        self.visit(ROWS, &prefix, &prefix, &mut |key, value| {
            if let Some((path, (row, _))) =
                path_in(key).filter(|path| !unsaved.contains_key(*path)).zip(decode_row(value))
            {
                visit(path, row);
            }
            ControlFlow::Continue(())
        })?;
        for (path, row) in unsaved {
            row.into_iter().for_each(|row| visit(&path, row));
        }
        Ok(())
    }

    /// Visits the next rows after the path `after`, in no particular order. Returns the path after which further rows
    /// follow, if any may.
    pub fn visit_page(
        &self,
        id: &FolderId,
        after: &str,
        mut visit: impl FnMut(&str, &Row),
    ) -> Result<Option<String>, DbError> {
        // While this is held, no change leaves the unsaved ones.
        let unsaved = self.unsaved();
        let (mut count, mut last) = (0, None);
        self.visit_rows_after(id, "", after, |path, row, _| {
            if unsaved.changes.is_empty() || !unsaved.changes.contains_key(&(*id, path.into())) {
                visit(path, &row);
            }
            count += 1;
            last = (count == PAGE_ROWS).then(|| path.to_owned());
            if last.is_some() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;
        for ((folder, path), changes) in
            unsaved.changes.range((Excluded((*id, after.into())), Unbounded))
        {
            if folder != id || last.as_deref().is_some_and(|last| **path > *last) {
                break;
            }
            changes
                .last()
                .and_then(|change| change.row())
                .into_iter()
                .for_each(|row| visit(path, row));
        }
        Ok(last)
    }

    /// Visits the saved rows at and below `scope` in order, after the path `after`.
    pub fn visit_rows_after(
        &self,
        id: &FolderId,
        scope: &str,
        after: &str,
        mut visit: impl FnMut(&str, Row, u64) -> ControlFlow<()>,
    ) -> Result<(), DbError> {
        self.visit(
            ROWS,
            &key(id, scope.as_bytes()),
            &key(id, after.as_bytes()),
            &mut |key, value| match path_in(key)
                .filter(|path| *path != after && is_within(path, scope))
                .zip(decode_row(value))
            {
                Some((path, (row, since_ms))) => visit(path, row, since_ms),
                None => ControlFlow::Continue(()),
            },
        )
    }

    pub fn index(&self, id: &FolderId) -> Result<Index, DbError> {
        let mut index = Index::default();
        self.visit_rows(id, "", |path, row| index.set(path.into(), row))?;
        Ok(index)
    }

    /// The last entry of a path that has no row.
    pub fn parked(&self, id: &FolderId, path: &str) -> Result<Option<Entry>, DbError> {
        Ok(self.get(PARKED, &key(id, path.as_bytes()))?.as_deref().and_then(decode))
    }

    /// Visits the last entries at and below `scope` in order, after the path `after`.
    pub fn visit_parked(
        &self,
        id: &FolderId,
        scope: &str,
        after: &str,
        mut visit: impl FnMut(&str, Entry) -> ControlFlow<()>,
    ) -> Result<(), DbError> {
        self.visit(
            PARKED,
            &key(id, scope.as_bytes()),
            &key(id, after.as_bytes()),
            &mut |key, value| {
                let path = path_in(key).filter(|path| *path != after && is_within(path, scope));
                path.zip(decode(value))
                    .map_or(ControlFlow::Continue(()), |(path, one)| visit(path, one))
            },
        )
    }

    /// Parks all rows of a folder, or none if that fails.
    pub(super) fn park_all(&self, id: &FolderId) -> Result<(), DbError> {
        self.save(id, Vec::new(), Vec::new())?;
        let _saving = self.saving.lock();
        self.guarded(|database| {
            let numbers = self.numbers(database)?;
            let saved = database.begin_read()?;
            let transaction = database.begin_write()?;
            let mut writer = Writer::new(&transaction, numbers)?;
            let rows = match saved.open_table(ROWS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(()),
                opened => opened?,
            };
            for row in rows.range(&id.0[..]..)? {
                let (key, _) = row?;
                if !key.value().starts_with(&id.0) {
                    break;
                }
                if let Some(path) = path_in(key.value()) {
                    writer.write(id, &Change::new(path.into(), RowUpdate::Park, 0, 0))?;
                }
            }
            drop((writer, rows, saved));
            Ok(activity::commit(transaction)?)
        })
    }

    /// The latest changes at and below a path, newest first.
    pub fn log(&self, id: &FolderId, scope: &str, limit: usize) -> Result<Vec<LogEntry>, DbError> {
        let lines = self.all(LOG, &id.0, |_, line| {
            decode::<LogEntry>(line).filter(|line| is_within(&line.path, scope))
        })?;
        Ok(lines.into_iter().rev().take(limit).collect())
    }
}

fn write(
    database: &Database,
    numbers: &Mutex<ContentNumbers>,
    unsaved: &Unsaved,
    lists: &WaitingLists,
) -> Result<(), redb::Error> {
    let transaction = database.begin_write()?;
    let mut writer = Writer::new(&transaction, numbers)?;
    for (key, list) in lists {
        writer.lists.insert(&key[..], &list[..])?;
    }
    let mut lines: BTreeMap<FolderId, Vec<LogEntry>> = BTreeMap::new();
    for ((id, _), changes) in &unsaved.changes {
        for change in changes {
            lines.entry(*id).or_default().extend(writer.write(id, change)?);
        }
    }
    // A moved file gives its record up only after the record is written, whichever path comes first.
    for ((id, path), changes) in &unsaved.changes {
        for (from, until_ms) in changes.iter().filter_map(|change| change.claimed.as_ref()) {
            writer.records.unstore(id, from, *until_ms, **from != **path)?;
        }
    }
    drop(writer);
    for (id, lines) in lines {
        append_to_log(&mut transaction.open_table(LOG)?, &id, lines)?;
    }
    for ((id, item), value) in &unsaved.items {
        transaction.open_table(ITEMS)?.insert(&key(id, &[*item as u8])[..], &value[..])?;
    }
    Ok(activity::commit(transaction)?)
}

/// The tables that a change of a row touches.
struct Writer<'a> {
    rows: Writable<'a>,
    parked: Writable<'a>,
    lists: Writable<'a>,
    records: Records<'a>,
}

impl<'a> Writer<'a> {
    fn new(
        transaction: &'a WriteTransaction,
        numbers: &'a Mutex<ContentNumbers>,
    ) -> Result<Writer<'a>, redb::Error> {
        Ok(Writer {
            rows: transaction.open_table(ROWS)?,
            parked: transaction.open_table(PARKED)?,
            lists: transaction.open_table(LISTS)?,
            records: Records::new(transaction, numbers)?,
        })
    }

    /// Returns the line for the change log, if the change deserves one.
    fn write(&mut self, id: &FolderId, change: &Change) -> Result<Option<LogEntry>, redb::Error> {
        let at = key(id, change.path.as_bytes());
        let old = self.rows.get(&at[..])?.and_then(|old| decode_row(old.value()));
        let new = change.row();
        let new_kind = new.map_or(&Kind::Deleted, Row::kind);
        let kept = old.as_ref().zip(new).filter(|((old, _), new)| {
            old.kind() == new_kind && (old.seen() == new.seen() || !new_kind.has_content())
        });
        // A file may have been created and deleted again elsewhere, so another tombstone is a new state.
        let lasting = kept.filter(|((old, _), new)| new_kind.is_live() || old.entry == new.entry);
        let since_ms = lasting.map_or(change.at_ms, |((_, since_ms), _)| *since_ms);
        match new {
            Some(row) => drop(self.rows.insert(&at[..], &encode(&(row, since_ms))[..])?),
            None => drop(self.rows.remove(&at[..])?),
        }
        self.move_source(
            id,
            &change.path,
            old.as_ref().map_or(&Kind::Deleted, |(old, _)| old.kind()),
            new_kind,
        )?;
        match (&change.update, &old) {
            (RowUpdate::Park, Some((old, since_ms))) if old.is_shared() => {
                self.parked.insert(&at[..], &encode(&old.entry)[..])?;
                // Perhaps no other device had the file as early. Leaving a folder gives no time.
                if old.kind().is_live() && *since_ms < change.at_ms {
                    self.records.add(id, &change.path, record_of(old, *since_ms, change))?;
                }
            }
            (RowUpdate::Park, _) => {}
            (RowUpdate::Moved(_), _) => self.records.mark_last_as_moved(id, &change.path)?,
            (_, None) => drop(self.parked.remove(&at[..])?),
            (_, Some((old, since_ms))) if kept.is_none() && old.kind().is_live() => {
                self.records.add(id, &change.path, record_of(old, *since_ms, change))?;
            }
            _ => {}
        }
        Ok(new.and_then(|new| line_of(old.as_ref().map(|(old, _)| &old.entry), &new.entry, change)))
    }

    fn move_source(
        &mut self,
        id: &FolderId,
        path: &str,
        old: &Kind,
        new: &Kind,
    ) -> Result<(), redb::Error> {
        if old.content() == new.content() {
            return Ok(());
        }
        let source = Source::Live(path.into());
        if let Some(content) = old.content() {
            self.records.sources.remove(id, &content.hash, &source)?;
            if content.pieces() > 1
                && !self.records.sources.is_live(id, &content.hash)?
                && new.is_live()
            {
                // The list of a deleted file stays until the next collection, because the file may have been moved.
                self.lists.remove(&key(id, &content.hash)[..])?;
            }
        }
        if let Some(content) = new.content() {
            self.records.sources.insert(id, &content.hash, &source)?;
        }
        Ok(())
    }
}

/// The record of the state that a change ends.
fn record_of(old: &Row, since_ms: u64, change: &Change) -> HistoryRow {
    let plain = match change.row() {
        Some(new) if new.kind().is_live() => Fate::Replaced,
        _ if matches!(change.update, RowUpdate::Park) => Fate::Parked,
        _ => Fate::Deleted,
    };
    let by = if old.local_change.is_some() { Default::default() } else { old.entry.by.clone() };
    let record = HistoryRecord {
        seen: old.seen(),
        by,
        since_ms,
        until_ms: change.at_ms,
        fate: change.fate.unwrap_or(plain),
    };
    HistoryRow {
        record,
        published: old.local_change.is_none(),
        age_ms: change.age_ms,
        stored: change.stored,
    }
}

fn line_of(old: Option<&Entry>, new: &Entry, change: &Change) -> Option<LogEntry> {
    let old_kind = old.map_or(&Kind::Deleted, |old| &old.kind);
    let redated =
        new.kind.has_content() && old.is_some_and(|old| old.modified_ns != new.modified_ns);
    (*old_kind != new.kind || redated).then(|| LogEntry {
        at_ms: change.at_ms,
        path: change.path.to_string(),
        action: Action::between(old_kind, &new.kind),
        by: new.by.to_string(),
        bytes: new.kind.bytes(),
    })
}

fn append_to_log(
    log: &mut Writable,
    id: &FolderId,
    mut lines: Vec<LogEntry>,
) -> Result<(), redb::Error> {
    lines.sort_by_key(|line| line.at_ms);
    let at = |number: u64| key(id, &number.to_be_bytes());
    let last = log.range(&at(0)[..]..=&at(u64::MAX)[..])?.next_back().transpose()?;
    let next = last
        .and_then(|(key, _)| key.value().last_chunk().copied())
        .map_or(0, |last| u64::from_be_bytes(last) + 1);
    for (number, line) in
        (next..).zip(lines.iter().skip(lines.len().saturating_sub(LOG_LINES as usize)))
    {
        log.insert(&at(number)[..], &encode(line)[..])?;
        if let Some(oldest) = number.checked_sub(LOG_LINES) {
            log.remove(&at(oldest)[..])?;
        }
    }
    Ok(())
}
