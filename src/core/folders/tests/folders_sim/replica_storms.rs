//! Storms with encrypted replicas.

use crate::storm::Storm;
use crate::world::Setup;
use crate::{for_seeds, some_members};

/// The default number of seeds. These runs use real cryptography.
const SEEDS: u64 = 10;

const FAULTS: Storm = Storm {
    selections: 0,
    changes: 60,
    mass_changes: 0,
    filter_changes: 0,
    faults: 12,
    disasters: 0,
    commands: 0,
};
const EVERYTHING: Storm =
    Storm { mass_changes: 2, filter_changes: 4, disasters: 3, commands: 6, ..FAULTS };

/// Members that only ever meet one replica. In half of the runs, its history expires during the storm.
fn apart(seed: u64) -> Setup {
    Setup { replicas: 1, apart: true, keep_s: (seed & 1 == 0).then_some(20), ..some_members(seed) }
}

#[test]
#[ignore = "full: slow"]
fn members_that_never_meet_converge_after_any_faults() {
    for_seeds(SEEDS, |seed| FAULTS.run(seed, Setup { submounts: true, ..apart(seed) }));
}

#[test]
#[ignore = "full: slow"]
fn members_that_never_meet_keep_the_laws_when_everything_happens_at_once() {
    let run = |seed| EVERYTHING.run(seed, Setup { confirm_deletes: seed & 2 == 0, ..apart(seed) });
    // In this one, a checkpoint repeats a file beside the new files of a directory in its place.
    run(858);
    for_seeds(SEEDS, run);
}

#[test]
#[ignore = "full: slow"]
fn members_that_never_meet_take_nothing_from_one_that_only_receives() {
    let storm = Storm { changes: 40, disasters: 2, commands: 3, ..FAULTS };
    let run = move |seed| {
        storm.run(seed, Setup { receive_only: true, reads_only: seed & 2 == 0, ..apart(seed) })
    };
    // In this one, the reader asks while a record is written but cannot be synced.
    run(389);
    for_seeds(SEEDS, run);
}

#[test]
#[ignore = "full: slow"]
fn members_that_never_meet_converge_over_relayed_links() {
    let storm = Storm { changes: 40, disasters: 2, commands: 3, ..FAULTS };
    for_seeds(SEEDS, move |seed| storm.run(seed, Setup { relay: Some(16), ..apart(seed) }));
}

#[test]
#[ignore = "full: slow"]
fn the_laws_hold_with_two_replicas_and_links_between_the_members() {
    let run = |seed| {
        EVERYTHING.run(
            seed,
            Setup {
                replicas: 2,
                apart: false,
                relay: (seed & 6 == 0).then_some(16),
                ..apart(seed)
            },
        )
    };
    // In this one, a member excludes a file that another is about to get back by a revert.
    run(937);
    for_seeds(SEEDS / 2, run);
}

#[test]
#[ignore = "full: slow"]
fn the_laws_hold_with_disks_that_are_pulled_out_and_carried_between_the_members() {
    for_seeds(SEEDS, |seed| {
        let (replicas, are_apart) = if seed & 2 == 0 { (1, true) } else { (2, false) };
        EVERYTHING.run(seed, Setup { replicas, disks: true, apart: are_apart, ..apart(seed) })
    });
}

#[test]
#[ignore = "full: slow"]
fn members_that_never_meet_lose_nothing_while_the_replica_loses_data() {
    let run = |seed| FAULTS.run(seed, Setup { replica_damages: 4, ..apart(seed) });
    // In this one, a record is lost that no member has ever seen.
    run(681);
    for_seeds(SEEDS, run);
}
