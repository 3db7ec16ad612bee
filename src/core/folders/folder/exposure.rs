//! Follows which changes are only on this device, and how current the backups are.

use std::time::Duration;

use super::replicas::{Replica, Replicas};
use super::{FolderView, Turn};
use crate::folders::entry::{Entry, Kind};
use crate::folders::index::{FolderPath, Index};
use crate::folders::safety::unconfirmed::Unconfirmed;
use crate::folders::safety::{Backup, Safety, SafetyMemo};
use crate::folders::state::FolderState;
use crate::folders::status::{Action, FolderRow, HoldReason, PATHS_SHOWN};
use crate::mesh::access::FolderRole;
use crate::mesh::{NodeId, Time};

/// How old the saved confirmation of a backup may be, milliseconds.
const BACKUP_SAVED_MS: u64 = 3_600_000;
/// The pause after going through what the replicas lack, for each path.
const PAUSE_PER_PATH: Duration = Duration::from_millis(1);
/// Maximum number of rows that are searched for the first files.
const SEARCHED_MAX: usize = 4_096;

/// What the loss of this device would cost a folder.
#[derive(Debug)]
pub(super) struct Exposure {
    memo: SafetyMemo,
    unconfirmed: Unconfirmed,
    /// Whether the index has changes that the memo has missed.
    is_outdated: bool,
    /// Whether the memo must be saved.
    has_news: bool,
    /// The replicas that were online at the last review.
    online: Vec<NodeId>,
    /// The earliest time to go through what the replicas lack.
    compare_at: Time,
}

impl Exposure {
    /// Takes its share of a saved state.
    pub fn take_from(state: &mut FolderState, index: &Index) -> Exposure {
        let memo = std::mem::take(&mut state.safety);
        Exposure {
            unconfirmed: Unconfirmed::load(&memo.unconfirmed),
            is_outdated: memo.digest != index.digest(),
            memo,
            has_news: false,
            online: Vec::new(),
            compare_at: Time(0),
        }
    }

    pub fn save_to(&mut self, state: &mut FolderState, unix_ms: u64) {
        if !self.is_outdated {
            self.memo.saved_ms = unix_ms;
            self.memo.digest = state.digest;
            self.memo.unconfirmed = self.unconfirmed.save();
        }
        state.safety = self.memo.clone();
    }

    /// A path gets a new entry.
    pub fn changed(&mut self, path: &FolderPath, old: &Kind, new: &Entry, turn: &Turn) {
        if new.by != *turn.label {
            self.forget(path);
        } else if *old != new.kind {
            self.unconfirmed.add(path, turn.unix_ms, turn.now);
        }
    }

    /// A file may have no other copy any more.
    pub fn doubt(&mut self, path: &FolderPath, turn: &Turn) {
        self.unconfirmed.add(path, turn.unix_ms, turn.now);
    }

    /// The state of a path has come from another device, or the path has left the folder.
    pub fn forget(&mut self, path: &str) {
        self.unconfirmed.remove(path);
    }

    /// A member has all changes from before a time.
    pub fn confirmed_before(&mut self, at: Time, member: NodeId, turn: &Turn) {
        let count = self.unconfirmed.count();
        let at_ms = turn.unix_ms.saturating_sub(turn.now.since(at).as_millis() as u64);
        self.unconfirmed.confirm_before(at, at_ms);
        self.credit(member, count);
    }

    /// Notes who has confirmed changes, if there are fewer than `before`.
    fn credit(&mut self, witness: NodeId, before: u64) {
        if self.unconfirmed.count() < before {
            self.memo.witness = Some(witness);
            self.has_news = true;
        }
    }

    /// Follows the members and replicas. Returns whether the state must be saved.
    pub fn review(&mut self, folder: &FolderView, replicas: &Replicas, turn: &Turn) -> bool {
        // Replicas are known only with the member list.
        let awaits_list = folder.access.roster.is_none() && !folder.state.replicas.is_empty();
        if !awaits_list && std::mem::take(&mut self.is_outdated) {
            self.recover(folder, replicas, turn);
        }
        // An excluded device sees no members, although they have its files.
        if !awaits_list && folder.own_role != FolderRole::Excluded {
            self.follow_holders(folder, replicas, turn);
            self.follow_replicas(folder, replicas, turn);
        }
        let count = self.unconfirmed.count();
        if count > 0
            && let Some((id, _)) = backlogs(folder, replicas).find(|(_, backlog)| *backlog == 0)
        {
            self.unconfirmed = Unconfirmed::default();
            self.credit(id, count);
        }
        let is_edited = folder.index.stray_files() > 0;
        if is_edited != self.memo.edited_since_ms.is_some() {
            self.memo.edited_since_ms = is_edited.then_some(turn.unix_ms);
            self.has_news = true;
        }
        std::mem::take(&mut self.has_news)
    }

