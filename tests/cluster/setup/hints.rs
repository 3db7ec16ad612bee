//! Printed commands can be pasted, whatever the names in them are.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use super::{Home, hint};
use crate::common::wait_until;

#[test]
#[ignore = "full: slow"]
fn the_hints_of_folders_work_for_any_name() {
    let desk = Home::first("desk");
    let nas = desk.add("nas");
    for name in
        ["kid's photos", "\"$HOME\" & it's `more`!", "❤\u{fe0f} 写真", "long ".repeat(30).trim()]
    {
        (0..120).for_each(|n| desk.write(&format!("{name}/{n}"), &format!("{name} {n}")));
        desk.ok(&["folder", "add", name]);
        let accept = hint(&desk.ok(&["folder", "share", name, "--with", "nas"]), "folder accept");
        wait_until("the offer", || nas.json("folders")["offers"] != serde_json::json!([]));
        nas.paste(&accept);
        desk.ok(&["folder", "wait", name, "--for", "nas"]);
        (0..120).for_each(|n| fs::remove_file(desk.path(&format!("{name}/{n}"))).unwrap());
        desk.ok(&["folder", "wait", name, "--for", "nas"]);
        nas.wait_for(&["status"], "folder restore");
        let undo = hint(&nas.ok(&["status"]), "folder restore");
        nas.paste(undo.split("; ").next().unwrap());
        assert!(nas.path(&format!("{name}/119")).exists(), "{undo}");
        wait_until("the end of the alert", || !nas.ok(&["status"]).contains("folder restore"));
    }
}

#[test]
#[ignore = "system: needs ssh"]
fn system_ssh_reaches_a_device_of_any_name_and_through_an_alias_or_a_jump() {
    let desk = Home::first("desk");
    let nas = desk.add("nas");
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let service = format!("22={}", server.local_addr().unwrap());
    server.set_nonblocking(true).unwrap();
    let reaches = |command: &str| {
        std::thread::scope(|scope| {
            // ssh fails once the server hangs up.
            let ssh = scope.spawn(|| desk.paste(&format!("! {command} -F ssh.conf")));
            wait_until(command, || server.accept().is_ok());
            ssh.join().unwrap();
        });
    };
    desk.write("ssh.conf", "Host box\nHostName nas\nHost scanner.invalid\nProxyJump me@nas\n");
    fs::set_permissions(desk.path("ssh.conf"), fs::Permissions::from_mode(0o600)).unwrap();
    nas.ok(&["offer", &service]);
    reaches("node ssh me@box");
    reaches("node ssh -J me@nas printer.invalid");
    reaches("node ssh scanner.invalid");
    let id = nas.json("status")["id"].as_str().unwrap().to_owned();
    for name in ["living room", "kid's (old) pc", "pi@home", "-x", "büro"] {
        desk.ok(&["rename", &id, "--", name]);
        nas.wait_for(&["members"], name);
        reaches(&hint(&nas.ok(&["offer", &service]), "ssh"));
    }
}
