//! Describes the replicas of a folder, for people and for the next run.

use kith_mesh::NodeId;

use super::{Replica, Replicas};
use crate::copies::Intake;
use crate::folder::{FolderView, Phase};
use crate::index::FolderPath;
use crate::packed::PackedMap;
use crate::replica::protocol::{Denial, ReplicaError};
use crate::replica::status::{ReplicaMemo, ReplicaStatus, ReplicaTrouble};
use crate::status::{MemberStatus, PATHS_SHOWN, Presence};

/// A failure that usually passes is reported once it has happened this often.
const REPORTED_AFTER: u32 = 3;
/// What a replica lacks is listed only up to this number of paths.
const LISTED_MAX: usize = 16_384;

fn first_paths(paths: &PackedMap) -> Vec<String> {
    paths.iter_from("").take(PATHS_SHOWN).map(|item| item.path()).collect()
}

impl Replicas {
    pub fn are_awaited(&self, folder: &FolderView) -> bool {
        self.all.values().any(|replica| replica.is_catching_up(folder))
    }

    /// Number of changes that a reachable replica has and the puller does not know yet.
    pub fn owed(&self) -> usize {
        let online = self.all.values().filter(|replica| replica.is_online());
        online.map(|replica| replica.comparison.incoming()).max().unwrap_or(0)
    }

    pub fn have_everything(&self, folder: &FolderView) -> bool {
        self.all.values().all(|replica| replica.known_backlog(folder, self.is_touched()) == Some(0))
    }

    pub(in crate::folder) fn backlog(&self, replica: &Replica, folder: &FolderView) -> Option<u64> {
        replica.known_backlog(folder, self.is_touched())
    }

    /// All paths that a replica lacks, each with a time up to which it has their changes. None if
    /// they are unknown or too many.
    pub(in crate::folder) fn lacking(
        &self,
        replica: &Replica,
        folder: &FolderView,
    ) -> Option<Vec<(FolderPath, u64)>> {
        let is_known = replica.log.is_at_end && !replica.is_unsure(folder, self.is_touched());
        (is_known && replica.comparison.behind.len() <= LISTED_MAX)
            .then(|| replica.comparison.lacking())
    }

    /// How much of a replica is here once the wants are done. None unless its log is read up to
    /// this length, and the puller knows all its changes.
    pub(in crate::folder) fn intake(
        &self,
        replica: &Replica,
        length: u64,
        folder: &FolderView,
    ) -> Option<Intake> {
        let Replica { log, comparison, .. } = replica;
        let is_compared = replica.is_ready()
            && !self.is_touched()
            && comparison.incoming() == 0
            && log.position.is_some_and(|position| position.head.next >= length);
        let has_more = log.doubt().is_some()
            || replica.is_locked(folder)
            || !comparison.disputed.is_empty()
            || !comparison.lost.is_empty();
        is_compared
            .then(|| if has_more { Intake::Unfinished } else { comparison.receipt.intake(0) })
    }

    /// What the next run must know about them.
    pub fn memos(&self, folder: &FolderView) -> Vec<(NodeId, ReplicaMemo)> {
        let memo = |replica: &Replica| {
            let backlog = replica.known_backlog(folder, self.is_touched());
            let backlog = backlog.map(|backlog| (backlog, folder.state.changes));
            (replica.id, ReplicaMemo { backlog, ..replica.memo.clone() })
        };
        self.all.values().map(memo).collect()
    }

    /// The names of the replicas that were removed from the network, unless the folder has another one.
    pub fn removed(&self, folder: &FolderView) -> Vec<String> {
        let known = folder.state.replicas.keys().filter(|_| self.all.is_empty());
        known
            .filter_map(|id| folder.access.roster.as_ref()?.lost_replica(folder.id.0, id).cloned())
            .collect()
    }

    pub fn statuses(&self, folder: &FolderView, unix_ms: u64) -> Vec<MemberStatus> {
        self.all
            .values()
            .map(|replica| replica.status(folder, self.is_touched(), unix_ms))
            .collect()
    }
}

impl Replica {
    fn is_online(&self) -> bool {
        self.is_reachable || self.is_linked
    }

    pub(super) fn name_of(&self, folder: &FolderView) -> String {
        let name = self.disk.as_ref().map(|disk| &*disk.name).or(folder.access.name(&self.id));
        name.map_or_else(|| self.id.short(), str::to_owned)
    }

    /// Number of rows that a replica lacked when it was last read. `is_touched`: whether rows have
    /// changed that it has not been told of.
    fn known_backlog(&self, folder: &FolderView, is_touched: bool) -> Option<u64> {
        if !self.log.was_read {
            let (backlog, changes) = self.memo.backlog?;
            return Some(backlog + folder.state.changes.saturating_sub(changes));
        }
        let is_unsure = self.is_unsure(folder, is_touched)
            || !self.outgoing.ready.is_empty()
            || self.may_lack_attributes(folder);
        Some(self.comparison.behind.len().max(is_unsure.into()) as u64)
    }

