//! Decides when a replica's log needs a key record, and who gets the key.
//!
//! Every device of the network that is not excluded gets a grant, because any of them may join with a ticket while no writer
//! is online. The key is replaced as soon as one of its holders has lost access.

use std::collections::BTreeSet;
use std::time::Duration;

use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;

use super::{Purpose, Replica};
use crate::folder::{FolderView, Turn, own_role};
use crate::replica::job::{Draft, GrantPlan};
use crate::replica::keys::can_be_granted;
use crate::replica::protocol::ReplicaError;

/// Minimum time between two key records. Members whose lists differ for a moment undo each other's.
const GRANTS_EVERY: Duration = Duration::from_secs(2);

impl Replica {
    pub(super) fn needs_checkpoint(&self) -> bool {
        // The versions before a disputed change must not expire before they are current again.
        let is_settled = self.comparison.disputed.is_empty() && !self.comparison.has_uploads();
        let is_due = is_settled
            && self.memo.contact.is_some_and(|(_, summary)| {
                self.log.ledger.needs_checkpoint(summary.now_ms, summary.keep_s)
            });
        self.log.whole_state().is_some()
            && (is_due || self.log.is_damaged() || self.outgoing.needs_checkpoint)
    }

    /// Whether this node must wait for a grant. A device that has lost access cannot lock out those that had a key.
    pub(super) fn is_locked(&self, folder: &FolderView) -> bool {
        let keyring = &self.keyring;
        let is_binding = keyring
            .latest
            .as_ref()
            .is_some_and(|latest| folder.trusts_signer(&latest.signer) || keyring.keys.is_empty());
        keyring.current().is_none() && is_binding
    }

    /// Whether a device that has lost access has made the recovery code. The maker of a disk's code
    /// may be unknown here, because a new computer begins a new network.
    pub(super) fn is_code_exposed(&self, folder: &FolderView) -> bool {
        match &self.disk {
            Some(disk) => {
                own_role(folder.access, &folder.id, &disk.made_by) == FolderRole::Excluded
            }
            None => folder.access.is_code_exposed(&folder.id.0, &self.id),
        }
    }

    /// Why this node must not write to a replica.
    pub(super) fn obstacle(&self, folder: &FolderView) -> Option<ReplicaError> {
        // This comes first, because no member grants a key while it holds.
        if self.is_code_exposed(folder) {
            return Some(ReplicaError::ExposedCode);
        }
        if self.is_locked(folder) {
            return Some(ReplicaError::Locked);
        }
        // A node that has missed a removal must not bring the earlier code back.
        let is_outdated = self.keyring.latest.as_ref().is_some_and(|latest| {
            latest.recovery != self.listed.recovery
                && folder.trusts_signer(&latest.signer)
                && latest.barred.iter().any(|id| !folder.access.is_outsider(id))
        });
        // Neither must a list that has lost the later code with the admin that made it.
        let is_exposed = is_outdated && !self.is_asked_to_rekey()
            || self.keyring.has_replaced(&self.listed.recovery);
        is_exposed.then_some(ReplicaError::ExposedCode).or(self.log.doubt())
    }

    /// Appends a key record if one is due. Returns whether the current key may be used.
    pub(super) fn grant_keys(&mut self, folder: &FolderView, turn: &mut Turn) -> bool {
        let is_forced = self.outgoing.needs_new_key || self.is_asked_to_rekey();
        let begins_checkpoint = self.outgoing.checkpoint.is_none() && self.needs_checkpoint();
        if !is_forced && self.outgoing.has_granted && !begins_checkpoint {
            return true;
        }
        let plan = self.plan_grants(folder, is_forced, turn);
        let may_be_used = !plan.new_key;
        if plan.new_key {
            self.cancel(|purpose| matches!(purpose, Purpose::Upload { .. }), turn);
        }
        self.outgoing.has_granted = may_be_used
            && self
                .keyring
                .latest
                .as_ref()
                .is_some_and(|latest| latest.devices == plan.devices && latest.has_folder_key);
        let is_due = is_forced
            || (begins_checkpoint || !self.outgoing.has_granted)
                && self.outgoing.grants_at <= turn.now;
        if is_due
            && !self.uses_log()
            && !self.is_stale
            && let Some(position) = self.log.position
        {
            self.outgoing.grants_at = turn.now + GRANTS_EVERY;
            let draft = Draft {
                changes: Vec::new(),
                recorder: None,
                attributes: Vec::new(),
                position,
                base: position.base,
                digest: self.digest_after(&[], &[], folder),
                grants: Some(plan),
            };
            self.append_keys(folder, draft, turn);
        }
        may_be_used
    }

    fn plan_grants(&self, folder: &FolderView, is_forced: bool, turn: &Turn) -> GrantPlan {
        // Local pins and bans do not count, or members would disagree.
        let has_access =
            |id: &NodeId| own_role(folder.access, &folder.id, id) != FolderRole::Excluded;
        let trusted =
            self.keyring.latest.as_ref().filter(|latest| folder.trusts_signer(&latest.signer));
        let kept = trusted.filter(|latest| {
            !is_forced
                && latest.recovery == self.listed.recovery
                && latest.devices.iter().all(|key| has_access(&NodeId::of_key(key)))
        });
        let roster = folder.access.roster.iter();
        let removed = roster.clone().flat_map(|roster| &roster.removed);
        // The log may know of a removal that this node has missed.
        let is_readmitted = |id: &NodeId| {
            self.is_asked_to_rekey() && roster.clone().any(|roster| roster.readmitted.contains(id))
        };
        let logged = trusted.iter().flat_map(|latest| &latest.barred);
        let barred =
            BTreeSet::from_iter(removed.chain(logged.filter(|id| !is_readmitted(id))).copied());
        // Only a disk can do without a member list.
        let members = match &folder.access.roster {
            Some(roster) => roster.members.keys().copied().collect(),
            None => folder.member_ids(),
        };
        let members = members.iter().filter(|id| has_access(id) && !barred.contains(id));
        // A member that was never seen has a blank card.
        let keys = members.filter_map(|id| {
            Some(turn.graph.device(id)?.card.key).filter(|key| NodeId::of_key(key) == *id)
        });
        let mut devices = BTreeSet::from_iter(keys.filter(can_be_granted));
        devices.extend(kept.iter().flat_map(|latest| &latest.devices));
        GrantPlan { new_key: kept.is_none(), devices, barred }
    }
}
