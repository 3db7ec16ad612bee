//! The list of shared files and downloads, which is kept in one redb file.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use kith_os::{path_bytes, path_from};
use kith_pieces::attributes::{Attributes, AttributesId};
use kith_pieces::deliveries::{DeliveryKey, DeliveryRecord};
use kith_pieces::names::{NAME_BYTES_MAX, UNFINISHED};
use kith_pieces::{Audience, Bitmap, FileId};
use parking_lot::Mutex;
use redb::{
    Database, ReadTransaction, ReadableDatabase, ReadableTable, TableDefinition, TableError,
};
use serde::{Deserialize, Serialize};

use super::place::{FileIdentity, Place, Stamp};
use crate::activity;
use crate::database::{
    CheckLevel, DatabaseSpec, DbError, GroupCommit, RowChange, Table, Unreadable, commit, decode,
    encode, load,
};

/// Name of the database file in the state directory.
pub const PIECES_FILE: &str = "pieces.redb";
const FILES: Table = TableDefinition::new("pieces.files.1");
/// Key: a file id. Value: the raw manifest. The table also has the encoded [`Attributes`] of files. Their key is the
/// file id followed by [`ATTRIBUTES`]. Likewise, it has the [`Audience`] of each private file under [`AUDIENCE`],
/// the records of deliveries under [`DELIVERY`], and the [`QUEUE`].
const MANIFESTS: Table = TableDefinition::new("pieces.manifests.1");
/// Raw bytes of a [`Bitmap`]; only for unfinished downloads.
const BITMAPS: Table = TableDefinition::new("pieces.bitmaps.1");
/// Postcard of the [`Stamp`]s of a complete file, one for each entry.
const STAMPS: Table = TableDefinition::new("pieces.stamps.1");
/// Postcard of the [`FileIdentity`] of a `.part`; only for unfinished downloads.
const PARTS: Table = TableDefinition::new("pieces.parts.1");
/// Downloads that a person has stopped. They do not continue by themselves. The values are empty.
const STOPPED: Table = TableDefinition::new("pieces.stopped.1");
const CATALOG: DatabaseSpec<BTreeMap<FileId, Row>> = DatabaseSpec {
    name: "the list of shared files and downloads",
    loss: "files must be shared again, and unfinished downloads restarted (their partial data stays on disk as .part)",
    tables: &[FILES, MANIFESTS, BITMAPS, STAMPS, PARTS, STOPPED],
    load: load_rows,
};

/// The last byte of each key in [`MANIFESTS`] that has attributes as its value.
const ATTRIBUTES: u8 = 1;
/// The last byte of each key in [`MANIFESTS`] that has an audience as its value.
const AUDIENCE: u8 = 2;
/// The beginning of each key in [`MANIFESTS`] that has a [`DeliveryRecord`] as its value. A [`DeliveryKey`] follows.
const DELIVERY: &[u8] = b"deliveries.1/";
/// The same for [`DeliveryRecord::hold`].
const HOLD: &[u8] = b"holds.1/";
/// The key in [`MANIFESTS`] of the queue of downloads.
const QUEUE: &[u8] = b"queue.1";

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FileOrigin {
    /// A file that a person has shared.
    Shared,
    Downloaded,
    Unfinished,
}

/// A file of the list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Row {
    pub name: String,
    pub bytes: u64,
    pub piece_bytes: u32,
    pub pieces: u32,
    pub manifest_bytes: u32,
    pub directory: bool,
    /// The shared path, or the final path of the download; not always UTF-8.
    root: Vec<u8>,
    pub kind: FileOrigin,
    /// Whether an existing file may be overwritten.
    pub force: bool,
    /// When the file was added to the list, Unix milliseconds.
    pub added_ms: u64,
    /// The id of the file's attributes, which are in [`MANIFESTS`].
    #[serde(skip)]
    pub attributes: Option<AttributesId>,
    /// Who may download the file. It is in [`MANIFESTS`], and is written in the same transaction as the row.
    #[serde(skip)]
    pub audience: Audience,
}

impl Row {
    pub fn at(mut self, root: &Path) -> Row {
        path_bytes(root).clone_into(&mut self.root);
        self
    }

