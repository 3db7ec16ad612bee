//! Real programs work in the folder on two machines, while daemons stop, crash and hang, and disks fail. All machines
//! keep opening the databases, and read, fetch and maintain the repositories of the others.

use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use kith_folders::is_conflict;
use kith_folders::sqlite::database_of;
use parking_lot::{Mutex, MutexGuard};

use super::{LAP, Life, NAS, judge, live};
use crate::folders::machine::{Machine, list, noise, sync, walk};

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/scripts/folder_programs.py");
const WRITERS: [&str; 8] =
    ["wal", "rollback", "killed", "shared", "roaming", "clone", "npm", "recorder"];
const DESK: usize = 0;
const DOCUMENTS: u64 = 150;

/// A program that runs until this is dropped.
struct Program(Child, String);

impl Program {
    fn start(program: &str, machine: &Machine, records: &Path, seed: u64) -> Program {
        let mut python = Command::new("python3");
        python.args([SCRIPT, program]).arg(machine.path("")).arg(&machine.label);
        let child =
            python.arg(records).args([&seed.to_string(), "1"]).stdin(Stdio::piped()).spawn();
        Program(child.expect("python3"), format!("{program} on {}", machine.label))
    }

    fn check(&mut self) {
        assert_eq!(self.0.try_wait().expect("a child"), None, "{} has ended", self.1);
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        let status = self.0.wait().expect("it ends with its input");
        assert!(status.success() || thread::panicking(), "{} has failed", self.1);
    }
}

/// The machines may first have to catch up with all that the programs have written.
fn await_alert(machine: &Machine) {
    let begun = Instant::now();
    loop {
        let status = machine.status();
        if list(&status["alerts"]).iter().any(|alert| alert["rewritten"].as_u64() >= Some(100)) {
            return;
        }
        assert!(begun.elapsed() < judge::REST, "{} has no alert: {status:#}", machine.label);
        thread::sleep(Duration::from_millis(500));
    }
}

impl Life {
    /// Lets something happen to a machine that destroys none of its files, or nothing.
    fn mishap(&mut self, i: usize) {
        match self.people.rng.below(100) {
            0..10 => drop(self.people.save_keepsake(&self.machines[i], "kept")),
            10..30 if self.answers(i) => self.check_calm(i),
            _ if self.troubles[i].is_some() => {}
            event @ 30..36 => self.begin_trouble(i, event - 30),
            _ => {}
        }
    }

    fn check_calm(&self, i: usize) {
        let machine = &self.machines[i];
        let status = machine.status();
        assert!(
            list(&status["alerts"]).is_empty(),
            "a false alert on {}: {status:#}",
            machine.label
        );
    }

    fn write_documents(&self, version: u64) {
        for number in 0..DOCUMENTS {
            let content = noise(version * DOCUMENTS + number, 700);
            self.machines[DESK].write(&format!("documents/{number}.odt"), content);
        }
    }

    fn work(&mut self, seed: u64, duration: Duration) {
        for machine in &self.machines {
            machine.folder(&["set", "notes", "--gitignore", "true"]);
        }
        self.write_documents(1);
        sync(&self.machines.each_ref());
        let records = self.machines[NAS].at("records");
        fs::create_dir(&records).expect("made");
        let writers = [DESK, LAP].into_iter().flat_map(|i| WRITERS.map(|program| (program, i)));
        let all = writers.chain((0..3).flat_map(|i| [("reader", i), ("prompt", i), ("editor", i)]));
        let start =
            |(program, i): (_, usize)| Program::start(program, &self.machines[i], &records, seed);
        let mut programs: Vec<Program> = all.map(start).collect();

        let begun = Instant::now();
        while begun.elapsed() < duration {
            thread::sleep(Duration::from_millis(self.people.rng.below(600)));
            self.end_troubles();
            let i = self.people.rng.index(3);
            self.mishap(i);
            programs.iter_mut().for_each(Program::check);
        }
        (0..3).for_each(|i| self.heal(i));
        (0..3).for_each(|i| self.check_calm(i));

        // Ransomware.
        self.write_documents(2);
        self.machines.iter().for_each(await_alert);
        drop(programs);
        judge::judge_files(self);
        self.check_work(&records, 12);
    }

