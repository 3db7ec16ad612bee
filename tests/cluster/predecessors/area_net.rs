//! The configuration and the files of area-net.

use std::fs;
use std::io::{Read, Write};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::Stdio;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use tempfile::TempDir;

use super::{own_network, repository};
use crate::cluster::steering::pair;
use crate::common::{
    Node, Setup, agreed, node, program, program_called, terminal, typed, wait_for_full_mesh,
    wait_or_say, wait_until,
};

const PROFILES: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

/// A directory with the repository's configuration and target files.
fn checkout() -> Arc<TempDir> {
    let home = TempDir::new().unwrap();
    let files = PROFILES
        .map(|name| [format!("config/network/{name}.toml"), format!("profiles/{name}.json")]);
    for file in files.concat().iter().map(String::as_str).chain(["config/network/default.toml"]) {
        let copy = home.path().join(file);
        fs::create_dir_all(copy.parent().unwrap()).unwrap();
        fs::copy(repository().join(file), copy).unwrap();
    }
    Arc::new(home)
}

fn start_profile(home: &Arc<TempDir>, name: &str, more: &str) -> Node {
    let mut node = typed(&format!("-c config -p {name} {more}")).at(home.clone()).spawn();
    node.state = home.path().join("profiles").join(name);
    node.wait_ready();
    node
}

fn d2_of(node: &Node) -> String {
    fs::read_to_string(node.state.join("peers.d2")).unwrap_or_default()
}

/// The round trips in `peers.d2`, in microseconds.
fn round_trips(node: &Node) -> Vec<u64> {
    let number = |line: &str| line.rsplit(": ").next().unwrap().parse().unwrap();
    d2_of(node).lines().filter(|line| line.contains(" -> ")).map(number).collect()
}

fn with_its_defaults(label: &str) -> Setup {
    let settings = [
        "incoming.max_conn_count=4",
        "incoming.max_simultaneous_conn_attempts=4",
        "outgoing.max_simultaneous_conn_attempts=4",
        "peers.max_conn_attempt=4",
        "peers.conn_attempt_delay=1",
        "peers.max_idle_count=4",
        "peers.max_banned_count=4",
        "peers.heartbeat_timeout=10",
        "peers.heartbeat_period=2",
    ];
    settings
        .iter()
        .fold(node(label), |setup, setting| setup.set(&format!("network.controller.{setting}")))
}

#[test]
fn twelve_nodes_join_one_by_one_although_every_limit_is_four() {
    let mut nodes: Vec<Node> = vec![with_its_defaults("n1").start()];
    for count in 2..=12 {
        nodes.push(with_its_defaults(&format!("n{count}")).joins(nodes[0].addr).start());
        for node in &nodes {
            wait_until("every node is online", || node.json("status")["nodes_alive"] == count);
        }
    }
}

#[test]
fn the_peers_file_of_a_lone_node_is_a_target_file() {
    let Some(machine) = own_network() else { return };
    let alice = machine.node("alice").start();
    let file = alice.state.join("peers.json");
    wait_until("the file has an address", || {
        std::fs::read_to_string(&file).is_ok_and(|text| text.contains("127.0.0.1:"))
    });
    let bob = node("bob").within(&machine.within().each_ref().map(String::as_str));
    let bob = bob.set(&format!("network.controller.target.path={}", file.display())).start();
    wait_until("they connect", || bob.linked(&alice.id));
}

