//! Forwarded connections between daemons: how they end, what they survive, and how they are managed.

use std::io::{ErrorKind, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Child, Stdio};
use std::thread;

use serde_json::{Value, json};

use crate::cluster::forwarding::{assert_refused, echo};
use crate::common::{Node, control, node, program, wait_until};

fn pair() -> (Node, Node) {
    let nas = node("nas").start();
    let laptop = node("laptop").joins(nas.addr).start();
    wait_until("a link", || laptop.linked(&nas.id) && nas.linked(&laptop.id));
    (nas, laptop)
}

fn listener() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

fn forward(node: &Node, port: u16, flags: &[&str]) -> u16 {
    let told = node.tell(&[&["forward", "0", &format!("nas:{port}")], flags].concat());
    told.split([':', ' ']).nth(1).and_then(|port| port.parse().ok()).expect(&told)
}

fn connect(port: u16) -> TcpStream {
    let socket = TcpStream::connect(("127.0.0.1", port)).unwrap();
    socket.set_read_timeout(Some(std::time::Duration::from_secs(60))).unwrap();
    socket
}

fn echoes(mut socket: &TcpStream) -> bool {
    let mut back = [0; 4];
    socket.write_all(b"ping").is_ok() && socket.read_exact(&mut back).is_ok() && back == *b"ping"
}

fn works(port: u16) -> bool {
    TcpStream::connect(("127.0.0.1", port)).is_ok_and(|socket| echoes(&socket))
}

#[track_caller]
fn assert_reset(mut socket: &TcpStream) {
    assert_eq!(socket.read(&mut [0]).map_err(|e| e.kind()), Err(ErrorKind::ConnectionReset));
}

fn row(node: &Node, list: &str) -> Value {
    node.json("forwards")[list][0].clone()
}

fn wait_for_problem(node: &Node, list: &str, reason: &str) {
    wait_until(reason, || row(node, list)["problem"].as_str().is_some_and(|p| p.contains(reason)));
}

fn stdio(node: &Node, port: u16) -> Child {
    let mut command = program(node.home.path());
    command.args(["forward", "-", &format!("nas:{port}")]).env("KITH_STATE", &node.state);
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
}

#[test]
#[ignore = "full: slow"]
fn a_connection_survives_while_either_node_sleeps() {
    let (nas, laptop) = pair();
    let port = echo();
    nas.tell(&["offer", &port.to_string()]);
    let socket = connect(forward(&laptop, port, &[]));
    assert!(echoes(&socket));
    nas.signal("STOP");
    wait_until("an interruption", || row(&laptop, "forwards")["interrupted"] == 1);
    nas.signal("CONT");
    assert!(echoes(&socket));
    laptop.signal("STOP");
    wait_until("an interruption", || row(&nas, "offers")["clients"][0]["interrupted"] == 1);
    laptop.signal("CONT");
    assert!(echoes(&socket));
    assert_eq!(row(&nas, "offers")["clients"][0]["name"], "laptop");
    let line = format!("laptop ({}) connected to offered port {port}", laptop.short());
    assert_eq!(nas.stderr().matches(&line).count(), 1, "the service saw one connection");
}

#[test]
#[ignore = "full: slow"]
fn a_connection_that_is_not_resumed_in_time_is_reset_and_its_node_is_reported_offline() {
    let nas = node("nas").start();
    let laptop = node("laptop").set("forward.resume_timeout=1").joins(nas.addr).start();
    wait_until("a link", || laptop.linked(&nas.id));
    let port = echo();
    nas.tell(&["offer", &port.to_string()]);
    let socket = connect(forward(&laptop, port, &[]));
    assert!(echoes(&socket));
    let _home = nas.kill();
    assert_reset(&socket);
    wait_for_problem(&laptop, "forwards", "forward.resume_timeout");
    let refused = laptop.ask(&["forward", "-", &format!("nas:{port}")]);
    assert!(refused.code == Some(1) && refused.stderr.contains("nas is offline"), "{refused:?}");
}

