//! Describes the replicas of a folder, for people and for the next run.

use super::Replica;
use crate::folders::folder::{Folder, Phase};
use crate::folders::packed::PackedMap;
use crate::folders::replica::protocol::{Denial, ReplicaError};
use crate::folders::replica::status::{ReplicaMemo, ReplicaStatus, ReplicaTrouble};
use crate::folders::status::{MemberStatus, PATHS_SHOWN, Presence};

/// A failure that usually passes is reported once it has happened this often.
const REPORTED_AFTER: u32 = 3;

fn first_paths(paths: &PackedMap) -> Vec<String> {
    paths.iter_from("").take(PATHS_SHOWN).map(|item| item.path()).collect()
}

impl Replica {
    fn is_online(&self) -> bool {
        (self.is_reachable || self.is_linked) && !self.is_older
    }
}

impl Folder {
    pub(super) fn name_of(&self, replica: &Replica) -> String {
        self.access.name(&replica.id).map_or_else(|| replica.id.short(), str::to_owned)
    }

    /// Number of rows that a replica lacked when it was last read.
    fn known_backlog(&self, replica: &Replica) -> Option<u64> {
        if !replica.log.was_read {
            let (backlog, changes) = replica.memo.backlog?;
            return Some(backlog + self.state.changes.saturating_sub(changes));
        }
        let is_unsure = self.replicas.is_touched()
            || !replica.comparison.is_done()
            || replica.log.is_damaged()
            || self.obstacle(replica).is_some()
            || self.writes_replicas()
                && replica
                    .keyring
                    .latest
                    .as_ref()
                    .is_none_or(|latest| latest.recovery != replica.listed.recovery)
            || !replica.outgoing.ready.is_empty();
        Some(replica.comparison.behind.len().max(is_unsure.into()) as u64)
    }

    /// Whether a reachable replica may have changes that this node has not seen, or lacks a record without changes.
    fn is_catching_up(&self, replica: &Replica) -> bool {
        let writes = replica.is_linked
            && self.writes_replicas()
            && replica.writing.error.is_none()
            && self.obstacle(replica).is_none();
        let is_unaudited = replica
            .memo
            .contact
            .is_some_and(|(_, summary)| summary.damaged_ms != replica.memo.damaged_ms);
        let owes = writes
            && (is_unaudited || !replica.outgoing.has_granted || self.owes_confirmation(replica));
        replica.is_online()
            && replica.reading.error.is_none()
            && (replica.is_reading() || !replica.comparison.is_done() || owes)
    }

    pub(in crate::folders::folder) fn awaits_replicas(&self) -> bool {
        self.replicas.all.values().any(|replica| self.is_catching_up(replica))
    }

    /// Number of changes that a reachable replica has and the puller does not know yet.
    pub(in crate::folders::folder) fn owed_by_replicas(&self) -> usize {
        let online = self.replicas.all.values().filter(|replica| replica.is_online());
        online.map(|replica| replica.comparison.incoming()).max().unwrap_or(0)
    }

    pub(in crate::folders::folder) fn is_on_all_replicas(&self) -> bool {
        self.replicas.all.values().all(|replica| self.known_backlog(replica) == Some(0))
    }

    pub(super) fn memo_of(&self, replica: &Replica) -> ReplicaMemo {
        ReplicaMemo {
            backlog: self.known_backlog(replica).map(|backlog| (backlog, self.state.changes)),
            ..replica.memo.clone()
        }
    }

    /// Copies what is known about the replicas into the state.
    pub(in crate::folders::folder) fn record_replicas(&mut self) {
        let memos = Vec::from_iter(
            self.replicas.all.values().map(|replica| (replica.id, self.memo_of(replica))),
        );
        self.state.replicas.extend(memos);
    }

    /// The names of the replicas that were removed from the network, unless the folder has another one.
    pub(in crate::folders::folder) fn removed_replicas(&self) -> Vec<String> {
        let known = self.state.replicas.keys().filter(|_| self.replicas.all.is_empty());
        known
            .filter_map(|id| self.access.roster.as_ref()?.lost_replica(self.id.0, id).cloned())
            .collect()
    }

    pub(in crate::folders::folder) fn replica_statuses(
        &self,
        unix_ms: u64,
    ) -> impl Iterator<Item = MemberStatus> {
        self.replicas.all.values().map(move |replica| {
            let presence = match &replica.reading.error {
                _ if !replica.is_online() || !self.is_active() => Presence::Offline,
                Some(ReplicaError::Denied(Denial::Disk(_) | Denial::Declined)) => Presence::Stopped,
                None if replica.log.was_read && !self.is_locked(replica) => Presence::Online,
                _ => Presence::Connecting,
            };
            let is_certain = self.phase == Phase::Running
                && !self.is_catching_up(replica)
                && replica.reading.error.is_none();
            let Replica { memo, outgoing, .. } = replica;
            MemberStatus {
                id: replica.id,
                presence,
                writer: false,
                last_contact_ms: memo
                    .contact
                    .map(|(at_ms, _)| if presence == Presence::Online { unix_ms } else { at_ms }),
                backlog: self.known_backlog(replica).filter(|count| *count > 0 || is_certain),
                failing: outgoing.unfitting.len() as u64,
                differing: 0,
                partial: false,
                legacy: false,
                replica: Some(ReplicaStatus {
                    name: self.name_of(replica),
                    summary: memo.contact.map(|(_, summary)| summary),
                    verified_ms: memo.verified_ms,
                    recovery: replica.listed.recovery,
                    needs_code: self.obstacle(replica) == Some(ReplicaError::ExposedCode),
                    troubles: self.troubles_of(replica),
                }),
            }
        })
    }

    fn troubles_of(&self, replica: &Replica) -> Vec<ReplicaTrouble> {
        let Replica { reading, writing, outgoing, comparison, .. } = replica;
        let error = [reading, writing].into_iter().find_map(|retry| match retry.error.clone()? {
            // The member list may reach the replica a moment after this node.
            ReplicaError::Connection(_) | ReplicaError::Denied(Denial::Busy | Denial::NoAccess)
                if retry.failures < REPORTED_AFTER || !replica.is_online() =>
            {
                None
            }
            error => Some(error),
        });
        let error = error.or(self.obstacle(replica));
        let error = error.or((!outgoing.unfitting.is_empty()).then_some(Denial::Full.into()));
        let mut all = Vec::from_iter(
            replica
                .is_older
                .then_some(ReplicaTrouble::OlderVersion)
                .or(error.map(ReplicaTrouble::Failing)),
        );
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
            replica
                .memo
                .incident
                .filter(|_| comparison.lost.is_empty())
                .map(ReplicaTrouble::Incident),
        );
        all
    }
}
