//! The messages with which neighbors find and repair gaps in a series of shouts.

use std::sync::Arc;

use kith_base::wire::bounded::List;
use serde::{Deserialize, Serialize};

use crate::NodeId;
use crate::record::SignedRecord;

pub const ENTRIES_MAX: usize = 128;

/// Identifies the shouts of one run of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SeriesId {
    pub author: NodeId,
    /// The epoch of its run.
    pub epoch: u64,
}

/// A place in a series. It has an age instead of a time, so wrong clocks do not matter.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    pub number: u32,
    /// That shout and all before it are at least this old.
    pub age_ms: u64,
}

/// The shouts of a series that a node can pass on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The last number that it has skipped or dropped.
    pub after: u32,
    /// It needs nothing up to this number.
    pub last: u32,
}

/// A message between neighbors.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ShoutMessage {
    /// How far the sender is in these series. It is repeated until it is confirmed.
    Have(List<(SeriesId, Position), ENTRIES_MAX>),
    /// Answers the positions of a [`ShoutMessage::Have`] that the sender has reached.
    Confirm(List<(SeriesId, Held), ENTRIES_MAX>),
    /// Requests the next shouts of a series.
    Want {
        series: SeriesId,
        /// The last number that the sender does not need.
        after: u32,
        /// Older shouts were not meant for the sender.
        within_ms: u64,
    },
    /// Answers [`ShoutMessage::Want`].
    Repair {
        series: SeriesId,
        /// The last shout that is left out, because it is too old or not in the buffer.
        omitted: Option<Position>,
        /// The next shouts, each with its age in milliseconds.
        shouts: List<(u64, Arc<SignedRecord>), ENTRIES_MAX>,
    },
}

impl ShoutMessage {
    /// What the message costs in the sender's budget, in records.
    pub(crate) fn cost(&self) -> usize {
        match self {
            ShoutMessage::Have(entries) => 1 + entries.len() / 16,
            ShoutMessage::Confirm(entries) => 1 + entries.len() / 64,
            ShoutMessage::Want { .. } => 1,
            ShoutMessage::Repair { shouts, .. } => 1 + shouts.len() / 4,
        }
    }
}
