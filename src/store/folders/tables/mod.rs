//! The folders, their indexes and the records of their histories, in one redb file. Every key begins with the id of a
//! folder.

mod lists;
mod records;
mod rows;
mod sources;

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use kith_folders::state::FolderState;
use kith_folders::{FolderId, FolderKey};
use kith_mesh::NodeId;
use parking_lot::Mutex;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition, TableError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use self::lists::WaitingLists;
pub(super) use self::records::{HistoryRow, StoredFile};
pub(super) use self::rows::Change;
use self::rows::Unsaved;
use self::sources::ContentNumbers;
pub(super) use self::sources::Source;
use crate::database::{
    CheckLevel, DatabaseSpec, DbError, RowChange, Table, commit, decode, encode, load,
};

/// Name of the database file in the state directory.
pub const FOLDERS_FILE: &str = "folders.redb";
const FOLDERS: Table = TableDefinition::new("folders.list.1");
/// Key: a path. Value: its row, followed since format 3 by the time at which the disk came into that state.
const ROWS: Table = TableDefinition::new("folders.rows.1");
/// Key: the hash of a content with several pieces. Value: the hashes of these pieces. This is a cache.
const LISTS: Table = TableDefinition::new("folders.lists.1");
/// Key: the id of another node that may change the folder, or the id and [`READER`] for one that
/// may not. The value is empty.
const MEMBERS: Table = TableDefinition::new("folders.members.1");
const READER: &[u8] = b"r";
/// Key: an [`Item`].
const ITEMS: Table = TableDefinition::new("folders.items.1");
/// Key: a path that is ignored, or whose folder was left. Value: its last entry.
const PARKED: Table = TableDefinition::new("folders.parked.1");
/// Key: a path, a zero byte and a time. Value: a [`HistoryRow`].
const HISTORY: Table = TableDefinition::new("folders.history.1");
/// Key: the number of a content, its hash, and a [`Source`] that has it. The value is empty.
const SOURCES: Table = TableDefinition::new("folders.sources.2");
/// What format 2, and formats 3 to 9, had in its place.
const SOURCES_BY_HASH: [Table; 2] =
    [TableDefinition::new("folders.contents.1"), TableDefinition::new("folders.sources.1")];
/// Key: a sequence number. Value: a line of the change log.
const LOG: Table = TableDefinition::new("folders.log.1");
const SPEC: DatabaseSpec<Folders> = DatabaseSpec {
    name: "the list of folders",
    loss: "folders must be joined again with their tickets; their files are untouched",
    tables: &[
        FOLDERS,
        ROWS,
        LISTS,
        MEMBERS,
        ITEMS,
        PARKED,
        HISTORY,
        SOURCES,
        LOG,
        SOURCES_BY_HASH[0],
        SOURCES_BY_HASH[1],
    ],
    load: |read| load(read, FOLDERS),
};

type Folders = BTreeMap<FolderId, Folder>;

/// A folder that this node has joined.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Folder {
    pub key: FolderKey,
    /// The name of the folder on this node.
    pub name: String,
    /// The path of the folder's directory; not always UTF-8.
    pub(in crate::folders) root: Vec<u8>,
    /// Whether this node sends no changes of its own to other members.
    pub receive_only: bool,
    /// When this node joined the folder, in Unix milliseconds.
    pub added_ms: u64,
}

/// A single value that is saved for each folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Item {
    /// The user's options. A folder without them is in format 2.
    Options = 0,
    /// The state of the core.
    State = 1,
    /// The evidence for deletions, and withheld paths.
    Guard = 2,
    /// The lowest generation that the folder on the disk may have.
    Generation = 3,
    /// For how many milliseconds the daemon has run with this folder.
    Age = 4,
    /// When the folder was left, Unix milliseconds.
    Left = 5,
    /// [`FolderState::removals`].
    Removals = 6,
    /// [`FolderState::alerts`].
    Alerts = 16,
    /// [`FolderState::health`].
    Health = 17,
    /// [`FolderState::replicas`].
    Replicas = 18,
    /// [`FolderState::safety`].
    Safety = 19,
    /// [`FolderState::renames`].
    Renames = 20,
    /// Whether the folder is on demand, and its included paths.
    Selection = 21,
    /// [`FolderState::copies`].
    Copies = 22,
    /// The freed paths, and which exclusions were made to free space.
    Freed = 23,
    /// [`FolderState::pending_renames`].
    PendingRenames = 24,
    /// The files that are synced only because git tracks them.
    Tracked = 25,
    /// The work trees of git, each with those of these files that its index named last.
    WorkTrees = 26,
    /// [`FolderState::emptied`].
    Emptied = 27,
    /// [`FolderState::named`], as JSON. Further state goes there, and needs no item of its own.
    Named = 28,
    /// Whether new records of linked work trees are synced. Up to format 9, none was.
    SyncsRecords = 29,
    /// The options that only backups have.
    Backup = 30,
    /// All switches, as JSON. It counts for those that no other item has.
    Switches = 31,
    /// The rule files, the options for ignoring, and how to recognise private files.
    Privacy = 12,
}