    /// Whether it may lack more than the comparison has found.
    fn is_unsure(&self, folder: &FolderView, is_touched: bool) -> bool {
        is_touched
            || !self.comparison.is_done()
            || self.log.is_damaged()
            || self.obstacle(folder).is_some()
            || folder.writes()
                && self
                    .keyring
                    .latest
                    .as_ref()
                    .is_none_or(|latest| latest.recovery != self.listed.recovery)
    }

    /// Whether what is known of it is current.
    pub fn is_answering(&self, folder: &FolderView) -> bool {
        *folder.phase == Phase::Running
            && self.is_online()
            && self.log.was_read
            && self.reading.error.is_none()
            && !self.is_locked(folder)
    }

    /// Whether what it has confirmed outlasts this device. Of another device's storage, only the
    /// reports about its health can tell.
    pub fn is_second_copy(&self) -> bool {
        let has_failed = matches!(self.reading.error, Some(ReplicaError::Denied(Denial::Disk(_))));
        self.disk.as_ref().is_none_or(|disk| !disk.is_beside && !has_failed)
    }

    pub fn memo(&self) -> &ReplicaMemo {
        &self.memo
    }

    /// Whether a reachable replica may have changes that this node has not seen, or lacks a record without changes.
    fn is_catching_up(&self, folder: &FolderView) -> bool {
        let writes = self.is_linked
            && folder.writes()
            && self.writing.error.is_none()
            && self.obstacle(folder).is_none();
        let is_unaudited = self
            .memo
            .contact
            .is_some_and(|(_, summary)| summary.damaged_ms != self.memo.damaged_ms);
        let owes = writes
            && (is_unaudited || !self.outgoing.has_granted || self.owes_confirmation(folder));
        self.is_online()
            && self.reading.error.is_none()
            && (self.is_reading() || !self.comparison.is_done() || owes)
    }

    fn troubles_of(&self, folder: &FolderView) -> Vec<ReplicaTrouble> {
        let Replica { reading, writing, outgoing, comparison, .. } = self;
        let error = [reading, writing].into_iter().find_map(|retry| match retry.error.clone()? {
            // The member list may reach the replica a moment after this node.
            ReplicaError::Connection(_) | ReplicaError::Denied(Denial::Busy | Denial::NoAccess)
                if retry.failures < REPORTED_AFTER || !self.is_online() =>
            {
                None
            }
            error => Some(error),
        });
        let error = error.or(self.obstacle(folder));
        let error = error.or((!outgoing.unfitting.is_empty()).then_some(Denial::Full.into()));
        let mut all = Vec::from_iter(error.map(ReplicaTrouble::Failing));
        if !outgoing.unreadable.is_empty() && outgoing.skipped.failures > REPORTED_AFTER {
            all.push(ReplicaTrouble::Unreadable(
                outgoing.unreadable.len(),
                first_paths(&outgoing.unreadable),
            ));
        }
        if !comparison.disputed.is_empty() {
            all.push(ReplicaTrouble::Unvouched(
                comparison.disputed.len(),
                first_paths(&comparison.disputed),
            ));
        }
        if !comparison.lost.is_empty() {
            all.push(ReplicaTrouble::Lost(comparison.lost.len(), first_paths(&comparison.lost)));
        }
        // Dismissing it would also give up the lost files, which their own report says.
        all.extend(
            self.memo.incident.filter(|_| comparison.lost.is_empty()).map(ReplicaTrouble::Incident),
        );
        all
    }

    fn status(&self, folder: &FolderView, is_touched: bool, unix_ms: u64) -> MemberStatus {
        let presence = match &self.reading.error {
            _ if !self.is_online() || !folder.is_active() => Presence::Offline,
            Some(ReplicaError::Denied(Denial::Disk(_) | Denial::Declined)) => Presence::Stopped,
            None if self.log.was_read && !self.is_locked(folder) => Presence::Online,
            _ => Presence::Connecting,
        };
        let is_certain = *folder.phase == Phase::Running
            && !self.is_catching_up(folder)
            && self.reading.error.is_none();
        let Replica { memo, outgoing, .. } = self;
        MemberStatus {
            presence,
            last_contact_ms: memo
                .contact
                .map(|(at_ms, _)| if presence == Presence::Online { unix_ms } else { at_ms }),
            backlog: self
                .known_backlog(folder, is_touched)
                .filter(|count| *count > 0 || is_certain),
            failing: outgoing.unfitting.len() as u64,

            replica: Some(ReplicaStatus {
                name: self.name_of(folder),
                disk: self.disk.clone(),
                summary: memo.contact.map(|(_, summary)| summary),
                verified_ms: memo.verified_ms,
                recovery: self.listed.recovery,
                needs_code: self.obstacle(folder) == Some(ReplicaError::ExposedCode),
                troubles: self.troubles_of(folder),
            }),
            ..MemberStatus::unknown(self.id)
        }
    }
}
