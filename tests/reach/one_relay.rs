//! Ten members that can reach each other only through one relay share a folder, and ssh works beside it.

use std::net::SocketAddr;
use std::time::Instant;

use crate::common::internet::{Host, Internet, Place};
use crate::common::{Node, wait_or_say};
use crate::reach::{folder, ssh};

const MEMBERS: usize = 10;
/// How often each member's first file repeats its name: about 300 kB.
const LARGE: usize = 40_000;
const LOCAL_PORT: u16 = 2022;

/// The ids of the nodes to which a node has a relayed link.
fn relayed(node: &Node) -> Vec<String> {
    let peers = node.json("peers");
    let rows = peers["peers"].as_array().expect("peers").iter();
    let rows = rows.filter(|row| {
        row["link"] == "up" && row["over"].as_array().is_some_and(|over| !over.is_empty())
    });
    rows.map(|row| crate::common::text(&row["id"])).collect()
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_ten_members_share_a_folder_through_one_relay_without_locking_out_ssh()
-> Result<(), String> {
    let Some(mut internet) = Internet::new().filter(|_| ssh::installed()) else { return Ok(()) };
    let open = internet.host(Place::Open);
    let mut relay = open.machine.node("relay").set("carry.links_max=16").start();
    let seed = SocketAddr::new(open.public.into(), relay.addr.port());
    let hosts: Vec<Host> = (0..MEMBERS).map(|_| internet.host(Place::RandomPorts)).collect();
    let offer = format!("forward.offer=[\"{}\"]", ssh::PORT);
    let mut nodes: Vec<Node> = Vec::new();
    for (n, host) in hosts.iter().enumerate() {
        let mut setup = host.machine.node(&format!("m{n}")).set(&offer).joins(seed);
        if n == 8 {
            // The command `forward` would check the offer, and so hold a relayed link for a minute.
            let forward = format!("{LOCAL_PORT} {}:{}", nodes[0].id, ssh::PORT);
            setup = setup.set(&format!("forward.open=[\"{forward}\"]"));
        }
        nodes.push(setup.start());
    }
    let server = ssh::Server::start(&hosts[0].machine);
    let target = format!("{}:{}", nodes[0].id, ssh::PORT);
    for node in &nodes[1..] {
        wait_or_say("m0 is known", || node.sees(&nodes[0].id) == "alive", || node.stderr());
    }
    nodes[9].tell(&["forward", &LOCAL_PORT.to_string(), &target]);

    let ticket = folder::add(&nodes[0]);
    nodes[1..].iter().for_each(|node| folder::join(node, &ticket));
    nodes.iter().for_each(|node| folder::save(node, &format!("from-{}", node.label), LARGE));
    let mut session = server.login(&hosts[9].machine, LOCAL_PORT);
    session.echo("while everybody syncs")?;
    for node in &nodes {
        for author in &nodes {
            folder::receive(node, &format!("from-{}", author.label), LARGE)?;
        }
    }

    let only_ssh = || nodes[1..9].iter().all(|node| relayed(node).is_empty());
    let settled = || {
        nodes.iter().all(|node| {
            let folders = node.json("folders");
            let members = folders["folders"][0]["members"].as_array().expect("members").iter();
            let synced =
                members.filter(|member| member["presence"] == "online" && member["backlog"] == 0);
            synced.count() == MEMBERS - 1
        })
    };
    let status = || nodes.iter().map(|node| node.tell(&["folders", "shared"])).collect();
    wait_or_say("every member knows that the others are up to date", settled, status);
    wait_or_say("the folder's links are released", only_ssh, status);
    assert!(relayed(&nodes[9]).contains(&nodes[0].id), "the link of the session stays");

    let begun = Instant::now();
    folder::save(&nodes[4], "after-rest", 1);
    for node in &nodes {
        folder::receive(node, "after-rest", 1)?;
    }
    println!("a file reached nine members without links in {:.2?}", begun.elapsed());
    server.login(&hosts[8].machine, LOCAL_PORT).echo("a second login")?;
    nodes[5].tell(&["folder", "wait", "--timeout", "40"]);
    session.echo("still there")?;
    nodes.iter_mut().for_each(Node::assert_well);
    relay.assert_well();
    Ok(())
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_query_crosses_two_nats_with_and_without_a_relayed_connection() {
    let Some(mut internet) = Internet::new() else { return };
    let open = internet.host(Place::Open);
    let relay = open.machine.node("relay").start();
    let seed = SocketAddr::new(open.public.into(), relay.addr.port());
    let hosts = [(); 2].map(|()| internet.host(Place::RandomPorts));
    let config = "tags = 'role=web'\nforward.offer = ['22']\n\
        [[hooks]]\nevent = 'query'\nname = 'load'\nallow = '*'\ncommand = 'echo idle'";
    let nas = hosts[0].machine.node("nas").configured(config).joins(seed).start();
    let desk = hosts[1].machine.node("desk").joins(seed).start();
    wait_or_say("nas is known", || desk.sees(&nas.id) == "alive", || desk.stderr());
    assert!(desk.tell(&["query", "load", "--tag", "role"]).contains("idle"));
    desk.tell(&["forward", &LOCAL_PORT.to_string(), "nas:22"]);
    wait_or_say("a relayed link", || relayed(&desk).contains(&nas.id), || desk.stderr());
    assert!(desk.tell(&["query", "load", "--tag", "role"]).contains("idle"));
    assert!(!nas.stderr().contains("relayed link to"), "{}", nas.stderr());
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_folder_is_listed_read_and_freed_through_a_relay() -> Result<(), String> {
    let Some(mut internet) = Internet::new() else { return Ok(()) };
    let open = internet.host(Place::Open);
    let relay = open.machine.node("relay").start();
    let seed = SocketAddr::new(open.public.into(), relay.addr.port());
    let hosts = [(); 2].map(|()| internet.host(Place::RandomPorts));
    let nas = hosts[0].machine.node("nas").joins(seed).start();
    let lap = hosts[1].machine.node("lap").joins(seed).start();
    let ticket = folder::add(&nas);
    folder::save(&nas, "tram.jpg", LARGE);
    lap.tell(&["folder", "join", &ticket, "shared", "--on-demand"]);
    let has_met = || nas.json("folders")["folders"][0]["members"][0]["backlog"] == 0;
    wait_or_say("they have met", has_met, || nas.tell(&["folders", "shared"]));
    wait_or_say("the link is released", || relayed(&lap).is_empty(), || lap.stderr());

    assert!(lap.tell(&["folder", "ls", "shared", "--find", "tram"]).contains("tram.jpg"));
    assert_eq!(relayed(&lap), [nas.id.as_str()]);
    assert_eq!(lap.tell(&["folder", "cat", "shared/tram.jpg"]), "tram.jpg".repeat(LARGE));
    lap.tell(&["folder", "include", "shared/tram.jpg"]);
    folder::receive(&lap, "tram.jpg", LARGE)?;
    assert!(
        lap.tell(&["folder", "exclude", "shared/tram.jpg", "--free"]).contains("confirmed by nas")
    );
    wait_or_say("the link is released again", || relayed(&lap).is_empty(), || lap.stderr());
    Ok(())
}
