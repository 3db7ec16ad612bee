//! Follows the log of a replica.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::{Purpose, Replica, Retry, stand_in};
use crate::folders::event::{Effect, Reader};
use crate::folders::folder::{Folder, Turn};
use crate::folders::frame::MEMBERS_MAX;
use crate::folders::history::Fate;
use crate::folders::problem::FolderProblem;
use crate::folders::replica::job::{Done, LogPage, LoggedVersion, Task};
use crate::folders::replica::ledger::{Ledger, Slot};
use crate::folders::replica::log::{OpenRecord, Position};
use crate::folders::replica::protocol::ReplicaError;
use crate::folders::replica::record::{Condition, LogHead};
use crate::folders::replica::status::{Incident, ReplicaTrouble};
use crate::mesh::NodeId;
use crate::mesh::access::FolderRole;

/// How often a log is read without a cause. A linked replica reports new records by itself.
const POLL_EVERY: Duration = Duration::from_secs(300);
/// The same in low-power mode.
const LOW_POWER_POLL_EVERY: Duration = Duration::from_secs(6 * 3_600);

/// What a record says about its writer's index.
#[derive(Debug)]
pub(super) struct Confirmation {
    pub digest: u64,
    number: u64,
    /// The time by this node's clock.
    at_ms: u64,
}

/// What the log has said so far.
#[derive(Debug, Default)]
pub(super) struct LogView {
    pub ledger: Ledger,
    pub position: Option<Position>,
    /// Whether the last job has reached its end, and whether any job has.
    pub is_at_end: bool,
    pub was_read: bool,
    /// Where a gap has ended, because of which it is read from its oldest record.
    gap_end: Option<u64>,
    /// The last record that only this node's copy had.
    lacking: Option<u64>,
    /// The user has given up the unreadable records before this number.
    given_up: u64,
    /// The devices that have written records, and whether each was trusted when they were read.
    pub signers: BTreeMap<NodeId, bool>,
    /// The last record of each trusted writer.
    pub confirmations: BTreeMap<NodeId, Confirmation>,
    /// The folder's count of changes and its digest when those were last compared with the index.
    compared: Option<(u64, u64)>,
}

/// All states of a replica, with all their content. A checkpoint needs that, because whatever it
/// does not repeat expires.
pub(super) struct WholeState<'a>(&'a Ledger);

impl<'a> WholeState<'a> {
    pub fn ledger(&self) -> &'a Ledger {
        self.0
    }
}

impl LogView {
    pub fn is_whole(&self) -> bool {
        self.position.is_none_or(|position| position.is_whole())
    }

    /// Whether a recovery could not read the present state from the replica.
    pub fn is_damaged(&self) -> bool {
        !self.is_whole()
            || self.position.is_some_and(|position| self.lacking >= Some(position.base))
    }

    /// Why the replica may have states that this node does not know.
    pub fn doubt(&self) -> Option<ReplicaError> {
        let position = self.position.filter(|position| self.is_at_end && !position.is_whole())?;
        let why = if position.is_undecryptable {
            ReplicaError::Undecryptable
        } else {
            ReplicaError::Incomplete
        };
        (position.whole_from > self.given_up).then_some(why)
    }

    pub fn whole_state(&self) -> Option<WholeState<'_>> {
        let is_whole = self.is_at_end && self.doubt().is_none() && !self.ledger.has_lost();
        is_whole.then_some(WholeState(&self.ledger))
    }

    pub fn give_up(&mut self) {
        self.given_up = self.position.map_or(0, |position| position.whole_from);
    }
}

impl Folder {
    /// Whether a device's records count. That it has the `Write` key is proved by their other signature.
    pub(in crate::folders::folder) fn trusts_signer(&self, id: &NodeId) -> bool {
        FolderRole::Write == if *id == self.me { self.own_role } else { self.role(id) }
    }

