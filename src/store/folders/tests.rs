//! Tests of the store on a real disk, without a core.

mod applying;
mod deltas;
mod foreign;
mod formats;
mod freeing;
mod history;
mod privacy;
mod renames;
mod scanning;
mod small_files;

use std::fs;
use std::sync::atomic::{AtomicI64, Ordering};

use kith_base::wire::bounded::Text;
use kith_folders::entry::{Entry, Kind};
use kith_folders::history::Fate;
use kith_folders::index::Row;
use kith_folders::scan::{Found, ScanTarget};
use kith_folders::{Author, FolderKey, Version};
use kith_os::Quirk;
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use super::*;

const KEY: FolderKey = FolderKey::Write([7; 32]);
/// The length of the pieces of all files in these tests.
const PIECE: usize = 128 << 10;

/// A store with one folder.
struct Bench {
    home: TempDir,
    store: FolderStore,
    id: FolderId,
    /// Number of operations that succeed before some fail; none fails if this is negative.
    countdown: Arc<AtomicI64>,
    /// How many operations fail then.
    failures: Arc<AtomicI64>,
}

fn entry(kind: Kind) -> Entry {
    let version = Version::default().changed_by(Author::new(&NodeId([1; 32]), 1), 5);
    Entry { kind, modified_ns: 1_000_000_001, by: Text::first_of("desk"), version }
}

/// The content with these bytes, and its piece list.
fn content(bytes: &[u8]) -> (Content, Vec<u8>) {
    let list: Vec<u8> =
        bytes.chunks(PIECE).flat_map(|piece| <[u8; 32]>::from(Sha256::digest(piece))).collect();
    let hash = Sha256::digest(if bytes.len() > PIECE { &list } else { bytes }).into();
    (Content { bytes: bytes.len() as u64, hash }, list)
}

fn file(bytes: &[u8]) -> Kind {
    Kind::File { content: content(bytes).0, executable: false }
}

impl Bench {
    fn select(&self, path: &str, choice: super::Choice) {
        let (_, refusals) = self.store.select(&self.id, &[path.into()], choice).unwrap();
        assert!(refusals.iter().all(Option::is_none), "{refusals:?}");
    }

    fn new() -> Bench {
        // Some tests make hundreds of folders, and need no real syncs.
        let bench =
            Bench::at(tempfile::tempdir_in("/dev/shm").or_else(|_| tempfile::tempdir()).unwrap());
        let new = NewFolder {
            is_backup: false,
            excludes_caches: false,
            may_overlap: Default::default(),
            key: KEY,
            path: bench.path(""),
            receive_only: false,
            confirm_deletes: false,
            gitignore: false,
            selection: Default::default(),
            create: true,
            merge: true,
        };
        bench.store.add(&new).unwrap();
        bench.store.recall(&bench.id).unwrap();
        bench
    }

    fn at(home: TempDir) -> Bench {
        let countdown = Arc::new(AtomicI64::new(-1));
        let failures = Arc::new(AtomicI64::new(0));
        let counters = (countdown.clone(), failures.clone());
        let faults = Faults::when(move |_| match counters.0.load(Ordering::Relaxed) {
            0 => counters.1.fetch_sub(1, Ordering::Relaxed) > 0,
            _ => counters.0.fetch_sub(1, Ordering::Relaxed) == 0,
        });
        let (store, aside) =
            FolderStore::open(Some(home.path()), vec![home.path().join("f/config")], faults)
                .unwrap();
        assert_eq!(aside, None);
        Bench { home, store, id: KEY.id(), countdown, failures }
    }

    fn restart(self) -> Bench {
        drop(self.store);
        let bench = Bench::at(self.home);
        bench.store.recall(&bench.id).unwrap();
        bench
    }

    fn on_disk(quirks: &'static [Quirk]) -> Bench {
        Bench::new().with_faults(Faults::of_disk(quirks))
    }

    fn with_faults(self, faults: Faults) -> Bench {
        let Bench { home, store, id, countdown, failures } = self;
        drop(store);
        let (store, _) = FolderStore::open(Some(home.path()), Vec::new(), faults).unwrap();
        store.recall(&id).unwrap();
        Bench { home, store, id, countdown, failures }
    }

    fn path(&self, path: &str) -> PathBuf {
        self.home.path().join("f").join(path)
    }

    fn write(&self, path: &str, text: &str) {
        fs::create_dir_all(self.path(path).parent().unwrap()).unwrap();
        fs::write(self.path(path), text).unwrap();
    }

    fn read(&self, path: &str) -> Option<String> {
        fs::read_to_string(self.path(path)).ok()
    }

