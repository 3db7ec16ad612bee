//! Links machines with replicas, and runs their jobs as the daemon does.

use std::sync::Arc;

use kith_folders::event::{Effect, Event};
use kith_folders::frame::FolderFrame;
use kith_folders::replica::disk::Disk;
use kith_folders::replica::host::HostState;
use kith_folders::replica::job::{self, ReplicaJob};
use kith_folders::replica::keys::public_keys;
use kith_folders::replica::protocol::{Denial, Right};
use kith_mesh::NodeId;
use kith_mesh::access::{Access, FolderRole, Roster};

use super::{BEGIN_MS, DEVICES, KEY, Next, Operation, SECOND, Task, World, id_of, replica_id};
use crate::replica::{CODE, Replica};
use crate::store::Store;

impl World {
    /// Starts a replica, and puts it on the member list of all machines.
    pub fn add_replica(&mut self) {
        let id = replica_id(self.replicas.len());
        let state = HostState::default();
        self.replicas.push(Replica::new(HostState {
            keep_s: self.setup.keep_s.unwrap_or(state.keep_s),
            ..state
        }));
        let is_listed = !self.setup.disks;
        self.change_list(|roster| {
            if is_listed {
                let keys = public_keys(&KEY, CODE.key().public());
                roster.folders.insert((KEY.id().0, id), FolderRole::Excluded);
                roster.replicas.insert((KEY.id().0, id), Some(keys));
            }
        });
        self.spread_graph();
    }

    /// Tells a machine which disks are attached to it.
    pub(super) fn tell_disks(&mut self, i: usize) {
        if !self.setup.disks {
            return;
        }
        let keys = public_keys(&KEY, CODE.key().public());
        let disks = self.replicas.iter().enumerate().map(|(r, replica)| {
            let disk = Disk {
                path: "disk".into(),
                name: format!("disk {r}"),
                keys,
                made_by: id_of(0),
                attachment: replica.links.get(&i).copied(),
                is_beside: false,
                hint: None,
                is_busy: false,
            };
            (replica_id(r), disk)
        });
        self.tell(i, Event::Disks { folder: KEY.id(), disks: disks.collect() });
    }

    /// A replica loses its links, and some of what it has not synced.
    fn cut_power(&mut self, r: usize) {
        self.all().for_each(|i| self.link_replica(i, r, false));
        let replica = &mut self.replicas[r];
        replica.disk.crash(|unsynced| self.rng.index(2) * self.rng.index(unsynced + 1));
        replica.reopen();
    }

    /// Changes the member list on all machines. Creates it if there is none.
    pub fn change_list(&mut self, change: impl FnOnce(&mut Roster)) {
        let mut roster = self.machines[0].access.roster.as_deref().cloned().unwrap_or_default();
        change(&mut roster);
        let devices = self.all().map(id_of).chain((0..self.replicas.len()).map(replica_id));
        let members = devices.filter(|id| !roster.removed.contains(id));
        roster.members = members.map(|id| (id, id.short())).collect();
        let roster = Some(Arc::new(roster));
        for i in self.all() {
            self.set_access(i, Access { roster: roster.clone(), ..Access::default() });
        }
    }

    pub fn set_access(&mut self, i: usize, access: Access) {
        self.machines[i].access = Arc::new(access);
        self.tell(i, Event::Access(self.machines[i].access.clone()));
    }

    /// What a clock that is right shows.
    pub fn true_ms(&self) -> u64 {
        BEGIN_MS + self.skipped_ms + self.now / 1_000
    }

    pub fn replica_number(&self, id: &NodeId) -> Option<usize> {
        (0..self.replicas.len()).find(|r| replica_id(*r) == *id)
    }

    pub fn link_replica(&mut self, i: usize, r: usize, up: bool) {
        let running = self.is_reachable(i) && !self.replicas[r].is_down;
        let replica = &mut self.replicas[r];
        if up == replica.links.contains_key(&i) || up && !running {
            return;
        }
        let peer = replica_id(r);
        if !up {
            replica.links.remove(&i);
            replica.users.remove(&i);
            return match self.setup.disks {
                true => self.tell_disks(i),
                false => self.tell(i, Event::LinkDown { peer }),
            };
        }
        if self.setup.disks && self.stormy {
            self.cut_power(r);
        }
        self.steps += 1;
        self.replicas[r].links.insert(i, self.steps);
        if self.setup.disks {
            return self.tell_disks(i);
        }
        let relayed = self.setup.relay.is_some();
        self.tell(i, Event::LinkUp { peer, relayed });
    }

    pub(super) fn unlink_replicas(&mut self, i: usize) {
        (0..self.replicas.len()).for_each(|r| self.link_replica(i, r, false));
    }

    /// A replica loses power, or starts again.
    pub fn set_replica_down(&mut self, r: usize, is_down: bool) {
        self.cut_power(r);
        self.replicas[r].is_down = is_down;
        self.spread_graph();
        self.all().for_each(|i| self.meet_replicas(self.now + SECOND, i));
    }

