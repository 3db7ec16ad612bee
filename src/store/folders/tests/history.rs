use std::io::Write;

use kith_folders::retention::KEPT_MS;

use super::*;

fn records(bench: &Bench, scope: &str, member: bool) -> Vec<kith_folders::history::ListedRecord> {
    let mut cursor = Some(Cursor::Past(Text::default(), 0));
    let mut all = Vec::new();
    while let Some(from) = cursor {
        let page = bench.store.history(&bench.id, scope, &from, member).unwrap();
        all.extend(page.records.into_vec());
        cursor = page.next;
    }
    all
}

#[test]
fn only_running_time_expires_a_deleted_file() {
    let bench = Bench::new();
    bench.write("x", "precious");
    bench.index();
    bench.apply(Apply { at_ms: 1, ..bench.change("x", Kind::Deleted) }).unwrap();
    bench.store.set_options(&bench.id, |options| options.history_max_bytes = 1).unwrap();
    assert_eq!(bench.tidy().versions, 1, "neither its date nor the cap removes it");
    bench.store.0.shared.tables.put_item(&bench.id, Item::Age, &(KEPT_MS + 60_000)).unwrap();
    let bench = bench.restart();
    assert_eq!(bench.tidy().versions, 0);
    assert_eq!(fs::read_dir(bench.path(".kith/trash")).unwrap().count(), 0);
}

#[test]
fn the_cap_removes_intermediate_versions_and_a_purge_removes_all() {
    let bench = Bench::new();
    for text in ["1", "2", "3", "4"] {
        bench.receive("x", text);
    }
    assert_eq!(bench.tidy().versions, 3);
    bench.store.set_options(&bench.id, |options| options.history_max_bytes = 1).unwrap();
    bench.tidy();
    assert_eq!(bench.texts(".kith/trash"), ["3"]);
    assert_eq!(bench.store.purge(&bench.id, "", true).unwrap(), (1, 1));
    assert_eq!(bench.store.purge(&bench.id, "", false).unwrap(), (1, 1));
    assert_eq!((bench.texts(".kith/trash").len(), bench.texts("")), (0, vec!["4".to_owned()]));
}

#[test]
fn a_sparse_version_counts_with_its_real_size() {
    let bench = Bench::new();
    bench.store.set_options(&bench.id, |options| options.history_max_bytes = 1 << 20).unwrap();
    bench.write("disk", "boot");
    fs::File::options().write(true).open(bench.path("disk")).unwrap().set_len(4 << 20).unwrap();
    bench.index();
    bench.receive("disk", "second");
    bench.receive("disk", "third");
    let usage = bench.tidy();
    assert!(usage.versions == 2 && usage.bytes < 1 << 20, "{usage:?}");
}

#[test]
fn a_version_that_is_one_hole_takes_no_room() {
    let bench = Bench::new();
    fs::File::create(bench.path("disk")).unwrap().set_len(4 << 20).unwrap();
    bench.index();
    bench.receive("disk", "second");
    let usage = bench.tidy();
    assert!(usage.versions == 1 && usage.bytes < 1 << 20, "{usage:?}");
}

#[test]
fn a_late_write_to_a_replaced_file_comes_back_even_in_a_purge() {
    let bench = Bench::new();
    bench.write("x", "start");
    bench.index();
    bench.receive("x", "theirs");
    // This stands for a program that the system does not report, and that has had the file open all along.
    let batch = fs::read_dir(bench.path(".kith/trash")).unwrap().next().unwrap().unwrap();
    let mut handle = fs::File::options().append(true).open(batch.path().join("x")).unwrap();
    handle.write_all(b" and more").unwrap();
    bench.store.purge(&bench.id, "", false).unwrap();
    assert_eq!(bench.texts(""), ["start and more", "theirs"]);
}

#[test]
fn a_listing_has_each_record_once_and_members_see_no_ignored_path() {
    let bench = Bench::new();
    for number in 0..700 {
        bench.write(&format!("d/{number}"), "one");
    }
    bench.write("d.txt", "one");
    bench.index();
    fs::remove_dir_all(bench.path("d")).unwrap();
    fs::remove_file(bench.path("d.txt")).unwrap();
    bench.index();
    assert_eq!((records(&bench, "", true).len(), records(&bench, "d", true).len()), (701, 700));
    assert!(
        records(&bench, "", false)
            .iter()
            .all(|listed| !listed.available && listed.record.fate == Fate::Deleted)
    );
    bench.select("d", crate::folders::Choice::Exclude);
    assert_eq!(records(&bench, "", true).len(), 1);
}

#[test]
fn a_spare_snapshot_is_looked_at_again_soon_and_removed_once_its_row_would_be_saved() {
    let bench = Bench::on_disk(&[Quirk::OnlyWriteTime]);
    let path = format!(".kith/snapshots/{}", "ab".repeat(32));
    let comes_again = || bench.store.tidy(&bench.id, &Tidy::default()).unwrap().1;
    bench.write(&path, "spare");
    assert!(comes_again() && bench.read(&path).is_some());
    let earlier = std::time::SystemTime::now() - std::time::Duration::from_secs(16);
    fs::File::open(bench.path(&path)).unwrap().set_modified(earlier).unwrap();
    assert!(!comes_again() && bench.read(&path).is_none());
}
