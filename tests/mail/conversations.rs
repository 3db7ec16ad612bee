//! Conversations: both sides stay readable, and deleted letters are gone, on this node and on the other one.

use std::path::Path;

use serde_json::Value;

use crate::common::letters::{cluster, pull, push, wait_kept_and_known, wait_state};
use crate::common::{Node, node, text, wait_until};

/// Who wrote each letter of a conversation, and its text.
fn conversation(node: &Node, with: &str) -> Vec<(bool, String)> {
    let shown = node.tell(&["letters", "read", with, "--peek", "--json"]);
    let shown: Value = serde_json::from_str(&shown).expect("JSON");
    let letters = shown["letters"].as_array().expect("letters");
    letters.iter().map(|l| (l["sent"] == true, text(&l["text"]))).collect()
}

/// Whether a text is in any file of a state directory.
fn is_on_disk(dir: &Path, text: &str) -> bool {
    let files = std::fs::read_dir(dir).expect("a directory").flatten().map(|file| file.path());
    let mut files = files.filter(|path| path.is_file());
    files.any(|path| {
        // The daemon may remove or replace a file while this test reads the directory.
        let bytes = std::fs::read(path).unwrap_or_default();
        bytes.windows(text.len()).any(|part| part == text.as_bytes())
    })
}

#[test]
fn both_sides_of_a_conversation_are_there_after_a_kill() {
    let mut nodes = cluster(&["bob", "alice"], |_, setup| setup);
    let id = push(&nodes[1], "bob", "lunch at twelve?", &[]);
    wait_state(&nodes[1], &id, &["delivered"]);
    let shown = nodes[0].tell(&["letters", "read", "alice"]);
    assert!(shown.contains("alice  lunch at twelve?"), "{shown}");
    assert_eq!(pull(&nodes[0]), [""; 0], "it was read");
    wait_state(&nodes[1], &id, &["read"]);
    let id = push(&nodes[0], "alice", "yes", &[]);
    wait_state(&nodes[0], &id, &["delivered"]);
    let seed = nodes[0].addr;
    let home = nodes.pop().expect("alice").kill();
    let alice = node("alice").at(home).joins(seed).start();
    let both = [(true, "lunch at twelve?".to_owned()), (false, "yes".to_owned())];
    assert_eq!(conversation(&alice, "bob"), both);
    assert_eq!(pull(&alice), ["yes"], "--peek reads nothing");
}

#[test]
#[ignore = "full: slow"]
fn a_node_that_keeps_no_sent_texts_still_sends_them() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup.set("mail.keep_sent=false"));
    let id = push(&nodes[0], "bob", "burn after writing", &[]);
    wait_state(&nodes[0], &id, &["delivered"]);
    assert_eq!(pull(&nodes[1]), ["burn after writing"]);
    let shown = nodes[0].tell(&["letters", "read", "bob"]);
    assert!(shown.contains("[text not stored]"), "{shown}");
}

#[test]
#[ignore = "full: slow"]
fn deleted_letters_leave_both_disks_unless_somebody_has_read_them() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let (alice, bob) = (&nodes[0], &nodes[1]);
    let read = push(alice, "bob", "this one was read", &[]);
    wait_state(alice, &read, &["delivered"]);
    pull(bob);
    wait_state(alice, &read, &["read"]);
    let unread = push(alice, "bob", "this one was not", &[]);
    wait_state(alice, &unread, &["delivered"]);
    let deleted = alice.tell(&["letters", "delete", "--with", "bob", "--everywhere"]);
    assert!(deleted.starts_with("deleted 2 messages"), "{deleted}");
    assert!(deleted.contains("1 message may have been delivered"), "{deleted}");
    assert!(deleted.contains("the recipient keeps 1 message"), "{deleted}");
    assert_eq!(conversation(alice, "bob"), []);
    wait_until("bob has only what was read", || {
        conversation(bob, "alice") == [(false, "this one was read".to_owned())]
    });
    wait_until("nothing is left on alice's disk", || {
        !is_on_disk(&alice.state, "this one was read")
            && !is_on_disk(&alice.state, "this one was not")
    });
    let again = alice.ask(&["letters", "delete", &read]);
    assert_eq!(again.code, Some(1), "{again:?}");

    let id = &text(
        &serde_json::from_str::<Value>(&bob.tell(&["letters", "read", "alice", "--json"]))
            .expect("JSON")["letters"][0]["id"],
    );
    assert_eq!(bob.tell(&["letters", "delete", &id[..8]]), "deleted 1 message\n");
    wait_until("nothing is left on bob's disk", || !is_on_disk(&bob.state, "this one was read"));
    assert_eq!(conversation(bob, "alice"), []);
}

#[test]
#[ignore = "full: slow"]
fn a_letter_at_a_mailbox_is_withdrawn_also_by_a_sender_that_is_killed() {
    let mut nodes = cluster(&["carol", "dave", "alice", "bob"], |_, setup| setup);
    wait_kept_and_known(&nodes[3], 1);
    let bob_id = nodes[3].id.clone();
    let home = nodes.pop().expect("bob").kill();
    wait_until("alice knows that bob is away", || nodes[2].sees(&bob_id) == "failed");
    let [keep, drop] = ["keep this", "drop this"].map(|said| {
        let id = push(&nodes[2], &bob_id, said, &[]);
        wait_state(&nodes[2], &id, &["stored"]);
        id
    });
    let deleted = nodes[2].tell(&["letters", "delete", &drop]);
    assert!(deleted.contains("may have been delivered"), "{deleted}");
    let seed = nodes[0].addr;
    let alice = nodes.pop().expect("alice").kill();
    let alice = node("alice").at(alice).joins(seed).start();
    let bob = node("bob").at(home).joins(seed).start();
    wait_state(&alice, &keep, &["delivered"]);
    wait_until("bob has the other one only", || {
        conversation(&bob, &alice.id) == [(false, "keep this".to_owned())]
    });
}
