//! Joining in either direction, on a copied disk, and from another network.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use super::{Home, free_port};

/// A machine whose invitations lead nowhere, as behind NAT.
fn unreachable(name: &'static str) -> Home {
    let home = Home::new(name);
    let nowhere = format!("network.controller.listen.advertise=[\"127.0.0.1:{}\"]", free_port());
    home.up(&["-s", &nowhere]);
    home
}

/// A machine that others can dial on this port. Its daemon has not run yet.
fn reachable(name: &'static str, port: u16) -> Home {
    let home = Home::new(name);
    let listen = format!("addr = '127.0.0.1'\nport = {port}\nadvertise = ['127.0.0.1:{port}']");
    let profile =
        format!("label = '{name}'\n[network.controller.listen]\n{listen}\nrouter = false\n");
    home.write(".config/kith/network/home.toml", &profile);
    home
}

/// Starts `up`, and returns it with the address in the command that it prints.
fn wait_to_be_dialled(home: &Home, invitation: &str) -> (Child, String) {
    let mut up = home.command(&["up", invitation.trim()]);
    let mut up = up.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(up.stderr.as_mut().unwrap()).lines().map(Result::unwrap);
    let addr =
        lines.find_map(|line| Some(line.strip_prefix("  ")?.split_once(" connect ")?.1.to_owned()));
    (up, addr.expect("a command"))
}

#[test]
#[ignore = "full: slow"]
fn a_reachable_machine_joins_with_one_command_on_the_admin_and_is_replaced_with_none() {
    let laptop = unreachable("laptop");
    let port = free_port();
    let vps = reachable("vps", port);
    // Its own new network occupies the port.
    vps.ok(&["up"]);
    let (mut up, addr) = wait_to_be_dialled(&vps, &laptop.ok(&["invite"]));
    // On a busy machine, `connect` may return before the new daemon runs.
    let connected = laptop.run(&["connect", &addr]);
    assert!(up.wait().unwrap().success(), "{connected:?}");
    assert_eq!(vps.json("members")["list"], laptop.json("members")["list"]);

    drop(vps);
    let new = reachable("localhost", port);
    let said = new.ok(&["up", laptop.ok(&["invite", "--replace", "vps"]).trim()]);
    assert!(said.contains("joined as vps") && said.contains("connected to laptop"), "{said}");
}

#[test]
#[ignore = "full: slow"]
fn a_waiting_machine_is_told_that_its_invitation_was_revoked() {
    let laptop = unreachable("laptop");
    let invitation = laptop.ok(&["invite"]);
    laptop.ok(&["invite", "--revoke", invitation.trim()]);
    let vps = reachable("vps", free_port());
    let (mut up, addr) = wait_to_be_dialled(&vps, &invitation);
    assert!(laptop.run(&["connect", &addr]).stderr.contains("revoked"));
    assert_eq!(up.wait().unwrap().code(), Some(1));
}

#[test]
#[ignore = "full: slow"]
fn a_new_invitation_on_a_copied_disk_is_refused_until_the_copy_has_its_own_key() {
    let desk = Home::first("desk");
    let pi = desk.add("pi");
    pi.ok(&["stop"]);
    let copy = Home::new("garage");
    let copied = Command::new("cp").arg("-a").arg(pi.path(".")).arg(copy.path("")).status();
    assert!(copied.unwrap().success());
    let invitation = desk.ok(&["invite"]);
    let refused = copy.try_up(&[invitation.trim()]);
    assert!(refused.code == Some(1) && refused.stderr.contains("member pi"), "{refused:?}");
    assert!(desk.run(&["up", invitation.trim()]).stderr.contains("member desk"));
    fs::rename(copy.path(".local/share/kith/home"), copy.path("old")).unwrap();
    assert!(copy.up(&[invitation.trim()]).contains("joined as garage"));
}

#[test]
#[ignore = "full: slow"]
fn the_only_admin_is_warned_and_takes_no_offer_or_peer_into_another_network() {
    let laptop = Home::first("laptop");
    let _nas = laptop.add("nas");
    laptop.ok(&["config", "set", "forward.offer", "[\"8080\"]"]);
    laptop.ok(&["offer", "22"]);
    laptop.ok(&["forward", &free_port().to_string(), "nas:22", "--save"]);
    laptop.ok(&["pin", "nas"]);
    assert!(laptop.run(&["uninstall"]).stderr.contains("only admin"));
    laptop.ok(&["up"]);

    let club = Home::first("club");
    let invitation = club.ok(&["invite"]);
    assert!(laptop.run(&["up", invitation.trim()]).stderr.contains("only admin"));
    let done = laptop.run(&["up", "--replace", invitation.trim()]);
    assert!(done.code == Some(0) && done.stderr.contains("only admin"), "{done:?}");
    assert!(
        done.stdout.contains("offer \"22\"") && done.stdout.contains("offer \"8080\""),
        "{done:?}"
    );
    let forwards = laptop.json("forwards");
    assert!(
        forwards["offers"] == serde_json::json!([]) && forwards["forwards"] == forwards["offers"],
        "{forwards}"
    );
    assert!(!laptop.ok(&["peers"]).contains("nas"));
}

#[test]
#[ignore = "full: slow"]
fn an_invitation_leads_to_the_host_name_that_the_admin_advertises() {
    let port = free_port();
    let home = reachable("home", port);
    let advertised = format!("[\"127.0.0.1:{}\", \"localhost:{port}\"]", free_port());
    home.ok(&["config", "set", "listen.advertise", &advertised]);
    home.ok(&["up"]);
    let laptop = home.add("laptop");
    assert!(laptop.ok(&["config", "get", "target.connect"]).contains(&format!("localhost:{port}")));
}
