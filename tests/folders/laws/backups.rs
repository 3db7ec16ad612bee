//! Each state that `folder wait` has confirmed is recovered with no difference that rsync can find.

use std::ffi::OsStr;
use std::fs::{self, Permissions};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;
use std::time::Duration;

use kith_mesh::seeded_rng::SeededRng;
use rustix::fs::{AtFlags, CWD, FileType, Mode, Timespec, Timestamps, XattrFlags, makedev};
use serde_json::Value;

use crate::common::{noise, text};
use crate::folders::machine::{Machine, files_in, list, mentions, share, stopped};
use crate::folders::mounts::Disk;
use crate::folders::replicas::on_disks::back_up;
use crate::folders::replicas::{
    AS_A_USER, differences, directory, replicate, visit, with_code_within,
};

const ROUNDS: usize = 4;
const CHANGES: usize = 40;
const ODD_NAMES: [&[u8]; 8] = [
    b"two\nlines",
    b"Icon\r",
    b"caf\xe9",
    "cafe\u{301}".as_bytes(),
    "\u{202a}left".as_bytes(),
    b"trailing. ",
    b"a:b*?",
    &[b'x'; 200],
];
const TAG: &str = "user.xdg.tags";

pub fn run(rng: SeededRng, is_root: bool) {
    let wrapper = if is_root { &[][..] } else { &AS_A_USER };
    let [mut laptop, mut server] = stopped(["laptop", "server"]);
    laptop.within = wrapper.to_vec();
    laptop.start();
    server.start();
    fs::create_dir(laptop.path("")).unwrap();
    let mut tree = Tree { top: laptop.path(""), rng, is_root, names: 0 };
    (0..CHANGES).for_each(|_| tree.change());
    replicate(&[&laptop, &server], &[]);
    let store = directory(&server);
    let recover = |laptop: &Machine, args: &[&str]| {
        let done =
            with_code_within(laptop, wrapper, &[&["recover", &store, "--json"], args].concat());
        assert_eq!((done.code, &*done.stderr), (Some(0), ""), "{done:?}");
        serde_json::from_str::<Value>(&done.stdout).unwrap()
    };
    let mut states = Vec::new();
    for round in 0..ROUNDS {
        // Some changes are made while a daemon is down, and some just before it crashes.
        let (crash_at, victim) = (tree.rng.below(CHANGES as u64) as usize, tree.rng.below(3));
        let mut victim = [&mut laptop, &mut server].into_iter().nth(victim as usize);
        for number in 0..CHANGES {
            tree.change();
            if let Some(victim) = victim.as_mut().filter(|_| number == crash_at) {
                thread::sleep(Duration::from_millis(tree.rng.below(400)));
                victim.crash();
            }
        }
        victim.into_iter().for_each(Machine::start);
        visit(&laptop, &server);
        laptop.sh(&format!("cp -a notes state{round}"));
        states.push(recover(&laptop, &["unused", "--dry-run"])["change"].to_string());
    }
    for (round, change) in states.iter().enumerate() {
        let copy = format!("copy{round}");
        recover(&laptop, &[&copy, "--change", change]);
        let found = differences(&laptop, &format!("state{round}"), &copy);
        assert!(found.is_empty(), "round {round}: {found:#?}");
    }
}

