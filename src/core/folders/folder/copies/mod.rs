//! Collects the evidence about the copies of a folder. [`crate::copies`] judges it.
//!
//! `hearing` makes observations, and `stating` tells the members. `exposure` follows which files
//! are only here, and `backups` how current the replicas are.

mod backups;
mod exposure;
mod hearing;
mod recall;
mod stating;

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::access::FolderRole;
use kith_mesh::{NodeId, Time};

pub(super) use self::stating::statement_for;
use super::replicas::{Replica, Replicas};
use super::{FolderView, Phase, Turn};
use crate::copies::{CopiesMemo, Intake, Observation, SHORT_DIGEST, Unpublished};
use crate::entry::Kind;
use crate::filter::Selection;
use crate::holder::Holder;
use crate::index::Index;
use crate::state::{DiskDigests, FolderState};
use crate::status::{FolderRow, Presence};

/// How soon the state must be saved.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Saving {
    #[default]
    Needless,
    Soon,
    /// Before any further change of the disk, so that a crash cannot leave a false claim.
    Now,
}

/// The evidence about the copies of one folder.
#[derive(Debug, Default)]
pub(super) struct Copies {
    memo: CopiesMemo,
    /// What this device has not published.
    unpublished: Unpublished,
    /// Its time on the monotonic clock.
    unread_since: Option<Time>,
    /// Whether the saves from before the start have been read.
    has_caught_up: bool,
    /// Whether unpublished changes replace or delete published files.
    has_replaced_files: bool,
    /// The number of the user's last wait.
    flush: u64,
    /// The read-only members whose orphans the user has asked for.
    orphan_sources: BTreeSet<NodeId>,
    saving: Saving,
    /// A hash of what was last saved.
    saved_stamp: u64,
    /// The earliest time to go through what the replicas lack.
    compare_at: Time,
    /// [`NamedState::disk_digests`](crate::state::NamedState::disk_digests).
    disk_digests: BTreeMap<NodeId, DiskDigests>,
}

impl Copies {
    pub fn new(state: &mut FolderState, index: &Index, has_joined: bool, unix_ms: u64) -> Copies {
        let disk_digests = state.named.disk_digests.iter().copied().collect();
        let memo = recall::memo(state, index, has_joined, unix_ms);
        Copies { memo, disk_digests, ..Copies::default() }
    }

    pub fn save_to(
        &mut self,
        state: &mut FolderState,
        folder: &FolderView,
        replicas: &Replicas,
        unix_ms: u64,
    ) {
        let witnesses = self.witnesses(folder, replicas, unix_ms);
        let times = self.exposure_times(unix_ms);
        let memo = &mut self.memo;
        memo.exposure.tidy(&witnesses, folder.index, times);
        memo.senders.retain(|_| folder.wants.len() > 0);
        memo.saved_with = (state.tracked_since_ms, state.changes);
        memo.saved_ms = unix_ms;
        if self.has_caught_up {
            memo.published_ms = self.unpublished.since_ms.unwrap_or(unix_ms);
        }
        state.copies = memo.clone();
        state.named.disk_digests = self.disk_digests.clone().into_iter().collect();
    }

    pub fn take_saving(&mut self) -> Saving {
        std::mem::take(&mut self.saving)
    }

    fn observation(&mut self, id: NodeId) -> &mut Observation {
        self.memo.observations.entry(id).or_default()
    }

    /// A path has a new entry, which these holders have offered.
    pub fn changed(
        &mut self,
        path: &str,
        (old, new): (&Kind, &Kind),
        sources: &[Holder],
        index: &Index,
        unix_ms: u64,
    ) {
        self.memo.mark = self.memo.mark.saturating_add(1);
        if !old.is_like(new) {
            self.memo.exposure.changed(path, new, sources, index, unix_ms);
        }
    }

    /// A published path has left the index. `is_unselected`: whether its file stays in the folder.
    pub fn dropped(&mut self, is_unselected: bool) {
        self.memo.mark = self.memo.mark.saturating_add(1);
        self.memo.dropped_at = self.memo.mark;
        if is_unselected {
            self.leave_out_files();
        }
        self.saving = Saving::Now;
    }

    fn leave_out_files(&mut self) {
        for one in self.memo.observations.values_mut().filter(|one| one.intake == Intake::All) {
            one.intake = Intake::Selected;
        }
    }

    /// What was left out under another selection may be missing under this one.
    pub fn follow_selection(&mut self, old: Option<&Selection>, new: &Selection) {
        let hash = stating::hash_of(new);
        match self.memo.selection.replace(hash) {
            Some(known) if known == hash => return,
            // An older version did not note what it left out, and confirmed backups regardless.
            None if new.is_partial() => {
                self.leave_out_files();
                self.memo.backups.iter_mut().for_each(|backup| backup.confirmed_ms = None);
            }
            _ if old.is_some_and(|old| new.is_within(old)) => {}
            _ => {
                let all = self.memo.observations.values_mut();
                all.filter(|one| one.intake == Intake::Selected).for_each(Observation::reopen);
            }
        }
        self.saving = Saving::Now;
    }

