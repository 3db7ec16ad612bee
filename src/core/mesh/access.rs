//! The one access check. Links, forwarded ports, folders, messages and broadcasts all ask [`Access`], and ask again
//! whenever the registry publishes a new one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kith_base::text::typed::folded;
use serde::{Deserialize, Serialize};

use super::NodeId;
use super::address_book::AddressBook;
use super::trust::{DenialReason, TrustRules};

/// What a node may do in a folder, if it has the folder's key. Ordered from least to most.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum FolderRole {
    /// Nothing.
    Excluded,
    /// Receive files. Its changes are ignored.
    Read,
    /// Whatever its key allows.
    Write,
}

/// What the signed member list says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Roster {
    /// The members and their names.
    pub members: BTreeMap<NodeId, String>,
    pub removed: BTreeSet<NodeId>,
    pub former_names: BTreeMap<NodeId, String>,
    /// Current and former names in folded form, except those that several members claim.
    pub names: BTreeMap<String, NodeId>,
    /// For each replaced node, the member that has its place now.
    pub successors: BTreeMap<NodeId, NodeId>,
    /// The replaced nodes that are still members, and their successors.
    pub retiring: BTreeMap<NodeId, NodeId>,
    /// Those pairs in which the old node has admitted the new one itself.
    pub handovers: BTreeSet<(NodeId, NodeId)>,
    /// The replicas whose recovery code a replaced node has made: its heir, the replica and the
    /// folder.
    pub inherited_replicas: BTreeSet<(NodeId, NodeId, [u8; 16])>,
    /// Restrictions, by folder id and node.
    pub folders: BTreeMap<([u8; 16], NodeId), FolderRole>,
    /// The removed nodes for which the list has the time of the removal.
    pub dated_removals: BTreeMap<NodeId, DatedRemoval>,
    /// The nodes that never get a folder in plain text, each with its keys while it is an encrypted replica of it.
    pub replicas: BTreeMap<([u8; 16], NodeId), Option<ReplicaKeys>>,
    /// The replicas whose recovery code was made by a device that has lost access to the folder.
    pub exposed_codes: BTreeSet<([u8; 16], NodeId)>,
    /// The replicas that the list has lost with the admin that had added them.
    pub disowned_replicas: BTreeSet<([u8; 16], NodeId)>,
    /// The nodes whose removal was undone at some time.
    pub readmitted: BTreeSet<NodeId>,
    /// Whether an admin has turned global discovery on.
    pub global_discovery: bool,
}

impl Roster {
    /// The member that gets the folders of a replaced node, even if that is still a member.
    pub fn heir(&self, id: &NodeId) -> Option<NodeId> {
        self.successors.get(id).or(self.retiring.get(id)).copied()
    }

    /// Whether a node is or was an encrypted replica of any folder, or has replaced one.
    pub fn is_replica(&self, id: &NodeId) -> bool {
        self.replicas.keys().any(|(_, replica)| replica == id)
    }

    /// The name of a replica that has ended although nobody has unshared its folder.
    pub fn lost_replica(&self, folder: [u8; 16], id: &NodeId) -> Option<&String> {
        let is_disowned = self.disowned_replicas.contains(&(folder, *id));
        self.former_names.get(id).or(self.members.get(id).filter(|_| is_disowned))
    }
}

/// The Ed25519 public keys with which an encrypted replica and the members of its folder check each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplicaKeys {
    /// Of those who have the folder's `Write` key.
    pub writers: [u8; 32],
    /// Of those who have only its `Read` key.
    pub readers: [u8; 32],
    /// Of the recovery code.
    pub recovery: [u8; 32],
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DatedRemoval {
    /// The time by the clock of the admin, in Unix milliseconds.
    pub at_ms: u64,
    /// The names that the node has had, the last one first.
    pub names: Vec<String>,
}

/// The members whose folders, ports and messages wait, because this node may have missed their removal.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum AccessHold {
    /// The list is known to be current.
    #[default]
    Nobody,
    /// Only this member has confirmed the list, and it cannot vouch for itself.
    Only(NodeId),
    /// No member has confirmed the list yet.
    Everybody,
}

/// Which nodes this node deals with. The default permits all.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Access {
    /// Nodes that are banned or on the deny list.
    pub banned: BTreeSet<NodeId>,
    /// The pinned and allowed nodes, if the settings permit no others.
    pub named: Option<BTreeSet<NodeId>>,
    pub roster: Option<Arc<Roster>>,
    /// The members that have to wait.
    pub hold: AccessHold,
}

