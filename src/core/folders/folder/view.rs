//! What the parts of a folder may read of it, and the questions that all of them ask.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;
use kith_mesh::access::{Access, FolderRole};
use kith_pieces::names::check_path;

use super::attributes::DiskAttributes;
use super::following::Departed;
use super::removals::Removals;
use super::replicas::Replicas;
use super::wants::Wants;
use super::{Damages, PATHS_MAX, Phase, Turn};
use crate::browsing::{Held, NamedKind};
use crate::entry::{Entry, Kind, Verdict};
use crate::event::Effect;
use crate::filter::{PathState, Selection};
use crate::git::{Class, GitDirs, GitFile, TABLE_LIST};
use crate::holder::Holder;
use crate::index::Index;
use crate::key::{FolderId, FolderKey};
use crate::member::Member;
use crate::problem::FolderProblem;
use crate::scan::ScanConditions;
use crate::schedule::Schedule;
use crate::state::FolderState;
use crate::status::Presence;

/// A [`Folder`](super::Folder) without its parts, for reading. The fields are described there.
#[derive(Clone, Copy)]
pub(crate) struct FolderView<'a> {
    pub(super) id: FolderId,
    pub(super) key: &'a FolderKey,
    pub(super) name: &'a str,
    pub(super) me: &'a NodeId,
    pub(super) label: &'a str,
    pub(super) access: &'a Access,
    pub(super) own_role: FolderRole,
    pub(super) receive_only: bool,
    pub(super) phase: &'a Phase,
    pub(super) state: &'a FolderState,
    pub(super) conditions: Option<&'a ScanConditions>,
    pub(super) index: &'a Index,
    pub(super) wants: &'a Wants,
    pub(super) members: &'a BTreeMap<NodeId, Member>,
    pub(super) writers: &'a BTreeSet<NodeId>,
    pub(super) removals: &'a Removals,
    pub(super) schedule: &'a Schedule,
    pub(super) damage: &'a Damages,
    pub(super) departed: &'a Departed,
    pub(super) attributes: &'a DiskAttributes,
    pub(super) has_brought_files: bool,
}

/// The view of a folder. Unlike a method, this leaves the parts free to be borrowed for a change.
macro_rules! view {
    ($folder:expr) => {
        $crate::folder::FolderView {
            id: $folder.id,
            key: &$folder.key,
            name: &$folder.name,
            me: &$folder.rights.me,
            label: &$folder.rights.label,
            access: &$folder.rights.access,
            own_role: $folder.rights.own_role,
            receive_only: $folder.rights.is_receive_only(),
            phase: &$folder.phase,
            state: &$folder.state,
            conditions: $folder.conditions.as_deref(),
            index: &$folder.index,
            wants: &$folder.puller.wants,
            members: &$folder.members,
            writers: &$folder.rights.writers,
            removals: &$folder.removals,
            schedule: &$folder.schedule,
            damage: &$folder.damage,
            departed: &$folder.puller.departed,
            attributes: &$folder.attributes,
            has_brought_files: $folder.copies.has_brought_files(),
        }
    };
}
pub(super) use view;

impl<'a> FolderView<'a> {
    pub fn warn(&self, problem: FolderProblem, turn: &mut Turn) {
        turn.out.push(Effect::Warn { folder: self.id, problem });
    }

    /// The first synced path around a directory that the last scan could not read, and why.
    pub fn unreadable_within(&self, directory: &str) -> Option<(&'a str, &'a str)> {
        self.schedule.setbacks.failure_within(directory)
    }

