//! Sent files arrive in the holding area, and leave it again.

use std::fs;

use super::Home;
use crate::common::{noise, signal, wait_until};
use crate::pieces::full::Small;

const HOLDING: &str = ".local/share/kith/home/holding";

impl Home {
    fn held(&self) -> usize {
        fs::read_dir(self.path(HOLDING)).map_or(0, Iterator::count)
    }

    fn crash_and_start(&self) {
        let pid = self.pid();
        signal(&pid, "KILL");
        wait_until("its end", || self.run(&["status"]).code == Some(3));
        self.ok(&["up"]);
    }

    fn wait_until_held(&self, count: usize) {
        wait_until("the files to be held", || {
            self.ok(&["transfers"]).matches("desk holds it").count() == count
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn files_and_a_pipe_are_received_after_their_sender_has_left() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    laptop.write("site/run", "#!/bin/sh");
    laptop.paste("ln -s run site/link && touch -d 2015-06-01 site/run && chmod 555 site/run site");
    laptop.ok(&["send", "site", "--to", "desk"]);
    laptop.paste("seq 300000 | node send - --name numbers --to desk");
    assert!(laptop.run(&["send", "-", "--to", "desk"]).stderr.contains("input is empty"));
    laptop.paste("! echo x | node send - --name ../x --to desk");
    laptop.wait_until_held(2);
    assert!(!desk.path("Downloads").exists());
    assert_eq!(desk.json("pieces")["pieces"].as_array().unwrap().len(), 0);

    // The sender remembers that, so a deleted original is no failure.
    desk.ok(&["down"]);
    laptop.paste("chmod 755 site && rm -rf site && node restart");
    laptop.wait_until_held(2);
    laptop.ok(&["down"]);
    desk.ok(&["up"]);
    desk.ok(&["receive"]);
    desk.paste("cd Downloads && seq 300000 | cmp - numbers && test -x site/link -a $(date -r site/run +%Y) = 2015 && chmod 755 site");
    wait_until("an empty holding area", || desk.held() == 0);
    laptop.ok(&["up"]);
    wait_until("the receipts", || laptop.ok(&["transfers"]).matches(" received ").count() == 2);

    // A file that is sent again does not depend on the user's earlier copy.
    laptop.paste("seq 300000 | node send - --name numbers --to desk");
    laptop.wait_until_held(1);
    laptop.ok(&["down"]);
    desk.paste("rm Downloads/numbers && node receive && seq 300000 | cmp - Downloads/numbers");
}

#[test]
#[ignore = "full: slow"]
fn a_crash_at_either_end_or_a_damaged_copy_loses_nothing() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    laptop.ok(&["config", "set", "upload_limit", "1MB"]);
    let send = |name: &str| {
        fs::write(laptop.path(name), noise(1, 6 << 20)).unwrap();
        laptop.ok(&["send", name, "--to", "desk", "--json"]);
        wait_until("a fetch", || desk.held() == 1);
    };
    let receive = |name: &str| {
        desk.ok(&["receive", "--out", name]);
        assert!(fs::read(desk.path(name).join(name)).unwrap() == noise(1, 6 << 20));
        assert_eq!(fs::read_dir(desk.path(name)).unwrap().count(), 1);
        wait_until("an empty holding area", || desk.held() == 0);
    };
    send("halfway");
    receive("halfway");
    send("film");
    desk.crash_and_start();
    laptop.crash_and_start();
    laptop.ok(&["config", "unset", "upload_limit"]);
    laptop.wait_until_held(1);
    desk.paste(&format!("echo rot | dd conv=notrunc of=$(echo {HOLDING}/*/film)"));
    receive("film");
}

#[test]
#[ignore = "full: slow"]
fn hundreds_of_named_files_arrive_once_each_although_the_recipient_crashes() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    for number in 0..300 {
        laptop.write(&format!("photos/{number}.jpg"), &format!("photo {number}"));
    }
    laptop.write("later/0.jpg", "another with that name");
    laptop.paste("node send photos/*.jpg later/0.jpg --to desk --json >sent");
    let sent: serde_json::Value =
        serde_json::from_slice(&fs::read(laptop.path("sent")).unwrap()).unwrap();
    assert_eq!(sent["deliveries"].as_array().unwrap().len(), 301);
    assert!(!sent["more_letters"].as_array().unwrap().is_empty());
    let states = || laptop.json("transfers")["sent"].as_array().unwrap().clone();
    wait_until("some files to be held", || {
        states().iter().filter(|file| file["held"] == true).count() > 100
    });

    let out = desk.path("in");
    std::thread::scope(|scope| {
        scope.spawn(|| desk.run(&["receive", "--out", "in"]));
        wait_until("a first file", || fs::read_dir(&out).map_or(0, Iterator::count) > 0);
        signal(desk.pid(), "KILL");
    });
    wait_until("its end", || desk.run(&["status"]).code == Some(3));
    desk.ok(&["up"]);
    desk.ok(&["receive", "--out", "in"]);
    wait_until("the receipts", || states().iter().all(|file| file["state"] == "received"));
    assert_eq!(fs::read_dir(&out).unwrap().count(), 301);
    let read = |name: &str| fs::read_to_string(out.join(name)).unwrap();
    (0..300)
        .for_each(|number| assert_eq!(read(&format!("{number}.jpg")), format!("photo {number}")));
    assert_eq!(read("0 (2).jpg"), "another with that name");
}

#[test]
#[ignore = "full: slow"]
fn failed_files_stay_listed_however_many_arrive_after_them() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    desk.ok(&["down"]);
    laptop.paste(
        "echo a >lost && echo b >gone && node send lost gone --to desk --json && rm lost gone",
    );
    laptop.paste("mkdir many && seq 70 | split -l 1 - many/ && node send many/* --to desk --json");
    desk.ok(&["up"]);
    wait_until("the messages", || desk.ok(&["receive", "--list"]).lines().count() == 1 + 72);
    let done = desk.run(&["receive"]);
    assert_eq!(done.code, Some(1), "{done:?}");
    wait_until("the receipts", || !laptop.ok(&["transfers"]).contains(" waiting "));
    assert_eq!(laptop.ok(&["transfers"]).matches(" failed ").count(), 2);
}

