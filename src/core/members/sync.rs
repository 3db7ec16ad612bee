//! Spreads statements. New ones are pushed to all linked members. Lists are compared before each link, and again
//! whenever a member's card shows another digest.

use std::collections::BTreeSet;
use std::time::Duration;

use kith_base::backoff;
use kith_mesh::{NodeId, Time};

use super::frame::{MemberFrame, Summary};
use super::list::MemberList;
use super::presence::list_of;
use super::saving::Waiter;
use super::statement::{ListId, Signed, StatementId};
use super::{CommandOutcome, Effect, ListRefusal, Members, SOUGHT_MAX};

/// First and longest pause between two attempts to even out different lists.
const REPAIR_AFTER: Duration = Duration::from_millis(400);
const REPAIR_PAUSE_MAX: Duration = Duration::from_secs(60);
/// How long `accept` waits for the list.
const FETCH_WITHIN: Duration = Duration::from_secs(10);

/// A list that a person has accepted, and that is still arriving.
#[derive(Debug)]
pub(super) struct Candidate {
    list: MemberList,
    job: u64,
    until: Time,
    /// When peers are asked again. A long list does not fit into a link's queue at once.
    retry_at: Time,
}

impl Candidate {
    pub fn next_wake(&self) -> Time {
        self.until.min(self.retry_at)
    }
}

/// The schedule for evening out different lists.
#[derive(Debug, Default)]
pub(super) struct Repair {
    at: Option<Time>,
    /// Attempts since the lists last agreed, or ours changed.
    attempts: u32,
    /// The members whose digest differed at the last look.
    differing: BTreeSet<NodeId>,
}

impl Repair {
    pub fn at(&self) -> Option<Time> {
        self.at
    }

    pub fn restart(&mut self, now: Time) {
        let soon = now + REPAIR_AFTER;
        self.at = Some(self.at.map_or(soon, |at| at.min(soon)));
        self.attempts = 0;
    }
}

impl Members {
    /// The summary of the list in force.
    pub fn summary(&self) -> Option<&Summary> {
        self.list.as_ref().map(MemberList::summary)
    }

    /// The statements to send to a node with this summary. A node that is not a member learns only
    /// of its removal.
    pub fn statements_for(&self, peer: NodeId, theirs: &Summary) -> Vec<MemberFrame> {
        let Some(list) = self.list.as_ref().filter(|list| list.id() == theirs.list) else {
            return Vec::new();
        };
        let statements =
            if self.is_member(&peer) { list.missing_from(theirs) } else { list.removal_of(&peer) };
        MemberFrame::pack(list.id(), statements)
    }

    /// Starts a comparison with a linked peer.
    pub(super) fn offer_summary(&self, peer: NodeId, out: &mut Vec<Effect>) {
        let lists =
            self.list.iter().chain(self.candidate.as_ref().map(|candidate| &candidate.list));
        for list in lists {
            let frame = MemberFrame::Summary { summary: list.summary().clone(), reply: false };
            out.push(Effect::Send { peer, frame });
        }
    }

    pub(super) fn summary_received(
        &mut self,
        peer: NodeId,
        theirs: &Summary,
        reply: bool,
        out: &mut Vec<Effect>,
    ) {
        let Some(ours) = self.summary().filter(|ours| ours.list == theirs.list).cloned() else {
            return self.finish_candidate(theirs, out);
        };
        if ours == *theirs {
            self.confirmation.confirmed_by(self.now, peer);
        } else {
            out.extend(
                self.statements_for(peer, theirs)
                    .into_iter()
                    .map(|frame| Effect::Send { peer, frame }),
            );
        }
        if !reply {
            out.push(Effect::Send {
                peer,
                frame: MemberFrame::Summary { summary: ours, reply: true },
            });
        }
    }

    pub(super) fn statements_received(
        &mut self,
        peer: NodeId,
        list: ListId,
        statements: Vec<Signed>,
        out: &mut Vec<Effect>,
    ) {
        let now_ms = self.now_ms();
        if let Some(candidate) =
            self.candidate.as_mut().filter(|candidate| candidate.list.id() == list)
        {
            candidate
                .list
                .merge(statements.into_iter().map(|signed| (signed, now_ms)), &*self.home.crypto);
        } else {
            self.merge(statements, Some(peer), out);
        }
    }

