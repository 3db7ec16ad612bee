//! Which devices are encrypted replicas, and of which folders.
//!
//! A replica is excluded from its folder with the highest serial, so no statement can give it a
//! role again. Its three public keys are stored as [`Statement::Folder`]s that restrict nothing: a
//! tag stands in place of the folder, and the key in place of the node.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;
use kith_mesh::access::{FolderRole, ReplicaKeys, Roster};

use super::Members;
use super::event::{CommandOutcome, Effect, ListRefusal};
use super::list::{Entry, MemberList};
use super::statement::{Statement, hash};

const PREFIX: &[u8; 7] = b"replica";
const PERMANENT: u32 = u32::MAX;
/// In place of each key, this ends the sharing.
const NO_KEY: [u8; 32] = [0; 32];

/// A serial and a key.
type StatedKey = (u32, [u8; 32]);

/// The tags of the keys of the writers, the readers and the recovery code.
fn tags(folder: &[u8; 16], replica: &NodeId) -> [[u8; 16]; 3] {
    [0, 1, 2].map(|which| {
        let tag = [&PREFIX[..], &[which], &hash::<8>(&[folder, &replica.0])].concat();
        tag.try_into().expect("16 bytes")
    })
}

/// The tag under which a list names those who have stated a recovery key on an earlier list.
fn maker_tag(recovery: &[u8; 32]) -> [u8; 16] {
    [&PREFIX[..], &[3], &hash::<8>(&[recovery])].concat().try_into().expect("16 bytes")
}

/// Says that a device has made a recovery key, or has otherwise spoiled it.
fn made_by(recovery: &[u8; 32], id: NodeId) -> Statement {
    Statement::Folder { folder: maker_tag(recovery), id, serial: 1, role: FolderRole::Write }
}

/// The tag under which a list names the devices whose removal was undone.
const READMITTED: [u8; 16] = *b"replica\x04\0\0\0\0\0\0\0\0";

/// What replicas must know once the changes of an admin are undone. An earlier recovery code counts
/// again, but its owner may have discarded it. And their logs still bar the restored devices.
pub(super) fn after_undo(admin: NodeId, old: &Roster, new: &Roster) -> Vec<Statement> {
    let changed =
        new.replicas.iter().filter(|(replica, keys)| old.replicas.get(*replica) != Some(*keys));
    let codes = changed.filter_map(|(_, keys)| Some(made_by(&keys.as_ref()?.recovery, admin)));
    // The serial 0 is for invitations, and 1 could not be undone.
    let readmitted = old.removed.difference(&new.removed).map(|id| Statement::Folder {
        folder: READMITTED,
        id: *id,
        serial: 2,
        role: FolderRole::Write,
    });
    codes.chain(readmitted).collect()
}

fn permanent_exclusion(folder: [u8; 16], id: NodeId) -> Statement {
    Statement::Folder { folder, id, serial: PERMANENT, role: FolderRole::Excluded }
}

impl Statement {
    /// The tag, the serial and the key, if this states a key of a replica.
    pub(super) fn as_replica_key(&self) -> Option<([u8; 16], StatedKey)> {
        let Statement::Folder { folder, id, serial, .. } = self else { return None };
        folder.starts_with(PREFIX).then_some((*folder, (*serial, id.0)))
    }

    /// The folder and the device, if this is the exclusion of a replica.
    pub(super) fn replica(&self) -> Option<([u8; 16], NodeId)> {
        let &Statement::Folder { folder, id, .. } = self else { return None };
        (*self == permanent_exclusion(folder, id) && !folder.starts_with(PREFIX))
            .then_some((folder, id))
    }
}

impl MemberList {
    /// Whether a statement has made a device a replica, or has resumed a sharing that others had
    /// ended. Undoing it would make that device trusted, or end the backup.
    pub(super) fn founds_replica(&self, entry: &Entry) -> bool {
        let Some((tag, (serial, _))) = entry.statement.as_replica_key() else {
            return entry.statement.replica().is_some();
        };
        let end = serial.checked_sub(1).map(|before| (tag, (before, NO_KEY)));
        let is_end = |other: &Entry| {
            end.is_some()
                && other.statement.as_replica_key() == end
                && other.signed.key != entry.signed.key
        };
        serial == 1 || self.entries().any(|(_, other)| is_end(other))
    }

    /// The serial and key that count for each tag.
    fn replica_keys(&self) -> BTreeMap<[u8; 16], StatedKey> {
        let mut keys = BTreeMap::new();
        for (tag, stated) in
            self.entries().filter_map(|(_, entry)| entry.statement.as_replica_key())
        {
            let winner = keys.entry(tag).or_insert(stated);
            *winner = stated.max(*winner);
        }
        keys
    }

