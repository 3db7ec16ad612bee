//! Reports the end of an actor to the Supervisor, also after a panic.

use actix::Recipient;
use tokio::sync::watch;

use super::messages::{Child, Exited};
use super::send::send_unbounded;

/// A field of every actor that the Supervisor watches. Dropping the lifeline reports the end of its actor. The end
/// counts as a crash unless the actor has called [`Lifeline::release`].
pub struct Lifeline {
    supervisor: Recipient<Exited>,
    child: Child,
    generation: u64,
    crashed: bool,
    awaited: Option<watch::Receiver<()>>,
}

impl Lifeline {
    /// Makes the lifeline of a child of this Supervisor.
    pub fn new(supervisor: Recipient<Exited>, child: Child, generation: u64) -> Lifeline {
        Lifeline { supervisor, child, generation, crashed: true, awaited: None }
    }

    /// Keeps a channel open, so that its sender can wait for the end of the child.
    pub(super) fn awaited(mut self, channel: watch::Receiver<()>) -> Lifeline {
        self.awaited = Some(channel);
        self
    }

    /// Marks the end of the actor as planned, so that it does not count as a crash.
    pub fn release(&mut self) {
        self.crashed = false;
    }
}

impl Drop for Lifeline {
    fn drop(&mut self) {
        let Lifeline { child, generation, crashed, .. } = *self;
        send_unbounded(&self.supervisor, Exited { child, generation, crashed });
    }
}
