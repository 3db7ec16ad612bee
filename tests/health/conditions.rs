//! Faults on real daemons, each in every output of the NAS and of the laptop.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::sync::Mutex;
use std::thread;

use super::{Device, SECRET_NAME};
use crate::cli::watching::top_shows;
use crate::common::clock::{Clock, DAY};
use crate::common::namespace::Machine;
use crate::common::{control, noise, signal, text, wait_until};
use crate::folders::mounts::Disk;

/// How many conditions are provoked at a time. They mostly wait.
const JOBS: usize = 7;

/// The kind, its severity, and a function that provokes it, calls [`Lab::check`] and ends it.
type Condition = (&'static str, &'static str, fn(&mut Lab));

/// The slowest come first.
const CONDITIONS: [Condition; 16] = [
    ("replica-storage", "critical", hung_replica),
    ("disk-stalled", "critical", hung_state_disk),
    ("disk-stalled", "critical", hung_disk),
    ("only-here", "critical", devices_gone),
    ("port-changed", "warning", port_in_use),
    ("clock", "warning", clock_behind),
    ("unreadable", "warning", unreadable_file),
    ("replica-storage", "critical", replica_gone),
    ("replica-full", "critical", replica_over_quota),
    ("disk-full", "critical", full_disk),
    ("state-disk", "critical", full_state_disk),
    ("folder-missing", "critical", unmounted_disk),
    ("hook", "warning", failing_hook),
    ("message-failed", "warning", expired_message),
    ("older-version", "note", no_report),
    ("open-offer", "note", open_offer),
];

struct Lab {
    fuse: Option<Fuse>,
    disks: Vec<Disk>,
    laptop: Device,
    nas: Device,
    desk: Option<Device>,
    kind: &'static str,
    severity: &'static str,
    /// The devices whose outputs were checked, each with the device that it has blamed.
    checked: Vec<(String, String)>,
}

impl Lab {
    fn run((kind, severity, provoke): Condition) {
        let machine = Machine::new();
        machine.enter();
        let laptop = Device::called("laptop", None);
        let mut nas = Device::new();
        let disks = Vec::from_iter(Disk::in_memory(&nas.path(".local"), 40));
        nas.set_up("nas", Some(&laptop), &[]);
        nas.start();
        let mut lab =
            Lab { fuse: None, disks, laptop, nas, desk: None, kind, severity, checked: Vec::new() };
        provoke(&mut lab);
        assert!(!lab.checked.is_empty());
        for (name, about) in &lab.checked {
            let device = if name == "nas" { &lab.nas } else { &lab.laptop };
            device.wait("the end", |device| device.problem(kind).is_none());
            let events =
                [&*format!("problem {about} {kind}"), &format!("problem-ended {about} {kind}")];
            device.expect_told(if severity == "note" { &[] } else { &events });
            device.wait("health", |device| device.exit("status --check") == Some(0));
        }
        lab.nas.stop();
    }

    fn check(&mut self) {
        self.check_on("nas", "nas");
        self.check_on("laptop", "nas");
    }

    fn check_on(&mut self, name: &str, about: &str) {
        self.checked.push((name.into(), about.into()));
        let Lab { kind, severity, .. } = *self;
        let device = if name == "nas" { &self.nas } else { &self.laptop };
        let count = usize::from(severity != "note");
        device.wait(kind, |device| device.problem(kind).is_some());
        device.expect_told(&[&*format!("problem {about} {kind}")][..count]);
        // A busy machine adds a problem of its own for a moment.
        device.wait("no other problem", |device| {
            device.node().metric("kith_problems") as usize == count
                && device.exit("status --check") == Some(count as i32)
        });
        let problem = device.problem(kind).unwrap();
        assert!(
            problem["severity"] == severity && problem["device"]["label"] == about,
            "{problem}"
        );
        let words = String::from_iter(text(&problem["text"]).chars().take(20));
        let node = device.node();
        let doctor = node.ask(&["doctor", "--bundle", "bundle.json"]).stdout;
        let check = doctor.lines().find(|line| line.contains(&words));
        assert!(check.is_some_and(|line| line.starts_with("ok") == (count == 0)), "{doctor}");
        for shown in [device.tell("status"), device.tell(&format!("status {about}"))] {
            assert!(shown.contains(&words), "{shown}");
        }
        top_shows(node, &Vec::from_iter(words.split(' ')));
        let metrics = control::get(&node.state, "/metrics").unwrap().read_to_string().unwrap();
        assert!(
            metrics.contains(&format!("kith_problem{{kind=\"{kind}\",severity=\"{severity}\""))
        );
        let bundle = fs::read_to_string(device.path("bundle.json")).unwrap();
        assert!(
            bundle.contains(&format!("\"{kind}\"")) && !bundle.contains(SECRET_NAME),
            "{bundle}"
        );
    }

