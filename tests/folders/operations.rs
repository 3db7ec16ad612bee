//! An operation shows its consequences, offers only fixes that can work, and leaves nothing half done.

use std::fs;

use kith_api::folders::SWITCHES;

use crate::folders::browsing::on_demand;
use crate::folders::machine::{column, list, running};

#[test]
#[ignore = "full: slow"]
fn a_preview_of_leaving_has_its_consequences_and_changes_nothing() {
    let [desk, _lap] = on_demand(["desk", "lap"], &[("thesis", b"one")]);
    desk.until("the laptop is a member", |status| !list(&status["members"]).is_empty());
    desk.until("it is only here", |status| status["safety"]["only_here"] == 1);
    desk.write("written just now", "two");
    let preview = desk.try_folder(&["leave", "notes", "--dry-run"]);
    assert!(preview.stderr.contains("the last copy of 2 files, such as thesis"), "{preview:?}");
    assert_eq!(desk.try_folder(&["leave", "notes"]).stderr, preview.stderr);
    assert!(list(&desk.node().json("folders")["folders"]).is_empty());
}

#[test]
#[ignore = "full: slow"]
fn mistaken_commands_lead_to_the_right_one_and_leave_no_folder() {
    let [desk, nas] = running(["desk", "nas"]);
    desk.write("thesis", "one");
    crate::common::wait_until("a connection", || desk.node().linked(&nas.id));
    for (command, hint) in [
        (["sync", "notes/thesis", "nas"], "send FILE --to WHO"),
        (["backup", "notes", "nas"], "members enable"),
    ] {
        let done = desk.node().ask(&command);
        assert!(done.code == Some(1) && done.stderr.contains(hint), "{done:?}");
        assert!(list(&desk.node().json("folders")["folders"]).is_empty(), "{command:?}");
        assert!(!desk.at("notes/.kith").exists(), "{command:?}");
    }
    // The history of an earlier folder stays.
    desk.add(&[]);
    desk.node().tell(&["folder", "leave", "notes"]);
    assert_eq!(desk.node().ask(&["backup", "notes", "nas"]).code, Some(1));
    assert!(desk.at("notes/.kith").exists());
    desk.add(&[]);
    assert!(desk.node().ask(&["status", "notes"]).stderr.contains("folder status notes"));
    assert!(desk.node().ask(&["invite", "--reusable"]).stderr.contains("invite --uses 10"));
    let search = desk.try_folder(&["ls", "notes", "--find", "*.odt"]);
    assert_eq!((search.code, search.stderr.as_str()), (Some(0), ""));

    // No device has this folder's files, so they cannot be downloaded again.
    desk.until("it is read", |status| status["files"] == 1);
    fs::rename(desk.at("notes"), desk.at("moved")).unwrap();
    let notices = desk.until_state("missing")["notices"].take();
    assert_eq!(
        column(&notices[0]["fixes"], "effect"),
        ["use its new location", "remove it from kith"]
    );
}

#[test]
#[ignore = "full: slow"]
fn every_switch_is_set_by_its_flag_and_lasts() {
    let [mut desk] = running(["desk"]);
    desk.write("thesis", "one");
    desk.add(&[]);
    for value in [true, false] {
        for switch in SWITCHES {
            desk.folder(&["set", "notes", &format!("--{}={value}", switch.flag())]);
        }
        desk.stop();
        desk.start();
        let options = desk.folder_json(&["set", "notes"]);
        assert!(SWITCHES.iter().all(|switch| options[switch.name] == value), "{options}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_preview_of_syncing_names_what_stays_here_and_adds_no_folder() {
    let [desk] = running(["desk"]);
    for (path, content) in [("thesis", "one"), (".gitignore", ".env"), (".env", "secret")] {
        desk.write(path, content);
    }
    let preview = desk.node().tell(&["sync", "notes", "--dry-run"]);
    assert!(preview.contains("would also send what .gitignore names"), "{preview}");
    let preview = desk.node().tell(&["sync", "notes", "--gitignore", "--dry-run"]);
    assert!(preview.starts_with("would send 2 files (7 B)\n"), "{preview}");
    assert!(preview.contains("6 B  .env: "), "{preview}");
    assert!(list(&desk.node().json("folders")["folders"]).is_empty());
    assert!(!desk.at("notes/.kith").exists());
}
