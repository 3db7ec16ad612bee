//! An ignored file stays here when a rename takes it out of the reach of its rule.

use std::fs::{self, File};
use std::io::Write;

use serde_json::json;

use crate::folders::machine::{Machine, names, running, share, sharing, sync};

fn with_rules(rules: &str) -> [Machine; 2] {
    let [desk, nas] = running(["desk", "nas"]);
    desk.write(".kithignore", rules);
    desk.write("site/index.html", "public");
    share(&[&desk, &nas]);
    [desk, nas]
}

#[test]
#[ignore = "full: slow"]
fn a_rule_that_names_a_directory_covers_even_a_file_that_kith_has_never_seen_after_a_rename() {
    let [mut desk, nas] = with_rules("/site/conf/key\n");
    desk.stop();
    desk.write("site/conf/key", "hush");
    desk.write("site/conf/plain", "public");
    desk.sh("mv notes/site notes/site-old");
    desk.start();
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), [".kithignore", "site-old/conf/plain", "site-old/index.html"]);
    assert_eq!(desk.status()["withheld"], json!(["site-old/conf/key"]));

    desk.folder(&["include", "notes/site-old/conf/key"]);
    nas.until_has("site-old/conf/key", "hush");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_is_still_ignored_after_a_rename_is_synced_once_its_rule_is_edited() {
    let [desk, nas] = with_rules("*.o\n");
    desk.write("site/.kithignore", ".env\n");
    for path in ["site/.env", "site/main.o"] {
        desk.write(path, "hush");
    }
    sync(&[&desk, &nas]);
    desk.sh("mv notes/site notes/app");
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), [".kithignore", "app/.kithignore", "app/index.html"]);
    assert_eq!(desk.status()["withheld"], json!([]));

    desk.write(".kithignore", "# none\n");
    nas.until_has("app/main.o", "hush");
    assert_eq!(nas.read("app/.env"), None);
}

#[test]
#[ignore = "full: slow"]
fn the_backup_that_an_editor_leaves_of_an_ignored_file_stays_here() {
    let [desk, nas] = with_rules(".env\n");
    desk.write(".env", "hush");
    sync(&[&desk, &nas]);
    desk.sh("cd notes; mv .env .env~; echo hush > .env; cp .env '#.env#'; sed -i.bak s/h/H/ .env");
    desk.write("site/index.html~", "public");
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), [".kithignore", "site/index.html", "site/index.html~"]);
    assert_eq!(desk.status()["withheld"], json!([]));
}

#[test]
#[ignore = "full: slow"]
#[cfg(target_os = "linux")]
fn a_file_that_is_replaced_and_at_once_renamed_twice_stays_here() {
    let [desk, nas] = with_rules(".env\n");
    desk.write(".env", "hush");
    sync(&[&desk, &nas]);
    desk.write_atomically(".env", "hush again");
    for (from, to) in [(".env", "settings"), ("settings", "site/production")] {
        fs::rename(desk.path(from), desk.path(to)).expect("renamed");
    }
    sync(&[&desk, &nas]);
    assert_eq!(names(&nas.files()), [".kithignore", "site/index.html"]);
}

