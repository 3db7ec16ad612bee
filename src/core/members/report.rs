//! The list as people see it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use kith_base::text::program::{KITH, PROGRAM};
use kith_base::text::typed::folded;
use kith_base::text::{escape, first_few};
use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;
use kith_mesh::access::Access;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::invitation::Issued;
use super::list::MemberList;
use super::presence::{Contact, Enforcement, list_of};
use super::{ListId, Members};

/// Maximum number of other lists that are reported.
const OFFERED_MAX: usize = 4;

/// What a node is to the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "lowercase")]
#[schema(as = MemberRole)]
pub enum ListRole {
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
    pub id: NodeId,
    /// Its current or last name.
    pub name: String,
    pub role: ListRole,
    /// Whether it has the owner key on its disk.
    pub has_owner_key: bool,
    /// The admin that let it in.
    pub invited_by: Option<NodeId>,
    /// The node whose place it has taken.
    pub replaces: Option<NodeId>,
    /// Whether another node has taken its place.
    pub replaced: bool,
    pub online: bool,
    /// Whether it has stored exactly the statements that this node has.
    pub confirmed: bool,
    /// What was last seen of it; none if it was never seen.
    pub contact: Option<Contact>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListReport {
    /// The list in force.
    pub list: Option<ListId>,
    /// The members and the removed nodes, by name.
    pub rows: Vec<MemberRow>,
    /// The invitations made here, oldest first.
    pub invitations: Vec<Issued>,
    /// Other lists that online nodes use, each with one such node.
    pub offered: BTreeMap<ListId, NodeId>,
    pub problems: Vec<String>,
    /// The access check in force.
    pub access: Arc<Access>,
    /// The time of the report, in Unix milliseconds.
    pub now_ms: u64,
}

impl Members {
    pub fn report(&self, now: kith_mesh::Time) -> ListReport {
        let now_ms = self.calendar.unix_ms(now);
        let mut rows = self.list.as_ref().map(|list| self.rows(list, now_ms)).unwrap_or_default();
        rows.sort_by_cached_key(|row| (folded(&row.name), row.id));
        ListReport {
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
                    true if self.is_admin(id) => ListRole::Admin,
                    true => ListRole::Member,
                    false => ListRole::Removed,
                },
                has_owner_key: list
                    .charter()
                    .is_some_and(|charter| charter.key_holder == Some(*id)),
                invited_by: admit.map(|admit| admit.invited_by).filter(|inviter| inviter != id),
                replaces: admit.and_then(|admit| admit.replaces),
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
            .filter(|(list, _)| Some(*list) != ours && !self.is_retired(*list))
            .take(OFFERED_MAX)
            .collect()
    }

    pub fn problems(&self) -> Vec<String> {
        // The problems of the list say more about a reset that is under way.
        let is_explained = self.newer_list().is_some() || !self.left_behind().is_empty();
        let offered = self.offered().into_iter().next().filter(|_| !is_explained).map(|(list, node)| {
            let name = if self.is_member(&node) { self.name(&node) } else { self.graph.name(&node) };
            let name = escape(&name);
            match self.list {
                None => format!("{name} uses a member list, and removals do not apply here until it is accepted ({KITH} \
                     members)"),
                Some(_) => format!("{name} uses a different member list than this node ({KITH} members); if \
                     you have started that list, and {PROGRAM} members shows its id there, run: {KITH} members accept {list}"),
            }
        });
        offered.into_iter().chain(self.list_problems()).collect()
    }

    /// The owner key has gone with a removed device, and a member has started this other list.
    fn newer_list(&self) -> Option<(ListId, NodeId)> {
        let ours = self.list.as_ref()?;
        ours.charter()?.key_holder.filter(|id| self.is_removed(id))?;
        let members = self.graph.nodes.iter().filter(|node| self.is_member(&node.id));
        let mut lists = members.filter_map(|node| Some((list_of(&node.card)?.0, node.id)));
        lists.find(|(list, _)| *list != ours.id() && !self.is_retired(*list))
    }

    /// The names of the members that still used an earlier list when they were last seen.
    fn left_behind(&self) -> Vec<String> {
        let is_behind = |id: &NodeId| match self.graph.node(id).filter(|node| node.card.id() == *id)
        {
            Some(node) => list_of(&node.card).is_some_and(|(list, _)| self.is_retired(list)),
            None => !self.retired.is_empty(),
        };
        let others = self.contacts.iter();
        let others = others.filter(|(_, contact)| contact.enforcement == Enforcement::NotAccepted);
        let names = others.filter(|(id, _)| is_behind(id)).map(|(id, _)| escape(&self.name(id)));
        Vec::from_iter(BTreeSet::from_iter(names))
    }

    /// What remains to be done after the owner key was lost, here or on other devices.
    fn reset_problem(&self, holder: Option<NodeId>) -> Option<String> {
        if let Some((list, node)) = self.newer_list() {
            let name = escape(&self.name(&node));
            return Some(format!(
                "{name} uses a new member list, because the owner key was on a removed device; if {PROGRAM} members \
                 shows the same id there, run: {KITH} members accept {list}"
            ));
        }
        if let Some(holder) = holder.filter(|id| self.is_removed(id)) {
            let name = self.name(&holder);
            let is_taken = self.roster.as_ref()?.names.contains_key(&folded(&name));
            let former = if is_taken { "the former " } else { "" };
            return Some(format!(
                "{former}{} was removed, but has the owner key on its disk and can undo that; run {KITH} members reset",
                escape(&name)
            ));
        }
        let behind = Some(self.left_behind()).filter(|names| !names.is_empty())?;
        Some(format!(
            "the new member list is not accepted yet on {}; run there: {PROGRAM} members accept {}",
            first_few(&behind),
            self.list.as_ref()?.id()
        ))
    }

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
        problems.extend(self.reset_problem(charter.key_holder));
        problems.extend(self.retirement_problems());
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
