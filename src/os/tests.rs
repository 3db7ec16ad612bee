//! What the file API promises on every system. CI runs these tests on Linux, and for Windows under Wine.

use std::fs::{self, TryLockError};
use std::io::ErrorKind;
use std::path::Path;

use tempfile::TempDir;

use crate::space::Space;
use crate::{
    CAPABILITIES, Dir, Faults, File, Meta, Open, canonical, is_gone, lock, name, private, rename,
};

fn fresh() -> (TempDir, Dir) {
    let home = tempfile::tempdir().unwrap();
    let dir = Dir::open(home.path(), &Faults::default()).unwrap();
    (home, dir)
}

fn write(dir: &Dir, name: &str, text: &str) {
    dir.create_file(name.as_bytes()).unwrap().write_at(text.as_bytes(), 0).unwrap();
}

fn read(dir: &Dir, name: &str) -> String {
    String::from_utf8(dir.open_file(name.as_bytes()).unwrap().read_at_most(100).unwrap()).unwrap()
}

#[test]
fn a_listing_has_every_name_once() {
    let (_home, dir) = fresh();
    assert!(dir.is_empty().unwrap());
    let names = Vec::from_iter((0..700).map(|number| format!("größe {number:03}").into_bytes()));
    for name in &names {
        dir.create_file(name).unwrap();
    }
    for _ in 0..2 {
        let mut listed = dir.list().unwrap();
        listed.sort();
        assert_eq!(listed, names);
    }
    assert!(!dir.is_empty().unwrap());
}

#[test]
fn a_rename_keeps_the_file_and_never_replaces_another() {
    let (home, dir) = fresh();
    let sub = dir.child_or_new(b"sub", false).unwrap();
    write(&dir, "a", "one");
    write(&sub, "b", "two");
    let before = dir.stat(b"a").unwrap();
    let _reader = dir.open_file(b"a").unwrap();
    assert_eq!(dir.rename(b"a", &sub, b"b").unwrap_err().kind(), ErrorKind::AlreadyExists);
    let taken =
        rename::without_replacing(&home.path().join("a"), &home.path().join("sub").join("b"));
    assert_eq!(taken.unwrap_err().kind(), ErrorKind::AlreadyExists);
    dir.rename(b"a", &sub, b"c").unwrap();
    assert_eq!((read(&sub, "b"), read(&sub, "c")), ("two".into(), "one".into()));
    assert_eq!(sub.stat(b"c").unwrap().id(), before.id());
    assert_ne!(sub.stat(b"b").unwrap().id(), before.id());
    assert!(is_gone(&dir.stat(b"a").unwrap_err()));
    dir.sync().unwrap();
}

#[test]
fn a_directory_replaces_only_an_empty_one() {
    let (home, dir) = fresh();
    let at = |name: &str| home.path().join(name);
    for name in ["from", "empty", "full"] {
        fs::create_dir(at(name)).unwrap();
    }
    fs::write(at("full").join("x"), "").unwrap();
    write(&dir, "file", "kept");
    assert!(rename::replace(&at("from"), &at("full")).is_err());
    assert!(rename::replace(&at("from"), &at("file")).is_err());
    assert_eq!(read(&dir, "file"), "kept");
    rename::replace(&at("from"), &at("empty")).unwrap();
    assert!(!dir.remove_dir(b"full").unwrap() && dir.remove_dir(b"empty").unwrap());
    assert!(is_gone(&dir.child(b"file").unwrap_err()));
    assert!(dir.open_file(b"full").is_err() && dir.remove_file(b"full").is_err());
}

#[test]
fn dates_are_kept_to_the_resolution_of_the_system() {
    let (_home, dir) = fresh();
    write(&dir, "a", "one");
    for date in [1_234_567_890_123_456_789, 4_000_000_000_000_000_001] {
        assert!(dir.set_modified(b"a", date).unwrap());
        assert!(dir.stat(b"a").unwrap().modified_ns().abs_diff(date) < CAPABILITIES.time_step_ns);
    }
    dir.open_file(b"a").unwrap().set_modified(1_000_000_000).unwrap();
    assert_eq!(dir.stat(b"a").unwrap().modified, (1, 0));
}

#[test]
fn offsets_beyond_4_gib_work_and_a_reader_can_sync() {
    let (home, dir) = fresh();
    let far = 5 << 30;
    let file = File::open(&home.path().join("big"), Open::MakeNew).unwrap();
    file.set_len(far + 3).unwrap();
    file.write_at(b"end", far).unwrap();
    let reader = dir.open_file(b"big").unwrap();
    reader.sync().unwrap();
    let mut buffer = [1; 4];
    reader.read_at(&mut buffer, far - 1).unwrap();
    assert_eq!(&buffer, b"\0end");
    assert_eq!(reader.read_at(&mut buffer, far).unwrap_err().kind(), ErrorKind::UnexpectedEof);
    assert_eq!(reader.meta().unwrap().bytes, far + 3);
}

#[test]
fn a_read_only_file_can_be_moved_and_removed() {
    let (_home, dir) = fresh();
    write(&dir, "a", "one");
    dir.open_file(b"a").unwrap().set_mode(0o400).unwrap();
    assert_eq!(dir.stat(b"a").unwrap().mode, 0o400);
    dir.rename(b"a", &dir, b"b").unwrap();
    dir.remove_file(b"b").unwrap();
    assert!(dir.is_empty().unwrap());
}

