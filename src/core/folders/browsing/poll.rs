//! Puts one question to several members.

use std::collections::BTreeMap;
use std::time::Duration;

use kith_mesh::view::NodeState;
use kith_mesh::{NodeId, Time};

use super::listing::Coverage;
use super::{BrowseOutcome, Question, Reply, Silence, Silent, Step};
use crate::event::Effect;
use crate::frame::FolderFrame;
use crate::key::FolderKey;
use crate::sharing::Surroundings;

/// How often a question is repeated. Frames are dropped if a lane is full.
const REPEAT_EVERY: Duration = Duration::from_secs(2);
/// How long a member may take to be linked, or to show that it works on the answer.
pub(super) const SILENT_AFTER: Duration = Duration::from_secs(10);
/// How long it may work on an answer, besides the time for reading files.
const WORKING_MAX: Duration = Duration::from_secs(60);
/// The slowest disk that is waited for, in bytes a second.
const DISK_RATE_MIN: u64 = 2 << 20;

/// A question that is under way.
#[derive(Debug)]
pub(super) struct Poll {
    key: FolderKey,
    question: Question,
    /// None until the first step.
    number: Option<u64>,
    until: Time,
    /// Who has yet to answer, when each was last asked, and when it was last heard.
    awaited: BTreeMap<NodeId, (Option<Time>, Time)>,
    pub replies: Vec<(NodeId, Reply)>,
    pub silent: Silent,
}

/// Whether a node is linked, or can be.
pub(super) fn is_reachable(id: &NodeId, around: &Surroundings) -> bool {
    around.peers.contains(id)
        || around.graph.node(id).is_some_and(|node| node.state == NodeState::Alive)
}

/// Why a node cannot be asked, if that is known.
pub(super) fn obstacle(id: &NodeId, key: &FolderKey, around: &Surroundings) -> Option<Silence> {
    if !around.allows(id, &key.id()) {
        Some(Silence::Unshared)
    } else if !is_reachable(id, around) {
        let keeps_all =
            around.folders.get(&key.id()).is_some_and(|folder| folder.view().is_kept_by(id));
        Some(Silence::Offline { keeps_all })
    } else {
        around.access.is_held(id).then_some(Silence::NoAnswer)
    }
}

impl Poll {
    pub fn new(key: FolderKey, members: Vec<NodeId>, question: Question, now: Time) -> Poll {
        let bytes: u64 = match &question {
            Question::List(_) => 0,
            Question::Copies(files) => files.iter().map(|(_, kind)| kind.bytes()).sum(),
        };
        Poll {
            key,
            question,
            number: None,
            until: now + WORKING_MAX + Duration::from_secs(bytes / DISK_RATE_MIN),
            awaited: members.into_iter().map(|id| (id, (None, now))).collect(),
            replies: Vec::new(),
            silent: Silent::new(),
        }
    }

    pub fn numbered(self, number: u64) -> Poll {
        Poll { number: Some(number), ..self }
    }

    pub fn is(&self, number: u64) -> bool {
        self.number == Some(number)
    }

    pub fn replied(&mut self, peer: NodeId, reply: Reply, now: Time) {
        let Some((_, heard_at)) = self.awaited.get_mut(&peer) else { return };
        match (&self.question, &reply) {
            (_, Reply::Working) => return *heard_at = now,
            (Question::List(_), Reply::Page(_)) => self.replies.push((peer, reply)),
            (Question::Copies(files), Reply::Copies(held)) if files.len() == held.len() => {
                self.replies.push((peer, reply))
            }
            _ => _ = self.silent.insert(peer, Silence::Refused),
        }
        self.awaited.remove(&peer);
    }

    /// Asks those who are due. Returns whether nobody is awaited any more.
    pub fn advance(&mut self, step: &mut Step) -> bool {
        let Surroundings { me, now, peers, graph, .. } = *step.around;
        let number = *self.number.get_or_insert_with(|| step.number());
        self.awaited.remove(&me);
        self.awaited.retain(|id, (asked_at, heard_at)| {
            let is_late = now >= self.until.min(*heard_at + SILENT_AFTER);
            let silence = obstacle(id, &self.key, step.around);
            if let Some(why) = silence.or(is_late.then_some(Silence::NoAnswer)) {
                self.silent.insert(*id, why);
                return false;
            }
            step.hold_link(*id);
            // A node closes the link if it gets a frame that its card does not promise.
            if !peers.contains(id) || graph.node(id).is_none() {
                *asked_at = None;
            } else if asked_at.is_none_or(|at| now >= at + REPEAT_EVERY) {
                *asked_at = Some(now);
                let (folder, proof) = (self.key.id(), self.key.proof(&me, id));
                let question = Box::new(self.question.clone());
                let frame = FolderFrame::Query { folder, number, proof, question };
                step.out.push(Effect::Send { peer: *id, frame });
            }
            true
        });
        self.awaited.is_empty()
    }

    /// Whether this device has selected all that is listed.
    fn is_kept_here(&self, around: &Surroundings) -> bool {
        let Question::List(query) = &self.question else { return false };
        let folder = around.folders.get(&self.key.id());
        folder.is_some_and(|folder| {
            folder.status().coverage(&query.path, around.now) != Coverage::Partial
        })
    }

    /// Takes a step, and returns the pages once all have come, or one from a member that has all.
    pub fn pages(&mut self, step: &mut Step) -> Option<BrowseOutcome> {
        let has_whole = self.replies.iter().any(
            |(_, reply)| matches!(reply, Reply::Page(page) if page.coverage == Coverage::Whole),
        );
        if has_whole {
            self.silent.retain(|id, _| *id == step.around.me);
        } else if !self.advance(step) {
            return None;
        }
        let pages = self.replies.drain(..).filter_map(|(id, reply)| match reply {
            Reply::Page(page) => Some((id, page)),
            _ => None,
        });
        let pages = Vec::from_iter(pages);
        // What is excluded is not listed, although it may be on a disk or in a replica.
        let is_kept = pages.iter().any(|(_, page)| page.coverage != Coverage::Partial)
            || self.is_kept_here(step.around);
        for (id, page) in &pages {
            let may_hide_files = match page.coverage {
                Coverage::Partial => !is_kept,
                Coverage::Unreadable | Coverage::Scanning | Coverage::Unpublished => !has_whole,
                Coverage::Local | Coverage::Whole => false,
            };
            self.silent.extend(may_hide_files.then_some((*id, Silence::Incomplete(page.coverage))));
        }
        Some(BrowseOutcome::Pages(pages, std::mem::take(&mut self.silent)))
    }
}
