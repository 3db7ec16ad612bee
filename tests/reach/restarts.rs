//! An address that has worked works again after either node restarts, although it is on no card.

use crate::common::internet::{Internet, Place};
use crate::common::namespace::Machine;
use crate::common::{Node, Setup, wait_or_say};

fn setup(machine: &Machine, label: &str) -> Setup {
    let setup = machine.node(label).set("network.controller.listen.port=8100");
    setup.set("network.controller.listen.router=false")
}

fn restart(mut node: Node, setup: Setup) -> Node {
    node.tell(&["stop"]);
    node.end();
    setup.at(node.home.clone()).start()
}

/// Links two nodes with `connect`, and restarts each of them twice.
fn links_survive_restarts(server_at: &Machine, client_at: &Machine, addr: &str) {
    let mut server = setup(server_at, "server").start();
    let mut client = setup(client_at, "client").start();
    wait_or_say(
        "a first link",
        || client.ask(&["connect", addr]).code == Some(0),
        || client.stderr(),
    );
    for who in ["server", "client", "server", "client"] {
        match who {
            "server" => server = restart(server, setup(server_at, who)),
            _ => client = restart(client, setup(client_at, who)),
        }
        let linked = || server.linked(&client.id) && client.linked(&server.id);
        let logs = || format!("{}\n{}", server.stderr(), client.stderr());
        wait_or_say(&format!("a link after a restart of the {who}"), linked, logs);
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_port_that_was_forwarded_by_hand() {
    let Some(mut internet) = Internet::new() else { return };
    let server = internet.host(Place::Home);
    let client = internet.host(Place::Home);
    let lan = server.public.octets()[3];
    server.routers[0]
        .script(&format!("nft add element ip home ports '{{ 9000 : 10.{lan}.0.2 . 8100 }}'"));
    links_survive_restarts(&server.machine, &client.machine, &format!("{}:9000", server.public));
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_link_local_address_on_one_of_several_interfaces() {
    if !Machine::allowed() {
        return;
    }
    let server = Machine::new();
    let client = Machine::new();
    client.script(&format!(
        "ip link add idle type veth peer name idle2; ip link add cable type veth peer name cable netns {}
         ip addr add fe80::3/64 dev idle nodad; ip addr add fe80::2/64 dev cable nodad
         for name in idle idle2 cable; do ip link set $name up; done",
        server.pid()
    ));
    server.script("ip addr add fe80::1/64 dev cable nodad; ip link set cable up");
    links_survive_restarts(&server, &client, "[fe80::1%cable]:8100");
}
