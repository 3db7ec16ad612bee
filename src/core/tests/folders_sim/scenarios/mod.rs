//! One thing at a time, with an exact expectation. The seeds vary only the timing.

mod causality;
mod deletions;
mod on_demand;
mod privacy;
mod progress;
mod restore;
mod tombstones;

use std::collections::BTreeMap;

use kith_core::folders::FolderRow;
use kith_core::folders::entry::Kind;
use kith_core::folders::event::{Answer, Command};
use kith_core::folders::restore::Refusal;

use crate::accidents::Accident;
use crate::for_each_seed;
use crate::world::{SECOND, Setup, World};

/// Time in which any single change or accident has had all its effects.
const A_WHILE: u64 = 45 * SECOND;

type Files = BTreeMap<String, Kind>;

fn members(members: usize) -> Setup {
    Setup { members, ..Setup::default() }
}

/// Members that have synced a few files.
fn synced(seed: u64, setup: Setup) -> World {
    let mut world = World::new(seed, setup);
    world.all().for_each(|i| world.boot(i));
    world.wait();
    for path in ["a", "b.txt", "d/a", "d/e/a", "m/a", "m/b"] {
        world.write(0, path);
    }
    world.wait();
    world
}

/// Plays a scenario on members that have synced a few files.
fn play(setup: Setup, scenario: impl Fn(&mut World) + Send + Copy + 'static) {
    for_each_seed(move |seed| scenario(&mut synced(seed, setup)));
}

impl World {
    fn wait(&mut self) {
        self.run_for(A_WHILE);
    }

    fn row(&self, i: usize) -> FolderRow {
        self.status(i).expect("the folder is open")
    }

    fn files(&self, i: usize) -> Files {
        let files = self.machines[i].store.tree.files();
        files.map(|(path, kind)| (path.clone(), kind.clone())).collect()
    }

    fn ask(&mut self, i: usize, command: Command) -> Result<Answer, Refusal> {
        let job = self.command(i, command);
        self.wait();
        self.answers.remove(&job).expect("an answer")
    }

    /// An accident begins and ends.
    fn suffer(&mut self, i: usize, accident: Accident) {
        self.begin(i, accident);
        self.wait();
        self.end(i, accident);
        self.wait();
    }

    /// All members have exactly these files, and all laws hold.
    #[track_caller]
    fn check_all_have(&mut self, files: &Files) {
        for i in self.all() {
            assert_eq!(&self.files(i), files, "member {i}");
        }
        self.check_settled();
    }
}
