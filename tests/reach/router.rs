//! The port that a node asks its router for.

use std::net::{Ipv4Addr, SocketAddr};

use kith_mesh::peers::PortError;
use serde_json::Value;

use crate::common::gateway::{Gateway, OpenPort, Speaks};
use crate::common::internet::{Host, Internet, Place};
use crate::common::{Node, Setup, wait_or_say};

/// A host behind a router that speaks this protocol.
fn home(internet: &mut Internet, speaks: Speaks) -> (Host, Gateway) {
    let host = internet.host(Place::Home);
    let lan = Ipv4Addr::new(10, host.public.octets()[3], 0, 1);
    let gateway = Gateway::start(&host.routers[0], lan, host.public, speaks);
    (host, gateway)
}

fn router(node: &Node) -> Value {
    node.json("status")["router"].clone()
}

/// Waits until `fits` accepts what the node reports about its router.
fn wait_for_router(node: &Node, what: &str, fits: impl Fn(&Value) -> bool) -> Value {
    let state = || format!("{}\n{}", router(node), node.stderr());
    wait_or_say(what, || fits(&router(node)), state);
    router(node)
}

/// Whether the card of `id`, as this node knows it, has the address.
fn announces(node: &Node, id: &str, addr: &str) -> bool {
    let graph = node.json("graph");
    let nodes = graph["nodes"].as_array().expect("nodes");
    let card = nodes.iter().find(|node| node["id"] == id);
    card.is_some_and(|card| card["addrs"].as_array().expect("addresses").contains(&addr.into()))
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_port_is_opened_by_any_protocol_announced_and_closed_at_the_end() {
    let Some(mut internet) = Internet::new() else { return };
    let outside = internet.host(Place::Open);
    let meeting = outside.machine.node("meeting").start();
    let seed = SocketAddr::new(outside.public.into(), meeting.addr.port());
    for (speaks, protocol) in [
        (Speaks::Pcp, "pcp"),
        (Speaks::NatPmp, "nat-pmp"),
        (Speaks::Upnp, "upnp"),
        (Speaks::UpnpStrict, "upnp"),
        (Speaks::UpnpTwoServices, "upnp"),
    ] {
        let (host, gateway) = home(&mut internet, speaks);
        let label = format!("{speaks:?}");
        let mut inside = host.machine.node(&label).joins(seed).start();
        let port = inside.addr.port();
        let said = wait_for_router(&inside, "an open port", |said| !said["public"].is_null());
        let public = format!("{}:{port}", host.public);
        assert_eq!(
            (&said["public"], &said["protocol"]),
            (&public.clone().into(), &protocol.into())
        );
        let open = gateway.state().ports[&port].clone();
        assert_eq!((open.host.1, open.lease), (port, 3600));
        wait_or_say("the card", || announces(&meeting, &inside.id, &public), || inside.stderr());
        assert!(inside.tell(&["status"]).contains(&format!("forwards {public} to this node")));
        assert!(
            inside.tell(&["doctor"]).contains(&format!("reachable from the internet at {public}"))
        );
        assert!(
            inside.tell(&["invite"]).contains(&public)
                || inside.tell(&["invite", "--json"]).contains(&public)
        );

        // A node that knows only the public address can link.
        let guest =
            outside.machine.node("guest").joins(public.parse().expect("an address")).start();
        wait_or_say("a link through the router", || guest.linked(&inside.id), || guest.stderr());

        // A crash leaves the port open. The next start must be allowed to take it over.
        let left = inside.kill();
        let again = format!("network.controller.listen.port={port}");
        inside = host.machine.node(&label).set(&again).at(left).joins(seed).start();
        wait_for_router(&inside, "the port again", |said| said["public"] == *public);
        inside.tell(&["stop"]);
        inside.end();
        assert!(
            gateway.state().ports.is_empty(),
            "{:?}\n{}",
            gateway.state().ports,
            inside.stderr()
        );
    }
}

/// The node's own port is taken, and the router keeps each port open until it is closed.
#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_port_that_a_crash_left_open_is_used_again_and_closed_at_the_end() {
    let Some(mut internet) = Internet::new() else { return };
    let outside = internet.host(Place::Open);
    let meeting = outside.machine.node("meeting").start();
    let seed = SocketAddr::new(outside.public.into(), meeting.addr.port());
    let (host, gateway) = home(&mut internet, Speaks::UpnpForever);
    let neighbor = (Ipv4Addr::new(10, host.public.octets()[3], 0, 99), 8100);
    gateway.state().ports.insert(8100, OpenPort::of(neighbor));
    let node = || host.machine.node("home").set("network.controller.listen.port=8100").joins(seed);
    let first = node().start();
    let said = wait_for_router(&first, "an open port", |said| !said["public"].is_null());
    let public = said["public"].clone();
    assert_eq!(gateway.state().ports.len(), 2);
    let left = first.kill();
    let mut second = node().at(left).start();
    wait_for_router(&second, "the same port", |said| said["public"] == public);
    assert_eq!(gateway.state().ports.len(), 2);
    second.tell(&["stop"]);
    second.end();
    let left: Vec<_> = gateway.state().ports.values().map(|open| open.host).collect();
    assert_eq!(left, [neighbor], "{}", second.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_router_that_does_not_help_is_named_with_its_reason() {
    let Some(mut internet) = Internet::new() else { return };
    let outside = internet.host(Place::Open);
    let meeting = outside.machine.node("meeting").start();
    let seed = SocketAddr::new(outside.public.into(), meeting.addr.port());
    let mut homes = Vec::new();
    for (speaks, problem, why) in [
        (Speaks::Nothing, "silent", "it does not respond to PCP, NAT-PMP or UPnP"),
        (Speaks::Refusals, "refused", "PCP: Not authorized"),
        (Speaks::Nonsense, "refused", "PCP: its response is invalid"),
    ] {
        let (host, gateway) = home(&mut internet, speaks);
        let inside = host.machine.node(&format!("{speaks:?}")).joins(seed).start();
        homes.push((host, gateway, inside, problem, why));
    }
    // The provider's router gives the home's router a private address.
    let host = internet.host(Place::DoubleNat);
    let lan = Ipv4Addr::new(192, 168, host.public.octets()[3], 1);
    let private = Ipv4Addr::new(10, host.public.octets()[3], 0, 2);
    let gateway = Gateway::start(&host.routers[0], lan, private, Speaks::Pcp);
    let inside = host.machine.node("double").joins(seed).start();
    homes.push((host, gateway, inside, "private", "it is behind another NAT"));

    for (_host, gateway, inside, problem, why) in &mut homes {
        let said = wait_for_router(inside, problem, |said| !said.is_null());
        assert_eq!(said["problem"], *problem, "{said}");
        assert!(said["why"].as_str().is_some_and(|said| said.contains(*why)), "{said}");
        assert!(said["public"].is_null(), "{said}");
        assert!(gateway.state().heard > 0 && gateway.state().ports.is_empty(), "{problem}");
        assert!(inside.tell(&["status"]).contains("forwards no port"));
        assert!(inside.ask(&["doctor"]).stdout.contains("not reachable from the internet"));
        inside.assert_well();
        assert!(inside.linked(&meeting.id), "{}", inside.stderr());
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_router_that_restarts_with_another_address_is_asked_again() {
    let Some(mut internet) = Internet::new() else { return };
    let outside = internet.host(Place::Open);
    let quick = |setup: Setup| setup.set("network.controller.peers.heartbeat_period=0.2");
    let quick = |setup| quick(setup).set("network.controller.peers.heartbeat_timeout=1");
    let meeting = quick(outside.machine.node("meeting")).start();
    let seed = SocketAddr::new(outside.public.into(), meeting.addr.port());
    let (host, gateway) = home(&mut internet, Speaks::Pcp);
    let inside = quick(host.machine.node("inside")).joins(seed).start();
    let port = inside.addr.port();
    wait_for_router(&inside, "an open port", |said| !said["public"].is_null());

    let new = Ipv4Addr::new(198, 51, 100, 77);
    host.readdress(new);
    host.routers[0].run("nft flush map ip home ports");
    {
        let mut state = gateway.state();
        state.ports.clear();
        state.public = new;
    }
    let public = format!("{new}:{port}");
    wait_for_router(&inside, "the new address", |said| said["public"] == *public);
    wait_or_say("the card", || announces(&meeting, &inside.id, &public), || inside.stderr());
    assert!(!announces(&meeting, &inside.id, &format!("{}:{port}", host.public)));
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_nodes_of_one_machine_never_speak_to_its_router_and_a_reload_switches_it_on_and_off() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, gateway) = home(&mut internet, Speaks::Pcp);
    let config = tempfile::tempdir().expect("a directory");
    std::fs::create_dir(config.path().join("network")).expect("a directory");
    let switch = |on: bool| {
        let text = format!("[network.controller.listen]\nrouter = {on}\n");
        std::fs::write(config.path().join("network/default.toml"), text).expect("our own file");
    };
    switch(true);
    let dir = config.path().to_str().expect("UTF-8");
    let one = host.machine.node("one").arg("-c").arg(dir).start();
    // Nodes on one machine link by the loopback, or by the machine's own address. For such links, the router is not
    // asked.
    let own = Ipv4Addr::new(10, host.public.octets()[3], 0, 2);
    for (label, ip) in [("two", Ipv4Addr::LOCALHOST), ("three", own)] {
        let two =
            host.machine.node(label).joins(SocketAddr::new(ip.into(), one.addr.port())).start();
        wait_or_say("a link", || one.linked(&two.id), || two.stderr());
        assert!(router(&one).is_null() && router(&two).is_null());
    }
    assert_eq!(gateway.state().heard, 0);

    // The router is asked only after a link with another machine.
    let outside = internet.host(Place::Open);
    let meeting = outside.machine.node("meeting").start();
    let place = SocketAddr::new(outside.public.into(), meeting.addr.port());
    one.tell(&["connect", &place.to_string()]);
    wait_for_router(&one, "an open port", |said| !said["public"].is_null());
    switch(false);
    assert!(one.tell(&["reload"]).contains("applied: network.controller.listen.router"));
    wait_for_router(&one, "no router", Value::is_null);
    wait_or_say("a closed port", || gateway.state().ports.is_empty(), || one.stderr());
    switch(true);
    one.tell(&["reload"]);
    wait_for_router(&one, "an open port", |said| !said["public"].is_null());
}

/// The answer of `invite`, which has the router asked unless that was done a moment ago.
fn invite(node: &Node) -> Value {
    node.json("invite")
}

/// Has the node send another request to its router, and waits for the outcome.
fn renew(node: &Node, gateway: &Gateway) -> Value {
    let before = gateway.state().heard;
    let asked = || invite(node).is_object() && gateway.state().heard > before;
    wait_or_say("another request", asked, || node.stderr());
    invite(node)["router"].clone()
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_two_homes_start_a_network_and_the_invitation_outlives_restarts() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, gateway) = home(&mut internet, Speaks::Upnp);
    // Another host has the port, so the external port is random and must be remembered.
    let neighbor = (Ipv4Addr::new(10, host.public.octets()[3], 0, 99), 8100);
    gateway.state().ports.insert(8100, OpenPort::of(neighbor));
    let setup = || host.machine.node("first").set("network.controller.listen.port=8100");
    let restart = |mut node: Node| {
        node.tell(&["stop"]);
        node.end();
        assert_eq!(gateway.state().ports.len(), 1, "{}", node.stderr());
        setup().at(node.home.clone()).start()
    };
    let first = setup().start();
    assert_eq!(gateway.state().heard, 0);
    let done = first.ask(&["invite"]);
    assert!(done.code == Some(0) && !done.stderr.contains("Warning"), "{done:?}");
    wait_for_router(&first, "an open port", |said| !said["public"].is_null());

    let first = restart(first);
    let elsewhere = internet.host(Place::Home);
    let second = elsewhere.machine.node("second").joins_by(&done.stdout).start();
    wait_or_say("a link", || first.linked(&second.id), || second.stderr());
    let first = restart(first);
    wait_or_say("a link after a restart", || first.linked(&second.id), || second.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_invite_and_join_both_report_that_private_addresses_lead_nowhere() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, _gateway) = home(&mut internet, Speaks::Nothing);
    let first = host.machine.node("first").start();
    let done = first.ask(&["invite"]);
    assert!(done.code == Some(0) && done.stderr.contains("only has private addresses"), "{done:?}");
    assert_eq!(invite(&first)["private_only"], true);
    let elsewhere = internet.host(Place::Home);
    let second = elsewhere.machine.node("second").joins_by(&done.stdout).start();
    let warned = || second.stderr().contains("no device responds (10.");
    wait_or_say("a warning", warned, || second.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_port_outlives_an_unanswered_renewal_and_is_closed_at_the_end() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, gateway) = home(&mut internet, Speaks::Pcp);
    let mut node = host.machine.node("home").start();
    let open = invite(&node)["router"].clone();
    assert!(open["public"].is_string(), "{open}");
    gateway.state().deaf = true;
    assert_eq!(renew(&node, &gateway), open);
    gateway.state().deaf = false;
    node.tell(&["stop"]);
    node.end();
    assert!(gateway.state().ports.is_empty(), "{}", node.stderr());
}

/// Syncthing filled a router's table with a new port at each renewal (syncthing/syncthing#2648), and Tailscale renewed
/// with the wrong internal port (tailscale/tailscale#18348).
#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_router_that_adds_no_port_twice_keeps_one_mapping_with_a_fresh_lease() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, gateway) = home(&mut internet, Speaks::UpnpStrict);
    let node = host.machine.node("home").start();
    let neighbor = (Ipv4Addr::new(10, host.public.octets()[3], 0, 99), 8100);
    gateway.state().ports.insert(node.addr.port(), OpenPort::of(neighbor));
    let open = invite(&node)["router"].clone();
    let ports = gateway.state().ports.clone();
    assert_eq!(renew(&node, &gateway), open);
    let state = gateway.state();
    assert_eq!((&state.ports, ports.len()), (&ports, 2));
    assert!(state.added >= 2, "the lease was not renewed");
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_doctor_notices_an_advertised_address_that_is_no_longer_the_routers() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, gateway) = home(&mut internet, Speaks::Upnp);
    let advertise = format!("network.controller.listen.advertise={}:8100", host.public);
    let node = host.machine.node("home").set(&advertise).start();
    assert!(!node.ask(&["doctor"]).stdout.contains("the router's address is"));
    gateway.state().public = Ipv4Addr::new(198, 51, 100, 77);
    let said = node.ask(&["doctor"]).stdout;
    assert!(said.contains("the router's address is 198.51.100.77 now"), "{said}");
    assert!(gateway.state().ports.is_empty());
}

/// Tailscale leaked a permanent mapping whenever it could not get the external address (tailscale/tailscale#20781).
#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_router_that_is_offline_is_asked_for_no_port_until_it_is_back() {
    let Some(mut internet) = Internet::new() else { return };
    let (host, gateway) = home(&mut internet, Speaks::UpnpForever);
    gateway.state().public = Ipv4Addr::UNSPECIFIED;
    let node = host.machine.node("home").start();
    assert_eq!(invite(&node)["router"]["why"], PortError::NoAddress.to_string());
    assert!(gateway.state().ports.is_empty());
    gateway.state().public = host.public;
    assert!(renew(&node, &gateway)["public"].is_string());
}
