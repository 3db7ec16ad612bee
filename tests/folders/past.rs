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
    let body = json!({ "paths": paths, "at_ms": at_ms });
    let route = "POST /api/v1/folders/restore-all";
    let answer = control::request(&machine.at("state"), route, Some(&body));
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
