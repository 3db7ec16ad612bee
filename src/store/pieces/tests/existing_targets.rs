//! Downloads to a target that exists: the same file, a part of it, another version, or something else.

use std::os::unix::fs::MetadataExt;

use kith_os::Open;

use super::*;
use crate::pieces::layout::Layout;

const MIB: usize = 1 << 20;

fn store() -> PieceStore {
    PieceStore::open(None, limits()).unwrap().0
}

/// Downloads the missing pieces and returns their number.
fn complete(from: &PieceStore, file: &KnownFile, to: &Download) -> u32 {
    let missing: Vec<u32> = to.known().held.missing().collect();
    missing.iter().for_each(|piece| fetch(from, file, to, *piece..*piece + 1));
    u32::try_from(missing.len()).unwrap()
}

fn mode(path: &Path) -> u32 {
    fs::metadata(path).unwrap().mode() & 0o7777
}

#[test]
fn what_arrives_is_for_its_owner_alone_unless_the_directory_is_shared() {
    let play = Play::new();
    fs::set_permissions(play.file("d/key", b"secret"), PermissionsExt::from_mode(0o600)).unwrap();
    fs::set_permissions(play.file("d/run", b"#!"), PermissionsExt::from_mode(0o755)).unwrap();
    let file = play.share("d");
    for (folder, bits, made) in
        [("open", 0o755, [0o700, 0o600, 0o700]), ("group", 0o2775, [0o2750, 0o640, 0o750])]
    {
        fs::create_dir(play.path(folder)).unwrap();
        fs::set_permissions(play.path(folder), PermissionsExt::from_mode(bits)).unwrap();
        let download = begin(&play.store, &file, &store(), &play.target(folder)).unwrap();
        complete(&play.store, &file, &download);
        let path = download.finish().unwrap();
        let modes = [path.clone(), path.join("key"), path.join("run")].map(|path| mode(&path));
        assert_eq!(modes, made, "{folder}: {modes:?}");
    }
}

#[test]
fn a_file_that_is_overwritten_keeps_its_readers() {
    let play = Play::new();
    play.file("page", b"new");
    let file = play.share("page");
    let there = play.file("www/page", b"old");
    fs::set_permissions(&there, PermissionsExt::from_mode(0o644)).unwrap();
    let target = DownloadTarget { force: true, ..play.target("www") };
    let download = begin(&play.store, &file, &store(), &target).unwrap();
    complete(&play.store, &file, &download);
    download.finish().unwrap();
    assert_eq!((fs::read(&there).unwrap(), mode(&there)), (b"new".to_vec(), 0o644));
}

#[test]
fn a_newer_version_takes_the_name_and_what_is_equal_of_the_older() {
    // The `.part` of the long name has another name for each version.
    for name in ["y".to_owned(), "y".repeat(253)] {
        let play = Play::new();
        let mut bytes = noise(1, 6 * MIB);
        play.file("x", &bytes);
        let old = play.share("x");
        let other = store();
        fs::create_dir(play.path("got")).unwrap();
        let target = play.target(&format!("got/{name}"));
        let first = begin(&play.store, &old, &other, &target).unwrap();
        fetch(&play.store, &old, &first, 0..4);
        bytes[5] ^= 1;
        bytes.truncate(5 * MIB + 7);
        play.file("new/x", &bytes);
        let new = play.share("new/x");
        let busy = begin(&play.store, &new, &other, &target).unwrap_err();
        assert!(matches!(busy, PrepareError::Taken { file, .. } if file == old.file), "{busy}");
        first.stop().unwrap();
        let second = begin(&play.store, &new, &other, &target).unwrap();
        assert_eq!(complete(&play.store, &new, &second), 3, "of six, three are equal and here");
        assert_eq!(fs::read(second.finish().unwrap()).unwrap(), bytes);
        assert_eq!(other.rows().len(), 1);
        assert_eq!(fs::read_dir(play.path("got")).unwrap().count(), 1);
    }
}

#[test]
fn a_newer_version_of_a_directory_has_nothing_of_the_older_that_it_should_not() {
    let play = Play::new();
    for (name, seed) in [("d/a", 1), ("d/b/c", 2), ("d/b/d", 3)] {
        play.file(name, &noise(seed, 2 * MIB));
    }
    let old = play.share("d");
    let other = store();
    let first = begin(&play.store, &old, &other, &play.target("y")).unwrap();
    fetch(&play.store, &old, &first, 0..4);
    first.stop().unwrap();
    play.file("new/d/a", &noise(1, 2 * MIB));
    play.file("new/d/b", &noise(4, 9));
    let new = play.share("new/d");
    let second = begin(&play.store, &new, &other, &play.target("y")).unwrap();
    assert_eq!(complete(&play.store, &new, &second), 1);
    second.finish().unwrap();
    assert_eq!(tree(&play.path("y")), tree(&play.path("new/d")));
}

