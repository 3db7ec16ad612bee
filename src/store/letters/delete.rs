//! Deletes received letters, and erases deleted letters from the file.
//!
//! redb leaves deleted entries in free pages until the pages are used again. So after a person has deleted letters, the
//! file is written anew. An empty file beside it, called the mark, exists until that is done. The mark survives a
//! crash.

use std::fs::{self, File};
use std::io::ErrorKind::NotFound;
use std::path::{Path, PathBuf};

use kith_mail::LetterId;
use kith_mesh::NodeId;
use kith_os::sync::sync_dir_of;
use redb::{ReadTransaction, ReadableTable};

use super::tables::{IN_LETTERS, IN_NAMES, OUT_IDS, OUT_ROWS, RedbResult, number, out_row, part};
use super::{LETTERS, LetterStore};
use crate::database::DbError;
use crate::state_dir::{StateError, check_room};

/// Maximum number of letters of one conversation that are deleted in one transaction.
const DELETED_MAX: usize = 4096;
/// Maximum number of letters that [`LetterStore::find`] returns.
const FOUND_MAX: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundLetter {
    pub id: LetterId,
    /// The sender; None if the letter was sent from here.
    pub from: Option<NodeId>,
}

impl LetterStore {
    /// At most 16 sent and received letters whose id begins with these hex digits: all letters, or only those from or
    /// to the node `with`.
    pub fn find(&self, digits: &str, with: Option<&NodeId>) -> Result<Vec<FoundLetter>, DbError> {
        self.look(|read| {
            let mut found = sent(read, digits, with)?;
            found.extend(came(read, digits, with)?);
            found.truncate(FOUND_MAX);
            Ok(found)
        })
    }

    /// Deletes received letters. Returns how many were deleted.
    pub fn delete_came(&self, letters: &[(NodeId, LetterId)]) -> Result<u64, DbError> {
        self.check_room(0)?;
        self.mark()?;
        self.change(|batch| {
            let deleted = batch.delete_came(letters)?;
            if deleted > 0 {
                batch.changed();
            }
            Ok(deleted)
        })
    }

    /// Deletes all letters that came from a node. Returns how many were deleted.
    pub fn delete_all_from(&self, from: &NodeId) -> Result<u64, DbError> {
        let mut all = 0;
        loop {
            self.check_room(0)?;
            self.mark()?;
            let deleted = self.change(|batch| {
                let deleted = batch.delete_all_from(from, DELETED_MAX)?;
                if deleted > 0 {
                    batch.changed();
                }
                Ok(deleted)
            })?;
            all += deleted;
            if deleted < DELETED_MAX as u64 {
                return Ok(all);
            }
        }
    }

    /// Creates the mark, which tells [`LetterStore::erase`] to write the file anew. Does nothing if the mark exists.
    pub fn mark(&self) -> Result<(), DbError> {
        let Some(mark) = self.0.path.as_deref().map(mark_of) else { return Ok(()) };
        if !mark.exists() {
            let made = File::create(&mark).and_then(|_| sync_dir_of(&mark));
            made.map_err(|error| StateError::at(&mark, error))?;
        }
        Ok(())
    }

    /// Writes the file anew without the deleted letters, if the mark exists. This takes as much time and room as a copy
    /// of the file. Letters can be read meanwhile.
    pub fn erase(&self) -> Result<(), DbError> {
        let Some(path) = self.0.path.as_deref() else { return Ok(()) };
        let mark = mark_of(path);
        if !mark.exists() {
            return Ok(());
        }
        let _one_at_a_time = self.0.writing.lock();
        check_room(path, fs::metadata(path).map_or(0, |about| about.len()))?;
        let copied = self.look(|read| Ok(LETTERS.copy(path, read)))?;
        let new = copied.map_err(|why| LETTERS.failed(path, why))?;
        // Waits until nobody reads the old file. The next use opens the new one.
        let mut current = self.0.database.write();
        current.database = None;
        let replaced = kith_os::rename::replace(&new, path).and_then(|()| sync_dir_of(path));
        replaced.map_err(|error| StateError::at(path, error))?;
        match fs::remove_file(&mark) {
            Err(error) if error.kind() != NotFound => Err(StateError::at(&mark, error).into()),
            _ => Ok(()),
        }
    }
}

/// The path of the mark beside the database.
fn mark_of(path: &Path) -> PathBuf {
    path.with_extension("erase")
}

fn sent(
    read: &ReadTransaction,
    digits: &str,
    with: Option<&NodeId>,
) -> RedbResult<Vec<FoundLetter>> {
    let rows = read.open_table(OUT_ROWS)?;
    let mut found = Vec::new();
    for row in read.open_table(OUT_IDS)?.iter()? {
        if found.len() == FOUND_MAX {
            break;
        }
        let (id, written) = row?;
        let id = LetterId(part(id.value(), 0, OUT_IDS)?);
        if !id.to_string().starts_with(digits) {
            continue;
        }
        let is_theirs = match with {
            Some(with) => out_row(&rows, number(written.value(), 0, OUT_IDS)?)?.reader == *with,
            None => true,
        };
        if is_theirs {
            found.push(FoundLetter { id, from: None });
        }
    }
    Ok(found)
}

fn came(
    read: &ReadTransaction,
    digits: &str,
    with: Option<&NodeId>,
) -> RedbResult<Vec<FoundLetter>> {
    let letters = read.open_table(IN_LETTERS)?;
    let mut found = Vec::new();
    for row in read.open_table(IN_NAMES)?.iter()? {
        if found.len() == FOUND_MAX {
            break;
        }
        let (key, _) = row?;
        let (from, id) = (part(key.value(), 0, IN_NAMES)?, part(key.value(), 32, IN_NAMES)?);
        let letter = FoundLetter { id: LetterId(id), from: Some(NodeId(from)) };
        if with.is_none_or(|with| with.0 == from)
            && letter.id.to_string().starts_with(digits)
            && !found.contains(&letter)
            // The ids of deleted letters stay for a while, to find duplicates.
            && letters.get(&key.value()[48..])?.is_some()
        {
            found.push(letter);
        }
    }
    Ok(found)
}
