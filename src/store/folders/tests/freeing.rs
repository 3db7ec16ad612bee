//! Confirming copies, and what earlier runs and versions leave behind when they free files.

use std::time::{Duration, UNIX_EPOCH};

use kith_folders::browsing::{DiskResult, DiskTask, Held, Tag};
use kith_folders::safety::Safety;
use kith_os::Op;

use super::*;
use crate::folders::Choice;
use crate::folders::freeing::aside_name;

fn with_parked_file() -> Bench {
    let bench = Bench::new();
    bench.write("d/a", "photo");
    bench.index();
    bench.store.save(&bench.id, vec![("d/a".into(), RowUpdate::Park, 0)], None).unwrap();
    bench
}

fn only_here(bench: &Bench) -> Vec<String> {
    assert_eq!(bench.index(), [""; 0]);
    let mut safety = Safety::default();
    bench.store.add_excluded_files(&bench.id, &mut safety);
    safety.only_here_paths
}

/// Restarts with a disk on which an operation fails the first time.
fn failing_once(bench: Bench, failing: Op) -> Bench {
    let left = Arc::new(AtomicI64::new(0));
    let counter = left.clone();
    let bench = bench.with_faults(Faults::when(move |op| {
        op == failing && counter.fetch_sub(1, Ordering::Relaxed) > 0
    }));
    left.store(1, Ordering::Relaxed);
    bench
}

#[test]
fn a_file_that_a_crash_has_left_aside_gets_its_name_back_also_after_a_failure() {
    let bench = with_parked_file();
    bench.store.defer(&bench.id, &["d".into()].into()).unwrap();
    let aside = String::from_utf8(aside_name("d/a")).unwrap();
    fs::rename(bench.path("d/a"), bench.path("d").join(aside)).unwrap();
    let bench = failing_once(bench, Op::Rename);
    bench.scan();
    assert_eq!(bench.read("d/a"), None);
    assert_eq!(bench.index(), ["d/a"]);
}

#[test]
fn files_in_an_exclusion_of_version_0_5_are_only_here_if_it_was_freed() {
    let bench = with_parked_file();
    bench.store.set_options(&bench.id, |options| options.selection.exclude("d")).unwrap();
    let bench = bench.restart();
    bench.write("d/new", "photo");
    assert_eq!(only_here(&bench), [""; 0]);
    fs::remove_file(bench.path("d/a")).unwrap();
    assert_eq!(only_here(&bench), ["d/new"]);
}

#[test]
fn a_freed_exclusion_is_not_taken_for_empty_if_it_is_unreadable_or_in_another_unicode_form() {
    let bench = Bench::new();
    bench.store.select(&bench.id, &["é".into()], Choice::ExcludeToFree).unwrap();
    bench.write("e\u{301}/new", "photo");
    let bench = failing_once(bench, Op::List);
    assert_eq!(only_here(&bench), ["e\u{301}"]);
    assert_eq!(only_here(&bench), ["e\u{301}/new"]);
}

#[test]
fn each_file_of_a_batch_is_confirmed_by_its_own_content() {
    let bench = Bench::new();
    for (path, text) in [("a", "photo"), ("b", "photo"), ("d/c", "phoTo")] {
        bench.write(path, text);
    }
    let files = ["a", "b", "d/c", "d/gone"].map(|path| (Text::first_of(path), file(b"photo")));
    let result = bench.store.browse(&bench.id, &DiskTask::Check(files.into(), Tag(1))).unwrap();
    let DiskResult::Check(held) = result else { panic!("{result:?}") };
    assert_eq!(held, [Held::Copy, Held::Copy, Held::Damaged, Held::Nothing]);
}

#[test]
fn a_file_that_is_written_after_its_sync_is_not_confirmed() {
    let bench = Bench::new();
    bench.write("a", "photo");
    bench.write("b", "photo");
    let (first, syncs) = (bench.path("a"), Arc::new(AtomicI64::new(i64::MIN)));
    let counter = syncs.clone();
    // A program touches the first file during each sync.
    let bench = bench.with_faults(Faults::when(move |op| {
        if op == Op::Sync && counter.fetch_add(1, Ordering::Relaxed) >= 0 {
            let later = UNIX_EPOCH + Duration::from_secs(counter.load(Ordering::Relaxed) as u64);
            fs::File::options().write(true).open(&first).unwrap().set_modified(later).unwrap();
        }
        false
    }));
    syncs.store(0, Ordering::Relaxed);
    let files = ["a", "b"].map(|path| (Text::first_of(path), file(b"photo")));
    let result = bench.store.browse(&bench.id, &DiskTask::Check(files.into(), Tag(1))).unwrap();
    let DiskResult::Check(held) = result else { panic!("{result:?}") };
    assert_eq!(held, [Held::Nothing, Held::Copy]);
}