    fn share(&self, options: &str, accept: &str) {
        self.laptop.share_papers(&self.nas, options, accept);
    }

    /// Neither the log nor an answer of the replica has a name from the folder.
    fn check_replica(&mut self) {
        self.check();
        let node = self.nas.node();
        let known = format!("{} {}", node.poll("health"), node.stderr());
        assert!(!known.contains(SECRET_NAME), "{known}");
    }
}

#[test]
#[ignore = "system: needs root, for mounts and network namespaces"]
fn system_each_condition_shows_in_every_output_on_both_devices_and_ends_with_its_cause() {
    if !Machine::allowed() {
        return;
    }
    let only = std::env::var("KITH_CONDITIONS").ok();
    let chosen = |one: &Condition| only.as_ref().is_none_or(|only| only.contains(one.0));
    let waiting = Mutex::new(CONDITIONS.into_iter().filter(chosen));
    let fails = |condition: &Condition| {
        let condition = *condition;
        let thread = thread::Builder::new().name(condition.0.into());
        thread.spawn(move || Lab::run(condition)).unwrap().join().is_err()
    };
    let work =
        || Vec::from_iter(std::iter::from_fn(|| waiting.lock().unwrap().next()).filter(fails));
    let failed: Vec<&str> = thread::scope(|scope| {
        let workers = Vec::from_iter((0..JOBS).map(|_| scope.spawn(work)));
        workers.into_iter().flat_map(|worker| worker.join().unwrap()).map(|one| one.0).collect()
    });
    assert!(failed.is_empty(), "{failed:?}");
}

fn full_disk(lab: &mut Lab) {
    lab.disks.extend(Disk::in_memory(&lab.nas.path("usb"), 12));
    lab.share("", "usb/papers");
    fs::write(lab.nas.path("usb/filler"), vec![1; 10 << 20]).unwrap();
    lab.laptop.write("scan", &noise(1, 3 << 20));
    lab.check();
    let free = lab.laptop.node().poll("health/nas")["devices"][0]["free_bytes"].as_u64();
    assert!(free.is_some_and(|free| free <= 2 << 20), "{free:?}");
    fs::remove_file(lab.nas.path("usb/filler")).unwrap();
}

fn unmounted_disk(lab: &mut Lab) {
    let mount = |nas: &Device| Disk::bound(&nas.path("usb"), &nas.path("drive"));
    let disk = mount(&lab.nas);
    lab.share("", "usb/papers");
    drop(disk);
    lab.laptop.write("new", b"text");
    lab.check();
    lab.disks.extend(mount(&lab.nas));
}

fn hung_disk(lab: &mut Lab) {
    let faults = lab.nas.path("faults");
    lab.nas.start_with(|setup| setup.env("KITH_TEST_FAULTS", faults.to_str().unwrap()));
    lab.share("", "papers");
    fs::write(&faults, "hang").unwrap();
    lab.laptop.write("new", b"text");
    lab.check();
    fs::remove_file(faults).unwrap();
}

/// A disk over FUSE, whose server can be stopped.
struct Fuse(Child, PathBuf);

impl Fuse {
    fn over(path: PathBuf) -> Fuse {
        fs::create_dir_all(&path).unwrap();
        let device = || fs::metadata(&path).unwrap().dev();
        let before = device();
        let server = Command::new("bindfs").arg("-f").args([&path, &path]).spawn().unwrap();
        wait_until("the mount", || device() != before);
        Fuse(server, path)
    }
}

impl Drop for Fuse {
    fn drop(&mut self) {
        self.0.kill().unwrap();
        self.0.wait().unwrap();
        Command::new("umount").arg("-l").arg(&self.1).status().unwrap();
    }
}

fn hung_replica(lab: &mut Lab) {
    let server = lab.fuse.insert(Fuse::over(lab.nas.path("usb"))).0.id();
    lab.share("--encrypted", "usb/replica");
    signal(server, "STOP");
    lab.laptop.write("new", b"text");
    lab.check_replica();
    signal(server, "CONT");
}

/// No command works on the NAS, because they all read its state directory.
fn hung_state_disk(lab: &mut Lab) {
    lab.nas.stop();
    let server = lab.fuse.insert(Fuse::over(lab.nas.path(".local/share"))).0.id();
    lab.nas.start();
    lab.laptop.wait("a report", |laptop| laptop.exit("status nas --check") == Some(0));
    signal(server, "STOP");
    lab.check_on("laptop", "nas");
    signal(server, "CONT");
}

fn full_state_disk(lab: &mut Lab) {
    lab.share("", "papers");
    fs::write(lab.nas.path(".local/filler"), vec![1; 40 << 20]).unwrap_err();
    lab.laptop.write("new", b"text");
    lab.check();
    fs::remove_file(lab.nas.path(".local/filler")).unwrap();
}

