//! The side that offers a folder.

use kith_base::wire::bounded::{List, Text};
use kith_mesh::NodeId;
use kith_mesh::access::FolderRole;
use kith_mesh::seeded_rng::SeededRng;

use super::{
    FolderGrant, Offer, OfferReply, Share, ShareError, ShareState, Sharing, Surroundings, of_node,
};
use crate::folder::{Folder, restriction};
use crate::frame::FolderFrame;
use crate::{FolderId, Folders};

/// Maximum number of offers that a node remembers having made.
const SENT_MAX: usize = 4_096;

/// A node to which this node has offered a folder, or that is excluded from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareRow {
    pub node: NodeId,
    /// The offer; none if the node is excluded.
    pub share: Option<Share>,
}

impl Folders {
    /// The offers of a folder that were not withdrawn, and the members of the network that are excluded from it.
    pub fn shares(&self, folder: &FolderId) -> Vec<ShareRow> {
        let stands = |node: &NodeId, share: &Share| {
            !matches!(share.state, ShareState::Withdrawing | ShareState::Withdrawn)
                && self.role(folder, node) != FolderRole::Excluded
        };
        let offers = (self.sharing.book.sent.iter())
            .filter(|((node, of), share)| of == folder && stands(node, share))
            .map(|((node, _), share)| ShareRow { node: *node, share: Some(*share) });
        let excluded = (self.access.roster.iter().flat_map(|roster| roster.members.keys()))
            .filter(|node| **node != self.home.me)
            .filter(|node| restriction(&self.access, folder, node) == FolderRole::Excluded)
            .map(|node| ShareRow { node: *node, share: None });
        offers.chain(excluded).collect()
    }
}

fn new_share(read_only: bool, rng: &mut SeededRng) -> Share {
    Share { number: rng.below(u64::MAX), read_only, state: ShareState::Queued }
}

/// Whether this node can pass on the `Write` key.
pub(super) fn grants_writing(folder: &Folder) -> bool {
    folder.key.writes() && folder.rights.own_role == FolderRole::Write
}

impl Sharing {
    /// Makes or withdraws offers. [`Folders::plan_sharing`] has checked the request.
    pub(super) fn set(
        &mut self,
        folder: FolderId,
        nodes: &[NodeId],
        grant: FolderGrant,
        around: &Surroundings,
        rng: &mut SeededRng,
    ) -> Result<(), ShareError> {
        if !around.folders.contains_key(&folder) {
            return Err(ShareError::NotReady);
        }
        let offers_key = matches!(grant, FolderGrant::Read | FolderGrant::Write);
        if offers_key && !self.make_room(nodes.len()) {
            return Err(ShareError::TooMany);
        }
        for node in nodes {
            if offers_key {
                self.book.sent.insert((*node, folder), new_share(grant == FolderGrant::Read, rng));
            } else {
                self.book.sent.entry((*node, folder)).and_modify(withdraw);
            }
            self.awaited.remove(node);
            self.refresh.insert(*node);
        }
        Ok(())
    }

    /// The saved offers that are open or accepted.
    pub fn offered_keys(&self) -> impl Iterator<Item = (NodeId, FolderId)> {
        let stands = |state: ShareState| state.is_open() || state == ShareState::Accepted;
        self.saved.sent.iter().filter(move |(_, share)| stands(share.state)).map(|(key, _)| *key)
    }

    /// Forgets finished offers if there is no room for more. Returns whether there is room.
    fn make_room(&mut self, more: usize) -> bool {
        let sent = &mut self.book.sent;
        if sent.len() + more > SENT_MAX {
            sent.retain(|_, share| share.state.is_open() || share.state == ShareState::Withdrawing);
        }
        sent.len() + more <= SENT_MAX
    }

    /// This node has left a folder, so its offers end.
    pub fn folder_left(&mut self, folder: &FolderId) {
        self.book.sent.retain(|(_, of), share| {
            if of == folder {
                withdraw(share);
            }
            of != folder || share.state == ShareState::Withdrawing
        });
        self.stale = true;
    }

    pub fn replied(
        &mut self,
        node: NodeId,
        folder: FolderId,
        number: u64,
        reply: OfferReply,
        around: &Surroundings,
    ) {
        if !self.listens_to(&node, around) {
            return;
        }
        if matches!(reply, OfferReply::Accepted | OfferReply::Declined) {
            self.answer(node, folder, FolderFrame::EndOffer { folder, number });
        }
        let share = self.book.sent.get_mut(&(node, folder));
        let Some(share) = share.filter(|share| share.number == number) else { return };
        share.state = match reply {
            // A withdrawal may have come too late.
            OfferReply::Accepted => ShareState::Accepted,
            OfferReply::Ended if share.state == ShareState::Withdrawing => ShareState::Withdrawn,
            OfferReply::Pending if share.state.is_open() => ShareState::Offered,
            OfferReply::Full if share.state.is_open() => ShareState::Full,
            OfferReply::Declined if share.state.is_open() => ShareState::Declined,
            _ => return,
        };
        self.stale = true;
        // That has made room for an offer that the node has refused.
        let mut refused = self
            .book
            .sent
            .iter_mut()
            .filter(|((to, _), share)| *to == node && share.state == ShareState::Full);
        if !matches!(reply, OfferReply::Pending | OfferReply::Full)
            && let Some((_, share)) = refused.next()
        {
            share.state = ShareState::Queued;
            self.awaited.remove(&node);
        }
    }

