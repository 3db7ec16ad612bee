//! Exit status 0 means done: no command succeeds while a file that no rule ignores has stayed behind.

use crate::common::wait_until;
use crate::folders::browsing::on_demand;
use crate::folders::machine::{Machine, mentions, running, share, sharing, stopped, sync};

#[track_caller]
fn assert_only_here(machine: &Machine, what: &str) {
    let done = machine.try_folder(&["wait", "notes", "--timeout", "40"]);
    assert!(
        done.code == Some(1) && done.stdout.is_empty() && done.stderr.contains(what),
        "{done:?}"
    );
    machine.folder(&["wait", "notes", "--allow-only-here"]);
}

#[track_caller]
fn assert_is_safe(machine: &Machine) {
    assert_eq!(machine.folder(&["wait", "notes", "--timeout", "40"]), "notes is synced\n");
}

/// The desk is subject to permissions.
fn desk_and_nas() -> [Machine; 2] {
    let [mut desk, mut nas] = stopped(["desk", "nas"]);
    desk.drop_privileges();
    desk.start();
    nas.start();
    [desk, nas]
}

#[test]
#[ignore = "full: slow"]
fn a_wait_fails_for_an_unreadable_file_or_directory_but_delivers_the_others() {
    let [desk, nas] = desk_and_nas();
    share(&[&desk, &nas]);
    for make in ["echo text >locked", "mkdir locked"] {
        desk.sh(&format!("cd notes; echo '{make}' >other; umask 777; {make}"));
        assert_only_here(&desk, "locked");
        assert_eq!(nas.read("other"), desk.read("other"));
        desk.sh("chmod 700 notes/locked");
        assert_is_safe(&desk);
        desk.sh("rm -r notes/locked");
        sync(&[&desk, &nas]);
    }
}

#[test]
#[ignore = "full: slow"]
fn ignored_files_and_pipes_need_no_copy() {
    let [desk, nas] = desk_and_nas();
    desk.write(".kithignore", "cache\n*.o\n");
    share(&[&desk, &nas]);
    desk.sh("cd notes; mkfifo pipe; echo x >a.o; umask 777; mkdir cache lost+found");
    assert_is_safe(&desk);
    desk.sh("cd notes; rmdir cache lost+found");
}

#[test]
#[ignore = "full: slow"]
fn no_copy_is_complete_while_a_name_cannot_be_synced() {
    let [desk, nas] = sharing(["desk", "nas"]);
    let path = format!("{}file", "d/".repeat(300));
    desk.write(&path, "text");
    assert_only_here(&desk, "only on this device");
    assert!(mentions(&desk.status()["left_out"], "cannot be shared"));
    assert_eq!(desk.status()["members"][0]["copy"]["state"], "unknown");
    nas.until("only the desk counts", |status| status["safety"]["copies"] == 1);
    std::fs::rename(desk.path(&path), desk.path("plain")).unwrap();
    desk.sh("rm -rf notes/d");
    assert_is_safe(&desk);
    desk.until("both are complete", |status| status["safety"]["copies"] == 2);
}

#[test]
#[ignore = "full: slow"]
fn a_wait_fails_for_an_excluded_file_only_if_it_was_never_synced() {
    let [desk, nas] = sharing(["desk", "nas"]);
    desk.write("drafts/old", "text");
    sync(&[&desk, &nas]);
    desk.folder(&["exclude", "notes/drafts"]);
    assert_is_safe(&desk);
    desk.write("drafts/new", "text");
    assert_only_here(&desk, "drafts/new");
    desk.folder(&["include", "notes/drafts"]);
    assert_is_safe(&desk);
}

#[test]
#[ignore = "full: slow"]
fn a_wait_fails_for_a_private_file() {
    let [desk, nas] = running(["desk", "nas"]);
    desk.write(".kithignore", "key\n");
    desk.write("key", "text");
    share(&[&desk, &nas]);
    nas.sh("rm notes/.kithignore");
    sync(&[&nas, &desk]);
    desk.until("it is private", |status| status["withheld"][0] == "key");
    assert_only_here(&desk, "private: key");
    desk.sh("rm notes/key");
    assert_is_safe(&desk);
}

#[test]
#[ignore = "full: slow"]
fn a_wait_fails_for_a_save_in_a_receive_only_copy() {
    let [desk, nas] = running(["desk", "nas"]);
    desk.write("theirs", "text");
    desk.add(&[]);
    nas.join(&desk, &["--receive-only"]);
    assert_is_safe(&nas);
    nas.write("mine", "text");
    assert_only_here(&nas, "confirmed 1 file");
}

#[test]
#[ignore = "full: slow"]
fn a_member_on_demand_is_no_copy_and_its_return_makes_no_file_younger() {
    let [nas, mut lap] = on_demand(["nas", "lap"], &[("a/b", b"text"), ("c", b"more")]);
    assert_only_here(&nas, "confirmed 2 files");
    let since = nas.status()["safety"]["only_here_since_ms"].clone();
    lap.stop();
    lap.start();
    assert_only_here(&nas, "confirmed 2 files");
    assert_eq!(nas.status()["safety"]["only_here_since_ms"], since);
    assert_is_safe(&lap);
    lap.folder(&["include", "notes"]);
    assert_is_safe(&lap);
    assert_is_safe(&nas);
}

#[test]
#[ignore = "full: slow"]
fn sending_a_directory_fails_for_an_unreadable_file_but_not_for_a_pipe() {
    let [desk, nas] = desk_and_nas();
    wait_until("desk knows nas", || desk.node().sees(&nas.id) == "alive");
    desk.sh("mkdir papers; cd papers; echo text >open; mkfifo pipe");
    desk.node().tell(&["send", "papers", "--to", "nas"]);
    desk.sh("umask 777; echo text >papers/locked");
    for options in [&[][..], &["--json"]] {
        let done = desk.node().ask(&[&["send", "papers", "--to", "nas"], options].concat());
        assert!(
            done.code == Some(1) && done.stderr.contains("papers was sent without 1 path"),
            "{done:?}"
        );
    }
}
