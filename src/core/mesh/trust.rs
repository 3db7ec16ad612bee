//! Which nodes may link: the rules in the settings, bans, and pins made when a node was first seen.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use super::NodeId;
use super::access::Access;
use super::address_book::AddressBook;
use super::record::{Card, TEMPORARY};

/// Maximum number of labels, and of addresses, that are pinned automatically. Beyond this number, new nodes are let in
/// without a pin.
pub const PINS_MAX: usize = 4096;

/// Which nodes may link, from the settings.
#[derive(Clone, Debug, Default)]
pub struct TrustRules {
    /// Only nodes pinned by hand may link.
    pub pinned_only: bool,
    /// The only nodes that may link; empty if there is no such list.
    pub allow: BTreeSet<NodeId>,
    /// Nodes that may not link.
    pub deny: BTreeSet<NodeId>,
    /// Whether the network has a secret. Only nodes that know the secret can link, so a person has let every member in.
    pub secret: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DenialReason {
    /// The node is banned or on the deny list.
    #[error("it is banned here")]
    Banned,
    /// The node is not on the allow list, or not pinned while `network.trust` is `pinned-only`.
    #[error("this node accepts only pinned or allowed devices")]
    NotNamed,
    /// The node was removed from the member list.
    #[error("it was removed from the network")]
    Removed,
    #[error("it is not on the member list")]
    NotMember,
    /// The node's label is pinned to another id.
    #[error("its name belongs to {0:?}, which was seen first")]
    LabelTaken(NodeId),
}

/// Whether a node with this label may link. With a member list, names come from the list and labels do not matter.
pub fn admit(
    access: &Access,
    book: &AddressBook,
    id: &NodeId,
    label: &str,
) -> Result<(), DenialReason> {
    access.check(id)?;
    match book.label_pins.get(label) {
        Some(first) if first != id && access.roster.is_none() => {
            Err(DenialReason::LabelTaken(*first))
        }
        _ => Ok(()),
    }
}

/// Pins the label (if there is one) and the dialled address to a node, unless they are pinned already. Returns whether
/// the book changed.
pub fn pin(book: &mut AddressBook, id: NodeId, label: &str, dialled: Option<SocketAddr>) -> bool {
    let mut changed = false;
    if !label.is_empty() && book.label_pins.len() < PINS_MAX && !book.label_pins.contains_key(label)
    {
        book.label_pins.insert(label.to_owned(), id);
        changed = true;
    }
    if let Some(addr) = dialled
        && book.addr_pins.len() < PINS_MAX
        && !book.addr_pins.contains_key(&addr)
    {
        book.addr_pins.insert(addr, id);
        changed = true;
    }
    changed
}

/// The same for the label on a card, noting whether the node is temporary.
pub fn pin_card(
    book: &mut AddressBook,
    id: NodeId,
    card: &Card,
    dialled: Option<SocketAddr>,
) -> bool {
    let changed = pin(book, id, &card.label, dialled);
    if card.has_word(TEMPORARY) && book.label_pins.get(&*card.label) == Some(&id) {
        book.temporary.insert(id);
    }
    changed
}

/// Moves the pinned labels and addresses of a node to its successor. Returns whether there was a label. Without a
/// label, nothing is moved.
pub fn succeed(book: &mut AddressBook, old: &NodeId, new: &NodeId) -> bool {
    let mut moved = false;
    for pinned in book.label_pins.values_mut().filter(|pinned| *pinned == old) {
        (*pinned, moved) = (*new, old != new);
    }
    for pinned in book.addr_pins.values_mut().filter(|pinned| moved && *pinned == old) {
        *pinned = *new;
    }
    moved
}

/// Removes all pins of a node.
pub fn unpin(book: &mut AddressBook, id: &NodeId) {
    book.label_pins.retain(|_, pinned| pinned != id);
    book.addr_pins.retain(|_, pinned| pinned != id);
    book.hosts.retain(|_, pinned| pinned != id);
    book.trusted.remove(id);
    book.temporary.remove(id);
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOB: NodeId = NodeId([1; 32]);
    const EVE: NodeId = NodeId([2; 32]);

    fn admit(
        rules: &TrustRules,
        book: &AddressBook,
        id: &NodeId,
        label: &str,
    ) -> Result<(), DenialReason> {
        super::admit(&Access::new(rules, book, None, Default::default()), book, id, label)
    }

    #[test]
    fn a_label_belongs_to_whom_it_was_seen_with_first_until_unpinned() {
        let (rules, mut book) = (TrustRules::default(), AddressBook::default());
        assert!(pin(&mut book, BOB, "bob", None));
        assert!(!pin(&mut book, EVE, "bob", None));
        assert_eq!(admit(&rules, &book, &BOB, "bob"), Ok(()));
        assert_eq!(admit(&rules, &book, &EVE, "bob"), Err(DenialReason::LabelTaken(BOB)));
        unpin(&mut book, &BOB);
        assert_eq!(admit(&rules, &book, &EVE, "bob"), Ok(()));
    }

    #[test]
    fn a_successor_has_the_labels_of_the_one_before_it() {
        let mut book = AddressBook::default();
        pin(&mut book, BOB, "bob", None);
        assert!(succeed(&mut book, &BOB, &EVE));
        assert_eq!(book.label_pins["bob"], EVE);
        assert!(!succeed(&mut book, &BOB, &EVE), "nothing is left to move");
    }

    #[test]
    fn nodes_without_a_label_are_never_confused() {
        let mut book = AddressBook::default();
        pin(&mut book, BOB, "", None);
        assert_eq!(admit(&TrustRules::default(), &book, &EVE, ""), Ok(()));
    }

    #[test]
    fn bans_and_lists_are_kept() {
        let mut book = AddressBook::default();
        book.banned.insert(EVE, 0);
        assert_eq!(admit(&TrustRules::default(), &book, &EVE, ""), Err(DenialReason::Banned));
        let mut rules = TrustRules { pinned_only: true, ..TrustRules::default() };
        assert_eq!(admit(&rules, &book, &BOB, ""), Err(DenialReason::NotNamed));
        rules.allow.insert(BOB);
        assert_eq!(admit(&rules, &book, &BOB, ""), Ok(()));
        rules.deny.insert(BOB);
        assert_eq!(admit(&rules, &book, &BOB, ""), Err(DenialReason::Banned));
    }
}
