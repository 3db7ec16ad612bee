//! Where each content can be read.
//!
//! Keys that began with the hash would be spread over the whole table, so that each commit of a
//! scan would write most of it again. They begin with a number instead, which contents get in the
//! order of their arrival. Files that came together are then neighbors, also when they are moved or
//! deleted together. The numbers of all contents are kept in memory, about 10 bytes each.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use kith_folders::FolderId;
use parking_lot::Mutex;
use redb::{
    Database, ReadableDatabase, ReadableTable, ReadableTableMetadata, TableError, TableHandle,
    WriteTransaction,
};
use serde::{Deserialize, Serialize};

use super::records::{HistoryRow, Writable, path_of};
use super::rows::decode_row;
use super::{HISTORY, ROWS, SOURCES, SOURCES_BY_HASH, Tables, path_in};
use crate::activity;
use crate::database::{DbError, decode, encode};

/// Maximum number of sources of one content that are tried.
const SOURCES_MAX: usize = 4;
/// The numbers of contents that are gone are dropped once they are the majority, and this many.
const UNUSED_NUMBERS: u64 = 4_096;

type Hash = [u8; 32];
/// The first bytes of a hash. Contents that share them share their number, which does no harm.
type ShortHash = [u8; 4];

/// A file that has a content.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Source {
    /// The file at this path of the folder.
    Live(String),
    /// The stored file of the record with this path and time.
    History(String, u64),
}

/// The beginning of the keys of a content's sources.
struct ContentKey(Vec<u8>);

impl ContentKey {
    fn new(id: &FolderId, number: u32, hash: &Hash) -> ContentKey {
        ContentKey([&id.0[..], &number.to_be_bytes(), hash].concat())
    }

    fn with(&self, source: &Source) -> Vec<u8> {
        [&self.0[..], &encode(source)].concat()
    }

    fn first_live(&self) -> Vec<u8> {
        self.with(&Source::Live(String::new()))
    }

    fn first_in_history(&self) -> Vec<u8> {
        self.with(&Source::History(String::new(), 0))
    }
}

/// The number of each content in the table, and of some that have left it.
#[derive(Debug, Default)]
pub(super) struct ContentNumbers {
    of_hash: BTreeMap<ShortHash, u32>,
    last: u32,
}

fn short(hash: &Hash) -> ShortHash {
    *hash.first_chunk().expect("32 bytes")
}

impl ContentNumbers {
    fn read(
        table: &impl ReadableTable<&'static [u8], &'static [u8]>,
    ) -> Result<ContentNumbers, redb::Error> {
        let mut pairs = Vec::new();
        for row in table.iter()? {
            let (key, _) = row?;
            let after_id = key.value().get(size_of::<FolderId>()..).unwrap_or_default();
            if let Some((number, rest)) = after_id.split_first_chunk() {
                pairs.extend(rest.first_chunk().map(|hash| (*hash, u32::from_be_bytes(*number))));
            }
        }
        let last = pairs.iter().map(|(_, number)| *number).max().unwrap_or(0);
        Ok(ContentNumbers { of_hash: BTreeMap::from_iter(pairs), last })
    }

    /// None if no file has the content.
    fn key(&self, id: &FolderId, hash: &Hash) -> Option<ContentKey> {
        self.of_hash.get(&short(hash)).map(|number| ContentKey::new(id, *number, hash))
    }

    fn key_or_new(&mut self, id: &FolderId, hash: &Hash) -> ContentKey {
        let number = self.of_hash.entry(short(hash)).or_insert_with(|| {
            self.last = self.last.wrapping_add(1);
            self.last
        });
        ContentKey::new(id, *number, hash)
    }
}

