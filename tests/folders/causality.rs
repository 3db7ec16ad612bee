//! Causality decides, never the clock: no machine supersedes a version that it has not seen.

use std::fs::File;
use std::io::Write;

use crate::folders::machine::{
    Machine, converge, files_in, list, names, running, share, sharing, texts,
};
use crate::folders::mounts::Disk;

/// Two machines with three files.
fn with_files() -> (Machine, Machine) {
    let [desk, lap] = sharing(["desk", "lap"]);
    desk.write("edited", "first draft");
    desk.write("deleted", "obsolete");
    desk.write("same", "untouched");
    converge(&[&desk, &lap]);
    (desk, lap)
}

/// Edits one of these files and deletes another.
fn move_on(machine: &Machine) {
    machine.write("edited", "final text");
    machine.sh("rm notes/deleted");
}

#[test]
#[ignore = "full: slow"]
fn an_edit_with_an_ancient_date_replaces_the_version_that_it_was_made_from() {
    let (desk, lap) = with_files();
    lap.sh("printf 'from 1985' >new; touch -d 1985-01-01 new; mv new notes/edited");
    assert_eq!(texts(&converge(&[&lap, &desk])), ["from 1985", "obsolete", "untouched"]);
}

#[test]
#[ignore = "full: slow"]
fn a_machine_that_returns_to_a_snapshot_cannot_supersede_its_own_later_work() {
    let (desk, mut lap) = with_files();
    lap.stop();
    lap.sh("mkdir snapshot; cp -a state notes snapshot");
    lap.start();
    move_on(&lap);
    lap.write("added", "after the snapshot");
    converge(&[&lap, &desk]);

    lap.crash();
    lap.sh("rm -r state; find notes -mindepth 1 -delete; cp -a snapshot/. .");
    desk.folder(&["pause", "notes"]);
    lap.start();
    // More edits than the lost run has made, so that no counter could tell.
    for text in ["a", "an", "another line"] {
        lap.write("edited", text);
        lap.folder(&["rescan", "notes"]);
    }
    desk.folder(&["resume", "notes"]);
    let files = converge(&[&lap, &desk]);
    assert_eq!(texts(&files), ["after the snapshot", "another line", "final text", "untouched"]);
}

#[test]
#[ignore = "full: slow"]
fn an_index_that_is_rolled_back_alone_causes_no_conflict_and_no_loss() {
    let (desk, mut lap) = with_files();
    lap.stop();
    lap.sh("cp -a state snapshot");
    lap.start();
    move_on(&desk);
    converge(&[&desk, &lap]);
    lap.stop();
    desk.write("deleted", "a new file with the old name");
    let files = desk.files();

    lap.sh("rm -r state; mv snapshot state");
    lap.start();
    assert_eq!(converge(&[&lap, &desk]), files);
}

#[test]
#[ignore = "full: slow"]
fn a_machine_that_lost_its_index_rejoins_without_undoing_what_it_missed() {
    let (desk, mut lap) = with_files();
    lap.stop();
    move_on(&desk);
    desk.until("the deletion is published", |status| status["files"] == 2);
    lap.sh("rm state/folders.redb");
    lap.write("offline", "only on the laptop");
    lap.start();
    lap.join(&desk, &[]);
    let files = converge(&[&lap, &desk]);
    assert_eq!(files["edited"], "final text");
    assert_eq!(files["offline"], "only on the laptop");
    assert!(!files.contains_key("deleted"), "{files:#?}");
}

#[test]
#[ignore = "full: slow"]
fn a_reinstalled_machine_with_a_freshly_dated_old_copy_destroys_and_resurrects_nothing() {
    let (desk, mut lap) = with_files();
    lap.stop();
    move_on(&desk);
    desk.until("the deletion is published", |status| status["files"] == 2);
    lap.sh("rm -r state notes/.kith; touch -d tomorrow notes/*");
    lap.label = "lap-new".into();
    lap.start();
    lap.join(&desk, &[]);
    let files = converge(&[&lap, &desk]);
    assert!(texts(&files).contains(&"final text"), "{files:#?}");
    assert!(!texts(&files).contains(&"obsolete"), "{files:#?}");
    assert_eq!(texts(&files).iter().filter(|text| **text == "untouched").count(), 1);
}

