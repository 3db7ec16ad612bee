//! Describes a folder for people and for members.

use std::cmp::Reverse;

use kith_mesh::{NodeId, Time};

use super::{Folder, FolderView, Phase};
use crate::browsing::listing::Coverage;
use crate::contact::Standing;
use crate::copies::Intake;
use crate::index::is_within;
use crate::status::{Action, FolderRow, LocalChanges, MemberStatus, PATHS_SHOWN, Presence};

const ALERTS_SHOWN: usize = 5;
/// Maximum number of local changes from which those that are shown are chosen.
const SORTED_MAX: usize = 20_000;

/// Reads all parts of a folder.
#[derive(Clone, Copy)]
pub(crate) struct Status<'a> {
    pub(super) folder: &'a Folder,
    pub(super) view: FolderView<'a>,
}

impl Status<'_> {
    pub fn row(&self, now: Time, unix_ms: u64) -> FolderRow {
        let writers = || {
            self.view
                .members
                .iter()
                .filter(|(id, _)| self.view.may_write(id))
                .map(|(_, member)| member)
        };
        let announced =
            writers().filter_map(|member| member.progress).map(|progress| progress.unsent).max();
        let holds = self.view.holds();
        // A rename leaves nothing to publish, although it begins like a deletion.
        let settling = !self.view.receive_only
            && self.folder.publisher.settling.is_pending()
            && !self.view.index.local_changes().is_empty()
            && holds.is_empty();
        let (failing, troubles) = self.folder.contacts.errors(&self.view);
        let troubles = troubles.into_iter().take(PATHS_SHOWN);
        let wanted = self.wanted_here()
            + self
                .folder
                .contacts
                .owed()
                .max(self.folder.replicas.owed())
                .max(announced.unwrap_or(0) as usize);
        let members =
            self.view.member_ids().into_iter().map(|id| self.member_status(id, now, unix_ms));
        let members =
            Vec::from_iter(members.chain(self.folder.replicas.statuses(&self.view, unix_ms)));
        let online = members.iter().filter(|member| member.presence == Presence::Online);
        let mut row = FolderRow {
            scanned: *self.view.phase == Phase::Running,
            scanning: self.view.is_active()
                && (self.folder.is_behind()
                    || settling
                    || self.folder.replicas.are_awaited(&self.view)
                    || writers().any(|member| member.is_comparing(now))
                    || self.view.trusted_writers().any(|id| self.is_awaited(&id))),

            role: self.view.own_role,
            paused: *self.view.phase == Phase::Paused,
            stopped: if let Phase::Stopped { why, .. } = &self.view.phase {
                Some(why.clone())
            } else {
                None
            },
            totals: self.view.index.totals(),
            wanted: wanted.max(failing),
            with: online.map(|member| member.id).collect(),
            members,
            failing,
            unfitting: self.folder.contacts.unfitting(&self.view).min(failing),
            unfitting_bytes: self.folder.contacts.unfitting_bytes(&self.view),

            unreadable: self.view.schedule.setbacks.unreadable(),
            uncopyable: self.view.schedule.setbacks.uncopyable(),

            diverged: self
                .view
                .index
                .diverged()
                .take(PATHS_SHOWN)
                .map(ToString::to_string)
                .collect(),
            stranded: self.folder.alerts.repositories.stranded(&self.view),
            troubles: troubles.map(|(path, why)| (path.to_string(), why.to_owned())).collect(),
            busy: self
                .view
                .schedule
                .busy(now)
                .into_iter()
                .take(PATHS_SHOWN)
                .map(ToString::to_string)
                .collect(),
            local: if self.view.receive_only || !holds.is_empty() {
                self.local_changes()
            } else {
                LocalChanges::default()
            },
            holds,
            alerts: self.folder.alerts.open(unix_ms).take(ALERTS_SHOWN).cloned().collect(),
            repaired: self.view.damage.repaired(unix_ms).cloned().collect(),
            after_removal: self.view.removals.reports(),
            removed_replicas: self.folder.replicas.removed(&self.view),
            polling: self.view.schedule.polling,
            limit_reached: self.folder.upkeep.limit_reached,
            history: self.folder.upkeep.usage,
            now_ms: unix_ms,
            ..FolderRow::unread(self.view.id, self.view.receive_only)
        };
        self.folder.copies.describe(&mut row, &self.view, &self.folder.replicas);
        row.safety.add_unread(self.view.schedule.unread().map(|path| &**path));
        row
    }

    /// Number of changes that this node knows of and has not finished.
    pub(super) fn wanted_here(&self) -> usize {
        self.view.wants.len().max(usize::from(
            self.folder.upkeep.limit_reached
                || self.folder.upkeep.is_pruning()
                || self.folder.exclusions.is_pending()
                || self.folder.inclusions.next_wake().is_some(),
        ))
    }

    /// The newest files come first, because a revert discards their content.
    fn local_changes(&self) -> LocalChanges {
        let local_changes =
            self.view.index.local_changes().iter().take(SORTED_MAX).filter_map(|path| {
                let row = self.view.index.get(path)?;
                let newest = row.kind().has_content().then(|| row.seen().modified_ns);
                Some((Reverse(newest), path, Action::between(&row.entry.kind, row.kind())))
            });
        let mut local_changes = Vec::from_iter(local_changes);
        local_changes.sort_by_key(|(newest, ..)| *newest);
        let shown = local_changes.iter().take(PATHS_SHOWN);
        let paths = shown.map(|(_, path, action)| (path.to_string(), *action)).collect();
        LocalChanges {
            count: self.view.index.local_changes().len(),
            replacing: self.view.index.replaced_files(),
            paths,
        }
    }

    /// Whether a fresh report of a member is awaited: by a command, or because the member is reachable but held.
    fn is_awaited(&self, id: &NodeId) -> bool {
        let contact =
            self.folder.contacts.all.get(id).filter(|_| *self.view.phase == Phase::Running);
        contact.is_some_and(|contact| {
            contact.is_awaited() && contact.standing != Standing::Absent
                || contact.sighting.is_some() && self.view.access.is_held(id)
        })
    }

    /// The members that are syncing, linked or not.
    pub fn online(self) -> impl Iterator<Item = NodeId> {
        self.view.member_ids().into_iter().filter(move |id| self.presence(id) == Presence::Online)
    }

    fn presence(&self, id: &NodeId) -> Presence {
        if self.view.members.contains_key(id) {
            return Presence::Online;
        }
        let contact = self.folder.contacts.all.get(id).filter(|contact| contact.sighting.is_some());
        let record = self.view.state.members.get(id);
        match contact.map(|contact| contact.standing) {
            Some(Standing::Absent) => record.map_or(Presence::Offline, |record| record.presence),
            Some(Standing::Idle) if self.view.is_active() => Presence::Online,
            Some(Standing::Unknown) if self.view.is_active() => Presence::Connecting,
            _ => Presence::Offline,
        }
    }

    fn member_status(&self, id: NodeId, now: Time, unix_ms: u64) -> MemberStatus {
        let member = self.view.members.get(&id);
        let record = self.view.state.members.get(&id);
        let idle = self
            .folder
            .contacts
            .all
            .get(&id)
            .filter(|_| self.folder.contacts.is_idle(&id, &self.view));
        let progress = member.and_then(|member| member.progress);
        let progress = progress.or(idle.map(|contact| contact.progress)).unwrap_or_default();
        MemberStatus {
            presence: self.presence(&id),
            writer: self.view.may_write(&id),
            last_contact_ms: member.map(|_| unix_ms).or(record
                .map(|record| record.last_contact_ms)
                .filter(|ms| *ms > 0)
                .max(self.folder.replicas.heard_ms(&id))),
            // A folder that does not run may have changes that it has not seen.
            backlog: self.view.backlog_of(&id).filter(|count| {
                *count > 0 || *self.view.phase == Phase::Running && !self.is_awaited(&id)
            }),
            failing: progress.failing.into(),
            differing: progress.differing.into(),
            partial: progress.partial
                || member.is_none() && record.is_some_and(|record| record.partial),
            is_awaited: member.is_some_and(|member| member.is_flush_awaited(now)),
            ..MemberStatus::unknown(id)
        }
    }

    /// Whether this device leaves out files that members may have.
    pub(super) fn is_partial(&self) -> bool {
        self.folder.puller.declines
            || self.view.conditions.iter().any(|known| known.filter.selection.is_partial())
    }

    /// What the index may lack at and below a path.
    pub fn coverage(&self, path: &str, now: Time) -> Coverage {
        let hides_files = |other: &str| {
            (is_within(other, path) || is_within(path, other))
                && self.view.index.get(other).is_none_or(|row| !row.kind().has_content())
        };
        if self.view.conditions.iter().any(|known| !known.filter.selection.keeps_whole(path)) {
            Coverage::Partial
        } else if self.view.schedule.setbacks.has_failed_within(path) {
            Coverage::Unreadable
        } else if *self.view.phase == Phase::Starting
            || self.view.schedule.delayed(now).any(hides_files)
        {
            Coverage::Scanning
        } else if *self.view.phase != Phase::Running
            || self.folder.upkeep.limit_reached
            || self.view.has_local_changes_within(path)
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
            && self.view.vouchers().iter().all(|id| self.folder.copies.intake(id) == Intake::All)
    }

    /// Whether each change that has come is applied, wanted or declined.
    pub(super) fn has_noted_all(&self) -> bool {
        *self.view.phase == Phase::Running
            && !self.folder.puller.overrun
            && !self.folder.upkeep.limit_reached
            && !self.folder.exclusions.is_pending()
    }
}
