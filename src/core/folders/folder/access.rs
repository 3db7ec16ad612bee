//! Who may do what in a folder, by the member list and by the keys.
//!
//! A node with the `Write` key checks each member's proof. A node with the `Read` key cannot, so it
//! trusts the members in its ticket, and each member that a trusted member names. What a member's
//! own greeting shows outranks what others say.

use std::collections::BTreeSet;
use std::sync::Arc;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_mesh::access::{Access, FolderRole};
use kith_mesh::record::LABEL_BYTES_MAX;

use super::removals::Acceptances;
use super::{Folder, Phase, Turn, view};
use crate::contact::Urgency;
use crate::event::Effect;
use crate::folder::Miss;
use crate::frame::{Absence, FolderFrame, MEMBERS_MAX};
use crate::holder::Holder;
use crate::key::FolderId;
use crate::removal::{Accepted, Removed};
use crate::state::Restriction;

/// The role that the member list gives a node in a folder, whether or not the node is permitted otherwise.
pub(crate) fn restriction(access: &Access, folder: &FolderId, id: &NodeId) -> FolderRole {
    let listed = access.roster.as_ref().and_then(|roster| roster.folders.get(&(folder.0, *id)));
    listed.copied().unwrap_or(FolderRole::Write)
}

/// The most that this node may do in a folder. Its own pins and bans apply only to others.
pub(crate) fn own_role(access: &Access, folder: &FolderId, me: &NodeId) -> FolderRole {
    if access.is_removed(me) { FolderRole::Excluded } else { restriction(access, folder, me) }
}

/// The rights of this node and of the others.
#[derive(Debug)]
pub(crate) struct Rights {
    pub me: NodeId,
    /// The name of this node when the folder was opened.
    pub label: Text<LABEL_BYTES_MAX>,
    pub access: Arc<Access>,
    /// The most that the member list lets this node do.
    pub own_role: FolderRole,
    /// Whether the user's choice or the key keeps this node from publishing.
    pub never_publishes: bool,
    /// All other nodes that have the `Write` key, linked or not, whatever their role.
    pub writers: BTreeSet<NodeId>,
    /// Nodes whose last greeting showed that they have only the `Read` key.
    pub readers: BTreeSet<NodeId>,
}

impl Rights {
    pub fn is_receive_only(&self) -> bool {
        self.never_publishes || self.own_role < FolderRole::Write
    }
}

impl Folder {
    /// The role under which a conversation runs; none if there must be no conversation.
    fn terms(&self, id: &NodeId) -> Option<FolderRole> {
        self.view().talks_to(id).then(|| self.view().role(id))
    }

    /// Applies a new access check. Returns the linked peers whose rights have changed.
    pub fn set_access(&mut self, access: Arc<Access>, turn: &mut Turn) -> Vec<NodeId> {
        let known: BTreeSet<NodeId> =
            self.view().known().chain(turn.peers.iter().copied()).collect();
        let before: Vec<_> = known.into_iter().map(|id| (id, self.terms(&id))).collect();
        let was_receive_only = self.rights.is_receive_only();
        self.rights.own_role = own_role(&access, &self.id, turn.me);
        self.rights.access = access;
        if self.rights.is_receive_only() != was_receive_only {
            self.follow_own_role(turn);
        }
        self.removals.follow(&self.rights, &self.index, turn.now);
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
        self.contacts.join_at = turn.now;
        for id in &changed {
            if self.view().may_write(id) {
                self.announce_writer(*id, turn);
            }
        }
        changed.retain(|id| turn.peers.contains(id));
        changed
    }

    /// Holds what was changed without write access, until the user has confirmed or discarded all of it.
    pub(super) fn follow_restriction(&mut self, turn: &mut Turn) {
        let old = self.state.named.restriction;
        // The first scan may yet find such changes.
        let may_have_changes =
            !self.index.local_changes().is_empty() || self.phase != Phase::Running;
        let new = match old {
            _ if !self.key.writes() || self.rights.own_role < FolderRole::Write => {
                Restriction::InForce
            }
            Restriction::InForce | Restriction::Lifted if may_have_changes => Restriction::Lifted,
            _ => Restriction::None,
        };
        if new != old {
            self.state.named.restriction = new;
            self.save_state_now(turn);
        }
    }

    /// A node that may not write keeps its changes to itself.
    fn follow_own_role(&mut self, turn: &mut Turn) {
        self.follow_restriction(turn);
        self.publisher.abandon_settling();
        self.alerts.local = None;
        self.replicas.touch_all();
        if self.rights.is_receive_only() {
            // Entries that have lost against this node's changes count now.
            self.recheck(turn);
        } else if self.view().is_talking() {
            self.publisher.resume_settling(&mut self.alerts, &view!(self), turn);
        }
    }

    /// Ends everything that is under way with a node, because it began under other rights.
    fn break_off(&mut self, id: &NodeId, turn: &mut Turn) {
        self.contacts.all.remove(id);
        let holder = Holder::Member(*id);
        for part in turn.requests.take_folder(holder, self.id, turn.out) {
            self.puller.missed(&part, &holder, Miss::Lacks);
        }
        if !self.members.contains_key(id) {
            return;
        }
        self.record_members(turn);
        self.members.remove(id);
        self.end_conversation(&holder, turn);
        self.restores.restart_gathering(turn.now);
        if !self.view().talks_to(id) {
            // Otherwise the peer would go on showing this node as online and up to date.
            self.say_gone(*id, Absence::Unshared, turn);
        }
    }

