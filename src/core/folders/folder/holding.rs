//! What this device and its members hold of a folder.

use super::{Folder, Phase, Saving, Turn, view};
use crate::folders::browsing::listing::Coverage;
use crate::folders::browsing::{Held, NamedKind};
use crate::folders::copies::{Intake, Unpublished};
use crate::folders::index::is_within;
use crate::folders::status::Presence;
use crate::mesh::access::FolderRole;
use crate::mesh::{NodeId, Time};
use crate::pieces::names::check_path;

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
        self.has_noted_all()
            && self.wanted_here() == 0
            && self.vouchers().iter().all(|id| self.copies.intake(id) == Intake::All)
    }

    /// Whether each change that has come is applied, wanted or declined.
    pub(super) fn has_noted_all(&self) -> bool {
        self.phase == Phase::Running
            && !self.overrun
            && !self.limit_reached
            && !self.exclusions.is_pending()
    }

    /// Brings the evidence about copies up to date.
    pub(super) fn review_copies(&mut self, turn: &mut Turn) {
        let is_unread = self.phase == Phase::Starting || self.state.adopting;
        let is_settling =
            self.settling.is_pending() && !self.receive_only && self.index.stray_files() > 0;
        let since = self.schedule.unread_since(turn.now);
        let since = since.or((is_unread || is_settling).then_some(turn.now));
        let is_flushed = !is_unread && !is_settling && self.schedule.has_caught_up(turn.now);
        let setbacks = &self.schedule.setbacks;
        let unpublished = Unpublished {
            since_ms: self.copies.date_unread(
                since,
                is_flushed && self.phase == Phase::Running,
                turn,
            ),
            is_unreadable: self.limit_reached || setbacks.leave_files_unread(),
        };
        self.copies.set_unpublished(unpublished, &self.index);

        let is_idle = self.has_noted_all() && self.wants.len() == 0;
        self.confirm_equal_members(turn);
        self.copies.review(is_idle, &view!(self), &self.replicas, turn);
        for (id, member) in &mut self.members {
            member.ask_to_flush(self.copies.flush_for(id), turn.now);
            if is_flushed {
                member.flushes.done = member.flushes.theirs;
            }
        }
        self.save_copies(turn);
    }

    /// A member that was last heard to have this very index lacks nothing, whoever has delivered
    /// it.
    fn confirm_equal_members(&mut self, turn: &Turn) {
        for id in self.copies.equal_members(&self.index) {
            if !self.members.contains_key(&id)
                && self.backlog_of(&id) > Some(0)
                && let Some(record) = self.state.members.get_mut(&id)
            {
                record.backlog = Some(0);
                record.changes = self.state.changes;
                self.copies.has_all(id);
                self.state_changed(turn.now);
            }
        }
    }

    pub(super) fn save_copies(&mut self, turn: &mut Turn) {
        match self.copies.take_saving() {
            Saving::Needless => {}
            Saving::Soon => self.state_changed(turn.now),
            Saving::Now => self.save_state_now(turn),
        }
    }

    pub fn is_pacing(&self) -> bool {
        self.schedule.pacing.is_active() || self.schedule.is_moving() || self.replicas.are_pacing()
    }

    /// Ends the waits of paced files, and of the state.
    pub fn flush(&mut self, turn: &mut Turn) {
        self.schedule.pacing.release_all(turn.now);
        self.replicas.hurry();
        self.save_at = self.save_at.and(Some(turn.now));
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
        files.iter().for_each(|(path, _)| self.copies.frees(peer, path, &self.index, turn.unix_ms));
        self.state_changed(turn.now);
    }
}
