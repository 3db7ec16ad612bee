//! Which members have the `Write` key.
//!
//! A node with that key checks each member's proof. A node with the `Read` key cannot, so it trusts the members in its
//! ticket, and each member that a trusted member names. What a member's own greeting shows outranks what others say.

use super::{Folder, Turn};
use crate::folders::contact::Urgency;
use crate::folders::event::Effect;
use crate::folders::frame::{FolderFrame, MEMBERS_MAX};
use crate::mesh::NodeId;
use crate::mesh::access::FolderRole;
use crate::wire::bounded::List;

impl Folder {
    /// The members that may change the folder, linked or not.
    pub fn trusted_writers(&self) -> impl Iterator<Item = NodeId> {
        self.writers.iter().copied().filter(|id| self.view().may_write(id))
    }

    /// A member that may change the folder names another one.
    pub fn writer_named(&mut self, member: NodeId, turn: &mut Turn) {
        if !self.readers.contains(&member) && !self.view().is_excluded(&member) {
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
                if self.writers.iter().any(|id| *id != peer && self.succeeds_writer(&peer, id)) {
                    self.add_writer(peer, turn);
                } else if self.readers.remove(&peer) {
                    // The writers may have named it already. They do so again when the indexes are compared.
                    self.recheck(turn);
                }
            }
            _ => self.add_reader(peer, turn),
        }
    }

    /// Whether a node has replaced a writer that the member list did not restrict.
    fn succeeds_writer(&self, id: &NodeId, writer: &NodeId) -> bool {
        self.access.successor(*writer) == *id
            && super::restriction(&self.access, &self.id, writer) == FolderRole::Write
    }

    fn add_reader(&mut self, member: NodeId, turn: &mut Turn) {
        let was_writer = self.writers.remove(&member);
        let is_new = self.readers.len() < MEMBERS_MAX && self.readers.insert(member);
        if was_writer || is_new {
            turn.out.push(Effect::Remember { folder: self.id, member, writes: false });
        }
    }

    fn add_writer(&mut self, member: NodeId, turn: &mut Turn) {
        if member == *turn.me || self.writers.contains(&member) {
            return;
        }
        if self.writers.len() >= MEMBERS_MAX {
            let removed = self.writers.iter().find(|id| self.access.is_removed(id));
            let Some(removed) = removed.copied() else { return };
            self.add_reader(removed, turn);
        }
        self.writers.insert(member);
        self.readers.remove(&member);
        turn.out.push(Effect::Remember { folder: self.id, member, writes: true });
        if let Some(linked) = self.members.get_mut(&member) {
            // The entries of this member were ignored before.
            linked.unverified = false;
            linked.recheck(turn.now);
        }
        if self.view().may_write(&member) {
            self.announce_writer(member, turn);
        }
        self.contact(member, turn);
        // The mesh may not reach the new member, so `join` dials it.
        self.join_at = turn.now;
    }

    /// Tells the other members about a writer.
    pub(super) fn announce_writer(&mut self, member: NodeId, turn: &mut Turn) {
        for peer in self.members.keys().filter(|peer| **peer != member) {
            let frame = FolderFrame::Members { folder: self.id, members: List::first_of([member]) };
            turn.out.push(Effect::Send { peer: *peer, frame });
        }
        // A writer finds the other writers itself, but it is not told of members that can only read.
        for (_, reader) in self.contacts.iter_mut().filter(|(id, _)| !self.writers.contains(id)) {
            reader.request(Urgency::Change, turn.now);
        }
    }

    /// Tells a member about all writers.
    pub(super) fn name_writers(&self, peer: NodeId, turn: &mut Turn) {
        let members = List::first_of(self.trusted_writers().filter(|other| *other != peer));
        if !members.is_empty() {
            let frame = FolderFrame::Members { folder: self.id, members };
            turn.out.push(Effect::Send { peer, frame });
        }
    }
}
