//! Reports that others pass on, notifications and mutes.

use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::sync::mpsc::{Receiver, channel};
use std::thread;

use kith_os::testing::bus;

use super::Device;
use crate::common::clock::{Clock, DAY, HOUR, MINUTE};
use crate::common::ports::free_port;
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
    crate::common::desktop(device.home.path())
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

/// Whether a notification has the urgency 2, and the timeout 0, which means none.
fn is_urgent(call: &[u8]) -> bool {
    bus::has(call, "urgency\0\x01y\0\x02") && call.ends_with(&[0; 4])
}

/// Gives a device a critical problem.
fn lose_folder(device: &Device) {
    fs::create_dir(device.path("papers")).unwrap();
    device.tell("folder add papers");
    device.rename("papers", "away");
    device.expect_told(&[BEGAN]);
}

/// Lets up to ten minutes pass until something arrives.
fn soon<T>(arrivals: &Receiver<T>, clock: &mut Clock, device: &Device) -> T {
    let arrived = (0..30).find_map(|_| {
        clock.skip(MINUTE / 3, &[device.node().process()]);
        arrivals.try_recv().ok()
    });
    arrived.unwrap_or_else(|| arrivals.recv_timeout(LONG).unwrap())
}

#[test]
#[ignore = "full: slow"]
fn a_critical_problem_is_urgent_on_a_desktop_that_appears_later_and_again_after_a_week() {
    let mut nas = Device::called("nas", None);
    let mut clock = Clock::new(nas.home.path());
    nas.configure("[[hooks]]\nevent = 'problem-reminder'\nfolder = 'papers'\ncommand = 'false'\n");
    nas.start_with(|setup| setup.on(&clock));
    lose_folder(&nas);
    clock.skip(DAY, &[nas.node().process()]);
    let shown = desktop(&nas);
    assert!(is_urgent(&soon(&shown, &mut clock, &nas)));

    nas.stop();
    clock.skip(6 * DAY, &[]);
    nas.start_with(|setup| setup.on(&clock));
    let reminder = soon(&shown, &mut clock, &nas);
    assert!(is_urgent(&reminder) && bus::has(&reminder, "folder papers"));
    let warning = soon(&shown, &mut clock, &nas);
    assert!(!is_urgent(&warning) && bus::has(&warning, "failed on problem-reminder"));
    nas.expect_told(&[BEGAN, "problem nas hook"]);
}

/// The texts that a push server accepts. Its first answer is an error.
fn push_server(port: u16) -> Receiver<String> {
    let server = TcpListener::bind(("127.0.0.1", port)).unwrap();
    let (sender, posted) = channel();
    thread::spawn(move || {
        for (number, mut stream) in server.incoming().flatten().enumerate() {
            let mut reader = BufReader::new(&stream);
            let lines = reader.by_ref().lines().map(Result::unwrap);
            let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
            let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: "));
            let mut body = vec![0; length.unwrap().parse().unwrap()];
            reader.read_exact(&mut body).unwrap();
            if number == 0 {
                stream.write_all(b"HTTP/1.1 503 Service Unavailable\r\n\r\n").unwrap();
            } else {
                stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").unwrap();
                sender.send(String::from_utf8(body).unwrap()).unwrap();
            }
        }
    });
    posted
}

#[test]
#[ignore = "system: needs curl"]
fn system_the_hooks_of_the_manual_reach_a_mailbox_and_after_an_outage_a_phone() {
    let mut nas = Device::called("nas", None);
    let mut clock = Clock::new(nas.home.path());
    let port = free_port();
    let address = format!("http://127.0.0.1:{port}");
    for block in include_str!("../../docs/health.md").split("```toml").skip(1) {
        let hooks =
            block.split("```").next().unwrap().replace("https://ntfy.example.org", &address);
        assert!(!hooks.contains("https://"), "{hooks}");
        nas.configure(&hooks);
    }
    for (name, script) in [
        ("mail", "{ echo \"$@\"; cat; } >draft; mv draft mailbox"),
        ("sleep", "echo >>retries; exec /bin/sleep 0.02"),
    ] {
        fs::write(nas.path(name), format!("#!/bin/sh\n{script}\n")).unwrap();
        fs::set_permissions(nas.path(name), fs::Permissions::from_mode(0o700)).unwrap();
    }
    let path = format!("{}:{}", nas.home.path().display(), std::env::var("PATH").unwrap());
    nas.start_with(|setup| setup.env("PATH", &path).on(&clock));
    assert_eq!(nas.exit("hooks test --name phone"), Some(1), "a test does not retry");

    lose_folder(&nas);
    nas.wait("the mail", |nas| nas.path("mailbox").exists());
    nas.wait("retries", |nas| fs::read(nas.path("retries")).is_ok_and(|all| all.len() > 10));
    clock.skip(23 * HOUR, &[nas.node().process()]);
    let posted = push_server(port);
    for sent in
        [posted.recv_timeout(LONG).unwrap(), fs::read_to_string(nas.path("mailbox")).unwrap()]
    {
        assert!(sent.contains("nas: folder papers") && sent.contains("mount"), "{sent}");
    }

    // The week must not pass while a hook runs, or that hook would time out.
    nas.stop();
    clock.skip(7 * DAY, &[]);
    nas.start_with(|setup| setup.env("PATH", &path).on(&clock));
    assert!(soon(&posted, &mut clock, &nas).starts_with("reminder: nas: folder papers"));
}