fn unreadable_file(lab: &mut Lab) {
    let as_user = ["setpriv", "--bounding-set=-dac_override,-dac_read_search"];
    lab.nas.start_with(|setup| setup.within(&as_user));
    lab.share("", "papers");
    let file = format!("papers/{SECRET_NAME}");
    fs::write(lab.nas.path("draft"), "text").unwrap();
    fs::set_permissions(lab.nas.path("draft"), fs::Permissions::from_mode(0o000)).unwrap();
    lab.nas.rename("draft", &file);
    lab.check();
    assert_eq!(lab.nas.node().poll("folders")["folders"][0]["safety"]["copies"], 1);
    fs::set_permissions(lab.nas.path(&file), fs::Permissions::from_mode(0o600)).unwrap();
}

fn replica_over_quota(lab: &mut Lab) {
    lab.share("--encrypted", "replica --max 2MiB");
    lab.laptop.write("scan", &noise(1, 3 << 20));
    lab.check_replica();
    lab.nas.tell("folder set papers --max 0");
}

fn replica_gone(lab: &mut Lab) {
    lab.share("--encrypted", "replica");
    lab.nas.rename("replica", "away");
    lab.laptop.write("new", b"text");
    lab.check_replica();
    lab.nas.rename("away", "replica");
}

fn devices_gone(lab: &mut Lab) {
    let mut clock = Clock::new(lab.laptop.home.path());
    lab.share("", "papers");
    let mut desk = Device::called("desk", Some(&lab.laptop));
    lab.nas.stop();
    lab.laptop.write("new", b"text");
    wait_until("the change", || lab.laptop.node().poll("folders")["folders"][0]["files"] == 2);
    lab.laptop.stop();
    clock.skip(14 * DAY, &[]);
    desk.start_with(|setup| setup.on(&clock));
    lab.desk = Some(desk);
    lab.laptop.start_with(|setup| setup.on(&clock));
    lab.check_on("laptop", "laptop");
    assert!(
        lab.laptop.tell("status").contains("1 change has been only on this device for 14 days")
    );
    assert!(lab.laptop.tell("folder status papers").contains("otter-new"));
    lab.nas.start_with(|setup| setup.on(&clock));
}

fn open_offer(lab: &mut Lab) {
    lab.laptop.offer_papers("");
    lab.check_on("nas", "nas");
    lab.check_on("laptop", "laptop");
    lab.nas.tell("folder accept papers papers");
}

fn failing_hook(lab: &mut Lab) {
    lab.nas.configure("[[hooks]]\nevent = 'message-received'\ncommand = 'test -e mended'\n");
    lab.nas.tell("reload");
    lab.laptop.tell("msg nas one");
    lab.check();
    fs::write(lab.nas.path("mended"), "").unwrap();
    lab.laptop.tell("msg nas two");
}

fn port_in_use(lab: &mut Lab) {
    let usual = lab.nas.node().addr;
    lab.nas.stop();
    let other_program = TcpListener::bind(usual).unwrap();
    lab.nas.start();
    lab.check();
    drop(other_program);
    lab.nas.start();
}

fn expired_message(lab: &mut Lab) {
    let mut desk = Device::called("desk", Some(&lab.laptop));
    lab.nas.wait("desk", |nas| nas.exit("status desk --check") == Some(0));
    desk.stop();
    lab.nas.tell("push --to desk --msg one --ttl 1s");
    lab.check();
    desk.start();
    lab.desk = Some(desk);
    lab.nas.tell("msg desk again");
}

/// A card has no room for a report.
fn no_report(lab: &mut Lab) {
    let hosts =
        ["a", "b"].map(|letter| format!("{}invalid:8100", (letter.repeat(60) + ".").repeat(4)));
    lab.nas
        .start_with(|setup| setup.set(&format!("network.controller.listen.advertise={hosts:?}")));
    let tags = Vec::from_iter((10..26).map(|number| format!("t{number}={}", "x".repeat(20))));
    lab.nas.tell(&format!("tag {}", tags.join(" ")));
    lab.check_on("laptop", "nas");
    assert_eq!(lab.laptop.exit("status nas --check"), Some(1));
    lab.nas.start();
}

fn clock_behind(lab: &mut Lab) {
    lab.desk = Some(Device::called("desk", Some(&lab.laptop)));
    let clock = Clock::new(lab.nas.home.path());
    let offset = fs::File::options().write(true).open(lab.nas.path("clock")).unwrap();
    offset.write_all_at(&(-17 * DAY.as_nanos() as i64).to_ne_bytes(), 0).unwrap();
    lab.nas.start_with(|setup| setup.on(&clock));
    lab.check();
    offset.write_all_at(&[0; 8], 0).unwrap();
}
