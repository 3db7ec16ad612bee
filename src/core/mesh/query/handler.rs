//! Who may run a handler.

use crate::mesh::NodeId;
use crate::mesh::access::Access;
use crate::mesh::tags::Keyword;

/// Stands for every node that passes the access check.
pub const EVERYONE: &str = "*";

/// A query that this node answers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QueryHandler {
    /// The name of the query.
    pub name: Keyword,
    /// The callers: [`EVERYONE`], full ids, or names on the member list.
    pub allow: Vec<String>,
}

impl QueryHandler {
    /// The names in `allow` that match nobody.
    pub fn unknown_names(&self, access: &Access) -> Vec<String> {
        let names = self
            .allow
            .iter()
            .filter(|entry| *entry != EVERYONE && entry.parse::<NodeId>().is_err());
        names.filter(|name| access.member_named(name).is_none()).cloned().collect()
    }

    /// Whether the handler names this caller. Nothing on a card counts, because each node writes its own.
    pub(super) fn allows(&self, caller: NodeId, access: &Access) -> bool {
        self.allow.iter().any(|entry| match entry.parse() {
            Ok(id) => access.successor(id) == caller,
            Err(_) => entry == EVERYONE || access.member_named(entry) == Some(caller),
        })
    }
}
