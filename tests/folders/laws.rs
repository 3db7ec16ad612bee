//! Laws that must hold after any use of a folder, checked on real daemons and on their disks.
//!
//! `KITH_LAW_SEEDS` names a seed or a range such as `1-100`, and `KITH_LAW_DAEMON` another program for
//! the daemons.

#[cfg(target_os = "linux")]
mod backups;
mod privacy;
mod saves;

use std::panic::catch_unwind;
use std::sync::Mutex;
use std::thread;

use kith_mesh::seeded_rng::SeededRng;

use crate::folders::machine::{Machine, stopped};

/// Most of a run is spent waiting.
const SEEDS_AT_ONCE: usize = 6;

#[test]
#[ignore = "full: slow"]
fn nothing_that_is_held_back_leaves_its_device() {
    check(privacy::run);
}

#[test]
#[ignore = "full: slow"]
#[cfg(target_os = "linux")]
fn no_saved_text_is_lost_and_no_half_written_one_travels() {
    check(saves::run);
}

#[test]
#[ignore = "system: needs root and rsync"]
#[cfg(target_os = "linux")]
fn system_root_recovers_each_confirmed_state_as_it_was() {
    if crate::common::namespace::Machine::allowed() {
        check(|rng| backups::run(rng, true));
    }
}

#[test]
#[ignore = "system: needs root and rsync"]
#[cfg(target_os = "linux")]
fn system_a_user_recovers_each_confirmed_state_as_it_was() {
    if crate::common::namespace::Machine::allowed() {
        check(|rng| backups::run(rng, false));
    }
}

#[test]
#[ignore = "system: needs root and rsync"]
#[cfg(target_os = "linux")]
fn system_each_confirmed_state_outlasts_what_happens_to_ext4_disks() {
    check(|rng| backups::run_on_disks(rng, crate::folders::mounts::Disk::external));
}

#[test]
#[ignore = "system: needs root and rsync"]
#[cfg(target_os = "linux")]
fn system_each_confirmed_state_outlasts_what_happens_to_exfat_disks() {
    check(|rng| backups::run_on_disks(rng, crate::folders::mounts::Disk::stick));
}

fn check(law: fn(SeededRng)) {
    let seeds = std::env::var("KITH_LAW_SEEDS").unwrap_or_else(|_| "1-3".into());
    let (first, last) = seeds.split_once('-').unwrap_or((&seeds, &seeds));
    let seeds = first.parse::<u64>().expect("a seed")..=last.parse().expect("a seed");
    assert!(!seeds.is_empty());
    let waiting = Mutex::new(seeds);
    let next = || waiting.lock().expect("no panic while locked").next();
    let fails = |seed: &u64| catch_unwind(|| law(SeededRng::new(*seed))).is_err();
    let work = || Vec::from_iter(std::iter::from_fn(next).filter(fails));
    let failed: Vec<u64> = thread::scope(|scope| {
        let workers = Vec::from_iter((0..SEEDS_AT_ONCE).map(|_| scope.spawn(work)));
        workers.into_iter().flat_map(|worker| worker.join().expect("it catches panics")).collect()
    });
    assert!(failed.is_empty(), "{} seeds have failed: {failed:?}", failed.len());
}

fn machines<const N: usize>(labels: [&str; N]) -> [Machine; N] {
    let mut machines = stopped(labels);
    for machine in &mut machines {
        if let Ok(program) = std::env::var("KITH_LAW_DAEMON") {
            let run = format!("exec {} \"$@\"", kith_text::in_shell(&program)).leak();
            machine.within = vec!["sh", "-c", run];
        }
        machine.start();
    }
    machines
}
