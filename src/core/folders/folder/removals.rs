//! Reports what a removed node has changed after its removal, and lets the user undo or accept that.
//! [`removal`](crate::removal) explains how such changes are recognised.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_mesh::access::{Access, FolderRole};
use kith_mesh::{NodeId, Time};

use super::{Alerts, FolderView, Rights, Turn};
use crate::event::Effect;
use crate::frame::FolderFrame;
use crate::index::{FolderPath, Index, Row, is_within};
use crate::removal::{Accepted, RemovalRecord, Removed};
use crate::restore::catalog::Catalog;
use crate::restore::undo::{LateChange, is_edit_of_late_change};
use crate::state::FolderState;
use crate::status::{Action, AfterRemoval, MassChange, PATHS_SHOWN};
use crate::{FolderId, Version};

/// Wait before the index is read again after a failure.
const REVIEW_AGAIN_AFTER: Duration = Duration::from_secs(60);

/// What a device has written to a replica this shortly before its removal is suspect, because
/// clocks differ and a theft is not noticed at once.
const SUSPECT_MS: u64 = 86_400_000;

/// Changes to accept, by the removed node and the time of its removal.
pub(super) type Acceptances = BTreeMap<(NodeId, u64), Accepted>;

/// The removed nodes, and the paths that are as they left them.
#[derive(Debug, Default)]
pub(super) struct Removals {
    nodes: Vec<Removed>,
    records: BTreeMap<NodeId, RemovalRecord>,
    /// The nodes whose records have changed since the members were told.
    changed: BTreeSet<NodeId>,
    /// For each node that has any, its paths, and whether each exists.
    paths: BTreeMap<NodeId, BTreeMap<FolderPath, bool>>,
    /// When the disk is asked what it had before the removals that are not reviewed yet.
    pub review_at: Option<Time>,
}

impl Removals {
    /// Takes its share of a saved state.
    pub fn take_from(state: &mut FolderState) -> Removals {
        Removals { records: std::mem::take(&mut state.removals), ..Removals::default() }
    }

    fn record_of(&self, removed: &Removed) -> Option<&RemovalRecord> {
        self.records.get(&removed.node).filter(|known| known.at_ms == removed.removal.at_ms)
    }

    fn late_author(&self, row: &Row, access: &Access) -> Option<NodeId> {
        let author = self.nodes.iter().find(|removed| {
            self.record_of(removed)
                .is_some_and(|known| removed.has_made(&row.entry, &known.accepted, access))
        });
        author.filter(|_| row.local_change.is_none()).map(|removed| removed.node)
    }

    /// Takes the removals from the member list.
    pub fn follow(&mut self, rights: &Rights, index: &Index, now: Time) {
        let nodes = Removed::latest(&rights.access, &rights.me);
        if nodes != self.nodes {
            self.nodes = nodes;
            self.review_at = Some(now);
            self.find_late_changes(&rights.access, index);
        }
    }

    /// The removals that the disk must review now. A node that joined the folder after one has
    /// nothing to review, and reports nothing until a member has told it what was there before.
    pub fn take_due(&mut self, joined_ms: u64, now: Time) -> Vec<Removed> {
        if self.review_at.take_if(|at| *at <= now).is_none() {
            return Vec::new();
        }
        let open = self
            .nodes
            .iter()
            .filter(|one| !self.record_of(one).is_some_and(|record| record.reviewed));
        open.filter(|one| joined_ms <= one.removal.at_ms).cloned().collect()
    }

    /// The disk reports what it had before a removal; none if it cannot be read.
    pub fn reviewed(
        &mut self,
        removed: &Removed,
        accepted: Option<Accepted>,
        (access, index): (&Access, &Index),
        now: Time,
    ) {
        let Some(accepted) = accepted else {
            return self.review_at = Some(now + REVIEW_AGAIN_AFTER);
        };
        let at_ms = removed.removal.at_ms;
        if self.removed(&removed.node, at_ms).is_some() {
            self.accept((removed.node, at_ms), &accepted, access, index);
            self.records.entry(removed.node).and_modify(|record| record.reviewed = true);
        }
    }

