//! The `folder` commands, as a user runs them.

use std::fs;
use std::thread::sleep;
use std::time::{Duration, SystemTime};

use crate::common::text;
use crate::folders::machine::{
    Machine, TIMED_OUT, column, converge, disk_use, files_in, list, names, row_of, running, share,
    sharing, sync, texts,
};

/// A time in Unix milliseconds, as `--at` takes it.
pub fn time(unix_ms: u64) -> String {
    format!("@{}.{:03}", unix_ms / 1000, unix_ms % 1000)
}

/// A time after everything so far and before everything that follows.
fn now() -> String {
    // The daemon's clock may differ from the wall clock by a few milliseconds.
    let margin = Duration::from_millis(100);
    sleep(margin);
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("after 1970");
    sleep(margin);
    time(now.as_millis() as u64)
}

/// Saves a file once for each text, and waits each time until the other machine has it.
fn save_each(machine: &Machine, other: &Machine, path: &str, texts: &[&str]) {
    for text in texts {
        machine.write(path, text);
        machine.wait_for(&[other]);
    }
}

#[test]
#[ignore = "full: slow"]
fn one_command_restores_a_source_tree_on_the_machine_that_overwrote_and_deleted_it() {
    let [desk, nas, lap] = running(["desk", "nas", "lap"]);
    desk.sh(&format!("cp -a '{}/src' notes", env!("CARGO_MANIFEST_DIR")));
    let original = crate::folders::contents(&desk.path(""));
    share(&[&desk, &nas, &lap]);
    let files = converge(&[&desk, &nas, &lap]);
    assert!(files.len() > 300);
    let before = now();

    files.keys().for_each(|path| desk.write(path, format!("garbage in {path}")));
    desk.wait_for(&[&nas, &lap]);
    assert_eq!(lap.read("lib.rs").as_deref(), Some("garbage in lib.rs"));
    desk.sh("rm -r notes/*");
    assert!(converge(&[&desk, &nas, &lap]).is_empty());

    desk.folder(&["restore", "notes", "--at", &before]);
    assert_eq!(desk.files(), files);
    assert_eq!(converge(&[&desk, &nas, &lap]), files);
    for machine in [&desk, &nas, &lap] {
        assert_eq!(crate::folders::contents(&machine.path("")), original, "dates and modes");
    }
}

#[test]
#[ignore = "full: slow"]
fn versions_lists_what_other_members_keep_and_restore_takes_any_of_them() {
    let [desk, nas] = sharing(["desk", "nas"]);
    save_each(&desk, &nas, "essay", &["good", "worse", "the worst"]);
    let versions = &desk.folder_json(&["versions", "notes/essay"])["versions"];
    let sizes: Vec<String> =
        list(versions).iter().map(|one| format!("{} {}", one["number"], one["bytes"])).collect();
    assert_eq!(sizes, ["0 9", "1 5", "2 4"]);
    assert_eq!(column(versions, "by"), ["desk"; 3]);
    assert_eq!(column(&versions[2]["holders"], "label"), ["nas"]);

    desk.folder(&["restore", "notes/essay", "--version", "2"]);
    assert_eq!(converge(&[&desk, &nas])["essay"], "good");
    desk.folder(&["restore", "notes/essay"]);
    assert_eq!(converge(&[&desk, &nas])["essay"], "the worst");
}

#[test]
#[ignore = "full: slow"]
fn restoring_a_directory_brings_back_its_deleted_files_and_touches_no_other() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.fill("album", 3);
    desk.fill("album/raw", 2);
    desk.fill("other", 1);
    desk.wait_for(&[&nas]);
    desk.sh("cd notes; echo edited >album/0; echo new >album/new; rm other/0");
    let files = converge(&[&desk, &nas]);
    for restorer in [&desk, &nas] {
        desk.sh("rm notes/album/1; mv notes/album/raw .; rm -r raw");
        desk.wait_for(&[&nas]);
        let report = restorer.folder_json(&["restore", "notes/album"]);
        let mut restored = column(&report["files"], "path");
        restored.sort();
        assert_eq!(restored, ["album/1", "album/raw/0", "album/raw/1"], "{}", restorer.label);
        assert_eq!(converge(&[&desk, &nas]), files);
    }
}

