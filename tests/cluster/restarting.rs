//! What a node keeps after a restart, and how it handles changed settings.

use std::fs;

use crate::common::{Node, node, wait_or_say, wait_until};

fn configured(text: &str) -> (Node, std::path::PathBuf) {
    let home = std::sync::Arc::new(tempfile::tempdir().expect("a directory"));
    let network = home.path().join("config/network");
    fs::create_dir_all(&network).expect("ours");
    let file = network.join("bob.toml");
    fs::write(&file, text).expect("ours");
    (node("bob").at(home).arg("-c").arg("config").arg("-p").arg("bob").start(), file)
}

#[test]
fn a_reload_names_a_value_that_the_web_ui_overrides_until_the_override_is_dropped() {
    let (node, file) = configured("[network]\nperiod = 5\n");
    let state = node.json("status")["state_dir"].as_str().expect("a directory").to_owned();
    let chosen = node.home.path().join(state).join("settings.toml");
    fs::write(&chosen, "\"network.period\" = 6\n").expect("ours");
    node.tell(&["reload"]);
    fs::write(&file, "[network]\nperiod = 7\n").expect("ours");
    let said = node.tell(&["reload"]);
    for part in ["overridden: network.period", "bob.toml:2", "settings.toml:1", "delete its line"] {
        assert!(said.contains(part), "{said}");
    }
    fs::write(&chosen, "").expect("ours");
    assert_eq!(node.tell(&["reload"]).trim(), "configuration reloaded\napplied: network.period");
}

#[test]
#[ignore = "full: slow"]
fn leave_says_how_a_node_rejoins_and_a_new_secret_prevents_it() {
    let mut alice = node("alice").set("network.secret=old").start();
    let mut bob = node("bob").set("network.secret=old").joins(alice.addr).start();
    wait_until("a link", || alice.linked(&bob.id));
    let said = bob.tell(&["leave"]);
    for part in ["will rejoin", "network.controller.target.connect", "set network.secret (from -s)"]
    {
        assert!(said.contains(part), "{said}");
    }
    bob.end();
    let again = |secret| node("bob").at(bob.home.clone()).set(secret).joins(alice.addr).start();
    let rejoined = again("network.secret=old");
    wait_until("a link again", || rejoined.linked(&alice.id));
    rejoined.kill();
    let outside = again("network.secret=new");
    assert_eq!(outside.ask(&["connect", &alice.addr.to_string()]).code, Some(1));

    let said = alice.tell(&["leave"]);
    assert!(said.contains("dials nobody") && said.contains("another device dials it"), "{said}");
    alice.end();
}

#[test]
fn a_node_with_broken_settings_can_leave() {
    let (mut node, file) = configured("");
    fs::write(&file, "nonsense").expect("ours");
    assert!(node.tell(&["leave"]).contains("may rejoin"));
    assert_eq!(node.end().code(), Some(0));
}

#[test]
fn a_reload_applies_what_it_can_and_says_what_waits_for_a_restart() {
    let (mut node, file) = configured("[network]\nperiod = 5\n");
    let running = |node: &Node, key: &str| {
        let lines = node.tell(&["config", "--running"]);
        let line = lines.lines().find(|l| l.contains(key)).map(str::to_owned);
        line.unwrap_or_else(|| panic!("{key} in {lines}"))
    };
    let name = running(&node, "network.name");
    assert_eq!(node.tell(&["reload"]).trim(), "configuration reloaded: nothing changed");

    fs::write(&file, "[network]\nperiod = 7\nname = \"other\"\n").expect("ours");
    let said = node.tell(&["reload"]);
    assert!(said.contains("applied: network.period"), "{said}");
    assert!(said.contains("needs a restart: network.name"), "{said}");
    assert!(running(&node, "network.period").contains('7'));
    assert_eq!(running(&node, "network.name"), name, "what waits is not in force");
    let said = node.tell(&["reload"]);
    assert!(said.contains("needs a restart: network.name"), "still: {said}");

    fs::write(&file, "[network]\nperiod = 9\nnmae = 1\n").expect("ours");
    let refused = node.ask(&["reload"]);
    assert_eq!(refused.code, Some(1), "{refused:?}");
    assert!(refused.stderr.contains("network.nmae"), "{refused:?}");
    assert!(refused.stderr.contains("network.name"), "the nearest name: {refused:?}");
    assert!(running(&node, "network.period").contains('7'), "nothing of a bad file is taken");

    node.signal("HUP");
    wait_or_say(
        "the refusal",
        || node.stderr().contains("configuration not reloaded"),
        || node.stderr(),
    );
    fs::write(&file, "[network]\nperiod = 8\n").expect("ours");
    node.signal("HUP");
    wait_until("the reload", || running(&node, "network.period").contains('8'));
    node.assert_well();
}

#[test]
#[ignore = "full: slow"]
fn a_daemon_whose_runtime_directory_was_removed_is_found_again() {
    let node = node("").in_memory().start();
    // The system removes this directory when the user logs out.
    fs::remove_dir_all(node.home.path().join("run")).expect("it was there");
    wait_until("it is found again", || node.ask(&["status"]).code == Some(0));
}