    /// Finds the changes that were made after the memo was saved, or before there was one.
    fn recover(&mut self, folder: &FolderView, replicas: &Replicas, turn: &Turn) {
        let synced = last_synced(folder, replicas);
        let synced_ms = synced.map_or(0, |(at_ms, _)| at_ms);
        if synced_ms > self.memo.saved_ms {
            self.unconfirmed = Unconfirmed::default();
            self.memo.witness = synced.map(|(_, id)| id);
        }
        // A member that was behind at its last contact has probably got the older changes.
        let contacts = folder.state.members.values().map(|record| record.last_contact_ms);
        let earliest_ms = contacts.fold(folder.state.tracked_since_ms, u64::max);
        self.add_own(synced_ms.max(self.memo.saved_ms), earliest_ms, folder, turn);
    }

    /// Adds this device's entries from a time on. None counts as older than `earliest_ms`.
    fn add_own(&mut self, from_ms: u64, earliest_ms: u64, folder: &FolderView, turn: &Turn) {
        let own = folder.index.iter().filter(|(_, row)| is_own(&row.entry, folder));
        for (path, row) in own {
            // The files that the first scan has found have no time.
            let found_ms = if folder.state.adopting { from_ms } else { 0 };
            let times = row.entry.version.counters_of(folder.me).map(|(_, at_ms)| at_ms);
            let made_ms = times.max().unwrap_or(found_ms);
            if made_ms >= from_ms {
                self.unconfirmed.add(&path, made_ms.max(earliest_ms).min(turn.unix_ms), turn.now);
            }
        }
        self.has_news = true;
    }

    /// Follows who has the folder. What a device has confirmed counts only while it does.
    fn follow_holders(&mut self, folder: &FolderView, replicas: &Replicas, turn: &Turn) {
        let files = folder.index.totals().files;
        let is_shared =
            replicas.iter().next().is_some() || folder.known().any(|id| folder.is_member(&id));
        let is_gone = |id: &mut NodeId| {
            !folder.is_member(id) && replicas.iter().all(|(replica, _)| replica != *id)
        };
        let has_lost_witness = self.memo.witness.take_if(is_gone).is_some();
        if !is_shared {
            let oldest_ms = std::mem::take(&mut self.unconfirmed).since_ms();
            if (files > 0) != self.memo.alone_since_ms.is_some() {
                self.memo.alone_since_ms = (files > 0).then(|| oldest_ms.unwrap_or(turn.unix_ms));
                self.has_news = true;
            }
        } else if let Some(since_ms) = self.memo.alone_since_ms.take() {
            first_files(folder).for_each(|path| self.unconfirmed.add(&path, since_ms, turn.now));
            let others = files.saturating_sub(self.unconfirmed.count());
            self.unconfirmed.add_unnamed(others, since_ms, turn.now);
            self.has_news = true;
        } else if has_lost_witness {
            let synced = last_synced(folder, replicas);
            self.memo.witness = synced.map(|(_, id)| id);
            self.add_own(synced.map_or(0, |(at_ms, _)| at_ms), turn.unix_ms, folder, turn);
        }
    }

    fn follow_replicas(&mut self, folder: &FolderView, replicas: &Replicas, turn: &Turn) {
        let known = &self.memo.backups;
        if !known.iter().map(|backup| backup.replica).eq(replicas.iter().map(|(id, _)| id)) {
            let backups = replicas.iter().map(|(id, replica)| {
                let old = known.iter().find(|backup| backup.replica == id);
                old.copied().unwrap_or_else(|| first_backup(id, replica, turn.unix_ms))
            });
            self.memo.backups = backups.collect();
            self.has_news = true;
        }
        let were_online = std::mem::take(&mut self.online);
        let may_compare = self.compare_at <= turn.now;
        for (at, (id, replica)) in replicas.iter().enumerate() {
            if !replica.is_answering(folder) {
                self.has_news |= were_online.contains(&id);
                continue;
            }
            self.online.push(id);
            if replicas.backlog(replica, folder) == Some(0) {
                self.confirm_backup(at, turn.unix_ms, turn);
            } else if may_compare && let Some(lacking) = replicas.lacking(replica, folder) {
                self.compare_at =
                    self.compare_at.max(turn.now) + PAUSE_PER_PATH * lacking.len() as u32;
                let count = self.unconfirmed.count();
                self.unconfirmed.confirm_except(&lacking, |path| {
                    folder.index.get(path).is_some_and(|row| is_own(&row.entry, folder))
                });
                self.credit(id, count);
                let until_ms = lacking.iter().map(|(_, ms)| *ms).fold(turn.unix_ms, u64::min);
                if until_ms > self.memo.backups[at].since_ms {
                    self.confirm_backup(at, until_ms, turn);
                }
            }
        }
    }

    fn confirm_backup(&mut self, at: usize, until_ms: u64, turn: &Turn) {
        let backup = &mut self.memo.backups[at];
        self.has_news |=
            backup.confirmed_ms.is_none_or(|ms| ms.abs_diff(until_ms) > BACKUP_SAVED_MS)
                || self.memo.saved_ms.abs_diff(turn.unix_ms) > BACKUP_SAVED_MS;
        backup.confirmed_ms = Some(until_ms);
        backup.since_ms = until_ms;
    }

