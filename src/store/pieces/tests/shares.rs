//! Sharing and reading files, also while they change.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;
use std::os::unix::net::UnixListener;
use std::sync::atomic::{AtomicU64, Ordering};

use kith_pieces::frame::Reject;

use super::*;

const MIB: usize = 1 << 20;

#[test]
fn a_file_and_a_directory_of_300_come_through_as_they_are() {
    let play = Play::new();
    play.file("big.bin", &noise(1, 5 * MIB + 123));
    for n in 0..300u64 {
        let size = usize::try_from(n * 37 % 9000).unwrap();
        play.file(&format!("tree/d{}/e{}/f{n}", n % 7, n % 3), &noise(n, size));
    }
    play.file("tree/run.sh", b"#!/bin/sh\n");
    fs::set_permissions(play.path("tree/run.sh"), fs::Permissions::from_mode(0o755)).unwrap();
    fs::create_dir_all(play.path("tree/nothing/in it")).unwrap();
    play.file("none", b"");
    fs::create_dir(play.path("hollow")).unwrap();
    fs::create_dir(play.path("got")).unwrap();

    for name in ["big.bin", "tree", "none", "hollow"] {
        let file = play.share(name);
        let (other, download) = play.download(&file, "got");
        assert!(play.path(&format!("got/{name}.part")).exists());
        assert!(!play.path(&format!("got/{name}")).exists());
        fetch(&play.store, &file, &download, 0..file.held.len());
        assert_eq!(download.finish().unwrap(), play.path("got").join(name));
        assert_eq!(tree(&play.path("got").join(name)), tree(&play.path(name)));
        assert!(!play.path(&format!("got/{name}.part")).exists());

        // The new copy is served as well.
        let held = KnownFile { name: name.into(), attributes_bytes: 0, ..file.clone() };
        assert_eq!(download.known(), held);
        drop(download);
        for number in 0..file.held.len() {
            let (a, b) = (piece(&play.store, &file, number), piece(&other, &file, number));
            assert_eq!(a.unwrap(), b.unwrap());
        }
        assert_eq!(manifest(&other, &file), manifest(&play.store, &file));
    }
}

#[test]
fn the_same_content_has_the_same_id_and_the_same_path_one_file() {
    let play = Play::new();
    play.file("a/x", b"one");
    play.file("b/x", b"one");
    let (first, again) = (play.share("a/x"), play.share("a/x"));
    assert_eq!(first, again);
    assert_eq!(play.share("b/x"), first);
    assert_eq!(play.store.path_of(&first.file), Some(play.path("b/x")));
    play.file("b/x", b"two");
    let second = play.store.share(&play.path("b/x"), &always).unwrap();
    assert_eq!(second.replaced, [first.file]);
    assert_ne!(second.known.file, first.file);
    assert_eq!(play.store.rows().len(), 1);
}

#[test]
fn what_cannot_be_shared_is_left_out_and_said() {
    let play = Play::new();
    play.file("d/good", b"1");
    play.file("d/two\nlines", b"2");
    symlink("/etc/passwd", play.path("d/link")).unwrap();
    let _socket = UnixListener::bind(play.path("d/socket")).unwrap();
    let shared = play.store.share(&play.path("d"), &always).unwrap();
    assert_eq!(shared.known.bytes, 1);
    assert_eq!(shared.left_out.len(), 2, "{:?}", shared.left_out);
    assert_eq!(shared.left_out[0], "socket: it is neither a file nor a directory");
    let sockets = (0..100).map(|n| UnixListener::bind(play.path(&format!("d/s{n}"))).unwrap());
    let _sockets: Vec<UnixListener> = sockets.collect();
    let left_out = play.store.share(&play.path("d"), &always).unwrap().left_out;
    assert_eq!((left_out.len(), left_out[15].as_str()), (16, "and 87 more"));
    let others = left_out.iter().filter(|line| line.contains("control character"));
    assert_eq!(others.count(), 1, "many sockets do not hide what else is missing: {left_out:?}");

    symlink(play.path("d/good"), play.path("pointer")).unwrap();
    let share = |path: &Path| play.store.share(path, &always).unwrap_err().to_string();
    assert!(share(&play.path("pointer")).contains("name its target"));
    assert!(share(Path::new("relative")).contains("absolute"));
    assert!(share(&play.path("missing")).contains("missing"));
    assert!(share(Path::new("/dev/null")).contains("neither a file nor a directory"));
    assert!(share(Path::new("/")).contains("no file name"));
    let stopped = play.store.share(&play.path("d"), &|_, _| false).unwrap_err();
    assert!(matches!(stopped, ShareError::Stopped));
}

