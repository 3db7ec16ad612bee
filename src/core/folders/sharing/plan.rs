//! Decides what it takes to give a node more or less access to a folder.
//!
//! An offer only adds. A key cannot be taken back, so less access needs a role on the member list.

use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;

use super::sender::grants_writing;
use super::{ShareError, ShareState};
use crate::folder::restriction;
use crate::{FolderId, Folders};

/// The access that the user wants a node to have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FolderGrant {
    /// None.
    Nothing,
    /// It stores the folder without being able to read it.
    Encrypted,
    /// It receives changes.
    Read,
    /// It also makes changes.
    Write,
}

/// A change of the member list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RoleChange {
    pub role: FolderRole,
    /// Whether the command must fail without it. If not, it only guards against a key in an offer that is not accepted.
    pub required: bool,
}

/// What a command takes for one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SharePlan {
    /// The change of the member list that must come first.
    pub change: Option<RoleChange>,
    /// Whether the node has the folder already, with a key that allows what it is granted.
    pub joined: bool,
    /// Whether the node is an encrypted replica of the folder.
    pub is_replica: bool,
    /// Whether a replica of another folder would get this one in plain text.
    pub is_distrusted: bool,
}

impl Folders {
    /// Checks a request to share or unshare a folder, and says what it takes. Changes nothing.
    pub fn plan_sharing(
        &self,
        id: &FolderId,
        node: &NodeId,
        grant: FolderGrant,
    ) -> Result<SharePlan, ShareError> {
        self.sharing.check_loaded()?;
        let folder = self.folders.get(id).ok_or(ShareError::NotReady)?;
        if *node == self.home.me {
            return Err(ShareError::Itself);
        }
        let share = self.sharing.book.sent.get(&(*node, *id));
        let accepted = share.filter(|share| share.state == ShareState::Accepted);
        let member = folder.view().has_joined(node) || accepted.is_some();
        let writer = folder.view().has_joined(node) && folder.view().has_write_key(node)
            || accepted.is_some_and(|share| !share.read_only);
        let joined = if grant == FolderGrant::Write { writer } else { member };
        if grant != FolderGrant::Nothing {
            if folder.rights.own_role == FolderRole::Excluded {
                return Err(ShareError::ExcludedHere);
            }
            if grant != FolderGrant::Read && !grants_writing(folder) {
                return Err(ShareError::ReadOnlyHere);
            }
            if !self.access.permits(node) {
                return Err(ShareError::NotPermitted);
            }
        }
        let listed = self.access.roster.is_some();
        let replica =
            self.access.roster.as_ref().and_then(|roster| roster.replicas.get(&(id.0, *node)));
        let is_replica = replica.is_some_and(Option::is_some);
        let current = restriction(&self.access, id, node);
        let required = |role| Some(RoleChange { role, required: true });
        let precaution = |role| listed.then_some(RoleChange { role, required: false });
        let change = match grant {
            FolderGrant::Encrypted if !listed => return Err(ShareError::ReplicaNeedsMemberList),
            FolderGrant::Encrypted
                if !is_replica && (share.is_some() || folder.view().knows(node)) =>
            {
                return Err(ShareError::HadKey);
            }
            FolderGrant::Encrypted => None,
            FolderGrant::Read | FolderGrant::Write if replica.is_some() => {
                return Err(ShareError::Replica);
            }
            FolderGrant::Write => required(FolderRole::Write),
            // A node that has left still has its ticket.
            FolderGrant::Read
                if writer
                    || current == FolderRole::Excluded
                    || listed && folder.view().has_write_key(node) =>
            {
                required(FolderRole::Read)
            }
            FolderGrant::Read if share.is_some_and(|share| !share.read_only) => {
                precaution(FolderRole::Read)
            }
            FolderGrant::Read => None,
            FolderGrant::Nothing if self.access.is_removed(node) => None,
            FolderGrant::Nothing if member => required(FolderRole::Excluded),
            FolderGrant::Nothing
                if share.is_some_and(|share| share.state != ShareState::Withdrawn) =>
            {
                precaution(FolderRole::Excluded)
            }
            // The node may have a ticket that this node does not know of.
            FolderGrant::Nothing if listed => required(FolderRole::Excluded),
            FolderGrant::Nothing => return Err(ShareError::NotShared),
        };
        let change = change.filter(|change| change.role != current);
        if change.is_some() && !listed {
            return Err(ShareError::NeedsMemberList);
        }
        let is_distrusted = matches!(grant, FolderGrant::Read | FolderGrant::Write)
            && !member
            && self.access.is_replica(node);
        Ok(SharePlan { change, joined, is_replica, is_distrusted })
    }
}
