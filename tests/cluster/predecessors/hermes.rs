//! The commands, text socket and message delivery of Hermes.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::process::Command;

use super::own_network;
use crate::common::letters::{cluster, pull, push, wait_kept_and_known, wait_pulled, wait_state};
use crate::common::ports::free_port;
use crate::common::{LONG, Node, Setup, node, skipped, typed, wait_for_full_mesh, wait_until};

const FIVE: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

fn with_socket(setup: Setup) -> (Node, u16) {
    let port = free_port();
    (setup.set(&format!("control.hermes_port={port}")).start(), port)
}

fn send(port: u16, request: &str) -> TcpStream {
    let mut stream = TcpStream::connect(("127.0.0.1", port)).unwrap();
    stream.set_read_timeout(Some(LONG)).unwrap();
    stream.write_all(request.as_bytes()).unwrap();
    stream
}

/// The result of each read, until the node closes the connection.
fn reads(port: u16, request: &str) -> Vec<String> {
    let mut stream = send(port, request);
    let mut buffer = [0; 1024];
    std::iter::from_fn(|| {
        let length = stream.read(&mut buffer).unwrap();
        (length > 0).then(|| String::from_utf8_lossy(&buffer[..length]).into())
    })
    .collect()
}

fn wait_for_message(node: &Node, text: &str) {
    wait_until("the message arrives", || node.tell(&["inbox", "--peek"]).contains(text));
}

fn wait_for_link(from: &Node, to: &Node) {
    wait_until("they connect", || from.linked(&to.id) && from.sees(&to.id) == "alive");
}

#[test]
fn pushed_messages_are_pulled_once_and_outlive_a_client_that_goes_away() {
    let (alice, from) = with_socket(node("alice"));
    let (bob, to) = with_socket(node("bob").joins(alice.addr));
    wait_for_link(&alice, &bob);
    assert_eq!(reads(to, "PULL"), ["SUCCESS 0\n"]);
    for (text, word) in [("first MSG: ü", "first"), ("second\nline", "second")] {
        assert_eq!(reads(from, &format!("PUSH IP:127.0.0.1 MSG:{text}")), ["SUCCESS"]);
        wait_for_message(&bob, word);
    }
    for bad in [
        "PULL / HTTP/1.1\r\n\r\n",
        "PUSH IP:127.0.0.9 MSG:x",
        "PUSH IP:127.0.0.1 MSG:",
        &format!("PUSH IP:127.0.0.1 MSG:{}", "x".repeat(70_000)),
    ] {
        assert_eq!(reads(to, bad), ["FAIL"]);
    }
    send(to, "PULL").read_exact(&mut [0; 10]).unwrap();
    wait_until("the node notices", || bob.stderr().matches("a Hermes request failed").count() == 5);

    // A restart ends the lease, so only what is marked as read stays away.
    let (bob, to) = with_socket(node("bob").at(bob.kill()).joins(alice.addr));
    wait_for_link(&bob, &alice);
    let _silent = send(to, "");
    assert_eq!(
        reads(to, "PULL"),
        ["SUCCESS 2\n", "IP: 127.0.0.1 MSG:first MSG: ü\n", "IP: 127.0.0.1 MSG:second\\nline\n"]
    );
    let (_bob, to) = with_socket(node("bob").at(bob.kill()));
    assert_eq!(reads(to, "PULL"), ["SUCCESS 0\n"]);
}

#[test]
fn a_port_in_use_is_reported_and_does_not_stop_the_node() {
    let (_alice, port) = with_socket(node("alice"));
    let bob = node("bob").set(&format!("control.hermes_port={port}")).start();
    wait_until("the log says why", || bob.stderr().contains("choose another control.hermes_port"));
}

