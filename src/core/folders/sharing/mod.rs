//! Offers of folders, with which a node joins without a ticket.
//!
//! ```text
//! A: offer(7, key, name)    B: reply(7, pending)     B has saved it
//!                           B: reply(7, accepted)    B's user has decided
//! A: end(7)                                          A has saved that, or withdraws the offer
//! ```
//!
//! Each side repeats its frame until the other has answered, and sends only what it has saved. `book` is the saved
//! data, `sender` and `recipient` are the two sides, and `plan` decides what a user's command takes.

mod book;
mod plan;
mod recipient;
mod sender;
mod sizes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::access::{Access, FolderRole};
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::view::View;
use kith_mesh::{NodeId, Time};

pub use self::book::{Offer, OfferReply, Received, Share, ShareBook, ShareState, WRITERS_NAMED};
pub use self::plan::{FolderGrant, RoleChange, SharePlan};
pub use self::recipient::{FALLBACK_NAME, OFFERS_PER_SENDER, OfferRow, directory_name};
pub use self::sender::ShareRow;
pub use self::sizes::FolderSize;
use self::sizes::Sizes;
use super::contact::Sighting;
use super::event::Effect;
use super::folder::{Folder, own_role};
use super::frame::FolderFrame;
use super::key::FolderId;
use super::link_budget::Need;
use crate::Peers;

/// How long an answer is awaited. The wait doubles with each attempt.
const ANSWER_TAKES: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(300);
/// Wait after a failed save, before anything but a command is saved again.
const SAVE_RETRY: Duration = Duration::from_secs(10);
/// Maximum number of answers that wait for a save. The other node asks again for one that is dropped.
const ANSWERS_MAX: usize = 1_024;
/// Maximum number of commands that wait for a save.
const JOBS_MAX: usize = 64;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShareCommand {
    /// Offer a folder to these nodes, or withdraw the offers.
    Set {
        folder: FolderId,
        nodes: Vec<NodeId>,
        /// What they get.
        grant: FolderGrant,
    },
    /// Decline all offers of a folder.
    Decline(FolderId),
}

/// Why a request about offers is refused. Nothing has changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ShareError {
    /// The saved offers or the folder have not been read yet.
    #[error("kith is still starting, or cannot read the folder's index; try again")]
    NotReady,
    /// The offers cannot be read or saved.
    #[error("{0}")]
    Disk(String),
    /// Too many offers or commands.
    #[error("too many offers are waiting; withdraw some, or try again later")]
    TooMany,
    /// The user has named this node.
    #[error("that is this device")]
    Itself,
    /// The node is removed, banned or not a member.
    #[error("that device is removed, banned or not a member of this network")]
    NotPermitted,
    /// This node cannot pass on what it lacks.
    #[error("this device has read-only access, so it can share the folder only with --read-only")]
    ReadOnlyHere,
    /// This node is excluded.
    #[error("this device is excluded from the folder")]
    ExcludedHere,
    /// The node has a key that only the member list can overrule.
    #[error("that device already has the folder's key, and only a member list can restrict it")]
    NeedsMemberList,
    /// The node must never get the folder in plain text.
    #[error(
        "that device is or was an encrypted replica of this folder, or has replaced one, so it never gets the plain folder"
    )]
    Replica,
    /// The user has not said that the folder's sender may read it.
    #[error(
        "it comes from an encrypted replica of another folder, which could read this one; add --plain if it may"
    )]
    FromReplica,
    /// The node could read the folder anyway.
    #[error(
        "that device has had this folder's key, or was offered it, so encryption would not keep it out"
    )]
    HadKey,
    /// Only a member list keeps other devices from sharing with a replica.
    #[error("an encrypted replica needs a member list")]
    ReplicaNeedsMemberList,
    /// There is nothing to withdraw.
    #[error("the folder is not shared with that device")]
    NotShared,
    /// There is nothing to accept or decline.
    #[error("there is no such offer; it may have been withdrawn")]
    NoOffer,
}

/// What offers and browsing depend on.
pub(super) struct Surroundings<'a> {
    pub me: NodeId,
    pub now: Time,
    pub folders: &'a BTreeMap<FolderId, Folder>,
    pub access: &'a Access,
    pub peers: &'a Peers,
    pub graph: &'a View,
}

