//! What the sender and the recipient are told about a file that was sent.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use crate::common::{Node, node, noise, text, wait_or_say, wait_until};

/// A sender and a recipient that can write to each other.
fn pair() -> (Node, Node) {
    paired(node("laptop").start())
}

fn paired(laptop: Node) -> (Node, Node) {
    let desk = node("desk").joins(laptop.addr).start();
    wait_until("the recipient's key", || laptop.json("relays")["nodes"][0]["state"] == "ready");
    (laptop, desk)
}

fn path(at: &Node, name: &str) -> PathBuf {
    at.home.path().join(name)
}

/// Writes a file and sends it. Returns the id of the message once that has arrived.
fn send(from: &Node, name: &str, content: &[u8]) -> String {
    fs::write(path(from, name), content).expect("written");
    let sent = from.tell(&["send", name, "--to", "desk", "--json"]);
    let sent: Value = serde_json::from_str(&sent).expect("JSON");
    assert_eq!(sent["deliveries"][0]["state"], "waiting", "{sent:#}");
    let id = text(&sent["letter"]["id"]);
    wait_until("the message", || {
        from.tell(&["messages", "show", &id, "--json"]).contains("\"delivered\"")
    });
    id
}

/// Waits until the sent files, oldest first, read `STATE: WHY` and begin with these texts.
fn wait_sent(sender: &Node, expected: &[&str]) {
    let lines = || -> Vec<String> {
        let line = |file: &Value| format!("{}: {}", text(&file["state"]), text(&file["why"]));
        sender.json("transfers")["sent"].as_array().expect("a list").iter().map(line).collect()
    };
    let matches = |lines: Vec<String>| {
        lines.len() == expected.len() && lines.iter().zip(expected).all(|(l, e)| l.starts_with(e))
    };
    wait_or_say(&format!("{expected:?}"), || matches(lines()), || lines().join("\n"));
}

/// The names and contents in a node's download directory.
fn downloads(at: &Node) -> Vec<String> {
    let entries = fs::read_dir(path(at, "Downloads")).expect("it exists");
    let show = |entry: fs::DirEntry| {
        let content = fs::read_to_string(entry.path()).expect("a text");
        format!("{}={content}", entry.file_name().display())
    };
    let mut files: Vec<String> = entries.map(|entry| show(entry.expect("an entry"))).collect();
    files.sort();
    files
}

#[test]
#[ignore = "full: slow"]
fn files_that_are_moved_while_the_recipient_is_off_arrive() {
    let (laptop, desk) = pair();
    let desk_home = desk.kill();
    fs::create_dir(path(&laptop, "archive")).unwrap();
    for name in ["before.txt", "after.txt"] {
        fs::write(path(&laptop, name), name).unwrap();
        laptop.tell(&["send", name, "--to", "desk"]);
    }
    fs::rename(path(&laptop, "before.txt"), path(&laptop, "archive/1.txt")).unwrap();
    let laptop = node("laptop").at(laptop.kill()).start();
    fs::rename(path(&laptop, "after.txt"), path(&laptop, "archive/2.txt")).unwrap();
    let desk = node("desk").at(desk_home).joins(laptop.addr).start();
    wait_until("the messages", || desk.tell(&["receive", "--list"]).matches(".txt").count() == 2);
    desk.tell(&["receive"]);
    assert_eq!(downloads(&desk), ["after.txt=after.txt", "before.txt=before.txt"]);
    wait_sent(&laptop, &["received", "received"]);
}

#[test]
#[ignore = "full: slow"]
fn a_send_that_fails_shares_nothing() {
    let (laptop, _desk) = pair();
    send(&laptop, "earlier.txt", b"1");
    fs::write(path(&laptop, "new.txt"), "2").unwrap();
    std::os::unix::fs::symlink("new.txt", path(&laptop, "link")).unwrap();
    let sent = laptop.ask(&["send", "earlier.txt", "link", "new.txt", "--to", "desk"]);
    assert!(sent.code == Some(1) && sent.stderr.contains("no file was sent"), "{sent:?}");
    assert!(!sent.stderr.contains("stays shared"), "{sent:?}");
    wait_until("only the earlier file", || {
        let listed = laptop.tell(&["pieces"]);
        listed.contains("earlier.txt") && !listed.contains("new.txt")
    });
    wait_sent(&laptop, &["waiting"]);
}

