//! A removed device: what it tells its user, and its changes through a member that has missed the removal.

use std::fs;
use std::os::unix::fs::DirBuilderExt;

use super::Home;
use crate::common::wait_until;

fn has(home: &Home, path: &str, text: Option<&str>) {
    let what = format!("{} has {text:?} in {path}", home.name);
    wait_until(&what, || fs::read_to_string(home.path(path)).ok().as_deref() == text);
}

#[test]
#[ignore = "full: slow"]
fn every_member_reports_them_and_one_command_undoes_them() {
    let desk = Home::first("desk");
    let nas = desk.add("nas");
    let laptop = desk.add("laptop");
    desk.write("notes/first", "one");
    let ticket = desk.ok(&["folder", "add", "notes"]);
    for home in [&nas, &laptop] {
        home.ok(&["folder", "join", ticket.trim(), "notes"]);
        has(home, "notes/first", Some("one"));
    }
    desk.ok(&["stop"]);
    laptop.write("notes/early", "in time");
    has(&nas, "notes/early", Some("in time"));
    laptop.ok(&["stop"]);
    nas.ok(&["stop"]);
    desk.ok(&["up"]);
    desk.ok(&["remove", "laptop", "--yes"]);
    desk.ok(&["stop"]);

    fs::remove_file(laptop.path("notes/first")).unwrap();
    laptop.write("notes/planted", "late");
    laptop.ok(&["up"]);
    nas.ok(&["up"]);
    has(&nas, "notes/first", None);
    has(&nas, "notes/planted", Some("late"));
    desk.ok(&["up"]);
    let report = "laptop deleted 1 file and wrote 1 file after it was removed (first, planted)";
    desk.wait_for(&["status"], report);
    nas.ok(&["restart"]);
    nas.wait_for(&["folders"], report);
    assert_eq!(nas.json("folders")["folders"][0]["after_removal"][0]["name"], "laptop");

    let said = desk.ok(&["folder", "restore", "--removed"]);
    assert!(said.contains("restored 1 file") && said.contains("moved 1 added file"), "{said}");
    for home in [&desk, &nas] {
        has(home, "notes/first", Some("one"));
        has(home, "notes/planted", None);
        has(home, "notes/early", Some("in time"));
        wait_until("the report ends", || !home.ok(&["folders"]).contains("removed"));
    }
    assert_eq!(desk.run(&["folder", "restore", "--removed"]).code, Some(1));
    desk.ok(&["folder", "restore", "notes/planted"]);
    has(&desk, "notes/planted", Some("late"));
}

#[test]
#[ignore = "full: slow"]
fn a_node_learns_its_name_and_its_removal_from_the_list_and_says_so() {
    let desk = Home::first("desk");
    let nas = desk.add("nas");
    desk.ok(&["rename", "nas", "study"]);
    nas.ok(&["stop"]);
    let state = nas.path(".local/share/kith/home");
    fs::rename(&state, nas.path("old")).unwrap();
    fs::DirBuilder::new().mode(0o700).create(&state).unwrap();
    fs::rename(nas.path("old/identity.key"), state.join("identity.key")).unwrap();
    let up = nas.run(&["up"]);
    assert_eq!(up.code, Some(0), "{up:?}");
    assert_ne!(up.stdout.contains("study ("), up.stderr.contains("another name"), "{up:?}");

    nas.wait_for(&["status"], "study (");
    desk.wait_for(&["status"], "1 online (study)");
    desk.ok(&["remove", "study", "--yes"]);
    nas.wait_for(&["status"], "to join again");
    assert!(nas.run(&["up"]).stderr.contains("to join again"));
    let doctor = nas.run(&["doctor"]).stdout;
    assert!(doctor.contains("to join again") && !doctor.contains("connect ADDRESS"), "{doctor}");
}
