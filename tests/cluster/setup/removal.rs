//! Changes that a removed device makes through a member that has missed the removal.

use std::fs;

use super::Home;
use crate::common::wait_until;

fn has(home: &Home, path: &str, text: Option<&str>) {
    let what = format!("{} has {text:?} in {path}", home.name);
    wait_until(&what, || fs::read_to_string(home.path(path)).ok().as_deref() == text);
}

#[test]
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
