//! Random histories of a backup, under the law of `replica::keeping`.

use kith_core::folders::entry::Kind;
use kith_core::folders::event::Command;
use kith_core::folders::replica::status::{ReplicaCommand, ReplicaTrouble};

use super::replicas::apart;
use super::synced;
use crate::for_seeds;
use crate::replica::CODE;
use crate::replica::keeping::Keeping;
use crate::world::{SECOND, Setup, World, id_of, replica_id};

const KEEP_S: u32 = 200;
const YEAR_MS: i64 = 365 * 86_400_000;

struct Backup {
    world: World,
    /// The members that are not lost.
    members: Vec<usize>,
    /// The file with the lasting damage.
    damaged: Option<String>,
}

impl Backup {
    fn new(seed: u64) -> Backup {
        let count = 1 + (seed % 2) as usize;
        let mut world = synced(seed, Setup { keep_s: Some(KEEP_S), ..apart(count) });
        let mut keeping = Keeping::default();
        keeping.keep_s = KEEP_S;
        keeping.saves.extend(
            world.files(0).into_iter().map(|(path, kind)| (path, vec![Kind::Deleted, kind])),
        );
        world.replicas[0].keeping = Some(keeping);
        world.replicas[0].is_tampered = true;
        world.replicas[0].check_keeping();
        Backup { world, members: (0..count).collect(), damaged: None }
    }

    fn keeping(&mut self) -> &mut Keeping {
        self.world.replicas[0].keeping.as_mut().unwrap()
    }

    /// Each path has one author, so its saves have an order.
    fn save(&mut self, i: usize) {
        let path = format!("of{i}-{}", self.world.rng.below(3));
        let kind = if self.world.rng.below(4) == 0 {
            self.world.delete(i, &path);
            Kind::Deleted
        } else {
            self.world.write(i, &path)
        };
        self.keeping().saves.entry(path).or_insert(vec![Kind::Deleted]).push(kind);
    }

    fn fail_disk(&mut self) {
        let World { replicas, rng, .. } = &mut self.world;
        let disk = replicas[0].disk.clone();
        let (mut disk, keeping) = (disk.lock(), replicas[0].keeping.as_mut().unwrap());
        let Some(name) = disk.files.keys().nth(rng.index(disk.files.len())).cloned() else {
            return;
        };
        let at = rng.index(disk.files[&name].bytes.len());
        let has_damage = self
            .damaged
            .as_ref()
            .is_some_and(|file| disk.files.contains_key(file) || keeping.away.contains_key(file));
        match rng.below(5) {
            0 if !has_damage => {
                disk.files.get_mut(&name).unwrap().bytes[at] ^= 4;
                self.damaged = Some(name);
            }
            1 if !has_damage => {
                let start = at as u64 / 4096 * 4096;
                keeping.bad_sector = Some((name.clone(), start..start + 4096));
                disk.unreadable.extend(keeping.bad_sector.clone());
                self.damaged = Some(name);
            }
            2 | 3 if name.contains('.') => {
                let pack = format!("{}.pack", name.split('.').next().unwrap());
                for file in [name, pack] {
                    keeping.away.extend(disk.files.remove_entry(&file));
                }
            }
            _ => disk.unreadable.push((name, 0..u64::MAX)),
        }
    }

    fn end_passing_faults(&mut self) {
        let disk = self.world.replicas[0].disk.clone();
        let (mut disk, keeping) = (disk.lock(), self.keeping());
        disk.files.append(&mut keeping.away);
        disk.unreadable.retain(|fault| Some(fault) == keeping.bad_sector.as_ref());
    }

    /// The successor has neither the files nor, unless another member grants it, the key.
    fn replace(&mut self, i: usize) {
        self.world.crash(i, 0);
        self.members.retain(|member| *member != i);
        self.members.push(self.world.machines.len());
        self.world.add_machine(i);
        self.world.change_list(|roster| _ = roster.removed.insert(id_of(i)));
    }

    /// The paths that a member's notices say a decision would give up.
    fn at_stake(&mut self, i: usize) -> Vec<String> {
        let status = self.world.replica_status(i, 0).and_then(|status| status.replica);
        let troubles = status.into_iter().flat_map(|status| status.troubles);
        let paths = troubles.flat_map(|trouble| match trouble {
            ReplicaTrouble::Lost(_, paths) | ReplicaTrouble::Unvouched(_, paths) => paths,
            _ => Vec::new(),
        });
        paths.collect()
    }

    fn command(&mut self, i: usize) {
        let on_replica = |command| Command::Replica(replica_id(0), command);
        let commands = [
            (on_replica(ReplicaCommand::Rekey), false),
            (on_replica(ReplicaCommand::Verify { all: false }), false),
            (on_replica(ReplicaCommand::Verify { all: true }), false),
            (on_replica(ReplicaCommand::Vouch { accept: true }), false),
            (on_replica(ReplicaCommand::Unlock(*CODE)), false),
            (Command::Versions("".into()), false),
            (Command::Rescan { verify: false }, false),
            (Command::Dismiss, true),
        ];
        let (command, gives_up) = commands[self.world.rng.index(commands.len())].clone();
        // What a person gives up must still stay in the history.
        for path in self.at_stake(i).iter().filter(|_| gives_up) {
            self.keeping().given_up.insert(path.clone());
        }
        self.world.command(i, command);
    }

    /// A person gives up what is damaged or unvouched. That may change any path, but no history.
    fn give_up(&mut self, i: usize) {
        let commands = [ReplicaCommand::GiveUp, ReplicaCommand::Vouch { accept: false }];
        let command = commands[self.world.rng.index(2)];
        let job = self.world.command(i, Command::Replica(replica_id(0), command));
        self.keeping().is_giving_up = true;
        self.world.run_for(60 * SECOND);
        assert!(self.world.answers.contains_key(&job), "{command:?} has no answer");
        self.keeping().is_giving_up = false;
    }

    fn step(&mut self) {
        let i = self.members[self.world.rng.index(self.members.len())];
        let world = &mut self.world;
        match world.rng.below(24) {
            0..=5 => self.save(i),
            6..=9 => self.fail_disk(),
            10 | 11 => self.end_passing_faults(),
            12..=15 => self.command(i),
            16 => [true, false].into_iter().for_each(|down| world.set_replica_down(0, down)),
            17 => {
                world.restart(i);
                world.replicas[0].copies.retain(|of, _| *of != i || world.rng.below(2) == 0);
            }
            18 => world.exclude(i, "d"),
            19 => world.replicas[0].skew_ms = [0, 0, YEAR_MS, -YEAR_MS][world.rng.index(4)],
            20 => world.replicas[0].host.state.keep_s = [1, KEEP_S][world.rng.index(2)],
            21 if world.machines.len() < 4 => self.replace(i),
            22 if world.rng.below(3) == 0 => self.give_up(i),
            _ => world.run_for(400 * SECOND),
        }
        // After a short pause, the next step meets running jobs.
        let pause = [SECOND / 50, SECOND, 20 * SECOND][self.world.rng.index(3)];
        self.world.run_for(pause);
    }
}

#[test]
fn whatever_was_recoverable_stays_recoverable_until_keep_ends_it() {
    for_seeds(30, |seed| {
        let mut backup = Backup::new(seed);
        for step in 0..40 {
            backup.step();
            if step % 4 == 3 {
                let now_ms = backup.world.unix_ms(0);
                backup.world.replicas[0].check_recoveries(now_ms);
            }
        }
    });
}