    pub(super) fn meet_replicas(&mut self, at: u64, i: usize) {
        if self.setup.relay.is_none() {
            (0..self.replicas.len()).for_each(|r| self.at(at, Next::ReplicaLink(i, r, true)));
        }
    }

    /// Performs an effect if it concerns a replica, and returns it otherwise.
    pub(super) fn perform_for_replica(&mut self, i: usize, effect: Effect) -> Option<Effect> {
        match effect {
            Effect::ReplicaJob(job) => {
                // A machine that the list has made a replica stores nothing, and never answers.
                let r = self.replica_number(&job.replica)?;
                let epoch = *self.replicas[r].links.get(&i).expect("a job needs a link");
                self.machines[i].replica_jobs.insert(job.number);
                let mut at = self.now;
                if matches!(job.task, job::Task::Append(_)) {
                    self.enqueue(i, Task::Sync);
                    at = self.machines[i].busy_until;
                }
                at += self.replica_delay();
                self.task(at, i, Task::Converse(r, epoch, job));
            }
            Effect::CancelReplicaJob(number) => {
                self.machines[i].replica_jobs.remove(&number);
                self.note_cancelled(i, number);
            }
            Effect::NeedLink { peer }
            | Effect::CloseLink { peer }
            | Effect::Send { peer, frame: FolderFrame::Release } => {
                let Some(r) = self.replica_number(&peer) else { return Some(effect) };
                assert!(!self.setup.disks, "member {i} takes a disk for a device: {effect:?}");
                let at = self.now + SECOND / 10 + self.rng.below(SECOND / 5);
                self.at(at, Next::ReplicaLink(i, r, matches!(effect, Effect::NeedLink { .. })));
            }
            effect => return Some(effect),
        }
        None
    }

    fn replica_delay(&mut self) -> u64 {
        let most = if self.mishap(if self.setup.slow_lines { 3 } else { 10 }) {
            2 * SECOND
        } else {
            30_000
        };
        100 + self.rng.below(most)
    }

    pub(super) fn converse(&mut self, i: usize, r: usize, epoch: u64, job: &ReplicaJob) {
        // A cancellation may come too late.
        let is_cancelled = !self.machines[i].replica_jobs.contains(&job.number);
        if is_cancelled && self.rng.below(2) == 0 {
            return;
        }
        let messages = match self.replicas[r].links.get(&i) {
            link if link != Some(&epoch) => 0,
            _ if self.stormy && self.rng.below(20) == 0 => self.rng.index(7),
            _ => usize::MAX,
        };
        let right = job.greeting(&id_of(i)).right(&self.machines[0].access, &job.replica, id_of(i));
        let own = Right::Write { writers: job.listed.writers, device: id_of(i) };
        let right = if self.setup.disks { Ok(own) } else { right.map(|(_, right)| right) };
        let right = if self.mishap(50) { Err(Denial::Busy) } else { right };
        let seed = std::array::from_fn(|_| self.rng.below(256) as u8);
        let unreadable = self.fails(i, Operation::Read).then(Store::default);
        let unix_ms = self.true_ms().saturating_add_signed(self.replicas[r].skew_ms);
        let replica = &mut self.replicas[r];
        let before = replica.summary();
        replica.users.extend((right.is_ok() && messages > 0).then_some(i));
        replica.host.state.age_s = (self.now / SECOND) as u32;
        replica.tidy(unix_ms);
        let copy = replica.copy_on(i);
        let mut session = replica.session(right, unix_ms);
        session.messages_left = messages;
        let files = unreadable.as_ref().unwrap_or(&self.machines[i].store);
        let result = job.run(&mut session, files, Some(&copy), &DEVICES[i].1, seed);
        replica.tidy(unix_ms);
        let after = replica.summary();
        if (before.head, before.damaged_ms) != (after.head, after.damaged_ms) {
            match self.setup.disks {
                true => self.carry_disk(i, r),
                false => self.announce_replica(r),
            }
        }
        if !is_cancelled {
            self.note_job(i, r, job.number);
        }
        let ended = Event::ReplicaJobEnded {
            folder: KEY.id(),
            replica: job.replica,
            number: job.number,
            result,
        };
        let at = self.now + self.replica_delay();
        self.machines[i].replica_jobs.remove(&job.number);
        self.task(at, i, Task::Tell(ended));
    }

    /// A disk cannot tell of its changes, so the other machines that use it get it again.
    fn carry_disk(&mut self, from: usize, r: usize) {
        for i in Vec::from_iter(self.replicas[r].links.keys().copied().filter(|i| *i != from)) {
            self.at(self.now + SECOND, Next::ReplicaLink(i, r, false));
            self.at(self.now + 2 * SECOND, Next::ReplicaLink(i, r, true));
        }
    }

    /// A replica tells its users that it has changed. A full lane drops the frame.
    pub fn announce_replica(&mut self, r: usize) {
        for i in self.replicas[r].users.clone() {
            let frame = FolderFrame::ReplicaChanged { folder: KEY.id() };
            let at = self.now + self.replica_delay();
            if !self.mishap(50) {
                self.task(at, i, Task::Tell(Event::FromPeer { peer: replica_id(r), frame }));
            }
        }
    }
}
