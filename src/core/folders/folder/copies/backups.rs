//! Follows up to when each replica has the whole folder.

use std::time::Duration;

use kith_mesh::NodeId;

use super::{Copies, Saving};
use crate::copies::{Intake, PathRanges, SHORT_DIGEST};
use crate::folder::replicas::{Replica, Replicas};
use crate::folder::{FolderView, Turn};
use crate::safety::Backup;
use crate::state::DiskDigests;

/// The pause after going through what the replicas lack, for each path.
const PAUSE_PER_PATH: Duration = Duration::from_millis(1);

impl Copies {
    pub(super) fn follow_backups(&mut self, folder: &FolderView, replicas: &Replicas, turn: &Turn) {
        let known = std::mem::take(&mut self.memo.backups);
        let may_compare = self.compare_at <= turn.now;
        for (id, replica) in replicas.iter() {
            let old = known.iter().find(|backup| backup.replica == id).copied();
            let mut backup = old.unwrap_or_else(|| first_backup(id, replica, turn.unix_ms));
            if is_current(replica, folder, replicas) {
                if self.memo.exposure.lacks_files(&id, folder.index) {
                    self.saving = self.saving.max(Saving::Soon);
                }
                self.has_all(id);
                self.note_digests(id, replica, folder);
                self.confirm(&mut backup, turn.unix_ms, turn.unix_ms, folder);
            } else if replica.is_away() {
                self.follow_away(&mut backup, replica, folder, replicas, turn.unix_ms);
            } else if may_compare
                && replica.is_answering(folder)
                && let Some(paths) = replicas.lacking(replica, folder)
            {
                self.compare_at =
                    self.compare_at.max(turn.now) + PAUSE_PER_PATH * paths.len() as u32;
                let mut lacking = PathRanges::default();
                paths.iter().for_each(|(path, ms)| lacking.insert(path, *ms, folder.index));
                self.memo.exposure.lacking.insert(id, lacking);
                let until_ms = paths.iter().map(|(_, ms)| *ms).fold(turn.unix_ms, u64::min);
                if until_ms > backup.since_ms {
                    let saves = paths.iter().map(|(path, _)| saved_ms(path, folder));
                    self.confirm(&mut backup, until_ms, saves.fold(until_ms, u64::min), folder);
                }
            }
            self.memo.backups.push(backup);
        }
    }

    pub(super) fn backups(
        &self,
        folder: &FolderView,
        replicas: &Replicas,
        now_ms: u64,
    ) -> Vec<Backup> {
        let mut backups = self.memo.backups.clone();
        for backup in &mut backups {
            match replicas.get(&backup.replica) {
                Some(one) if is_current(one, folder, replicas) => {
                    self.confirm(backup, now_ms, now_ms, folder)
                }
                Some(one) if one.is_away() => {
                    self.follow_away(backup, one, folder, replicas, now_ms)
                }
                _ => {}
            }
        }
        backups
    }

    /// A disk is usually away, so its backup begins to age only when a change waits for it.
    fn follow_away(
        &self,
        backup: &mut Backup,
        disk: &Replica,
        folder: &FolderView,
        replicas: &Replicas,
        unix_ms: u64,
    ) {
        let told = self.memo.observations.get(&backup.replica);
        let has_all = self.backlog_of_absent((&backup.replica, disk), folder, replicas) == Some(0);
        let told_ms = told.and_then(|one| one.backup_ms).unwrap_or(0).min(unix_ms);
        backup.since_ms = if has_all { unix_ms } else { backup.since_ms.max(told_ms) };
    }

    /// Notes what a complete replica has, if it is a disk that has this device's attributes.
    fn note_digests(&mut self, id: NodeId, replica: &Replica, folder: &FolderView) {
        let attributes = folder.attributes.digest().filter(|_| replica.is_own_disk(folder));
        let new =
            attributes.map(|attributes| DiskDigests { index: folder.index.digest(), attributes });
        let old = match new {
            Some(new) => self.disk_digests.insert(id, new),
            None => self.disk_digests.remove(&id),
        };
        if old != new {
            self.saving = self.saving.max(Saving::Soon);
        }
    }

