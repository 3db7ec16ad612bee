//! Follows the log of a replica.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_mesh::NodeId;

use super::{Acceptances, Action, Purpose, Replica, Retry};
use crate::copies::SHORT_DIGEST;
use crate::event::Effect;
use crate::folder::{FolderView, Turn};
use crate::frame::MEMBERS_MAX;
use crate::history::{Fate, ListedRecord};
use crate::index::Index;
use crate::problem::FolderProblem;
use crate::replica::job::{LogPage, LoggedVersion, ReplicaHistory, Task};
use crate::replica::ledger::{Ledger, Slot};
use crate::replica::log::{LogPosition, OpenRecord};
use crate::replica::protocol::ReplicaError;
use crate::replica::record::{Condition, LogHead};
use crate::replica::status::{Incident, ReplicaTrouble};

/// How often a log is read without a cause. A linked replica reports new records by itself.
const POLL_EVERY: Duration = Duration::from_secs(300);
/// The same in low-power mode.
const LOW_POWER_POLL_EVERY: Duration = Duration::from_hours(6);
const ANSWERED_WITHIN_MS: u64 = 600_000;

/// What a record says about its writer's index.
#[derive(Debug)]
pub(in crate::folder) struct Confirmation {
    pub digest: u64,
    pub number: u64,
    /// The time by this node's clock.
    pub at_ms: u64,
}

impl Confirmation {
    /// A writer that has more to upload sets all upper bits of its digest.
    pub(super) fn digest_of(index: u64, is_finished: bool) -> u64 {
        if is_finished { index } else { index | !SHORT_DIGEST }
    }

    /// Whether the replica had all of the writer's index after this record.
    pub fn is_finished(&self) -> bool {
        crate::replica::record::is_finished(self.digest)
    }
}

/// What the log has said so far.
#[derive(Debug, Default)]
pub(super) struct LogView {
    pub ledger: Ledger,
    pub position: Option<LogPosition>,
    /// Whether the last job has reached its end, and whether any job has.
    pub is_at_end: bool,
    pub was_read: bool,
    /// Where a gap has ended, because of which it is read from its oldest record.
    gap_end: Option<u64>,
    /// Whether a device that is not trusted has written a state, and whether the log is therefore
    /// read from its oldest record.
    has_suspects: bool,
    traces_suspects: bool,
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

impl Replica {
    pub fn read_log(&mut self, folder: &FolderView, turn: &mut Turn) {
        // A disk is read when it is attached, and then left to sleep.
        if self.poll_at <= turn.now && self.disk.is_none() {
            let saves_power = turn.graph.saves_power_with(&self.id);
            self.poll_at = turn.now + if saves_power { LOW_POWER_POLL_EVERY } else { POLL_EVERY };
            self.is_stale = true;
            // The records may have come back.
            if self.log.doubt() == Some(ReplicaError::Incomplete)
                && self.is_linked
                && self.audit.is_none()
            {
                self.restart(turn);
            }
            // This keeps a direct link, and dials a replica that the mesh does not reach.
            if !self.is_reachable || turn.direct.contains(&self.id) {
                turn.out.push(Effect::NeedLink { peer: self.id });
            }
        }
        if self.is_linked && self.is_stale && self.reading.at <= turn.now && !self.uses_log() {
            self.is_stale = false;
            let task = Task::Read {
                from: self.log.position,
                seen: self.memo.seen,
                with_history: self.log.gap_end.is_some()
                    || self.log.traces_suspects
                    || self.needs_old_keys(),
                audits: self.audit.is_some(),
                code: self.code().filter(|_| self.log.position.is_none()),
            };
            self.start(folder, Purpose::Read, task, turn);
        }
    }

    pub(super) fn read_failed(
        &mut self,
        folder: &FolderView,
        error: ReplicaError,
        turn: &mut Turn,
    ) {
        self.is_stale = true;
        if error == ReplicaError::RolledBack {
            self.memo.seen = LogHead::default();
            self.memo.backlog = None;
            self.restart(turn);
            self.note_incident(folder, Incident::RolledBack, turn);
            self.reading.postpone(turn.now);
        } else {
            self.fail_commands(&error, turn);
            self.reading.fail(error, turn.now);
        }
        self.disconnect(turn);
    }

