//! Commands that change the list.

use std::collections::BTreeSet;

use kith_base::text::escape;
use kith_base::text::typed::folded;
use kith_base::wire::bounded::List;
use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;

use super::invitation::{InvitationToken, Issued, Terms};
use super::list::MemberList;
use super::membership::unique_name;
use super::presence::{Contact, Enforcement, list_of};
use super::saving::Waiter;
use super::statement::{Admit, Charter, Name, Signed, Statement};
use super::succession::{former_list, is_about_the_past};
use super::{
    Command, CommandOutcome, Effect, KeySource, ListRefusal, Members, OwnerKey, Succession,
};

/// With this many statements, only those that take access away are still signed.
const STATEMENTS_MAX: usize = 3_000;
/// Maximum number of invitations that are remembered. Those that have ended make room for new ones.
const INVITATIONS_MAX: usize = 256;

impl Members {
    pub(super) fn command(&mut self, job: u64, command: Command, out: &mut Vec<Effect>) {
        let changes =
            !matches!(command, Command::ExportKey | Command::Remove { dry_run: true, .. });
        let starts = matches!(
            command,
            Command::Enable { .. }
                | Command::Reset { .. }
                | Command::Accept(_)
                | Command::Return(_)
                | Command::InviteSuccessor { key: KeySource::NewList(_), .. }
        );
        let result = match command {
            _ if self.saving.is_crowded() => Err(ListRefusal::Busy),
            _ if starts && !self.home.persistent => Err(ListRefusal::Disabled),
            Command::Accept(list) | Command::Return(list)
                if self.list.as_ref().is_some_and(|ours| ours.id() == list) =>
            {
                Ok(CommandOutcome::Done)
            }
            Command::Accept(list) if self.is_retired(list) => Err(ListRefusal::Retired),
            Command::Accept(list) | Command::Return(list) => match self.accept(job, list, out) {
                Ok(()) => return,
                Err(refusal) => Err(refusal),
            },
            Command::Enable { key, nodes } => self.enable(key, nodes, out),
            Command::Reset { key } => self.reset(key, out),
            Command::Add { id, name } => self.add(id, name, out),
            Command::Remove { id, key, since_ms, keep_invitations, dry_run } => self
                .plan_removal(id, key, since_ms, !keep_invitations)
                .map(|(statements, removal)| {
                    if !dry_run {
                        self.merge(statements, None, out);
                    }
                    CommandOutcome::Removed(removal)
                }),
            Command::SetAdmin { id, admin, key } => self.set_admin(id, admin, key, out),
            Command::Rename { id, name } => self.rename(id, name, out),
            Command::FolderRole { folder, member, role } => {
                self.set_folder_role(folder, member, role, out)
            }
            Command::Replica { folder, member, keys } => {
                self.set_replica(folder, member, keys, out)
            }
            Command::Invite { token, terms } => {
                self.invite((token, terms), KeySource::Disk, false, out)
            }
            Command::InviteSuccessor { token, terms, key, keeps_old } => {
                self.invite((token, terms), key, keeps_old, out)
            }
            Command::Revoke(id) => self.revoke(&id),
            Command::ExportKey => self.export_key(),
            Command::DeleteKey(key) => self.delete_key(&key, out),
        };
        match result {
            Ok(outcome) if changes => self.saving.then(Waiter::Command { job, outcome }),
            result => out.push(Effect::Answer { job, result }),
        }
    }

    /// The list, once it has arrived.
    pub(super) fn list(&self) -> Result<&MemberList, ListRefusal> {
        let list = self.list.as_ref().ok_or(ListRefusal::NoList)?;
        list.charter().map(|_| list).ok_or(ListRefusal::NotArrived)
    }

    /// The list, if this node is one of its admins.
    pub(super) fn administered(&self) -> Result<&MemberList, ListRefusal> {
        let list = self.list()?;
        if self.is_admin(&self.me) {
            return Ok(list);
        }
        Err(ListRefusal::NotAdmin(list.admins().iter().map(|id| escape(&self.name(id))).collect()))
    }

    pub(super) fn check_room(&self) -> Result<(), ListRefusal> {
        if self.list()?.changes().count() < STATEMENTS_MAX {
            Ok(())
        } else {
            Err(ListRefusal::Full)
        }
    }

    pub(super) fn check_member(&self, id: &NodeId) -> Result<(), ListRefusal> {
        match self.is_member(id) {
            true => Ok(()),
            false if self.is_removed(id) => Err(ListRefusal::Removed),
            false => Err(ListRefusal::NotMember),
        }
    }

