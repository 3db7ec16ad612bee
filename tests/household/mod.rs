//! Months in a household, on real daemons with the settings of `kith up`: a NAS that is mostly on, and four machines that
//! are on a third of the time, at home or elsewhere behind NAT. The NAS is also an encrypted replica of a second folder.
//! With every third seed, no router opens a port, and the devices use global discovery.
//!
//! `life` decides what happens, `model` derives what each device must know by then, and `judge` asks the daemons.
//! docs/internals/testing.md lists the environment variables.

mod claims;
mod device;
mod health;
mod house;
mod judge;
mod life;
mod model;
mod network;
mod replica;

use std::env;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::thread;
use std::time::Instant;

use self::house::House;
use self::life::Life;
use self::network::Network;

/// The first devices join, and then each incident happens.
const STEPS: u64 = 18;

fn setting(name: &str) -> Option<String> {
    env::var(format!("KITH_HOUSEHOLD_{name}")).ok()
}

fn number(text: &str) -> u64 {
    text.parse().unwrap_or_else(|_| panic!("{text:?} is not a number"))
}

/// Runs one seed, and returns whether it has passed.
fn passes(seed: u64, steps: u64) -> bool {
    let network = if seed % 3 == 2 { Network::closed() } else { Network::new() };
    let Some(network) = network else { return true };
    let dir = tempfile::Builder::new().prefix("household-").tempdir().expect("a directory");
    let program = setting("PROGRAM").unwrap_or_else(|| env!("CARGO_BIN_EXE_kith").into());
    let program = std::path::absolute(program).expect("a path");
    let mut house = House::new(network, dir.path(), program, setting("CHECKS"));
    let begun = Instant::now();
    let first_day = house.clock.now();
    let Err(panic) = catch_unwind(AssertUnwindSafe(|| Life::run(&mut house, seed, steps))) else {
        let model = &house.model;
        eprintln!(
            "seed {seed} passed in {:.0?}: {} days, {} devices, {} file changes, {} of {} messages arrived",
            begun.elapsed(),
            (house.clock.now() - first_day).as_secs() / crate::common::clock::DAY.as_secs(),
            model.members.len(),
            model.changes.len(),
            model.messages.iter().filter(|message| message.has_arrived).count(),
            model.messages.len(),
        );
        if setting("KEEP").is_some() {
            house.save_evidence();
            eprintln!("logs and state: {}", dir.keep().display());
        }
        return true;
    };
    house.save_evidence();
    eprintln!(
        "{}\n\nseed {seed} failed: {}\nlogs and state: {}\n\
         replay: KITH_HOUSEHOLD_SEEDS={seed} KITH_HOUSEHOLD_STEPS={steps} cargo test-optimised --test integration household:: -- --ignored\n",
        house.story.join("\n"),
        panic.downcast_ref::<String>().map_or("see above", String::as_str),
        dir.keep().display(),
    );
    false
}

#[test]
#[ignore = "system: needs root, for network namespaces"]
fn system_for_months_members_connect_and_everything_arrives_once_a_path_exists() {
    let seeds = setting("SEEDS").unwrap_or_else(|| "1-2".into());
    let (first, last) = seeds.split_once('-').unwrap_or((&seeds, &seeds));
    let seeds = number(first)..=number(last);
    assert!(!seeds.is_empty(), "there are no seeds in {seeds:?}");
    let steps = setting("STEPS").map_or(STEPS, |steps| number(&steps));
    let jobs = setting("JOBS").map_or(3, |jobs| number(&jobs).max(1));
    let waiting = Mutex::new(seeds);
    let next = || waiting.lock().expect("no panic while locked").next();
    let work = || Vec::from_iter(std::iter::from_fn(next).filter(|seed| !passes(*seed, steps)));
    let failed: Vec<u64> = thread::scope(|scope| {
        let workers = Vec::from_iter((0..jobs).map(|_| scope.spawn(work)));
        workers.into_iter().flat_map(|worker| worker.join().expect("it was set up")).collect()
    });
    assert!(failed.is_empty(), "these seeds have failed: {failed:?}");
}
