//! Random runs in which all kinds of holders meet all kinds of events, under the `oracle`.

use std::collections::BTreeSet;
use std::sync::Mutex;

use kith_base::testing::seeds;
use kith_folders::entry::{Content, Kind};
use kith_folders::event::{Answer, Command};
use kith_folders::replica::status::ReplicaCommand;
use kith_folders::restore::{RestoreOptions, Select};
use kith_mesh::access::DatedRemoval;

use self::Feature::*;
use crate::accidents::Accident;
use crate::for_seeds;
use crate::replica::CODE;
use crate::store::Db;
use crate::storm::{CALM, REPAIRS};
use crate::world::{SECOND, Setup, World, id_of, replica_id};

const SEEDS: u64 = 1_000;
/// Fewer seeds than this need not have every pair of features.
const SEEDS_FOR_PAIRS: usize = 100;
const ROUNDS: usize = 10;
const DIRECTORIES: [&str; 3] = ["d", "e", "f"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Feature {
    Whole,
    OnDemand,
    Exclusion,
    PrivateFiles,
    ReadOnly,
    ReceiveOnly,
    Replica,
    Interruption,
    Crash,
    Pause,
    Pacing,
    Include,
    Free,
    ExcludeAndFree,
    Restore,
    Removal,
    Replacement,
    MonthsAway,
}

/// Those that publish come first.
const MEMBERS: [Feature; 6] = [Whole, OnDemand, Exclusion, PrivateFiles, ReadOnly, ReceiveOnly];
const EVENTS: [Feature; 11] = [
    Interruption,
    Crash,
    Pause,
    Pacing,
    Include,
    Free,
    ExcludeAndFree,
    Restore,
    Removal,
    Replacement,
    MonthsAway,
];

struct Mixture {
    world: World,
    /// What has really happened, and was not only tried.
    occurred: BTreeSet<Feature>,
}

impl Mixture {
    fn new(seed: u64) -> Mixture {
        let replicas = usize::from(seed % 5 < 2);
        let setup = Setup {
            members: 2 + (seed % 3) as usize,
            replicas,
            relay: seed.is_multiple_of(4).then_some(16),
            apart: replicas > 0 && seed.is_multiple_of(7),
            skewed: true,
            slow_lines: true,
            ..Setup::default()
        };
        let mut world = World::new(seed, setup);
        world.knowledge = Some(Default::default());
        world.stormy = true;
        let mut occurred = BTreeSet::from_iter((replicas > 0).then_some(Replica));
        for i in world.all() {
            let kind = MEMBERS[world.rng.index(if i == 0 { 4 } else { MEMBERS.len() })];
            let machine = &mut world.machines[i];
            machine.store.db = Db::joining((i > 0).then(|| id_of(0)));
            machine.store.db.selection.on_demand = kind == OnDemand;
            machine.receive_only = matches!(kind, ReadOnly | ReceiveOnly);
            machine.reads_only = kind == ReadOnly;
            if kind == Exclusion {
                machine.store.db.selection.exclude("d");
            } else if kind == PrivateFiles {
                machine.store.db.selection.exclude("private");
                world.write(i, "private");
            }
            occurred.insert(kind);
        }
        (0..4).for_each(|n| _ = world.write(0, &format!("e/first{n}")));
        world.all().for_each(|i| world.boot(i));
        Mixture { world, occurred }
    }

    fn members(&self) -> Vec<usize> {
        self.world.all().filter(|i| !self.world.is_removed(*i)).collect()
    }

    fn any<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.world.rng.index(of.len())]
    }

    /// Lets some time pass, often less than a transfer takes.
    fn linger(&mut self) {
        let most = self.any(&[SECOND, 3 * SECOND, 20 * SECOND]);
        let time = self.world.rng.below(most);
        self.world.run_for(time);
    }

    /// Each path has one author, so that the disks show who is behind.
    fn work(&mut self, i: usize) {
        let directory = self.any(&DIRECTORIES);
        let world = &mut self.world;
        for _ in 0..=world.rng.below(3) {
            let prefix = format!("{directory}/of{i}-");
            let mut paths = world.machines[i].store.tree.nodes.keys();
            let old = paths.find(|path| path.starts_with(&prefix)).cloned();
            let is_synced = !world.machines[i].store.db.selection.excludes(directory);
            let new = format!("{prefix}{}", world.ledger.next());
            match (world.rng.below(6), old.filter(|_| is_synced)) {
                (0, Some(old)) => world.delete(i, &old),
                (1, Some(old)) => _ = world.write(i, &old),
                _ if world.machines[i].receive_only && world.rng.below(4) > 0 => {}
                _ => _ = world.write(i, &new),
            }
        }
    }

    fn bring_back(&mut self, i: usize) {
        self.world.set_offline(i, false);
        self.world.end(i, Accident::Pause);
        self.world.boot(i);
        self.world.meet_others(self.world.now, i);
    }

    /// Returns whether the event has had an effect.
    fn happen(&mut self, i: usize, event: Feature) -> bool {
        let directory = self.any(&DIRECTORIES);
        let others = Vec::from_iter(self.members().into_iter().filter(|other| *other != i));
        let world = &mut self.world;
        let publisher = others.iter().copied().find(|other| !world.machines[*other].receive_only);
        let is_running = world.status(i).is_some_and(|row| row.scanned);
        match event {
            Replacement => world.replace(i, publisher.unwrap_or(i)),
            Removal if publisher.is_some() && others.len() > 1 => world.remove(i),
            _ if !is_running => return false,
            Interruption => world.set_offline(i, true),
            Crash => world.begin(i, Accident::Crash),
            Pause => world.begin(i, Accident::Pause),
            Pacing if !world.machines[i].receive_only => {
                // The late notices of a storm would merge the saves.
                world.stormy = false;
                let waits = world.pace(i).is_some();
                world.stormy = true;
                return waits;
            }
            Include if !world.machines[i].store.db.selection.keeps_whole(directory) => {
                world.include(i, directory);
            }
            Free | ExcludeAndFree => {
                let before = world.ledger.freed;
                if event == Free {
                    world.free(i, directory)
                } else {
                    world.exclude_and_free(i, directory)
                };
                world.run_for(2 * SECOND);
                return world.ledger.freed > before;
            }
            Restore if !world.machines[i].receive_only => return self.restore(i),
            MonthsAway => {
                world.crash(i, 0);
                world.pass_days(100);
            }
            _ => return false,
        }
        true
    }

    fn restore(&mut self, i: usize) -> bool {
        let world = &mut self.world;
        let path = format!("restored{}", world.ledger.next());
        world.write(i, &path);
        world.run_for(4 * SECOND);
        world.delete(i, &path);
        world.run_for(4 * SECOND);
        let options = RestoreOptions { select: Select::Previous, to: None, dry_run: false };
        let job = world.command(i, Command::Restore(path.as_str().into(), options));
        world.run_for(2 * SECOND);
        matches!(world.answers.get(&job), Some(Ok(Answer::Restored(done))) if done.restored > 0)
    }

    /// All come back, and people take the steps that the status names.
    fn calm_down(&mut self) {
        let members = self.members();
        self.world.stormy = false;
        self.world.setup.apart = false;
        members.iter().for_each(|i| self.bring_back(*i));
        let world = &mut self.world;
        world.run_for(REPAIRS);
        // Through a relay, members whose inviter is gone would never hear of each other.
        members.iter().for_each(|a| members.iter().for_each(|b| world.link(*a, *b, true)));
        members.iter().for_each(|i| _ = world.command(*i, Command::Rescan { verify: false }));
        world.run_for(CALM);
        // A file that is taken from a read-only copy can raise a question about its deletion.
        for i in members.repeat(2) {
            let row = world.status(i).expect("the folder is open");
            if row.members.iter().flat_map(|one| &one.replica).any(|one| !one.troubles.is_empty()) {
                for step in [ReplicaCommand::Unlock(*CODE), ReplicaCommand::Vouch { accept: true }]
                {
                    world.command(i, Command::Replica(replica_id(0), step));
                    world.run_for(REPAIRS);
                }
            }
            world.take_from_read_only_copies(i);
        }
        world.run_for(CALM);
        // A periodic scan or comparison may be under way at this very moment.
        if world.all().any(|i| world.status(i).is_some_and(|row| row.scanning)) {
            world.run_for(SECOND);
        }
        world.check_all_is_claimed();
        world.check_differences_are_explained();
    }
}

