//! What a recipient and a sender see after the recipient has been offline.

use serde_json::Value;

use crate::common::letters::{cluster, push, wait_state};
use crate::common::{Node, node, text, wait_until};

fn texts(at: &Node, args: &[&str]) -> Vec<String> {
    let shown: Value = serde_json::from_str(&at.tell(args)).expect("JSON");
    let letters = shown["letters"].as_array().expect("letters");
    letters.iter().map(|letter| text(&letter["text"])).collect()
}

#[test]
#[ignore = "full: slow"]
fn messages_that_have_waited_are_shown_in_the_order_of_writing() {
    let mut nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let bob_id = nodes[1].id.clone();
    let home = nodes.pop().expect("bob").kill();
    let alice = &nodes[0];
    let written: Vec<String> = (1..=12).map(|n| format!("step {n}")).collect();
    let ids: Vec<String> = written.iter().map(|step| push(alice, &bob_id, step, &[])).collect();
    let bob = node("bob").at(home).joins(alice.addr).start();
    let inbox = || texts(&bob, &["inbox", "--peek", "--json"]);
    wait_until("all messages", || inbox().len() == written.len());
    assert_eq!(inbox(), written);
    assert_eq!(texts(&bob, &["messages", "read", &alice.id, "--json"]), written);

    let last = wait_state(alice, &ids[11], &["read"]);
    let ms = |key: &str| last[key].as_u64().expect("a time");
    assert_eq!(ms("expires_ms"), ms("created_ms") + 30 * 24 * 3_600_000);
}
