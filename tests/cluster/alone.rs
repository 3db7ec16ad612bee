//! What a node says while it is alone.

use crate::common::{node, typed, wait_for_full_mesh, wait_until};

#[test]
#[ignore = "full: slow"]
fn a_lone_node_says_once_how_to_start_a_second_one_and_open_the_web_ui() {
    let service = node("service").env("KITH_SERVICE", "1").start();
    let alice = node("alice").start();
    wait_until("the advice", || alice.stderr().contains(&alice.suggested("open")));
    let log = alice.stderr();
    let (_, line) = log.lines().find_map(|line| line.split_once("second one with: node")).unwrap();
    let nodes = [alice, typed(line).start()];
    wait_for_full_mesh(&nodes);
    assert!(nodes[1].addr.ip().is_loopback());
    assert_eq!(nodes[0].stderr().matches("waiting for other nodes").count(), 1);
    assert!(!service.stderr().contains("waiting for other nodes"));
}
