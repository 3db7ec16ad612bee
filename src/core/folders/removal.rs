//! Tells which changes of a removed node came after its removal.
//!
//! The node's own clock is never compared with the time of the removal. Each member looks up, by its own clock, which of
//! the node's changes it had by then, and the members join their findings. Within one run of a node the counters only
//! grow, and a jump of its clock begins a new run, so the highest counter of each run describes all that came in time.

use std::collections::BTreeMap;

use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::access::{Access, DatedRemoval};
use serde::{Deserialize, Serialize};

use super::entry::Entry;

/// Maximum number of runs in [`Accepted`], which must fit into a frame.
pub const RUNS_MAX: usize = 3_072;
/// Only this many of the latest removals are reported.
const REMOVALS_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removed {
    pub node: NodeId,
    /// Its names, and the time of its removal.
    pub removal: DatedRemoval,
}

impl Removed {
    /// The latest removals on the member list, except that of `me`.
    pub(super) fn latest(access: &Access, me: &NodeId) -> Vec<Removed> {
        let all = access.roster.iter().flat_map(|roster| &roster.dated_removals);
        let mut all = Vec::from_iter(all.filter(|(node, _)| *node != me));
        all.sort_by_key(|(_, removal)| std::cmp::Reverse(removal.at_ms));
        let latest = all.into_iter().take(REMOVALS_MAX);
        latest.map(|(node, removal)| Removed { node: *node, removal: removal.clone() }).collect()
    }

    pub(super) fn is_named(&self, name: &str) -> bool {
        self.removal.names.iter().any(|own| own == name)
    }

    /// Adds an entry that has been on this disk since `since_ms` to `accepted`, if the node made it and it came in time.
    pub fn review(&self, entry: &Entry, since_ms: u64, accepted: &mut Accepted) {
        // The version of another node's entry also grows when it wins a conflict, which leaves `since_ms` as it is.
        if since_ms <= self.removal.at_ms && self.is_named(&entry.by) {
            accepted.extend(entry.version.counters_of(&self.node));
        }
    }

    /// Whether an entry is a change of this node that is not accepted, and that nobody has built on.
    pub(super) fn has_made(&self, entry: &Entry, accepted: &Accepted, access: &Access) -> bool {
        // A machine that replaces the removed one gets its name.
        let is_namesake = |member| entry.version.counters_of(&member).next().is_some();
        self.is_named(&entry.by)
            && self.unaccepted(entry, accepted) > 0
            && !access.member_named(&entry.by).is_some_and(is_namesake)
    }

    /// Number of this node's runs that have added changes to an entry that are not accepted.
    pub(super) fn unaccepted(&self, entry: &Entry, accepted: &Accepted) -> usize {
        entry.version.counters_of(&self.node).filter(|change| !accepted.contains(*change)).count()
    }
}

/// The changes of a removed node that came before its removal, or that a user has accepted: the highest counter of each
/// run. When it is full, the runs with the lowest counters are dropped, and all counters below the rest are accepted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "List<(u32, u64), RUNS_MAX>", into = "List<(u32, u64), RUNS_MAX>")]
pub struct Accepted(BTreeMap<u32, u64>);

impl Accepted {
    fn contains(&self, (run, counter): (u32, u64)) -> bool {
        match self.0.get(&run) {
            Some(highest) => counter <= *highest,
            None => self.0.len() >= RUNS_MAX && self.0.values().all(|kept| counter <= *kept),
        }
    }

    /// Adds changes, each a run and a counter.
    pub(super) fn extend(&mut self, changes: impl IntoIterator<Item = (u32, u64)>) {
        for (run, counter) in changes {
            let highest = self.0.entry(run).or_default();
            *highest = counter.max(*highest);
        }
        if self.0.len() > RUNS_MAX {
            let mut runs = Vec::from_iter(std::mem::take(&mut self.0));
            runs.sort_by_key(|(run, counter)| std::cmp::Reverse((*counter, *run)));
            self.0 = runs.into_iter().take(RUNS_MAX).collect();
        }
    }

    /// Adds the changes of another set. Returns whether any is new.
    pub(super) fn join(&mut self, other: &Accepted) -> bool {
        let before = self.clone();
        self.extend(other.0.clone());
        *self != before
    }
}

impl From<List<(u32, u64), RUNS_MAX>> for Accepted {
    fn from(runs: List<(u32, u64), RUNS_MAX>) -> Accepted {
        Accepted(runs.into_vec().into_iter().collect())
    }
}

impl From<Accepted> for List<(u32, u64), RUNS_MAX> {
    fn from(accepted: Accepted) -> Self {
        List::first_of(accepted.0)
    }
}

/// What a folder saves about a removed node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemovalRecord {
    /// The time of the removal, Unix milliseconds. The record is void if the member list gives another.
    pub at_ms: u64,
    /// The changes that are not reported.
    pub accepted: Accepted,
    /// Whether `accepted` includes what this node had at that time.
    pub reviewed: bool,
    /// Whether changes are reported. The history then protects the state at the time of the removal.
    pub reported: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::FolderId;
    use crate::frame::FolderFrame;

    fn accepted(changes: impl IntoIterator<Item = (u32, u64)>) -> Accepted {
        let mut accepted = Accepted::default();
        accepted.extend(changes);
        accepted
    }

    #[test]
    fn a_new_run_is_not_accepted_whatever_its_clock_says() {
        let accepted = accepted([(1, 500), (1, 400)]);
        assert!(accepted.contains((1, 500)) && accepted.contains((1, 2)));
        assert!(!accepted.contains((1, 501)) && !accepted.contains((2, 2)));
    }

    #[test]
    fn the_oldest_of_too_many_runs_stay_accepted_and_the_rest_fits_into_a_frame() {
        let runs = || (0..5_000).map(|run| (u32::MAX - run, u64::MAX - 10_000 + u64::from(run)));
        let mut all = accepted(runs());
        assert!(runs().all(|change| all.contains(change)) && !all.contains((7, u64::MAX)));
        assert!(!all.join(&accepted(runs().take(100))));
        assert!(postcard::to_vec(&all).unwrap().len() < 60_000);
    }

    #[test]
    fn the_record_and_the_frame_keep_their_bytes() {
        let accepted = accepted([(9, 300), (1, 2)]);
        let record =
            RemovalRecord { at_ms: 5, accepted: accepted.clone(), reviewed: true, reported: false };
        let bytes = [5, 2, 1, 2, 9, 0xac, 2, 1, 0];
        assert_eq!(postcard::to_vec(&record).unwrap(), bytes);
        assert_eq!(postcard::from_bytes::<RemovalRecord>(&bytes).unwrap(), record);
        let folder = FolderId([3; 16]);
        let frame = FolderFrame::Accepted { folder, node: NodeId([4; 32]), at_ms: 5, accepted };
        let bytes = [&[16][..], &[3; 16], &[4; 32], &bytes[..7]].concat();
        assert_eq!(postcard::to_vec(&frame).unwrap(), bytes);
    }
}