    pub fn is_running(&self) -> bool {
        *self.phase == Phase::Running
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Starting | Phase::Running)
    }

    /// What a path is on this device. Before the first scan, no rule is known.
    pub fn state_of(&self, path: &str, directory: bool) -> PathState {
        self.conditions
            .map_or(PathState::Kept, |known| known.filter.state(path, directory, self.index))
    }

    /// The same for a member's entry. A kept file stays so when it is moved.
    pub fn state_for(&self, path: &str, entry: &Entry) -> PathState {
        match self.state_of(path, entry.kind == Kind::Directory) {
            PathState::OnDemand if self.departed.origin(entry).is_some() => PathState::Kept,
            state => state,
        }
    }

    /// Which paths are git's. Before the first scan, only their names tell.
    pub fn git(&self) -> &'a GitDirs {
        static NAMED: GitDirs = GitDirs { unnamed: BTreeSet::new(), mirrors: BTreeSet::new() };
        self.conditions.map_or(&NAMED, |known| &known.filter.git)
    }

    /// None before the first scan.
    pub fn selection(&self) -> Option<&'a Selection> {
        self.conditions.map(|known| &known.filter.selection)
    }

    /// The members that may change the folder, and kept all of it when they last reported.
    pub fn keepers(&self) -> Vec<NodeId> {
        self.vouchers().into_iter().filter(|id| self.is_kept_by(id)).collect()
    }

    /// Whether a change is on its way to any of these paths, or below them.
    pub fn downloads_to(&self, paths: &BTreeSet<String>) -> bool {
        self.wants.active() > 0
            && paths.iter().any(|path| path.is_empty() || self.wants.fills(path))
    }

    /// Whether the members' state of a path is downloaded.
    pub fn keeps(&self, path: &str, directory: bool) -> bool {
        self.state_of(path, directory) == PathState::Kept
    }

    /// Whether the index has room for another path.
    pub fn has_room(&self) -> bool {
        self.index.len() + self.wants.len() < PATHS_MAX
    }

    /// The most that another node may do. While this node is excluded, it deals with nobody.
    pub fn role(&self, id: &NodeId) -> FolderRole {
        match self.own_role {
            FolderRole::Excluded => FolderRole::Excluded,
            _ => self.access.folder_role(&self.id.0, id),
        }
    }

    pub fn is_excluded(&self, id: &NodeId) -> bool {
        self.role(id) == FolderRole::Excluded
    }

    /// Whether an entry is a change that this node made before it learned of its restriction. The members may have
    /// ignored it.
    pub fn may_be_ignored(&self, entry: &Entry) -> bool {
        self.own_role < FolderRole::Write
            && (*entry.by == *self.label || self.access.member_named(&entry.by) == Some(*self.me))
    }

    /// Whether a member may change the folder: it has the `Write` key, and its role allows that.
    pub fn may_write(&self, member: &NodeId) -> bool {
        self.has_write_key(member) && self.role(member) == FolderRole::Write
    }

    /// Whether the entries of a holder count. A replica offers only what a writer has signed.
    pub fn vouches(&self, holder: &Holder, replicas: &Replicas) -> bool {
        match holder {
            Holder::Member(id) => self.may_write(id),
            Holder::Replica(id) => replicas.is_source(id),
        }
    }

    /// Whether a holder is connected.
    pub fn is_source(&self, holder: &Holder, replicas: &Replicas) -> bool {
        match holder {
            Holder::Member(id) => self.members.contains_key(id),
            Holder::Replica(id) => replicas.is_source(id),
        }
    }

    pub fn has_write_key(&self, member: &NodeId) -> bool {
        self.writers.contains(member)
    }

    /// Whether a device's records count. That it has the `Write` key is proved by their other signature.
    pub fn trusts_signer(&self, id: &NodeId) -> bool {
        FolderRole::Write == if id == self.me { self.own_role } else { self.role(id) }
    }

    pub fn writes(&self) -> bool {
        self.key.writes() && self.own_role == FolderRole::Write
    }

    /// All nodes that have or had the ticket, as far as this node knows. A node may occur more than once.
    pub fn known(&self) -> impl Iterator<Item = NodeId> + use<'a> {
        self.writers.iter().chain(self.state.members.keys()).chain(self.members.keys()).copied()
    }

    /// Whether a node has or had the ticket.
    pub fn knows(&self, id: &NodeId) -> bool {
        self.writers.contains(id) || self.has_met(id)
    }

    /// Whether a node has ever proved to this node that it has the ticket.
    pub fn has_met(&self, id: &NodeId) -> bool {
        self.members.contains_key(id) || self.state.members.contains_key(id)
    }

    /// Whether a node has the ticket and has not left the folder, whatever its role.
    pub fn has_joined(&self, id: &NodeId) -> bool {
        let left = self.state.members.get(id).is_some_and(|record| record.left);
        self.members.contains_key(id) || self.knows(id) && !left
    }

    /// All members that have not left and are not excluded, as far as this node knows.
    pub fn member_ids(&self) -> BTreeSet<NodeId> {
        self.known().filter(|id| self.is_member(id)).collect()
    }

    pub fn is_member(&self, id: &NodeId) -> bool {
        self.has_joined(id) && !self.is_excluded(id)
    }

    /// Number of changes that a member lacks; none if that is unknown.
    pub fn backlog_of(&self, id: &NodeId) -> Option<u64> {
        if let Some(member) = self.members.get(id) {
            return member.backlog();
        }
        let record = self.state.members.get(id)?;
        Some(record.backlog? + self.state.changes.saturating_sub(record.changes))
    }

    /// How a member's entry compares with the index.
    pub fn judge(&self, path: &str, entry: &Entry) -> Verdict {
        let Some(row) = self.index.get(path) else { return Verdict::Take { conflict: false } };
        let is_concurrent = || row.entry.version.partial_cmp(&entry.version).is_none();
        match row.entry.judge(entry) {
            // Both sides want the other's version, and so both report that they cannot take it.
            Verdict::Keep if self.is_unmergeable(path, entry) => Verdict::Take { conflict: true },
            // A change that nobody takes must not keep the members' version out.
            Verdict::Keep if self.may_be_ignored(&row.entry) && is_concurrent() => {
                Verdict::Take { conflict: true }
            }
            _ if !self.receive_only && row.entry.yields_to(entry) => {
                Verdict::Take { conflict: false }
            }
            verdict => verdict,
        }
    }

    /// Whether an entry conflicts with a file of a git repository that must not be mixed.
    pub fn is_unmergeable(&self, path: &str, entry: &Entry) -> bool {
        // A commit changes the index and the list of tables, but their entries may come apart.
        let has_tables = |file: GitFile| {
            self.index.get(&file.sibling(TABLE_LIST)).is_some_and(|row| row.kind().has_content())
        };
        let is_unknown = |file: GitFile| {
            self.conditions.is_some_and(|all| all.unknown_repositories.contains(file.common()))
        };
        let is_opaque = |file: GitFile| {
            file.class == Class::TableList
                || file.class == Class::Index && has_tables(file)
                // Two devices may each have a work tree of their own under one name.
                || (file.is_linked() || is_unknown(file)) && !self.git().never_conflicts(path)
        };
        let conflicts = |ours: Entry| {
            ours.kind.has_content()
                && entry.kind.has_content()
                && !ours.kind.is_like(&entry.kind)
                && ours.version.partial_cmp(&entry.version).is_none()
        };
        !self.receive_only
            && self.git().file(path).is_some_and(is_opaque)
            && self.index.get(path).is_some_and(|row| conflicts(row.entry))
    }

    /// Whether an entry is a deletion that this node has forgotten.
    pub fn is_collected(&self, entry: &Entry) -> bool {
        !entry.kind.is_live() && Some(entry.modified_ns) <= self.state.horizon_ns
    }

    /// Whether frames about the folder may pass between this node and another one now.
    pub fn talks_to(&self, id: &NodeId) -> bool {
        !self.is_excluded(id) && !self.access.is_held(id) && !self.distrusts(id)
    }

    /// Whether a node is an encrypted replica, which neither the user nor a writer has let into
    /// this folder. The ticket alone does not let it in, because it may have made the ticket
    /// itself.
    pub fn distrusts(&self, id: &NodeId) -> bool {
        self.access.is_replica(id)
            && !self.knows(id)
            && !self.state.named.plain_replicas.contains(id)
    }

    /// The members that may change the folder, linked or not.
    pub fn trusted_writers(self) -> impl Iterator<Item = NodeId> + use<'a> {
        self.writers.iter().copied().filter(move |id| self.may_write(id))
    }

    /// Whether entries are exchanged. A new folder sends its files while they are being read, which
    /// may take hours.
    pub fn is_talking(&self) -> bool {
        let is_read = *self.phase == Phase::Starting && self.state.adopting;
        *self.phase == Phase::Running || is_read && self.conditions.is_some()
    }

    /// Whether a member kept the whole folder when it last reported.
    pub fn is_kept_by(&self, id: &NodeId) -> bool {
        if let Some(progress) = self.members.get(id).and_then(|member| member.progress) {
            return !progress.partial;
        }
        let record = self.state.members.get(id);
        record.is_some_and(|record| record.last_contact_ms > 0 && !record.partial && !record.legacy)
    }

    /// What the index has of a file. It is no copy if anything is about to replace it.
    pub fn held(&self, (path, kind): &NamedKind) -> Held {
        let is_synced = *self.phase == Phase::Running
            && kind.has_content()
            && check_path(path).is_ok()
            && self.keeps(path, false);
        match self.index.get(path).filter(|_| is_synced) {
            None => Held::Nothing,
            Some(_) if self.damage.has(path) => Held::Damaged,
            Some(row) if !row.kind().is_like(kind) => Held::OtherVersion,
            Some(row) if row.local_change.is_some() || self.wants.get(path).is_some() => {
                Held::Nothing
            }
            Some(_) => Held::Copy,
        }
    }

    /// The members whose word about a file counts, or would if this device were not excluded.
    pub fn vouchers(&self) -> Vec<NodeId> {
        let may_write = |id: &NodeId| self.access.folder_role(&self.id.0, id) == FolderRole::Write;
        let writers = self.writers.iter().copied().filter(may_write);
        writers.filter(|id| *id != *self.me && self.has_joined(id)).collect()
    }

    /// Whether a member has said that it does not sync the folder for now.
    pub fn is_absent(&self, id: &NodeId) -> bool {
        let presence = self.state.members.get(id).map(|record| record.presence);
        matches!(presence, Some(Presence::Paused | Presence::Stopped))
    }
}
