//! The first minutes in a checkout: hints, profiles and temporary nodes.

use std::net::TcpListener;
use std::path::Path;
use std::process::Command;

use crate::common::namespace::Machine;
use crate::common::{Done, isolated, node, program_called, wait_until};

#[test]
fn start_sh_and_the_directory_for_d2_are_where_area_net_has_them() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let done = Done::of(Command::new(root.join("start.sh")).arg("--help").output().unwrap());
    assert!(done.stdout.contains("alice, bob"), "{done:?}");
    assert!(root.join("profiles/bob/.gitkeep").exists());
}

#[test]
fn a_hint_names_the_program_as_it_was_typed() {
    let home = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink(program_called("node"), home.path().join("node")).unwrap();
    let mut shell = isolated("/bin/sh".as_ref(), &[], home.path());
    let done = Done::of(shell.args(["-c", "./node -p bob status"]).output().unwrap());
    assert!(done.stderr.contains(" ./node -p bob"), "{done:?}");
}

#[test]
fn a_node_names_its_files_or_says_that_its_profile_has_none() {
    let mistyped = node("web").arg("-p").arg("flet").start();
    wait_until("a warning", || mistyped.stderr().contains("has no file network/flet.toml"));
    let configured = node("alice").configured("").start();
    wait_until("the files", || configured.stderr().contains("configuration: "));
}

#[test]
#[ignore = "full: slow"]
fn a_temporary_node_returns_under_its_name_but_not_to_its_grants() {
    let service = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = service.local_addr().unwrap().port();
    let setup = || node("alice").set(&format!("forward.offer=[\"{port} for bob\"]"));
    let mut alice = setup().start();
    for round in 0..3 {
        let bob = node("bob").in_memory().joins(alice.addr).start();
        wait_until("a connection", || alice.linked(&bob.id) && bob.sees(&alice.id) == "alive");
        wait_until("only the first key to have the port", || {
            let done = bob.ask(&["forward", &format!("alice:{port}")]);
            done.code == Some(0) && done.stderr.contains("does not offer") == (round > 0)
        });
        if round == 0 {
            let impostor = node("bob").in_memory().joins(alice.addr).start();
            wait_until("a refusal", || impostor.stderr().contains("refuses"));
        } else if round == 1 {
            let home = alice.kill();
            drop(bob);
            alice = setup().at(home).start();
        }
    }
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_commands_outlast_a_silently_broken_connection() {
    if !Machine::allowed() {
        return;
    }
    let machine = Machine::new();
    let setup = |name| machine.node(name).set("network.controller.listen.addr=127.0.0.1");
    let alice = setup("alice").start();
    let bob = setup("bob").joins(alice.addr).start();
    wait_until("a connection", || alice.sees(&bob.id) == "alive");
    std::fs::create_dir(alice.home.path().join("notes")).unwrap();
    std::fs::write(alice.home.path().join("notes/a"), "a").unwrap();
    alice.tell(&["sync", "notes", "bob"]);
    wait_until("the offer", || bob.ask(&["sync", "notes"]).code == Some(0));
    machine.script("nft 'table inet wall { chain wall { type filter hook input priority 0; }; }'");
    for line in [["ping", "bob"], ["versions", "notes/a"]] {
        alice.tell(&["folder", "wait"]);
        machine.script(
            "ss -Htn state established | while read -r _ _ here there _; do \
             nft add rule inet wall wall tcp sport ${here##*:} tcp dport ${there##*:} drop; done",
        );
        let said = alice.tell(&line);
        assert!(!said.contains("could not"), "{said}");
    }
}
