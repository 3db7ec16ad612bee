//! Numbers the shouts of one run without gaps, inside the version that every broadcast has.
//!
//! The upper half of `Ver::seq` counts pings, and the lower half counts shouts. Versions thus
//! rise with every broadcast, and the author's signature covers the number.

use crate::record::Broadcast;

const PING: u64 = 1 << 32;

/// The `Ver::seq` of this node's last broadcast. At the highest rates, each half lasts six years.
#[derive(Debug, Default)]
pub(crate) struct BroadcastCounter(u64);

impl BroadcastCounter {
    pub fn next(&mut self, shout: bool) -> u64 {
        self.0 = self.0.saturating_add(if shout { 1 } else { PING });
        self.0
    }
}

/// The number of a shout, from 1. None for a ping.
pub(crate) fn number_of(broadcast: &Broadcast) -> Option<u32> {
    broadcast.shout.then_some((broadcast.ver.seq % PING) as u32)
}