/// Number of left folders whose entries are kept, in case they are joined again.
const LEFT_MAX: usize = 16;

/// The message about a damaged list of folders, as long as that file is in the state directory.
pub fn loss(dir: &Path) -> Option<String> {
    SPEC.loss(&dir.join(FOLDERS_FILE))
}

#[derive(Debug)]
pub(super) struct Tables {
    unsaved: Mutex<Unsaved>,
    lists: Mutex<WaitingLists>,
    numbers: OnceLock<Mutex<ContentNumbers>>,
    /// Why the last attempt to save has failed. The main thread reads this, so no disk call holds its lock.
    save_error: Mutex<Option<String>>,
    /// Held while rows are written, so that an old version of a row cannot overwrite a newer one.
    saving: Mutex<()>,
    /// None if the database is only in memory.
    path: Option<PathBuf>,
    /// None before the first folder and after a failure. The next use then opens the database.
    database: Mutex<Option<Arc<Database>>>,
}

fn key(folder: &FolderId, rest: &[u8]) -> Vec<u8> {
    [&folder.0[..], rest].concat()
}

impl Tables {
    /// Reads the folders, if there is a file. Also returns a line for the log if a damaged file was set aside.
    pub fn open(dir: Option<&Path>) -> Result<(Tables, Folders, Option<String>), DbError> {
        let path = dir.map(|dir| dir.join(FOLDERS_FILE));
        let (database, folders, aside) = match &path {
            Some(path) if !matches!(path.try_exists(), Ok(false)) => {
                let (database, folders, aside) = SPEC.open_or_set_aside(path, CheckLevel::Quick)?;
                // Without folders the database is closed again, because it takes memory.
                let used = (!folders.is_empty()).then(|| Arc::new(database));
                (used, folders, aside)
            }
            _ => (None, Folders::new(), None),
        };
        let database = Mutex::new(database);
        let (unsaved, lists, numbers, save_error, saving) = Default::default();
        Ok((Tables { unsaved, lists, numbers, save_error, saving, path, database }, folders, aside))
    }

    /// The state directory, if there is one.
    pub fn directory(&self) -> Option<&Path> {
        self.path.as_deref()?.parent()
    }

    /// Closes the file properly, so that it opens fast the next time.
    pub fn close(&self) {
        if self.path.is_some() {
            *self.database.lock() = None;
        }
    }

    /// Saves a folder together with some of its items.
    pub fn put_folder(&self, folder: &Folder, items: &[(Item, Vec<u8>)]) -> Result<(), DbError> {
        let id = folder.key.id();
        let mut changes = vec![
            RowChange { table: FOLDERS, key: encode(&id), value: Some(encode(folder)) },
            item_change(&id, Item::Left, None),
        ];
        changes
            .extend(items.iter().map(|(item, value)| item_change(&id, *item, Some(value.clone()))));
        self.guarded(|database| commit(database, &changes))
    }

    /// An item of a folder. Fails if it is damaged.
    pub fn item<T: DeserializeOwned>(
        &self,
        id: &FolderId,
        item: Item,
    ) -> Result<Option<T>, DbError> {
        self.item_read_by(id, item, decode)
    }

    /// The same for an item in JSON.
    pub fn json_item<T: DeserializeOwned>(
        &self,
        id: &FolderId,
        item: Item,
    ) -> Result<Option<T>, DbError> {
        self.item_read_by(id, item, |json| serde_json::from_slice(json).ok())
    }

