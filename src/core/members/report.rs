//! The list as people see it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::invitation::Issued;
use super::list::MemberList;
use super::presence::{Contact, Enforcement, list_of};
use super::{ListId, Members};
use crate::mesh::NodeId;
use crate::mesh::access::Access;
use crate::text::escape;
use crate::text::program::KITH;
use crate::text::typed::folded;
use crate::wire::bounded::Text;

/// Maximum number of other lists that are reported.
const OFFERED_MAX: usize = 4;

/// What a node is to the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// It may invite, rename and remove members.
    Admin,
    /// It belongs to the network.
    Member,
    /// It has been removed.
    Removed,
}

/// A node on the list. Its texts are hostile until they are escaped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MemberRow {
    /// Its id.
    pub id: NodeId,
    /// Its current or last name.
    pub name: String,
    /// Its role.
    pub role: Role,
    /// Whether it has the owner key on its disk.
    pub has_owner_key: bool,
    /// The admin that let it in.
    pub invited_by: Option<NodeId>,
    /// Whether another node has taken its place.
    pub replaced: bool,
    /// Whether it is online.
    pub online: bool,
    /// Whether it has stored exactly the statements that this node has.
    pub confirmed: bool,
    /// What was last seen of it; none if it was never seen.
    pub contact: Option<Contact>,
}

/// The state of the list.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Report {
    /// The list in force.
    pub list: Option<ListId>,
    /// The members and the removed nodes, by name.
    pub rows: Vec<MemberRow>,
    /// The invitations made here, oldest first.
    pub invitations: Vec<Issued>,
    /// Other lists that online nodes use, each with one such node.
    pub offered: BTreeMap<ListId, NodeId>,
    /// What a person should look at.
    pub problems: Vec<String>,
    /// The access check in force.
    pub access: Arc<Access>,
    /// The time of the report, in Unix milliseconds.
    pub now_ms: u64,
}

impl Members {
    /// The state of the list.
    pub fn report(&self, now: crate::mesh::Time) -> Report {
        let now_ms = self.calendar.unix_ms(now);
        let mut rows = self.list.as_ref().map(|list| self.rows(list, now_ms)).unwrap_or_default();
        rows.sort_by_cached_key(|row| (folded(&row.name), row.id));
        Report {
            list: self.list.as_ref().map(MemberList::id),
            rows,
            invitations: self.invitations.clone(),
            offered: self.offered(),
            problems: self.list_problems(),
            // The registry's copy of the roster may be a moment behind.
            access: Arc::new(Access {
                roster: self.roster.clone(),
                hold: self.hold(),
                ..(*self.access).clone()
            }),
            now_ms,
        }
    }

    fn rows(&self, list: &MemberList, now_ms: u64) -> Vec<MemberRow> {
        let Some(roster) = &self.roster else { return Vec::new() };
        let admits = list.current_admits();
        let ours = Some((list.id(), list.summary().digest()));
        let online: BTreeMap<NodeId, _> =
            self.graph.alive().map(|node| (node.id, list_of(&node.card))).collect();
        let replaced: BTreeSet<NodeId> = list.admits().filter_map(|admit| admit.replaces).collect();
        let row = |id: &NodeId| {
            let admit = admits.get(id);
            let is_me = *id == self.me;
            let is_online = is_me || self.is_member(id) && online.contains_key(id);
            let version = Text::first_of(env!("CARGO_PKG_VERSION"));
            let own = Contact { seen_ms: now_ms, version, enforcement: Enforcement::Enforcing };
            let contact = if is_me { Some(own) } else { self.contacts.get(id).cloned() };
            MemberRow {
                id: *id,
                name: admit.map_or_else(|| id.short(), |admit| admit.name.to_string()),
                role: match self.is_member(id) {
                    true if self.is_admin(id) => Role::Admin,
                    true => Role::Member,
                    false => Role::Removed,
                },
                has_owner_key: list
                    .charter()
                    .is_some_and(|charter| charter.key_holder == Some(*id)),
                invited_by: admit.map(|admit| admit.invited_by).filter(|inviter| inviter != id),
                replaced: replaced.contains(id),
                online: is_online,
                confirmed: is_me || online.get(id) == Some(&ours),
                contact: contact.map(|old| Contact {
                    seen_ms: if is_online { now_ms } else { old.seen_ms },
                    ..old
                }),
            }
        };
        roster.members.keys().chain(&roster.removed).map(row).collect()
    }

    fn offered(&self) -> BTreeMap<ListId, NodeId> {
        let ours = self.list.as_ref().map(MemberList::id);
        let others =
            self.graph.alive().filter(|node| node.id != self.me && self.access.permits(&node.id));
        let lists = others.filter_map(|node| Some((list_of(&node.card)?.0, node.id)));
        lists
            .filter(|(list, _)| Some(*list) != ours && !self.retired.contains(list))
            .take(OFFERED_MAX)
            .collect()
    }

    /// What a person should look at.
    pub fn problems(&self) -> Vec<String> {
        let offered = self.offered().into_values().next().map(|node| {
            let name = escape(&self.graph.name(&node));
            match self.list {
                None => format!("{name} uses a member list, and removals do not apply here until it is accepted ({KITH} \
                     members)"),
                Some(_) => format!("{name} uses a different member list than this node ({KITH} members)"),
            }
        });
        offered.into_iter().chain(self.list_problems()).collect()
    }

    /// The problems of the list in force.
    fn list_problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if let Some(error) = self.saving.error() {
            problems.push(format!("the member list cannot be saved: {error}"));
        }
        let Some((charter, roster)) =
            self.list.as_ref().and_then(MemberList::charter).zip(self.roster.as_ref())
        else {
            return problems;
        };
        if self.is_removed(&self.me) {
            return vec![format!(
                "this device was removed from the network; to join again, run {KITH} down, move its state directory and \
                 synced folders aside, and run {KITH} up with the result of {KITH} invite --replace NAME on an admin"
            )];
        }
        if let Some(holder) = charter.key_holder.filter(|id| self.is_removed(id)) {
            let name = escape(&self.name(&holder));
            problems.push(format!(
                "{name} was removed, but has the owner key on its disk and can undo that; run {KITH} members reset"
            ));
        }
        if self.own_key().is_some() && charter.key_holder != Some(self.me) {
            problems.push(format!(
                "the owner key was deleted here, but a restored backup has brought it back; run {KITH} members \
                 recovery-code --delete-key"
            ));
        }
        if self.tie == Some(charter.generation) {
            problems.push(format!("the owner key has changed the admins twice at the same time, and only one change counts; \
                 check {KITH} members"));
        }
        if let Some((_, name)) =
            roster.members.iter().find(|(id, name)| roster.names.get(&folded(name)) != Some(id))
        {
            problems.push(format!(
                "several members are called {}; rename one ({KITH} rename ID NAME)",
                escape(name)
            ));
        }
        problems
    }
}
