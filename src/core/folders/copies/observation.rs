//! What this device knows of one holder.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};

/// A holder that nobody has heard for this long counts as no copy. A holiday is shorter.
pub const SILENCE_MAX_MS: u64 = 60 * 86_400_000;
/// Times that were converted from another clock may be late by this much.
pub(crate) const SLACK_MS: u64 = 3_000;
/// The bits of a digest that a [`Summary`] has. A replica's log needs the others for a flag.
pub(crate) const SHORT_DIGEST: u64 = (1 << 40) - 1;

/// How much of a holder's files a device has taken.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Intake {
    /// Nothing is known of its files.
    #[default]
    Unheard,
    /// It has changed, and no comparison has finished since.
    Unfinished,
    /// At most this many of its changes are missing.
    Lacks(u64),
    /// It is read-only, and has this many files that no writer has offered.
    Orphans(u64),
    /// All that the device selects, which leaves some out.
    Selected,
    All,
}

impl Intake {
    /// Whether the device has all that it selects.
    pub fn is_taken(self) -> bool {
        matches!(self, Intake::Selected | Intake::All)
    }

    /// Whether the holder may have files that the device has not.
    pub(crate) fn leaves_files(self) -> bool {
        !matches!(self, Intake::Unheard | Intake::All)
    }
}

/// What a device has on its disk, but not in its index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unpublished {
    /// If saves are waiting to be read, the time up to which all are published.
    pub since_ms: Option<u64>,
    /// Whether some files cannot be read.
    pub is_unreadable: bool,
}

impl Unpublished {
    /// What is left without the time.
    pub(crate) fn flags(self) -> [bool; 2] {
        [self.since_ms.is_some(), self.is_unreadable]
    }
}

/// A snapshot of what a holder has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// A number that grows with each change there. It is 0 until the holder has stated one.
    pub mark: u64,
    /// When the holder was seen to have changed beyond that mark, if it was.
    pub changed_ms: Option<u64>,
    /// A hash of its entries.
    pub digest: Option<u64>,
    /// What the hash leaves out.
    pub unpublished: Unpublished,
    /// When the holder was last heard.
    pub heard_ms: u64,
}

impl Summary {
    /// Whether both are known to have the same entries.
    pub(crate) fn is_like(&self, other: &Summary) -> bool {
        self.digest.is_some() && self.digest == other.digest
    }

    /// Whether this is later than another summary of the same holder. Clocks decide only where the
    /// marks cannot.
    pub(crate) fn is_after(&self, other: &Summary) -> bool {
        match self.mark.cmp(&other.mark) {
            Ordering::Less => false,
            Ordering::Equal if self.mark > 0 && other.changed_ms.is_none() => {
                self.changed_ms.is_some()
            }
            Ordering::Equal => self.changed_ms > Some(other.heard_ms.saturating_add(SLACK_MS)),
            Ordering::Greater => other.changed_ms <= Some(self.heard_ms),
        }
    }

    /// Whether a device that has all of this also has all of another summary of the same holder.
    pub(crate) fn includes(&self, other: &Summary) -> bool {
        let has_changed = self.changed_ms.is_some() || self.mark == 0;
        self.is_like(other)
            || self.mark == other.mark
                && other.changed_ms.is_none_or(|ms| has_changed && self.heard_ms >= ms)
    }
}

/// What this device knows of a holder, from the holder itself or through other members.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Observation {
    /// The latest that is known of it.
    pub summary: Summary,
    /// How much of that is here.
    pub intake: Intake,
    /// What the intake will be once the downloads under way have finished.
    #[serde(skip)]
    pub delivered: Option<Intake>,
    /// The other holders that are said to have all of that.
    pub copied_to: BTreeSet<NodeId>,
    /// Whether it has said that it may lack files of others.
    pub is_incomplete: bool,
    /// Whether its last statement has named all that it lacks.
    pub has_named_gaps: bool,
    /// The members whose files it lacks, and of which this device knows nothing else.
    pub strangers: Vec<NodeId>,
    /// Its last [`Statement::dropped_at`](super::Statement::dropped_at).
    pub dropped_at: Option<u64>,
    /// For a replica, when another member last knew it to have the whole folder.
    #[serde(skip)]
    pub backup_ms: Option<u64>,
    /// The last record from which a writer's summary is known: the replica, number and digest.
    pub record: Option<(NodeId, u64, u64)>,
    /// The number of its orphans that the user does not want.
    pub dismissed: u64,
    /// Whether it has published its saves since the user last began to wait.
    #[serde(skip)]
    pub has_flushed: bool,
}

impl Observation {
    /// Takes a later summary. If the entries differ, nobody is known to have them.
    pub(crate) fn update(&mut self, mut summary: Summary) {
        // A time is late by as long as its message took, so a repetition must not move it.
        if let Some((new_ms, old_ms)) =
            summary.unpublished.since_ms.as_mut().zip(self.summary.unpublished.since_ms)
            && summary.mark == self.summary.mark
            && *new_ms <= old_ms.saturating_add(SLACK_MS)
        {
            *new_ms = old_ms.min(*new_ms);
        }
        if !summary.is_like(&self.summary) {
            self.copied_to.clear();
            self.reopen();
        }
        self.summary = summary;
    }

    /// It must be compared again.
    pub(crate) fn reopen(&mut self) {
        self.delivered = None;
        if !matches!(self.intake, Intake::Lacks(_) | Intake::Orphans(_)) {
            self.intake = Intake::Unfinished;
        }
    }

    /// It has a change that no summary has announced.
    pub(crate) fn surprise(&mut self, heard_ms: u64) {
        self.update(Summary { changed_ms: Some(heard_ms), digest: None, heard_ms, ..self.summary });
    }

    /// All its entries have arrived through another holder, of which this device takes so much.
    pub(crate) fn inherit(&mut self, intake: Intake) {
        let best = self.delivered.unwrap_or(self.intake);
        if intake.is_taken() && best != Intake::All && best != intake {
            self.delivered = Some(intake);
        }
    }

    /// Whether another holder has all of this one's files, provided that it has this device's.
    pub(crate) fn is_copied_to(&self, id: &NodeId, other: &Observation) -> bool {
        !self.intake.leaves_files()
            || !other.is_incomplete
                && (self.summary.is_like(&other.summary) || self.copied_to.contains(id))
    }

    /// Whether it was last heard too long ago to count as a copy.
    pub fn is_silent(&self, unix_ms: u64) -> bool {
        (1..unix_ms.saturating_sub(SILENCE_MAX_MS)).contains(&self.summary.heard_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_delayed_repetition_does_not_make_an_unpublished_save_younger() {
        let mut one = Observation::default();
        let mut hear = |mark, since_ms| {
            let unpublished = Unpublished { since_ms: Some(since_ms), is_unreadable: false };
            one.update(Summary { mark, unpublished, ..Summary::default() });
            one.summary.unpublished.since_ms
        };
        assert_eq!([hear(1, 1_000), hear(1, 1_900), hear(1, 990)], [1_000, 1_000, 990].map(Some));
        assert_eq!([hear(2, 1_500), hear(2, 9_000)], [1_500, 9_000].map(Some));
    }
}
