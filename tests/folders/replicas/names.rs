//! Every name that the disk accepts is synced and backed up.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::symlink;

use super::{directory, replicated, try_recover, visit};
use crate::folders::machine::{Machine, running, share, sync};

const FLAG: &str = "Scotland \u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}";

/// Each name is used for a directory, the file in it, and the target of a link.
fn add_awkward_names(machine: &Machine) {
    let names: [&[u8]; 9] = [
        FLAG.as_bytes(),
        b"two\nlines",
        b"return\r",
        "return\u{f00d}".as_bytes(),
        b"\x1b[2J\x7f",
        "\u{202e}gpj.exe".as_bytes(),
        "with \u{2068}a friend\u{2069}".as_bytes(),
        b"caf\xe9",
        &[0xe9; 255],
    ];
    for name in names.map(OsStr::from_bytes) {
        let directory = machine.path("").join(name);
        fs::create_dir(&directory).unwrap();
        fs::write(directory.join(name), name.as_bytes()).unwrap();
        symlink(name, directory.join("link")).unwrap();
    }
    machine.write(&format!("{}file", "d/".repeat(255)), "deep");
    machine.write(&format!("{}file", format!("{}/", "l".repeat(250)).repeat(14)), "long");
}

/// Compares the bytes of names, targets and contents.
#[track_caller]
fn assert_same(machine: &Machine, other: &std::path::Path) {
    machine.sh(&format!("diff -r --no-dereference -x '.kith*' notes '{}'", other.display()));
}

#[test]
#[ignore = "full: slow"]
fn every_name_is_synced_shown_safely_backed_up_and_recovered() {
    let [desk, server, lap] = replicated(["desk", "server", "lap"], &[]);
    desk.folder(&["share", "notes", "--with", &lap.id]);
    lap.join(&desk, &[]);
    add_awkward_names(&desk);
    sync(&[&desk, &lap]);
    assert_same(&desk, &lap.path(""));
    let shown = lap.folder(&["ls", "notes"]) + &lap.folder(&["log", "notes"]);
    assert!(shown.contains("gpj.exe") && !shown.contains(['\x1b', '\r', '\u{202e}']), "{shown:?}");
    visit(&desk, &server);
    let done = try_recover(&desk, &directory(&server), &[]);
    assert_eq!(done.code, Some(0), "{done:?}");
    assert_same(&desk, &desk.at("recovered"));
}

#[test]
#[ignore = "full: slow"]
fn such_names_are_renamed_deleted_and_restored_like_any_other() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write("trip/photo", "a loch");
    add_awkward_names(&desk);
    share(&[&desk, &lap]);
    fs::rename(desk.path("trip"), desk.path(&format!("{FLAG} trip"))).unwrap();
    desk.sh("cd notes; mv d e; rm -r two* l*");
    sync(&[&desk, &lap]);
    assert_same(&desk, &lap.path(""));
    lap.folder(&["restore", "notes/two\nlines/two\nlines"]);
    desk.until_has("two\nlines/two\nlines", "two\nlines");
}

#[test]
#[ignore = "full: slow"]
fn a_directory_with_only_ignored_files_is_backed_up() {
    let [desk, server] = replicated(["desk", "server"], &[]);
    desk.write(".kithignore", "*.log\n");
    for path in ["logs/today.log", "emptied/today.log", "emptied/text"] {
        desk.write(path, "text");
    }
    visit(&desk, &server);
    desk.sh("rm notes/emptied/text");
    visit(&desk, &server);
    assert_eq!(try_recover(&desk, &directory(&server), &[]).code, Some(0));
    desk.sh("rmdir recovered/logs recovered/emptied");
}

#[test]
#[ignore = "full: slow"]
fn ignored_files_do_not_bring_back_a_directory_that_another_device_has_deleted() {
    let [desk, mut lap] = running(["desk", "lap"]);
    desk.write(".kithignore", "*.log\n");
    desk.write("logs/today.log", "text");
    desk.write("project/text", "text");
    share(&[&desk, &lap]);
    lap.sh("cd notes; echo mine >logs/mine.log; echo mine >project/mine.log");
    desk.sh("cd notes; rm -r logs project");
    sync(&[&desk, &lap]);
    lap.stop();
    lap.start();
    sync(&[&lap, &desk]);
    assert_eq!(desk.sh("ls notes"), "");
    assert_eq!(lap.sh("cat notes/*/*"), "mine\nmine\n");
}