    /// Adds to the accepted changes of a removal. Returns whether more than these were accepted.
    pub fn accept(
        &mut self,
        (node, at_ms): (NodeId, u64),
        more: &Accepted,
        access: &Access,
        index: &Index,
    ) -> bool {
        let Some(removed) = self.removed(&node, at_ms) else { return false };
        let is_new = self.record_of(removed).is_none();
        if is_new {
            self.records
                .retain(|id, _| *id != node && self.nodes.iter().any(|one| one.node == *id));
        }
        let record =
            self.records.entry(node).or_insert(RemovalRecord { at_ms, ..RemovalRecord::default() });
        if !record.accepted.join(more) && !is_new {
            return record.accepted != *more;
        }
        self.find_late_changes(access, index);
        self.changed.insert(node);
        false
    }

    pub fn take_changed(&mut self) -> BTreeSet<NodeId> {
        std::mem::take(&mut self.changed)
    }

    /// Tells a member what is accepted. While changes are reported, this is repeated, because the
    /// member answers if it knows more, and a frame may have been lost.
    pub fn compare(&self, folder: FolderId, peer: NodeId, is_repeat: bool, turn: &mut Turn) {
        for Removed { node, .. } in &self.nodes {
            if !is_repeat || self.paths.contains_key(node) {
                self.tell(folder, peer, *node, turn);
            }
        }
    }

    /// The same for one removed node.
    pub fn tell(&self, folder: FolderId, peer: NodeId, node: NodeId, turn: &mut Turn) {
        if let Some(RemovalRecord { at_ms, accepted, .. }) = self.records.get(&node).cloned()
            && self.removed(&node, at_ms).is_some()
        {
            turn.out.push(Effect::Send {
                peer,
                frame: FolderFrame::Accepted { folder, node, at_ms, accepted },
            });
        }
    }

    fn find_late_changes(&mut self, access: &Access, index: &Index) {
        self.paths.clear();
        if self.nodes.iter().any(|removed| self.record_of(removed).is_some()) {
            index.iter().for_each(|(path, row)| self.add_if_late(&path, &row, access));
        }
    }

    fn add_if_late(&mut self, path: &FolderPath, row: &Row, access: &Access) {
        if let Some(node) = self.late_author(row, access) {
            self.paths.entry(node).or_default().insert(path.clone(), row.kind().is_live());
        }
    }

    /// A row is about to come into the index. If it replaces a node's last late change, that node's
    /// alerts end. So does its open burst, whose next review would raise an alert again.
    pub fn note_author(
        &mut self,
        path: &FolderPath,
        row: &Row,
        access: &Access,
        alerts: &mut Alerts,
    ) {
        let mut ended = BTreeSet::from_iter(self.paths.keys().copied());
        self.forget(path);
        self.add_if_late(path, row, access);
        ended.retain(|node| !self.paths.contains_key(node));
        for removed in self.nodes.iter().filter(|removed| ended.contains(&removed.node)) {
            alerts.discard(|change: &MassChange| {
                removed.is_named(&change.by)
                    && access.member_named(&change.by).is_none()
                    && change.before_ms >= removed.removal.at_ms
            });
        }
    }

    fn removed(&self, node: &NodeId, at_ms: u64) -> Option<&Removed> {
        let mut nodes = self.nodes.iter();
        nodes.find(|removed| removed.node == *node && removed.removal.at_ms == at_ms)
    }

    /// The reports, latest removal first.
    pub fn reports(&self) -> Vec<AfterRemoval> {
        let report = |removed: &Removed| {
            let paths = self.paths.get(&removed.node)?;
            let written = paths.values().filter(|exists| **exists).count();
            let shown = paths.iter().take(PATHS_SHOWN).map(|(path, exists)| {
                (path.to_string(), if *exists { Action::Modified } else { Action::Deleted })
            });
            Some(AfterRemoval {
                node: removed.node,
                name: removed.removal.names.first()?.clone(),
                removed_ms: removed.removal.at_ms,
                deleted: (paths.len() - written) as u64,
                written: written as u64,
                paths: shown.collect(),
            })
        };
        self.nodes.iter().filter_map(report).collect()
    }

    pub fn save_to(&self, state: &mut FolderState) {
        state.removals = self.records.clone();
        for (node, record) in &mut state.removals {
            record.reported = self.paths.contains_key(node);
        }
    }