    /// Signs statements with this node's key, and adds them.
    pub(super) fn sign(
        &mut self,
        statements: &[Statement],
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        let list = self.administered()?.id();
        let signed =
            statements.iter().map(|statement| Signed::new(list, statement, &*self.home.crypto));
        self.merge(signed.collect(), None, out);
        Ok(CommandOutcome::Done)
    }

    fn enable(
        &mut self,
        key: OwnerKey,
        nodes: Vec<(NodeId, String)>,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        if self.list.is_some() {
            return Err(ListRefusal::Enabled);
        }
        if self
            .graph
            .alive()
            .any(|node| self.access.permits(&node.id) && list_of(&node.card).is_some())
        {
            return Err(ListRefusal::Offered);
        }
        if nodes.len() >= STATEMENTS_MAX {
            return Err(ListRefusal::Full);
        }
        let mut admitted = BTreeSet::new();
        let mut taken = BTreeSet::new();
        let mut statements = Vec::new();
        for (id, label) in std::iter::once((self.me, self.home.label.clone())).chain(nodes) {
            if self.access.banned.contains(&id) && id != self.me || !admitted.insert(id) {
                continue;
            }
            let name = unique_name(&if label.is_empty() { id.short() } else { label }, &taken);
            taken.insert(folded(&name));
            statements.push(Statement::Admit(Admit {
                id,
                name,
                serial: 0,
                invited_by: self.me,
                replaces: None,
            }));
        }
        Ok(self.found(key, &statements, out))
    }

    /// Carries the members over, with their former names, predecessors and folder roles. Any member may do this, because
    /// all admins and the owner key may be lost, and because the new list counts only where a person accepts it.
    pub(super) fn reset(
        &mut self,
        key: OwnerKey,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        let old = self.list()?;
        let roster = old.roster();
        if !roster.members.contains_key(&self.me) {
            return Err(ListRefusal::NotListed);
        }
        // A long list gets room by forgetting removed nodes. They stay out, because they are not admitted.
        let is_short = old.changes().count() < STATEMENTS_MAX / 2;
        let matters = |id: &NodeId| {
            is_short || roster.members.contains_key(id) || roster.successors.contains_key(id)
        };
        let removed = roster.removed.iter().filter(|id| matters(id));
        let removed = removed.map(|id| Statement::Remove { id: *id, revokes: false });
        let carried = old.changes().filter(|entry| {
            !matches!(entry.statement, Statement::Remove { .. })
                && entry.subject().is_some_and(|id| matters(&id))
                || entry.statement.as_replica_key().is_some()
                || matches!(entry.statement, Statement::GlobalDiscovery { .. })
        });
        let statements: Vec<Statement> = carried
            .filter(|entry| !is_about_the_past(&entry.statement) || old.is_by_owner(entry))
            .map(|entry| entry.statement.clone())
            .chain(removed)
            .chain(old.replicas_to_carry(&roster))
            .chain([former_list(old.id())])
            .collect();
        let old = old.id();
        self.owner_keys.retain(|key| key.list() != old);
        Ok(self.found(key, &statements, out))
    }

    /// Starts a list with this node as its admin.
    fn found(
        &mut self,
        key: OwnerKey,
        statements: &[Statement],
        out: &mut Vec<Effect>,
    ) -> CommandOutcome {
        let id = key.list();
        let admins = List::first_of([self.me]);
        let charter =
            Charter { generation: 1, admins, key_holder: Some(self.me), kept: List::default() };
        let crypto = &*self.home.crypto;
        let signed = statements.iter().map(|statement| match is_about_the_past(statement) {
            true => Signed::new(id, statement, &key),
            false => Signed::new(id, statement, crypto),
        });
        let signed = signed.chain([Signed::new(id, &Statement::Charter(charter), &key)]);
        let mut list = MemberList::new(id);
        list.merge(signed.map(|signed| (signed, self.now_ms())), crypto);
        self.owner_keys.push(key);
        // No other node can have accepted the list yet, including those that are offline.
        for member in list.roster().members.into_keys().filter(|member| *member != self.me) {
            let contact = self.contacts.entry(member).or_insert_with(Contact::unseen);
            if contact.enforcement == Enforcement::Enforcing {
                contact.enforcement = Enforcement::NotAccepted;
            }
        }
        self.adopt(list, out);
        CommandOutcome::Done
    }