    pub(super) fn note_incident(
        &mut self,
        folder: &FolderView,
        incident: Incident,
        turn: &mut Turn,
    ) {
        if self.memo.incident.replace(incident) != Some(incident) {
            folder.warn(
                FolderProblem::Replica(self.name_of(folder), ReplicaTrouble::Incident(incident)),
                turn,
            );
            self.actions.push(Action::Save);
        }
    }

    fn note_damaged_log(&mut self, folder: &FolderView, turn: &mut Turn) {
        self.note_incident(folder, Incident::Damaged, turn);
        self.audit.iter_mut().for_each(|audit| audit.report.log_repaired = true);
    }

    pub(super) fn log_read(&mut self, folder: &FolderView, page: LogPage, turn: &mut Turn) {
        let LogPage { summary, keyring, position, records, lacking, was_refilled } = page;
        let opens_more = keyring.keys.len() > self.keyring.keys.len()
            && !(self.log.is_whole() && position.is_whole())
            && position.whole_from > self.log.given_up;
        self.outgoing.has_granted &= keyring.latest == self.keyring.latest;
        self.keyring = Arc::new(keyring);
        self.reading = Retry::default();
        if let Some((_, old)) = self.memo.contact.replace((turn.unix_ms, summary)) {
            if old.room < summary.room {
                self.outgoing.skipped.at = turn.now;
            }
            // The replica has repaired itself.
            if old.damaged_ms < summary.damaged_ms && old.missing == 0 && summary.missing == 0 {
                self.note_incident(folder, Incident::Damaged, turn);
            }
        }
        if was_refilled {
            self.note_damaged_log(folder, turn);
        }
        if opens_more {
            return self.restart(turn);
        }
        if !records.is_empty() && self.writing.error.is_none() {
            self.writing = Retry::default();
        }
        // This device may have slept since the answer.
        let has_slept = turn.unix_ms.saturating_sub(self.asked_ms) > ANSWERED_WITHIN_MS;
        let answered_ms = if has_slept { self.asked_ms } else { turn.unix_ms };
        let mut early = Acceptances::new();
        for record in records {
            let at_ms = answered_ms.saturating_sub(summary.now_ms.saturating_sub(record.at_ms));
            for (_, stored) in record.content.changes.iter() {
                let version = &stored.entry.version;
                folder.note_early(
                    version,
                    at_ms.max(record.at_ms).max(version.latest()),
                    &mut early,
                );
            }
            self.follow_record(folder, record, at_ms);
        }
        self.actions.extend((!early.is_empty()).then_some(Action::Accept(early)));
        self.log.lacking = self.log.lacking.max(lacking);
        if self.log.position.replace(position).is_none_or(|old| old.base < position.base) {
            // A checkpoint with a gap may have repeated any of the earlier states.
            if position.is_whole() {
                for path in self.log.ledger.rebase(position.base, self.needs_old_keys()) {
                    // The root has attributes, but no entry.
                    if path.is_empty() {
                        self.recording.touch("")
                    } else {
                        self.comparison.touch(&path)
                    }
                }
            }
            self.outgoing.checkpoint = None;
            // Members that begin to read at the base need a new confirmation.
            self.log
                .confirmations
                .retain(|id, last| id != folder.me || last.number >= position.base);
        }
        if position.head.next >= self.memo.seen.next && position.head != self.memo.seen {
            self.memo.seen = position.head;
            self.actions.push(Action::Save);
        }
        self.log.is_at_end = position.head.next >= summary.head.next;
        if !self.log.is_at_end {
            self.is_stale = true;
            return;
        }
        if !position.is_whole() && self.log.gap_end.is_none() && !self.is_locked(folder) {
            self.restart(turn);
            self.log.gap_end = Some(position.whole_from);
            return;
        }
        let has_history = self.log.traces_suspects || self.log.gap_end.is_some();
        if self.log.has_suspects && !has_history && summary.first < summary.base {
            self.restart(turn);
            self.log.traces_suspects = true;
            return;
        }
        if !std::mem::replace(&mut self.log.was_read, true) {
            self.comparison.sweep();
        }
        if self.log.is_damaged() && (position.is_whole() || !position.is_undecryptable) {
            self.note_damaged_log(folder, turn);
        }
        self.connect();
    }

