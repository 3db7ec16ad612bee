//! What the parts of a folder may read of it, and the questions that all of them ask.

use std::collections::{BTreeMap, BTreeSet};

use super::removals::Removals;
use super::replicas::Replicas;
use super::wants::Wants;
use super::{Phase, Turn};
use crate::folders::entry::{Entry, Verdict};
use crate::folders::event::Effect;
use crate::folders::holder::Holder;
use crate::folders::index::Index;
use crate::folders::key::{FolderId, FolderKey};
use crate::folders::member::{Member, Untaken};
use crate::folders::problem::FolderProblem;
use crate::folders::scan::Conditions;
use crate::folders::state::FolderState;
use crate::mesh::NodeId;
use crate::mesh::access::{Access, FolderRole};

/// A [`Folder`](super::Folder) without its parts, for reading. The fields are described there.
#[derive(Clone, Copy)]
pub(in crate::folders) struct FolderView<'a> {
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
    pub(super) conditions: Option<&'a Conditions>,
    pub(super) index: &'a Index,
    pub(super) wants: &'a Wants,
    pub(super) members: &'a BTreeMap<NodeId, Member>,
    pub(super) writers: &'a BTreeSet<NodeId>,
    pub(super) removals: &'a Removals,
    pub(super) has_brought_files: bool,
}

/// The view of a folder. Unlike a method, this leaves the parts free to be borrowed for a change.
macro_rules! view {
    ($folder:expr) => {
        $crate::folders::folder::FolderView {
            id: $folder.id,
            key: &$folder.key,
            name: &$folder.name,
            me: &$folder.me,
            label: &$folder.label,
            access: &$folder.access,
            own_role: $folder.own_role,
            receive_only: $folder.receive_only,
            phase: &$folder.phase,
            state: &$folder.state,
            conditions: $folder.conditions.as_deref(),
            index: &$folder.index,
            wants: &$folder.wants,
            members: &$folder.members,
            writers: &$folder.writers,
            removals: &$folder.removals,
            has_brought_files: $folder.copies.has_brought_files(),
        }
    };
}
pub(super) use view;

impl<'a> FolderView<'a> {
    pub fn warn(&self, problem: FolderProblem, turn: &mut Turn) {
        turn.out.push(Effect::Warn { folder: self.id, problem });
    }

    pub fn is_active(&self) -> bool {
        matches!(self.phase, Phase::Starting | Phase::Running)
    }

    /// Whether the members' state of a path is not taken.
    pub fn is_ignored(&self, path: &str, directory: bool) -> bool {
        self.conditions.is_some_and(|known| known.filter.declines(path, directory, self.index))
    }

    /// Whether that is so whatever the user selects.
    pub fn is_ruled_out(&self, path: &str, directory: bool) -> bool {
        self.conditions.is_some_and(|known| known.filter.rules_out(path, directory))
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

    pub fn writes_replicas(&self) -> bool {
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

    /// Why an ignored path is not taken.
    pub fn why_untaken(&self, path: &str) -> Untaken {
        if self.is_ruled_out(path, false) { Untaken::Ignored } else { Untaken::Unselected }
    }

    /// How a member's entry compares with the index.
    pub fn judge(&self, path: &str, entry: &Entry) -> Verdict {
        let Some(row) = self.index.get(path) else { return Verdict::Take { conflict: false } };
        let is_concurrent = || row.entry.version.partial_cmp(&entry.version).is_none();
        match row.entry.judge(entry) {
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

    /// Whether an entry is a deletion that this node has forgotten.
    pub fn is_collected(&self, entry: &Entry) -> bool {
        !entry.kind.is_live() && Some(entry.modified_ns) <= self.state.horizon_ns
    }
}
