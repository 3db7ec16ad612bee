//! Tests of the shortcuts for small and new files.

use kith_os::Op;

use super::*;

/// A bench that calls `before` ahead of each operation on its folder.
fn observed(before: impl Fn(Op) + Send + Sync + 'static) -> Bench {
    let Bench { home, store, id, countdown, failures } = Bench::new();
    drop(store);
    let faults = Faults::when(move |op| {
        before(op);
        false
    });
    let (store, _) = FolderStore::open(Some(home.path()), Vec::new(), faults).unwrap();
    store.recall(&id).unwrap();
    Bench { home, store, id, countdown, failures }
}

/// A bench, and a function that returns the number of these operations since its last call.
fn counting(counted: Op) -> (Bench, impl Fn() -> i64) {
    let count = Arc::new(AtomicI64::new(0));
    let shared = Arc::clone(&count);
    let bench = observed(move |op| {
        shared.fetch_add(i64::from(op == counted), Ordering::Relaxed);
    });
    (bench, move || count.swap(0, Ordering::Relaxed))
}

#[test]
fn a_short_file_is_staged_with_one_write() {
    let (bench, writes) = counting(Op::Write);
    writes();
    bench.fetch("x", b"text");
    assert_eq!(writes(), 1);
}

#[test]
fn a_file_keeps_the_zeros_at_its_end() {
    let bench = Bench::new();
    for length in [1, 4_096, 4_097, PIECE - 1, PIECE, PIECE + 1] {
        for first in [0, 1] {
            let path = format!("{length}-{first}");
            let mut bytes = vec![0; length];
            bytes[0] = first;
            bench.fetch(&path, &bytes);
            bench.apply(bench.change(&path, file(&bytes))).unwrap();
            assert!(fs::read(bench.path(&path)).unwrap() == bytes, "{path}");
        }
    }
}

#[test]
fn a_short_file_takes_over_an_empty_or_longer_partial_file() {
    let bench = Bench::new();
    bench.prepare("empty", content(b"one").0).unwrap();
    bench.fetch("longer", b"an earlier version");
    let bench = bench.restart();
    bench.receive("empty", "one");
    bench.receive("longer", "two");
    assert_eq!(bench.texts(""), ["one", "two"]);
}

#[test]
fn a_new_file_is_renamed_once() {
    let (bench, names) = counting(Op::Rename);
    bench.receive("first", "one");
    names();
    bench.receive("second", "two");
    assert_eq!(names(), 2, "a rename checks two names");
}

#[test]
fn a_partial_file_that_another_version_takes_over_is_not_put_in_place() {
    let armed = Arc::new(Mutex::new(None::<FolderStore>));
    let trigger = Arc::clone(&armed);
    let bench = observed(move |op| {
        let store = trigger.lock().take_if(|_| op == Op::Attributes);
        if let Some(store) = store {
            store.prepare(&KEY.id(), &[("x".into(), content(b"newer").0)]).remove(0).unwrap();
        }
    });
    bench.fetch("x", b"new");
    *armed.lock() = Some(bench.store.clone());
    assert!(bench.apply(bench.change("x", file(b"new"))).is_err());
    assert_eq!(bench.read("x"), None);
}

#[test]
fn the_files_of_a_request_share_the_lookup_of_their_directory() {
    let (bench, opens) = counting(Op::Open);
    let paths = ["a/x", "a/y", "a/z", "b/x"];
    paths.iter().for_each(|path| bench.write(path, path));
    bench.index();
    let parts = paths.map(|path| {
        let content = content(path.as_bytes()).0;
        let stamp = bench.row(path).unwrap().stamp;
        (FileState { folder: bench.id, path: path.into(), content, stamp }, Part::Piece(0))
    });
    let mut buffer = [0; 12];
    opens();
    bench.store.read(&parts, 0, &mut buffer).unwrap();
    assert_eq!(&buffer, b"a/xa/ya/zb/x");
    assert_eq!(opens(), 2 * 2 + 4, "the root and a directory twice, and each file");
}