    pub fn new(loaded: &Loaded, root: &Path, kind: FileOrigin, force: bool, added_ms: u64) -> Row {
        let manifest = &loaded.manifest;
        let row = Row {
            name: manifest.name.clone(),
            bytes: manifest.total_bytes(),
            piece_bytes: manifest.piece_bytes,
            pieces: manifest.pieces(),
            manifest_bytes: u32::try_from(loaded.bytes.len()).expect("at most MANIFEST_BYTES_MAX"),
            directory: manifest.directory,
            root: Vec::new(),
            kind,
            force,
            added_ms,
            attributes: AttributesId::of(&loaded.attributes),
            audience: Audience::Public,
        };
        row.at(root)
    }

    /// The shared path, or the final path of the download.
    pub fn root(&self) -> PathBuf {
        path_from(&self.root).into_owned()
    }

    /// The place of the complete file.
    pub fn place(&self) -> Place {
        Place { root: self.root(), directory: self.directory }
    }

    /// The place of the unfinished download: `NAME.part`.
    pub fn part(&self, file: &FileId) -> Place {
        let root = self.root();
        let mut name =
            root.file_name().unwrap_or(OsStr::new("download")).as_encoded_bytes().to_vec();
        if name.len() + UNFINISHED.len() > NAME_BYTES_MAX {
            // Two files with long names must not get the same shortened name.
            name = tagged(&name, file);
        }
        name.extend_from_slice(UNFINISHED.as_bytes());
        let root = root.with_file_name(&*path_from(&name));
        Place { root, directory: self.directory }
    }

    /// The place of an unfinished copy: `NAME~ID.part`. No list has it, so after a crash only its
    /// name tells whose it is.
    pub fn part_of_copy(&self, file: &FileId) -> Place {
        let root = self.root();
        let name = tagged(root.file_name().unwrap_or_default().as_encoded_bytes(), file);
        self.clone().at(&root.with_file_name(&*path_from(&name))).part(file)
    }
}

/// A name with the first digits of the file id at its end, short enough for a `.part`.
pub(super) fn tagged(name: &[u8], file: &FileId) -> Vec<u8> {
    let tail = format!("~{}", file.short());
    let mut end = name.len().min(NAME_BYTES_MAX - UNFINISHED.len() - tail.len());
    // Cutting inside of a character would make invalid UTF-8, which some disks refuse.
    while name.get(end).is_some_and(|byte| byte & 0xc0 == 0x80) {
        end -= 1;
    }
    [&name[..end], tail.as_bytes()].concat()
}

/// A manifest in memory, with the stamps of the files that were hashed.
#[derive(Debug)]
pub(super) struct Loaded {
    pub bytes: Vec<u8>,
    pub manifest: kith_pieces::manifest::Manifest,
    /// One stamp for each entry. Empty for unfinished downloads.
    pub stamps: Vec<Stamp>,
    /// Encoded attributes; empty if there are none.
    pub attributes: Vec<u8>,
}

impl Loaded {
    /// A copy with other stamps.
    pub fn with_stamps(&self, stamps: Vec<Stamp>) -> Loaded {
        let Loaded { bytes, manifest, attributes, .. } = self;
        let (bytes, manifest, attributes) = (bytes.clone(), manifest.clone(), attributes.clone());
        Loaded { bytes, manifest, stamps, attributes }
    }

    /// The dates, permissions and links that belong to the manifest.
    pub fn attributes(&self) -> Option<Attributes> {
        Attributes::parse(&self.attributes, &self.manifest).ok()
    }
}

#[derive(Debug)]
pub(super) struct Catalog {
    /// None if the list is only in memory.
    path: Option<PathBuf>,
    held: Mutex<Held>,
    writes: GroupCommit<RowChange>,
}

#[derive(Debug)]
struct Held {
    /// None after a failure. The next use then opens the database again.
    database: Option<Arc<Database>>,
    /// Whether the disk takes no writes. The list can then be read, but not changed.
    unwritable: bool,
}

/// The catalog, its rows, and a line for the log if a damaged list was set aside.
pub(super) type Opened = (Catalog, BTreeMap<FileId, Row>, Option<String>);

impl Catalog {
    pub fn open(dir: Option<&Path>) -> Result<Opened, DbError> {
        let path = dir.map(|dir| dir.join(PIECES_FILE));
        let mut unwritable = false;
        let (database, rows, aside) = match &path {
            Some(path) => match CATALOG.open_or_set_aside(path, CheckLevel::Quick) {
                Err(why) if why.takes_no_writes() => {
                    log::error!("the list of shared files is read-only: {why}");
                    unwritable = true;
                    let (database, rows) = CATALOG.open_unwritable(path, why)?;
                    (database, rows, None)
                }
                opened => opened?,
            },
            None => (CATALOG.in_memory()?, BTreeMap::new(), None),
        };
        let held = Held { database: Some(Arc::new(database)), unwritable };
        Ok((Catalog { path, held: Mutex::new(held), writes: GroupCommit::new() }, rows, aside))
    }

