//! Random use of a folder on three machines. People save, rename, delete and replace files, while daemons stop, crash
//! and hang, disks fail and go away, ignore rules change, and backups of state and folders come back. `judge` then
//! checks the six invariants. In `programs`, real programs take the place of the people.
//!
//! `KITH_LIFE_SECONDS` sets the duration (default 15), `KITH_LIFE_SEED` the seed of the random changes. With
//! `KITH_LIFE_KEEP` a failed run leaves its files. `KITH_LIFE_WINDOWS` names a Windows executable for one of the
//! machines; `scripts/platforms/lab.py life` sets it.

mod judge;
mod people;
mod programs;
mod windows;

use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::thread;
use std::time::{Duration, Instant};

use self::people::{People, Places, places};
use crate::folders::machine::{Machine, column, list, mentions, share, stopped};
use crate::folders::mounts::Disk;

/// The rules that always apply. Each machine has its own.
/// The programs hide their `.gitignore` from git, but all machines need it.
const RULES: &str = "/.kithignore\n*.secret\n!.gitignore\n";
/// Rules that come and go.
const EXTRA_RULES: [&str; 5] = ["", "b/\n", "*.jpg\n", "/a\n!c\n", ".hidden\ngröße\n"];
const FAULTS: [&str; 10] =
    ["open", "list", "stat", "read", "write", "sync", "create", "rename", "remove", "attributes"];
/// The machine that has a submount, and its mount point in the folder.
const NAS: usize = 1;
const VOLUME: &str = "volume";
/// The machine that may run Windows, or have another kind of disk.
const LAP: usize = 2;

/// Something that is wrong with a machine for a while.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    Down,
    Stalled,
    Faults,
    Unmounted,
}

struct Life {
    /// Declared first, so that it is unmounted before the homes are removed.
    volume: Option<Disk>,
    machines: [Machine; 3],
    /// The current trouble of each machine, and when it ends.
    troubles: [Option<(Trouble, Instant)>; 3],
    people: People,
    /// With a Windows machine: a file whose attributes that machine cannot store.
    script: Option<windows::Script>,
    /// Whether the disk of [`LAP`] stores modes and exact dates.
    keeps_attributes: bool,
}

impl Life {
    /// `old`: the program with which all machines begin, if not the one under test.
    fn new(seed: u64, disk: Option<&str>, old: Option<&str>) -> Life {
        let mut machines = stopped(["desk", "nas", "lap"]);
        if let Some(old) = old {
            let run = format!("exec {} \"$@\"", kith_text::in_shell(old)).leak();
            machines.iter_mut().for_each(|machine| machine.within = vec!["sh", "-c", run]);
        }
        machines[LAP].windows = std::env::var_os("KITH_LIFE_WINDOWS").map(Into::into);
        machines[LAP].env.extend(disk.map(|profile| ("KITH_TEST_DISK", profile.into())));
        let nas = &machines[NAS];
        let volume = Disk::bound(&nas.path(VOLUME), &nas.at(VOLUME));
        for machine in &mut machines {
            machine.sh("mkdir -p away outside notes");
            set_rules(machine, "");
            machine.write(&format!("{}.secret", machine.label), judge::secret(machine));
            machine.start();
        }
        share(&machines.each_ref());
        for machine in &machines {
            machine.folder(&["set", "notes", "--history-max", "8MiB"]);
        }
        let mut people = People::new(seed);
        let script =
            machines[LAP].windows.is_some().then(|| windows::save_script(&machines, &mut people));
        let mut life = Life {
            volume,
            machines,
            troubles: [None; 3],
            people,
            script,
            keeps_attributes: !matches!(disk, Some("fat" | "smb")),
        };
        (0..3).for_each(|i| life.back_up(i));
        life
    }

    fn run(&mut self, duration: Duration) {
        let begun = Instant::now();
        while begun.elapsed() < duration {
            for _ in 0..=self.people.rng.below(8) {
                let i = self.people.rng.index(3);
                self.people.change(&self.machines[i]);
            }
            thread::sleep(Duration::from_millis(self.people.rng.below(150)));
            self.end_troubles();
            let i = self.people.rng.index(3);
            self.happen(i);
            self.people.watch_keepsakes(&self.machines);
        }
        (0..3).for_each(|i| self.heal(i));
    }

    fn end_troubles(&mut self) {
        for i in 0..3 {
            if self.troubles[i].is_some_and(|(_, until)| until <= Instant::now()) {
                self.heal(i);
            }
        }
    }

