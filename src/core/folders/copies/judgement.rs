//! The one place that decides whether a copy is complete.

use kith_mesh::NodeId;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::{Intake, Reason, Unpublished};
use crate::status::{FolderRow, MemberStatus, Presence};

/// Whether a copy has the files that it should have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completeness {
    /// It has all that this device has heard of.
    Complete {
        /// When the holders that this rests on were last heard.
        as_of_ms: u64,
    },
    Lacks(Reason),
    /// There is no evidence either way.
    Unknown(Reason),
}

impl Completeness {
    fn of(reasons: &[Reason], as_of_ms: u64) -> Completeness {
        match (reasons.iter().find(|reason| reason.is_certain()), reasons.first()) {
            (Some(reason), _) => Completeness::Lacks(*reason),
            (None, Some(reason)) => Completeness::Unknown(*reason),
            (None, None) => Completeness::Complete { as_of_ms },
        }
    }

    /// None if the copy is complete.
    pub fn reason(self) -> Option<Reason> {
        match self {
            Completeness::Complete { .. } => None,
            Completeness::Lacks(reason) | Completeness::Unknown(reason) => Some(reason),
        }
    }
}

/// The state of a folder on this node. Whether other members are behind is in `members`. `alone` means that no
/// member is connected, `missing` that it has stopped, and `held` that changes wait to be confirmed or reverted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[schema(as = FolderState)]
pub enum FolderActivity {
    /// The user has paused the folder.
    Paused,
    /// The folder has stopped: `problem` says why.
    Missing,
    /// Local changes wait to be confirmed or reverted: see `holds`.
    Held,
    /// Some changes from other nodes are not here yet, or may not be: see `received`.
    Syncing,
    /// The daemon is scanning the directory, or files that have just changed.
    #[default]
    Scanning,
    /// No member is connected.
    Alone,
    /// This node has all changes that it has heard of.
    UpToDate,
}

impl Unpublished {
    fn reason(self, on: Option<NodeId>) -> Option<Reason> {
        let saves = self.since_ms.map(|_| Reason::Unpublished(on));
        saves.or(self.is_unreadable.then_some(Reason::Unreadable(on)))
    }
}

impl FolderRow {
    /// Whether this device has all that it selects of the others' changes.
    pub fn received(&self) -> Completeness {
        Completeness::of(&self.unreceived(), self.heard_ms())
    }

    /// Whether this device has the whole folder.
    pub fn own_copy(&self) -> Completeness {
        let mut reasons = Vec::from_iter(self.stopped.as_ref().map(|_| Reason::Halted(None)));
        if !self.holds.is_empty() || self.local.replacing > 0 {
            reasons.push(Reason::Differs(None));
        }
        reasons.extend(self.unreceived());
        for MemberStatus { id, observed, .. } in &self.members {
            reasons.extend((observed.intake == Intake::Selected).then_some(Reason::Partial(None)));
            reasons.extend(observed.summary.unpublished.reason(Some(*id)));
        }
        Completeness::of(&reasons, self.heard_ms())
    }

    /// Whether a member or replica has the whole folder.
    pub fn copy_on(&self, holder: &MemberStatus) -> Completeness {
        let mut reasons = self.unconfirmed(holder);
        for other in self.members.iter().filter(|other| other.id != holder.id) {
            reasons.extend(other.observed.summary.unpublished.reason(Some(other.id)));
            if self.awaits_first_word(other)
                || !other.observed.is_copied_to(&holder.id, &holder.observed)
            {
                reasons.push(Reason::Unvouched(holder.id, other.id));
            }
        }
        let strangers = self.members.iter().flat_map(|other| &other.observed.strangers);
        reasons.extend(strangers.map(|id| Reason::Unvouched(holder.id, *id)));
        Completeness::of(&reasons, holder.observed.summary.heard_ms)
    }

    /// Whether a member or replica has a second copy of all files that are on this device.
    pub fn is_confirmed_by(&self, holder: &MemberStatus) -> bool {
        holder.is_second_copy() && self.unconfirmed(holder).is_empty()
    }

    /// Whether a holder is an attached disk with which kith has nothing left to do.
    pub fn can_unplug(&self, holder: &MemberStatus) -> bool {
        holder.disk().is_some_and(|disk| !disk.is_busy)
            && is_answering(holder)
            && holder.backlog == Some(0)
            && self.scanned
            && !self.scanning
    }