#[test]
fn a_stopped_download_of_something_else_is_kept_beside_the_newer_one() {
    let play = Play::new();
    play.file("x", &noise(1, 3 * MIB));
    play.file("new/x", b"new");
    let (old, new) = (play.share("x"), play.share("new/x"));
    let other = store();
    fs::create_dir(play.path("got")).unwrap();
    let first = begin(&play.store, &old, &other, &play.target("got")).unwrap();
    fetch(&play.store, &old, &first, 0..2);
    first.stop().unwrap();
    let second = begin(&play.store, &new, &other, &play.target("got")).unwrap();
    complete(&play.store, &new, &second);
    assert_eq!(fs::read(second.finish().unwrap()).unwrap(), b"new");
    let to = play.target("got/old");
    let first = begin(&play.store, &old, &other, &to).unwrap();
    assert_eq!(complete(&play.store, &old, &first), 1, "two of three were here");
    assert_eq!(first.finish().unwrap(), play.path("got/old"));
    assert_eq!(fs::read_dir(play.path("got")).unwrap().count(), 2);
}

#[test]
fn the_same_file_is_not_got_again_whoever_put_it_there() {
    let play = Play::new();
    play.file("x", &noise(1, 2 * MIB));
    let file = play.share("x");
    fs::copy(play.file("x", &noise(1, 2 * MIB)), play.path("y")).unwrap();
    let before = fs::metadata(play.path("y")).unwrap().ino();
    let other = store();
    let download = begin(&play.store, &file, &other, &play.target("y")).unwrap();
    assert!(download.known().held.is_full());
    assert_eq!(download.finish().unwrap(), play.path("y"));
    assert_eq!(fs::metadata(play.path("y")).unwrap().ino(), before);
    assert!(other.is_whole(&file.file));

    let mut longer = noise(1, 2 * MIB);
    longer[9] ^= 1;
    play.file("z", &longer);
    let other = store();
    let refused = begin(&play.store, &file, &other, &play.target("z")).unwrap_err();
    assert!(matches!(refused, PrepareError::Exists(_)), "{refused}");
    assert!(other.rows().is_empty() && fs::read(play.path("z")).unwrap() == longer);
}

#[test]
fn a_directory_that_is_partly_there_is_completed() {
    let play = Play::new();
    for (name, seed) in [("a", 1), ("b", 2), ("s/c", 3), ("s/d", 4)] {
        play.file(&format!("d/{name}"), &noise(seed, 2 * MIB));
    }
    let file = play.share("d");
    let there = [("a", noise(1, 2 * MIB)), ("b", noise(9, 2 * MIB)), ("s/c", noise(3, 2 * MIB))];
    there.iter().for_each(|(name, bytes)| _ = play.file(&format!("y/d/{name}"), bytes));
    play.file("y/d/mine", b"mine");
    let same = fs::metadata(play.path("y/d/a")).unwrap().ino();

    let other = store();
    let download = begin(&play.store, &file, &other, &play.target("y")).unwrap();
    assert_eq!(complete(&play.store, &file, &download), 2, "only s/d: another b stays");
    let FinishError::Without { files: 1, named, .. } = download.finish().unwrap_err() else {
        panic!("b is another file")
    };
    assert!(named[0].starts_with("b: ") && named[0].contains("--force"), "{named:?}");
    assert_eq!(fs::read(play.path("y/d/b")).unwrap(), noise(9, 2 * MIB));
    assert_eq!(fs::read(play.path("y/d/s/d")).unwrap(), noise(4, 2 * MIB));
    assert!(!play.path("y/d.part").exists() && other.rows().is_empty());

    let force = DownloadTarget { force: true, ..play.target("y") };
    let download = begin(&play.store, &file, &other, &force).unwrap();
    assert_eq!(complete(&play.store, &file, &download), 2);
    download.finish().unwrap();
    fs::remove_file(play.path("y/d/mine")).unwrap();
    assert_eq!(tree(&play.path("y/d")), tree(&play.path("d")));
    assert_eq!(fs::metadata(play.path("y/d/a")).unwrap().ino(), same, "it was right");
    assert!(other.is_whole(&file.file));
}

#[test]
fn small_files_that_are_there_are_completed_and_compared_as_well() {
    let play = Play::new();
    for name in ["1", "2", "3"] {
        play.file(&format!("d/{name}"), name.as_bytes());
    }
    let file = play.share("d");
    play.file("y/d/1", b"1");
    play.file("y/d/2", b"?");
    for (force, files) in [(false, 1), (true, 0)] {
        let target = DownloadTarget { force, ..play.target("y") };
        let download = begin(&play.store, &file, &store(), &target).unwrap();
        complete(&play.store, &file, &download);
        match download.finish() {
            Ok(_) => assert_eq!(files, 0),
            Err(FinishError::Without { files: found, .. }) => assert_eq!(found, files),
            Err(error) => panic!("{error}"),
        }
    }
    assert_eq!(tree(&play.path("y/d")), tree(&play.path("d")));
}