#[test]
#[ignore = "full: slow"]
fn withdrawing_an_offer_a_ban_and_a_stop_reset_open_connections() {
    let port = echo();
    let text = port.to_string();
    for (command, reason) in [
        (&["offer", "--stop", &text][..], "withdrawn"),
        (&["offer", &text, "--to", "nas"], "withdrawn"),
        (&["ban", "laptop"], "banned"),
        (&["stop"], "stop"),
    ] {
        let (nas, laptop) = pair();
        nas.tell(&["offer", &text, "--to", "laptop"]);
        let socket = connect(forward(&laptop, port, &[]));
        assert!(echoes(&socket));
        nas.tell(command);
        assert_reset(&socket);
        wait_for_problem(&laptop, "forwards", reason);
    }
}

#[test]
#[ignore = "full: slow"]
fn saved_offers_and_forwards_return_after_a_crash_and_stopped_ones_do_not() {
    let (nas, laptop) = pair();
    let service = format!("631=127.0.0.1:{}", echo());
    nas.tell(&["offer", &service, "--to", "laptop"]);
    nas.tell(&["offer", "22", "--to", "laptop"]);
    let widened = nas.tell(&["offer", "22"]);
    assert!(widened.contains("replaced the offer of localhost:22 to laptop"), "{widened}");
    nas.tell(&["offer", "--stop", "22"]);
    let saved = forward(&laptop, 631, &["--save"]);
    forward(&laptop, 631, &[]);
    laptop.tell(&["forward", "--stop", &forward(&laptop, 631, &["--save"]).to_string()]);
    let nas_home = nas.kill();
    let laptop = node("laptop").at(laptop.kill()).start();
    assert_eq!(row(&laptop, "forwards")["to"], "nas", "an offline node keeps its name");
    let nas = node("nas").at(nas_home).joins(laptop.addr).start();
    wait_until("the saved forward works", || works(saved));
    assert_eq!(laptop.json("forwards")["forwards"].as_array().unwrap().len(), 1);
    assert_eq!(nas.json("forwards")["offers"].as_array().unwrap().len(), 1);
    let listed = nas.tell(&["offer"]);
    assert!(listed.contains("laptop") && listed.contains("saved"), "{listed}");
    for args in [&["offer", "0"][..], &["offer", "10.0.0.0/8:80"], &["offer", "22", "--to", "who"]]
    {
        assert_ne!(nas.ask(args).code, Some(0), "{args:?}");
    }
}

#[test]
fn devices_that_are_added_to_an_offer_at_once_all_keep_it() {
    let nas = node("nas").start();
    let state = &nas.state;
    let add = |service: &str, digit: u8| {
        let body = json!({ "service": service, "to": [digit.to_string().repeat(64)], "add": true });
        control::request(state, "POST /api/v1/offer", Some(&body)).unwrap().status()
    };
    thread::scope(|threads| {
        for digit in 1..=8 {
            threads.spawn(move || assert_eq!(add("22", digit), 200));
        }
    });
    assert_eq!(add("22=printer.lan:22", 9), 409, "the others were never offered the printer");
    assert_eq!(row(&nas, "offers")["to"].as_array().unwrap().len(), 8);
}

#[test]
fn an_offer_in_the_settings_is_not_reported_as_withdrawn() {
    let nas = node("nas").set("forward.offer=[\"22\"]").start();
    for args in [["offer", "--stop", "22"], ["offer", "22", "--to=nas"]] {
        let refused = nas.ask(&args);
        assert!(refused.code == Some(1) && refused.stderr.contains("forward.offer"), "{refused:?}");
    }
}

#[test]
#[ignore = "full: slow"]
fn a_configured_port_that_is_taken_opens_once_it_is_free_and_again_after_a_reload() {
    let (taken, local) = listener();
    let port = echo();
    let nas = node("nas").set(&format!("forward.offer=[\"{port}\"]")).start();
    let open = format!("forward.open=[\"{local} nas:{port}\"]");
    let laptop = node("laptop").set(&open).joins(nas.addr).start();
    wait_for_problem(&laptop, "forwards", "cannot listen");
    drop(taken);
    wait_until("the port works", || works(local));
    laptop.tell(&["forward", "--stop", &local.to_string()]);
    assert!(!works(local));
    laptop.tell(&["reload"]);
    wait_until("the port works again", || works(local));
}