    fn item_read_by<T>(
        &self,
        id: &FolderId,
        item: Item,
        read: impl Fn(&[u8]) -> Option<T>,
    ) -> Result<Option<T>, DbError> {
        let unsaved = self.unsaved().items.get(&(*id, item)).cloned();
        let saved = || self.get(ITEMS, &key(id, &[item as u8]));
        let Some(bytes) = unsaved.map_or_else(saved, |bytes| Ok(Some(bytes)))? else {
            return Ok(None);
        };
        read(&bytes).map(Some).ok_or_else(|| DbError::Broken(self.path.clone().unwrap_or_default()))
    }

    /// The state of the core for a folder.
    pub fn state(&self, id: &FolderId) -> Result<FolderState, DbError> {
        let removals = self.item(id, Item::Removals)?.unwrap_or_default();
        let alerts = self.item(id, Item::Alerts)?.unwrap_or_default();
        let health = self.item(id, Item::Health)?.unwrap_or_default();
        let replicas = self.item(id, Item::Replicas)?.unwrap_or_default();
        let safety = self.item(id, Item::Safety)?.unwrap_or_default();
        Ok(FolderState {
            safety,
            named: self.json_item(id, Item::Named)?.unwrap_or_default(),
            copies: self.item(id, Item::Copies)?.unwrap_or_default(),
            renames: self.item(id, Item::Renames)?.unwrap_or_default(),
            pending_renames: self.item(id, Item::PendingRenames)?.unwrap_or_default(),
            emptied: self.item(id, Item::Emptied)?.unwrap_or_default(),
            replicas,
            removals,
            alerts,
            health,
            ..self.item(id, Item::State)?.unwrap_or_default()
        })
    }

    /// Saves an item at once. If that fails, nothing has changed.
    pub fn put_item<T: Serialize>(
        &self,
        id: &FolderId,
        item: Item,
        value: &T,
    ) -> Result<(), DbError> {
        self.put_items(id, &[(item, encode(value))])
    }

    /// Saves several items at once. If that fails, nothing has changed.
    pub fn put_items(&self, id: &FolderId, items: &[(Item, Vec<u8>)]) -> Result<(), DbError> {
        let changes = items.iter().map(|(item, value)| item_change(id, *item, Some(value.clone())));
        let changes = Vec::from_iter(changes);
        self.guarded(|database| commit(database, &changes))
    }

    /// The other members of a folder that have the `Write` key.
    pub fn members(&self, id: &FolderId) -> Result<Vec<NodeId>, DbError> {
        self.all(MEMBERS, &id.0, |key, _| Some(NodeId(key.get(id.0.len()..)?.try_into().ok()?)))
    }

    /// The members that have only the `Read` key.
    pub fn readers(&self, id: &FolderId) -> Result<Vec<NodeId>, DbError> {
        self.all(MEMBERS, &id.0, |key, _| {
            Some(NodeId(key.get(id.0.len()..)?.strip_suffix(READER)?.try_into().ok()?))
        })
    }

    /// Remembers the members of a folder, and whether they have the `Write` key.
    pub fn put_members(
        &self,
        id: &FolderId,
        members: &[NodeId],
        writes: bool,
    ) -> Result<(), DbError> {
        let row = |member: &NodeId, suffix: &[u8], present: bool| RowChange {
            table: MEMBERS,
            key: key(id, &[&member.0, suffix].concat()),
            value: present.then(Vec::new),
        };
        let rows = members
            .iter()
            .flat_map(|member| [row(member, &[], writes), row(member, READER, !writes)]);
        let changes: Vec<RowChange> = rows.collect();
        self.guarded(|database| commit(database, &changes))
    }

