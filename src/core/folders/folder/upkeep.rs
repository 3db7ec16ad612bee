//! Removes what a folder does not need any more: emptied directories, old versions, partial files and tombstones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Folder, PATHS_MAX, Turn};
use crate::backoff;
use crate::folders::event::{Effect, RowUpdate, Tidy};
use crate::folders::index::{FolderPath, above};
use crate::folders::status::HistoryUsage;
use crate::mesh::access::FolderRole;
use crate::mesh::{NodeId, Time};

/// An emptied directory stays for this long. If a file was only renamed in it, the directory keeps its permissions.
const PRUNE_AFTER: Duration = Duration::from_millis(300);
/// Wait between a change of the history and the next tidying. While nothing changes, the wait doubles each time.
const TIDY_AFTER: Duration = Duration::from_secs(1);
/// Interval at which the whole history is tidied.
const TIDY_ALL_EVERY: Duration = Duration::from_secs(1_800);
/// Maximum number of directories for which the last local deletion is remembered.
const DELETED_IN_MAX: usize = 1_024;
/// Tombstones are collected when there are this many. The newer half stays, for nodes that rejoin.
pub const TOMBSTONES_MAX: usize = 1 << 16;

/// The housekeeping of one folder.
#[derive(Debug)]
pub(super) struct Upkeep {
    /// Directories that deletions may have emptied, and those that are being removed.
    emptied: BTreeSet<FolderPath>,
    pruning: BTreeSet<FolderPath>,
    /// The directories of the last removal. A scan may still report them.
    pruned: BTreeSet<FolderPath>,
    /// Emptied directories that stay because a wanted file belongs in them.
    spared: BTreeSet<FolderPath>,
    /// When this node has last deleted something in each directory, and when each member has last confirmed all changes.
    deleted_in: BTreeMap<FolderPath, Time>,
    confirmed: BTreeMap<NodeId, Time>,
    /// Directories that stay even if they are empty, because no member has emptied them alone.
    shared: BTreeSet<FolderPath>,
    prune_at: Option<Time>,
    tidy_at: Time,
    tidy_wait: Duration,
    tidy_all_at: Time,
    tidying: bool,
    pub usage: HistoryUsage,
}

impl Upkeep {
    pub fn new(now: Time) -> Upkeep {
        Upkeep {
            emptied: BTreeSet::new(),
            pruning: BTreeSet::new(),
            pruned: BTreeSet::new(),
            spared: BTreeSet::new(),
            deleted_in: BTreeMap::new(),
            confirmed: BTreeMap::new(),
            shared: BTreeSet::new(),
            prune_at: None,
            tidy_at: now,
            tidy_wait: TIDY_AFTER,
            tidy_all_at: now,
            tidying: false,
            usage: HistoryUsage::default(),
        }
    }

    /// A remote deletion was applied at or in this directory, which may still have files.
    pub fn emptied(&mut self, path: &str, now: Time) {
        for directory in above(path).chain([path]) {
            if !self.emptied.contains(directory) {
                self.emptied.insert(directory.into());
            }
        }
        self.prune_at.get_or_insert(now + PRUNE_AFTER);
    }

    /// A path was deleted on this disk.
    pub fn deleted_here(&mut self, path: &str, now: Time) {
        let Some(directory) = above(path).next() else { return };
        if self.deleted_in.len() >= DELETED_IN_MAX {
            self.deleted_in.clear();
        }
        self.deleted_in.insert(directory.into(), now);
    }

    /// A member has everything that has changed on this disk.
    pub fn confirmed_by(&mut self, member: NodeId, now: Time) {
        self.confirmed.insert(member, now);
    }

    /// A member has deleted a path. If it has not seen a deletion beside that path, its directory still had a file there.
    pub fn deleted_by(&mut self, member: &NodeId, path: &str) {
        let here =
            above(path).next().and_then(|directory| self.deleted_in.get_key_value(directory));
        if let Some((directory, _)) = here.filter(|(_, at)| Some(*at) > self.confirmed.get(member))
        {
            self.shared.insert(directory.clone());
        }
    }

    /// Ends the wait of the emptied directories, because their files have reached their new paths.
    pub fn prune_now(&mut self, now: Time) {
        self.prune_at = self.prune_at.and(Some(now));
    }

    pub fn is_pruning(&self) -> bool {
        !self.emptied.is_empty() || !self.pruning.is_empty()
    }

    pub fn tidy_soon(&mut self, now: Time) {
        self.tidy_wait = TIDY_AFTER;
        self.tidy_at = self.tidy_at.min(now + TIDY_AFTER);
    }

    pub fn next_wake(&self) -> Option<Time> {
        let prune = self.prune_at.filter(|_| self.pruning.is_empty());
        prune.into_iter().chain((!self.tidying).then_some(self.tidy_at)).min()
    }
}

