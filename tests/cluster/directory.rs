//! Members that are off, move or are removed, on real daemons with default settings.

use std::sync::Arc;

use serde_json::Value;
use tempfile::TempDir;

use crate::cluster::lan::{Lan, wait_for_link};
use crate::common::{Node, Setup, text, wait_or_say, wait_until};

/// The machine `n` of the LAN, at a fixed port and without a router.
fn machine(lan: &Lan, n: usize, label: &str) -> Setup {
    let setup = lan.on(n, label).set("network.controller.listen.port=8100");
    setup.set("network.controller.listen.router=false")
}

fn lan_of(machines: usize) -> Option<Lan> {
    let mut lan = Lan::new()?;
    for _ in 0..machines {
        let n = lan.machine();
        lan.plug_in(n);
    }
    Some(lan)
}

fn found(setup: Setup) -> Node {
    let admin = setup.start();
    admin.tell(&["members", "enable"]);
    admin
}

fn join(setup: Setup, admin: &Node) -> Node {
    let node = setup.joins_by(admin.tell(&["invite"]).trim()).start();
    wait_for_link(admin, &node);
    node
}

fn switch_off(mut node: Node) -> Arc<TempDir> {
    node.tell(&["stop"]);
    assert!(node.end().success());
    node.home.clone()
}

/// Starts a node that has joined again, with the profile that `join` has written.
fn rejoin(setup: Setup, home: Arc<TempDir>) -> Node {
    setup.arg("-p").arg("home").at(home).start()
}

/// The names in a list of the API, sorted.
fn names(rows: &Value, field: &str) -> Vec<String> {
    let mut names: Vec<String> =
        rows.as_array().unwrap().iter().map(|row| text(&row[field])).collect();
    names.sort();
    names
}

const NO_DISCOVERY: &str = "network.discovery.mdns=false";

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_newcomer_lists_a_member_that_is_off_and_connects_to_it_without_the_inviter() {
    let Some(lan) = lan_of(3) else { return };
    let setup = |n, label| machine(&lan, n, label).set(NO_DISCOVERY);
    let laptop = found(setup(0, "laptop"));
    let desk = join(setup(1, "desk"), &laptop);
    let desk_id = desk.id.clone();
    wait_until("the desk's address", || laptop.tell(&["graph"]).contains("10.77.0.2:8100"));
    let desk = switch_off(desk);
    let nas = join(setup(2, "nas"), &laptop);
    wait_until("the desk's card", || nas.peer(&desk_id)["addr"] == "10.77.0.2:8100");
    drop(laptop);

    let nas = rejoin(setup(2, "nas"), switch_off(nas));
    assert_eq!(names(&nas.json("peers")["peers"], "label"), ["desk", "laptop"]);
    assert_eq!(names(&nas.json("graph")["nodes"], "label"), ["desk", "laptop", "nas"]);
    assert!(nas.tell(&["status"]).contains("2 offline (desk, laptop)"));
    assert!(nas.tell(&["why", "desk"]).starts_with("desk ("));
    assert!(!nas.tell(&["members"]).contains("never"), "the desk's card says when it was on");
    let doctor = nas.ask(&["doctor"]).stdout;
    assert!(
        doctor.contains("desk is offline, last seen") && doctor.contains("connect ADDRESS"),
        "{doctor}"
    );

    wait_for_link(&nas, &rejoin(setup(1, "desk"), desk));
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_members_with_new_addresses_find_each_other_and_a_stranger_learns_no_id() {
    let Some(lan) = lan_of(3) else { return };
    // A connection between link-local IPv6 addresses would outlast the change.
    lan.hosts
        .iter()
        .for_each(|host| host.script("echo 1 > /proc/sys/net/ipv6/conf/eth0/disable_ipv6"));
    let stranger = machine(&lan, 2, "stranger").set("network.discovery.mdns=true").start();
    let laptop = found(machine(&lan, 0, "laptop").set("network.secret=hush"));
    let desk = join(machine(&lan, 1, "desk"), &laptop);
    let (laptop, desk) = (switch_off(laptop), switch_off(desk));
    for n in 0..2 {
        lan.readdress(n, 31 + n);
    }
    let laptop = machine(&lan, 0, "laptop").set("network.secret=hush").at(laptop).start();
    let desk = rejoin(machine(&lan, 1, "desk"), desk);
    wait_for_link(&laptop, &desk);
    assert_eq!(names(&desk.json("peers")["peers"], "label"), ["laptop"], "no former address");

    // The same while both are running.
    for n in 0..2 {
        lan.readdress(n, 41 + n);
    }
    let moved = || {
        desk.linked(&laptop.id) && text(&desk.peer(&laptop.id)["addr"]).starts_with("10.77.0.41:")
    };
    wait_or_say("a link at the new addresses", moved, || desk.stderr());
    assert!(!stranger.stderr().contains("is announced at"), "{}", stranger.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_removed_device_keeps_its_name_in_old_conversations() {
    let Some(lan) = lan_of(2) else { return };
    let laptop = found(machine(&lan, 0, "laptop").set("pieces.holding_bytes_max=0"));
    let desk = join(machine(&lan, 1, "desk").set("pieces.holding_bytes_max=0"), &laptop);
    desk.tell(&["msg", "laptop", "farewell", "--wait"]);
    for (from, to) in [(&desk, "laptop"), (&laptop, "desk")] {
        std::fs::write(from.home.path().join("cv.txt"), to).unwrap();
        from.tell(&["send", "cv.txt", "--to", to]);
    }
    wait_until("the file's message", || laptop.tell(&["receive", "--list"]).contains("cv.txt"));
    laptop.tell(&["remove", "desk", "--yes"]);
    let laptop = machine(&lan, 0, "laptop").at(switch_off(laptop)).start();
    assert!(laptop.tell(&["inbox", "--peek"]).contains("desk"));
    assert!(laptop.tell(&["messages", "read", "desk"]).contains("farewell"));
    assert!(!laptop.tell(&["graph"]).contains("desk"));

    let removed = "desk was removed from the network";
    let received = laptop.ask(&["receive"]);
    assert!(received.code == Some(1) && received.stderr.contains(removed), "{received:?}");
    let inbox = laptop.ask(&["inbox", "--peek"]);
    assert!(inbox.stderr.contains(removed) && !inbox.stderr.contains("downloads"), "{inbox:?}");
    assert_eq!(laptop.json("transfers")["sent"][0]["why"], removed);
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_host_name_is_advertised_in_invitations_and_cards() {
    let Some(lan) = lan_of(2) else { return };
    let advertise = "network.controller.listen.advertise=localhost:8123";
    let laptop = found(machine(&lan, 0, "laptop").set(advertise).set(NO_DISCOVERY));
    let invitation: Value = serde_json::from_str(&laptop.tell(&["invite", "--json"])).unwrap();
    assert!(
        invitation["addrs"].as_array().unwrap().contains(&"localhost:8123".into()),
        "{invitation}"
    );
    let desk = join(machine(&lan, 1, "desk").set(NO_DISCOVERY), &laptop);
    let home = switch_off(desk);
    drop(laptop);
    // On the desk, the name leads to this socket. Without its profile, the desk has only the laptop's card.
    let named = lan.hosts[1].listen(8123);
    named.set_nonblocking(true).unwrap();
    let _desk = machine(&lan, 1, "desk").set(NO_DISCOVERY).at(home).start();
    wait_until("a dial to the name", || named.accept().is_ok());
}
