//! The member list and the access check, on real daemons.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::Arc;
use std::thread;

use tempfile::TempDir;

use crate::common::{LONG, Node, node, text, wait_or_say, wait_until};

fn founder() -> Node {
    let desk = node("desk").set("network.secret=hush").start();
    desk.tell(&["members", "enable"]);
    desk
}

fn invite(admin: &Node, terms: &[&str]) -> String {
    admin.tell(&[&["invite"], terms].concat()).trim().into()
}

fn joined(admin: &Node, label: &str, terms: &[&str]) -> Node {
    let new = node(label).joins_by(&invite(admin, terms)).start();
    wait_or_say("a link", || new.linked(&admin.id), || new.stderr());
    new
}

/// Runs `join --no-run`, and returns its exit code and its errors.
fn join_in(home: &Arc<TempDir>, line: &str) -> (Option<i32>, String) {
    let mut join = node("new").at(home.clone()).joins_by(line).arg("--no-run").spawn();
    let code = join.end().code();
    wait_until("the error", || code == Some(0) || join.stderr().contains("try:"));
    (code, join.stderr())
}

fn home() -> Arc<TempDir> {
    Arc::new(TempDir::new().unwrap())
}

fn names(node: &Node) -> Vec<String> {
    let members = node.json("members");
    let current =
        members["members"].as_array().unwrap().iter().filter(|member| member["role"] != "removed");
    current.map(|member| text(&member["name"])).collect()
}

/// A service that greets each client with a word, and then stays connected.
fn service(word: &'static str) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    thread::spawn(move || {
        let mut clients = Vec::new();
        for mut client in listener.incoming().flatten() {
            let _ = writeln!(client, "{word}");
            clients.push(client);
        }
    });
    port
}

fn forward(from: &Node, to: &str) -> u16 {
    let said = from.tell(&["forward", "0", to]);
    said.split([':', ' ']).nth(1).unwrap().parse().unwrap()
}

/// The next line; empty if the connection has ended.
fn line(connection: &mut BufReader<TcpStream>) -> String {
    let mut line = String::new();
    if let Err(error) = connection.read_line(&mut line) {
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionReset);
    }
    line.trim().into()
}

fn connect(port: u16) -> BufReader<TcpStream> {
    let stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_read_timeout(Some(LONG)).unwrap();
    BufReader::new(stream)
}

#[test]
#[ignore = "full: slow"]
fn a_bad_invitation_is_refused_with_its_reason_and_writes_nothing() {
    let desk = founder();
    let used = invite(&desk, &[]);
    let expired = invite(&desk, &["--for", "1s"]);
    let revoked = invite(&desk, &[]);
    let valid = invite(&desk, &[]);
    assert_eq!(join_in(&home(), &used).0, Some(0));
    desk.tell(&["invite", "--revoke", &revoked]);
    wait_until("it expires", || desk.tell(&["invite", "--list"]).contains("expired"));
    let truncated = &valid[..valid.len() - 8];
    for (line, reason) in [
        (&*used, "already been used"),
        (&expired, "expired"),
        (&revoked, "revoked"),
        (truncated, "wrong or missing"),
    ] {
        let home = home();
        let (code, said) = join_in(&home, line);
        assert!(code != Some(0) && said.contains(reason), "{said}");
        assert_eq!(fs::read_dir(home.path()).unwrap().count(), 0, "{reason}");
    }
    assert_eq!(names(&desk), ["desk", "new"]);
}

#[test]
#[ignore = "full: slow"]
fn several_devices_are_removed_only_if_every_name_is_known() {
    let desk = founder();
    for (digit, name) in [("1", "web1"), ("2", "web2"), ("3", "web3")] {
        desk.tell(&["members", "add", &digit.repeat(64), name]);
    }
    let mistyped = desk.ask(&["remove", "web1", "mail", "proxy", "--yes"]);
    assert_eq!((mistyped.code, mistyped.errors().len()), (Some(1), 2), "{mistyped:?}");
    assert!(mistyped.stderr.starts_with("no device was removed"), "{mistyped:?}");
    let unconfirmed = desk.ask(&["remove", "web1", "web2"]);
    assert_eq!(unconfirmed.code, Some(2));
    assert_eq!(unconfirmed.stderr.matches("This removes").count(), 2, "{unconfirmed:?}");
    assert_eq!(names(&desk).len(), 4);

    let several = desk.tell(&["remove", "web1", "web2", "11111111", "--yes", "--json"]);
    let several: Vec<serde_json::Value> = serde_json::from_str(&several).unwrap();
    assert_eq!(Vec::from_iter(several.iter().map(|one| text(&one["name"]))), ["web1", "web2"]);
    let one = desk.tell(&["remove", "web3", "--yes", "--json"]);
    assert_eq!(serde_json::from_str::<serde_json::Value>(&one).unwrap()["name"], "web3");
    assert_eq!(names(&desk), ["desk"]);
}