    /// Dates the saves that wait. Neither a sleep nor a restart makes them younger.
    pub fn date_unread(
        &mut self,
        since: Option<Time>,
        is_flushed: bool,
        turn: &Turn,
    ) -> Option<u64> {
        self.has_caught_up |= is_flushed;
        let is_same = std::mem::replace(&mut self.unread_since, since) == since;
        let since_ms = turn.unix_ms.saturating_sub(turn.now.since(since?).as_millis() as u64);
        let known_ms = match self.has_caught_up {
            true => self.unpublished.since_ms.filter(|_| is_same),
            false => Some(self.memo.published_ms),
        };
        Some(known_ms.into_iter().fold(since_ms, u64::min))
    }

    /// Notes how the disk differs from the index.
    pub fn set_unpublished(&mut self, unpublished: Unpublished, index: &Index) {
        let old = (self.unpublished.flags(), self.has_replaced_files);
        self.unpublished = unpublished;
        self.has_replaced_files = index.replaced_files() > 0;
        if old != (unpublished.flags(), self.has_replaced_files) {
            self.memo.mark = self.memo.mark.saturating_add(1);
        }
    }

    /// A holder has offered a change that this device wants.
    pub fn wanted_from(&mut self, id: NodeId, unix_ms: u64) {
        let observation = self.observation(id);
        if observation.intake.is_taken() {
            observation.surprise(unix_ms);
        }
        if !matches!(observation.intake, Intake::Lacks(_)) {
            observation.intake = Intake::Lacks(1);
        }
        if !self.memo.senders.contains(&id) {
            self.memo.senders.push(id);
            self.saving = Saving::Now;
        }
    }

    /// Wants were dropped, so the end of the others proves nothing.
    pub fn interrupt(&mut self) {
        self.memo.observations.values_mut().for_each(|one| one.delivered = None);
    }

    /// The user waits, so each member is asked for the saves that it has not published.
    pub fn ask_to_flush(&mut self) {
        self.flush += 1;
        self.memo.observations.values_mut().for_each(|one| one.has_flushed = false);
    }

    /// Lets the orphans of the read-only copies be taken. Returns their number.
    pub fn take_orphans(&mut self) -> u64 {
        let mut most = 0;
        for (id, one) in &mut self.memo.observations {
            let count = if let Intake::Orphans(count) = one.intake { count } else { one.dismissed };
            if count > 0 {
                one.intake = Intake::Lacks(count);
                one.dismissed = 0;
                self.orphan_sources.insert(*id);
            }
            most = most.max(count);
        }
        most
    }

    pub fn takes_orphans_of(&self, id: &NodeId) -> bool {
        self.orphan_sources.contains(id)
    }

    /// The orphans are no part of the folder. Returns the number of copies that had any.
    pub fn dismiss_orphans(&mut self) -> u64 {
        let mut copies = 0;
        for one in self.memo.observations.values_mut() {
            if let Intake::Orphans(count) = one.intake {
                one.dismissed = count;
                one.intake = Intake::Unfinished;
                copies += 1;
            }
        }
        copies
    }

    pub fn has_brought_files(&self) -> bool {
        self.memo.has_brought_files
    }

    /// The holders whose last statement has the digest of an index.
    pub fn equal_members(&self, index: &Index) -> Vec<NodeId> {
        let digest = Some(index.digest() & SHORT_DIGEST);
        let stated = self
            .memo
            .observations
            .iter()
            .filter(|(_, one)| one.summary.mark > 0 && one.summary.digest == digest);
        stated.map(|(id, _)| *id).collect()
    }

    pub fn intake(&self, id: &NodeId) -> Intake {
        self.memo.observations.get(id).map_or(Intake::Unheard, |one| one.intake)
    }

    /// Whether a conversation with a member would settle a doubt about it.
    pub fn is_in_doubt(&self, id: &NodeId, unix_ms: u64) -> bool {
        self.memo.observations.get(id).is_some_and(|one| {
            matches!(one.delivered.unwrap_or(one.intake), Intake::Unfinished | Intake::Lacks(_))
                || one.is_silent(unix_ms)
        })
    }

