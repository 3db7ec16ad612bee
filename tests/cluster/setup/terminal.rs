//! Commands that ask a person, or that print something else for a person than for a script.

use std::fs;
use std::io::Write;
use std::process::Stdio;

use super::Home;
use crate::common::{Done, terminal, wait_until};

/// Runs a shell line on a terminal, on which `typed` is pasted.
fn on_terminal(home: &Home, line: &str, typed: &str) -> Done {
    let line = format!("kith() {{ '{}' \"$@\"; }}; {line}", env!("CARGO_BIN_EXE_kith"));
    let mut command = terminal(&line, &home.command(&[]));
    command.stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut script = command.spawn().unwrap();
    let mut keyboard = script.stdin.take().unwrap();
    keyboard.write_all(typed.as_bytes()).unwrap();
    wait_until("the end of the command", || script.try_wait().unwrap().is_some());
    Done::of(script.wait_with_output().unwrap())
}

fn in_a_reply(code: &str) -> String {
    let lines = code.trim().as_bytes().chunks(30).map(|part| str::from_utf8(part).unwrap());
    format!("Here it is:\n\n> {}\n>\n> see you\n", Vec::from_iter(lines).join("\n> "))
}

fn role(at: &Home, name: &str) -> serde_json::Value {
    let list = at.json("members");
    list["members"].as_array().unwrap().iter().find(|one| one["name"] == name).unwrap()["role"]
        .clone()
}

#[test]
fn kith_alone_prints_the_everyday_help_and_the_rest_is_under_all() {
    let home = Home::new("desk");
    let alone = on_terminal(&home, "kith", "");
    assert!(alone.code == Some(0) && alone.stdout.contains("kith help --all"), "{alone:?}");
    for rare in ["shout", "--token"] {
        assert!(
            !alone.stdout.contains(rare) && home.ok(&["help", "--all"]).contains(rare),
            "{rare}"
        );
    }
    assert_eq!(home.ok(&["version"]), home.ok(&["--version"]));
}

#[test]
#[ignore = "full: slow"]
fn codes_are_found_in_a_quoted_reply_and_nothing_is_left_for_the_shell() {
    let desk = Home::first("desk");
    let nas = Home::new("nas");
    nas.up(&Vec::from_iter(in_a_reply(&desk.ok(&["invite"])).split(' ')));
    desk.write("notes/todo", "milk");
    nas.ok(&["folder", "join", &in_a_reply(&desk.ok(&["folder", "add", "notes"])), "notes"]);

    let paste = in_a_reply(&desk.ok(&["members", "recovery-code"])) + "no line end";
    let done = on_terminal(&nas, "kith members recover && stty -icanon && ! read -t 0", &paste);
    assert_eq!(done.code, Some(0), "{done:?}");
    assert_eq!(role(&nas, "nas"), "admin");
}

#[test]
#[ignore = "full: slow"]
fn a_folder_is_shared_without_a_ticket_and_a_taken_directory_is_explained() {
    let desk = Home::first("desk");
    let [nas, laptop] = ["nas", "laptop"].map(|name| desk.add(name));
    for home in [&desk, &nas, &laptop] {
        home.write(&format!("Documents/{}", home.name), "text");
    }
    let added = on_terminal(&desk, "kith folder add Documents", "").stdout;
    assert_eq!(
        added.trim(),
        "added Documents; share it with: kith folder share Documents --with WHO"
    );
    desk.ok(&["folder", "share", "documents", "--to", "nas,laptop"]);
    for home in [&nas, &laptop] {
        home.wait_for(&["folder", "status"], "Documents");
    }

    let advice = "folder accept Documents ./Documents --merge";
    let asked = on_terminal(&nas, "kith folder accept --all", "n\n");
    assert!(asked.code == Some(1) && asked.stdout.contains(advice), "{asked:?}");
    assert!(!nas.path("Documents-2").exists());
    nas.ok(&Vec::from_iter(advice.split(' ')));
    wait_until("the merge", || desk.path("Documents/nas").exists());

    let script = laptop.run(&["folder", "accept", "documents"]);
    assert!(
        script.stdout.contains("Documents-2") && script.stderr.contains("not empty"),
        "{script:?}"
    );
}

