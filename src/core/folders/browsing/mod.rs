//! Lists, reads and frees the files that this device does not keep, by asking the members.
//!
//! ```text
//! A: query(7, list "2024")     B: reply(7, page)          from B's index
//! A: ask(path, piece 3)        B: block … block           as for a sync
//! A: query(8, copies [files])  B: reply(8, working)       the answer to a repeated query
//!                              B: reply(8, [yes, no])     B has hashed its own files
//! ```
//!
//! [`listing`] makes and merges pages, `poll` asks members, and `serving` answers them. `reading`
//! fetches one part of a file, and `freeing` removes local files. Nothing here is saved.

mod freeing;
pub mod listing;
mod poll;
mod reading;
pub mod search;
mod serving;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use kith_base::wire::bounded::{List, Text};
use kith_mesh::seeded_rng::SeededRng;
use kith_mesh::{NodeId, Time};
use kith_pieces::frame::Reject;
use kith_pieces::names::PATH_BYTES_MAX;
use serde::{Deserialize, Serialize};

use self::freeing::Freeing;
pub(super) use self::freeing::Release;
pub use self::freeing::{FreeCandidate, FreeReport, FreeScope, Inventory, KeptFiles, WhyKept};
use self::listing::{Coverage, ListQuery, ListingPage};
use self::poll::Poll;
use self::reading::Reading;
pub use self::reading::{PartWanted, is_part_of};
use self::serving::Serving;
use super::entry::Kind;
use super::event::Effect;
use super::index::FolderPath;
use super::key::FolderId;
use super::link_budget::Need;
use super::requests::Requests;
use super::scan::ScanConditions;
use super::sharing::{OfferRow, Surroundings};

/// Maximum number of files in one question.
pub const COPIES_MAX: usize = 256;
/// Maximum number of requests that are under way. Each read has up to 17.
const REQUESTS_MAX: usize = 1_024;
/// How often deadlines are checked while a request is under way.
const TICK: Duration = Duration::from_millis(250);
/// How long a link is held after its last use, for the next click or the next part.
const LINK_HELD_FOR: Duration = Duration::from_secs(10);

/// A path, and what should be there.
pub type NamedKind = (Text<PATH_BYTES_MAX>, Kind);

/// The number of a [`Question::Copies`]. While it is open, an empty file with this number is in
/// the directories of its files. A member that sees it has the same directory, through a mount.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Tag(pub u64);

/// What a member is asked.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Question {
    /// A page of its files.
    List(ListQuery),
    /// The sender is freeing these files. Which of them does the receiver hold?
    Copies(List<NamedKind, COPIES_MAX>),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reply {
    /// The answer follows, if the question is repeated.
    Working,
    /// It does not sync the folder now, or cannot read it.
    Refused,
    Page(ListingPage),
    /// What the member has of each file.
    Copies(List<Held, COPIES_MAX>),
}

/// What a member has of a file. Of several refusals, the user is told the last in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Held {
    /// It does not sync the file, or cannot tell yet.
    Nothing,
    /// It syncs the file, and has just read it from its disk.
    Copy,
    /// The file was changed or deleted there.
    OtherVersion,
    /// Its disk does not give the content that its index has.
    Damaged,
    /// Its file is the asker's own.
    SameFile,
}

/// Why a member has not helped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Silence {
    /// It is not reachable.
    Offline {
        /// Whether it kept the whole folder when it was last seen.
        keeps_all: bool,
    },
    /// It has not answered in time.
    NoAnswer,
    /// It does not sync the folder now, or cannot read it.
    Refused,
    /// The member list keeps it and this device apart.
    Unshared,
    /// It has answered, but may lack files, and no other member has them all.
    Incomplete(Coverage),
    /// It does not have the requested version of a file.
    Lacks,
}

/// The members that have not helped.
pub type Silent = BTreeMap<NodeId, Silence>;