    /// Closes the file properly, so that it opens fast the next time.
    pub fn close(&self) {
        if self.path.is_some() {
            self.held.lock().database = None;
        }
    }

    /// Saves a complete file in the list, and removes the files in `replaced` from the list.
    pub fn put_whole(
        &self,
        file: &FileId,
        row: &Row,
        loaded: &Loaded,
        replaced: &[FileId],
    ) -> Result<(), DbError> {
        let mut changes = removals(replaced);
        changes.extend([
            put(FILES, file, encode(row)),
            put_audience(file, &row.audience),
            put(MANIFESTS, file, loaded.bytes.clone()),
            put_attributes(file, &loaded.attributes),
            put(STAMPS, file, encode(&loaded.stamps)),
            RowChange { table: BITMAPS, key: encode(file), value: None },
            RowChange { table: PARTS, key: encode(file), value: None },
            RowChange { table: STOPPED, key: encode(file), value: None },
        ]);
        self.write(changes)
    }

    /// Saves a new download in the list.
    pub fn put_unfinished(&self, file: &FileId, row: &Row, loaded: &Loaded) -> Result<(), DbError> {
        self.write([
            put(FILES, file, encode(row)),
            put_audience(file, &row.audience),
            put(MANIFESTS, file, loaded.bytes.clone()),
            put_attributes(file, &loaded.attributes),
            put(BITMAPS, file, Bitmap::none(row.pieces).as_bytes().to_vec()),
            RowChange { table: STAMPS, key: encode(file), value: None },
            RowChange { table: PARTS, key: encode(file), value: None },
            RowChange { table: STOPPED, key: encode(file), value: None },
        ])
    }

    /// Writes the identity of the `.part` of a download.
    pub fn put_part(&self, file: &FileId, identity: &FileIdentity) -> Result<(), DbError> {
        self.write([put(PARTS, file, encode(identity))])
    }

    /// The identity of the `.part` of a download. None if the daemon ended before the identity was written.
    pub fn part(&self, file: &FileId) -> Result<Option<FileIdentity>, DbError> {
        Ok(self.get(PARTS, file)?.as_deref().and_then(decode))
    }

    /// Saves that a person has stopped a download.
    pub fn put_stopped(&self, file: &FileId) -> Result<(), DbError> {
        self.write([put(STOPPED, file, Vec::new())])
    }

    /// Saves that a stopped download was requested again.
    pub fn goes_on(&self, file: &FileId) -> Result<(), DbError> {
        if !self.stopped(file)? {
            return Ok(());
        }
        self.write([RowChange { table: STOPPED, key: encode(file), value: None }])
    }

    /// Whether a person has stopped a download.
    pub fn stopped(&self, file: &FileId) -> Result<bool, DbError> {
        Ok(self.get(STOPPED, file)?.is_some())
    }

    /// Replaces the manifest and the attributes of a file. This is needed if the manifest is damaged, or if a newer
    /// ticket has other attributes.
    pub fn put_manifest(&self, file: &FileId, loaded: &Loaded) -> Result<(), DbError> {
        let attributes = put_attributes(file, &loaded.attributes);
        self.write([put(MANIFESTS, file, loaded.bytes.clone()), attributes])
    }

    /// Writes only the row of a file.
    pub fn put_row(&self, file: &FileId, row: &Row) -> Result<(), DbError> {
        self.write([put(FILES, file, encode(row)), put_audience(file, &row.audience)])
    }

    /// Saves which pieces of a download are safe on disk. Does nothing if the download was forgotten.
    pub fn put_held(&self, file: &FileId, held: &Bitmap) -> Result<(), DbError> {
        let key = encode(file);
        self.guarded(true, |database| {
            let write = database.begin_write()?;
            if write.open_table(FILES)?.get(key.as_slice())?.is_none() {
                return Ok(());
            }
            write.open_table(BITMAPS)?.insert(key.as_slice(), held.as_bytes())?;
            Ok(activity::commit(write)?)
        })
    }

