//! The index of a folder: what this member has at each path. Members compare their indexes by one digest for each
//! bucket of paths.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound::{Excluded, Unbounded};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use super::conflict::is_conflict;
use super::entry::{Entry, Kind};
use super::git::is_diverged;
use super::member::Priority;
use super::packed::{PackedItem, PackedMap};

/// A path in a folder, with `/` between the parts. It follows the rules of [`kith_pieces::names`].
pub type FolderPath = Arc<str>;

/// Number of buckets of an index. When two members compare their indexes, they send all entries of buckets that differ.
pub const BUCKETS: usize = 1_024;
/// Room for a usual encoded row, so that its buffer need not grow.
const ROW_BYTES: usize = 128;

/// Identifies a state of a file on this disk. Each change of the file gives it another stamp.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Stamp(pub u64);

/// What was found at a path on this disk.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seen {
    /// What is at the path.
    pub kind: Kind,
    /// The date of the file, Unix nanoseconds.
    pub modified_ns: i64,
}

impl Seen {
    /// The state of the disk that this entry describes.
    pub fn of(entry: &Entry) -> Seen {
        Seen { kind: entry.kind.clone(), modified_ns: entry.modified_ns }
    }

    /// A deletion that was noticed at `unix_ms`.
    pub fn deleted(unix_ms: u64) -> Seen {
        let modified_ns = i64::try_from(unix_ms).unwrap_or(i64::MAX).saturating_mul(1_000_000);
        Seen { kind: Kind::Deleted, modified_ns }
    }

    /// Names this version among those of its path, on any device and at any time.
    pub fn id(&self) -> u64 {
        let parts = [self.kind.fingerprint(), self.modified_ns.cast_unsigned()];
        fnv1a(parts.into_iter().flat_map(u64::to_be_bytes))
    }

    /// Whether the disk is as this entry says. The dates of directories are not compared.
    pub fn is_as(&self, entry: &Entry) -> bool {
        self.kind == entry.kind
            && (self.modified_ns == entry.modified_ns || !self.kind.has_content())
    }
}

/// What this member knows of a path.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Row {
    /// The state that the members share, as last known here.
    pub entry: Entry,
    /// Identifies the state of the file on this disk; None if there is no file.
    pub stamp: Option<Stamp>,
    /// What is on this disk instead of `entry`. This local change is not published: the folder is receive-only, or
    /// the change is settling or held.
    pub local_change: Option<Box<Seen>>,
}

impl Row {
    /// A row for a path at which this disk has what `entry` says.
    pub fn new(entry: Entry, stamp: Option<Stamp>) -> Row {
        Row { entry, stamp, local_change: None }
    }

    /// What is on this disk.
    pub fn seen(&self) -> Seen {
        self.local_change.as_deref().cloned().unwrap_or_else(|| Seen::of(&self.entry))
    }

    /// Whether members know this entry. Otherwise the path exists only on this node.
    pub fn is_shared(&self) -> bool {
        self.entry.version.authors() > 0
    }

    /// Whether this row says nothing. Such a row is not kept.
    pub fn is_blank(&self) -> bool {
        !self.is_shared() && self.local_change.is_none()
    }

    pub fn is_tombstone(&self) -> bool {
        !self.entry.kind.is_live() && self.local_change.is_none()
    }

    /// The kind of what is on this disk.
    pub fn kind(&self) -> &Kind {
        self.local_change.as_ref().map_or(&self.entry.kind, |local_change| &local_change.kind)
    }
}

/// Number and size of a folder's files on this disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Totals {
    /// Files and links.
    pub files: u64,
    pub bytes: u64,
    /// Files that lost a conflict and are still there.
    pub conflicts: u64,
}

/// What a search needs to know about a row. It is stored before the row, so that searches need not decode rows.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Summary {
    bucket: u16,
    /// When the entry is sent; none if it is not shared.
    priority: Option<Priority>,
    on_disk: OnDisk,
    tombstone: bool,
}

/// What is at a path on this disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum OnDisk {
    Nothing,
    /// A file or link, as it was published.
    File,
    Other,
}

