//! `up`, `down`, `logs`, `stop` and `uninstall` without a service manager.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use super::{Home, free_port};
use crate::common::namespace::Machine;
use crate::common::{Done, node, wait_until};

#[test]
#[ignore = "full: slow"]
fn up_creates_a_private_network_and_is_idempotent() {
    let laptop = Home::new("laptop");
    let said = laptop.up(&[]);
    assert!(
        said.contains("created a private network") && said.contains("in the background"),
        "{said}"
    );
    assert!(said.contains("@reboot /"), "{said}");
    assert!(laptop.json("members")["list"].is_string());
    assert_eq!(fs::metadata(laptop.profile()).unwrap().permissions().mode() & 0o777, 0o600);
    let state = || {
        (laptop.pid(), fs::read(laptop.profile()).unwrap(), laptop.json("members")["list"].clone())
    };
    let before = state();
    assert!(!laptop.ok(&["up"]).contains("created"));
    assert_eq!(state(), before);
    assert!(laptop.ok(&["logs"]).contains("listens on 127.0.0.1:"));
    assert_eq!(laptop.ok(&["logs", "-n", "1"]).lines().count(), 1);
}

#[test]
fn a_new_node_is_named_after_its_host_and_uses_port_8100() {
    let home = Home::new("unused");
    home.ok(&["config", "set", "listen.router", "false"]);
    let host = kith_os::program::host_name().unwrap_or("home".into());
    assert_eq!(home.ok(&["config", "get", "label"]).trim(), host);
    assert_eq!(home.ok(&["config", "get", "listen.port"]), "8100\n");
    let other = Home::new("unused");
    other.ok(&["init"]);
    assert_eq!(other.ok(&["config", "get", "label"]).trim(), host);
}

