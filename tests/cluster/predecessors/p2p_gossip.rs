//! The flags, pings and full mesh of p2p-gossip.

use std::fs;
use std::process::Command;

use super::own_network;
use crate::cluster::failing::three;
use crate::cluster::trusting::problems;
use crate::common::{Node, node, run, skipped, typed, wait_for_full_mesh, wait_or_say, wait_until};

fn pings(from: &Node, at: &Node) -> usize {
    let sender = format!("({})", from.short());
    at.stdout()
        .lines()
        .filter(|line| line.starts_with("ping from") && line.contains(&sender))
        .count()
}

#[test]
fn its_two_commands_print_pings_without_a_configuration_or_a_log() {
    let Some(_network) = own_network() else { return };
    let first = typed("--period 5 --port 8080").start();
    let second = typed("--period 3 --port 8081 --connect 127.0.0.1:8080");
    let second = second.env("RUST_LOG", "off").start();
    wait_until("pings", || pings(&first, &second) > 0 && pings(&second, &first) > 0);
    assert_eq!(second.stderr(), "");
    assert!(second.json("status")["state_dir"].is_null());
}

/// A sixth node with `--period 5` is the clock, because a busy machine delays it like the others.
#[test]
fn five_nodes_ping_every_member_every_five_seconds() {
    let mut all = vec![node("clock").arg("--period=5").start()];
    for n in 1..=5 {
        all.push(node(&format!("n{n}")).joins(all[0].addr).start());
    }
    wait_for_full_mesh(&all);
    let (clock, nodes) = all.split_first().unwrap();
    let pairs = nodes.iter().flat_map(|from| nodes.iter().map(move |at| (from, at)));
    let pairs = pairs.filter(|(from, at)| from.id != at.id);
    let before = Vec::from_iter(pairs.map(|(from, at)| (from, at, pings(from, at))));
    let start = pings(clock, &nodes[0]);
    wait_until("three pings between any two", || {
        before.iter().all(|(from, at, count)| pings(from, at) >= count + 3)
    });
    let periods = pings(clock, &nodes[0]) - start;
    assert!((2..=4).contains(&periods), "three pings took {periods} times 5 s");
}

#[test]
fn the_help_shows_how_to_run_a_node() {
    let home = tempfile::tempdir().unwrap();
    for flag in ["-h", "--help"] {
        let help = run(home.path(), &[flag]).stdout;
        for part in
            ["node -c config -p alice", "--period", "--port", "--connect", "--key", "--cert"]
        {
            assert!(help.contains(part), "{part} in:\n{help}");
        }
    }
}

#[test]
fn a_period_of_zero_is_a_usage_error() {
    assert_eq!(node("alice").arg("--period=0").spawn().end().code(), Some(2));
}

#[test]
fn a_split_network_merges_with_the_nodes_that_joined_either_half() {
    let alice = node("alice").start();
    let bob = node("bob").joins(alice.addr).start();
    wait_until("a connection", || alice.linked(&bob.id) && bob.linked(&alice.id));
    bob.signal("STOP");
    wait_until("the split", || !alice.linked(&bob.id));
    let carol = node("carol").joins(alice.addr).start();
    wait_until("one half", || carol.linked(&alice.id));
    alice.signal("STOP");
    carol.signal("STOP");
    bob.signal("CONT");
    let dave = node("dave").joins(bob.addr).start();
    wait_until("the other half", || dave.linked(&bob.id));
    alice.signal("CONT");
    carol.signal("CONT");
    wait_for_full_mesh(&[alice, bob, carol, dave]);
}

#[test]
fn twelve_nodes_started_at_once_link_every_pair_once() {
    let seed = node("n00").start();
    let addr = seed.addr;
    let mut nodes: Vec<Node> =
        (1..12).map(|i| node(&format!("n{i:02}")).joins(addr).spawn()).collect();
    nodes.iter_mut().for_each(Node::wait_ready);
    nodes.push(seed);
    wait_for_full_mesh(&nodes);
    for node in &nodes {
        assert_eq!(node.json("status")["links"], 11, "{}", node.label);
        let graph = node.json("graph");
        let mut pairs: Vec<[String; 2]> = Vec::new();
        for link in graph["links"].as_array().expect("links") {
            let mut pair = ["from", "to"].map(|end| link[end].as_str().unwrap_or("").to_owned());
            pair.sort();
            pairs.push(pair);
        }
        pairs.sort();
        let all = pairs.len();
        pairs.dedup();
        assert_eq!((all, pairs.len()), (66, 66), "{}", node.label);
    }
}