    /// Draws the conclusions of a turn. `is_idle`: whether all changes that have come are applied.
    pub fn review(&mut self, is_idle: bool, folder: &FolderView, replicas: &Replicas, turn: &Turn) {
        self.memo.has_brought_files |=
            *folder.phase == Phase::Starting && folder.state.adopting && !folder.index.is_empty();
        // Replicas are known only with the member list, and an excluded device sees no members.
        let awaits_list = folder.access.roster.is_none()
            && folder.state.replicas.keys().any(|id| !replicas.disks.contains_key(id));
        if awaits_list || folder.own_role == FolderRole::Excluded {
            return;
        }
        self.follow_holders(folder, replicas);
        self.follow_replicas(folder, replicas, turn);
        let digest = Some(folder.index.digest() & SHORT_DIGEST);
        for (id, one) in &mut self.memo.observations {
            let member = folder.members.get(id);
            if one.summary.digest == digest {
                one.intake = Intake::All;
                one.delivered = None;
            } else if let Some(intake) = one.delivered.take_if(|_| is_idle) {
                one.intake = intake;
            } else if let Intake::Lacks(count) = &mut one.intake
                && (member.is_some() || replicas.is_source(id))
            {
                let progress = member.and_then(|member| member.progress);
                let unsent = progress.map_or(replicas.owed(), |theirs| theirs.unsent as usize);
                *count = (folder.wants.len() + unsent).max(1) as u64;
            }
            // A disk has only what members have written, and each of them speaks for itself. So one
            // that is pulled out in the middle of a comparison casts no doubt on the other copies.
            if one.intake == Intake::Unfinished && replicas.get(id).is_some_and(Replica::is_away) {
                one.intake = Intake::Unheard;
            }
            if one.intake.is_taken() {
                self.orphan_sources.remove(id);
            }
        }
        self.follow_backups(folder, replicas, turn);
        let memo = &mut self.memo;
        keep_since(&mut memo.paused_ms, *folder.phase == Phase::Paused, turn.unix_ms);
        keep_since(&mut memo.exposure.edited_ms, folder.index.edited_files() > 0, turn.unix_ms);
        let stamp = self.stamp_to_save(turn.unix_ms);
        if std::mem::replace(&mut self.saved_stamp, stamp) != stamp {
            self.saving = self.saving.max(Saving::Soon);
        }
    }

    /// What is known of a device counts only while it has the folder.
    fn follow_holders(&mut self, folder: &FolderView, replicas: &Replicas) {
        let mut holders = folder.member_ids();
        holders.extend(replicas.iter().map(|(id, _)| id));
        if !holders.iter().eq(self.memo.observations.keys()) {
            self.memo.observations.retain(|id, _| holders.contains(id));
            holders.iter().for_each(|id| _ = self.observation(*id));
        }
        self.memo.exposure.follow_holders(&holders);
        for id in &holders {
            let mut strangers = std::mem::take(&mut self.observation(*id).strangers);
            strangers.retain(|other| match holders.contains(other) {
                true => self.intake(other) == Intake::Unheard,
                false => !folder.knows(other) && !folder.is_excluded(other),
            });
            self.observation(*id).strangers = strangers;
        }
    }

    /// The holders whose confirmations count.
    fn witnesses(&self, folder: &FolderView, replicas: &Replicas, unix_ms: u64) -> Vec<NodeId> {
        let counts = |(id, one): &(&NodeId, &Observation)| {
            let presence = folder.state.members.get(id).map(|record| record.presence);
            folder.members.contains_key(id)
                || !one.is_silent(unix_ms)
                    && presence != Some(Presence::Stopped)
                    && replicas.get(id).is_none_or(Replica::is_second_copy)
        };
        self.memo.observations.iter().filter(counts).map(|(id, _)| *id).collect()
    }

    /// When the state was saved, and when the last of the silent holders was heard, or else now.
    fn exposure_times(&self, unix_ms: u64) -> (u64, u64) {
        let silent = self.memo.observations.values().filter(|one| one.is_silent(unix_ms));
        (self.memo.saved_ms, silent.map(|one| one.summary.heard_ms).max().unwrap_or(unix_ms))
    }

    /// Adds the evidence to a status.
    pub fn describe(&self, row: &mut FolderRow, folder: &FolderView, replicas: &Replicas) {
        let memo = &self.memo;
        row.is_new = memo.is_new;
        row.unpublished = self.unpublished;
        row.paused_ms = memo.paused_ms;
        for holder in &mut row.members {
            holder.observed = memo.observations.get(&holder.id).cloned().unwrap_or_default();
            holder.lacks_files = memo.exposure.lacks_files(&holder.id, folder.index);
            if let Some(disk) = replicas.get(&holder.id).filter(|one| one.is_away()) {
                holder.backlog = self.backlog_of_absent((&holder.id, disk), folder, replicas);
                holder.lacks_files &= !self.is_told_equal(&holder.id, folder);
            }
            if folder.members.contains_key(&holder.id) || replicas.is_source(&holder.id) {
                holder.observed.summary.heard_ms = row.now_ms;
            }
        }
        let witnesses = self.witnesses(folder, replicas, row.now_ms);

        row.safety = memo.exposure.safety(&witnesses, self.exposure_times(row.now_ms), row, folder);
        row.safety.backups = self.backups(folder, replicas, row.now_ms);
    }
}

/// Keeps the time since which something has been so.
fn keep_since(since_ms: &mut Option<u64>, is_so: bool, unix_ms: u64) {
    *since_ms = is_so.then(|| since_ms.unwrap_or(unix_ms));
}
