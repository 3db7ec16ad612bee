//! Stored state of released versions. A failure means that a change breaks compatibility: fix the code, not the bytes.

use kith_folders::index::Stamp;
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition};

use super::*;
use crate::database::encode;

const HASH_OF_ONE: &str = "7692c3ad3540bb803c020b3aee66cd8887123234ea0c6e7143c0add73ff431ed";

fn hex(text: &str) -> Vec<u8> {
    data_encoding::HEXLOWER.decode(text.replace(' ', "").as_bytes()).unwrap()
}

fn table(name: &str) -> TableDefinition<'_, &'static [u8], &'static [u8]> {
    TableDefinition::new(name)
}

/// The entry of a file `one` by `desk`, as format 2 encodes it.
fn entry_in_format_2() -> Vec<u8> {
    hex(&format!("03 03 {HASH_OF_ONE} 00 82a8d6b907 04 6465736b 01 8180808090a0c08001 05"))
}

/// A state directory and a folder as version 0.2.0 leaves them. Returns the rows that later formats keep as they are.
fn format_2(home: &Path) -> Vec<(&'static str, Vec<u8>, Vec<u8>)> {
    let root = home.join("f");
    fs::create_dir_all(root.join(".kith/trash/1000/d")).unwrap();
    fs::write(root.join(".kith/folder"), guard::marker_text(&KEY.id())).unwrap();
    fs::write(root.join(".kith/trash/1000/d/gone"), "deleted").unwrap();
    fs::write(root.join("x"), "one").unwrap();
    let key = |rest: &[u8]| [&KEY.id().0[..], rest].concat();
    let root = encode(&root.to_str().unwrap());
    let folder = [hex(&format!("00 {} 01 66", "07".repeat(32))), root, hex("01 e807")].concat();
    let rows = vec![
        ("folders.list.1", key(b""), folder),
        ("folders.rows.1", key(b"x"), [entry_in_format_2(), hex("01 2a 00")].concat()),
        ("folders.lists.1", key(&[9; 32]), vec![8; 64]),
        ("folders.members.1", key(&[2; 32]), Vec::new()),
    ];
    let database = Database::create(home.join(FOLDERS_FILE)).unwrap();
    let write = database.begin_write().unwrap();
    for (name, key, value) in
        rows.iter().chain(&[("folders.contents.1", key(&hex(HASH_OF_ONE)), b"x".to_vec())])
    {
        write.open_table(table(name)).unwrap().insert(&key[..], &value[..]).unwrap();
    }
    write.commit().unwrap();
    rows
}

#[test]
fn every_row_of_format_2_is_read_and_written_as_released() {
    let home = tempfile::tempdir().unwrap();
    let rows = format_2(home.path());
    let bench = Bench::at(home);
    let opened = bench.store.recall(&bench.id).unwrap();
    let folder = bench.store.folders().remove(0);
    assert_eq!(
        (folder.key, &*folder.name, folder.root(), folder.receive_only, folder.added_ms),
        (KEY, "f", bench.path(""), true, 1_000)
    );
    assert_eq!(opened.index.get("x"), Some(Row::new(entry(file(b"one")), Some(Stamp(42)))));
    assert_eq!(
        (opened.members, opened.paused, opened.state.adopting),
        (vec![NodeId([2; 32])], false, false)
    );
    let tables = &bench.store.0.shared.tables;
    assert_eq!(tables.list(&bench.id, &[9; 32]).unwrap(), Some(vec![8; 64]));
    assert_eq!(
        tables.sources(&bench.id, &content(b"one").0.hash).unwrap(),
        [tables::Source::Live("x".into())]
    );
    tables.put_folder(&folder, &[]).unwrap();
    tables.put_members(&bench.id, &[NodeId([2; 32])], true).unwrap();
    drop(bench.store);
    let database = Database::open(bench.home.path().join(FOLDERS_FILE)).unwrap();
    for (name, key, value) in rows {
        assert_eq!(
            database
                .begin_read()
                .unwrap()
                .open_table(table(name))
                .unwrap()
                .get(&key[..])
                .unwrap()
                .unwrap()
                .value(),
            value,
            "{name}"
        );
    }
}

#[test]
fn the_trash_and_the_journal_of_format_2_are_taken_over() {
    let home = tempfile::tempdir().unwrap();
    format_2(home.path());
    // The daemon was killed after it had put the file `y` in place, and before it had put the old one away.
    fs::create_dir(home.path().join("f/.kith/new")).unwrap();
    fs::write(home.path().join("f/y"), "one").unwrap();
    fs::write(home.path().join("f/.kith/new/7.old"), "replaced").unwrap();
    fs::write(
        home.path().join("f/.kith/new/journal"),
        [hex("01 07 01 79"), entry_in_format_2(), hex("00 00")].concat(),
    )
    .unwrap();
    let bench = Bench::at(home);
    let opened = bench.store.recall(&bench.id).unwrap();
    assert_eq!(opened.index.get("y").map(|row| row.entry), Some(entry(file(b"one"))));
    bench.tidy();
    let page =
        bench.store.history(&bench.id, "d", &Cursor::Past(Text::default(), 0), false).unwrap();
    let listed = &page.records[0];
    assert_eq!(
        (&*listed.path, &listed.record.seen.kind, listed.record.until_ms, listed.available),
        ("d/gone", &file(b"deleted"), 1_000, true)
    );
    assert!(
        [bench.texts(""), bench.texts(".kith/trash")].concat().contains(&"replaced".to_owned())
    );
}

#[test]
fn the_list_is_made_with_the_first_folder() {
    let bench = Bench::at(tempfile::tempdir().unwrap());
    assert!(bench.store.folders().is_empty() && !bench.home.path().join(FOLDERS_FILE).exists());
    let bench = Bench::new();
    let folders = bench.store.folders();
    assert_eq!(bench.restart().store.folders(), folders);
}

