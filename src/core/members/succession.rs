//! A new device takes the place of an old one: its name, its role and its folders.
//!
//! The old device is removed when the invitation is used, or else it retires: it gets another name,
//! stays a member while it hands over its folders, and then leaves.

use std::collections::BTreeSet;

use kith_base::text::escape;
use kith_base::text::program::PROGRAM;
use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::access::{FolderRole, Roster};

use super::invitation::{InvitationToken, Issued, Terms};
use super::list::MemberList;
use super::marks::Marks;
use super::membership::unique_name;
use super::removal_time::removed_at;
use super::statement::{Admit, Signed, Statement};
use super::{CommandOutcome, Effect, ListId, ListRefusal, Members, OwnerKey};

/// The tag under which a list names the admins that were removed.
const FORMER_ADMIN: [u8; 16] = *b"former admin\0\0\0\0";
/// The subject under which a list names its predecessors.
const FORMER_LIST: NodeId = NodeId(*b"the list that this one replaces\0");

/// Where the owner key for a replacement comes from.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum KeySource {
    /// From this disk, if it is there.
    #[default]
    Disk,
    Code(OwnerKey),
    /// From nowhere, so the list is reset with this new key.
    NewList(OwnerKey),
}

/// What an invitation that replaces a device will do. It is known only until a restart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Succession {
    /// Whether the old device is or was an admin.
    pub was_admin: bool,
    /// Whether the new device becomes one.
    pub becomes_admin: bool,
    /// Whether the old device stays a member until it leaves.
    pub keeps_old: bool,
    /// The owner key, if it is needed and not on this disk. It is never saved.
    pub key: Option<OwnerKey>,
}

/// Says that a node was an admin until its removal, if the owner key signs it.
pub(super) fn former_admin(id: NodeId) -> Statement {
    Statement::Folder { folder: FORMER_ADMIN, id, serial: 1, role: FolderRole::Write }
}

/// Says that a list has replaced this one, for the devices that join later.
pub(super) fn former_list(list: ListId) -> Statement {
    Statement::Folder { folder: list.0, id: FORMER_LIST, serial: 1, role: FolderRole::Write }
}

/// Whether a statement is one of the two above, which count only if the owner key signs them.
pub(super) fn is_about_the_past(statement: &Statement) -> bool {
    matches!(
        statement,
        Statement::Folder { folder: FORMER_ADMIN, .. } | Statement::Folder { id: FORMER_LIST, .. }
    )
}

impl MemberList {
    /// Adds the members that another member has replaced. An admin cannot be one of them, because
    /// any admin could claim that.
    pub(super) fn add_retiring(&self, roster: &mut Roster) {
        for entry in self.changes() {
            let Statement::Admit(Admit { id, replaces: Some(old), .. }) = entry.statement else {
                continue;
            };
            let heir = *roster.successors.get(&id).unwrap_or(&id);
            if [heir, old].iter().all(|id| roster.members.contains_key(id))
                && !self.admins().contains(&old)
            {
                roster.retiring.insert(old, heir);
                roster.handovers.extend((entry.signer() == old).then_some((old, id)));
            }
        }
    }
}

impl Members {
    fn owner_says(&self, statement: &Statement) -> bool {
        self.list.as_ref().is_some_and(|list| {
            list.changes().any(|entry| entry.statement == *statement && list.is_by_owner(entry))
        })
    }

    pub(super) fn is_or_was_admin(&self, id: &NodeId) -> bool {
        self.is_admin(id) || self.is_removed(id) && self.owner_says(&former_admin(*id))
    }

    /// Whether the list of this node has replaced that one.
    pub(super) fn is_retired(&self, list: ListId) -> bool {
        self.retired.contains(&list) || self.owner_says(&former_list(list))
    }

    /// Fails unless a newcomer may take the place of this node.
    pub(super) fn check_replaceable(&self, id: &NodeId) -> Result<(), ListRefusal> {
        if self.list()?.admits().any(|admit| admit.replaces == Some(*id)) {
            Err(ListRefusal::AlreadyReplaced)
        } else if self.is_member(id) || self.is_removed(id) {
            Ok(())
        } else {
            Err(ListRefusal::NotMember)
        }
    }

