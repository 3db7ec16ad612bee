//! Describes a folder for people.

use std::cmp::Reverse;

use super::{Folder, Phase};
use crate::folders::contact::Standing;

use crate::folders::status::{
    Action, FolderRow, LocalChanges, MemberStatus, PATHS_SHOWN, Presence,
};
use crate::mesh::{NodeId, Time};

/// Maximum number of alerts that are shown.
const ALERTS_SHOWN: usize = 5;
/// Maximum number of local changes from which those that are shown are chosen.
const SORTED_MAX: usize = 20_000;

impl Folder {
    pub fn row(&self, now: Time, unix_ms: u64) -> FolderRow {
        let writers = || {
            self.members
                .iter()
                .filter(|(id, _)| self.view().may_write(id))
                .map(|(_, member)| member)
        };
        let announced =
            writers().filter_map(|member| member.progress).map(|progress| progress.unsent).max();
        let holds = self.holds();
        let settling = !self.receive_only && self.settling.is_pending() && holds.is_empty();
        let (failing, troubles) = self.troubles();
        let troubles = troubles.into_iter().take(PATHS_SHOWN);
        let wanted = self.wanted_here()
            + self.owed().max(self.replicas.owed()).max(announced.unwrap_or(0) as usize);
        let members =
            self.view().member_ids().into_iter().map(|id| self.member_status(id, now, unix_ms));
        let members = Vec::from_iter(members.chain(self.replicas.statuses(&self.view(), unix_ms)));
        let online = members.iter().filter(|member| member.presence == Presence::Online);
        let mut row = FolderRow {
            scanned: self.phase == Phase::Running,
            scanning: self.view().is_active()
                && (self.is_behind()
                    || settling
                    || self.replicas.are_awaited(&self.view())
                    || writers().any(|member| member.is_comparing(now))
                    || self.trusted_writers().any(|id| self.is_awaited(&id))),

            role: self.own_role,
            paused: self.phase == Phase::Paused,
            stopped: if let Phase::Stopped { why, .. } = &self.phase {
                Some(why.clone())
            } else {
                None
            },
            totals: self.index.totals(),
            wanted: wanted.max(failing),
            with: online.map(|member| member.id).collect(),
            members,
            failing,
            unfitting: self.unfitting().min(failing),
            unfitting_bytes: self.unfitting_bytes(),

            unreadable: self.schedule.setbacks.unreadable(),
            uncopyable: self.schedule.setbacks.uncopyable(),

            diverged: self.index.diverged().take(PATHS_SHOWN).map(ToString::to_string).collect(),
            stranded: self.alerts.repositories.stranded(&self.view()),
            troubles: troubles.map(|(path, why)| (path.to_string(), why.to_owned())).collect(),
            busy: self
                .schedule
                .busy(now)
                .into_iter()
                .take(PATHS_SHOWN)
                .map(ToString::to_string)
                .collect(),
            local: if self.receive_only || !holds.is_empty() {
                self.local_changes()
            } else {
                LocalChanges::default()
            },
            holds,
            alerts: self.alerts.open(unix_ms).take(ALERTS_SHOWN).cloned().collect(),
            repaired: self.damage.repaired(unix_ms).cloned().collect(),
            after_removal: self.after_removal(),
            removed_replicas: self.replicas.removed(&self.view()),
            polling: self.schedule.polling,
            limit_reached: self.limit_reached,
            history: self.upkeep.usage,
            now_ms: unix_ms,
            ..FolderRow::unread(self.id, self.receive_only)
        };
        self.copies.describe(&mut row, &self.view(), &self.replicas);
        row.safety.add_unread(self.schedule.unread().map(|path| &**path));
        row
    }

    /// Number of changes that this node knows of and has not finished.
    pub(super) fn wanted_here(&self) -> usize {
        self.wants.len().max(usize::from(
            self.limit_reached || self.upkeep.is_pruning() || self.exclusions.is_pending(),
        ))
    }

    /// The newest files come first, because a revert discards their content.
    fn local_changes(&self) -> LocalChanges {
        let strays = self.index.strays().iter().take(SORTED_MAX).filter_map(|path| {
            let row = self.index.get(path)?;
            let newest = row.kind().has_content().then(|| row.seen().modified_ns);
            Some((Reverse(newest), path, Action::between(&row.entry.kind, row.kind())))
        });
        let mut strays = Vec::from_iter(strays);
        strays.sort_by_key(|(newest, ..)| *newest);
        let shown = strays.iter().take(PATHS_SHOWN);
        let paths = shown.map(|(_, path, action)| (path.to_string(), *action)).collect();
        LocalChanges {
            count: self.index.strays().len(),
            replacing: self.index.replaced_files(),
            paths,
        }
    }

    pub(super) fn backlog_of(&self, id: &NodeId) -> Option<u64> {
        self.view().backlog_of(id)
    }

    /// Whether a fresh report of a member is awaited: by a command, or because the member is reachable but held.
    fn is_awaited(&self, id: &NodeId) -> bool {
        let contact = self.contacts.get(id).filter(|_| self.phase == Phase::Running);
        contact.is_some_and(|contact| {
            contact.is_awaited() && contact.standing != Standing::Absent
                || contact.sighting.is_some() && self.access.is_held(id)
        })
    }

    /// The members that are syncing, linked or not.
    pub fn online(&self) -> impl Iterator<Item = NodeId> {
        self.view().member_ids().into_iter().filter(|id| self.presence(id) == Presence::Online)
    }

    fn presence(&self, id: &NodeId) -> Presence {
        if self.members.contains_key(id) {
            return Presence::Online;
        }
        let contact = self.contacts.get(id).filter(|contact| contact.sighting.is_some());
        let record = self.state.members.get(id);
        match contact.map(|contact| contact.standing) {
            Some(Standing::Absent) => record.map_or(Presence::Offline, |record| record.presence),
            Some(Standing::Idle) if self.view().is_active() => Presence::Online,
            Some(Standing::Unknown) if self.view().is_active() => Presence::Connecting,
            _ => Presence::Offline,
        }
    }

    fn member_status(&self, id: NodeId, now: Time, unix_ms: u64) -> MemberStatus {
        let member = self.members.get(&id);
        let record = self.state.members.get(&id);
        let idle = self.contacts.get(&id).filter(|_| self.is_idle(&id));
        let progress = member.and_then(|member| member.progress);
        let progress = progress.or(idle.map(|contact| contact.progress)).unwrap_or_default();
        MemberStatus {
            presence: self.presence(&id),
            writer: self.view().may_write(&id),
            last_contact_ms: member.map(|_| unix_ms).or(record
                .map(|record| record.last_contact_ms)
                .filter(|ms| *ms > 0)
                .max(self.replicas.heard_ms(&id))),
            // A folder that does not run may have changes that it has not seen.
            backlog: self.backlog_of(&id).filter(|count| {
                *count > 0 || self.phase == Phase::Running && !self.is_awaited(&id)
            }),
            failing: progress.failing.into(),
            differing: progress.differing.into(),
            partial: progress.partial
                || member.is_none() && record.is_some_and(|record| record.partial),
            legacy: member
                .map_or(record.is_some_and(|record| record.legacy), |member| !member.modern),
            is_awaited: member.is_some_and(|member| member.is_flush_awaited(now)),
            ..MemberStatus::unknown(id)
        }
    }
}