impl Surroundings<'_> {
    /// Whether neither this node nor the other one is excluded from a folder.
    pub fn allows(&self, node: &NodeId, folder: &FolderId) -> bool {
        self.access.folder_role(&folder.0, node) != FolderRole::Excluded
            && own_role(self.access, folder, &self.me) != FolderRole::Excluded
    }

    /// Whether frames about offers may pass now.
    fn talks_to(&self, node: &NodeId) -> bool {
        self.peers.contains(node) && self.access.permits(node) && !self.access.is_held(node)
    }
}

/// The attempts to get an answer from a node.
#[derive(Debug, Default)]
struct Attempts {
    count: u32,
    /// When the last one was made.
    last: Option<Time>,
}

impl Attempts {
    fn due(&self) -> Time {
        let wait = backoff::after(ANSWER_TAKES, self.count.saturating_sub(1), RETRY_MAX);
        self.last.map_or(Time(0), |last| last + wait)
    }
}

/// A save that is under way.
#[derive(Debug)]
struct Save {
    book: ShareBook,
    jobs: Vec<u64>,
}

/// The offers of a node.
#[derive(Debug, Default)]
pub(super) struct Sharing {
    /// None until the saved offers are read.
    loaded: Option<Result<(), String>>,
    book: ShareBook,
    /// What is on the disk. A failed save returns `book` to it.
    saved: ShareBook,
    saving: Option<Save>,
    /// The commands whose changes the next save writes.
    jobs: Vec<u64>,
    /// Whether anything has happened since the last review.
    stale: bool,
    /// When the review continues after a failed save.
    paused_until: Option<Time>,
    /// The nodes that have yet to answer.
    awaited: BTreeMap<NodeId, Attempts>,
    /// Linked nodes that get all open offers again, in case they have dropped some.
    refresh: BTreeSet<NodeId>,
    /// Answers that are sent once everything is saved.
    answers: BTreeMap<(NodeId, FolderId, bool), FolderFrame>,
    pub sizes: Sizes,
}

impl Sharing {
    pub fn loaded(&mut self, book: Result<ShareBook, String>) {
        self.loaded = Some(book.map(|book| self.book = book));
        self.saved = self.book.clone();
        self.stale = true;
    }

    fn check_loaded(&self) -> Result<(), ShareError> {
        self.loaded.clone().ok_or(ShareError::NotReady)?.map_err(ShareError::Disk)
    }

    /// Whether a node's frames about offers are handled now. If not, it repeats them.
    fn listens_to(&self, node: &NodeId, around: &Surroundings) -> bool {
        self.loaded == Some(Ok(())) && self.paused_until.is_none() && around.talks_to(node)
    }

    /// Something has changed that the offers depend on.
    pub fn review_soon(&mut self) {
        self.stale = true;
    }

    pub fn linked(&mut self, peer: NodeId) {
        self.refresh.insert(peer);
        self.sizes.linked(&peer);
    }

    pub fn access_changed(&mut self, peers: &Peers) {
        self.refresh.extend(peers.iter());
        self.awaited.clear();
        self.stale = true;
    }

    /// Forgets failed attempts for the nodes that `changed` names, because they may answer now.
    pub fn forget_failures(&mut self, changed: impl Fn(&NodeId) -> bool) {
        for (_, attempts) in self.awaited.iter_mut().filter(|(id, _)| changed(id)) {
            *attempts = Attempts::default();
        }
    }

    pub fn command(
        &mut self,
        job: u64,
        command: ShareCommand,
        around: &Surroundings,
        rng: &mut SeededRng,
        out: &mut Vec<Effect>,
    ) {
        let result = self.check_loaded().and_then(|()| match command {
            _ if self.jobs.len() >= JOBS_MAX => Err(ShareError::TooMany),
            ShareCommand::Set { folder, nodes, grant } => {
                self.set(folder, &nodes, grant, around, rng)
            }
            ShareCommand::Decline(folder) => self.decline(&folder),
        });
        if result.is_err() {
            return out.push(Effect::Shared { job, result });
        }
        self.jobs.push(job);
        self.paused_until = None;
        self.stale = true;
    }