#[test]
#[ignore = "full: slow"]
fn a_changed_or_deleted_file_fails_at_both_ends_and_blocks_no_other() {
    let (laptop, desk) = pair();
    send(&laptop, "cv.txt", b"typo");
    send(&laptop, "cv.txt", b"corrected");
    send(&laptop, "edited.txt", b"before");
    send(&laptop, "gone.txt", b"back");
    send(&laptop, "other.txt", b"other");
    fs::write(path(&laptop, "edited.txt"), "BEFORE").unwrap();
    fs::create_dir(path(&laptop, ".Trash")).unwrap();
    fs::rename(path(&laptop, "gone.txt"), path(&laptop, ".Trash/gone.txt")).unwrap();

    let first = desk.ask(&["receive"]);
    assert_eq!(first.code, Some(1), "{first:?}");
    assert!(!first.stderr.contains("cannot receive cv.txt"), "it is superseded: {first:?}");
    assert!(first.stderr.contains("skipped an earlier cv.txt"), "{first:?}");
    for name in ["edited.txt", "gone.txt"] {
        assert!(first.stderr.contains(&format!("cannot receive {name}")), "{first:?}");
    }
    assert_eq!(downloads(&desk), ["cv.txt=corrected", "other.txt=other"]);
    let changed = "failed: the file has changed";
    wait_sent(&laptop, &[changed, "received", changed, "failed: the file was deleted", "received"]);
    let status = desk.tell(&["status"]);
    assert!(status.contains("none waiting, 2 failed"), "cv.txt was replaced: {status}");

    // A failure is an error only once, and a file that is back is received.
    fs::rename(path(&laptop, ".Trash/gone.txt"), path(&laptop, "gone.txt")).unwrap();
    let second = desk.ask(&["receive"]);
    assert!(second.code == Some(0) && second.stderr.contains("skipped edited.txt"), "{second:?}");
    assert!(!second.stderr.contains("cv.txt"), "{second:?}");
    wait_sent(&laptop, &[changed, "received", changed, "received", "received"]);
}

#[test]
#[ignore = "full: slow"]
fn the_sender_sees_a_deleted_forgotten_or_declined_file_without_a_download() {
    let (laptop, desk) = pair();
    send(&laptop, "deleted.txt", b"1");
    send(&laptop, "forgotten.txt", b"2");
    let message = send(&laptop, "declined.txt", b"3");
    fs::remove_file(path(&laptop, "deleted.txt")).unwrap();
    laptop.tell(&["forget", "forgotten.txt"]);
    desk.tell(&["messages", "delete", &message]);
    let reasons = [
        "failed: the file was deleted",
        "failed: the sender has stopped sharing",
        "failed: desk has deleted the message",
    ];
    wait_sent(&laptop, &reasons);
    wait_until("the recipient's list", || {
        desk.tell(&["receive", "--list"]).matches("failed (").count() == 2
    });
}

#[test]
#[ignore = "full: slow"]
fn states_survive_restarts_and_an_offline_sender_is_called_offline() {
    let (laptop, desk) = pair();
    send(&laptop, "cv.txt", b"text");
    let (id, home) = (laptop.id.clone(), laptop.kill());
    wait_until("the sender's absence", || desk.tell(&["receive", "--list"]).contains("offline"));
    let unheard = desk.ask(&["msg", "laptop", "hello", "--wait", "--timeout", "1"]);
    assert_eq!(unheard.code, Some(4), "{unheard:?}");
    let offline = desk.ask(&["receive"]);
    assert!(offline.code == Some(1) && offline.stderr.contains("laptop is offline"), "{offline:?}");

    let laptop = node("laptop").at(home).joins(desk.addr).start();
    wait_sent(&laptop, &["waiting: desk has not downloaded"]);
    wait_until("the sender's return", || desk.sees(&id) == "alive");
    desk.tell(&["receive"]);
    let (laptop_home, desk_home) = (laptop.kill(), desk.kill());
    let laptop = node("laptop").at(laptop_home).start();
    let desk = node("desk").at(desk_home).joins(laptop.addr).start();
    wait_sent(&laptop, &["received"]);
    assert!(laptop.tell(&["transfers"]).starts_with("SENT FILE"));
    assert_eq!(desk.tell(&["receive"]), "no files are waiting\n");
}

