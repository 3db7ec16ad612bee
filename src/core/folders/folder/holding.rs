//! What this device and its members hold of a folder.

use super::{Folder, Phase, Turn};
use crate::folders::browsing::listing::Coverage;
use crate::folders::browsing::{Held, NamedKind};
use crate::folders::index::is_within;
use crate::folders::status::Presence;
use crate::mesh::access::FolderRole;
use crate::mesh::{NodeId, Time};
use crate::pieces::names::check_path;

/// What a member that may write has sent of its entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Informant {
    /// Its link has ended before all its changes were here.
    Interrupted,
    /// All, but it may have lacked files itself.
    Partial,
    /// All, and it had the whole folder.
    Whole,
}

impl Folder {
    /// Whether this device leaves out files that members may have.
    pub(super) fn is_partial(&self) -> bool {
        self.declines || self.conditions.iter().any(|known| known.filter.selection.is_partial())
    }

    /// What the index may lack at and below a path.
    pub fn coverage(&self, path: &str, now: Time) -> Coverage {
        let hides_files = |other: &str| {
            (is_within(other, path) || is_within(path, other))
                && self.index.get(other).is_none_or(|row| !row.kind().has_content())
        };
        if self.conditions.iter().any(|known| !known.filter.selection.keeps_whole(path)) {
            Coverage::Partial
        } else if self.schedule.setbacks.has_failed_within(path) {
            Coverage::Unreadable
        } else if self.phase == Phase::Starting || self.schedule.delayed(now).any(hides_files) {
            Coverage::Scanning
        } else if self.phase != Phase::Running || self.limit_reached || self.has_strays_within(path)
        {
            Coverage::Unpublished
        } else if self.is_partial() || !self.has_received_all() {
            Coverage::Local
        } else {
            Coverage::Whole
        }
    }

    /// Whether all that the members had is here.
    fn has_received_all(&self) -> bool {
        let members = Vec::from_iter(self.vouchers().iter().map(|id| self.informants.get(id)));
        let has_heard_all = (!self.joining || self.writers.is_empty()) && !members.contains(&None);
        (has_heard_all || members.contains(&Some(&Informant::Whole)))
            && !members.contains(&Some(&Informant::Interrupted))
            && !self.overrun
            && self.wanted_here() == 0
    }

    /// Notes the members that may write, and have sent all their entries that this device lacks.
    pub(super) fn note_informants(&mut self, turn: &Turn) {
        for (id, member) in &self.members {
            if member.has_sent_all(turn.now) && self.view().may_write(id) {
                let has_all = member.progress.is_some_and(|one| !one.partial && one.wanted == 0);
                let now = if has_all { Informant::Whole } else { Informant::Partial };
                self.informants.entry(*id).and_modify(|was| *was = now.max(*was)).or_insert(now);
            }
        }
    }

    /// Whether a member kept the whole folder when it last reported.
    pub fn is_kept_by(&self, id: &NodeId) -> bool {
        let record = self.state.members.get(id);
        record.is_some_and(|record| record.last_contact_ms > 0 && !record.partial && !record.legacy)
    }

    /// What the index has of a file. It is no copy if anything is about to replace it.
    pub fn held(&self, (path, kind): &NamedKind) -> Held {
        let is_synced = self.phase == Phase::Running
            && kind.has_content()
            && check_path(path).is_ok()
            && !self.view().is_ignored(path, false);
        match self.index.get(path).filter(|_| is_synced) {
            None => Held::Nothing,
            Some(_) if self.damage.has(path) => Held::Damaged,
            Some(row) if !row.kind().is_like(kind) => Held::OtherVersion,
            Some(row) if row.stray.is_some() || self.wants.get(path).is_some() => Held::Nothing,
            Some(_) => Held::Copy,
        }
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
