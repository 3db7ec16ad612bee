//! A directory is listed as it was, and a restore brings back what is listed.

use std::fs;

use kith_store::unix_ms;
use serde_json::{Value, json};

use crate::common::{control, wait_until};
use crate::folders::browsing::on_demand;
use crate::folders::machine::{Machine, column, running, sharing, sync, texts};

/// The entries of a directory. `query` begins with `&` unless it is empty.
fn past(machine: &Machine, dir: &str, query: &str) -> Value {
    let route = format!("/api/v1/folders/past?path={}{query}", machine.path(dir).display());
    control::get(&machine.at("state"), &route).unwrap().read_json().unwrap()
}

fn names(listing: &Value) -> Vec<String> {
    column(&listing["entries"], "relative")
}

fn restore_all(machine: &Machine, paths: &[&str], at_ms: Option<u64>) -> Value {
    let paths = Vec::from_iter(paths.iter().map(|path| machine.path(path)));
    restore(machine, &json!({ "path": paths[0], "more_paths": paths[1..], "at_ms": at_ms }))
}

fn restore(machine: &Machine, ask: &Value) -> Value {
    let route = "POST /api/v1/folders/restore";
    let answer = control::request(&machine.at("state"), route, Some(ask));
    answer.unwrap().into_body().read_json().unwrap()
}

/// A time that lies between all earlier and all later changes.
fn moment() -> u64 {
    let at_ms = unix_ms() + 20;
    wait_until("that time has passed", || unix_ms() > at_ms + 20);
    at_ms
}

#[test]
#[ignore = "full: slow"]
fn a_selection_is_restored_as_it_is_listed_and_can_be_undone() {
    let [desk, nas] = sharing(["desk", "nas"]);
    for path in ["a", "b", "kept", "old/deep/c", "old/d"] {
        desk.write(path, "one");
    }
    sync(&[&desk, &nas]);
    let then = moment();
    desk.sh("cd notes; printf two >a; printf two >b; printf new >new; rm -r old");
    sync(&[&desk, &nas]);

    let listing = past(&desk, "", &format!("&at_ms={then}"));
    assert_eq!(names(&listing), ["old", "a", "b", "kept"]);
    assert_eq!((&listing["files"], &listing["doubts"]), (&json!(5), &json!([])));
    let ahead = past(&desk, "", &format!("&at_ms={}", then + 3_600_000));
    assert_eq!(names(&ahead), ["a", "b", "kept", "new"]);
    assert_eq!(names(&past(&desk, "", "")), ["old"]);
    assert_eq!(names(&past(&desk, "old", "")), ["old/deep", "old/d"]);
    assert_eq!(names(&past(&desk, "", "&search=c")), ["old/deep/c"]);

    let done = restore_all(&desk, &["a", "never", "old"], Some(then));
    assert_eq!((&done["restored"], &done["failed"]), (&json!(3), &json!(1)), "{done}");
    let read = |path| desk.read(path).unwrap();
    assert_eq!(["a", "b", "old/deep/c", "old/d"].map(read), ["one", "two", "one", "one"]);
    assert!(names(&past(&desk, "", "")).is_empty());
    restore_all(&desk, &["a"], done["undo_ms"].as_u64());
    assert_eq!(read("a"), "two");
}

#[test]
#[ignore = "full: slow"]
fn the_past_comes_from_a_backup_and_an_absent_disk_is_named() {
    let [desk] = running(["desk"]);
    desk.write("thesis", "draft");
    desk.node().tell(&["backup", "notes", "./usb"]);
    desk.folder(&["wait", "notes", "--allow-only-here"]);
    let then = moment();
    fs::remove_file(desk.path("thesis")).unwrap();
    desk.folder(&["wait", "notes", "--allow-only-here"]);
    assert_eq!(names(&past(&desk, "", &format!("&at_ms={then}"))), ["thesis"]);

    fs::rename(desk.at("usb"), desk.at("unplugged")).unwrap();
    let listing = past(&desk, "", "");
    assert!(names(&listing).is_empty(), "{listing}");
    assert!(listing["doubts"].to_string().contains("could not query"), "{listing}");
    fs::rename(desk.at("unplugged"), desk.at("usb")).unwrap();
    wait_until("the disk is noticed", || names(&past(&desk, "", "")) == ["thesis"]);
    restore_all(&desk, &["thesis"], None);
    assert_eq!(texts(&desk.files()), ["draft"]);
}

#[test]
#[ignore = "full: slow"]
fn a_device_without_the_files_lists_their_past() {
    let [desk, nas, lap] =
        on_demand(["desk", "nas", "lap"], &[("a", b"1"), ("b", b"1"), ("c", b"1")]);
    sync(&[&desk, &nas]);
    let then = moment();
    desk.sh("cd notes; printf 22 >a; rm b");
    desk.wait_for(&[&nas]);
    let listing = past(&lap, "", &format!("&at_ms={then}"));
    assert_eq!(names(&listing), ["a", "b", "c"]);
    assert_eq!(listing["bytes"], 3);
    assert_eq!(names(&past(&lap, "", "")), ["b"]);
}

#[test]
#[ignore = "full: slow"]
fn the_restore_of_a_renamed_directory_says_so() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.write("old/thesis", "one");
    sync(&[&desk, &nas]);
    fs::rename(desk.path("old"), desk.path("new")).unwrap();
    sync(&[&desk, &nas]);
    let refused = desk.try_folder(&["restore", "notes/old"]).stderr;
    assert!(refused.contains("moved or renamed"), "{refused}");
}

