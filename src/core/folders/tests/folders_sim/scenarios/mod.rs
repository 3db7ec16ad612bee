//! One thing at a time, with an exact expectation. The seeds vary only the timing.

mod access;
mod applications;
mod backlog;
mod backup;
mod causality;
mod copies;
mod dates;
mod deletions;
mod greetings;
mod low_power;
mod offers;
mod on_demand;
mod partial;
mod privacy;
mod programs;
mod progress;
mod removal;
mod replica_damage;
mod replica_times;
mod replicas;
mod restore;
mod safety;
mod tombstones;

use std::collections::BTreeMap;

use kith_folders::FolderRow;
use kith_folders::entry::Kind;
use kith_folders::event::{Answer, Command};
use kith_folders::restore::FolderRefusal;
use kith_folders::status::MemberStatus;
use kith_mesh::access::FolderRole;

use crate::accidents::Accident;
use crate::for_each_seed;
use crate::store::Db;
use crate::world::{KEY, Machine, SECOND, Setup, World, id_of};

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

    fn ask(&mut self, i: usize, command: Command) -> Result<Answer, FolderRefusal> {
        let job = self.command(i, command);
        self.wait();
        self.answers.remove(&job).expect("an answer")
    }

    /// Starts a machine that has no ticket.
    fn add_stranger(&mut self) -> usize {
        let mut machine = Machine::default();
        machine.left = true;
        self.machines.push(machine);
        let i = self.machines.len() - 1;
        self.machines[i].recorded = Some(Vec::new());
        self.boot(i);
        i
    }

    /// A running machine joins with a ticket that names `hint`.
    fn join(&mut self, i: usize, hint: Option<usize>) {
        self.machines[i].store.sync();
        self.machines[i].store.db = Db::joining(hint.map(id_of));
        self.machines[i].left = false;
        self.open(i);
    }

    /// What machine `i` shows about another member.
    fn listed(&self, i: usize, other: usize) -> Option<MemberStatus> {
        self.row(i).members.into_iter().find(|member| member.id == id_of(other))
    }

    fn set_role(&mut self, i: usize, role: FolderRole) {
        self.change_list(|roster| {
            roster.folders.insert((KEY.id().0, id_of(i)), role);
        });
    }

    fn restart(&mut self, i: usize) {
        self.crash(i, 0);
        self.boot(i);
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
