//! Tests of the list of replicas, their directories, and recovered trees.

use std::fs;

use kith_base::wire::bounded::Text;
use kith_folders::entry::{Content, Entry, Kind};
use kith_folders::replica::recovery::{Present, RecoveryTarget, hash_of_pieces};
use sha2::{Digest, Sha256};
use tempfile::TempDir;

use super::*;

const FOLDER: FolderId = FolderId([1; 16]);

fn open(state: &TempDir) -> ReplicaStore {
    ReplicaStore::open(Some(Arc::new(StateDir::open(state.path()).unwrap())))
}

/// The list as version 0.4 writes it. If a test fails, fix the code and not these bytes.
fn released_list() -> Vec<u8> {
    let body = [
        &[1][..],
        &[1; 16],
        b"\x05notes",
        &[2; 32],
        &[0],
        &[60, 1, 100, 7, 8, 9],
        b"\x01\x04/srv",
        &[1],
        &[3; 32],
    ]
    .concat();
    [b"kith replicas 1\n", &body[..], &Sha256::digest(&body)[..]].concat()
}

#[test]
fn the_released_list_is_read_and_written_unchanged() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("replicas");
    fs::write(&path, released_list()).unwrap();
    let store = open(&dir);
    let expected = Hosted {
        name: "notes".into(),
        from: NodeId([2; 32]),
        declined: false,
        state: HostState { keep_s: 60, max_bytes: Some(100), age_s: 7, missing: 8, damaged_ms: 9 },
        directory: Some(b"/srv".into()),
        codes: vec![[3; 32]],
    };
    assert_eq!(store.row(&FOLDER).unwrap().hosted, expected);
    fs::remove_file(&path).unwrap();
    store
        .change(FOLDER, HostChange::Set { directory: None, keep_s: None, max_bytes: None })
        .unwrap();
    assert_eq!(fs::read(path).unwrap(), released_list());
}

#[test]
fn a_damaged_list_is_reported_and_never_overwritten() {
    let dir = TempDir::new().unwrap();
    let path = dir.path().join("replicas");
    let mut damaged = released_list();
    damaged[40] ^= 1;
    fs::write(&path, &damaged).unwrap();
    let store = open(&dir);
    assert!(store.unreadable().unwrap().contains("damaged"));
    assert!(store.greeted(FOLDER, "notes", NodeId([2; 32]), [3; 32]).is_err());
    assert_eq!(fs::read(path).unwrap(), damaged);
}

#[test]
fn only_an_empty_directory_or_one_of_the_same_folder_and_format_is_claimed() {
    let dir = TempDir::new().unwrap();
    let replica = ReplicaDirectory(dir.path().join("replica"));
    let marker = replica.0.join("kith-replica");
    replica.claim(&FOLDER).unwrap();
    replica.claim(&FOLDER).unwrap();
    assert_eq!(
        fs::read_to_string(&marker).unwrap(),
        format!("kith replica 2\n{}\n", "01".repeat(16))
    );
    fs::write(&marker, format!("kith replica 1\n{}\n", "01".repeat(16))).unwrap();
    replica.claim(&FOLDER).unwrap();
    assert!(matches!(replica.claim(&FolderId([2; 16])), Err(DirectoryError::Occupied)));
    let parent = ReplicaDirectory(dir.path().into());
    assert!(matches!(parent.claim(&FOLDER), Err(DirectoryError::Occupied)));
    fs::write(marker, "kith replica 3\n").unwrap();
    assert!(matches!(replica.claim(&FOLDER), Err(DirectoryError::Newer)));
}

fn entry(kind: Kind) -> Entry {
    Entry { kind, modified_ns: 0, by: Text::first_of("desk"), version: Default::default() }
}

fn file(bytes: u64) -> Entry {
    entry(Kind::File { content: Content { bytes, hash: [0; 32] }, executable: false })
}

fn names(dir: &TempDir) -> Vec<std::ffi::OsString> {
    fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name()).collect()
}

#[cfg(unix)]
#[test]
fn a_recovery_writes_nothing_outside_its_directory() {
    let outside = TempDir::new().unwrap();
    let mut tree = RecoveredTree::create(&outside.path().join("tree")).unwrap();
    for (path, target) in [("up", ".."), ("dangling", "../new")] {
        assert!(tree.put(
            path,
            &entry(Kind::Link { target: Text::first_of(target) }),
            0,
            Some(b"")
        ));
    }
    for path in ["up/new", "up/deep/new", "dangling"] {
        assert!(tree.put(path, &file(1), 0, Some(b"x")));
    }
    assert!(tree.put("up/directory", &entry(Kind::Directory), 0, Some(b"")));
    assert_eq!(tree.tally.failed, 4);
    // Escaped dots and slashes.
    for path in ["\u{f02e}\u{f02e}/new", "..\u{f02f}new", "up\u{f02f}new"] {
        assert!(tree.put(path, &file(1), 0, Some(b"x")));
    }
    tree.finish().unwrap();
    assert_eq!(names(&outside), ["tree"]);
}

