//! Conflicts are listed, compared and resolved, and a resolution loses nothing.

use crate::folders::machine::*;

/// Changes files on both machines at once. The edits of `winner` are the later ones.
fn diverge(loser: &Machine, winner: &Machine, edits: &[(&str, &str, &str)]) {
    loser.folder(&["pause", "notes"]);
    for (path, lost, won) in edits {
        loser.write(path, lost);
        loser.sh(&format!("touch -d '1 minute' notes/{path}"));
        winner.write(path, won);
        winner.sh(&format!("touch -d '2 minutes' notes/{path}"));
    }
    winner.folder(&["rescan", "notes"]);
    loser.folder(&["resume", "notes"]);
}

#[track_caller]
fn refused(machine: &Machine, args: &[&str], why: &str) {
    let before = machine.files();
    let done = machine.try_folder(&[&["resolve"], args].concat());
    assert!(done.code == Some(1) && done.stderr.contains(why), "{done:?}");
    assert_eq!(machine.files(), before);
}

#[test]
#[ignore = "full: slow"]
fn two_machines_keep_either_side_or_merge_and_can_get_back_what_they_discard() {
    let [desk, lap] = sharing(["desk", "lap"]);
    for path in ["list", "same", "binary"] {
        desk.write(path, "a\nb\nc\nd\ne\n");
    }
    sync(&[&desk, &lap]);
    // A save that only one side has must not be taken for the common version.
    lap.folder(&["pause", "notes"]);
    desk.write("list", "A\nb\nc\nd\ne\n");
    desk.folder(&["rescan", "notes"]);
    let edits = [
        ("list", "a\nb\nc\nd\nE\n", "A\nb\nC\nd\ne\n"),
        ("same", "lap\n", "desk\n"),
        ("binary", "lap\0", "desk\0"),
        ("new", "lap\n", "desk\n"),
    ];
    diverge(&lap, &desk, &edits);
    assert_eq!(converge(&[&lap, &desk]).len(), 8);
    assert!(desk.node().tell(&["status"]).contains("4 conflicts"));
    assert!(desk.node().tell(&["folders", "notes"]).contains("list.conflict-lap-"));
    assert_eq!(list(&desk.folder_json(&["conflicts"])["conflicts"]).len(), 4);
    assert!(desk.folder(&["resolve", "notes/same"]).contains("\n-desk\n+lap\n"));

    refused(&desk, &["notes/same", "--merge"], "the same or very many lines");
    refused(&desk, &["notes/binary", "--merge"], "not a UTF-8 text file");
    refused(&desk, &["notes/new", "--merge"], "no version that both sides started from");
    let shown = desk.folder_json(&["resolve", "notes/same"]);
    desk.write("same", "desk again\n");
    let state = shown["state"].as_str().unwrap();
    refused(&desk, &["notes/same", "--keep", "copy", "--if-unchanged", state], "has changed");
    let open = std::fs::File::options().append(true).open(desk.path("new")).unwrap();
    refused(&desk, &["notes/new", "--keep", "copy"], "open for writing");
    drop(open);
    desk.write("binary-wal", "transactions");
    refused(&desk, &["notes/binary", "--keep", "copy"], "database with a journal");
    desk.sh("rm notes/binary-wal");

    desk.folder(&["resolve", "notes/list", "--merge"]);
    desk.folder(&["resolve", "notes/same", "--keep", "copy"]);
    desk.folder(&["resolve", "notes/binary", "--keep", "copy"]);
    let done = desk.folder_json(&["resolve", "notes/new", "--keep", "current"]);
    assert_eq!(desk.folder(&["conflicts"]), "no conflicts\n");
    assert_eq!(texts(&converge(&[&desk, &lap])), ["A\nb\nC\nd\nE\n", "desk\n", "lap\0", "lap\n"]);
    refused(&desk, &["notes/list", "--merge"], "no conflict");

    lap.folder(&["pause", "notes"]);
    for path in ["notes/same", "notes/list", done["discarded"][0].as_str().unwrap()] {
        desk.folder(&["restore", path, "--to", "back"]);
    }
    let back = files_in(&desk.at("back"));
    assert_eq!(texts(&back), ["A\nb\nC\nd\ne\n", "desk again\n", "lap\n"]);
}

