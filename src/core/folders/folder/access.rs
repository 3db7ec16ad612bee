//! Applies the access check to a folder, again after each change.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::publisher::Settling;
use super::{Folder, Turn};
use crate::folders::event::Effect;
use crate::folders::folder::Miss;
use crate::folders::frame::FolderFrame;
use crate::folders::holder::Holder;
use crate::folders::key::FolderId;
use crate::mesh::NodeId;
use crate::mesh::access::{Access, FolderRole};

/// The role that the member list gives a node in a folder, whether or not the node is permitted otherwise.
pub(in crate::folders) fn restriction(
    access: &Access,
    folder: &FolderId,
    id: &NodeId,
) -> FolderRole {
    let listed = access.roster.as_ref().and_then(|roster| roster.folders.get(&(folder.0, *id)));
    listed.copied().unwrap_or(FolderRole::Write)
}

/// The most that this node may do in a folder. Its own pins and bans apply only to others.
pub(in crate::folders) fn own_role(access: &Access, folder: &FolderId, me: &NodeId) -> FolderRole {
    if access.is_removed(me) { FolderRole::Excluded } else { restriction(access, folder, me) }
}

impl Folder {
    /// Whether frames about the folder may pass between this node and another one now.
    pub fn talks_to(&self, id: &NodeId) -> bool {
        !self.view().is_excluded(id) && !self.access.is_held(id)
    }

    /// The role under which a conversation runs; none if there must be no conversation.
    fn terms(&self, id: &NodeId) -> Option<FolderRole> {
        self.talks_to(id).then(|| self.view().role(id))
    }

    /// Applies a new access check. Returns the linked peers whose rights have changed.
    pub fn set_access(&mut self, access: Arc<Access>, turn: &mut Turn) -> Vec<NodeId> {
        let known: BTreeSet<NodeId> =
            self.view().known().chain(turn.peers.keys().copied()).collect();
        let before: Vec<_> = known.into_iter().map(|id| (id, self.terms(&id))).collect();
        self.own_role = own_role(&access, &self.id, turn.me);
        self.access = access;
        self.follow_own_role(turn);
        self.follow_removals(turn.now);
        self.follow_replicas(turn);
        let changed = before.into_iter().filter(|(id, terms)| self.terms(id) != *terms);
        let mut changed: Vec<NodeId> = changed.map(|(id, _)| id).collect();
        if changed.is_empty() {
            return changed;
        }
        for id in &changed {
            self.break_off(id, turn);
        }
        // Members get fresh schedules, so those that may sync again are contacted at once.
        self.graph_changed(turn);
        self.join_at = turn.now;
        for id in &changed {
            if self.view().may_write(id) {
                self.announce_writer(*id, turn);
            }
        }
        changed.retain(|id| turn.peers.contains_key(id));
        changed
    }

    /// A node that may not write keeps its changes to itself, and publishes them when it may again.
    fn follow_own_role(&mut self, turn: &mut Turn) {
        let receive_only = self.never_publishes || self.own_role < FolderRole::Write;
        if std::mem::replace(&mut self.receive_only, receive_only) == receive_only {
            return;
        }
        self.settling = Settling::default();
        self.alerts.local = None;
        self.replicas.touch_all();
        if receive_only {
            // Entries that have lost against this node's changes count now.
            self.recheck(turn);
        } else if self.is_talking() {
            self.resume_settling(turn);
        }
    }

    /// Ends everything that is under way with a node, because it began under other rights.
    fn break_off(&mut self, id: &NodeId, turn: &mut Turn) {
        self.contacts.remove(id);
        let holder = Holder::Member(*id);
        for part in turn.requests.take_folder(holder, self.id, turn.out) {
            self.missed(&part, &holder, Miss::Lacks);
        }
        if !self.members.contains_key(id) {
            return;
        }
        self.record_members(turn);
        self.members.remove(id);
        self.end_conversation(&holder, turn);
        self.restores.restart_gathering(turn.now);
        if !self.talks_to(id) {
            // Otherwise the peer would go on showing this node as online and up to date.
            turn.out
                .push(Effect::Send { peer: *id, frame: FolderFrame::Leave { folder: self.id } });
        }
    }
}