#[test]
#[ignore = "full: slow"]
fn a_restore_to_a_time_can_be_previewed_exported_and_undone() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.fill("work", 2);
    let monday = converge(&[&desk, &nas]);
    let then = now();
    desk.sh("cd notes/work; printf edited >0; rm 1; printf added >2");
    let tuesday = converge(&[&desk, &nas]);

    let plan = desk.folder_json(&["restore", "notes", "--at", &then, "--dry-run"]);
    assert_eq!(column(&plan["files"], "path"), ["work/0", "work/1"]);
    desk.sh("mkdir out");
    desk.folder(&["restore", "notes", "--at", &then, "--to", "out"]);
    assert_eq!(files_in(&desk.at("out")), monday);
    fs::write(desk.at("out").join("work/0"), "mine").expect("written");
    desk.try_folder(&["restore", "notes", "--at", &then, "--to", "out"]);
    assert_eq!(files_in(&desk.at("out"))["work/0"], "mine");
    assert_eq!(converge(&[&desk, &nas]), tuesday);

    let report = desk.folder_json(&["restore", "notes", "--at", &then]);
    assert_eq!(texts(&converge(&[&desk, &nas])), ["added", "work 0", "work 1"]);
    let undo = time(report["undo_ms"].as_u64().expect("a time"));
    desk.folder(&["restore", "notes", "--at", &undo]);
    assert_eq!(texts(&converge(&[&desk, &nas])), ["added", "edited", "work 1"]);
}

#[test]
#[ignore = "full: slow"]
fn the_trash_of_an_earlier_release_can_be_restored() {
    let [mut desk] = running(["desk"]);
    desk.add(&[]);
    desk.stop();
    let yesterday_ms =
        SystemTime::UNIX_EPOCH.elapsed().expect("after 1970").as_millis() - 86_400_000;
    desk.write(&format!(".kith/trash/{yesterday_ms}/letters/old"), "from the trash");
    desk.start();
    desk.until_state("alone");
    desk.folder(&["restore", "notes/letters/old"]);
    assert_eq!(desk.read("letters/old").as_deref(), Some("from the trash"));
}

#[test]
#[ignore = "full: slow"]
fn wait_covers_the_chosen_members_and_names_those_that_are_behind() {
    let [desk, nas, mut lap] = sharing(["desk", "nas", "lap"]);
    lap.stop();
    desk.write("report", "final");
    desk.folder(&["wait", "notes", "--for", "nas"]);
    assert_eq!(nas.read("report").as_deref(), Some("final"));
    let all = desk.try_folder(&["wait", "--timeout", "1"]);
    assert!(all.code == TIMED_OUT && all.stderr.contains("lap"), "{all:?}");

    lap.start();
    desk.folder(&["wait", "--timeout", "40s"]);
    assert_eq!(lap.read("report").as_deref(), Some("final"));
}

#[test]
#[ignore = "full: slow"]
fn a_paused_folder_exchanges_nothing_even_after_a_restart_until_it_is_resumed() {
    let [desk, mut lap] = sharing(["desk", "lap"]);
    lap.folder(&["pause", "notes"]);
    lap.crash();
    lap.start();
    desk.write("from-desk", "1");
    lap.write("from-lap", "2");
    desk.until("it is told", |status| row_of(status, &lap)["presence"] == "paused");
    assert_eq!(desk.try_wait_for(&[&lap], 1).code, TIMED_OUT);
    assert_eq!(lap.status()["state"], "paused");
    assert_eq!((desk.read("from-lap"), lap.read("from-desk")), (None, None));

    lap.folder(&["resume", "notes"]);
    assert_eq!(converge(&[&lap, &desk]).len(), 2);
}

#[test]
#[ignore = "full: slow"]
fn rescan_finds_a_change_that_caused_no_notification() {
    let [desk, nas] = sharing(["desk", "nas"]);
    save_each(&desk, &nas, "file", &["old"]);
    desk.sh("ln notes/file outside; printf newer >outside; rm outside");
    desk.folder(&["rescan", "notes"]);
    assert_eq!(desk.status()["bytes"], 5);
    nas.until_has("file", "newer");
}

#[test]
#[ignore = "full: slow"]
fn move_relocates_a_folder_or_follows_it_and_keeps_its_history() {
    let [desk, mut nas] = sharing(["desk", "nas"]);
    save_each(&desk, &nas, "file", &["one", "two"]);
    nas.folder(&["move", "notes", "second"]);
    assert!(!nas.at("notes").exists());
    save_each(&desk, &nas, "file", &["three"]);
    assert_eq!(files_in(&nas.at("second")), desk.files());

    nas.stop();
    nas.sh("cp -a second third; rm -r second");
    nas.start();
    let name = text(&nas.until_state("missing")["name"]);
    nas.folder(&["move", &name, "third"]);
    sync(&[&nas, &desk]);
    nas.folder(&["restore", "third/file", "--version", "2"]);
    desk.until_has("file", "one");
}

