//! What this device tells its members about the copies, and when that has changed.

use std::hash::{Hash, Hasher};
use std::mem::discriminant;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use xxhash_rust::xxh64::Xxh64;

use super::Copies;
use crate::copies::{Intake, Note, SHORT_DIGEST, Statement, Summary};
use crate::folder::FolderView;
use crate::folder::replicas::Replicas;
use crate::folder::wants::Wants;
use crate::index::Index;
use crate::member::{Member, Stamps};

/// With more wants than this, a statement does not name them, and so confirms nothing.
const WANTS_NAMED: usize = 64;
/// Times alone are worth a statement this often.
const TIMES_TOLD_MS: u64 = 6 * 3_600_000;
/// They are saved this often.
const TIMES_SAVED_MS: u64 = 3_600_000;

pub(super) fn hash_of(value: impl Hash) -> u64 {
    let mut hasher = Xxh64::new(0);
    value.hash(&mut hasher);
    hasher.finish()
}

impl Copies {
    /// The part of the statement that is the same for all members. `ignores_files`: whether the
    /// rules ignore files that a member has, so that this device cannot pass them on.
    pub fn statement(
        &self,
        ignores_files: bool,
        folder: &FolderView,
        replicas: &Replicas,
        unix_ms: u64,
    ) -> Statement {
        let memo = &self.memo;
        let heard = memo.observations.iter().filter(|(_, one)| one.intake != Intake::Unheard);
        // A member that has never seen a disk could do nothing to settle a doubt about it.
        let heard =
            heard.filter(|(id, one)| one.intake == Intake::All || !replicas.disks.contains_key(id));
        let notes = heard.map(|(id, one)| {
            let replica = replicas.get(id);
            let backlog =
                replica.map_or_else(|| folder.backlog_of(id), |one| replicas.backlog(one, folder));
            let backup = memo.backups.iter().find(|backup| backup.replica == *id);
            let is_whole = one.summary.digest == Some(folder.index.digest() & SHORT_DIGEST);
            Note {
                id: *id,
                summary: one.summary,
                intake: match one.intake {
                    Intake::All if ignores_files && !is_whole => Intake::Selected,
                    intake => intake,
                },
                has_all: backlog == Some(0) && !memo.exposure.lacks_files(id, folder.index),
                backup_ms: backup.and_then(|backup| backup.confirmed_ms),
            }
        });
        Statement {
            summary: Summary {
                mark: memo.mark,
                changed_ms: None,
                // A disk that lacks files of its index must not pass for equal to any other.
                digest: Some(
                    (folder.index.digest() ^ u64::from(self.has_replaced_files)) & SHORT_DIGEST,
                ),
                unpublished: self.unpublished,
                heard_ms: unix_ms,
            },
            dropped_at: memo.dropped_at,
            is_new: memo.is_new,
            is_incomplete: folder.index.replaced_files() > 0
                || memo.observations.values().any(|one| one.intake.leaves_files()),
            notes: List::first_of(notes),
            ..Statement::default()
        }
    }

    /// The number with which a member is asked to publish its saves; 0 if it is not.
    pub fn flush_for(&self, id: &NodeId) -> u64 {
        if self.memo.observations.get(id).is_some_and(|one| one.has_flushed) {
            0
        } else {
            self.flush
        }
    }

    /// Whether a member relies on the notes, because it does not have all files itself.
    pub fn needs_notes(&self, id: &NodeId) -> bool {
        self.memo.observations.get(id).is_some_and(|one| one.is_incomplete && one.summary.mark > 0)
    }

    pub(super) fn stamp_to_save(&self, unix_ms: u64) -> u64 {
        let memo = &self.memo;
        let own = hash_of((memo.is_new, memo.paused_ms, memo.exposure.edited_ms));
        let backups = memo.backups.iter().fold(own, |hash, one| {
            hash_of((hash, one.confirmed_ms.is_some(), one.since_ms / TIMES_SAVED_MS))
        });
        memo.observations.iter().fold(backups, |hash, (id, one)| {
            let Summary { mark, digest, heard_ms, .. } = one.summary;
            let times = (heard_ms / TIMES_SAVED_MS, one.is_silent(unix_ms));
            let rest = (one.intake, one.copied_to.len(), one.strangers.len(), one.is_incomplete);
            hash_of((hash, id.head(), mark, digest, times, rest))
        })
    }
}

impl Stamps {
    pub(in crate::folder) fn of(statement: &Statement, differing: (u32, bool)) -> Stamps {
        let Statement { summary, dropped_at, is_new, is_incomplete, notes, .. } = statement;
        let urgent = hash_of((summary.unpublished.flags(), dropped_at, is_new));
        let own = hash_of((urgent, differing));
        let notes = notes.iter().fold(hash_of((own, summary.mark, is_incomplete)), |hash, note| {
            let Summary { mark, digest, heard_ms, .. } = note.summary;
            let times = (heard_ms / TIMES_TOLD_MS, note.backup_ms.map(|ms| ms / TIMES_TOLD_MS));
            hash_of((hash, mark, digest, discriminant(&note.intake), note.has_all, times))
        });
        Stamps { urgent, own, notes }
    }
}

/// The statement for one member, which says which of its files this device lacks.
pub(in crate::folder) fn statement_for(
    common: &Statement,
    member: &Member,
    index: &Index,
    wants: &Wants,
) -> Statement {
    let mut gaps = member.receipt.gaps.clone();
    let local_changes = index.local_changes().iter().map(|path| &**path);
    let is_published =
        |path: &&str| index.get(path).is_some_and(|row| row.entry.kind.has_content());
    if index.replaced_files() > 0 {
        gaps.insert_sorted(local_changes.filter(is_published), index);
    }
    let has_rest = common.has_rest && wants.len() <= WANTS_NAMED;
    if has_rest {
        wants.offered().for_each(|path| gaps.insert(path, 0, index));
    }
    gaps.merge_neighbours(index);
    gaps.fit(index);
    let bounds = gaps.bounds().map(|(start, end)| (Text::first_of(start), Text::first_of(end)));
    Statement {
        gaps: List::first_of(bounds),
        has_rest,
        flush: member.flushes.ours,
        flushed: member.flushes.done,
        ..common.clone()
    }
}
