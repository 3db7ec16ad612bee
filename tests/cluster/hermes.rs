//! The text socket of Hermes, and its recipients: bare IP addresses.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::os::unix::process::CommandExt;
use std::process::Command;

use crate::common::ports::free_port;
use crate::common::{LONG, Node, Setup, node, skipped, wait_until};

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