#[test]
#[ignore = "full: slow"]
fn past_the_limit_both_sides_say_that_a_file_waits_and_its_loss_is_reported() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    desk.ok(&["config", "set", "holding_limit", "5B"]);
    laptop.write("invoice/scan.pdf", "invoice");
    laptop.write("contract/scan.pdf", "deal");
    assert!(
        laptop
            .ok(&["send", "invoice/scan.pdf", "--to", "desk"])
            .contains("keep this device online")
    );
    laptop.wait_for(&["transfers"], "exceeds the holding_limit of desk");
    desk.wait_for(&["receive", "--list"], "exceeds the holding_limit of this device");
    fs::remove_dir_all(laptop.path("invoice")).unwrap();
    laptop.ok(&["send", "contract/scan.pdf", "--to", "desk"]);
    laptop.wait_until_held(1);
    let done = desk.run(&["receive"]);
    assert!(done.code == Some(1) && done.stderr.contains("deleted or moved"), "{done:?}");
    assert_eq!(fs::read(desk.path("Downloads/scan.pdf")).unwrap(), b"deal");
    laptop.wait_for(&["status"], "1 sent and failed");
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_a_full_disk_holds_nothing_and_loses_nothing() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    let Some(_holding) = Small::mount(desk.path(HOLDING), 4) else { return };
    let Some(_out) = Small::mount(desk.path("full"), 1) else { return };
    let Some(spool) = Small::mount(laptop.path(".local/share/kith/home/spool"), 2) else { return };
    laptop.paste("! seq 900000 | node send - --to desk");
    assert_eq!(fs::read_dir(&spool.0).unwrap().count(), 0);
    laptop.paste("seq 200000 >small && node send small --to desk");
    laptop.wait_until_held(1);
    assert_eq!(desk.run(&["receive", "--out", "full"]).code, Some(1));
    laptop.paste("seq 900000 >large && node send large --to desk");
    laptop.wait_for(&["transfers"], "too full to hold it");
    laptop.paste("rm small");
    desk.paste(
        "node receive && seq 200000 | cmp - Downloads/small && seq 900000 | cmp - Downloads/large",
    );
    wait_until("an empty holding area", || desk.held() == 0);
}

#[test]
#[ignore = "full: slow"]
fn a_held_file_outlasts_the_databases_but_not_the_deletion_of_its_message() {
    let laptop = Home::first("laptop");
    let desk = laptop.add("desk");
    for (deleter, command) in [
        (&desk, "messages delete --with laptop"),
        (&laptop, "messages delete --with desk --everywhere"),
    ] {
        laptop.paste(&format!("echo {command} | node send - --to desk"));
        laptop.wait_until_held(1);
        deleter.paste(&format!("node {command}"));
        wait_until("an empty holding area", || desk.held() == 0);
        laptop.wait_until_held(0);
    }
    laptop.paste("echo only | node send - --name last.part --to desk");
    laptop.wait_until_held(1);
    laptop.ok(&["down"]);
    for database in ["letters", "pieces"] {
        desk.paste(&format!("node down && echo rot >{HOLDING}/../{database}.redb && node up"));
    }
    desk.wait_for(&["logs"], "no longer listed, and was moved to");
    desk.paste(&format!("test \"$(cat {HOLDING}/../unlisted/*/*)\" = only"));
}