    /// Fails if another member has or had the name, because forwards that use it would change their target.
    pub(super) fn check_name_is_free(
        &self,
        name: &str,
        own: Option<&NodeId>,
    ) -> Result<(), ListRefusal> {
        let wanted = folded(name);
        let successors = self.roster.as_ref().map(|roster| &roster.successors);
        let holders = self.list()?.admits().filter(|admit| folded(&admit.name) == wanted);
        let mut holders =
            holders.map(|admit| *successors.and_then(|s| s.get(&admit.id)).unwrap_or(&admit.id));
        match holders.find(|id| Some(id) != own && self.is_member(id)) {
            Some(holder) => Err(ListRefusal::NameTaken(escape(&self.name(&holder)))),
            None => Ok(()),
        }
    }

    fn add(
        &mut self,
        id: NodeId,
        name: Name,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        self.administered()?;
        match self.check_member(&id) {
            Ok(()) => return Err(ListRefusal::AlreadyMember),
            Err(ListRefusal::NotMember) => {}
            Err(refusal) => return Err(refusal),
        }
        self.check_room()?;
        self.check_name_is_free(&name, None)?;
        self.sign(
            &[Statement::Admit(Admit { id, name, serial: 0, invited_by: self.me, replaces: None })],
            out,
        )
    }

    fn rename(
        &mut self,
        id: NodeId,
        name: Name,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        let current = self.administered()?.current_admits().get(&id).map(|admit| (*admit).clone());
        self.check_member(&id)?;
        self.check_room()?;
        self.check_name_is_free(&name, Some(&id))?;
        let admit = match current {
            Some(admit) if admit.name == name => return Ok(CommandOutcome::Done),
            Some(admit) => Admit {
                name,
                serial: admit.serial.checked_add(1).ok_or(ListRefusal::Full)?,
                ..admit
            },
            None => Admit { id, name, serial: 0, invited_by: self.me, replaces: None },
        };
        self.sign(&[Statement::Admit(admit)], out)
    }

    fn set_folder_role(
        &mut self,
        folder: [u8; 16],
        id: NodeId,
        role: FolderRole,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        let serial =
            self.administered()?.folder_roles().get(&(folder, id)).map_or(0, |(serial, _)| *serial);
        self.check_member(&id)?;
        let current =
            self.roster.as_ref().and_then(|roster| roster.folders.get(&(folder, id)).copied());
        match role.cmp(&current.unwrap_or(FolderRole::Write)) {
            std::cmp::Ordering::Equal => return Ok(CommandOutcome::Done),
            std::cmp::Ordering::Greater => self.check_room()?,
            std::cmp::Ordering::Less => {}
        }
        let serial = serial.checked_add(1).ok_or(ListRefusal::Full)?;
        self.sign(&[Statement::Folder { folder, id, serial, role }], out)
    }

    fn invite(
        &mut self,
        (token, terms): (InvitationToken, Terms),
        key: KeySource,
        keeps_old: bool,
        out: &mut Vec<Effect>,
    ) -> Result<CommandOutcome, ListRefusal> {
        if let Some(old) = terms.replaces {
            return self.invite_successor((token, terms), old, key, keeps_old, out);
        }
        self.administered()?;
        self.check_terms(&terms)?;
        self.issue(token, terms, Succession::default())
    }

    pub(super) fn check_terms(&self, terms: &Terms) -> Result<(), ListRefusal> {
        self.check_room()?;
        if terms.uses != Some(1) && (terms.name.is_some() || terms.replaces.is_some()) {
            return Err(ListRefusal::NotReusable);
        }
        let name = terms.name.as_ref();
        name.map_or(Ok(()), |name| self.check_name_is_free(name, terms.replaces.as_ref()))
    }

    /// Records an invitation whose terms have been checked.
    pub(super) fn issue(
        &mut self,
        token: InvitationToken,
        terms: Terms,
        succession: Succession,
    ) -> Result<CommandOutcome, ListRefusal> {
        let created_ms = self.now_ms();
        if self.invitations.len() >= INVITATIONS_MAX {
            let ended =
                self.invitations.iter().position(|issued| issued.check(None, created_ms).is_err());
            self.invitations.remove(ended.ok_or(ListRefusal::TooManyInvitations(INVITATIONS_MAX))?);
        }
        let issued = Issued {
            token,
            terms,
            created_ms,
            used_by: Vec::new(),
            revoked: false,
            fresh: true,
            expired: false,
            succession,
        };
        self.invitations.push(issued.clone());
        self.plan_review();
        Ok(CommandOutcome::Invited(issued))
    }

    fn revoke(&mut self, id: &str) -> Result<CommandOutcome, ListRefusal> {
        self.list()?;
        let mut result = Err(ListRefusal::UnknownInvitation);
        for issued in
            self.invitations.iter_mut().filter(|issued| issued.token.id().eq_ignore_ascii_case(id))
        {
            issued.revoked = true;
            result = Ok(CommandOutcome::Done);
        }
        self.plan_review();
        result
    }
}