#[test]
#[ignore = "full: slow"]
fn leave_removes_a_device_only_on_request_and_succeeds_only_if_another_device_knows() {
    let desk = Home::first("desk");
    let [nas, laptop] = ["nas", "laptop"].map(|name| desk.add(name));
    assert_eq!(desk.run(&["leave", "--yes"]).code, Some(1), "the only admin must stay");
    assert_eq!(on_terminal(&nas, "kith leave", "n\n").code, Some(1));
    let in_script = on_terminal(&nas, "set -o pipefail; kith leave | cat", "y\n");
    assert_eq!(in_script.code, Some(0));
    let in_script = in_script.stdout;
    assert!(in_script.contains("still a member") && !in_script.contains("left"), "{in_script}");

    let left = on_terminal(&laptop, "kith leave", "y\n");
    assert!(left.code == Some(0) && left.stdout.contains("confirmed by desk"), "{left:?}");
    assert_eq!(role(&desk, "laptop"), "removed");
    assert_eq!(laptop.run(&["status"]).code, Some(3));

    desk.ok(&["stop"]);
    nas.ok(&["up"]);
    assert_eq!(role(&nas, "nas"), "member");
    let alone = nas.run(&["leave", "--yes"]);
    assert!(alone.code == Some(4) && alone.stdout.is_empty(), "{alone:?}");
    desk.ok(&["up"]);
    wait_until("the removal", || role(&desk, "nas") == "removed");
    assert!(nas.ok(&["leave", "--yes"]).contains("nas has left"));
    assert!(nas.run(&["up"]).stderr.contains("was removed"));

    nas.ok(&["down"]);
    fs::rename(nas.path(".local/share/kith/home"), nas.path(".local/share/kith/home.old")).unwrap();
    fs::remove_file(nas.profile()).unwrap();
    assert!(nas.up(&[]).contains("created a private network"));
    let alone = on_terminal(&nas, "kith leave", "n\n");
    assert!(alone.code == Some(1) && alone.stdout.contains("its only device"), "{alone:?}");
}

#[test]
#[ignore = "full: slow"]
fn leave_gets_its_confirmation_although_the_daemon_would_dial_only_much_later() {
    let desk = Home::first("desk");
    let nas = desk.add("nas");
    desk.ok(&["remove", "nas", "--yes"]);
    wait_until("the removal", || role(&nas, "nas") == "removed");
    desk.ok(&["stop"]);
    nas.ok(&["restart"]);
    // The pauses between its dials grow meanwhile.
    for _ in 0..2 {
        assert_eq!(nas.run(&["leave", "--yes"]).code, Some(4));
    }
    desk.ok(&["up"]);
    let left = nas.ok(&["leave", "--yes"]);
    assert!(left.contains("nas has left") && !left.contains("confirmed by )"), "{left}");
}

#[test]
#[ignore = "full: slow"]
fn leave_succeeds_on_a_terminal_at_which_nobody_answers() {
    let desk = Home::first("desk");
    let nas = desk.add("nas");
    let alone = Home::first("alone");
    for home in [&nas, &alone] {
        let done = on_terminal(home, "kith leave", "\x04");
        assert!(done.code == Some(0) && done.stdout.contains("forgot the other"), "{done:?}");
    }
    assert_eq!(role(&desk, "nas"), "member");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_is_sent_but_not_received_is_not_shown_as_done() {
    let desk = Home::first("desk");
    let _nas = desk.add("nas");
    desk.write("trip.txt", "Lisbon");
    desk.ok(&["send", "trip.txt", "--to", "nas"]);
    let shown = on_terminal(&desk, "stty cols 100; kith transfers", "").stdout;
    assert!(shown.contains("waiting") && !shown.contains("100 %"), "{shown}");
    assert!(desk.ok(&["transfers"]).contains("100 %"), "a pipe keeps all rows");
}

#[test]
#[ignore = "full: slow"]
fn status_names_a_pending_restart_and_up_reports_it() {
    let desk = Home::first("desk");
    desk.ok(&["config", "set", "download_dir", "incoming"]);
    assert!(desk.ok(&["status"]).contains("to apply 1 changed setting"));
    assert!(desk.run(&["up"]).stderr.contains("restarted kith"));
    assert!(!desk.ok(&["status"]).contains("restart"));
}

#[test]
#[ignore = "full: slow"]
fn invite_prints_the_command_to_paste_and_a_qr_code_only_on_request() {
    let home = Home::first("desk");
    let shown = on_terminal(&home, "kith invite", "").stdout;
    assert!(shown.contains("\nkith up kithjoin") && !shown.contains('▄'), "{shown}");
    assert!(on_terminal(&home, "kith invite --qr", "").stdout.contains('▄'));
    assert!(home.ok(&["invite"]).starts_with("kithjoin"));
}

#[test]
#[ignore = "full: slow"]
fn an_include_names_the_exclusions_below_it_and_ends_none() {
    let desk = Home::first("desk");
    desk.write("notes/a/key", "secret");
    desk.ok(&["folder", "add", "notes"]);
    desk.ok(&["folder", "exclude", "notes/a/key"]);
    desk.ok(&["folder", "free", "notes/a"]);
    let done = on_terminal(&desk, "kith folder include notes/a", "");
    assert!(done.code == Some(0) && done.stdout.contains("a/key"), "{done:?}");
    let status = desk.ok(&["folder", "status", "notes", "--json"]);
    assert!(status.contains("\"a/key\""), "{status}");
}
