//! Decides when a replica's log needs a key record, and who gets the key.
//!
//! Every device of the network that is not excluded gets a grant, because any of them may join with a ticket while no writer
//! is online. The key is replaced as soon as one of its holders has lost access.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{Purpose, Replica};
use crate::folders::folder::{Folder, Turn, own_role};
use crate::folders::replica::job::{Draft, GrantPlan};
use crate::folders::replica::keys::can_be_granted;
use crate::folders::replica::protocol::ReplicaError;
use crate::mesh::NodeId;
use crate::mesh::access::FolderRole;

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
}

impl Folder {
    /// Whether this node must wait for a grant. A device that has lost access cannot lock out those that had a key.
    pub(super) fn is_locked(&self, replica: &Replica) -> bool {
        let keyring = &replica.keyring;
        let is_binding = keyring
            .latest
            .as_ref()
            .is_some_and(|latest| self.trusts_signer(&latest.signer) || keyring.keys.is_empty());
        keyring.current().is_none() && is_binding
    }

    /// Why this node must not write to a replica.
    pub(super) fn obstacle(&self, replica: &Replica) -> Option<ReplicaError> {
        // This comes first, because no member grants a key while it holds.
        if self.access.is_code_exposed(&self.id.0, &replica.id) {
            return Some(ReplicaError::ExposedCode);
        }
        if self.is_locked(replica) {
            return Some(ReplicaError::Locked);
        }
        // A node that has missed a removal must not bring the earlier code back.
        let is_outdated = replica.keyring.latest.as_ref().is_some_and(|latest| {
            latest.recovery != replica.listed.recovery
                && self.trusts_signer(&latest.signer)
                && latest.barred.iter().any(|id| !self.access.is_outsider(id))
        });
        // Neither must a list that has lost the later code with the admin that made it.
        let is_exposed = is_outdated && !replica.is_asked_to_rekey()
            || replica.keyring.has_replaced(&replica.listed.recovery);
        is_exposed.then_some(ReplicaError::ExposedCode).or(replica.log.doubt())
    }

    /// Appends a key record if one is due. Returns whether the current key may be used.
    pub(super) fn grant_keys(&mut self, replica: &mut Replica, turn: &mut Turn) -> bool {
        let is_forced = replica.outgoing.needs_new_key || replica.is_asked_to_rekey();
        let begins_checkpoint = replica.outgoing.checkpoint.is_none() && replica.needs_checkpoint();
        if !is_forced && replica.outgoing.has_granted && !begins_checkpoint {
            return true;
        }
        let plan = self.plan_grants(replica, is_forced, turn);
        let may_be_used = !plan.new_key;
        if plan.new_key {
            replica.cancel(|purpose| matches!(purpose, Purpose::Upload { .. }), turn);
        }
        replica.outgoing.has_granted = may_be_used
            && replica
                .keyring
                .latest
                .as_ref()
                .is_some_and(|latest| latest.devices == plan.devices && latest.has_folder_key);
        let is_due = is_forced
            || (begins_checkpoint || !replica.outgoing.has_granted)
                && replica.outgoing.grants_at <= turn.now;
        if is_due
            && !replica.uses_log()
            && !replica.is_stale
            && let Some(position) = replica.log.position
        {
            replica.outgoing.grants_at = turn.now + GRANTS_EVERY;
            let draft = Draft {
                changes: Vec::new(),
                position,
                base: position.base,
                digest: self.index.digest(),
                grants: Some(plan),
            };
            self.append_keys(replica, draft, turn);
        }
        may_be_used
    }

    fn plan_grants(&self, replica: &Replica, is_forced: bool, turn: &Turn) -> GrantPlan {
        // Local pins and bans do not count, or members would disagree.
        let has_access = |id: &NodeId| own_role(&self.access, &self.id, id) != FolderRole::Excluded;
        let trusted =
            replica.keyring.latest.as_ref().filter(|latest| self.trusts_signer(&latest.signer));
        let kept = trusted.filter(|latest| {
            !is_forced
                && latest.recovery == replica.listed.recovery
                && latest.devices.iter().all(|key| has_access(&NodeId::of_key(key)))
        });
        let roster = self.access.roster.iter();
        let removed = roster.clone().flat_map(|roster| &roster.removed);
        // The log may know of a removal that this node has missed.
        let is_readmitted = |id: &NodeId| {
            replica.is_asked_to_rekey()
                && roster.clone().any(|roster| roster.readmitted.contains(id))
        };
        let logged = trusted.iter().flat_map(|latest| &latest.barred);
        let barred =
            BTreeSet::from_iter(removed.chain(logged.filter(|id| !is_readmitted(id))).copied());
        let members = roster
            .flat_map(|roster| roster.members.keys())
            .filter(|id| has_access(id) && !barred.contains(id));
        // A member that was never seen has a blank card.
        let keys = members.filter_map(|id| {
            Some(turn.graph.device(id)?.card.key).filter(|key| NodeId::of_key(key) == *id)
        });
        let mut devices = BTreeSet::from_iter(keys.filter(can_be_granted));
        devices.extend(kept.iter().flat_map(|latest| &latest.devices));
        GrantPlan { new_key: kept.is_none(), devices, barred }
    }
}
