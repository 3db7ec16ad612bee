//! When a node was removed.
//!
//! Stored lists have the time as a [`Statement::Folder`] that restricts nothing:
//! its folder id is [`MARK`] and the time.

use std::collections::{BTreeMap, BTreeSet};

use kith_mesh::NodeId;
use kith_mesh::access::{DatedRemoval, FolderRole};

use super::list::MemberList;
use super::statement::{Signed, Statement};
use super::{Members, OwnerKey};

const MARK: [u8; 8] = *b"removed\0";

/// Says that a node was removed at a time, in Unix milliseconds.
pub(super) fn removed_at(id: NodeId, at_ms: u64) -> Statement {
    let mut folder = [0; 16];
    folder[..8].copy_from_slice(&MARK);
    folder[8..].copy_from_slice(&at_ms.to_be_bytes());
    Statement::Folder { folder, id, serial: 0, role: FolderRole::Write }
}

pub(super) fn time_in(statement: &Statement) -> Option<(NodeId, u64)> {
    let Statement::Folder { folder, id, .. } = statement else { return None };
    Some((*id, u64::from_be_bytes(folder.strip_prefix(&MARK)?.try_into().ok()?)))
}

impl Members {
    /// The statement that dates the removal of a member. A node that leaves by itself needs none.
    pub(super) fn date_removal(&self, id: NodeId, key: Option<&OwnerKey>) -> Option<Signed> {
        let list = self.list.as_ref().filter(|_| id != self.me && self.is_member(&id))?.id();
        let statement = removed_at(id, self.now_ms());
        if self.is_admin(&self.me) {
            return Some(Signed::new(list, &statement, &*self.home.crypto));
        }
        Some(Signed::new(list, &statement, key.or(self.own_key())?))
    }
}

impl MemberList {
    /// Those of the `removed` nodes whose removal has a time. The earliest one counts, but not the node's own word.
    pub(super) fn dated_removals(
        &self,
        removed: &BTreeSet<NodeId>,
    ) -> BTreeMap<NodeId, DatedRemoval> {
        let mut dated = BTreeMap::new();
        for (_, entry) in self.entries() {
            let Some((id, at_ms)) = time_in(&entry.statement) else { continue };
            if removed.contains(&id) && entry.signer() != id {
                let removal = dated.entry(id).or_insert(DatedRemoval { at_ms, names: Vec::new() });
                removal.at_ms = removal.at_ms.min(at_ms);
            }
        }
        let mut admits = Vec::from_iter(self.admits());
        admits.sort_by_key(|admit| std::cmp::Reverse(admit.serial));
        for admit in admits {
            if let Some(removal) = dated.get_mut(&admit.id) {
                removal.names.push(admit.name.to_string());
            }
        }
        dated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_time_of_a_removal_keeps_its_bytes() {
        let id = NodeId([7; 32]);
        let statement = removed_at(id, 0x0102_0304_0506);
        let bytes = [&[3][..], b"removed\0", &[0, 0, 1, 2, 3, 4, 5, 6], &id.0, &[0, 2]].concat();
        assert_eq!(postcard::to_vec(&statement).unwrap(), bytes);
        assert_eq!(time_in(&statement), Some((id, 0x0102_0304_0506)));
        let role = Statement::Folder { folder: [1; 16], id, serial: 0, role: FolderRole::Read };
        assert_eq!(time_in(&role), None);
    }
}