    pub fn remove(&self, files: &[FileId]) -> Result<(), DbError> {
        self.write(removals(files))
    }

    /// The pieces of a download that are safe on disk according to the list. If this entry of the list is damaged, no
    /// piece counts as safe.
    pub fn held(&self, file: &FileId, pieces: u32) -> Result<Bitmap, DbError> {
        let bytes = self.get(BITMAPS, file)?.unwrap_or_default();
        Ok(Bitmap::from_bytes(&bytes, pieces).unwrap_or_else(|| Bitmap::none(pieces)))
    }

    /// The manifest and the stamps. None if they are missing or do not belong to the file id.
    pub fn loaded(&self, file: &FileId) -> Result<Option<Loaded>, DbError> {
        let Some(bytes) = self.get(MANIFESTS, file)? else { return Ok(None) };
        let attributes = self.get_at(MANIFESTS, &attributes_key(file))?.unwrap_or_default();
        let stamps = self.get(STAMPS, file)?.as_deref().and_then(decode).unwrap_or_default();
        let right = FileId::of_manifest(&bytes) == *file;
        let manifest = kith_pieces::manifest::Manifest::parse(&bytes).ok().filter(|_| right);
        Ok(manifest.map(|manifest| Loaded { bytes, manifest, stamps, attributes }))
    }

    /// Saves records of deliveries, and removes those that are None.
    pub fn put_deliveries(
        &self,
        changes: &[(DeliveryKey, Option<DeliveryRecord>)],
    ) -> Result<(), DbError> {
        let change = |(key, record): &(DeliveryKey, Option<DeliveryRecord>)| RowChange {
            table: MANIFESTS,
            key: [DELIVERY, &encode(key)].concat(),
            value: record.as_ref().map(encode),
        };
        let hold = |(key, record): &(DeliveryKey, Option<DeliveryRecord>)| RowChange {
            table: MANIFESTS,
            key: [HOLD, &encode(key)].concat(),
            value: record.as_ref().and_then(|record| record.hold.as_ref()).map(encode),
        };
        self.write(changes.iter().flat_map(|one| [change(one), hold(one)]))
    }

    /// The records of all deliveries. A damaged record is skipped.
    pub fn deliveries(&self) -> Result<BTreeMap<DeliveryKey, DeliveryRecord>, DbError> {
        self.guarded(false, |database| {
            let mut records = BTreeMap::new();
            let table = match database.begin_read()?.open_table(MANIFESTS) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(records),
                opened => opened?,
            };
            for row in table.range(DELIVERY..)? {
                let (key, value) = row?;
                let Some(key) = key.value().strip_prefix(DELIVERY) else { break };
                let hold = table.get(&*[HOLD, key].concat())?.and_then(|hold| decode(hold.value()));
                match decode(key).zip(decode(value.value())) {
                    Some((key, record)) => {
                        _ = records.insert(key, DeliveryRecord { hold, ..record })
                    }
                    None => log::warn!("the state of a sent file is damaged, and is ignored"),
                }
            }
            Ok(records)
        })
    }

    pub fn queue(&self) -> Result<Option<Vec<u8>>, DbError> {
        self.get_at(MANIFESTS, QUEUE)
    }

    pub fn put_queue(&self, queue: Vec<u8>) -> Result<(), DbError> {
        self.write([RowChange { table: MANIFESTS, key: QUEUE.to_vec(), value: Some(queue) }])
    }

    fn get(&self, table: Table, file: &FileId) -> Result<Option<Vec<u8>>, DbError> {
        self.get_at(table, &encode(file))
    }

    fn get_at(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, DbError> {
        self.guarded(false, |database| {
            let read: ReadTransaction = database.begin_read()?;
            let table = match read.open_table(table) {
                Err(TableError::TableDoesNotExist(_)) => return Ok(None),
                opened => opened?,
            };
            Ok(table.get(key)?.map(|value| value.value().to_vec()))
        })
    }

    fn write(&self, changes: impl IntoIterator<Item = RowChange>) -> Result<(), DbError> {
        self.writes.write(Vec::from_iter(changes), |group| {
            self.guarded(true, |database| commit(database, group.iter().copied()))
        })
    }

    /// Runs an operation on the database. After an error, redb must be opened again; the next call does so.
    fn guarded<T>(
        &self,
        write: bool,
        run: impl Fn(&Database) -> Result<T, redb::Error>,
    ) -> Result<T, DbError> {
        let database = self.database(write)?;
        // If the file is damaged while the daemon runs, redb may panic instead of returning an error.
        let done = catch_unwind(AssertUnwindSafe(|| run(&database)));
        let Some(path) = &self.path else {
            let nowhere = PathBuf::from("in memory");
            let done = done.map_err(|_| DbError::Broken(nowhere.clone()))?;
            return done.map_err(|e| DbError::at(CATALOG.name, &nowhere, e));
        };
        if !matches!(done, Ok(Ok(_))) {
            let mut held = self.held.lock();
            held.database.take_if(|current| Arc::ptr_eq(current, &database));
        }
        let done = done.map_err(|_| DbError::Broken(path.clone()))?;
        done.map_err(|source| DbError::at(CATALOG.name, path, source))
    }

    fn database(&self, write: bool) -> Result<Arc<Database>, DbError> {
        let mut held = self.held.lock();
        if let Some(database) = &held.database
            && !(write && held.unwritable)
        {
            return Ok(Arc::clone(database));
        }
        let Some(path) = &self.path else {
            return Err(DbError::Broken(PathBuf::from("in memory")));
        };
        let (database, unwritable) = match CATALOG.open(path, CheckLevel::Whole) {
            Ok((database, _)) => (database, false),
            Err(why) => {
                let why = CATALOG.failed(path, why);
                if write || !why.takes_no_writes() {
                    return Err(why);
                }
                (CATALOG.open_unwritable(path, why)?.0, true)
            }
        };
        *held = Held { database: Some(Arc::new(database)), unwritable };
        Ok(held.database.clone().expect("it was put there just now"))
    }
}

