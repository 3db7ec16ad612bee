//! Messages and files for several devices.

use std::fs;

use super::Home;
use crate::common::{node, wait_until};

#[test]
#[ignore = "full: slow"]
fn one_wrong_name_in_a_list_sends_and_shares_nothing() {
    let laptop = Home::first("laptop");
    let _others = [laptop.add("nas"), laptop.add("old")];
    laptop.ok(&["remove", "old", "--yes"]);
    laptop.write("file", "text");
    for (to, why) in [
        ("nas,typo", "\"typo\""),
        ("nas,nas,", "empty"),
        ("nas,laptop", "this device"),
        ("nas,old", "removed"),
    ] {
        for args in [&["msg", to, "hello"][..], &["send", "file", "--to", to]] {
            let done = laptop.run(args);
            assert!(done.code != Some(0) && done.stderr.contains(why), "{done:?}");
        }
    }
    assert!(laptop.ok(&["messages"]).starts_with("no messages"));
    assert!(laptop.ok(&["pieces"]).starts_with("no shared"));
}

#[test]
#[ignore = "full: slow"]
fn each_recipient_gets_one_copy_and_an_offline_one_holds_up_no_other() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    let nas = laptop.add("nas");
    laptop.ok(&["msg", "desk,nas,DESK", "first", "--wait"]);
    for _ in 0..2 {
        let push =
            ["push", "--to", "desk, nas", "--msg", "second", "--id", "key", "--wait", "--plain"];
        assert_eq!(laptop.ok(&push), "SUCCESS\n");
    }
    for home in [&desk, &nas] {
        assert!(home.ok(&["inbox", "--plain"]).starts_with("SUCCESS 2\n"));
    }

    desk.ok(&["stop"]);
    laptop.write("file", "text");
    let late = laptop.run(&["send", "file", "--to", "desk,nas", "--wait", "--timeout", "1"]);
    assert!(late.code == Some(4) && late.stderr.contains("file for desk is still"), "{late:?}");
    desk.ok(&["up"]);
    for home in [&nas, &desk] {
        home.wait_for(&["status"], "2 online");
        home.wait_for(&["status"], "1 waiting");
        home.ok(&["receive"]);
        assert_eq!(fs::read_to_string(home.path("Downloads/file")).unwrap(), "text");
    }
}

#[test]
#[ignore = "full: slow"]
fn receiving_a_file_on_a_terminal_marks_its_message_as_read_unless_it_has_text() {
    let laptop = Home::first("laptop");
    let nas = laptop.add("nas");
    laptop.write("bare", "one");
    laptop.write("contract", "two");
    laptop.ok(&["send", "bare", "--to", "nas"]);
    laptop.ok(&["send", "contract", "--to", "nas", "--msg", "please sign"]);
    nas.wait_for(&["status"], "2 waiting");
    super::wording::on_terminal(&nas, "receive");
    let inbox = nas.run(&["inbox"]);
    assert!(inbox.stdout.contains("please sign") && !inbox.stdout.contains("bare ("), "{inbox:?}");
    assert_eq!(inbox.stderr, "");

    laptop.write("scripted", "three");
    laptop.ok(&["send", "scripted", "--to", "nas"]);
    nas.wait_for(&["status"], "1 waiting");
    nas.ok(&["receive"]);
    assert!(nas.ok(&["inbox"]).contains("scripted ("));
}

#[test]
#[ignore = "full: slow"]
fn a_name_with_a_comma_is_still_one_recipient() {
    let desk = node("desk").start();
    let attic = node("attic").set("label=attic, left").joins(desk.addr).start();
    wait_until("its name", || desk.tell(&["graph"]).contains("attic, left"));
    desk.tell(&["msg", "attic, left", "hello", "--wait"]);
    assert!(attic.tell(&["inbox"]).contains("hello"));
}
