//! A file that is only sent is served only to its recipients.

use std::fs;

use serde_json::Value;

use crate::common::letters::cluster;
use crate::common::{Node, node, text, wait_until};

const CONTENT: &[u8] = b"for your eyes only";

fn notes(at: &Node) -> String {
    at.home.path().join("notes.txt").to_str().expect("UTF-8").to_owned()
}

/// Sends the notes, and returns their ticket.
fn send(from: &Node, to: &str) -> String {
    let sent = from.tell(&["send", &notes(from), "--to", to, "--json"]);
    text(&serde_json::from_str::<Value>(&sent).expect("JSON")["files"][0]["ticket"])
}

fn assert_gets(node: &Node, ticket: &str) {
    node.tell(&["get", ticket, "--out", &notes(node), "--timeout", "30"]);
    assert_eq!(fs::read(notes(node)).expect("it is there"), CONTENT);
}

/// The download gets not even the manifest, so it has a name only if a message to this node stated one. It is
/// stopped afterwards.
fn assert_gets_nothing(node: &Node, ticket: &str, name_in_message: &str) {
    let waited = node.ask(&["get", ticket, "--out", &notes(node), "--timeout", "2"]);
    assert_eq!(waited.code, Some(4), "{waited:?}");
    let transfers = node.json("transfers");
    let last = transfers["transfers"].as_array().and_then(|all| all.last()).expect("a transfer");
    assert_eq!(last["name"], name_in_message, "{last:#}");
    for field in ["bytes_received", "bytes", "pieces"] {
        assert_eq!(last[field], 0, "{last:#}");
    }
    node.tell(&["transfers", "--stop", &last["transfer"].to_string()]);
}

/// Waits until the only file of a node has this audience; None: it is public.
fn wait_for_audience(node: &Node, expected: Option<&[&Node]>) {
    let mut expected = expected.map(|all| all.iter().map(|n| n.id.clone()).collect::<Vec<_>>());
    expected.iter_mut().for_each(|ids| ids.sort());
    wait_until("the audience", || {
        let file = &node.json("pieces")["pieces"][0];
        let ids =
            file["audience"].as_array().map(|all| all.iter().map(|n| text(&n["id"])).collect());
        file["served"] == true && ids == expected
    });
}

#[test]
#[ignore = "full: slow"]
fn others_get_a_sent_file_neither_from_its_sender_nor_from_its_recipient() {
    let mut nodes = cluster(&["carol", "bob", "alice"], |_, setup| setup);
    fs::write(notes(&nodes[2]), CONTENT).expect("written");
    let ticket = send(&nodes[2], "bob");
    let restart = |old: Node, seed| node(&old.label.clone()).at(old.kill()).joins(seed).start();
    let alice = restart(nodes.remove(2), nodes[0].addr);
    assert_gets(&nodes[1], &ticket);
    let bob = restart(nodes.remove(1), nodes[0].addr);
    let carol = &nodes[0];
    wait_for_audience(&alice, Some(&[&bob]));
    wait_for_audience(&bob, Some(&[]));
    assert!(alice.tell(&["pieces"]).contains("private, served only to"));
    wait_until("links", || carol.linked(&alice.id) && carol.linked(&bob.id));
    let id = text(&alice.json("pieces")["pieces"][0]["file_id"]);
    assert_gets_nothing(carol, &ticket, "");
    assert_gets_nothing(carol, &id, "");

    bob.tell(&["share", &notes(&bob)]);
    assert_gets(carol, &id);
    wait_for_audience(&alice, Some(&[&bob]));
}

#[test]
#[ignore = "full: slow"]
fn send_widens_an_audience_share_opens_it_and_forget_clears_it() {
    let nodes = cluster(&["alice", "bob", "carol"], |_, setup| setup);
    let [alice, bob, carol] = &nodes[..] else { panic!("three nodes") };
    fs::write(notes(alice), CONTENT).expect("written");
    send(alice, "bob");
    let ticket = send(alice, "carol");
    wait_for_audience(alice, Some(&[bob, carol]));
    assert_gets(carol, &ticket);

    alice.tell(&["share", &notes(alice)]);
    let said = alice.ask(&["send", &notes(alice), "--to", "bob"]);
    assert!(said.stderr.contains("stays public"), "{said:?}");
    wait_for_audience(alice, None);

    alice.tell(&["forget", "notes.txt"]);
    send(alice, "carol");
    wait_for_audience(alice, Some(&[carol]));
    assert_gets_nothing(bob, &ticket, "notes.txt");
    assert_gets(bob, &send(carol, "bob"));
}
