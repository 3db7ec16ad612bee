//! The side that is offered a folder.

use std::collections::BTreeMap;

use kith_mesh::NodeId;
use kith_pieces::names::{NAME_BYTES_MAX, check_name};

use super::{FolderSize, Offer, OfferReply, Received, ShareError, Sharing, Surroundings, of_node};
use crate::frame::FolderFrame;
use crate::{FolderId, Folders};

/// Maximum number of pending offers from one node.
pub const OFFERS_PER_SENDER: usize = 64;
/// Maximum number of offers from all nodes.
const OFFERS_MAX: usize = 1_024;
/// Bytes of a directory name that are left for a suffix such as `-2`.
const SUFFIX_BYTES: usize = 8;

/// An offer that waits for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OfferRow {
    pub from: NodeId,
    pub offer: Offer,
    /// Whether this node has the folder with the `Read` key, and the offer has the `Write` key.
    pub upgrade: bool,
    /// Whether accepting it would let an encrypted replica read a new folder.
    pub from_replica: bool,
    /// The size of the folder, if the sender has told it since this node has started.
    pub size: Option<FolderSize>,
}

/// The directory name for an offered folder. It is a single, visible name, so that a sender can neither leave the parent
/// directory nor choose a name such as `.ssh`.
pub fn directory_name(offered: &str) -> &str {
    let name = offered.trim_start_matches(['.', '-', ' ']);
    let fits = name.len() + SUFFIX_BYTES <= NAME_BYTES_MAX;
    if fits && check_name(name).is_ok() { name } else { FALLBACK_NAME }
}

/// The directory of an offered folder whose own name cannot be used.
pub const FALLBACK_NAME: &str = "folder";

impl Folders {
    /// The offers that wait for the user, one for each folder. Several members offer a folder to the successor of a
    /// device. An offer that lets no replica in then comes first, and after that one with the `Write` key.
    pub fn offers(&self) -> Vec<OfferRow> {
        let rank = |row: &OfferRow| (!row.from_replica, row.offer.key.writes());
        let mut rows: BTreeMap<FolderId, OfferRow> = BTreeMap::new();
        for ((from, id), Received { offer, reply }) in &self.sharing.book.received {
            let here = self.folders.get(id).map(|folder| folder.key);
            let is_news = here.is_none_or(|key| offer.key.writes() && !key.writes());
            if !is_news || *reply != OfferReply::Pending {
                continue;
            }
            let size = self.sharing.sizes.heard.get(&(*from, *id)).copied();
            let upgrade = here.is_some();
            let from_replica = !upgrade && self.is_replica(from);
            let row = OfferRow { from: *from, offer: offer.clone(), upgrade, from_replica, size };
            if rows.get(id).is_none_or(|best| rank(&row) > rank(best)) {
                rows.insert(*id, row);
            }
        }
        rows.into_values().collect()
    }
}

/// Whether this node has everything that an offer gives.
fn is_fulfilled(offer: &Offer, id: &FolderId, around: &Surroundings) -> bool {
    around.folders.get(id).is_some_and(|folder| folder.key.writes() || !offer.key.writes())
}

impl Sharing {
    pub fn offered(&mut self, from: NodeId, offer: Offer, around: &Surroundings) {
        let folder = offer.key.id();
        let number = offer.number;
        if !self.listens_to(&from, around) || !around.allows(&from, &folder) {
            return;
        }
        let received = &mut self.book.received;
        let known = received.get(&(from, folder));
        let full = received.len() >= OFFERS_MAX
            || of_node(received, from).filter(|(_, one)| one.reply == OfferReply::Pending).count()
                >= OFFERS_PER_SENDER;
        let reply = match known {
            Some(known) if known.offer.number == number => known.reply,
            None if full => OfferReply::Full,
            _ if is_fulfilled(&offer, &folder, around) => OfferReply::Accepted,
            _ => OfferReply::Pending,
        };
        if reply != OfferReply::Full {
            received.insert((from, folder), Received { offer, reply });
        }
        self.answer(from, folder, FolderFrame::OfferReply { folder, number, reply });
    }

    /// The sender has ended an offer. That also ends an earlier one, if the offer that replaced it was lost.
    pub fn ended(&mut self, from: NodeId, folder: FolderId, number: u64, around: &Surroundings) {
        if !self.listens_to(&from, around) {
            return;
        }
        let reply = match self.book.received.remove(&(from, folder)) {
            Some(Received { reply: OfferReply::Accepted, offer }) if offer.number == number => {
                OfferReply::Accepted
            }
            _ => OfferReply::Ended,
        };
        self.answer(from, folder, FolderFrame::OfferReply { folder, number, reply });
    }

    pub(super) fn decline(&mut self, folder: &FolderId) -> Result<(), ShareError> {
        let mut result = Err(ShareError::NoOffer);
        for ((from, of), received) in &mut self.book.received {
            if of == folder && received.reply == OfferReply::Pending {
                received.reply = OfferReply::Declined;
                self.awaited.remove(from);
                result = Ok(());
            }
        }
        result
    }

    /// Drops the offers of nodes without access, and notes the folders that this node has joined.
    pub(super) fn review_received(&mut self, around: &Surroundings) {
        self.book.received.retain(|(from, folder), received| {
            if received.reply == OfferReply::Pending
                && is_fulfilled(&received.offer, folder, around)
            {
                received.reply = OfferReply::Accepted;
            }
            around.allows(from, folder)
        });
    }

    /// The senders that have yet to confirm a decision.
    pub(super) fn awaited_senders(&self) -> impl Iterator<Item = NodeId> {
        let decided = self.book.received.iter().filter(|(_, one)| one.reply != OfferReply::Pending);
        decided.map(|((from, _), _)| *from)
    }

    /// The unconfirmed decisions about a node's offers.
    pub(super) fn decisions_for(&self, node: NodeId) -> impl Iterator<Item = FolderFrame> {
        let decided =
            of_node(&self.book.received, node).filter(|(_, one)| one.reply != OfferReply::Pending);
        decided.map(|(folder, one)| FolderFrame::OfferReply {
            folder,
            number: one.offer.number,
            reply: one.reply,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_offered_name_becomes_one_visible_directory_name() {
        assert_eq!(directory_name("Photos 2026"), "Photos 2026");
        assert_eq!(directory_name(".ssh"), "ssh");
        let long = "n".repeat(NAME_BYTES_MAX);
        for name in ["", ".", "..", "../x", "/etc", "a/b", "a\\b", "a\nb", "NUL", &long] {
            assert_eq!(directory_name(name), "folder", "{name:?}");
        }
    }
}
