//! Which nodes may link.

use crate::common::{Node, node, wait_or_say, wait_until};

pub fn problems(node: &Node) -> String {
    node.json("peers")["peers"]
        .as_array()
        .expect("peers")
        .iter()
        .filter_map(|p| p["problem"].as_str().map(|text| format!("{text}\n")))
        .collect()
}

/// The other nodes have alice as their seed, and accept that alice has unpinned the old key.
#[test]
#[ignore = "full: slow"]
fn a_machine_installed_anew_is_let_in_everywhere_by_one_unpin() {
    let alice = node("alice").start();
    let carol = node("carol").joins(alice.addr).start();
    let bob = node("bob").joins(alice.addr).start();
    wait_until("links", || carol.linked(&bob.id) && alice.linked(&bob.id));
    let first = bob.id.clone();
    bob.tell(&["stop"]);
    let anew = node("bob").joins(alice.addr).start();
    let refused = || problems(&anew).contains("name under a different key");
    wait_or_say("the reason, at the refused one", refused, || anew.tell(&["peers"]));
    alice.tell(&["unpin", &first]);
    let connected = || anew.ask(&["connect", &alice.addr.to_string()]).code == Some(0);
    wait_until("a link after unpin", connected);
    wait_or_say("carol lets it in, too", || carol.linked(&anew.id), || carol.tell(&["peers"]));
}

#[test]
#[ignore = "full: slow"]
fn an_address_leads_to_whoever_is_there_now() {
    let bob = node("bob").start();
    let alice = node("alice").joins(bob.addr).start();
    wait_until("a link", || alice.linked(&bob.id));
    let port = bob.addr.port();
    bob.kill();
    let eve = node("eve").set(&format!("network.controller.listen.port={port}")).start();
    assert_eq!(eve.addr.port(), port);
    wait_or_say("a link with eve", || alice.linked(&eve.id), || alice.tell(&["peers"]));
    assert!(!alice.stderr().contains("identity changed"), "{}", alice.stderr());
}

#[test]
#[ignore = "full: slow"]
fn strangers_stay_out_by_the_networks_name_and_its_secret() {
    let alice = node("alice").set("network.name=ours").set("network.secret=open-sesame").start();
    let strangers = [
        node("other-name").set("network.secret=open-sesame"),
        node("other-secret").set("network.name=ours").set("network.secret=open-sesamf"),
        node("no-secret").set("network.name=ours"),
    ];
    for stranger in strangers {
        let stranger = stranger.start();
        let refused = stranger.ask(&["connect", &alice.addr.to_string()]);
        assert_eq!(refused.code, Some(1), "{}: {refused:?}", stranger.label);
        assert!(refused.stderr.contains("another network, or the secret differs"), "{refused:?}");
        let tried = alice.ask(&["connect", &stranger.addr.to_string()]);
        assert_eq!(tried.code, Some(1), "{}: {tried:?}", stranger.label);
        // The two sides notice the end of the connection at different times.
        for side in [&alice, &stranger] {
            let told = || [problems(side), side.json("status")["problems"].to_string()];
            let says = |text: &String| text.contains("another network, or the secret differs");
            wait_or_say("the reason", || told().iter().all(says), || told().join("\n"));
        }
        assert!(!alice.linked(&stranger.id) && !stranger.linked(&alice.id));
        assert_eq!(alice.sees(&stranger.id), "", "not even known");
    }
    let friend = node("friend").set("network.name=ours").set("network.secret=open-sesame");
    let friend = friend.joins(alice.addr).start();
    wait_until("the friend is in", || alice.linked(&friend.id));
    assert!(!alice.stderr().contains("open-sesame"), "a secret is never logged");
}

#[test]
fn only_pinned_nodes_get_in_when_told_so() {
    let alice = node("alice").set("network.trust=pinned-only").start();
    let bob = node("bob").start();
    assert_eq!(bob.ask(&["connect", &alice.addr.to_string()]).code, Some(1));
    alice.tell(&["pin", &bob.id]);
    assert_eq!(bob.ask(&["connect", &alice.addr.to_string()]).code, Some(0));
    wait_until("a link", || alice.linked(&bob.id));
}
