//! Hooks: local commands that run on events.
//!
//! The actors pass each [`Event`] to the [`Dispatcher`]. It forwards the event to its subscribers, and queues it for
//! every hook that matches. [`presence`], [`devices`], [`broadcasts`] and [`folders`] decide which
//! changes are worth an event.

mod backlog;
pub mod broadcasts;
pub mod devices;
mod dispatcher;
mod event;
mod filter;
pub mod folders;
mod hook_queue;
pub mod presence;
mod process;
mod running;
mod sample;
#[cfg(test)]
mod tests;
mod worker;

pub use dispatcher::{Dispatcher, HookStatus, TestRun};
pub use event::{Event, FolderRef, MessageText, NodeRef, ProblemRef};
pub use kith_settings::EventKind;
pub use process::{Run, RunOutcome};
pub use running::StopDelay;
pub use worker::Gate;