#[test]
fn names_that_other_systems_refuse_arrive_as_they_are() {
    let play = Play::new();
    let (root, at) =
        (OsStr::from_bytes(b"d\xe9."), |name: &[u8]| OsStr::from_bytes(name).to_owned());
    let names: [&[u8]; 9] = [
        b"aux.js",
        b"a\\b",
        b"end.",
        b"tab\t.txt",
        b".part",
        b"x.part",
        b"caf\xe9",
        b"con/nul /x",
        "\u{200e}a".as_bytes(),
    ];
    for name in names {
        let path = play.dir.path().join(root).join(at(name));
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, name).unwrap();
    }
    let shared = play.store.share(&play.dir.path().join(root), &always).unwrap();
    assert!(shared.left_out.is_empty(), "{:?}", shared.left_out);
    fs::create_dir(play.path("got")).unwrap();
    let (other, download) = play.download(&shared.known, "got");
    fetch(&play.store, &shared.known, &download, 0..1);
    let got = download.finish().unwrap();
    assert_eq!(got, play.path("got").join(root));
    assert_eq!(tree(&got), tree(&play.dir.path().join(root)));
    assert!(piece(&other, &shared.known, 0).is_ok(), "and is given on");

    // The longest possible name, and a name that looks like an unfinished download.
    for name in ["x".repeat(255), "film.part".into()] {
        play.file(&name, b"1");
        let file = play.share(&name);
        let (_, download) = play.download(&file, "got");
        fetch(&play.store, &file, &download, 0..1);
        assert_eq!(download.finish().unwrap(), play.path("got").join(name));
    }
}

#[test]
fn what_was_left_out_is_told_to_those_who_get_it() {
    let play = Play::new();
    play.file("d/x", b"1");
    symlink("x", play.path("d/link")).unwrap();
    let _socket = UnixListener::bind(play.path("d/socket")).unwrap();
    let shared = play.store.share(&play.path("d"), &always).unwrap();
    let (_, download) = play.download(&shared.known, "got");
    let socket = "socket: it is neither a file nor a directory";
    assert_eq!(shared.left_out, [socket]);
    // This download has no attributes, as in version 0.1, so it has no links either.
    assert_eq!(download.left_out(), ["link: it is a symbolic link", socket]);
    fetch(&play.store, &shared.known, &download, 0..1);
    assert_eq!(fs::read_dir(download.finish().unwrap()).unwrap().count(), 1);

    // If only the left-out files change, the old ticket stays valid.
    fs::remove_file(play.path("d/link")).unwrap();
    let again = play.store.share(&play.path("d"), &always).unwrap();
    assert_ne!(again.known.file, shared.known.file);
    assert_eq!(again.same.map(|same| same.file), Some(shared.known.file));
    assert_eq!(again.replaced, []);
    assert_eq!(piece(&play.store, &shared.known, 0).unwrap(), b"1");
    play.file("d/x", b"2");
    let changed = play.store.share(&play.path("d"), &always).unwrap();
    assert_eq!((changed.same, changed.replaced.len()), (None, 2));
    assert_eq!(play.store.rows().len(), 1);
}

#[test]
fn a_file_that_is_written_to_all_the_time_is_left_out_and_the_others_are_shared() {
    let play = Play::new();
    play.file("d/photo", &noise(1, 1000));
    play.file("d/log", b"");
    let growing = |_, _| {
        let mut log = fs::OpenOptions::new().append(true).open(play.path("d/log")).unwrap();
        std::io::Write::write_all(&mut log, b"line\n").unwrap();
        true
    };
    let shared = play.store.share(&play.path("d"), &growing).unwrap();
    assert_eq!(shared.left_out, ["log: it changed while it was being read"]);
    assert_eq!(shared.known.bytes, 1000);
}

#[test]
fn a_file_that_is_renamed_while_it_is_read_costs_another_look() {
    let play = Play::new();
    (0..50).for_each(|n| _ = play.file(&format!("mail/cur/{n}:2,"), format!("{n}").as_bytes()));
    let renamed = AtomicU64::new(0);
    let rename = |_, _| {
        let n = renamed.fetch_add(1, Ordering::Relaxed);
        if n < 6 {
            let name = |flags: &str| play.path(&format!("mail/cur/{n}:2,{flags}"));
            fs::rename(name(""), name("S")).unwrap();
        }
        true
    };
    let shared = play.store.share(&play.path("mail"), &rename).unwrap();
    assert!(shared.left_out.is_empty(), "{:?}", shared.left_out);
    assert_eq!(shared.known.bytes, 90);
    assert!(piece(&play.store, &shared.known, 0).is_ok());
}