impl World {
    /// Saves a large file until a version waits, and returns that.
    pub fn pace(&mut self, i: usize) -> Option<Kind> {
        (0..9).find_map(|_| {
            let mut hash = [0; 32];
            hash[..8].copy_from_slice(&self.ledger.next().to_be_bytes());
            let kind = Kind::File { content: Content { bytes: 1 << 20, hash }, executable: false };
            self.save_file(i, &format!("database{i}"), kind.clone());
            self.run_for(SECOND);
            self.status(i).is_some_and(|row| !row.busy.is_empty()).then_some(kind)
        })
    }

    /// The clocks advance in steps, between which the running machines talk.
    pub fn pass_days(&mut self, days: u64) {
        for _ in 0..4 {
            self.skipped_ms += days * 86_400_000 / 4;
            self.spread_graph();
            self.run_for(10 * SECOND);
        }
    }

    pub fn remove(&mut self, i: usize) {
        self.crash(i, 0);
        let removal = DatedRemoval { at_ms: self.true_ms(), names: vec![format!("m{i}")] };
        self.change_list(|roster| {
            roster.removed.insert(id_of(i));
            roster.dated_removals.insert(id_of(i), removal);
        });
    }

    pub fn replace(&mut self, i: usize, inviter: usize) {
        self.remove(i);
        let new = id_of(self.machines.len());
        self.add_machine(inviter);
        self.change_list(|roster| {
            let earlier = roster.successors.values_mut().filter(|id| **id == id_of(i));
            earlier.for_each(|id| *id = new);
            roster.successors.insert(id_of(i), new);
        });
    }