    /// Makes an invitation that replaces `old`. With the owner key, this node becomes an admin
    /// first.
    pub(super) fn invite_successor(
        &mut self,
        (token, terms): (InvitationToken, Terms),
        old: NodeId,
        source: KeySource,
        keeps_old: bool,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        if self.roster.as_ref().is_some_and(|roster| roster.is_replica(&self.me)) {
            return Err(ListRefusal::ReplicaInvites);
        }
        self.check_replaceable(&old)?;
        self.check_terms(&terms)?;
        let keeps_old = keeps_old || old == self.me;
        if keeps_old {
            self.check_member(&old)?;
        }
        let was_admin = self.is_or_was_admin(&old);
        let key = match source {
            KeySource::Disk if self.is_admin(&old) => {
                let holder = self.key_holder().filter(|id| *id != old);
                let holder = holder.map(|id| escape(&self.name(&id)));
                Some(self.own_key().cloned().ok_or(ListRefusal::ReplacesAdmin(holder))?)
            }
            KeySource::Disk => self.administered().map(|_| self.own_key().cloned())?,
            KeySource::Code(key) => Some(self.owner_key(Some(key))?),
            KeySource::NewList(key) => {
                self.reset(key.clone(), out)?;
                if !keeps_old {
                    let remove = Statement::Remove { id: old, revokes: false };
                    let mut statements = vec![remove, removed_at(old, self.now_ms())];
                    statements.extend(was_admin.then(|| former_admin(old)));
                    let signed = statements.iter().map(|one| Signed::new(key.list(), one, &key));
                    self.merge(signed.collect(), None, out);
                }
                Some(key)
            }
        };
        self.set_admin(self.me, true, key.clone(), out)?;
        if keeps_old {
            self.sign(&[Marks::keeping_old(&token)], out)?;
        }
        let becomes_admin = key.is_some() && self.is_or_was_admin(&old);
        let key = key.filter(|_| becomes_admin && self.own_key().is_none());
        self.issue(token, terms, Succession { was_admin, becomes_admin, keeps_old, key })
    }

    /// The owner key, if the successor of `old` becomes an admin. Fails if an admin would lose its
    /// place without it.
    pub(super) fn key_for_successor(
        &self,
        issued: &Issued,
        old: &NodeId,
    ) -> Result<Option<OwnerKey>, ListRefusal> {
        self.check_replaceable(old)?;
        match issued.succession.key.as_ref().or(self.own_key()) {
            None if self.is_admin(old) => Err(ListRefusal::ReplacesAdmin(None)),
            key => Ok(key.filter(|_| self.is_or_was_admin(old)).cloned()),
        }
    }

    /// The signed statements with which the newcomer of `admit` takes the place of `old`.
    pub(super) fn plan_succession(
        &self,
        issued: &Issued,
        old: NodeId,
        admit: Admit,
    ) -> Result<Vec<Signed>, ListRefusal> {
        let list = self.administered()?;
        let mut statements = Vec::from_iter(self.inherited_exclusions(old, admit.id));
        if !self.is_member(&old) || !Marks::of(list).keeps_old(&issued.token) {
            statements.push(Statement::Remove { id: old, revokes: false });
            statements.push(removed_at(old, self.now_ms()));
        } else if let Some(current) = list.current_admits().get(&old) {
            let name = unique_name(&format!("{}-old", &*current.name), &list.used_names());
            let serial = current.serial.checked_add(1).ok_or(ListRefusal::Full)?;
            statements.push(Statement::Admit(Admit { name, serial, ..(*current).clone() }));
        }
        let id = admit.id;
        // By signing this itself, a node that retires agrees to hand over its folders.
        let admit = Signed::new(list.id(), &Statement::Admit(admit), &*self.home.crypto);
        let key = self.key_for_successor(issued, &old)?;
        if key.is_some() {
            let others = list.admins().iter().copied().filter(|admin| *admin != old);
            let mut charter = self.next_charter(others.chain([id]).collect(), |_| false)?;
            let kept = charter.kept.iter().copied().chain((old == self.me).then(|| admit.id()));
            let kept = Vec::from_iter(BTreeSet::from_iter(kept));
            charter.kept = List::new(kept).map_err(|_| ListRefusal::Full)?;
            statements.push(Statement::Charter(charter));
        }
        let sign = |statement: &Statement| match &key {
            Some(key) => Signed::new(list.id(), statement, key),
            None => Signed::new(list.id(), statement, &*self.home.crypto),
        };
        Ok(statements.iter().map(sign).chain([admit]).collect())
    }

    /// What remains to be done while this node retires, or its predecessor does.
    pub(super) fn retirement_problems(&self) -> Vec<String> {
        let Some(roster) = &self.roster else { return Vec::new() };
        let own = roster.retiring.iter().filter(|(old, new)| [*old, *new].contains(&&self.me));
        let describe = |(old, new): (&NodeId, &NodeId)| {
            let share = match roster.handovers.contains(&(*old, *new)) {
                true => String::new(),
                false => format!(
                    "to pass on the folders that only it has, run there: {PROGRAM} folder share --all --with {}; ",
                    new.short()
                ),
            };
            let [old, new] = [old, new].map(|id| escape(&self.name(id)));
            format!(
                "{new} has replaced {old}, which is still a member; {share}once {new} has all its folders, \
                 run on {old}: {PROGRAM} leave"
            )
        };
        own.map(describe).collect()
    }
}
