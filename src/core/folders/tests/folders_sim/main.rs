//! Folders on several machines in virtual time. The seeded network loses messages and breaks links. Machines crash and
//! are rolled back, disks fail and are unmounted, clocks jump, and people change files and ignore rules meanwhile.
//!
//! `world` drives the cores, `store` models the disk, `people` and `accidents` act, and `laws` judges by the `ledger`.
//! In the `mixtures`, the `oracle` also compares what each machine says with the disks.
//!
//! A test has 100 seeds, or fewer with replicas; `kith_base::testing::seeds` says which of them
//! run. `KITH_SIM_TRACE=1` prints every event.

mod accidents;
mod explanations;
mod laws;
mod ledger;
mod mixtures;
mod oracle;
mod people;
mod replica;
mod replica_storms;
mod scenarios;
mod selection;
mod store;
mod storm;
mod tree;
mod world;

use kith_base::testing::seeds;
use storm::Storm;
use world::Setup;

/// Runs each seed on its own thread, and tells which ones failed.
fn for_each_seed(test: impl Fn(u64) + Send + Copy + 'static) {
    for_seeds(100, test);
}

/// The same with another default number of seeds.
fn for_seeds(default: u64, test: impl Fn(u64) + Send + Copy + 'static) {
    let fails = |seed: &u64| {
        let seed = *seed;
        let run = std::thread::Builder::new().name(format!("seed {seed}"));
        let run = run.spawn(move || test(seed)).expect("a thread");
        run.join().is_err()
    };
    let failed: Vec<u64> = seeds::chosen(default, 1).into_iter().filter(fails).take(10).collect();
    assert!(
        failed.is_empty(),
        "seeds {failed:?} failed; replay one with\n\
         KITH_SIM_SEED={} cargo test-optimised --test folders_sim {} -- --include-ignored",
        failed[0],
        std::thread::current().name().unwrap_or_default()
    );
}

/// Two to four members.
fn some_members(seed: u64) -> Setup {
    Setup { members: 2 + (seed % 3) as usize, ..Setup::default() }
}

#[test]
fn two_members_that_are_always_linked_have_the_same_folder() {
    let storm = Storm { changes: 40, ..Storm::default() };
    for_each_seed(move |seed| storm.run(seed, Setup { members: 2, ..Setup::default() }));
}

#[test]
#[ignore = "full: slow"]
fn after_any_faults_all_folders_are_equal_and_nothing_that_was_saved_is_gone() {
    let storm = Storm { changes: 60, faults: 20, ..Storm::default() };
    for_each_seed(move |seed| storm.run(seed, Setup { submounts: true, ..some_members(seed) }));
}

#[test]
#[ignore = "full: slow"]
fn a_copy_that_only_receives_changes_nobody_else() {
    let storm = Storm { changes: 40, faults: 10, disasters: 2, commands: 3, ..Storm::default() };
    for_each_seed(move |seed| storm.run(seed, Setup { receive_only: true, ..some_members(seed) }));
}

#[test]
#[ignore = "full: slow"]
fn who_can_only_read_has_the_same_and_changes_nothing() {
    let storm = Storm { changes: 40, faults: 10, disasters: 2, commands: 3, ..Storm::default() };
    let run = move |seed| storm.run(seed, Setup { reads_only: true, ..some_members(seed) });
    // In this one, a file that only the reader has is deleted there, and then reverted.
    run(201);
    // In this one, the two sides of a conflict cross on the link.
    run(507);
    for_each_seed(run);
}

#[test]
#[ignore = "full: slow"]
fn members_that_are_not_linked_find_each_other() {
    let storm = Storm { changes: 20, faults: 6, ..Storm::default() };
    for_each_seed(move |seed| {
        storm.run(
            seed,
            Setup { members: 3 + (seed % 3) as usize, in_a_row: true, ..Setup::default() },
        )
    });
}

#[test]
#[ignore = "full: slow"]
fn members_behind_a_small_relay_converge_after_any_faults() {
    let storm = Storm { changes: 40, faults: 12, ..Storm::default() };
    for_each_seed(move |seed| {
        let relay = Some(2 + (seed % 4) as usize);
        let members = 3 + (seed % 3) as usize;
        storm.run(seed, Setup { members, relay, reads_only: seed & 4 == 0, ..Setup::default() });
    });
}

#[test]
#[ignore = "full: slow"]
fn the_laws_hold_on_links_that_are_opened_on_demand() {
    let storm = Storm {
        changes: 60,
        mass_changes: 3,
        filter_changes: 4,
        faults: 12,
        disasters: 3,
        commands: 8,
        selections: 0,
    };
    for_each_seed(move |seed| {
        storm.run(seed, Setup { relay: Some(16), ..some_members(seed) });
    });
}

#[test]
#[ignore = "full: slow"]
fn rollbacks_and_restored_backups_destroy_nothing_on_other_machines() {
    let storm = Storm { changes: 60, disasters: 5, commands: 4, ..Storm::default() };
    for_each_seed(move |seed| storm.run(seed, some_members(seed)));
}

#[test]
#[ignore = "full: slow"]
fn ignored_files_stay_private_and_are_never_deleted_elsewhere() {
    let storm = Storm { changes: 60, filter_changes: 10, faults: 4, ..Storm::default() };
    for_each_seed(move |seed| storm.run(seed, some_members(seed)));
}

#[test]
#[ignore = "full: slow"]
fn a_member_that_offers_an_overtaken_deletion_is_told_of_the_edit() {
    let storm = Storm { changes: 60, filter_changes: 10, faults: 4, ..Storm::default() };
    storm.run(500, some_members(500));
}

#[test]
#[ignore = "full: slow"]
fn the_laws_hold_when_the_disk_reports_several_changes_at_once() {
    let storm = Storm { changes: 60, mass_changes: 3, faults: 12, commands: 4, ..Storm::default() };
    for_each_seed(move |seed| {
        storm.run(seed, Setup { batches_results: true, ..some_members(seed) });
    });
}

#[test]
#[ignore = "full: slow"]
fn the_laws_hold_when_everything_happens_at_once() {
    let storm = Storm {
        changes: 60,
        mass_changes: 3,
        filter_changes: 4,
        faults: 12,
        disasters: 3,
        commands: 8,
        selections: 0,
    };
    for_each_seed(move |seed| {
        let setup = Setup {
            submounts: seed & 1 == 0,
            confirm_deletes: seed & 2 == 0,
            ..some_members(seed)
        };
        storm.run(seed, setup);
    });
}