#[test]
#[ignore = "full: slow"]
fn a_directory_that_never_rests_is_shared_without_what_went_away() {
    let play = Play::new();
    (0..60).for_each(|n| _ = play.file(&format!("mail/{n}"), &noise(n, 100)));
    let renamed = AtomicU64::new(0);
    // Renames one more file each time, from the last to the first.
    let rename = |_, _| {
        if let Some(n) = 59_u64.checked_sub(renamed.fetch_add(1, Ordering::Relaxed)) {
            let path = play.path(&format!("mail/{n}"));
            fs::rename(&path, path.with_extension("read")).unwrap();
        }
        true
    };
    let shared = play.store.share(&play.path("mail"), &rename).unwrap();
    let named = shared.left_out.iter().filter(|line| !line.starts_with("and "));
    assert!(
        named
            .clone()
            .all(|line| line.ends_with("it disappeared while the directory was being read"))
    );
    assert!(named.count() > 0 && shared.known.bytes > 1000, "{shared:?}");
}

#[test]
fn a_file_that_may_not_be_read_is_left_out_and_named() {
    const ROOTLESS: &str = "KITH_TEST_WITHOUT_RIGHTS";
    let play = Play::new();
    for name in ["d/a", "d/b/secret", "d/c/hidden", "d/z"] {
        fs::set_permissions(play.file(name, b"1"), fs::Permissions::from_mode(0o600)).unwrap();
    }
    for name in ["d/a", "d/b/secret", "d/c"] {
        fs::set_permissions(play.path(name), fs::Permissions::from_mode(0o000)).unwrap();
    }
    if fs::read(play.path("d/a")).is_ok() {
        assert!(std::env::var_os(ROOTLESS).is_none(), "it may still read everything");
        // Root can read every file. So the test runs again in a user namespace without a mapping, where root has only
        // the rights of the owner.
        let mut test = std::process::Command::new("unshare");
        test.arg("--user").arg(std::env::current_exe().unwrap()).env(ROOTLESS, "1");
        test.args([
            "--exact",
            "pieces::tests::shares::a_file_that_may_not_be_read_is_left_out_and_named",
        ]);
        let done = test.output().unwrap();
        let said = String::from_utf8_lossy(&done.stdout) + String::from_utf8_lossy(&done.stderr);
        if said.contains("unshare failed") {
            return kith_os::testing::skipped(
                "a user namespace is needed to read without root's rights",
            );
        }
        assert!(done.status.success() && said.contains("1 passed"), "{said}");
        return;
    }
    let shared = play.store.share(&play.path("d"), &always).unwrap();
    let why = "it cannot be read (Permission denied (os error 13))";
    assert_eq!(
        shared.left_out,
        [format!("a: {why}"), format!("b/secret: {why}"), format!("c: {why}")]
    );
    assert_eq!(shared.known.bytes, 1);
    let error = play.store.share(&play.path("d/a"), &always).unwrap_err();
    assert!(matches!(error, ShareError::Unreadable { .. }), "{error}");
    fs::set_permissions(play.path("d/c"), fs::Permissions::from_mode(0o700)).unwrap();
}

#[test]
fn what_was_away_is_given_again_and_what_changed_is_hashed_once() {
    let play = Play::new();
    play.file("disk/x", &noise(1, 2 * MIB));
    let file = play.share("disk/x");
    fs::rename(play.path("disk"), play.path("away")).unwrap();
    assert!(piece(&play.store, &file, 0).is_err());
    let Rehashed::Gone(why) = play.store.rehash(&file.file, &always) else { panic!("it is gone") };
    assert!(
        why.contains("as soon as it is back") && why.contains("share it from its new location"),
        "{why}"
    );
    fs::rename(play.path("away"), play.path("disk")).unwrap();
    let unread = |done, _| {
        assert_eq!(done, 0, "it need not be read");
        true
    };
    assert_eq!(play.store.rehash(&file.file, &unread), Rehashed::Same(file.clone()));
    assert_eq!(play.store.problem_of(&file.file), "");
    assert!(piece(&play.store, &file, 0).is_ok());

    play.file("disk/x", &noise(2, 2 * MIB));
    let other = play.store.rehash(&file.file, &always);
    assert!(matches!(other, Rehashed::Different(_)), "{other:?}");
    assert_eq!(play.store.rehash(&file.file, &unread), other);
    play.file("disk/x", &noise(1, 2 * MIB));
    assert_eq!(play.store.rehash(&file.file, &always), Rehashed::Same(file.clone()));
    play.store.forget(&file.file).unwrap();
    assert_eq!(play.store.rehash(&file.file, &always), Rehashed::Forgotten);
}

