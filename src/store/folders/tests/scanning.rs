use std::os::unix::fs::symlink;

use kith_folders::status::HoldReason;
use kith_pieces::names::DEPTH_MAX;

use super::*;

const FULL: Scope = Scope::Full { verify: false };

fn kinds(found: &[Found]) -> Vec<(&str, Option<&Kind>)> {
    found
        .iter()
        .map(|found| (&*found.path, found.now.as_ref().map(|(seen, _)| &seen.kind)))
        .collect()
}

#[test]
fn a_scan_finds_what_differs_and_nothing_twice() {
    let bench = Bench::new();
    fs::create_dir_all(bench.path("a/empty")).unwrap();
    for path in [
        "a/x",
        "a/skip.o",
        "a/.kith/folder",
        "config/secret",
        "other/kith.redb",
        "other/identity.key",
    ] {
        bench.write(path, "one");
    }
    bench.write(RULES_FILE, "*.o\n");
    symlink("/etc", bench.path("out")).unwrap();
    assert_eq!(bench.index(), [RULES_FILE, "a/empty", "a/x", "out"]);
    assert_eq!(bench.scan(), []);
    fs::remove_file(bench.path("a/x")).unwrap();
    assert_eq!(kinds(&bench.scan()), [("a/x", None)]);
    fs::rename(bench.path(""), bench.home.path().join("away")).unwrap();
    assert_eq!(bench.try_scan(FULL), Err(StopReason::RootMissing));
    symlink("away", bench.home.path().join("f")).unwrap();
    assert_eq!(
        kinds(&bench.scan()),
        [("a/x", None)],
        "a link to the root leads to the same folder"
    );
}

#[test]
#[ignore = "full: slow"]
fn a_full_scan_of_many_pages_of_the_index_finds_exactly_the_differences() {
    let bench = Bench::new();
    // The walk takes these directories in another order than the index.
    for directory in ["a", "a b", "a.b/c", "a0", "z"] {
        (0..300).for_each(|number| bench.write(&format!("{directory}/{number}"), "one"));
    }
    assert_eq!(bench.index().len(), 1_500);
    assert_eq!(bench.scan(), []);
    fs::remove_file(bench.path("a b/7")).unwrap();
    fs::remove_dir_all(bench.path("z")).unwrap();
    bench.write("a/299", "other");
    let found = bench.scan();
    let (missing, changed) = found.split_at(301);
    assert_eq!(&*missing[0].path, "a b/7");
    assert!(missing.iter().all(|found| found.now.is_none()));
    assert_eq!(kinds(changed), [("a/299", Some(&file(b"other")))]);
}

#[test]
fn no_failed_operation_makes_a_file_count_as_missing() {
    let bench = Bench::new();
    for path in ["a/b/x", "a/y", "z"] {
        bench.write(path, path);
    }
    bench.index();
    let target = |path: &str| ScanTarget {
        path: path.into(),
        notice: WatchReport { verify: true, finished: true },
        force: false,
    };
    for scope in [
        Scope::Full { verify: true },
        Scope::Paths(vec![target("a"), target("a/b/x"), target("z")]),
    ] {
        for succeeding in 0.. {
            bench.failures.store(1, Ordering::Relaxed);
            bench.countdown.store(succeeding, Ordering::Relaxed);
            for found in bench.try_scan(scope.clone()).map(|(found, ..)| found).unwrap_or_default()
            {
                assert!(
                    found.now.is_some() || found.known.is_none(),
                    "operation {succeeding}: {found:?}"
                );
            }
            if bench.failures.load(Ordering::Relaxed) == 1 {
                assert!(succeeding > 20);
                break;
            }
        }
    }
}