#[test]
fn the_profiles_run_on_their_ports_and_each_draws_the_whole_graph() {
    let Some(_network) = own_network() else { return };
    let home = checkout();
    let nodes = PROFILES.map(|name| {
        let node = start_profile(&home, name, r#"-s "network.controller.d2"=true"#);
        if name == "alice" {
            let advice = "start a second one with: node -c config -p bob";
            wait_until("the next step", || node.stderr().contains(advice));
        }
        node
    });
    for (node, port) in nodes.iter().zip([8090, 8095, 8085, 8100, 8105]) {
        assert_eq!(node.addr.to_string(), format!("[::1]:{port}"));
        let complete = || round_trips(node).iter().filter(|us| **us > 0).count() == 10;
        wait_or_say("ten round trips", complete, || d2_of(node));
        assert!(d2_of(node).contains(&format!("{}: erin \\n (8105)", nodes[4].id)));
    }
}

#[test]
fn a_profile_overrides_the_defaults_and_the_command_line_overrides_both() {
    let Some(_network) = own_network() else { return };
    let home = checkout();
    let profile = home.path().join("config/network/testing.toml");
    fs::write(profile, "[network.controller.listen]\nport = 8901\n").unwrap();
    for (more, port) in [("", 8901), ("-s network.controller.listen.port=8902", 8902)] {
        assert_eq!(start_profile(&home, "testing", more).addr.port(), port);
    }
}

#[test]
fn the_start_script_stops_a_node_by_its_key_and_all_by_q() {
    let Some(_network) = own_network() else { return };
    let home = TempDir::new().unwrap();
    let screen = home.path().join("screen");
    let mut script = terminal("\"$START\" --fresh", &program(home.path()));
    script
        .env("START", repository().join("scripts/start.sh"))
        .env("KITH_NODE", program_called("node"));
    script.stdin(Stdio::piped()).stdout(fs::File::create(&screen).unwrap());
    let mut script = script.spawn().unwrap();
    let mut keys = script.stdin.take().unwrap();
    let shown = || String::from_utf8_lossy(&fs::read(&screen).unwrap()).into_owned();
    let listens = |port: u16| TcpStream::connect(("::1", port)).is_ok();
    wait_or_say("the keys", || shown().contains("q quit"), shown);
    keys.write_all(b"a").unwrap();
    wait_or_say("alice stops", || shown().contains("alice stopped"), shown);
    assert!(!listens(8090) && listens(8095));
    keys.write_all(b"q").unwrap();
    wait_or_say("the end", || script.try_wait().unwrap().is_some(), shown);
    assert!(script.wait().unwrap().success());
    assert!(![8095, 8085, 8100, 8105].into_iter().any(listens));
}

#[test]
fn the_start_script_takes_a_key_that_comes_together_with_the_timeout() {
    for (read, expected) in [("key=a; return 142", "[a]"), ("return 142", "[]"), ("return 1", "")] {
        let line =
            format!("source \"$0\"; read() {{ {read}; }}; key=b; read_key && echo \"[$key]\"");
        let mut bash = std::process::Command::new("bash");
        let output = bash.args(["-c", &line]).arg(repository().join("scripts/lib.sh")).output();
        assert_eq!(String::from_utf8_lossy(&output.unwrap().stdout).trim(), expected);
    }
}

/// A proxy for `target` that splits what it forwards, and delays it in each direction.
fn slow_line(target: SocketAddr, delay_ms: &'static AtomicU64) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    thread::spawn(move || {
        for near in listener.incoming().flatten() {
            let Ok(far) = TcpStream::connect(target) else { return };
            let back = (far.try_clone().unwrap(), near.try_clone().unwrap());
            for (from, to) in [(near, far), back] {
                thread::spawn(move || forward(from, to, delay_ms));
            }
        }
    });
    addr
}

fn forward(mut from: TcpStream, mut to: TcpStream, delay_ms: &AtomicU64) -> std::io::Result<()> {
    to.set_nodelay(true)?;
    let mut buffer = vec![0; 1 << 16];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        to.write_all(&buffer[..1])?;
        thread::sleep(Duration::from_millis(delay_ms.load(Ordering::Relaxed)));
        to.write_all(&buffer[1..length])?;
    }
    to.shutdown(Shutdown::Both)
}

#[test]
fn peers_d2_follows_a_change_of_the_round_trip() {
    static DELAY_MS: AtomicU64 = AtomicU64::new(1);
    let alice = node("alice").start();
    let bob = node("bob").joins(slow_line(alice.addr, &DELAY_MS)).start();
    let shown = || round_trips(&bob).first().copied().unwrap_or(0);
    wait_or_say("a short round trip", || (1..100_000).contains(&shown()), || d2_of(&bob));
    DELAY_MS.store(100, Ordering::Relaxed);
    wait_or_say("a long round trip", || shown() >= 160_000, || d2_of(&bob));
}