#[test]
fn what_was_moved_and_is_shared_from_there_keeps_its_ticket() {
    let play = Play::new();
    play.file("d/x", b"content");
    play.file("d/y", b"");
    play.file("film.mkv", b"a film");
    let (old, old_film) = (play.share("d"), play.share("film.mkv"));
    fs::rename(play.path("d"), play.path("e")).unwrap();
    fs::rename(play.path("film.mkv"), play.path("e.mkv")).unwrap();
    for (old, name) in [(old, "e"), (old_film, "e.mkv")] {
        let shared = play.store.share(&play.path(name), &always).unwrap();
        assert_ne!(shared.known.file, old.file);
        assert_eq!(shared.same.as_deref(), Some(&old));
        assert_eq!(
            piece(&play.store, &old, 0).unwrap(),
            piece(&play.store, &shared.known, 0).unwrap()
        );
    }
    assert!(play.store.rows().iter().all(|row| row.problem.is_empty() && row.path.exists()));
}

#[test]
fn an_unfinished_download_is_not_shared_with_the_directory_around_it() {
    let play = Play::new();
    play.file("x", &noise(3, 100));
    let file = play.share("x");
    fs::create_dir(play.path("d")).unwrap();
    let (other, _download) = play.download(&file, "d");
    play.file("d/mine.part", b"of somebody else");
    let shared = other.share(&play.path("d"), &always).unwrap();
    assert_eq!(shared.left_out, ["x.part: it is an unfinished download"]);
    assert_eq!(shared.known.bytes, 16);
}

#[test]
fn progress_is_told_and_ends_with_all() {
    let play = Play::new();
    play.file("x", &noise(4, 5 * MIB));
    let last = AtomicU64::new(0);
    let progress = |done, total| {
        assert_eq!(total, 5 << 20);
        last.fetch_max(done, Ordering::Relaxed);
        true
    };
    play.store.share(&play.path("x"), &progress).unwrap();
    assert_eq!(last.load(Ordering::Relaxed), 5 << 20);
}

/// Changes a shared file in several ways. The file must not be served afterwards.
#[test]
#[ignore = "full: slow"]
fn a_changed_file_is_never_served_under_its_old_id() {
    type Change = fn(&Path);
    let size = 3 * MIB;
    let changes: [(&str, Change); 8] = [
        ("written to", |p| {
            let file = fs::OpenOptions::new().write(true).open(p).unwrap();
            std::os::unix::fs::FileExt::write_all_at(&file, b"!", 100).unwrap();
        }),
        ("written to, with its time set back", |p| {
            let time = fs::metadata(p).unwrap().modified().unwrap();
            let file = fs::OpenOptions::new().write(true).open(p).unwrap();
            std::os::unix::fs::FileExt::write_all_at(&file, b"!", 100).unwrap();
            file.set_modified(time).unwrap();
        }),
        ("cut off", |p| fs::OpenOptions::new().write(true).open(p).unwrap().set_len(9).unwrap()),
        ("longer", |p| {
            fs::OpenOptions::new().write(true).open(p).unwrap().set_len(4 << 20).unwrap();
        }),
        ("replaced", |p| {
            fs::write(p.with_extension("new"), noise(9, 3 << 20)).unwrap();
            fs::rename(p.with_extension("new"), p).unwrap();
        }),
        ("removed", |p| fs::remove_file(p).unwrap()),
        ("a link to the same", |p| {
            fs::rename(p, p.with_extension("moved")).unwrap();
            symlink(p.with_extension("moved"), p).unwrap();
        }),
        ("a directory", |p| {
            fs::remove_file(p).unwrap();
            fs::create_dir(p).unwrap();
        }),
    ];
    for (what, change) in changes {
        for already_open in [false, true] {
            let play = Play::new();
            let path = play.file("x", &noise(5, size));
            let file = play.share("x");
            if already_open {
                piece(&play.store, &file, 0).unwrap();
            }
            change(&path);
            // A missing file may be on a disk that is not connected.
            let (said, nope) = match what {
                "removed" => ("it will be served again as soon as it is back", Reject::Absent),
                _ => ("has changed since it was shared", Reject::Changed),
            };
            for number in 0..3 {
                let error = piece(&play.store, &file, number).unwrap_err();
                assert!(error.to_string().contains(said), "{what}: {error}");
                assert_eq!(error.nope(), nope, "{what}");
                let news = play.store.is_news(&file.file, &error.to_string());
                assert_eq!(news, number == 0, "{what}: the log says it once");
            }
            assert!(play.store.problem_of(&file.file).contains(said), "{what}");
            let again = play.store.rehash(&file.file, &always);
            assert!(
                matches!(again, Rehashed::Different(_) | Rehashed::Gone(_)),
                "{what}: {again:?}"
            );
            assert!(piece(&play.store, &file, 0).is_err());
        }
    }
}