#[test]
#[ignore = "full: slow"]
fn a_download_that_waits_for_its_sender_survives_crashes_until_it_is_stopped_or_done() {
    let (laptop, mut desk) = pair();
    send(&laptop, "stopped.txt", b"1");
    send(&laptop, "wanted.txt", b"2");
    let home = laptop.kill();
    fs::create_dir(path(&desk, "Downloads")).unwrap();
    let listed: Value = serde_json::from_str(&desk.tell(&["receive", "--list", "--json"])).unwrap();
    for (file, out) in [(0, "Downloads"), (1, "Downloads"), (1, "Downloads/copy.txt")] {
        let ticket = text(&listed["files"][file]["ticket"]);
        let late = desk.ask(&["get", &ticket, "--out", out, "--force", "--timeout", "1"]);
        assert_eq!(late.code, Some(4), "{late:?}");
    }
    desk.tell(&["transfers", "--stop", "1"]);
    let transfers = |at: &Node| at.json("transfers")["transfers"].as_array().unwrap().clone();
    for _ in 0..2 {
        desk = node("desk").at(desk.kill()).start();
        wait_until("two waiting downloads", || transfers(&desk).len() == 2);
        assert_eq!(transfers(&desk)[0]["name"], "wanted.txt");
    }

    let laptop = node("laptop").at(home).joins(desk.addr).start();
    wait_sent(&laptop, &["", "received"]);
    wait_until("both copies", || transfers(&desk).iter().all(|one| one["phase"] == "done"));
    assert_eq!(downloads(&desk), ["copy.txt=2", "wanted.txt=2"]);

    // A request is answered once the queue is saved.
    desk.tell(&["get", &text(&listed["files"][0]["ticket"])]);
    let desk = node("desk").at(desk.kill()).start();
    wait_until("the list of files", || desk.tell(&["pieces"]).contains("wanted.txt"));
    let again = transfers(&desk);
    assert!(again.iter().all(|one| !text(&one["path"]).contains("Downloads")), "{again:?}");
}

#[test]
#[ignore = "full: slow"]
fn a_taken_name_gets_a_number_and_a_file_that_is_sent_again_arrives_again() {
    let (laptop, desk) = pair();
    fs::create_dir(path(&desk, "Downloads")).unwrap();
    fs::write(path(&desk, "Downloads/cv.txt"), "mine").unwrap();
    for round in 0..3 {
        send(&laptop, "cv.txt", b"theirs");
        assert!(desk.tell(&["receive"]).ends_with("/Downloads/cv (2).txt\n"));
        assert_eq!(downloads(&desk), ["cv (2).txt=theirs", "cv.txt=mine"]);
        if round == 1 {
            fs::remove_file(path(&desk, "Downloads/cv (2).txt")).unwrap();
        }
    }
    wait_until("one upload for the three shares", || {
        let all = laptop.json("transfers");
        let transfers = all["transfers"].as_array().unwrap().iter();
        transfers.filter(|one| !one["receivers"][0].is_null()).count() == 1
    });
    send(&laptop, "cv.txt", b"forced");
    desk.tell(&["receive", "--force"]);
    assert_eq!(downloads(&desk), ["cv (2).txt=theirs", "cv.txt=forced"]);
    wait_sent(&laptop, &["received"; 4]);

    // Only what was there before the command is overwritten.
    for dir in ["a", "b"] {
        fs::create_dir(path(&laptop, dir)).unwrap();
        send(&laptop, &format!("{dir}/cv.txt"), dir.as_bytes());
    }
    desk.tell(&["receive", "--force"]);
    assert_eq!(downloads(&desk), ["cv (2).txt=theirs", "cv (3).txt=a", "cv.txt=b"]);
}