    /// `at_ms`: the time of the record by this node's clock.
    fn follow_record(&mut self, folder: &FolderView, record: OpenRecord, at_ms: u64) {
        let OpenRecord { number, signer, content, .. } = record;
        let is_trusted = folder.trusts_signer(&signer);
        if is_trusted || self.log.signers.len() < MEMBERS_MAX {
            self.log.signers.insert(signer, is_trusted);
        }
        if is_trusted {
            self.log
                .confirmations
                .insert(signer, Confirmation { digest: content.digest, number, at_ms });
            self.memo.heard_ms.insert(signer, at_ms);
            self.log.compared = None;
            self.actions.push(Action::Writer(signer));
        }
        // An old log may have files whose deletion this node has forgotten.
        let may_revive = folder.state.horizon_ns.is_some()
            && (self.memo.incident == Some(Incident::RolledBack)
                || self.log.gap_end > Some(number))
            && !self.log.was_read;
        self.log.ledger.count_record();
        self.log.ledger.set_attributes(number, &content);
        if self.log.was_read {
            content.attributes.iter().for_each(|(path, _)| self.recording.touch(path));
        }
        for (path, mut stored) in content.changes.into_vec() {
            let revives =
                may_revive && folder.index.get(&path).is_none() && folder.keeps(&path, false);
            // It is early only if the clocks of the replica, the signer and this node all say so.
            let written_ms = at_ms.max(record.at_ms).max(stored.entry.version.latest());
            // A checkpoint repeats what has been there before.
            let is_vouched = is_trusted
                || folder.trusted_signer_at(&signer, written_ms)
                || self.log.ledger.get(&path).is_some_and(|slot| slot.stored == stored);
            self.log.has_suspects |= !is_vouched;
            if stored.condition == Condition::Sound && (!is_vouched || revives) {
                stored.condition = Condition::Unvouched;
            }
            self.log.ledger.set(&path, &Slot { number, stored }, record.at_ms);
            self.outgoing.ready.remove(&*path);
            if self.log.was_read {
                self.comparison.touch(&path);
            }
        }
    }

    /// The last record of each trusted writer.
    pub fn confirmations(&self) -> &BTreeMap<NodeId, Confirmation> {
        &self.log.confirmations
    }

    /// A writer that is out of reach has everything, if its last record has the digest of this index.
    pub fn follow_confirmations(&mut self, folder: &FolderView) {
        let (changes, digest) = (folder.state.changes, folder.index.digest());
        if self.log.compared.replace((changes, digest)) == Some((changes, digest)) {
            return;
        }
        for (id, last) in &self.log.confirmations {
            if !folder.may_write(id) || folder.members.contains_key(id) {
                continue;
            }
            let before = folder.state.members.get(id).copied().unwrap_or_default();
            let mut record = before;
            // What the member has said on a link since then counts more.
            if (last.digest ^ digest) & SHORT_DIGEST == 0 && last.at_ms >= record.last_contact_ms {
                self.actions.push(Action::Equal(*id));
                record.backlog = Some(0);
                record.changes = changes;
            }
            self.actions.push(Action::Heard(*id, record));
            self.actions.extend((record != before).then_some(Action::Save));
        }
    }

    /// The versions that it has listed for a command. Their keys are kept for the restore.
    pub fn versions<'a>(
        &mut self,
        history: &'a ReplicaHistory,
        index: &Index,
    ) -> impl Iterator<Item = ListedRecord> + use<'a> {
        let mut disputed = BTreeSet::new();
        for LoggedVersion { listed, key } in history.versions() {
            let ListedRecord { path, record, available } = listed;
            let is_current = record.fate == Fate::Current;
            if let Some(content) = record.seen.kind.content().filter(|_| available) {
                self.log.ledger.note_key(&content, key);
                // Nearly all files are as the backup has them, and need not be fetched.
                if !is_current || index.get(&path).is_none_or(|row| row.seen() != record.seen) {
                    self.listed_keys.insert(content, key);
                }
            }
            if is_current && self.comparison.disputed.get(&path).is_some() {
                disputed.insert(path);
            }
        }
        history.versions().flat_map(move |LoggedVersion { listed, .. }| {
            // What is not applied here can be restored like an earlier version.
            let is_disputed =
                listed.record.fate == Fate::Current && disputed.contains(&listed.path);
            let earlier = is_disputed.then(|| {
                let mut earlier = listed.clone();
                earlier.record.fate = Fate::Conflict;
                earlier.record.until_ms = listed.record.since_ms;
                earlier
            });
            earlier.into_iter().chain([listed])
        })
    }
}
