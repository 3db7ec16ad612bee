//! The user's commands about a replica.

use std::time::Duration;

use super::paths::Comparison;
use super::verifying::{Audit, Depth};
use super::{Purpose, Replica};
use crate::folders::event::Answer;
use crate::folders::folder::{Folder, Turn};
use crate::folders::packed::PackedMap;
use crate::folders::replica::protocol::{Denial, ReplicaError};
use crate::folders::replica::record::Condition;
use crate::folders::replica::status::ReplicaCommand;
use crate::folders::restore::Refusal;
use crate::mesh::{NodeId, Time};

/// How long a command waits for a link.
const LINK_AWAITED: Duration = Duration::from_secs(10);
/// A command survives this many failed connections in a row, because a direct link may replace a relayed one.
const INTERRUPTIONS_MAX: u32 = 3;
/// Maximum number of commands for one replica.
const COMMANDS_MAX: usize = 8;

/// A command that is not answered yet.
#[derive(Debug)]
pub(super) struct Waiting {
    job: u64,
    command: ReplicaCommand,
    /// When it fails if there is no link.
    pub until: Time,
}

impl Replica {
    pub(super) fn refuse_commands(&mut self, why: &str, turn: &mut Turn) {
        self.audit.iter_mut().for_each(|audit| audit.command = None);
        for Waiting { job, .. } in self.commands.drain(..) {
            turn.answer(job, Err(Refusal::Replica(why.to_owned())));
        }
    }

    /// A job has failed.
    pub(super) fn fail_commands(&mut self, error: &ReplicaError, turn: &mut Turn) {
        let may_pass =
            matches!(error, ReplicaError::Connection(_) | ReplicaError::Denied(Denial::Busy));
        if !may_pass || self.reading.failures.max(self.writing.failures) >= INTERRUPTIONS_MAX {
            self.refuse_commands(&error.to_string(), turn);
        }
    }

    fn amend_all(&mut self, paths: fn(&Comparison) -> &PackedMap, condition: Condition) {
        for path in paths(&self.comparison).iter_from("").map(|item| item.path()) {
            if let Some(slot) = self.log.ledger.get(&path) {
                self.outgoing.amend(path.into(), slot, condition);
            }
        }
    }

    pub(super) fn is_asked_to_rekey(&self) -> bool {
        self.commands.iter().any(|waiting| waiting.command == ReplicaCommand::Rekey)
    }

    pub(super) fn rekeyed(&mut self, turn: &mut Turn) {
        for waiting in
            self.commands.extract_if(.., |waiting| waiting.command == ReplicaCommand::Rekey)
        {
            turn.answer(waiting.job, Ok(Answer::Done(1)));
        }
    }

    pub(super) fn answer(&mut self, job: u64, answer: Answer, turn: &mut Turn) {
        self.commands.retain(|waiting| waiting.job != job);
        turn.answer(job, Ok(answer));
    }
}

impl Folder {
    pub(in crate::folders::folder) fn command_replica(
        &mut self,
        job: u64,
        id: &NodeId,
        command: ReplicaCommand,
        turn: &mut Turn,
    ) {
        self.replicas.refresh(Some(id));
        match self.replicas.all.get_mut(id) {
            None => {
                turn.answer(job, Err(Refusal::Replica("it is not a replica of this folder".into())))
            }
            Some(replica) if replica.commands.len() >= COMMANDS_MAX => {
                turn.answer(job, Err(Refusal::TooMany))
            }
            Some(replica) => {
                replica.commands.push(Waiting { job, command, until: turn.now + LINK_AWAITED })
            }
        }
    }

    /// Begins the first command, or refuses all.
    pub(super) fn serve_commands(&mut self, replica: &mut Replica, turn: &mut Turn) {
        if replica.is_linked {
            replica.commands.iter_mut().for_each(|waiting| waiting.until = turn.now + LINK_AWAITED);
        }
        let Some(&Waiting { job, command, until }) = replica.commands.first() else { return };
        match command {
            _ if !self.writes_replicas() => {
                replica.refuse_commands("this device has read-only access to the folder", turn)
            }
            _ if replica.is_older => replica.refuse_commands("it runs an older version", turn),
            _ if until <= turn.now => replica.refuse_commands("it is offline", turn),
            _ if !self.is_ready(replica) || replica.is_reading() => {}
            ReplicaCommand::Rekey => {}
            _ if self.is_locked(replica) => replica.fail_commands(&ReplicaError::Locked, turn),
            ReplicaCommand::Verify { .. }
                if replica.audit.as_ref().is_some_and(|audit| audit.command.is_some()) => {}
            ReplicaCommand::Verify { all } => {
                replica.cancel(|purpose| *purpose == Purpose::Audit, turn);
                replica.audit =
                    Some(Audit::new(Some(job), if all { Depth::All } else { Depth::Sample }, 0));
            }
            ReplicaCommand::Vouch { .. } if replica.comparison.disputed.is_empty() => {
                replica.answer(job, Answer::Done(0), turn)
            }
            ReplicaCommand::Vouch { .. } if !replica.outgoing.ready.is_empty() => {}
            ReplicaCommand::Vouch { accept } => {
                let condition = if accept { Condition::Sound } else { Condition::Dropped };
                replica.amend_all(|comparison| &comparison.disputed, condition);
            }
        }
    }

    /// Ends the reports about removed replicas and failed storage, and gives up the lost files. Returns their number.
    pub(in crate::folders::folder) fn dismiss_incidents(&mut self) -> u64 {
        let mut count = self.removed_replicas().len() as u64;
        self.state.replicas.retain(|id, _| !self.access.is_removed(id));
        let writes = self.writes_replicas();
        for replica in self.replicas.all.values_mut() {
            count += u64::from(replica.memo.incident.take().is_some());
            if writes && !replica.comparison.lost.is_empty() && replica.comparison.is_done() {
                replica.amend_all(|comparison| &comparison.lost, Condition::Dropped);
                count += 1;
            }
        }
        count
    }
}
