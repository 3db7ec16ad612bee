//! Letters between nodes.

use crate::common::letters::{cluster, letter, pull, push, wait_pulled, wait_ready, wait_state};
use crate::common::{node, text};

const FIVE: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

#[test]
#[ignore = "full: slow"]
fn the_same_key_is_the_same_letter() {
    let nodes = cluster(&["alice", "bob"], |_, setup| setup);
    let first = push(&nodes[0], "bob", "once", &["--id", "invoice-7"]);
    wait_state(&nodes[0], &first, &["delivered"]);
    assert_eq!(push(&nodes[0], "bob", "once", &["--id", "invoice-7"]), first);
    wait_pulled(&nodes[1], ["once".to_owned()]);
    assert_eq!(pull(&nodes[1]), [""; 0]);
}

#[test]
#[ignore = "full: slow"]
fn without_any_relay_it_is_done_as_the_setting_says() {
    let nodes = cluster(&["alice", "bob"], |name, setup| match name {
        "alice" => setup.set("mail.direct_fallback=ask"),
        _ => setup,
    });
    let (alice, bob) = (&nodes[0], &nodes[1]);
    let refused = alice.ask(&["push", "--to", "bob", "--msg", "x"]);
    assert_eq!(refused.code, Some(1), "{refused:?}");
    assert!(refused.stderr.contains("--hops 0"), "{refused:?}");
    let id = push(alice, "bob", "straight", &["--hops", "0"]);
    let delivered = wait_state(alice, &id, &["delivered"]);
    assert_eq!(delivered["hops"].as_array().map(Vec::len), Some(0));
    wait_pulled(bob, ["straight".to_owned()]);
    let id = push(bob, "alice", "by its own rule", &[]);
    wait_state(bob, &id, &["delivered"]);
}

#[test]
#[ignore = "full: slow"]
fn who_does_not_volunteer_is_on_no_path() {
    let nodes = cluster(&FIVE, |name, setup| match name {
        "carol" => setup.set("relay.volunteer=false"),
        _ => setup,
    });
    let (alice, carol) = (&nodes[0], &nodes[2]);
    for i in 0..8 {
        let id = push(alice, "erin", &format!("{i}"), &[]);
        let hops = wait_state(alice, &id, &["delivered"])["hops"].to_string();
        assert!(!hops.contains(&carol.id), "{hops}");
    }
    let relays = carol.json("relays");
    assert_eq!(relays["counters"]["packets_forwarded"], 0, "{relays:#}");
}

#[test]
#[ignore = "full: slow"]
fn a_node_that_joins_later_is_written_to_at_once() {
    let nodes = cluster(&["alice", "bob", "carol"], |_, setup| setup);
    let dave = node("dave").joins(nodes[0].addr).start();
    wait_ready(&dave, 3);
    wait_ready(&nodes[0], 3);
    let id = push(&nodes[0], "dave", "welcome", &[]);
    wait_state(&nodes[0], &id, &["delivered"]);
    assert_eq!(pull(&dave), ["welcome"]);
    assert_eq!(text(&letter(&nodes[0], &id)["to"]), dave.id);
}