impl Tables {
    /// Files that have a content; those in the folder come first.
    pub fn sources(&self, id: &FolderId, hash: &Hash) -> Result<Vec<Source>, DbError> {
        let key = self.guarded(|database| Ok(self.numbers(database)?.lock().key(id, hash)))?;
        let Some(key) = key else { return Ok(Vec::new()) };
        let mut sources = self.sources_from(&key, &key.first_live())?;
        if sources.len() == SOURCES_MAX {
            sources.retain(|source| matches!(source, Source::Live(_)));
            sources.extend(self.sources_from(&key, &key.first_in_history())?);
        }
        Ok(sources)
    }

    fn sources_from(&self, content: &ContentKey, first: &[u8]) -> Result<Vec<Source>, DbError> {
        let mut sources = Vec::new();
        self.visit(SOURCES, &content.0, first, &mut |key, _| {
            sources.extend(decode::<Source>(&key[content.0.len()..]));
            if sources.len() < SOURCES_MAX {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            }
        })?;
        Ok(sources)
    }

    /// The numbers, which the first call reads. That call may write, so no transaction may be open.
    pub(super) fn numbers(
        &self,
        database: &Database,
    ) -> Result<&Mutex<ContentNumbers>, redb::Error> {
        if let Some(numbers) = self.numbers.get() {
            return Ok(numbers);
        }
        migrate(database)?;
        let numbers = match database.begin_read()?.open_table(SOURCES) {
            Err(TableError::TableDoesNotExist(_)) => ContentNumbers::default(),
            opened => ContentNumbers::read(&opened?)?,
        };
        Ok(self.numbers.get_or_init(|| Mutex::new(numbers)))
    }
}

/// Changes the sources in a transaction.
pub(super) struct Sources<'a> {
    table: Writable<'a>,
    numbers: &'a Mutex<ContentNumbers>,
}

impl<'a> Sources<'a> {
    /// The transaction must not have changed the sources yet, because it may still fail.
    pub fn new(
        transaction: &'a WriteTransaction,
        numbers: &'a Mutex<ContentNumbers>,
    ) -> Result<Sources<'a>, redb::Error> {
        let table = transaction.open_table(SOURCES)?;
        let count = numbers.lock().of_hash.len() as u64;
        if count > 2 * table.len()? + UNUSED_NUMBERS {
            let used = ContentNumbers::read(&table)?;
            *numbers.lock() = used;
        }
        Ok(Sources { table, numbers })
    }

    pub fn insert(
        &mut self,
        id: &FolderId,
        hash: &Hash,
        source: &Source,
    ) -> Result<(), redb::Error> {
        let key = self.numbers.lock().key_or_new(id, hash);
        self.table.insert(&key.with(source)[..], &[][..])?;
        Ok(())
    }

    pub fn remove(
        &mut self,
        id: &FolderId,
        hash: &Hash,
        source: &Source,
    ) -> Result<(), redb::Error> {
        let Some(key) = self.numbers.lock().key(id, hash) else { return Ok(()) };
        self.table.remove(&key.with(source)[..])?;
        Ok(())
    }

    /// Whether a file in the folder has this content.
    pub fn is_live(&self, id: &FolderId, hash: &Hash) -> Result<bool, redb::Error> {
        let Some(key) = self.numbers.lock().key(id, hash) else { return Ok(false) };
        let (first, end) = (key.first_live(), key.first_in_history());
        Ok(self.table.range(&first[..]..&end[..])?.next().transpose()?.is_some())
    }
}

/// Replaces the tables of earlier formats. The rows and the history say all that they did, and in
/// the order of the paths.
fn migrate(database: &Database) -> Result<(), redb::Error> {
    let is_old = |name: &str| SOURCES_BY_HASH.iter().any(|old| old.name() == name);
    if !database.begin_read()?.list_tables()?.any(|table| is_old(table.name())) {
        return Ok(());
    }
    let transaction = database.begin_write()?;
    let mut is_first = false;
    for old in SOURCES_BY_HASH {
        is_first |= transaction.delete_table(old)?;
    }
    // Another thread may have been faster.
    if is_first {
        derive(&transaction)?;
    }
    Ok(activity::commit(transaction)?)
}

