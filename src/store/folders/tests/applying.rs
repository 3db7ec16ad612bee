use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

use super::*;

#[test]
fn an_older_member_can_end_the_entry_of_a_companion_but_not_delete_the_file() {
    let bench = Bench::new();
    bench.write("a.db-shm", "index");
    bench.index();
    bench.write("a.db", &format!("{:<1$}", "SQLite format 3\0", 4096));
    bench.apply(bench.change("a.db-shm", Kind::Deleted)).unwrap();
    assert_eq!(bench.row("a.db-shm").unwrap().entry.kind, Kind::Deleted);
    assert_eq!(
        (bench.index(), bench.read("a.db-shm")),
        (vec!["a.db".into()], Some("index".into()))
    );
}

#[test]
fn a_name_that_is_too_long_for_this_disk_fails_only_until_it_is_deleted() {
    let bench = Bench::new();
    bench.index();
    // macOS and Windows allow 255 characters.
    let name = "電".repeat(100);
    for path in [format!("{name}/inner"), name] {
        let refused = bench.apply(bench.change(&path, Kind::Directory));
        assert!(matches!(refused, Err(ApplyObstacle::Failed(_))), "{refused:?}");
        bench.apply(bench.change(&path, Kind::Deleted)).unwrap();
    }
}

#[test]
fn a_file_that_became_a_program_while_it_was_moved_is_looked_at_again() {
    let bench = Bench::new();
    bench.write("old", "x");
    let dir = kith_os::Dir::open(&bench.path(""), &Faults::default()).unwrap();
    let before = dir.stat(b"old").unwrap();
    dir.rename(b"old", &dir, b"new").unwrap();
    let is_trusted = || {
        stamp::stamp_of_placed(&before, dir.stat(b"new").ok())
            == stamp::stamp(&dir.stat(b"new").unwrap())
    };
    assert!(is_trusted());
    fs::set_permissions(bench.path("new"), fs::Permissions::from_mode(0o755)).unwrap();
    assert!(!is_trusted());
}

#[test]
fn a_new_content_replaces_only_what_the_index_knows() {
    let bench = Bench::new();
    let new = content(b"new").0;
    assert_eq!(bench.prepare("d/x", new).unwrap(), [Part::Piece(0)]);
    assert!(matches!(bench.store_part("d/x", new, Part::Piece(0), b"bad"), Stored::Wrong));
    assert!(matches!(bench.store_part("d/x", new, Part::Piece(0), b"new"), Stored::Good));
    bench.write("d/x", "saved by a person");
    assert_eq!(bench.apply(bench.change("d/x", file(b"new"))), Err(ApplyObstacle::Changed));
    assert_eq!(bench.texts(""), ["saved by a person"]);
    bench.index();
    assert_eq!(bench.fetch("d/x", b"new"), 0, "the partial file is still there");
    bench.apply(bench.change("d/x", file(b"new"))).unwrap();
    assert_eq!(bench.texts(""), ["new"]);
    assert_eq!(bench.scan(), [], "its row is in the index");
    assert_eq!(bench.texts(".kith/trash"), ["saved by a person"]);
}

#[test]
#[ignore = "full: slow"]
fn a_partial_file_serves_after_a_restart_and_for_a_newer_version() {
    let bench = Bench::new();
    let mut bytes: Vec<u8> = (0..3 * PIECE + 1).map(|i| 1 + (i / 1_000 % 250) as u8).collect();
    let (content, list) = content(&bytes);
    assert_eq!(bench.prepare("x", content).unwrap(), [Part::List]);
    bench.store_part("x", content, Part::List, &list);
    for piece in [0, 2] {
        let stored = bench.store_part(
            "x",
            content,
            Part::Piece(piece),
            &bytes[piece as usize * PIECE..][..PIECE],
        );
        assert!(matches!(stored, Stored::Good));
    }
    let bench = bench.restart();
    assert_eq!(bench.prepare("x", content).unwrap(), [Part::Piece(1), Part::Piece(3)]);
    bytes[0] = 0;
    assert_eq!(bench.fetch("x", &bytes), 3);
    bench.apply(bench.change("x", file(&bytes))).unwrap();
    assert_eq!(fs::read(bench.path("x")).unwrap(), bytes);
    assert_eq!(fs::read_dir(bench.path(".kith/new")).unwrap().count(), 0);
}