    /// How many changes a disk lacks while it is away. Its log cannot be compared then, and the
    /// index knows nothing of attributes.
    pub(super) fn backlog_of_absent(
        &self,
        (id, disk): (&NodeId, &Replica),
        folder: &FolderView,
        replicas: &Replicas,
    ) -> Option<u64> {
        let lacks_attributes = self.disk_digests.get(id).is_some_and(|had| {
            had.index == folder.index.digest()
                && folder.attributes.digest().is_some_and(|now| now != had.attributes)
        });
        if lacks_attributes {
            Some(1)
        } else if self.is_told_equal(id, folder) {
            Some(0)
        } else {
            replicas.backlog(disk, folder)
        }
    }

    /// Whether a disk is known to have this very index. Another member may have had it since it was
    /// here.
    pub(super) fn is_told_equal(&self, disk: &NodeId, folder: &FolderView) -> bool {
        let digest = Some(folder.index.digest() & SHORT_DIGEST);
        self.memo.observations.get(disk).is_some_and(|one| one.summary.digest == digest)
    }

    /// A replica has all that was in the index at one time, and all that was saved before another.
    /// For the files that are not here, others must vouch.
    fn confirm(&self, backup: &mut Backup, until_ms: u64, saved_ms: u64, folder: &FolderView) {
        let all = &self.memo.observations;
        let Some(replica) = all.get(&backup.replica) else { return };
        let others = || all.iter().filter(|(id, _)| **id != backup.replica);
        let is_whole = others().all(|(_, one)| {
            one.is_copied_to(&backup.replica, replica)
                && one.strangers.is_empty()
                && !(self.memo.is_new && one.intake == Intake::Unheard)
        });
        if is_whole {
            let vouchers = others().filter(|(_, one)| one.intake.leaves_files());
            let heard = vouchers.map(|(id, one)| match folder.members.contains_key(id) {
                true => until_ms,
                false => one.summary.heard_ms,
            });
            let saves = others().map(|(_, one)| one.summary.unpublished).chain([self.unpublished]);
            let limits = saves
                .filter_map(|saves| saves.is_unreadable.then_some(0).or(saves.since_ms))
                .chain(heard.max());
            let confirmed_ms = Some(limits.fold(saved_ms, u64::min)).filter(|ms| *ms > 0);
            backup.confirmed_ms = confirmed_ms.max(backup.confirmed_ms.map(|ms| ms.min(until_ms)));
            backup.since_ms = until_ms;
        } else if let Some(told_ms) = replica.backup_ms {
            // In a busy folder, a replica is always a little behind the members, which is no fault.
            backup.since_ms = backup.since_ms.max(told_ms.min(until_ms));
        }
    }
}

/// When the state of a path was saved; 0 if another device did that, whose clock may differ.
fn saved_ms(path: &str, folder: &FolderView) -> u64 {
    let own = folder.index.get(path).filter(|row| row.entry.version.is_by(folder.me) == Some(true));
    own.and_then(|row| u64::try_from(row.entry.modified_ns / 1_000_000).ok()).unwrap_or(0)
}

/// Whether a replica is known to have all of the index now.
fn is_current(replica: &Replica, folder: &FolderView, replicas: &Replicas) -> bool {
    replica.is_answering(folder) && replicas.backlog(replica, folder) == Some(0)
}

/// A replica that is new, or that an older version has last talked to.
fn first_backup(id: NodeId, replica: &Replica, unix_ms: u64) -> Backup {
    let memo = replica.memo();
    let contact_ms = memo.backlog.and(memo.contact).map(|(at_ms, _)| at_ms.min(unix_ms));
    Backup {
        replica: id,
        confirmed_ms: contact_ms.filter(|_| matches!(memo.backlog, Some((0, _)))),
        since_ms: contact_ms.unwrap_or(unix_ms),
    }
}
