//! Fetches one part of a file from any member that has it, or else from a replica.

use kith_mesh::{NodeId, Time};
use kith_pieces::frame::Reject;
use sha2::{Digest, Sha256};

use super::listing::Coverage;
use super::poll::{SILENT_AFTER, is_reachable};
use super::{BrowseError, BrowseOutcome, Silence, Silent, Step};
use crate::entry::Content;
use crate::event::ContentPart;
use crate::holder::Holder;
use crate::index::FolderPath;
use crate::key::FolderId;
use crate::layout::{HASH_BYTES, Part};
use crate::requests::{Manner, Requests};

/// How often a member may answer that it is busy. It is asked again after a second.
const BUSY_MAX: u32 = 30;

/// A part of one version of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartWanted {
    pub path: FolderPath,
    /// The version.
    pub content: Content,
    /// The list or a piece.
    pub part: Part,
    /// Whether it goes ahead of other transfers.
    pub urgent: bool,
    /// The members that have failed with other parts. They are not asked.
    pub silent: Silent,
}

/// Whether bytes are a part of a content. `list`: its checked [`Part::List`], if it has one.
pub fn is_part_of(content: &Content, list: &[u8], part: Part, bytes: &[u8]) -> bool {
    let expected = match part {
        Part::Piece(piece) if content.pieces() > 1 => list.chunks(HASH_BYTES).nth(piece as usize),
        _ => Some(&content.hash[..]),
    };
    bytes.len() == content.part_bytes(part) as usize && expected == Some(&Sha256::digest(bytes)[..])
}

/// A part that is being fetched.
#[derive(Debug)]
pub(super) struct Reading {
    folder: FolderId,
    wanted: PartWanted,
    /// The holder that is asked, and the request.
    request: Option<(Holder, u64)>,
    has_arrived: bool,
    busy: u32,
    /// Since when there is no linked member to ask.
    idle_since: Time,
}

impl Reading {
    pub fn new(folder: FolderId, wanted: PartWanted, now: Time) -> Reading {
        Reading { folder, wanted, request: None, has_arrived: false, busy: 0, idle_since: now }
    }

    pub fn awaits(&self, request: (NodeId, u64)) -> bool {
        self.request.is_some_and(|(holder, number)| (holder.device(), number) == request)
    }

    pub fn ended(&mut self, result: Result<(), Reject>, now: Time) {
        let Err(why) = result else { return self.has_arrived = true };
        let Some((holder, _)) = self.request.take() else { return };
        let peer = holder.device();
        self.idle_since = now;
        match why {
            Reject::Busy if self.busy < BUSY_MAX => self.busy += 1,
            // A replica gives the same answer for content that it never had.
            Reject::Disk if holder.member().is_some() => {
                _ = self.wanted.silent.insert(peer, Silence::Incomplete(Coverage::Unreadable))
            }
            Reject::Busy => _ = self.wanted.silent.insert(peer, Silence::Refused),
            _ => _ = self.wanted.silent.insert(peer, Silence::Lacks),
        }
    }

    pub fn advance(
        &mut self,
        requests: &mut Requests,
        step: &mut Step,
    ) -> Option<Result<BrowseOutcome, BrowseError>> {
        let now = step.around.now;
        let folder = step.around.folders.get(&self.folder);
        let is_linked = |id: &NodeId| folder.is_some_and(|folder| folder.members.contains_key(id));
        let PartWanted { path, content, part, urgent, silent } = &mut self.wanted;
        if let Some((holder, request)) = self.request {
            let peer = holder.device();
            holder.member().into_iter().for_each(|member| step.hold_link(member));
            if self.has_arrived {
                return Some(Ok(BrowseOutcome::Part {
                    peer,
                    request,
                    silent: std::mem::take(silent),
                }));
            } else if requests.is_open(&holder, request) {
                return None;
            }
            // A member whose link has broken is asked again on the next one.
            self.busy += 1;
            if is_linked(&peer) || self.busy > BUSY_MAX {
                silent.insert(peer, Silence::NoAnswer);
            }
            (self.request, self.idle_since) = (None, now);
        }
        let Some(folder) = folder.filter(|folder| folder.view().is_active()) else {
            return Some(Err(BrowseError::NotRunning));
        };
        let mut members = folder.view().member_ids();
        members.retain(|id| !silent.contains_key(id));
        let (linked, others): (Vec<NodeId>, _) = members.into_iter().partition(is_linked);
        let mut holders = Vec::from_iter(linked.into_iter().map(Holder::Member));
        if holders.is_empty() {
            holders.extend(folder.replicas.sources());
            holders.retain(|replica| !silent.contains_key(&replica.device()));
        }
        if holders.is_empty() {
            let is_coming =
                |id: &&NodeId| is_reachable(id, step.around) && !folder.view().is_absent(id);
            let coming = Vec::from_iter(others.iter().filter(is_coming).copied());
            if !coming.is_empty() && now < self.idle_since + SILENT_AFTER {
                coming.into_iter().for_each(|id| step.hold_link(id));
                return None;
            }
            silent.extend(others.iter().map(|id| match is_reachable(id, step.around) {
                false => (*id, Silence::Offline { keeps_all: folder.view().is_kept_by(id) }),
                true if coming.contains(id) => (*id, Silence::NoAnswer),
                true => (*id, Silence::Refused),
            }));
            return Some(Ok(BrowseOutcome::Unavailable(std::mem::take(silent))));
        }
        self.idle_since = now;
        let manner = if *urgent { Manner::Urgent } else { Manner::Alone };
        let holder = requests.least_busy(&holders, now, manner)?;
        if !requests.is_full(self.folder, now, manner) {
            let part = ContentPart {
                folder: self.folder,
                path: path.clone(),
                content: *content,
                part: *part,
            };
            self.request = Some((holder, requests.add_read(now, holder, part, manner, step.out)));
            holder.member().into_iter().for_each(|member| step.hold_link(member));
        }
        None
    }
}
