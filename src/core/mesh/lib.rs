//! The mesh: identities, signed records, the graph derived from them, the links of this node, and
//! the detection of failures.
//!
//! PURE: nothing here opens a socket, reads a clock, touches a disk or draws randomness of its own.
//! Every core takes an event and the time and pushes effects; the actors and the simulator drive
//! the same code.
#![forbid(unsafe_code)]

pub mod access;
pub mod address_book;
mod anti_entropy;
mod calendar;
pub mod checked_text;
mod dial_back;
pub mod directory;
pub mod failure_detector;
pub mod gossip;
pub mod graph;
mod id;
pub mod invitation;
pub mod ip_scope;
pub mod link_usage;
mod links;
pub mod neighbor_selection;
pub mod peers;
pub mod plumtree;
pub mod port_lease;
pub mod proxy;
pub mod query;
pub mod record;
mod replay_window;
mod round_trip;
pub mod route;
#[cfg(any(test, debug_assertions))]
pub mod samples;
pub mod seeded_rng;
pub mod shortest_path;
pub mod shouts;
pub mod tags;
#[cfg(test)]
pub(crate) mod tests;
pub mod token_bucket;
pub mod topic;
pub mod topology;
pub mod trust;
pub mod view;

pub use calendar::{Calendar, ClockChange, ClockReading};
pub use id::{ConnId, NodeId, ParseIdError, Time, Ver};

/// A pure state machine: events in, effects out.
pub trait Core {
    type Event;
    /// An output: something that the driver (an actor or the simulator) must do.
    type Effect;
    /// Handles one event at time `now`, and appends the resulting effects to `out`. Never blocks, never reads a clock.
    fn handle(&mut self, now: Time, event: Self::Event, out: &mut Vec<Self::Effect>);
    /// The time at which to call [`Core::wake`] if no event comes first.
    fn next_wake(&self) -> Option<Time>;
    /// Does the work that is due. The driver calls this at the time from [`Core::next_wake`], or later on a busy
    /// machine.
    fn wake(&mut self, now: Time, out: &mut Vec<Self::Effect>);
    /// Tells the core the time of day, so that it can say when something happened. The driver calls this before
    /// [`Core::handle`] and [`Core::wake`].
    fn read_clock(&mut self, _now: Time, _reading: ClockReading) {}
    /// Tells the core that it has not run for this long, because the machine slept or the process was frozen. Its
    /// [`Time`] may have gone on meanwhile. The driver calls this right after [`Core::read_clock`].
    fn resume(&mut self, _now: Time, _pause: std::time::Duration) {}
}
