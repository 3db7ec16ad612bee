//! Broadcasts and queries over connections that fail, with real daemons.

use std::fs;

use crate::common::namespace::Machine;
use crate::common::{Node, node, wait_for_full_mesh, wait_or_say, wait_until};

const HOOKS: &str = r#"
[[hooks]]
name = "heard"
event = ["broadcast", "broadcast-missed"]
command = 'echo "$KITH_MISSED$KITH_PAYLOAD" | cut -d" " -f1 >> heard'
[[hooks]]
event = "query"
name = "load"
allow = "*"
command = "echo fine"
"#;

fn wait_for(node: &Node, expected: &str) {
    let heard = || fs::read_to_string(node.home.path().join("heard")).unwrap_or_default();
    wait_or_say("the broadcasts", || heard() == expected, heard);
}

#[test]
#[ignore = "full: slow"]
fn broadcasts_beyond_the_rate_arrive_in_order_after_a_reconnection() {
    let desk = node("desk").start();
    let nas = node("nas").configured(HOOKS).joins(desk.addr).start();
    let nodes = [desk, nas];
    wait_for_full_mesh(&nodes);
    let [desk, nas] = &nodes;
    desk.tell(&["disconnect", "nas"]);
    wait_until("they are apart", || desk.sees(&nas.id) != "alive");
    let shout = |number| desk.tell(&["shout", &format!("{number} {}", "x".repeat(16_000))]);
    for number in 0..3 {
        assert!(shout(number).contains("0 connections, but no device has confirmed"));
    }
    desk.tell(&["connect", &nas.addr.to_string()]);
    for number in 3..=8 {
        shout(number);
    }
    wait_for(nas, "0\n1\n2\n3\n4\n5\n6\n7\n8\n");
    nas.tell(&["hooks", "test", "broadcast-missed", "--name", "heard"]);
    wait_for(nas, "0\n1\n2\n3\n4\n5\n6\n7\n8\n1\n");
}

#[test]
fn a_stop_warns_of_a_broadcast_that_no_device_has() {
    let desk = node("desk").start();
    desk.tell(&["shout", "alone"]);
    let nas = node("nas").joins(desk.addr).start();
    let mut nodes = [desk, nas];
    wait_for_full_mesh(&nodes);
    let desk = &mut nodes[0];
    wait_until("a confirmation", || desk.tell(&["shout", "heard"]).contains("to be relayed"));
    desk.tell(&["stop"]);
    desk.end();
    assert!(desk.stderr().contains("no device has confirmed a broadcast"), "{}", desk.stderr());
}

/// Waits until the connection that a node has accepted rests, and then drops its packets.
fn forget_resting_connection(machine: &Machine, node: &Node) {
    let mut port = String::new();
    wait_until("the connection rests", || {
        let filter = format!("dport = :{}", node.addr.port());
        let ss = machine.command("ss").args(["-Htni", "state", "established", &filter]).output();
        let listed = String::from_utf8(ss.unwrap().stdout).unwrap();
        let mut words = listed.split_whitespace();
        port = words.nth(2).and_then(|local| local.rsplit(':').next()).unwrap_or_default().into();
        words.any(|word| {
            word.strip_prefix("lastrcv:").is_some_and(|ms| ms.parse::<u32>().unwrap() > 3000)
        })
    });
    machine.script(&format!(
        "nft 'table inet wall {{ chain wall {{ type filter hook input priority 0; \
         tcp sport {port} drop; tcp dport {port} drop; }}; }}'"
    ));
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_data_reveals_a_resting_connection_that_a_firewall_has_forgotten() {
    if !Machine::allowed() {
        return;
    }
    let machine = Machine::new();
    let desk = machine.node("desk").set("network.low_power=true").start();
    let nas = machine.node("nas").configured(HOOKS).joins(desk.addr).start();
    forget_resting_connection(&machine, &desk);
    assert!(desk.tell(&["shout", "through"]).contains("1 connection, but no device has confirmed"));
    // The next regular heartbeat would come too late.
    assert!(desk.tell(&["query", "load", "--to", "nas", "--timeout", "30s"]).contains("fine"));
    wait_for(&nas, "through\n");
    wait_until("a confirmation", || desk.tell(&["shout", "again"]).contains("to be relayed"));
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_saved_file_reveals_a_forgotten_connection_and_goes_by_a_new_one() {
    if !Machine::allowed() {
        return;
    }
    let machine = Machine::new();
    let desk = machine.node("desk").set("network.low_power=true").start();
    let nas = machine.node("nas").joins(desk.addr).start();
    let notes = |node: &Node| node.home.path().join("notes");
    fs::create_dir(notes(&desk)).unwrap();
    desk.tell(&["folder", "add", "notes"]);
    nas.tell(&["folder", "join", desk.tell(&["folder", "ticket", "notes"]).trim(), "notes"]);
    let save = |name: &str| {
        fs::write(notes(&desk).join(name), name).unwrap();
        wait_until("the file has arrived", || notes(&nas).join(name).exists());
    };
    save("before");
    forget_resting_connection(&machine, &desk);
    // The next regular heartbeat would come too late.
    save("after");
}