#[test]
fn a_path_may_be_longer_than_260_characters() {
    let (home, mut dir) = fresh();
    let name = "n".repeat(100);
    for _ in 0..4 {
        dir = dir.child_or_new(name.as_bytes(), false).unwrap();
    }
    write(&dir, "a", "deep");
    let path = name::join(
        &canonical(home.path()).unwrap(),
        format!("{name}/{name}/{name}/{name}/a").as_bytes(),
    );
    assert_eq!(Meta::of_path(&path).unwrap().bytes, 4);
    assert!(!path.to_string_lossy().contains('?'));
}

#[test]
fn no_name_leads_out_of_its_directory() {
    let (home, top) = fresh();
    let dir = top.child_or_new(b"inner", false).unwrap();
    let inner = home.path().join("inner");
    for name in
        ["", ".", "..", "../x", "..\\x", "C:x", "C:\\x", "\\x", "/x", "a:b", "NUL", "end.", ".. "]
    {
        let made = dir.create_file(name.as_bytes());
        assert_eq!(made.is_ok(), name::check(name.as_bytes()).is_ok(), "{name}");
        assert_eq!(made.is_ok(), dir.list().unwrap().contains(&name.into()), "{name}");
        assert_eq!(made.is_ok(), dir.stat(name.as_bytes()).is_ok(), "{name}");
        let joined = name::join(&inner, name.as_bytes());
        let below = joined.strip_prefix(&inner).expect(name);
        assert!(
            below.components().all(|part| matches!(part, std::path::Component::Normal(_))),
            "{name}"
        );
    }
    assert_eq!(top.list().unwrap(), [b"inner"]);
    assert_eq!(*name::of_relative(&Path::new("a").join("b")), *b"a/b");
}

#[test]
fn private_files_are_not_exposed() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path().join("a").join("b");
    private::create_dir_all(&dir).unwrap();
    private::create_dir_all(&dir).unwrap();
    let key = private::create_new(&dir.join("key")).unwrap();
    private::append(&dir.join("log")).unwrap();
    assert_eq!(private::exposed_mode(&key).unwrap(), None);
    assert_eq!(private::create_new(&dir.join("key")).unwrap_err().kind(), ErrorKind::AlreadyExists);
    for path in [dir.join("log"), dir.join("key"), dir.clone(), home.path().join("a")] {
        assert!(!private::is_exposed(&path).unwrap(), "{}", path.display());
        assert!(crate::ownership::is_mine(&path) && crate::is_writable(&path));
    }
    crate::ownership::check_protected(&dir.join("key"), 2).unwrap();
    let open = home.path().join("open");
    File::from(fs::File::create(&open).unwrap()).set_mode(0o644).unwrap();
    private::protect(&open).unwrap();
    assert!(!private::is_exposed(&open).unwrap());
}

#[test]
fn a_moved_file_gets_the_access_of_its_destination() {
    let (home, dir) = fresh();
    let private = dir.child_or_new(b"private", true).unwrap();
    let file = dir.open_as(b"a", Open::MakeNew).unwrap();
    assert!(file.take_group(&private.access_for_new().unwrap()).unwrap());
    dir.open_file(b"a").unwrap().set_access(&private.access_for_new().unwrap(), false).unwrap();
    assert!(!private::is_exposed(&home.path().join("a")).unwrap());
}

#[test]
fn a_locked_file_can_be_read_but_not_locked_again() {
    let home = tempfile::tempdir().unwrap();
    let path = home.path().join("lock");
    let holder = private::open_or_create(&path).unwrap();
    lock::try_lock(&holder).unwrap();
    let holder = File::from(holder);
    holder.write_at(b"17", 0).unwrap();
    assert_eq!(fs::read_to_string(&path).unwrap(), "17");
    let other = private::open_or_create(&path).unwrap();
    assert!(matches!(lock::try_lock(&other), Err(TryLockError::WouldBlock)));
    assert!(matches!(other.try_lock_shared(), Err(TryLockError::WouldBlock)));
}

#[test]
fn a_disk_reports_its_space_and_kind() {
    let (home, dir) = fresh();
    let space = dir.space().unwrap();
    assert!(space.size > Some(space.free) && !space.read_only, "{space:?}");
    assert_eq!(Space::at(home.path()).unwrap().size, space.size);
    assert_ne!(dir.file_system().unwrap(), crate::FileSystem::Remote);
}

#[cfg(windows)]
#[test]
fn a_file_that_another_program_uses_is_reported_as_locked() {
    use std::os::windows::fs::OpenOptionsExt;

    let (home, dir) = fresh();
    write(&dir, "a", "one");
    let path = home.path().join("a");
    let exclusive = fs::File::options().read(true).share_mode(0).open(&path).unwrap();
    assert_eq!(dir.stat(b"a").unwrap().bytes, 3);
    for error in
        [dir.open_file(b"a").map(drop), dir.check_unlocked(b"a"), dir.rename(b"a", &dir, b"b")]
    {
        assert_eq!(error.unwrap_err().kind(), ErrorKind::ResourceBusy);
    }
    drop(exclusive);
    // This one would allow the rename, and then write to the old version.
    let writer = fs::File::options().append(true).open(&path).unwrap();
    assert_eq!(dir.check_unlocked(b"a").unwrap_err().kind(), ErrorKind::ResourceBusy);
    drop(writer);
    let _reader = dir.open_file(b"a").unwrap();
    dir.check_unlocked(b"a").unwrap();
}
