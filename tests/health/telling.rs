//! Reports that others pass on, notifications and mutes.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixListener;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use super::{Device, bus};
use crate::common::{LONG, text};

const BEGAN: &str = "problem nas folder-missing";
const ENDED: &str = "problem-ended nas folder-missing";

fn pair() -> (Device, Device) {
    let laptop = Device::called("laptop", None);
    let nas = Device::called("nas", Some(&laptop));
    laptop.share_papers(&nas, "", "papers");
    (laptop, nas)
}

/// The notifications on a device's desktop.
fn desktop(device: &Device) -> Receiver<Vec<u8>> {
    fs::create_dir_all(device.path("run")).unwrap();
    let listener = UnixListener::bind(device.path("run/bus")).unwrap();
    let (sender, shown) = channel();
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let sender = sender.clone();
            thread::spawn(move || bus::serve(&stream, bus::Service::Capable("body"), &sender));
        }
    });
    shown
}

#[test]
#[ignore = "full: slow"]
fn the_last_report_of_a_device_that_is_off_comes_through_another_that_learns_nothing_of_the_folder()
{
    let (mut laptop, mut nas) = pair();
    let mut desk = Device::called("desk", Some(&laptop));
    // From now on, the key of a folder alone does not open a report.
    drop(Device::called("lost", Some(&laptop)));
    laptop.tell("remove lost --yes");
    nas.wait("the removal", |nas| {
        nas.node().poll("members").to_string().contains(r#""role":"removed""#)
    });
    desk.wait("a report", |desk| desk.exit("status nas --check") == Some(0));
    laptop.stop();
    nas.rename("papers", "away");
    desk.wait("the note", |desk| desk.problem("other-folder").is_some());
    let on_desk = desk.node().poll("health").to_string();
    assert!(!on_desk.contains("papers") && !on_desk.contains("missing"), "{on_desk}");
    nas.stop();
    desk.start();
    assert_eq!(desk.exit("status laptop --check"), Some(1), "it is unknown");
    assert!(desk.tell("status laptop").contains("unknown health"));
    assert_eq!(desk.exit("status nobody"), Some(1));

    laptop.start();
    laptop.expect_told(&[BEGAN]);
    let shown = laptop.tell("status nas");
    for part in [
        "is degraded",
        "nas: folder papers",
        "offline, last report",
        env!("CARGO_PKG_VERSION"),
        "iB",
    ] {
        assert!(shown.contains(part), "{part}: {shown}");
    }
    assert!(laptop.tell("folder status papers").contains("1 known to be complete"));
    desk.expect_told(&[]);
}

#[test]
fn the_owner_is_told_once_across_restarts_and_can_mute() {
    let (mut laptop, mut nas) = pair();
    let shown = desktop(&laptop);
    let not_shown = desktop(&nas);
    nas.tell("config set health.notify false");
    nas.rename("papers", "away");
    assert!(bus::has(&shown.recv_timeout(LONG).unwrap(), "nas: folder papers: its directory"));
    [&laptop, &nas].iter().for_each(|device| device.expect_told(&[BEGAN]));
    assert_eq!((laptop.exit("status"), laptop.exit("status --check --json")), (Some(0), Some(1)));

    let id = text(&laptop.problem("folder-missing").unwrap()["id"]);
    assert_eq!(
        (laptop.exit("mute disk-full"), laptop.exit(&format!("unmute {id}"))),
        (Some(1), Some(1))
    );
    assert!(laptop.tell(&format!("mute {id} --for 7d")).starts_with("muted for 7 d: nas"));
    laptop.start();
    nas.start();
    laptop.wait("the mute", |laptop| laptop.exit("status --check") == Some(0));
    assert_eq!(laptop.problem("folder-missing").unwrap()["muted"], true);
    laptop.tell("unmute folder-missing");
    assert_eq!(laptop.exit("status --check"), Some(1));

    // A repeated event would come before that of this later problem.
    laptop.rename("papers", "away");
    let own = "problem laptop folder-missing";
    [&laptop, &nas].iter().for_each(|device| device.expect_told(&[BEGAN, own]));
    assert!(bus::has(&shown.recv_timeout(LONG).unwrap(), "a problem on laptop"));
    nas.rename("away", "papers");
    laptop.expect_told(&[BEGAN, own, ENDED]);
    assert_eq!(shown.try_iter().chain(not_shown.try_iter()).count(), 0);
}

#[test]
#[ignore = "full: slow"]
fn the_only_other_device_going_off_without_a_word_is_no_problem() {
    let (mut laptop, nas) = pair();
    laptop.node.take().unwrap().kill();
    nas.wait("the note", |nas| nas.problem("alone").is_some());
    nas.wait("no problem", |nas| nas.exit("status --check") == Some(0));
    assert!(nas.tell("status").contains("unknown for 1 device"));
    nas.expect_told(&[]);
}

#[test]
#[ignore = "system: needs curl"]
fn the_hooks_of_the_manual_reach_a_phone_and_a_mailbox() {
    let (mut laptop, nas) = pair();
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", server.local_addr().unwrap());
    for block in include_str!("../../docs/health.md").split("```toml").skip(1) {
        let hooks =
            block.split("```").next().unwrap().replace("https://ntfy.example.org", &address);
        assert!(!hooks.contains("https://"), "{hooks}");
        laptop.configure(&hooks);
    }
    let (sender, posted) = channel();
    thread::spawn(move || {
        let (mut stream, _) = server.accept().unwrap();
        let mut request = Vec::new();
        let mut byte = [0];
        while !request.ends_with(b"by itself") {
            stream.read_exact(&mut byte).unwrap();
            request.extend(byte);
        }
        stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").unwrap();
        sender.send(String::from_utf8(request).unwrap()).unwrap();
    });
    fs::write(laptop.path("mail"), "#!/bin/sh\n{ echo \"$@\"; cat; } >draft; mv draft mailbox\n")
        .unwrap();
    fs::set_permissions(laptop.path("mail"), fs::Permissions::from_mode(0o700)).unwrap();
    let path = format!("{}:{}", laptop.home.path().display(), std::env::var("PATH").unwrap());
    laptop.start_with(|setup| setup.env("PATH", &path));

    nas.rename("papers", "away");
    laptop.wait("the mail", |laptop| laptop.path("mailbox").exists());
    for sent in
        [posted.recv_timeout(LONG).unwrap(), fs::read_to_string(laptop.path("mailbox")).unwrap()]
    {
        assert!(sent.contains("nas: folder papers") && sent.contains("mount its disk"), "{sent}");
    }
}
