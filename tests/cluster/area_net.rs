//! The configuration and the files of area-net.

use crate::common::namespace::Machine;
use crate::common::{Node, Setup, node, wait_until};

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
    if !Machine::allowed() {
        return;
    }
    let machine = Machine::new();
    let alice = machine.node("alice").start();
    let file = alice.state.join("peers.json");
    wait_until("the file has an address", || {
        std::fs::read_to_string(&file).is_ok_and(|text| text.contains("127.0.0.1:"))
    });
    let bob = node("bob").within(&machine.within().each_ref().map(String::as_str));
    let bob = bob.set(&format!("network.controller.target.path={}", file.display())).start();
    wait_until("they connect", || bob.linked(&alice.id));
}
