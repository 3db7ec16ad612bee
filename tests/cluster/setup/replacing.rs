//! A new laptop takes the place of the first one, in three commands.

use std::fs;

use super::{Home, hint};
use crate::common::wait_until;

/// A laptop that is the only admin. It shares `notes` with desk, and has `diary` alone.
fn household() -> (Home, Home) {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    for folder in ["notes", "diary"] {
        laptop.write(&format!("{folder}/page"), folder);
        laptop.ok(&["folder", "add", folder]);
    }
    laptop.ok(&["folder", "share", "notes", "--with", "desk"]);
    desk.wait_for(&["folders"], "notes");
    desk.ok(&["folder", "accept", "notes"]);
    laptop.ok(&["folder", "wait", "notes", "--for", "desk"]);
    (laptop, desk)
}

fn has(home: &Home, folder: &str) {
    let page = home.path(&format!("{folder}/page"));
    wait_until(folder, || fs::read_to_string(&page).is_ok_and(|text| text == folder));
}

fn is_the_admin_laptop(home: &Home) -> bool {
    let list = home.json("members");
    let mut members = list["members"].as_array().unwrap().iter();
    members.any(|one| one["id"] == list["me"] && one["name"] == "laptop" && one["role"] == "admin")
}

fn becomes_ok(home: &Home) {
    home.wait_for(&["status"], " is ok");
}

#[test]
#[ignore = "full: slow"]
fn a_lost_laptop_is_replaced_and_each_remaining_step_is_shown_until_it_is_done() {
    let (laptop, desk) = household();
    let server = laptop.add("server");
    let code = laptop.ok(&["members", "recovery-code"]);
    let mut diary_code = String::new();
    for folder in ["notes", "diary"] {
        diary_code = laptop.ok(&["folder", "share", folder, "--with", "server", "--encrypted"]);
        server.wait_for(&["folders"], folder);
        server.ok(&["folder", "accept", folder]);
        laptop.ok(&["folder", "wait", folder, "--for", "server"]);
    }
    laptop.ok(&["stop"]);

    let refused = desk.run(&["invite", "--replace", "laptop"]);
    assert!(refused.stderr.contains("--recovery-code"), "{refused:?}");
    let refused = server.run(&["invite", "--replace", "laptop", "--new-list"]);
    assert!(refused.stderr.contains("replica cannot invite"), "{refused:?}");
    desk.write("code", &code);
    let invitation = desk.paste("node invite --replace laptop --recovery-code <code").stdout;
    let new = Home::new("new");
    let said = new.up(&[invitation.trim()]);
    assert!(
        said.contains("diary of the replaced device") && !said.contains("notes of the"),
        "{said}"
    );
    let accepted = new.paste(&hint(&said, "folder accept --all")).stdout;
    assert!(accepted.contains("kithreplica1"), "{accepted}");
    has(&new, "notes");
    assert!(is_the_admin_laptop(&new));

    assert!(new.ok(&["status"]).contains("not accepted yet on desk, server"));
    let early = new.run(&["folder", "rejoin", "server", "diary"]);
    assert!(early.stdout.is_empty() && early.stderr.contains("members accept"), "{early:?}");
    for other in [&desk, &server] {
        other.wait_for(&["status"], "members accept");
        other.paste(&hint(&other.ok(&["status"]), "members accept"));
    }
    new.write("code", &diary_code);
    for step in ["folder recover", "folder rejoin"] {
        new.paste(&format!("{} <code", hint(&said, step)));
    }
    has(&new, "diary");
    assert!(!new.ok(&["folders"]).contains("replaced device"));
    new.write("notes/more", "later");
    new.ok(&["folder", "wait", "notes", "--for", "server", "--timeout", "40s"]);
    [&new, &desk, &server].into_iter().for_each(becomes_ok);
}

#[test]
#[ignore = "full: slow"]
fn a_working_laptop_hands_over_its_folders_and_leaves_without_the_owner_key() {
    let (laptop, desk) = household();
    let new = Home::new("new");
    let said = new.up(&[laptop.ok(&["invite", "--replace", "laptop"]).trim()]);
    assert!(laptop.ok(&["status"]).contains("run on laptop-old: node leave"));
    new.ok(&["folder", "accept", "notes"]);
    has(&new, "notes");
    let early = laptop.run(&["folder", "wait", "--for", "laptop"]);
    assert!(early.code == Some(1) && early.stderr.contains("does not have diary"), "{early:?}");
    new.paste(&hint(&said, "folder accept --all"));
    has(&new, "diary");
    laptop.ok(&["folder", "wait", "--for", "laptop"]);
    assert!(is_the_admin_laptop(&new));

    let left = laptop.run(&["leave", "--yes"]);
    assert!(left.stdout.contains("kithrecover1") && left.stdout.contains("has left"), "{left:?}");
    assert!(!left.stderr.contains("has not confirmed"), "{left:?}");
    [&new, &desk].into_iter().for_each(becomes_ok);
}

#[test]
#[ignore = "full: slow"]
fn a_laptop_is_replaced_without_the_recovery_code() {
    let (laptop, desk) = household();
    laptop.ok(&["stop"]);
    let new = Home::new("new");
    let said = new.up(&[desk.ok(&["invite", "--replace", "laptop", "--new-list"]).trim()]);
    new.paste(&hint(&said, "folder accept --all"));
    has(&new, "notes");
    assert!(is_the_admin_laptop(&new));
    [&new, &desk].into_iter().for_each(becomes_ok);
}

#[test]
#[ignore = "full: slow"]
fn no_admin_gets_a_folder_that_only_a_working_device_has_until_that_shares_it() {
    let (laptop, desk) = household();
    desk.write("private/page", "private");
    desk.ok(&["folder", "add", "private"]);
    let new = Home::new("new");
    let said = new.up(&[laptop.ok(&["invite", "--replace", "desk", "--keep-old"]).trim()]);
    assert!(said.contains("to get notes: "), "{said}");
    desk.paste(hint(&desk.ok(&["status"]), "folder share").split(';').next().unwrap());
    new.wait_for(&["folders"], "private");
    new.ok(&["folder", "accept", "--all"]);
    has(&new, "private");
}