    /// Offers the folders of replaced nodes to their successors, and forgets the offers that are not needed any more.
    pub(super) fn review_sent(&mut self, around: &Surroundings, rng: &mut SeededRng) {
        let roster = around.access.roster.iter();
        for (old, new) in roster.flat_map(|roster| roster.successors.iter().chain(&roster.retiring))
        {
            for (id, folder) in around.folders {
                let key = (*new, *id);
                let is_new = *new != around.me
                    && !folder.view().knows(new)
                    && !self.book.sent.contains_key(&key);
                if is_new
                    && let Some(read_only) = self.inheritance((old, new), id, folder, around)
                    && self.make_room(1)
                {
                    self.book.sent.insert(key, new_share(read_only, rng));
                }
            }
        }
        self.book.sent.retain(|(node, id), share| {
            let joined = around.folders.get(id).is_some_and(|folder| folder.view().has_met(node));
            let listed_as_member = joined && share.state == ShareState::Accepted;
            // An offer to a replaced node stays until its folder is open, so that the successor gets it.
            let gone = around.access.is_removed(node)
                && (around.folders.contains_key(id) || !share.state.is_open());
            !listed_as_member && !gone
        });
    }

    /// Whether the successor of a node gets only the `Read` key of a folder; none if it gets nothing.
    fn inheritance(
        &self,
        (old, new): (&NodeId, &NodeId),
        id: &FolderId,
        folder: &Folder,
        around: &Surroundings,
    ) -> Option<bool> {
        if around.access.is_replica(new) && !around.access.is_replica(old) {
            return None;
        }
        if *old == around.me {
            // No admin can take a folder from this node without its consent.
            let agrees = around.access.roster.as_ref()?.handovers.contains(&(*old, *new));
            return (agrees && folder.rights.own_role != FolderRole::Excluded)
                .then(|| !grants_writing(folder));
        }
        let share = self.book.sent.get(&(*old, *id));
        let share =
            share.filter(|share| share.state.is_open() || share.state == ShareState::Accepted);
        let role = restriction(around.access, id, old);
        if role == FolderRole::Excluded || share.is_none() && !folder.view().has_joined(old) {
            return None;
        }
        let writes = share.map_or(folder.view().has_write_key(old), |share| !share.read_only);
        Some(!writes || role < FolderRole::Write || !grants_writing(folder))
    }

    /// The nodes that have yet to confirm an offer or its withdrawal.
    pub(super) fn awaited_recipients(&self, around: &Surroundings) -> impl Iterator<Item = NodeId> {
        let awaited = self.book.sent.iter().filter(|((node, folder), share)| {
            let unconfirmed = share.state == ShareState::Withdrawing
                || share.state == ShareState::Queued && around.folders.contains_key(folder);
            unconfirmed && around.allows(node, folder)
        });
        awaited.map(|((node, _), _)| *node)
    }

    /// The open offers and unconfirmed withdrawals for a node.
    pub(super) fn offers_for(
        &self,
        node: NodeId,
        around: &Surroundings,
    ) -> impl Iterator<Item = FolderFrame> {
        of_node(&self.book.sent, node).filter_map(move |(id, share)| {
            if share.state == ShareState::Withdrawing {
                return Some(FolderFrame::EndOffer { folder: id, number: share.number });
            }
            let stands = share.state.is_open() && around.allows(&node, &id);
            let folder = around.folders.get(&id).filter(|_| stands)?;
            let writes = grants_writing(folder);
            let writers =
                writes.then_some(around.me).into_iter().chain(folder.view().trusted_writers());
            Some(FolderFrame::Offer(Box::new(Offer {
                number: share.number,
                key: if writes && !share.read_only { folder.key } else { folder.key.reader() },
                name: Text::first_of(&folder.name),
                writers: List::first_of(writers.filter(|writer| *writer != node)),
            })))
        })
    }
}

fn withdraw(share: &mut Share) {
    share.state = match share.state {
        ShareState::Accepted | ShareState::Declined | ShareState::Withdrawn => {
            ShareState::Withdrawn
        }
        _ => ShareState::Withdrawing,
    };
}