#[test]
#[ignore = "full: slow"]
fn a_removal_of_several_devices_that_partly_fails_says_which_are_left() {
    let desk = founder();
    let _nas = joined(&desk, "nas", &[]);
    desk.tell(&["members", "promote", "nas"]);
    let done = desk.ask(&["remove", "desk", "nas", "--yes"]);
    assert_eq!(done.code, Some(1), "{done:?}");
    assert!(done.stdout.starts_with("removed nas"), "{done:?}");
    for part in ["removed only 1 of 2 devices", "because: desk: ", "last admin"] {
        assert!(done.stderr.contains(part), "{done:?}");
    }
    assert_eq!(names(&desk), ["desk"]);
}

#[test]
#[ignore = "full: slow"]
fn of_many_simultaneous_joins_one_succeeds_and_the_use_survives_a_crash() {
    let desk = founder();
    let line = invite(&desk, &[]);
    let homes: Vec<_> = (0..6).map(|_| home()).collect();
    let codes: Vec<_> = thread::scope(|scope| {
        let joins: Vec<_> =
            homes.iter().map(|home| scope.spawn(|| join_in(home, &line).0)).collect();
        joins.into_iter().map(|join| join.join().unwrap()).collect()
    });
    assert_eq!(codes.iter().filter(|code| **code == Some(0)).count(), 1, "{codes:?}");
    let port = format!("network.controller.listen.port={}", desk.addr.port());
    let crashed = desk.kill();
    let (code, said) = join_in(&home(), &line);
    assert!(code == Some(1) && said.contains("not running"), "{said}");
    let desk = node("desk").set("network.secret=hush").set(&port).at(crashed).start();
    assert!(join_in(&home(), &line).1.contains("already been used"));

    // The winner was interrupted before it wrote its settings.
    let winner = &homes[codes.iter().position(|code| *code == Some(0)).unwrap()];
    fs::remove_dir_all(winner.path().join(".config")).unwrap();
    let new = node("new").at(winner.clone()).joins_by(&line).start();
    wait_until("a link", || new.linked(&desk.id));
    assert_eq!(names(&desk), ["desk", "new"]);

    // A container repeats its join at each start.
    drop(desk);
    assert_eq!(join_in(&new.kill(), &line).0, Some(0));
}

#[test]
#[ignore = "full: slow"]
fn offers_and_forwards_survive_a_rename_and_follow_a_replacement() {
    let desk = founder();
    let nas = joined(&desk, "nas", &[]);
    let at_nas = service("old nas");
    let at_desk = service("desk");
    nas.tell(&["offer", &format!("22=localhost:{at_nas}"), "--to", "desk"]);
    desk.tell(&["offer", &format!("22=localhost:{at_desk}"), "--to", "nas"]);
    let to_nas = forward(&desk, "nas:22");
    let mut open = connect(to_nas);
    assert_eq!(line(&mut open), "old nas");

    desk.tell(&["rename", "nas", "attic"]);
    desk.tell(&["rename", "study"]);
    wait_until("the new names", || {
        nas.json("status")["label"] == "attic" && nas.peer(&desk.id)["label"] == "study"
    });
    assert_eq!(line(&mut connect(to_nas)), "old nas");
    assert_eq!(line(&mut connect(forward(&nas, "desk:22"))), "desk");

    let impostor = joined(&desk, "nas", &[]);
    assert_eq!(line(&mut connect(forward(&impostor, "study:22"))), "");
    let new = joined(&desk, "localhost", &["--replace", "attic"]);
    assert_eq!(line(&mut open), "");
    new.tell(&["offer", &format!("22=localhost:{}", service("new nas"))]);
    assert_eq!(line(&mut connect(to_nas)), "new nas");
    assert_eq!(line(&mut connect(forward(&new, "study:22"))), "desk");
    assert_eq!(names(&desk), ["attic", "nas-2", "study"]);
    assert!(desk.tell(&["forwards"]).contains("attic:22"));
}

