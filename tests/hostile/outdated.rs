//! Devices that speak protocol 1.

use std::sync::Arc;

use kith_base::wire::bounded::{List, Text};
use kith_members::invitation::MemberInvitation;
use kith_mesh::Ver;
use kith_mesh::gossip::Gossip;
use kith_mesh::invitation::DialAddress;
use kith_mesh::record::{Card, Record};
use kith_net::tls::{OUTDATED_ALPN, Tls, server_name};
use kith_store::identity::Identity;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::rustls::{ClientConfig, ServerConfig};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::common::{Done, Node, node, text, wait_or_say, wait_until};
use crate::hostile::client::{Hostile, VER, card};
use crate::hostile::linked::links;

const NEEDS_UPGRADE: &str = "runs kith 0.6 or older, and cannot connect until it is upgraded";

/// Dials as version 0.6 does, and returns all that it is told.
async fn call(node: &Node, key: &Identity) -> Vec<u8> {
    let mut config = ClientConfig::clone(&Tls::new(key).unwrap().client(None));
    config.alpn_protocols = vec![OUTDATED_ALPN.into()];
    let tcp = TcpStream::connect(node.addr).await.unwrap();
    let stream = TlsConnector::from(Arc::new(config)).connect(server_name(), tcp).await;
    let mut heard = Vec::new();
    stream.unwrap().read_to_end(&mut heard).await.unwrap();
    heard
}

#[tokio::test]
async fn a_known_caller_is_named_is_told_only_the_protocol_and_connects_after_its_upgrade() {
    let desk = node("desk").start();
    let nas = node("nas").joins(desk.addr).start();
    wait_until("a link", || desk.linked(&nas.id));
    let id = nas.id.clone();
    let key = Identity::from_pem(&nas.state.join("identity.key"), None).unwrap();
    let home = nas.kill();
    wait_until("it is gone", || !desk.linked(&id));

    // A hello of protocol 1 with the version 2, and nothing else.
    assert_eq!(call(&desk, &key).await, [&[0, 0, 0, 40, 1, 2][..], &[0; 38]].concat());
    let why = || desk.tell(&["why", &id, "--json"]);
    wait_or_say("why names it", || why().contains(NEEDS_UPGRADE), why);

    let nas = node("nas").at(home).joins(desk.addr).start();
    wait_until("a link", || desk.linked(&nas.id));
    assert_eq!(text(&desk.json("status")["health"]), "ok");
}

#[tokio::test]
async fn an_unknown_caller_is_reported_by_its_address() {
    let desk = node("desk").start();
    call(&desk, &Identity::generate().unwrap()).await;
    let rows = || desk.json("peers").to_string();
    wait_or_say("it is listed", || rows().contains(NEEDS_UPGRADE), rows);
}

/// Answers one caller as version 0.6 does.
async fn answer(listener: &TcpListener) {
    let tls = Tls::new(&Identity::generate().unwrap()).unwrap();
    let mut config = ServerConfig::clone(&tls.server());
    config.alpn_protocols = vec![OUTDATED_ALPN.into()];
    let (tcp, _) = listener.accept().await.unwrap();
    TlsAcceptor::from(Arc::new(config)).accept(tcp).await.unwrap();
}

#[tokio::test]
async fn connect_and_join_say_that_the_other_device_needs_the_upgrade() {
    let desk = node("desk").start();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let addr = listener.local_addr().unwrap();
    let mut connect = desk.command(&["connect", &addr.to_string()]);
    let connect = tokio::task::spawn_blocking(move || Done::of(connect.output().unwrap()));
    answer(&listener).await;
    let done = connect.await.unwrap();
    assert!(done.code == Some(1) && done.stderr.contains(NEEDS_UPGRADE), "{done:?}");

    desk.tell(&["members", "enable"]);
    let mut invitation: MemberInvitation = desk.tell(&["invite"]).trim().parse().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    invitation.places = List::first_of([DialAddress::Addr(listener.local_addr().unwrap())]);
    let mut joining = node("new").joins_by(&invitation.to_string()).arg("--no-run").spawn();
    answer(&listener).await;
    assert_eq!(joining.end().code(), Some(1));
    wait_until("the remedy", || joining.stderr().contains("upgrade kith on the inviting device"));
}

#[tokio::test]
#[ignore = "full: slow"]
async fn status_and_why_name_an_offline_device_whose_last_card_is_outdated() {
    let desk = node("desk").start();
    for (name, version) in [("attic", "0.6.0"), ("laptop", "0.10.0")] {
        let mut device = Hostile::linked(desk.addr).await;
        let tags = Text::first_of(&format!("v={version}"));
        let card = Card { tags, ..card(&device.identity, name, Ver { seq: 2, ..VER }) };
        let links = links(device.identity.id(), VER, &[desk.id.parse().unwrap()]);
        let records = [card.into(), links].map(|body| Record::sign(body, &device.identity));
        let records = List::first_of(records.map(|record| record.signed().clone()));
        device.gossip(Gossip::Records(records)).await.unwrap();
        wait_until("it is known", || desk.peer(&device.id())["label"] == name);
    }
    let says = "last ran kith 0.6.0, which cannot connect to this version; upgrade it";
    let status = || desk.ask(&["status"]).stdout;
    let names_it = |line: &str| line.contains("attic") && line.contains(says);
    wait_or_say("status names it", || status().lines().any(names_it), status);
    assert!(desk.tell(&["why", "attic", "--json"]).contains(says));
    std::fs::write(desk.home.path().join("plan.txt"), "text").unwrap();
    for command in ["ping attic", "forward - attic:22", "send plan.txt --to attic"] {
        let done = desk.ask(&Vec::from_iter(command.split(' ')));
        assert!(format!("{done:?}").contains("until it is upgraded"), "{command}: {done:?}");
    }
    assert!(!desk.tell(&["why", "laptop", "--json"]).contains("upgrade"));
}