#[test]
fn a_folder_that_is_restored_in_place_is_doubted_across_restarts() {
    let bench = Bench::new();
    bench.write("x", "one");
    bench.index();
    let backup = fs::read(bench.path(".kith/generation")).unwrap();
    bench.write("y", "two");
    bench.index();
    fs::write(bench.path(".kith/generation"), backup).unwrap();
    let reasons = |bench: &Bench| {
        Vec::from_iter(bench.try_scan(FULL).unwrap().1.unverified.iter().map(|hold| hold.reason))
    };
    assert_eq!(reasons(&bench), [HoldReason::Restored]);
    let bench = bench.restart();
    assert_eq!(reasons(&bench), [HoldReason::Restored]);
    bench.store.trust(&bench.id, bench.try_scan(FULL).unwrap().1.epoch);
    assert_eq!(reasons(&bench), []);
}

#[test]
fn a_directory_that_lost_its_last_file_has_an_entry() {
    let bench = Bench::new();
    bench.write("d/x", "one");
    bench.index();
    fs::remove_file(bench.path("d/x")).unwrap();
    let (found, report) = bench.look("d/x", WatchReport::default());
    assert_eq!(kinds(&found), [("d/x", None), ("d", Some(&Kind::Directory))]);
    assert_eq!(report.moving, []);
}

#[test]
fn files_that_are_not_shared_are_named_until_they_are_gone() {
    let bench = Bench::new();
    let named = || {
        let all = bench.store.left_out(&bench.id).skipped;
        assert!(all.iter().all(|(_, why)| !why.is_empty()), "{all:?}");
        all.into_iter().map(|(path, _)| path).collect::<Vec<_>>()
    };
    bench.write(RULES_FILE, "*.o\n");
    let too_deep = |name: &str| format!("{}{name}", "d/".repeat(DEPTH_MAX));
    bench.write(&too_deep("a"), "one");
    bench.write(&too_deep("a.o"), "two");
    drop(std::os::unix::net::UnixListener::bind(bench.path("socket")).unwrap());
    assert_eq!(bench.index(), [RULES_FILE]);
    assert_eq!(named(), [too_deep("a"), "socket".into()]);
    fs::remove_file(bench.path(&too_deep("a"))).unwrap();
    fs::remove_file(bench.path("socket")).unwrap();
    bench.write(&too_deep("c"), "three");
    bench.scan();
    assert_eq!(named(), [too_deep("c")]);
}

#[test]
fn a_directory_with_only_ignored_files_has_an_entry() {
    let bench = Bench::new();
    bench.write(RULES_FILE, "*.log\ncache/\n");
    for path in ["logs/a.log", "build/cache/x", "mixed/a.log", "mixed/cache", "seen/.DS_Store"] {
        bench.write(path, "one");
    }
    (0..20).for_each(|number| bench.write(&format!("many/{number}.log"), "one"));
    bench.write("many/text", "one");
    assert_eq!(bench.index(), [RULES_FILE, "build", "logs", "many/text", "mixed/cache", "seen"]);
    assert_eq!(bench.scan(), []);
}

#[test]
fn a_file_that_is_emptied_waits_for_its_new_content() {
    let bench = Bench::new();
    bench.write("x", "one");
    bench.index();
    let look = || {
        let (found, report) = bench.look("x", WatchReport::default());
        (
            Vec::from_iter(found.into_iter().map(|found| found.now.unwrap().0.kind.bytes())),
            report.moving.len(),
        )
    };
    bench.write("x", "");
    assert_eq!(look(), (vec![], 1), "it is being saved");
    bench.write("x", "three");
    assert_eq!(look(), (vec![5], 0));
    bench.write("x", "");
    let before = std::time::SystemTime::now() - std::time::Duration::from_secs(2);
    fs::File::options().write(true).open(bench.path("x")).unwrap().set_modified(before).unwrap();
    assert_eq!(look(), (vec![0], 0), "it stays empty");
}

#[test]
fn what_replaced_rules_ignored_stays_private_until_it_is_included() {
    let bench = Bench::new();
    bench.write(RULES_FILE, ".env\n");
    bench.write(".env", "password");
    bench.index();
    bench.receive(RULES_FILE, "*.tmp\n");
    let bench = bench.restart();
    assert_eq!(bench.scan(), []);
    assert_eq!(bench.store.left_out(&bench.id).withheld, [".env"]);
    bench.write("d/.env", "made under the new rules");
    assert_eq!(bench.index(), ["d/.env"]);
    bench.select(".env", crate::folders::Choice::Include);
    assert_eq!(bench.index(), [".env"]);
}

