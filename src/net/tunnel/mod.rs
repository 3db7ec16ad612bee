//! Runs forwarded connections: moves bytes between a program on this machine and a stream to another node.
//! [`kith_streams::tunnel`] decides what is sent, replayed and reported.

mod control;
mod local;
pub mod pipe;
mod resumable;
pub mod tcp;

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::task::Poll;
use std::time::Duration;

use kith_streams::tunnel::{TunnelOutcome, TunnelSide};

pub use self::control::{Attachment, Commands, Control, control};
use self::control::{Command, Stop};
use self::local::LocalIo;
pub use self::local::{LocalEnd, says_client_left};

/// How long the local program may take to read on, once a connection can only end in a reset.
const DRAIN_WITHIN: Duration = Duration::from_secs(60);
/// How many times a connection moves bytes before it lets other tasks run.
const ROUNDS: usize = 16;

/// Byte counters of forwarded connections.
#[derive(Debug, Default)]
pub struct Traffic {
    /// Bytes from local programs.
    pub sent: AtomicU64,
    /// Bytes to local programs.
    pub received: AtomicU64,
}

/// What all forwarded connections of a node share.
#[derive(Debug, Default)]
pub struct Totals {
    /// The bytes of all connections.
    pub traffic: Traffic,
    /// The size of all replay buffers in bytes.
    pub buffered: AtomicUsize,
    /// How often a tunnel has continued on a new stream.
    pub resumed: AtomicU64,
}

/// Where a connection counts its bytes.
#[derive(Clone, Debug)]
pub struct Meters {
    /// The counters of its forward or offer.
    pub port: Arc<Traffic>,
    /// The counters of the node.
    pub node: Arc<Totals>,
}

impl Meters {
    fn count(&self, counter: fn(&Traffic) -> &AtomicU64, bytes: usize) {
        for traffic in [&*self.port, &self.node.traffic] {
            counter(traffic).fetch_add(bytes as u64, Ordering::Relaxed);
        }
    }
}

/// What a running connection reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress {
    /// The other node has accepted the connection.
    Established,
    /// The stream with this attempt number has broken.
    Detached(u64),
}

/// Runs a connection to its end, and closes the local end accordingly.
pub async fn run(
    end: impl LocalEnd,
    role: TunnelSide,
    mut commands: Commands,
    meters: Meters,
    report: impl Fn(Progress) + Send + Sync,
) -> TunnelOutcome {
    let mut local = LocalIo::new(end, role, meters);
    let first = poll_fn(|cx| commands.take(cx).map_or(Poll::Pending, Poll::Ready)).await;
    let outcome = match first {
        Command::Stop(Stop { why, .. }) => Err(why),
        Command::Attach(first) => {
            resumable::run(&mut local, role, first, &mut commands, report).await
        }
    };
    let flush = !commands.is_aborted();
    commands.refuse(outcome.as_ref().err().map_or("the connection is closed", String::as_str));
    local.into_end().close(&outcome, flush).await;
    outcome
}

#[cfg(test)]
mod tests;
