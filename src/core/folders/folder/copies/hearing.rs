//! Turns what members say, and what the logs of replicas show, into observations.

use kith_mesh::NodeId;

use super::{Copies, Saving};
use crate::copies::{Intake, Note, SHORT_DIGEST, SLACK_MS, Statement, Summary};
use crate::folder::replicas::{Confirmation, Replicas};
use crate::folder::{FolderView, Turn};
use crate::index::{Index, is_within};

/// A link that ends this long after its last frame may have been dead during a sleep.
const LINK_QUIET_MAX_MS: u64 = 10 * 60_000;

/// A record is dated when it arrives, so it may be this much older than its date. Within that
/// time, it does not show that changes which are known to be missing are on the replica.
const APPEND_TAKES_MS: u64 = 60_000;

impl Copies {
    /// A member has sent the digest of its index.
    pub fn compared(&mut self, id: NodeId, unix_ms: u64) {
        self.observation(id).summary.heard_ms = unix_ms;
    }

    /// A member has sent entries that no statement has announced.
    pub fn surprised_by(&mut self, id: NodeId, unix_ms: u64) {
        self.observation(id).surprise(unix_ms);
    }

    /// A conversation has ended.
    pub fn parted(&mut self, id: &NodeId, is_unfinished: bool, unix_ms: u64) {
        let Some(one) = self.memo.observations.get_mut(id) else { return };
        if is_unfinished {
            one.delivered = None;
        } else if unix_ms.abs_diff(one.summary.heard_ms) < LINK_QUIET_MAX_MS {
            one.summary.heard_ms = unix_ms;
        }
    }

    /// A member has made a statement. Returns whether it has dropped files since its last one.
    pub fn stated(
        &mut self,
        id: NodeId,
        statement: &Statement,
        folder: &FolderView,
        replicas: &mut Replicas,
    ) -> bool {
        let Some(member) = folder.members.get(&id) else { return false };
        let unix_ms = statement.summary.heard_ms;
        let flush = self.flush;
        let one = self.observation(id);
        let intake = member.has_delivered().then(|| member.receipt.intake(one.dismissed));
        // Another member may have passed on a later one.
        if statement.summary.mark >= one.summary.mark {
            one.update(statement.summary);
            one.delivered = intake.or(one.delivered);
            one.copied_to.extend(copies_of(statement, folder, replicas));
        }
        one.is_incomplete = statement.is_incomplete;
        let lacked = statement.notes.iter().filter(|note| note.intake.leaves_files());
        one.strangers = lacked.map(|note| note.id).filter(|id| id != folder.me).collect();
        one.has_flushed |= flush > 0 && statement.flushed == flush;
        let unconfirmed = member.unconfirmed().filter(|_| statement.has_rest);
        one.has_named_gaps = unconfirmed.is_some();
        let earlier = one.dropped_at.replace(statement.dropped_at);
        let has_dropped = earlier.is_some_and(|mark| mark != statement.dropped_at);
        if has_dropped {
            self.memo.exposure.invalidate(id, unix_ms);
        }
        let gaps = Vec::from_iter(statement.gaps.iter().map(|(start, end)| (&**start, &**end)));

        if self.memo.exposure.reported(id, &gaps, unconfirmed, folder.index, unix_ms) {
            self.saving = self.saving.max(Saving::Soon);
        }
        self.memo.is_new &= statement.is_new || intake.is_none();
        let copies = copies_of(statement, folder, replicas);
        for note in statement.notes.iter().filter(|note| note.id != id) {
            if note.id == *folder.me {
                // A higher mark refutes what the members wrongly believe, as after a rollback.
                if (note.summary.mark, note.summary.changed_ms) > (self.memo.mark, None) {
                    self.memo.mark = note.summary.mark.saturating_add(1);
                }
                continue;
            }
            if self.take_note(note) {
                replicas.refresh(Some(&note.id));
            }
            if let Some(one) = self.memo.observations.get_mut(&note.id)
                && note.intake == Intake::All
                && note.summary.includes(&one.summary)
            {
                one.copied_to.extend(copies.iter().chain([&id]));
                one.inherit(intake.unwrap_or_default());
            }
        }
        has_dropped
    }

    /// Returns whether it is news.
    fn take_note(&mut self, note: &Note) -> bool {
        let Some(one) = self.memo.observations.get_mut(&note.id) else { return false };
        one.backup_ms = note.backup_ms.max(one.backup_ms);
        let is_news = one.intake == Intake::Unheard || note.summary.is_after(&one.summary);
        if is_news {
            one.update(note.summary);
        } else if note.summary.heard_ms > one.summary.heard_ms.saturating_add(SLACK_MS)
            && note.summary.includes(&one.summary)
        {
            one.summary.heard_ms = note.summary.heard_ms;
        }
        if let (Intake::Unfinished, Intake::Lacks(_)) = (one.intake, note.intake) {
            one.intake = note.intake;
        }
        is_news
    }