    /// Forgets a folder. Its entries are parked and its history stays, for the next time that it is joined.
    pub fn leave_folder(&self, id: &FolderId, now_ms: u64) -> Result<(), DbError> {
        self.save_lists()?;
        self.park_all(id)?;
        let mut changes = vec![
            RowChange { table: FOLDERS, key: encode(id), value: None },
            item_change(id, Item::Left, Some(encode(&now_ms))),
        ];
        for table in [LISTS, MEMBERS] {
            changes.extend(self.removal_of(table, id)?);
        }
        let is_left = |key: &[u8], value: &[u8]| {
            let (folder, [item]) = key.split_first_chunk()? else { return None };
            (*item == Item::Left as u8).then(|| (decode::<u64>(value), FolderId(*folder)))
        };
        let mut left = self.all(ITEMS, &[], is_left)?;
        left.sort_unstable();
        for (_, forgotten) in left.iter().rev().skip(LEFT_MAX - 1) {
            for table in [ITEMS, PARKED, HISTORY, SOURCES, LOG] {
                changes.extend(self.removal_of(table, forgotten)?);
            }
        }
        self.guarded(|database| commit(database, &changes))
    }

    fn removal_of(&self, table: Table, id: &FolderId) -> Result<Vec<RowChange>, DbError> {
        self.all(table, &id.0, |key, _| Some(RowChange { table, key: key.to_vec(), value: None }))
    }

    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        self.guarded(|database| {
            let table = match database.begin_read()?.open_table(table) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(None),
                opened => opened?,
            };
            Ok(table.get(key)?.map(|value| value.value().to_vec()))
        })
    }

    /// What `take` makes of each row whose key has this beginning, in the order of the keys.
    fn all<T>(
        &self,
        table: Table,
        begin: &[u8],
        take: impl Fn(&[u8], &[u8]) -> Option<T>,
    ) -> Result<Vec<T>, DbError> {
        let mut found = Vec::new();
        self.visit(table, begin, begin, &mut |key, value| {
            found.extend(take(key, value));
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    /// Visits the rows whose keys begin with `prefix`, from the key `from` on.
    fn visit(
        &self,
        table: Table,
        prefix: &[u8],
        from: &[u8],
        visit: &mut RowVisitor,
    ) -> Result<(), DbError> {
        self.guarded(|database| {
            let table = match database.begin_read()?.open_table(table) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(()),
                opened => opened?,
            };
            for row in table.range(from.max(prefix)..)? {
                let (key, value) = row?;
                if !key.value().starts_with(prefix) || visit(key.value(), value.value()).is_break()
                {
                    break;
                }
            }
            Ok(())
        })
    }

    /// Runs something on the database. After an error redb must be opened again, which the next call does.
    fn guarded<T>(
        &self,
        run: impl FnOnce(&Database) -> Result<T, redb::Error>,
    ) -> Result<T, DbError> {
        let database = self.opened()?;
        // If the file is damaged while the daemon runs, redb may panic instead of returning an error.
        match catch_unwind(AssertUnwindSafe(|| run(&database))) {
            Ok(Ok(done)) => Ok(done),
            Ok(Err(error)) => Err(DbError::at(SPEC.name, self.close_failed(&database), error)),
            Err(_) => Err(DbError::Broken(self.close_failed(&database).to_owned())),
        }
    }

    fn opened(&self) -> Result<Arc<Database>, DbError> {
        let mut held = self.database.lock();
        if let Some(database) = &*held {
            return Ok(Arc::clone(database));
        }
        let database = match &self.path {
            Some(path) => {
                SPEC.open(path, CheckLevel::Whole).map_err(|why| SPEC.failed(path, why))?.0
            }
            None => SPEC.in_memory()?,
        };
        Ok(Arc::clone(held.insert(Arc::new(database))))
    }

    /// Closes a database on the disk after an error, and returns its path for the message.
    fn close_failed(&self, database: &Arc<Database>) -> &Path {
        let Some(path) = &self.path else { return Path::new("in memory") };
        let mut held = self.database.lock();
        held.take_if(|current| Arc::ptr_eq(current, database));
        path
    }
}

/// Takes a key and a value. It is not generic, so that redb's iterator is compiled once.
type RowVisitor<'a> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'a;

pub(super) fn named_item(state: &FolderState) -> (Item, Vec<u8>) {
    (Item::Named, serde_json::to_vec(&state.named).expect("its maps have text keys"))
}

fn item_change(id: &FolderId, item: Item, value: Option<Vec<u8>>) -> RowChange {
    RowChange { table: ITEMS, key: key(id, &[item as u8]), value }
}

/// The text in a key after the id of the folder.
fn path_in(key: &[u8]) -> Option<&str> {
    std::str::from_utf8(key.get(size_of::<FolderId>()..)?).ok()
}