    /// The user lets a device read the folder although it is an encrypted replica of another.
    pub fn allow_plain(&mut self, replica: NodeId, turn: &mut Turn) {
        if self.state.named.plain_replicas.insert(replica) {
            self.state_changed(turn.now);
            self.contacts.join_at = turn.now;
        }
    }

    /// A member that may change the folder names another one.
    pub fn writer_named(&mut self, member: NodeId, turn: &mut Turn) {
        if !self.rights.readers.contains(&member) && !self.view().is_excluded(&member) {
            self.add_writer(member, turn);
        }
    }

    /// Learns from a member's greeting which key it has.
    pub(super) fn check_writer(&mut self, peer: NodeId, proof: Option<&[u8; 32]>, turn: &mut Turn) {
        match proof {
            Some(proof) if self.key.is_writer_proved_by(proof, &peer, turn.me) => {
                self.add_writer(peer, turn)
            }
            Some(_) if !self.key.writes() => {
                if self
                    .rights
                    .writers
                    .iter()
                    .any(|id| *id != peer && self.succeeds_writer(&peer, id))
                {
                    self.add_writer(peer, turn);
                } else if self.rights.readers.remove(&peer) {
                    // The writers may have named it already. They do so again when the indexes are
                    // compared.
                    self.recheck(turn);
                }
            }
            _ => self.add_reader(peer, turn),
        }
    }

    /// Whether a node has replaced a writer that the member list did not restrict.
    fn succeeds_writer(&self, id: &NodeId, writer: &NodeId) -> bool {
        self.rights.access.successor(*writer) == *id
            && restriction(&self.rights.access, &self.id, writer) == FolderRole::Write
    }

    fn add_reader(&mut self, member: NodeId, turn: &mut Turn) {
        let was_writer = self.rights.writers.remove(&member);
        let is_new = self.rights.readers.len() < MEMBERS_MAX && self.rights.readers.insert(member);
        if was_writer || is_new {
            turn.out.push(Effect::Remember { folder: self.id, member, writes: false });
        }
    }

    fn add_writer(&mut self, member: NodeId, turn: &mut Turn) {
        if member == *turn.me || self.rights.writers.contains(&member) {
            return;
        }
        if self.rights.writers.len() >= MEMBERS_MAX {
            let removed = self.rights.writers.iter().find(|id| self.rights.access.is_removed(id));
            let Some(removed) = removed.copied() else { return };
            self.add_reader(removed, turn);
        }
        self.rights.writers.insert(member);
        self.rights.readers.remove(&member);
        turn.out.push(Effect::Remember { folder: self.id, member, writes: true });
        if let Some(linked) = self.members.get_mut(&member) {
            // The entries of this member were ignored before.
            linked.unverified = false;
            linked.recheck();
        }
        if self.view().may_write(&member) {
            self.announce_writer(member, turn);
        }
        self.contacts.of(member, turn);
        // The mesh may not reach the new member, so `join` dials it.
        self.contacts.join_at = turn.now;
    }

    pub(super) fn announce_writer(&mut self, member: NodeId, turn: &mut Turn) {
        for peer in self.members.keys().filter(|peer| **peer != member) {
            let frame = FolderFrame::Members { folder: self.id, members: List::first_of([member]) };
            turn.out.push(Effect::Send { peer: *peer, frame });
        }
        // A writer finds the other writers itself, but it is not told of members that can only
        // read.
        for (_, reader) in
            self.contacts.all.iter_mut().filter(|(id, _)| !self.rights.writers.contains(id))
        {
            reader.request(Urgency::Change, turn.now);
        }
    }

    /// Tells a member about all writers.
    pub(super) fn name_writers(&self, peer: NodeId, turn: &mut Turn) {
        let members = List::first_of(self.view().trusted_writers().filter(|other| *other != peer));
        if !members.is_empty() {
            let frame = FolderFrame::Members { folder: self.id, members };
            turn.out.push(Effect::Send { peer, frame });
        }
    }

    /// Has new removals reviewed, and tells the members of newly accepted changes.
    pub(super) fn tend_removals(&mut self, turn: &mut Turn) {
        let due = self.removals.take_due(self.state.tracked_since_ms, turn.now);
        turn.out.extend(due.into_iter().map(|removed| Effect::Review { folder: self.id, removed }));
        for node in self.removals.take_changed() {
            self.state_changed(turn.now);
            self.members.keys().for_each(|peer| self.removals.tell(self.id, *peer, node, turn));
        }
    }

    /// [`Effect::Review`] is done.
    pub fn reviewed(&mut self, removed: &Removed, accepted: Option<Accepted>, turn: &Turn) {
        self.removals.reviewed(removed, accepted, (&self.rights.access, &self.index), turn.now);
        self.state_changed(turn.now);
    }

    /// Handles a member's [`FolderFrame::Accepted`].
    pub fn member_accepts(
        &mut self,
        peer: NodeId,
        removal: (NodeId, u64),
        theirs: &Accepted,
        turn: &mut Turn,
    ) {
        let is_trusted = self.view().may_write(&peer) || self.copies.takes_orphans_of(&peer);
        if self.members.contains_key(&peer)
            && is_trusted
            && self.removals.accept(removal, theirs, &self.rights.access, &self.index)
        {
            self.removals.tell(self.id, peer, removal.0, turn);
        }
    }

    /// Returns the number of removals.
    pub(super) fn accept_all(&mut self, all: &Acceptances) -> u64 {
        for (removal, accepted) in all {
            self.removals.accept(*removal, accepted, &self.rights.access, &self.index);
        }
        all.len() as u64
    }
}