#[test]
fn rules_outside_the_folder_stop_it() {
    let bench = Bench::new();
    bench.write(".gitignore", "secret\n");
    bench.write("secret", "one");
    symlink(".gitignore", bench.path(RULES_FILE)).unwrap();
    assert_eq!(bench.index(), [".gitignore", RULES_FILE]);
    fs::remove_file(bench.path(RULES_FILE)).unwrap();
    symlink("../rules", bench.path(RULES_FILE)).unwrap();
    assert!(matches!(bench.try_scan(FULL), Err(StopReason::Rules(_))));
}

#[test]
#[ignore = "full: slow"]
fn a_database_with_a_hot_journal_is_reported_as_torn() {
    let bench = Bench::new();
    fs::write(bench.path("db"), [&b"SQLite format 3\0"[..], &[0; 496]].concat()).unwrap();
    fs::write(bench.path("db-journal"), [0xd9, 0xd5, 0x05, 0xf9, 0x20, 0xa1, 0x63, 0xd7]).unwrap();
    let (_, report) = bench.look("db", WatchReport::default());
    assert_eq!((report.torn, report.moving.len()), (vec!["db".into()], 1));
    fs::remove_file(bench.path("db-journal")).unwrap();
    let (found, report) = bench.look("db", WatchReport::default());
    assert_eq!((found.len(), report.torn.len()), (1, 0));
    assert_eq!(bench.store.activity(&bench.id), [None, None]);
}

#[test]
fn a_file_that_was_read_under_a_writer_is_read_again_and_never_taken_for_damaged() {
    let bench = Bench::new();
    bench.write("data", "draft");
    let writer = fs::File::options().write(true).open(bench.path("data")).unwrap();
    bench.index();
    drop(writer);
    // To the scanner, this is a write through a map: other content under the same metadata.
    let row = Row { entry: entry(file(b"other")), ..bench.row("data").unwrap() };
    bench.store.save(&bench.id, vec![("data".into(), RowUpdate::Put(row), 11)], None).unwrap();
    let (found, ..) = bench.try_scan(Scope::Full { verify: true }).unwrap();
    assert_eq!((found.len(), found[0].damage), (1, None));
}

#[test]
fn packing_a_branch_is_no_change_and_a_damaged_pack_is_no_deletion() {
    const BRANCH: &str = ".git/refs/heads/main";
    let id = "a".repeat(40);
    let bench = Bench::new();
    bench.receive(BRANCH, &format!("{id}\n"));
    let row = bench.row(BRANCH).unwrap();
    fs::remove_file(bench.path(BRANCH)).unwrap();
    let scan = |packed: &str| {
        bench.write(".git/packed-refs", packed);
        let (found, report) = bench.look(".git/packed-refs", WatchReport::default());
        (
            found.into_iter().find(|one| &*one.path == BRANCH).map(|one| one.now),
            report.errors.is_empty(),
        )
    };
    assert_eq!(
        scan(&format!("{id} refs/heads/main\n")),
        (Some(Some((row.seen(), row.stamp.unwrap()))), true)
    );
    assert_eq!(bench.read(BRANCH), None);
    assert_eq!(scan(&format!("{id} refs/he")), (None, false));
    assert_eq!(scan(""), (Some(None), true));
}

#[test]
fn a_missing_directory_makes_only_its_own_files_missing() {
    let bench = Bench::new();
    for path in ["a/1", "a/2", "a/b/3", "ab/4", "c/5", "c/6"] {
        bench.write(path, "one");
    }
    bench.index();
    fs::remove_dir_all(bench.path("a")).unwrap();
    fs::remove_file(bench.path("c/5")).unwrap();
    let found = bench.scan();
    assert_eq!(kinds(&found), ["a/1", "a/2", "a/b/3", "c/5"].map(|path| (path, None)));
}
