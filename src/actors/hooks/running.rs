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

#[derive(Default)]
pub(super) struct Running {
    /// Includes the commands of removed hooks.
    commands: Vec<Command>,
    /// Has a receiver for each [`StopDelay`].
    delays: watch::Sender<()>,
    is_closed: bool,
    is_terminated: bool,
    is_killed: bool,
}

impl Running {
    pub fn delay(&self) -> Option<StopDelay> {
        (!self.is_closed).then(|| StopDelay { _receiver: self.delays.subscribe() })
    }

    /// Refuses further delays. The result is ready once the others have ended.
    pub fn close(&mut self) -> impl Future<Output = ()> + use<> {
        self.is_closed = true;
        let delays = self.delays.clone();
        async move { delays.closed().await }
    }

    pub fn add(&mut self, group: ProcessGroup, hook: String, event: Arc<Event>) {
        if self.is_killed {
            group.kill();
        }
        self.commands.push(Command { group, hook, event });
    }

    /// After SIGTERM, the children of a command end with it.
    pub fn remove(&mut self, group: &ProcessGroup) {
        if self.is_terminated {
            group.kill();
        }
        self.commands.retain(|command| command.group != *group);
    }

    /// Sends SIGTERM to the commands, and logs what they leave undone.
    pub fn terminate(&mut self) {
        self.is_terminated = true;
        for Command { group, hook, event } in &self.commands {
            log::warn!("stopping: interrupting hook {hook} on {}", event.for_log());
            group.terminate();
        }
    }

    /// Sends SIGKILL to the commands, and to any that is starting.
    pub fn kill(&mut self) {
        self.is_killed = true;
        self.commands.iter().for_each(|command| command.group.kill());
    }
}