impl Access {
    /// Combines the settings, the owner's pins and bans, and the member list.
    pub fn new(
        rules: &TrustRules,
        book: &AddressBook,
        roster: Option<Arc<Roster>>,
        hold: AccessHold,
    ) -> Access {
        let restricted = rules.pinned_only || !rules.allow.is_empty();
        Access {
            banned: book.banned.keys().chain(&rules.deny).copied().collect(),
            named: restricted.then(|| book.trusted.union(&rules.allow).copied().collect()),
            roster,
            hold,
        }
    }

    /// Whether this node may deal with another node at all.
    pub fn check(&self, id: &NodeId) -> Result<(), DenialReason> {
        if self.banned.contains(id) {
            return Err(DenialReason::Banned);
        }
        if self.is_removed(id) {
            return Err(DenialReason::Removed);
        }
        if self.is_outsider(id) {
            return Err(DenialReason::NotMember);
        }
        if self.named.as_ref().is_some_and(|named| !named.contains(id)) {
            return Err(DenialReason::NotNamed);
        }
        Ok(())
    }

    /// [`Access::check`] without the reason.
    pub fn permits(&self, id: &NodeId) -> bool {
        self.check(id).is_ok()
    }

    /// Whether a node was removed from the member list.
    pub fn is_removed(&self, id: &NodeId) -> bool {
        self.roster.as_ref().is_some_and(|roster| roster.removed.contains(id))
    }

    /// Whether there is a member list, and the node is not a member.
    pub fn is_outsider(&self, id: &NodeId) -> bool {
        self.roster.as_ref().is_some_and(|roster| !roster.members.contains_key(id))
    }

    /// Whether a node has to wait. The wait lasts a few seconds, so it is no reason to fail.
    pub fn is_held(&self, id: &NodeId) -> bool {
        self.hold == AccessHold::Everybody || self.hold == AccessHold::Only(*id)
    }

    /// The most that a node may do in a folder. Does not consider [`Access::is_held`].
    pub fn folder_role(&self, folder: &[u8; 16], id: &NodeId) -> FolderRole {
        if !self.permits(id) {
            return FolderRole::Excluded;
        }
        let restriction = self.roster.as_ref().and_then(|r| r.folders.get(&(*folder, *id)));
        restriction.copied().unwrap_or(FolderRole::Write)
    }

    /// The encrypted replicas, each with the id of its folder.
    pub fn replicas(&self) -> impl Iterator<Item = ([u8; 16], NodeId, ReplicaKeys)> {
        let all = self.roster.iter().flat_map(|roster| &roster.replicas);
        all.filter_map(|((folder, id), keys)| Some((*folder, *id, (*keys)?)))
    }

    /// See [`Roster::exposed_codes`].
    pub fn is_code_exposed(&self, folder: &[u8; 16], replica: &NodeId) -> bool {
        self.roster
            .as_ref()
            .is_some_and(|roster| roster.exposed_codes.contains(&(*folder, *replica)))
    }

    /// See [`Roster::is_replica`].
    pub fn is_replica(&self, id: &NodeId) -> bool {
        self.roster.as_ref().is_some_and(|roster| roster.is_replica(id))
    }

    /// The node that has replaced this one, or else the node itself.
    pub fn successor(&self, id: NodeId) -> NodeId {
        self.roster.as_ref().and_then(|roster| roster.successors.get(&id)).copied().unwrap_or(id)
    }

    pub fn name(&self, id: &NodeId) -> Option<&str> {
        self.roster.as_ref()?.members.get(id).map(String::as_str)
    }

    /// The member that has, or had, this name on the list.
    pub fn member_named(&self, name: &str) -> Option<NodeId> {
        self.roster.as_ref()?.names.get(&folded(name)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOB: NodeId = NodeId([1; 32]);
    const EVE: NodeId = NodeId([2; 32]);

    #[test]
    fn a_pin_does_not_override_the_member_list_and_the_list_does_not_override_a_ban() {
        let mut book = AddressBook::default();
        book.trusted.insert(EVE);
        book.banned.insert(BOB, 0);
        let mut roster = Roster::default();
        roster.members.insert(BOB, "bob".into());
        let rules = TrustRules { pinned_only: true, ..TrustRules::default() };
        let access = Access::new(&rules, &book, Some(Arc::new(roster)), AccessHold::Nobody);
        assert_eq!(access.check(&BOB), Err(DenialReason::Banned));
        assert_eq!(access.check(&EVE), Err(DenialReason::NotMember));
        assert_eq!(access.folder_role(&[0; 16], &EVE), FolderRole::Excluded);
    }
}
