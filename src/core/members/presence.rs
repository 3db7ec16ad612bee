//! What a node's card says about its version and its member list. Cards are signed and reach every node, so they also
//! show who has stored a change.

use kith_base::wire::bounded::Text;
use kith_mesh::record::{Card, LIST_TAG, VERSION_TAG};
use serde::{Deserialize, Serialize};

use super::list::MemberList;
use super::statement::ListId;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Enforcement {
    Enforcing,
    /// Its owner has not accepted the list.
    NotAccepted,
    /// Its version had no member lists. Only stored contacts say so.
    Unsupported,
}

/// What was last seen of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contact {
    /// When it was last online, in Unix milliseconds.
    pub seen_ms: u64,
    /// Its version. Hostile text until it is escaped.
    pub version: Text<32>,
    pub enforcement: Enforcement,
}

impl Contact {
    /// Stands for a member of a new list that has never been seen.
    pub(super) fn unseen() -> Contact {
        Contact { seen_ms: 0, version: Text::default(), enforcement: Enforcement::NotAccepted }
    }

    /// Whether the time and the version are known.
    pub fn was_seen(&self) -> bool {
        !self.version.is_empty()
    }

    pub(super) fn of(card: &Card, list: ListId, seen_ms: u64) -> Contact {
        let enforcement = match list_of(card) {
            Some((theirs, _)) if theirs == list => Enforcement::Enforcing,
            _ => Enforcement::NotAccepted,
        };
        Contact {
            seen_ms,
            version: Text::first_of(card.tag(VERSION_TAG).unwrap_or_default()),
            enforcement,
        }
    }
}

/// The list that a node enforces, and the digest of what it has stored.
pub fn list_of(card: &Card) -> Option<(ListId, u64)> {
    let (list, digest) = card.tag(LIST_TAG)?.split_once('.')?;
    Some((list.parse().ok()?, u64::from_str_radix(digest, 16).ok()?))
}

/// The tags for this node's card.
pub(super) fn tags(list: Option<&MemberList>) -> Text<1024> {
    let list = list.map(|list| format!(" {LIST_TAG}={}.{:x}", list.id(), list.summary().digest()));
    Text::first_of(&format!(
        "{VERSION_TAG}={}{}",
        env!("CARGO_PKG_VERSION"),
        list.unwrap_or_default()
    ))
}