    /// Lets something happen to a machine, or nothing.
    fn happen(&mut self, i: usize) {
        let event = self.people.rng.below(100);
        self.people.delete_conflict_copies(&self.machines[i], event < 10);
        match event {
            0..10 => {}
            10..20 if self.answers(i) => self.answer_holds(i),
            20..22 if self.answers(i) => self.check_wait(i),
            22..24 => {
                let extra = EXTRA_RULES[self.people.rng.index(EXTRA_RULES.len())];
                self.say(i, &format!("ignores {extra:?}"));
                set_rules(&self.machines[i], extra);
            }
            _ if self.troubles[i].is_some() => {}
            24..30 => self.begin_trouble(i, event - 24),
            30..32 => self.back_up(i),
            32 => self.roll_back(i, true, false),
            33..37 if i == NAS => self.unmount(),
            33 => self.roll_back(i, true, true),
            34 => self.roll_back(i, false, true),
            35 => self.swap_in_backup(i),
            37..43 if self.machines[i].windows.is_some() => self.kill_and_restart(i),
            _ => {}
        }
    }

    /// Begins the trouble with this number, which is below 6.
    fn begin_trouble(&mut self, i: usize, number: u64) {
        match number {
            0 => self.begin(i, Trouble::Down, Machine::crash),
            1 => self.begin(i, Trouble::Down, Machine::stop),
            2 => self.begin(i, Trouble::Stalled, |machine| machine.node().signal("STOP")),
            _ => {
                let rate = [5, 50, 300, 1000][self.people.rng.index(4)];
                let operation = FAULTS.get(self.people.rng.index(FAULTS.len() + 3));
                let faults = format!("{rate} {}", operation.unwrap_or(&""));
                self.say(i, &format!("fails {faults}"));
                self.begin(i, Trouble::Faults, |machine| machine.fail_disk(faults.trim()));
            }
        }
    }

    fn say(&mut self, i: usize, text: &str) {
        self.people.say(&self.machines[i], text);
    }

    /// Whether the daemon of a machine answers commands.
    fn answers(&self, i: usize) -> bool {
        !matches!(self.troubles[i], Some((Trouble::Down | Trouble::Stalled, _)))
    }

    fn begin(&mut self, i: usize, trouble: Trouble, cause: impl FnOnce(&mut Machine)) {
        // Some troubles outlast the timeouts of links and requests.
        let longest_ms = if self.people.rng.below(20) == 0 { 25_000 } else { 4_000 };
        let until = Instant::now() + Duration::from_millis(self.people.rng.below(longest_ms));
        self.say(i, &format!("{trouble:?} begins"));
        cause(&mut self.machines[i]);
        self.troubles[i] = Some((trouble, until));
    }

    fn heal(&mut self, i: usize) {
        let Some((trouble, _)) = self.troubles[i].take() else { return };
        self.say(i, &format!("{trouble:?} ends"));
        let machine = &mut self.machines[i];
        match trouble {
            Trouble::Down => machine.start(),
            Trouble::Stalled => machine.node().signal("CONT"),
            Trouble::Faults => machine.fail_disk(""),
            Trouble::Unmounted => {
                // The mount hides what was saved below the mount point meanwhile.
                let mut hidden = places(&machine.path(""));
                hidden.retain(|path, _| path.starts_with(VOLUME));
                self.volume.as_ref().expect("it was unmounted").plug_in();
                self.excuse_only_copies(i, hidden);
            }
        }
    }

    fn kill_and_restart(&mut self, i: usize) {
        self.say(i, "is killed");
        self.machines[i].crash();
        self.machines[i].start();
    }

    fn unmount(&mut self) {
        if let Some(volume) = &self.volume {
            volume.pull_out();
            self.begin(NAS, Trouble::Unmounted, |_| {});
        }
    }

    /// Takes a snapshot of the state and the folder.
    fn back_up(&mut self, i: usize) {
        self.say(i, "is backed up");
        let machine = &mut self.machines[i];
        machine.stop();
        machine.sh("rm -rf backup; mkdir backup; cp -a state backup");
        if i != NAS {
            machine.sh("cp -a notes backup");
        }
        machine.start();
        self.people.backed_up();
    }

    /// Puts the snapshot of the state, of the folder or of both back, while the daemon is stopped.
    fn roll_back(&mut self, i: usize, state: bool, folder: bool) {
        self.say(i, &format!("is rolled back: state {state}, folder {folder}"));
        self.machines[i].crash();
        if state {
            self.machines[i].sh("rm -r state; cp -a backup/state .");
        }
        if folder {
            self.excuse_only_copies(i, places(&self.machines[i].path("")));
            self.machines[i].sh("find notes -mindepth 1 -delete; cp -a backup/notes/. notes");
        }
        self.people.rolled_back();
        self.machines[i].start();
    }

    /// Replaces the folder with its backup while the daemon runs.
    fn swap_in_backup(&mut self, i: usize) {
        self.say(i, "gets its backup swapped in");
        self.machines[i].sh("rm -rf old; cp -a backup/notes new; mv notes old; mv -T new notes");
        self.excuse_only_copies(i, places(&self.machines[i].at("old")));
        self.people.rolled_back();
    }

    /// A person has destroyed these files on one machine. Those that no other machine has are lost through that.
    fn excuse_only_copies(&mut self, i: usize, destroyed: Places) {
        for (path, id) in destroyed {
            let mut others = self.machines.iter().enumerate().filter(|(other, _)| *other != i);
            if !others.any(|(_, other)| people::id_at(&other.path(&path)) == Some(id)) {
                self.people.excuse(&self.machines[i], id, &path);
            }
        }
    }

