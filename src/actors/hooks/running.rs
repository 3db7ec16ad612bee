//! What a stop of the daemon waits for: running commands, and work that is about to emit an event.

use std::sync::Arc;

use kith_os::job::ProcessGroup;
use tokio::sync::watch;

use super::Event;

/// Makes a stop wait for a short time, until this is dropped.
pub struct StopDelay {
    _receiver: watch::Receiver<()>,
}

struct Command {
    group: ProcessGroup,
    hook: String,
    event: Arc<Event>,
}

/// How far a stop has come.
#[derive(Default, PartialEq)]
enum Phase {
    #[default]
    Open,
    Closed,
    Terminated,
    Killed,
}

#[derive(Default)]
pub(super) struct Running {
    /// Includes the commands of removed hooks.
    commands: Vec<Command>,
    /// Has a receiver for each [`StopDelay`].
    delays: watch::Sender<()>,
    phase: Phase,
}

impl Running {
    pub fn delay(&self) -> Option<StopDelay> {
        (self.phase == Phase::Open).then(|| StopDelay { _receiver: self.delays.subscribe() })
    }

    /// Refuses further delays. The result is ready once the others have ended.
    pub fn close(&mut self) -> impl Future<Output = ()> + use<> {
        self.phase = Phase::Closed;
        let delays = self.delays.clone();
        async move { delays.closed().await }
    }

    /// Whether the stop has signaled the commands.
    pub fn has_interrupted(&self) -> bool {
        matches!(self.phase, Phase::Terminated | Phase::Killed)
    }

    pub fn add(&mut self, group: ProcessGroup, hook: String, event: Arc<Event>) {
        if self.phase == Phase::Killed {
            group.kill();
        }
        self.commands.push(Command { group, hook, event });
    }

    /// After SIGTERM, the children of a command end with it.
    pub fn remove(&mut self, group: &ProcessGroup) {
        if self.phase == Phase::Terminated {
            group.kill();
        }
        self.commands.retain(|command| command.group != *group);
    }

    /// Sends SIGTERM to the commands, and logs what they leave undone.
    pub fn terminate(&mut self) {
        self.phase = Phase::Terminated;
        for Command { group, hook, event } in &self.commands {
            log::warn!("stopping: interrupting hook {hook} on {}", event.for_log());
            group.terminate();
        }
    }

    /// Sends SIGKILL to the commands, and to any that is starting.
    pub fn kill(&mut self) {
        self.phase = Phase::Killed;
        self.commands.iter().for_each(|command| command.group.kill());
    }
}
