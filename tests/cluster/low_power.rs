//! A node in low-power mode and a peer without the setting.

use std::time::Duration;

use crate::common::{Node, node, wait_for_full_mesh, wait_or_say, wait_until};

/// An idle link then carries a heartbeat every 4.5 s, which is longer than the peer's heartbeat timeout of 3 s.
const PERIOD: &str = "network.controller.peers.heartbeat_period=0.1";

/// The number of heartbeats and other urgent frames that a node has received.
fn heartbeats(node: &Node) -> f64 {
    node.metric(r#"kith_link_frames_total{direction="in",lane="urgent"}"#)
}

#[test]
#[ignore = "full: slow"]
fn an_idle_node_stays_alive_gets_messages_and_is_missed_when_it_freezes() {
    let nas = node("nas").set(PERIOD).set("network.low_power=true").start();
    let desk = node("desk").set(PERIOD).joins(nas.addr).start();
    let nodes = [nas, desk];
    wait_for_full_mesh(&nodes);
    let [nas, desk] = &nodes;
    assert_eq!(desk.peer(&nas.id)["low_power"], true);
    assert!(desk.tell(&["peers"]).contains("low power"));
    assert!(nas.tell(&["status"]).contains("low-power mode"));
    assert!(desk.json("status").get("low_power").is_none());

    let since = desk.peer(&nas.id)["since_ms"].clone();
    wait_until("4 s with at most one heartbeat, and not 40", || {
        let before = heartbeats(nas);
        std::thread::sleep(Duration::from_secs(4));
        heartbeats(nas) <= before + 1.0
    });
    let before = heartbeats(nas);
    wait_until("the next heartbeats", || heartbeats(nas) >= before + 2.0);
    assert_eq!(desk.peer(&nas.id)["since_ms"], since, "the link never ended");

    desk.tell(&["push", "--to", "nas", "--msg", "wake up", "--wait"]);
    assert!(nas.tell(&["pull"]).contains("wake up"));

    nas.signal("STOP");
    wait_or_say("failed", || desk.sees(&nas.id) == "failed", || desk.tell(&["graph"]));
    nas.signal("CONT");
    wait_for_full_mesh(&nodes);
}