#[test]
#[ignore = "full: slow"]
fn connections_up_to_the_limit_are_served_and_the_next_is_refused_by_name() {
    let nas = node("nas").start();
    let laptop = node("laptop").set("forward.connections_max=300").joins(nas.addr).start();
    wait_until("a link", || laptop.linked(&nas.id));
    let port = echo();
    nas.tell(&["offer", &port.to_string()]);
    let local = forward(&laptop, port, &[]);
    let before = nas.descriptors();
    let sockets: Vec<TcpStream> = (0..300).map(|_| connect(local)).filter(echoes).collect();
    assert_eq!(sockets.len(), 300);
    assert_refused(local);
    wait_for_problem(&laptop, "forwards", "forward.connections_max");
    drop(sockets);
    wait_until("the service's sockets are closed", || nas.descriptors() < before + 10);
}

#[test]
#[ignore = "full: slow"]
fn stdio_delivers_all_input_after_the_service_has_sent_its_eof() {
    let (nas, laptop) = pair();
    let (service, port) = listener();
    nas.tell(&["offer", &port.to_string()]);
    let mut child = stdio(&laptop, port);
    let mut peer = service.accept().unwrap().0;
    peer.write_all(b"hello").unwrap();
    peer.shutdown(Shutdown::Write).unwrap();
    let mut output = Vec::new();
    child.stdout.take().unwrap().read_to_end(&mut output).unwrap();
    assert_eq!(output, b"hello");
    let text: Vec<u8> = (0..12_000_000u32).map(|i| (i ^ (i >> 11)) as u8).collect();
    let mut stdin = child.stdin.take().unwrap();
    let mut got = Vec::new();
    thread::scope(|scope| {
        let text = &text;
        scope.spawn(move || stdin.write_all(text).unwrap());
        peer.read_to_end(&mut got).unwrap();
    });
    assert!(got == text && child.wait().unwrap().success());
}

#[test]
fn stdio_fails_after_the_last_byte_if_the_service_resets_and_resets_the_service_if_killed() {
    let (nas, laptop) = pair();
    let (service, port) = listener();
    nas.tell(&["offer", &port.to_string()]);
    let mut child = stdio(&laptop, port);
    let mut stdin = child.stdin.take().unwrap();
    let mut peer = service.accept().unwrap().0;
    stdin.write_all(b"unread").unwrap();
    peer.peek(&mut [0]).unwrap();
    peer.write_all(b"partial").unwrap();
    // Closing a socket with unread data resets it.
    drop(peer);
    let output = child.wait_with_output().unwrap();
    assert_eq!((output.status.code(), &output.stdout[..]), (Some(1), &b"partial"[..]));
    assert!(String::from_utf8_lossy(&output.stderr).contains("the service reset"));
    wait_for_problem(&laptop, "stdio", "the service reset");

    let mut child = stdio(&laptop, port);
    let _stdin = child.stdin.take();
    let peer = service.accept().unwrap().0;
    child.kill().unwrap();
    child.wait().unwrap();
    assert_reset(&peer);
}

#[test]
fn a_proxy_command_that_ssh_kills_is_no_problem_at_either_end() {
    let (nas, laptop) = pair();
    let port = echo();
    nas.tell(&["offer", &port.to_string()]);
    let mut proxy = stdio(&laptop, port);
    proxy.stdin.as_mut().unwrap().write_all(b"ping").unwrap();
    proxy.stdout.as_mut().unwrap().read_exact(&mut [0; 4]).unwrap();
    proxy.kill().unwrap();
    proxy.wait().unwrap();
    wait_until("the end", || {
        row(&nas, "offers")["clients"][0].is_null() && row(&laptop, "stdio")["connections"] != 1
    });
    assert_eq!(row(&nas, "offers")["problem"], Value::Null);
    assert_eq!(row(&laptop, "stdio"), Value::Null);
}