    /// A holder is known to have all of this index, although it has not said so here.
    pub fn has_all(&mut self, id: NodeId) {
        self.memo.exposure.lacking.insert(id, Default::default());
    }

    pub fn confirms_all(&self, id: &NodeId, index: &Index) -> bool {
        !self.memo.exposure.lacks_files(id, index)
    }

    /// Whether a holder has confirmed the files at and below a path.
    pub fn confirms(&self, id: &NodeId, path: &str, index: &Index) -> bool {
        self.memo.exposure.lacking.get(id).is_some_and(|lacking| {
            let mut files = index
                .starting_with(path)
                .filter(|(file, row)| is_within(file, path) && row.kind().has_content());
            lacking.is_empty() || files.all(|(file, _)| !lacking.contains(&file))
        })
    }

    /// A member is about to remove a file.
    pub fn frees(&mut self, id: &NodeId, path: &str, index: &Index, unix_ms: u64) {
        if let Some(lacking) = self.memo.exposure.lacking.get_mut(id) {
            lacking.insert(path, unix_ms, index);
        }
    }

    /// A page of a replica's log was read. `is_latest`: whether nothing hints at further records.
    pub fn read(&mut self, id: NodeId, mut summary: Summary, is_latest: bool) {
        let known = self.observation(id).summary;
        if summary.mark < known.mark && !is_latest {
            return;
        }
        if summary.mark < known.mark {
            // It has lost records.
            self.memo.observations.values_mut().for_each(|one| _ = one.copied_to.remove(&id));
            self.memo.exposure.invalidate(id, summary.heard_ms);
        } else if summary.mark == known.mark {
            summary.digest = summary.digest.or(known.digest);
        }
        self.observation(id).update(summary);
    }

    pub(super) fn follow_replicas(
        &mut self,
        folder: &FolderView,
        replicas: &Replicas,
        turn: &Turn,
    ) {
        for (id, replica) in replicas.iter().filter(|(id, _)| replicas.is_source(id)) {
            let one = self.observation(id);
            let intake = replicas.intake(replica, one.summary.mark, folder);
            one.delivered = intake.or(one.delivered);
            for (writer, record) in replica.confirmations() {
                if !folder.members.contains_key(writer) && record.at_ms <= turn.unix_ms {
                    self.follow_writer((writer, record), id, intake, folder);
                }
            }
        }
    }

    /// A writer's last record shows what it had then, and whether the replica has all of that.
    fn follow_writer(
        &mut self,
        (id, record): (&NodeId, &Confirmation),
        replica: NodeId,
        intake: Option<Intake>,
        folder: &FolderView,
    ) {
        let Some(one) = self.memo.observations.get_mut(id) else { return };
        let known = one.summary;
        let logged = Summary {
            changed_ms: Some(record.at_ms),
            digest: Some(record.digest & SHORT_DIGEST),
            heard_ms: record.at_ms,
            ..known
        };
        let follows_record = one.record.is_some_and(|(on, number, digest)| {
            on == replica && number < record.number && Some(digest) == known.digest
        });
        let slack_ms =
            if matches!(one.intake, Intake::Lacks(_)) { APPEND_TAKES_MS } else { SLACK_MS };
        if logged.is_like(&known) {
            one.summary.heard_ms = known.heard_ms.max(record.at_ms);
        } else if follows_record || record.at_ms > known.heard_ms.saturating_add(slack_ms) {
            one.update(logged);
        } else {
            return;
        }
        one.record = Some((replica, record.number, record.digest & SHORT_DIGEST));
        // The records of versions before 0.6 never say that more is to be uploaded.
        let has_met = folder.state.members.get(id).is_some_and(|one| one.last_contact_ms > 0);
        if record.is_finished() {
            one.copied_to.extend((known.mark > 0 || !has_met).then_some(replica));
            one.inherit(intake.unwrap_or_default());
            self.memo.is_new &= intake.is_none();
        }
    }
}

/// The holders that have all of a member's files.
fn copies_of(statement: &Statement, folder: &FolderView, replicas: &Replicas) -> Vec<NodeId> {
    let ids = statement.notes.iter().filter(|note| note.has_all).map(|note| note.id);
    ids.filter(|id| folder.is_member(id) || replicas.get(id).is_some()).collect()
}
