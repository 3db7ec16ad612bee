//! What a set of statements means: who is a member, under which name.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use kith_base::text::escape;
use kith_base::text::typed::{bare, folded};
use kith_base::wire::bounded::Text;
use kith_mesh::NodeId;
use kith_mesh::access::{FolderRole, Roster};

use super::list::MemberList;
use super::statement::{Admit, Name, Statement};

/// A name may use this many bytes before a number is appended to make it unique.
const STEM_BYTES_MAX: usize = 58;

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BadDeviceName {
    /// It is empty or too long.
    #[error("a name has 1 to 64 bytes")]
    Length,
    /// It could not be typed, or not be used in an offer or a forward.
    #[error(
        "a name cannot contain commas, colons or control characters, or begin or end with a space or a quote"
    )]
    Character,
    /// It would be mistaken for a node id.
    #[error("a name cannot look like a device id")]
    Id,
}

pub fn check_name(text: &str) -> Result<Name, BadDeviceName> {
    let name = Name::new(text).ok().filter(|name| !name.is_empty()).ok_or(BadDeviceName::Length)?;
    if text.contains([',', ':'])
        || bare(text) != text
        || text.chars().any(|c| escape(&c.to_string()) != c.to_string())
    {
        return Err(BadDeviceName::Character);
    }
    if text.len() >= 8 && text.bytes().all(|byte| byte.is_ascii_hexdigit()) {
        return Err(BadDeviceName::Id);
    }
    Ok(name)
}

/// The name itself if it is free, or else with the lowest number that makes it so. `taken` holds folded names.
pub(super) fn unique_name(wanted: &str, taken: &BTreeSet<String>) -> Name {
    let stem = Text::<STEM_BYTES_MAX>::first_of(wanted);
    let numbered = (2..).map(|number| format!("{}-{number}", &*stem));
    let mut names = std::iter::once(wanted.to_owned()).chain(numbered);
    Name::first_of(
        &names.find(|name| !taken.contains(&folded(name))).expect("numbers outlast names"),
    )
}

impl MemberList {
    /// All statements that admit or rename a node.
    pub fn admits(&self) -> impl Iterator<Item = &Admit> {
        self.entries().filter_map(|(_, entry)| match &entry.statement {
            Statement::Admit(admit) => Some(admit),
            _ => None,
        })
    }

    /// The statement that gives each admitted node its current name.
    pub fn current_admits(&self) -> BTreeMap<NodeId, &Admit> {
        let mut current: BTreeMap<NodeId, &Admit> = BTreeMap::new();
        for admit in self.admits() {
            let winner = current.entry(admit.id).or_insert(admit);
            if admit.serial > winner.serial {
                *winner = admit;
            }
        }
        current
    }

    /// Every name that any node has had, folded. A newcomer gets none of them.
    pub(super) fn used_names(&self) -> BTreeSet<String> {
        self.admits().map(|admit| folded(&admit.name)).collect()
    }

    /// The role and serial that count, for each folder and node.
    pub(super) fn folder_roles(&self) -> BTreeMap<([u8; 16], NodeId), (u32, Reverse<FolderRole>)> {
        let mut roles = BTreeMap::new();
        for (_, entry) in self.entries() {
            if let Statement::Folder { folder, id, serial, role } = entry.statement {
                let winner = roles.entry((folder, id)).or_insert((serial, Reverse(role)));
                *winner = (serial, Reverse(role)).max(*winner);
            }
        }
        roles
    }

    pub fn roster(&self) -> Roster {
        let removed = self.entries().filter_map(|(_, entry)| match entry.statement {
            Statement::Remove { id, .. } if !self.admins().contains(&id) => Some(id),
            _ => None,
        });
        let removed: BTreeSet<NodeId> = removed.collect();
        let admins = self.admins().iter().map(|id| (*id, id.short()));
        let admitted =
            self.current_admits().into_iter().map(|(id, admit)| (id, admit.name.to_string()));
        let (former_names, members) =
            admins.chain(admitted).partition(|(id, _)| removed.contains(id));
        let roles = self.folder_roles().into_iter().map(|(key, (_, Reverse(role)))| (key, role));
        let mut roster = Roster {
            folders: roles.filter(|(_, role)| *role != FolderRole::Write).collect(),
            members,
            removed,
            former_names,
            global_discovery: self.has_global_discovery(),
            ..Roster::default()
        };
        roster.dated_removals = self.dated_removals(&roster.removed);
        roster.successors = self.successors(&roster);
        self.add_retiring(&mut roster);
        roster.names = self.names(&roster);
        self.inherit_restrictions(&mut roster);
        self.add_replicas(&mut roster);
        roster
    }

    /// Follows each chain of replacements to a member. A node that two others claim to replace has no successor.
    fn successors(&self, roster: &Roster) -> BTreeMap<NodeId, NodeId> {
        let claims = self.admits().filter_map(|admit| Some((admit.replaces?, admit.id)));
        let next = unambiguous(claims.filter(|(old, _)| roster.removed.contains(old)));
        let last = |old: &NodeId| {
            let chain = std::iter::successors(Some(*old), |id| next.get(id).copied());
            chain.take(next.len() + 1).find(|id| roster.members.contains_key(id))
        };
        next.keys().filter_map(|old| Some((*old, last(old)?))).collect()
    }

    /// A current name counts before a former one.
    fn names(&self, roster: &Roster) -> BTreeMap<String, NodeId> {
        let former = self.admits().filter_map(|admit| {
            let id = *roster.successors.get(&admit.id).unwrap_or(&admit.id);
            roster.members.contains_key(&id).then(|| (folded(&admit.name), id))
        });
        let mut names = unambiguous(former);
        names.extend(unambiguous(roster.members.iter().map(|(id, name)| (folded(name), *id))));
        names
    }

    /// A successor keeps the restrictions of the node that it replaces, unless a statement gives it its own role.
    fn inherit_restrictions(&self, roster: &mut Roster) {
        let stated = self.folder_roles();
        for ((folder, old), role) in roster.folders.clone() {
            let Some(new) = roster.heir(&old) else { continue };
            if !stated.contains_key(&(folder, new)) {
                let inherited = roster.folders.entry((folder, new)).or_insert(role);
                *inherited = role.min(*inherited);
            }
        }
    }
}

/// The keys that lead to exactly one node.
fn unambiguous<K: Ord>(pairs: impl Iterator<Item = (K, NodeId)>) -> BTreeMap<K, NodeId> {
    let mut claims: BTreeMap<K, Option<NodeId>> = BTreeMap::new();
    for (key, id) in pairs {
        claims.entry(key).or_insert(Some(id)).take_if(|first| *first != id);
    }
    claims.into_iter().filter_map(|(key, id)| Some((key, id?))).collect()
}