/// Fails each operation of a change in turn: once, twice in a row, and permanently as in a crash. `check` gets the folder
/// after its recovery.
fn with_each_failure(change: impl Fn(&Bench) -> Apply, check: impl Fn(&Bench)) {
    for failures in [1, 2, i64::MAX] {
        for succeeding in 0.. {
            let bench = Bench::new();
            bench.write("d/x", "old");
            bench.index();
            let change = change(&bench);
            bench.failures.store(failures, Ordering::Relaxed);
            bench.countdown.store(succeeding, Ordering::Relaxed);
            let result = bench.apply(change);
            let failed = bench.failures.swap(0, Ordering::Relaxed) != failures;
            println!("{failures} failures after {succeeding} operations: {result:?}");
            let crashed = failures == i64::MAX;
            let bench = if crashed { bench.restart() } else { bench };
            bench.tidy();
            check(&bench);
            assert_eq!(bench.texts(".kith/new"), [""; 0]);
            if !failed {
                assert!(result.is_ok() && succeeding > 20);
                break;
            }
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn a_replacement_that_fails_at_any_step_loses_nothing() {
    let change = |bench: &Bench| {
        bench.fetch("d/x", b"new");
        bench.change("d/x", file(b"new"))
    };
    with_each_failure(change, |bench| {
        let replaced = bench.read("d/x").unwrap() == "new";
        assert_eq!(bench.texts(""), [if replaced { "new" } else { "old" }]);
        assert_eq!(bench.texts(".kith/trash"), Vec::from_iter(replaced.then_some("old")));
        assert_eq!(
            bench.tidy().versions,
            u64::from(replaced),
            "the old file is in the history under its name"
        );
        // If the new file's stamp could not be read, a scan finds that file again.
        let row = bench.store.site(&bench.id).unwrap().tables().row(&bench.id, "d/x").unwrap();
        for found in bench.scan() {
            assert_eq!(&*found.path, "d/x");
            let seen = found.now.map(|(seen, _)| seen);
            assert_eq!(seen, row.as_ref().map(Row::seen), "a failure is no change made here");
        }
    });
}

#[test]
#[ignore = "full: slow"]
fn a_new_file_that_fails_at_any_step_is_whole_or_absent() {
    let change = |bench: &Bench| {
        bench.fetch("d/y", b"new");
        bench.change("d/y", file(b"new"))
    };
    with_each_failure(change, |bench| {
        let texts = bench.texts("");
        assert!(texts == ["old"] || texts == ["new", "old"], "{texts:?}");
        assert_eq!(bench.texts(".kith/trash"), [""; 0]);
    });
}

#[test]
fn a_new_file_is_private_and_executable_only_if_its_entry_says_so() {
    let bench = Bench::new();
    for (path, executable, mode) in [("text", false, 0o600), ("program", true, 0o700)] {
        bench.fetch(path, path.as_bytes());
        let kind = Kind::File { content: content(path.as_bytes()).0, executable };
        bench.apply(bench.change(path, kind)).unwrap();
        assert_eq!(fs::metadata(bench.path(path)).unwrap().mode() & 0o7777, mode);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_conflict_that_fails_at_any_step_keeps_the_loser_in_the_folder() {
    let change = |bench: &Bench| {
        bench.fetch("d/x", b"new");
        Apply {
            keep: Some(("d/x.conflict-desk".into(), Row::new(entry(file(b"old")), None))),
            ..bench.change("d/x", file(b"new"))
        }
    };
    with_each_failure(change, |bench| {
        assert!(
            bench.texts("") == ["old"] || bench.texts("") == ["new", "old"],
            "{:?}",
            bench.texts("")
        )
    });
}

#[test]
#[ignore = "full: slow"]
fn a_deletion_or_move_that_fails_at_any_step_loses_nothing() {
    let has_one_copy =
        |bench: &Bench| assert_eq!([bench.texts(""), bench.texts(".kith/trash")].concat(), ["old"]);
    with_each_failure(|bench| bench.change("d/x", Kind::Deleted), has_one_copy);
    let move_it = |bench: &Bench| {
        bench.apply(bench.change("d/x", Kind::Deleted)).unwrap();
        bench.fetch("e/y", b"old");
        bench.change("e/y", file(b"old"))
    };
    with_each_failure(move_it, has_one_copy);
}

#[test]
fn a_moved_file_is_renamed_and_keeps_its_permissions() {
    let bench = Bench::new();
    bench.write("a/x", "one");
    fs::set_permissions(bench.path("a/x"), fs::Permissions::from_mode(0o640)).unwrap();
    bench.index();
    let before = fs::metadata(bench.path("a/x")).unwrap();
    bench.apply(bench.change("a/x", Kind::Deleted)).unwrap();
    bench.receive("b/x", "one");
    let after = fs::metadata(bench.path("b/x")).unwrap();
    assert_eq!((after.ino(), after.mode()), (before.ino(), before.mode()));
    assert_eq!(bench.tidy().versions, 0);
}

#[test]
fn nothing_is_written_through_a_link_or_to_kiths_own_files() {
    let bench = Bench::new();
    let outside = bench.home.path().join("outside");
    fs::create_dir(&outside).unwrap();
    symlink(&outside, bench.path("link")).unwrap();
    for path in ["link/x", "config/network.toml", "CONFIG/x", "a/.kith/folder", ".kithignore/x"] {
        bench.fetch(path, b"new");
        assert!(bench.apply(bench.change(path, file(b"new"))).is_err(), "{path}");
    }
    assert_eq!(bench.texts(""), [""; 0]);
    bench.write("x", "old");
    bench.index();
    symlink(&outside, bench.path(".kith/trash")).unwrap();
    bench.receive("x", "new");
    assert_eq!(fs::read_dir(outside).unwrap().count(), 0);
}

#[test]
fn a_failed_sync_of_the_file_system_makes_every_download_check_its_file_again() {
    let refused = (0..200).any(|succeeding| {
        let bench = Bench::new();
        bench.fetch("later", b"text");
        let fetched = |n: u8| {
            bench.fetch(&n.to_string(), &[n + 1]);
            bench.change(&n.to_string(), file(&[n + 1]))
        };
        let batch = Vec::from_iter((0..8).map(fetched));
        bench.failures.store(1, Ordering::Relaxed);
        bench.countdown.store(succeeding, Ordering::Relaxed);
        bench.store.apply(&bench.id, batch);
        bench.countdown.store(-1, Ordering::Relaxed);
        let refused = bench.apply(bench.change("later", file(b"text"))).is_err();
        if refused {
            assert_eq!(bench.fetch("later", b"text"), 0, "its content was intact");
            bench.apply(bench.change("later", file(b"text"))).unwrap();
        }
        refused
    });
    assert!(refused);
}

#[test]
fn a_full_disk_is_told_from_other_failures() {
    use std::io::ErrorKind::{PermissionDenied, QuotaExceeded, StorageFull};
    let kinds = [StorageFull, QuotaExceeded, PermissionDenied];
    assert_eq!(kinds.map(|kind| write_error(&kind.into()).is_full), [true, true, false]);
}

#[test]
#[ignore = "full: slow"]
fn a_reference_that_git_packs_before_or_after_a_crash_is_no_change_made_here() {
    const STASH: &str = ".git/refs/stash";
    let [old, new] = ["a", "b"].map(|digit| digit.repeat(40) + "\n");
    let pack = |bench: &Bench| {
        if let Some(id) = bench.read(STASH) {
            bench.write(".git/packed-refs", &format!("{} refs/stash\n", id.trim()));
            fs::remove_file(bench.path(STASH)).unwrap();
        }
    };
    for (kind, packs_before) in
        [file(new.as_bytes()), Kind::Deleted].iter().flat_map(|kind| [(kind, true), (kind, false)])
    {
        for succeeding in 0.. {
            let bench = Bench::new();
            bench.receive(STASH, &old);
            if packs_before {
                pack(&bench);
            }
            bench.fetch(STASH, new.as_bytes());
            let change = bench.change(STASH, kind.clone());
            let before = bench.row(STASH).unwrap();
            bench.failures.store(i64::MAX, Ordering::Relaxed);
            bench.countdown.store(succeeding, Ordering::Relaxed);
            let result = bench.apply(change);
            if bench.failures.swap(0, Ordering::Relaxed) == i64::MAX {
                assert!(result.is_ok() && succeeding > 20);
                break;
            }
            // The faults spare the index, but a crash does not.
            if bench.path(".kith/new/changes").exists() {
                bench
                    .store
                    .save(&bench.id, vec![(STASH.into(), RowUpdate::Put(before), 10)], None)
                    .unwrap();
            }
            if !packs_before {
                pack(&bench);
            }
            let bench = bench.restart();
            let found = bench
                .look(STASH, WatchReport::default())
                .0
                .into_iter()
                .find(|one| &*one.path == STASH);
            let on_disk = found.unwrap().now.map_or(Kind::Deleted, |(seen, _)| seen.kind);
            assert_eq!(
                bench.row(STASH).unwrap().entry.kind,
                on_disk,
                "{packs_before}, {succeeding}"
            );
        }
    }
}

#[test]
#[ignore = "full: slow"]
fn a_refreshed_index_does_not_return_after_its_deletion_was_interrupted() {
    const INDEX: &str = ".git/index";
    for succeeding in 0.. {
        let bench = Bench::new();
        bench.receive(INDEX, "published");
        // The row takes the stamp of a refresh. The published bytes may be gone at any time.
        bench.write(INDEX, "refreshed");
        let found = bench.look(INDEX, WatchReport::default()).0;
        let stamp = Some(found.into_iter().find(|one| &*one.path == INDEX).unwrap().now.unwrap().1);
        let row = RowUpdate::Put(Row { stamp, ..bench.row(INDEX).unwrap() });
        bench.store.save(&bench.id, vec![(INDEX.into(), row, 10)], None).unwrap();
        let change = bench.change(INDEX, Kind::Deleted);
        bench.failures.store(i64::MAX, Ordering::Relaxed);
        bench.countdown.store(succeeding, Ordering::Relaxed);
        let result = bench.apply(change);
        if bench.failures.swap(0, Ordering::Relaxed) == i64::MAX {
            assert!(result.is_ok() && succeeding > 10);
            break;
        }
        let bench = bench.restart();
        let is_live = bench.row(INDEX).unwrap().kind().is_live();
        assert_eq!(bench.read(INDEX).is_some(), is_live, "{succeeding}");
    }
}
