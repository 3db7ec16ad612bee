//! The disks of a folder. Members tell each other where on its disk each replica is, so that they
//! recognize one that is carried to them. Its charter decides whether they then use it.

use std::collections::BTreeSet;

use kith_base::wire::bounded::List;
use kith_mesh::NodeId;

use super::{Folder, Turn};
use crate::event::Effect;
use crate::frame::FolderFrame;
use crate::replica::disk::{DiskHint, DiskHints, Disks};

impl Folder {
    /// Follows the store's list.
    pub fn set_disks(&mut self, disks: Disks, turn: &mut Turn) {
        let told = self.own_hints();
        let old = std::mem::replace(&mut self.replicas.disks, disks);
        self.follow_replicas(turn);
        self.state
            .replicas
            .retain(|id, _| !old.contains_key(id) || self.replicas.disks.contains_key(id));
        if self.own_hints() != told {
            self.contacts.news.own = true;
            self.members.keys().for_each(|peer| self.tell_disks(*peer, turn));
        }
    }

    fn own_hints(&self) -> DiskHints {
        List::first_of(self.replicas.disks.values().filter_map(|disk| disk.hint.clone()))
    }

    pub(super) fn tell_disks(&self, peer: NodeId, turn: &mut Turn) {
        let hints = self.own_hints();
        if !hints.is_empty() && self.view().may_write(&peer) {
            let frame = FolderFrame::Disks { folder: self.id, hints };
            turn.out.push(Effect::Send { peer, frame });
        }
    }

    /// Handles a member's [`FolderFrame::Disks`].
    pub fn member_has_disks(&mut self, peer: NodeId, hints: DiskHints, turn: &mut Turn) {
        if !self.members.contains_key(&peer) || !self.view().may_write(&peer) {
            return;
        }
        let known = &mut self.state.named.disk_hints;
        let others = known.iter().filter(|(id, _)| *id != peer).cloned();
        let all = BTreeSet::from_iter(others.chain(hints.iter().map(|hint| (peer, hint.clone()))));
        if all != *known {
            *known = all;
            self.state_changed(turn.now);
            turn.out.push(Effect::LookForDisks);
        }
    }

    /// Where the disks of the other writers have their replicas.
    pub fn disk_hints(&self) -> BTreeSet<DiskHint> {
        let folder = self.view();
        let told = self.state.named.disk_hints.iter();
        let trusted = told.filter(|(id, _)| folder.writes() && folder.may_write(id));
        trusted.map(|(_, hint)| hint.clone()).collect()
    }
}
