//! `config get`, `set` and `unset`.

use std::fs;

use super::{Home, free_port};

const PROFILE: &str = ".config/kith/network/home.toml";

#[test]
fn a_change_is_validated_first_and_keeps_comments() {
    let home = Home::new("unused");
    let text = "# Mine.\nlabel = \"old\" # short\n\n[network.controller.listen]\n# Forwarded.\nport = 9000\n";
    home.write(PROFILE, text);
    for [key, value] in
        [["listen.port", "70000"], ["lable", "x"], ["heartbeat_period", "50"], ["hooks", "[]"]]
    {
        assert_eq!(home.run(&["config", "set", key, value]).code, Some(2), "{key}");
        assert_eq!(fs::read_to_string(home.profile()).unwrap(), text);
    }
    home.ok(&["config", "set", "label", "new name"]);
    assert_eq!(fs::read_to_string(home.profile()).unwrap(), text.replace("old", "new name"));
    assert_eq!(home.ok(&["config", "get", "label"]), "new name\n");
    home.ok(&["config", "unset", "listen.port"]);
    assert_eq!(home.ok(&["config", "get", "listen.port"]), "8100\n");
    assert!(fs::read_to_string(home.profile()).unwrap().contains("# Forwarded."));
    assert!(!home.ok(&["config", "set", "network.secret", "hush"]).contains("hush"));
}

#[test]
fn a_broken_file_is_repaired_one_error_at_a_time() {
    let home = Home::new("unused");
    home.write(PROFILE, "lable = 'x'\n[network.controller.listen]\nport = 'many'\n");
    let first = home.run(&["config", "unset", "lable"]);
    assert!(first.code == Some(0) && first.stderr.contains("another error remains"), "{first:?}");
    assert_eq!(home.run(&["check"]).code, Some(2));
    home.ok(&["config", "set", "listen.port", "9000"]);
    home.ok(&["check"]);
}

#[test]
#[ignore = "full: slow"]
fn a_running_node_applies_a_change_or_up_restarts_it() {
    let laptop = Home::first("laptop");
    let pid = laptop.pid();
    assert!(laptop.ok(&["config", "set", "log.levels", "warn"]).contains("configuration reloaded"));
    assert!(laptop.ok(&["config", "--running"]).contains("\"warn\""));
    let port = free_port().to_string();
    let said = laptop.ok(&["config", "set", "listen.port", &port]);
    assert!(
        said.ends_with("restart to apply network.controller.listen.port: node restart\n"),
        "{said}"
    );
    assert_eq!(laptop.pid(), pid);
    laptop.ok(&["up"]);
    assert_eq!(laptop.json("status")["listen"][0], format!("127.0.0.1:{port}"));
}

#[test]
#[ignore = "full: slow"]
fn hooks_warns_of_a_filter_that_can_never_match() {
    let laptop = Home::first("laptop");
    laptop.write("notes/todo", "milk");
    laptop.ok(&["folder", "add", "notes"]);
    let hook = "[[hooks]]\nname = 'h'\nevent = 'folder-synced'\nfolder = ['notes', 'ntoes']\ncommand = 'true'\n";
    laptop.write(PROFILE, &(fs::read_to_string(laptop.profile()).unwrap() + hook));
    // A new setting must not land in the table of the hook.
    laptop.ok(&["config", "set", "mail.read_receipts", "no"]);
    assert!(
        fs::read_to_string(laptop.profile()).unwrap().contains("[mail]\nread_receipts = false\n")
    );
    let listed = laptop.ok(&["hooks"]);
    let warnings: Vec<&str> = listed.lines().filter(|line| line.starts_with("warning")).collect();
    assert_eq!(warnings, ["warning: hook h names an unknown folder: ntoes"]);
}

#[test]
#[ignore = "full: slow"]
fn a_listen_address_that_this_machine_lacks_is_a_warning() {
    let nas = Home::first("nas");
    let warning = "would fail: cannot listen on 192.0.2.9";
    for args in [&["config", "set", "listen.addr", "192.0.2.9"][..], &["check"], &["status"]] {
        let done = nas.run(args);
        assert!(done.code == Some(0) && done.stderr.contains(warning), "{args:?}: {done:?}");
    }
    assert!(nas.json("check")["warnings"].to_string().contains(warning));
}

#[test]
fn a_hook_script_with_other_line_ends_is_refused_with_that_reason() {
    use std::os::unix::fs::PermissionsExt;
    let desk = Home::first("desk");
    let hook = "[[hooks]]\nname = 'script'\nevent = 'started'\ncommand = ['~/script']\n";
    fs::write(desk.profile(), fs::read_to_string(desk.profile()).unwrap() + hook).unwrap();
    desk.ok(&["reload"]);
    for end in ["\r\n", "\r"] {
        desk.write("script", &["#!/bin/sh", "true", ""].join(end));
        fs::set_permissions(desk.path("script"), fs::Permissions::from_mode(0o755)).unwrap();
        let done = desk.run(&["hooks", "test", "--name", "script"]);
        assert!(format!("{done:?}").contains("carriage returns"), "{done:?}");
    }
}

#[test]
#[ignore = "system: needs openssl"]
fn system_a_short_rsa_key_still_works_and_is_reported() {
    let desk = Home::new("desk");
    desk.paste("umask 077; openssl genrsa -out key.pem 512");
    desk.up(&["-s", "network.key=~/key.pem"]);
    desk.wait_for(&["logs"], "only 512 bits");
}
