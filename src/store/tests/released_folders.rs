//! Golden tests of a synced folder as version 0.3.0 leaves it: its rows, and the files in `.kith`.

use std::fs;

use data_encoding::HEXLOWER;
use kith_base::wire::bounded::Text;
use kith_folders::FolderKey;
use kith_folders::event::{Event, OpenFolder};
use kith_folders::history::{Cursor, Fate};
use kith_folders::index::Stamp;
use kith_folders::scan::{Found, Scope};
use kith_folders::status::{Action, HoldReason, Presence};
use kith_mesh::NodeId;
use kith_os::{Faults, path_bytes};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use super::golden::restore;
use crate::folders::FolderStore;

const RELEASED: &str = include_str!("folders-0.3.txt");
const KEY: FolderKey = FolderKey::Write([7; 32]);
const ALICE: NodeId = NodeId([0xa1; 32]);

struct Released {
    store: FolderStore,
    folder: OpenFolder,
    home: TempDir,
}

impl Released {
    /// Opens the folder with these numbers in `.kith`. The rows expect the generation 9, and one exclusion.
    fn open(generation: u64, exclusions: u64) -> Released {
        let home = tempfile::tempdir().unwrap();
        let root = home.path().join("f");
        let id = HEXLOWER.encode(&KEY.id().0);
        fs::create_dir_all(root.join(".kith")).unwrap();
        for (path, text) in [
            (".kith/folder", format!("{id}\n")),
            (".kith/generation", format!("{generation:020}\n")),
            (".kith/exclusions", format!("{exclusions:020}\n")),
            ("x", "one".into()),
            ("parked", "one".into()),
            ("secret", "withheld".into()),
        ] {
            fs::write(root.join(path), text).unwrap();
        }
        let root = postcard::to_vec(&path_bytes(&root)).unwrap();
        let rows = RELEASED
            .replace("ID", &id)
            .replace("ROOT", &HEXLOWER.encode(&root))
            .replace("ONE", &HEXLOWER.encode(&Sha256::digest("one")));
        restore(&home.path().join("folders.redb"), &rows);
        let (store, aside) =
            FolderStore::open(Some(home.path()), Vec::new(), Faults::when(|_| false)).unwrap();
        assert_eq!(aside, None);
        let folder = store.recall(&KEY.id()).unwrap();
        Released { store, folder, home }
    }

    /// What a full scan finds, and why it holds changes.
    fn scan(&self) -> (Vec<Found>, Vec<HoldReason>) {
        let mut files = Vec::new();
        let mut holds = Vec::new();
        let note = |event| match event {
            Event::Found { found, .. } => files.extend(found),
            Event::Conditions { conditions, .. } => {
                holds = conditions.unverified.iter().map(|hold| hold.reason).collect();
            }
            other => panic!("{other:?}"),
        };
        self.store
            .scan(&KEY.id(), 1, Scope::Full { verify: false }, &Default::default(), false, note)
            .unwrap();
        (files, holds)
    }
}

#[test]
fn the_options_members_and_index_of_a_folder_are_read() {
    let Released { store, folder, .. } = &Released::open(9, 1);
    let options = store.options(&KEY.id());
    assert_eq!((options.paused, options.confirm_deletes), (false, true));
    assert_eq!(options.history_max_bytes, 1 << 20);
    assert_eq!(options.selection.excluded, ["raw".to_owned()].into());
    assert_eq!((&folder.members, &folder.readers), (&vec![ALICE], &vec![NodeId([0xb0; 32])]));
    let state = &folder.state;
    assert_eq!((state.tracked_since_ms, state.changes, state.digest), (1_000, 5, 6));
    let alice = &state.members[&ALICE];
    assert_eq!((alice.last_contact_ms, alice.presence), (3_000, Presence::Paused));
    assert_eq!((alice.left, alice.legacy, alice.partial), (false, true, false));
    assert_eq!((alice.backlog, alice.changes), (Some(7), 4));
    let row = folder.index.get("x").unwrap();
    assert_eq!((&*row.entry.by, row.stamp), ("desk", Some(Stamp(42))));
}

#[test]
fn the_history_and_the_log_of_a_folder_are_read() {
    let Released { store, .. } = &Released::open(9, 1);
    let past = Cursor::Past(Text::default(), 0);
    let page = store.history(&KEY.id(), "gone", &past, true).unwrap();
    let record = &page.records[0].record;
    assert_eq!((record.since_ms, record.until_ms, record.fate), (1_000, 2_000, Fate::Deleted));
    assert!(page.records[0].available);
    let log = store.log(&KEY.id(), "", 10).unwrap();
    let lines: Vec<_> = log.iter().map(|line| (&*line.path, line.action, &*line.by)).collect();
    assert_eq!(lines, [("gone", Action::Deleted, "nas"), ("x", Action::Added, "desk")]);
}

#[test]
fn parked_entries_and_withheld_paths_are_read() {
    let released = Released::open(9, 1);
    let (found, holds) = released.scan();
    assert_eq!(holds, []);
    let parked = found.iter().find(|found| &*found.path == "parked").unwrap();
    assert_eq!(&*parked.parked.as_ref().unwrap().by, "nas");
    assert!(found.iter().all(|found| &*found.path != "secret"));
    assert_eq!(released.store.left_out(&KEY.id()).withheld, ["secret"]);
}

#[test]
fn the_numbers_in_the_folder_are_compared_with_its_rows() {
    assert_eq!(Released::open(8, 1).scan().1, [HoldReason::Restored]);
    assert_eq!(Released::open(9, 2).scan().1, [HoldReason::Restored]);
}

#[test]
fn the_linked_work_trees_of_a_released_folder_stay_here_and_new_ones_are_synced() {
    let released = Released::open(9, 1);
    let is_synced = |name: &str| {
        let record = released.home.path().join("f/.git/worktrees").join(name);
        fs::create_dir_all(&record).unwrap();
        fs::write(record.join("HEAD"), "ref: refs/heads/side\n").unwrap();
        let head = format!(".git/worktrees/{name}/HEAD");
        released.scan().0.iter().any(|found| *found.path == head)
    };
    assert_eq!([is_synced("old"), is_synced("new"), is_synced("old")], [false, true, false]);
    assert_eq!(released.store.left_out(&KEY.id()).withheld, [".git/worktrees/old", "secret"]);
}
