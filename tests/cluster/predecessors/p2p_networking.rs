//! The bootstrap node, peer exchange and pieces of p2p-networking.

use std::fs;
use std::io::Write;
use std::net::TcpStream;

use serde_json::json;

use super::own_network;
use crate::cluster::failing::three;
use crate::common::{node, noise, typed, wait_for_full_mesh, wait_until};

#[test]
fn the_bare_program_joins_a_bootstrap_node_from_another_port() {
    for line in ["-S", ""] {
        let Some(_network) = own_network() else { return };
        let bootstrap = typed(line).start();
        assert_eq!(bootstrap.addr.port(), 8100);
        let second = typed("").at(bootstrap.home.clone()).start();
        let third = typed("").at(bootstrap.home.clone()).start();
        wait_for_full_mesh(&[bootstrap, second, third]);
    }
}

#[test]
fn the_bare_program_stays_out_of_other_networks() {
    for (setup, has_list) in [
        (typed("-S -s network.secret=hush"), false),
        (typed("-S -s network.name=office"), false),
        (node("private").set("listen_port=8100").set("network.secret=hush"), true),
        (node("permanent").set("listen_port=8100"), false),
    ] {
        let Some(_network) = own_network() else { return };
        let other = setup.start();
        if has_list {
            other.tell(&["members", "enable"]);
        }
        let bare = typed("").at(other.home.clone()).start();
        assert_eq!(bare.addr.port(), 8101);
        assert_eq!(bare.json("peers")["peers"], json!([]), "{}", other.label);
        assert_eq!(other.json("peers")["peers"], json!([]), "{}", other.label);
    }
}

#[test]
fn any_node_is_a_bootstrap_and_shares_its_peers() {
    let first = node("first").start();
    let second = node("second").arg(first.addr.to_string()).start();
    let third = node("third").arg(second.addr.to_string()).start();
    wait_for_full_mesh(&[first, second, third]);
}

#[test]
fn a_file_of_several_pieces_is_passed_on_by_its_hash() {
    let [alice, bob, carol] = three();
    let bytes = noise(1, (2 << 20) + 77);
    fs::write(alice.home.path().join("file"), &bytes).unwrap();
    let ticket = alice.tell(&["share", "file"]);
    let get = ["get", ticket.trim(), "--timeout", "40"];
    bob.tell(&get);
    alice.kill();
    carol.tell(&get);
    assert!(fs::read(carol.home.path().join("file")).unwrap() == bytes);
}

#[test]
fn an_unencrypted_frame_and_a_closed_connection_do_no_harm() {
    let mut alice = node("alice").start();
    TcpStream::connect(alice.addr).unwrap().write_all(&[1, 0, 0, 0, 2]).unwrap();
    let bob = node("bob").joins(alice.addr).start();
    wait_until("a connection", || alice.linked(&bob.id));
    alice.assert_well();
}
