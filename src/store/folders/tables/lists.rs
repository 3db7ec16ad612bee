//! The piece lists, which are a cache. Those of a scan share the transaction of its rows.

use std::collections::BTreeMap;

use kith_folders::FolderId;

use super::{LISTS, Source, Tables, key};
use crate::database::{DbError, RowChange, commit};

/// Once the waiting lists have this many bytes, they get a transaction of their own.
const WAITING_BYTES_MAX: usize = 16 << 10;

/// The lists that are not in the database yet, by their keys.
pub(super) type WaitingLists = BTreeMap<Vec<u8>, Vec<u8>>;

impl Tables {
    /// The hashes of the pieces of a content.
    pub fn list(&self, id: &FolderId, hash: &[u8; 32]) -> Result<Option<Vec<u8>>, DbError> {
        let key = key(id, hash);
        let waiting = self.lists.lock().get(&key).cloned();
        waiting.map_or_else(|| self.get(LISTS, &key), |list| Ok(Some(list)))
    }

    /// Saves a list at once, so that a download continues with it after a crash.
    pub fn put_list(&self, id: &FolderId, hash: &[u8; 32], list: &[u8]) -> Result<(), DbError> {
        self.queue_list(id, hash, list).and_then(|()| self.save_lists())
    }

    /// Saves the list of a file whose row is about to be saved.
    pub fn queue_list(&self, id: &FolderId, hash: &[u8; 32], list: &[u8]) -> Result<(), DbError> {
        let mut waiting = self.lists.lock();
        waiting.insert(key(id, hash), list.to_vec());
        let is_due = waiting.values().map(Vec::len).sum::<usize>() >= WAITING_BYTES_MAX;
        drop(waiting);
        if is_due { self.save_lists() } else { Ok(()) }
    }

    pub(super) fn save_lists(&self) -> Result<(), DbError> {
        self.with_waiting_lists(|lists| {
            let changes = Vec::from_iter(lists.iter().map(|(key, list)| RowChange {
                table: LISTS,
                key: key.clone(),
                value: Some(list.clone()),
            }));
            if changes.is_empty() {
                Ok(())
            } else {
                self.guarded(|database| commit(database, &changes))
            }
        })
    }

    /// The lists can be read until `write` returns. If it fails, they are rebuilt when needed.
    pub(super) fn with_waiting_lists<T>(&self, write: impl FnOnce(&WaitingLists) -> T) -> T {
        let lists = self.lists.lock().clone();
        let written = write(&lists);
        self.lists.lock().retain(|key, _| !lists.contains_key(key));
        written
    }

    /// Removes the piece lists that no file in the folder has, except those in `wanted`.
    pub fn collect_lists(&self, id: &FolderId, wanted: &[[u8; 32]]) -> Result<(), DbError> {
        self.save_lists()?;
        let mut unused = Vec::new();
        for hash in self.all(LISTS, &id.0, |key, _| key.last_chunk::<32>().copied())? {
            if !wanted.contains(&hash)
                && !matches!(self.sources(id, &hash)?.first(), Some(Source::Live(_)))
            {
                unused.push(RowChange { table: LISTS, key: key(id, &hash), value: None });
            }
        }
        if unused.is_empty() { Ok(()) } else { self.guarded(|database| commit(database, &unused)) }
    }
}

#[cfg(test)]
mod tests {
    use super::super::Item;
    use super::*;

    #[test]
    fn a_short_list_is_saved_with_the_next_transaction_and_a_long_one_at_once() {
        let (tables, id) = (Tables::open(None).unwrap().0, FolderId([1; 16]));
        let is_saved = |n| tables.get(LISTS, &key(&id, &[n; 32])).unwrap().is_some();
        tables.queue_list(&id, &[1; 32], &[7; 64]).unwrap();
        assert_eq!((tables.list(&id, &[1; 32]).unwrap(), is_saved(1)), (Some(vec![7; 64]), false));
        tables.save(&id, Vec::new(), vec![(Item::Age, vec![0])]).unwrap();
        assert!(is_saved(1));
        tables.queue_list(&id, &[2; 32], &[7; WAITING_BYTES_MAX]).unwrap();
        assert!(is_saved(2) && tables.lists.lock().is_empty());
        tables.queue_list(&id, &[3; 32], &[7; 64]).unwrap();
        tables.leave_folder(&id, 0).unwrap();
        assert_eq!(tables.list(&id, &[3; 32]).unwrap(), None);
    }
}