    /// Answers a hold with `folder revert`, which discards the changes that the status lists.
    fn answer_holds(&mut self, i: usize) {
        let machine = &self.machines[i];
        if machine.status()["state"] != "held" {
            return;
        }
        if machine.try_folder(&["rescan", "notes"]).code != Some(0) {
            return;
        }
        let mut discarded = places(&machine.path(""));
        let before = machine.status();
        let done = machine.try_folder(&["revert", "notes", "--json"]);
        let answer = serde_json::from_str::<serde_json::Value>(&done.stdout).unwrap_or_default();
        let held = column(&before["local_paths"], "path");
        // The status lists only the first paths, failing scans may have missed some, and more may be held by now.
        let grown = answer["count"].as_u64().is_some_and(|count| count > held.len() as u64);
        let faulty = self.troubles[i].is_some_and(|(trouble, _)| trouble == Trouble::Faults);
        if before["local_changes"] == held.len() && !faulty && !grown {
            discarded.retain(|path, _| held.contains(path));
        }
        self.say(i, &format!("reverts {} {held:?}: {:?}", before["holds"], done.code));
        self.excuse_only_copies(i, discarded);
    }

    /// If `folder wait` succeeds without a warning, a file that was saved before it is on the other disk.
    fn check_wait(&mut self, i: usize) {
        let machine = &self.machines[i];
        let other = &self.machines[(i + 1 + self.people.rng.index(2)) % 3];
        let (path, id) = self.people.save_keepsake(machine, "kept");
        let done = machine.try_wait_for(&[other], 2);
        self.people.say(machine, &format!("waits for {}: {:?}", other.label, done.code));
        if done.code == Some(0) && done.stderr.is_empty() {
            let there = people::id_at(&other.path(&path));
            assert_eq!(there, Some(id), "{} says that {} has {path}", machine.label, other.label);
        }
    }

    /// A revert cannot end if a restored backup has destroyed the only copy of a file. A person then accepts the loss
    /// with `folder confirm`. The judge excuses nothing for that.
    fn accept_losses(&mut self, i: usize) {
        let machine = &self.machines[i];
        let status = machine.status();
        let stuck = status["wanted"] == list(&status["waiting"]).len();
        // Nobody has a file either if every machine has a directory at its path.
        let displaced = column(&status["local_paths"], "path").iter().any(|path| {
            mentions(
                &status["waiting"],
                &format!("\"{path}: a non-empty directory is in its place"),
            ) && self.machines.iter().all(|one| one.path(path).is_dir())
        });
        if stuck && (displaced || mentions(&status["waiting"], "no connected member can provide")) {
            machine.try_folder(&["confirm", "notes"]);
            self.say(i, &format!("confirms {}", status["waiting"]));
        }
    }

    fn keep_files(&self) {
        for machine in &self.machines {
            fs::write(machine.at("log"), machine.log()).expect("written");
            fs::write(machine.at("people"), self.people.said.join("\n")).expect("written");
            eprintln!("{}: {}", machine.label, machine.at("").display());
            std::mem::forget(machine.home.clone());
        }
    }
}

fn set_rules(machine: &Machine, extra: &str) {
    fs::write(machine.at("rules"), format!("{RULES}{extra}")).expect("written");
    fs::rename(machine.at("rules"), machine.path(".kithignore")).expect("renamed");
}

/// Runs a test with the seed and the duration that the environment sets.
fn live(disk: Option<&str>, old: Option<&str>, test: fn(&mut Life, u64, Duration)) {
    let number = |name| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let seed = number("KITH_LIFE_SEED").unwrap_or(1);
    let mut life = Life::new(seed, disk, old);
    let duration = Duration::from_secs(number("KITH_LIFE_SECONDS").unwrap_or(15));
    let outcome = catch_unwind(AssertUnwindSafe(|| test(&mut life, seed, duration)));
    eprintln!("seed {seed}: {}", life.people.summary());
    if let Err(panic) = outcome {
        // The seed does not repeat a run, because the daemons' timing changes what people find.
        eprintln!("{}", life.people.said.join("\n"));
        if std::env::var_os("KITH_LIFE_KEEP").is_some() {
            life.keep_files();
        }
        resume_unwind(panic);
    }
}

fn people_live(disk: Option<&str>) {
    live(disk, None, |life, _, duration| {
        life.run(duration);
        judge::judge(life);
    });
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_after_a_week_of_life_and_accidents_all_invariants_hold() {
    people_live(None);
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_invariants_hold_with_a_disk_like_fat() {
    people_live(Some("fat"));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_invariants_hold_with_a_disk_like_ntfs() {
    people_live(Some("ntfs"));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_invariants_hold_with_a_disk_like_smb() {
    people_live(Some("smb"));
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_the_invariants_hold_with_a_disk_like_apfs() {
    people_live(Some("apfs"));
}