#[test]
#[ignore = "full: slow"]
fn with_confirm_deletes_a_mass_change_waits_for_revert_or_confirm() {
    let [desk, nas] = running(["desk", "nas"]);
    desk.fill("docs", 20);
    desk.add(&["--confirm-deletes"]);
    nas.join(&desk, &[]);
    desk.wait_for(&[&nas]);
    desk.sh("rm notes/docs/0");
    let files = converge(&[&desk, &nas]);
    assert_eq!(files.len(), 19, "a single deletion is not held");

    desk.sh("rm -r notes/docs");
    let notices = desk.until_held("mass_change")["notices"].to_string();
    assert!(!notices.contains("folder dismiss"), "{notices}");
    assert_eq!(nas.files(), files);
    desk.folder(&["revert", "notes"]);
    assert_eq!(converge(&[&desk, &nas]), files);

    desk.sh("rm notes/docs/1?");
    desk.until_held("mass_change");
    assert!(desk.folder(&["confirm", "notes", "--dry-run"]).contains("it deletes 10 paths there"));
    assert_eq!(nas.files(), files);
    assert_eq!(desk.folder_json(&["confirm", "notes"])["count"], 10);
    assert_eq!(converge(&[&desk, &nas]).len(), 9);
}

#[test]
#[ignore = "full: slow"]
fn the_log_says_who_changed_what_newest_first() {
    let [desk, nas] = sharing(["desk", "nas"]);
    save_each(&desk, &nas, "plan", &["one"]);
    save_each(&nas, &desk, "plan", &["two"]);
    save_each(&nas, &desk, "other", &["three"]);
    desk.sh("rm notes/plan");
    desk.wait_for(&[&nas]);
    for machine in [&desk, &nas] {
        let changes = &machine.folder_json(&["log", "notes/plan"])["changes"];
        assert_eq!(column(changes, "action"), ["deleted", "modified", "added"]);
        assert_eq!(column(changes, "by"), ["desk", "nas", "desk"]);
    }
    let latest = &desk.folder_json(&["log", "--limit", "2"])["changes"];
    assert_eq!(column(latest, "path"), ["plan", "other"]);
}

#[test]
#[ignore = "full: slow"]
fn an_excluded_path_is_left_alone_on_this_machine_only_until_it_is_included() {
    let [desk, nas, mut lap] = sharing(["desk", "nas", "lap"]);
    desk.fill("videos", 2);
    desk.wait_for(&[&nas, &lap]);
    lap.folder(&["exclude", "notes/videos"]);
    lap.sh("rm -r notes/videos");
    lap.crash();
    lap.start();
    desk.fill("videos", 3);
    sync(&[&lap, &desk, &nas]);
    assert_eq!((lap.files().len(), nas.files().len()), (0, 3));

    lap.folder(&["include", "notes/videos"]);
    assert_eq!(converge(&[&lap, &desk, &nas]).len(), 3);
}

#[test]
#[ignore = "full: slow"]
fn exclude_and_wait_say_when_a_file_may_have_no_other_copy() {
    let [desk, mut nas] = sharing(["desk", "nas"]);
    for dir in ["delivered", "late", "twice"] {
        desk.fill(dir, 2);
    }
    sync(&[&desk, &nas]);
    assert!(desk.folder(&["exclude", "notes/delivered"]).contains("are also on nas"));
    assert!(nas.try_wait_for(&[&desk], 30).stderr.contains("desk ignores or excludes some"));
    assert!(nas.folder(&["exclude", "notes/twice"]).contains("keep its local files"));
    nas.folder(&["include", "notes/twice"]);
    sync(&[&nas, &desk]);

    nas.stop();
    desk.write("late/new", "the only copy");
    assert!(desk.folder(&["exclude", "notes/late"]).contains("keep its local files"));
    nas.start();
    assert!(desk.try_wait_for(&[&nas], 30).stderr.contains("excluded on this device"));
}

#[test]
#[ignore = "full: slow"]
fn revert_leaves_changes_alone_that_are_not_held() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.fill("letters", 24);
    sync(&[&desk, &nas]);
    desk.sh("for file in notes/letters/*; do echo rewritten >$file; done");
    let files = desk.files();
    assert_eq!(desk.folder_json(&["revert", "notes"])["count"], 0);
    assert_eq!(converge(&[&desk, &nas]), files);
}

#[test]
#[ignore = "full: slow"]
fn an_alert_ends_when_its_mass_change_is_undone() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.fill("letters", 24);
    let files = converge(&[&desk, &nas]);
    desk.sh("rm -r notes/letters");
    sync(&[&desk, &nas]);
    let status = desk.until("an alert", |status| status["alerts"][0]["deleted"] == 24);
    let before_ms = status["alerts"][0]["before_ms"].as_i64().expect("a time");
    let before = jiff::Timestamp::from_millisecond(before_ms).expect("a time").to_string();
    desk.folder(&["restore", "notes", "--at", &before]);
    assert_eq!(converge(&[&desk, &nas]), files);
    assert_eq!(desk.status()["alerts"], serde_json::json!([]));
}