#[test]
fn another_user_is_refused() {
    if !rustix::process::geteuid().is_root() {
        return skipped("only root can start a client as another user");
    }
    let (alice, port) = with_socket(node("alice"));
    let script = format!("exec 3<>/dev/tcp/127.0.0.1/{port}; printf PULL >&3; cat <&3");
    let done = Command::new("bash").args(["-c", &script]).uid(65_534).output().unwrap();
    assert_eq!(done.stdout, b"FAIL", "{done:?}");
    wait_until("the log says why", || alice.stderr().contains("belongs to another user"));
}

#[test]
fn a_bare_ip_follows_a_restarted_node_but_never_picks_one_of_two() {
    let alice = node("alice").start();
    let old = node("old").joins(alice.addr).start();
    wait_for_link(&alice, &old);
    let port = format!("listen_port={}", old.addr.port());
    old.kill();
    wait_until("it is offline", || alice.json("status")["nodes_alive"] == 1);
    let new = node("new").set(&port).joins(alice.addr).start();
    wait_for_link(&alice, &new);
    let push = ["push", "--to", "127.0.0.1", "--msg", "hello"];
    alice.tell(&push);
    wait_for_message(&new, "hello");

    let other = node("other").joins(alice.addr).start();
    wait_for_link(&alice, &other);
    other.kill();
    wait_until("it is offline", || alice.json("status")["nodes_alive"] == 2);
    assert_eq!(alice.ask(&push).errors().len(), 1);
}

#[test]
fn a_bare_ip_names_a_node_that_advertises_another() {
    let alice = node("alice").start();
    let bob = node("bob").set("network.controller.listen.addr=127.0.0.2").joins(alice.addr).start();
    wait_for_link(&alice, &bob);
    alice.tell(&["push", "--to", "127.0.0.1", "--msg", "hello"]);
    wait_for_message(&bob, "hello");
}

#[test]
fn an_empty_inbox_is_a_success() {
    let (alice, port) = with_socket(node("alice"));
    assert_eq!(reads(port, "PULL"), ["SUCCESS 0\n"]);
    assert_eq!(alice.tell(&["PULL"]), "SUCCESS 0\n");
}

#[test]
fn push_and_pull_work_in_capitals() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    assert_eq!(nodes[0].tell(&["PUSH", "--to", "127.0.0.1", "--msg", "hello"]), "SUCCESS\n");
    assert_eq!(nodes[0].ask(&["PUSH", "--to", "127.0.0.9", "--msg", "hello"]).stdout, "FAIL\n");
    wait_for_message(&nodes[1], "hello");
    assert_eq!(nodes[1].tell(&["PULL"]), "SUCCESS 1\nIP: 127.0.0.1 MSG:hello\n");
}

#[test]
fn a_node_joins_three_addresses_and_they_stay_connected_when_it_leaves() {
    let nodes = ["alice", "bob", "carol"].map(|name| node(name).start());
    let dave = nodes.iter().fold(node("dave"), |setup, to| setup.arg(to.addr.to_string())).start();
    for (one, other) in [(0, 1), (1, 2)] {
        wait_until("one network", || nodes[one].sees(&nodes[other].id) == "alive");
    }
    dave.tell(&["stop"]);
    wait_for_full_mesh(&nodes);
}

#[test]
fn a_message_may_mention_http() {
    let (alice, port) = with_socket(node("alice"));
    let bob = node("bob").joins(alice.addr).start();
    wait_for_link(&alice, &bob);
    assert_eq!(reads(port, "PUSH IP:bob MSG:we now speak HTTP/2\n"), ["SUCCESS"]);
    wait_for_message(&bob, "we now speak HTTP/2");
    assert_eq!(reads(port, "POST / HTTP/1.1\r\n\r\nPUSH IP:bob MSG:x"), ["FAIL"]);
}

#[test]
fn the_socket_is_off_by_default_and_listens_on_one_loopback_address() {
    let Some(_network) = own_network() else { return };
    let _plain = typed("").start();
    assert!(TcpStream::connect("127.0.0.1:60085").is_err());
    let _hermes = typed("-s control.hermes_port=60085").start();
    assert_eq!(reads(60085, "PULL"), ["SUCCESS 0\n"]);
    assert!(TcpStream::connect("127.0.0.2:60085").is_err());
}