#[test]
fn a_recovery_leaves_no_incomplete_file_and_no_directory_of_kith() {
    let dir = TempDir::new().unwrap();
    let mut tree = RecoveredTree::create(dir.path()).unwrap();
    let piece = &vec![7; 128 << 10][..];
    let good = Some(piece);
    for (path, pieces) in [
        (".kith/id", &[good; 3][..]),
        (".KITH", &[good; 3]),
        ("damaged", &[good, None, good]),
        ("whole", &[good; 3]),
        ("interrupted", &[good]),
    ] {
        for (bytes, number) in pieces.iter().zip(0..) {
            assert!(tree.put(path, &file(384 << 10), number, *bytes));
        }
    }
    let tally = tree.finish().unwrap();
    assert_eq!((tally.files, tally.failed, tally.failures[0].0.as_str()), (1, 1, "damaged"));
    assert_eq!(names(&dir), ["whole"]);
    assert!(fs::read(dir.path().join("whole")).unwrap() == piece.repeat(3));
}

#[test]
#[ignore = "full: slow"]
fn any_flipped_bit_in_the_marker_is_repaired() {
    let dir = TempDir::new().unwrap();
    let store = ReplicaStore::open(None);
    store.greeted(FOLDER, "notes", NodeId([2; 32]), [3; 32]).unwrap();
    store
        .change(
            FOLDER,
            HostChange::Set { directory: Some(dir.path().into()), keep_s: None, max_bytes: None },
        )
        .unwrap();
    while store.tidy(FOLDER) {}
    let marker = dir.path().join("kith-replica");
    let sound = fs::read(&marker).unwrap();
    for bit in 0..8 * sound.len() {
        let mut damaged = sound.clone();
        damaged[bit / 8] ^= 1 << (bit % 8);
        fs::write(&marker, damaged).unwrap();
        store.tidy(FOLDER);
        assert_eq!(fs::read(&marker).unwrap(), sound, "bit {bit}");
    }
}

#[test]
fn a_resumed_recovery_keeps_what_is_right_and_overwrites_nothing() {
    let dir = TempDir::new().unwrap();
    let piece = &vec![7; 128 << 10][..];
    let hash: [u8; 32] = Sha256::digest(piece).into();
    let content = Content { bytes: 256 << 10, hash: hash_of_pieces(&[hash; 2]) };
    let file = entry(Kind::File { content, executable: false });
    let mut tree = RecoveredTree::create(dir.path()).unwrap();
    for (path, number) in [("whole", 0), ("whole", 1), ("begun", 0)] {
        assert!(tree.put(path, &file, number, Some(piece)));
    }
    drop(tree);
    fs::write(dir.path().join("edited"), vec![0; 256 << 10]).unwrap();
    let mut tree = RecoveredTree::create(dir.path()).unwrap();
    tree.resumes = true;
    assert!(["whole", "edited"].iter().all(|path| tree.present(path, &file) == Present::Settled));
    assert!(matches!(tree.present("begun", &file), Present::Pieces(found) if found[0] == hash));
    assert!(tree.put("begun", &file, 1, Some(piece)));
    let tally = tree.finish().unwrap();
    assert_eq!((tally.files, tally.failures[0].0.as_str(), names(&dir).len()), (2, "edited", 3));
    assert!(fs::read(dir.path().join("begun")).unwrap() == piece.repeat(2));
}

#[test]
fn a_recovery_stays_in_doubt_once_any_attempt_was() {
    let dir = TempDir::new().unwrap();
    for (change, noted) in [(Some(7), Some(7)), (None, None), (Some(9), None)] {
        let note = UnfinishedRecovery {
            folder: FOLDER,
            change,
            choice: String::new(),
            paths: String::new(),
        };
        note.leave(dir.path(), UnfinishedRecovery::read(dir.path()).unwrap().as_ref()).unwrap();
        assert_eq!(UnfinishedRecovery::read(dir.path()).unwrap().unwrap().change, noted);
    }
}