    pub fn take_from_read_only_copies(&mut self, i: usize) {
        if self.status(i).is_some_and(|row| row.orphans().next().is_some()) {
            self.command(i, Command::TakeOrphans);
            self.run_for(REPAIRS);
        }
    }
}

/// Returns the features that have met.
fn run(seed: u64) -> BTreeSet<Feature> {
    let mut mixture = Mixture::new(seed);
    for _ in 0..ROUNDS {
        let members = mixture.members();
        let [author, other, returning] = [(); 3].map(|()| mixture.any(&members));
        mixture.bring_back(returning);
        mixture.work(author);
        mixture.linger();
        let event = mixture.any(&EVENTS);
        let i = mixture.any(&[author, other]);
        mixture.world.log(format_args!("event at {i}: {event:?}"));
        if mixture.happen(i, event) {
            mixture.occurred.insert(event);
        }
        mixture.linger();
    }
    mixture.calm_down();
    mixture.occurred
}

/// In turn: a record and a statement that arrive late, an excluded file that is deleted, a save
/// that changes while it is hashed, and a wait during a free.
#[test]
#[ignore = "full: slow"]
fn claims_are_true_in_rare_orders_of_events() {
    [225, 946, 376, 440, 730].into_iter().for_each(|seed| _ = run(seed));
}

#[test]
#[ignore = "full: slow"]
fn every_claim_is_true_wherever_features_meet() {
    static RUNS: Mutex<Vec<BTreeSet<Feature>>> = Mutex::new(Vec::new());
    // In this one, only a read-only copy selects an empty directory that nobody vouches for.
    run(116);
    for_seeds(SEEDS, |seed| {
        let features = run(seed);
        RUNS.lock().unwrap().push(features);
    });
    if seeds::chosen(SEEDS, 1).len() >= SEEDS_FOR_PAIRS {
        let runs = RUNS.lock().unwrap();
        let all = [&MEMBERS[..], &[Replica], &EVENTS].concat();
        for (a, b) in all.iter().flat_map(|a| all.iter().map(move |b| (a, b))) {
            assert!(
                runs.iter().any(|run| run.contains(a) && run.contains(b)),
                "no {a:?} with {b:?}"
            );
        }
    }
}