impl Folder {
    pub(super) fn keep_up(&mut self, turn: &mut Turn) {
        if self.wants.len() == 0 {
            let spared = std::mem::take(&mut self.upkeep.spared);
            for path in spared.iter().filter(|path| !self.index.has_below(path)) {
                self.upkeep.emptied(path, turn.now);
            }
        }
        if self.upkeep.pruning.is_empty()
            && self.upkeep.prune_at.take_if(|at| *at <= turn.now).is_some()
        {
            self.prune(turn);
        }
        if !self.upkeep.tidying && self.upkeep.tidy_at <= turn.now {
            match self.alerts.unrecorded_until() {
                // The state before a mass change is protected only once the change is recorded.
                Some(at) => self.upkeep.tidy_at = at.max(turn.now) + TIDY_AFTER,
                None => self.tidy(turn),
            }
        }
        let is_crowded = self.index.tombstones() >= TOMBSTONES_MAX;
        if is_crowded && !self.removals.are_reported() && self.is_confirmed_by_all() {
            self.collect_tombstones(turn);
        }
        if self.limit_reached && self.index.len() + self.wants.len() < PATHS_MAX - PATHS_MAX / 64 {
            self.limit_reached = false;
            self.replicas.touch_all();
            self.schedule.rescan(turn.now);
            self.recheck(turn);
        }
    }

    fn prune(&mut self, turn: &mut Turn) {
        for path in &self.upkeep.shared {
            if self.upkeep.emptied.remove(path) {
                // If it is empty, it gets an entry.
                self.schedule.look(path.clone(), turn.now);
            }
        }
        if self.wants.len() == 0 {
            self.upkeep.shared.clear();
        }
        let is_unused = |path: &FolderPath| {
            let listed = self.index.get(path).is_some_and(|row| row.kind().is_live());
            !listed && !self.index.has_below(path) && !self.wants.fills(path)
        };
        let unused: BTreeSet<FolderPath> =
            self.upkeep.emptied.iter().filter(|path| is_unused(path)).cloned().collect();
        let emptied = std::mem::take(&mut self.upkeep.emptied);
        self.upkeep.spared.extend(emptied.into_iter().filter(|path| self.wants.fills(path)));
        if !unused.is_empty() {
            // In reverse order, each directory comes after everything in it.
            turn.out.push(Effect::Prune {
                folder: self.id,
                directories: unused.iter().rev().cloned().collect(),
            });
            self.upkeep.pruning = unused;
        }
    }

    /// The emptied directories are removed.
    pub fn pruned(&mut self) {
        self.upkeep.pruned = std::mem::take(&mut self.upkeep.pruning);
    }

    /// Whether an empty directory that a scan reports is only what a remote deletion has left, and so no local change.
    pub(super) fn is_left_by_deletion(&mut self, path: &FolderPath, turn: &Turn) -> bool {
        // The report may come before the deletion's own, or after the directory is gone.
        let unsure = self.upkeep.pruned.remove(path) || self.wants.is_deleting_below(path);
        if unsure {
            self.look(path, turn);
        }
        unsure || self.upkeep.emptied.contains(path) || self.upkeep.pruning.contains(path)
    }

    fn tidy(&mut self, turn: &mut Turn) {
        let informed = self.trusted_writers().any(|id| {
            (self.members.contains_key(&id) || self.is_idle(&id)) && self.backlog_of(&id) == Some(0)
        });
        let complete = informed && self.wants.len() == 0 && self.owed() == 0;
        let upkeep = &mut self.upkeep;
        let full = upkeep.tidy_all_at <= turn.now;
        if full {
            upkeep.tidy_all_at = turn.now + TIDY_ALL_EVERY;
        }
        upkeep.tidying = true;
        upkeep.tidy_wait = backoff::next(upkeep.tidy_wait, TIDY_ALL_EVERY);
        upkeep.tidy_at = upkeep.tidy_all_at.min(turn.now + upkeep.tidy_wait);
        turn.out.push(Effect::Tidy { folder: self.id, tidy: Tidy { full, complete } });
    }

    /// The history was tidied. `open`: whether a program may still write to a replaced file.
    pub fn tidied(&mut self, usage: Option<HistoryUsage>, open: bool, turn: &Turn) {
        self.upkeep.tidying = false;
        self.upkeep.usage = usage.unwrap_or(self.upkeep.usage);
        if open {
            self.upkeep.tidy_at = self.upkeep.tidy_at.min(turn.now + TIDY_AFTER * 3);
        }
    }

    /// Whether every known member has confirmed every change.
    fn is_confirmed_by_all(&self) -> bool {
        // An excluded node sees no members, and they have confirmed nothing.
        self.own_role != FolderRole::Excluded
            && self.wants.len() == 0
            && self.replicas.have_everything(&self.view())
            && self.view().member_ids().iter().all(|id| self.backlog_of(id) == Some(0))
    }

    /// Forgets the oldest deletions. All members have applied them, so none has the files.
    fn collect_tombstones(&mut self, turn: &mut Turn) {
        let tombstones = self.index.tombstone_rows();
        let mut tombstones: Vec<(i64, FolderPath)> =
            tombstones.map(|(path, row)| (row.entry.modified_ns, path)).collect();
        tombstones.sort_unstable();
        tombstones.truncate(tombstones.len() - TOMBSTONES_MAX / 2);
        self.state.horizon_ns =
            self.state.horizon_ns.max(tombstones.last().map(|(deleted_ns, _)| *deleted_ns));
        self.state_changed(turn.now);
        for (_, path) in &tombstones {
            self.save(path, RowUpdate::Remove, turn);
            self.index.remove(path);
        }
    }
}
