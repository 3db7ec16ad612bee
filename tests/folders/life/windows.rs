//! What the judge checks in addition if one machine runs Windows.

use std::fs::{self, File};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::PathBuf;
use std::thread;
use std::time::{Duration, Instant, SystemTime};

use super::judge::{REST, REVERT_AWAITED};
use super::people::{People, id_at};
use super::{LAP, Life, set_rules};
use crate::folders::machine::{Machine, list, sync, walk};

/// An executable whose date is more precise than Windows can store. Nobody touches it.
pub struct Script {
    path: String,
    date: SystemTime,
}

/// Saves the script and syncs it, so that every backup has it.
pub fn save_script(machines: &[Machine; 3], people: &mut People) -> Script {
    let (path, _) = people.save_keepsake(&machines[0], "kept");
    let date = SystemTime::UNIX_EPOCH + Duration::new(1_600_000_000, 123_456_789);
    let file = File::open(machines[0].path(&path)).expect("just saved");
    file.set_permissions(fs::Permissions::from_mode(0o700)).expect("set");
    file.set_modified(date).expect("set");
    sync(&machines.each_ref());
    Script { path, date }
}

impl Script {
    /// No scan, crash or rollback on Windows has changed its attributes on the other machines.
    pub fn check(&self, machines: &[Machine; 3]) {
        for machine in &machines[..LAP] {
            let meta = fs::metadata(machine.path(&self.path)).expect("nobody has deleted it");
            let found = (meta.permissions().mode() & 0o777, meta.modified().expect("a date"));
            assert_eq!(found, (0o700, self.date), "{} on {}", self.path, machine.label);
        }
    }
}

/// A line of [`crate::folders::contents`] as far as Windows can store it: without the executable
/// bit, and with the date in steps of 100 ns.
pub fn storable(line: &str) -> String {
    let file = || {
        let (rest, date) = line.rsplit_once(' ')?;
        let rest = rest.strip_suffix(" true").or_else(|| rest.strip_suffix(" false"))?;
        Some(format!("{rest} {}", date.parse::<i64>().ok()? / 100))
    };
    file().unwrap_or_else(|| line.to_owned())
}

/// Links, and one of two names that differ in case, wait on Windows with a reason and stay intact on the other machines.
/// Nothing else waits. Then a person deletes them, so that the folders can become equal.
pub fn check_misfits(life: &mut Life) {
    life.machines.iter().for_each(|machine| set_rules(machine, ""));
    // First let reverts end, which would discard the new files.
    await_only_misfits(life, &[]);

    let desk = &life.machines[0];
    let twins = ["misfits/twin", "misfits/TWIN"];
    let ids = twins.map(|twin| {
        let (path, id) = life.people.save_keepsake(desk, "misfits");
        life.people.keepsakes.remove(&path);
        fs::rename(desk.path(&path), desk.path(twin)).expect("renamed");
        id
    });
    symlink("twin", desk.path("misfits/link")).expect("made");
    let before = links(desk);
    await_only_misfits(life, &twins);
    life.kill_and_restart(LAP);
    await_only_misfits(life, &twins);

    for machine in &life.machines[..LAP] {
        assert_eq!(links(machine), before, "the links of {}", machine.label);
        assert_eq!(
            twins.map(|twin| id_at(&machine.path(twin))),
            ids.map(Some),
            "{}",
            machine.label
        );
    }
    let desk = &life.machines[0];
    for (link, _) in before {
        fs::remove_file(desk.path(&link)).expect("removed");
    }
    assert!(life.people.delete(desk, twins[0]));
}

/// Waits until the Linux machines agree, and Windows lacks exactly the links and one of the twins, twice in a row.
fn await_only_misfits(life: &mut Life, twins: &[&str]) {
    let begun = Instant::now();
    let mut successes = 0;
    while successes < 2 {
        for i in 0..3 {
            life.answer_holds(i);
            if begun.elapsed() > REVERT_AWAITED {
                life.accept_losses(i);
            }
        }
        if only_misfits_wait(&life.machines, twins) {
            successes += 1;
        } else {
            successes = 0;
            thread::sleep(Duration::from_millis(200));
        }
        let statuses = || life.machines.each_ref().map(|one| format!("{:#}", one.status()));
        assert!(
            begun.elapsed() < REST,
            "not just the twins {twins:?} and the links {:?} wait:\n{}",
            links(&life.machines[0]),
            statuses().join("\n")
        );
    }
}

fn only_misfits_wait([desk, nas, lap]: &[Machine; 3], twins: &[&str]) -> bool {
    let rescanned = lap.try_folder(&["rescan", "notes"]).code == Some(0);
    let agree = |one: &Machine, other| one.try_wait_for(&[other], 3).code == Some(0);
    if !(rescanned && agree(desk, nas) && agree(nas, desk)) {
        return false;
    }
    let status = lap.status();
    let waits = |path: &str| {
        let mut lines = list(&status["waiting"]).iter().filter_map(|line| line.as_str());
        lines.any(|line| line.strip_prefix(&format!("{path}: ")).is_some_and(|why| !why.is_empty()))
    };
    let links = links(desk);
    let waiting_twins = twins.iter().filter(|twin| waits(twin)).count();
    links.iter().all(|(path, _)| waits(path))
        && waiting_twins == twins.len() / 2
        && status["wanted"] == links.len() + waiting_twins
        && status["scanning"] == false
        && list(&status["holds"]).is_empty()
}

/// The links in a machine's folder with their targets, sorted.
fn links(machine: &Machine) -> Vec<(String, PathBuf)> {
    let with_target = |(name, path)| Some((name, fs::read_link(path).ok()?));
    let mut links: Vec<_> = walk(&machine.path("")).into_iter().filter_map(with_target).collect();
    links.sort();
    links
}