/// A request of the user. [`Effect::Browsed`] follows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Get the members' pages, of a folder or an offer. Nobody is asked if this device has all.
    List(ListQuery),
    /// Fetch a part of a file.
    Read(PartWanted),
    /// Remove local files, as far as members hold them.
    Free(FreeScope),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BrowseOutcome {
    /// The pages, not checked yet. If one of them is whole, no other device counts as silent.
    Pages(Vec<(NodeId, ListingPage)>, Silent),
    /// The part is in the buffer of a request, not checked yet.
    Part {
        /// The member that has sent it.
        peer: NodeId,
        request: u64,
        /// The members that have failed to.
        silent: Silent,
    },
    /// No member has delivered the part.
    Unavailable(Silent),
    Freed(FreeReport),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BrowseError {
    #[error("the folder is paused or stopped")]
    NotRunning,
    #[error("too many files are being listed or read; try again")]
    TooMany,
}

/// Work for the disk. [`Event::DiskAnswered`](super::event::Event::DiskAnswered) follows. All but
/// a list begin after the rows so far are saved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskTask {
    /// List the published files, for a member.
    List(ListQuery),
    /// Hash these files, and make sure that they survive a loss of power. A file beside the tag
    /// is the asker's own, and no copy of it.
    Check(Vec<NamedKind>, Tag),
    /// Hash the next files that are synced, or were until they were excluded.
    Inventory {
        /// Where they are.
        scope: FreeScope,
        /// The last path of the previous task.
        after: FolderPath,
        /// It is put beside each file that may go.
        tag: Tag,
    },
    /// Remove the tag that is beside these files.
    Untag(Vec<FolderPath>, Tag),
    /// Remove these files, unless they have changed or are synced again.
    Remove(Vec<FreeCandidate>),
    /// Remove the empty directories that are not synced.
    Sweep(FreeScope),
    /// Return these paths to on demand.
    Defer(Arc<BTreeSet<String>>),
}

/// The result of the [`DiskTask`] with the same name.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DiskResult {
    List(ListingPage),
    /// What the disk has of each file.
    Check(Vec<Held>),
    Inventory(Inventory),
    /// The tag is gone.
    Untag,
    /// For each file, why it stays; none if it is removed.
    Remove(Vec<Option<WhyKept>>),
    /// The files that stay because they were never synced.
    Sweep(KeptFiles),
    /// The conditions with the new rules.
    Defer(FolderId, Arc<ScanConditions>),
}

/// What a request may use while it takes a step.
struct Step<'a> {
    around: &'a Surroundings<'a>,
    rng: &'a mut SeededRng,
    /// The members whose links are needed, and until when.
    links: &'a mut BTreeMap<NodeId, Time>,
    out: &'a mut Vec<Effect>,
    releases: Vec<(FolderId, Release)>,
}

impl Step<'_> {
    fn hold_link(&mut self, peer: NodeId) {
        self.links.insert(peer, self.around.now + LINK_HELD_FOR);
    }

    /// A number for a query or a task. It is random, so that no answer to an earlier run fits.
    fn number(&mut self) -> u64 {
        self.rng.below(u64::MAX)
    }
}

/// The requests of this node, by their numbers, and the questions of others.
#[derive(Debug, Default)]
pub(super) struct Browsing {
    lists: BTreeMap<u64, Poll>,
    reads: BTreeMap<u64, Reading>,
    frees: BTreeMap<u64, Freeing>,
    pub serving: Serving,
    links: BTreeMap<NodeId, Time>,
}

impl Browsing {
    fn len(&self) -> usize {
        self.lists.len() + self.reads.len() + self.frees.len()
    }

    /// Begins a request. `offer`: the offer of the folder, if there is one.
    pub fn begin(
        &mut self,
        (id, job): (FolderId, u64),
        request: Request,
        offer: Option<OfferRow>,
        around: &Surroundings,
    ) -> Result<(), BrowseError> {
        let now = around.now;
        match (request, around.folders.get(&id)) {
            _ if self.len() >= REQUESTS_MAX => return Err(BrowseError::TooMany),
            (Request::List(query), folder) => {
                let own = folder.map(|folder| folder.status().coverage(&query.path, now));
                let (key, members) = match (folder, offer) {
                    (Some(folder), _) if own == Some(Coverage::Whole) => (folder.key, Vec::new()),
                    (Some(folder), _) => (folder.key, folder.view().vouchers()),
                    (None, Some(OfferRow { from, offer, .. })) => {
                        (offer.key, offer.writers.iter().copied().chain([from]).collect())
                    }
                    (None, None) => return Err(BrowseError::NotRunning),
                };
                let mut poll = Poll::new(key, members, Question::List(query), now);
                // This device lists its unpublished files, too.
                if let Some(own @ (Coverage::Unreadable | Coverage::Scanning)) = own {
                    poll.silent.insert(around.me, Silence::Incomplete(own));
                }
                self.lists.insert(job, poll);
            }
            (_, None) => return Err(BrowseError::NotRunning),
            (Request::Read(wanted), _) => _ = self.reads.insert(job, Reading::new(id, wanted, now)),
            (Request::Free(scope), _) => _ = self.frees.insert(job, Freeing::new(id, scope)),
        }
        Ok(())
    }