impl Summary {
    fn of(path: &str, row: &Row) -> Summary {
        Summary {
            bucket: u16::try_from(bucket(path)).expect("a small number"),
            priority: row.is_shared().then(|| Priority::of(path, &row.entry.kind)),
            on_disk: match row.kind() {
                Kind::Deleted => OnDisk::Nothing,
                kind if kind.has_content() && row.local_change.is_none() => OnDisk::File,
                _ => OnDisk::Other,
            },
            tombstone: row.is_tombstone(),
        }
    }

    fn read(item: &PackedItem) -> Summary {
        postcard::from_bytes(item.value).expect("the index has encoded it")
    }
}

fn decode(value: &[u8]) -> Row {
    postcard::from_bytes::<(Summary, Row)>(value).expect("the index has encoded it").1
}

fn unpack(item: PackedItem) -> (FolderPath, Row) {
    (item.path().into(), decode(item.value))
}

/// The index of one folder. It keeps its rows encoded, and returns copies.
#[derive(Clone, Debug)]
pub struct Index {
    /// The [`Summary`] and the row of each path.
    rows: PackedMap,
    digests: Vec<u64>,
    /// Their sum.
    digest: u64,
    /// Number of shared rows in each bucket, by priority.
    shared: Vec<[usize; Priority::ALL.len()]>,
    totals: Totals,
    /// Paths whose rows have a [`Row::local_change`].
    local_changes: BTreeSet<FolderPath>,
    /// Number of files and links among them.
    edited_files: usize,
    /// Number of those at which a published file should be.
    replaced_files: usize,
    /// The conflict copies of git's references and indexes.
    diverged: BTreeSet<FolderPath>,
    tombstones: usize,
}

impl Default for Index {
    fn default() -> Index {
        Index {
            rows: PackedMap::default(),
            digests: vec![0; BUCKETS],
            digest: 0,
            shared: vec![Default::default(); BUCKETS],
            totals: Totals::default(),
            local_changes: BTreeSet::new(),
            edited_files: 0,
            replaced_files: 0,
            diverged: BTreeSet::new(),
            tombstones: 0,
        }
    }
}

impl Index {
    pub fn get(&self, path: &str) -> Option<Row> {
        self.rows.get(path).map(decode)
    }

    /// All rows, by path.
    pub fn iter(&self) -> impl Iterator<Item = (FolderPath, Row)> {
        self.rows.iter_from("").map(unpack)
    }