fn derive(transaction: &WriteTransaction) -> Result<(), redb::Error> {
    let numbers = Mutex::default();
    let mut sources = Sources::new(transaction, &numbers)?;
    let id_in = |key: &[u8]| key.first_chunk().copied().map(FolderId);
    for row in transaction.open_table(ROWS)?.iter()? {
        let (key, value) = row?;
        let content = decode_row(value.value()).and_then(|(row, _)| row.kind().content());
        if let Some(((id, path), content)) =
            id_in(key.value()).zip(path_in(key.value())).zip(content)
        {
            sources.insert(&id, &content.hash, &Source::Live(path.into()))?;
        }
    }
    for record in transaction.open_table(HISTORY)?.iter()? {
        let (key, value) = record?;
        if let Some((id, path)) = id_in(key.value()).zip(path_of(key.value()))
            && let Some(row) = decode::<HistoryRow>(value.value())
            && let Some((hash, source)) = row.as_source(path)
        {
            sources.insert(&id, &hash, &source)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use kith_folders::entry::{Content, Entry, Kind};
    use kith_folders::event::RowUpdate;
    use kith_folders::index::{Row, Seen};
    use sha2::{Digest, Sha256};

    use super::super::Change;
    use super::*;

    const ID: FolderId = FolderId([1; 16]);

    fn hash(number: u32) -> Hash {
        Sha256::digest(number.to_be_bytes()).into()
    }

    fn put(tables: &Tables, files: impl Iterator<Item = (String, Hash)>) {
        let change = |(path, hash): (String, Hash)| {
            let kind = Kind::File { content: Content { bytes: 1, hash }, executable: false };
            let local_change = Some(Box::new(Seen { kind, modified_ns: 1 }));
            let row = Row { local_change, ..Row::new(Entry::unknown(), None) };
            Change::new(path.into(), RowUpdate::Put(row), 1, 1)
        };
        tables.save(&ID, files.map(change).collect(), Vec::new()).unwrap();
    }

    fn live(tables: &Tables, hash: Hash) -> Vec<Source> {
        tables.sources(&ID, &hash).unwrap()
    }

    #[test]
    fn new_contents_follow_all_others_in_the_table_also_after_a_restart() {
        let home = tempfile::tempdir().unwrap();
        let open = || Tables::open(Some(home.path())).unwrap().0;
        let names = Vec::from_iter((0..20).map(|number| format!("{number:02}")));
        for numbers in [0..10, 10..20] {
            put(&open(), numbers.map(|number| (names[number as usize].clone(), hash(number))));
        }
        let tables = open();
        let in_order = tables.all(SOURCES, &[], |key, _| decode::<Source>(&key[52..])).unwrap();
        assert_eq!(in_order, Vec::from_iter(names.into_iter().map(Source::Live)));
        assert_eq!(live(&tables, hash(3)), [Source::Live("03".into())]);
    }

    #[test]
    fn contents_whose_hashes_begin_alike_stay_apart() {
        let tables = Tables::open(None).unwrap().0;
        let ending = |last: u8| std::array::from_fn(|at| if at < 31 { 7 } else { last });
        put(&tables, [("a".into(), ending(1)), ("b".into(), ending(2))].into_iter());
        assert_eq!(live(&tables, ending(2)), [Source::Live("b".into())]);
        assert_eq!(live(&tables, ending(3)), []);
    }

    #[test]
    fn the_numbers_of_replaced_contents_do_not_pile_up() {
        let tables = Tables::open(None).unwrap().0;
        put(&tables, [("kept".into(), hash(0))].into_iter());
        let numbers = tables.numbers.get().unwrap();
        (1..5_000).for_each(|gone| drop(numbers.lock().key_or_new(&ID, &hash(gone))));
        put(&tables, [("new".into(), hash(1))].into_iter());
        assert_eq!(numbers.lock().of_hash.len(), 2);
        assert_eq!(live(&tables, hash(0)), [Source::Live("kept".into())]);
    }
}