    /// The devices that have stated a key, on this list or an earlier one.
    fn makers(&self, tag: [u8; 16], key: [u8; 32]) -> BTreeSet<NodeId> {
        let states = |statement: &Statement| {
            statement.as_replica_key().is_some_and(|(of, (_, stated))| (of, stated) == (tag, key))
        };
        let entries = self.changes().filter(|entry| states(&entry.statement));
        entries.map(|entry| entry.signer()).chain(self.named(maker_tag(&key))).collect()
    }

    /// The devices that the list names under a tag.
    fn named(&self, tag: [u8; 16]) -> impl Iterator<Item = NodeId> {
        let stated = self.changes().filter_map(|entry| entry.statement.as_replica_key());
        stated.filter(move |(of, _)| *of == tag).map(|(_, (_, id))| NodeId(id))
    }

    /// What a new list needs beyond the statements that count: the disowned exclusions, and who
    /// has made each recovery code.
    pub(super) fn replicas_to_carry(&self, roster: &Roster) -> Vec<Statement> {
        let mut statements =
            Vec::from_iter(self.disowned.values().map(|entry| entry.statement.clone()));
        for ((folder, id), keys) in &roster.replicas {
            let Some(ReplicaKeys { recovery, .. }) = *keys else { continue };
            let makers = self.makers(tags(folder, id)[2], recovery).into_iter();
            statements.extend(makers.map(|id| made_by(&recovery, id)));
        }
        statements
    }

    /// Adds the replicas to a roster. The replacement of one is no more trusted, and must be shared with again. A replica
    /// that is an admin could state its own recovery key, so it gets nothing.
    pub(super) fn add_replicas(&self, roster: &mut Roster) {
        roster.readmitted = self.named(READMITTED).collect();
        let stated = self.replica_keys();
        let roles = self.folder_roles().into_iter();
        for ((folder, id), _) in
            roles.filter(|(_, role)| *role == (PERMANENT, Reverse(FolderRole::Excluded)))
        {
            let keys =
                tags(&folder, &id).map(|tag| stated.get(&tag).map_or(NO_KEY, |(_, key)| *key));
            let [writers, readers, recovery] = keys;
            let is_active = !keys.contains(&NO_KEY)
                && roster.members.contains_key(&id)
                && !self.admins().contains(&id);
            let lacks_access = |maker: &NodeId| {
                !roster.members.contains_key(maker)
                    || roster.folders.get(&(folder, *maker)) == Some(&FolderRole::Excluded)
            };
            let makers = self.makers(tags(&folder, &id)[2], recovery);
            if is_active && makers.iter().any(lacks_access) {
                roster.exposed_codes.insert((folder, id));
            }
            for maker in makers.iter().filter(|_| is_active) {
                let heir = roster.heir(maker);
                roster.inherited_replicas.extend(heir.map(|heir| (heir, id, folder)));
            }
            roster.replicas.insert(
                (folder, id),
                is_active.then_some(ReplicaKeys { writers, readers, recovery }),
            );
            if let Some(successor) = roster.heir(&id) {
                roster.replicas.entry((folder, successor)).or_default();
                roster.folders.insert((folder, successor), FolderRole::Excluded);
            }
        }
        for replica in self.disowned.values().filter_map(|entry| entry.statement.replica()) {
            if !roster.replicas.contains_key(&replica) {
                roster.disowned_replicas.insert(replica);
            }
            roster.replicas.entry(replica).or_default();
            roster.folders.insert(replica, FolderRole::Excluded);
        }
    }
}

impl Members {
    /// Excludes a replacement by its own id, because a statement can lift what it only inherits.
    pub(super) fn inherited_exclusions(
        &self,
        old: NodeId,
        new: NodeId,
    ) -> impl Iterator<Item = Statement> {
        let replicas = self.roster.iter().flat_map(|roster| roster.replicas.keys());
        replicas
            .filter(move |(_, id)| *id == old)
            .map(move |(folder, _)| permanent_exclusion(*folder, new))
    }

    pub(super) fn set_replica(
        &mut self,
        folder: [u8; 16],
        id: NodeId,
        keys: Option<ReplicaKeys>,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        let stated = self.administered()?.replica_keys();
        self.check_member(&id)?;
        if keys.is_some() {
            self.check_room()?;
            if self.is_admin(&id) {
                return Err(ListRefusal::ReplicaAsAdmin);
            }
        }
        let keys = keys.map_or([NO_KEY; 3], |keys| [keys.writers, keys.readers, keys.recovery]);
        let mut statements = vec![permanent_exclusion(folder, id)];
        for (tag, key) in tags(&folder, &id).into_iter().zip(keys) {
            let serial = stated
                .get(&tag)
                .map_or(0, |(serial, _)| *serial)
                .checked_add(1)
                .ok_or(ListRefusal::Full)?;
            statements.push(Statement::Folder {
                folder: tag,
                id: NodeId(key),
                serial,
                role: FolderRole::Write,
            });
        }
        self.sign(&statements, out)
    }
}