#[test]
#[ignore = "full: slow"]
fn the_matches_of_a_pattern_are_one_restore_with_one_undo() {
    let [desk, nas] = sharing(["desk", "nas"]);
    // The pattern also matches the directory, which alone would get only its deleted files back.
    let paths = ["a.txt", "b.txt/b.txt", "c.md"];
    paths.iter().for_each(|path| desk.write(path, "one"));
    sync(&[&desk, &nas]);
    paths.iter().for_each(|path| nas.write(path, "two"));
    sync(&[&nas, &desk]);
    let told = desk.folder(&["restore", "notes/**/*.txt"]);
    assert_eq!(paths.map(|path| desk.read(path).unwrap()), ["one", "one", "two"]);
    let (_, undo) = told.split_once("replaced 2 existing files; to undo that: ").expect(&told);
    assert!(undo.contains("/*.txt'"), "{undo}");
    let at = undo.split_whitespace().last().unwrap();
    desk.folder(&["restore", "notes/**/*.txt", "--at", at]);
    assert_eq!(texts(&desk.files()), ["two"; 3]);
}

#[test]
#[ignore = "full: slow"]
fn a_selected_path_that_is_not_kept_here_fails_once_and_stops_no_other() {
    let [desk, lap] = on_demand(["desk", "lap"], &[("far", b"1"), ("near/a", b"1"), ("z", b"1")]);
    lap.folder(&["include", "notes/near"]);
    sync(&[&desk, &lap]);
    desk.sh("cd notes; rm far near/a");
    sync(&[&desk, &lap]);
    let done = restore_all(&lap, &["far", "near/a"], None);
    assert_eq!((&done["restored"], &done["failed"]), (&json!(1), &json!(1)), "{done}");
    assert_eq!(column(&done["failures"], "path"), ["far"]);
    assert_eq!((lap.read("near/a").as_deref(), lap.read("far")), (Some("1"), None));
}

#[test]
#[ignore = "full: slow"]
fn a_freed_file_stays_in_the_past_that_only_this_device_has_seen() {
    let [desk, nas] = sharing(["desk", "nas"]);
    nas.folder(&["pause", "notes"]);
    let before = moment();
    for path in ["kept", "solo"] {
        desk.write(path, path);
    }
    wait_until("the scan", || desk.status()["files"] == 2);
    let at_ms = moment();
    let then = format!("&at_ms={at_ms}");
    nas.folder(&["resume", "notes"]);
    sync(&[&desk, &nas]);
    let has_the_past = || {
        for machine in [&desk, &nas] {
            assert_eq!(names(&past(machine, "", &then)), ["kept", "solo"]);
            assert!(names(&past(machine, "", &format!("&at_ms={before}"))).is_empty());
            assert!(names(&past(machine, "", "")).is_empty(), "nothing is deleted");
        }
    };
    desk.folder(&["free", "notes/solo"]);
    has_the_past();
    let while_freed = format!("&at_ms={}", moment());
    desk.folder(&["include", "notes/solo"]);
    sync(&[&desk, &nas]);
    has_the_past();
    assert_eq!(names(&past(&desk, "", &while_freed)), ["kept", "solo"]);

    desk.folder(&["free", "notes/solo"]);
    nas.write("solo", "two");
    sync(&[&nas, &desk]);
    desk.folder(&["include", "notes/solo"]);
    sync(&[&desk, &nas]);
    // The only copy was overwritten, which the restore must not pass over in silence.
    let done = restore_all(&desk, &["kept", "solo"], Some(at_ms));
    assert_eq!((&done["unchanged"], &done["failed"]), (&json!(1), &json!(1)), "{done}");
}

#[test]
#[ignore = "full: slow"]
fn the_time_of_a_conflict_shows_both_sides_after_its_resolution() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let paths = ["a", "b"];
    paths.iter().for_each(|path| desk.write(path, "base"));
    sync(&[&desk, &nas]);
    nas.folder(&["pause", "notes"]);
    for path in paths {
        desk.write(path, "on the desk");
        nas.write(path, "on the nas");
    }
    nas.folder(&["resume", "notes"]);
    sync(&[&desk, &nas]);
    let then = format!("&at_ms={}", moment());
    let listing = past(&desk, "", &then);
    assert_eq!(listing["files"], 4);
    desk.folder(&["resolve", "notes/a", "--keep", "copy"]);
    desk.folder(&["resolve", "notes/b", "--keep", "current"]);
    sync(&[&desk, &nas]);
    assert_eq!(past(&desk, "", &then), listing);
}

#[test]
#[ignore = "full: slow"]
fn an_undo_leaves_later_edits_of_the_files_that_the_restore_did_not_replace() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let paths = ["deleted", "dir/same", "replaced"];
    paths.iter().for_each(|path| desk.write(path, "one"));
    sync(&[&desk, &nas]);
    let then = moment();
    desk.sh("cd notes; rm deleted; printf two >replaced");
    sync(&[&desk, &nas]);
    let done = restore_all(&desk, &["deleted", "dir", "replaced"], Some(then));
    sync(&[&desk, &nas]);
    nas.write("dir/same", "later");
    sync(&[&nas, &desk]);
    let more_paths = [desk.path("dir"), desk.path("replaced")];
    let ask = json!({ "path": desk.path("deleted"), "more_paths": more_paths, "undo_ms": done["undo_ms"] });
    let undone = restore(&desk, &ask);
    assert_eq!((&undone["restored"], &undone["failed"]), (&json!(1), &json!(0)), "{undone}");
    assert_eq!(paths.map(|path| desk.read(path).unwrap()), ["one", "later", "two"]);
}