#[test]
fn a_name_that_the_disk_does_not_take_costs_no_other_file() {
    let play = Play::new();
    for (name, seed) in [("a", 1), ("b", 2), ("c", 3)] {
        play.file(&format!("d/{name}"), &noise(seed, 2 * MIB));
    }
    let file = play.share("d");
    let (other, download) = play.download(&file, "y");
    // `b` stays in the `.part`, so `Layout::make` cannot create it. The same happens on a disk on which two of the
    // names lead to one file.
    let part = download.item().row.part(&file.file);
    part.remove("a").unwrap();
    part.remove("c").unwrap();
    let layout = Layout::make(&part, &download.loaded.manifest, Open::MakeNew, None).unwrap();
    assert_eq!(layout.without_place(&download.loaded.manifest).0, 1);
    part.remove("b").unwrap();
    *download.layout.lock() = layout;
    download.skip_without_place();
    assert_eq!(complete(&play.store, &file, &download), 4, "nothing of b is fetched");
    let error = download.finish().unwrap_err();
    let text = error.trouble().why;
    assert!(text.contains("b: the file system treats this name as that of another file"), "{text}");
    assert_eq!(fs::read(play.path("y/c")).unwrap(), noise(3, 2 * MIB));
    assert!(!play.path("y/b").exists() && other.rows().is_empty());
}

#[test]
fn what_is_whole_here_is_copied_to_where_it_is_wanted() {
    let play = Play::new();
    play.file("d/a", &noise(1, 3 * MIB));
    play.file("d/b", b"b");
    let file = play.share("d");
    let here =
        |name: &str| play.store.get_here(&file.file, &play.target(name), &always, &mut Vec::new());
    assert_eq!(here("d/../d/..").unwrap().unwrap().1, file);
    assert_eq!(here("e").unwrap().unwrap().0, play.path("e"));
    assert_eq!(tree(&play.path("e")), tree(&play.path("d")));
    assert_eq!(play.store.path_of(&file.file), Some(play.path("d")), "it is given from there");
    fs::remove_file(play.path("d/a")).unwrap();
    assert!(here("f").unwrap().is_none() && !play.path("f.part").exists());
}

#[test]
fn a_copy_that_a_crash_has_cut_off_at_any_point_is_finished_under_its_own_name() {
    let play = Play::new();
    play.file("d/a", &noise(1, 2 * MIB));
    let file = play.share("d").file;
    for (number, written) in [None, Some(0), Some(100)].into_iter().enumerate() {
        let part = format!("out{number}/d~{}.part", file.short());
        fs::create_dir_all(play.path(&part)).unwrap();
        if let Some(bytes) = written {
            play.file(&format!("{part}/a"), &noise(1, 2 * MIB)[..bytes]);
        }
        let out = play.path(&format!("out{number}"));
        let target =
            DownloadTarget { path: out.clone(), directory: true, force: false, rename: true };
        let copied = play.store.get_here(&file, &target, &always, &mut Vec::new());
        assert_eq!(copied.unwrap().unwrap().0, out.join("d"));
        assert_eq!(tree(&out.join("d")), tree(&play.path("d")));
        assert_eq!(fs::read_dir(&out).unwrap().count(), 1);
    }
}

#[test]
fn a_file_that_is_copied_while_its_namesake_is_gets_a_number() {
    let play = Play::new();
    let [first, second] = [1, 2].map(|seed| {
        play.file(&format!("{seed}/x"), &noise(seed, 1_000));
        play.share(&format!("{seed}/x")).file
    });
    let path = play.path("out");
    let target = DownloadTarget { path, directory: true, force: false, rename: true };
    let meanwhile = |_, _| play.store.get_here(&second, &target, &always, &mut Vec::new()).is_ok();
    play.store.get_here(&first, &target, &meanwhile, &mut Vec::new()).unwrap();
    assert_eq!(fs::read(play.path("out/x")).unwrap(), noise(1, 1_000));
    assert_eq!(fs::read(play.path("out/x (2)")).unwrap(), noise(2, 1_000));
}

#[test]
fn a_part_that_was_restored_from_a_backup_is_used() {
    let play = Play::new();
    play.file("x", &noise(1, 4 * MIB));
    let file = play.share("x");
    let (other, download) = play.download(&file, "y");
    fetch(&play.store, &file, &download, 0..3);
    download.stop().unwrap();
    let part = play.path("y.part");
    std::thread::park_timeout(std::time::Duration::from_millis(20));
    fs::copy(&part, play.path("backup")).unwrap();
    fs::rename(play.path("backup"), &part).unwrap();
    let again = other.resume(&file.file, &always).unwrap().download;
    assert_eq!(complete(&play.store, &file, &again), 1);
    again.finish().unwrap();
}
