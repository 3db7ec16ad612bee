//! What other nodes and the network can learn about letters.

use std::fs;
use std::path::Path;

use crate::common::letters::{cluster, pull, push, wait_kept_and_known, wait_state};
use crate::common::{Node, node, wait_until};

/// The content of all files below a directory.
fn all_bytes(dir: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    for entry in fs::read_dir(dir).expect("readable").flatten() {
        let path = entry.path();
        if path.is_dir() {
            bytes.extend(all_bytes(&path));
        } else {
            // Sockets and locks cannot be read.
            bytes.extend(fs::read(&path).unwrap_or_default());
        }
    }
    bytes
}

fn holds(haystack: &[u8], needle: &[u8]) -> bool {
    haystack.windows(needle.len()).any(|window| window == needle)
}

/// The bytes of a node id with 64 hex digits.
fn raw(id: &str) -> Vec<u8> {
    (0..32).map(|i| u8::from_str_radix(&id[2 * i..2 * i + 2], 16).expect("hex")).collect()
}

#[test]
fn relays_and_mailboxes_keep_neither_the_text_nor_who_wrote_to_whom() {
    let text = "the-secret-of-this-letter";
    // A mailbox stores the ids of the nodes for which it keeps letters. The sender has no mailboxes here, so no
    // database of letters may contain its id.
    let mut nodes = cluster(&["alice", "bob", "carol", "dave", "erin"], |name, setup| {
        let mailboxes = if name == "erin" { 3 } else { 0 };
        let setup = setup.set(&format!("mail.mailboxes={mailboxes}"));
        setup.env("RUST_LOG", "kith=trace")
    });
    wait_kept_and_known(&nodes[4], 3);
    let id = push(&nodes[0], "erin", text, &[]);
    wait_state(&nodes[0], &id, &["delivered"]);
    assert_eq!(pull(&nodes[4]), [text]);
    let erin = nodes[4].id.clone();
    let home = nodes.pop().expect("erin").kill();
    wait_until("alice knows", || nodes[0].sees(&erin) == "failed");
    let id = push(&nodes[0], &erin, text, &[]);
    wait_state(&nodes[0], &id, &["stored"]);
    for relay in &nodes[1..4] {
        assert_ignorant(relay, text, &id);
    }
    // The search itself works: it finds the text on the sender's disk.
    assert!(holds(&all_bytes(&nodes[0].state), text.as_bytes()));
    drop(node("erin").at(home));
}

/// Checks a relay: its disk and log must not contain the letter's text or id, and its database of letters must not
/// contain the sender's id.
fn assert_ignorant(relay: &Node, text: &str, letter: &str) {
    let disk = all_bytes(&relay.state);
    assert!(!holds(&disk, text.as_bytes()), "{}: the text is on its disk", relay.label);
    assert!(!holds(&disk, &raw32(letter)), "{}: the letter's name is on its disk", relay.label);
    let log = relay.stderr();
    assert!(!log.contains(text), "{}: the text is in its log", relay.label);
    assert!(!log.contains(&letter[..8]), "{}: the letter's name is in its log", relay.label);
    let letters = fs::read(relay.state.join("letters.redb")).expect("it is there");
    let relays = relay.json("graph");
    let alice = relays["nodes"].as_array().expect("nodes").iter();
    let alice = alice.clone().find(|n| n["label"] == "alice").expect("alice");
    let alice = raw(alice["id"].as_str().expect("an id"));
    assert!(!holds(&letters, &alice), "{}: it keeps who wrote", relay.label);
}

/// The bytes of a letter id with 32 hex digits.
fn raw32(id: &str) -> Vec<u8> {
    (0..16).map(|i| u8::from_str_radix(&id[2 * i..2 * i + 2], 16).expect("hex")).collect()
}