#[test]
#[ignore = "full: slow"]
fn a_synced_file_that_comes_back_from_its_ignored_backup_is_synced_again() {
    let [desk, nas] = with_rules("*.bak\n");
    for (away, back) in [
        ("sed -i.bak s/public/wrong/ site/index.html", "mv site/index.html.bak site/index.html"),
        ("mv site site.bak", "mv site.bak site"),
    ] {
        for script in [away, back] {
            desk.sh(&format!("cd notes; {script}"));
            sync(&[&desk, &nas]);
        }
        assert_eq!(nas.read("site/index.html").as_deref(), Some("public"), "{back}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_download_or_a_save_under_an_ignored_name_is_synced_once_it_is_finished() {
    let [desk, nas] = with_rules("*.part\n.goutputstream-*\n");
    desk.write("film.mkv.part", "film");
    let mut draft = File::create(desk.path(".goutputstream-X1")).expect("created");
    draft.write_all(b"saved").expect("written");
    sync(&[&desk, &nas]);
    fs::rename(desk.path(".goutputstream-X1"), desk.path("site/index.html")).expect("renamed");
    drop(draft);
    desk.sh("cd notes; mv film.mkv.part film.mkv");
    nas.until_has("film.mkv", "film");
    nas.until_has("site/index.html", "saved");
}

#[test]
#[ignore = "full: slow"]
fn the_marks_of_deleted_build_output_are_dropped_and_the_others_stay() {
    let [desk, nas] = with_rules("*.o\n");
    for n in 0..300 {
        desk.write(&format!("site/{n}.o"), "hush");
    }
    desk.write("kept.o", "hush");
    sync(&[&desk, &nas]);
    let record = || desk.path(".kith/private").metadata().map_or(u64::MAX, |meta| meta.len());
    assert!(record() > 3_000);
    desk.sh("rm notes/site/*.o");
    crate::common::wait_until("the record has shrunk", || {
        // Only growth makes a sweep due.
        desk.sh("cd notes; for n in $(seq 100); do echo > $$-$n.o; done");
        desk.folder(&["rescan", "notes"]);
        desk.sh("cd notes; rm [0-9]*.o");
        desk.folder(&["rescan", "notes"]);
        !String::from_utf8_lossy(&fs::read(desk.path(".kith/private")).unwrap_or_default())
            .contains("site/7.o")
    });
    desk.sh("mv notes/kept.o notes/kept");
    sync(&[&desk, &nas]);
    assert_eq!(nas.read("kept"), None);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_is_taken_out_of_an_ignored_or_excluded_directory_stays_private() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write(".kithignore", "keys/\n");
    for path in ["keys/ssh/id", "keys/other", "build/app"] {
        desk.write(path, path);
    }
    desk.sh("echo build/ >>notes/.kithignore; mkdir notes/diary");
    share(&[&desk, &lap]);
    desk.folder(&["exclude", "notes/diary"]);
    desk.write("diary/monday", "dear diary");
    desk.folder(&["rescan", "notes"]);
    desk.sh("cd notes; mv keys/ssh/id diary/monday build/app .; mv keys old-keys");
    sync(&[&desk, &lap]);
    assert_eq!(desk.status()["withheld"], serde_json::json!(["id", "monday", "old-keys"]));
    assert_eq!(names(&lap.files()), [".kithignore", "app"]);
    desk.folder(&["include", "notes/old-keys"]);
    lap.until_has("old-keys/other", "keys/other");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_comes_back_from_the_history_is_synced_although_a_rule_matches_that() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write(".kithignore", ".*\n!.kithignore\n");
    desk.write("letter", "text");
    share(&[&desk, &lap]);
    desk.sh("mv notes/letter .");
    sync(&[&desk, &lap]);
    lap.folder(&["rescan", "notes"]);
    desk.sh("mv letter notes/back");
    sync(&[&desk, &lap]);
    lap.write("back", "edit");
    desk.until_has("back", "edit");
}

#[test]
#[ignore = "full: slow"]
fn a_private_file_that_is_put_into_an_excluded_directory_stays_here_when_that_is_included() {
    let [desk, guest] = sharing(["desk", "guest"]);
    desk.folder(&["exclude", "notes/drafts", "notes/key"]);
    desk.write("drafts/plan", "public");
    desk.write("key", "secret");
    sync(&[&desk, &guest]);
    desk.sh("cd notes; mv key drafts; mv drafts outlines");
    sync(&[&desk, &guest]);
    desk.folder(&["include", "notes/outlines"]);
    sync(&[&desk, &guest]);
    assert_eq!(names(&guest.files()), ["outlines/plan"]);
}
