//! The user's commands about a replica.

use std::time::Duration;

use kith_mesh::{NodeId, Time};

use super::paths::Comparison;
use super::verifying::{Audit, Depth};
use super::{Acceptances, Action, Purpose, Replica, Replicas};
use crate::event::Answer;
use crate::folder::{FolderView, Turn};
use crate::packed::PackedMap;
use crate::replica::code::RecoveryCode;
use crate::replica::disk::AWAY;
use crate::replica::protocol::{Denial, ReplicaError};
use crate::replica::record::Condition;
use crate::replica::status::ReplicaCommand;
use crate::restore::FolderRefusal;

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

impl Replicas {
    pub fn command(&mut self, job: u64, id: &NodeId, command: ReplicaCommand, turn: &mut Turn) {
        self.refresh(Some(id));
        match self.all.get_mut(id) {
            None => turn.answer(
                job,
                Err(FolderRefusal::Replica("it is not a replica of this folder".into())),
            ),
            Some(replica) if replica.commands.len() >= COMMANDS_MAX => {
                turn.answer(job, Err(FolderRefusal::TooMany))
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

    /// Ends the reports about failed storage, and adds their number to that of
    /// the other dismissed reports. Only if there are none at all can the user mean the lost files.
    pub fn dismiss_incidents(&mut self, mut count: u64, folder: &FolderView) -> u64 {
        for replica in self.all.values_mut() {
            let is_shown = replica.comparison.lost.is_empty();
            count += u64::from(replica.memo.incident.take().is_some() && is_shown);
        }
        let gives_up = count == 0 && folder.writes();
        for replica in self.all.values_mut().filter(|_| gives_up) {
            if !replica.comparison.lost.is_empty() && replica.comparison.is_done() {
                replica.amend_all(|comparison| &comparison.lost, Condition::Dropped);
                count += 1;
            }
        }
        count
    }
}

impl Replica {
    pub(super) fn refuse_commands(&mut self, why: &str, turn: &mut Turn) {
        self.audit.iter_mut().for_each(|audit| audit.command = None);
        for Waiting { job, .. } in self.commands.drain(..) {
            turn.answer(job, Err(FolderRefusal::Replica(why.to_owned())));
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

    /// The user has decided about these changes, and is not asked again once they are here.
    fn accept_disputed(&mut self, folder: &FolderView) {
        let mut all = Acceptances::new();
        let paths = self.comparison.disputed.iter_from("");
        for slot in paths.filter_map(|item| self.log.ledger.get(&item.path())) {
            folder.note_early(&slot.stored.entry.version, 0, &mut all);
        }
        self.actions.push(Action::Accept(all));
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
            self.takes_over |= matches!(waiting.command, ReplicaCommand::Unlock(_));
            turn.answer(waiting.job, Ok(Answer::Done(1)));
        }
    }

    pub(super) fn answer(&mut self, job: u64, answer: Answer, turn: &mut Turn) {
        self.commands.retain(|waiting| waiting.job != job);
        turn.answer(job, Ok(answer));
    }

    /// Begins the first command, or refuses all.
    pub fn serve_commands(&mut self, folder: &FolderView, turn: &mut Turn) {
        if self.is_linked {
            self.commands.iter_mut().for_each(|waiting| waiting.until = turn.now + LINK_AWAITED);
        }
        let Some(&Waiting { job, command, until, has_begun }) = self.commands.first() else {
            return;
        };
        let obstacle = self.obstacle(folder);
        match command {
            ReplicaCommand::TryAgain => {
                self.write_again();
                self.answer(job, Answer::Done(1), turn)
            }
            _ if !folder.writes() => {
                self.refuse_commands("this device has read-only access to the folder", turn)
            }
            _ if self.is_away() => self.refuse_commands(AWAY, turn),
            _ if until <= turn.now => self.refuse_commands("it is offline", turn),
            _ if !self.is_ready() || self.is_reading() => {}
            _ if self.is_locked(folder) => self.fail_commands(&ReplicaError::Locked, turn),
            ReplicaCommand::Verify { .. }
                if self.audit.as_ref().is_some_and(|audit| audit.command.is_some()) => {}
            ReplicaCommand::Verify { all } => {
                self.cancel(|purpose| *purpose == Purpose::Audit, turn);
                self.audit =
                    Some(Audit::new(Some(job), if all { Depth::All } else { Depth::Sample }, 0));
            }
            ReplicaCommand::GiveUp if !has_begun && obstacle != Some(ReplicaError::ExposedCode) => {
                self.commands[0].has_begun = true;
                self.log.give_up();
                self.amend_all(|comparison| &comparison.lost, Condition::Dropped);
                self.serve_commands(folder, turn);
            }
            _ if obstacle.is_some() => {
                obstacle.iter().for_each(|why| self.fail_commands(why, turn))
            }
            ReplicaCommand::GiveUp if self.is_writing() => {}
            // The user has not seen the files whose loss has shown only now.
            ReplicaCommand::GiveUp if self.log.whole_state().is_none() => {
                self.refuse_commands(MORE_LOST, turn)
            }
            ReplicaCommand::GiveUp => self.answer(job, Answer::Done(1), turn),
            ReplicaCommand::Rekey | ReplicaCommand::Unlock(_) => {}
            ReplicaCommand::Vouch { .. } if self.comparison.disputed.is_empty() => {
                self.answer(job, Answer::Done(0), turn)
            }
            ReplicaCommand::Vouch { .. } if !self.outgoing.ready.is_empty() => {}
            ReplicaCommand::Vouch { accept } => {
                let condition = if accept { Condition::Sound } else { Condition::Dropped };
                self.amend_all(|comparison| &comparison.disputed, condition);
                if accept {
                    self.accept_disputed(folder);
                }
            }
        }
    }
}