    /// Takes a member's answer.
    pub fn replied(&mut self, peer: NodeId, number: u64, reply: Reply, now: Time) {
        let frees = self.frees.values_mut().filter_map(Freeing::poll);
        if let Some(poll) = self.lists.values_mut().chain(frees).find(|poll| poll.is(number)) {
            poll.replied(peer, reply, now);
        }
    }

    /// Takes the result of a [`DiskTask`]. Returns the files that it has found damaged.
    pub fn disk_answered(
        &mut self,
        number: u64,
        result: Result<DiskResult, String>,
        around: &Surroundings,
        out: &mut Vec<Effect>,
    ) -> Option<(FolderId, Vec<FolderPath>)> {
        if let Some(free) = self.frees.values_mut().find(|free| free.awaits(number)) {
            free.disk_answered(result, around);
            return None;
        }
        let is_leaving = |id: &_, path: &_| self.frees.values().any(|one| one.covers(id, path));
        self.serving.answer(number, result.ok(), is_leaving, around, out)
    }

    /// Whether a request is for a read. If so, it has ended: with the part, or with a refusal.
    pub fn request_ended(
        &mut self,
        request: (NodeId, u64),
        result: Result<(), Reject>,
        now: Time,
    ) -> bool {
        let reading = self.reads.values_mut().find(|reading| reading.awaits(request));
        reading.map(|reading| reading.ended(result, now)).is_some()
    }

    /// Takes each request to its next step, and answers those that have ended.
    pub fn settle(
        &mut self,
        around: &Surroundings,
        rng: &mut SeededRng,
        requests: &mut Requests,
        out: &mut Vec<Effect>,
    ) -> Vec<(FolderId, Release)> {
        self.links.retain(|_, until| *until > around.now);
        let step = &mut Step { around, rng, links: &mut self.links, out, releases: Vec::new() };
        advance(&mut self.lists, step, |poll, step| poll.pages(step).map(Ok));
        advance(&mut self.reads, step, |reading, step| reading.advance(requests, step));
        advance(&mut self.frees, step, |free, step| {
            free.advance(step).map(BrowseOutcome::Freed).map(Ok)
        });
        std::mem::take(&mut step.releases)
    }

    /// Whether the disk is removing files that a scan of this folder may report.
    pub fn is_removing(&self, folder: &FolderId) -> bool {
        self.frees.values().any(|one| one.folder == *folder && one.is_removing())
    }

    /// The members to which links are needed.
    pub fn demands(&self) -> impl Iterator<Item = NodeId> {
        self.links.keys().copied().filter(|_| self.len() > 0)
    }

    pub fn need(&self, peer: &NodeId) -> Option<Need> {
        self.links.contains_key(peer).then_some(Need::Job)
    }

    pub fn next_wake(&self, now: Time) -> Option<Time> {
        let tick = (self.len() > 0).then(|| now + TICK);
        self.links.values().copied().filter(|until| *until > now).chain(tick).min()
    }
}

fn advance<T>(
    requests: &mut BTreeMap<u64, T>,
    step: &mut Step,
    mut next: impl FnMut(&mut T, &mut Step) -> Option<Result<BrowseOutcome, BrowseError>>,
) {
    requests.retain(|job, request| {
        let Some(outcome) = next(request, step) else { return true };
        step.out.push(Effect::Browsed { job: *job, outcome });
        false
    });
}
