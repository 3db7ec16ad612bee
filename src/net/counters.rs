//! Counters for metrics: bytes and frames on links, turns of actors. Any thread can read and change them.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use kith_core::wire::Lane;
use kith_mesh::plumtree::PlumtreeCounters;
use parking_lot::Mutex;

/// A counter that can be read and changed from any thread.
#[derive(Debug, Default)]
pub struct Count(AtomicU64);

impl Count {
    pub fn add(&self, more: u64) {
        self.0.fetch_add(more, Ordering::Relaxed);
    }

    /// Replaces the value by a number that was counted elsewhere.
    pub fn set(&self, number: u64) {
        self.0.store(number, Ordering::Relaxed);
    }

    pub fn now(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}

#[derive(Debug, Default)]
pub struct ByLane([Count; 3]);

impl ByLane {
    pub fn of(&self, lane: Lane) -> &Count {
        &self.0[lane as usize]
    }
}

/// All counters of a daemon. They start at 0 with each start of the daemon.
#[derive(Debug, Default)]
pub struct LinkCounters {
    /// Encrypted bytes read from peers, handshakes included.
    pub bytes_in: Count,
    /// Encrypted bytes written to peers.
    pub bytes_out: Count,
    /// Bytes of streams that this node carried for other nodes.
    pub carried_bytes: Count,
    pub frames_in: ByLane,
    pub frames_out: ByLane,
    /// Frames refused because their lane was full.
    pub frames_refused: ByLane,
    /// Frames that were skipped, because only a later release knows them.
    pub frames_unknown: Count,
    /// Records of other nodes that were dropped: they conflicted, exceeded the peer's budget or found no room.
    pub records_dropped: Count,
    /// Counters of the broadcast tree.
    pub tree: Mutex<PlumtreeCounters>,
    /// Turns of the actors on the main thread. In one turn, an actor handles one event or one timer.
    pub turns: Count,
    /// Turns that took too long and delayed the other actors.
    pub turns_long: Count,
    pub turns_us: Count,
    /// How often all actors were restarted after a failure.
    pub rebuilds: Count,
}

impl LinkCounters {
    /// Counts a turn of an actor.
    pub fn turn(&self, took: Duration, long: bool) {
        self.turns.add(1);
        self.turns_long.add(u64::from(long));
        self.turns_us.add(u64::try_from(took.as_micros()).unwrap_or(u64::MAX));
    }
}