    /// Upgrades the machines in a random order. No database is opened on two of them, because
    /// version 0.3 cannot sync that.
    fn upgrade(&mut self, seed: u64, duration: Duration) {
        let records = self.machines[NAS].at("records");
        fs::create_dir(&records).expect("made");
        let writers = [DESK, LAP]
            .into_iter()
            .flat_map(|i| ["wal", "rollback", "git", "clone"].map(|one| (one, i)));
        let start =
            |(program, i): (_, usize)| Program::start(program, &self.machines[i], &records, seed);
        let mut programs: Vec<Program> = writers.map(start).collect();
        let mut old = vec![DESK, NAS, LAP];
        while !old.is_empty() {
            thread::sleep(duration.mul_f64((1 + self.people.rng.below(4)) as f64 / 10.0));
            let i = old.remove(self.people.rng.index(old.len()));
            self.say(i, "is upgraded");
            let machine = &mut self.machines[i];
            machine.stop();
            machine.within.clear();
            machine.start();
            // An older version would make conflict copies of two devices' fetches.
            let editors = match old.len() {
                2 => i..i + 1,
                0 => 0..3,
                _ => 0..0,
            };
            programs.extend(
                editors.map(|i| Program::start("editor", &self.machines[i], &records, seed)),
            );
            programs.iter_mut().for_each(Program::check);
        }
        thread::sleep(duration / 4);
        drop(programs);
        judge::judge_files(self);
        self.check_work(&records, 8);
        for machine in &self.machines {
            let mut left = walk(&machine.path(""));
            left.retain(|(name, _)| database_of(name).is_some() || name.ends_with(".lock"));
            assert!(left.is_empty(), "{} keeps {left:#?}", machine.label);
        }
    }

    /// Nothing that was committed is lost, and only the database with two writers has conflicts.
    fn check_work(&self, records: &Path, writers: usize) {
        let mut conflicts = walk(&self.machines[DESK].path(""));
        conflicts.retain(|(name, _)| is_conflict(name) && !name.starts_with("apps/shared/"));
        assert!(conflicts.is_empty(), "one writer has caused conflicts: {conflicts:#?}");
        for machine in &self.machines {
            let own = format!("apps/{}/", machine.label);
            assert!(
                walk(&machine.path(""))
                    .iter()
                    .all(|(name, _)| !name.ends_with(".env") || name.starts_with(&own)),
                "{} has an ignored file of another machine",
                machine.label
            );
            let script = format!("python3 '{SCRIPT}' check \"$PWD/notes\" '{}'", records.display());
            let counts = machine.sh(&script);
            assert_eq!(
                counts.lines().count(),
                writers,
                "a program has committed nothing: {counts}"
            );
            eprintln!("{} has all rows and commits: {}", machine.label, counts.replace('\n', ", "));
        }
    }
}

/// Each of these tests fills two cores, so they do not run beside each other.
fn take_turn() -> MutexGuard<'static, ()> {
    static TURN: Mutex<()> = Mutex::new(());
    TURN.lock()
}

#[test]
#[ignore = "system: needs root, to mount a disk"]
fn system_real_programs_lose_nothing_and_raise_no_alert_but_ransomware_does() {
    let _turn = take_turn();
    live(None, None, Life::work);
}

#[test]
#[ignore = "system: needs python3 and git"]
fn system_real_programs_lose_nothing_while_the_devices_are_upgraded() {
    let old = std::env::var("KITH_LIFE_OLD").unwrap_or(env!("CARGO_BIN_EXE_kith").into());
    let old = fs::canonicalize(old);
    let _turn = take_turn();
    live(None, old.expect("it exists").to_str(), Life::upgrade);
}