#[test]
#[ignore = "full: slow"]
fn leaving_and_rejoining_keeps_the_changes_of_both_sides_without_conflicts() {
    let (desk, lap) = with_files();
    desk.folder(&["leave", "notes"]);
    move_on(&lap);
    lap.until("the deletion is published", |status| status["files"] == 2);
    desk.write("added", "while away");
    desk.join(&lap, &[]);
    assert_eq!(texts(&converge(&[&desk, &lap])), ["final text", "untouched", "while away"]);
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_is_moved_back_while_the_folder_is_left_is_not_deleted() {
    let [desk, lap] = running(["desk", "lap"]);
    desk.write("here", "the only copy");
    share(&[&desk, &lap]);
    lap.sh("mv notes/here notes/there");
    converge(&[&desk, &lap]);
    desk.folder(&["leave", "notes"]);
    desk.sh("mv notes/there notes/here");
    desk.join(&lap, &[]);
    assert!(converge(&[&desk, &lap]).contains_key("here"));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_stick_that_is_plugged_in_again_does_not_resurrect_files_deleted_meanwhile() {
    let [desk, mut lap] = running(["desk", "lap"]);
    let Some(stick) = Disk::stick(&lap.at("notes")) else { return };
    desk.fill("music", 8);
    desk.sh("touch -d '2011-03-04 05:06:07.891' notes/music/*");
    share(&[&desk, &lap]);
    let dates = || desk.sh("stat -c '%n %y' notes/music/[0-4]");
    let before = dates();

    lap.stop();
    stick.unplug();
    lap.start();
    lap.until_state("missing");
    desk.sh("rm notes/music/[5-7]");
    desk.until("the deletions are published", |status| status["files"] == 5);
    let files = desk.files();
    stick.plug_in();
    lap.until("it runs", |status| status["stopped"].is_null());
    assert_eq!(converge(&[&lap, &desk]), files);
    assert_eq!(dates(), before);
}

#[test]
#[ignore = "full: slow"]
fn writes_through_an_open_handle_survive_a_replacement_and_a_deletion() {
    let (desk, lap) = with_files();
    let open = |path| File::options().append(true).open(lap.path(path)).expect("there");
    let handles = [open("edited"), open("deleted")];
    move_on(&desk);
    lap.until("both changes wait", |status| status.to_string().matches("has it open").count() >= 2);
    for mut handle in handles {
        handle.write_all(b", continued").expect("written");
    }
    desk.until("both writes arrive", |_| {
        let files = desk.files();
        ["first draft, continued", "obsolete, continued"].iter().all(|t| texts(&files).contains(t))
    });
    let files = converge(&[&lap, &desk]);
    assert!(texts(&files).contains(&"final text"), "{files:#?}");
}

#[test]
#[ignore = "full: slow"]
fn conflict_copies_are_bounded_and_the_overflow_is_in_the_history() {
    const ROUNDS: usize = 13;
    let [desk, lap] = sharing(["desk", "lap"]);
    for round in 0..ROUNDS {
        lap.folder(&["pause", "notes"]);
        lap.write("db.json", format!("lap {round}"));
        lap.sh("touch -d '1 hour ago' notes/db.json");
        desk.write("db.json", format!("desk {round}"));
        lap.folder(&["resume", "notes"]);
        converge(&[&desk, &lap]);
    }
    let mut files = desk.files();
    assert_eq!(files.len(), 1 + kith_folders::CONFLICT_COPIES_MAX, "{files:#?}");
    for version in list(&lap.folder_json(&["versions", "notes/db.json"])["versions"]) {
        let number = version["number"].to_string();
        let out = format!("out/{number}");
        lap.sh(&format!("mkdir -p {out}"));
        lap.folder(&["restore", "notes/db.json", "--version", &number, "--to", &out]);
    }
    files.extend(files_in(&lap.at("out")));
    for round in 0..ROUNDS {
        assert!(texts(&files).contains(&format!("lap {round}").as_str()), "{round}: {files:#?}");
    }
}

#[test]
#[ignore = "full: slow"]
fn an_offline_edit_survives_two_renames_of_its_directory() {
    let [desk, nas, mut lap] = sharing(["desk", "nas", "lap"]);
    desk.fill("draft", 2);
    converge(&[&desk, &nas, &lap]);
    lap.stop();
    for rename in ["mv notes/draft notes/review", "mv notes/review notes/final"] {
        desk.sh(rename);
        desk.wait_for(&[&nas]);
    }
    lap.write("draft/1", "edited on the train");
    lap.start();
    let files = converge(&[&lap, &desk, &nas]);
    assert_eq!(names(&files), ["draft/1", "final/0", "final/1"]);
    assert_eq!(files["draft/1"], "edited on the train");
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_rename_that_only_changes_case_reaches_offline_members_on_any_disk() {
    let [desk, mut nas, mut lap] = running(["desk", "nas", "lap"]);
    let Some(_stick) = Disk::stick(&lap.at("notes")) else { return };
    desk.fill("taxes", 3);
    share(&[&desk, &nas, &lap]);
    nas.stop();
    lap.stop();
    desk.sh("mv notes/taxes notes/Taxes");
    desk.folder(&["rescan", "notes"]);
    let files = desk.files();
    nas.start();
    lap.start();
    assert_eq!(converge(&[&desk, &nas, &lap]), files);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_files_of_one_size_and_date_keep_their_contents_when_they_are_renamed_on_a_replugged_stick()
 {
    let [mut lap, desk] = running(["lap", "desk"]);
    let Some(stick) = Disk::stick(&lap.at("notes")) else { return };
    for number in 1..=6 {
        lap.write(&format!("scans/{number}"), format!("page {number}"));
    }
    lap.sh("touch -d 2020-01-01 notes/scans/*");
    share(&[&lap, &desk]);
    // The stick numbers its inodes in the order in which the files are first seen.
    for renames in [
        "true",
        "rm 1; for n in 2 3 4 5 6; do mv $n $((n - 1)); done",
        "echo cover >0; mv ../scans ../b",
    ] {
        lap.stop();
        stick.unplug();
        stick.plug_in();
        lap.sh(&format!("cd notes/scans; {renames}"));
        let files = lap.files();
        stick.unplug();
        stick.plug_in();
        lap.start();
        assert_eq!(converge(&[&lap, &desk]), files, "after {renames}");
    }
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_writer_that_crashes_before_its_index_is_saved_causes_no_conflict() {
    let [mut desk, nas] = running(["desk", "nas"]);
    let Some(disk) = Disk::ext4(&desk.at("notes")) else { return };
    desk.write("draft", "1");
    share(&[&desk, &nas]);
    desk.node().signal("STOP");
    desk.write("draft", "22");
    // Saving the index begins with a write to the folder's disk.
    let frozen = disk.freeze();
    desk.node().signal("CONT");
    desk.until("the edit is found", |status| status["bytes"] == 2);
    // A member has time to fetch whatever it is told of.
    assert_ne!(desk.try_wait_for(&[&nas], 2).code, None);
    desk.node().signal("KILL");
    drop(frozen);
    desk.crash();
    desk.write("draft", "333");
    desk.start();
    let files = converge(&[&desk, &nas]);
    assert_eq!((names(&files), &*files["draft"]), (vec!["draft"], "333"));
}
