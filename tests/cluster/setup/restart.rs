//! Restarts and stops that could lock the user out.

use std::fs;
use std::net::{TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process_group};

use super::{Home, free_port};
use crate::common::{Done, wait_until};

#[test]
#[ignore = "full: slow"]
fn restart_replaces_the_daemon_and_starts_a_stopped_one() {
    let nas = Home::new("nas");
    assert_eq!(nas.run(&["restart"]).code, Some(3));
    nas.up(&[]);
    let id = nas.json("status")["id"].clone();
    let pid = nas.pid();
    let port = free_port();
    nas.ok(&["config", "set", "listen.port", &port.to_string()]);
    assert_eq!(nas.ok(&["restart"]), "kith has restarted in the background\n");
    assert_ne!(nas.pid(), pid);
    assert_eq!(nas.json("status")["listen"][0], format!("127.0.0.1:{port}"));
    nas.ok(&["stop"]);
    assert!(nas.ok(&["restart"]).starts_with("kith is running in the background"));
    assert_eq!(nas.json("status")["id"], id);
}

#[test]
#[ignore = "full: slow"]
fn a_restart_that_would_fail_stops_nothing() {
    let nas = Home::first("nas");
    let pid = nas.pid();
    let good = fs::read_to_string(nas.profile()).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let taken = listener.local_addr().unwrap();
    let port = taken.port().to_string();
    let refuses = |args: &[&str], why: &str| {
        let done = nas.run(args);
        assert!(done.code != Some(0) && done.stderr.contains(why), "{args:?}: {done:?}");
        assert_eq!(nas.pid(), pid);
    };
    refuses(&["up", "--port", &port], "cannot listen on");
    assert_eq!(fs::read_to_string(nas.profile()).unwrap(), good);
    nas.write("damaged.pem", "no key");
    for (key, value, why) in [
        ("listen.port", port.as_str(), "cannot listen on"),
        ("control.listen", &taken.to_string(), "cannot listen on"),
        ("network.key", nas.path("damaged.pem").to_str().unwrap(), "damaged.pem"),
    ] {
        nas.ok(&["config", "set", key, value]);
        refuses(&["restart"], why);
        refuses(&["up"], why);
        fs::write(nas.profile(), &good).unwrap();
    }
    fs::write(nas.profile(), "label = ").unwrap();
    refuses(&["restart"], "invalid configuration");
    fs::write(nas.profile(), &good).unwrap();
    nas.ok(&["status"]);
}

#[test]
#[ignore = "full: slow"]
fn a_restart_completes_after_its_command_is_killed() {
    let nas = Home::first("nas");
    for name in ["restart", "up"] {
        nas.ok(&["config", "set", "listen.port", &free_port().to_string()]);
        let pid = nas.pid();
        let control = nas.path(".local/share/kith/home/control.addr");
        let control = fs::read_to_string(control).unwrap();
        let mut command = nas.command(&[name]);
        let mut child = command.process_group(0).stdout(Stdio::null()).spawn().unwrap();
        // A forwarded session ends at this moment.
        wait_until("the daemon stops", || {
            TcpStream::connect(control.trim()).is_err() || nas.pid() != pid
        });
        kill_process_group(Pid::from_child(&child), Signal::KILL).unwrap();
        child.wait().unwrap();
        wait_until("a new daemon answers", || {
            nas.run(&["status"]).code == Some(0) && nas.pid() != pid
        });
    }
}

#[test]
#[ignore = "full: slow"]
fn stopping_warns_only_if_it_ends_the_users_own_connection_and_scripts_go_on() {
    let laptop = Home::first("laptop");
    let nas = laptop.add("nas");
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    let local = free_port();
    nas.ok(&["offer", &port.to_string()]);
    laptop.ok(&["forward", &local.to_string(), &format!("nas:{port}")]);
    let in_session = |args: &[&str], client: &str| {
        nas.ok(&["up"]);
        laptop.wait_for(&["status"], "1 online (nas)");
        let _session = TcpStream::connect(("127.0.0.1", local)).unwrap();
        nas.wait_for(&["forwards", "--json"], "\"name\": \"laptop\"");
        let mut command = nas.command(args);
        command.env("SSH_CONNECTION", format!("{client} 50000 127.0.0.1 {port}"));
        let done = Done::of(command.output().unwrap());
        assert_eq!(done.code, Some(0), "{done:?}");
        done.stderr
    };
    for (name, client, warns) in
        [("stop", "127.0.0.1", true), ("down", "127.0.0.1", true), ("stop", "192.0.2.8", false)]
    {
        let said = in_session(&[name], client);
        assert_eq!(said.contains("forwards your ssh connection"), warns, "{said}");
        assert_eq!(nas.run(&["status"]).code, Some(3));
    }
    let club = Home::first("club");
    let said = in_session(&["up", "--replace", club.ok(&["invite"]).trim()], "127.0.0.1");
    assert!(said.contains("Leaving this network disconnects you"), "{said}");
    assert!(!said.contains("Connect again"), "{said}");
}