    pub(super) fn read_log(&mut self, replica: &mut Replica, turn: &mut Turn) {
        if replica.poll_at <= turn.now {
            let saves_power = turn.graph.saves_power_with(&replica.id);
            replica.poll_at =
                turn.now + if saves_power { LOW_POWER_POLL_EVERY } else { POLL_EVERY };
            replica.is_stale = true;
            // The records may have come back.
            if replica.log.doubt() == Some(ReplicaError::Incomplete)
                && replica.is_linked
                && replica.audit.is_none()
            {
                replica.restart(turn);
            }
            // This keeps a direct link, and dials a replica that the mesh does not reach.
            if !replica.is_reachable || turn.direct.contains(&replica.id) {
                turn.out.push(Effect::NeedLink { peer: replica.id });
            }
        }
        if replica.is_linked
            && replica.is_stale
            && replica.reading.at <= turn.now
            && !replica.uses_log()
        {
            replica.is_stale = false;
            let task = Task::Read {
                from: replica.log.position,
                seen: replica.memo.seen,
                with_history: replica.log.gap_end.is_some() || replica.needs_old_keys(),
                audits: replica.audit.is_some(),
                code: replica.code().filter(|_| replica.log.position.is_none()),
            };
            self.start(replica, Purpose::Read, task, turn);
        }
    }

    pub(super) fn read_failed(
        &mut self,
        replica: &mut Replica,
        error: ReplicaError,
        turn: &mut Turn,
    ) {
        replica.is_stale = true;
        if error == ReplicaError::RolledBack {
            replica.memo.seen = LogHead::default();
            replica.memo.backlog = None;
            replica.restart(turn);
            self.note_incident(replica, Incident::RolledBack, turn);
            replica.reading.postpone(turn.now);
        } else {
            replica.fail_commands(&error, turn);
            replica.reading.fail(error, turn.now);
        }
        self.disconnect(replica, turn);
    }

    pub(super) fn note_incident(
        &mut self,
        replica: &mut Replica,
        incident: Incident,
        turn: &mut Turn,
    ) {
        if replica.memo.incident.replace(incident) != Some(incident) {
            self.warn(
                FolderProblem::Replica(self.name_of(replica), ReplicaTrouble::Incident(incident)),
                turn,
            );
            self.state_changed(turn.now);
        }
    }

    fn note_damaged_log(&mut self, replica: &mut Replica, turn: &mut Turn) {
        self.note_incident(replica, Incident::Damaged, turn);
        replica.audit.iter_mut().for_each(|audit| audit.report.log_repaired = true);
    }

    pub(super) fn log_read(&mut self, replica: &mut Replica, page: LogPage, turn: &mut Turn) {
        let LogPage { summary, keyring, position, records, lacking, was_refilled } = page;
        let opens_more = keyring.keys.len() > replica.keyring.keys.len()
            && !(replica.log.is_whole() && position.is_whole())
            && position.whole_from > replica.log.given_up;
        replica.outgoing.has_granted &= keyring.latest == replica.keyring.latest;
        replica.keyring = Arc::new(keyring);
        replica.reading = Retry::default();
        if let Some((_, old)) = replica.memo.contact.replace((turn.unix_ms, summary)) {
            if old.room < summary.room {
                replica.outgoing.skipped.at = turn.now;
            }
            // The replica has repaired itself.
            if old.damaged_ms < summary.damaged_ms && old.missing == 0 && summary.missing == 0 {
                self.note_incident(replica, Incident::Damaged, turn);
            }
        }
        if was_refilled {
            self.note_damaged_log(replica, turn);
        }
        if opens_more {
            return replica.restart(turn);
        }
        if !records.is_empty() && replica.writing.error.is_none() {
            replica.writing = Retry::default();
        }
        for record in records {
            let at_ms = turn.unix_ms.saturating_sub(summary.now_ms.saturating_sub(record.at_ms));
            self.follow_record(replica, record, at_ms, turn);
        }
        replica.log.lacking = replica.log.lacking.max(lacking);
        if replica.log.position.replace(position).is_none_or(|old| old.base < position.base) {
            // A checkpoint with a gap may have repeated any of the earlier states.
            if position.is_whole() {
                for path in replica.log.ledger.rebase(position.base, replica.needs_old_keys()) {
                    replica.comparison.touch(&path);
                }
            }
            replica.outgoing.checkpoint = None;
            // Members that begin to read at the base need a new confirmation.
            replica
                .log
                .confirmations
                .retain(|id, last| *id != self.me || last.number >= position.base);
        }
        if position.head.next >= replica.memo.seen.next && position.head != replica.memo.seen {
            replica.memo.seen = position.head;
            self.state_changed(turn.now);
        }
        replica.log.is_at_end = position.head.next >= summary.head.next;
        if !replica.log.is_at_end {
            replica.is_stale = true;
            return;
        }
        if !position.is_whole() && replica.log.gap_end.is_none() && !self.is_locked(replica) {
            replica.restart(turn);
            replica.log.gap_end = Some(position.whole_from);
            return;
        }
        if !std::mem::replace(&mut replica.log.was_read, true) {
            replica.comparison.sweep();
        }
        if replica.log.is_damaged() && (position.is_whole() || !position.is_undecryptable) {
            self.note_damaged_log(replica, turn);
        }
        self.connect(replica, turn);
    }