#[test]
fn a_letter_passes_three_relays_and_its_sender_hears_of_it() {
    let nodes = cluster(&FIVE, |_, setup| setup);
    // A path over a link that is not in the graph yet would be avoided.
    wait_for_full_mesh(&nodes);
    let (alice, erin) = (&nodes[0], &nodes[4]);
    let id = push(alice, "erin", "hello", &[]);
    let delivered = wait_state(alice, &id, &["delivered"]);
    let hops = delivered["hops"].as_array().expect("hops").clone();
    let between: Vec<&str> = nodes[1..4].iter().map(|n| n.id.as_str()).collect();
    assert_eq!(hops.len(), 3, "{delivered:#}");
    assert!(hops.iter().all(|hop| between.contains(&hop.as_str().expect("an id"))));
    // The first six packets to erin take all six possible paths. Each try is such a packet, and so is the answer to a
    // read receipt, so erin reads only afterwards.
    let mut paths = BTreeSet::from([delivered["hops"].to_string()]);
    let mut packets = delivered["tries"].as_u64().expect("tries");
    let texts: Vec<String> = (1..6).map(|i| i.to_string()).collect();
    for text in &texts {
        let delivered = wait_state(alice, &push(alice, "erin", text, &[]), &["delivered"]);
        packets += delivered["tries"].as_u64().expect("tries");
        let is_new = paths.insert(delivered["hops"].to_string());
        assert!(is_new || packets > 6, "{delivered:#} repeats one of {paths:?}");
    }
    assert_eq!(pull(erin), [vec!["hello".to_owned()], texts].concat());
    assert_eq!(pull(erin), [""; 0], "they are shown once");
    wait_state(alice, &id, &["read"]);
}

#[test]
fn long_letters_and_letters_in_shards_arrive_whole() {
    let nodes = cluster(&FIVE, |_, setup| setup);
    let (alice, erin) = (&nodes[0], &nodes[4]);
    let long = "longer than one packet ".repeat(2800);
    let file = alice.home.path().join("letter.txt");
    std::fs::write(&file, &long).expect("written");
    let file = file.to_str().expect("UTF-8");
    alice.tell(&["push", "--to", "erin", "--file", file, "--wait"]);
    let id = push(alice, "erin", "in shards", &["--shards", "3/5"]);
    let delivered = wait_state(alice, &id, &["delivered"]);
    assert_eq!(delivered["paths"].as_array().map(Vec::len), Some(5), "{delivered:#}");
    wait_pulled(erin, [long, "in shards".to_owned()]);
    let said = alice.ask(&["push", "--to", "erin", "--msg", "x", "--shards", "3/5"]);
    assert!(said.stderr.contains("the 5 shards cannot take separate routes"), "{said:?}");
}

#[test]
fn a_letter_waits_in_a_mailbox_for_a_reader_who_is_away_also_without_its_sender() {
    let mut nodes = cluster(&FIVE, |_, setup| setup);
    wait_kept_and_known(&nodes[4], 3);
    let erin_id = nodes[4].id.clone();
    let knows = |n: &crate::common::Node| n.sees(&erin_id) == "failed";
    let home = nodes.pop().expect("erin").kill();
    wait_until("alice knows that erin is away", || knows(&nodes[0]));
    let ids: Vec<String> =
        (0..20).map(|i| push(&nodes[0], &erin_id, &format!("while away {i}"), &[])).collect();
    for id in &ids {
        wait_state(&nodes[0], id, &["stored"]);
    }
    let seed = nodes[1].addr;
    drop(nodes.remove(0).kill());
    let erin = node("erin").at(home).joins(seed).start();
    wait_pulled(&erin, (0..20).map(|i| format!("while away {i}")));
}
