//! Five machines with a member list, two of them behind NAT. One is lost while another is offline.

use std::fs;
use std::io::Write;
use std::process::Stdio;
use std::sync::Arc;

use serde_json::Value;
use tempfile::TempDir;

use crate::common::internet::{Host, Internet, Place};
use crate::common::{Done, Node, Setup, program, text, wait_or_say, wait_until};
use crate::reach::{folder, ssh};

const SECRET: &str = "the old secret";
const FORWARDED: u16 = 2222;

fn setup(host: &Host, label: &str) -> Setup {
    let setup = host.machine.node(label).set("network.controller.listen.port=8100");
    setup.set("network.controller.listen.router=false")
}

/// Starts a node again with the settings that `join` has written.
fn restart(host: &Host, label: &str, home: Arc<TempDir>) -> Node {
    setup(host, label).arg("-p").arg("home").at(home).start()
}

fn invite(admin: &Node, terms: &[&str]) -> String {
    admin.tell(&[&["invite"], terms].concat()).trim().into()
}

/// The reason why a join with a new key fails.
fn refused(host: &Host, line: &str) -> String {
    let mut node = setup(host, "thief").joins_by(line).spawn();
    assert_eq!(node.end().code(), Some(1), "{}", node.stderr());
    wait_until("the error", || node.stderr().contains("try:"));
    node.stderr()
}

fn with_input(node: &Node, host: &Host, args: &[&str], input: &str) -> Done {
    let isolated = program(node.home.path());
    let mut command = host.machine.command(isolated.get_program().to_str().unwrap());
    command.env("HOME", node.home.path()).env("KITH_STATE", &node.state).args(args);
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    child.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
    Done::of(child.wait_with_output().unwrap())
}

fn role(node: &Node, id: &str) -> String {
    let members = node.json("members");
    let member =
        members["members"].as_array().unwrap().iter().find(|member| member["id"] == id).cloned();
    member.map_or_else(String::new, |member| text(&member["role"]))
}

fn has(node: &Node, file: &str) -> bool {
    node.home.path().join("shared").join(file).exists()
}