    /// The rows whose paths follow this one.
    pub(super) fn after<'a>(&'a self, path: &'a str) -> impl Iterator<Item = (FolderPath, Row)> {
        self.rows.iter_from(path).map(unpack).skip_while(move |(first, _)| **first == *path)
    }

    /// Number of rows, deleted ones included.
    pub fn len(&self) -> usize {
        self.rows.len()
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    /// Adds the row of a path, or replaces it.
    pub fn set(&mut self, path: FolderPath, row: Row) {
        let value = postcard::serialize_with_flavor(
            &(Summary::of(&path, &row), &row),
            Vec::with_capacity(ROW_BYTES),
        );
        if let Some(old) = self.rows.insert(&path, &value.expect("plain data always encodes")) {
            self.uncount(&path, &decode(&old));
        }
        let bucket = bucket(&path);
        self.add_digest(bucket, digest_of(&path, &row.entry));
        self.shared[bucket][Priority::of(&path, &row.entry.kind) as usize] +=
            usize::from(row.is_shared());
        self.totals.count(&path, row.kind(), u64::wrapping_add);
        if row.kind().has_content() && is_diverged(&path) {
            self.diverged.insert(path.clone());
        }
        self.tombstones += usize::from(row.is_tombstone());
        if row.local_change.is_some() {
            self.edited_files += usize::from(row.kind().has_content());
            self.replaced_files += usize::from(row.entry.kind.has_content());
            self.local_changes.insert(path);
        }
    }

    pub fn remove(&mut self, path: &str) {
        if let Some(old) = self.rows.remove(path) {
            self.uncount(path, &decode(&old));
        }
    }

    fn add_digest(&mut self, bucket: usize, digest: u64) {
        self.digests[bucket] = self.digests[bucket].wrapping_add(digest);
        self.digest = self.digest.wrapping_add(digest);
    }

    fn uncount(&mut self, path: &str, old: &Row) {
        let bucket = bucket(path);
        self.add_digest(bucket, digest_of(path, &old.entry).wrapping_neg());
        self.shared[bucket][Priority::of(path, &old.entry.kind) as usize] -=
            usize::from(old.is_shared());
        self.totals.count(path, old.kind(), u64::wrapping_sub);
        self.diverged.remove(path);
        self.tombstones -= usize::from(old.is_tombstone());
        if old.local_change.is_some() {
            self.edited_files -= usize::from(old.kind().has_content());
            self.replaced_files -= usize::from(old.entry.kind.has_content());
            self.local_changes.remove(path);
        }
    }

    /// The paths with unpublished local changes.
    pub fn local_changes(&self) -> &BTreeSet<FolderPath> {
        &self.local_changes
    }

    /// Number of those at which a published file should be.
    pub(super) fn replaced_files(&self) -> usize {
        self.replaced_files
    }

    /// Number of those at which this disk has a file or link.
    pub(super) fn edited_files(&self) -> usize {
        self.edited_files
    }

    /// The conflict copies of git's references and indexes.
    pub(super) fn diverged(&self) -> impl Iterator<Item = &FolderPath> {
        self.diverged.iter()
    }

    /// Number of rows that only record a deletion.
    pub fn tombstones(&self) -> usize {
        self.tombstones
    }

    /// The rows that only record a deletion.
    pub(super) fn tombstone_rows(&self) -> impl Iterator<Item = (FolderPath, Row)> {
        self.rows.iter_from("").filter(|item| Summary::read(item).tombstone).map(unpack)
    }

    pub fn starting_with<'a>(&'a self, prefix: &'a str) -> impl Iterator<Item = (FolderPath, Row)> {
        self.rows.starting_with(prefix).map(unpack)
    }

    /// The published files on this disk from one path up to, but without, another.
    pub(super) fn files_between<'a>(
        &'a self,
        (start, end): (&'a str, &'a str),
    ) -> impl Iterator<Item = PackedItem<'a>> {
        self.rows.between(start, end).filter(|item| Summary::read(item).on_disk == OnDisk::File)
    }

    /// Whether there is any row from one path up to, but without, another.
    pub(super) fn has_between(&self, (start, end): (&str, &str)) -> bool {
        self.rows.between(start, end).next().is_some()
    }

    /// One hash for each bucket. Two members with the same entries have the same hashes.
    pub fn digests(&self) -> &[u64] {
        &self.digests
    }

    /// One hash of all shared entries.
    pub fn digest(&self) -> u64 {
        self.digest
    }

    /// The paths of the shared rows with this priority in the buckets for which `wanted` is true, from `first` on.
    pub(super) fn in_buckets<'a>(
        &'a self,
        wanted: &'a [bool],
        priority: Priority,
        first: &str,
    ) -> impl Iterator<Item = FolderPath> + use<'a> {
        let items = self.rows.iter_from(first).filter(move |item| {
            let summary = Summary::read(item);
            wanted[usize::from(summary.bucket)] && summary.priority == Some(priority)
        });
        items.map(|item| item.path().into())
    }

    /// Number of all such rows.
    pub(super) fn count_in_buckets(&self, wanted: &[bool], priority: Priority) -> usize {
        let buckets = self.shared.iter().zip(wanted).filter(|(_, wanted)| **wanted);
        buckets.map(|(counts, _)| counts[priority as usize]).sum()
    }

    /// The nearest file or link above this path. A directory must replace the file before anything can be at this path.
    pub fn file_above(&self, path: &str) -> Option<FolderPath> {
        let is_file = |path: &&str| self.get(path).is_some_and(|row| row.kind().has_content());
        above(path).find(is_file).map(FolderPath::from)
    }

    /// Whether there is anything below this path.
    pub fn has_below(&self, path: &str) -> bool {
        self.rows
            .starting_with(&format!("{path}/"))
            .any(|item| Summary::read(&item).on_disk != OnDisk::Nothing)
    }

    /// Number and size of the files on this disk.
    pub fn totals(&self) -> Totals {
        self.totals
    }
}

impl Totals {
    fn count(&mut self, path: &str, kind: &Kind, change: fn(u64, u64) -> u64) {
        if kind.has_content() {
            self.files = change(self.files, 1);
            self.bytes = change(self.bytes, kind.content().map_or(0, |content| content.bytes));
            self.conflicts = change(self.conflicts, u64::from(is_conflict(path)));
        }
    }
}