#[test]
fn a_target_that_resets_its_connection_does_no_harm() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let mut alice = node("alice").joins(listener.local_addr().unwrap()).start();
    // Closing with unread data resets the connection.
    let reset = thread::spawn(move || listener.accept().unwrap().0.peek(&mut [0]));
    wait_until("the reset", || reset.is_finished());
    let bob = node("bob").joins(alice.addr).start();
    wait_until("a connection", || alice.linked(&bob.id));
    alice.assert_well();
}

/// Uses the example profiles of the repository on free ports, so the addresses in their peer files do not fit. The
/// seeds are set here instead: each node dials the same nodes as in `profiles/`.
#[test]
fn the_five_profiles_become_one_mesh_that_all_of_them_see_alike() {
    let config = Path::new(env!("CARGO_MANIFEST_DIR")).join("config");
    let profile = |name: &str| {
        let set = node(name).arg("-c").arg(config.to_string_lossy()).arg("-p").arg(name);
        set.set("network.controller.target.path=''")
    };
    let carol = profile("carol").start();
    let alice = profile("alice").joins(carol.addr).start();
    let bob = profile("bob").joins(alice.addr).joins(carol.addr).start();
    let dave = profile("dave").joins(alice.addr).start();
    let erin = profile("erin").joins(dave.addr).start();
    let nodes = [carol, alice, bob, dave, erin];
    wait_for_full_mesh(&nodes);
    let graph = nodes[0].json("graph");
    let labels = agreed(&graph).0;
    for node in &nodes {
        let row = format!("{} {} alive", node.id, node.label);
        assert!(labels.contains(&row), "{row} in {labels:?}");
    }
    assert_eq!(graph["links"].as_array().map(Vec::len), Some(10));
    for format in ["d2", "dot", "mermaid", "svg"] {
        assert!(nodes[1].tell(&["graph", "--format", format]).contains("erin"), "{format}");
    }
}

#[test]
fn the_graph_files_follow_the_graph() {
    let first = node("alice").start();
    let second = node("bob").joins(first.addr).start();
    let (short_a, short_b) = (first.label.clone(), second.label.clone());
    let d2 = || fs::read_to_string(first.state.join("peers.d2")).unwrap_or_default();
    let json = || -> serde_json::Value {
        let text = fs::read_to_string(first.state.join("peers.json")).unwrap_or_default();
        serde_json::from_str(&text).unwrap_or_default()
    };
    let linked = |d2: &str| d2.contains(&short_a) && d2.contains(&short_b) && d2.contains("->");
    wait_or_say("the link in peers.d2", || linked(&d2()), d2);
    wait_until("the link in peers.json", || {
        json()["links"].as_array().is_some_and(|l| l.len() == 1)
    });
    let shown = first.json("graph");
    wait_until("peers.json and `graph` agree", || agreed(&json()) == agreed(&shown));
    drop(second);
    wait_or_say("no link in peers.d2", || !d2().contains("->"), d2);
    let leftovers: Vec<_> = fs::read_dir(&first.state)
        .expect("the state directory")
        .filter_map(|e| e.ok()?.file_name().into_string().ok())
        .filter(|name| name.ends_with(".new"))
        .collect();
    assert!(leftovers.len() <= 1, "{leftovers:?}");
}

#[test]
fn a_banned_node_is_out_until_it_is_unbanned() {
    let (first, second) = pair();
    let said = first.tell(&["ban", "bob"]);
    for part in ["only to this device", "Other members", "remove WHO", "members enable"] {
        assert!(said.contains(part), "{said}");
    }
    wait_until("no link", || !first.linked(&second.id) && !second.linked(&first.id));
    assert_eq!(first.peer(&second.id)["banned"], true);
    let refused = second.ask(&["connect", &first.addr.to_string()]);
    assert_eq!(refused.code, Some(1), "{refused:?}");
    assert!(!first.linked(&second.id));
    first.tell(&["unban", &second.id]);
    wait_until("a link again", || first.linked(&second.id) && second.linked(&first.id));
    assert_eq!(first.peer(&second.id)["banned"], false);
}