#[test]
#[ignore = "full: slow"]
fn a_merge_fetches_the_common_version_from_a_member() {
    let [desk, lap, nas] = sharing(["desk", "lap", "nas"]);
    for path in ["list", "same"] {
        desk.write(path, "a\nb\nc\nd\ne\n");
    }
    sync(&[&desk, &lap, &nas]);
    // Neither side still has the line that both have changed alike.
    let edits = [("list", "A\nb\nC\nd\ne\n", "a\nb\nC\nd\nE\n"), ("same", "lap\n", "desk\n")];
    diverge(&lap, &desk, &edits);
    converge(&[&lap, &desk, &nas]);
    refused(&lap, &["notes/same", "--merge"], "the same or adjacent lines");
    lap.folder(&["resolve", "notes/list", "--merge"]);
    assert_eq!(converge(&[&lap, &desk, &nas])["list"], "A\nb\nC\nd\nE\n");
    assert!(!lap.path(".kith/merge").exists());
}

#[test]
#[ignore = "full: slow"]
fn two_additions_can_both_be_kept_even_if_the_rules_allow_only_the_file_itself() {
    let [desk, lap] = sharing(["desk", "lap"]);
    desk.write(".kithignore", "*\n!.kithignore\n!todo\n");
    desk.write("todo", "milk\n");
    sync(&[&desk, &lap]);
    diverge(&lap, &desk, &[("todo", "milk\ntea\n", "milk\nrice\n")]);
    assert_eq!(converge(&[&lap, &desk]).len(), 3);
    refused(&desk, &["notes/todo", "--merge"], "--keep both");
    desk.folder(&["resolve", "notes/todo", "--keep", "both"]);
    assert_eq!(converge(&[&desk, &lap])["todo"], "milk\nrice\ntea\n");
}

#[test]
#[ignore = "full: slow"]
fn an_empty_new_file_does_not_displace_a_written_one() {
    let [desk, lap] = sharing(["desk", "lap"]);
    diverge(&lap, &desk, &[("today", "written", "")]);
    assert_eq!(texts(&converge(&[&lap, &desk])), ["written"]);
    desk.write("today", "");
    assert_eq!(texts(&converge(&[&desk, &lap])), [""]);
}

#[test]
#[ignore = "full: slow"]
fn the_conflicts_of_a_directory_are_resolved_together_and_a_restore_does_not_bring_them_back() {
    let [desk, lap] = sharing(["desk", "lap"]);
    let paths = ["a/1", "a/b/2", "a/open", "ab/3", "c", "d"];
    diverge(&lap, &desk, &paths.map(|path| (path, "lap", "desk")));
    assert_eq!(converge(&[&lap, &desk]).len(), 12);
    assert_eq!(desk.try_folder(&["resolve", "notes/a"]).code, Some(2));

    let open = std::fs::File::options().append(true).open(desk.path("a/open")).unwrap();
    let done = desk.try_folder(&["resolve", "notes/a", "notes/c", "--keep", "copy"]);
    drop(open);
    assert!(done.code == Some(1) && done.stderr.contains("a/open"), "{done:?}");
    assert!(done.stdout.ends_with("resolved 3 conflicts\n"), "{done:?}");
    let contents = paths.map(|path| desk.read(path).unwrap());
    assert_eq!(contents, ["lap", "lap", "desk", "desk", "lap", "desk"]);

    let rest = desk.folder_json(&["resolve", "notes", "--keep", "current"]);
    assert_eq!((list(&rest["resolved"]).len(), list(&rest["failed"]).len()), (3, 0));
    let resolved = converge(&[&desk, &lap]);
    assert_eq!(names(&resolved), paths);
    desk.write("deleted", "text");
    sync(&[&desk, &lap]);
    std::fs::remove_file(desk.path("deleted")).unwrap();
    sync(&[&desk, &lap]);
    desk.folder(&["restore", "notes"]);
    assert_eq!(names(&desk.files()), [&paths[..], &["deleted"]].concat());
}
