//! Reports what a removed node has changed after its removal, and lets the user undo or accept that.
//! [`removal`](crate::folders::removal) explains how such changes are recognised.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::{Folder, FolderView, Turn};
use crate::folders::Version;
use crate::folders::event::Effect;
use crate::folders::frame::FolderFrame;
use crate::folders::index::{FolderPath, Row, is_within};
use crate::folders::removal::{Accepted, RemovalRecord, Removed};
use crate::folders::restore::catalog::Catalog;
use crate::folders::restore::undo::{LateChange, is_edit_of_late_change};
use crate::folders::status::{Action, AfterRemoval, MassChange, PATHS_SHOWN};
use crate::mesh::access::FolderRole;
use crate::mesh::{NodeId, Time};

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
    /// For each node that has any, its paths, and whether each exists.
    paths: BTreeMap<NodeId, BTreeMap<FolderPath, bool>>,
    /// When the disk is asked what it had before the removals that are not reviewed yet.
    pub review_at: Option<Time>,
}

impl Removals {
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
    fn record_of(self, removed: &Removed) -> Option<&'a RemovalRecord> {
        self.state.removals.get(&removed.node).filter(|known| known.at_ms == removed.removal.at_ms)
    }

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
        let is_author = |removed: &&Removed| {
            let record = self.record_of(removed);
            record.is_some_and(|known| removed.has_made(&row.entry, &known.accepted, self.access))
        };
        let author = self.removals.nodes.iter().find(is_author);
        author.filter(|_| row.stray.is_none()).map(|removed| removed.node)
    }

    /// The changes at and below a path that an undo concerns.
    pub(super) fn late_changes(self, scope: &'a str) -> impl Iterator<Item = LateChange<'a>> {
        self.removals.nodes.iter().flat_map(move |removed| {
            let paths = self.removals.paths.get(&removed.node).into_iter().flat_map(BTreeMap::keys);
            paths.filter(move |path| is_within(path, scope)).filter_map(move |path| {
                let row = self.index.get(path)?;
                let late = removed.unaccepted(&row.entry, &self.record_of(removed)?.accepted);
                let has_past = row.entry.version.authors() > late;
                Some(LateChange { path, row, removed, has_past })
            })
        })
    }

    /// The removed nodes with late changes that a row descends from, or is.
    fn late_ancestors(&self, row: &Row) -> impl Iterator<Item = &Removed> {
        self.removals.nodes.iter().filter(move |removed| {
            let record = self.record_of(removed);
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

impl Folder {
    /// Takes the removals from the member list.
    pub(super) fn follow_removals(&mut self, now: Time) {
        let nodes = Removed::latest(&self.access, &self.me);
        if nodes != self.removals.nodes {
            self.removals.nodes = nodes;
            self.removals.review_at = Some(now);
            self.find_late_changes();
        }
    }

    fn removed(&self, node: &NodeId, at_ms: u64) -> Option<&Removed> {
        let mut nodes = self.removals.nodes.iter();
        nodes.find(|removed| removed.node == *node && removed.removal.at_ms == at_ms)
    }

    /// A node that joined the folder after a removal has nothing to review. It reports nothing until a member has told
    /// it what was there before.
    pub(super) fn review_removals(&mut self, turn: &mut Turn) {
        if self.removals.review_at.take_if(|at| *at <= turn.now).is_none() {
            return;
        }
        for removed in &self.removals.nodes {
            let is_reviewed = self.view().record_of(removed).is_some_and(|record| record.reviewed);
            if !is_reviewed && self.state.tracked_since_ms <= removed.removal.at_ms {
                turn.out.push(Effect::Review { folder: self.id, removed: removed.clone() });
            }
        }
    }

    /// The disk reports what it had before a removal; none if it cannot be read.
    pub fn reviewed(&mut self, removed: &Removed, accepted: Option<Accepted>, turn: &mut Turn) {
        let Some(accepted) = accepted else {
            self.removals.review_at = Some(turn.now + REVIEW_AGAIN_AFTER);
            return;
        };
        let at_ms = removed.removal.at_ms;
        if self.removed(&removed.node, at_ms).is_some() {
            self.accept(removed.node, at_ms, &accepted, turn);
            self.state.removals.entry(removed.node).and_modify(|record| record.reviewed = true);
            self.state_changed(turn.now);
        }
    }

    /// Handles a member's [`FolderFrame::Accepted`].
    pub fn member_accepts(
        &mut self,
        peer: NodeId,
        (node, at_ms): (NodeId, u64),
        theirs: &Accepted,
        turn: &mut Turn,
    ) {
        let Some(removed) = self.removed(&node, at_ms).cloned() else { return };
        let is_trusted = self.view().may_write(&peer) || self.copies.takes_orphans_of(&peer);
        if !self.members.contains_key(&peer) || !is_trusted {
            return;
        }
        let is_news = self.accept(node, at_ms, theirs, turn);
        if !is_news && self.view().record_of(&removed).is_some_and(|ours| ours.accepted != *theirs)
        {
            self.tell_accepted(peer, &removed, turn);
        }
    }

    /// Adds to the accepted changes of a node. If that changes anything, tells the members and returns true.
    fn accept(&mut self, node: NodeId, at_ms: u64, more: &Accepted, turn: &mut Turn) -> bool {
        let Some(removed) = self.removed(&node, at_ms).cloned() else { return false };
        let is_new = self.view().record_of(&removed).is_none();
        if is_new {
            let nodes = &self.removals.nodes;
            self.state.removals.retain(|id, _| nodes.iter().any(|removed| removed.node == *id));
            self.state.removals.insert(node, RemovalRecord { at_ms, ..RemovalRecord::default() });
        }
        let record = self.state.removals.get_mut(&node);
        if !record.is_some_and(|record| record.accepted.join(more)) && !is_new {
            return false;
        }
        self.find_late_changes();
        self.state_changed(turn.now);
        for peer in self.members.keys() {
            self.tell_accepted(*peer, &removed, turn);
        }
        true
    }

    /// Tells a member what is accepted. While changes are reported, this is repeated, because the member answers if it
    /// knows more, and a frame may have been lost.
    pub(super) fn compare_removals(&self, peer: NodeId, is_repeat: bool, turn: &mut Turn) {
        for removed in &self.removals.nodes {
            if !is_repeat || self.removals.paths.contains_key(&removed.node) {
                self.tell_accepted(peer, removed, turn);
            }
        }
    }

    fn tell_accepted(&self, peer: NodeId, removed: &Removed, turn: &mut Turn) {
        let understands = turn.peers.get(&peer).is_some_and(|peer| peer.removals);
        if let Some(record) = self.view().record_of(removed).filter(|_| understands) {
            let frame = FolderFrame::Accepted {
                folder: self.id,
                node: removed.node,
                at_ms: record.at_ms,
                accepted: record.accepted.clone(),
            };
            turn.out.push(Effect::Send { peer, frame });
        }
    }

    fn find_late_changes(&mut self) {
        let mut paths: BTreeMap<NodeId, BTreeMap<FolderPath, bool>> = BTreeMap::new();
        if self.removals.nodes.iter().any(|removed| self.view().record_of(removed).is_some()) {
            for (path, row) in self.index.iter() {
                if let Some(node) = self.view().late_author(&row) {
                    paths.entry(node).or_default().insert(path, row.kind().is_live());
                }
            }
        }
        self.removals.paths = paths;
    }

    /// A row is about to come into the index. If it replaces a node's last late change, that node's alerts end.
    pub(super) fn note_author(&mut self, path: &FolderPath, row: &Row) {
        let mut ended = BTreeSet::from_iter(self.removals.paths.keys().copied());
        self.removals.forget(path);
        if let Some(node) = self.view().late_author(row) {
            self.removals.paths.entry(node).or_default().insert(path.clone(), row.kind().is_live());
        }
        ended.retain(|node| !self.removals.paths.contains_key(node));
        self.end_alerts_of(&ended);
    }

    /// Copies into the state which removals are reported.
    pub(super) fn record_removals(&mut self) {
        for (node, record) in &mut self.state.removals {
            record.reported = self.removals.paths.contains_key(node);
        }
    }

    /// Publishes these paths as they are, which ends their report on all members.
    pub(super) fn adopt(&mut self, paths: BTreeSet<FolderPath>, turn: &mut Turn) {
        for path in paths {
            if let Some(row) = self.index.get(&path).filter(|_| self.wants.get(&path).is_none()) {
                self.put(&path, Row::new(turn.successor(Some(&row), row.seen()), row.stamp), turn);
            }
        }
    }

    /// Ends the alerts of the mass changes that these removed nodes have made after their removal. A burst of theirs
    /// that is still open is dropped, because its next review would raise an alert again.
    fn end_alerts_of(&mut self, nodes: &BTreeSet<NodeId>) {
        for removed in self.removals.nodes.iter().filter(|removed| nodes.contains(&removed.node)) {
            let is_late = |change: &MassChange| {
                removed.is_named(&change.by)
                    && self.access.member_named(&change.by).is_none()
                    && change.before_ms >= removed.removal.at_ms
            };
            self.alerts.discard(is_late);
        }
    }

    /// Accepts all reported changes. Returns the number of reports.
    pub(super) fn accept_late_changes(&mut self, turn: &mut Turn) -> u64 {
        let mut all = Acceptances::new();
        for LateChange { row, removed, .. } in self.view().late_changes("") {
            let accepted = all.entry((removed.node, removed.removal.at_ms)).or_default();
            accepted.extend(row.entry.version.counters_of(&removed.node));
        }
        self.accept_all(&all, turn);
        all.len() as u64
    }

    pub(super) fn accept_all(&mut self, all: &Acceptances, turn: &mut Turn) {
        for ((node, at_ms), accepted) in all {
            self.accept(*node, *at_ms, accepted, turn);
        }
    }

    /// The reports, latest removal first.
    pub(super) fn after_removal(&self) -> Vec<AfterRemoval> {
        let report = |removed: &Removed| {
            let paths = self.removals.paths.get(&removed.node)?;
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
        self.removals.nodes.iter().filter_map(report).collect()
    }
}