    /// The safety of a folder with this status.
    pub fn safety(
        &self,
        row: &FolderRow,
        folder: &FolderView,
        replicas: &Replicas,
        unix_ms: u64,
    ) -> Safety {
        let backups = self.memo.backups.iter().map(|backup| {
            let is_current = replicas.iter().any(|(id, replica)| {
                id == backup.replica
                    && replica.is_answering(folder)
                    && replicas.backlog(replica, folder) == Some(0)
            });
            let current = Backup { confirmed_ms: Some(unix_ms), since_ms: unix_ms, ..*backup };
            if is_current { current } else { *backup }
        });
        let mut safety =
            Safety { copies: copies(row, folder), backups: backups.collect(), ..Safety::default() };
        if self.memo.alone_since_ms.is_some() {
            safety.only_here = row.totals.files;
            safety.only_here_since_ms = self.memo.alone_since_ms;
            safety.only_here_paths = first_files(folder).map(|path| path.to_string()).collect();
            return safety;
        }
        let count = self.unconfirmed.count().min(folder.index.len() as u64);
        safety.only_here = backlogs(folder, replicas).map(|(_, most)| most).fold(count, u64::min);
        if safety.only_here > 0 {
            safety.only_here_since_ms = self.unconfirmed.since_ms();
            let paths = self.unconfirmed.paths().take(PATHS_SHOWN);
            safety.only_here_paths = paths.map(ToString::to_string).collect();
        }
        self.add_unpublished(&mut safety, row, folder);
        // The latest version of a busy file has not been read.
        let unread = row.busy.iter().filter(|path| !safety.only_here_paths.contains(path));
        let unread = Vec::from_iter(unread.cloned());
        safety.only_here += unread.len() as u64;
        safety.only_here_paths.extend(unread);
        safety.only_here_paths.truncate(PATHS_SHOWN);
        safety
    }

    /// Adds held and receive-only edits. Neither a missing file nor damage is worth keeping.
    fn add_unpublished(&self, safety: &mut Safety, row: &FolderRow, folder: &FolderView) {
        let damaged = row.holds.iter().filter(|hold| hold.reason == HoldReason::Damaged);
        let damaged = Vec::from_iter(damaged.map(|hold| &hold.path));
        let count = folder.index.stray_files().min(row.local.count).saturating_sub(damaged.len());
        if count == 0 {
            return;
        }
        safety.only_here += count as u64;
        safety.only_here_since_ms =
            safety.only_here_since_ms.into_iter().chain(self.memo.edited_since_ms).min();
        let paths = &mut safety.only_here_paths;
        for (path, action) in row.local.paths.iter().take(folder.index.stray_files()) {
            if *action != Action::Deleted && !damaged.contains(&path) && !paths.contains(path) {
                paths.push(path.clone());
            }
        }
        paths.truncate(PATHS_SHOWN);
    }
}

fn is_own(entry: &Entry, folder: &FolderView) -> bool {
    *entry.by == *folder.label || entry.version.is_by(folder.me) == Some(true)
}

fn first_files(folder: &FolderView) -> impl Iterator<Item = FolderPath> {
    let rows = folder.index.iter().take(SEARCHED_MAX);
    rows.filter(|(_, row)| row.kind().has_content()).map(|(path, _)| path).take(PATHS_SHOWN)
}

/// The known backlogs of the replicas, and of the members that take every file.
fn backlogs(folder: &FolderView, replicas: &Replicas) -> impl Iterator<Item = (NodeId, u64)> {
    let apart = folder.state.members.keys().filter(|id| !folder.members.contains_key(id));
    let members = folder.members.keys().chain(apart);
    let members = members.filter(|id| !folder.is_partial(id) && folder.is_member(id));
    let members = members.filter_map(|id| Some((*id, folder.backlog_of(id)?)));
    members
        .chain(replicas.iter().filter_map(|(id, one)| Some((id, replicas.backlog(one, folder)?))))
}

/// When a member or replica was last in sync, as far as their saved records tell, and which one.
fn last_synced(folder: &FolderView, replicas: &Replicas) -> Option<(u64, NodeId)> {
    let members = folder.state.members.iter().filter(|(id, record)| {
        record.backlog == Some(0) && !record.partial && folder.is_member(id)
    });
    let members = members.map(|(id, record)| (record.last_contact_ms, *id));
    members.chain(replicas.iter().filter_map(|(id, one)| Some((one.memo().contact?.0, id)))).max()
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

fn copies(row: &FolderRow, folder: &FolderView) -> u32 {
    let others = row.members.iter().filter(|member| row.is_complete_on(member));
    let is_complete = row.stopped.is_none()
        && row.wanted == 0
        && row.holds.is_empty()
        && row.local.count == 0
        && folder.conditions.is_none_or(|conditions| !conditions.filter.selection.is_partial());
    others.count() as u32 + u32::from(is_complete)
}