fn lose_a_machine(is_first_admin: bool) {
    let Some(mut internet) = Internet::new().filter(|_| ssh::installed()) else { return };
    let places =
        [Place::Open, Place::Home, Place::Open, Place::RandomPorts, Place::Open, Place::Open];
    let [vps_at, desk_at, laptop_at, nas_at, attic_at, cafe] =
        places.map(|place| internet.host(place));

    // The network starts with a secret, and gets its list later.
    let with_secret = |host, label| setup(host, label).set(&format!("network.secret={SECRET}"));
    let vps = with_secret(&vps_at, "vps").start();
    let hub = (vps_at.public, 8100).into();
    let desk = with_secret(&desk_at, "desk").joins(hub).start();
    let laptop = with_secret(&laptop_at, "laptop").joins(hub).start();
    wait_until("three nodes", || {
        desk.linked(&laptop.id) && vps.linked(&desk.id) && vps.linked(&laptop.id)
    });
    let (admin, second) = if is_first_admin { (&laptop, &desk) } else { (&desk, &laptop) };
    admin.tell(&["members", "enable"]);
    let list = text(&admin.json("members")["list"]);
    for node in [&vps, second] {
        node.tell(&["members", "accept", &list]);
    }
    let code = admin.tell(&["members", "recovery-code", "--delete-key"]);
    wait_until("all confirm", || !admin.tell(&["members"]).contains("not accepted"));

    // When the desk invites, it is behind NAT, so another member passes the request on.
    let used = invite(admin, &[]);
    let nas = setup(&nas_at, "nas").joins_by(&used).start();
    let reusable = invite(admin, &["--uses", "5"]);
    let attic = setup(&attic_at, "attic").joins_by(&reusable).start();
    let unused = invite(admin, &[]);

    let ticket = folder::add(&desk);
    folder::save(&desk, "before", 1);
    // The desk and the nas reach each other only through a relay.
    desk.tell(&["folder", "share", "shared", "--with", "nas"]);
    wait_until("the offer", || nas.json("folders")["offers"][0]["name"] == "shared");
    assert!(!has(&nas, ""));
    nas.tell(&["folder", "accept", "shared"]);
    folder::receive(&nas, "before", 1).unwrap();
    for node in [&vps, &laptop, &attic] {
        folder::join(node, &ticket);
        folder::receive(node, "before", 1).unwrap();
    }
    let server = ssh::Server::start(&nas_at.machine);
    nas.tell(&["offer", &ssh::PORT.to_string()]);
    laptop.tell(&["forward", &FORWARDED.to_string(), "nas:22"]);
    let mut session = server.login(&laptop_at.machine, FORWARDED);
    session.echo("before").unwrap();
    laptop.tell(&["push", "--to", "nas", "--msg", "before"]);
    wait_until("a message", || nas.tell(&["pull"]).contains("before"));
    let attic_id = attic.id.clone();
    let attic_home = attic.kill();
    wait_until("the attic is offline", || {
        desk.sees(&attic_id) != "alive" && desk.sees(&attic_id) != "suspect"
    });

    let args = ["remove", "laptop", "--yes", "--json", "--recovery-code"];
    let done = with_input(&desk, &desk_at, &args[..if is_first_admin { 5 } else { 4 }], &code);
    assert_eq!(done.code, Some(0), "{done:?}");
    let report: Value = serde_json::from_str(&done.stdout).unwrap();
    let states: Vec<String> = report["members"]
        .as_array()
        .unwrap()
        .iter()
        .map(|m| format!("{} {}", text(&m["name"]), text(&m["state"])))
        .collect();
    assert_eq!(states, ["attic offline", "nas confirmed", "vps confirmed"]);
    for node in [&vps, &desk, &nas] {
        assert!(!node.linked(&laptop.id), "{}", node.label);
    }
    assert!(session.echo("after").is_err(), "the ssh session has ended");
    assert_eq!(nas.ask(&["push", "--to", &laptop.id, "--msg", "after"]).code, Some(1));

    // The thief deletes a file, writes a message, and tries to admit another key.
    fs::remove_file(laptop.home.path().join("shared/before")).unwrap();
    folder::save(&laptop, "planted", 1);
    wait_until("the laptop knows that it cannot send", || {
        let done = laptop.ask(&["push", "--to", &nas.id, "--msg", "after"]);
        done.code == Some(1) && done.stderr.contains("this device was removed")
    });
    assert_eq!(laptop.ask(&["members", "add", &"ab".repeat(32), "second"]).code, Some(1));
    folder::save(&desk, "after", 1);
    folder::receive(&nas, "after", 1).unwrap();

    // The offline member returns, and the lost machine is among the first that it reaches.
    let attic = restart(&attic_at, "attic", attic_home);
    folder::receive(&attic, "after", 1).unwrap();
    assert_eq!(role(&attic, &laptop.id), "removed");

    let stranger = with_secret(&cafe, "laptop").joins(hub).start();
    folder::join(&stranger, &ticket);
    let noticed = || vps.tell(&["status"]).contains("not on the member list");
    wait_or_say("a new key with the old secret is refused", noticed, || vps.stderr());
    assert!(!has(&stranger, "before") && !vps.linked(&stranger.id));
    drop(stranger);
    for (line, reason) in
        [(&used, "already been used"), (&reusable, "revoked"), (&unused, "revoked")]
    {
        let said = refused(&cafe, line);
        assert!(
            said.contains(if is_first_admin { "no longer an admin" } else { reason }),
            "{said}"
        );
    }

    for node in [&vps, &desk, &nas, &attic] {
        assert!(has(node, "before") && !has(node, "planted"), "{}", node.label);
        assert!(!node.linked(&laptop.id), "{}", node.label);
    }
    assert!(!has(&laptop, "after"));
    assert!(!nas.tell(&["pull"]).contains("after"));
    assert!(laptop.tell(&["status"]).contains("removed from the network"));
    assert_eq!(role(&nas, &desk.id), "admin");
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_one_command_removes_a_lost_member_everywhere() {
    lose_a_machine(false);
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_the_recovery_code_removes_the_first_admin_everywhere() {
    lose_a_machine(true);
}