#[test]
fn a_frozen_node_is_failed_and_nobody_else_is_accused() {
    let [first, second, third] = three();
    let since = |n: &Node, of: &Node| n.peer(&of.id)["since_ms"].clone();
    let before = (since(&first, &second), since(&second, &first));
    third.signal("STOP");
    for node in [&first, &second] {
        wait_or_say("failed", || node.sees(&third.id) == "failed", || node.tell(&["graph"]));
    }
    assert_eq!((since(&first, &second), since(&second, &first)), before, "their link never ended");
    assert_eq!(
        (first.sees(&second.id).as_str(), second.sees(&first.id).as_str()),
        ("alive", "alive")
    );
    assert!(
        first.tell(&["why", "carol"]).contains("no response for"),
        "{}",
        first.tell(&["why", "carol"])
    );
    third.signal("CONT");
    wait_for_full_mesh(&[first, second, third]);
}

/// A label belongs to the first key that it was seen with. A node with the same label and another key is refused, even
/// if it is the same machine.
#[test]
fn a_label_belongs_to_whom_it_was_first_seen_with_until_it_is_unpinned() {
    let alice = node("alice").start();
    let bob = node("bob").joins(alice.addr).start();
    wait_until("a link", || alice.linked(&bob.id));
    let first = bob.id.clone();
    bob.kill();
    let eve = node("bob").joins(alice.addr).start();
    let shown = || {
        let text = problems(&alice);
        text.contains("identity changed for the name") && text.contains(&eve.id[..8])
    };
    wait_or_say("the refusal in `peers`", shown, || alice.tell(&["peers"]));
    assert!(problems(&alice).contains(&alice.suggested(&format!("unpin {}", &first[..8]))));
    assert!(alice.stderr().contains("identity changed for the name"));
    assert!(!alice.linked(&eve.id));
    assert_ne!(alice.sees(&eve.id), "alive");
    alice.tell(&["unpin", &first]);
    let connected = || eve.ask(&["connect", &alice.addr.to_string()]).code == Some(0);
    wait_until("a link after unpin", connected);
    wait_until("it is up", || alice.linked(&eve.id));
}

#[test]
fn a_node_restarts_as_itself_and_finds_its_peers_without_seeds() {
    let first = node("alice").start();
    let mut second = node("bob").joins(first.addr).start();
    wait_until("a link", || first.linked(&second.id) && second.linked(&first.id));
    second.signal("TERM");
    assert_eq!(second.end().code(), Some(0));
    let (id, home) = (second.id.clone(), second.home.clone());
    drop(second);
    let second = node("bob").at(home).start();
    assert_eq!(second.id, id);
    wait_for_full_mesh(&[first, second]);
}

#[test]
fn key_and_certificate_files_fix_the_identity() {
    if Command::new("openssl").arg("version").output().is_err() {
        return skipped("openssl is not installed");
    }
    assert_fixed_identity("ed25519");
    assert_fixed_identity("rsa");
}

fn assert_fixed_identity(algorithm: &str) {
    let home = tempfile::tempdir().expect("a directory");
    let file = |name: &str| home.path().join(name).to_string_lossy().into_owned();
    let (key, cert) = (file("key.pem"), file("cert.pem"));
    let openssl = |args: &[&str]| {
        let done = Command::new("openssl").args(args).output().expect("openssl");
        assert!(done.status.success(), "{done:?}");
    };
    openssl(&["genpkey", "-algorithm", algorithm, "-out", &key]);
    let req = ["req", "-x509", "-key", &key, "-out", &cert, "-days", "30", "-subj", "/CN=me"];
    openssl(&req);
    fs::set_permissions(&key, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("ours");
    let with = |args: &[&str]| {
        args.iter().fold(node("").in_memory(), |setup, arg| setup.arg(*arg)).start().id.clone()
    };
    let both = with(&["--key", &key, "--cert", &cert]);
    assert_eq!(with(&["--key", &key]), both);
    assert_eq!(with(&["--key", &key, "--cert", &cert]), both);
    assert_ne!(with(&[]), both);
}