    /// Pushes new statements to the linked peers, except the one that sent them.
    pub(super) fn spread(
        &self,
        added: &BTreeSet<StatementId>,
        from: Option<NodeId>,
        out: &mut Vec<Effect>,
    ) {
        let Some(list) = &self.list else { return };
        let news = MemberFrame::pack(list.id(), list.select(|id, _| added.contains(id)));
        for peer in self.links.iter().copied().filter(|peer| Some(*peer) != from) {
            let frames = if self.is_member(&peer) {
                news.clone()
            } else {
                MemberFrame::pack(list.id(), list.removal_of(&peer))
            };
            out.extend(frames.into_iter().map(|frame| Effect::Send { peer, frame }));
        }
    }

    /// The online members whose card shows this list with other statements.
    fn differing(&self) -> BTreeSet<NodeId> {
        let Some(ours) = self.summary().map(|ours| (ours.list, ours.digest())) else {
            return BTreeSet::new();
        };
        let others =
            self.graph.alive().filter(|node| node.id != self.me && self.is_member(&node.id));
        let differing = others.filter(|node| {
            list_of(&node.card).is_some_and(|theirs| theirs.0 == ours.0 && theirs != ours)
        });
        differing.map(|node| node.id).collect()
    }

    pub(super) fn plan_repair(&mut self) {
        let differing = self.differing();
        if !differing.is_subset(&self.repair.differing) {
            self.repair.restart(self.now);
        }
        self.repair.differing = differing;
    }

    /// Makes up for lost frames, and reaches members behind relays that do not use the list.
    pub(super) fn repair(&mut self, out: &mut Vec<Effect>) {
        if self.repair.at.take_if(|at| *at <= self.now).is_none() {
            return;
        }
        self.repair.differing = self.differing();
        if self.repair.differing.is_empty() {
            return;
        }
        let (linked, apart): (Vec<NodeId>, Vec<NodeId>) =
            self.repair.differing.iter().partition(|id| self.links.contains(id));
        linked.into_iter().for_each(|peer| self.offer_summary(peer, out));
        // Each attempt begins with other members, and each node with different ones.
        let first = (usize::from(self.me.0[0]) + self.repair.attempts as usize * SOUGHT_MAX)
            % apart.len().max(1);
        let sought = apart.iter().cycle().skip(first).take(SOUGHT_MAX.min(apart.len()));
        out.extend(sought.copied().map(Effect::NeedLink));
        self.repair.attempts = self.repair.attempts.saturating_add(1);
        let pause = backoff::after(REPAIR_AFTER, self.repair.attempts, REPAIR_PAUSE_MAX);
        self.repair.at = Some(self.now + pause);
    }

    /// Begins to fetch a list. The list in force stays until the new one is complete and has this node on it.
    pub(super) fn accept(
        &mut self,
        job: u64,
        list: ListId,
        out: &mut Vec<Effect>,
    ) -> Result<(), ListRefusal> {
        if self.candidate.is_some() {
            return Err(ListRefusal::Busy);
        }
        self.candidate = Some(Candidate {
            list: MemberList::new(list),
            job,
            until: self.now + FETCH_WITHIN,
            retry_at: self.now + REPAIR_AFTER,
        });
        self.links.iter().for_each(|peer| self.offer_summary(*peer, out));
        let holders = self
            .graph
            .alive()
            .filter(|node| list_of(&node.card).is_some_and(|(theirs, _)| theirs == list));
        let unlinked = holders.map(|node| node.id).filter(|id| !self.links.contains(id));
        out.extend(unlinked.take(SOUGHT_MAX).map(Effect::NeedLink));
        Ok(())
    }

    fn finish_candidate(&mut self, theirs: &Summary, out: &mut Vec<Effect>) {
        let complete = |candidate: &mut Candidate| {
            candidate.list.summary() == theirs
                && candidate.list.roster().members.contains_key(&self.me)
        };
        if let Some(Candidate { list, job, .. }) = self.candidate.take_if(complete) {
            self.adopt(list, out);
            self.saving.then(Waiter::Command { job, outcome: CommandOutcome::Done });
        }
    }

    /// Asks for the rest of an accepted list, or gives up.
    pub(super) fn pursue_candidate(&mut self, out: &mut Vec<Effect>) {
        if let Some(candidate) =
            self.candidate.as_mut().filter(|candidate| candidate.retry_at <= self.now)
        {
            candidate.retry_at = self.now + REPAIR_AFTER;
            self.links.iter().for_each(|peer| self.offer_summary(*peer, out));
        }
        if let Some(Candidate { list, job, .. }) =
            self.candidate.take_if(|candidate| candidate.until <= self.now)
        {
            let listed = list.charter().is_none() || list.roster().members.contains_key(&self.me);
            let refusal = if listed { ListRefusal::NotFound } else { ListRefusal::NotListed };
            out.push(Effect::Answer { job, result: Err(refusal) });
        }
    }
}
