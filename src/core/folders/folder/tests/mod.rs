//! Tests of the parts of a folder. `tests/folders_sim` tests whole folders.

mod alerts;
mod damage;
mod publisher;
mod puller;
mod replicas;
mod restoring;

use super::wants::Wants;
use super::*;
use crate::entry::{Content, Kind};
use crate::filter::{Filter, Rules};
use crate::status::{HeldDirectory, HoldReason};

/// Prepares a row of a table.
type Setup = fn(&mut Bench);

const ME: NodeId = NodeId([1; 32]);
const KEY: FolderKey = FolderKey::Write([2; 32]);
const START_MS: u64 = 1_800_000_000_000;

/// A file whose content and date follow from a number.
fn file(n: u8) -> Seen {
    let content = Content { bytes: 100, hash: [n; 32] };
    Seen { kind: Kind::File { content, executable: false }, modified_ns: n.into() }
}

fn row(seen: Seen) -> Row {
    let version = Version::default().changed_by(Author::new(&ME, 1), START_MS);
    Row::new(
        Entry { kind: seen.kind, modified_ns: seen.modified_ns, by: label("me"), version },
        None,
    )
}

fn label(name: &str) -> Text<LABEL_BYTES_MAX> {
    Text::first_of(name)
}

/// The files `0`, `1` and so on.
fn index_of(files: u8) -> Index {
    let mut index = Index::default();
    (0..files).for_each(|n| index.set(n.to_string().into(), row(file(n))));
    index
}

/// A running folder for the parts to read, and its surroundings.
struct Bench {
    folder: Folder,
    peers: Peers,
    now: Time,
    numbers: u64,
    out: Vec<Effect>,
}

impl Bench {
    fn new(files: u8) -> Bench {
        let opened = OpenFolder {
            key: KEY,
            name: "notes".into(),
            receive_only: false,
            paused: false,
            switches: Default::default(),
            index: index_of(files),
            state: FolderState::default(),
            members: Vec::new(),
            readers: Vec::new(),
        };
        let home = LocalNode { me: ME, label: label("me"), start_ms: START_MS, seed: 1 };
        let mut folder = Folder::new(opened, &home, Arc::default(), Time(0), START_MS);
        folder.phase = Phase::Running;
        Bench { folder, peers: Peers::new(), now: Time(0), numbers: 0, out: Vec::new() }
    }

    /// `*.key` is ignored, `private` is excluded, and all but `kept` is on demand.
    fn select(&mut self) {
        let rules = Rules::parse(b"# keys\n*.key").unwrap().into();
        let mut filter = Filter { rules, ..Filter::default() };
        filter.selection.on_demand = true;
        filter.selection.exclude("private");
        filter.selection.include("kept");
        self.folder.conditions = Some(Arc::new(ScanConditions {
            filter: Arc::new(filter),
            ..ScanConditions::default()
        }));
    }

    fn distrust(&mut self, reason: HoldReason) {
        let unverified = vec![HeldDirectory { path: String::new(), reason }];
        self.folder.conditions =
            Some(Arc::new(ScanConditions { unverified, ..ScanConditions::default() }));
    }

    fn wait(&mut self, seconds: u64) {
        self.now = self.now + Duration::from_secs(seconds);
    }

    fn unix_ms(&self) -> u64 {
        START_MS + self.now.since(Time(0)).as_millis() as u64
    }

    /// Runs one turn. Its effects replace those in `out`.
    fn turn<T>(&mut self, run: impl FnOnce(&FolderView, &mut Turn) -> T) -> T {
        self.change(|folder, turn| run(&folder.view(), turn))
    }

    /// The same for a turn that changes the folder.
    fn change<T>(&mut self, run: impl FnOnce(&mut Folder, &mut Turn) -> T) -> T {
        self.out.clear();
        let unix_ms = self.unix_ms();
        let mut turn = Turn {
            me: &ME,
            author: Author::new(&ME, 1),
            label: &self.folder.rights.label.clone(),
            unix_ms,
            now: self.now,
            peers: &self.peers,
            direct: &BTreeSet::new(),
            graph: &View::nothing(),
            farewells: &mut Farewells::default(),
            rng: &mut SeededRng::new(1),
            requests: &mut Requests::new(0),
            numbers: &mut self.numbers,
            sending: 0,
            out: &mut self.out,
        };
        run(&mut self.folder, &mut turn)
    }
}