/// The message about a lost list, if the damaged file that was set aside is still in the directory.
pub(crate) fn loss(dir: &Path) -> Option<String> {
    CATALOG.loss(&dir.join(PIECES_FILE))
}

/// The changes that remove these files from all tables.
fn removals(files: &[FileId]) -> Vec<RowChange> {
    let of = |file: &FileId| {
        let key = encode(file);
        let rows = CATALOG.tables.iter().map(move |table| RowChange {
            table: *table,
            key: key.clone(),
            value: None,
        });
        rows.chain([put_attributes(file, &[]), put_audience(file, &Audience::Public)])
    };
    files.iter().flat_map(of).collect()
}

/// Loads all rows, with their audiences and the ids of their attributes.
fn load_rows(read: &ReadTransaction) -> Result<BTreeMap<FileId, Row>, Unreadable> {
    let mut rows: BTreeMap<FileId, Row> = load(read, FILES)?;
    let table = match read.open_table(MANIFESTS) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(rows),
        opened => opened.map_err(Unreadable::from_redb)?,
    };
    for (file, row) in &mut rows {
        let found = table.get(attributes_key(file).as_slice()).map_err(Unreadable::from_redb)?;
        row.attributes = found.and_then(|bytes| AttributesId::of(bytes.value()));
        let found = table.get(audience_key(file).as_slice()).map_err(Unreadable::from_redb)?;
        if let Some(bytes) = found {
            row.audience = decode(bytes.value()).unwrap_or_else(|| {
                log::warn!(
                    "the recipients of file {} cannot be read, so it is served to nobody; send or share it again",
                    file.short()
                );
                Audience::NOBODY
            });
        }
    }
    Ok(rows)
}

fn attributes_key(file: &FileId) -> Vec<u8> {
    [encode(file), vec![ATTRIBUTES]].concat()
}

/// Writes the attributes of a file, or removes them if there are none.
fn put_attributes(file: &FileId, bytes: &[u8]) -> RowChange {
    let value = (!bytes.is_empty()).then(|| bytes.to_vec());
    RowChange { table: MANIFESTS, key: attributes_key(file), value }
}

fn audience_key(file: &FileId) -> Vec<u8> {
    [encode(file), vec![AUDIENCE]].concat()
}

/// Writes the audience of a private file, or removes it if the file is public.
fn put_audience(file: &FileId, audience: &Audience) -> RowChange {
    let value = (!audience.is_public()).then(|| encode(audience));
    RowChange { table: MANIFESTS, key: audience_key(file), value }
}

fn put(table: Table, file: &FileId, value: Vec<u8>) -> RowChange {
    RowChange { table, key: encode(file), value: Some(value) }
}
