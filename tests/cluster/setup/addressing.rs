//! All commands address the same node. `server.sh` has the cases with a system service.

use super::{Home, free_port};
use crate::common::{Done, node};

#[test]
#[ignore = "full: slow"]
fn a_node_that_restart_starts_for_the_first_time_has_a_private_network() {
    let nas = Home::new("nas");
    let port = free_port().to_string();
    for (key, value) in
        [("listen.addr", "127.0.0.1"), ("listen.router", "false"), ("listen.port", &port)]
    {
        nas.ok(&["config", "set", key, value]);
    }
    assert!(nas.ok(&["restart"]).contains("created a private network"));
    assert!(nas.json("members")["list"].is_string());
    assert!(!nas.run(&["up"]).stderr.contains("anyone"));
}

#[test]
#[ignore = "full: slow"]
fn settings_are_not_written_for_another_node_than_status_shows() {
    let other = node("other").start();
    let home = Home { dir: tempfile::tempdir().unwrap(), name: "desk" };
    let beside_other = |args: &[&str]| {
        let mut command = home.command(args);
        Done::of(command.env("XDG_RUNTIME_DIR", other.home.path().join("run")).output().unwrap())
    };
    assert!(beside_other(&["status"]).stdout.starts_with("other "));
    for args in [&["config", "set", "low_power", "true"][..], &["restart"], &["down"]] {
        let done = beside_other(args);
        assert!(done.code == Some(2) && done.stderr.contains("other flags"), "{done:?}");
    }
    assert!(!home.profile().exists());

    home.up(&[]);
    assert!(beside_other(&["status"]).stdout.starts_with("desk "));
    assert_eq!(beside_other(&["config", "set", "low_power", "true"]).stderr, "");
    let mut named = home.command(&["restart"]);
    let named = Done::of(named.env("KITH_STATE", &other.state).output().unwrap());
    assert!(named.code == Some(2) && named.stderr.contains("KITH_STATE"), "{named:?}");
}

#[test]
#[ignore = "full: slow"]
fn join_addresses_the_only_profile_as_up_does() {
    let club = Home::first("club");
    let desk = Home::new("desk");
    desk.up(&["-p", "work"]);
    desk.ok(&["join", "--no-run", club.ok(&["invite"]).trim()]);
    assert!(!desk.profile().exists());
    assert!(desk.ok(&["up"]).starts_with("desk "));
    desk.wait_for(&["status"], "1 online (club)");
}

#[test]
#[ignore = "full: slow"]
fn doctor_fails_on_a_device_that_reaches_nobody() {
    let nas = Home::first("nas");
    let laptop = nas.add("laptop");
    assert_eq!(laptop.run(&["doctor"]).code, Some(0));
    nas.ok(&["stop"]);
    laptop.wait_for(&["status"], "1 offline (nas)");
    let done = laptop.run(&["doctor"]);
    assert!(done.code == Some(1) && done.stdout.contains("does not respond"), "{done:?}");
}