#[test]
#[ignore = "full: slow"]
fn send_waits_until_the_file_is_received_fails_or_times_out() {
    let (laptop, desk) = pair();
    let waiting = |name: &str| {
        wait_until("the message", || desk.tell(&["receive", "--list"]).contains(name));
    };
    for name in ["late.txt", "gone.txt", "cv.txt"] {
        fs::write(path(&laptop, name), name).unwrap();
    }
    let late = laptop.ask(&["send", "late.txt", "--to", "desk", "--wait", "--timeout", "1"]);
    assert_eq!(late.code, Some(4), "{late:?}");
    std::thread::scope(|scope| {
        let send = |name| laptop.ask(&["send", name, "--to", "desk", "--wait", "--timeout", "60"]);
        let sent = scope.spawn(move || send("cv.txt"));
        waiting("cv.txt");
        desk.tell(&["receive"]);
        let sent = sent.join().unwrap();
        assert!(
            sent.code == Some(0) && sent.stdout.ends_with("desk received cv.txt\n"),
            "{sent:?}"
        );

        let gone = scope.spawn(move || send("gone.txt"));
        waiting("gone.txt");
        fs::remove_file(path(&laptop, "gone.txt")).unwrap();
        let gone = gone.join().unwrap();
        assert!(gone.code == Some(1) && gone.stderr.contains("was deleted"), "{gone:?}");
    });
}

#[test]
#[ignore = "full: slow"]
fn receive_returns_when_the_sender_goes_away_and_the_download_continues_when_it_is_back() {
    let (laptop, desk) =
        paired(node("laptop").set("pieces.upload_bytes_per_second=100000").start());
    let film = noise(1, 20 << 20);
    send(&laptop, "film.mkv", &film);
    let home = std::thread::scope(|scope| {
        let received = scope.spawn(|| desk.ask(&["receive"]));
        wait_sent(&laptop, &["transferring"]);
        let home = laptop.kill();
        let received = received.join().unwrap();
        assert!(received.stderr.contains("laptop is offline"), "{received:?}");
        home
    });
    let laptop = node("laptop").at(home).set("pieces.upload_bytes_per_second=0");
    let laptop = laptop.joins(desk.addr).start();
    wait_sent(&laptop, &["received"]);
    assert!(fs::read(path(&desk, "Downloads/film.mkv")).unwrap() == film);
}

#[test]
#[ignore = "full: slow"]
fn an_unusable_download_directory_is_named_with_the_file() {
    let laptop = node("laptop").start();
    let desk = node("desk").set("pieces.dir=/dev/null/in").joins(laptop.addr).start();
    wait_until("the recipient's key", || laptop.json("relays")["nodes"][0]["state"] == "ready");
    send(&laptop, "cv.txt", b"text");
    let failed = desk.ask(&["receive"]);
    assert_eq!(failed.code, Some(1), "{failed:?}");
    assert!(failed.stderr.contains("cannot receive cv.txt into /dev/null/in"), "{failed:?}");
}

#[test]
#[ignore = "full: slow"]
fn receive_finds_a_file_behind_more_messages_than_one_page_holds() {
    let (laptop, desk) = pair();
    send(&laptop, "report.txt", b"important");
    assert!(desk.tell(&["receive", "--list"]).contains("report.txt"));
    let text = "x".repeat(60_000);
    for _ in 0..80 {
        laptop.tell(&["msg", "desk", &text]);
    }
    send(&laptop, "later.txt", b"too");
    wait_until("the messages", || desk.json("letters")["conversations"][0]["received"] == 82);
    let desk = node("desk").at(desk.kill()).joins(laptop.addr).start();
    let said = desk.tell(&["receive"]);
    assert!(said.contains("report.txt") && said.contains("later.txt"), "{said}");
}

#[test]
#[ignore = "full: slow"]
fn a_file_that_was_received_and_deleted_is_released_at_both_ends() {
    let (laptop, desk) = pair();
    send(&laptop, "gone.txt", b"one");
    send(&laptop, "kept.txt", b"two");
    desk.tell(&["receive"]);
    wait_sent(&laptop, &["received", "received"]);
    send(&laptop, "open.txt", b"three");
    for file in
        [path(&laptop, "gone.txt"), path(&laptop, "open.txt"), path(&desk, "Downloads/gone.txt")]
    {
        fs::remove_file(file).expect("it is there");
    }
    let stopped = |mut node: Node| {
        node.signal("TERM");
        node.end();
        node.kill()
    };
    let laptop = node("laptop").at(stopped(laptop)).start();
    let desk = node("desk").at(stopped(desk)).joins(laptop.addr).start();
    for end in [&laptop, &desk] {
        wait_until("the release", || {
            let files = end.tell(&["pieces"]);
            files.contains("kept.txt") && !files.contains("gone.txt")
        });
    }
    assert!(laptop.tell(&["pieces"]).contains("open.txt"));
    wait_sent(&laptop, &["received", "received", "failed"]);
}