    pub fn nodes(&self) -> &[Removed] {
        &self.nodes
    }

    pub fn are_reported(&self) -> bool {
        !self.paths.is_empty()
    }

    /// A path has changed, or has left the index.
    pub fn forget(&mut self, path: &str) {
        self.paths.retain(|_, paths| {
            paths.remove(path);
            !paths.is_empty()
        });
    }
}

impl<'a> FolderView<'a> {
    /// Whether what a removed writer has put on a replica at a time counts. A device that has
    /// joined later with files of its own may have recovered an earlier state on purpose, so it
    /// asks.
    pub(super) fn trusted_signer_at(&self, id: &NodeId, written_ms: u64) -> bool {
        let removal = self.access.roster.as_ref().and_then(|roster| roster.dated_removals.get(id));
        removal.is_some_and(|removal| {
            written_ms.saturating_add(SUSPECT_MS) < removal.at_ms
                && !(self.has_brought_files && self.state.tracked_since_ms >= removal.at_ms)
        }) && super::restriction(self.access, &self.id, id) == FolderRole::Write
    }

    /// Notes the changes of removed nodes in a version that has existed long before their removal.
    pub(super) fn note_early(&self, version: &Version, since_ms: u64, all: &mut Acceptances) {
        for Removed { node, removal } in &self.removals.nodes {
            let mut changes = version.counters_of(node).peekable();
            if since_ms.saturating_add(SUSPECT_MS) < removal.at_ms && changes.peek().is_some() {
                all.entry((*node, removal.at_ms)).or_default().extend(changes);
            }
        }
    }

    /// The removed node that has left a row as it is, after its removal.
    pub(super) fn late_author(&self, row: &Row) -> Option<NodeId> {
        self.removals.late_author(row, self.access)
    }

    /// What must be accepted to end all reports.
    pub(super) fn all_late_changes(self) -> Acceptances {
        let mut all = Acceptances::new();
        for LateChange { row, removed, .. } in self.late_changes("") {
            let accepted = all.entry((removed.node, removed.removal.at_ms)).or_default();
            accepted.extend(row.entry.version.counters_of(&removed.node));
        }
        all
    }

    /// The changes at and below a path that an undo concerns.
    pub(super) fn late_changes(self, scope: &'a str) -> impl Iterator<Item = LateChange<'a>> {
        self.removals.nodes.iter().flat_map(move |removed| {
            let paths = self.removals.paths.get(&removed.node).into_iter().flat_map(BTreeMap::keys);
            paths.filter(move |path| is_within(path, scope)).filter_map(move |path| {
                let row = self.index.get(path)?;
                let late =
                    removed.unaccepted(&row.entry, &self.removals.record_of(removed)?.accepted);
                let has_past = row.entry.version.authors() > late;
                Some(LateChange { path, row, removed, has_past })
            })
        })
    }

    /// The removed nodes with late changes that a row descends from, or is.
    fn late_ancestors(&self, row: &Row) -> impl Iterator<Item = &Removed> {
        self.removals.nodes.iter().filter(move |removed| {
            let record = self.removals.record_of(removed);
            record.is_some_and(|known| removed.unaccepted(&row.entry, &known.accepted) > 0)
        })
    }

    /// Whether any path at or below this one has had a late change.
    pub(super) fn has_had_late_changes(&self, scope: &str) -> bool {
        let mut rows = self.index.starting_with(scope).filter(|(path, _)| is_within(path, scope));
        rows.any(|(_, row)| self.late_ancestors(&row).next().is_some())
    }

    /// The files in a catalog that a member has edited on top of a late change.
    pub(super) fn edited_late_changes(
        self,
        catalog: &'a Catalog,
    ) -> impl Iterator<Item = &'a FolderPath> {
        catalog.paths.iter().filter_map(move |(path, versions)| {
            let row = self.index.get(path).filter(|row| self.late_author(row).is_none())?;
            let mut ancestors = self.late_ancestors(&row);
            let current = row.seen().kind;
            ancestors
                .any(|removed| is_edit_of_late_change(&current, versions, removed))
                .then_some(path)
        })
    }
}