#[test]
#[ignore = "full: slow"]
fn up_with_an_invitation_returns_once_connected_and_can_be_repeated() {
    let laptop = Home::first("laptop");
    let invitation = laptop.ok(&["invite"]);
    // People often run `up` on both machines before they read on.
    let nas = Home::first("nas");
    assert!(nas.ok(&["up", invitation.trim()]).contains("connected to laptop"));
    assert_eq!(nas.json("status")["links"], 1);
    assert_eq!(nas.json("members")["list"], laptop.json("members")["list"]);
    let pid = nas.pid();
    assert!(nas.ok(&["up", invitation.trim()]).contains("connected to laptop"));
    assert_eq!(nas.pid(), pid);

    let other = Home::first("other").ok(&["invite"]);
    let stranger = Home::first("stranger");
    let refused = nas.run(&["up", stranger.ok(&["invite"]).trim()]);
    assert!(refused.code == Some(1) && refused.stderr.contains("up --replace"), "{refused:?}");
    let unreachable = nas.run(&["up", "--replace", other.trim()]);
    assert!(unreachable.stderr.contains("nothing was changed"), "{unreachable:?}");
    assert_eq!(nas.json("members")["list"], laptop.json("members")["list"]);
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_a_port_that_is_in_use_at_setup_is_replaced_for_good() {
    if !Machine::allowed() {
        return;
    }
    let machine = Machine::new();
    std::thread::scope(|scope| {
        scope.spawn(|| {
            machine.enter();
            let homes = [Home::new("first"), Home::new("second")];
            let ports = || homes.each_ref().map(|home| home.json("status")["listen"][0].clone());
            homes.iter().for_each(|home| drop(home.ok(&["up"])));
            let before = ports();
            assert!(before[0].as_str().unwrap().ends_with(":8100"), "{before:?}");
            homes.iter().for_each(|home| drop(home.ok(&["down"])));
            homes.iter().rev().for_each(|home| drop(home.ok(&["up"])));
            assert_eq!(ports(), before);
        });
    });
}

#[test]
#[ignore = "full: slow"]
fn the_log_has_shouts_but_no_pings() {
    let laptop = Home::first("laptop");
    laptop.ok(&["config", "set", "network.period", "0.05"]);
    let nas = laptop.add("nas");
    // A daemon in the foreground prints the same pings, which shows that they are being sent.
    let desk = node("desk").joins_by(&laptop.ok(&["invite"])).start();
    wait_until("several pings", || desk.stdout().matches("ping from laptop").count() > 3);
    laptop.ok(&["shout", "backup done"]);
    nas.wait_for(&["logs"], "backup done");
    assert!(!nas.ok(&["logs"]).contains("ping from"));
}

#[test]
#[ignore = "full: slow"]
fn commands_without_flags_mean_the_default_profile() {
    let home = Home::new("laptop");
    assert_eq!(home.run(&["down"]).code, Some(3));
    home.up(&[]);
    let id = home.json("status")["id"].clone();
    home.up(&["-p", "work"]);
    let seen = home.run(&["status", "--json"]);
    home.ok(&["-p", "work", "down"]);
    assert!(seen.stdout.contains(id.as_str().unwrap()), "{seen:?}");
    assert_eq!(home.json("status")["id"], id);
}

#[test]
#[ignore = "full: slow"]
fn a_failed_join_never_leaves_an_open_network_behind() {
    let gone = Home::first("gone").ok(&["invite"]);
    let nas = Home::new("nas");
    assert_eq!(nas.try_up(&["kithjoin1abc"]).code, Some(2));
    assert!(!nas.profile().exists());
    assert_eq!(nas.try_up(&[gone.trim()]).code, Some(1));
    assert_eq!(nas.run(&["status"]).code, Some(3));
    assert!(nas.ok(&["up"]).contains("created a private network"));
    assert_eq!(nas.ok(&["config", "get", "network.secret"]), "(secret)\n");
}

#[test]
#[ignore = "full: slow"]
fn a_failed_start_says_why_and_the_next_up_finishes_the_setup() {
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = taken.local_addr().unwrap().port();
    let laptop = Home::new("laptop");
    let failed = laptop.try_up(&["-s", &format!("network.controller.listen.port={port}")]);
    assert!(failed.code == Some(1) && failed.stderr.contains("cannot listen on"), "{failed:?}");
    laptop.ok(&["config", "set", "listen.port", &free_port().to_string()]);
    assert!(laptop.ok(&["up"]).contains("created a private network"));
}

#[test]
#[ignore = "full: slow"]
fn an_existing_profile_is_taken_over_unchanged() {
    let home = Home::new("unused");
    let profile =
        format!("[network.controller.listen]\naddr = '127.0.0.1'\nport = {}\n", free_port());
    home.write(".config/kith/network/work.toml", &profile);
    let mut command = home.command(&["-p", "work"]);
    let mut with_secret =
        command.env("KITH__NETWORK__SECRET", "hush").stderr(Stdio::null()).spawn().unwrap();
    wait_until("the daemon answers", || home.run(&["status"]).code == Some(0));
    let refused = home.run(&["up"]);
    assert!(refused.code == Some(2) && refused.stderr.contains("network.secret"), "{refused:?}");
    home.ok(&["stop"]);
    assert!(with_secret.wait().unwrap().success());

    let mut foreground = home.command(&["-p", "work"]).stderr(Stdio::null()).spawn().unwrap();
    wait_until("the daemon answers", || home.run(&["status"]).code == Some(0));
    let id = home.json("status")["id"].clone();
    let done = home.run(&["up"]);
    assert!(done.code == Some(0) && done.stderr.contains("no secret"), "{done:?}");
    assert!(foreground.wait().unwrap().success());
    assert_eq!(home.json("status")["id"], id);
    assert!(home.json("members")["list"].is_null());
    assert_eq!(fs::read_to_string(home.path(".config/kith/network/work.toml")).unwrap(), profile);
    assert!(!home.profile().exists());
}

#[test]
#[ignore = "full: slow"]
fn variables_are_saved_at_first_and_never_change_the_network_later() {
    let laptop = Home::new("laptop");
    let up = |secret: &str| {
        let mut up = laptop.command(&[
            "up",
            "-s",
            "network.controller.listen.addr=127.0.0.1",
            "--port",
            "0",
        ]);
        Done::of(up.env("KITH__NETWORK__SECRET", secret).output().unwrap())
    };
    assert_eq!(up("hush\r").code, Some(0));
    let profile = fs::read_to_string(laptop.profile()).unwrap();
    assert!(profile.contains("secret = \"hush\"\n"), "{profile}");
    assert_eq!(up("hush").code, Some(0));
    let refused = up("left over");
    assert!(refused.code == Some(2) && !refused.stderr.contains("left over"), "{refused:?}");
    assert_eq!(fs::read_to_string(laptop.profile()).unwrap(), profile);
}

#[test]
#[ignore = "full: slow"]
fn advice_and_doctor_refer_to_the_stopped_node() {
    let laptop = Home::first("laptop");
    let id = laptop.json("status")["id"].clone();
    let log = laptop.path(".local/share/kith/home/kith.log");
    crate::common::signal(laptop.pid(), "KILL");
    wait_until("the daemon is gone", || laptop.run(&["status"]).code == Some(3));
    assert!(laptop.run(&["status"]).stderr.contains("try: start it with: node up\n"));
    let doctor = laptop.run(&["doctor"]).stdout;
    assert!(doctor.contains("home.toml") && doctor.contains("node up"), "{doctor}");
    laptop.ok(&["up"]);
    assert_eq!(laptop.json("status")["id"], id);
    assert_eq!(fs::read_to_string(log).unwrap().matches("control API on").count(), 2);
}

#[test]
#[ignore = "full: slow"]
fn the_state_is_free_as_soon_as_stop_returns() {
    let laptop = Home::first("laptop");
    let state = laptop.path(".local/share/kith/home");
    for _ in 0..3 {
        laptop.ok(&["stop"]);
        for entry in fs::read_dir(&state).unwrap().flatten().filter(|entry| entry.path().is_file())
        {
            assert!(
                fs::File::open(entry.path()).unwrap().try_lock().is_ok(),
                "{entry:?} is locked"
            );
        }
        laptop.ok(&["up"]);
    }
}

#[test]
#[ignore = "full: slow"]
fn down_and_uninstall_keep_every_file_and_up_restores_the_node() {
    let laptop = Home::first("laptop");
    let id = laptop.json("status")["id"].clone();
    laptop.write("notes/todo", "milk");
    laptop.ok(&["folder", "add", "notes"]);
    assert!(laptop.ok(&["down"]).starts_with("kith is stopped"));
    assert!(laptop.ok(&["down"]).starts_with("kith is not running"));
    laptop.ok(&["up"]);
    let said = laptop.ok(&["uninstall"]);
    assert!(said.contains("home.toml") && said.contains(".local/share/kith/home"), "{said}");
    assert_eq!(laptop.run(&["status"]).code, Some(3));
    assert_eq!(fs::read_to_string(laptop.path("notes/todo")).unwrap(), "milk");
    laptop.ok(&["up"]);
    assert_eq!(laptop.json("status")["id"], id);
    assert!(laptop.ok(&["folder", "list"]).contains("notes"));
}