#[test]
#[ignore = "full: slow"]
fn purge_needs_consent_and_removes_only_the_named_history_of_this_machine() {
    let [desk, nas] = sharing(["desk", "nas"]);
    save_each(&desk, &nas, "leak", &["password", "redacted"]);
    save_each(&desk, &nas, "essay", &["draft", "final"]);
    let stored = || files_in(&nas.path(".kith/trash"));
    assert_ne!(nas.try_folder(&["purge", "notes"]).code, Some(0));
    let preview = nas.try_folder(&["purge", "notes/leak", "--dry-run"]);
    assert!(preview.stdout.starts_with("this deletes 1 stored version (8 B)"), "{preview:?}");
    assert!(preview.stderr.contains("nothing was changed"), "{preview:?}");
    assert_eq!(texts(&stored()), ["draft", "password"]);
    assert_eq!(nas.folder_json(&["purge", "notes/leak", "--yes"])["count"], 1);
    assert_eq!(texts(&stored()), ["draft"]);
    assert_ne!(nas.try_folder(&["restore", "notes/leak"]).code, Some(0));
    nas.folder(&["purge", "notes", "--yes"]);
    assert_eq!(disk_use(&nas.path(".kith/trash")), 0);
    assert_eq!(texts(&converge(&[&nas, &desk])), ["final", "redacted"]);
}

#[test]
#[ignore = "full: slow"]
fn bad_input_gets_an_error_that_names_it_and_changes_nothing() {
    let [desk, nas] = sharing(["desk", "nas"]);
    save_each(&desk, &nas, "dir/file", &["one", "two"]);
    desk.sh("mkdir full; echo x >full/plain");
    let file_ticket = desk.node().tell(&["share", "full/plain"]);
    let file_ticket = file_ticket.lines().last().expect("a ticket");
    let ticket = desk.folder(&["ticket", "notes"]);
    let snapshot = || {
        let folders = &desk.node().json("folders")["folders"];
        let tree = desk.sh("find . -name state -prune -o -name .kith -prune -o -print | sort");
        (tree, desk.files(), column(folders, "path"), folders[0]["excluded"].clone())
    };
    let before = snapshot();
    let cases: [(&[&str], &str); 20] = [
        (&["add", "ntoes"], "ntoes"),
        (&["add", "full/plain"], "plain"),
        (&["add", "notes/dir"], "notes"),
        (&["join", file_ticket, "new"], "ticket"),
        (&["join", &ticket[..ticket.len() - 9], "new"], "ticket"),
        (&["join", ticket.trim(), "new"], "notes"),
        (&["restore", "notes", "--at", "2023-02-30"], "2023-02-30"),
        (&["restore", "notes", "--at", "2999-01-01"], "future"),
        (&["restore", "notes", "--at", "2001-01-01", "--to", "new"], "time"),
        (&["restore", "notes/dir/file", "--version", "7"], "7"),
        (&["restore", "notes/dir", "--version", "1"], "directory"),
        (&["restore", "notes/dir/flie"], "flie"),
        (&["versions", "full/plain"], "folder"),
        (&["move", "notes", "full"], "full"),
        (&["move", "notes", "notes/dir/inner"], "inner"),
        (&["exclude", "notes"], "notes"),
        (&["exclude", "full"], "full"),
        (&["revert", "notes/dir"], "whole folder"),
        (&["pause", "ntoes"], "ntoes"),
        (&["wait", "--for", "nobody"], "nobody"),
    ];
    for (args, named) in cases {
        let done = desk.try_folder(args);
        assert!(done.code != Some(0) && done.errors().len() == 1, "{args:?}: {done:?}");
        assert!(done.stderr.contains(named), "{args:?}: {done:?}");
        assert_eq!(snapshot(), before, "{args:?}");
    }
    assert_eq!(names(&converge(&[&desk, &nas])), ["dir/file"]);
}

#[test]
#[ignore = "full: slow"]
fn gitignore_applies_from_the_first_scan_and_litter_is_ignored_by_default() {
    let [desk, lap] = running(["desk", "lap"]);
    for (path, text) in [(".gitignore", "*.o\n"), ("a.o", "built"), ("Thumbs.db", "litter")] {
        desk.write(path, text);
    }
    desk.add(&["--gitignore"]);
    lap.join(&desk, &[]);
    sync(&[&desk, &lap]);
    assert_eq!(names(&lap.files()), [".gitignore"]);
    let options = desk.folder_json(&["set", "notes", "--ignore-litter", "false"]);
    assert!(options["gitignore"] == true && options["ignore_litter"] == false, "{options}");
    assert!(lap.folder(&["set", "notes"]).contains("gitignore true, ignore-litter true"));
}
