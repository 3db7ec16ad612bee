//! Event counters for people and metrics.

use std::collections::BTreeMap;

use super::{CloseReason, ConnectionEnd, LinkDownReason};
use crate::record::Direction;

/// The names of all counters, sorted. Each begins at 0 when the node starts.
pub const COUNTED: [&str; 27] = [
    "carried_dials_begun",
    "carried_links_down",
    "carried_links_up",
    "connections_refused",
    "dials_begun",
    "dials_failed_broken",
    "dials_failed_identity",
    "dials_failed_lost",
    "dials_failed_refused",
    "dials_failed_said_no",
    "dials_failed_timeout",
    "handshakes_evicted",
    "handshakes_failed",
    "links_broken",
    "links_denied",
    "links_down_closed",
    "links_down_gone",
    "links_down_left",
    "links_down_lost",
    "links_down_silent",
    "links_refused_full",
    "links_surplus",
    "links_up_in",
    "links_up_out",
    "sighted",
    "verdicts_silent",
    "verdicts_vouched",
];

#[derive(Debug)]
pub(super) struct EventCounts(BTreeMap<&'static str, u64>);

impl Default for EventCounts {
    fn default() -> EventCounts {
        EventCounts(COUNTED.iter().map(|name| (*name, 0)).collect())
    }
}

impl EventCounts {
    /// Counts one event; its name must be in [`COUNTED`].
    pub(super) fn add(&mut self, name: &'static str) {
        debug_assert!(COUNTED.contains(&name), "{name} is not in COUNTED");
        *self.0.entry(name).or_default() += 1;
    }

    /// Counts a dial that ended before its handshake.
    pub(super) fn failed_dial(&mut self, how: &ConnectionEnd) {
        self.add(match how {
            ConnectionEnd::Refused => "dials_failed_refused",
            ConnectionEnd::TimedOut => "dials_failed_timeout",
            ConnectionEnd::Lost => "dials_failed_lost",
            // A dial has not failed if another link to the same node stays, or if this node gave the dial up.
            ConnectionEnd::Said(CloseReason::Duplicate, _) | ConnectionEnd::Ours => return,
            ConnectionEnd::Said(..)
            | ConnectionEnd::WrongNetwork
            | ConnectionEnd::Outdated { .. } => "dials_failed_said_no",
            ConnectionEnd::WrongIdentity { .. } => "dials_failed_identity",
            ConnectionEnd::Broken(_) | ConnectionEnd::Stalled => "dials_failed_broken",
        });
    }

    pub(super) fn link_up(&mut self, dir: Direction) {
        self.add(match dir {
            Direction::In => "links_up_in",
            Direction::Out => "links_up_out",
        });
    }

    pub(super) fn link_down(&mut self, why: LinkDownReason) {
        self.add(match why {
            LinkDownReason::Left => "links_down_left",
            LinkDownReason::Gone => "links_down_gone",
            LinkDownReason::Lost => "links_down_lost",
            LinkDownReason::Silent => "links_down_silent",
            LinkDownReason::Closed => "links_down_closed",
        });
    }

    /// All counters in the order of [`COUNTED`].
    pub(super) fn all(&self) -> Vec<(&'static str, u64)> {
        self.0.iter().map(|(name, n)| (*name, *n)).collect()
    }
}