    /// The other holders that are known to have all files of this one. None stands for this device.
    pub fn copies_of(&self, holder: &MemberStatus) -> Vec<Option<NodeId>> {
        let observed = &holder.observed;
        if observed.intake == Intake::Unheard && self.is_new
            || holder.differing > 0
            || holder.presence == Presence::Paused
            || observed.summary.unpublished.reason(None).is_some()
        {
            return Vec::new();
        }
        let others = self.members.iter().filter(|other| {
            other.id != holder.id
                && self.is_confirmed_by(other)
                && observed.is_copied_to(&other.id, &other.observed)
        });
        let is_here =
            !observed.intake.leaves_files() && self.stopped.is_none() && self.holds.is_empty();
        others.map(|other| Some(other.id)).chain(is_here.then_some(None)).collect()
    }

    /// Whether saves of this device have yet to reach a holder that is online.
    pub fn is_sending(&self) -> bool {
        let is_reading = self.scanning || self.unpublished.since_ms.is_some();
        let mut online = self.members.iter().filter(|one| one.presence == Presence::Online);
        online.any(|holder| is_reading || holder.backlog > Some(holder.failing))
    }

    /// Number of copies that are known to be complete, this device and replicas included.
    pub fn copies(&self) -> u32 {
        let others = self.members.iter().filter(|holder| holder.is_second_copy());
        let all = others.map(|holder| self.copy_on(holder)).chain([self.own_copy()]);
        all.filter(|copy| copy.reason().is_none()).count() as u32
    }

    pub fn activity(&self) -> FolderActivity {
        if self.paused {
            FolderActivity::Paused
        } else if self.stopped.is_some() {
            FolderActivity::Missing
        } else if !self.holds.is_empty() {
            FolderActivity::Held
        } else if self.scanned && self.wanted > 0 {
            FolderActivity::Syncing
        } else if !self.scanned || self.scanning || !self.busy.is_empty() {
            FolderActivity::Scanning
        } else if self.with.is_empty() {
            FolderActivity::Alone
        } else if self.unreceived().is_empty() {
            FolderActivity::UpToDate
        } else {
            FolderActivity::Syncing
        }
    }

    /// Why a wait for these holders is not over. An empty list stands for all.
    pub fn pending(&self, chosen: &[NodeId]) -> Vec<Reason> {
        let mut reasons = Vec::new();
        reasons.extend((self.paused || self.stopped.is_some()).then_some(Reason::Halted(None)));
        reasons.extend((!self.scanned || self.scanning).then_some(Reason::Scanning));
        reasons.extend((!self.holds.is_empty()).then_some(Reason::Differs(None)));
        reasons.extend((self.wanted > 0).then_some(Reason::Wanted(self.wanted as u64)));
        for holder in &self.members {
            let is_named = chosen.contains(&holder.id);
            // A disk is usually away. Files that then have no other copy still hold the wait up.
            let is_away = holder.disk().is_some_and(|disk| disk.attachment.is_none());
            let is_chosen = is_named || chosen.is_empty() && !is_away;
            // A file that is saved all the time must not make the wait endless.
            if !holder.observed.has_flushed && (is_chosen || holder.presence == Presence::Online) {
                reasons.extend(unsent_saves(holder));
            }
            // A mere doubt about a device that was not chosen is only worth a warning.
            reasons.extend(self.untaken(holder).filter(|reason| match reason {
                Reason::Uncompared(id) => chosen.is_empty() || chosen.contains(id),
                _ => true,
            }));
            if !is_chosen {
                continue;
            }
            let behind = match self.receive_only {
                true => self.has_orphans_for(holder).then_some(Reason::Behind(holder.id)),
                // The report of a replica's disk outlasts the repair, and its answer is more
                // recent.
                false
                    if holder.replica.is_some()
                        && is_answering(holder)
                        && holder.backlog == Some(0) =>
                {
                    None
                }
                false => self.behind(holder),
            };
            // Others write to a replica while this device is away.
            let must_answer = is_named && (self.receive_only || holder.replica.is_some());
            let offline = (must_answer && !is_answering(holder)).then_some(holder.id);
            let awaited = holder.is_awaited.then_some(Reason::Unreported(holder.id));
            reasons.extend(behind.or(offline.map(Reason::Offline)).or(awaited));
        }
        let is_fed = self.sources().any(is_answering)
            || self.sources().next().is_none() && self.members.iter().any(is_answering);
        if self.receive_only && chosen.is_empty() && !is_fed {
            reasons.push(Reason::NoSource);
        }
        reasons
    }