    fn try_scan(
        &self,
        scope: Scope,
    ) -> Result<(Vec<Found>, Arc<ScanConditions>, ScanReport), StopReason> {
        let mut all = Vec::new();
        let mut last = Arc::default();
        let report =
            self.store.scan(
                &self.id,
                1,
                scope,
                &Default::default(),
                false,
                |event| match event {
                    Event::Found { found, .. } => all.extend(found),
                    Event::Conditions { conditions, .. } => last = conditions,
                    other => panic!("{other:?}"),
                },
            )?;
        Ok((all, last, report))
    }

    fn scan(&self) -> Vec<Found> {
        let (found, _, report) = self.try_scan(Scope::Full { verify: false }).unwrap();
        assert_eq!(report.moving, []);
        found
    }

    fn look(&self, path: &str, notice: WatchReport) -> (Vec<Found>, ScanReport) {
        let (found, _, report) = self
            .try_scan(Scope::Paths(vec![ScanTarget { path: path.into(), notice, force: false }]))
            .unwrap();
        (found, report)
    }

    /// Scans, and saves what is found in the index. Returns the paths.
    fn index(&self) -> Vec<String> {
        let found = self.scan();
        let row = |found: &Found| {
            let row = match found.now.clone() {
                Some((seen, stamp)) => Row::new(
                    Entry { modified_ns: seen.modified_ns, ..entry(seen.kind) },
                    Some(stamp),
                ),
                None => Row::new(entry(Kind::Deleted), None),
            };
            (found.path.clone(), RowUpdate::Put(row), 10)
        };
        self.store.save(&self.id, found.iter().map(row).collect(), None).unwrap();
        found.iter().map(|found| found.path.to_string()).collect()
    }

    fn row(&self, path: &str) -> Option<Row> {
        self.store.0.shared.tables.row(&self.id, path).unwrap()
    }

    fn prepare(&self, path: &str, content: Content) -> io::Result<Vec<Part>> {
        self.store.prepare(&self.id, &[(path.into(), content)]).remove(0)
    }

    fn store_part(&self, path: &str, content: Content, part: Part, bytes: &[u8]) -> Stored {
        self.store
            .store(&[UncheckedPart { folder: self.id, path: &path.into(), content, part, bytes }])
            .remove(0)
    }

    /// Fetches content for a path. Returns the number of parts that were not on this disk.
    fn fetch(&self, path: &str, bytes: &[u8]) -> usize {
        let (content, list) = content(bytes);
        let mut missing = self.prepare(path, content).unwrap();
        let mut fetched = 0;
        while let Some(part) = missing.pop() {
            // As from a peer without deltas.
            let part = part.plain();
            let Part::Piece(piece) = part else {
                let Stored::Missing(pieces) = self.store_part(path, content, part, &list) else {
                    panic!("a right list")
                };
                missing = pieces;
                continue;
            };
            let piece = bytes.chunks(PIECE).nth(piece as usize).unwrap();
            assert!(matches!(self.store_part(path, content, part, piece), Stored::Good));
            fetched += 1;
        }
        fetched
    }

    /// Another member's change of a path.
    fn change(&self, path: &str, kind: Kind) -> Apply {
        let old = self.row(path);
        Apply {
            folder: self.id,
            path: path.into(),
            fate: if kind.is_live() { Fate::Replaced } else { Fate::Deleted },
            row: Row::new(entry(kind), None),
            known: old.as_ref().and_then(|old| old.stamp),
            old: old.map_or(Kind::Deleted, |old| old.kind().clone()),
            keep: None,
            at_ms: crate::unix_ms(),
            export: None,
            moved_from: None,
            urgent: false,
            is_collection: false,
        }
    }

    fn apply(&self, change: Apply) -> Result<(), ApplyObstacle> {
        match self.store.apply(&self.id, vec![change]).pop().unwrap() {
            Event::Applied { .. } => Ok(()),
            Event::NotApplied { why, .. } => Err(why),
            other => panic!("{other:?}"),
        }
    }

    /// Another member saves a file.
    fn receive(&self, path: &str, text: &str) {
        self.fetch(path, text.as_bytes());
        self.apply(self.change(path, file(text.as_bytes()))).unwrap();
    }

    /// The texts of all files below a directory of the folder, sorted.
    fn texts(&self, directory: &str) -> Vec<String> {
        let mut texts = Vec::new();
        for entry in fs::read_dir(self.path(directory)).into_iter().flatten().flatten() {
            let name = entry.file_name().into_string().unwrap();
            let path = if directory.is_empty() { name } else { format!("{directory}/{name}") };
            if !entry.file_type().unwrap().is_dir() {
                texts.extend(self.read(&path));
            } else if path != OWN_DIRECTORY {
                texts.extend(self.texts(&path));
            }
        }
        texts.sort();
        texts
    }

    fn tidy(&self) -> HistoryUsage {
        self.store.tidy(&self.id, &Tidy { full: true, complete: true }).unwrap().0
    }
}