#[test]
fn what_is_known_about_removed_nodes_is_saved_beside_a_state_that_older_versions_read() {
    use kith_folders::removal::RemovalRecord;
    use kith_folders::state::FolderState;

    use crate::database::encode;
    let bench = Bench::new();
    let plain = FolderState { changes: 7, ..FolderState::default() };
    let record = RemovalRecord { at_ms: 5, reviewed: true, ..RemovalRecord::default() };
    let state = FolderState { removals: [(NodeId([2; 32]), record)].into(), ..plain.clone() };
    assert_eq!(encode(&state), encode(&plain));
    bench.store.save(&bench.id, Vec::new(), Some(&state)).unwrap();
    let bench = bench.restart();
    assert_eq!(bench.store.recall(&bench.id).unwrap().state, state);
}

#[test]
fn named_state_is_saved_and_may_lack_fields_or_have_unknown_ones() {
    use kith_folders::state::{DiskDigests, FolderState, GitignoreChoice, NamedState, Restriction};

    use crate::folders::tables::{Item, named_item};
    let named = NamedState {
        gitignore: GitignoreChoice { at_ms: 5, applies: true },
        plain_replicas: [kith_mesh::NodeId([7; 32])].into(),
        restriction: Restriction::Lifted,
        disk_hints: [(kith_mesh::NodeId([7; 32]), kith_base::wire::bounded::Text::first_of("a"))]
            .into(),
        disk_digests: vec![(kith_mesh::NodeId([7; 32]), DiskDigests { index: 1, attributes: 2 })],
    };
    let state = FolderState { named, ..FolderState::default() };
    let json = format!(
        r#"{{"plain_replicas":[[{0}]],"restriction":"Lifted","gitignore":{{"at_ms":5,"applies":true}},"disk_hints":[[[{0}],"a"]],"disk_digests":[[[{0}],{{"index":1,"attributes":2}}]]}}"#,
        ["7"; 32].join(",")
    );
    assert_eq!(named_item(&state).1, json.as_bytes());
    let bench = Bench::new();
    bench.store.save(&bench.id, Vec::new(), Some(&state)).unwrap();
    let bench = bench.restart();
    assert_eq!(bench.store.recall(&bench.id).unwrap().state, state);
    let tables = &bench.store.0.shared.tables;
    tables.put_items(&bench.id, &[(Item::Named, br#"{"other":1}"#.to_vec())]).unwrap();
    assert_eq!(tables.state(&bench.id).unwrap().named, NamedState::default());
}

#[test]
fn the_root_rules_that_a_release_has_saved_in_a_code_page_stop_the_folder_and_stay_in_force() {
    use std::collections::BTreeSet;

    use kith_folders::anchors::Anchors;
    use kith_folders::status::StopReason;

    use crate::folders::tables::Item;
    let text = b"Schl\xfcssel\n";
    let bench = Bench::new();
    let saved =
        (Anchors::default(), BTreeSet::<String>::new(), Vec::<Vec<u8>>::new(), text.to_vec(), 0u64);
    bench.store.0.shared.tables.put_item(&bench.id, Item::Guard, &saved).unwrap();
    let root = bench.store.folders()[0].root();
    std::fs::write(root.join(".kithignore"), text).unwrap();
    let bench = bench.restart();
    let inspect = |bench: &Bench| bench.store.0.sites.read()[&bench.id].inspect();
    let why = "its line 1 is not UTF-8; save it as UTF-8";
    assert_eq!(inspect(&bench).err(), Some(StopReason::Rules(why.into())));

    // A rule file that goes missing publishes nothing, also after its text has moved to the other
    // item.
    std::fs::remove_file(root.join(".kithignore")).unwrap();
    assert!(inspect(&bench).unwrap().1.filter.ignores("Schlüssel", false));
    let bench = bench.restart();
    assert!(inspect(&bench).unwrap().1.filter.ignores("Schlüssel", false));
}

#[test]
fn emptied_directories_are_saved_beside_the_state() {
    use kith_folders::state::FolderState;

    use crate::database::encode;
    let bench = Bench::new();
    let state = FolderState { emptied: ["a/b".into()].into(), ..FolderState::default() };
    assert_eq!(encode(&state), encode(&FolderState::default()));
    assert_eq!(encode(&state.emptied), hex("01 03 61 2f 62"));
    bench.store.save(&bench.id, Vec::new(), Some(&state)).unwrap();
    let bench = bench.restart();
    assert_eq!(bench.store.recall(&bench.id).unwrap().state, state);
}

#[test]
fn health_alerts_and_privacy_keep_their_encodings() {
    use kith_folders::scan::Damage;
    use kith_folders::state::{Alerts, DamageState};

    use crate::database::{decode, encode};
    let health = DamageState {
        scrub_begun_ms: Some(5),
        scrubbed_to: Some("a".into()),
        damaged: [("b".into(), Damage::Certain)].into(),
        repaired: vec![(6, "c".into())],
        indexed_until_ms: 7,
    };
    assert_eq!(encode(&health), hex("01 05 01 01 61 01 01 62 01 01 06 01 63 07"));
    // One mass change of the node `d`, and one dismissal.
    let alerts = hex("01 01 01 64 02 01 04 03 01 64");
    assert_eq!(encode(&decode::<Alerts>(&alerts).unwrap()), alerts);
    // The rule file `r` with a replaced version, and three marks of the path `k`.
    let privacy =
        hex("09 01 00 01 01 72 01 78 01 01 79 00 00 01 01 01 6b 03 00 01 02 01 03 02 04 01 05");
    assert_eq!(encode(&decode::<guard::Privacy>(&privacy).unwrap()), privacy);
}
