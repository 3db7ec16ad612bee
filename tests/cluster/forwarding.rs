//! Ports of one node that are used from another.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::Stdio;
use std::thread;
use std::time::Duration;

use crate::common::{Node, node, program, wait_until};

/// Starts a server on a free port of this machine. The server sends back all bytes that it receives. Returns the port.
pub fn echo() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = listener.local_addr().expect("bound").port();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || {
                let _ = std::io::copy(&mut &stream, &mut &stream);
                let _ = stream.shutdown(Shutdown::Write);
            });
        }
    });
    port
}

/// Two linked nodes. The first one offers the ports in `offer` to other nodes.
fn linked(offer: &str) -> (Node, Node) {
    let alice = node("alice").set(&format!("forward.offer={offer}")).start();
    let bob = node("bob").joins(alice.addr).start();
    wait_until("a link", || bob.linked(&alice.id));
    (alice, bob)
}

/// Sends a text to a port of this machine, shuts down the sending direction, and returns the answer.
fn said_back(port: u16, text: &[u8]) -> Vec<u8> {
    let mut socket = TcpStream::connect(("127.0.0.1", port)).expect("it listens");
    let mut reader = socket.try_clone().expect("a copy");
    let read = thread::spawn(move || {
        let mut all = Vec::new();
        reader.read_to_end(&mut all).expect("an answer");
        all
    });
    socket.write_all(text).expect("written");
    let _ = socket.shutdown(Shutdown::Write);
    read.join().expect("read")
}

/// Asserts that a new connection to a port is reset. The reset does not wait for the client, so even `connect` can report it.
#[track_caller]
pub fn assert_refused(port: u16) {
    let answer = TcpStream::connect(("127.0.0.1", port)).and_then(|mut socket| {
        socket.set_read_timeout(Some(Duration::from_secs(60)))?;
        socket.read(&mut [0])
    });
    assert_eq!(answer.map_err(|error| error.kind()), Err(ErrorKind::ConnectionReset));
}

#[test]
#[ignore = "full: slow"]
fn a_port_that_is_offered_is_used_from_another_node_until_it_is_closed() {
    let port = echo();
    let (_alice, bob) = linked(&format!("[\"{port} for bob\"]"));
    let told = bob.tell(&["forward", "0", &format!("alice:{port}")]);
    let local: u16 = told.split([':', ' ']).nth(1).and_then(|port| port.parse().ok()).expect(&told);
    let text: Vec<u8> = (0..2_000_000u32).map(|i| (i ^ (i >> 8)) as u8).collect();
    assert!(said_back(local, &text) == text);
    let row = &bob.json("forwards")["forwards"][0];
    assert_eq!(
        (&row["local"], &row["to"], &row["port"]),
        (&local.into(), &"alice".into(), &port.into())
    );
    assert_eq!(
        (&row["bytes_sent"], &row["bytes_received"]),
        (&text.len().into(), &text.len().into())
    );
    bob.tell(&["forward", "--stop", &local.to_string()]);
    wait_until("the port is closed", || TcpStream::connect(("127.0.0.1", local)).is_err());
}

#[test]
fn a_port_that_is_not_offered_is_refused_with_the_setting_that_would_offer_it() {
    let port = echo();
    let (alice, bob) = linked(&format!("[\"{port} for carol\", \"9\"]"));
    for (port, why) in [(port, "forward.offer"), (9, "no program listens on it")] {
        let refused = bob.ask(&["forward", "-", &format!("alice:{port}")]);
        assert_eq!(refused.code, Some(1), "{refused:?}");
        assert!(refused.stderr.contains(why), "{refused:?}");
    }
    let told = bob.tell(&["forward", "0", &format!("{}:{port}", alice.short())]);
    let local = told.split([':', ' ']).nth(1).and_then(|port| port.parse().ok()).expect(&told);
    assert_refused(local);
    wait_until("the reason is shown", || {
        let problem = bob.json("forwards")["forwards"][0]["problem"].clone();
        problem.as_str().is_some_and(|why| why.contains("forward.offer"))
    });
    for (args, why) in [
        (["forward", "x", "alice:1"], "is not a valid local port"),
        (["forward", "0", "alice"], "does not name a device and its port"),
        (["forward", "0", "nobody:1"], "nobody"),
    ] {
        let refused = bob.ask(&args);
        assert!(refused.code != Some(0) && refused.stderr.contains(why), "{refused:?}");
    }
}

#[test]
fn forward_warns_of_a_port_that_is_not_offered_without_contacting_the_service() {
    let service = TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = service.local_addr().expect("bound").port();
    let (alice, bob) = linked(&format!("[\"{port}\"]"));
    wait_until("alice is known", || bob.sees(&alice.id) == "alive");
    let offered = bob.ask(&["forward", "0", &format!("alice:{port}")]);
    assert!(offered.code == Some(0) && offered.stderr.is_empty(), "{offered:?}");
    service.set_nonblocking(true).expect("set");
    assert!(service.accept().is_err());
    let other = bob.ask(&["forward", "0", "alice:22"]);
    assert!(other.code == Some(0) && other.stderr.contains("offer 22 --to"), "{other:?}");
}

#[test]
fn standard_input_and_output_are_connected_with_a_port_of_another_node() {
    let port = echo();
    let (_alice, bob) = linked(&format!("[\"{port}\"]"));
    let mut pipe = program(bob.home.path());
    pipe.args(["forward", "-", &format!("alice:{port}")]).env("KITH_STATE", &bob.state);
    let mut pipe = pipe.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
    let (mut stdin, mut stdout) =
        (pipe.stdin.take().expect("piped"), pipe.stdout.take().expect("piped"));
    // As on a terminal, each line is answered before the next one is sent.
    for line in [b"one\n", b"two\n"] {
        stdin.write_all(line).expect("written");
        let mut back = [0; 4];
        stdout.read_exact(&mut back).expect("answered");
        assert_eq!(&back, line);
    }
    drop(stdin);
    let mut rest = Vec::new();
    stdout.read_to_end(&mut rest).expect("read");
    assert!(rest.is_empty() && pipe.wait().expect("it ends").success());
}
