//! Removes what a folder does not need any more: emptied directories, old versions, partial files and tombstones.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::{NodeId, Time};

use super::{Alerts, Contacts, FolderView, Turn};
use crate::event::{Effect, Tidy};
use crate::index::{FolderPath, above};
use crate::state::FolderState;
use crate::status::HistoryUsage;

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

#[derive(Debug)]
pub(crate) struct Upkeep {
    /// Directories in which the disk is deleting, those that deletions may have emptied, and those
    /// that are being removed.
    emptying: BTreeSet<FolderPath>,
    emptied: BTreeSet<FolderPath>,
    pruning: BTreeSet<FolderPath>,
    /// The directories of the last removal. A scan may still report them.
    pub pruned: BTreeSet<FolderPath>,
    /// Emptied directories that stay because a wanted file belongs in them.
    spared: BTreeSet<FolderPath>,
    /// When this node has last deleted something in each directory, and when each member has last confirmed all changes.
    deleted_in: BTreeMap<FolderPath, Time>,
    confirmed: BTreeMap<NodeId, Time>,
    /// Directories that stay even if they are empty, because no member has emptied them alone.
    shared: BTreeSet<FolderPath>,
    /// Those among them that the folder must scan.
    pub unscanned: Vec<FolderPath>,
    prune_at: Option<Time>,
    /// Whether a file has moved in the change that is arriving.
    has_moved: bool,
    tidy_at: Time,
    tidy_wait: Duration,
    tidy_all_at: Time,
    tidying: bool,
    pub usage: HistoryUsage,
    /// Whether paths were left out because the index is full.
    pub limit_reached: bool,
}

impl Upkeep {
    pub fn new(state: &FolderState, now: Time) -> Upkeep {
        let mut upkeep = Upkeep {
            emptying: BTreeSet::new(),
            emptied: BTreeSet::new(),
            pruning: BTreeSet::new(),
            pruned: BTreeSet::new(),
            spared: BTreeSet::new(),
            deleted_in: BTreeMap::new(),
            confirmed: BTreeMap::new(),
            shared: BTreeSet::new(),
            unscanned: Vec::new(),
            prune_at: None,
            has_moved: false,
            tidy_at: now,
            tidy_wait: TIDY_AFTER,
            tidy_all_at: now,
            tidying: false,
            limit_reached: false,
            usage: HistoryUsage::default(),
        };
        state.emptied.iter().for_each(|path| upkeep.emptied(path, now));
        upkeep
    }

    /// What [`FolderState::emptied`] must have.
    pub fn leftovers(&self) -> impl Iterator<Item = &FolderPath> {
        [&self.emptying, &self.emptied, &self.pruning, &self.spared].into_iter().flatten()
    }

    /// The disk is about to delete something at or in this directory.
    pub fn emptying(&mut self, path: &str) {
        if !self.emptying.contains(path) {
            self.emptying.insert(path.into());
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

    /// A file has reached its new path. Emptied directories then wait only for this change to end.
    pub fn moved(&mut self) {
        self.has_moved = true;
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

    /// Prunes and tidies, if that is due.
    pub(super) fn advance(
        &mut self,
        alerts: &Alerts,
        contacts: &Contacts,
        folder: &FolderView,
        turn: &mut Turn,
    ) {
        if folder.wants.len() == 0 {
            self.emptying.clear();
            let spared = std::mem::take(&mut self.spared);
            for path in spared.iter().filter(|path| !folder.index.has_below(path)) {
                self.emptied(path, turn.now);
            }
            if self.has_moved && !folder.members.values().any(|member| member.is_midway) {
                self.has_moved = false;
                self.prune_at = self.prune_at.and(Some(turn.now));
            }
        }
        if self.pruning.is_empty() && self.prune_at.take_if(|at| *at <= turn.now).is_some() {
            self.prune(folder, turn);
        }
        if !self.tidying && self.tidy_at <= turn.now {
            match alerts.unrecorded_until() {
                // The state before a mass change is protected only once the change is recorded.
                Some(at) => self.tidy_at = at.max(turn.now) + TIDY_AFTER,
                None => self.tidy(contacts, folder, turn),
            }
        }
    }

    fn prune(&mut self, folder: &FolderView, turn: &mut Turn) {
        let wants = folder.wants;
        self.emptying.retain(|path| wants.is_applying(path) || wants.is_deleting_below(path));
        for path in &self.shared {
            if self.emptied.remove(path) {
                // If it is empty, it gets an entry.
                self.unscanned.push(path.clone());
            }
        }
        if folder.wants.len() == 0 {
            self.shared.clear();
        }
        let is_unused = |path: &FolderPath| {
            let listed = folder.index.get(path).is_some_and(|row| row.kind().is_live());
            !listed && !folder.index.has_below(path) && !folder.wants.fills(path)
        };
        let unused: BTreeSet<FolderPath> =
            self.emptied.iter().filter(|path| is_unused(path)).cloned().collect();
        let emptied = std::mem::take(&mut self.emptied);
        self.spared.extend(emptied.into_iter().filter(|path| folder.wants.fills(path)));
        if !unused.is_empty() {
            // In reverse order, each directory comes after everything in it.
            turn.out.push(Effect::Prune {
                folder: folder.id,
                directories: unused.iter().rev().cloned().collect(),
            });
            self.pruning = unused;
        }
    }

    /// The emptied directories are removed.
    pub fn pruned(&mut self) {
        self.pruned = std::mem::take(&mut self.pruning);
    }

    /// Whether an empty directory is about to be removed.
    pub fn will_prune(&self, path: &str) -> bool {
        self.emptied.contains(path) || self.pruning.contains(path)
    }

    fn tidy(&mut self, contacts: &Contacts, folder: &FolderView, turn: &mut Turn) {
        let informed = folder.trusted_writers().any(|id| {
            (folder.members.contains_key(&id) || contacts.is_idle(&id, folder))
                && folder.backlog_of(&id) == Some(0)
        });
        let complete = informed && folder.wants.len() == 0 && contacts.owed() == 0;

        let full = self.tidy_all_at <= turn.now;
        if full {
            self.tidy_all_at = turn.now + TIDY_ALL_EVERY;
        }
        self.tidying = true;
        self.tidy_wait = backoff::next(self.tidy_wait, TIDY_ALL_EVERY);
        self.tidy_at = self.tidy_all_at.min(turn.now + self.tidy_wait);
        turn.out.push(Effect::Tidy { folder: folder.id, tidy: Tidy { full, complete } });
    }

    /// The history was tidied. `open`: whether a program may still write to a replaced file.
    pub fn tidied(&mut self, usage: Option<HistoryUsage>, open: bool, turn: &Turn) {
        self.tidying = false;
        self.usage = usage.unwrap_or(self.usage);
        if open {
            self.tidy_at = self.tidy_at.min(turn.now + TIDY_AFTER * 3);
        }
    }
}
