//! A random run: people change files while accidents happen, then everything must settle.

use kith_folders::FolderRow;
use kith_folders::event::{Answer, Command};
use kith_folders::filter::RULES_FILE;
use kith_folders::replica::protocol::ReplicaError;
use kith_folders::replica::status::ReplicaCommand;
use kith_folders::restore::FolderRefusal;

use crate::accidents::{Accident, Step};
use crate::world::{Next, SECOND, Setup, World, replica_id};

/// Time in which people change files and accidents begin.
pub const STORM: u64 = 120 * SECOND;
/// Time in which all accidents end.
pub const REPAIRS: u64 = 60 * SECOND;
/// Time in which members recover from any lost frame or failed request.
pub const CALM: u64 = 700 * SECOND;

/// How often each thing happens in a storm.
#[derive(Clone, Copy, Debug, Default)]
pub struct Storm {
    pub changes: usize,
    pub mass_changes: usize,
    pub filter_changes: usize,
    /// Includes, excludes and frees.
    pub selections: usize,
    /// Accidents that destroy nothing.
    pub faults: usize,
    /// Accidents that destroy files or the index.
    pub disasters: usize,
    /// Answers to holds, and uses of the history.
    pub commands: usize,
}

impl Storm {
    pub fn run(self, seed: u64, setup: Setup) {
        let mut world = World::new(seed, Setup { skewed: true, ..setup });
        world.stormy = true;
        world.machines[1].store.db.selection.on_demand = self.selections > 0 && seed & 8 != 0;
        // Folders may have files in them before a member joins.
        for _ in 0..self.changes / 8 {
            let i = world.rng.index(setup.members);
            world.change(i);
        }
        world.all().for_each(|i| world.boot(i));
        world.plan(self.changes, |_| Step::Change);
        world.plan(self.mass_changes, |_| Step::ChangeMany);
        world.plan(self.filter_changes, |_| Step::ChangeFilter);
        world.plan(self.selections, |_| Step::ChangeSelection);
        world.plan(self.faults, |world| world.accident_of(&Accident::PASSING));
        world.plan(self.disasters * 3, |_| Step::BackUp);
        world.plan(self.disasters, |world| world.accident_of(&Accident::DESTRUCTIVE));
        world.plan(self.commands * 2, |_| Step::AnswerHolds);
        world.plan(self.commands, |_| Step::UseHistory);
        for r in 0..setup.replicas {
            world.plan(setup.replica_damages, |_| Step::DamageReplica(r));
            world.plan(self.changes / 2, |_| Step::Visit);
            world.plan(self.faults / 4, |_| Step::FailReplica(r));
            for command in [ReplicaCommand::Rekey, ReplicaCommand::Verify { all: false }] {
                world.plan(self.commands / 3, |_| Step::CommandReplica(r, command));
            }
        }
        world.run_for(STORM + REPAIRS);
        for i in world.all().filter(|_| setup.replicas > 0) {
            world.set_offline(i, false);
        }
        world.stormy = false;
        if setup.replica_damages > 0 {
            world.verify_replica();
        }
        world.calm_down();
        if self.filter_changes + self.selections > 0 {
            for i in world.all() {
                world.delete(i, RULES_FILE);
                world.include_all(i);
            }
            world.calm_down();
        }
    }
}

impl World {
    pub fn plan(&mut self, count: usize, step: impl Fn(&mut World) -> Step) {
        for _ in 0..count {
            let step = step(self);
            let last = self.machines.len() - 1;
            // What only a receive-only copy still has cannot be published again, so its peers are spared disasters.
            let i = match step {
                Step::Begin(accident)
                    if self.machines[last].receive_only
                        && Accident::DESTRUCTIVE.contains(&accident) =>
                {
                    last
                }
                _ => self.rng.index(last + 1),
            };
            let at = self.now + self.rng.below(STORM);
            self.at(at, Next::Step(i, step));
        }
    }

    pub fn accident_of(&mut self, accidents: &[Accident]) -> Step {
        Step::Begin(accidents[self.rng.index(accidents.len())])
    }

    /// A person has the replica verified, and later dismisses the reports.
    fn verify_replica(&mut self) {
        self.run_for(REPAIRS);
        let verify = ReplicaCommand::Verify { all: false };
        let mut verified = self.await_replica(verify);
        // If a record was lost before even its writer knew that it was stored, nobody has a copy.
        let replica = &self.replicas[0];
        let mut numbers = replica.summary().base..replica.summary().head.next;
        if verified == Err(FolderRefusal::Replica(ReplicaError::Incomplete.to_string()))
            && numbers.any(|number| !replica.delivered.contains(&number))
        {
            verified =
                self.await_replica(ReplicaCommand::GiveUp).and_then(|_| self.await_replica(verify));
        }
        assert!(verified.is_ok(), "{verified:?}");
        self.all().for_each(|i| _ = self.command(i, Command::Dismiss));
    }

    fn await_replica(&mut self, command: ReplicaCommand) -> Result<Answer, FolderRefusal> {
        let job = self.command(0, Command::Replica(replica_id(0), command));
        self.run_for(CALM);
        self.answers[&job].clone()
    }

    /// People deal with what the status shows, and then all laws must hold.
    pub fn calm_down(&mut self) {
        for i in self.all() {
            self.meet_others(self.now, i);
            self.command(i, Command::Rescan { verify: false });
        }
        self.run_for(REPAIRS);
        for i in self.all() {
            let status = self.status(i).expect("the folder is open");
            if status.stopped.is_some() || !status.holds.is_empty() {
                self.answer_holds(i);
            }
        }
        self.run_for(CALM);
        // A revert cannot bring back what no member has. The status says so, and the person accepts the loss.
        for i in self.all() {
            let status = self.status(i).expect("the folder is open");
            let local_changes = self.index(i).expect("the folder is open").local_changes();
            let unrevertable =
                status.troubles.iter().any(|(path, _)| local_changes.contains(&**path));
            if !status.receive_only && (unrevertable || !status.holds.is_empty()) {
                self.command(i, Command::Confirm);
            }
        }
        self.run_for(REPAIRS);
        // A change that stays blocked is offered again now and then, and shows as a trouble only seconds later.
        let is_busy = |status: FolderRow| status.scanning || status.wanted > status.troubles.len();
        let statuses = || self.all().filter_map(|i| self.status(i));
        // If a link closes before a member has finished, it may be asked again only after a minute.
        let is_unconfirmed = statuses().all(|status| status.troubles.is_empty())
            && statuses().flat_map(|status| status.members).any(|member| member.backlog > Some(0));
        if statuses().any(is_busy) || is_unconfirmed {
            self.run_for(REPAIRS);
        }
        // Without a standing link, a change and then its confirmation each wait for a poll of the replica.
        if self.setup.replicas > 0 && self.setup.relay.is_some() {
            self.run_for(CALM);
        }
        self.check_differences_are_explained();
        self.check_settled();
    }
}
