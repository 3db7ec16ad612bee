//! What this device and its members hold of a folder.

use super::{Folder, Phase, Turn};
use crate::folders::browsing::NamedKind;
use crate::folders::status::Presence;
use crate::mesh::NodeId;
use crate::mesh::access::FolderRole;

impl Folder {
    /// Whether this device leaves out files that members may have.
    pub(super) fn is_partial(&self) -> bool {
        self.declines || self.conditions.iter().any(|known| known.filter.selection.is_partial())
    }

    /// Whether this device has all files that it knows of.
    pub fn is_whole(&self) -> bool {
        let is_alone = self.vouchers().is_empty() && (!self.joining || self.writers.is_empty());
        self.phase == Phase::Running
            && (self.is_informed || is_alone)
            && !(self.is_partial() || self.overrun)
            && self.index.strays().is_empty()
            && self.wanted_here() == 0
    }

    /// Notes when a member that may write has sent all that this device lacks.
    pub(super) fn note_informed(&mut self, turn: &Turn) {
        self.is_informed = self.is_informed
            || (self.members.iter())
                .any(|(id, member)| member.has_sent_all(turn.now) && self.view().may_write(id));
    }

    /// Whether the user's selection covers all at and below a path.
    pub fn selects(&self, path: &str) -> bool {
        self.conditions.as_ref().is_some_and(|known| known.filter.selection.keeps_whole(path))
    }

    /// Whether this device syncs a file, and knows of nothing that would replace it.
    pub fn has_synced(&self, (path, kind): &NamedKind) -> bool {
        self.phase == Phase::Running
            && kind.has_content()
            && self.wants.get(path).is_none()
            && !self.view().is_ignored(path, false)
            && (self.index.get(path))
                .is_some_and(|row| row.stray.is_none() && row.entry.kind.is_like(kind))
    }

    /// Whether the user has excluded a path; none before the first scan.
    pub fn excludes(&self, path: &str) -> Option<bool> {
        self.conditions.as_ref().map(|known| known.filter.selection.excludes(path))
    }

    /// The members whose word about a file counts, or would if this device were not excluded.
    pub fn vouchers(&self) -> Vec<NodeId> {
        let view = self.view();
        let may_write = |id: &NodeId| self.access.folder_role(&self.id.0, id) == FolderRole::Write;
        let writers = self.writers.iter().copied().filter(may_write);
        writers.filter(|id| *id != self.me && view.has_joined(id)).collect()
    }

    /// Whether a member has said that it does not sync the folder for now.
    pub fn is_absent(&self, id: &NodeId) -> bool {
        let presence = self.state.members.get(id).map(|record| record.presence);
        matches!(presence, Some(Presence::Paused | Presence::Stopped))
    }

    /// A member has stopped holding these files, so it no longer counts as their copy.
    pub fn left_with(&mut self, peer: &NodeId, files: &[NamedKind], turn: &Turn) {
        if files.is_empty() {
            return;
        }
        if let Some(progress) = self.members.get_mut(peer).and_then(|one| one.progress.as_mut()) {
            progress.partial = true;
        }
        self.state.members.entry(*peer).and_modify(|record| record.partial = true);
        files.iter().for_each(|(path, _)| self.exposure.doubt(&(**path).into(), turn));
        self.state_changed(turn.now);
    }
}