#[test]
#[ignore = "full: slow"]
fn a_removal_needs_confirmation_and_a_damaged_list_stops_the_start() {
    let desk = founder();
    let nas = joined(&desk, "nas", &[]);
    assert_eq!(desk.ask(&["remove", "nas"]).code, Some(2));
    assert!(desk.ask(&["remove", "desk", "--yes"]).stderr.contains("last admin"));
    assert!(desk.linked(&nas.id));
    let file = desk.state.join("members.bin");
    let home = desk.kill();
    let bytes = fs::read(&file).unwrap();
    fs::write(&file, &bytes[..bytes.len() / 2]).unwrap();
    let mut desk = node("desk").at(home).spawn();
    assert_eq!(desk.end().code(), Some(1));
    wait_until("the reason", || desk.stderr().contains("cannot read the member list"));
}

#[test]
fn a_first_device_that_has_lost_its_list_admits_no_removed_device() {
    let desk = founder();
    // It is off during its removal, so its own list still has it as a member.
    let stolen = joined(&desk, "stolen", &[]).kill();
    desk.tell(&["remove", "stolen", "--yes"]);
    let file = desk.state.join("members.bin");
    let home = desk.kill();
    fs::remove_file(file).unwrap();

    let desk = node("desk").set("network.secret=hush").at(home).start();
    let stolen = node("stolen").set("network.secret=hush").at(stolen).start();
    let refused = stolen.ask(&["connect", &desk.addr.to_string()]);
    assert!(refused.stderr.contains("was removed from the network"), "{refused:?}");
    assert!(!desk.linked(&stolen.id));
    joined(&desk, "laptop", &[]);
    assert_eq!(names(&desk), ["desk", "laptop"]);
    assert!(desk.tell(&["members", "recovery-code"]).contains("kithrecover1"));
}

#[test]
#[ignore = "full: slow"]
fn without_a_list_a_grant_stays_with_its_key_across_restarts() {
    let offer = format!("forward.offer=[\"22=localhost:{} for laptop\"]", service("nas"));
    let nas = node("nas").set(&offer).start();
    assert!(nas.tell(&["status"]).contains("no known device has that name"));
    let laptop = node("laptop").joins(nas.addr).start();
    wait_until("a link", || laptop.linked(&nas.id));
    assert_eq!(line(&mut connect(forward(&laptop, "nas:22"))), "nas");
    let capital = node("Laptop").joins(nas.addr).start();
    wait_until("a link", || capital.linked(&nas.id));
    assert_eq!(line(&mut connect(forward(&capital, "nas:22"))), "");
    let saved = || {
        fs::read_to_string(nas.state.join("forwards.toml"))
            .is_ok_and(|text| text.contains(&laptop.id))
    };
    wait_until("the key is saved", saved);
}

#[test]
#[ignore = "full: slow"]
fn a_ban_also_stops_messages_and_broadcasts_that_others_pass_on() {
    let desk = node("desk").start();
    let nas = node("nas").joins(desk.addr).start();
    let laptop = node("laptop").joins(nas.addr).start();
    wait_until("a mesh", || desk.linked(&laptop.id) && nas.linked(&laptop.id));
    desk.tell(&["ban", "laptop"]);
    assert!(desk.ask(&["push", "--to", "laptop", "--msg", "door code"]).stderr.contains("banned"));
    wait_until("the nas knows", || !laptop.linked(&desk.id));
    laptop.tell(&["shout", "from the laptop"]);
    wait_until("the nas hears it", || nas.stdout().contains("from the laptop"));
    nas.tell(&["shout", "from the nas"]);
    wait_until("the desk hears the nas", || desk.stdout().contains("from the nas"));
    assert!(!desk.stdout().contains("from the laptop"));
}

#[test]
fn an_unpin_ends_the_connections_that_the_pin_allowed() {
    let laptop = node("laptop").start();
    let nas = node("nas").set("network.trust=pinned-only").start();
    nas.tell(&["pin", &laptop.id]);
    nas.tell(&["offer", &format!("22=localhost:{}", service("nas"))]);
    laptop.tell(&["connect", &nas.addr.to_string()]);
    let mut open = connect(forward(&laptop, "nas:22"));
    assert_eq!(line(&mut open), "nas");
    nas.tell(&["unpin", "laptop"]);
    assert_eq!(line(&mut open), "");
    assert!(!nas.linked(&laptop.id));
}

#[test]
fn invite_refuses_while_a_changed_secret_waits_for_a_restart() {
    let home = home();
    let file = home.path().join("config/network/default.toml");
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(&file, "[network]\nsecret = \"old\"\n").unwrap();
    let desk = node("desk").arg("-c").arg("config").at(home).start();
    assert!(invite(&desk, &[]).starts_with("kithjoin1"));
    fs::write(&file, "[network]\nsecret = \"new\"\n").unwrap();
    let done = desk.ask(&["invite"]);
    assert!(
        done.stdout.is_empty() && done.stderr.contains("network.secret has changed"),
        "{done:?}"
    );
}