    /// `at_ms`: the time of the record by this node's clock.
    fn follow_record(
        &mut self,
        replica: &mut Replica,
        record: OpenRecord,
        at_ms: u64,
        turn: &mut Turn,
    ) {
        let OpenRecord { number, signer, content, .. } = record;
        let is_trusted = self.trusts_signer(&signer);
        if is_trusted || replica.log.signers.len() < MEMBERS_MAX {
            replica.log.signers.insert(signer, is_trusted);
        }
        if is_trusted {
            replica
                .log
                .confirmations
                .insert(signer, Confirmation { digest: content.digest, number, at_ms });
            replica.memo.heard_ms.insert(signer, at_ms);
            replica.log.compared = None;
            self.writer_named(signer, turn);
        }
        // An old log may have files whose deletion this node has forgotten.
        let may_revive = self.state.horizon_ns.is_some()
            && (replica.memo.incident == Some(Incident::RolledBack)
                || replica.log.gap_end > Some(number))
            && !replica.log.was_read;
        replica.log.ledger.count_record();
        for (path, mut stored) in content.changes.into_vec() {
            let revives =
                may_revive && self.index.get(&path).is_none() && !self.is_ignored(&path, false);
            if stored.condition == Condition::Sound && (!is_trusted || revives) {
                stored.condition = Condition::Unvouched;
            }
            replica.log.ledger.set(&path, &Slot { number, stored }, record.at_ms);
            replica.outgoing.ready.remove(&*path);
            if replica.log.was_read {
                replica.comparison.touch(&path);
            }
        }
    }

    /// A writer that is out of reach has everything, if its last record has the digest of this index.
    pub(super) fn follow_confirmations(&mut self, replica: &mut Replica, turn: &Turn) {
        let digest = self.index.digest();
        if replica.log.compared.replace((self.state.changes, digest))
            == Some((self.state.changes, digest))
        {
            return;
        }
        for (id, last) in &replica.log.confirmations {
            if !self.may_write(id) || self.members.contains_key(id) {
                continue;
            }
            let record = self.state.members.entry(*id).or_default();
            let before = *record;
            // What the member has said on a link since then counts more.
            if last.digest == digest && last.at_ms >= record.last_contact_ms {
                record.backlog = Some(0);
                record.changes = self.state.changes;
            }
            if *record != before {
                self.state_changed(turn.now);
            }
        }
    }

    /// A replica has listed its versions for a command.
    pub(super) fn history_listed(
        &mut self,
        replica: &mut Replica,
        query: u64,
        result: Result<Done, ReplicaError>,
        turn: &mut Turn,
    ) {
        let reader = Reader { peer: Some(stand_in(&replica.id)), query };
        let Ok(Done::History(history)) = result else {
            return self.listed(reader, 0, Err(String::new()), turn);
        };
        let now_ms = history.now_ms;
        self.date_listing(query, &history, turn);
        let mut versions = Vec::with_capacity(history.versions.len());
        for LoggedVersion { listed, key, .. } in history.versions {
            if let Some(content) = listed.record.seen.kind.content().filter(|_| listed.available) {
                replica.log.ledger.note_key(&content, key);
                replica.listed_keys.insert(content, key);
            }
            // What is not applied here can be restored like an earlier version.
            if listed.record.fate == Fate::Current
                && replica.comparison.disputed.get(&listed.path).is_some()
            {
                let mut earlier = listed.clone();
                earlier.record.fate = Fate::Conflict;
                earlier.record.until_ms = listed.record.since_ms;
                versions.push(earlier);
            }
            versions.push(listed);
        }
        self.listed(reader, now_ms, Ok((versions, None)), turn);
    }
}