/// The same with two disks at one mount point, which lose power, fill up, take turns, and are
/// carried to another member.
pub fn run_on_disks(rng: SeededRng, make: fn(&Path) -> Option<Disk>) {
    let [mut laptop, mut desk] = stopped(["laptop", "desk"]);
    laptop.start();
    desk.start();
    share(&[&laptop, &desk]);
    let mut tree = Tree { top: laptop.path(""), rng, is_root: true, names: 0 };
    let (point, destination) = (laptop.at("usb"), laptop.at("usb/kith"));
    let mut disks = Vec::new();
    for name in ["first", "second"] {
        let Some(mut disk) = make(&laptop.at(name)) else { return };
        disk.unplug();
        disk.plug_in_at(&point);
        let made: Value =
            serde_json::from_str(&back_up(&laptop, "notes", &destination, &["--json"])).unwrap();
        let mut rows = list(&made["folders"][0]["backups"]).iter();
        let id = text(&rows.find(|row| row["replica"]["disk"]["attached"] == true).unwrap()["id"]);
        disk.unplug();
        disks.push((disk, id));
    }
    laptop.wait_for(&[&desk]);
    desk.stop();
    let confirm = |machine: &Machine, id: &str| {
        machine.until("it knows the disk", |status| mentions(&status["members"], id));
        let done = machine.try_folder(&[
            "wait",
            "notes",
            "--for",
            id,
            "--allow-only-here",
            "--timeout",
            "90",
        ]);
        assert_eq!(done.code, Some(0), "{done:?}\n{:#}", machine.status());
    };
    let recover = |laptop: &Machine, args: &[&str]| {
        let from = destination.display().to_string();
        let done = with_code_within(laptop, &[], &[&["recover", &from, "--json"], args].concat());
        assert_eq!((done.code, &*done.stderr), (Some(0), ""), "{done:?}");
        serde_json::from_str::<Value>(&done.stdout).unwrap()
    };
    let mut mishaps =
        [Mishap::PowerCut, Mishap::PowerCut, Mishap::Full, Mishap::Carried, Mishap::Crash];
    tree.rng.shuffle(&mut mishaps);
    let mut states = Vec::new();
    for (round, mishap) in mishaps.into_iter().enumerate() {
        let turn = tree.rng.below(2) as usize;
        let (disk, id) = &disks[turn];
        (0..CHANGES / 2).for_each(|_| tree.change());
        disk.plug_in();
        let filler = (mishap == Mishap::Full).then(|| disk.fill());
        fs::write(tree.new_path(), noise(tree.rng.below(1 << 32), 2 << 20)).unwrap();
        (0..CHANGES / 2).for_each(|_| tree.change());
        // This begins the upload, which the mishap then interrupts.
        laptop.folder(&["rescan", "notes"]);
        thread::sleep(Duration::from_millis(tree.rng.below(400)));
        match mishap {
            Mishap::PowerCut => disk.cut_power(),
            Mishap::Full => {
                laptop.until("it is full", |status| mentions(&status["notices"], "full"));
                fs::remove_file(filler.unwrap()).unwrap();
                disk.unplug();
            }
            Mishap::Crash => {
                laptop.crash();
                disk.cut_power();
                laptop.start();
            }
            Mishap::Carried => {
                disk.unplug();
                desk.start();
                (0..CHANGES / 2).for_each(|_| tree.change());
                laptop.wait_for(&[&desk]);
                laptop.stop();
                disk.plug_in();
                confirm(&desk, id);
                recover(&laptop, &[&format!("carried{round}")]);
                assert_eq!(files_in(&laptop.at(&format!("carried{round}"))), desk.files());
                desk.stop();
                disk.unplug();
                laptop.start();
            }
        }
        disk.plug_in();
        confirm(&laptop, id);
        // What is confirmed must outlast this.
        disk.cut_power();
        laptop.sh(&format!("cp -a notes state{round}"));
        disk.plug_in();
        states.push((turn, recover(&laptop, &["unused", "--dry-run"])["change"].to_string()));
        disk.unplug();
        assert_eq!(point.read_dir().unwrap().count(), 0);
    }
    laptop.stop();
    for (round, (turn, change)) in states.iter().enumerate() {
        disks[*turn].0.plug_in();
        recover(&laptop, &[&format!("copy{round}"), "--change", change]);
        let found = differences(&laptop, &format!("state{round}"), &format!("copy{round}"));
        assert!(found.is_empty(), "round {round} of {mishaps:?}: {found:#?}");
        disks[*turn].0.unplug();
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mishap {
    PowerCut,
    Full,
    Carried,
    Crash,
}

struct Tree {
    top: PathBuf,
    rng: SeededRng,
    is_root: bool,
    /// Number of names that were made up.
    names: usize,
}

fn collect(dir: &Path, all: &mut Vec<(PathBuf, fs::FileType)>) {
    for entry in
        dir.read_dir().unwrap().map(Result::unwrap).filter(|one| one.file_name() != ".kith")
    {
        all.push((entry.path(), entry.file_type().unwrap()));
        if entry.file_type().unwrap().is_dir() {
            collect(&entry.path(), all);
        }
    }
}

impl Tree {
    fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.rng.below(all.len() as u64) as usize]
    }

    fn pick(&mut self, suits: impl Fn(&fs::FileType) -> bool) -> Option<PathBuf> {
        let mut all = Vec::new();
        collect(&self.top, &mut all);
        let mut all =
            Vec::from_iter(all.into_iter().filter(|(_, kind)| suits(kind)).map(|one| one.0));
        all.sort();
        self.rng.shuffle(&mut all);
        all.pop()
    }

    fn new_path(&mut self) -> PathBuf {
        self.names += 1;
        let name = if self.rng.below(6) == 0 { self.one_of(&ODD_NAMES) } else { b"name" };
        let name = [format!("{}-", self.names).as_bytes(), name].concat();
        let parent = self
            .pick(fs::FileType::is_dir)
            .filter(|dir| dir.as_os_str().len() < 1_000 && self.rng.below(5) > 0);
        parent.unwrap_or(self.top.clone()).join(OsStr::from_bytes(&name))
    }

    fn noise(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.rng.below(256) as u8).collect()
    }

    fn change(&mut self) {
        let (new, file, any) =
            (self.new_path(), self.pick(fs::FileType::is_file), self.pick(|_| true));
        match (self.rng.below(20), file, any) {
            (0..3, ..) => fs::create_dir(&new).unwrap(),
            (3, ..) => {
                let target = self.one_of(&[&b"/etc/hosts"[..], b"../missing", b"caf\xe9"]);
                symlink(OsStr::from_bytes(target), &new).unwrap()
            }
            (4, ..) => {
                let is_device = self.is_root && self.rng.below(2) == 0;
                let (kind, device) = if is_device {
                    (FileType::CharacterDevice, makedev(1, 3))
                } else {
                    (FileType::Fifo, 0)
                };
                rustix::fs::mknodat(CWD, &new, kind, Mode::RUSR, device).unwrap()
            }
            (5, Some(file), _) => return fs::hard_link(file, new).unwrap(),
            (6 | 7, Some(file), _) => {
                let inserted = [self.noise(20), fs::read(&file).unwrap()].concat();
                return fs::write(file, inserted).unwrap();
            }
            (8..12, _, Some(any)) => return self.dress(&any),
            (12, _, Some(any)) if !new.starts_with(&any) => return fs::rename(any, new).unwrap(),
            (13, _, Some(any)) if any.symlink_metadata().unwrap().is_dir() => {
                return fs::remove_dir_all(any).unwrap();
            }
            (13 | 14, _, Some(any)) if !any.symlink_metadata().unwrap().is_dir() => {
                fs::remove_file(&any).unwrap();
                // A file in its place must not inherit anything.
                return (0..self.rng.below(2)).for_each(|_| fs::write(&any, "new").unwrap());
            }
            _ => {
                let length = self.one_of(&[0, 10, 10, 5_000, 5_000, 300_000]);
                fs::write(&new, self.noise(length)).unwrap()
            }
        }
        if self.rng.below(3) > 0 {
            self.dress(&new);
        }
    }

    /// Changes only attributes.
    fn dress(&mut self, path: &Path) {
        let kind = path.symlink_metadata().unwrap().file_type();
        if self.is_root {
            let (user, group) = self.one_of(&[(0, 0), (0, 0), (33, 33), (1_000, 100)]);
            lchown(path, Some(user), Some(group)).unwrap();
        }
        if kind.is_symlink() {
            return;
        }
        let program = if self.is_root { 0o4755 } else { 0o750 };
        let mode = match kind.is_dir() {
            true => self.one_of(&[0o755, 0o700, 0o2775, 0o1777, 0o555]),
            false => self.one_of(&[0o644, 0o600, 0o640, 0o444, 0o755, program]),
        };
        fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
        if kind.is_dir() || kind.is_file() {
            // In the user's namespace, only its own id has a meaning.
            let reader = if self.is_root { "1001" } else { "0" };
            let setfacl = |args: &[&str]| {
                assert!(Command::new("setfacl").args(args).arg(path).status().unwrap().success())
            };
            match self.rng.below(10) {
                0 | 1 => {
                    rustix::fs::setxattr(path, TAG, &self.noise(12), XattrFlags::empty()).unwrap()
                }
                2 | 3 if rustix::fs::getxattr_query(path, TAG).is_ok() => {
                    rustix::fs::removexattr(path, TAG).unwrap()
                }
                4 => setfacl(&["-m", &format!("u:{reader}:r")]),
                5 if kind.is_dir() => setfacl(&["-m", &format!("d:u:{reader}:rx")]),
                6 => setfacl(&["-b"]),
                _ => {}
            }
        }
        if self.rng.below(2) == 0 {
            let time =
                Timespec { tv_sec: 1_000_000_000 + self.rng.below(700_000_000) as i64, tv_nsec: 0 };
            let times = Timestamps { last_access: time, last_modification: time };
            rustix::fs::utimensat(CWD, path, &times, AtFlags::empty()).unwrap();
        }
    }
}