/// The directories above a path, the nearest first.
pub fn above(path: &str) -> impl DoubleEndedIterator<Item = &str> {
    // Names are short, so this is several times faster than a search for a character.
    path.bytes().enumerate().rev().filter(|(_, byte)| *byte == b'/').map(|(at, _)| &path[..at])
}

/// The path of a name in a directory. The empty path is the root.
pub fn join(directory: &str, name: &str) -> String {
    if directory.is_empty() { name.to_owned() } else { format!("{directory}/{name}") }
}

/// Whether `path` is `directory` or below it. The empty path is the root.
pub fn is_within(path: &str, directory: &str) -> bool {
    let rest = path.strip_prefix(directory);
    directory.is_empty() || rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// The items of a map whose paths are below `path`.
pub(super) fn below<'a, T>(
    map: &'a BTreeMap<FolderPath, T>,
    path: &str,
) -> impl Iterator<Item = (&'a FolderPath, &'a T)> {
    let begin = format!("{path}/");
    let range = map.range::<str, _>((Excluded(begin.as_str()), Unbounded));
    range.take_while(move |(path, _)| path.starts_with(&begin))
}

/// The hash FNV-1a. It is fast, but collisions are easy to construct.
pub fn fnv1a(bytes: impl Iterator<Item = u8>) -> u64 {
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// The bucket of a path (FNV-1a, folded).
pub(super) fn bucket(path: &str) -> usize {
    let hash = fnv1a(path.bytes());
    usize::try_from((hash ^ (hash >> 32)) % BUCKETS as u64).expect("a small number")
}

/// What an entry adds to the digest of its bucket. Entries that only this member knows add nothing.
pub(super) fn digest_of(path: &str, entry: &Entry) -> u64 {
    if entry.version.authors() == 0 {
        return 0;
    }
    let bytes =
        postcard::serialize_with_flavor(&(path, entry), Vec::with_capacity(path.len() + ROW_BYTES));
    let bytes = bytes.expect("plain data always encodes");
    u64::from_be_bytes(*Sha256::digest(bytes).first_chunk().expect("32 bytes"))
}

#[cfg(test)]
mod tests {
    use kith_base::wire::bounded::Text;
    use kith_mesh::NodeId;

    use super::super::entry::Content;
    use super::*;

    fn row(byte: u8) -> Row {
        let kind =
            Kind::File { content: Content { bytes: 10, hash: [byte; 32] }, executable: false };
        let version = super::super::Version::default()
            .changed_by(crate::Author::new(&NodeId([byte; 32]), 0), 1);
        let entry = Entry { kind, modified_ns: 1, by: Text::default(), version };
        Row::new(entry, Some(Stamp(1)))
    }

    #[test]
    fn equal_indexes_have_equal_digests_however_they_came_about() {
        let (mut one, mut other) = (Index::default(), Index::default());
        for path in ["a", "b/c", "b.conflict-x"] {
            one.set(path.into(), row(1));
        }
        for path in ["b.conflict-x", "b/c", "a"] {
            other.set(path.into(), row(2));
            other.set(path.into(), row(1));
        }
        assert_eq!(one.digests(), other.digests());
        assert_eq!(one.totals(), Totals { files: 3, bytes: 30, conflicts: 1 });
        let differing = |other: &Index| -> Vec<String> {
            let buckets =
                Vec::from_iter(one.digests().iter().zip(other.digests()).map(|(a, b)| a != b));
            let paths = Vec::from_iter(one.in_buckets(&buckets, Priority::File, ""));
            assert_eq!(one.count_in_buckets(&buckets, Priority::File), paths.len());
            paths.iter().map(ToString::to_string).collect()
        };
        assert!(differing(&other).is_empty());
        other.set("new".into(), row(3));
        other.remove("new");
        assert_eq!((one.digests(), one.totals()), (other.digests(), other.totals()));
        other.set("b/c".into(), row(3));
        assert_eq!(differing(&other), ["b/c"]);
    }

    #[test]
    fn files_in_the_way_are_found() {
        let mut index = Index::default();
        index.set("a/b".into(), row(1));
        index.set("a.c".into(), row(1));
        assert!(index.has_below("a") && !index.has_below("a/b") && !index.has_below("a."));
        assert_eq!(index.file_above("a/b/c/d").as_deref(), Some("a/b"));
        assert_eq!(index.file_above("a/x"), None);
    }
}
