//! Tells members without a link that this node has paused, stopped or left a folder.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_mesh::access::{Access, FolderRole};
use kith_mesh::{NodeId, Time};

use super::event::Effect;
use super::frame::{Absence, FolderFrame};
use super::key::FolderId;
use crate::Peers;

/// How long a member that cannot be reached is tried. Later, it finds out when its `Join` gets no answer.
const TRIED_FOR: Duration = Duration::from_secs(600);
const WAITING_MAX: usize = 4_096;

/// The `Gone` frames that wait for a link.
#[derive(Debug, Default)]
pub(super) struct Farewells(BTreeMap<(FolderId, NodeId), (Absence, Time)>);

impl Farewells {
    pub fn add(&mut self, folder: FolderId, member: NodeId, why: Absence, now: Time) {
        if self.0.len() < WAITING_MAX {
            self.0.insert((folder, member), (why, now + TRIED_FOR));
        }
    }

    /// The folder runs again.
    pub fn cancel(&mut self, folder: &FolderId) {
        self.0.retain(|(of, _), _| of != folder);
    }

    /// The members that must still be told.
    pub fn members(&self) -> impl Iterator<Item = NodeId> {
        self.0.keys().map(|(_, member)| *member)
    }

    /// Tells the members that are linked, and forgets those that are excluded.
    pub fn send(&mut self, peers: &Peers, access: &Access, now: Time, out: &mut Vec<Effect>) {
        self.0.retain(|&(folder, peer), &mut (why, until)| {
            if access.folder_role(&folder.0, &peer) == FolderRole::Excluded {
                return false;
            }
            if access.is_held(&peer) {
                return now < until;
            }
            if peers.contains(&peer) {
                out.push(Effect::Send { peer, frame: FolderFrame::Gone { folder, why } });
            }
            !peers.contains(&peer) && now < until
        });
    }
}