#[test]
fn a_file_that_was_only_touched_is_served_again_after_it_was_hashed() {
    let play = Play::new();
    let path = play.file("d/x", &noise(6, 2 * MIB));
    play.file("d/y", b"beside");
    let file = play.share("d");
    let before = piece(&play.store, &file, 1).unwrap();
    fs::write(&path, noise(6, 2 * MIB)).unwrap();
    assert!(matches!(piece(&play.store, &file, 1), Err(ReadError::Changed(_))));
    assert_eq!(play.store.rehash(&file.file, &always), Rehashed::Same(file.clone()));
    assert_eq!(piece(&play.store, &file, 1).unwrap(), before);
    assert_eq!(play.store.problem_of(&file.file), "");
    assert_eq!(play.store.rehash(&file.file, &|_, _| false), Rehashed::Stopped);
}

#[test]
fn a_change_while_it_is_hashed_is_said() {
    let play = Play::new();
    let path = play.file("x", &noise(7, 4 * MIB));
    let meddle = |_, _| {
        fs::write(&path, noise(8, 4 * MIB)).unwrap();
        true
    };
    let error = play.store.share(&path, &meddle).unwrap_err();
    assert!(matches!(error, ShareError::Changed(_)), "{error:?}");
    assert_eq!(play.store.rows(), []);
}

#[test]
fn what_is_not_there_is_not_read() {
    let play = Play::new();
    play.file("x", &noise(7, MIB + 10));
    let file = play.share("x");
    let read = |part, offset, bytes: usize| {
        play.store.read(&file.file, part, offset, &mut vec![0; bytes]).unwrap_err().nope()
    };
    for (piece, offset, bytes) in
        [(2, 0, 1), (1, 0, 11), (1, 10, 1), (0, 1, 1 << 20), (0, u32::MAX, 2), (0, 0, 0)]
    {
        assert_eq!(read(FilePart::Piece(piece), offset, bytes), Reject::OutOfRange);
    }
    assert_eq!(
        read(FilePart::Manifest, 0, (file.manifest_bytes + file.attributes_bytes) as usize + 1),
        Reject::OutOfRange
    );
    assert_eq!(read(FilePart::Manifest, u32::MAX, 1 << 20), Reject::OutOfRange);
    let other = FileId([9; 32]);
    let error = play.store.read(&other, FilePart::Piece(0), 0, &mut [0]).unwrap_err();
    assert_eq!(error.nope(), Reject::Absent);
}

#[test]
fn no_more_files_are_known_than_allowed() {
    let play = Play::new();
    play.store.set_limits(StoreLimits { files_max: 2, ..limits() });
    for n in 0..3u8 {
        play.file(&format!("f{n}"), &[n]);
    }
    play.share("f0");
    play.share("f1");
    let error = play.store.share(&play.path("f2"), &always).unwrap_err();
    assert!(error.to_string().contains("pieces.files_max"), "{error}");
}

#[test]
fn a_stored_list_that_names_the_history_of_a_folder_is_not_served() {
    let play = Play::new();
    play.file("notes/.kin/old", b"deleted");
    let file = play.share("notes");
    assert_eq!(piece(&play.store, &file, 0).unwrap(), b"deleted");

    // Sharing makes no such list, but the state of 0.6.0 may have one.
    fs::rename(play.path("notes/.kin"), play.path("notes/.kith")).unwrap();
    let stored = play.store.loaded(&file.file).unwrap().unwrap();
    let mut loaded = stored.with_stamps(stored.stamps.clone());
    loaded.manifest.entries[0].path = ".kith/old".into();
    play.store.forget_cached(&file.file);
    play.store.0.manifests.lock().insert(file.file, Arc::new(loaded));
    assert!(matches!(piece(&play.store, &file, 0), Err(ReadError::Changed(_))));
    assert!(matches!(play.store.rehash(&file.file, &always), Rehashed::Different(_)));
}
