//! The user's commands about a replica.

use std::time::Duration;

use super::paths::Comparison;
use super::verifying::{Audit, Depth};
use super::{Purpose, Replica};
use crate::folders::event::Answer;
use crate::folders::folder::{Folder, Turn};
use crate::folders::packed::PackedMap;
use crate::folders::replica::code::RecoveryCode;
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
const MORE_LOST: &str = "further files are lost; repeat this command to see them and give them up";

/// A command that is not answered yet.
#[derive(Debug)]
pub(super) struct Waiting {
    job: u64,
    command: ReplicaCommand,
    /// When it fails if there is no link.
    pub until: Time,
    has_begun: bool,
}

impl Waiting {
    fn rekeys(&self) -> bool {
        matches!(self.command, ReplicaCommand::Rekey | ReplicaCommand::Unlock(_))
    }
}

/// Whether a command may make old versions current. Their keys are only in the history.
fn revives(command: ReplicaCommand) -> bool {
    matches!(command, ReplicaCommand::Unlock(_) | ReplicaCommand::Vouch { accept: false })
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
        self.commands.iter().any(Waiting::rekeys)
    }

    pub(super) fn needs_old_keys(&self) -> bool {
        self.commands.iter().any(|waiting| revives(waiting.command))
    }

    /// The recovery code that a command has brought.
    pub(super) fn code(&self) -> Option<RecoveryCode> {
        self.commands.iter().find_map(|waiting| match waiting.command {
            ReplicaCommand::Unlock(code) => Some(code),
            _ => None,
        })
    }

    pub(super) fn rekeyed(&mut self, turn: &mut Turn) {
        for waiting in self.commands.extract_if(.., |waiting| waiting.rekeys()) {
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
                // The log may yield more now.
                if revives(command) || replica.log.doubt().is_some() {
                    replica.restart(turn);
                }
                replica.commands.push(Waiting {
                    job,
                    command,
                    until: turn.now + LINK_AWAITED,
                    has_begun: false,
                })
            }
        }
    }

    /// Begins the first command, or refuses all.
    pub(super) fn serve_commands(&mut self, replica: &mut Replica, turn: &mut Turn) {
        if replica.is_linked {
            replica.commands.iter_mut().for_each(|waiting| waiting.until = turn.now + LINK_AWAITED);
        }
        let Some(&Waiting { job, command, until, has_begun }) = replica.commands.first() else {
            return;
        };
        let obstacle = self.obstacle(replica);
        match command {
            _ if !self.writes_replicas() => {
                replica.refuse_commands("this device has read-only access to the folder", turn)
            }
            _ if replica.is_older => replica.refuse_commands("it runs an older version", turn),
            _ if until <= turn.now => replica.refuse_commands("it is offline", turn),
            _ if !self.is_ready(replica) || replica.is_reading() => {}
            _ if self.is_locked(replica) => replica.fail_commands(&ReplicaError::Locked, turn),
            ReplicaCommand::Verify { .. }
                if replica.audit.as_ref().is_some_and(|audit| audit.command.is_some()) => {}
            ReplicaCommand::Verify { all } => {
                replica.cancel(|purpose| *purpose == Purpose::Audit, turn);
                replica.audit =
                    Some(Audit::new(Some(job), if all { Depth::All } else { Depth::Sample }, 0));
            }
            ReplicaCommand::GiveUp if !has_begun && obstacle != Some(ReplicaError::ExposedCode) => {
                replica.commands[0].has_begun = true;
                replica.log.give_up();
                replica.amend_all(|comparison| &comparison.lost, Condition::Dropped);
                self.serve_commands(replica, turn);
            }
            _ if obstacle.is_some() => {
                obstacle.iter().for_each(|why| replica.fail_commands(why, turn))
            }
            ReplicaCommand::GiveUp if replica.is_writing() => {}
            // The user has not seen the files whose loss has shown only now.
            ReplicaCommand::GiveUp if replica.log.whole_state().is_none() => {
                replica.refuse_commands(MORE_LOST, turn)
            }
            ReplicaCommand::GiveUp => replica.answer(job, Answer::Done(1), turn),
            ReplicaCommand::Rekey | ReplicaCommand::Unlock(_) => {}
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

    /// Ends the reports about removed replicas and failed storage, and adds their number to that of
    /// the other dismissed reports. Only if there are none at all can the user mean the lost files.
    pub(in crate::folders::folder) fn dismiss_incidents(&mut self, mut count: u64) -> u64 {
        count += self.removed_replicas().len() as u64;
        self.state.replicas.retain(|id, _| {
            self.access.roster.iter().all(|roster| roster.lost_replica(self.id.0, id).is_none())
        });
        for replica in self.replicas.all.values_mut() {
            let is_shown = replica.comparison.lost.is_empty();
            count += u64::from(replica.memo.incident.take().is_some() && is_shown);
        }
        let gives_up = count == 0 && self.writes_replicas();
        for replica in self.replicas.all.values_mut().filter(|_| gives_up) {
            if !replica.comparison.lost.is_empty() && replica.comparison.is_done() {
                replica.amend_all(|comparison| &comparison.lost, Condition::Dropped);
                count += 1;
            }
        }
        count
    }
}