    /// Whether the files that are only here may get another copy without the user.
    pub fn may_get_copies(&self) -> bool {
        let takes_all = |one: &MemberStatus| {
            one.presence == Presence::Online && !one.partial && one.is_second_copy()
        };
        self.safety.excluded == 0 && !self.receive_only && self.members.iter().any(takes_all)
    }

    /// The read-only copies with files that no writer is going to deliver, and their numbers.
    pub fn orphans(&self) -> impl Iterator<Item = (NodeId, u64)> {
        let may_come = self.receive_only && self.members.iter().any(|one| one.writer)
            || self.wanted > 0
            || self
                .sources()
                .any(|one| one.presence != Presence::Offline && self.untaken(one).is_some());
        self.members.iter().filter_map(move |holder| match holder.observed.intake {
            Intake::Orphans(count) if !may_come => Some((holder.id, count)),
            _ => None,
        })
    }

    /// Whether this read-only copy is the last one of files that a writer says it lacks.
    fn has_orphans_for(&self, holder: &MemberStatus) -> bool {
        let wants_all = holder.writer && !holder.partial;
        wants_all
            && holder.observed.is_incomplete
            && holder.lacks_files
            && self.safety.only_here > 0
    }

    /// The holders whose changes this device takes.
    fn sources(&self) -> impl Iterator<Item = &MemberStatus> {
        self.members.iter().filter(|one| one.writer || one.replica.is_some())
    }

    /// All reasons against [`FolderRow::received`].
    pub fn unreceived(&self) -> Vec<Reason> {
        let mut reasons = Vec::from_iter((self.now_ms == 0).then_some(Reason::Scanning));
        reasons.extend((self.wanted > 0).then_some(Reason::Wanted(self.wanted as u64)));
        let holders = self.members.iter();
        reasons.extend(holders.filter_map(|holder| self.untaken(holder).or(unsent_saves(holder))));
        reasons
    }

    fn untaken(&self, holder: &MemberStatus) -> Option<Reason> {
        let is_under_way =
            holder.presence == Presence::Online || holder.observed.delivered.is_some();
        match holder.observed.intake {
            // `Reason::Wanted` says so.
            _ if is_under_way && self.wanted > 0 => None,
            Intake::Selected | Intake::All => {
                holder.observed.strangers.first().copied().map(Reason::Uncompared)
            }
            Intake::Unheard if !self.awaits_first_word(holder) => None,
            Intake::Unheard | Intake::Unfinished => Some(Reason::Uncompared(holder.id)),
            Intake::Lacks(count) => Some(Reason::Missing(holder.id, count)),
            Intake::Orphans(count) => Some(Reason::Orphans(holder.id, count)),
        }
    }

    /// For a device that has just joined, any holder may be the one with the files.
    fn awaits_first_word(&self, holder: &MemberStatus) -> bool {
        self.is_new && holder.observed.intake == Intake::Unheard
    }

    /// Why a holder is not known to have what it selects of this device's changes.
    fn behind(&self, holder: &MemberStatus) -> Option<Reason> {
        match holder.backlog {
            None => Some(Reason::Unreported(holder.id)),
            Some(1..) => Some(Reason::Behind(holder.id)),
            Some(0) if holder.presence == Presence::Stopped || holder.is_failing => {
                Some(Reason::Halted(Some(holder.id)))
            }
            Some(0) => holder.observed.is_silent(self.now_ms).then_some(Reason::Silent(holder.id)),
        }
    }

    fn unconfirmed(&self, holder: &MemberStatus) -> Vec<Reason> {
        let there = Some(holder.id);
        let has_stated = holder.observed.summary.mark > 0;
        let reasons = [
            // Only a statement says whether its local changes just add files.
            (holder.differing > 0 && (holder.lacks_files || !has_stated))
                .then_some(Reason::Differs(there)),
            self.behind(holder).or(holder.lacks_files.then_some(Reason::Partial(there))),
            self.unpublished.reason(None),
        ];
        reasons.into_iter().flatten().collect()
    }

    /// When this device last heard of any holder.
    fn heard_ms(&self) -> u64 {
        let times = self.members.iter().map(|holder| holder.observed.summary.heard_ms);
        times.filter(|ms| *ms > 0).max().unwrap_or(self.now_ms)
    }
}

fn unsent_saves(holder: &MemberStatus) -> Option<Reason> {
    holder.observed.summary.unpublished.since_ms.map(|_| Reason::Unpublished(Some(holder.id)))
}

/// Whether a holder is connected and has reported.
fn is_answering(holder: &MemberStatus) -> bool {
    holder.presence == Presence::Online && holder.backlog.is_some()
}