    pub fn saved(&mut self, result: Result<(), String>, now: Time, out: &mut Vec<Effect>) {
        let Some(Save { book, mut jobs }) = self.saving.take() else { return };
        if result.is_ok() {
            self.saved = book;
        } else {
            self.book = self.saved.clone();
            self.answers.clear();
            self.paused_until = Some(now + SAVE_RETRY);
            jobs.append(&mut self.jobs);
        }
        self.stale = true;
        let result = result.map_err(ShareError::Disk);
        out.extend(jobs.into_iter().map(|job| Effect::Shared { job, result: result.clone() }));
    }

    fn answer(&mut self, node: NodeId, folder: FolderId, frame: FolderFrame) {
        if self.answers.len() < ANSWERS_MAX {
            let as_sender = matches!(frame, FolderFrame::EndOffer { .. });
            self.answers.insert((node, folder, as_sender), frame);
        }
        self.stale = true;
    }

    /// Saves what has changed, and sends what is due once it is saved.
    pub fn settle(&mut self, around: &Surroundings, rng: &mut SeededRng, out: &mut Vec<Effect>) {
        self.refresh.retain(|node| around.peers.contains(node));
        self.sizes.settle(&self.book, around, out);
        self.paused_until.take_if(|until| *until <= around.now);
        if self.loaded != Some(Ok(())) || self.saving.is_some() || self.paused_until.is_some() {
            return;
        }
        if std::mem::take(&mut self.stale) {
            self.review_sent(around, rng);
            self.review_received(around);
            let jobs = std::mem::take(&mut self.jobs);
            if self.book != self.saved {
                self.saving = Some(Save { book: self.book.clone(), jobs });
                return out.push(Effect::SaveShares(self.book.clone()));
            }
            out.extend(jobs.into_iter().map(|job| Effect::Shared { job, result: Ok(()) }));
            let awaited: BTreeSet<NodeId> =
                self.awaited_recipients(around).chain(self.awaited_senders()).collect();
            self.awaited.retain(|node, _| awaited.contains(node));
            for node in awaited {
                self.awaited.entry(node).or_default();
            }
        }
        self.send(around, out);
    }

    fn send(&mut self, around: &Surroundings, out: &mut Vec<Effect>) {
        for ((peer, ..), frame) in std::mem::take(&mut self.answers) {
            if around.talks_to(&peer) {
                out.push(Effect::Send { peer, frame });
            }
        }
        let mut due = std::mem::take(&mut self.refresh);
        let overdue = self.awaited.iter().filter(|(_, attempts)| attempts.due() <= around.now);
        due.extend(overdue.map(|(node, _)| *node));
        for peer in due.into_iter().filter(|node| around.peers.contains(node)) {
            if around.talks_to(&peer) {
                let frames = self.offers_for(peer, around).chain(self.decisions_for(peer));
                out.extend(frames.map(|frame| Effect::Send { peer, frame }));
            }
            if let Some(attempts) = self.awaited.get_mut(&peer) {
                attempts.count = attempts.count.saturating_add(1);
                attempts.last = Some(around.now);
            }
        }
    }

    /// The reachable nodes that must be contacted now.
    pub fn demands(&self, graph: &View, now: Time) -> impl Iterator<Item = NodeId> {
        let due = self.awaited.iter().filter(move |(_, attempts)| attempts.due() <= now);
        due.map(|(node, _)| *node).filter(|node| Sighting::of(graph, node).is_some())
    }

    /// How much the offers need the link to a peer; none if no answer of the peer is awaited.
    pub fn need(&self, peer: &NodeId, now: Time) -> Option<Need> {
        let waits = self.awaited.get(peer)?.last.is_some_and(|last| now < last + ANSWER_TAKES);
        Some(if waits { Need::Sync } else { Need::Nothing })
    }

    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let times = self.awaited.values().flat_map(|attempts| {
            [attempts.last.map(|last| last + ANSWER_TAKES), Some(attempts.due())]
        });
        times.chain([self.paused_until, self.sizes.due]).flatten().filter(|at| *at > now).min()
    }
}

/// The entries of a map that concern one node.
fn of_node<T>(
    map: &BTreeMap<(NodeId, FolderId), T>,
    node: NodeId,
) -> impl Iterator<Item = (FolderId, &T)> {
    let all = (node, FolderId([0; 16]))..=(node, FolderId([u8::MAX; 16]));
    map.range(all).map(|((_, folder), value)| (*folder, value))
}
